/* `lockstep cluster replace`, `add`, `remove` and `move`: begins a change of the members, and shows how far it is. The cluster
 * completes the change by itself, so this command may end at any time. The same command then goes on showing it. */
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "cli/cli.h"

enum {
    PAUSE_MS = 200,
    REFUSALS_MAX = 10, /* two seconds */
};

struct progress {
    const struct cli *cli;
    const char *subject; /* "cluster replace" */
    struct lockstep_member_change *change;
    bool shows; /* standard error is a terminal */
};

/* ---- words ---- */

void cli_take_member(char *argument, struct lockstep_member_change *change)
{
    bool has_addresses = change->kind == LOCKSTEP_MEMBER_ADD || change->kind == LOCKSTEP_MEMBER_MOVE;
    char *peer = has_addresses ? strchr(argument, '=') : NULL, *client = peer == NULL ? NULL : strchr(peer, '/');
    if (has_addresses && (client == NULL || peer[1] == '/' || client[1] == '\0')) {
        cli_misused("\"%s\" has no addresses; allowed is NODE=PEER/CLIENT, for example 4=host:7500/host:7400", argument);
    }
    if (has_addresses) {
        *peer = *client = '\0';
        change->peer_address = peer + 1;
        change->client_address = client + 1;
    }
    change->node_id = cli_number("NODE", argument, 1, INT64_MAX);
}

/* ---- signals ---- */

static char farewell[512];

static void on_signal(int number)
{
    ssize_t written = write(STDERR_FILENO, farewell, strlen(farewell));
    (void)written;
    (void)raise(number); /* has its default action again, and ends the process when this function returns */
}

/* From now on, a signal that ends this process says that the change continues. One that is ignored (nohup) stays so. */
static void explain_signals(const struct progress *progress)
{
    static const int numbers[] = {SIGINT, SIGTERM, SIGHUP};
    bool json = progress->cli->json;
    (void)snprintf(farewell, sizeof farewell,
                   "%s%s%s%sthe cluster continues the change; repeat the command to follow it%s\n", progress->shows ? "\n" : "",
                   json ? "{\"error\":\"INTERRUPTED\",\"subject\":\"" : "lockstep: ", progress->subject,
                   json ? "\",\"message\":\"" : ": INTERRUPTED: ", json ? "\"}" : "");
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
        struct sigaction before;
        struct sigaction action = {.sa_handler = on_signal, .sa_flags = (int)SA_RESETHAND};
        if (sigaction(numbers[i], NULL, &before) == 0 && before.sa_handler != SIG_IGN) {
            (void)sigaction(numbers[i], &action, NULL);
        }
    }
}

/* ---- the change ---- */

static void pause_between_questions(void)
{
    const struct timespec pause = {.tv_nsec = PAUSE_MS * 1000L * 1000L};
    (void)nanosleep(&pause, NULL); /* tidy: nanosleep because the leader reports no progress by itself */
}

/* The leader needs a moment to meet a node that has just been started. */
static int begin(const struct progress *progress, struct lockstep_client *client)
{
    int result = lockstep_cluster_change(client, progress->change);
    for (int refusals = 1; result == LOCKSTEP_REFUSED && refusals < REFUSALS_MAX; refusals++) {
        pause_between_questions();
        result = lockstep_cluster_change(client, progress->change);
    }
    return result;
}

static bool joins(const struct lockstep_member_change *change)
{
    return change->kind == LOCKSTEP_MEMBER_REPLACE || change->kind == LOCKSTEP_MEMBER_ADD;
}

static void show_percent(const struct progress *progress)
{
    if (progress->shows && joins(progress->change)) {
        (void)fprintf(stderr, "\rnode %" PRIu64 ": %3" PRIu32 " %% of the data", progress->change->node_id,
                      progress->change->percent);
    }
}

static int fail(const struct progress *progress, int result)
{
    bool has_reason = result == LOCKSTEP_REFUSED || result == LOCKSTEP_NOT_FOUND || result == LOCKSTEP_UNSUPPORTED;
    if (has_reason && lockstep_error_message()[0] != '\0') {
        return cli_report(cli_exit_of(result), lockstep_result_name(result), progress->subject, "%s", lockstep_error_message());
    }
    if (progress->change->incarnation == 0) {
        return cli_fail(progress->subject, result);
    }
    return cli_report(cli_exit_of(result), lockstep_result_name(result), progress->subject,
                      "the cluster has not answered, and continues the change when it has a leader; repeat the command to follow "
                      "it: %s",
                      lockstep_error_message());
}

static int finish(const struct progress *progress)
{
    static const char *const said[] = {
        [LOCKSTEP_MEMBER_REPLACE] = "is replaced: its new data directory is complete, and it votes",
        [LOCKSTEP_MEMBER_ADD] = "is a member: it has all data, and votes; add it to peers in the settings of all nodes",
        [LOCKSTEP_MEMBER_REMOVE] = "is removed; remove it from peers in the settings of the other nodes",
        [LOCKSTEP_MEMBER_MOVE] = "is known at its new addresses; correct peers in the settings of all nodes"};
    const struct lockstep_member_change *change = progress->change;
    if (progress->cli->json) {
        char incarnation[32]; /* as text: readers of JSON may not have whole numbers of 64 bits */
        (void)snprintf(incarnation, sizeof incarnation, "%" PRIu64, change->incarnation);
        cli_json_end(json_pack("{s:I, s:s, s:b}", "node_id", (json_int_t)change->node_id, "incarnation", incarnation, "done", 1));
    } else {
        (void)printf("node %" PRIu64 " %s\n", change->node_id, said[change->kind]);
    }
    return CLI_EXIT_OK;
}

int cli_change_members(const struct cli *cli, struct lockstep_client *client, const char *verb, struct lockstep_member_change *change)
{
    char subject[32];
    (void)snprintf(subject, sizeof subject, "cluster %s", verb);
    struct progress progress = {.cli = cli, .subject = subject, .change = change};
    progress.shows = isatty(STDERR_FILENO) == 1 && !cli->json;
    int result = begin(&progress, client);
    if (result == LOCKSTEP_OK) {
        explain_signals(&progress);
        show_percent(&progress);
    }
    while (result == LOCKSTEP_OK && !change->done) {
        pause_between_questions();
        result = lockstep_cluster_change(client, change);
        if (result == LOCKSTEP_OK) {
            show_percent(&progress);
        }
    }
    if (progress.shows && joins(change) && change->incarnation != 0) {
        (void)fputc('\n', stderr);
    }
    return result == LOCKSTEP_OK ? finish(&progress) : fail(&progress, result);
}
