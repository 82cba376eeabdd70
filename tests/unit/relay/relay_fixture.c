/* See relay_fixture.h. */
#include "tests/unit/relay/relay_fixture.h"

#include <stdlib.h>

#include "common/assert.h"
#include "common/little_endian.h"

static uint64_t to_connect(void *ctx, uint64_t node_id)
{
    struct side *side = ctx;
    (void)node_id;
    return ++side->stream;
}

static void to_send(void *ctx, uint64_t stream, struct proto_bytes head, struct proto_bytes rest)
{
    struct side *side = ctx;
    uint8_t length[4];
    (void)stream;
    put_u32(length, head.size + rest.size);
    assert_true(proto_buffer_append(&side->sent, length, sizeof length) &&
                proto_buffer_append(&side->sent, head.data, head.size) &&
                proto_buffer_append(&side->sent, rest.data, rest.size));
}

static size_t to_queued(void *ctx, uint64_t stream)
{
    const struct side *side = ctx;
    (void)stream;
    return side->backlog;
}

static void to_close(void *ctx, uint64_t stream)
{
    struct side *side = ctx;
    (void)stream;
    proto_buffer_clear(&side->sent);
}

static void side_init(struct side *side)
{
    struct core_options options;
    core_options_init(&options);
    options.tls = true;
    options.administrators = "uri:admin";
    options.fence_above = 1000;
    options.formation_id = 5;
    options.renew_delay_ms = 0;
    options.connections_max = CONNECTIONS_MAX;
    side->h = harness_create(&options);
    side->h->level_max = 2;
    proto_buffer_init(&side->sent, (size_t)1 << 26);
    core_relay_attach(side->h->core, &(struct core_relay_link){side, to_connect, to_send, to_queued, to_close});
    harness_lead(side->h);
    harness_settle(side->h);
}

struct nodes *nodes_create(bool secured)
{
    struct nodes *nodes = calloc(1, sizeof *nodes);
    LOCKSTEP_ASSERT(nodes != NULL);
    nodes->secured = secured;
    side_init(&nodes->leader);
    side_init(&nodes->follower);
    harness_follow(nodes->follower.h, 2);
    harness_turn(nodes->follower.h, 0);
    core_relay_connected(nodes->follower.h->core, nodes->follower.stream, secured);
    return nodes;
}

void nodes_free(struct nodes *nodes)
{
    assert_int_equal(nodes->leader.h->fatals, 0);
    harness_destroy(nodes->leader.h);
    harness_destroy(nodes->follower.h);
    proto_buffer_done(&nodes->leader.sent);
    proto_buffer_done(&nodes->follower.sent);
    free(nodes);
}

int nodes_setup(void **state)
{
    *state = nodes_create(true);
    return 0;
}

int nodes_teardown(void **state)
{
    nodes_free(*state);
    return 0;
}

static void deliver(const struct nodes *nodes, struct side *from, struct harness *to)
{
    for (size_t at = 0; at < from->sent.size; at += 4 + get_u32(from->sent.data + at)) {
        struct proto_bytes frame = {from->sent.data + at + 4, get_u32(from->sent.data + at)};
        assert_true(core_relay_receive(to->core, to->now, nodes->follower.stream, nodes->secured, frame));
    }
    proto_buffer_clear(&from->sent);
    harness_turn(to, RELAY_POLL_MS);
    harness_commit(to);
    harness_prove(to, true);
}

void nodes_settle(struct nodes *nodes)
{
    for (unsigned round = 0, quiet = 0; quiet < 4; round++) {
        assert_true(round < 10000);
        quiet = nodes->follower.sent.size > 0 ? 0 : quiet + 1;
        deliver(nodes, &nodes->follower, nodes->leader.h);
        quiet = nodes->leader.sent.size > 0 ? 0 : quiet;
        deliver(nodes, &nodes->leader, nodes->follower.h);
    }
}

uint64_t numbered_connect(struct harness *h, uint64_t number, const char *names)
{
    uint64_t connection = harness_connect_silent(h);
    struct proto_hello_reply reply;
    if (names != NULL) {
        core_connection_secured(h->core, connection, names);
    }
    harness_hello(h, connection,
                  &(struct proto_hello_request){.version_min = 1, .version_max = 2, .connection_number = number});
    assert_true(harness_take_hello(h, connection, &reply));
    assert_int_equal(reply.status, PROTO_STATUS_OK);
    return connection;
}

void send_request(struct harness *h, uint64_t connection, struct proto_request request)
{
    harness_send(h, connection, &request);
}
