/* Many calls at once: what the core does for one must not grow with the number that wait. Counted, not timed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "client/c/core/client_internal.h"
#include "tests/unit/client/world_fixture.h"

enum { CALLS = 3000, LOOKS_PER_CALL_MAX = 10 };

/* The core asks this of each call of the session that it thinks of sending. */
static unsigned looks;

bool __real_lsc_call_is_behind(const struct lsc_call *call);
bool __wrap_lsc_call_is_behind(const struct lsc_call *call);

bool __wrap_lsc_call_is_behind(const struct lsc_call *call)
{
    looks++;
    return __real_lsc_call_is_behind(call);
}

static void a_call_costs_the_same_however_many_wait(void **state)
{
    (void)state;
    static struct world_done calls[CALLS];
    char key[16];
    looks = 0;
    for (unsigned i = 0; i < CALLS; i++) {
        (void)snprintf(key, sizeof(key), "k%u", i);
        struct proto_lock_acquire body = world_acquire_body(key, 0);
        calls[i] = (struct world_done){0};
        (void)lsc_acquire(world.core, world.now, &body, NULL, &calls[i], world_done);
    }
    unsigned begun = looks;
    for (unsigned i = 0; i < CALLS; i++) {
        world_reply_grant(&world, world_expect(&world, PROTO_LOCK_ACQUIRE), 100 + i, world_cluster_ms(&world),
                          world_cluster_ms(&world) + 3000);
        assert_int_equal(calls[i].result, LOCKSTEP_OK);
        assert_non_null(calls[i].hold);
    }
    print_message("%u looks at %u calls as they began, %u until they were answered\n", begun, CALLS, looks);
    assert_in_range(looks, CALLS, LOOKS_PER_CALL_MAX * CALLS);
}

static void calls_that_waited_go_out_in_the_order_in_which_they_began(void **state)
{
    (void)state;
    struct lsc_hold *hold = world_acquire(&world, "mine", 40, NULL);
    struct proto_lock_acquire body = world_acquire_body("another", 0);
    static struct world_done calls[4]; /* told when the core is freed */
    world_cut(&world);
    (void)lsc_set_value(world.core, world.now, hold, world_text("last words"), &calls[0], world_done);
    (void)lsc_acquire(world.core, world.now, &body, NULL, &calls[1], world_done);
    (void)lsc_release(world.core, world.now, hold, &calls[2], world_done);
    (void)lsc_acquire(world.core, world.now, &body, NULL, &calls[3], world_done);
    world_await_connect(&world);
    world_accept(&world, 1, 1, "n1:1");
    (void)world_expect(&world, PROTO_SESSION_OPEN); /* takes the session up there */
    (void)world_expect(&world, PROTO_LOCK_SET_VALUE);
    (void)world_expect(&world, PROTO_LOCK_ACQUIRE);
    (void)world_expect(&world, PROTO_LOCK_RELEASE);
    (void)world_expect(&world, PROTO_LOCK_ACQUIRE);
    world_expect_none(&world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_call_costs_the_same_however_many_wait, world_set_up_session, world_tear_down),
        cmocka_unit_test_setup_teardown(calls_that_waited_go_out_in_the_order_in_which_they_began,
                                        world_set_up_session, world_tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
