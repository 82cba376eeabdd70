/* The file of access rules as people write it, and its mistakes. */
#include "tests/features/access/access_fixture.h"

static void assert_rejected(const char *file, const char *message)
{
    char why[RULES_WHY_BYTES];
    assert_null(rules_parse(proto_text(file), why));
    if (strstr(why, message) == NULL) {
        fail_msg("\"%s\" lacks \"%s\"", why, message);
    }
}

static void all_spellings_mean_the_same(void **state)
{
    (void)state;
    static const char *const files[] = {
        "[web]\nidentity = dns:web\nlock = a/ b:c\nread = r\nttl-max = 90s\n",
        "\xEF\xBB\xBF[Web]\r\n\r\nIdentity=DNS:Web\r\nLOCK=a/, b:c\r\nread=r\r\nttl_max=1m30s",
        "[ web ] # ours\ridentity = dns:web\rlock = b:c\rlock = a/ ; why\rread = r\rttl-max = '90s'\r",
        "[web]\n  identity =\n    dns:web\n  lock = a/\n    b:c\n  read: r\n  ttl-max = 90s\n",
        "[web]\nidentity = \"dns:web\"\nlock = a/\xC2\xA0\tb:c\n read:r\nttl-max = 90s\n",
    };
    for (size_t i = 0; i < sizeof files / sizeof files[0]; i++) {
        char why[RULES_WHY_BYTES];
        struct rules *rules = rules_parse(proto_text(files[i]), why);
        assert_string_equal(rules == NULL ? why : "", "");
        const struct rules_section *web = rules_find_identity(rules, proto_text("dns:web"))->section;
        assert_string_equal(web->name, "web");
        assert_int_equal(web->patterns_count, 3);
        assert_non_null(rules_match(web, RULES_LOCK, proto_text("a/1"), false));
        assert_non_null(rules_match(web, RULES_LOCK, proto_text("b:c"), false));
        assert_non_null(rules_match(web, RULES_READ, proto_text("r"), false));
        assert_null(rules_match(web, RULES_LOCK, proto_text("r"), false));
        assert_int_equal(web->quotas.max[PROTO_QUOTA_TTL], 90000);
        rules_free(rules);
    }
}

static void a_mistake_is_named_with_its_line(void **state)
{
    (void)state;
    assert_rejected("lock = a", "line 1: expected a section");
    assert_rejected("[a] lock = b", "line 1: expected a section");
    assert_rejected("\n[a]\nlock = a\n[b]", "line 2: [a] has no identity");
    assert_rejected("[a b]", "invalid name [a b]");
    assert_rejected("[a]\nidentity = password\n[A]", "line 3: [a] is there twice");
    assert_rejected("[a]\nidentity = dns:x\n[b]\nidentity = dns:X", "line 4: dns:x is in [a] already");
    assert_rejected("[a]\nidentity = cn:web", "write uri:NAME or dns:NAME");
    assert_rejected("[a]\nidentity = dns:*.example.org", "no wildcards");
    assert_rejected("[a]\nlock = a/*/b", "invalid pattern \"a/*/b\" at byte 3: write it as %2A");
    assert_rejected("[a]\nlock = gr\xC3\xB6\xC3\x9F" "e", "at byte 3: write it as %C3");
    assert_rejected("[a]\nlock = 100%", "at byte 4: write it as %25");
    assert_rejected("[a]\nlock = a%0Ab", "without control characters");
    assert_rejected("[a]\nlock = a%C3*", "UTF-8");
    assert_rejected("[a]\nbytes-max = 2TiB", "allowed are 0..1TiB");
    assert_rejected("[a]\nbytes-max = 1MB", "KiB, MiB");
    assert_rejected("[a]\nlock = \x1b[2J", "invalid pattern \"?[2J\"");
    assert_rejected("[a]\nlock = a\n  read b", "line 3: expected [NAME] or SETTING = VALUE");
    assert_rejected("[a]\nlock-max = 1", "did you mean locks-max?");
    assert_rejected("[a]\ndeny = x", "allowed are identity, read");
    assert_rejected("[a]\nlocks-max = 0", "allowed are 1..1000000000");
    assert_rejected("[a]\nwaits-max = -1", "allowed are 0..");
    assert_rejected("[a]\nrate-max = 99999999999999999999999", "allowed are 1..1000000");
    assert_rejected("[a]\nttl-max = 30", "with a unit");
    assert_rejected("[a]\nrate-max = 1\nrate-max = 2", "line 3: [a] sets rate-max twice");
}

static void the_largest_file_is_replicated(void **state)
{
    struct user *admin = *state;
    static char file[PROTO_RULES_BYTES_MAX + 2];
    size_t size = 0;
    for (unsigned i = 0; i < PROTO_RULES_IDENTITIES_MAX; i++) {
        size += (size_t)snprintf(file + size, sizeof file - size, "[s%04u]\nidentity=dns:%034u\nlock=a\n", i, i);
    }
    (void)snprintf(file + size, sizeof file - size, "identity=dns:more");
    assert_rejected(file, "too many identities; allowed are 1024");
    memset(file + size, '#', sizeof file - 1 - size);
    assert_rejected(file, "allowed are 65536");
    file[PROTO_RULES_BYTES_MAX] = '\0';
    apply_rules(admin, file);
    fail_over(admin->h);
    EXPECT(admin, of_kind(PROTO_ACCESS_GET), OK);
    assert_memory_equal(admin->reply.body.access.rules.data, file, PROTO_RULES_BYTES_MAX);
    struct user last = user_with_session(admin->h, "dns:0000000000000000000000000000001023", "");
    EXPECT(&last, trying("a"), OK);
    EXPECT(&last, applying(admin->h, file, false), MALFORMED); /* only administrators may send so much */
}

static void the_leader_rejects_a_wrong_file(void **state)
{
    struct user *admin = *state;
    EXPECT(admin, applying(admin->h, "[a]\nlok = b", false), INVALID);
    EXPECT_DETAIL(admin, "line 2");
    assert_int_equal(fsm_access_version(admin->h->core->fsm), 0);
}

static void level_1_has_no_rules(void **state)
{
    struct harness *h = *state;
    harness_lead(h);
    struct user user = user_connect(h, NULL, "");
    EXPECT(&user, applying(h, "", false), UNSUPPORTED);
    EXPECT_DETAIL(&user, "lockstep cluster upgrade");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_spellings_mean_the_same),
        cmocka_unit_test(a_mistake_is_named_with_its_line),
        ACCESS_TEST(the_largest_file_is_replicated),
        ACCESS_TEST(the_leader_rejects_a_wrong_file),
        HARNESS_TEST(level_1_has_no_rules),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
