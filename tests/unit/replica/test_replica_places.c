/* The places that a node keeps for other nodes: their addresses, their order, and whose answers
 * count there. */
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

static void a_replacement_right_after_the_loss_is_not_refused(void **state)
{
    (void)state;
    struct cluster_story story = cluster_story(cluster_options(3, seed));
    struct cluster *cluster = story.cluster;
    struct replica_peer *peer = replica_peer_find(cluster->nodes[story.leader].replica, story.lost + 1);
    cluster_crash(cluster, story.lost);
    cluster_lose(cluster, story.lost);
    cluster->replacement.node_id = 0;
    cluster_sure_start(cluster, story.lost);
    for (unsigned ms = 0; ms < 10000 && (peer->newcomer_ms == 0 || !peer->connected); ms++) {
        cluster_run(cluster, 1);
    }
    peer->heard_ms = peer->newcomer_since_ms = cluster->now_ms; /* a real node may start that fast */
    cluster_change(cluster, REPLICA_REPLACE, story.lost);
    assert_string_equal(cluster->replacement.why, "");
    cluster_free(cluster);
}

/* replica_replace P10 */
static void a_member_that_has_just_failed_does_not_count_for_a_removal(void **state)
{
    (void)state;
    struct cluster_story story = cluster_story(cluster_options(3, seed));
    cluster_isolate(story.cluster, story.lost, true);
    cluster_change_begin(story.cluster, REPLICA_REMOVE, story.other);
    cluster_run(story.cluster, 3000);
    assert_int_equal(cluster_status(story.cluster, story.leader).members_count, 3);
    assert_non_null(strstr(story.cluster->replacement.why, "no majority"));
    struct replica_member_change removal = story.cluster->replacement;
    story.cluster->replacement.node_id = 0;
    cluster_isolate(story.cluster, story.lost, false);
    cluster_run(story.cluster, 3000);
    assert_int_equal(cluster_status(story.cluster, story.leader).members_count, 3); /* the refusal is final */
    story.cluster->fatal_expected = true;
    (void)replica_change_members(story.cluster->nodes[story.leader].replica,
                                 (struct local_time){story.cluster->now_ms}, &removal);
    cluster_run(story.cluster, 3000);
    assert_int_equal(cluster_status(story.cluster, story.leader).members_count, 2); /* one call is enough */
    cluster_free(story.cluster);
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

/* replica_members B3. The cluster ends the test if a node ends. */
static void a_removal_that_is_not_committed_ends_nobody(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_formed(cluster_options_of(5, 5, seed));
    cluster_crash(cluster, 0);
    cluster_replace(cluster, 4); /* so that the leader has applied a later configuration */
    let_lead(cluster, 1);
    cluster_converge(cluster);
    cluster_remove_in_vain(cluster, 1, 0);
    cluster_isolate(cluster, 0, true);
    cluster_cut(cluster, 0, 1, false);
    cluster_cut(cluster, 1, 0, false);
    cluster_sure_start(cluster, 0);
    cluster_run(cluster, 3000);
    cluster_command(cluster, 10);
    cluster_isolate(cluster, 0, false);
    cluster_isolate(cluster, 1, false);
    cluster_converge(cluster);
    assert_int_equal(cluster_status(cluster, 1).members_count, 5);
    cluster_free(cluster);
}

/* replica_read D5 */
static void a_removed_member_proves_no_read(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_formed(cluster_options(5, seed));
    let_lead(cluster, 0);
    cluster_converge(cluster);
    struct replica *leader = cluster->nodes[0].replica;
    assert_true(cluster_read_at(cluster, 0));
    replica_flush(leader);
    cluster_remove_in_vain(cluster, 0, 1);
    struct wire_read yes = {.term = leader->term, .nonce = leader->reads.nonce_last, .yes = true};
    for (uint64_t node_id = 2; node_id <= 4; node_id++) {
        assert_int_equal(cluster->nodes[0].reads_answered, 0);
        replica_read_answered(leader, replica_peer_find(leader, node_id), &yes);
        replica_flush(leader);
    }
    assert_int_equal(cluster->nodes[0].reads_answered, 1);
    cluster_free(cluster);
}

/* Runs the change that has begun. @return in how many steps a member came, went or got a vote. */
static unsigned count_single_steps(struct cluster *cluster, const struct replica *leader)
{
    unsigned steps = 0;
    for (unsigned ms = 0; ms < 10000 && !cluster_is_replaced(cluster); ms++) {
        struct replica_server before[WIRE_SERVERS_MAX];
        unsigned count = leader->servers_count, kept = 0, touched = 0;
        memcpy(before, leader->servers, sizeof before);
        cluster_run(cluster, 1);
        for (unsigned i = 0; i < count; i++) {
            const struct replica_server *now = replica_server_find(leader, before[i].raft_id);
            touched += now == NULL || now->role != before[i].role;
            assert_true(now == NULL || now == &leader->servers[kept]);
            kept += now != NULL;
        }
        touched += leader->servers_count - kept;
        assert_in_range(touched, 0, 1);
        steps += touched;
    }
    assert_true(cluster_is_replaced(cluster));
    return steps;
}

/* replica_replace P3. Raft keeps the progress of its followers by position. */
static void a_change_touches_one_member_and_keeps_the_order(void **state)
{
    (void)state;
    struct cluster_story story = cluster_story(cluster_options(3, seed));
    struct cluster *cluster = story.cluster;
    const struct replica *leader = cluster->nodes[story.leader].replica;
    cluster->delay_min = cluster->delay_max; /* no two steps in one millisecond */
    cluster_crash(cluster, story.lost);
    cluster_lose(cluster, story.lost);
    cluster_sure_start(cluster, story.lost);
    assert_int_equal(count_single_steps(cluster, leader), 3);
    cluster_change_begin(cluster, REPLICA_MOVE, story.other);
    cluster->replacement.client_address[0] = 'm';
    assert_int_equal(count_single_steps(cluster, leader), 0);
    cluster_free(cluster);
}

/* replica_watch.c. The follower seems to answer, but acknowledges nothing. */
static void a_leader_hands_over_if_a_follower_is_stuck(void **state)
{
    (void)state;
    struct cluster_story story = cluster_story(cluster_options(3, seed));
    struct cluster *cluster = story.cluster;
    struct replica *leader = cluster->nodes[story.leader].replica;
    cluster->nodes[story.lost].stalled_until_ms = UINT64_MAX;
    cluster_command(cluster, 10);
    for (unsigned ms = 0; ms < REPLICA_STUCK_MS + 3000; ms += 100) {
        replica_peer_find(leader, story.lost + 1)->heard_ms = cluster->now_ms;
        cluster_run(cluster, 100);
    }
    assert_int_equal(cluster_sure_leader(cluster), story.other);
    cluster_free(cluster);
}

int main(void)
{
    seed = cluster_seed();
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_mistyped_address_of_a_new_node_changes_nothing),
        cmocka_unit_test(a_member_that_has_just_failed_does_not_count_for_a_removal),
        cmocka_unit_test(a_replacement_right_after_the_loss_is_not_refused),
        cmocka_unit_test(a_leader_hands_over_before_it_is_moved),
        cmocka_unit_test(a_node_that_missed_a_move_follows_the_moved_leader),
        cmocka_unit_test(a_new_node_reads_a_former_address_of_its_leader),
        cmocka_unit_test(a_node_that_the_majority_needs_is_not_moved),
        cmocka_unit_test(a_removal_that_is_not_committed_ends_nobody),
        cmocka_unit_test(a_removed_member_proves_no_read),
        cmocka_unit_test(a_change_touches_one_member_and_keeps_the_order),
        cmocka_unit_test(a_leader_hands_over_if_a_follower_is_stuck),
        cmocka_unit_test(a_stream_outlives_the_place_of_its_sender),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
