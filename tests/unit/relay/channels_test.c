/* Both ends of the relay (relay Y1 to Y4). */
#include "tests/unit/relay/relay_fixture.h"

static uint64_t relayed_session(struct nodes *nodes, uint64_t connection, uint8_t who)
{
    send_request(nodes->follower.h, connection, harness_open(who, 1, TTL_MS));
    nodes_settle(nodes);
    return harness_expect(nodes->follower.h, connection, 1, PROTO_STATUS_OK).body.session.session_id;
}

static void the_leader_answers_locks_and_pings_and_the_follower_the_rest(void **state)
{
    struct nodes *nodes = *state;
    struct harness *follower = nodes->follower.h;
    uint64_t client = numbered_connect(follower, 1, NULL);
    uint64_t session = relayed_session(nodes, client, 1);
    send_request(follower, client, (struct proto_request){.kind = PROTO_PING, .id = 2});
    send_request(follower, client, harness_acquire(1, session, 3, "k", 0));
    send_request(follower, client, (struct proto_request){.kind = PROTO_CLUSTER_STATUS, .id = 4});
    harness_turn(follower, 0);
    assert_int_equal(harness_expect(follower, client, 4, PROTO_STATUS_OK).body.cluster.relayed_count, 1);
    nodes_settle(nodes);
    (void)harness_expect(follower, client, 2, PROTO_STATUS_OK);
    (void)harness_expect(follower, client, 3, PROTO_STATUS_OK);
    harness_disconnect(follower, client);
    nodes_settle(nodes);
    assert_int_equal(harness_counts(nodes->leader.h).connections, 0);
}

static void a_client_without_a_number_gets_the_leaders_address(void **state)
{
    struct nodes *nodes = *state;
    uint64_t client = harness_connect(nodes->follower.h);
    send_request(nodes->follower.h, client, harness_open(1, 1, TTL_MS));
    assert_int_equal(harness_expect(nodes->follower.h, client, 1, PROTO_STATUS_NOT_LEADER).body.refusal.leader_id, 2);
}

static void a_lost_stream_closes_its_clients_without_an_answer(void **state)
{
    struct nodes *nodes = *state;
    struct harness *follower = nodes->follower.h;
    uint64_t client = numbered_connect(follower, 1, NULL);
    uint64_t idle = numbered_connect(follower, 2, NULL);
    send_request(follower, client, harness_acquire(1, relayed_session(nodes, client, 1), 2, "k", 0));
    core_relay_closed(follower->core, nodes->follower.stream);
    core_relay_closed(nodes->leader.h->core, nodes->follower.stream);
    harness_expect_nothing(follower, client);
    assert_true(harness_connection(follower, client)->closed);
    assert_int_equal(harness_counts(nodes->leader.h).connections, 0);
    send_request(follower, idle, harness_open(2, 1, TTL_MS));
    (void)harness_expect(follower, idle, 1, PROTO_STATUS_NOT_LEADER);
}

static void a_former_leader_does_not_relay_again(void **state)
{
    struct nodes *nodes = *state;
    nodes->leader.stream = 100;
    harness_follow(nodes->leader.h, 3);
    harness_turn(nodes->leader.h, 0);
    core_relay_connected(nodes->leader.h->core, nodes->leader.stream, true);
    uint64_t client = numbered_connect(nodes->follower.h, 1, NULL);
    send_request(nodes->follower.h, client, harness_open(1, 1, TTL_MS));
    nodes_settle(nodes);
    assert_int_equal(harness_expect(nodes->follower.h, client, 1, PROTO_STATUS_NOT_LEADER).body.refusal.leader_id, 3);
}

static void a_late_relayed_copy_does_not_take_the_wait(void **state)
{
    struct nodes *nodes = *state;
    struct harness *leader = nodes->leader.h;
    uint64_t holder = harness_connect(leader);
    uint64_t held = harness_session(leader, holder, 1, TTL_MS);
    uint64_t token = harness_lock(leader, holder, 1, held, 1, "k");
    uint64_t direct = numbered_connect(leader, 2, NULL);
    struct proto_request acquire = harness_acquire(2, harness_session(leader, direct, 2, TTL_MS), 1, "k", 5000);
    send_request(leader, direct, acquire);
    send_request(nodes->follower.h, numbered_connect(nodes->follower.h, 1, NULL), acquire);
    nodes_settle(nodes);
    send_request(leader, holder, harness_release(1, held, 2, "k", token));
    nodes_settle(nodes);
    (void)harness_expect(leader, direct, 1, PROTO_STATUS_OK);
}

static void an_identity_travels_only_through_tls(void **state)
{
    struct nodes *nodes = *state;
    struct harness *follower = nodes->follower.h;
    struct proto_request for_admins = {.kind = PROTO_ACCESS_GET, .id = 1};
    uint64_t admin = numbered_connect(follower, 1, "dns:a uri:admin");
    uint64_t web = numbered_connect(follower, 2, "uri:web");
    send_request(follower, admin, for_admins);
    send_request(follower, web, for_admins);
    struct proto_bytes open = {nodes->follower.sent.data + 4, nodes->follower.sent.data[0]};
    assert_false(core_relay_receive(nodes->leader.h->core, nodes->leader.h->now, 9, false, open));
    nodes_settle(nodes);
    (void)harness_expect(follower, admin, 1, PROTO_STATUS_OK);
    (void)harness_expect(follower, web, 1, PROTO_STATUS_DENIED);

    struct nodes *plain = nodes_create(false);
    admin = numbered_connect(plain->follower.h, 1, "uri:admin");
    send_request(plain->follower.h, admin, for_admins);
    (void)harness_expect(plain->follower.h, admin, 1, PROTO_STATUS_NOT_LEADER);
    nodes_free(plain);
}

static void a_leader_that_requires_tls_takes_no_plain_client(void **state)
{
    struct nodes *nodes = *state;
    nodes->leader.h->core->options.tls_required = true;
    uint64_t client = numbered_connect(nodes->follower.h, 1, NULL);
    send_request(nodes->follower.h, client, harness_open(1, 1, TTL_MS));
    nodes_settle(nodes);
    harness_expect_nothing(nodes->follower.h, client);
    assert_true(harness_connection(nodes->follower.h, client)->closed);
}

static void a_client_that_does_not_read_stops_only_itself(void **state)
{
    struct nodes *nodes = *state;
    struct harness *follower = nodes->follower.h;
    uint64_t client = numbered_connect(follower, 1, NULL);
    struct harness_connection *socket = harness_connection(follower, client);
    (void)relayed_session(nodes, client, 1);
    socket->slow = true;
    uint64_t id = 0;
    while (!socket->held) {
        assert_true(++id < RELAY_WINDOW_BYTES);
        send_request(follower, client, (struct proto_request){.kind = PROTO_PING, .id = id});
        if (id % 1000 == 0) {
            nodes_settle(nodes);
        }
    }
    (void)relayed_session(nodes, numbered_connect(follower, 2, NULL), 2);
    assert_true(socket->out.size < RELAY_WINDOW_BYTES + 1000);
    socket->slow = socket->reads_on = false;
    nodes_settle(nodes);
    assert_true(socket->reads_on);
    for (uint64_t i = 1; i < id; i++) {
        (void)harness_expect(follower, client, i, PROTO_STATUS_OK);
    }
}

static void a_full_queue_stops_the_reading(void **state)
{
    struct nodes *nodes = *state;
    uint64_t client = numbered_connect(nodes->follower.h, 1, NULL);
    const struct harness_connection *socket = harness_connection(nodes->follower.h, client);
    uint64_t session = relayed_session(nodes, client, 1);
    nodes->follower.backlog = RELAY_QUEUE_BYTES;
    send_request(nodes->follower.h, client, harness_renew(1, session, 2));
    nodes_settle(nodes);
    assert_true(socket->held && !socket->reads_on);
    nodes->follower.backlog--;
    nodes_settle(nodes);
    assert_true(socket->reads_on);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        NODES_TEST(the_leader_answers_locks_and_pings_and_the_follower_the_rest),
        NODES_TEST(a_client_without_a_number_gets_the_leaders_address),
        NODES_TEST(a_lost_stream_closes_its_clients_without_an_answer),
        NODES_TEST(a_former_leader_does_not_relay_again),
        NODES_TEST(a_late_relayed_copy_does_not_take_the_wait),
        NODES_TEST(an_identity_travels_only_through_tls),
        NODES_TEST(a_leader_that_requires_tls_takes_no_plain_client),
        NODES_TEST(a_client_that_does_not_read_stops_only_itself),
        NODES_TEST(a_full_queue_stops_the_reading),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
