/* Leadership transfer: on request, and when the leader's disk is behind. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "cluster.h"
#include "node/replica/replica_internal.h"

static uint64_t seed = 1;

/* In the middle of work nobody has all of the log, and the last of the configuration is gone. */
static void leadership_is_handed_to_a_voter_that_is_there(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_started(cluster_options(3, seed));
    cluster_converge(cluster);
    unsigned leader = cluster_sure_leader(cluster), gone = leader == 2 ? 1 : 2, other = 3 - leader - gone;
    struct replica *replica = cluster->nodes[leader].replica;
    cluster_crash(cluster, gone);
    cluster_run(cluster, 1000);
    assert_true(cluster_propose(cluster, leader, 100));
    assert_true(replica_transfer(replica, (struct local_time){cluster->now_ms}, 0));
    cluster_run(cluster, 100);
    assert_int_equal(cluster_sure_leader(cluster), other);
    cluster_start_all(cluster);
    cluster_converge(cluster);
    cluster_free(cluster);
}

/* A cluster whose leader was just told to hand over, to one or the other. */
static struct cluster *handing_over_under_load(unsigned round, unsigned *ret_old, unsigned *ret_to)
{
    struct cluster *cluster = cluster_started(cluster_options(3, seed + round));
    cluster_converge(cluster);
    cluster->load_ms = 1;
    cluster_run(cluster, 100 + round);
    *ret_old = cluster_sure_leader(cluster);
    *ret_to = (*ret_old + 1 + round % 2) % 3;
    struct local_time now = {cluster->now_ms};
    assert_true(replica_transfer(cluster->nodes[*ret_old].replica, now, *ret_to + 1));
    return cluster;
}

/* The successor still lacks or writes entries. The leader waits for that, because the successor
 * would not start an election before. */
static void leadership_is_handed_over_in_the_middle_of_work(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 60; i++) {
        unsigned old, to;
        struct cluster *cluster = handing_over_under_load(i, &old, &to);
        cluster_run(cluster, 60);
        assert_int_equal(cluster_sure_leader(cluster), to);
        cluster_free(cluster);
    }
}

/* The stream to the successor breaks and loses raft's message. The leader repeats it on the next
 * stream, long before the transfer would time out. */
static void who_takes_over_is_told_though_its_stream_breaks(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 60; i++) {
        unsigned old, to;
        struct cluster *cluster = handing_over_under_load(i, &old, &to);
        cluster_run(cluster, i % 4);
        cluster->streams[old][to].stale = true;
        cluster->streams[old][to].change_ms = cluster->now_ms;
        cluster_run(cluster, 200); /* 100 to connect, at the most, and the next heartbeats */
        assert_int_equal(cluster_sure_leader(cluster), to);
        cluster_free(cluster);
    }
}

/* Raft would take either, and nothing would be proposed for an election timeout. */
static void leadership_is_not_handed_to_a_named_voter_that_is_gone_or_far_behind(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_started(cluster_options(3, seed));
    cluster_converge(cluster);
    unsigned leader = cluster_sure_leader(cluster), gone = leader == 2 ? 1 : 2;
    struct replica *replica = cluster->nodes[leader].replica;
    const struct replica_peer *peer = replica_peer_find(replica, gone + 1);
    cluster_crash(cluster, gone);
    cluster_run(cluster, 1000);
    assert_false(replica_transfer(replica, (struct local_time){cluster->now_ms}, gone + 1));
    for (unsigned i = 0; i < 2 * replica->config.entries_in_flight_max; i++) {
        assert_true(cluster_propose(cluster, leader, 10));
        cluster_run(cluster, 10);
    }
    cluster_start_all(cluster);
    while (!peer->connected || !peer->accepted || cluster->now_ms > peer->heard_ms + 1) {
        cluster_run(cluster, 1);
    }
    assert_false(replica_transfer(replica, (struct local_time){cluster->now_ms}, gone + 1));
    cluster_converge(cluster);
    assert_int_equal(cluster_sure_leader(cluster), leader);
    assert_true(replica_transfer(replica, (struct local_time){cluster->now_ms}, gone + 1));
    cluster_run(cluster, 100);
    assert_int_equal(cluster_sure_leader(cluster), gone);
    cluster_free(cluster);
}

/* The others commit without the slow leader. Its unwritten entries must stay limited, and its disk
 * must not slow the cluster down. */
static void a_leader_whose_disk_is_behind_proposes_no_more_and_hands_over(void **state)
{
    enum { HELD_MAX = 1024 * 1024, COMMAND = 4000 };
    (void)state;
    struct cluster_options options = cluster_options(3, seed);
    options.log_held_bytes_max = HELD_MAX;
    struct cluster *cluster = cluster_started(options);
    unsigned slow = cluster_sure_leader(cluster);
    simulated_disk_latency(cluster->nodes[slow].disk, cluster->now_ms, 3000, 3000);
    uint64_t most = 0;
    for (unsigned ms = 0; ms < 5000; ms++) {
        int leader = cluster_leader(cluster);
        if (leader >= 0 && ms % 2 == 0) {
            (void)cluster_propose(cluster, (unsigned)leader, COMMAND);
        }
        cluster_run(cluster, 1);
        uint64_t held = log_held_bytes(cluster->nodes[slow].replica->log);
        most = held > most ? held : most;
    }
    assert_in_range(most, HELD_MAX, HELD_MAX + 4 * COMMAND);
    assert_int_not_equal(cluster_sure_leader(cluster), slow);
    simulated_disk_latency(cluster->nodes[slow].disk, cluster->now_ms, 0, 1);
    cluster_converge(cluster);
    assert_true(log_held_bytes(cluster->nodes[slow].replica->log) < HELD_MAX);
    cluster_free(cluster);
}

static int elected(const struct cluster *cluster)
{
    for (unsigned i = 0; i < 3; i++) {
        if (replica_leads(cluster->nodes[i].replica)) {
            return (int)i;
        }
    }
    return -1;
}

/* After a start the whole log waits to be applied, at all nodes: nothing that another leader would do better. */
static void a_leader_that_has_its_log_to_apply_is_not_behind(void **state)
{
    (void)state;
    struct cluster_options options = cluster_options(3, seed);
    options.log_held_bytes_max = UINT64_C(100) * 1000;
    struct cluster *cluster = cluster_started(options);
    for (unsigned i = 0; i < 50; i++) {
        cluster_command(cluster, 3000);
    }
    for (unsigned i = 0; i < 3; i++) {
        cluster_crash(cluster, i);
    }
    cluster_start_all(cluster);
    while (elected(cluster) < 0) {
        assert_true(cluster->now_ms < 60000);
        cluster_run(cluster, 1);
    }
    const struct cluster_node *node = &cluster->nodes[elected(cluster)];
    assert_false(node->serving);
    assert_true(log_held_bytes(node->replica->log) > options.log_held_bytes_max);
    assert_false(replica_disk_is_behind(node->replica));
    cluster_converge(cluster);
    cluster_free(cluster);
}

int main(void)
{
    seed = cluster_seed();
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(leadership_is_handed_to_a_voter_that_is_there),
        cmocka_unit_test(leadership_is_handed_over_in_the_middle_of_work),
        cmocka_unit_test(who_takes_over_is_told_though_its_stream_breaks),
        cmocka_unit_test(leadership_is_not_handed_to_a_named_voter_that_is_gone_or_far_behind),
        cmocka_unit_test(a_leader_whose_disk_is_behind_proposes_no_more_and_hands_over),
        cmocka_unit_test(a_leader_that_has_its_log_to_apply_is_not_behind),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
