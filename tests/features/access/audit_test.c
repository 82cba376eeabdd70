/* What the core writes to the audit log. The harness puts these lines into its log, as level debug. */
#include "tests/features/access/access_fixture.h"

#define LINES(admin, text) harness_logged((admin)->h, text)

static void changes_and_rejections_name_who_and_what(void **state)
{
    struct user *admin = *state;
    char password[PROTO_PASSWORD_BYTES_MAX + 1];
    char key[PROTO_KEY_BYTES_MAX + 1] = "";
    memset(key, 'k', PROTO_KEY_BYTES_MAX);
    admin->h->core->options.audit = CORE_AUDIT_CHANGES;
    apply_rules(admin, "[ci]\nidentity = password\nlock = *\nlocks-max = 1");
    new_password(admin, "ci", 0, password);
    struct user ci = user_with_session(admin->h, "", password);
    EXPECT(&ci, trying("a"), OK);
    EXPECT(&ci, trying(key), LIMIT_REACHED);
    EXPECT(&ci, breaking("a"), DENIED);
    (void)user_send(admin, breaking("a"));
    harness_disconnect(admin->h, admin->connection);
    EXPECT(&ci, trying("a"), OK);

    assert_int_equal(LINES(admin, "debug event=admin_request connection=1 peer=192.0.2.1:5000 identity=uri:admin"), 3);
    assert_int_equal(LINES(admin, "debug event=admin_answer identity=uri:admin"), 1);
    assert_int_equal(LINES(admin, "key=a token=0 reason=\"it hangs\" result=OK"), 1);
    assert_int_equal(LINES(admin, "event=rejected connection=2 peer=192.0.2.1:5000 identity=password:ci password_id="), 2);
    assert_int_equal(LINES(admin, "kkk result=LIMIT_REACHED"), 1);
    assert_int_equal(LINES(admin, "may not break a\" stage=authorise"), 1);
    assert_int_equal(LINES(admin, "event=granted"), 0);
    assert_int_equal(LINES(admin, strrchr(password, '.') + 1), 0);
}

static void each_grant_has_an_end(void **state)
{
    struct user *admin = *state;
    admin->h->core->options.audit = CORE_AUDIT_ALL;
    struct user web = user_with_session(admin->h, "uri:web", "");
    EXPECT(&web, trying("a"), OK);
    uint64_t token = web.reply.body.grant.token;
    EXPECT(&web, waiting("a"), QUEUED);
    EXPECT(&web, waiting("a"), QUEUED);
    EXPECT(&web, releasing("a", token), OK);
    EXPECT(admin, breaking("a"), OK);
    fail_over(admin->h);
    (void)harness_drive(admin->h, TTL_MS + 100);
    assert_int_equal(LINES(admin, "event=granted peer=192.0.2.1:5000 identity=uri:web key=a token="), 3);
    assert_int_equal(LINES(admin, "event=grant_ended"), 3);
    assert_int_equal(LINES(admin, "reason=released") * LINES(admin, "reason=forced") * LINES(admin, "reason=expired"), 1);
}

static void a_flood_of_rejections_is_counted(void **state)
{
    struct user *admin = *state;
    admin->h->core->options.audit = CORE_AUDIT_CHANGES;
    struct user stranger = user_connect(admin->h, "", "");
    for (unsigned i = 0; i < AUDIT_REJECTIONS_PER_SECOND_MAX + 7; i++) {
        EXPECT(&stranger, reading("a"), DENIED);
    }
    memset(admin->h->log, 0, sizeof admin->h->log);
    admin->h->log_bytes = 0;
    harness_turn(admin->h, 1000);
    EXPECT(&stranger, reading("a"), DENIED);
    assert_int_equal(LINES(admin, "stage=authorise suppressed=7\n"), 1);
}

static void owners_cannot_reorder_or_end_a_line(void **state)
{
    struct user *admin = *state;
    struct user web = user_connect(admin->h, "uri:web", "");
    struct proto_request open = opening(TTL_MS);
    static const uint8_t owner[] = {'a', 0xE2, 0x80, 0xAE, 'b', 0xE2, 0x80, 0xA8, 0xC3, 0xB6};
    open.body.session_open.owner = (struct proto_bytes){owner, sizeof owner};
    admin->h->core->options.audit = CORE_AUDIT_ALL;
    EXPECT(&web, open, OK);
    EXPECT(&web, trying("a"), OK);
    assert_int_equal(LINES(admin, "owner=\"a\\u202eb\\u2028\xC3\xB6\""), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        ACCESS_TEST(changes_and_rejections_name_who_and_what),
        ACCESS_TEST(each_grant_has_an_end),
        ACCESS_TEST(a_flood_of_rejections_is_counted),
        ACCESS_TEST(owners_cannot_reorder_or_end_a_line),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
