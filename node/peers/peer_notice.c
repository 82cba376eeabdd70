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
    bool timer_closed;
    bool ended; /* goes when its timer is closed, and no name is looked up */
    bool looking_up;
    uv_getaddrinfo_t lookup;
    struct target *looked_up;
    unsigned count;
    struct target targets[];
};

/* Outlives its target until libuv has closed it. */
struct notice_stream {
    struct stream *stream;
    struct peer_link *link;
    struct sockaddr_storage address;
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

static void notices_free_if_done(struct peer_notices *notices)
{
    if (notices->ended && notices->timer_closed && !notices->looking_up) {
        struct peer_link *link = notices->owner;
        free(notices);
        handle_gone(link);
    }
}

static void on_timer_closed(uv_handle_t *handle)
{
    struct peer_notices *notices = handle->data;
    notices->timer_closed = true;
    notices_free_if_done(notices);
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
        stream_close(stream->stream);
    }
}

/* ---- a stream ---- */

static void connect_to(struct peer_link *link, struct target *target, const struct sockaddr_storage *address, bool with_tls);

static bool send_hello(struct notice_stream *stream)
{
    uint8_t bytes[PEER_HELLO_BYTES];
    const struct peer_hello hello = {
        .protocol = LINK_PROTOCOL_1,
        .cluster_id = stream->link->options.cluster_id,
        .verdict = LINK_PROTOCOL_NEWEST,
    };
    peer_hello_encode(&hello, bytes);
    return stream_write(stream->stream, bytes, sizeof bytes) == 0;
}

static bool send_notice(struct notice_stream *stream)
{
    const struct link_notice *notice = &stream->target->notice;
    uint8_t bytes[PEER_NOTICE_BYTES_MAX];
    put_u32(bytes, notice->size);
    memcpy(bytes + PEER_LENGTH_BYTES, notice->frame, notice->size);
    stream->sent = stream_write(stream->stream, bytes, PEER_LENGTH_BYTES + notice->size) == 0;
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
    if (error == UV_EOF && stream->sent) {
        tell_end(stream); /* who stays refuses it */
    }
    stream_end(stream->target);
    if (stream->in_handshake && peer_may_try_plain(stream->link, error)) {
        connect_to(stream->link, stream->target, &stream->address, false);
    }
}

static void on_opened(void *ctx)
{
    struct notice_stream *stream = ctx;
    stream->in_handshake = false;
    if (!peer_is_certified(stream->link, stream->stream, 0) || !send_hello(stream)) {
        stream_end(stream->target);
    }
}

static void connect_to(struct peer_link *link, struct target *target, const struct sockaddr_storage *address, bool with_tls)
{
    static const struct stream_events events = {
        .opened = on_opened, .received = on_received, .failed = on_failed, .closed = on_stream_closed};
    struct notice_stream *stream = calloc(1, sizeof *stream);
    LOCKSTEP_ASSERT(stream != NULL && target->stream == NULL);
    stream->stream = peer_stream_create(link, with_tls ? STREAM_TLS : STREAM_PLAIN, &events, stream);
    link->handles++;
    stream->link = link;
    stream->address = *address;
    stream->in_handshake = with_tls;
    stream->target = target;
    target->stream = stream;
    if (stream_connect(stream->stream, (const struct sockaddr *)address) != 0) {
        stream_end(target);
    }
}

/* ---- rounds ---- */

static void look_up_next(struct peer_notices *notices);

static void on_looked_up(uv_getaddrinfo_t *lookup, int status, struct addrinfo *found)
{
    struct peer_notices *notices = lookup->data;
    struct target *target = notices->looked_up;
    notices->looking_up = false;
    if (!notices->ended) {
        target->state = TARGET_RESTS;
        target->was_looked_up = true;
        target->addresses_count = 0;
        for (const struct addrinfo *at = status == 0 ? found : NULL; at != NULL; at = at->ai_next) {
            target->addresses_count++;
        }
        if (status == 0) {
            const struct addrinfo *chosen = peer_address_choose(found, target->choice++);
            struct sockaddr_storage address = {0};
            memcpy(&address, chosen->ai_addr, chosen->ai_addrlen);
            connect_to(notices->owner, target, &address, peer_tls_mode(notices->owner) != STREAM_PLAIN);
        }
        look_up_next(notices);
    }
    uv_freeaddrinfo(found);
    notices_free_if_done(notices);
}

static bool look_up(struct peer_notices *notices, struct target *target)
{
    char host[PEER_ADDRESS_BYTES_MAX + 1], port[16];
    const struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
    notices->looked_up = target;
    notices->looking_up =
        peer_address_split(target->notice.address, host, sizeof host, port, sizeof port) &&
        uv_getaddrinfo(notices->owner->loop, &notices->lookup, on_looked_up, host, port, &hints) == 0;
    target->state = notices->looking_up ? TARGET_LOOKED_UP : TARGET_RESTS;
    target->was_looked_up = target->was_looked_up || !notices->looking_up;
    return notices->looking_up;
}

/* O1 */
static void look_up_next(struct peer_notices *notices)
{
    for (unsigned i = 0; i < notices->count && !notices->looking_up; i++) {
        if (notices->targets[i].state == TARGET_WAITS) {
            (void)look_up(notices, &notices->targets[i]);
        }
    }
}

static void on_round(uv_timer_t *timer)
{
    struct peer_notices *notices = timer->data;
    for (unsigned i = 0; i < notices->count; i++) {
        struct target *target = &notices->targets[i];
        stream_end(target); /* O2 */
        target->state = target->state == TARGET_RESTS ? TARGET_WAITS : target->state;
    }
    look_up_next(notices);
}

/* ---- the seam ---- */

static void notices_end(struct peer_notices *notices)
{
    notices->ended = true;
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
        unsigned failures = target->choice - (target->stream != NULL);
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
    set->timer.data = set->lookup.data = set;
    link->handles++;
    link->notices = set;
    (void)uv_timer_start(&set->timer, on_round, 0, ROUND_MS);
}
