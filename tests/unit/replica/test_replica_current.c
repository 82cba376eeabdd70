/* Until when a node takes its state for current (replica_current.c). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "cluster.h"
#include "node/replica/replica_internal.h"

static uint64_t seed = 1;

static bool is_current(const struct cluster *cluster, unsigned node)
{
    return cluster->nodes[node].up &&
           cluster->now_ms < cluster_status(cluster, node).current_until.ms;
}

static uint64_t election_ms(const struct cluster *cluster, unsigned node)
{
    return cluster->nodes[node].replica->config.election_timeout_ms;
}

/* Whenever the node is current from now on, it has all that is acknowledged now. And it becomes so. */
static void catches_up_first(struct cluster *cluster, unsigned node)
{
    uint64_t acknowledged = cluster->acked_top;
    for (unsigned ms = 0; ms < 20000 && !is_current(cluster, node); ms++) {
        cluster_run(cluster, 1);
    }
    assert_true(is_current(cluster, node));
    assert_true(cluster_status(cluster, node).applied_index >= acknowledged);
}

static void all_are_current_with_and_without_load(void **state)
{
    (void)state;
    for (unsigned nodes = 1; nodes <= 5; nodes += 2) {
        struct cluster *cluster = cluster_started(cluster_options(nodes, seed));
        cluster_run(cluster, 1000);
        for (unsigned step = 0; step < 1000; step++) {
            cluster->load_ms = step < 700 ? 0 : 3;
            cluster_run(cluster, 7);
            assert_true(is_current(cluster, step % nodes));
        }
        cluster_free(cluster);
    }
}

/* The next leader of an idle cluster appends nothing. */
static void all_are_current_after_an_idle_failover(void **state)
{
    struct cluster *cluster = cluster_started(cluster_options(3, seed));
    (void)state;
    cluster_converge(cluster);
    unsigned first = cluster_sure_leader(cluster);
    cluster_crash(cluster, first);
    cluster_run(cluster, 20 * election_ms(cluster, (first + 1) % 3));
    assert_true(is_current(cluster, (first + 1) % 3) && is_current(cluster, (first + 2) % 3));
    cluster_free(cluster);
}

static void a_restarted_node_catches_up_first(void **state)
{
    (void)state;
    for (unsigned commands = 3; commands <= 300; commands *= 100) { /* by the log, by a snapshot */
        struct cluster *cluster = cluster_started(cluster_options_with_snapshots(seed));
        unsigned node = (cluster_sure_leader(cluster) + 1) % 3;
        cluster_converge(cluster);
        cluster_crash(cluster, node);
        for (unsigned i = 0; i < commands; i++) {
            cluster_command(cluster, 1000);
        }
        assert_true(cluster_start(cluster, node));
        catches_up_first(cluster, node);
        cluster_free(cluster);
    }
}

/* The first commit index of the next leader is that of its snapshot. */
static void a_restarted_cluster_catches_up_first(void **state)
{
    (void)state;
    for (unsigned node = 0; node < 3; node++) {
        struct cluster *cluster = cluster_started(cluster_options(3, seed));
        cluster_converge(cluster);
        for (unsigned i = 0; i < 3; i++) {
            cluster_crash(cluster, i);
        }
        cluster_start_all(cluster);
        catches_up_first(cluster, node);
        cluster_free(cluster);
    }
}

static void a_node_that_is_cut_off_or_stopped_catches_up_first(void **state)
{
    (void)state;
    for (unsigned round = 0; round < 4; round++) {
        struct cluster *cluster = cluster_started(cluster_options(3, seed));
        unsigned node = (cluster_sure_leader(cluster) + round % 2) % 3;
        uint64_t away_ms = 10 * election_ms(cluster, node);
        cluster_converge(cluster);
        cluster_isolate(cluster, node, round < 2);
        cluster->nodes[node].stalled_until_ms = round < 2 ? 0 : cluster->now_ms + 2 * away_ms;
        cluster_run(cluster, away_ms);
        cluster_command(cluster, 10);
        assert_false(is_current(cluster, node));
        cluster_isolate(cluster, node, false);
        catches_up_first(cluster, node);
        cluster_free(cluster);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_are_current_with_and_without_load),
        cmocka_unit_test(all_are_current_after_an_idle_failover),
        cmocka_unit_test(a_restarted_node_catches_up_first),
        cmocka_unit_test(a_restarted_cluster_catches_up_first),
        cmocka_unit_test(a_node_that_is_cut_off_or_stopped_catches_up_first),
    };
    seed = cluster_seed();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
