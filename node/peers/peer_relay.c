/* See peer_relay.h. Both ends are a struct peer_in, which reads the hello and the frames. */
#include "node/peers/peer_relay.h"

#include "common/little_endian.h"
#include "node/peers/peer_internal.h"

static struct peer_in *find(const struct link *seam, uint64_t stream)
{
    struct peer_in *in = ((const struct peer_link *)seam)->ins;
    while (in != NULL && (in->relay.number != stream || in->closing)) {
        in = in->next;
    }
    return in;
}

static void begin(struct peer_in *in, uint64_t peer_id)
{
    in->relay.number = ++in->owner->last_relay;
    in->relay.peer_id = peer_id;
    proto_buffer_init(&in->relay.queue, PEER_RELAY_QUEUE_BYTES_MAX);
}

void peer_relay_listen(struct link *seam, const struct peer_relay_callbacks *callbacks)
{
    ((struct peer_link *)seam)->relay_callbacks = *callbacks;
}

uint64_t peer_relay_connect(struct link *seam, uint64_t peer_id)
{
    struct peer_link *link = (struct peer_link *)seam;
    const struct peer_out *out = peer_out_find(link, peer_id);
    if (out == NULL || out->state != OUT_UP || out->protocol < LINK_PROTOCOL_2) {
        return 0;
    }
    struct peer_in *in = peer_in_create(link, out->with_tls ? STREAM_TLS : STREAM_PLAIN);
    if (stream_connect(in->stream, (const struct sockaddr *)&out->was_up) != 0) {
        peer_in_close(in);
        return 0;
    }
    begin(in, peer_id);
    in->relay.outgoing = true;
    return in->relay.number;
}

void peer_relay_greet(struct peer_in *in)
{
    const struct peer_options *options = &in->owner->options;
    const struct peer_hello hello = {.protocol = LINK_PROTOCOL_1,
                                     .cluster_id = options->cluster_id,
                                     .node_id = options->node_id,
                                     .expected_id = in->relay.peer_id,
                                     .verdict = LINK_PROTOCOL_NEWEST,
                                     .relays = true};
    uint8_t bytes[PEER_HELLO_BYTES];
    peer_hello_encode(&hello, bytes);
    peer_tune_out(in->owner, in->stream);
    if (!peer_is_certified(in->owner, in->stream, in->relay.peer_id) ||
        stream_write(in->stream, bytes, sizeof bytes) != 0) {
        peer_in_close(in);
    }
}

bool peer_relay_answered(struct peer_in *in, const uint8_t *data)
{
    const struct peer_relay_callbacks *callbacks = &in->owner->relay_callbacks;
    struct peer_hello hello;
    if (peer_hello_decode(data, LINK_PROTOCOL_NEWEST, &hello) != NULL || !hello.relays || hello.verdict != 0 ||
        hello.cluster_id != in->owner->options.cluster_id || hello.node_id != in->relay.peer_id) {
        peer_in_close(in);
        return false;
    }
    in->greeted = true;
    (void)uv_timer_stop(&in->timer);
    callbacks->connected(callbacks->ctx, in->relay.number, stream_names(in->stream) != NULL);
    return true;
}

void peer_relay_accepted(struct peer_in *in, uint64_t peer_id)
{
    for (struct peer_in *other = in->owner->ins; other != NULL; other = other->next) {
        if (other->relay.peer_id == peer_id && !other->relay.outgoing) {
            peer_in_close(other); /* P3 */
        }
    }
    begin(in, peer_id);
    (void)uv_timer_stop(&in->timer);
}

void peer_relay_deliver(struct peer_in *in, struct proto_bytes frame)
{
    const struct peer_relay_callbacks *callbacks = &in->owner->relay_callbacks;
    if (!callbacks->receive(callbacks->ctx, in->relay.number, stream_names(in->stream) != NULL, frame)) {
        peer_log_seldom(in->owner, LOGGER_WARNING, in->relay.peer_id, "relay closed: it sent an invalid message", "");
        peer_in_close(in);
    }
}

void peer_relay_send(struct link *seam, uint64_t stream, struct proto_bytes head, struct proto_bytes rest)
{
    struct peer_in *in = find(seam, stream);
    if (in != NULL) {
        uint8_t length[PEER_LENGTH_BYTES];
        put_u32(length, head.size + rest.size);
        /* peer_relay_flush() sees a failure. */
        (void)proto_buffer_append(&in->relay.queue, length, sizeof length);
        (void)proto_buffer_append(&in->relay.queue, head.data, head.size);
        (void)proto_buffer_append(&in->relay.queue, rest.data, rest.size);
        peer_link_wake(in->owner);
    }
}

size_t peer_relay_queued(const struct link *seam, uint64_t stream)
{
    const struct peer_in *in = find(seam, stream);
    return in == NULL ? 0 : in->relay.queue.size + stream_unsent(in->stream);
}

void peer_relay_flush(struct peer_in *in)
{
    struct proto_buffer *queue = &in->relay.queue;
    if (in->closing || in->relay.number == 0) {
        return;
    }
    if (queue->failed || peer_out_find(in->owner, in->relay.peer_id) == NULL) {
        peer_log_seldom(in->owner, queue->failed ? LOGGER_WARNING : LOGGER_INFO, in->relay.peer_id, "relay closed",
                        queue->failed ? "it does not read, and the queue is full" : "it is no longer a member");
        peer_in_close(in);
    } else if (queue->size > 0 && stream_unsent(in->stream) == 0) {
        if (stream_write(in->stream, queue->data, queue->size) != 0) {
            peer_in_close(in);
        }
        proto_buffer_clear(queue);
    }
}

void peer_relay_close(struct link *seam, uint64_t stream)
{
    struct peer_in *in = find(seam, stream);
    if (in != NULL) {
        peer_in_close(in);
    }
}

void peer_relay_ended(struct peer_in *in)
{
    const struct peer_relay_callbacks *callbacks = &in->owner->relay_callbacks;
    proto_buffer_done(&in->relay.queue);
    if (in->relay.number != 0 && !in->owner->closing) {
        callbacks->closed(callbacks->ctx, in->relay.number);
    }
}
