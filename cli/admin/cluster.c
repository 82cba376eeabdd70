/* `lockstep cluster`: its words, `transfer` (let another node lead) and `upgrade` (raise the feature level). `status` is in
 * show_cluster.c, `backup` in backup_file.c, and what changes the members in change_members.c. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "cli/cli.h"

enum { KEY_CHECK = 0x500, KEY_WITHOUT, KEY_RAISE_FENCES, KEY_FORCE };
enum { UPGRADE_ATTEMPTS = 50, UPGRADE_PAUSE_MS = 100 };

struct cluster_words {
    struct cli *cli;
    const char *verb;
    uint64_t node_id; /* transfer: 0 if any will do */
    struct lockstep_member_change change;
    const char *file; /* backup */
    bool force;
    bool check;
    uint64_t without[LOCKSTEP_MEMBERS_MAX]; /* upgrade: members that are lost for good */
    size_t without_count;
    bool raise_fences;
};

static bool is_verb(const struct cluster_words *words, const char *verb)
{
    return words->verb != NULL && strcmp(words->verb, verb) == 0;
}

/* Those that change the members, by their kind. */
static const char *const changes[] = {"replace", "add", "remove", "move"};

static bool is_change(const struct cluster_words *words)
{
    bool found = false;
    for (size_t i = 0; i < sizeof changes / sizeof changes[0]; i++) {
        found = found || is_verb(words, changes[i]);
    }
    return found;
}

static void parse_verb(struct cluster_words *words, const char *argument, const struct argp_state *state)
{
    words->verb = argument;
    if (!is_verb(words, "status") && !is_verb(words, "transfer") && !is_verb(words, "upgrade") && !is_verb(words, "backup") &&
        !is_change(words)) {
        argp_error(state, "\"%s\" is not known; allowed are status, transfer, upgrade, backup, replace, add, remove and move",
                   cli_escape(argument));
    }
    for (size_t i = 0; i < sizeof changes / sizeof changes[0]; i++) {
        words->change.kind = is_verb(words, changes[i]) ? (enum lockstep_member_change_kind)i : words->change.kind;
    }
}

static error_t parse_word(struct cluster_words *words, char *argument, const struct argp_state *state)
{
    if (words->verb == NULL) {
        parse_verb(words, argument, state);
        return 0;
    }
    if (is_verb(words, "transfer") && words->node_id == 0) {
        words->node_id = cli_number("NODE", argument, 1, UINT64_MAX);
        return 0;
    }
    if (is_verb(words, "backup") && words->file == NULL) {
        words->file = argument;
        return 0;
    }
    if (is_change(words) && words->change.node_id == 0) {
        cli_take_member(argument, &words->change);
        return 0;
    }
    return ARGP_ERR_UNKNOWN;
}

static void add_without(struct cluster_words *words, const char *argument, const struct argp_state *state)
{
    if (words->without_count == LOCKSTEP_MEMBERS_MAX) {
        argp_error(state, "--without can be used at most %d times", (int)LOCKSTEP_MEMBERS_MAX);
        return;
    }
    words->without[words->without_count++] = cli_number("--without", argument, 1, UINT64_MAX);
}

static void check_words(const struct cluster_words *words, const struct argp_state *state)
{
    if (words->verb == NULL) {
        argp_error(state, "missing subcommand: use status, transfer, upgrade, backup, replace, add, remove or move");
    }
    if (is_verb(words, "backup") && (words->file == NULL || words->file[0] == '\0')) {
        argp_error(state, "backup needs the name of a file");
    }
    if (words->force && !is_verb(words, "backup")) {
        argp_error(state, "--force is for backup only");
    }
    if (is_change(words) && words->change.node_id == 0) {
        argp_error(state, "%s needs a node, for example %s %s", words->verb, words->verb,
                   is_verb(words, "add") || is_verb(words, "move") ? "4=host:7500/host:7400" : "3");
    }
    if (words->check && !is_verb(words, "status")) {
        argp_error(state, "--check is for status only");
    }
    if ((words->without_count > 0 || words->raise_fences) && !is_verb(words, "upgrade")) {
        argp_error(state, "%s is for upgrade only", words->raise_fences ? "--raise-fences" : "--without");
    }
}

static error_t parse_cluster(int key, char *argument, struct argp_state *state)
{
    struct cluster_words *words = state->input;
    switch (key) {
    case ARGP_KEY_INIT:
        state->child_inputs[0] = words->cli;
        return 0;
    case KEY_CHECK:
        words->check = true;
        return 0;
    case KEY_FORCE:
        words->force = true;
        return 0;
    case KEY_WITHOUT:
        add_without(words, argument, state);
        return 0;
    case KEY_RAISE_FENCES:
        words->raise_fences = true;
        return 0;
    case ARGP_KEY_ARG:
        return parse_word(words, argument, state);
    case ARGP_KEY_END:
        check_words(words, state);
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

/* ---- transfer ---- */

static int transfer(const struct cluster_words *words, struct lockstep_client *client)
{
    int result = lockstep_cluster_transfer(client, words->node_id);
    if (result != LOCKSTEP_OK) {
        return cli_fail("cluster transfer", result);
    }
    if (words->cli->json) {
        cli_json_end(json_pack("{s:b}", "begun", 1));
    } else if (words->node_id == 0) {
        (void)printf("transferring leadership; lockstep cluster status shows the leader\n");
    } else {
        (void)printf("transferring leadership to node %" PRIu64
                     ", unless it already leads; lockstep cluster status shows the leader\n",
                     words->node_id);
    }
    return CLI_EXIT_OK;
}

/* ---- upgrade ---- */

/* The leader needs a moment to reach a member that has just been restarted. */
static int upgrade_patiently(const struct cluster_words *words, struct lockstep_client *client, uint64_t *ret_level)
{
    const struct timespec pause = {.tv_nsec = UPGRADE_PAUSE_MS * 1000 * 1000};
    int result = LOCKSTEP_UNSUPPORTED;
    for (int attempt = 0; attempt < UPGRADE_ATTEMPTS && result == LOCKSTEP_UNSUPPORTED; attempt++) {
        if (attempt > 0) {
            (void)nanosleep(&pause, NULL); /* tidy: nanosleep because the leader reports no new connection */
        }
        result = lockstep_cluster_upgrade(client, words->without, words->without_count, words->raise_fences, ret_level);
    }
    return result;
}

static int upgrade(const struct cluster_words *words, struct lockstep_client *client)
{
    uint64_t level = 0;
    int result = upgrade_patiently(words, client, &level);
    if (result == LOCKSTEP_UNSUPPORTED && lockstep_error_message()[0] != '\0') {
        /* The node's sentence names the member that keeps the cluster from it. */
        return cli_report(cli_exit_of(result), lockstep_result_name(result), "cluster upgrade", "%s",
                          lockstep_error_message());
    }
    if (result != LOCKSTEP_OK) {
        return cli_fail("cluster upgrade", result);
    }
    if (words->cli->json) {
        cli_json_end(json_pack("{s:I}", "feature_level", (json_int_t)level));
    } else {
        (void)printf("the cluster is at feature level %" PRIu64 "\n", level);
    }
    return CLI_EXIT_OK;
}

const struct argp *cli_cluster_parser(void)
{
    static const struct argp_option argp_options[] = {
        {"check", KEY_CHECK, NULL, 0,
         "status: fail and print the reasons, unless there is a leader and every node answers", 1},
        {"without", KEY_WITHOUT, "NODE", 0, "upgrade: skip NODE, which is lost for good; can be repeated", 1},
        {"raise-fences", KEY_RAISE_FENCES, NULL, 0,
         "upgrade: allow fences of more than 32 bits, so that a new or restored cluster continues above them", 1},
        {"force", KEY_FORCE, NULL, 0, "backup: overwrite FILE even if it is not a backup", 1},
        {0}};
    static const struct argp_child children[] = {{&cli_common_argp, 0, NULL, 0}, {0}};
    static const struct argp argp = {
        .options = argp_options,
        .parser = parse_cluster,
        .args_doc = "status [--check]\ntransfer [NODE]\nupgrade [--without NODE] [--raise-fences]\nbackup FILE|- [--force]\nreplace NODE\n"
                    "add NODE=PEER/CLIENT\nremove NODE\nmove NODE=PEER/CLIENT",
        .doc = "Show the nodes; or transfer leadership to NODE, or to any node that is up to date; or enable the features of a new "
               "version, after you have installed it on all nodes; or write a backup; or change the members of the cluster.\v"
               "DIGEST is a checksum of a node's state at the log index after the @: nodes with the same index must have the "
               "same digest. With --check, the exit code is 122 if there is no leader, or if the nodes are separate clusters. "
               "It is 119 if a node does not answer, if two nodes lead, or if one does not know another as a member. "
               "Without --check, it is also 122 if an endpoint belongs to another cluster than the first one that answers.\n\n"
               "backup: FILE gets everything that was acknowledged before. It is replaced only when the new backup is complete, "
               "and only its owner can read it. `lockstepd restore` reads it. An existing FILE must be empty or a backup. "
               "Standard output (-), a pipe or a device gets the backup when it is complete; until then it is kept in TMPDIR.\n\n"
               "replace: NODE has lost its data directory. First start it with an empty one and the same settings.\n\n"
               "add: first start the new node with an empty data directory, and with all members and itself in peers. PEER and "
               "CLIENT are its addresses, host:port, for the other nodes and for clients.\n\n"
               "remove: NODE ends when it hears of it.\n\n"
               "move: NODE has other addresses now.\n\n"
               "These four show the progress, and end when the change is complete. If the command is interrupted, the cluster "
               "continues, and the same command shows the progress again. Then correct peers in the settings of all nodes.",
        .children = children,
    };
    return &argp;
}

int cli_cluster(struct cli *cli, int argc, char **argv)
{
    struct cluster_words words = {.cli = cli};
    cli_parse(cli_cluster_parser(), argc, argv, &words);
    struct lockstep_client *client = cli_client(cli);
    int code = is_verb(&words, "status")     ? cli_cluster_status(cli, client, words.check)
               : is_verb(&words, "transfer") ? transfer(&words, client)
               : is_verb(&words, "upgrade")  ? upgrade(&words, client)
               : is_verb(&words, "backup")   ? cli_backup(cli, client, words.file, words.force)
                                             : cli_change_members(cli, client, words.verb, &words.change);
    lockstep_client_free(client);
    return code;
}
