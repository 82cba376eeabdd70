/* The connections that a full node keeps for administrators and for sessions that resume. */
#include <string.h>

#include "tests/unit/relay/relay_fixture.h"

/* @return a session with the secret 1. */
static uint64_t fill(struct harness *h)
{
    for (unsigned i = 1; i < CONNECTIONS_MAX; i++) {
        (void)harness_connect(h);
    }
    return harness_session(h, harness_connect(h), 1, TTL_MS);
}

static void first_request(struct nodes *nodes, struct harness *at, const char *names, struct proto_request request,
                          enum proto_status status)
{
    char detail[PROTO_DETAIL_BYTES_MAX];
    uint64_t client = numbered_connect(at, 1, names);
    send_request(at, client, request);
    nodes_settle(nodes);
    struct proto_reply reply = harness_expect(at, client, request.id, status);
    assert_int_equal(harness_connection(at, client)->closed, status != PROTO_STATUS_OK);
    if (status != PROTO_STATUS_OK) {
        assert_non_null(strstr(core_log_text(reply.body.refusal.detail, detail, sizeof detail),
                               "the leader, is full: the node has reached connections-max, which is 16"));
    }
}

static void story(struct nodes *nodes, struct harness *at)
{
    uint64_t session = fill(nodes->leader.h);
    struct proto_request for_admins = {.kind = PROTO_ACCESS_GET, .id = 1};
    first_request(nodes, at, NULL, harness_open(2, 1, TTL_MS), PROTO_STATUS_OVERLOADED);
    first_request(nodes, at, NULL, harness_renew(2, session, 1), PROTO_STATUS_OVERLOADED);
    first_request(nodes, at, "uri:web", for_admins, PROTO_STATUS_OVERLOADED);
    first_request(nodes, at, NULL, harness_open(1, 1, TTL_MS), PROTO_STATUS_OK);
    first_request(nodes, at, "uri:admin", for_admins, PROTO_STATUS_OK);
    first_request(nodes, at, "uri:admin", for_admins, PROTO_STATUS_OVERLOADED);
}

static void the_first_request_decides(void **state)
{
    struct nodes *nodes = *state;
    story(nodes, nodes->leader.h);
}

static void a_relay_makes_no_more_room(void **state)
{
    struct nodes *nodes = *state;
    story(nodes, nodes->follower.h);
}

static void pings_keep_no_spare_connection(void **state)
{
    struct nodes *nodes = *state;
    struct harness *h = nodes->leader.h;
    (void)fill(h);
    uint64_t client = harness_connect(h);
    send_request(h, client, (struct proto_request){.kind = PROTO_PING, .id = 1});
    harness_turn(h, h->options.hello_timeout_ms);
    assert_true(harness_connection(h, client)->closed);
}

/* admission_spare E2. Its session is from the time before TLS. */
static void a_stranger_gets_a_place_only_with_the_secret_of_a_session(void **state)
{
    struct nodes *nodes = *state;
    struct harness *h = nodes->leader.h;
    uint64_t session = harness_session(h, harness_connect(h), 1, TTL_MS);
    const struct proto_request get = {.kind = PROTO_SESSION_GET, .id = 1, .body.session_get.session_id = session};
    h->core->options.tls_required = true;
    struct harness *places[] = {h, nodes->follower.h}; /* that follower takes everybody */
    for (unsigned i = 0; i < 2; i++) {
        uint64_t placed = h->core->connections.placed_count;
        uint64_t holder = numbered_connect(places[i], 1, "");
        uint64_t stranger = numbered_connect(places[i], 2, "");
        send_request(places[i], holder, harness_renew(1, session, 1 + i));
        send_request(places[i], stranger, get);
        send_request(places[i], stranger, harness_renew(2, session, 3));
        nodes_settle(nodes);
        (void)harness_expect(places[i], holder, 1 + i, PROTO_STATUS_OK);
        (void)harness_expect(places[i], stranger, 1, PROTO_STATUS_DENIED);
        assert_int_equal(h->core->connections.placed_count, placed + 1);
        harness_turn(h, h->options.hello_timeout_ms);
        nodes_settle(nodes);
        assert_true(harness_connection(places[i], stranger)->closed);
        assert_false(harness_connection(places[i], holder)->closed);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        NODES_TEST(the_first_request_decides),
        NODES_TEST(a_relay_makes_no_more_room),
        NODES_TEST(pings_keep_no_spare_connection),
        NODES_TEST(a_stranger_gets_a_place_only_with_the_secret_of_a_session),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
