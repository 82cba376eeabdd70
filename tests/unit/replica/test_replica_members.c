/* Members come and go under random faults: nodes are added, removed, replaced and moved while others crash, are cut off or have slow
 * disks, leadership changes, and directories are lost and found.
 * cluster.h checks safety at every step. Seeds LOCKSTEP_SEED .. LOCKSTEP_SEED + LOCKSTEP_SEEDS - 1; a violation prints its seed. */
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "cluster.h"
#include "node/replica/replica_internal.h"

enum { STEPS = 80 };

static uint64_t seed = 1, seeds = 20, changes[REPLICA_MOVE + 1];

struct world {
    struct cluster *cluster;
    bool is_member[CLUSTER_NODES_MAX]; /* or is to become one */
    bool leaves[CLUSTER_NODES_MAX];    /* its removal has begun */
    bool knows[CLUSTER_NODES_MAX];     /* its formation, or did when it last ran */
    unsigned changed;                  /* by the change that is under way, or by the last one */
    /* A lost directory may turn up again. While the node runs with it, `present` is the one that took its place. */
    struct simulated_disk *lost[CLUSTER_NODES_MAX], *present[CLUSTER_NODES_MAX];
};

static uint64_t chance(const struct world *world, uint64_t below)
{
    return simulated_random(&world->cluster->random, below);
}

static void crash(struct world *world, unsigned node)
{
    if (world->cluster->nodes[node].up) {
        cluster_crash(world->cluster, node);
    }
}

/* ---- directories ---- */

static void run_with_lost(struct world *world, unsigned node)
{
    struct cluster_node *it = &world->cluster->nodes[node];
    if (world->lost[node] != NULL && world->present[node] == NULL && world->is_member[node]) {
        crash(world, node);
        world->present[node] = it->disk;
        it->disk = world->lost[node];
        (void)cluster_start(world->cluster, node);
    }
}

static void run_with_present(struct world *world, unsigned node)
{
    struct cluster_node *it = &world->cluster->nodes[node];
    if (world->present[node] != NULL) {
        crash(world, node);
        it->disk = world->present[node];
        it->fatal[0] = 0;
        world->present[node] = NULL;
    }
}

static void lose(struct world *world, unsigned node)
{
    struct cluster *cluster = world->cluster;
    crash(world, node);
    if (world->lost[node] != NULL) {
        simulated_disk_free(world->lost[node]);
    }
    world->lost[node] = cluster->nodes[node].disk;
    cluster->nodes[node].disk = simulated_disk_create(&cluster->random);
}

/* It may be added again with an empty directory. */
static void leave(struct world *world, unsigned node)
{
    struct cluster_node *it = &world->cluster->nodes[node];
    world->is_member[node] = world->leaves[node] = false;
    run_with_present(world, node);
    crash(world, node);
    simulated_disk_wipe(it->disk);
    it->fatal[0] = 0;
}

/* Only who is changed may have been told to end: a node that was removed, or a new directory that had to go because the lost one was
 * found. Its directory is no longer of use. */
static void start(struct world *world, unsigned node)
{
    struct cluster_node *it = &world->cluster->nodes[node];
    if (it->up || !world->is_member[node]) {
        return;
    }
    run_with_present(world, node);
    bool was_removed = strstr(it->fatal, "was removed") != NULL;
    if (was_removed && world->leaves[node]) {
        leave(world, node);
        return;
    }
    was_removed = was_removed && node == world->changed;
    if (was_removed) {
        simulated_disk_wipe(it->disk);
    }
    if (strstr(it->fatal, "data directory was lost") != NULL && world->cluster->replacement.kind == REPLICA_ADD) {
        it->fatal[0] = 0; /* the first member that it met did not know its formation yet */
    }
    if ((it->fatal[0] != 0 && !was_removed) || (!cluster_start(world->cluster, node) && !was_removed)) {
        fail_msg("seed %" PRIu64 ": node %u does not start: %s", world->cluster->options.seed, node + 1, it->fatal);
    }
}

/* ---- changes ---- */

static void finish(struct world *world)
{
    if (world->cluster->replacement.kind == REPLICA_REMOVE && world->is_member[world->changed]) {
        leave(world, world->changed);
    }
    const struct replica_member_change *change = &world->cluster->replacement;
    if (change->kind == REPLICA_MOVE && strcmp(world->cluster->nodes[world->changed].address, change->peer_address) != 0) {
        crash(world, world->changed);
        cluster_relocate(world->cluster, world->changed, change->peer_address);
        start(world, world->changed);
    }
}

/* A new directory was lost after it had its vote: the administrator has heard that the change is done, or what is in the way of one. */
static bool replace_again(struct world *world)
{
    struct cluster *cluster = world->cluster;
    bool is_refused = cluster->replacement.why[0] != '\0';
    for (unsigned i = 0; i < cluster->options.nodes; i++) {
        const struct cluster_node *node = &cluster->nodes[i];
        if (world->is_member[i] && !world->leaves[i] && node->up && !node->replica->metadata.formed &&
            (cluster_is_replaced(cluster) || is_refused)) {
            cluster_change_begin(cluster, REPLICA_REPLACE, i);
            world->changed = i;
            return true;
        }
    }
    return false;
}

/* Until then, a node that has lost its directory ends. */
static bool all_know_their_formation(const struct world *world)
{
    for (unsigned i = 0; i < world->cluster->options.nodes; i++) {
        const struct cluster_node *node = &world->cluster->nodes[i];
        if (world->is_member[i] &&
            (!node->up || world->present[i] != NULL || node->replica->metadata.formation_id == 0)) {
            return false;
        }
    }
    return true;
}

/* Who does not learns it from those who formed the cluster with it, so they must not all have left before. */
static bool all_have_known_it(struct world *world)
{
    bool all = true;
    for (unsigned i = 0; i < world->cluster->options.nodes; i++) {
        const struct cluster_node *node = &world->cluster->nodes[i];
        world->knows[i] = node->up ? node->replica->metadata.formation_id != 0 : world->knows[i];
        all = all && (!world->is_member[i] || world->knows[i]);
    }
    return all;
}

static unsigned members_count(const struct world *world)
{
    unsigned members = 0;
    for (unsigned i = 0; i < world->cluster->options.nodes; i++) {
        members += world->is_member[i];
    }
    return members;
}

static enum replica_membership random_change(const struct world *world, unsigned node)
{
    if (!world->is_member[node]) {
        return REPLICA_ADD;
    }
    if (members_count(world) >= 3 && chance(world, 2) == 0) {
        return REPLICA_REPLACE;
    }
    if (members_count(world) == 2) {
        return REPLICA_REMOVE; /* one of two cannot move */
    }
    return members_count(world) == 1 || chance(world, 3) == 0 ? REPLICA_MOVE : REPLICA_REMOVE;
}

static void begin(struct world *world)
{
    struct cluster *cluster = world->cluster;
    unsigned node = (unsigned)chance(world, cluster->options.nodes);
    enum replica_membership how = random_change(world, node);
    int leader = cluster_leader(cluster);
    if (leader < 0 || cluster->nodes[leader].replica->metadata.formation_id == 0 ||
        (how == REPLICA_REMOVE && !all_have_known_it(world)) || (how == REPLICA_REPLACE && !all_know_their_formation(world))) {
        return;
    }
    if (how == REPLICA_REPLACE) {
        lose(world, node);
    }
    cluster_change_begin(cluster, how, node);
    if (how == REPLICA_MOVE) {
        (void)snprintf(cluster->replacement.peer_address, REPLICA_ADDRESS_BYTES_MAX, "node%u:%u", node + 1,
                       7001 + (unsigned)chance(world, 3));
    }
    world->changed = node;
    world->is_member[node] = true;
    world->leaves[node] = how == REPLICA_REMOVE;
    start(world, node);
    changes[how]++;
}

/* ---- faults ---- */

/* The new directory is lost as well. The others must be a majority without it, and have theirs. */
static void lose_again(struct world *world)
{
    enum replica_membership how = world->cluster->replacement.kind;
    bool may_be_lost = (how == REPLICA_ADD || how == REPLICA_REPLACE) && members_count(world) >= 3;
    for (unsigned i = 0; i < world->cluster->options.nodes; i++) {
        const struct cluster_node *node = &world->cluster->nodes[i];
        bool has_directory = node->up && node->replica->metadata.formed;
        may_be_lost = may_be_lost && (!world->is_member[i] || i == world->changed || has_directory);
    }
    if (may_be_lost && !cluster_is_replaced(world->cluster)) {
        run_with_present(world, world->changed);
        crash(world, world->changed);
        simulated_disk_wipe(world->cluster->nodes[world->changed].disk);
    }
}

static void fault(struct world *world)
{
    struct cluster *cluster = world->cluster;
    unsigned nodes = cluster->options.nodes, node = (unsigned)chance(world, nodes);
    int leader = cluster_leader(cluster);
    switch (chance(world, 12)) {
    case 0:
        crash(world, node);
        break;
    case 1:
        crash(world, leader < 0 ? node : (unsigned)leader);
        break;
    case 2:
        if (leader >= 0) {
            (void)replica_transfer(cluster->nodes[leader].replica, (struct local_time){cluster->now_ms}, 0);
        }
        break;
    case 3:
        cluster_isolate(cluster, node, true);
        break;
    case 4:
    case 5:
        cluster_isolate(cluster, node, false);
        break;
    case 6:
        cluster_cut(cluster, node, (node + 1 + (unsigned)chance(world, nodes - 1)) % nodes, chance(world, 2) == 0);
        break;
    case 7:
        simulated_disk_latency(cluster->nodes[node].disk, cluster->now_ms, 0, (unsigned)chance(world, 50));
        break;
    case 8:
        cluster->nodes[node].stalled_until_ms = cluster->now_ms + chance(world, 1000);
        break;
    case 9:
        run_with_lost(world, node);
        break;
    case 10:
        lose_again(world);
        break;
    default:
        cluster_run(cluster, chance(world, 6000));
        break;
    }
}

static void calm(struct world *world)
{
    for (unsigned i = 0; i < world->cluster->options.nodes; i++) {
        run_with_present(world, i);
        cluster_isolate(world->cluster, i, false);
        simulated_disk_latency(world->cluster->nodes[i].disk, world->cluster->now_ms, 0, 1);
        start(world, i);
    }
}

/* The change ends. It takes more than one try if a directory that has to go is started first. */
static bool settle(struct world *world)
{
    struct cluster *cluster = world->cluster;
    for (unsigned tries = 0; tries < 6; tries++) {
        calm(world);
        bool done = cluster_run_until(cluster, cluster_has_leader, 20000) && cluster_run_until(cluster, cluster_is_replaced, 15000);
        if (done) {
            finish(world); /* before the next change takes its place */
        }
        if (!replace_again(world) && done) {
            return true;
        }
    }
    return false;
}

static void end(struct world *world)
{
    for (unsigned i = 0; i < world->cluster->options.nodes; i++) {
        if (world->lost[i] != NULL) {
            simulated_disk_free(world->lost[i]);
        }
    }
    cluster_free(world->cluster);
}

static void run_seed(uint64_t with_seed)
{
    struct cluster_options options = cluster_options(with_seed % 7 == 0 ? 7 : 5, with_seed);
    options.members = options.nodes - 4 + 2 * (unsigned)(with_seed % 3);
    options.segment_bytes = (uint64_t)32 * 1024;
    options.snapshot_after_bytes = 20000;
    struct world world = {.cluster = cluster_create(options)};
    struct cluster *cluster = world.cluster;
    cluster->formation_id = CLUSTER_FORMATION_ID;
    cluster->formation_at = with_seed % 5 == 0 ? 100 : 0;
    cluster->load_ms = 10 + 20 * (unsigned)(with_seed % 4);
    cluster->fatal_expected = cluster->strangers_expected = true;
    for (unsigned i = 0; i < options.members; i++) {
        world.is_member[i] = true;
    }
    cluster_start_all(cluster);
    cluster->lists_all = true;
    (void)cluster_run_until(cluster, cluster_has_leader, 10000);
    for (unsigned i = 0; i < STEPS; i++) {
        cluster_run(cluster, chance(&world, 500));
        if (cluster_is_replaced(cluster) && chance(&world, 2) == 0) {
            finish(&world);
            if (!replace_again(&world)) {
                begin(&world);
            }
        } else {
            fault(&world);
        }
        if (chance(&world, 3) != 0) {
            start(&world, (unsigned)chance(&world, options.nodes));
        }
    }
    calm(&world);
    cluster_run(cluster, 500);
    cluster->load_ms = 0;
    if (!settle(&world)) {
        fail_msg("seed %" PRIu64 ": change %d of node %u is not done: %s", with_seed, (int)cluster->replacement.kind,
                 world.changed + 1, cluster->replacement.why);
    }
    cluster_command(cluster, 10);
    if (!cluster_run_until(cluster, cluster_converged, 60000)) {
        fail_msg("seed %" PRIu64 ": the nodes do not converge", with_seed);
    }
    end(&world);
}

static void members_come_and_go_and_no_promise_is_broken(void **state)
{
    (void)state;
    for (uint64_t i = 0; i < seeds; i++) {
        run_seed(seed + i);
    }
    printf("%" PRIu64 " nodes added, %" PRIu64 " removed, %" PRIu64 " replaced, %" PRIu64 " moved\n", changes[REPLICA_ADD],
           changes[REPLICA_REMOVE], changes[REPLICA_REPLACE], changes[REPLICA_MOVE]);
    bool is_enough = changes[REPLICA_ADD] > seeds && changes[REPLICA_REMOVE] > seeds && changes[REPLICA_REPLACE] > seeds / 2;
    assert_true(is_enough || seeds < 20);
}

int main(void)
{
    const char *given = getenv("LOCKSTEP_SEED"), *count = getenv("LOCKSTEP_SEEDS");
    seed = given == NULL ? seed : strtoull(given, NULL, 0);
    seeds = count == NULL ? seeds : strtoull(count, NULL, 0);
    printf("seeds %" PRIu64 "..%" PRIu64 "\n", seed, seed + seeds - 1);
    const struct CMUnitTest tests[] = {cmocka_unit_test(members_come_and_go_and_no_promise_is_broken)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
