/* One identity floods the leader (scheduler.h). */
#include "tests/features/access/access_fixture.h"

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

/* ---- scheduler S5 ---- */

enum { RATE = 5000, STEP_MS = 2, STEPS = 100, SLOWED = RATE * STEP_MS * STEPS / 1000 };

/* Each user sends a read for each reply, for STEPS steps. @return the replies of `loud`. */
static unsigned keep_reading(struct user *loud, struct user *other)
{
    unsigned total = 0;
    struct user *users[] = {loud, other};
    for (unsigned step = 0; step < STEPS; step++) {
        harness_turn(loud->h, STEP_MS);
        round_trip(loud->h);
        for (unsigned i = 0; i < 2 && users[i] != NULL; i++) {
            unsigned count = count_replies(users[i], PROTO_STATUS_OK);
            total += i == 0 ? count : 0;
            while (count-- > 0) {
                (void)user_send(users[i], reading("a"));
            }
        }
    }
    return total;
}

static struct user slowed_flood(struct user *quiet)
{
    quiet->h->core->options.flood_rate_max = RATE;
    struct user loud = user_with_session(quiet->h, "uri:loud", "");
    (void)user_send(quiet, reading("a"));
    flood(&loud, reading("a"));
    assert_in_range(keep_reading(&loud, quiet), FLOOD_COST_MIN, FLOOD_COST_MIN + SLOWED);
    assert_in_range(keep_reading(&loud, quiet), SLOWED - 20, SLOWED + 20);
    return loud;
}

static void expect_full_speed_after_a_second(struct user *loud, struct user *other)
{
    for (unsigned ms = 0; ms < SCHEDULER_ACTIVE_MS; ms += STEPS * STEP_MS) {
        (void)keep_reading(loud, other);
    }
    assert_true(keep_reading(loud, other) > 10 * SLOWED);
}

static void a_flood_is_slow_only_while_another_identity_is_active(void **state)
{
    struct user loud = slowed_flood(*state);
    round_trip(loud.h);
    assert_int_equal(core_deadline(loud.h->core).ms, loud.h->now.ms + FLOOD_REST_MS);
    expect_full_speed_after_a_second(&loud, NULL);
}

static void two_floods_share_all_there_is(void **state)
{
    struct user loud = slowed_flood(*state);
    flood(*state, reading("a"));
    (void)keep_reading(&loud, *state);
    expect_full_speed_after_a_second(&loud, *state);
}

static void a_flood_rate_of_zero_sets_no_limit(void **state)
{
    struct user loud = slowed_flood(*state);
    loud.h->core->options.flood_rate_max = 0;
    assert_true(keep_reading(&loud, *state) > 10 * SLOWED);
}

static void a_flood_ends_when_its_backlog_is_empty(void **state)
{
    struct user loud = slowed_flood(*state);
    for (unsigned step = 0; step < STEPS; step++) {
        harness_turn(loud.h, STEP_MS);
        round_trip(loud.h);
    }
    harness_turn(loud.h, FLOOD_END_MS);
    assert_true(keep_reading(&loud, *state) >= FLOOD_COST_MIN);
}

static void a_flood_ends_when_only_a_few_workers_go_on(void **state)
{
    enum { WORKERS = 32 };
    struct user loud = slowed_flood(*state);
    struct user calm = user_again(&loud, "uri:loud", "");
    for (unsigned i = 0; i < WORKERS; i++) {
        (void)user_send(&calm, reading("a"));
    }
    harness_disconnect(loud.h, loud.connection);
    (void)keep_reading(&calm, *state);
    assert_int_equal(keep_reading(&calm, *state), WORKERS * STEPS);
}

static void a_slow_flood_hears_of_a_new_leader_at_once(void **state)
{
    struct user loud = slowed_flood(*state);
    harness_follow(loud.h, 2);
    harness_turn(loud.h, FLOOD_REST_MS);
    assert_int_equal(count_replies(&loud, PROTO_STATUS_NOT_LEADER), FLOOD);
}

static void the_releases_of_a_flood_pass_its_backlog_and_wait_for_company(void **state)
{
    struct user loud = slowed_flood(*state);
    uint64_t before = harness_counts(loud.h).commands_proposed;
    (void)user_send(&loud, releasing("a", 1));
    harness_turn(loud.h, 0);
    assert_int_equal(harness_counts(loud.h).commands_proposed, before);
    harness_turn(loud.h, PROPOSER_QUEUE_PATIENCE_MS);
    assert_int_equal(harness_counts(loud.h).commands_proposed, before + 1);
    loud.h->core->options.requests_per_connection_max = 100; /* a full connection does not wait */
    (void)user_send(&loud, releasing("a", 1));
    harness_turn(loud.h, 0);
    assert_int_equal(harness_counts(loud.h).commands_proposed, before + 2);
}

/* Of each burst, some requests pass at once and the others wait. */
static bool bursts_flood(unsigned bursts, uint64_t every_ms, unsigned passing, unsigned waiting)
{
    struct flood meter = {0};
    for (struct local_time now = {0}; bursts > 0; bursts--, now.ms += every_ms) {
        for (unsigned i = 0; i < passing; i++) {
            flood_forgive(&meter, now);
        }
        for (unsigned left = waiting; left > 0; left--) {
            flood_count(&meter, now, 1, left - 1);
        }
    }
    return meter.is_on;
}

static void bursts_are_a_flood_if_they_are_frequent_and_mostly_wait(void **state)
{
    (void)state;
    assert_true(bursts_flood(100, 10, 100, 1000));
    assert_false(bursts_flood(100, FLOOD_END_MS, 100, 1000));
    assert_false(bursts_flood(100, 10, 1000, 1000));
    assert_false(bursts_flood(1, 10, 100, 10 * FLOOD_COST_MIN));
}

/* admission_rate T4 */
static void a_flood_of_renewals_pauses_its_connection_and_keeps_its_session(void **state)
{
    struct harness *h = ((struct user *)*state)->h;
    struct user loud = user_connect(h, "uri:loud", "");
    struct harness_connection *connection = harness_connection(h, loud.connection);
    EXPECT(&loud, opening(200), OK);
    for (unsigned ms = 0; ms < 1000; ms += CORE_PAUSE_MS) {
        harness_turn(h, CORE_PAUSE_MS);
        assert_true(ms == 0 || connection->reads_on);
        connection->reads_on = connection->held = false;
        for (unsigned i = 0; i < FLOOD && !connection->held; i++) {
            (void)user_send(&loud, renewing(0));
        }
        round_trip(h);
        assert_false(connection->reads_on);
        assert_true(core_deadline(h->core).ms <= h->now.ms + CORE_PAUSE_MS);
        assert_int_equal(count_replies(&loud, PROTO_STATUS_OVERLOADED), 16);
    }
    harness_disconnect(h, loud.connection);
    harness_turn(h, CORE_PAUSE_MS);
    assert_int_equal(fsm_session_ttl(h->core->fsm, loud.session_id), 200);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        ACCESS_TEST(another_identity_does_not_wait_for_a_flood),
        ACCESS_TEST(a_release_or_cancel_takes_along_what_it_must_follow),
        ACCESS_TEST(a_flood_leaves_room_and_hears_of_a_new_leader),
        ACCESS_TEST(a_client_that_does_not_read_does_not_block_its_identity),
        ACCESS_TEST(a_flood_is_slow_only_while_another_identity_is_active),
        ACCESS_TEST(two_floods_share_all_there_is),
        ACCESS_TEST(a_flood_rate_of_zero_sets_no_limit),
        ACCESS_TEST(a_flood_ends_when_its_backlog_is_empty),
        ACCESS_TEST(a_flood_ends_when_only_a_few_workers_go_on),
        ACCESS_TEST(a_slow_flood_hears_of_a_new_leader_at_once),
        ACCESS_TEST(the_releases_of_a_flood_pass_its_backlog_and_wait_for_company),
        cmocka_unit_test(bursts_are_a_flood_if_they_are_frequent_and_mostly_wait),
        ACCESS_TEST(a_flood_of_renewals_pauses_its_connection_and_keeps_its_session),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
