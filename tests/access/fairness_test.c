/* One identity floods the leader (scheduler.h). */
#include "tests/access/access_fixture.h"

enum { FLOOD = 900 };

static void flood(struct user *user, struct proto_request request)
{
    for (unsigned i = 0; i < FLOOD; i++) {
        (void)user_send(user, request);
    }
}

static unsigned count_replies(struct user *user, enum proto_status status)
{
    unsigned count = 0;
    for (struct proto_incoming incoming; harness_take(user->h, user->connection, &incoming);) {
        count += !incoming.is_event && incoming.reply.status == status;
    }
    return count;
}

static void round_trip(struct harness *h)
{
    harness_turn(h, 0);
    harness_commit(h);
    harness_prove(h, true);
    harness_turn(h, 0);
}

static void another_identity_does_not_wait_for_a_flood(void **state)
{
    struct user *admin = *state;
    struct user quiet = user_with_session(admin->h, "uri:quiet", "");
    struct user loud[8];
    EXPECT(&quiet, trying("busy"), OK);
    for (size_t i = 0; i < 8; i++) {
        loud[i] = user_with_session(admin->h, "uri:loud", "");
    }
    for (size_t i = 0; i < 8; i++) {
        flood(&loud[i], i % 2 == 0 ? trying("busy") : reading("busy"));
    }
    (void)user_send(&quiet, trying("a"));
    (void)user_send(&quiet, reading("a"));
    (void)user_send(&loud[6], renewing(0));
    round_trip(admin->h);
    assert_int_equal(count_replies(&quiet, PROTO_STATUS_OK), 2);
    assert_int_equal(count_replies(&loud[6], PROTO_STATUS_OK), 1);
    assert_int_equal(count_replies(&loud[0], PROTO_STATUS_HELD), SCHEDULER_WINDOW_SHARED);
    round_trip(admin->h); /* its own connections take turns, too */
    assert_int_equal(count_replies(&loud[7], PROTO_STATUS_OK), SCHEDULER_WINDOW_SHARED / 8);
    harness_disconnect(admin->h, loud[2].connection);
    EXPECT(&quiet, of_kind(PROTO_PING), OK);
    assert_int_equal(count_replies(&loud[4], PROTO_STATUS_HELD), FLOOD);
    assert_int_equal(harness_counts(admin->h).requests_in_flight, 0);
}

static void a_release_or_cancel_takes_along_what_it_must_follow(void **state)
{
    struct user *admin = *state;
    EXPECT(admin, opening(TTL_MS), OK);
    EXPECT(admin, trying("busy"), OK);
    struct user loud = user_with_session(admin->h, "uri:loud", "");
    EXPECT(&loud, trying("a"), OK);
    uint64_t token = loud.reply.body.grant.token;
    flood(&loud, trying("busy"));
    (void)user_send(&loud, (struct proto_request){.kind = PROTO_LOCK_SET_VALUE,
                                                  .body.lock_set_value = {proto_text("a"), token, proto_text("v")}});
    uint64_t wait = user_send(&loud, waiting("busy"));
    (void)user_send(&loud, releasing("a", token));
    (void)user_send(&loud, (struct proto_request){.kind = PROTO_LOCK_CANCEL, .body.lock_cancel = {wait}});
    round_trip(admin->h);
    assert_int_equal(count_replies(&loud, PROTO_STATUS_OK), 3);
    EXPECT(admin, reading("busy"), OK);
    assert_int_equal(admin->reply.body.lock.waiters_count, 0);
    EXPECT(admin, reading("a"), OK);
    assert_true(admin->reply.body.lock.has_value);
}

static void a_flood_leaves_room_and_hears_of_a_new_leader(void **state)
{
    struct user *admin = *state;
    admin->h->core->options.requests_max = 800;
    struct user quiet = user_with_session(admin->h, "uri:quiet", "");
    struct user loud = user_with_session(admin->h, "uri:loud", "");
    flood(&loud, trying("a"));
    assert_int_equal(count_replies(&loud, PROTO_STATUS_OVERLOADED), FLOOD - 400 - SCHEDULER_WINDOW_SHARED);
    (void)user_send(&quiet, trying("b"));
    harness_expect_nothing(admin->h, quiet.connection);
    harness_follow(admin->h, 2);
    harness_turn(admin->h, 0);
    assert_int_equal(count_replies(&loud, PROTO_STATUS_NOT_LEADER), 400 + SCHEDULER_WINDOW_SHARED);
}

static void a_client_that_does_not_read_does_not_block_its_identity(void **state)
{
    struct user *admin = *state;
    EXPECT(admin, reading("a"), OK);
    struct user deaf = user_connect(admin->h, "uri:web", "");
    struct user web = user_connect(admin->h, "uri:web", "");
    harness_connection(admin->h, deaf.connection)->slow = true;
    flood(&deaf, reading("a"));
    EXPECT(&web, reading("a"), OK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        ACCESS_TEST(another_identity_does_not_wait_for_a_flood),
        ACCESS_TEST(a_release_or_cancel_takes_along_what_it_must_follow),
        ACCESS_TEST(a_flood_leaves_room_and_hears_of_a_new_leader),
        ACCESS_TEST(a_client_that_does_not_read_does_not_block_its_identity),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
