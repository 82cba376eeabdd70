/* How a new cluster gets its level, its formation id and its first fence, and when it may be upgraded (formation.h). */
#include <string.h>

#include "raft_fsm/entry.h"
#include "test_core_harness.h"

#define UNIX_MS UINT64_C(1800000000000)

static struct harness *create(unsigned level_max, uint64_t unix_ms, uint64_t fence_above)
{
    struct core_options options;
    core_options_init(&options);
    options.fence_above = fence_above;
    options.built_unix_ms = UNIX_MS;
    struct harness *h = harness_create(&options);
    h->level_max = level_max;
    h->unix_ms = unix_ms;
    harness_lead(h);
    return h;
}

static uint64_t first_token(struct harness *h)
{
    uint64_t connection = harness_connect(h);
    uint64_t session = harness_session(h, connection, 1, 60000);
    return harness_lock(h, connection, 1, session, 1, "a");
}

static struct proto_hello_reply hello(struct harness *h, uint64_t formation_id)
{
    struct proto_hello_request request = {
        .version_min = 1, .version_max = PROTO_VERSION_MAX, .formation_id = formation_id};
    struct proto_hello_reply reply;
    uint64_t connection = harness_connect_silent(h);
    harness_hello(h, connection, &request);
    assert_true(harness_take_hello(h, connection, &reply));
    return reply;
}

/* cluster.upgrade by somebody new. @return the answer's detail, "" if it went well. */
static const char *upgrade(struct harness *h, uint64_t skip)
{
    static char detail[PROTO_DETAIL_BYTES_MAX + 1];
    struct proto_request request = {.kind = PROTO_CLUSTER_UPGRADE, .id = 9};
    request.body.cluster_upgrade.skip[0] = skip;
    request.body.cluster_upgrade.skip_count = skip != 0;
    uint64_t connection = harness_connect(h);
    struct proto_incoming incoming;
    harness_send(h, connection, &request);
    harness_settle(h);
    assert_true(harness_take(h, connection, &incoming));
    detail[0] = 0;
    if (incoming.reply.status != PROTO_STATUS_OK) {
        struct proto_bytes text = incoming.reply.body.refusal.detail;
        assert_int_equal(incoming.reply.status, PROTO_STATUS_UNSUPPORTED);
        memcpy(detail, text.data, text.size);
        detail[text.size] = 0;
    }
    return detail;
}

static void a_new_cluster_begins_its_fences_at_the_wall_clock(void **state)
{
    (void)state;
    struct harness *h = create(2, UNIX_MS + 5, 0);
    assert_int_equal(first_token(h), (UNIX_MS + 5) << 11);
    assert_int_equal(harness_logged(h, "formed"), 1);
    assert_int_not_equal(hello(h, 0).formation_id, 0);
    harness_destroy(h);
}

static void two_clusters_of_one_name_are_two_formations(void **state)
{
    (void)state;
    struct harness *a = create(2, UNIX_MS, 0);
    struct harness *b = create(2, UNIX_MS, 0);
    harness_settle(a);
    harness_settle(b);
    uint64_t id = hello(a, 0).formation_id;
    assert_int_not_equal(id, hello(b, 0).formation_id);
    assert_int_equal(hello(a, id).status, PROTO_STATUS_OK);
    assert_int_equal(hello(b, id).status, PROTO_STATUS_WRONG_CLUSTER);
    harness_destroy(a);
    harness_destroy(b);
}

/* Nothing may be granted meanwhile: a storage that remembers greater fences would reject its holder. */
static void a_cluster_whose_clocks_are_wrong_is_not_formed(void **state)
{
    (void)state;
    struct harness *h = create(2, UNIX_MS - 1, 0);
    uint64_t connection = harness_connect(h);
    struct proto_request open = harness_open(1, 1, 60000);
    harness_turn(h, 0);
    harness_send(h, connection, &open);
    harness_turn(h, 100);
    assert_int_equal(h->entries_count, 0);
    (void)harness_expect(h, connection, 1, PROTO_STATUS_OVERLOADED);
    assert_int_equal(harness_logged(h, "formation_refused"), 1);
    h->unix_ms = UNIX_MS; /* somebody sets them */
    harness_turn(h, 2000);
    harness_settle(h);
    assert_int_equal(first_token(h), UNIX_MS << 11);
    harness_destroy(h);
}

static void nothing_is_proposed_before_the_members_have_told_their_levels(void **state)
{
    (void)state;
    struct harness *h = create(0, UNIX_MS, 0);
    uint64_t connection = harness_connect(h);
    struct proto_request open = harness_open(1, 1, 60000);
    harness_send(h, connection, &open);
    harness_turn(h, 100);
    assert_int_equal(h->entries_count, 0);
    h->level_max = 2;
    harness_turn(h, 100);
    harness_settle(h);
    (void)harness_expect(h, connection, 1, PROTO_STATUS_OK);
    assert_int_equal(fsm_level(h->core->fsm), 2);
    harness_destroy(h);
}

static void the_setting_stands_in_for_the_clocks(void **state)
{
    (void)state;
    struct harness *h = create(2, 0, 70000);
    assert_int_equal(first_token(h), 70001);
    harness_destroy(h);
}

/* As when all machines were reset to an old copy of themselves. */
static void each_new_leader_raises_the_fences(void **state)
{
    (void)state;
    struct harness *h = create(2, UNIX_MS, 0);
    uint64_t connection = harness_connect(h);
    uint64_t session = harness_session(h, connection, 1, 60000);
    assert_int_equal(harness_lock(h, connection, 1, session, 1, "a"), UNIX_MS << 11);
    assert_int_equal(harness_lock(h, connection, 1, session, 2, "b"), (UNIX_MS << 11) + 1);
    h->unix_ms += 1000;
    assert_int_equal(harness_lock(h, connection, 1, session, 3, "c"), (UNIX_MS << 11) + 2);
    harness_lead(h);
    assert_int_equal(harness_lock(h, harness_connect(h), 1, session, 4, "d"), (UNIX_MS + 1000) << 11);
    harness_destroy(h);
}

static void with_a_member_of_the_first_release_a_cluster_is_as_that_had_it(void **state)
{
    (void)state;
    struct harness *h = create(1, UNIX_MS, 0);
    uint64_t connection = harness_connect(h);
    uint64_t session = harness_session(h, connection, 1, 60000);
    assert_int_equal(harness_lock(h, connection, 1, session, 1, "a"), 1);
    assert_int_equal(hello(h, 0).formation_id, 0);
    assert_non_null(strstr(upgrade(h, 0), "supports level 1"));
    h->level_max = 2;
    h->lost_member = 3;
    assert_non_null(strstr(upgrade(h, 0), "member 3 is unreachable"));
    assert_string_equal(upgrade(h, 3), "");
    assert_int_not_equal(hello(h, 0).formation_id, 0);
    harness_lead(h); /* it keeps its counter: a storage may have 32 bits for it */
    assert_int_equal(harness_lock(h, harness_connect(h), 1, session, 2, "b"), 2);
    harness_destroy(h);
}

static void a_member_of_0_2_keeps_level_and_protocol_at_2(void **state)
{
    (void)state;
    struct harness *h = create(2, UNIX_MS, 0);
    harness_settle(h);
    assert_int_equal(hello(h, 0).version, 2); /* that member cannot take a relayed client of version 3 */
    h->level_max = 3;
    assert_int_equal(hello(h, 0).version, 3);
    assert_string_equal(upgrade(h, 0), "");
    assert_int_equal(fsm_level(h->core->fsm), 3);
    harness_destroy(h);
}

static void an_upgrade_to_level_1_is_rejected(void **state)
{
    (void)state;
    struct harness *h = create(1, UNIX_MS, 0);
    struct proto_request request = {.kind = PROTO_CLUSTER_UPGRADE, .id = 9, .body.cluster_upgrade.level = 1};
    uint64_t connection = harness_connect(h);
    harness_send(h, connection, &request);
    harness_settle(h);
    (void)harness_expect(h, connection, 9, PROTO_STATUS_UNSUPPORTED);
    assert_int_equal(h->fatals, 0);
    harness_destroy(h);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_new_cluster_begins_its_fences_at_the_wall_clock),
        cmocka_unit_test(two_clusters_of_one_name_are_two_formations),
        cmocka_unit_test(a_cluster_whose_clocks_are_wrong_is_not_formed),
        cmocka_unit_test(nothing_is_proposed_before_the_members_have_told_their_levels),
        cmocka_unit_test(the_setting_stands_in_for_the_clocks),
        cmocka_unit_test(each_new_leader_raises_the_fences),
        cmocka_unit_test(with_a_member_of_the_first_release_a_cluster_is_as_that_had_it),
        cmocka_unit_test(a_member_of_0_2_keeps_level_and_protocol_at_2),
        cmocka_unit_test(an_upgrade_to_level_1_is_rejected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
