/* Requests that need version 3 of the protocol, at a node that offers version 2 (call_version.c). */
#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#include "tests/unit/client/world_fixture.h"

static void greet(uint64_t version)
{
    world_await_connect(&world);
    world_accept_hello(&world, &(struct proto_hello_reply){
                                   .version = version,
                                   .cluster_id = 99,
                                   .node_id = 1,
                                   .leader_id = 1,
                                   .heartbeat_ms = 1000,
                                   .formation_id = 10,
                                   .members = {world_text("n1:1"), world_text("n2:2"), world_text("n3:3")},
                                   .members_count = 3,
                               });
}

static void resume(uint64_t version)
{
    greet(version);
    uint64_t now_ms = world_cluster_ms(&world);
    world_reply_session(&world, world_expect(&world, PROTO_SESSION_OPEN), 7, now_ms, now_ms + 60000);
}

static void move_to(uint64_t version)
{
    world_cut(&world);
    resume(version);
}

static void acquire_with_min_hold(void)
{
    struct proto_lock_acquire body = world_acquire_body("k", PROTO_WAIT_FOREVER);
    body.min_hold_ms = 500;
    (void)lsc_acquire(world.core, world.now, &body, NULL, &done, world_done);
}

static void an_old_connection_is_replaced_once(void **state)
{
    (void)state;
    move_to(2);
    unsigned connection = world.connection;
    acquire_with_min_hold();
    assert_int_equal(done.count, 0);
    resume(2);
    assert_int_equal(done.result, LOCKSTEP_UNSUPPORTED);
    assert_non_null(strstr(done.detail, "min_hold needs feature level 3"));
    assert_non_null(strstr(done.detail, "lockstep cluster upgrade"));
    world_expect_none(&world);
    assert_true(world.connected);
    assert_int_equal(world.connection, connection + 1);
}

static void the_new_connection_may_have_version_3(void **state)
{
    (void)state;
    move_to(2);
    acquire_with_min_hold();
    resume(3);
    assert_int_equal(world_expect(&world, PROTO_LOCK_ACQUIRE)->request.body.lock_acquire.min_hold_ms, 500);
}

static void what_may_have_been_granted_is_unknown_and_is_released(void **state)
{
    (void)state;
    acquire_with_min_hold();
    uint64_t id = world_expect(&world, PROTO_LOCK_ACQUIRE)->request.id;
    move_to(2);
    assert_int_equal(done.result, LOCKSTEP_UNKNOWN);
    uint64_t now_ms = world_cluster_ms(&world);
    world_reply_status(&world, world_expect(&world, PROTO_LOCK_CANCEL), PROTO_STATUS_NOT_FOUND, now_ms);
    world_expect_none(&world);
    move_to(3);
    const struct world_request *again = world_expect(&world, PROTO_LOCK_ACQUIRE);
    assert_int_equal(again->request.id, id);
    world_reply_grant(&world, again, 40, now_ms, now_ms + 3000);
    (void)world_expect(&world, PROTO_LOCK_RELEASE);
}

static void a_release_waits_for_a_later_connection(void **state)
{
    (void)state;
    struct lsc_hold *hold = world_acquire(&world, "a b", 40, NULL);
    world_cut(&world);
    (void)lsc_release(world.core, world.now, hold, &done, world_done);
    resume(2);
    unsigned closes = world.closes;
    for (unsigned step = 0; step < 300 && world.closes == closes; step++) {
        for (const struct world_request *sent; (sent = world_next(&world)) != NULL;) {
            uint64_t now_ms = world_cluster_ms(&world);
            assert_int_equal(sent->request.kind, PROTO_SESSION_RENEW);
            world_reply_session(&world, sent, 7, now_ms, now_ms + 60000);
        }
        world_pass(&world, 10);
    }
    assert_int_equal(done.count, 0);
    assert_int_equal(world.closes, closes + 1);
    greet(3);
    const struct world_request *sent = world_next(&world);
    while (sent != NULL && sent->request.kind != PROTO_LOCK_RELEASE) {
        sent = world_next(&world);
    }
    assert_non_null(sent);
}

#define RULE(name) cmocka_unit_test_setup_teardown(name, world_set_up_session, world_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        RULE(an_old_connection_is_replaced_once),
        RULE(the_new_connection_may_have_version_3),
        RULE(what_may_have_been_granted_is_unknown_and_is_released),
        RULE(a_release_waits_for_a_later_connection),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
