/* Lets the streams of one loop share their system calls. libuv still finds the readable sockets.
 * The batch then reads them together, and sends together what their owners write in return.
 *
 * Invariants
 *  B1  The batch reads every socket that a poll has found readable, before the loop's next timers,
 *      idle handles or prepare handles run. It reads as much as libuv would.
 *  B2  The bytes of a stream stay in order. A collected write goes to the socket before the next
 *      write, the shutdown or the close of its stream.
 *  B3  Writes are collected only within a cork. So none is left when the loop waits. Among events,
 *      a write waits for at most STREAM_BATCH_DELAY_NS and one more event.
 *  B4  In a child process of fork(), the batch does not touch an inherited socket.
 *
 * Two things differ for the owner of a stream. A collected write counts in stream_unsent() only
 * after the socket has refused it. And one `received` may follow a stream_pause() that was called
 * outside the stream's own events. */
#ifndef LOCKSTEP_NET_STREAM_BATCH_H
#define LOCKSTEP_NET_STREAM_BATCH_H

#include "net/stream.h"

/* Larger writes and reads take a system call of their own, which costs little beside them. */
enum { STREAM_BATCH_BYTES = 1024 };
enum { STREAM_BATCH_DELAY_NS = 500 * 1000 };

struct stream_batch;

/* It does nothing before stream_batch_start(). @return NULL without memory. */
struct stream_batch *stream_batch_create(uv_loop_t *loop);
/* @return as socket_ring_create(). After an error, the streams work without the batch. */
int stream_batch_start(struct stream_batch *batch);
/* After stream_close() of all its streams. The loop frees it, then calls `closed` unless NULL. */
void stream_batch_close(struct stream_batch *batch, void (*closed)(void *ctx), void *ctx);

/* Before a stream of the group is open. NULL: none. */
void stream_group_set_batch(struct stream_group *group, struct stream_batch *batch);

/* Collect writes until stream_batch_uncork(). Corks may nest; each uncork sends. NULL is fine. */
void stream_batch_cork(struct stream_batch *batch);
void stream_batch_uncork(struct stream_batch *batch);

#endif
