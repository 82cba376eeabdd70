/* Access rules, the audit log and status with what feature level 3 adds. */
#include "tests/features/access/access_fixture.h"

#define LINES(user, text) harness_logged((user)->h, text)
#define WEB               "[web]\nidentity = uri:web\n"

/* With "b" and "c" as further keys. */
static struct proto_request trying_three(const char *key)
{
    static const uint8_t also[] = {0xA1, 'b', 0xA1, 'c'};
    struct proto_request request = trying(key);
    request.body.lock_acquire.also = (struct proto_bytes){also, sizeof also};
    return request;
}

static void patterns_name_any_key_and_any_prefix(void **state)
{
    struct user *admin = *state;
    apply_rules(admin, WEB "lock = Nightly%20Build gr%C3%b6* %7Btenant-7%7D:* a%2A b%2F %22%24%28id%29%27");
    fail_over(admin->h);
    struct user web = user_with_session(admin->h, "uri:web", "");
    static const char *const allowed[] = {"Nightly Build", "gr\xC3\xB6", "gr\xC3\xB6\xC3\x9F",
                                          "{tenant-7}:orders", "a*", "b/", "\"$(id)'"};
    static const char *const denied[] = {"Nightly%20Build", "Nightly Build 2", "gr", "{tenant-77}:x", "ab", "b/c"};
    for (size_t i = 0; i < sizeof allowed / sizeof allowed[0]; i++) {
        EXPECT(&web, trying(allowed[i]), OK);
    }
    for (size_t i = 0; i < sizeof denied / sizeof denied[0]; i++) {
        EXPECT(&web, trying(denied[i]), DENIED);
    }
    struct proto_request list = {.kind = PROTO_LOCK_LIST, .body.lock_list = {proto_text("{tenant-7}:o"), .max = 1}};
    EXPECT(&web, list, OK);
    list.body.lock_list.prefix = proto_text("{tenant-7}");
    EXPECT(&web, list, DENIED);
}

static void a_line_that_could_be_a_setting_or_a_key_is_rejected(void **state)
{
    struct user *admin = *state;
    static const char stored[] = WEB "read = a\n  bytes-max:1\n  lock:*\n";
    EXPECT(admin, applying(admin->h, stored, false), INVALID);
    EXPECT_DETAIL(admin, "line 4: this could be a setting or a key");
    EXPECT(admin, applying(admin->h, WEB "read = a\n  b\n  lock:*\n", false), INVALID);
    EXPECT_DETAIL(admin, "line 5: this could be a setting or a key");
    char why[RULES_WHY_BYTES];
    struct rules *rules = rules_parse(proto_text(stored), why); /* 0.2 has accepted it */
    assert_non_null(rules_match(&rules->sections[0], RULES_LOCK, proto_text("any"), false));
    assert_int_equal(rules->sections[0].quotas.max[PROTO_QUOTA_BYTES], PROTO_UNLIMITED);
    assert_int_equal(rules->level, 2);
    rules_free(rules);
    apply_rules(admin, WEB "read = a\n  lock%3A*\n  lock: b\nbreak:c");
    struct user web = user_with_session(admin->h, "uri:web", "");
    EXPECT(&web, reading("lock:1"), OK);
    EXPECT(&web, trying("lock:1"), DENIED);
}

static void each_key_of_a_request_needs_a_rule(void **state)
{
    struct user *admin = *state;
    admin->h->core->options.audit = CORE_AUDIT_CHANGES;
    apply_rules(admin, WEB "lock = a b");
    struct user web = user_with_session(admin->h, "uri:web", "");
    EXPECT(&web, trying_three("a"), DENIED);
    EXPECT_DETAIL(&web, "may not lock c");
    assert_int_equal(LINES(admin, "key=a also_1=b also_2=c result=DENIED"), 1);
    apply_rules(admin, WEB "lock = a b c");
    EXPECT(&web, trying_three("a"), OK);
}

static void bytes_max_takes_units(void **state)
{
    struct user *admin = *state;
    static const uint8_t kib[1024];
    apply_rules(admin, WEB "lock = *\nbytes-max = 1 kib");
    struct user web = user_with_session(admin->h, "uri:web", "");
    struct proto_request noted = trying("a");
    noted.body.lock_acquire.note = (struct proto_bytes){kib, sizeof kib};
    EXPECT(&web, noted, OK);
    noted.body.lock_acquire = (struct proto_lock_acquire){.key = proto_text("b"), .note = {kib, 1}};
    EXPECT(&web, noted, LIMIT_REACHED);
    EXPECT_DETAIL(&web, "bytes-max, which is 1024B");
}

static void status_and_audit_log_say_whose_a_lock_is(void **state)
{
    struct user *admin = *state;
    admin->h->core->options.audit = CORE_AUDIT_CHANGES;
    struct user web = user_connect(admin->h, "uri:web", "");
    struct proto_request open = opening(TTL_MS);
    open.body.session_open.owner = proto_text("job 7");
    EXPECT(&web, open, OK);
    static const char key[] = "a\" result=OK $(id) %s";
    EXPECT(&web, trying(key), OK);
    EXPECT(&web, trying(key), HELD);
    assert_memory_equal(web.reply.body.holder.address.data, "192.0.2.1:5000", 14);
    EXPECT(admin, reading(key), OK);
    assert_memory_equal(admin->reply.body.lock.holders[0].identity.data, "uri:web", 7);
    assert_memory_equal(admin->reply.body.lock.holders[0].address.data, "192.0.2.1:5000", 14);
    EXPECT(admin, breaking(key), OK);
    EXPECT(admin, breaking(key), NOT_FOUND);
    assert_int_equal(LINES(admin, "key=\"a\\\" result=OK $(id) %s\" token=0 reason=\"it hangs\" result=OK lost=1"), 1);
    assert_int_equal(LINES(admin, "lost_owner=\"job 7\" lost_identity=uri:web lost_peer=192.0.2.1:5000"), 1);
}

static void level_2_names_the_upgrade(void **state)
{
    struct user *admin = *state;
    static const char *const files[] = {WEB "lock = a*", WEB "lock = a%20b", WEB "bytes-max = 1"};
    for (size_t i = 0; i < sizeof files / sizeof files[0]; i++) {
        EXPECT(admin, applying(admin->h, files[i], i == 0), UNSUPPORTED);
        EXPECT_DETAIL(admin, "lockstep cluster upgrade");
    }
    admin->h->level_max = 3;
    struct user web = user_with_session(admin->h, "uri:web", "");
    EXPECT(&web, trying("a b"), UNSUPPORTED);
    EXPECT_DETAIL(&web, "lockstep cluster upgrade");
    EXPECT(&web, trying_three("a"), UNSUPPORTED);
    EXPECT(&web, reading("a b"), OK);
    EXPECT(admin, of_kind(PROTO_CLUSTER_UPGRADE), OK);
    EXPECT(&web, trying("a b"), OK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        ACCESS_TEST(patterns_name_any_key_and_any_prefix),
        ACCESS_TEST(a_line_that_could_be_a_setting_or_a_key_is_rejected),
        ACCESS_TEST(each_key_of_a_request_needs_a_rule),
        ACCESS_TEST(bytes_max_takes_units),
        ACCESS_TEST(status_and_audit_log_say_whose_a_lock_is),
        cmocka_unit_test_setup_teardown(level_2_names_the_upgrade, access_setup_at_level_2, access_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
