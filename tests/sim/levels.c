/* Feature levels: nodes whose program knows only level 1, and an administrator who upgrades the cluster at any time.
 *
 *   rule level   a leader that has a stream to a node of the released program proposes nothing that this program cannot read
 *
 * A leader may have proposed it while that node was down and ran a later program before. It cannot start the released program
 * again, as an operator finds out in the log. */
#include "node/core/core_state.h"
#include "protocol/encode.h"
#include "common/assert.h"
#include "protocol/limits.h"
#include "raft_fsm/levels.h"
#include "tests/sim/engine.h"

enum { VERSION_AT = 5, STEP_US_MAX = 200 * 1000 };

/* Clients' connections are numbered from 1. */
#define ADMIN_CONNECTION UINT64_MAX

bool levels_is_admin(uint64_t connection)
{
    return connection == ADMIN_CONNECTION;
}

bool levels_risen(const struct sim *sim)
{
    for (unsigned i = 0; i < sim->nodes_count; i++) {
        const struct sim_node *node = &sim->nodes[i];
        if (node_runs(node) && node->serving && fsm_level(node->core->fsm) >= 2) {
            return true;
        }
    }
    return false;
}

static void receive(struct sim_node *node, struct proto_buffer *body)
{
    core_receive(node->core, node_now(node), ADMIN_CONNECTION,
                 (struct proto_bytes){body->data, (uint32_t)body->size});
    proto_buffer_clear(body);
}

static void ask_for_upgrade(struct sim_node *node)
{
    struct proto_buffer body;
    proto_buffer_init(&body, PROTO_FRAME_BODY_BYTES_MAX);
    if (node->admin_life != node->incarnation) {
        node->admin_life = node->incarnation;
        core_connection_opened(node->core, node_now(node), ADMIN_CONNECTION, "administrator");
        struct proto_hello_request hello = {.version_min = PROTO_VERSION_MIN, .version_max = PROTO_VERSION_MAX};
        proto_encode_hello_request(&body, &hello);
        receive(node, &body);
    }
    struct proto_request request = {.kind = PROTO_CLUSTER_UPGRADE, .id = node->sim->now_us + 1};
    proto_encode_request(&body, PROTO_VERSION_MAX, &request);
    receive(node, &body);
    proto_buffer_done(&body);
    node->input = true;
}

enum replica_change_result levels_replace(void *ctx, struct local_time now, struct replica_member_change *replacement)
{
    struct sim_node *node = ctx;
    return node->replica != NULL ? replica_change_members(node->replica, now, replacement) : REPLICA_CHANGE_NOT_LEADER;
}

/* An operator stops one node at a time and starts the later program there. @return false if none is left. */
static bool upgrade_node(struct sim *sim)
{
    for (unsigned i = 0; i < sim->nodes_count; i++) {
        struct sim_node *node = &sim->nodes[i];
        if (node->released && !node->upgraded) {
            node->upgraded = true;
            node_terminate(node);
            return true;
        }
    }
    return false;
}

void levels_upgrade(struct sim *sim)
{
    sim->upgrade_us = sim->now_us;
}

void levels_turn(struct sim *sim)
{
    if (sim->now_us < sim->upgrade_us) {
        return;
    }
    sim->upgrade_us = sim->level_2 ? SIM_NEVER : sim->now_us + simulated_random(&sim->random_facts, STEP_US_MAX);
    if (sim->level_2 || upgrade_node(sim)) {
        return;
    }
    for (unsigned i = 0; i < sim->nodes_count; i++) {
        struct sim_node *node = &sim->nodes[i];
        if (node_runs(node) && node->serving && !node->released && node->leaving == SIM_STAYS) {
            ask_for_upgrade(node);
        }
    }
}

/* Its first element; five bytes begin the array. */
static unsigned version_of(const void *data, size_t size)
{
    LOCKSTEP_ASSERT(size > VERSION_AT);
    return ((const uint8_t *)data)[VERSION_AT];
}

static void check(struct sim_node *node)
{
    struct sim *sim = node->sim;
    for (unsigned i = 0; i < sim->nodes_count; i++) {
        const struct sim_stream *stream = &sim->streams[node->place][i];
        const struct sim_node *other = &sim->nodes[i];
        if (other->up && other->released && (other == node || (stream->up && !stream->stale))) {
            sim_violation(sim, "level", "node %u proposes an entry of level 2, and node %u cannot read it",
                          node->place + 1, i + 1);
        }
    }
}

bool levels_checked(struct sim_node *node, const struct replica_command *commands, unsigned count)
{
    struct sim *sim = node->sim;
    for (unsigned i = 0; i < count && !node->zombie; i++) {
        if (version_of(commands[i].data, commands[i].size) < 2) {
            continue;
        }
        if (!sim->level_2) {
            check(node);
            sim_trace(sim, "node %u is the first to propose an entry of level 2", node->place + 1);
        }
        sim->level_2 = true;
    }
    return true;
}

uint64_t levels_formation_id(void *ctx)
{
    const struct sim_node *node = ctx;
    return node->inner.formation_id(node->inner.ctx);
}

bool levels_can_read(const struct sim_node *node, const void *data, size_t size)
{
    return !node->released || version_of(data, size) < 2;
}
