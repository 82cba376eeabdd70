/* What the files of a stream share. Only stream.c and stream_batch.c touch the socket. */
#ifndef LOCKSTEP_NET_STREAM_INTERNAL_H
#define LOCKSTEP_NET_STREAM_INTERNAL_H

#include <sys/queue.h>

#include "common/assert.h"
#include "net/client_hello.h"
#include "net/pending.h"
#include "net/stream_batch.h"
#include "net/tls_session.h"

/* A stream only moves down this list. */
enum stream_state {
    STREAM_NEW,
    STREAM_OPENING, /* connected; waits for the first bytes, or for the handshake */
    STREAM_OPEN,
    STREAM_FAILED,
    STREAM_CLOSING,
    STREAM_CLOSED, /* libuv has let go; waits for the worker */
};

/* The worker's queues, by priority. A begun handshake holds memory, so it ends before new ones.
 * The last queue has the new ones of sources that have many. */
enum stream_queue { QUEUE_URGENT, QUEUE_BEGUN, QUEUE_NEW, QUEUE_CROWD, QUEUES_COUNT };

/* One step of a handshake. */
struct stream_job {
    TAILQ_ENTRY(stream_job) entry;
    enum stream_queue queue;
    bool queued; /* under the worker's mutex */
    uint64_t queued_at_ns;
    struct stream *stream; /* for the loop only */
    struct tls_session *session;
    struct proto_buffer in, out;
    int error;
};

struct stream_handshake {
    struct stream_job job;
    bool busy;                   /* the worker has `job` (S4) */
    size_t busy_bytes;           /* of its input */
    struct proto_buffer backlog; /* received, and not in the job yet */
    bool heard_tls;              /* the other side's first bytes were a TLS record */
    unsigned steps;              /* that are complete */
    int socket_error;            /* is reported when the bytes before it are processed */
    struct client_hello_scan scan;
};

struct stream_group {
    uv_loop_t *loop;
    size_t read_bytes;
    struct stream_batch *batch;    /* or NULL */
    struct pending_table *pending; /* or NULL */
    size_t pending_bytes_max;
    struct proto_buffer encrypted; /* empty between calls */
    uint8_t buffer[];              /* STREAM_RECORD_BYTES, then read_bytes for the socket */
};

struct stream {
    uv_tcp_t tcp;
    union {
        uv_connect_t connect;
        uv_shutdown_t shutdown;
    };
    struct stream_group *group;
    const struct stream_events *events;
    void *ctx;
    struct stream_security security;
    struct tls_session *session;        /* NULL: plain, or not known yet */
    struct stream_handshake *handshake; /* NULL once it is open */
    size_t handshake_bytes;             /* of input that OpenSSL was given */
    struct pending pending;
    size_t unsent;
    enum stream_state state;
    bool connects, paused, reading, ended;
    bool read_batched, write_batched; /* it is in that list of the batch */
    bool reads_much;                  /* more than a batch has room for */
    int write_error;                  /* of a collected write */
};

/* ---- stream.c ---- */

void stream_fail(struct stream *stream, int error, const char *why);
void stream_fail_socket(struct stream *stream, int error);
/* Write to the socket, without encryption, and empty `bytes`. */
int stream_send_buffer(struct stream *stream, struct proto_buffer *bytes);
/* Tell the owner, then deliver the `size` bytes at stream_input(). */
void stream_open(struct stream *stream, size_t size);
uint8_t *stream_input(const struct stream *stream);
void stream_update_reading(struct stream *stream);
void stream_free(struct stream *stream);
bool stream_is_inherited(const struct stream *stream);
/* The batch has made a transfer. `result` is bytes or -errno. A write causes no event. */
void stream_finish_read(struct stream *stream, const void *data, int result);
void stream_finish_write(struct stream *stream, void *data, size_t size, int result);

/* ---- stream_batch.c ---- */

/* Whether the batch reads for libuv. */
bool stream_batch_reads(const struct stream *stream);
/* Its socket is readable. Events of any stream in the batch may run. */
void stream_batch_read(struct stream *stream);
/* @return whether the batch has collected these `size` bytes. */
bool stream_batch_write(struct stream *stream, const uv_buf_t *parts, unsigned count, size_t size);
/* Send its collected write, if it has one. */
void stream_batch_settle(struct stream *stream);

/* ---- stream_handshake.c ---- */

/* The stream has connected (`size` is 0), or has `size` bytes at stream_input(). */
void stream_handshake_feed(struct stream *stream, size_t size);
void stream_handshake_interrupt(struct stream *stream, int socket_error);
/* How many bytes may be read now. */
size_t stream_handshake_room(const struct stream *stream);
/* Free the handshake. @return false if the worker still has it. */
bool stream_handshake_end(struct stream *stream);
/* The worker has returned the job. */
void stream_handshake_resume(struct stream *stream);

/* ---- stream_pending.c; the first two may evict any stream of the group ---- */

/* It was accepted. */
void stream_pending_begin(struct stream *stream);
/* Its handshake has got bytes, or has made a step. */
void stream_pending_update(struct stream *stream);
/* Whether many pending streams of its source have needed the worker. */
bool stream_is_of_crowd(const struct stream *stream);

/* ---- stream_worker.c ---- */

void stream_worker_submit(struct stream_worker *worker, struct stream_job *job);
/* @return false if it is too late: the job will come back. */
bool stream_worker_cancel(struct stream_worker *worker, struct stream_job *job);

#endif
