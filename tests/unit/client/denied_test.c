/* What the library does when rules or quotas reject it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "tests/unit/client/world_fixture.h"

static void answer_renewal(enum proto_kind kind)
{
    world_reply_session(&world, world_expect(&world, kind), 7, world_cluster_ms(&world),
                        world_cluster_ms(&world) + 3000);
}

static void resume(void)
{
    world_await_connect(&world);
    world_accept(&world, 1, 1, "n1:1");
    answer_renewal(PROTO_SESSION_OPEN);
}

static void a_new_password_is_tried_before_the_caller_is_denied(void **state)
{
    (void)state;
    struct proto_lock_acquire body = world_acquire_body("k", 0);
    (void)lsc_acquire(world.core, world.now, &body, NULL, &done, world_done);
    world.has_new_password = true;
    world_reply_status(&world, world_expect(&world, PROTO_LOCK_ACQUIRE), PROTO_STATUS_DENIED, 0);
    assert_int_equal(done.count, 0);
    world.has_new_password = false;
    resume();
    world_reply_status(&world, world_expect(&world, PROTO_LOCK_ACQUIRE), PROTO_STATUS_DENIED, 0);
    assert_int_equal(done.result, LOCKSTEP_DENIED);
}

static void a_verification_follows_the_secret_and_its_denial_is_a_loss(void **state)
{
    (void)state;
    (void)world_acquire(&world, "k", 40, NULL);
    world_cut(&world);
    resume();
    world_reply_moved(&world, world_expect(&world, PROTO_LOCK_GET), PROTO_STATUS_NOT_LEADER, 2, "n2:2");
    world_await_connect(&world);
    world_accept(&world, 2, 2, "n2:2");
    const struct world_request *open = world_expect(&world, PROTO_SESSION_OPEN);
    world_expect_none(&world);
    world_reply_session(&world, open, 7, world_cluster_ms(&world), world_cluster_ms(&world) + 3000);
    world_reply_status(&world, world_expect(&world, PROTO_LOCK_GET), PROTO_STATUS_DENIED, 0);
    assert_int_equal(world.losses_count, 1);
}

static void verifications_do_not_pile_up(void **state)
{
    (void)state;
    (void)world_acquire(&world, "k", 40, NULL);
    lsc_session_share(world.core);
    (void)lsc_session_renew(world.core, world.now, 3000, &done, world_done);
    answer_renewal(PROTO_SESSION_RENEW);
    (void)world_expect(&world, PROTO_LOCK_GET);
    (void)lsc_session_renew(world.core, world.now, 3000, &other_done, world_done);
    answer_renewal(PROTO_SESSION_RENEW);
    world_expect_none(&world);
}

static void a_shortened_renewal_is_denied(void **state)
{
    (void)state;
    (void)lsc_session_renew(world.core, world.now, 60000, &done, world_done);
    answer_renewal(PROTO_SESSION_RENEW);
    assert_int_equal(done.result, LOCKSTEP_DENIED);
    world_pass(&world, 1000);
    assert_int_equal(world_expect(&world, PROTO_SESSION_RENEW)->request.body.session_renew.ttl_ms, 3000);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, world_set_up_session, world_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_new_password_is_tried_before_the_caller_is_denied),
        TEST(a_verification_follows_the_secret_and_its_denial_is_a_loss),
        TEST(verifications_do_not_pile_up),
        TEST(a_shortened_renewal_is_denied),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
