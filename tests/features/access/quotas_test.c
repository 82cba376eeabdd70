/* Each quota, one step beyond it, for each kind of identity. Another identity notices nothing. */
#include "tests/features/access/access_fixture.h"

struct users {
    struct user *admin;
    struct user first, second, third; /* of one identity; the third has no session */
    struct user other;
};

static void for_each_identity(const char *quota, void (*story)(struct users *u))
{
    static const char *const names[] = {"uri:web", "dns:web", ""};
    for (size_t i = 0; i < 3; i++) {
        void *state = NULL;
        char rules[200];
        char password[PROTO_PASSWORD_BYTES_MAX + 1] = "";
        assert_int_equal(access_setup(&state), 0);
        struct users u = {.admin = state};
        (void)snprintf(rules, sizeof rules, "[web]\nidentity = uri:web dns:web password uri:other\nlock = *\n%s", quota);
        apply_rules(u.admin, rules);
        if (names[i][0] == '\0') {
            new_password(u.admin, "web", 0, password);
        }
        u.first = user_with_session(u.admin->h, names[i], password);
        u.second = user_with_session(u.admin->h, names[i], password);
        u.third = user_connect(u.admin->h, names[i], password);
        u.other = user_with_session(u.admin->h, "uri:other", "");
        EXPECT(&u.other, trying("busy"), OK);
        story(&u);
        EXPECT(&u.other, trying("other"), OK);
        (void)access_teardown(&state);
    }
}

static void sessions_story(struct users *u)
{
    fail_over(u->admin->h);
    EXPECT(&u->third, opening(TTL_MS), LIMIT_REACHED);
    EXPECT_DETAIL(&u->third, ":web would exceed its quota sessions-max, which is 2");
    EXPECT(&u->first, opening(TTL_MS), OK);
    EXPECT(&u->first, of_kind(PROTO_SESSION_CLOSE), OK);
    EXPECT(&u->third, opening(TTL_MS), OK);
}

static void locks_story(struct users *u)
{
    EXPECT(&u->first, trying("a"), OK);
    uint64_t token = u->first.reply.body.grant.token;
    EXPECT(&u->second, waiting("busy"), QUEUED);
    fail_over(u->admin->h);
    EXPECT(&u->second, trying("b"), LIMIT_REACHED);
    EXPECT_DETAIL(&u->second, "locks-max, which is 2");
    EXPECT(u->admin, of_kind(PROTO_NODE_METRICS), OK);
    assert_int_equal(core_metrics(u->admin->h->core)->quota_used_ratio[0], 1000);
    struct proto_request reenter = trying("a");
    reenter.body.lock_acquire.reentrant = true;
    EXPECT(&u->first, reenter, OK);
    reenter.body.lock_acquire.key = proto_text("c");
    EXPECT(&u->first, reenter, LIMIT_REACHED);
    EXPECT(&u->first, releasing("a", token), OK);
    EXPECT(&u->second, u->second.last, OK);
}

static void waits_story(struct users *u)
{
    EXPECT(&u->first, waiting("busy"), QUEUED);
    fail_over(u->admin->h);
    assert_int_equal(user_await(&u->first, u->first.last.id), PROTO_STATUS_UNAVAILABLE);
    EXPECT(&u->first, u->first.last, QUEUED);
    EXPECT(&u->second, waiting("busy"), LIMIT_REACHED);
    EXPECT_DETAIL(&u->second, "waits-max, which is 1");
    EXPECT(&u->second, trying("busy"), HELD);
    EXPECT(&u->second, waiting("free"), OK);
    EXPECT(u->admin, breaking("busy"), OK);
    EXPECT(&u->second, waiting("busy"), QUEUED);
}

static void ttl_story(struct users *u)
{
    EXPECT(&u->third, opening(20001), DENIED);
    EXPECT_DETAIL(&u->third, "ttl-max, which is 20000ms");
    EXPECT(&u->third, opening(20000), OK);
    EXPECT(&u->first, renewing(60000), OK);
    assert_int_equal(u->first.reply.body.session.deadline.ms - u->first.reply.time.ms, 20000);
    apply_rules(u->admin, "[web]\nidentity = uri:web dns:web password uri:other\nlock = *\nttl-max = 1s");
    EXPECT(&u->second, opening(60000), OK);
    assert_int_equal(u->second.reply.body.session.ttl_ms, TTL_MS);
}

static void rate_story(struct users *u)
{
    EXPECT(&u->first, trying("a"), OK);
    uint64_t token = u->first.reply.body.grant.token;
    EXPECT(&u->second, reading("a"), OK);
    EXPECT(&u->third, reading("a"), OVERLOADED);
    EXPECT_DETAIL(&u->third, "rate-max, which is 4");
    assert_int_equal(u->third.reply.body.refusal.retry_after_ms, 250);
    EXPECT(&u->second, trying("b"), OVERLOADED);
    assert_int_equal(u->second.reply.body.refusal.retry_after_ms, 500);
    EXPECT(&u->first, u->first.last, OK);
    EXPECT(&u->first, opening(TTL_MS), OK);
    EXPECT(&u->first, renewing(0), OK);
    for (unsigned i = 0; i < 1 + 16; i++) { /* it verifies its locks */
        EXPECT(&u->first, reading("a"), OK);
    }
    EXPECT(&u->first, reading("a"), OVERLOADED);
    EXPECT(&u->first, releasing("a", token), OK);
    harness_turn(u->admin->h, 250);
    EXPECT(&u->third, reading("a"), OK);
    EXPECT(&u->third, reading("a"), OVERLOADED);
}

static void renewals_story(struct users *u)
{
    u->other.session_id = u->first.session_id; /* without the secret, it uses up nothing */
    for (unsigned i = 0; i < 10; i++) {
        EXPECT(&u->other, renewing(0), BAD_SECRET);
        EXPECT(&u->first, i % 2 == 0 ? renewing(0) : opening(TTL_MS), OK);
    }
    EXPECT(&u->other, opening(TTL_MS), OK);
    EXPECT(&u->first, renewing(0), OVERLOADED);
    assert_int_equal(u->first.reply.body.refusal.retry_after_ms, TTL_MS / 10);
    EXPECT(&u->second, renewing(0), OK);
    harness_turn(u->admin->h, TTL_MS / 10);
    EXPECT(&u->first, renewing(0), OK);
    u->third.who = u->first.who; /* it has reconnected */
    EXPECT(&u->third, opening(TTL_MS), OK);
}

static void each_quota_holds(void **state)
{
    (void)state;
    for_each_identity("sessions-max = 2", sessions_story);
    for_each_identity("locks-max = 2", locks_story);
    for_each_identity("waits-max = 1", waits_story);
    for_each_identity("ttl-max = 20s", ttl_story);
    for_each_identity("rate-max = 4", rate_story);
    for_each_identity("", renewals_story);
}

static void invented_sessions_cannot_fill_the_log(void **state)
{
    struct user *admin = *state;
    struct user holder = user_with_session(admin->h, NULL, "");
    apply_rules(admin, "[web]\nidentity = uri:web\nlock = *\n");
    struct user stranger = user_connect(admin->h, NULL, "");
    stranger.session_id = holder.session_id + 100;
    for (unsigned i = 0; i < 100; i++) {
        EXPECT(&stranger, renewing(0), SESSION_EXPIRED);
    }
    EXPECT(&stranger, renewing(0), OVERLOADED);
    EXPECT(&holder, renewing(0), OK);
    struct proto_request question = {.kind = PROTO_REQUEST_GET, .body.request_get = {holder.session_id, 1}};
    EXPECT(&stranger, question, DENIED);
}

/* admission_rate T5 */
static void force_releases_do_not_lock_out_others(void **state)
{
    struct user *admin = *state;
    apply_rules(admin, "[slow]\nidentity = uri:slow\nbreak = *\nrate-max = 1\n"
                       "[fast]\nidentity = uri:fast\nbreak = *\n");
    struct user slow = user_connect(admin->h, "uri:slow", "");
    struct user fast = user_connect(admin->h, "uri:fast", "");
    EXPECT(&slow, breaking("a"), NOT_FOUND);
    for (unsigned i = 0; i < REQUEST_ADMIN_PER_SECOND_MAX; i++) {
        EXPECT(&slow, breaking("a"), OVERLOADED);
    }
    for (unsigned i = 1; i < REQUEST_ADMIN_PER_SECOND_MAX; i++) {
        EXPECT(&fast, breaking("a"), NOT_FOUND);
    }
    EXPECT(&fast, breaking("a"), OVERLOADED);
    EXPECT(admin, breaking("a"), NOT_FOUND);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_quota_holds),
        ACCESS_TEST(invented_sessions_cannot_fill_the_log),
        ACCESS_TEST(force_releases_do_not_lock_out_others),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
