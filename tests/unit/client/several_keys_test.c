/* A lock of several keys: one hold for its user, one grant for each key (holds G5, G6). */
#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#include "tests/unit/client/world_fixture.h"

enum { KEYS = 3, TOKEN = 40 };
static const char *const keys[KEYS] = {"a", "b", "c d"};
static int user;

static struct lsc_call *ask(void)
{
    struct proto_lock_acquire body = world_acquire_body(keys[0], 5000);
    body.also = world_text("\241b\243c d"); /* two strings of msgpack */
    return lsc_acquire(world.core, world.now, &body, &user, &done, world_done);
}

static void grant(const struct world_request *request, uint64_t token, uint64_t ttl_ms)
{
    uint64_t now_ms = world_cluster_ms(&world);
    world_reply_grant(&world, request, token, now_ms, now_ms + ttl_ms);
}

static struct lsc_hold *take(void)
{
    (void)ask();
    grant(world_expect(&world, PROTO_LOCK_ACQUIRE), TOKEN, 3000);
    assert_int_equal(done.result, LOCKSTEP_OK);
    return done.hold;
}

static const struct world_request *expect(enum proto_kind kind, unsigned index)
{
    const struct world_request *sent = world_expect(&world, kind);
    const union proto_request_body *body = &sent->request.body;
    struct proto_bytes key = proto_request_key(&sent->request);
    assert_int_equal(key.size, strlen(keys[index]));
    assert_memory_equal(key.data, keys[index], key.size);
    if (kind != PROTO_LOCK_GET) {
        bool extends = kind == PROTO_LOCK_EXTEND;
        assert_int_equal(extends ? body->lock_extend.token : body->lock_release.token, TOKEN + index);
    }
    return sent;
}

static void force(unsigned index)
{
    world_event(&world, &(struct proto_event){.kind = PROTO_EVENT_GRANT_LOST,
                                              .session_id = 7,
                                              .token = TOKEN + index,
                                              .key = world_text(keys[index]),
                                              .reason = PROTO_END_FORCED});
}

static void each_key_has_its_token_and_is_released(void **state)
{
    (void)state;
    struct lsc_hold *hold = take();
    assert_int_equal(lsc_hold_keys_count(hold), KEYS);
    assert_null(lsc_hold_part(hold, KEYS));
    assert_non_null(lsc_release(world.core, world.now, hold, &other_done, world_done));
    for (unsigned i = 0; i < KEYS; i++) {
        assert_string_equal(lsc_hold_key(lsc_hold_part(hold, i)), keys[i]);
        assert_int_equal(lsc_hold_fence(lsc_hold_part(hold, i)), TOKEN + i);
        assert_int_equal(other_done.count, 0);
        world_reply_ok(&world, expect(PROTO_LOCK_RELEASE, i), world_cluster_ms(&world));
    }
    assert_int_equal(other_done.count, 1);
    assert_int_equal(other_done.result, LOCKSTEP_OK);
    assert_int_equal(world.losses_count, 0);
}

static void the_loss_of_one_key_is_the_loss_of_the_lock(void **state)
{
    (void)state;
    struct lsc_hold *hold = take();
    force(1);
    assert_int_equal(world.losses_count, 1);
    assert_ptr_equal(world.losses[0].user, &user);
    assert_int_equal(world.losses[0].reason, LOCKSTEP_LOST_FORCED);
    assert_false(lsc_hold_is_live(world.core, hold));
    assert_int_equal(lsc_hold_remaining_ms(world.core, world.now, hold), 0);
    force(2);
    assert_int_equal(world.losses_count, 1);
    world_expect_none(&world); /* its user may still be at work */
    lsc_hold_free(world.core, world.now, hold);
    (void)expect(PROTO_LOCK_RELEASE, 0);
    world_expect_none(&world);
}

static void the_other_keys_are_released_when_their_time_is_over(void **state)
{
    (void)state;
    struct lsc_hold *hold = take();
    struct boot_time end = boot_after(world.now, lsc_hold_remaining_ms(world.core, world.now, hold));
    force(0);
    unsigned releases = 0;
    for (unsigned step = 0; step < 40; step++) {
        world_pass(&world, 100);
        for (const struct world_request *sent; (sent = world_next(&world)) != NULL;) {
            uint64_t now_ms = world_cluster_ms(&world);
            if (sent->request.kind == PROTO_LOCK_RELEASE) {
                assert_true(boot_reached(sent->at, end));
                releases++;
                world_reply_ok(&world, sent, now_ms);
            } else {
                world_reply_session(&world, sent, 7, now_ms, now_ms + 3000);
            }
        }
    }
    assert_int_equal(releases, KEYS - 1);
    assert_int_equal(world.losses_count, 1);
}

static void a_grant_after_a_cancel_is_released_whole(void **state)
{
    (void)state;
    lsc_acquire_cancel(world.core, world.now, ask());
    const struct world_request *acquire = world_expect(&world, PROTO_LOCK_ACQUIRE);
    (void)world_expect(&world, PROTO_LOCK_CANCEL);
    grant(acquire, TOKEN, 3000);
    for (unsigned i = 0; i < KEYS; i++) {
        (void)expect(PROTO_LOCK_RELEASE, i);
    }
    assert_int_equal(done.result, LOCKSTEP_CANCELLED);
}

static void each_key_of_a_remembered_grant_is_verified(void **state)
{
    (void)state;
    (void)ask();
    (void)world_expect(&world, PROTO_LOCK_ACQUIRE);
    world_cut(&world);
    world_await_connect(&world);
    world_accept(&world, 1, 1, "n1:1");
    uint64_t now_ms = world_cluster_ms(&world);
    world_reply_session(&world, world_expect(&world, PROTO_SESSION_OPEN), 7, now_ms, now_ms + 3000);
    grant(world_expect(&world, PROTO_LOCK_ACQUIRE), TOKEN, 3000);
    (void)expect(PROTO_LOCK_GET, 0);
    (void)expect(PROTO_LOCK_GET, 1);
    world_reply_ok(&world, expect(PROTO_LOCK_GET, 2), now_ms); /* it has no holder */
    assert_int_equal(world.losses_count, 1);
    assert_false(lsc_hold_is_held(world.core, world.now, done.hold));
}

/* The first key gets its new lease, the second this answer, the third its new lease. */
static int extend_with(struct lsc_hold *hold, enum proto_status second)
{
    other_done = (struct world_done){.world = &world};
    (void)lsc_extend(world.core, world.now, hold, 2000, &other_done, world_done);
    for (unsigned i = 0; i < KEYS; i++) {
        const struct world_request *extend = expect(PROTO_LOCK_EXTEND, i);
        if (i == 1 && second != PROTO_STATUS_OK) {
            world_reply_status(&world, extend, second, world_cluster_ms(&world));
        } else {
            grant(extend, TOKEN + i, 2000);
        }
    }
    assert_int_equal(other_done.count, 1);
    return other_done.result;
}

static void an_extend_is_done_only_if_it_is_for_each_key(void **state)
{
    (void)state;
    struct lsc_hold *hold = take();
    assert_int_equal(extend_with(hold, PROTO_STATUS_OK), LOCKSTEP_OK);
    world_pass(&world, 500);
    assert_int_equal(extend_with(hold, PROTO_STATUS_DENIED), LOCKSTEP_UNKNOWN);
    assert_in_range(lsc_hold_remaining_ms(world.core, world.now, hold), 1, 1500);
    assert_int_equal(extend_with(hold, PROTO_STATUS_NOT_HELD), LOCKSTEP_NOT_HELD);
    assert_int_equal(world.losses_count, 1);
}

static void a_close_awaits_the_release_of_each_key(void **state)
{
    (void)state;
    static struct world_done closed;
    (void)lsc_release(world.core, world.now, take(), &other_done, world_done);
    lsc_core_await_release(world.core);
    lsc_core_close(world.core, world.now, false, &closed, world_done);
    for (unsigned i = 0; i < KEYS; i++) {
        world_reply_ok(&world, expect(PROTO_LOCK_RELEASE, i), world_cluster_ms(&world));
    }
    assert_int_equal(other_done.count, 1);
    assert_int_equal(other_done.result, LOCKSTEP_OK);
}

static void releases_that_a_limit_keeps_back_end_with_the_session(void **state)
{
    (void)state;
    static struct world_done closed;
    (void)lsc_release(world.core, world.now, take(), &other_done, world_done);
    lsc_core_await_release(world.core);
    lsc_core_close(world.core, world.now, false, &closed, world_done);
    for (unsigned i = 0; i + 1 < KEYS; i++) {
        world_reply_status(&world, expect(PROTO_LOCK_RELEASE, i), PROTO_STATUS_OVERLOADED, 0);
    }
    world_reply_ok(&world, expect(PROTO_LOCK_RELEASE, KEYS - 1), world_cluster_ms(&world));
    world_reply_ok(&world, world_expect(&world, PROTO_SESSION_CLOSE), world_cluster_ms(&world));
    assert_int_equal(other_done.count, 1);
    assert_int_equal(other_done.result, LOCKSTEP_UNKNOWN);
    assert_int_equal(closed.count, 1);
    assert_int_equal(closed.result, LOCKSTEP_OK);
}

static void it_has_no_value(void **state)
{
    (void)state;
    assert_null(lsc_set_value(world.core, world.now, take(), world_text("v"), &other_done, world_done));
    assert_int_equal(other_done.result, LOCKSTEP_INVALID);
}

#define RULE(name) cmocka_unit_test_setup_teardown(name, world_set_up_session, world_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        RULE(each_key_has_its_token_and_is_released),
        RULE(the_loss_of_one_key_is_the_loss_of_the_lock),
        RULE(the_other_keys_are_released_when_their_time_is_over),
        RULE(a_grant_after_a_cancel_is_released_whole),
        RULE(each_key_of_a_remembered_grant_is_verified),
        RULE(an_extend_is_done_only_if_it_is_for_each_key),
        RULE(a_close_awaits_the_release_of_each_key),
        RULE(releases_that_a_limit_keeps_back_end_with_the_session),
        RULE(it_has_no_value),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
