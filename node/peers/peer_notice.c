/* Notices: one small frame each to some addresses, again and again, whoever listens there (peer_internal.h has the format). They have
 * no place among the peers: one may lead to a node that has the node-id of a peer, or this node's own.
 *
 *   RESTS --next round--> WAITS --> LOOKED_UP --> RESTS, and a stream: connect, hello, their hello, the frame, their answer
 *
 *  O1  One name at a time is looked up: the resolver has few threads, and the peers need them.
 *  O2  An address has one stream at a time. It ends when the next round begins, at the latest.
 *  O3  Who is not reached, or refuses, costs no line in the log. Who ends by the notice costs one.
 *  O4  A notice counts as tried when its receiver has answered or ended, or when each address of its name has failed once. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/little_endian.h"
#include "node/peers/peer_internal.h"

enum { ROUND_MS = 2000 };

enum target_state { TARGET_RESTS, TARGET_WAITS, TARGET_LOOKED_UP };

struct notice_stream;

struct target {
    struct link_notice notice;
    enum target_state state;
    struct notice_stream *stream; /* NULL: none */
    unsigned choice;              /* of the addresses that its name stands for, counted all around */
    unsigned addresses_count;     /* of its name, by the last lookup */
    bool was_looked_up;           /* with or without success */
    bool reached;                 /* a stream that carried the notice has ended */
    bool told;                    /* that its process has ended */
};

struct peer_notices {
    struct peer_link *owner;
    uv_timer_t timer;
    bool looking_up;
    unsigned count;
    struct target targets[];
};

/* Outlives its target until libuv has closed it. */
struct notice_stream {
    struct dialer *dialer;
    struct peer_link *link;
    bool in_handshake;
    struct target *target;
    bool sent;
    uint8_t heard[PEER_HELLO_BYTES + 1 + PEER_NOTICE_BYTES_MAX]; /* their hello, then their refusal */
    size_t heard_size;
};

/* ---- memory ---- */

static void handle_gone(struct peer_link *link)
{
    link->handles--;
    peer_link_free_if_empty(link);
}

static void on_timer_closed(uv_handle_t *handle)
{
    struct peer_notices *notices = handle->data;
    struct peer_link *link = notices->owner;
    free(notices);
    handle_gone(link);
}

static void on_stream_closed(void *ctx)
{
    struct notice_stream *stream = ctx;
    struct peer_link *link = stream->link;
    free(stream);
    handle_gone(link);
}

static void stream_end(struct target *target)
{
    struct notice_stream *stream = target->stream;
    if (stream != NULL) {
        target->stream = NULL;
        target->reached = target->reached || stream->sent;
        dialer_close(stream->dialer);
    }
}

/* ---- a stream ---- */

static struct dialer *stream_begin(struct peer_link *link, struct target *target, bool with_tls);
static void lookup_end(struct notice_stream *stream);

static bool send_hello(struct notice_stream *stream)
{
    uint8_t bytes[PEER_HELLO_BYTES];
    const struct peer_hello hello = {
        .protocol = LINK_PROTOCOL_1,
        .cluster_id = stream->link->options.cluster_id,
        .verdict = LINK_PROTOCOL_NEWEST,
    };
    peer_hello_encode(&hello, bytes);
    return stream_write(dialer_stream(stream->dialer), bytes, sizeof bytes) == 0;
}

static bool send_notice(struct notice_stream *stream)
{
    const struct link_notice *notice = &stream->target->notice;
    uint8_t bytes[PEER_NOTICE_BYTES_MAX];
    put_u32(bytes, notice->size);
    memcpy(bytes + PEER_LENGTH_BYTES, notice->frame, notice->size);
    stream->sent = stream_write(dialer_stream(stream->dialer), bytes, PEER_LENGTH_BYTES + notice->size) == 0;
    return stream->sent;
}

static bool is_welcome(const struct notice_stream *stream)
{
    struct peer_hello hello;
    return peer_hello_decode(stream->heard, LINK_PROTOCOL_NEWEST, &hello) == NULL && hello.verdict == 0 &&
           hello.protocol >= LINK_PROTOCOL_2 && hello.cluster_id == stream->link->options.cluster_id;
}

/* O3 */
static void tell_end(struct notice_stream *stream)
{
    struct target *target = stream->target;
    const struct peer_callbacks *callbacks = &stream->link->callbacks;
    char line[512];
    if (!target->told) {
        target->told = true;
        (void)snprintf(line, sizeof line,
                       "node %" PRIu64 " of the former cluster, at %s, has heard that it was replaced, and stops",
                       target->notice.node_id, target->notice.address);
        callbacks->log(callbacks->ctx, LOGGER_INFO, line);
    }
}

/* Any byte behind their hello is a refusal, which may bring a notice. @return whether a part is still to come. */
static bool take_refusal(struct notice_stream *stream)
{
    const struct peer_callbacks *callbacks = &stream->link->callbacks;
    const uint8_t *refusal = stream->heard + PEER_HELLO_BYTES;
    size_t size = stream->heard_size - PEER_HELLO_BYTES;
    if (!stream->sent || refusal[0] != PEER_REFUSED_WITH_NOTICE) {
        return false;
    }
    size_t length = size < 1 + PEER_LENGTH_BYTES ? 0 : get_u32(refusal + 1);
    if (size < 1 + PEER_LENGTH_BYTES + length) {
        return length <= LINK_NOTICE_BYTES_MAX;
    }
    (void)callbacks->receive(callbacks->ctx, 0, refusal + 1 + PEER_LENGTH_BYTES, length);
    return false;
}

static void on_received(void *ctx, const uint8_t *data, size_t size)
{
    struct notice_stream *stream = ctx;
    bool goes_on = size <= sizeof stream->heard - stream->heard_size;
    if (goes_on) {
        memcpy(stream->heard + stream->heard_size, data, size);
        stream->heard_size += size;
    }
    if (goes_on && stream->heard_size >= PEER_HELLO_BYTES) {
        goes_on = stream->heard_size > PEER_HELLO_BYTES ? take_refusal(stream) : is_welcome(stream) && send_notice(stream);
    }
    if (!goes_on) {
        stream_end(stream->target);
    }
}

static void on_failed(void *ctx, int error, const char *why)
{
    struct notice_stream *stream = ctx;
    (void)why; /* O3 */
    if (stream->target->state == TARGET_LOOKED_UP) {
        lookup_end(stream);
    }
    if (error == UV_EOF && stream->sent) {
        tell_end(stream); /* who stays refuses it */
    }
    stream_end(stream->target);
    if (stream->in_handshake && peer_may_try_plain(stream->link, error)) {
        const struct dial_target same = {.address = dialer_address(stream->dialer)};
        if (dialer_start(stream_begin(stream->link, stream->target, false), &same) != 0) {
            stream_end(stream->target);
        }
    }
}

static void on_opened(void *ctx)
{
    struct notice_stream *stream = ctx;
    stream->in_handshake = false;
    if (!peer_is_certified(stream->link, dialer_stream(stream->dialer), 0) || !send_hello(stream)) {
        stream_end(stream->target);
    }
}

static struct dialer *stream_begin(struct peer_link *link, struct target *target, bool with_tls)
{
    static const struct stream_events events = {
        .opened = on_opened, .received = on_received, .failed = on_failed, .closed = on_stream_closed};
    struct notice_stream *stream = calloc(1, sizeof *stream);
    LOCKSTEP_ASSERT(stream != NULL && target->stream == NULL);
    stream->dialer = peer_dialer_create(link, with_tls, &events, stream);
    link->handles++;
    stream->link = link;
    stream->in_handshake = with_tls;
    stream->target = target;
    target->stream = stream;
    return stream->dialer;
}

/* ---- rounds ---- */

static void look_up_next(struct peer_notices *notices);

/* With or without success. */
static void lookup_end(struct notice_stream *stream)
{
    struct peer_notices *notices = stream->link->notices;
    struct target *target = stream->target;
    target->state = TARGET_RESTS;
    target->was_looked_up = true;
    target->addresses_count = dialer_addresses_count(stream->dialer);
    target->choice += target->addresses_count > 0;
    notices->looking_up = false;
    look_up_next(notices);
}

static void on_resolved(void *ctx)
{
    lookup_end(ctx);
}

static void look_up(struct peer_notices *notices, struct target *target)
{
    struct dialer *dialer = stream_begin(notices->owner, target, peer_tls_mode(notices->owner) != STREAM_PLAIN);
    notices->looking_up = true;
    target->state = TARGET_LOOKED_UP;
    int error = peer_dial(dialer, target->notice.address, target->choice, on_resolved);
    if (error != 0) {
        on_failed(target->stream, error, "");
    }
}

/* O1 */
static void look_up_next(struct peer_notices *notices)
{
    for (unsigned i = 0; i < notices->count && !notices->looking_up; i++) {
        if (notices->targets[i].state == TARGET_WAITS) {
            look_up(notices, &notices->targets[i]);
        }
    }
}

static void on_round(uv_timer_t *timer)
{
    struct peer_notices *notices = timer->data;
    for (unsigned i = 0; i < notices->count; i++) {
        struct target *target = &notices->targets[i];
        if (target->state == TARGET_RESTS) {
            stream_end(target); /* O2 */
            target->state = TARGET_WAITS;
        }
    }
    look_up_next(notices);
}

/* ---- the seam ---- */

static void notices_end(struct peer_notices *notices)
{
    for (unsigned i = 0; i < notices->count; i++) {
        stream_end(&notices->targets[i]);
    }
    uv_close((uv_handle_t *)&notices->timer, on_timer_closed);
}

/* O4 */
bool peer_notices_tried(const struct peer_link *link)
{
    const struct peer_notices *notices = link->notices;
    for (unsigned i = 0; notices != NULL && i < notices->count; i++) {
        const struct target *target = &notices->targets[i];
        unsigned failures = target->choice - (target->stream != NULL && target->state == TARGET_RESTS);
        if (!target->reached && (!target->was_looked_up || failures < target->addresses_count)) {
            return false;
        }
    }
    return true;
}

void peer_notices_set(struct peer_link *link, const struct link_notice *notices, unsigned count)
{
    LOCKSTEP_ASSERT(count <= LINK_NOTICES_MAX);
    if (link->notices != NULL) {
        notices_end(link->notices);
        link->notices = NULL;
    }
    if (count == 0 || link->closing) {
        return;
    }
    struct peer_notices *set = calloc(1, sizeof *set + count * sizeof set->targets[0]);
    LOCKSTEP_ASSERT(set != NULL);
    set->owner = link;
    set->count = count;
    for (unsigned i = 0; i < count; i++) {
        LOCKSTEP_ASSERT(notices[i].size <= LINK_NOTICE_BYTES_MAX);
        set->targets[i].notice = notices[i];
    }
    int rv = uv_timer_init(link->loop, &set->timer);
    LOCKSTEP_ASSERT(rv == 0);
    set->timer.data = set;
    link->handles++;
    link->notices = set;
    (void)uv_timer_start(&set->timer, on_round, 0, ROUND_MS);
}
