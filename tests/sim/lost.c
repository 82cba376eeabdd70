/* A node loses its data directory for good, and an administrator replaces it: he asks the leader until it is done. */
#include "common/assert.h"
#include "tests/sim/engine.h"

enum { ASK_US = 100 * 1000 };

bool lost_is_replaced(const struct sim *sim)
{
    return sim->replacement.node_id == 0;
}

/* Below feature level 2 nobody can be replaced. And a cluster can spare a minority only. */
bool lost_begin(struct sim *sim, unsigned place)
{
    struct sim_node *node = &sim->nodes[place];
    if (sim->nodes_count < 3 || !lost_is_replaced(sim) || node->unmounted || !levels_risen(sim) ||
        !oracle_all_have_applied(sim)) {
        return false;
    }
    if (node->up) {
        node_end(node, false);
    }
    simulated_disk_mend(node->disk);
    simulated_disk_wipe(node->disk);
    oracle_lost(sim, node);
    sim->replacement = (struct replica_member_change){.node_id = place + 1};
    sim->replace_us = sim->now_us;
    sim_trace(sim, "node %u has lost its directory", place + 1);
    return true;
}

void lost_turn(struct sim *sim)
{
    if (lost_is_replaced(sim) || sim->now_us < sim->replace_us) {
        return;
    }
    sim->replace_us = sim->now_us + ASK_US;
    for (unsigned i = 0; i < sim->nodes_count; i++) {
        struct sim_node *node = &sim->nodes[i];
        if (!node_runs(node) || !node->serving || lost_is_replaced(sim)) {
            continue;
        }
        node->input = true;
        enum replica_change_result result = replica_change_members(node->replica, node_now(node), &sim->replacement);
        sim_trace(sim, "node %u is asked to replace: %d, %u %%, %s", i + 1, (int)result, sim->replacement.percent,
                  sim->replacement.why);
        if (result == REPLICA_CHANGE_DONE) {
            sim->replacement.node_id = 0;
            sim->replace_us = SIM_NEVER;
        }
    }
}
