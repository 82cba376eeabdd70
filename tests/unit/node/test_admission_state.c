/* The limit of the state in bytes (admission_state.c): what is refused when it is reached, and how room is made again. */
#include <stdio.h>
#include <string.h>

#include "raft_fsm/size.h"
#include "test_core_harness.h"

#define KIB UINT64_C(1024)
#define MIB (1024 * KIB)

enum { KEYS_MAX = 2000 };

static uint8_t large_value[PROTO_VALUE_BYTES_MAX];

/* A client that acknowledges each answer. */
struct user {
    struct harness *h;
    uint64_t connection, session, next_id;
    uint8_t who;
};

static struct user user_create(struct harness *h, uint8_t who)
{
    uint64_t connection = harness_connect(h);
    return (struct user){.h = h,
                         .connection = connection,
                         .session = harness_session(h, connection, who, 600000),
                         .next_id = 1,
                         .who = who};
}

/* Whether the answer came at once: without an entry. */
static struct proto_reply ask(struct user *user, struct proto_request *request, bool *ret_at_once)
{
    struct proto_incoming incoming;
    request->ack_floor = request->id - 1;
    harness_send(user->h, user->connection, request);
    bool at_once = harness_take(user->h, user->connection, &incoming);
    if (!at_once) {
        harness_settle(user->h);
        assert_true(harness_take(user->h, user->connection, &incoming));
    }
    assert_false(incoming.is_event);
    assert_int_equal(incoming.reply.id, request->id);
    if (ret_at_once != NULL) {
        *ret_at_once = at_once;
    }
    return incoming.reply;
}

/* Acquire with a value, if `value_bytes` is not negative, and release. @return the answer to the acquire. */
static struct proto_reply leave_value(struct user *user, const char *key, int value_bytes)
{
    bool at_once = false;
    struct proto_request acquire = harness_acquire(user->who, user->session, user->next_id++, key, 0);
    acquire.body.lock_acquire.has_value = value_bytes >= 0;
    acquire.body.lock_acquire.value =
        (struct proto_bytes){large_value, value_bytes > 0 ? (uint32_t)value_bytes : 0};
    struct proto_reply reply = ask(user, &acquire, &at_once);
    if (reply.status == PROTO_STATUS_OK) {
        struct proto_request release =
            harness_release(user->who, user->session, user->next_id++, key, reply.body.grant.token);
        assert_int_equal(ask(user, &release, NULL).status, PROTO_STATUS_OK);
    } else {
        assert_true(at_once);
    }
    return reply;
}

static const char *key_of(unsigned number)
{
    static char key[32];
    (void)snprintf(key, sizeof(key), "v/%05u", number);
    return key;
}

/* Large values, then small ones in what is left, until both are refused. @return how many there are. */
static unsigned fill(struct user *user, struct proto_reply *ret_refusal)
{
    int value_bytes = PROTO_VALUE_BYTES_MAX;
    for (unsigned i = 0; i < KEYS_MAX;) {
        *ret_refusal = leave_value(user, key_of(i), value_bytes);
        if (ret_refusal->status == PROTO_STATUS_OK) {
            i++;
        } else if (value_bytes == 1) {
            return i;
        } else {
            value_bytes = 1;
        }
    }
    fail_msg("nothing was refused");
    return 0;
}

static struct harness *begin(unsigned level)
{
    struct harness *h = harness_create(NULL);
    h->level_max = level;
    h->unix_ms = UINT64_C(1800000000000);
    harness_lead(h);
    harness_settle(h);
    assert_int_equal(fsm_level(h->core->fsm), level);
    return h;
}

/* The members are asked once a second. */
static void set_limits(struct harness *h, uint64_t first, uint64_t second, bool are_defaults)
{
    h->state_max[0] = (struct replica_state_max){first, are_defaults};
    h->state_max[1] = (struct replica_state_max){second, are_defaults};
    h->now.ms += 1000;
}

static bool says(const struct proto_reply *reply, const char *text)
{
    struct proto_bytes detail = reply->body.refusal.detail;
    return memmem(detail.data, detail.size, text, strlen(text)) != NULL;
}

/* Nobody holds the values, so no lease ends them. */
static void values_fill_the_state_and_can_be_removed_again(void **state)
{
    (void)state;
    struct harness *h = begin(2);
    set_limits(h, 3 * MIB, MIB, false);
    struct user writer = user_create(h, 1);
    uint64_t empty_bytes = fsm_size(h->core->fsm);
    struct proto_reply refusal;
    unsigned count = fill(&writer, &refusal);
    assert_in_range(count, MIB / (5 * KIB), MIB / (4 * KIB) + 20);
    assert_int_equal(refusal.status, PROTO_STATUS_STATE_FULL);
    assert_true(says(&refusal, "state-max, which is 1MiB on node 2:"));
    assert_true(says(&refusal, "raise state-max there"));
    assert_int_equal(harness_logged(h, "limit=state-max"), 2);

    /* Others go on with the keys that are there. */
    struct user other = user_create(h, 2);
    assert_int_equal(leave_value(&other, key_of(0), -1).status, PROTO_STATUS_OK);
    assert_int_equal(leave_value(&other, key_of(0), PROTO_VALUE_BYTES_MAX).status, PROTO_STATUS_OK);
    assert_int_equal(leave_value(&other, "new", PROTO_VALUE_BYTES_MAX).status, PROTO_STATUS_STATE_FULL);
    struct proto_request renew = harness_renew(2, other.session, other.next_id++);
    harness_send(h, other.connection, &renew);
    harness_turn(h, 200);
    harness_commit(h);
    (void)harness_expect(h, other.connection, renew.id, PROTO_STATUS_OK);

    for (unsigned i = 0; i < count; i++) {
        assert_int_equal(leave_value(&other, key_of(i), 0).status, PROTO_STATUS_OK);
    }
    assert_true(fsm_size(h->core->fsm) < empty_bytes + 4 * KIB);
    /* The other session takes some room. One large value less leaves room for some small ones. */
    assert_in_range(fill(&writer, &refusal), count - 10, count + 30);
    harness_destroy(h);
}

static void only_a_limit_that_somebody_set_refuses_at_level_1(void **state)
{
    (void)state;
    struct harness *h = begin(1);
    set_limits(h, 3 * MIB, MIB, true);
    struct user writer = user_create(h, 1);
    for (unsigned i = 0; i < 300; i++) {
        assert_int_equal(leave_value(&writer, key_of(i), PROTO_VALUE_BYTES_MAX).status, PROTO_STATUS_OK);
    }
    assert_int_equal(harness_logged(h, "event=state_large"), 1);
    assert_int_equal(harness_logged(h, "state_max=1MiB node=2"), 1);
    h->state_max[0].is_default = false;
    h->now.ms += 1000;
    struct proto_reply refusal;
    unsigned count = fill(&writer, &refusal);
    assert_in_range(count, 3 * MIB / (5 * KIB), 3 * MIB / (4 * KIB));
    assert_true(says(&refusal, "3MiB on node 1:"));
    harness_destroy(h);
}

static void a_default_refuses_at_level_2(void **state)
{
    (void)state;
    struct harness *h = begin(2);
    set_limits(h, MIB, 0, true);
    struct user writer = user_create(h, 1);
    struct proto_reply refusal;
    (void)fill(&writer, &refusal);
    assert_true(says(&refusal, "1MiB on node 1 (a quarter of its memory):"));
    harness_destroy(h);
}

/* Sessions have an eighth more room, and those that are open keep theirs. */
static void sessions_do_not_fill_the_state_for_ever(void **state)
{
    (void)state;
    struct harness *h = begin(2);
    set_limits(h, MIB, 0, false);
    struct user writer = user_create(h, 1);
    struct proto_reply refusal;
    (void)fill(&writer, &refusal);
    unsigned opened = 0;
    struct proto_request open = {.id = 0};
    struct proto_reply reply = {.status = PROTO_STATUS_OK};
    for (; reply.status == PROTO_STATUS_OK && opened < 2000; opened++) {
        open = harness_open(2, 1000 + opened, 600000);
        memcpy(open.secret, &opened, sizeof(opened));
        reply = ask(&writer, &open, NULL);
    }
    assert_int_equal(reply.status, PROTO_STATUS_STATE_FULL);
    assert_in_range(opened, 100, 1000);
    opened -= 2;
    memcpy(open.secret, &opened, sizeof(opened));
    assert_int_equal(ask(&writer, &open, NULL).status, PROTO_STATUS_OK);
    harness_destroy(h);
}

/* Its first answer was lost: the lock must not be granted and refused. */
static void a_request_that_was_executed_is_answered_again(void **state)
{
    (void)state;
    struct harness *h = begin(2);
    set_limits(h, MIB, 0, false);
    struct user holder = user_create(h, 1);
    struct proto_request acquire = harness_acquire(1, holder.session, holder.next_id++, "held", 0);
    assert_int_equal(ask(&holder, &acquire, NULL).status, PROTO_STATUS_OK);
    struct user writer = user_create(h, 2);
    struct proto_reply refusal;
    (void)fill(&writer, &refusal);
    assert_int_equal(ask(&holder, &acquire, NULL).status, PROTO_STATUS_OK);
    harness_destroy(h);
}

/* The first release would take REFUSED for final, though an earlier copy may have been executed. */
static void a_released_client_asks_again(void **state)
{
    (void)state;
    struct harness *h = begin(2);
    set_limits(h, MIB, 0, false);
    struct user writer = user_create(h, 1);
    struct proto_reply refusal;
    (void)fill(&writer, &refusal);
    uint64_t released = harness_connect_silent(h);
    struct proto_hello_request hello = {1, 1, 77, harness_text("test"), 0, {0}, 0};
    struct proto_hello_reply hello_reply;
    harness_hello(h, released, &hello);
    assert_true(harness_take_hello(h, released, &hello_reply));
    struct proto_request acquire = harness_acquire(1, writer.session, writer.next_id++, "new", 0);
    acquire.body.lock_acquire.has_value = true;
    acquire.body.lock_acquire.value = (struct proto_bytes){large_value, PROTO_VALUE_BYTES_MAX};
    harness_send(h, released, &acquire);
    struct proto_reply reply = harness_expect(h, released, acquire.id, PROTO_STATUS_OVERLOADED);
    assert_true(reply.body.refusal.retry_after_ms > 0 && says(&reply, "state-max"));
    harness_destroy(h);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(values_fill_the_state_and_can_be_removed_again),
        cmocka_unit_test(only_a_limit_that_somebody_set_refuses_at_level_1),
        cmocka_unit_test(a_default_refuses_at_level_2),
        cmocka_unit_test(sessions_do_not_fill_the_state_for_ever),
        cmocka_unit_test(a_request_that_was_executed_is_answered_again),
        cmocka_unit_test(a_released_client_asks_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
