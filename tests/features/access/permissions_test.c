/* Every kind of identity, with every verb, pattern and quota, sends every operation for every key.
 * What must happen is written down here as tables, not computed with the product's code. */
#include "tests/features/access/access_fixture.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

static const char *const keys[] = {"a", "a/", "a/b", "a/b/c", "ab", "A/b", "b"};
static const struct {
    const char *text;
    const char *keys, *prefixes; /* 'x' for each of `keys` that it covers */
} patterns[] = {
    {"a", "x......", "......."},    {"a/", ".xxx...", ".xxx..."}, {"a/b", "..x....", "......."},
    {"a/b/", "...x...", "...x..."}, {"*", "xxxxxxx", "xxxxxxx"},
};
static const char *const verbs[] = {"read", "lock", "break"};
static const char *const quotas[] = {"", "sessions-max = 9", "locks-max = 1", "waits-max = 0", "ttl-max = 10s",
                                     "rate-max = 1000"};

enum scope { ANYBODY, LISTED, ANY_KEY, KEY, PREFIX, ALL_KEYS, ADMINISTRATOR };
static const struct operation_row {
    enum proto_kind kind;
    enum scope scope;
    const char *verbs; /* that allow it */
} operations[] = {
    {PROTO_PING, ANYBODY, ""},
    {PROTO_CLUSTER_STATUS, LISTED, ""},
    {PROTO_SESSION_OPEN, ANY_KEY, "lock"},
    {PROTO_LOCK_GET, KEY, "read lock"},
    {PROTO_FENCE_CHECK, KEY, "read lock"},
    {PROTO_LOCK_LIST, PREFIX, "read lock"},
    {PROTO_LOCK_ACQUIRE, KEY, "lock"},
    {PROTO_LOCK_SET_VALUE, KEY, "lock"},
    {PROTO_FORCE_RELEASE, KEY, "break"},
    {PROTO_SESSION_GET, ALL_KEYS, "read lock"},
    {PROTO_REQUEST_GET, ALL_KEYS, "read lock"},
    {PROTO_SESSION_LIST, ALL_KEYS, "read lock"},
    {PROTO_NODE_METRICS, ALL_KEYS, "read lock"},
    {PROTO_SESSION_KILL, ALL_KEYS, "break"},
    {PROTO_CLUSTER_TRANSFER, ADMINISTRATOR, ""},
    {PROTO_CLUSTER_UPGRADE, ADMINISTRATOR, ""},
    {PROTO_CLUSTER_CHANGE, ADMINISTRATOR, ""},
    {PROTO_CLUSTER_BACKUP, ADMINISTRATOR, ""},
    {PROTO_ACCESS_APPLY, ADMINISTRATOR, ""},
    {PROTO_ACCESS_PASSWORD, ADMINISTRATOR, ""},
    {PROTO_ACCESS_GET, ADMINISTRATOR, ""},
    {PROTO_IDENTITY_LIST, ADMINISTRATOR, ""},
};
#define X(...) 0,
static const char all_operations[] = {PROTO_OPERATIONS(X)};
#undef X
_Static_assert(COUNT(operations) + 5 + 1 == COUNT(all_operations), "but five that keep or return, and epoch.raise");

/* Session 1 is the administrator's. No request changes the rules or ends that session. */
static struct proto_request request_of(enum proto_kind kind, const char *name)
{
    struct proto_bytes key = proto_text(name);
    const union proto_request_body bodies[PROTO_EPOCH_RAISE] = {
        [PROTO_SESSION_OPEN] = {.session_open = {.ttl_ms = TTL_MS}},
        [PROTO_LOCK_GET] = {.lock_get = {key}},
        [PROTO_FENCE_CHECK] = {.fence_check = {key, 1}},
        [PROTO_LOCK_LIST] = {.lock_list = {.prefix = key, .max = 1}},
        [PROTO_LOCK_ACQUIRE] = {.lock_acquire = {.key = key, .mode = PROTO_MODE_SHARED}},
        [PROTO_LOCK_SET_VALUE] = {.lock_set_value = {.key = key}},
        [PROTO_FORCE_RELEASE] = {.force_release = {key, 1, key}},
        [PROTO_SESSION_GET] = {.session_get = {1}},
        [PROTO_REQUEST_GET] = {.request_get = {1, 1}},
        [PROTO_SESSION_LIST] = {.session_list = {0, 1}},
        [PROTO_SESSION_KILL] = {.session_kill = {UINT32_MAX, key}},
        [PROTO_CLUSTER_CHANGE] = {.cluster_change = {.node_id = 2}},
        [PROTO_CLUSTER_BACKUP] = {.cluster_backup = {.index = 1}},
        [PROTO_ACCESS_APPLY] = {.access_apply = {.rules = key}},
        [PROTO_ACCESS_PASSWORD] = {.access_password = {0, key, 1, proto_text("thirty-two bytes, as of a digest"), 0}},
        [PROTO_IDENTITY_LIST] = {.identity_list = {.max = 1}},
    };
    return (struct proto_request){.kind = kind, .body = bodies[kind]};
}

static bool rule_allows(const struct operation_row *operation, size_t verb, size_t pattern, size_t key)
{
    bool covers = operation->scope == KEY      ? patterns[pattern].keys[key] == 'x'
                  : operation->scope == PREFIX ? patterns[pattern].prefixes[key] == 'x'
                                               : operation->scope == ANY_KEY || patterns[pattern].text[0] == '*';
    return operation->scope <= LISTED || (covers && strstr(operation->verbs, verbs[verb]) != NULL);
}

enum standing { EVERYTHING, NOTHING, BY_RULE, LOCKS_ALL };

static void try_everything(struct user *user, enum standing standing, size_t verb, size_t pattern)
{
    for (const struct operation_row *row = operations; row < operations + COUNT(operations); row++) {
        for (size_t key = 0; key < (row->scope == KEY || row->scope == PREFIX ? COUNT(keys) : 1); key++) {
            bool allowed = standing == EVERYTHING || row->scope == ANYBODY ||
                           (standing == BY_RULE && rule_allows(row, verb, pattern, key)) ||
                           (standing == LOCKS_ALL && rule_allows(row, 1, COUNT(patterns) - 1, key));
            uint64_t entries = user->h->last_index;
            enum proto_status status = user_ask(user, request_of(row->kind, keys[key]));
            if ((status != PROTO_STATUS_DENIED) != allowed || status == PROTO_STATUS_OVERLOADED ||
                (!allowed && user->h->last_index != entries)) {
                fail_msg("user %u, %s = %s: %s %s: %s %s", user->who, verbs[verb], patterns[pattern].text,
                         proto_operation_find(row->kind)->name, keys[key], proto_status_name(status), user->detail);
            }
        }
    }
}

static void try_rule(size_t verb, size_t pattern, const char *quota)
{
    void *state = NULL;
    char rules[256];
    char password[PROTO_PASSWORD_BYTES_MAX + 1];
    char wrong[PROTO_PASSWORD_BYTES_MAX + 1];
    assert_int_equal(access_setup(&state), 0);
    struct user *admin = state;
    EXPECT(admin, opening(TTL_MS), OK);
    (void)snprintf(rules, sizeof rules, "[all]\nidentity = uri:all\nlock = *\nbreak = *\n"
                   "[web]\nidentity = uri:web dns:web password\n%s = %s\n%s", verbs[verb], patterns[pattern].text, quota);
    apply_rules(admin, rules);
    new_password(admin, "web", 0, password);
    memcpy(wrong, password, sizeof wrong);
    wrong[strlen(wrong) - 1] ^= 1;
    const struct {
        const char *names, *password;
        enum standing standing;
    } users[] = {
        {"uri:web", "", BY_RULE},  {"uri:other dns:web", "", BY_RULE}, {"", password, BY_RULE},
        {"uri:web2", "", NOTHING}, {"uri:admin2 uri:adm", "", NOTHING}, {"", wrong, NOTHING},
        {"", "", NOTHING},         {NULL, password, NOTHING},          {"uri:x dns:root", "", EVERYTHING},
    };
    for (size_t i = 0; i < COUNT(users); i++) {
        struct user user = user_connect(admin->h, users[i].names, users[i].password);
        try_everything(&user, users[i].standing, verb, pattern);
    }
    (void)access_teardown(&state);
}

static void only_a_rule_allows(void **state)
{
    (void)state;
    for (size_t verb = 0; verb < COUNT(verbs); verb++) {
        for (size_t pattern = 0; pattern < COUNT(patterns); pattern++) {
            for (size_t quota = 0; quota < COUNT(quotas); quota++) {
                try_rule(verb, pattern, quotas[quota]);
            }
        }
    }
}

static void before_the_first_rules(void **state)
{
    struct user *admin = *state;
    EXPECT(admin, opening(TTL_MS), OK);
    struct user plain = user_connect(admin->h, NULL, "");
    struct user known = user_connect(admin->h, "dns:any", "");
    struct user nameless = user_connect(admin->h, "", "");
    struct user guessing = user_connect(admin->h, "", "secret");
    try_everything(&plain, EVERYTHING, 0, 0);
    try_everything(&known, LOCKS_ALL, 0, 0);
    try_everything(&nameless, NOTHING, 0, 0);
    try_everything(&guessing, NOTHING, 0, 0);
}

static void without_tls_rules_do_not_count(void **state)
{
    struct user *admin = *state;
    apply_rules(admin, "");
    admin->h->core->options.tls = false;
    struct user plain = user_connect(admin->h, NULL, "");
    try_everything(&plain, EVERYTHING, 0, 0);
}

static void monitoring_reads_only_status_and_metrics(void **state)
{
    struct user *admin = *state;
    struct user monitor = user_connect(admin->h, NULL, "");
    core_connection_monitors(admin->h->core, monitor.connection);
    EXPECT(&monitor, breaking("a"), DENIED);
    apply_rules(admin, "");
    EXPECT(&monitor, of_kind(PROTO_NODE_METRICS), OK);
    EXPECT(&monitor, of_kind(PROTO_CLUSTER_STATUS), OK);
    EXPECT(&monitor, reading("a"), DENIED);
}

static void a_follower_checks_stale_reads_only(void **state)
{
    struct user *admin = *state;
    apply_rules(admin, "[web]\nidentity = uri:web\nread = a");
    harness_follow(admin->h, 2);
    struct user web = user_connect(admin->h, "uri:web", "");
    EXPECT(&web, harness_get(0, "a", true), OK);
    EXPECT(&web, harness_get(0, "b", true), DENIED);
    EXPECT(&web, reading("b"), NOT_LEADER);
}

static void a_secret_is_useless_to_another_identity(void **state)
{
    struct user *admin = *state;
    struct user web = user_with_session(admin->h, "uri:web", "");
    EXPECT(&web, trying("a"), OK);
    uint64_t token = web.reply.body.grant.token;
    const char *const others[] = {"uri:other", "", NULL};
    for (size_t i = 0; i < COUNT(others); i++) {
        struct user other = user_again(&web, others[i], "");
        EXPECT(&other, releasing("a", token), DENIED);
        EXPECT(&other, renewing(0), DENIED);
        EXPECT(&other, opening(TTL_MS), DENIED);
        EXPECT(&other, trying("b"), DENIED);
        EXPECT(&other, of_kind(PROTO_SESSION_CLOSE), DENIED);
    }
    struct user same = user_again(&web, "dns:new uri:web", "");
    EXPECT(&same, releasing("a", token), OK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_rule_allows),
        ACCESS_TEST(before_the_first_rules),
        ACCESS_TEST(without_tls_rules_do_not_count),
        ACCESS_TEST(monitoring_reads_only_status_and_metrics),
        ACCESS_TEST(a_follower_checks_stale_reads_only),
        ACCESS_TEST(a_secret_is_useless_to_another_identity),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
