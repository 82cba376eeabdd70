/* Stations 1 and 10: the sockets of clients. Bytes in become frames for the handler (the core), frames out go through a
 * bounded queue per connection and leave once per turn. Decides nothing about what a frame means.
 *
 * Invariants
 *  N1  A connection's number is never reused.
 *  N2  Memory per connection is bounded: input by one request, or by what was read at once while the handler has no room;
 *      output by queue_bytes_max. An idle one holds neither.
 *  N3  The handler hears `opened` once and `closed` once for each connection it hears of, `closed` last, and never from
 *      within one of its own calls to this header.
 *  N4  What was queued before connections_close() is sent before the connection ends, if its client reads.
 *  N5  Each connection ends by our own clock if its client does nothing: idle, unfinished request, unread output.
 *  N6  One turn writes to at most CONNECTIONS_WRITTEN_MAX connections and closes at most CONNECTIONS_CLOSED_MAX, so that others
 *      do not wait while thousands get answers or disconnect. The next turn continues, oldest first.
 *  N7  If TLS is required, the handler gets no frame of a plain connection from the network.
 *  N8  With TLS, a new connection is pending (stream S6). If TLS is required, it stays so until connections_identified(), and a
 *      newer connection may take its place. So callers without an identity cannot fill count_max.
 *
 * One thread, the loop's. Callbacks of libuv only gather; connections_write() and connections_reap() at the end of the turn write and
 * close. */
#ifndef LOCKSTEP_NODE_SOCKETS_CONNECTION_H
#define LOCKSTEP_NODE_SOCKETS_CONNECTION_H

#include <uv.h>

#include "node/base/logger.h"
#include "node/base/local_time.h"
#include "protocol/message.h"
#include "net/stream_batch.h"

struct connections;

struct connections_options {
    unsigned count_max;       /* more are refused with OVERLOADED; at most CONNECTIONS_MAX */
    unsigned spare_count;     /* of them; the refusal names the limit without these */
    size_t request_bytes_max; /* body of one request */
    size_t queue_bytes_max;   /* waiting for one client; above half of it nothing is read from that client */
    size_t queue_total_bytes_max; /* waiting for all */
    unsigned idle_timeout_ms;     /* since the last whole frame */
    unsigned frame_timeout_ms;    /* since the first byte of an unfinished one */
    unsigned drain_timeout_ms;    /* since the close was asked for */
    unsigned tcp_timeout_ms;      /* TCP_USER_TIMEOUT */
    uint64_t cluster_id, node_id; /* said in the refusal */
    const struct stream_security *security; /* read for each new connection; NULL: TLS is off */
    struct stream_batch *batch;             /* may be NULL */
};

enum { CONNECTIONS_MAX = 1130000, CONNECTIONS_CLOSED_MAX = 256, CONNECTIONS_WRITTEN_MAX = 256 };

enum { CONNECTIONS_PENDING_BYTES_MAX = 32 * 1024 * 1024 }; /* N8 */

/* Who handles frames: the core, or a test. */
struct connections_handler {
    void *ctx;
    struct local_time (*now)(void *ctx); /* the turn's time, for what the callbacks gather */
    void (*opened)(void *ctx, uint64_t connection, const char *name);
    void (*closed)(void *ctx, uint64_t connection);
    /* @return false if there is no room for the frame: it comes again, and nothing after it, once connections_read_on() was
     *         called. */
    bool (*receive)(void *ctx, uint64_t connection, struct proto_bytes body);
    void (*bad_frame)(void *ctx, uint64_t connection, const char *what);
    /* A socket was read, and its frames were handed on. This may call connections_write(). */
    void (*has_read)(void *ctx, size_t size);
    /* The connection uses TLS; before its first frame. `names` is as for stream_names(). */
    void (*secured)(void *ctx, uint64_t connection, const char *names);
    /* The limit for a frame that exceeds request_bytes_max; 0: reject it. May be NULL. */
    size_t (*large_request_bytes)(void *ctx, uint64_t connection);
};

/* The logger must outlive it. Fails only without memory, and then aborts. */
struct connections *connections_create(uv_loop_t *loop, const struct connections_options *options,
                                       const struct connections_handler *handler, struct logger *logger);

/* Take the connection that waits at `listener` (from its connection callback). */
void connections_accept(struct connections *all, uv_stream_t *listener);

/* Take over a socket of the node itself. It is plain, and count_max does not apply. The handler hears `opened` during this
 * call, despite N3. @return the connection's number, or 0 with `fd` closed. */
uint64_t connections_adopt(struct connections *all, int fd, const char *name);

/* N8: its caller has shown an identity. Unknown numbers are fine. */
void connections_identified(struct connections *all, uint64_t connection);

/* Queue a frame; copied. @return false if there is no such connection any more, or it is now closed because it does not
 * read what it is sent. */
bool connections_send(struct connections *all, uint64_t connection, const void *frame, size_t size);

/* Whether nothing is read from it because more than half of queue_bytes_max waits for it. Who sends it more than a little then
 * has it closed although it may be reading. Unknown numbers are not. */
bool connections_is_paused(const struct connections *all, uint64_t connection);

/* The handler has room again for the frame that it did not take. Unknown numbers are fine. */
void connections_read_on(struct connections *all, uint64_t connection);

/* Close once what is queued is sent; nothing more is received from it. Unknown numbers are fine. */
void connections_close(struct connections *all, uint64_t connection, const char *why);

/* Begin of a turn: end what has run out of time. */
void connections_expire(struct connections *all, struct local_time now);
/* End of a turn: write what is queued, one write per connection. */
void connections_write(struct connections *all);
/* After that: close what has ended, and tell the handler. */
void connections_reap(struct connections *all);
/* Whether they have left something for the next turn (N6). */
bool connections_have_work(const struct connections *all);
/* When connections_expire() has something to do. */
struct local_time connections_deadline(const struct connections *all);

/* Close all: `at_once`, which ignores N6, or after what is queued is sent. */
void connections_close_all(struct connections *all, bool at_once);
/* Whether no socket is left (also of those that are closing). Only then connections_free(). */
bool connections_empty(const struct connections *all);
void connections_free(struct connections *all);

struct connections_counts {
    unsigned open;
    uint64_t accepted, refused, closed;
    size_t queued_bytes;
    unsigned tls_open; /* a part of `open` */
    uint64_t tls_handshakes, tls_failures;
};
void connections_counts(const struct connections *all, struct connections_counts *ret_counts);

#endif
