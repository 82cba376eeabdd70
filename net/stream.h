/* One TCP connection on a libuv loop, plain or with TLS 1.3. A stream carries bytes. Its owner
 * keeps the frames, the queues and all timeouts, including that of the handshake.
 *
 *   stream_create() --> stream_accept(), _adopt() or _connect() --> `opened` --> `received` ...
 *   any state --> `failed`                 any state --> stream_close() --> `closed`
 *
 * Invariants
 *  S1  Events run on the loop's thread, never within a call of this header except stream_poll(),
 *      stream_accept() and stream_group_evict(). An event may call every function but these.
 *  S2  After `failed` or stream_close(), the only event is `closed`. Every stream needs
 *      stream_close(), also if it has failed or never started.
 *  S3  An idle stream holds no buffer. The streams of a group share theirs.
 *  S4  While the worker has a handshake, the loop touches neither its session nor the job's
 *      buffers. The worker never touches a socket, so a slow client cannot block it.
 *  S5  A stream with STREAM_TLS never sends or delivers its owner's bytes without TLS.
 *  S6  The pending streams of a group stay within its limit of memory, whatever their callers send.
 *      The group evicts one to make room; pending.h says which. */
#ifndef LOCKSTEP_NET_STREAM_H
#define LOCKSTEP_NET_STREAM_H

#include <uv.h>

#include "net/tls_credentials.h"

struct stream;
struct stream_group;
struct stream_worker;

enum stream_mode {
    STREAM_PLAIN,
    STREAM_EITHER, /* for accepting: the first bytes decide. Without credentials, TLS fails */
    STREAM_TLS,
};

/* Errors beside those of libuv. UV_EOF: the other side has closed the connection. */
enum stream_error {
    STREAM_ERROR_EVICTED = -5000,     /* S6 */
    STREAM_ERROR_MODE = -5001,        /* only one side uses TLS */
    STREAM_ERROR_CERTIFICATE = -5002, /* one side has rejected the other's certificate */
    STREAM_ERROR_TLS = -5003,         /* any other failure of TLS */
};

static inline bool stream_error_is_tls(int error)
{
    return error <= STREAM_ERROR_MODE;
}

enum {
    STREAM_READ_BYTES_MIN = 16 * 1024,
    /* `received` may bring this much more than was read: a TLS record that began earlier. */
    STREAM_RECORD_BYTES = 17 * 1024,
};

struct stream_events {
    /* The owner may write. An accepted plain stream opens with its first bytes. */
    void (*opened)(void *ctx);
    /* Once per read of the socket. `data` is valid during the call, and `size` is not 0. */
    void (*received)(void *ctx, const uint8_t *data, size_t size);
    /* stream_unsent() has fallen to 0. May be NULL. */
    void (*drained)(void *ctx);
    /* `why` is printable ASCII, valid during the call. It calls the other side "it". */
    void (*failed)(void *ctx, int error, const char *why);
    /* The stream is freed. */
    void (*closed)(void *ctx);
    /* The other side has ended its direction, and the owner may still write. If NULL, this is
     * `failed` with UV_EOF. */
    void (*ended)(void *ctx);
    /* Whether fork() has copied the stream. It then leaves the socket alone. May be NULL. */
    bool (*is_inherited)(void *ctx);
};

/* How a process protects its streams. A stream keeps the credentials that it was created with, so
 * the owner may replace them at any time. */
struct stream_security {
    enum stream_mode mode;
    struct tls_credentials *credentials;
    struct stream_worker *worker; /* of the same loop; NULL: handshakes run on the loop's thread */
    bool urgent;                  /* its handshakes go before most others */
    bool anonymous;               /* do not ask clients for a certificate; it is always optional */
};

/* ---- what streams share ---- */

/* A thread for handshakes. @return NULL if the system has no thread or memory. */
struct stream_worker *stream_worker_create(uv_loop_t *loop);
/* After stream_close() of all its streams. The loop frees it. NULL is fine. */
void stream_worker_close(struct stream_worker *worker);

/* Buffers for streams that read up to `read_bytes` at once. @return NULL without memory. */
struct stream_group *stream_group_create(uv_loop_t *loop, size_t read_bytes);
/* After `closed` of all its streams, or within the last one. NULL is fine. */
void stream_group_free(struct stream_group *group);

/* From now on, a stream that the group accepts is pending: its caller has shown no identity. It
 * may fail with STREAM_ERROR_EVICTED until stream_end_pending(). @return false without memory. */
bool stream_group_limit_pending(struct stream_group *group, size_t bytes_max);
size_t stream_group_pending_count(const struct stream_group *group);
/* Evict one, because the owner needs its place. There must be one. */
void stream_group_evict(struct stream_group *group);

/* ---- a stream; functions that return int give 0 or an error of libuv ---- */

/* `security` is copied; NULL: plain. `events` must stay valid. @return NULL without memory. */
struct stream *stream_create(struct stream_group *group, const struct stream_security *security,
                             const struct stream_events *events, void *ctx);
/* Take the connection that waits at `listener`, from its connection callback. */
int stream_accept(struct stream *stream, uv_stream_t *listener);
/* Its caller has shown an identity. Does nothing if it is not pending. */
void stream_end_pending(struct stream *stream);
bool stream_is_pending(const struct stream *stream);
/* As stream_accept(), for a connected socket, but never pending. The stream owns `fd`, also after
 * an error. */
int stream_adopt(struct stream *stream, int fd);
/* TLS checks the server's certificate against the CA. The owner must check stream_names(). */
int stream_connect(struct stream *stream, const struct sockaddr *address);

/* Write now if it is writable; so collect a turn's output first. The stream copies what the socket
 * does not take. The owner limits this with stream_unsent(). After an error, close the stream. */
int stream_write(struct stream *stream, const void *data, size_t size);
int stream_write_parts(struct stream *stream, const uv_buf_t *parts, unsigned count);
size_t stream_unsent(const struct stream *stream);

/* Stop or continue reading. Bytes that came with the handshake still follow `opened`. */
void stream_pause(struct stream *stream, bool paused);
/* Read once, without waiting for the loop. Not from an event of the same group, and not for a
 * stream in a batch. */
void stream_poll(struct stream *stream);
/* End our direction after the unsent bytes. Reading continues. At most once. */
int stream_shutdown(struct stream *stream);
/* Close at once, and discard the unsent bytes. A second call before `closed` does nothing. */
void stream_close(struct stream *stream);

/* From `opened` until the stream fails. Without credentials, as soon as it is accepted. */
bool stream_is_writable(const struct stream *stream);
/* Whether TCP's own handshake is not complete yet. */
bool stream_is_connecting(const struct stream *stream);
/* After `opened`: the names in the other side's verified certificate, as for
 * tls_credentials_names(). "" if it showed none; NULL without TLS. */
const char *stream_names(const struct stream *stream);
/* For socket options and addresses only; -1 if there is no socket. TCP_NODELAY is set. */
int stream_socket(const struct stream *stream);

enum { STREAM_ADDRESS_BYTES = 56 };
/* The other side as "address:port", or "?:0". */
void stream_address(const struct stream *stream, char ret_text[STREAM_ADDRESS_BYTES]);

#endif
