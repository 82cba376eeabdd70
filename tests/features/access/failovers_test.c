/* Random clients, rule changes, failovers and restores. The core checks the state's invariants after
 * each entry. This adds: quotas hold, a denied acquire holds nothing, and a change takes no lock. */
#include <stdlib.h>

#include "tests/features/access/access_fixture.h"
#include "tests/support/random.h"

enum { USERS = 9, STEPS = 4000 };

static const char *const names[] = {"uri:0", "uri:1", "uri:2"};
static uint64_t seed;

static unsigned below(unsigned count)
{
    return (unsigned)simulated_random(&seed, count);
}

static void change_rules(struct user *admin)
{
    char rules[512] = "";
    struct fsm_counts before;
    struct fsm_counts after;
    for (unsigned i = 0, used = 0; i < 3; i++) {
        if (below(5) > 0) {
            used += (unsigned)snprintf(rules + used, sizeof rules - used,
                                       "[s%u]\nidentity = %s\nlock = %s\nsessions-max = %u\nlocks-max = %u\nwaits-max = %u\n",
                                       i + 3 * below(2), names[i], below(3) == 0 ? "k/0" : "k/", 1 + below(3),
                                       1 + below(6), below(3));
        }
    }
    fsm_counts(admin->h->core->fsm, &before);
    EXPECT(admin, applying(admin->h, rules, below(4) == 0), OK);
    fsm_counts(admin->h->core->fsm, &after);
    assert_true(before.sessions == after.sessions && before.grants == after.grants && before.waiters == after.waiters);
}

/* @return whether the quota was met. */
static bool acquire(struct user *user, const char *name, const char *key)
{
    struct proto_request request = below(2) == 0 ? trying(key) : waiting(key);
    request.body.lock_acquire.mode = below(2) == 0 ? PROTO_MODE_SHARED : PROTO_MODE_EXCLUSIVE;
    enum proto_status status = user_ask(user, request);
    const struct fsm_identity *identity = fsm_identity_find(user->h->core->fsm, proto_text(name));
    if (status == PROTO_STATUS_OK || status == PROTO_STATUS_QUEUED) {
        assert_true(identity->listed[FSM_RULES_APPLIED]);
        assert_true(identity->grants_count + identity->waits_count <= identity->quotas.max[PROTO_QUOTA_LOCKS]);
        assert_true(status == PROTO_STATUS_OK || identity->waits_count <= identity->quotas.max[PROTO_QUOTA_WAITS]);
    } else if (status != PROTO_STATUS_HELD) {
        assert_false(fsm_request_is_known(user->h->core->fsm, user->session_id, user->last.id));
    }
    return status == PROTO_STATUS_LIMIT_REACHED;
}

static void quotas_and_locks_survive(void **state)
{
    static const char *const keys[] = {"k/0", "k/1", "k/2", "k/3"};
    struct user *admin = *state;
    struct user users[USERS];
    unsigned quotas_met = 0;
    seed = harness_seed();
    apply_rules(admin, "");
    for (size_t i = 0; i < USERS; i++) {
        users[i] = user_connect(admin->h, names[i % 3], "");
    }
    for (unsigned step = 0; step < STEPS; step++) {
        unsigned who = below(USERS);
        unsigned what = below(20);
        const char *key = keys[below(4)];
        if (what < 10) {
            quotas_met += acquire(&users[who], names[who % 3], key);
        } else if (what < 15) {
            (void)user_ask(&users[who], opening(500 + below(3000)));
        } else if (what == 15) {
            assert_int_not_equal(user_ask(&users[who], of_kind(PROTO_SESSION_CLOSE)), PROTO_STATUS_DENIED);
        } else if (what < 18) {
            (void)user_ask(admin, breaking(key));
        } else if (what == 18) {
            change_rules(admin);
        } else {
            (void)user_send(&users[who], waiting(key)); /* committed by the next leader */
            harness_turn(admin->h, 0);
            fail_over(admin->h);
        }
        (void)harness_drive(admin->h, 10 + below(20));
        EXPECT(admin, of_kind(PROTO_PING), OK);
    }
    assert_true(quotas_met > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        ACCESS_TEST(quotas_and_locks_survive),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
