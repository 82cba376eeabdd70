/* The streams opened to us: accept, their hello, ours in answer, then whole frames delivered where they lie in the buffer. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/little_endian.h"
#include "node/peers/peer_internal.h"

/* ---- memory ---- */

static void in_closed(void *ctx)
{
    struct peer_in *in = ctx;
    struct peer_link *link = in->owner;
    if (--in->handles > 0) {
        return;
    }
    for (struct peer_in **at = &link->ins; *at != NULL; at = &(*at)->next) {
        if (*at == in) {
            *at = in->next;
            break;
        }
    }
    peer_relay_ended(in);
    proto_buffer_done(&in->rest);
    free(in);
    peer_link_free_if_empty(link);
}

static void in_timer_closed(uv_handle_t *handle)
{
    in_closed(handle->data);
}

void peer_in_close(struct peer_in *in)
{
    if (in->closing) {
        return;
    }
    in->closing = true;
    in->owner->ins_count--;
    stream_close(in->stream);
    uv_close((uv_handle_t *)&in->timer, in_timer_closed);
    struct peer_out *out = peer_out_find(in->owner, in->peer_id);
    if (out != NULL) {
        peer_out_judge(out);
    }
}

bool peer_in_is_open(const struct peer_link *link, uint64_t peer_id)
{
    for (const struct peer_in *in = link->ins; in != NULL; in = in->next) {
        if (in->peer_id == peer_id && !in->closing) {
            return true;
        }
    }
    return false;
}

static void in_time_limit(uv_timer_t *timer)
{
    struct peer_in *in = timer->data;
    if (!in->greeted && !in->relay.outgoing) {
        peer_log_seldom(in->owner, LOGGER_WARNING, 0, "an incoming connection sent no hello message in time", "");
    }
    peer_in_close(in);
}

/* ---- hello ---- */

static const char no_member[] = "rejected: no member of this cluster has its node id";
static const char not_certified[] = "rejected: its certificate does not name this cluster and its node id";
static const char of_former[] = "rejected: it belongs to the former cluster, and is told to stop";

static bool brings_notice(const struct peer_hello *hello)
{
    return hello->node_id == 0 && hello->expected_id == 0 && hello->verdict >= LINK_PROTOCOL_2;
}

/* A node that no member's list has may still be a later member. The reader tells by its first frame. */
static const char *judge_hello(const struct peer_in *in, const struct peer_hello *hello)
{
    const struct peer_options *options = &in->owner->options;
    if (hello->cluster_id != options->cluster_id) {
        return "rejected: it belongs to another cluster";
    }
    if (stream_names(in->stream) == NULL && peer_tls_mode(in->owner) == STREAM_TLS) { /* P6 */
        return "rejected: it does not use TLS, and this node has tls = require";
    }
    if (!peer_is_certified(in->owner, in->stream, hello->node_id)) {
        return not_certified;
    }
    if (hello->relays && (peer_out_find(in->owner, hello->node_id) == NULL || in->owner->relay_callbacks.receive == NULL)) {
        return no_member;
    }
    if (brings_notice(hello)) {
        return NULL;
    }
    if (hello->expected_id != options->node_id) {
        return "rejected: it expects another node at this address";
    }
    bool is_listed = peer_out_find(in->owner, hello->node_id) != NULL;
    bool is_known = is_listed || (hello->node_id != 0 && hello->verdict >= LINK_PROTOCOL_2);
    return hello->node_id == options->node_id || !is_known ? no_member : NULL;
}

/* The newest protocol that both sides speak. */
static enum link_protocol common_protocol(const struct peer_hello *theirs)
{
    if (theirs->verdict <= LINK_PROTOCOL_1) {
        return LINK_PROTOCOL_1;
    }
    return theirs->verdict < LINK_PROTOCOL_NEWEST ? (enum link_protocol)theirs->verdict : LINK_PROTOCOL_NEWEST;
}

static bool in_answer(struct peer_in *in, const struct peer_hello *theirs, uint8_t verdict)
{
    uint8_t bytes[PEER_HELLO_BYTES];
    struct peer_hello hello = {
        .protocol = (uint16_t)common_protocol(theirs),
        .cluster_id = in->owner->options.cluster_id,
        .node_id = in->owner->options.node_id,
        .expected_id = theirs->node_id,
        .verdict = verdict,
        .relays = theirs->relays,
    };
    peer_hello_encode(&hello, bytes);
    return stream_write(in->stream, bytes, sizeof bytes) == 0;
}

/* The peer's other streams: all, or those of which no frame was taken. */
static void close_others(const struct peer_in *in, bool taken_too)
{
    for (struct peer_in *other = in->owner->ins; other != NULL; other = other->next) {
        if (other != in && other->peer_id == in->peer_id && (taken_too || !other->taken)) {
            peer_in_close(other);
        }
    }
}

/* P1, P4: what may still come on an older stream must not mix with what comes on this one. */
static void first_was_taken(struct peer_in *in)
{
    stream_end_pending(in->stream); /* P7 */
    in->taken = true;
    close_others(in, true);
}

/* All who are no member share one line: else whoever reaches the port writes as many as he makes up numbers. */
static void log_refused(const struct peer_in *in, uint64_t node_id, const char *why)
{
    char detail[384] = "";
    bool is_member = peer_out_find(in->owner, node_id) != NULL;
    if (why == not_certified) {
        (void)snprintf(detail, sizeof detail, "the certificate has the names \"%.300s\"", stream_names(in->stream));
    } else if (!is_member) {
        (void)snprintf(detail, sizeof detail, "its node id is %" PRIu64, node_id);
    }
    peer_log_seldom(in->owner, LOGGER_WARNING, is_member ? node_id : 0, why, detail);
}

/* @return false if the stream was closed. */
static bool in_hello(struct peer_in *in, const uint8_t *data)
{
    struct peer_hello hello;
    if (in->relay.outgoing) {
        return peer_relay_answered(in, data);
    }
    const char *why = peer_hello_decode(data, LINK_PROTOCOL_1, &hello);
    if (why != NULL) {
        peer_log_seldom(in->owner, LOGGER_WARNING, 0, why, "");
        peer_in_close(in);
        return false;
    }
    why = judge_hello(in, &hello);
    if (why != NULL) {
        log_refused(in, hello.node_id, why);
        (void)in_answer(in, &hello, 1);
        peer_in_close(in);
        return false;
    }
    in->greeted = true;
    if (peer_out_find(in->owner, hello.node_id) != NULL) {
        stream_end_pending(in->stream); /* P7 */
    }
    if (hello.relays) {
        peer_relay_accepted(in, hello.node_id);
    } else {
        in->peer_id = hello.node_id;
    }
    in->protocol = common_protocol(&hello);
    if (in->peer_id != 0) {
        close_others(in, false); /* P3 */
        (void)uv_timer_stop(&in->timer);
    }
    if (!in_answer(in, &hello, 0)) {
        peer_in_close(in);
        return false;
    }
    return true;
}

/* ---- frames ---- */

/* P4. Without a reader or room it is not sent: the sender comes again. */
static void say_refused(struct peer_in *in)
{
    const struct peer_link *link = in->owner;
    uint8_t bytes[1 + PEER_NOTICE_BYTES_MAX] = {PEER_REFUSED};
    size_t size = 1;
    if (link->answer_size > 0) {
        bytes[0] = PEER_REFUSED_WITH_NOTICE;
        put_u32(bytes + 1, (uint32_t)link->answer_size);
        memcpy(bytes + 1 + PEER_LENGTH_BYTES, link->answer, link->answer_size);
        size += PEER_LENGTH_BYTES + link->answer_size;
    } else if (in->peer_id != 0 && peer_out_find(link, in->peer_id) == NULL) {
        bytes[0] = PEER_REFUSED_AS_STRANGER;
    }
    if (!in->taken && in->protocol >= LINK_PROTOCOL_2) {
        (void)stream_write(in->stream, bytes, size);
    }
}

static size_t frame_bytes_max(const struct peer_in *in)
{
    return in->peer_id == 0 && in->relay.number == 0 ? LINK_NOTICE_BYTES_MAX : LINK_FRAME_BYTES_MAX;
}

/* Take the hello, and deliver whole frames. @return bytes consumed; the stream may be closing afterwards. */
static size_t in_deliver(struct peer_in *in, const uint8_t *data, size_t size)
{
    struct peer_link *link = in->owner;
    size_t at = in->greeted ? 0 : PEER_HELLO_BYTES;
    if (!in->greeted && (size < PEER_HELLO_BYTES || !in_hello(in, data))) {
        return 0;
    }
    while (!in->closing && size - at >= PEER_LENGTH_BYTES) {
        uint32_t length = get_u32(data + at);
        if (length > frame_bytes_max(in)) {
            peer_log_seldom(link, LOGGER_WARNING, in->peer_id, "closed: it sent a frame that is too long",
                            "");
            peer_in_close(in);
            break;
        }
        if (size - at - PEER_LENGTH_BYTES < length) {
            break;
        }
        link->answer_size = 0;
        const uint8_t *frame = data + at + PEER_LENGTH_BYTES;
        at += PEER_LENGTH_BYTES + length;
        if (in->relay.number != 0) {
            peer_relay_deliver(in, (struct proto_bytes){frame, length});
            continue;
        }
        bool taken = link->callbacks.receive(link->callbacks.ctx, in->peer_id, frame, length);
        if (!taken || in->peer_id == 0) {
            if (!in->taken && in->peer_id != 0 && peer_out_find(link, in->peer_id) == NULL) {
                log_refused(in, in->peer_id, link->answer_size > 0 ? of_former : no_member);
            }
            say_refused(in);
            peer_in_close(in);
        } else if (!in->taken) {
            first_was_taken(in);
        }
    }
    return at;
}

static void in_keep(struct peer_in *in, const uint8_t *data, size_t size)
{
    bool kept = proto_buffer_append(&in->rest, data, size);
    LOCKSTEP_ASSERT(kept); /* P3 */
}

static void in_received(void *ctx, const uint8_t *data, size_t size)
{
    struct peer_in *in = ctx;
    if (in->rest.size > 0) {
        in_keep(in, data, size);
        proto_buffer_consume(&in->rest, in_deliver(in, in->rest.data, in->rest.size));
    } else {
        size_t taken = in_deliver(in, data, size);
        in_keep(in, data + taken, in->closing ? 0 : size - taken);
    }
}

static void in_opened(void *ctx)
{
    struct peer_in *in = ctx;
    if (in->relay.outgoing) { /* else the other side speaks first */
        peer_relay_greet(in);
    }
}

static void in_failed(void *ctx, int error, const char *why)
{
    struct peer_in *in = ctx;
    char address[STREAM_ADDRESS_BYTES];
    char detail[TLS_MESSAGE_BYTES];
    if (stream_error_is_tls(error)) {
        stream_address(in->stream, address);
        (void)snprintf(detail, sizeof detail, "%s, from %s", why, address);
        /* Nodes with tls = accept try TLS first, so a wrong mode is normal during a switch. */
        peer_log_seldom(in->owner, error == STREAM_ERROR_MODE ? LOGGER_INFO : LOGGER_WARNING, 0,
                        error == STREAM_ERROR_CERTIFICATE ? "certificate rejected" : "no TLS connection", detail);
    } else if (error == STREAM_ERROR_EVICTED) {
        stream_address(in->stream, address);
        peer_log_seldom(in->owner, LOGGER_WARNING, 0, "closed: too many connections have shown no identity", address);
    }
    peer_in_close(in);
}

/* ---- accepting ---- */

struct peer_in *peer_in_create(struct peer_link *link, enum stream_mode mode)
{
    static const struct stream_events events = {
        .opened = in_opened, .received = in_received, .failed = in_failed, .closed = in_closed};
    struct peer_in *in = calloc(1, sizeof *in);
    LOCKSTEP_ASSERT(in != NULL);
    in->owner = link;
    in->stream = peer_stream_create(link, mode, &events, in);
    proto_buffer_init(&in->rest, PEER_LENGTH_BYTES + LINK_FRAME_BYTES_MAX + PEER_READ_BYTES + STREAM_RECORD_BYTES);
    int rv = uv_timer_init(link->loop, &in->timer);
    LOCKSTEP_ASSERT(rv == 0);
    in->timer.data = in;
    in->handles = 2;
    in->next = link->ins;
    link->ins = in;
    link->ins_count++;
    (void)uv_timer_start(&in->timer, in_time_limit, (uint64_t)2 * link->options.connect_timeout_ms, 0);
    return in;
}

void peer_in_accept(uv_stream_t *listener, int status)
{
    struct peer_link *link = listener->data;
    if (status != 0) {
        peer_log_seldom(link, LOGGER_WARNING, 0, "cannot accept a connection", uv_strerror(status));
        return;
    }
    if (stream_group_pending_count(link->streams) >= PEER_PENDING_MIN + link->options.pending_extra) { /* P7 */
        stream_group_evict(link->streams);
    }
    struct peer_in *in = peer_in_create(link, STREAM_EITHER);
    int rv = stream_accept(in->stream, listener);
    if (rv != 0 || link->closing || link->ins_count - stream_group_pending_count(link->streams) >= PEER_IN_MAX) {
        peer_log_seldom(link, LOGGER_WARNING, 0, "rejected an incoming connection",
                        rv != 0 ? uv_strerror(rv) : "too many");
        peer_in_close(in);
        return;
    }
    peer_tune_in(in->stream);
}
