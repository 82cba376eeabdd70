/* The places that a node keeps for other nodes, and their addresses (replica_members.c). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "cluster.h"
#include "node/replica/replica_internal.h"

static uint64_t seed;

/* replica_members B6. The cluster ends the test if a node reports an invalid frame. */
static void a_stream_outlives_the_place_of_its_sender(void **state)
{
    (void)state;
    struct cluster_story story = cluster_story(cluster_options_of(3, 4, seed));
    struct cluster *cluster = story.cluster;
    struct replica *behind = cluster->nodes[story.lost].replica;
    cluster_cut(cluster, story.leader, story.lost, true);
    cluster_sure_start(cluster, 3);
    cluster_change(cluster, REPLICA_ADD, 3);
    cluster_run(cluster, 1000);
    assert_true(replica_peer_find(behind, 4)->met);
    cluster->nodes[3].stalled_until_ms = UINT64_MAX;
    replica_visitor_forget(behind, replica_peer_find(behind, 4)); /* as after ten silent seconds */
    cluster_cut(cluster, story.leader, story.lost, false);
    cluster_run(cluster, 3000);
    assert_false(replica_peer_find(behind, 4)->met);
    cluster->nodes[3].stalled_until_ms = 0;
    cluster_run(cluster, 3000);
    assert_true(replica_peer_find(behind, 4)->accepted);
    cluster_converge(cluster);
    cluster_free(cluster);
}

/* replica_replace P8 */
static void a_mistyped_address_of_a_new_node_changes_nothing(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_formed(cluster_options_of(1, 2, seed));
    struct replica_member_change *change = &cluster->replacement;
    char *addresses[] = {change->client_address, change->peer_address};
    cluster_sure_start(cluster, 1);
    for (unsigned i = 0; i < 2; i++) {
        cluster_change_begin(cluster, REPLICA_ADD, 1);
        addresses[i][0] = 'm';
        cluster_run(cluster, 3000);
        assert_non_null(strstr(change->why, "2=node2:7001/node2:7000"));
        assert_int_equal(cluster_status(cluster, 0).members_count, 1);
    }
    cluster_change(cluster, REPLICA_ADD, 1);
    cluster_converge(cluster);
    cluster_free(cluster);
}

static void a_leader_hands_over_before_it_is_moved(void **state)
{
    (void)state;
    struct cluster_story story = cluster_story(cluster_options(3, seed));
    cluster_change_begin(story.cluster, REPLICA_MOVE, story.leader);
    story.cluster->replacement.peer_address[0] = 'm';
    cluster_sure_change(story.cluster);
    assert_int_not_equal(cluster_sure_leader(story.cluster), story.leader);
    cluster_free(story.cluster);
}

static void let_lead(struct cluster *cluster, unsigned node)
{
    cluster_converge(cluster);
    struct replica *leader = cluster->nodes[cluster_sure_leader(cluster)].replica;
    (void)replica_transfer(leader, (struct local_time){cluster->now_ms}, node + 1);
    cluster_run(cluster, 1000);
    assert_int_equal(cluster_sure_leader(cluster), node);
}

/* replica_addresses A2 */
static void a_node_that_missed_a_move_follows_the_moved_leader(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_formed(cluster_options(5, seed));
    cluster_crash(cluster, 0);
    cluster_move(cluster, 1, "elsewhere:7001");
    let_lead(cluster, 1);
    cluster_sure_start(cluster, 0);
    assert_true(cluster_run_until(cluster, cluster_converged, 10000));
    cluster_free(cluster);
}

/* replica_addresses A1 */
static void a_new_node_reads_a_former_address_of_its_leader(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_formed(cluster_options_of(1, 2, seed));
    for (unsigned i = 0; i < 200; i++) {
        cluster_command(cluster, 10);
    }
    cluster_move(cluster, 0, "elsewhere:7001");
    cluster_sure_start(cluster, 1);
    cluster_change_begin(cluster, REPLICA_ADD, 1);
    assert_true(cluster_run_until(cluster, cluster_is_replaced, 2500));
    cluster_free(cluster);
}

/* With a mistyped address, the cluster could not even take the move back. */
static void a_node_that_the_majority_needs_is_not_moved(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_formed(cluster_options(2, seed));
    cluster_change_begin(cluster, REPLICA_MOVE, 1 - cluster_sure_leader(cluster));
    cluster->replacement.peer_address[0] = 'm';
    cluster_run(cluster, 3000);
    assert_non_null(strstr(cluster->replacement.why, "no majority"));
    cluster_converge(cluster);
    cluster_free(cluster);
}

int main(void)
{
    seed = cluster_seed();
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_mistyped_address_of_a_new_node_changes_nothing),
        cmocka_unit_test(a_leader_hands_over_before_it_is_moved),
        cmocka_unit_test(a_node_that_missed_a_move_follows_the_moved_leader),
        cmocka_unit_test(a_new_node_reads_a_former_address_of_its_leader),
        cmocka_unit_test(a_node_that_the_majority_needs_is_not_moved),
        cmocka_unit_test(a_stream_outlives_the_place_of_its_sender),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
