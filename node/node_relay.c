/* Connects the core's relay with the relay streams of the link. No decisions. */
#include "node/node_internal.h"
#include "node/peers/peer_relay.h"

static void on_connected(void *ctx, uint64_t stream, bool secured)
{
    struct node *node = ctx;
    core_relay_connected(node->core, stream, secured);
}

static bool on_receive(void *ctx, uint64_t stream, bool secured, struct proto_bytes frame)
{
    struct node *node = ctx;
    return core_relay_receive(node->core, loop_now(node->loop), stream, secured, frame);
}

static void on_closed(void *ctx, uint64_t stream)
{
    struct node *node = ctx;
    core_relay_closed(node->core, stream);
}

static uint64_t to_connect(void *ctx, uint64_t node_id)
{
    return peer_relay_connect(ctx, node_id);
}

static void to_send(void *ctx, uint64_t stream, struct proto_bytes head, struct proto_bytes rest)
{
    peer_relay_send(ctx, stream, head, rest);
}

static size_t to_queued(void *ctx, uint64_t stream)
{
    return peer_relay_queued(ctx, stream);
}

static void to_close(void *ctx, uint64_t stream)
{
    peer_relay_close(ctx, stream);
}

void node_relay_open(struct node *node)
{
    peer_relay_listen(node->link, &(struct peer_relay_callbacks){node, on_connected, on_receive, on_closed});
    core_relay_attach(node->core, &(struct core_relay_link){node->link, to_connect, to_send, to_queued, to_close});
}
