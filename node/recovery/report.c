/* See report.h. */
#include "node/recovery/report.h"

#include <inttypes.h>
#include <string.h>
#include <time.h>

#include "node/settings/config_value.h"
#include "protocol/access/access_rules.h"
#include "raft_fsm/access_state.h"
#include "raft_fsm/rules/succession.h"

enum { DURATION_BYTES = 32, LONG_GRANTS_MAX = 20 };

static const char *duration(uint64_t ms, char ret_text[DURATION_BYTES])
{
    config_format_DURATION(&ms, ret_text, DURATION_BYTES);
    return ret_text;
}

static bool is_self(const struct config *config, const struct replica_member *member)
{
    return member->node_id == config->node_id;
}

static void report_date(const struct former_state *state, FILE *out)
{
    uint64_t unix_ms = state->label.unix_ms != 0 ? state->label.unix_ms : state->file_unix_ms;
    const time_t seconds = (time_t)(unix_ms / 1000);
    struct tm parts;
    char date[64];
    if (unix_ms != 0 && gmtime_r(&seconds, &parts) != NULL && strftime(date, sizeof date, "%F %T UTC", &parts) > 0) {
        (void)fprintf(out, "date         %s%s\n", date, state->label.unix_ms != 0 ? "" : " (of the file; the backup has none)");
    }
}

static void report_cluster(const struct former_state *state, const struct config *config, FILE *out)
{
    const char *name = config != NULL && config->cluster.id == state->cluster_id ? config->cluster.name : state->label.cluster_name;
    (void)fprintf(out, "cluster      %s (id %" PRIu64 ")\n", name[0] != '\0' ? name : "name not recorded", state->cluster_id);
}

static void report_rules(const char *title, const struct fsm_rules *stored, FILE *out)
{
    char why[RULES_WHY_BYTES];
    struct rules *rules = rules_parse((struct proto_bytes){stored->file, stored->file_bytes}, why);
    (void)fprintf(out, "%-12s version %" PRIu64 ", %s", title, stored->version,
                  rules == NULL ? "which this program cannot read" : rules->sections_count == 0 ? "no sections" : "sections");
    for (size_t i = 0; rules != NULL && i < rules->sections_count; i++) {
        (void)fprintf(out, " [%s]", rules->sections[i].name);
    }
    (void)fputc('\n', out);
    rules_free(rules);
}

struct long_grants {
    FILE *out;
    uint64_t count;
};

/* Keys have no control characters. */
static void report_long_grant(void *ctx, struct proto_bytes key, uint64_t belief_ms)
{
    struct long_grants *list = ctx;
    char text[DURATION_BYTES];
    if (list->count++ < LONG_GRANTS_MAX) {
        (void)fprintf(list->out, "long grant   %s: %.*s\n", duration(belief_ms, text), (int)key.size, (const char *)key.data);
    }
}

/* The lines of version 0.2 stay where they were. */
static void report_details(const struct former_state *state, const struct config *config, FILE *out)
{
    const struct fsm_rules *applied = fsm_rules(state->fsm, FSM_RULES_APPLIED);
    const struct fsm_rules *observed = fsm_rules(state->fsm, FSM_RULES_OBSERVED);
    struct long_grants list = {.out = out};
    report_cluster(state, config, out);
    report_date(state, out);
    if (applied->version == 0) {
        (void)fputs("rules        none\n", out);
    } else {
        report_rules("rules", applied, out);
    }
    if (observed->version != 0) {
        report_rules("observed", observed, out);
    }
    if (state->successor_id != 0) {
        (void)fprintf(out, "successor    %" PRIu64 "\n", state->successor_id);
    }
    fsm_long_grants(state->fsm, PROTO_TTL_MS_MAX, report_long_grant, &list);
    if (list.count > LONG_GRANTS_MAX) {
        (void)fprintf(out, "long grant   %" PRIu64 " more\n", list.count - LONG_GRANTS_MAX);
    }
}

void report_state(const struct former_state *state, const struct config *config, FILE *out)
{
    struct fsm_counts counts;
    fsm_counts(state->fsm, &counts);
    (void)fprintf(out, "last entry   %" PRIu64 " of term %" PRIu64 "\n", state->info.index, state->info.term);
    (void)fprintf(out, "formation    %" PRIu64 "\n", fsm_formation_id(state->fsm));
    (void)fprintf(out, "keys         %" PRIu64 " (%" PRIu64 " with a value)\n", counts.locks, fsm_values_count(state->fsm));
    (void)fprintf(out, "sessions     %" PRIu64 ", with %" PRIu64 " grants\n", counts.sessions, counts.grants);
    (void)fprintf(out, "next fence   %" PRIu64 "\n", counts.next_token);
    for (unsigned i = 0; i < state->members_count; i++) {
        const struct replica_member *member = &state->members[i];
        (void)fprintf(out, "node %-7" PRIu64 " %s/%s\n", member->node_id, member->peer_address, member->client_address);
    }
    report_details(state, config, out);
}

void report_quiet_time(const struct former_state *state, char *ret_text, size_t size)
{
    char longest[DURATION_BYTES];
    (void)snprintf(ret_text, size,
                   "set --quiet-for: for that long, the new cluster grants nothing, because clients of the old one may still "
                   "believe that they hold locks. The longest TTL with its lock-delay in this state is %s. Clients may "
                   "have taken longer ones since: 25h covers every TTL, but not a long grant above that. 0s is right if all "
                   "clients were stopped",
                   duration(fsm_longest_belief_ms(state->fsm), longest));
}

void report_short_quiet_time(const struct former_state *state, uint64_t quiet_ms, FILE *out)
{
    char longest[DURATION_BYTES];
    uint64_t longest_ms = fsm_longest_belief_ms(state->fsm);
    if (quiet_ms < longest_ms) {
        (void)fprintf(out,
                      "lockstepd: warning: clients of the old cluster can trust a lock for %s, which is longer than --quiet-for: "
                      "stop them before you start this node\n",
                      duration(longest_ms, longest));
    }
}

void report_obstacle(const struct old_node *node, char *ret_text, size_t size)
{
    const struct member_reply *reply = &node->reply;
    const char *what = reply->answer == MEMBER_SERVES    ? "a leader serves"
                       : reply->answer == MEMBER_UNCLEAR ? "a leader may serve: "
                                                         : "it belongs to another formation than this state";
    (void)snprintf(ret_text, size,
                   "node %" PRIu64 " at %s answers, and %s%s. Nothing was changed, because the new cluster would end the one that "
                   "runs there. To test a backup, use lockstepd restore --copy NAME. To repair one node, see lockstep cluster "
                   "replace. To replace the running cluster, stop its nodes, or add --end-old-cluster",
                   node->member->node_id, node->member->client_address, what, reply->why);
}

/* This node's own address, at which nothing runs. */
static bool is_own_entry(const struct config *config, const struct old_node *node)
{
    for (unsigned i = 0; i < config->peers.count; i++) {
        const struct replica_member *member = &config->peers.members[i];
        if (is_self(config, member) && strcmp(member->peer_address, node->member->peer_address) == 0) {
            return node->reply.answer == MEMBER_SILENT;
        }
    }
    return false;
}

static void report_old_nodes(const struct old_cluster *old, const struct config *config, FILE *out)
{
    static const char *const states[] = {
        [MEMBER_SILENT] = "does not answer",
        [MEMBER_FOREIGN] = "is of another cluster now, and is not affected",
        [MEMBER_PRESENT] = "runs without a leader",
        [MEMBER_UNCLEAR] = "answers, and perhaps cannot be told: stop it before you start this node",
        [MEMBER_SERVES] = "serves, and its clients lose their locks",
    };
    if (old->count == 1 && is_own_entry(config, &old->nodes[0])) {
        return;
    }
    (void)fputs("\nOnce this node runs, it tells the nodes of the old cluster to stop. Each one that it reaches, now or later, exits "
                "with code 6 and does not start again with its directory. Keep the others off.\n",
                out);
    for (unsigned i = 0; i < old->count; i++) {
        const struct old_node *node = &old->nodes[i];
        if (!is_own_entry(config, node)) {
            (void)fprintf(out, "   node %" PRIu64 " at %s %s\n", node->member->node_id, node->member->peer_address,
                          states[node->reply.answer]);
        }
    }
    (void)fputs("If this was only a test, do not start this node: remove its directory, and use lockstepd restore --copy NAME.\n", out);
}

void report_next_steps(const struct old_cluster *old, const struct config *config, uint64_t quiet_ms, FILE *out)
{
    char quiet[DURATION_BYTES];
    (void)fprintf(out,
                  "\n%s is now the data directory of a new cluster, whose only node is %" PRIu64
                  ". It keeps the values, and grants no lock for the first %s.\n\n1. Start this node.\n",
                  config->data_dir.text, config->node_id, duration(quiet_ms, quiet));
    if (config->peers.count > 1) {
        (void)fprintf(out, "2. Start the other nodes with an empty data directory each, and add them:\n");
    }
    for (unsigned i = 0; i < config->peers.count; i++) {
        const struct replica_member *member = &config->peers.members[i];
        if (!is_self(config, member)) {
            (void)fprintf(out, "   lockstep cluster add %" PRIu64 "=%s/%s\n", member->node_id, member->peer_address,
                          member->client_address);
        }
    }
    report_old_nodes(old, config, out);
}

void report_copy(const struct config *config, FILE *out)
{
    (void)fprintf(out,
                  "\n%s is now the data directory of the independent cluster %s, whose only node is %" PRIu64
                  ". It has the values and the access rules of the backup, and never contacts the original.\n\n"
                  "Start this node with cluster = %s. Keep its clients away from real storage: the copy's fences can be greater "
                  "than the original's, and the storage would then reject the real holders.\n",
                  config->data_dir.text, config->cluster.name, config->node_id, config->cluster.name);
}
