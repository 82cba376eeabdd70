/* Directories that nobody expects: lost ones that are found, older copies, and new ones that are lost in their turn (replica_replace P5,
 * replica_replace P6, replica_facts N4, replica_formation F7, replica_formation F8). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "cluster.h"
#include "node/replica/replica_internal.h"

static uint64_t seed;

static struct simulated_disk *copy_of(struct cluster *cluster, unsigned node)
{
    struct simulated_disk *copy = simulated_disk_create(&cluster->random);
    simulated_disk_copy(copy, cluster->nodes[node].disk);
    return copy;
}

/* The node starts with this directory, as if the other one had never been. */
static void come_back_with(struct cluster *cluster, unsigned node, struct simulated_disk *disk)
{
    if (cluster->nodes[node].up) {
        cluster_crash(cluster, node);
    }
    simulated_disk_free(cluster->nodes[node].disk);
    cluster->nodes[node].disk = disk;
    cluster->fatal_expected = cluster->strangers_expected = true;
    cluster_sure_start(cluster, node);
}

static void ends_as_old_copy(struct cluster *cluster, unsigned node)
{
    cluster_run(cluster, 5000);
    assert_false(cluster->nodes[node].up);
    assert_non_null(strstr(cluster->nodes[node].fatal, "old copy"));
    assert_false(cluster_start(cluster, node));
    assert_non_null(strstr(cluster->nodes[node].fatal, "old copy"));
}

/* ---- copies that have forgotten what they acknowledged ---- */

/* The leader knows what was acknowledged to it, before a node says what it keeps. */
static void the_leader_notices_an_old_copy_at_once(void **state)
{
    (void)state;
    struct cluster_story story = cluster_story(cluster_options(3, seed));
    struct simulated_disk *old = copy_of(story.cluster, story.lost);
    cluster_crash(story.cluster, story.other);
    cluster_command(story.cluster, 10);
    come_back_with(story.cluster, story.lost, old);
    ends_as_old_copy(story.cluster, story.lost);
    cluster_free(story.cluster);
}

static void a_replaced_copy_is_no_longer_reported(void **state)
{
    (void)state;
    struct cluster_story story = cluster_story(cluster_options(3, seed));
    struct cluster *cluster = story.cluster;
    struct simulated_disk *old = copy_of(cluster, story.lost);
    cluster_command(cluster, 10);
    cluster_run(cluster, UINT64_C(2) * REPLICA_FACTS_MS);
    cluster_cut(cluster, story.lost, story.leader, true);
    come_back_with(cluster, story.lost, old);
    ends_as_old_copy(cluster, story.lost);
    assert_true(cluster_status(cluster, story.other).members[story.lost].outdated);
    cluster_cut(cluster, story.lost, story.leader, false);
    cluster_cut(cluster, story.lost, story.other, true); /* it has not met the new directory yet */
    cluster_replace(cluster, story.lost);
    for (unsigned i = 0; i < 3; i++) {
        assert_false(cluster_status(cluster, story.other).members[i].outdated);
    }
    cluster_free(cluster);
}

/* The copy is older than the formation id, and the cluster may have none yet. */
static void an_old_copy_of_level_1_is_noticed(void **state)
{
    (void)state;
    for (unsigned level = 1; level <= 2; level++) {
        struct cluster *cluster = cluster_create(cluster_options(3, seed));
        cluster_start_all(cluster);
        cluster_converge(cluster);
        cluster_run(cluster, REPLICA_FACTS_MS + 100);
        unsigned node = (cluster_sure_leader(cluster) + 1) % 3;
        struct simulated_disk *old = copy_of(cluster, node);
        cluster->formation_id = level == 1 ? 0 : CLUSTER_FORMATION_ID;
        for (unsigned i = 0; i < 20; i++) {
            cluster_command(cluster, 10);
        }
        cluster_run(cluster, REPLICA_FACTS_MS + 100);
        come_back_with(cluster, node, old);
        ends_as_old_copy(cluster, node);
        cluster_free(cluster);
    }
}

/* A new directory waits, is copied, joins and votes. */
static struct simulated_disk *join_and_keep_copy(const struct cluster_story *story)
{
    struct cluster *cluster = story->cluster;
    cluster_crash(cluster, story->lost);
    cluster_lose(cluster, story->lost);
    cluster->replacement.node_id = 0;
    cluster_sure_start(cluster, story->lost);
    cluster_run(cluster, 500);
    struct simulated_disk *copy = copy_of(cluster, story->lost);
    assert_false(cluster->nodes[story->lost].replica->metadata.formed);
    cluster_change_begin(cluster, REPLICA_REPLACE, story->lost);
    return copy;
}

static void a_copy_from_before_it_joined_does_not_join_again(void **state)
{
    (void)state;
    struct cluster_story story = cluster_story(cluster_options(3, seed));
    struct cluster *cluster = story.cluster;
    struct simulated_disk *copy = join_and_keep_copy(&story);
    cluster_sure_change(cluster);
    cluster_converge(cluster);
    come_back_with(cluster, story.lost, copy);
    ends_as_old_copy(cluster, story.lost);
    cluster_replace(cluster, story.lost);
    cluster_converge(cluster);
    cluster_free(cluster);
}

/* Who invites it has not heard that it got its vote. Then it joins once more, and hears from the leader that it should have more. */
static void a_copy_that_joins_again_is_noticed(void **state)
{
    (void)state;
    struct cluster_story story = cluster_story(cluster_options(3, seed));
    struct cluster *cluster = story.cluster;
    struct simulated_disk *copy = join_and_keep_copy(&story);
    const struct replica *leader = cluster->nodes[story.leader].replica, *other = cluster->nodes[story.other].replica;
    for (unsigned ms = 0; ms < 10000 && other->voters_count == 3; ms++) {
        cluster_run(cluster, 1);
    }
    cluster_cut(cluster, story.leader, story.other, true);
    cluster_sure_change(cluster);
    cluster_cut(cluster, story.leader, story.other, false);
    assert_int_equal(leader->voters_count, 3);
    assert_int_equal(other->voters_count, 2);
    cluster_crash(cluster, story.leader);
    come_back_with(cluster, story.lost, copy);
    cluster_run(cluster, 2000);
    assert_true(cluster->nodes[story.lost].replica->metadata.formed);
    cluster_sure_start(cluster, story.leader);
    ends_as_old_copy(cluster, story.lost);
    cluster_converge(cluster);
    cluster_free(cluster);
}

/* ---- directories that are lost or found during a change ---- */

static void find_lost_directory(bool leads)
{
    struct cluster_story story = cluster_story(cluster_options(3, seed));
    struct cluster *cluster = story.cluster;
    struct simulated_disk *old = copy_of(cluster, story.lost);
    cluster_crash(cluster, story.lost);
    cluster_lose(cluster, story.lost);
    cluster_sure_start(cluster, story.lost);
    const struct replica *leader = cluster->nodes[story.leader].replica;
    for (unsigned ms = 0; ms < 10000 && leader->servers_count == 3; ms++) {
        cluster_run(cluster, 1);
    }
    assert_int_equal(leader->servers_count, 4);
    come_back_with(cluster, story.lost, old);
    if (leads) {
        cluster_converge(cluster);
        assert_true(replica_transfer(cluster->nodes[story.leader].replica, (struct local_time){cluster->now_ms}, story.lost + 1));
    }
    cluster_run(cluster, 10000);
    assert_int_equal(cluster_sure_leader(cluster) == story.lost, leads);
    assert_int_equal(leader->servers_count, 3);
    assert_non_null(strstr(cluster->replacement.why, leads ? "is not lost" : "only a lost directory is replaced"));
    cluster->replacement.node_id = 0;
    cluster_replace(cluster, story.lost); /* now it is lost */
    cluster_converge(cluster);
    cluster_free(cluster);
}

static void the_lost_directory_is_found_again(void **state)
{
    (void)state;
    find_lost_directory(false);
    find_lost_directory(true);
}

/* A member that has not heard of the removal invites the new directory, and tells it when it has. */
static void a_new_directory_that_had_to_go_is_told(void **state)
{
    (void)state;
    struct cluster_options options = cluster_options_with_snapshots(seed);
    options.image_bytes = 1000;
    struct cluster_story story = cluster_story(options);
    struct cluster *cluster = story.cluster;
    const struct replica *leader = cluster->nodes[story.leader].replica;
    struct simulated_disk *old = copy_of(cluster, story.lost);
    cluster_crash(cluster, story.lost);
    cluster_lose(cluster, story.lost);
    cluster_sure_start(cluster, story.lost);
    for (unsigned ms = 0; ms < 10000 && leader->servers_count == 3; ms++) {
        cluster_run(cluster, 1);
    }
    struct simulated_disk *new = copy_of(cluster, story.lost);
    assert_false(cluster->nodes[story.lost].replica->metadata.formed);
    cluster_crash(cluster, story.lost);
    cluster->load_ms = 3;
    cluster_run(cluster, 2000); /* a snapshot with the new directory in it */
    cluster->load_ms = 0;
    cluster_crash(cluster, story.other);
    come_back_with(cluster, story.lost, old);
    cluster_run(cluster, 10000);
    assert_int_equal(leader->servers_count, 3);
    cluster->replacement.node_id = 0;
    cluster_isolate(cluster, story.leader, true);
    cluster_sure_start(cluster, story.other);
    come_back_with(cluster, story.lost, new);
    cluster_run(cluster, 2000);
    assert_true(cluster->nodes[story.lost].replica->metadata.formed);
    cluster_cut(cluster, story.leader, story.other, false);
    cluster_cut(cluster, story.other, story.leader, false);
    cluster_run(cluster, 5000);
    assert_false(cluster->nodes[story.lost].up);
    assert_non_null(strstr(cluster->nodes[story.lost].fatal, "was removed"));
    cluster_isolate(cluster, story.leader, false);
    cluster_replace(cluster, story.lost);
    cluster_converge(cluster);
    cluster_free(cluster);
}

/* Two machines with one node-id wait in turn: the directory that the configuration has already comes as a new one again. */
static void two_new_directories_come_in_turn(void **state)
{
    (void)state;
    struct cluster_story story = cluster_story(cluster_options(3, seed));
    struct cluster *cluster = story.cluster;
    struct cluster_node *node = &cluster->nodes[story.lost];
    cluster_crash(cluster, story.lost);
    cluster_lose(cluster, story.lost);
    struct simulated_disk *first = node->disk, *second = simulated_disk_create(&cluster->random);
    const struct replica *leader = cluster->nodes[story.leader].replica;
    for (unsigned i = 0; i < 3; i++) {
        node->disk = i == 1 ? second : first;
        cluster_sure_start(cluster, story.lost);
        uint64_t incarnation = node->replica->metadata.incarnation;
        for (unsigned ms = 0; ms < 5000 && replica_server_find(leader, incarnation) == NULL; ms++) {
            cluster_run(cluster, 1);
        }
        assert_non_null(replica_server_find(leader, incarnation));
        assert_false(node->replica->metadata.formed); /* the invitation is lost */
        cluster_crash(cluster, story.lost);
        cluster_run(cluster, i == 1 ? 1 : 1500);
    }
    cluster_sure_start(cluster, story.lost);
    cluster_sure_change(cluster);
    cluster_converge(cluster);
    simulated_disk_free(second);
    cluster_free(cluster);
}

/* The same command goes on with the next directory. */
static void a_node_that_is_added_loses_its_directory(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_formed(cluster_options_of(3, 4, seed));
    const struct replica *leader = cluster->nodes[cluster_sure_leader(cluster)].replica;
    simulated_disk_latency(cluster->nodes[3].disk, cluster->now_ms, 500, 500);
    cluster_sure_start(cluster, 3);
    cluster_change_begin(cluster, REPLICA_ADD, 3);
    for (unsigned ms = 0; ms < 5000 && leader->servers_count < 4; ms++) {
        cluster_run(cluster, 1);
    }
    assert_int_equal(leader->servers_count, 4);
    cluster_crash(cluster, 3);
    simulated_disk_wipe(cluster->nodes[3].disk);
    simulated_disk_latency(cluster->nodes[3].disk, cluster->now_ms, 0, 1);
    cluster_sure_start(cluster, 3);
    cluster_sure_change(cluster);
    assert_int_equal(leader->voters_count, 4);
    cluster_converge(cluster);
    cluster_free(cluster);
}

/* replica_send.c asserts that it is not marked as empty when it acknowledges what the snapshot covers. */
static void a_new_directory_crashes_after_its_first_snapshot(void **state)
{
    (void)state;
    struct cluster_story story = cluster_story(cluster_options_with_snapshots(seed));
    struct cluster *cluster = story.cluster;
    cluster->load_ms = 3;
    cluster_run(cluster, 5000);
    cluster->load_ms = 0;
    cluster_crash(cluster, story.lost);
    cluster_lose(cluster, story.lost);
    simulated_disk_latency(cluster->nodes[story.lost].disk, cluster->now_ms, 20, 20);
    cluster_sure_start(cluster, story.lost);
    const struct replica *joining = cluster->nodes[story.lost].replica;
    for (unsigned ms = 0; ms < 20000 && snapshots_newest(joining->snapshots) == NULL; ms++) {
        cluster_run(cluster, 1);
    }
    assert_non_null(snapshots_newest(joining->snapshots));
    assert_true(joining->metadata.joined_empty);
    cluster_crash(cluster, story.lost);
    cluster_sure_start(cluster, story.lost);
    cluster_sure_change(cluster);
    cluster_converge(cluster);
    cluster_free(cluster);
}

/* replica_replace P7. Its own connection says nothing about the address. */
static void a_new_directory_that_cannot_be_reached_is_not_added(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_formed(cluster_options_of(3, 4, seed));
    unsigned leader = cluster_sure_leader(cluster), lost = (leader + 1) % 3;
    cluster_cut(cluster, leader, 3, true);
    cluster_sure_start(cluster, 3);
    cluster_change_begin(cluster, REPLICA_ADD, 3);
    cluster_run(cluster, 8000);
    assert_int_equal(cluster_status(cluster, leader).members_count, 3);
    assert_non_null(strstr(cluster->replacement.why, "no new node answers at this address"));
    cluster_crash(cluster, lost);
    cluster_lose(cluster, lost);
    cluster_cut(cluster, leader, lost, true);
    cluster_sure_start(cluster, lost);
    cluster_run(cluster, 8000);
    assert_int_equal(cluster->nodes[leader].replica->servers_count, 3);
    assert_non_null(strstr(cluster->replacement.why, "cannot connect"));
    cluster_cut(cluster, leader, lost, false);
    cluster_sure_change(cluster);
    cluster_change(cluster, REPLICA_MOVE, lost);
    cluster_free(cluster);
}

/* ---- members that were down for long ---- */

/* Node 1 was down while the cluster went to level 2 (upgrade --without) and got node 4. */
static struct cluster *sleep_through_the_upgrade(void)
{
    struct cluster *cluster = cluster_create(cluster_options_of(3, 4, seed));
    cluster->strangers_expected = true;
    cluster_start_all(cluster);
    cluster_converge(cluster);
    cluster_crash(cluster, 0);
    cluster->formation_id = CLUSTER_FORMATION_ID;
    cluster->formation_at = cluster->acked_top;
    cluster_converge(cluster);
    cluster_run(cluster, REPLICA_FACTS_MS + 100);
    cluster_sure_start(cluster, 3);
    cluster_change(cluster, REPLICA_ADD, 3);
    return cluster;
}

static void who_was_down_at_the_upgrade_follows_a_new_member(void **state)
{
    (void)state;
    struct cluster *cluster = sleep_through_the_upgrade();
    unsigned leader = cluster_sure_leader(cluster);
    assert_true(replica_transfer(cluster->nodes[leader].replica, (struct local_time){cluster->now_ms}, 4));
    cluster_run(cluster, 1000);
    assert_int_equal(cluster_sure_leader(cluster), 3);
    cluster_sure_start(cluster, 0);
    cluster_converge(cluster);
    cluster_free(cluster);
}

/* Node 1 does not know the formation yet when it meets the new directory of node 2. */
static void a_new_directory_meets_who_was_down_at_the_upgrade(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_create(cluster_options(3, seed));
    cluster_start_all(cluster);
    cluster_converge(cluster);
    cluster_crash(cluster, 0);
    cluster->formation_id = CLUSTER_FORMATION_ID;
    cluster->formation_at = cluster->acked_top;
    cluster_converge(cluster);
    cluster_crash(cluster, 1);
    cluster_lose(cluster, 1);
    cluster_sure_start(cluster, 1);
    cluster_run(cluster, 3000);
    cluster_sure_start(cluster, 0);
    cluster_sure_change(cluster);
    cluster_converge(cluster);
    cluster_free(cluster);
}

/* It has the log, and crashed before it stored the formation id. A new member knows nobody's incarnation: that proves nothing. */
static void who_does_not_know_its_formation_yet_is_not_lost(void **state)
{
    (void)state;
    struct metadata metadata;
    char message[256];
    struct cluster *cluster = sleep_through_the_upgrade();
    cluster_sure_start(cluster, 0);
    cluster_converge(cluster);
    cluster_crash(cluster, 0);
    struct disk *disk = simulated_disk_seam(cluster->nodes[0].disk);
    assert_int_equal(metadata_load(disk, &metadata, message, sizeof message), METADATA_OK);
    assert_int_equal(metadata.formation_id, CLUSTER_FORMATION_ID);
    metadata.formation_id = 0;
    assert_true(metadata_store(disk, &metadata, message, sizeof message));
    cluster_cut(cluster, 1, 0, true);
    cluster_cut(cluster, 2, 0, true);
    cluster_sure_start(cluster, 0);
    cluster_run(cluster, 3000);
    cluster_cut(cluster, 1, 0, false);
    cluster_cut(cluster, 2, 0, false);
    cluster_converge(cluster);
    cluster_free(cluster);
}

/* replica_members B5: each new machine got a new node-id, and the log still has all configurations. */
static void a_new_node_reads_of_many_former_members(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_formed(cluster_options_of(1, CLUSTER_NODES_MAX, seed));
    cluster->fatal_expected = true;
    for (unsigned i = 1; i < CLUSTER_NODES_MAX; i++) {
        cluster_sure_start(cluster, i);
        cluster_change(cluster, REPLICA_ADD, i);
        if (i + 1 < CLUSTER_NODES_MAX) {
            cluster_change(cluster, REPLICA_REMOVE, i);
            cluster_run(cluster, 15000);
        }
    }
    cluster_converge(cluster);
    cluster_free(cluster);
}

int main(void)
{
    seed = cluster_seed();
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_leader_notices_an_old_copy_at_once),
        cmocka_unit_test(a_replaced_copy_is_no_longer_reported),
        cmocka_unit_test(an_old_copy_of_level_1_is_noticed),
        cmocka_unit_test(a_copy_from_before_it_joined_does_not_join_again),
        cmocka_unit_test(a_copy_that_joins_again_is_noticed),
        cmocka_unit_test(the_lost_directory_is_found_again),
        cmocka_unit_test(a_new_directory_that_had_to_go_is_told),
        cmocka_unit_test(two_new_directories_come_in_turn),
        cmocka_unit_test(a_node_that_is_added_loses_its_directory),
        cmocka_unit_test(a_new_directory_that_cannot_be_reached_is_not_added),
        cmocka_unit_test(a_new_directory_crashes_after_its_first_snapshot),
        cmocka_unit_test(who_was_down_at_the_upgrade_follows_a_new_member),
        cmocka_unit_test(a_new_directory_meets_who_was_down_at_the_upgrade),
        cmocka_unit_test(who_does_not_know_its_formation_yet_is_not_lost),
        cmocka_unit_test(a_new_node_reads_of_many_former_members),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
