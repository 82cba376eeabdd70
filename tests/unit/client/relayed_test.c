/* The library with nodes that relay and take pairs (route_relay V1 to V3; route_race X1 to X3; client_session S7, S8). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "tests/unit/client/world_fixture.h"

#define TEST(name) cmocka_unit_test_setup_teardown(name, world_set_up, world_tear_down)

/* Node 9 leads, at an address that is no endpoint. */
static struct proto_hello_reply hello_of(uint64_t node_id)
{
    return (struct proto_hello_reply){
        .version = 2,
        .cluster_id = 99,
        .node_id = node_id,
        .leader_id = 9,
        .leader_address = world_text("inner:9"),
        .heartbeat_ms = 1000,
        .formation_id = 10,
        .members = {world_text("n1:1"), world_text("n2:2"), world_text("n3:3")},
        .members_count = 3,
        .features = PROTO_FEATURE_PAIR | PROTO_FEATURE_RELAY | (node_id != 9 ? PROTO_FEATURE_RELAY_READY : 0U)};
}

static void accept_as(uint64_t node_id)
{
    struct proto_hello_reply hello = hello_of(node_id);
    world_await_connect(&world);
    world_accept_hello(&world, &hello);
}

static void open_answered(const struct world_request *open)
{
    world_reply_session(&world, open, 7, world_cluster_ms(&world), world_cluster_ms(&world) + 3000);
}

static void granted(const struct world_request *acquire)
{
    world_reply_grant(&world, acquire, 40, world_cluster_ms(&world), world_cluster_ms(&world) + 3000);
}

/* @return the open; the acquire is the next request. */
static const struct world_request *send_pair(uint64_t node_id)
{
    struct proto_lock_acquire body = world_acquire_body("k", 0);
    (void)lsc_acquire(world.core, world.now, &body, NULL, &done, world_done);
    accept_as(node_id);
    const struct world_request *open = world_expect(&world, PROTO_SESSION_OPEN);
    assert_int_equal(world_expect(&world, PROTO_LOCK_ACQUIRE)->request.session_id, 0);
    return open;
}

static void lock_at(uint64_t node_id)
{
    const struct world_request *open = send_pair(node_id);
    open_answered(open);
    granted(open + 1);
    assert_non_null(done.hold);
}

static void probe_answered_by(uint64_t node_id, uint64_t formation_id)
{
    const struct world_greeting *probe = &world.greetings[0];
    assert_int_equal(world.greetings_count, 1);
    lsc_core_greeted(world.core, world.now, &(struct lsc_greeting){probe->address, probe->round, formation_id, 0, node_id});
}

static void a_client_moves_only_to_the_leader_itself(void **state)
{
    (void)state;
    lock_at(1);
    uint64_t number = world.hello.connection_number;
    world_pass(&world, 400);
    probe_answered_by(0, 0);
    probe_answered_by(1, 10);
    probe_answered_by(9, 11);
    assert_int_equal(world.closes, 0);
    probe_answered_by(9, 10);
    accept_as(9);
    assert_string_equal(world.address, "inner:9");
    assert_int_equal(world.hello.connection_number, number + 1);
    assert_int_equal(world_expect(&world, PROTO_SESSION_OPEN)->request.body.session_open.resume_id, 7);
}

static void a_move_waits_for_what_cannot_be_repeated(void **state)
{
    (void)state;
    lock_at(1);
    world_pass(&world, 400);
    struct proto_request request = {.kind = PROTO_FORCE_RELEASE,
                                    .body.force_release = {.key = world_text("x"), .reason = world_text("why")}};
    (void)lsc_ask(world.core, world.now, &request, &other_done, world_done);
    probe_answered_by(9, 10);
    assert_int_equal(world.closes, 0);
    world_reply_ok(&world, world_expect(&world, PROTO_FORCE_RELEASE), world_cluster_ms(&world));
    assert_int_equal(other_done.result, LOCKSTEP_OK);
    assert_int_equal(world.closes, 1);
}

static void a_new_leader_at_an_unproven_address_is_reached_through_the_relay(void **state)
{
    (void)state;
    lock_at(1);
    char relay = world.address[1];
    world_event(&world, &(struct proto_event){
                            .kind = PROTO_EVENT_LEADER_MOVED, .leader_id = 8, .leader_address = world_text("inner:8")});
    assert_true(world.connecting);
    assert_int_equal(world.address[1], relay);
}

static void a_lost_relay_is_tried_again_before_addresses_that_have_failed(void **state)
{
    (void)state;
    (void)lsc_session_open(world.core, world.now, &done, world_done);
    for (unsigned i = 0; i < 2; i++) {
        world_await_connect(&world);
        world_refuse(&world);
    }
    accept_as(1);
    open_answered(world_expect(&world, PROTO_SESSION_OPEN));
    char relay = world.address[1];
    world_cut(&world);
    world_await_connect(&world);
    assert_int_equal(world.address[1], relay);
}

static void a_close_finds_the_session_of_a_lost_pair(void **state)
{
    (void)state;
    (void)send_pair(9);
    lsc_core_close(world.core, world.now, false, &other_done, world_done);
    world_cut(&world);
    accept_as(9);
    open_answered(world_expect(&world, PROTO_SESSION_OPEN));
    (void)world_expect(&world, PROTO_SESSION_CLOSE);
}

static void a_rejected_open_leaves_no_doubt_about_its_acquire(void **state)
{
    (void)state;
    world_reply_status(&world, send_pair(9), PROTO_STATUS_OVERLOADED, 0);
    world_cut(&world);
    world_pass(&world, 10000);
    assert_int_equal(done.result, LOCKSTEP_LIMIT);
}

static const struct world_request *lock_after_lost_pair(void)
{
    const struct world_request *lost = send_pair(9);
    world_cut(&world);
    accept_as(9);
    const struct world_request *open = world_expect(&world, PROTO_SESSION_OPEN);
    world_expect_none(&world);
    open_answered(open);
    const struct world_request *acquire = world_expect(&world, PROTO_LOCK_ACQUIRE);
    assert_int_equal(acquire->request.id, lost[1].request.id);
    assert_int_equal(acquire->request.session_id, 7);
    granted(acquire);
    (void)world_expect(&world, PROTO_LOCK_GET);
    return lost;
}

/* The release reports to `done`, the close to `other_done`. */
static const struct world_request *release_and_close(void)
{
    struct lsc_hold *hold = done.hold;
    done = (struct world_done){.world = &world};
    (void)lsc_release(world.core, world.now, hold, &done, world_done);
    lsc_core_await_release(world.core);
    lsc_core_close(world.core, world.now, false, &other_done, world_done);
    return world_expect(&world, PROTO_LOCK_RELEASE);
}

static void after_a_lost_pair_the_session_is_left_to_expire(void **state)
{
    (void)state;
    (void)lock_after_lost_pair();
    lsc_session_share(world.core); /* as `lockstep lock` does */
    world_reply_ok(&world, release_and_close(), world_cluster_ms(&world));
    world_expect_none(&world);
    assert_int_equal(other_done.count, 1);
    assert_int_equal(other_done.result, LOCKSTEP_OK);
}

static void after_a_lost_pair_the_next_session_has_another_secret(void **state)
{
    (void)state;
    const struct world_request *lost = lock_after_lost_pair();
    world_event(&world, &(struct proto_event){.kind = PROTO_EVENT_SESSION_ENDED, .session_id = 7});
    assert_memory_not_equal(lsc_session_secret(world.core), lost->request.secret, PROTO_SECRET_BYTES);
}

static void release_and_close_go_together_and_both_get_their_results(void **state)
{
    (void)state;
    lock_at(9);
    const struct world_request *release = release_and_close();
    const struct world_request *close = world_expect(&world, PROTO_SESSION_CLOSE);
    world_reply_status(&world, release, PROTO_STATUS_NOT_HELD, world_cluster_ms(&world));
    world_reply_ok(&world, close, world_cluster_ms(&world));
    assert_int_equal(done.result, LOCKSTEP_NOT_HELD);
    assert_int_equal(other_done.count, 1);
}

static void a_repeated_release_does_not_take_its_own_close_for_a_loss(void **state)
{
    (void)state;
    lock_at(9);
    (void)release_and_close();
    (void)world_expect(&world, PROTO_SESSION_CLOSE);
    world_cut(&world);
    accept_as(9);
    world_reply_status(&world, world_expect(&world, PROTO_LOCK_RELEASE), PROTO_STATUS_SESSION_EXPIRED, 0);
    assert_int_equal(done.result, LOCKSTEP_UNKNOWN);
    assert_int_equal(other_done.count, 1);
    assert_int_equal(other_done.result, LOCKSTEP_OK);
}

static void follower_answers_after(uint64_t ms)
{
    struct proto_lock_acquire body = world_acquire_body("k", 0);
    world.races = true;
    (void)lsc_acquire(world.core, world.now, &body, NULL, &done, world_done);
    world_pass(&world, ms);
    accept_as(1);
}

static void a_near_follower_has_no_rivals(void **state)
{
    (void)state;
    follower_answers_after(4);
    (void)world_expect(&world, PROTO_SESSION_OPEN);
    world_cut(&world);
    world_pass(&world, 1000);
    assert_int_equal(world.rivals_count, 0);
}

static void only_our_leader_wins_against_a_far_follower(void **state)
{
    (void)state;
    struct proto_hello_reply leader = hello_of(9);
    struct proto_hello_reply losers[] = {hello_of(2), leader, leader, leader};
    losers[1].cluster_id++;
    losers[2].formation_id++;
    losers[3].status = PROTO_STATUS_OVERLOADED;
    follower_answers_after(180);
    assert_int_equal(world.rivals_count, 2);
    assert_string_not_equal(world.rivals[0], world.address);
    assert_string_not_equal(world.rivals[1], world.address);
    for (size_t i = 0; i < sizeof losers / sizeof *losers; i++) {
        assert_false(world_accept_rival(&world, &losers[i]));
    }
    assert_false(lsc_core_rival_wins(world.core, world.now, world.rivals[0], "HTTP/1.1", 8));
    world_expect_none(&world);
    assert_true(world_accept_rival(&world, &leader));
    assert_int_equal(world_expect(&world, PROTO_SESSION_OPEN)->connection, 2);
    assert_int_equal(world_expect(&world, PROTO_LOCK_ACQUIRE)->request.session_id, 0);
    assert_false(world_accept_rival(&world, &leader));
}

static void a_far_follower_relays_if_the_leader_is_late(void **state)
{
    (void)state;
    struct proto_hello_reply leader = hello_of(9);
    follower_answers_after(180);
    world_pass(&world, 49);
    world_expect_none(&world);
    world_pass(&world, 1);
    assert_int_equal(world_expect(&world, PROTO_SESSION_OPEN)->connection, 1);
    assert_false(world_accept_rival(&world, &leader));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_near_follower_has_no_rivals),
        TEST(only_our_leader_wins_against_a_far_follower),
        TEST(a_far_follower_relays_if_the_leader_is_late),
        TEST(a_client_moves_only_to_the_leader_itself),
        TEST(a_move_waits_for_what_cannot_be_repeated),
        TEST(a_new_leader_at_an_unproven_address_is_reached_through_the_relay),
        TEST(a_lost_relay_is_tried_again_before_addresses_that_have_failed),
        TEST(a_close_finds_the_session_of_a_lost_pair),
        TEST(a_rejected_open_leaves_no_doubt_about_its_acquire),
        TEST(after_a_lost_pair_the_session_is_left_to_expire),
        TEST(after_a_lost_pair_the_next_session_has_another_secret),
        TEST(release_and_close_go_together_and_both_get_their_results),
        TEST(a_repeated_release_does_not_take_its_own_close_for_a_loss),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
