/* `lockstep cluster status`: every node as it sees itself, and with --check what is wrong with them. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/cli.h"

static bool has_member(const struct lockstep_node_details *details, uint64_t node_id)
{
    for (size_t i = 0; i < details->members_count; i++) {
        if (details->members[i] == node_id) {
            return true;
        }
    }
    return false;
}

/* True if the node was started with an empty data directory, while the others know it as a member that has taken part. */
static bool lost_its_data(const struct lockstep_cluster_status *status, size_t at)
{
    const struct lockstep_node_status *node = &status->nodes[at];
    const struct lockstep_node_details *details = status->details[at];
    bool is_empty = node->result == LOCKSTEP_OK && node->applied_index == 0 && details->formation_id == 0;
    if (!is_empty || details->joins || status->formation_id == 0 || has_member(details, status->leader_id)) {
        return false;
    }
    for (size_t i = 0; i < status->nodes_count; i++) {
        if (i != at && has_member(status->details[i], node->node_id)) {
            return true;
        }
    }
    return false;
}

/* Ids may be any 64-bit number, which JSON readers do not take; so they are text. */
static json_t *id_json(uint64_t id)
{
    char text[32];
    (void)snprintf(text, sizeof text, "%" PRIu64, id);
    return json_string(text);
}

static json_t *node_json(const struct lockstep_cluster_status *status, size_t at)
{
    const struct lockstep_node_status *node = &status->nodes[at];
    const struct lockstep_node_details *details = status->details[at];
    char digest[32];
    (void)snprintf(digest, sizeof digest, "%016" PRIx64, node->digest);
    json_t *value =
        json_pack("{s:I, s:s, s:s, s:b}", "node_id", (json_int_t)node->node_id, "address", node->address,
                  "peer_address", node->peer_address, "reachable", node->result == LOCKSTEP_OK);
    cli_json_set(value, "feature_level_max", json_integer((json_int_t)details->feature_level_max));
    cli_json_set(value, "relayed_count", json_integer((json_int_t)details->relayed_count));
    cli_json_set(value, "lost_its_data", json_boolean(lost_its_data(status, at)));
    cli_json_set(value, "outdated", json_boolean(details->outdated));
    cli_json_set(value, "joins", json_boolean(details->joins));
    if (details->joins) {
        cli_json_set(value, "joined_percent", json_integer((json_int_t)details->joined_percent));
    }
    if (node->result != LOCKSTEP_OK) {
        (void)json_object_set_new(value, "error", json_string(node->error)); /* left out if it is no UTF-8 */
        return value;
    }
    json_t *more =
        json_pack("{s:b, s:I, s:I, s:I, s:I, s:s, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:s}", "is_leader",
                  node->is_leader, "term", (json_int_t)node->term, "commit_index",
                  (json_int_t)node->commit_index, "applied_index", (json_int_t)node->applied_index,
                  "digest_index", (json_int_t)node->digest_index, "digest", digest, "snapshot_index",
                  (json_int_t)node->snapshot_index, "log_first_index", (json_int_t)node->log_first_index,
                  "time_ms", (json_int_t)node->time_ms, "sessions_count", (json_int_t)node->sessions_count,
                  "locks_count", (json_int_t)node->locks_count, "uptime_ms", (json_int_t)node->uptime_ms,
                  "round_trip_ms", (json_int_t)node->round_trip_ms, "version", node->version);
    cli_json_set(more, "formation_id", id_json(details->formation_id));
    cli_json_set(more, "feature_level", json_integer((json_int_t)details->feature_level));
    if (json_object_update(value, more) != 0) {
        json_decref(value);
        value = NULL;
    }
    json_decref(more);
    return value;
}

/* The highest feature level that any node supports. */
static uint64_t level_max(const struct lockstep_cluster_status *status)
{
    uint64_t level = 0;
    for (size_t i = 0; i < status->nodes_count; i++) {
        uint64_t node_level = status->details[i]->feature_level_max;
        level = node_level > level ? node_level : level;
    }
    return level;
}

static bool upgrade_is_pending(const struct lockstep_cluster_status *status)
{
    bool formed = status->leader_id != 0; /* a new cluster gets its level with its first leader */
    return formed && status->feature_level != 0 && status->feature_level < level_max(status);
}

static void print_json(const struct lockstep_cluster_status *status)
{
    json_t *nodes = json_array();
    for (size_t i = 0; i < status->nodes_count; i++) {
        cli_json_append(nodes, node_json(status, i));
    }
    cli_json_end(json_pack("{s:o, s:s, s:o, s:I, s:b, s:I, s:I, s:I, s:o}", "cluster_id",
                           id_json(status->cluster_id), "cluster_name", status->cluster_name, "formation_id",
                           id_json(status->formation_id), "feature_level", (json_int_t)status->feature_level,
                           "upgrade_pending", (int)upgrade_is_pending(status), "leader_id",
                           (json_int_t)status->leader_id, "term", (json_int_t)status->term, "answered_count",
                           (json_int_t)status->answered_count, "nodes", nodes));
}

/* @return `ret_text`, which has room for 32 bytes. */
static const char *state_name(const struct lockstep_cluster_status *status, size_t at, char *ret_text)
{
    const struct lockstep_node_details *details = status->details[at];
    if (lost_its_data(status, at)) {
        return "empty";
    }
    if (!details->joins) {
        return status->nodes[at].is_leader ? "leader" : "follower";
    }
    (void)snprintf(ret_text, 32, "joins: %" PRIu32 "%%", details->joined_percent);
    return ret_text;
}

static void print_node(struct cli_table *table, const struct lockstep_cluster_status *status, size_t at)
{
    const struct lockstep_node_status *node = &status->nodes[at];
    const struct lockstep_node_details *details = status->details[at];
    char id[32], state[32], term[32], applied[64], snapshot[32], digest[64], sessions[32], locks[32], uptime[32],
        level[32] = "?";
    if (details->feature_level_max != 0) {
        (void)snprintf(level, sizeof level, "%" PRIu64, details->feature_level_max);
    }
    (void)snprintf(id, sizeof id, "%" PRIu64, node->node_id);
    if (node->result != LOCKSTEP_OK) {
        const char *why = node->result == LOCKSTEP_WRONG_CLUSTER ? "foreign" : details->outdated ? "outdated" : "down";
        const char *const cells[] = {
            node->node_id != 0 ? id : "?", node->address, why, "", "", "", "", "", "", level, node->error};
        cli_table_row(table, cells);
        return;
    }
    (void)snprintf(term, sizeof term, "%" PRIu64, node->term);
    (void)snprintf(applied, sizeof applied, "%" PRIu64, node->applied_index);
    (void)snprintf(snapshot, sizeof snapshot, "%" PRIu64, node->snapshot_index);
    (void)snprintf(digest, sizeof digest, "%016" PRIx64 "@%" PRIu64, node->digest, node->digest_index);
    (void)snprintf(sessions, sizeof sessions, "%" PRIu64, node->sessions_count);
    (void)snprintf(locks, sizeof locks, "%" PRIu64, node->locks_count);
    const char *const cells[] = {
        id,       node->address, state_name(status, at, state),              term,  applied, snapshot,
        sessions, locks,         cli_duration_text(node->uptime_ms, uptime), level, digest};
    cli_table_row(table, cells);
}

/* "node 3", or "the node" if its id is not known. @return `ret_text`, which has room for 32 bytes. */
static const char *node_name(const struct lockstep_node_status *node, char *ret_text)
{
    if (node->node_id == 0) {
        return "the node";
    }
    (void)snprintf(ret_text, 32, "node %" PRIu64, node->node_id);
    return ret_text;
}

/* True if no node that answered has applied anything: the first start of the cluster is not complete. */
static bool looks_new(const struct lockstep_cluster_status *status)
{
    for (size_t i = 0; i < status->nodes_count; i++) {
        if (status->nodes[i].result == LOCKSTEP_OK && status->nodes[i].applied_index != 0) {
            return false;
        }
    }
    return true;
}

static void print_no_leader(const struct lockstep_cluster_status *status)
{
    char name[32];
    const char *before = "; no answer from ";
    (void)printf("no leader: %s",
                 looks_new(status)
                     ? "the first start of a cluster needs all of its nodes once, and a majority later"
                     : "a majority of the nodes must be up and connected");
    for (size_t i = 0; i < status->nodes_count; i++) {
        const struct lockstep_node_status *node = &status->nodes[i];
        if (node->result != LOCKSTEP_OK) {
            (void)printf("%s%s (%s)", before, node_name(node, name), node->address);
            before = ", ";
        }
    }
    (void)putchar('\n');
}

/* Omits fields that nodes of an older version do not send. */
static void print_identity(const struct lockstep_cluster_status *status)
{
    if (status->cluster_name[0] != '\0') {
        cli_print_line(stdout, "name %s", status->cluster_name);
    }
    if (status->formation_id != 0) {
        (void)printf("formation %" PRIu64 "\n", status->formation_id);
    }
    if (status->feature_level != 0) {
        (void)printf("feature level %" PRIu64 "\n", status->feature_level);
    }
}

static void print_pending(const struct lockstep_cluster_status *status)
{
    char name[32];
    uint64_t level = level_max(status);
    const char *before = "; first install the new version on ";
    (void)printf("upgrade pending: `lockstep cluster upgrade` raises the feature level to %" PRIu64, level);
    for (size_t i = 0; i < status->nodes_count; i++) {
        if (status->details[i]->feature_level_max < level &&
            status->nodes[i].result != LOCKSTEP_WRONG_CLUSTER) {
            (void)printf("%s%s", before, node_name(&status->nodes[i], name));
            before = ", ";
        }
    }
    (void)putchar('\n');
}

static void print_text(const struct lockstep_cluster_status *status)
{
    static const char *const heads[] = {"NODE",     "ADDRESS", "STATE",  "TERM",     "APPLIED", "SNAPSHOT",
                                        "SESSIONS", "LOCKS",   "UPTIME", "SUPPORTS", "DIGEST"};
    struct cli_table table;
    (void)printf("cluster %" PRIu64 "\n", status->cluster_id);
    print_identity(status);
    cli_table_begin(&table, sizeof heads / sizeof heads[0], heads);
    for (size_t i = 0; i < status->nodes_count; i++) {
        print_node(&table, status, i);
    }
    cli_table_print(&table);
    cli_table_free(&table);
    for (size_t i = 0; i < status->nodes_count; i++) {
        uint64_t count = status->details[i]->relayed_count;
        if (count > 0) {
            (void)printf("node %" PRIu64 " relays %" PRIu64 " client%s to the leader\n", status->nodes[i].node_id, count,
                         count == 1 ? "" : "s");
        }
    }
    if (status->leader_id == 0) {
        print_no_leader(status);
    }
    if (upgrade_is_pending(status)) {
        print_pending(status);
    }
}

/* Checks whether the answers of two nodes contradict each other. */
static int judge_pair(const struct lockstep_cluster_status *status, size_t one, size_t other)
{
    const struct lockstep_node_status *a = &status->nodes[one];
    const struct lockstep_node_status *b = &status->nodes[other];
    uint64_t a_formation = status->details[one]->formation_id;
    uint64_t b_formation = status->details[other]->formation_id;
    if (a_formation != 0 && b_formation != 0 && a_formation != b_formation) {
        return cli_report(
            CLI_EXIT_UNREACHABLE, "WRONG_CLUSTER", b->address,
            "node %" PRIu64 " belongs to formation %" PRIu64 ", node %" PRIu64 " (%s) to formation %" PRIu64
            ": separate clusters, which grant the same locks; compare `peers` in their settings",
            b->node_id, b_formation, a->node_id, a->address, a_formation);
    }
    if (a->is_leader && b->is_leader && a->term == b->term) {
        return cli_report(
            CLI_EXIT_FAILED, "TWO_LEADERS", b->address,
            "node %" PRIu64 " and node %" PRIu64 " both lead in term %" PRIu64
            ": separate clusters, which grant the same locks; compare `peers` in their settings",
            a->node_id, b->node_id, a->term);
    }
    if (status->details[one]->joins || status->details[other]->joins || lost_its_data(status, one) ||
        lost_its_data(status, other)) {
        return CLI_EXIT_OK; /* it has not heard of all members yet */
    }
    bool knows = has_member(status->details[one], b->node_id);
    if (!knows || !has_member(status->details[other], a->node_id)) {
        return cli_report(CLI_EXIT_FAILED, "NOT_A_MEMBER", knows ? b->address : a->address,
                          "node %" PRIu64 " does not list node %" PRIu64
                          " as a member; compare `peers` in their settings",
                          knows ? b->node_id : a->node_id, knows ? a->node_id : b->node_id);
    }
    return CLI_EXIT_OK;
}

/* @return the first exit code that is not OK. */
static int judge_pairs(const struct lockstep_cluster_status *status)
{
    int code = CLI_EXIT_OK;
    for (size_t i = 0; i < status->nodes_count; i++) {
        for (size_t k = i + 1; k < status->nodes_count; k++) {
            if (status->nodes[i].result == LOCKSTEP_OK && status->nodes[k].result == LOCKSTEP_OK) {
                int found = judge_pair(status, i, k);
                code = code == CLI_EXIT_OK ? found : code;
            }
        }
    }
    return code;
}

/* A cluster that waits for a member to join survives as few failures as without it. */
static int judge_joining(const struct lockstep_cluster_status *status, size_t at)
{
    const struct lockstep_node_status *node = &status->nodes[at];
    const struct lockstep_node_details *details = status->details[at];
    if (lost_its_data(status, at)) {
        return cli_report(CLI_EXIT_FAILED, "EMPTY", node->address,
                          "node %" PRIu64 " has an empty data directory and waits: if the former one is lost, run `lockstep "
                          "cluster replace %" PRIu64 "`",
                          node->node_id, node->node_id);
    }
    if (details->outdated) {
        return cli_report(CLI_EXIT_FAILED, "OUTDATED", node->address,
                          "node %" PRIu64 " came back with an old copy of its data directory, and is out: start it with an empty "
                          "one, and run `lockstep cluster replace %" PRIu64 "`",
                          node->node_id, node->node_id);
    }
    if (!details->joins || node->result != LOCKSTEP_OK) {
        return CLI_EXIT_OK;
    }
    return cli_report(CLI_EXIT_FAILED, "JOINS", node->address,
                      "node %" PRIu64 " does not vote yet: it has %" PRIu32
                      " %% of the data; `lockstep cluster replace %" PRIu64 "` shows the progress",
                      node->node_id, details->joined_percent, node->node_id);
}

/* Prints the cluster's problems on standard error; without --check only wrong endpoints. @return the exit code. */
static int judge(const struct lockstep_cluster_status *status, bool check)
{
    char name[32];
    int code = CLI_EXIT_OK;
    for (size_t i = 0; i < status->nodes_count; i++) {
        const struct lockstep_node_status *node = &status->nodes[i];
        if (node->result == LOCKSTEP_WRONG_CLUSTER) {
            code = cli_report(cli_exit_of(node->result), "WRONG_CLUSTER", node->address, "%s", node->error);
        }
    }
    if (!check) {
        return code;
    }
    for (size_t i = 0; i < status->nodes_count; i++) {
        const struct lockstep_node_status *node = &status->nodes[i];
        if (node->result != LOCKSTEP_OK && node->result != LOCKSTEP_WRONG_CLUSTER) {
            int failed = cli_report(CLI_EXIT_FAILED, lockstep_result_name(node->result), node->address,
                                    "%s does not answer: %s", node_name(node, name), node->error);
            code = code == CLI_EXIT_OK ? failed : code;
        }
        int joining = judge_joining(status, i);
        code = code == CLI_EXIT_OK ? joining : code;
    }
    int pairs = judge_pairs(status);
    code = code == CLI_EXIT_OK ? pairs : code;
    return status->leader_id != 0
               ? code
               : cli_report(CLI_EXIT_UNREACHABLE, "UNREACHABLE", "cluster status", "there is no leader");
}

int cli_cluster_status(const struct cli *cli, struct lockstep_client *client, bool check)
{
    struct lockstep_cluster_status *status = NULL;
    int result = lockstep_cluster_status(client, &status);
    if (result != LOCKSTEP_OK) {
        return cli_fail("cluster status", result);
    }
    if (cli->json) {
        print_json(status);
    } else {
        print_text(status);
    }
    int code = judge(status, check);
    lockstep_cluster_status_free(status);
    return code;
}
