/* A new directory takes the place of a lost one (replica_replace P1 to P5, replica_members B1 to B3). */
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

static void a_new_directory_gets_everything_and_a_vote(void **state)
{
    (void)state;
    struct cluster_story story = cluster_story(cluster_options(3, seed));
    story.cluster->load_ms = 5;
    cluster_replace(story.cluster, story.lost);
    story.cluster->load_ms = 0;
    cluster_converge(story.cluster);
    cluster_crash(story.cluster, story.leader);
    cluster_command(story.cluster, 10); /* its vote counts */
    cluster_sure_start(story.cluster, story.leader);
    cluster_converge(story.cluster);
    for (unsigned i = 0; i < 3; i++) {
        struct replica_status status = cluster_status(story.cluster, i);
        assert_int_equal(status.members_count, 3);
        assert_true(status.members[0].member.voter && status.members[1].member.voter && status.members[2].member.voter);
    }
    cluster_free(story.cluster);
}

static void it_gets_a_snapshot_if_the_log_is_gone(void **state)
{
    (void)state;
    struct cluster_story story = cluster_story(cluster_options_with_snapshots(seed));
    story.cluster->load_ms = 3;
    cluster_run(story.cluster, 5000);
    assert_true(cluster_status(story.cluster, story.leader).log_first_index > 2);
    cluster_replace(story.cluster, story.lost);
    assert_true(story.cluster->nodes[story.lost].snapshots_restored > 0);
    story.cluster->load_ms = 0;
    cluster_converge(story.cluster);
    cluster_free(story.cluster);
}

/* Each directory in turn, and the first one again: raft never meets an id twice. */
static void every_directory_can_be_replaced(void **state)
{
    (void)state;
    struct cluster_story story = cluster_story(cluster_options(3, seed));
    for (unsigned i = 0; i < 5; i++) {
        cluster_replace(story.cluster, i % 3);
        cluster_converge(story.cluster);
    }
    for (unsigned i = 0; i < 3; i++) {
        cluster_crash(story.cluster, i);
    }
    cluster_start_all(story.cluster);
    cluster_converge(story.cluster);
    cluster_free(story.cluster);
}

/* replica_members B2: only the new directory and a node that has not heard of it are left. */
static void who_was_down_hears_the_new_directory(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_formed(cluster_options(5, seed));
    cluster_crash(cluster, 0);
    cluster_replace(cluster, 4);
    cluster_replace(cluster, 3);
    cluster_crash(cluster, 1);
    cluster_sure_start(cluster, 0);
    cluster_converge(cluster); /* 1, 3, and the new 4 and 5 */
    cluster_crash(cluster, 2);
    cluster_crash(cluster, 0);
    cluster_sure_start(cluster, 0);
    cluster_sure_start(cluster, 1);
    cluster_converge(cluster);
    cluster_free(cluster);
}

/* replica_replace P1 */
static void the_next_leader_goes_on(void **state)
{
    (void)state;
    for (unsigned ms = 50; ms < 1500; ms += 75) {
        struct cluster_story story = cluster_story(cluster_options(3, seed + ms));
        cluster_crash(story.cluster, story.lost);
        cluster_lose(story.cluster, story.lost);
        cluster_sure_start(story.cluster, story.lost);
        cluster_run(story.cluster, ms);
        unsigned leader = cluster_sure_leader(story.cluster);
        cluster_crash(story.cluster, leader);
        cluster_run(story.cluster, 100);
        cluster_sure_start(story.cluster, leader);
        assert_true(cluster_run_until(story.cluster, cluster_is_replaced, 20000));
        cluster_converge(story.cluster);
        cluster_free(story.cluster);
    }
}

/* The new directory is lost as well, at any time. */
static void the_new_directory_can_be_lost_too(void **state)
{
    (void)state;
    for (unsigned ms = 50; ms < 1500; ms += 75) {
        struct cluster_story story = cluster_story(cluster_options(3, seed + ms));
        cluster_crash(story.cluster, story.lost);
        cluster_lose(story.cluster, story.lost);
        cluster_sure_start(story.cluster, story.lost);
        cluster_run(story.cluster, ms);
        cluster_replace(story.cluster, story.lost);
        cluster_converge(story.cluster);
        assert_int_equal(cluster_status(story.cluster, story.leader).members_count, 3);
        cluster_free(story.cluster);
    }
}

/* replica_members B3 */
static void the_old_directory_ends_when_it_comes_back(void **state)
{
    (void)state;
    struct cluster_story story = cluster_story(cluster_options(3, seed));
    struct cluster_node *node = &story.cluster->nodes[story.lost];
    struct simulated_disk *old = node->disk;
    cluster_crash(story.cluster, story.lost);
    node->disk = simulated_disk_create(&story.cluster->random);
    cluster_replace(story.cluster, story.lost);
    cluster_converge(story.cluster);
    cluster_crash(story.cluster, story.lost);
    struct simulated_disk *new = node->disk;
    node->disk = old;
    story.cluster->fatal_expected = true;
    cluster_sure_start(story.cluster, story.lost);
    cluster_run(story.cluster, 5000);
    assert_false(node->up);
    assert_non_null(strstr(node->fatal, "was removed"));
    node->disk = new;
    cluster_sure_start(story.cluster, story.lost);
    cluster_converge(story.cluster);
    simulated_disk_free(old);
    cluster_free(story.cluster);
}

/* replica_facts N4: a virtual machine is reset to its snapshot. */
static void come_back_as_old_copy(struct cluster_story *story, unsigned node)
{
    struct cluster *cluster = story->cluster;
    struct simulated_disk *old = simulated_disk_create(&cluster->random);
    simulated_disk_copy(old, cluster->nodes[node].disk);
    for (unsigned i = 0; i < 20; i++) {
        cluster_command(cluster, 10);
    }
    cluster_run(cluster, REPLICA_FACTS_MS + 100);
    cluster_crash(cluster, node);
    simulated_disk_free(cluster->nodes[node].disk);
    cluster->nodes[node].disk = old;
    cluster->fatal_expected = cluster->strangers_expected = true;
    cluster_sure_start(cluster, node);
}

static void an_old_copy_ends_for_good_and_is_replaced(void **state)
{
    (void)state;
    for (unsigned who = 0; who < 2; who++) {
        struct cluster_story story = cluster_story(cluster_options(3, seed + who));
        unsigned node = who == 0 ? story.lost : story.leader;
        struct cluster_node *it = &story.cluster->nodes[node];
        come_back_as_old_copy(&story, node);
        cluster_run(story.cluster, 5000);
        assert_false(it->up);
        assert_non_null(strstr(it->fatal, "old copy"));
        assert_false(cluster_start(story.cluster, node));
        assert_non_null(strstr(it->fatal, "old copy"));
        struct replica_status status = cluster_status(story.cluster, cluster_sure_leader(story.cluster));
        assert_true(status.members[node].outdated);
        cluster_lose(story.cluster, node);
        cluster_sure_start(story.cluster, node);
        assert_true(cluster_run_until(story.cluster, cluster_is_replaced, 20000));
        cluster_converge(story.cluster);
        status = cluster_status(story.cluster, cluster_sure_leader(story.cluster));
        assert_false(status.members[0].outdated || status.members[1].outdated || status.members[2].outdated);
        cluster_free(story.cluster);
    }
}

/* Its vote does not count for a candidate that remembers. */
static void an_old_copy_elects_nobody(void **state)
{
    (void)state;
    struct cluster_story story = cluster_story(cluster_options(3, seed));
    come_back_as_old_copy(&story, story.lost);
    cluster_crash(story.cluster, story.leader);
    cluster_run(story.cluster, 10000);
    assert_int_equal(cluster_leader(story.cluster), -1);
    cluster_sure_start(story.cluster, story.leader);
    assert_true(cluster_run_until(story.cluster, cluster_has_leader, 10000));
    cluster_command(story.cluster, 10);
    cluster_free(story.cluster);
}

/* ---- add, remove, move ---- */

static void a_cluster_grows_and_shrinks(void **state)
{
    (void)state;
    for (unsigned members = 1; members <= 3; members += 2) {
        struct cluster *cluster = cluster_formed(cluster_options_of(members, members + 2, seed));
        cluster->load_ms = 10;
        for (unsigned i = members; i < members + 2; i++) {
            cluster_sure_start(cluster, i);
            cluster_change(cluster, REPLICA_ADD, i);
        }
        cluster->load_ms = 0;
        cluster_converge(cluster);
        assert_int_equal(cluster_status(cluster, 0).members_count, members + 2);
        cluster_crash(cluster, 0);
        cluster_command(cluster, 10);
        cluster_sure_start(cluster, 0);
        cluster_converge(cluster);
        cluster->fatal_expected = true;
        for (unsigned i = 0; i < 2; i++) { /* the leader, too */
            unsigned leader = cluster_sure_leader(cluster);
            cluster_change(cluster, REPLICA_REMOVE, leader);
            cluster_run(cluster, 3000);
            assert_false(cluster->nodes[leader].up);
            assert_non_null(strstr(cluster->nodes[leader].fatal, "was removed"));
            cluster_command(cluster, 10);
        }
        assert_int_equal(cluster_status(cluster, cluster_sure_leader(cluster)).members_count, members);
        cluster_free(cluster);
    }
}

static void a_member_moves(void **state)
{
    (void)state;
    struct cluster_story story = cluster_story(cluster_options(3, seed));
    struct cluster *cluster = story.cluster;
    cluster->replacement = (struct replica_member_change){.kind = REPLICA_MOVE, .node_id = story.lost + 1};
    (void)snprintf(cluster->replacement.peer_address, REPLICA_ADDRESS_BYTES_MAX, "elsewhere:7001");
    (void)snprintf(cluster->replacement.client_address, REPLICA_ADDRESS_BYTES_MAX, "elsewhere:7000");
    cluster->replace_ms = cluster->now_ms;
    assert_true(cluster_run_until(cluster, cluster_is_replaced, 20000));
    cluster_crash(cluster, story.lost);
    cluster_relocate(cluster, story.lost, "elsewhere:7001");
    cluster_sure_start(cluster, story.lost);
    cluster_converge(cluster);
    for (unsigned i = 0; i < 3; i++) {
        struct replica_status status = cluster_status(cluster, i);
        assert_string_equal(status.members[story.lost].member.peer_address, "elsewhere:7001");
        assert_string_equal(status.members[story.lost].member.client_address, "elsewhere:7000");
    }
    cluster_replace(cluster, story.lost); /* and once more, as a directory with an incarnation in its address */
    struct replica_status status = cluster_status(cluster, cluster_sure_leader(cluster));
    assert_string_equal(status.members[2].member.peer_address, "elsewhere:7001");
    cluster_free(cluster);
}

/* Both are asked for before the last place is taken. */
static void a_cluster_has_fifteen_members_at_most(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_formed(cluster_options_of(REPLICA_MEMBERS_MAX - 1, REPLICA_MEMBERS_MAX + 1, seed));
    cluster_sure_start(cluster, REPLICA_MEMBERS_MAX);
    cluster_change_begin(cluster, REPLICA_ADD, REPLICA_MEMBERS_MAX);
    cluster_run(cluster, 1);
    cluster_sure_start(cluster, REPLICA_MEMBERS_MAX - 1);
    cluster_change(cluster, REPLICA_ADD, REPLICA_MEMBERS_MAX - 1);
    cluster_change_begin(cluster, REPLICA_ADD, REPLICA_MEMBERS_MAX);
    cluster_run(cluster, 3000);
    assert_string_equal(cluster->replacement.why, "the cluster has too many members");
    assert_int_equal(cluster_status(cluster, cluster_sure_leader(cluster)).members_count, REPLICA_MEMBERS_MAX);
    cluster_free(cluster);
}

/* Its first address may be one that new nodes cannot reach. */
static void the_only_member_moves_and_gets_company(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_formed(cluster_options_of(1, 2, seed));
    cluster_move(cluster, 0, "elsewhere:7001");
    cluster_sure_start(cluster, 1);
    cluster_change(cluster, REPLICA_ADD, 1);
    cluster_converge(cluster);
    assert_string_equal(cluster_status(cluster, 1).members[0].member.peer_address, "elsewhere:7001");
    cluster_free(cluster);
}

/* replica_members B2, B4: it was down when the new members came, and they are needed now. */
static void who_was_down_hears_members_that_it_does_not_know(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_formed(cluster_options_of(3, 5, seed));
    cluster_crash(cluster, 0);
    for (unsigned i = 3; i < 5; i++) {
        cluster_sure_start(cluster, i);
        cluster_change(cluster, REPLICA_ADD, i);
    }
    cluster_crash(cluster, 1);
    cluster_crash(cluster, 2);
    cluster_sure_start(cluster, 0);
    cluster_converge(cluster);
    cluster_command(cluster, 10);
    cluster_free(cluster);
}

/* replica_members B3, B4 */
static void a_node_that_was_down_when_it_was_removed_ends(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_formed(cluster_options_of(5, 5, seed));
    cluster_crash(cluster, 4);
    cluster_change(cluster, REPLICA_REMOVE, 4);
    cluster_run(cluster, 20000);
    cluster->fatal_expected = true;
    cluster_sure_start(cluster, 4);
    cluster_run(cluster, 5000);
    assert_false(cluster->nodes[4].up);
    cluster_free(cluster);
}

/* replica_replace P2: only the old leader has stored that one of four members is removed. If the new leader and one follower could
 * remove the old leader now, the old leader and the fourth member would still be a majority in the old leader's list. */
static void a_new_leader_changes_nothing_before_its_term_has_a_majority(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_formed(cluster_options_of(4, 4, seed));
    unsigned old = cluster_sure_leader(cluster), removed = (old + 1) % 4, silent = (old + 2) % 4;
    cluster_remove_in_vain(cluster, old, removed);
    cluster_run(cluster, 1000);
    unsigned leader = cluster_sure_leader(cluster);
    assert_int_not_equal(leader, old);
    silent = silent == leader ? (old + 3) % 4 : silent;
    cluster_isolate(cluster, silent, true);
    struct replica_member_change removal = {.kind = REPLICA_REMOVE, .node_id = old + 1};
    assert_int_equal(replica_change_members(cluster->nodes[leader].replica, (struct local_time){cluster->now_ms}, &removal),
                     REPLICA_CHANGE_UNDER_WAY);
    (void)cluster_propose(cluster, leader, 10);
    cluster_run(cluster, 100);
    for (unsigned i = 0; i < 4; i++) {
        if (i != old && i != silent) {
            cluster_crash(cluster, i);
        }
        cluster_isolate(cluster, i, false);
    }
    assert_true(cluster_run_until(cluster, cluster_has_leader, 10000));
    cluster_command(cluster, 10);
    cluster_free(cluster);
}

/* replica_replace P4: the new node crashes while the lost directory is removed, which takes longer than an election timeout. */
static void a_new_directory_that_is_silent_gets_no_vote(void **state)
{
    (void)state;
    struct cluster_story story = cluster_story(cluster_options(3, seed));
    struct cluster *cluster = story.cluster;
    cluster_crash(cluster, story.lost);
    cluster_lose(cluster, story.lost);
    simulated_disk_latency(cluster->nodes[story.other].disk, cluster->now_ms, 500, 500);
    cluster_sure_start(cluster, story.lost);
    const struct replica *replica = cluster->nodes[story.leader].replica;
    for (unsigned ms = 0; ms < 10000 && !(replica->servers_count == 3 && replica->voters_count == 2); ms++) {
        cluster_run(cluster, 1);
    }
    assert_int_equal(replica->voters_count, 2);
    cluster_run(cluster, 5);
    assert_int_not_equal(replica->raft.configuration_uncommitted_index, 0);
    cluster_crash(cluster, story.lost);
    cluster_run(cluster, 3000);
    assert_int_equal(replica->raft.configuration_uncommitted_index, 0);
    assert_int_equal(replica->voters_count, 2);
    cluster_sure_start(cluster, story.lost);
    assert_true(cluster_run_until(cluster, cluster_is_replaced, 20000));
    assert_int_equal(replica->voters_count, 3);
    cluster_free(cluster);
}

/* replica_receive.c, receive_vote(): the other member of two cannot lead without this vote. */
static void a_new_member_votes_before_it_knows_that_it_may(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_formed(cluster_options_of(1, 2, seed));
    const struct replica *leader = cluster->nodes[0].replica;
    cluster_sure_start(cluster, 1);
    cluster->delay_min = cluster->delay_max = 5;
    cluster->replacement = (struct replica_member_change){
        .kind = REPLICA_ADD, .node_id = 2, .peer_address = "node2:7001", .client_address = "node2:7000"};
    cluster->replace_ms = cluster->now_ms;
    for (unsigned ms = 0; ms < 10000 && leader->voters_count < 2; ms++) {
        cluster_run(cluster, 1);
    }
    cluster_isolate(cluster, 0, true);
    cluster_run(cluster, 50); /* on its disk */
    assert_int_equal(leader->voters_count, 2);
    assert_false(cluster->nodes[1].replica->voter);
    cluster_crash(cluster, 0);
    cluster_isolate(cluster, 0, false);
    cluster_sure_start(cluster, 0);
    assert_true(cluster_run_until(cluster, cluster_has_leader, 10000));
    assert_true(cluster_run_until(cluster, cluster_is_replaced, 10000));
    cluster_converge(cluster);
    cluster_free(cluster);
}

static void refused(struct cluster_story *story, uint64_t node_id, const char *why)
{
    struct replica_member_change replacement = {.node_id = node_id};
    struct replica *replica = story->cluster->nodes[cluster_sure_leader(story->cluster)].replica;
    assert_int_equal(replica_change_members(replica, (struct local_time){story->cluster->now_ms}, &replacement),
                     REPLICA_CHANGE_REFUSED);
    if (strstr(replacement.why, why) == NULL) {
        fail_msg("\"%s\" does not say \"%s\"", replacement.why, why);
    }
}

static void only_a_lost_directory_is_replaced(void **state)
{
    (void)state;
    struct cluster_story story = cluster_story(cluster_options(3, seed));
    refused(&story, 9, "no member");
    refused(&story, story.leader + 1, "leads");
    refused(&story, story.lost + 1, "answers");
    cluster_crash(story.cluster, story.lost);
    cluster_run(story.cluster, 2000);
    refused(&story, story.lost + 1, "no new data directory has come");
    cluster_sure_start(story.cluster, story.lost);
    cluster_converge(story.cluster);
    refused(&story, story.lost + 1, "answers");
    struct replica_member_change replacement = {.node_id = 1};
    struct replica *follower = story.cluster->nodes[story.other].replica;
    assert_int_equal(replica_change_members(follower, (struct local_time){story.cluster->now_ms}, &replacement),
                     REPLICA_CHANGE_NOT_LEADER);
    cluster_free(story.cluster);
}

/* replica_replace P5 */
static void a_joined_node_without_its_log_is_damaged(void **state)
{
    (void)state;
    char message[256];
    struct cluster_story story = cluster_story(cluster_options(3, seed));
    cluster_replace(story.cluster, story.lost);
    cluster_converge(story.cluster);
    cluster_crash(story.cluster, story.lost);
    assert_true(log_discard(simulated_disk_seam(story.cluster->nodes[story.lost].disk), message, sizeof message));
    assert_false(cluster_start(story.cluster, story.lost));
    assert_non_null(strstr(story.cluster->nodes[story.lost].fatal, "log of this node is gone"));
    cluster_free(story.cluster);
}

static bool has_begun_to_replace(struct cluster *cluster)
{
    return cluster->replacement.incarnation != 0;
}

/* replica_replace P9 */
static void a_deposed_leader_does_not_mislead_the_administrator(void **state)
{
    (void)state;
    struct cluster_story story = cluster_story(cluster_options(5, seed));
    struct cluster *cluster = story.cluster;
    unsigned lost = (story.leader + 1) % 5;
    cluster_crash(cluster, lost);
    cluster_lose(cluster, lost);
    cluster_sure_start(cluster, lost);
    assert_true(cluster_run_until(cluster, has_begun_to_replace, 10000));
    cluster_crash(cluster, lost);
    cluster_run(cluster, 500);
    cluster->nodes[story.leader].stalled_until_ms = cluster->now_ms + 60000;
    cluster_replace(cluster, lost);

    struct replica_member_change change = cluster->replacement;
    change.node_id = lost + 1;
    const struct local_time now = {cluster->now_ms};
    struct replica *deposed = cluster->nodes[story.leader].replica;
    struct replica *leader = cluster->nodes[cluster_sure_leader(cluster)].replica;
    assert_int_equal(replica_change_members(deposed, now, &change), REPLICA_CHANGE_UNDER_WAY);
    assert_int_equal(replica_change_members(leader, now, &change), REPLICA_CHANGE_DONE);
    cluster_free(cluster);
}

int main(void)
{
    seed = cluster_seed();
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_new_directory_gets_everything_and_a_vote),
        cmocka_unit_test(it_gets_a_snapshot_if_the_log_is_gone),
        cmocka_unit_test(every_directory_can_be_replaced),
        cmocka_unit_test(who_was_down_hears_the_new_directory),
        cmocka_unit_test(the_next_leader_goes_on),
        cmocka_unit_test(the_new_directory_can_be_lost_too),
        cmocka_unit_test(the_old_directory_ends_when_it_comes_back),
        cmocka_unit_test(an_old_copy_ends_for_good_and_is_replaced),
        cmocka_unit_test(an_old_copy_elects_nobody),
        cmocka_unit_test(a_cluster_grows_and_shrinks),
        cmocka_unit_test(a_member_moves),
        cmocka_unit_test(the_only_member_moves_and_gets_company),
        cmocka_unit_test(a_cluster_has_fifteen_members_at_most),
        cmocka_unit_test(who_was_down_hears_members_that_it_does_not_know),
        cmocka_unit_test(a_node_that_was_down_when_it_was_removed_ends),
        cmocka_unit_test(a_new_leader_changes_nothing_before_its_term_has_a_majority),
        cmocka_unit_test(a_new_directory_that_is_silent_gets_no_vote),
        cmocka_unit_test(a_new_member_votes_before_it_knows_that_it_may),
        cmocka_unit_test(only_a_lost_directory_is_replaced),
        cmocka_unit_test(a_joined_node_without_its_log_is_damaged),
        cmocka_unit_test(a_deposed_leader_does_not_mislead_the_administrator),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
