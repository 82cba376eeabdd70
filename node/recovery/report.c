/* See report.h. */
#include "node/recovery/report.h"

#include <inttypes.h>
#include <string.h>

#include "node/settings/config_value.h"
#include "raft_fsm/rules/succession.h"

enum { DURATION_BYTES = 32 };

static const char *duration(uint64_t ms, char ret_text[DURATION_BYTES])
{
    config_format_DURATION(&ms, ret_text, DURATION_BYTES);
    return ret_text;
}

void report_state(const struct former_state *state, FILE *out)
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
}

void report_quiet_time(const struct former_state *state, char *ret_text, size_t size)
{
    char longest[DURATION_BYTES];
    (void)snprintf(ret_text, size,
                   "set --quiet-for: for that long, the new cluster grants nothing, because clients of the old one may still "
                   "believe that they hold locks. The longest TTL with its lock-delay in this state is %s; 25h is always enough, "
                   "and 0s is right if all clients were stopped",
                   duration(fsm_longest_belief_ms(state->fsm), longest));
}

static bool is_self(const struct config *config, const struct replica_member *member)
{
    return member->node_id == config->node_id;
}

void report_next_steps(const struct former_state *state, const struct config *config, uint64_t quiet_ms, FILE *out)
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
    if (state->members_count > 1) {
        (void)fprintf(out, "\nNever start a node of the old cluster with its old directory. The new cluster tells those that it can "
                           "reach to stop. Keep the others off.\n");
    }
}
