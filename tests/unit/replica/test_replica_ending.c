/* The nodes of a formation that was replaced come back, and hear of it (replica_ending E1 to E3). Of several
 * successors, one goes on (replica_rivals V1 to V5). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "cluster.h"
#include "node/replica/replica_internal.h"
#include "node/replica/wire_notice.h"

enum { FORMATION = 4711, SUCCESSOR = 4712 };

static uint64_t seed;

/* A cluster that has worked, and knows its formation; 0: at feature level 1, which has none. */
static struct cluster *begin(uint64_t formation_id)
{
    struct cluster *cluster = cluster_create(cluster_options(3, seed));
    cluster->formation_id = formation_id;
    cluster_start_all(cluster);
    cluster_converge(cluster);
    cluster_run(cluster, REPLICA_FACTS_MS + 100);
    return cluster;
}

static void tell(struct cluster *cluster, struct wire_ending ending)
{
    uint8_t head[WIRE_HEAD_BYTES_MAX];
    size_t size = wire_encode_head(&(struct wire_frame){.kind = WIRE_ENDING, .ending = ending}, head);
    assert_true(size <= sizeof cluster->notice);
    memcpy(cluster->notice, head, size);
    cluster->notice_size = size;
    cluster->notice_ms = cluster->now_ms;
}

static bool is_ended(const struct cluster *cluster, unsigned node)
{
    return !cluster->nodes[node].up && strstr(cluster->nodes[node].fatal, "was restored or recovered elsewhere") != NULL;
}

/* The cluster that goes on in its place, on some of the old machines. */
static struct cluster *begin_successor(unsigned nodes, uint64_t former_formation_id)
{
    static char addresses[3][16];
    struct cluster *cluster = cluster_create(cluster_options(nodes, seed + 1));
    cluster->formation_id = SUCCESSOR;
    cluster_start_all(cluster);
    cluster_converge(cluster);
    cluster_run(cluster, REPLICA_FACTS_MS + 100);
    for (unsigned i = 0; i < nodes; i++) {
        cluster_crash(cluster, i);
    }
    cluster->formers_count = 3;
    for (unsigned i = 0; i < 3; i++) {
        (void)snprintf(addresses[i], sizeof addresses[i], "node%u:7001", i + 1);
        cluster->formers[i] = (struct replica_former){former_formation_id, i + 1, addresses[i]};
    }
    cluster_start_all(cluster);
    cluster_converge(cluster);
    return cluster;
}

/* Nodes 2 and 3 of three come back, after the cluster was recovered on node 1. They would grant locks again. */
static void an_old_majority_ends_and_never_leads_again(void **state)
{
    (void)state;
    struct cluster *old = begin(FORMATION), *new = begin_successor(1, FORMATION);
    const struct cluster_node *leader = &new->nodes[0];
    assert_int_equal(leader->notices_count, 2);
    assert_string_equal(leader->notices[0].address, "node2:7001");
    assert_string_equal(leader->notices[1].address, "node3:7001");
    for (unsigned i = 0; i < 3; i++) {
        cluster_crash(old, i);
    }
    old->fatal_expected = true;
    assert_true(cluster_start(old, 1) && cluster_start(old, 2));
    old->notice_size = leader->notices[0].size;
    memcpy(old->notice, leader->notices[0].frame, old->notice_size);
    cluster_run(old, 1);
    assert_true(is_ended(old, 1) && is_ended(old, 2));
    old->notice_size = 0;
    for (unsigned i = 1; i < 3; i++) {
        assert_false(cluster_start(old, i));
        assert_true(is_ended(old, i));
    }
    assert_true(cluster_start(old, 0));
    cluster_run(old, 20000);
    assert_int_equal(cluster_leader(old), -1);
    cluster_free(old);
    cluster_free(new);
}

static void only_the_leader_sends_notices(void **state)
{
    (void)state;
    struct cluster *cluster = begin_successor(3, FORMATION);
    for (unsigned round = 0; round < 3; round++) {
        unsigned leader = cluster_sure_leader(cluster);
        for (unsigned i = 0; i < 3; i++) {
            assert_int_equal(cluster->nodes[i].notices_count, i == leader ? 2 : 0); /* not to itself */
        }
        cluster_isolate(cluster, leader, true);
        cluster_run(cluster, 5000);
        assert_int_not_equal(cluster_sure_leader(cluster), leader);
        cluster_isolate(cluster, leader, false);
        cluster_converge(cluster);
    }
    cluster_free(cluster);
}

/* As a node of that formation introduces itself. @return whether it was taken. */
static bool introduce(struct cluster *cluster, unsigned to, uint64_t node_id, uint64_t formation_id)
{
    static const char address[] = "node2:7001 node2:7000";
    uint8_t bytes[WIRE_HEAD_BYTES_MAX + sizeof address];
    const struct wire_frame frame = {
        .kind = WIRE_INTRODUCTION,
        .introduction = {.incarnation = 99, .formed = true, .knows = 98, .formation_id = formation_id,
                         .configuration_index = 1000, .last_index = 1000, .joined = true},
    };
    size_t size = wire_encode_head(&frame, bytes);
    if (formation_id != 0) {
        memcpy(bytes + size, address, sizeof address - 1);
        size += sizeof address - 1;
    }
    cluster->nodes[to].answer_size = 0;
    return replica_receive(cluster->nodes[to].replica, (struct local_time){cluster->now_ms}, node_id, bytes, size);
}

static void assert_answered(const struct cluster *cluster, unsigned node, struct wire_ending ending)
{
    struct wire_frame frame;
    assert_null(wire_decode(cluster->nodes[node].answer, cluster->nodes[node].answer_size, &frame));
    assert_int_equal(frame.kind, WIRE_ENDING);
    assert_int_equal(frame.ending.formation_id, ending.formation_id);
    assert_int_equal(frame.ending.successor_id, ending.successor_id);
    assert_int_equal(frame.ending.node_id, ending.node_id);
}

/* replica_ending E4: by the id of a member, or of nobody; the member goes on. */
static void who_comes_from_a_former_cluster_is_told_and_gets_no_place(void **state)
{
    (void)state;
    for (uint64_t formation_id = 0; formation_id <= FORMATION; formation_id += FORMATION) {
        struct cluster *cluster = begin_successor(2, formation_id);
        for (uint64_t node_id = 2; node_id <= 3; node_id++) {
            assert_false(introduce(cluster, 0, node_id, formation_id));
            assert_answered(cluster, 0, (struct wire_ending){formation_id, SUCCESSOR, node_id});
        }
        assert_null(replica_peer_find(cluster->nodes[0].replica, 3));
        assert_true(cluster_status(cluster, 0).members[1].connected);
        cluster_converge(cluster);
        cluster_free(cluster);
    }
}

/* Nobody knows whether their formation goes on. */
static void who_comes_from_elsewhere_is_refused_without_a_word(void **state)
{
    (void)state;
    struct cluster *cluster = begin_successor(2, 0);
    assert_false(introduce(cluster, 0, 3, FORMATION));
    assert_int_equal(cluster->nodes[0].answer_size, 0);
    assert_false(introduce(cluster, 0, 4, 0)); /* no node of the former cluster had this id */
    assert_int_equal(cluster->nodes[0].answer_size, 0);
    cluster_free(cluster);
}

/* At any time of their work, and whatever was under way. */
static void nodes_that_serve_end_at_once(void **state)
{
    (void)state;
    for (unsigned ms = 0; ms < 100; ms += 7) {
        struct cluster *cluster = begin(FORMATION);
        cluster->fatal_expected = true;
        cluster->load_ms = 1;
        cluster_run(cluster, ms);
        tell(cluster, (struct wire_ending){FORMATION, SUCCESSOR, 1});
        cluster_run(cluster, 1);
        assert_true(is_ended(cluster, 0) && is_ended(cluster, 1) && is_ended(cluster, 2));
        cluster_free(cluster);
    }
}

/* replica_ending E1 */
static void what_names_another_formation_is_not_believed(void **state)
{
    (void)state;
    struct cluster *cluster = begin(FORMATION);
    tell(cluster, (struct wire_ending){FORMATION + 1, SUCCESSOR, 1});
    cluster_converge(cluster);
    tell(cluster, (struct wire_ending){0, SUCCESSOR, 1});
    cluster_converge(cluster);
    tell(cluster, (struct wire_ending){SUCCESSOR, FORMATION, 1});
    cluster_converge(cluster);
    cluster->notice[0] = WIRE_INTRODUCTION;
    cluster->notice_ms = 0;
    cluster_converge(cluster);
    assert_true(cluster->nodes[0].up && cluster->nodes[1].up && cluster->nodes[2].up);
    cluster_free(cluster);
}

/* replica_ending E1 */
static void a_formation_without_a_number_ends_node_by_node(void **state)
{
    (void)state;
    struct cluster *cluster = begin(0);
    cluster->fatal_expected = true;
    tell(cluster, (struct wire_ending){FORMATION, SUCCESSOR, 2});
    cluster_converge(cluster);
    assert_true(cluster->nodes[1].up);
    tell(cluster, (struct wire_ending){0, SUCCESSOR, 2});
    cluster_run(cluster, 3000);
    assert_true(cluster->nodes[0].up && is_ended(cluster, 1) && cluster->nodes[2].up);
    assert_false(cluster_start(cluster, 1));
    cluster_free(cluster);
}

/* replica_ending E3: it waits to be added to the new formation, perhaps at an old address. */
static void a_new_directory_does_not_end(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_create(cluster_options(3, seed));
    assert_true(cluster_start(cluster, 0));
    tell(cluster, (struct wire_ending){0, SUCCESSOR, 1});
    cluster_run(cluster, 5000);
    assert_true(cluster->nodes[0].up);
    cluster->notice_size = 0;
    cluster_start_all(cluster);
    cluster_converge(cluster);
    cluster_free(cluster);
}

/* ---- rivals ---- */

/* @return whether node 1 goes on. */
static bool meets(struct cluster *cluster, uint64_t formation_id, enum wire_stage stage, uint8_t voters)
{
    cluster->fatal_expected = true;
    cluster->nodes[0].answer_size = 0;
    cluster->notice_size = wire_rank_encode(&(struct wire_rank){formation_id, stage, voters}, cluster->notice);
    cluster->notice_ms = cluster->now_ms;
    cluster_run(cluster, 1);
    cluster->notice_size = 0;
    return cluster->nodes[0].up;
}

static enum wire_stage answered_stage(const struct cluster *cluster)
{
    struct wire_rank rank;
    assert_true(wire_rank_decode(cluster->nodes[0].answer, cluster->nodes[0].answer_size, &rank));
    return rank.stage;
}

static void a_successor_asks_before_it_begins(void **state)
{
    (void)state;
    struct cluster *cluster = begin_successor(1, FORMATION);
    struct cluster_node *node = &cluster->nodes[0];
    struct wire_rank rank;
    cluster_crash(cluster, 0);
    node->notices_under_way = true;
    assert_true(cluster_start(cluster, 0));
    cluster_run(cluster, 10000);
    assert_int_equal(cluster_leader(cluster), -1);
    assert_int_equal(node->notices_count, 2);
    assert_true(wire_rank_decode(node->notices[0].frame, node->notices[0].size, &rank));
    assert_int_equal(rank.formation_id, SUCCESSOR);
    assert_true(meets(cluster, SUCCESSOR + 1, WIRE_STAGE_NEW, 1));
    assert_int_equal(answered_stage(cluster), WIRE_STAGE_RESTARTED);
    assert_true(meets(cluster, SUCCESSOR + 1, WIRE_STAGE_BYSTANDER, 3));
    assert_false(meets(cluster, 1, WIRE_STAGE_SERVING, 1));
    assert_non_null(strstr(node->fatal, "only one may go on"));
    assert_false(cluster_start(cluster, 0));
    cluster_free(cluster);
}

static void of_two_that_serve_the_larger_and_then_the_later_goes_on(void **state)
{
    (void)state;
    for (uint8_t voters = 1; voters <= 2; voters++) {
        struct cluster *cluster = begin_successor(voters, FORMATION);
        assert_true(meets(cluster, SUCCESSOR + 1, WIRE_STAGE_RESTARTED, 9));
        assert_int_equal(answered_stage(cluster), WIRE_STAGE_SERVING);
        assert_true(meets(cluster, SUCCESSOR + 1, WIRE_STAGE_SERVING, voters - 1));
        assert_true(meets(cluster, 1, WIRE_STAGE_SERVING, voters));
        assert_true(meets(cluster, SUCCESSOR, WIRE_STAGE_SERVING, 9)); /* its own */
        assert_true(meets(cluster, FORMATION, WIRE_STAGE_SERVING, 9));
        assert_answered(cluster, 0, (struct wire_ending){FORMATION, SUCCESSOR, 1});
        assert_false(meets(cluster, SUCCESSOR + 1, WIRE_STAGE_SERVING, voters));
        cluster_free(cluster);
    }
}

static void a_cluster_that_is_no_successor_ends_for_no_rival(void **state)
{
    (void)state;
    struct cluster *cluster = begin(FORMATION);
    assert_true(meets(cluster, SUCCESSOR, WIRE_STAGE_SERVING, 9));
    assert_int_equal(answered_stage(cluster), WIRE_STAGE_BYSTANDER);
    cluster_converge(cluster);
    cluster_free(cluster);
}

int main(void)
{
    seed = cluster_seed();
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_old_majority_ends_and_never_leads_again),
        cmocka_unit_test(only_the_leader_sends_notices),
        cmocka_unit_test(who_comes_from_a_former_cluster_is_told_and_gets_no_place),
        cmocka_unit_test(who_comes_from_elsewhere_is_refused_without_a_word),
        cmocka_unit_test(nodes_that_serve_end_at_once),
        cmocka_unit_test(what_names_another_formation_is_not_believed),
        cmocka_unit_test(a_formation_without_a_number_ends_node_by_node),
        cmocka_unit_test(a_new_directory_does_not_end),
        cmocka_unit_test(a_successor_asks_before_it_begins),
        cmocka_unit_test(of_two_that_serve_the_larger_and_then_the_later_goes_on),
        cmocka_unit_test(a_cluster_that_is_no_successor_ends_for_no_rival),
    };
    return cmocka_run_group_tests_name("replica_ending", tests, NULL, NULL);
}
