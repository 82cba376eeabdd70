/* Write what feature level 2 added: access rules, passwords, and sessions of identities that meet
 * their quotas. It runs before the fill.c of the first release, as an administrator.
 *
 *   fill ENDPOINTS   The working directory has tls/client-web, and tls/client-ci with a ca.crt.
 *                    Prints "INDEX DIGEST" after each step, and ends like a client that was killed.
 *                    The passwords of ci go to the files ended, old and tls/client-ci/password. */
#include <inttypes.h>
#include <lockstep.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define HOUR_MS ((int64_t)60 * 60 * 1000)
#define RULES                                                       \
    "# Größe: the file is kept as it was written.\n"                \
    "[web]\nidentity = dns:web\nlock = web/ exact\nread = jobs/\n"  \
    "sessions-max = 2\nlocks-max = 3\nwaits-max = 1\n"              \
    "ttl-max = 20h\nrate-max = 1000\n"                              \
    "[ci]\nidentity = password\nlock = ci/\nbreak = web/\n"         \
    "[oncall]\nidentity = uri:spiffe://example.org/oncall\nread = *\nbreak = *\n"

static const char *endpoints;
static struct lockstep_client *admin;

static void must(const char *what, int result, int expected)
{
    if (result != expected) {
        (void)fprintf(stderr, "fill: %s: %s instead of %s: %s\n", what,
                      lockstep_result_name(result), lockstep_result_name(expected),
                      lockstep_error_message());
        exit(1);
    }
}

static void step(const char *what, int result, int expected)
{
    struct lockstep_cluster_status *status = NULL;
    must(what, result, expected);
    must("status", lockstep_cluster_status(admin, &status), LOCKSTEP_OK);
    (void)printf("%" PRIu64 " %016" PRIx64 "\n", status->nodes[0].digest_index,
                 status->nodes[0].digest);
    lockstep_cluster_status_free(status);
}

static struct lockstep_client *client(const char *identity, int64_t ttl_ms)
{
    struct lockstep_options options;
    struct lockstep_client *created = NULL;
    lockstep_options_init(&options);
    options.endpoints = endpoints;
    options.owner = "level 2";
    options.identity = identity;
    options.session_ttl_ms = ttl_ms;
    must("client", lockstep_client_create(&options, &created), LOCKSTEP_OK);
    return created;
}

static uint64_t access_version(void)
{
    struct lockstep_access *access = NULL;
    must("rules", lockstep_access_get(admin, &access), LOCKSTEP_OK);
    uint64_t version = access->version;
    lockstep_access_free(access);
    return version;
}

static void apply(const char *rules, bool observe)
{
    step("apply", lockstep_access_apply(admin, access_version(), rules, strlen(rules), observe),
         LOCKSTEP_OK);
}

static void new_password(const char *path, int64_t keep_old_ms)
{
    char password[LOCKSTEP_PASSWORD_BYTES_MAX + 1];
    step(path, lockstep_access_password(admin, access_version(), "ci", keep_old_ms, password),
         LOCKSTEP_OK);
    FILE *file = fopen(path, "we");
    must(path, file != NULL && fputs(password, file) >= 0 && fclose(file) == 0, true);
}

static void acquire(struct lockstep_client *by, const char *key)
{
    struct lockstep_lock *lock = NULL;
    struct lockstep_acquire_options how;
    lockstep_acquire_options_init(&how);
    how.reentrant = true;
    how.value = key;
    how.value_bytes = strlen(key);
    step(key, lockstep_acquire_with(by, key, &how, NULL, &lock), LOCKSTEP_OK);
}

static void *wait_in_queue(void *by)
{
    struct lockstep_lock *lock = NULL;
    must("wait", lockstep_acquire(by, "web/1", LOCKSTEP_FOREVER, &lock), LOCKSTEP_OK);
    return NULL;
}

static void until_it_waits(void)
{
    for (uint64_t count = 0; count == 0;) {
        struct lockstep_lock_status *status = NULL;
        must("status", lockstep_lock_status(admin, "web/1", false, &status), LOCKSTEP_OK);
        count = status->waiters_count;
        lockstep_lock_status_free(status);
    }
}

/* Afterwards web has all the sessions, locks and waits that its quotas allow. */
static void meet_quotas(void)
{
    pthread_t thread;
    struct lockstep_client *holder = client("tls/client-web", 19 * HOUR_MS);
    struct lockstep_client *waiter = client("tls/client-web", 19 * HOUR_MS);
    acquire(holder, "web/1");
    must("thread", pthread_create(&thread, NULL, wait_in_queue, waiter), 0);
    until_it_waits();
    acquire(waiter, "exact"); /* it is answered before the wait: a range of acknowledgements */
    acquire(waiter, "exact"); /* locks-max does not count another hold */
    step("renew", lockstep_session_renew(holder, 21 * HOUR_MS), LOCKSTEP_DENIED);
    step("open", lockstep_session_open(client("tls/client-web", 21 * HOUR_MS)), LOCKSTEP_DENIED);
}

int main(int argc, char **argv)
{
    if (argc != 2) {
        (void)fprintf(stderr, "usage: fill ENDPOINTS\n");
        return 2;
    }
    endpoints = argv[1];
    admin = client(NULL, HOUR_MS);
    apply(RULES "[gone]\nidentity = dns:gone\nlock = gone/\n", false);
    apply(RULES, false);
    step("stale", lockstep_access_apply(admin, 1, "", 0, false), LOCKSTEP_REFUSED);
    apply("[web]\nidentity = dns:web\nlock = web/\n", true);
    new_password("ended", 0);
    new_password("old", 0);
    new_password("tls/client-ci/password", 24 * HOUR_MS);
    acquire(client("tls/client-ci", 24 * HOUR_MS), "ci/1");
    meet_quotas();
    (void)fflush(stdout);
    _exit(0); /* the sessions and their waits stay */
}
