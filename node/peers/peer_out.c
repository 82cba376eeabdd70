/* The streams that we open: one per peer, kept open for as long as the peer is known.
 *
 *   IDLE --timer--> RESOLVING --> CONNECTING --> GREETING --their hello, verdict 0--> UP
 *     ^-- any failure, time limit, end of stream: the queue is emptied, a jittered wait -------'
 *
 * A name is looked up by the system's resolver, which can not be interrupted and has time limits of its own: that of an attempt
 * begins behind it. So one lookup at a time is under way for a peer, and one that takes long is not in vain. A name may stand for
 * several addresses, of which some lead nowhere: an attempt tries one, and if nothing comes of it, the next tries the next.
 *
 * The first attempts after a stream that was up follow nearly at once, for what they tell: if one is refused, and the peer's own
 * stream to us has ended too, then its process has (`gone`). Not only the first: a process that ends closes its streams one
 * by one, and its listener perhaps last. */
#include <stdlib.h>
#include <string.h>

#include "common/little_endian.h"
#include "node/peers/peer_internal.h"

static void out_retry(struct peer_out *out);

/* ---- memory ---- */

static void out_free_if_done(struct peer_out *out)
{
    struct peer_link *link = out->owner;
    if (!out->forgotten || out->handles > 0) {
        return;
    }
    for (struct peer_out **at = &link->outs; *at != NULL; at = &(*at)->next) {
        if (*at == out) {
            *at = out->next;
            break;
        }
    }
    free(out);
    peer_link_free_if_empty(link);
}

static void out_timer_closed(uv_handle_t *handle)
{
    struct peer_out *out = handle->data;
    out->handles--;
    out_free_if_done(out);
}

static void out_stream_closed(void *ctx)
{
    struct peer_out *out = ctx;
    out->handles--;
    out_free_if_done(out);
}

/* ---- the queue ---- */

static void frame_free(struct peer_out *out, struct peer_frame *frame)
{
    for (unsigned i = 0; i < frame->parts_count; i++) {
        if (frame->parts[i].owner != NULL) {
            out->owner->link.release(frame->parts[i].owner);
        }
    }
    free(frame);
}

static void queue_empty(struct peer_out *out)
{
    while (out->first != NULL) {
        struct peer_frame *frame = out->first;
        out->first = frame->next;
        frame_free(out, frame);
    }
    out->last = NULL;
    out->part_at = 0;
    out->offset_at = 0;
    out->queued_bytes = 0;
}

static size_t parts_bytes(const struct link_part *parts, unsigned count, size_t *ret_copied)
{
    size_t size = 0;
    *ret_copied = 0;
    for (unsigned i = 0; i < count; i++) {
        size += parts[i].size;
        *ret_copied += parts[i].owner == NULL ? parts[i].size : 0;
    }
    return size;
}

/* The length and the parts without an owner are copied behind the frame's list of parts; neighbours become one part. */
static struct peer_frame *frame_create(const struct link_part *parts, unsigned count, size_t size, size_t copied)
{
    size_t list = sizeof(struct peer_frame) + (count + 1) * sizeof(struct peer_part);
    struct peer_frame *frame = malloc(list + PEER_LENGTH_BYTES + copied);
    LOCKSTEP_ASSERT(frame != NULL);
    uint8_t *bytes = (uint8_t *)frame + list;
    put_u32(bytes, (uint32_t)size);
    frame->next = NULL;
    frame->parts_count = 1;
    frame->parts[0] = (struct peer_part){.data = bytes, .size = PEER_LENGTH_BYTES};
    bytes += PEER_LENGTH_BYTES;
    for (unsigned i = 0; i < count; i++) {
        struct peer_part *last = &frame->parts[frame->parts_count - 1];
        if (parts[i].owner != NULL) {
            frame->parts[frame->parts_count++] = (struct peer_part){parts[i].data, parts[i].size, parts[i].owner};
        } else if (parts[i].size > 0) {
            memcpy(bytes, parts[i].data, parts[i].size);
            if (last->owner == NULL) {
                last->size += parts[i].size;
            } else {
                frame->parts[frame->parts_count++] = (struct peer_part){.data = bytes, .size = parts[i].size};
            }
            bytes += parts[i].size;
        }
    }
    return frame;
}

bool peer_out_send(struct peer_out *out, const struct link_part *parts, unsigned count)
{
    size_t copied, size = parts_bytes(parts, count, &copied);
    LOCKSTEP_ASSERT(size <= LINK_FRAME_BYTES_MAX);
    if (out->state != OUT_UP || out->queued_bytes + size + PEER_LENGTH_BYTES > out->owner->options.queue_bytes_max) {
        return false;
    }
    struct peer_frame *frame = frame_create(parts, count, size, copied);
    if (out->last == NULL) {
        out->first = frame;
    } else {
        out->last->next = frame;
    }
    out->last = frame;
    out->queued_bytes += size + PEER_LENGTH_BYTES;
    return true;
}

/* ---- failure ---- */

void peer_out_judge(struct peer_out *out)
{
    struct peer_link *link = out->owner;
    if (out->refused && !link->closing && !peer_in_is_open(link, out->peer_id)) {
        out->lost = false; /* told once */
        out->refused = false;
        link->callbacks.gone(link->callbacks.ctx, out->peer_id);
    }
}

/* What another address of the same name refuses says nothing of the process that the stream led to. */
static bool out_is_where_it_was(const struct peer_out *out)
{
    return memcmp(&out->tried, &out->was_up, sizeof out->tried) == 0;
}

/* The present attempt or stream is over, whatever its state. */
static void out_end(struct peer_out *out, const char *reason, int error, const char *cause)
{
    struct peer_link *link = out->owner;
    bool told = out->up_told;
    if (out->state == OUT_UP) {
        out->lost = reason != NULL;
        /* Who is refused with its first frame each time, or takes turns with another of its id, must not do so without a pause. */
        out->tries = uv_now(link->loop) - out->up_ms >= PEER_LIVED_MS ? 0 : out->tries;
    }
    out->refused = out->lost && error == UV_ECONNREFUSED && out_is_where_it_was(out);
    if (out->dialer != NULL) {
        dialer_close(out->dialer);
        out->dialer = NULL;
    }
    out->state = OUT_IDLE;
    out->up_told = false;
    queue_empty(out);
    if (out->forgotten) {
        return;
    }
    if (reason != NULL) {
        char detail[TLS_MESSAGE_BYTES];
        (void)snprintf(detail, sizeof detail, "%.480s%sat %s", cause, *cause == 0 ? "" : ", ", out->address);
        peer_log_seldom(link, LOGGER_WARNING, out->peer_id, reason, detail);
    }
    out_retry(out);
    if (told) {
        link->callbacks.down(link->callbacks.ctx, out->peer_id);
    }
    peer_out_judge(out);
}

static void out_fail(struct peer_out *out, const char *reason, int error)
{
    out_end(out, reason, error, error == 0 ? "" : uv_strerror(error));
}

static void out_time_limit(uv_timer_t *timer)
{
    out_fail(timer->data, "no connection within the time limit", 0);
}

/* ---- writing ---- */

static void queue_consume(struct peer_out *out, size_t size)
{
    out->queued_bytes -= size;
    while (out->first != NULL) {
        struct peer_frame *frame = out->first;
        while (out->part_at < frame->parts_count && size >= frame->parts[out->part_at].size - out->offset_at) {
            size -= frame->parts[out->part_at].size - out->offset_at;
            out->part_at++;
            out->offset_at = 0;
        }
        if (out->part_at < frame->parts_count) {
            out->offset_at += size;
            return;
        }
        out->first = frame->next;
        out->last = out->first == NULL ? NULL : out->last;
        out->part_at = 0;
        frame_free(out, frame);
    }
    LOCKSTEP_ASSERT(size == 0);
}

static unsigned queue_gather(const struct peer_out *out, uv_buf_t *bufs, size_t *ret_size)
{
    unsigned count = 0, part = out->part_at;
    size_t offset = out->offset_at;
    *ret_size = 0;
    for (const struct peer_frame *frame = out->first; frame != NULL; frame = frame->next, part = 0) {
        for (; part < frame->parts_count; part++, offset = 0) {
            if (count == PEER_WRITE_BUFS || *ret_size >= PEER_WRITE_BYTES) {
                return count;
            }
            const struct peer_part *at = &frame->parts[part];
            bufs[count].base = (char *)(uintptr_t)(at->data + offset);
            size_t room = PEER_WRITE_BYTES - *ret_size;
            bufs[count].len = at->size - offset < room ? at->size - offset : room;
            *ret_size += bufs[count++].len;
        }
    }
    return count;
}

/* Write until the socket is full. The stream's `drained` comes back here. */
static void out_flush(void *ctx)
{
    struct peer_out *out = ctx;
    uv_buf_t bufs[PEER_WRITE_BUFS];
    while (out->first != NULL && out->state == OUT_UP && stream_unsent(dialer_stream(out->dialer)) == 0) {
        size_t size;
        unsigned count = queue_gather(out, bufs, &size);
        int error = stream_write_parts(dialer_stream(out->dialer), bufs, count);
        if (error != 0) {
            out_fail(out, "connection lost while writing", error);
            return;
        }
        queue_consume(out, size);
    }
}

/* ---- hello ---- */

static void out_up(struct peer_out *out)
{
    struct peer_link *link = out->owner;
    (void)uv_timer_stop(&out->timer);
    out->state = OUT_UP;
    out->up_ms = uv_now(link->loop);
    out->up_told = true;
    out->was_up = out->tried;
    out->lost = false;
    out->refused = false;
    link->callbacks.up(link->callbacks.ctx, out->peer_id, out->protocol);
}

static const char *judge_greeting(struct peer_out *out)
{
    struct peer_hello hello;
    const struct peer_options *options = &out->owner->options;
    const char *why = peer_hello_decode(out->heard, LINK_PROTOCOL_NEWEST, &hello);
    if (why != NULL) {
        return why;
    }
    if (hello.cluster_id != options->cluster_id) {
        return "its address leads to a node of another cluster";
    }
    if (hello.node_id == options->node_id) {
        return "its address leads to a node with this node's own node-id: correct node-id or peers";
    }
    if (hello.node_id != out->peer_id) {
        return "its address leads to another node";
    }
    out->protocol = (enum link_protocol)hello.protocol;
    return hello.verdict != 0 ? "it rejected this node: see its log" : NULL;
}

/* Bytes on a stream that is up: a refusal, perhaps with a notice, of which a part may still be to come. */
static void out_refused(struct peer_out *out)
{
    const struct peer_callbacks *callbacks = &out->owner->callbacks;
    const char *why = "it sent data on a connection that only this node may send on";
    if (out->protocol >= LINK_PROTOCOL_2 && out->heard[0] == PEER_REFUSED) {
        why = "it rejected this node, because another node has the same node-id: correct node-id, or replace that node if it is "
              "lost";
    } else if (out->protocol >= LINK_PROTOCOL_2 && out->heard[0] == PEER_REFUSED_AS_STRANGER) {
        why = "it rejected this node, because no member of the cluster has its node-id: run lockstep cluster add";
    } else if (out->protocol >= LINK_PROTOCOL_2 && out->heard[0] == PEER_REFUSED_WITH_NOTICE) {
        size_t size = out->heard_size < 1 + PEER_LENGTH_BYTES ? 0 : get_u32(out->heard + 1);
        if (size <= LINK_NOTICE_BYTES_MAX && out->heard_size < 1 + PEER_LENGTH_BYTES + size) {
            return;
        }
        if (size <= LINK_NOTICE_BYTES_MAX) {
            (void)callbacks->receive(callbacks->ctx, 0, out->heard + 1 + PEER_LENGTH_BYTES, size);
            why = "it rejected this node, because it takes it for one of a former cluster";
        }
    }
    out_fail(out, why, 0);
}

static void out_heard(struct peer_out *out)
{
    if (out->state == OUT_UP) {
        out_refused(out);
        return;
    }
    if (out->heard_size < PEER_HELLO_BYTES) {
        return;
    }
    const char *why = judge_greeting(out);
    if (why != NULL) {
        out_fail(out, why, 0);
        return;
    }
    out->heard_size = 0;
    out_up(out);
}

static void out_received(void *ctx, const uint8_t *data, size_t size)
{
    struct peer_out *out = ctx;
    while (size > 0 && out->dialer != NULL) {
        size_t room = (out->state == OUT_UP ? sizeof out->heard : PEER_HELLO_BYTES) - out->heard_size;
        size_t taken = size < room ? size : room;
        LOCKSTEP_ASSERT(taken > 0);
        memcpy(out->heard + out->heard_size, data, taken);
        out->heard_size += taken;
        data += taken;
        size -= taken;
        out_heard(out);
    }
}

static void out_failed(void *ctx, int error, const char *why)
{
    struct peer_out *out = ctx;
    if (out->state == OUT_RESOLVING) {
        out_fail(out, "its address cannot be resolved", error);
    } else if (out->state == OUT_CONNECTING && out->with_tls && peer_may_try_plain(out->owner, error)) {
        out->plain_next = true;
        out_fail(out, NULL, 0);
    } else if (stream_error_is_tls(error)) {
        out_end(out, "no TLS connection", error, why);
    } else if (error == UV_EOF) {
        out_fail(out, "it closed the connection", 0);
    } else {
        out_fail(out, out->state == OUT_CONNECTING ? "cannot connect" : "connection lost", error);
    }
}

static void out_greet(void *ctx)
{
    struct peer_out *out = ctx;
    if (!peer_is_certified(out->owner, dialer_stream(out->dialer), out->peer_id)) {
        out_end(out, "its certificate does not name this cluster and its node id", 0, stream_names(dialer_stream(out->dialer)));
        return;
    }
    uint8_t bytes[PEER_HELLO_BYTES];
    struct peer_hello hello = {
        .protocol = LINK_PROTOCOL_1,
        .cluster_id = out->owner->options.cluster_id,
        .node_id = out->owner->options.node_id,
        .expected_id = out->peer_id,
        .verdict = LINK_PROTOCOL_NEWEST,
    };
    peer_hello_encode(&hello, bytes);
    peer_tune_out(out->owner, dialer_stream(out->dialer));
    out->state = OUT_GREETING;
    out->heard_size = 0;
    int rv = stream_write(dialer_stream(out->dialer), bytes, sizeof bytes);
    if (rv != 0) {
        out_fail(out, "cannot send the hello message", rv);
    }
}

/* ---- connecting ---- */

static void out_resolved(void *ctx)
{
    struct peer_out *out = ctx;
    (void)uv_timer_start(&out->timer, out_time_limit, out->owner->options.connect_timeout_ms, 0);
    out->tried = *dialer_address(out->dialer);
    out->state = OUT_CONNECTING;
}

static void out_attempt(uv_timer_t *timer)
{
    static const struct stream_events events = {
        .opened = out_greet, .received = out_received, .drained = out_flush, .failed = out_failed, .closed = out_stream_closed};
    struct peer_out *out = timer->data;
    out->with_tls = peer_tls_mode(out->owner) != STREAM_PLAIN && !out->plain_next;
    out->plain_next = false;
    out->state = OUT_RESOLVING;
    out->dialer = peer_dialer_create(out->owner, out->with_tls, &events, out);
    out->handles++;
    int rv = peer_dial(out->dialer, out->address, out->choice, out_resolved);
    if (rv == UV_EINVAL && out->state == OUT_RESOLVING) {
        out_fail(out, "its address is not of the form host:port", 0);
    } else if (rv != 0) {
        out_failed(out, rv, uv_strerror(rv));
    }
}

static void out_retry(struct peer_out *out)
{
    uint64_t wait = PEER_RETRY_MS_MIN + peer_random(out->owner, PEER_RETRY_MS_MAX - PEER_RETRY_MS_MIN + 1);
    if (out->plain_next) {
        wait = 0;
    } else if (out->lost && out->tries < PEER_AGAIN_MAX) {
        wait = peer_random(out->owner, ((uint64_t)PEER_AGAIN_MS << out->tries) + 1);
        out->tries++;
    } else {
        out->choice++;
    }
    (void)uv_timer_start(&out->timer, out_attempt, wait, 0);
}

/* ---- open, forget, turn ---- */

void peer_out_open(struct peer_link *link, uint64_t peer_id, const char *address)
{
    LOCKSTEP_ASSERT(strlen(address) <= PEER_ADDRESS_BYTES_MAX);
    struct peer_out *out = calloc(1, sizeof *out);
    LOCKSTEP_ASSERT(out != NULL);
    out->owner = link;
    out->peer_id = peer_id;
    memcpy(out->address, address, strlen(address) + 1);
    int rv = uv_timer_init(link->loop, &out->timer);
    LOCKSTEP_ASSERT(rv == 0);
    out->timer.data = out;
    out->handles = 1;
    out->next = link->outs;
    link->outs = out;
    (void)uv_timer_start(&out->timer, out_attempt, 0, 0);
}

void peer_out_forget(struct peer_out *out)
{
    if (out->forgotten) {
        return;
    }
    out->forgotten = true;
    out_fail(out, NULL, 0);
    uv_close((uv_handle_t *)&out->timer, out_timer_closed);
}

void peer_out_turn(struct peer_out *out)
{
    if (out->forgotten) {
        return;
    }
    if (out->address_changed) {
        out->address_changed = false;
        out_fail(out, NULL, 0);
        return;
    }
    out_flush(out);
}
