/* An acquire with session id 0 behind its open (pairing G1, G2). */
#include "tests/unit/relay/relay_fixture.h"

static uint64_t send_pair(struct harness *h, uint8_t who, const char *key)
{
    uint64_t client = numbered_connect(h, (uint64_t)who << 32, NULL);
    send_request(h, client, harness_open(who, 9, TTL_MS));
    send_request(h, client, harness_acquire(who, 0, 1, key, 0));
    return client;
}

static uint64_t expect_pair(struct harness *h, uint64_t client, const char *key, enum proto_status status)
{
    uint64_t session = harness_expect(h, client, 9, PROTO_STATUS_OK).body.session.session_id;
    (void)harness_expect(h, client, 1, status);
    assert_int_equal(fsm_session_holds(h->core->fsm, session, proto_text(key)), status == PROTO_STATUS_OK);
    return session;
}

static void pairs_share_an_entry_also_behind_others_in_flight(void **state)
{
    struct harness *h = ((struct nodes *)*state)->leader.h;
    uint64_t first = send_pair(h, 1, "a");
    uint64_t second = send_pair(h, 2, "b");
    harness_turn(h, 0);
    uint64_t third = send_pair(h, 3, "c");
    harness_turn(h, 0);
    assert_int_equal(h->entries_count, 2);
    harness_commit(h);
    (void)expect_pair(h, first, "a", PROTO_STATUS_OK);
    (void)expect_pair(h, second, "b", PROTO_STATUS_OK);
    uint64_t session = expect_pair(h, third, "c", PROTO_STATUS_OK);
    (void)harness_lock(h, third, 3, session, 1, "c"); /* a second execution would find it held */
}

static void a_wrong_prediction_has_no_effect(void **state)
{
    struct harness *h = ((struct nodes *)*state)->leader.h;
    (void)send_pair(h, 1, "a");
    (void)send_pair(h, 1, "a"); /* a copy, which creates no session */
    uint64_t client = send_pair(h, 2, "b");
    harness_settle(h);
    (void)harness_lock(h, client, 2, expect_pair(h, client, "b", PROTO_STATUS_OVERLOADED), 1, "b");
}

static void a_late_copy_reaches_no_existing_session(void **state)
{
    struct harness *h = ((struct nodes *)*state)->leader.h;
    (void)harness_session(h, harness_connect(h), 1, TTL_MS);
    uint64_t client = send_pair(h, 1, "a");
    harness_settle(h);
    (void)expect_pair(h, client, "a", PROTO_STATUS_OVERLOADED);
}

static void a_released_client_needs_a_session_id(void **state)
{
    struct harness *h = ((struct nodes *)*state)->leader.h;
    uint64_t client = harness_connect(h);
    send_request(h, client, harness_acquire(1, 0, 1, "a", 0));
    (void)harness_expect(h, client, 1, PROTO_STATUS_INVALID);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        NODES_TEST(pairs_share_an_entry_also_behind_others_in_flight),
        NODES_TEST(a_wrong_prediction_has_no_effect),
        NODES_TEST(a_late_copy_reaches_no_existing_session),
        NODES_TEST(a_released_client_needs_a_session_id),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
