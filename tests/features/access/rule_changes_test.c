/* Changes of rules and passwords: nobody loses a lock, and each change takes effect once. */
#include "raft_fsm/rules/succession.h"
#include "tests/features/access/access_fixture.h"

#define RULES "[web]\nidentity = uri:web password\nlock = *\n"

/* `user` may lock, until the administrator applies rules that allow nothing. */
static void keeps_and_returns(struct user *admin, struct user *user, const char *names, const char *password)
{
    EXPECT(admin, opening(TTL_MS), OK);
    EXPECT(admin, trying("busy"), OK);
    uint64_t busy = admin->reply.body.grant.token;
    EXPECT(user, trying("held"), OK);
    struct proto_request acquire = user->last;
    uint64_t token = user->reply.body.grant.token;
    EXPECT(user, waiting("busy"), QUEUED);
    struct proto_request wait = user->last;
    EXPECT(user, waiting("busy"), QUEUED);
    struct proto_request cancel = {.kind = PROTO_LOCK_CANCEL, .body.lock_cancel = {user->last.id}};
    struct proto_request extend = {.kind = PROTO_LOCK_EXTEND, .body.lock_extend = {proto_text("held"), token, 0}};
    struct proto_request describe = {.kind = PROTO_SESSION_GET, .body.session_get = {user->session_id}};

    apply_rules(admin, "");
    EXPECT(user, trying("new"), DENIED);
    fail_over(admin->h);
    struct user again = user_again(user, names, password);
    EXPECT(&again, describe, OK);
    EXPECT(&again, reading("held"), DENIED); /* it has not shown the secret yet */
    EXPECT(&again, opening(TTL_MS), OK);
    EXPECT(&again, renewing(0), OK);
    EXPECT(&again, acquire, OK);
    assert_int_equal(again.reply.body.grant.token, token);
    acquire.body.lock_acquire.key = proto_text("new");
    EXPECT(&again, acquire, REQUEST_REUSED);
    EXPECT(&again, reading("held"), OK);
    EXPECT(&again, reading("busy"), DENIED);
    EXPECT(&again, extend, OK);
    EXPECT(&again, cancel, OK);
    EXPECT(&again, wait, QUEUED);
    EXPECT(admin, releasing("busy", busy), OK);
    assert_int_equal(user_await(&again, wait.id), PROTO_STATUS_OK);
    EXPECT(&again, releasing("held", token), OK);
    (void)user_send(&again, of_kind(PROTO_SESSION_CLOSE));
    EXPECT(&again, opening(TTL_MS), SESSION_EXPIRED); /* admitted while the session lived */
    EXPECT(&again, opening(TTL_MS), DENIED);
}

static void a_removed_certificate_keeps_its_locks(void **state)
{
    struct user *admin = *state;
    apply_rules(admin, RULES);
    struct user web = user_with_session(admin->h, "uri:web", "");
    keeps_and_returns(admin, &web, "uri:web", "");
}

static void a_plain_connection_keeps_its_locks(void **state)
{
    struct user *admin = *state;
    struct user plain = user_with_session(admin->h, NULL, "");
    keeps_and_returns(admin, &plain, NULL, "");
}

static void a_removed_password_keeps_its_locks(void **state)
{
    struct user *admin = *state;
    char password[PROTO_PASSWORD_BYTES_MAX + 1];
    apply_rules(admin, RULES);
    new_password(admin, "web", 0, password);
    struct user web = user_with_session(admin->h, "", password);
    keeps_and_returns(admin, &web, "", password);
    assert_null(fsm_identity_find(admin->h->core->fsm, proto_text("password:web")));
    apply_rules(admin, RULES);
    EXPECT(&web, opening(TTL_MS), DENIED);
}

static void an_old_password_ends_in_an_idle_cluster(void **state)
{
    struct user *admin = *state;
    char old[PROTO_PASSWORD_BYTES_MAX + 1];
    char new[PROTO_PASSWORD_BYTES_MAX + 1];
    apply_rules(admin, RULES);
    new_password(admin, "web", 0, old);
    new_password(admin, "web", 5000, new);
    EXPECT(admin, admin->last, OK);
    new_password(admin, "web", 60000, new); /* does not make the first one last longer */
    fail_over(admin->h);
    struct user with_old = user_connect(admin->h, "", old);
    struct user with_new = user_connect(admin->h, "", new);
    (void)harness_drive(admin->h, 4900);
    EXPECT(&with_old, reading("a"), OK);
    (void)harness_drive(admin->h, 200);
    EXPECT(&with_old, reading("a"), DENIED);
    EXPECT(&with_new, reading("a"), OK);
}

static void a_replaced_password_only_keeps_locks(void **state)
{
    struct user *admin = *state;
    char password[PROTO_PASSWORD_BYTES_MAX + 1];
    apply_rules(admin, RULES);
    new_password(admin, "web", 0, password);
    struct user web = user_with_session(admin->h, "", password);
    for (unsigned i = 1; i < FSM_PASSWORDS_MAX; i++) {
        new_password(admin, "web", 0, password);
    }
    EXPECT(&web, trying("a"), DENIED);
    EXPECT_DETAIL(&web, "of web is no longer valid");
    EXPECT(&web, renewing(0), OK);
    new_password(admin, "web", 0, password);
    EXPECT(&web, renewing(0), DENIED);
}

/* caller W3 */
static void an_ended_password_cannot_read_the_sessions_of_the_new_one(void **state)
{
    struct user *admin = *state;
    char old[PROTO_PASSWORD_BYTES_MAX + 1];
    char new[PROTO_PASSWORD_BYTES_MAX + 1];
    struct proto_request open = opening(TTL_MS);
    open.body.session_open.owner = proto_text("build 812");
    apply_rules(admin, RULES);
    new_password(admin, "web", 0, old);
    struct user ended = user_with_session(admin->h, "", old);
    EXPECT(&ended, trying("old"), OK);
    uint64_t own_request = ended.last.id;
    new_password(admin, "web", 0, new);
    struct user web = user_connect(admin->h, "", new);
    EXPECT(&web, open, OK);
    EXPECT(&web, trying("a"), OK);

    struct proto_request question = of_kind(PROTO_REQUEST_GET);
    question.body.request_get = (struct proto_request_get){web.session_id, web.last.id};
    EXPECT(&ended, question, DENIED);
    question.body.request_get = (struct proto_request_get){ended.session_id, own_request};
    EXPECT(&ended, question, OK);

    struct proto_request describe = {.kind = PROTO_SESSION_GET, .body.session_get = {web.session_id}};
    const struct proto_session_row *row = &admin->h->rows.sessions[0];
    EXPECT(&ended, describe, OK);
    assert_true(row->owner.size == 0 && row->grants_count == 0 && row->remaining_ms == 0);
    EXPECT(&web, describe, OK);
    assert_true(row->owner.size == 9 && row->grants_count == 1);
    describe.body.session_get.session_id = ended.session_id;
    EXPECT(&ended, describe, OK);
    assert_int_equal(row->grants_count, 1);
}

/* admission_authorise A7 */
static void an_outdated_node_answers_only_administrators(void **state)
{
    struct user *admin = *state;
    struct harness *h = admin->h;
    struct user plain = user_connect(h, NULL, "");
    struct user web = user_connect(h, "uri:web", "");
    struct user unknown = user_connect(h, "", "ci.00000001.not-yet-applied-here");
    struct user *const users[] = {&plain, &web, &unknown};
    struct proto_request backup = {.kind = PROTO_CLUSTER_BACKUP, .body.cluster_backup = {.index = 1}};
    harness_follow(h, 2);
    h->outdated = true;
    harness_turn(h, 1);
    for (size_t i = 0; i < sizeof users / sizeof users[0]; i++) {
        EXPECT(users[i], harness_get(0, "a", true), NOT_LEADER);
        EXPECT(users[i], backup, OVERLOADED);
        EXPECT(users[i], of_kind(PROTO_NODE_METRICS), OVERLOADED);
        EXPECT(users[i], of_kind(PROTO_CLUSTER_STATUS), OVERLOADED);
        EXPECT_DETAIL(users[i], "has not caught up with a leader");
        EXPECT(users[i], of_kind(PROTO_PING), OK);
    }
    EXPECT(admin, harness_get(0, "a", true), OK);
    EXPECT(admin, of_kind(PROTO_CLUSTER_STATUS), OK);
    h->outdated = false;
    harness_turn(h, 1);
    EXPECT(&web, harness_get(0, "a", true), OK);
    EXPECT(&unknown, harness_get(0, "a", true), DENIED);
}

static void a_late_copy_undoes_no_later_change(void **state)
{
    struct user *admin = *state;
    struct user web = user_connect(admin->h, "uri:web", "");
    struct proto_request first = applying(admin->h, RULES, false);
    EXPECT(admin, first, OK);
    EXPECT(admin, first, OK);
    apply_rules(admin, "");
    EXPECT(admin, first, REFUSED);
    EXPECT(&web, reading("a"), DENIED);
}

/* admission_authorise A5 */
static void an_acquire_under_way_is_not_denied(void **state)
{
    struct user *admin = *state;
    struct user web = user_with_session(admin->h, "uri:web", "");
    (void)user_send(admin, applying(admin->h, "", false));
    harness_turn(admin->h, 0);
    (void)user_send(&web, trying("a"));
    harness_turn(admin->h, 0);
    harness_commit_some(admin->h, 1);
    struct user again = user_again(&web, "uri:web", "");
    EXPECT(&again, web.last, OVERLOADED);
    EXPECT(&again, web.last, OK);
    EXPECT(&again, trying("b"), DENIED);
}

static void observed_rules_only_log(void **state)
{
    struct user *admin = *state;
    apply_rules(admin, "[web]\nidentity = uri:web\nlock = a b");
    EXPECT(admin, applying(admin->h, "[web]\nidentity = uri:web\nlock = b c\nlocks-max = 1\nrate-max = 3", true), OK);
    fail_over(admin->h);
    struct user web = user_with_session(admin->h, "uri:web", "");
    EXPECT(&web, trying("c"), DENIED);
    assert_int_equal(harness_logged(admin->h, "would_reject"), 0);
    EXPECT(&web, trying("a"), OK);
    EXPECT(&web, trying("b"), OK);
    EXPECT(&web, reading("b"), OK);
    EXPECT(&web, renewing(0), OK);
    assert_int_equal(harness_logged(admin->h, "would_reject"), 3);
    assert_int_equal(harness_logged(admin->h, "may not lock a"), 1);
    assert_int_equal(harness_logged(admin->h, "locks-max, which is 1"), 1);
    assert_int_equal(harness_logged(admin->h, "rate-max, which is 3"), 1);
    apply_rules(admin, RULES);
    EXPECT(&web, trying("d"), OK);
    assert_int_equal(harness_logged(admin->h, "would_reject"), 3);
}

static void a_restored_cluster_has_rules_quotas_and_passwords(void **state)
{
    struct user *admin = *state;
    struct core *core = admin->h->core;
    char password[PROTO_PASSWORD_BYTES_MAX + 1];
    apply_rules(admin, RULES "sessions-max = 1");
    new_password(admin, "web", 0, password);
    (void)user_with_session(admin->h, "", password);
    struct fsm *next = fsm_succeed(core->fsm, &(struct fsm_succession){.formation_id = 5});
    fsm_free(core->fsm);
    core->fsm = next;
    fail_over(admin->h);
    struct user web = user_with_session(admin->h, "", password);
    web.who++;
    EXPECT(&web, opening(TTL_MS), LIMIT_REACHED);
    struct user other = user_connect(admin->h, "uri:other", "");
    EXPECT(&other, reading("a"), DENIED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        ACCESS_TEST(a_removed_certificate_keeps_its_locks),
        ACCESS_TEST(a_plain_connection_keeps_its_locks),
        ACCESS_TEST(a_removed_password_keeps_its_locks),
        ACCESS_TEST(an_old_password_ends_in_an_idle_cluster),
        ACCESS_TEST(a_replaced_password_only_keeps_locks),
        ACCESS_TEST(an_ended_password_cannot_read_the_sessions_of_the_new_one),
        ACCESS_TEST(an_outdated_node_answers_only_administrators),
        ACCESS_TEST(a_late_copy_undoes_no_later_change),
        ACCESS_TEST(an_acquire_under_way_is_not_denied),
        ACCESS_TEST(observed_rules_only_log),
        ACCESS_TEST(a_restored_cluster_has_rules_quotas_and_passwords),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
