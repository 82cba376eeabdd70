/* Belonging to one formation of the cluster. Formation 10 is that of the node that is met first. */
#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#include "tests/unit/client/world_fixture.h"

static struct proto_hello_reply hello_of(uint64_t formation_id)
{
    return (struct proto_hello_reply){
        .status = PROTO_STATUS_OK,
        .version = PROTO_VERSION_MAX,
        .cluster_id = 99,
        .node_id = 1,
        .leader_id = 1,
        .heartbeat_ms = 1000,
        .formation_id = formation_id,
    };
}

static void begin_acquire(struct world_done *result, uint64_t wait_ms)
{
    struct proto_lock_acquire body = world_acquire_body("k", wait_ms);
    *result = (struct world_done){.world = &world};
    (void)lsc_acquire(world.core, world.now, &body, NULL, result, world_done);
}

/* The node grants what the client has asked for last. */
static void grant(uint64_t token)
{
    uint64_t now_ms = world_cluster_ms(&world);
    world_reply_grant(&world, world_expect(&world, PROTO_LOCK_ACQUIRE), token, now_ms, now_ms + 3000);
}

static void open_session(void)
{
    uint64_t now_ms = world_cluster_ms(&world);
    world_reply_session(&world, world_expect(&world, PROTO_SESSION_OPEN), 7, now_ms, now_ms + 3000);
}

/* A new client asks for a lock, and the node lists these members. */
static void meet(const char *const *members, unsigned members_count)
{
    struct proto_hello_reply hello = hello_of(10);
    for (unsigned i = 0; i < members_count; i++) {
        hello.members[i] = world_text(members[i]);
    }
    hello.members_count = members_count;
    begin_acquire(&done, 0);
    world_await_connect(&world);
    world_accept_hello(&world, &hello);
}

/* It lists nobody, so the two other endpoints are greeted. */
static void meet_alone(void)
{
    meet(NULL, 0);
    assert_int_equal(world.greetings_count, 2);
}

static void say(unsigned greeting, uint64_t formation_id, uint64_t replaced_id)
{
    const struct world_greeting *to = &world.greetings[greeting];
    lsc_core_greeted(world.core, world.now,
                     &(struct lsc_greeting){to->address, to->round, formation_id, replaced_id, 0});
}

static void endpoints_that_are_members_are_not_greeted(void **state)
{
    static const char *const members[] = {"n3:3", "n1:1", "n2:2"};
    (void)state;
    meet(members, 3);
    open_session();
    grant(50);
    assert_int_equal(done.result, LOCKSTEP_OK);
    assert_int_equal(done.count, 1);
    assert_int_equal(world.greetings_count, 0);
}

/* Three members under other names than the client's. */
static void other_names_of_members_cost_a_greeting_and_no_lock(void **state)
{
    static const char *const members[] = {"10.0.0.1:1", "10.0.0.2:1", "10.0.0.3:1"};
    (void)state;
    meet(members, 3);
    assert_int_equal(world.greetings_count, 2);
    for (unsigned i = 0; i < 2; i++) {
        assert_string_not_equal(world.greetings[i].address, world.address);
        say(i, 10, 0);
    }
    open_session();
    grant(50);
    assert_int_equal(done.count, 1);
    assert_int_equal(done.result, LOCKSTEP_OK);
    begin_acquire(&other_done, 0); /* the next one asks nobody */
    grant(51);
    assert_int_equal(other_done.result, LOCKSTEP_OK);
    assert_int_equal(world.greetings_count, 2);
}

static void a_lock_waits_for_the_other_endpoints(void **state)
{
    (void)state;
    meet_alone();
    open_session();
    grant(50);
    say(0, 10, 0);
    assert_int_equal(done.count, 0);
    say(1, 0, 0); /* it is down, or new: that is no conflict */
    assert_int_equal(done.count, 1);
    assert_int_equal(done.result, LOCKSTEP_OK);
    assert_true(lsc_hold_is_held(world.core, world.now, done.hold));
}

static void silent_endpoints_delay_a_lock_by_a_tenth_of_a_second(void **state)
{
    (void)state;
    meet_alone();
    open_session();
    world_pass(&world, 200); /* the cluster takes its time */
    grant(50);
    uint64_t granted_ms = world.now.ms;
    world_pass(&world, 500);
    assert_int_equal(done.count, 1);
    assert_int_equal(done.result, LOCKSTEP_OK);
    assert_int_equal(done.at.ms, granted_ms + 100);
}

/* The lock is given back, and the next acquire asks again: somebody may have corrected the nodes by then. */
static void another_formation_gives_no_lock(void **state)
{
    (void)state;
    meet_alone();
    open_session();
    grant(50);
    say(0, 20, 0);
    assert_int_equal(done.count, 1);
    assert_int_equal(done.result, LOCKSTEP_WRONG_CLUSTER);
    assert_non_null(strstr(done.detail, world.greetings[0].address));
    assert_non_null(strstr(done.detail, "formation 20"));
    const struct world_request *release = world_expect(&world, PROTO_LOCK_RELEASE);
    assert_int_equal(release->request.body.lock_release.token, 50);
    world_reply_ok(&world, release, world_cluster_ms(&world));
    say(1, 10, 0); /* too late to mean anything */

    begin_acquire(&other_done, 0);
    assert_int_equal(world.greetings_count, 4);
    grant(51);
    assert_int_equal(other_done.count, 0);
    say(2, 10, 0);
    say(3, 10, 0);
    assert_int_equal(other_done.result, LOCKSTEP_OK);
}

static void another_formation_ends_a_wait(void **state)
{
    (void)state;
    meet_alone();
    open_session();
    begin_acquire(&other_done, 60000);
    const struct world_request *first = world_expect(&world, PROTO_LOCK_ACQUIRE);
    const struct world_request *second = world_expect(&world, PROTO_LOCK_ACQUIRE);
    say(1, 20, 0);
    assert_int_equal(done.result, LOCKSTEP_WRONG_CLUSTER);
    assert_int_equal(other_done.result, LOCKSTEP_WRONG_CLUSTER);
    assert_int_equal(world_expect(&world, PROTO_LOCK_CANCEL)->request.body.lock_cancel.target_id,
                     first->request.id);
    assert_int_equal(world_expect(&world, PROTO_LOCK_CANCEL)->request.body.lock_cancel.target_id,
                     second->request.id);
}

/* The first lock was given after a tenth of a second; a later one is not. */
static void a_late_answer_counts_for_the_next_lock(void **state)
{
    (void)state;
    meet_alone();
    open_session();
    grant(50);
    world_pass(&world, 100);
    assert_int_equal(done.result, LOCKSTEP_OK);
    say(0, 20, 0);
    assert_true(lsc_hold_is_held(world.core, world.now, done.hold));
    begin_acquire(&other_done, 0);
    assert_int_equal(world.greetings_count, 4);
    say(2, 20, 0);
    assert_int_equal(other_done.result, LOCKSTEP_WRONG_CLUSTER);
}

/* The node greeted the client before its cluster was formed, and then granted the lock. */
static void a_node_that_has_not_named_its_formation_is_asked_first(void **state)
{
    (void)state;
    struct proto_hello_reply hello = hello_of(0);
    begin_acquire(&done, 0);
    world_await_connect(&world);
    world_accept_hello(&world, &hello);
    open_session();
    grant(50);
    assert_int_equal(world.greetings_count, 1);
    assert_string_equal(world.greetings[0].address, world.address);
    say(0, 10, 0);
    assert_int_equal(world.greetings_count, 3);
    assert_int_equal(done.count, 0);
    say(1, 20, 0);
    assert_int_equal(done.result, LOCKSTEP_WRONG_CLUSTER);
}

static void a_cluster_without_a_formation_gives_locks(void **state)
{
    (void)state;
    struct proto_hello_reply hello = hello_of(0);
    begin_acquire(&done, 0);
    world_await_connect(&world);
    world_accept_hello(&world, &hello);
    open_session();
    grant(50);
    say(0, 0, 0);
    assert_int_equal(done.result, LOCKSTEP_OK);
    assert_int_equal(done.count, 1);
    begin_acquire(&other_done, 0);
    grant(51);
    assert_int_equal(other_done.count, 1);
    assert_int_equal(world.greetings_count, 1);
}

static void a_lock_that_is_held_back_can_be_cancelled(void **state)
{
    (void)state;
    struct proto_lock_acquire body = world_acquire_body("k", 0);
    meet_alone();
    open_session();
    grant(49);
    struct lsc_call *call = lsc_acquire(world.core, world.now, &body, NULL, &other_done, world_done);
    grant(50);
    assert_int_equal(other_done.count, 0);
    lsc_acquire_cancel(world.core, world.now, call);
    assert_int_equal(other_done.result, LOCKSTEP_CANCELLED);
    assert_int_equal(done.count, 0);
    assert_int_equal(world_expect(&world, PROTO_LOCK_RELEASE)->request.body.lock_release.token, 50);
}

/* client_core K4: its caller has it before he hears that it is lost. */
static void a_lock_that_is_lost_is_not_held_back(void **state)
{
    (void)state;
    meet_alone();
    open_session();
    grant(50);
    assert_int_equal(world.losses_count, 0);
    struct proto_event event = {.kind = PROTO_EVENT_GRANT_LOST,
                                .session_id = 7,
                                .token = 50,
                                .key = world_text("k"),
                                .reason = PROTO_END_FORCED};
    world_event(&world, &event);
    assert_int_equal(done.count, 1);
    assert_int_equal(world.losses_count, 1);
    assert_false(lsc_hold_is_held(world.core, world.now, done.hold));
}

static void a_client_that_ends_gets_no_lock(void **state)
{
    (void)state;
    meet_alone();
    open_session();
    grant(50);
    lsc_core_close(world.core, world.now, true, &other_done, world_done);
    assert_int_equal(done.result, LOCKSTEP_CLOSED);
    const struct world_request *release = world_expect(&world, PROTO_LOCK_RELEASE);
    assert_int_equal(other_done.count, 0);
    world_reply_ok(&world, release, world_cluster_ms(&world));
    assert_int_equal(other_done.result, LOCKSTEP_OK);
}

/* Every node says that the client asks for another formation: the cluster was deleted and set up anew. */
static void a_client_stays_with_its_formation(void **state)
{
    (void)state;
    struct proto_hello_reply hello = hello_of(20);
    meet_alone();
    open_session();
    grant(50);
    say(0, 10, 0);
    say(1, 10, 0);
    world_cut(&world);
    begin_acquire(&other_done, 0);
    for (unsigned i = 0; i < 3; i++) {
        world_await_connect(&world);
        hello.status =
            i == 1 ? PROTO_STATUS_OK : PROTO_STATUS_WRONG_CLUSTER; /* even if the node did not compare */
        world_accept_hello(&world, &hello);
        assert_int_equal(world.hello.formation_id, 10);
        assert_false(world.connected);
    }
    assert_int_equal(other_done.result, LOCKSTEP_WRONG_CLUSTER);
    world_expect_none(&world);
}

static void a_node_that_does_not_know_its_formation_is_welcome(void **state)
{
    (void)state;
    struct proto_hello_reply hello = hello_of(0);
    meet_alone();
    open_session();
    (void)world_expect(&world, PROTO_LOCK_ACQUIRE);
    world_cut(&world);
    world_await_connect(&world);
    world_accept_hello(&world, &hello);
    assert_true(world.connected);
    (void)world_expect(&world, PROTO_SESSION_OPEN);
}

/* The session is lost, and no program has to be started again. */
static void a_restored_cluster_is_followed(void **state)
{
    (void)state;
    struct proto_hello_reply hello = hello_of(20);
    hello.replaced_formation_id = 10;
    hello.status = PROTO_STATUS_WRONG_CLUSTER;
    meet_alone();
    open_session();
    grant(50);
    say(0, 10, 0);
    say(1, 10, 0);
    world_cut(&world);
    world_await_connect(&world);
    world_accept_hello(&world, &hello);
    assert_int_equal(world.losses_count, 1);
    assert_int_equal(world.session_losses, 1);
    assert_int_equal(world.session_loss_reason, LOCKSTEP_LOST_ENDED);

    begin_acquire(&other_done, 0);
    world_await_connect(&world);
    hello.status = PROTO_STATUS_OK;
    world_accept_hello(&world, &hello);
    assert_int_equal(world.hello.formation_id, 20);
    assert_int_equal(world_expect(&world, PROTO_SESSION_OPEN)->request.body.session_open.resume_id, 0);
}

/* A new client has met a node that missed the restore. It leaves that node for the restored cluster. */
static void a_node_of_the_time_before_a_restore_is_left(void **state)
{
    (void)state;
    meet_alone();
    open_session();
    grant(50);
    say(0, 20, 10);
    assert_int_equal(done.result, LOCKSTEP_SESSION_LOST);
    assert_false(world.connected);
    begin_acquire(&other_done, 0);
    world_await_connect(&world);
    struct proto_hello_reply hello = hello_of(20);
    hello.replaced_formation_id = 10;
    world_accept_hello(&world, &hello);
    open_session();
    grant(60);
    say(world.greetings_count - 2, 10, 0); /* the old node again: it is no conflict */
    say(world.greetings_count - 1, 20, 10);
    assert_int_equal(other_done.result, LOCKSTEP_OK);
}

int main(void)
{
#define TEST(function) cmocka_unit_test_setup_teardown(function, world_set_up, world_tear_down)
    const struct CMUnitTest tests[] = {
        TEST(endpoints_that_are_members_are_not_greeted),
        TEST(other_names_of_members_cost_a_greeting_and_no_lock),
        TEST(a_lock_waits_for_the_other_endpoints),
        TEST(silent_endpoints_delay_a_lock_by_a_tenth_of_a_second),
        TEST(another_formation_gives_no_lock),
        TEST(another_formation_ends_a_wait),
        TEST(a_late_answer_counts_for_the_next_lock),
        TEST(a_node_that_has_not_named_its_formation_is_asked_first),
        TEST(a_cluster_without_a_formation_gives_locks),
        TEST(a_lock_that_is_held_back_can_be_cancelled),
        TEST(a_lock_that_is_lost_is_not_held_back),
        TEST(a_client_that_ends_gets_no_lock),
        TEST(a_client_stays_with_its_formation),
        TEST(a_node_that_does_not_know_its_formation_is_welcome),
        TEST(a_restored_cluster_is_followed),
        TEST(a_node_of_the_time_before_a_restore_is_left),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
