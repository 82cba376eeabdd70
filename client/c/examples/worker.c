/* One worker of a pool that shares a table of jobs in PostgreSQL. Start as many as you like, on any machine.
 *
 *     psql -f postgresql.sql                       (the guard; see guards.md)
 *     CREATE TABLE jobs (id int PRIMARY KEY, input text, result text);
 *     cc worker.c $(pkg-config --cflags --libs lockstep libpq) -o worker
 *     ./worker
 *
 * The cluster comes from /etc/lockstep/client.conf or LOCKSTEP_ENDPOINTS, the database from PGHOST and PGDATABASE. */
#include <inttypes.h>
#include <libpq-fe.h>
#include <lockstep.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static int exit_code = EXIT_SUCCESS;

/* Print the database's error, if there is one. */
static PGresult *checked(PGresult *result)
{
    if (PQresultStatus(result) == PGRES_FATAL_ERROR) {
        fputs(PQresultErrorMessage(result), stderr);
        exit_code = EXIT_FAILURE;
    }
    return result;
}

/* Run one statement in a transaction that calls the guard first. @return its result; NULL if it has changed nothing. */
static PGresult *guarded(PGconn *database, struct lockstep_lock *lock, const char *sql, int count,
                         const char *const *values)
{
    char fence[21];
    (void)snprintf(fence, sizeof fence, "%" PRIu64, lockstep_lock_fence(lock));
    PQclear(PQexec(database, "BEGIN"));
    PQclear(checked(PQexecParams(database, "SELECT lockstep_guard($1, $2)", 2, NULL,
                                 (const char *[]){lockstep_lock_key(lock), fence}, NULL, NULL, 0)));
    PGresult *result = checked(PQexecParams(database, sql, count, NULL, values, NULL, NULL, 0));
    PGresult *end = PQexec(database, "COMMIT"); /* says ROLLBACK if the guard or the statement has failed */
    if (strcmp(PQcmdStatus(end), "COMMIT") != 0) {
        PQclear(result);
        result = NULL;
    }
    PQclear(end);
    return result;
}

/* The work itself. Here it only counts the bytes. */
static void work(const char *input, char *ret_result, size_t size)
{
    (void)snprintf(ret_result, size, "%zu", strlen(input));
}

/* The job may have been done since the list was read. So read it again under the lock. */
static void do_job(PGconn *database, struct lockstep_lock *lock, const char *id)
{
    char text[32];
    const char *values[] = {id, text};
    PGresult *job =
        guarded(database, lock, "SELECT input FROM jobs WHERE id = $1 AND result IS NULL", 1, values);
    if (job != NULL && PQntuples(job) == 1) {
        work(PQgetvalue(job, 0, 0), text, sizeof text);
        PGresult *done = guarded(database, lock, "UPDATE jobs SET result = $2 WHERE id = $1", 2, values);
        printf("job %s: %s\n", id, done != NULL ? text : "lost the lock, another worker does it");
        PQclear(done);
    }
    PQclear(job);
}

int main(void)
{
    struct lockstep_client *client = NULL;
    PGconn *database = PQconnectdb("");
    if (PQstatus(database) != CONNECTION_OK || lockstep_client_create(NULL, &client) != LOCKSTEP_OK) {
        fprintf(stderr, "%s%s\n", PQerrorMessage(database), lockstep_error_message());
        PQfinish(database);
        return EXIT_FAILURE;
    }
    PGresult *jobs = checked(PQexec(database, "SELECT id FROM jobs WHERE result IS NULL ORDER BY id"));
    for (int row = 0; row < PQntuples(jobs); row++) {
        char key[64];
        struct lockstep_lock *lock = NULL;
        (void)snprintf(key, sizeof key, "jobs/%s", PQgetvalue(jobs, row, 0));
        int result = lockstep_acquire(client, key, 0, &lock);
        if (result == LOCKSTEP_OK) {
            do_job(database, lock, PQgetvalue(jobs, row, 0));
            lockstep_lock_free(lock); /* releases it, while the next job begins */
        } else if (result != LOCKSTEP_HELD) { /* HELD: another worker does this job */
            fprintf(stderr, "%s: %s\n", key, lockstep_error_message());
        }
    }
    PQclear(jobs);
    lockstep_client_free(client);
    PQfinish(database);
    return exit_code;
}
