/* The buffers and the stream_batch that the asynchronous clients of one loop share. All functions
 * run on the loop's thread, or before the loop runs. */
#ifndef LOCKSTEP_CLIENT_C_IO_SHARED_BATCH_H
#define LOCKSTEP_CLIENT_C_IO_SHARED_BATCH_H

#include "net/stream_batch.h"

struct shared_batch;

/* The variable LOCKSTEP_IO_URING. */
enum ring_choice { RING_AUTO, RING_ON, RING_OFF };

/* @return LOCKSTEP_OK, or LOCKSTEP_INVALID with its message. */
int shared_batch_choice(enum ring_choice *ret_choice);
/* @return NULL without memory. */
struct shared_batch *shared_batch_join(uv_loop_t *loop, enum ring_choice choice);
/* The group for a new stream. This starts the ring if there are enough clients. It does not start
 * earlier, because a program may install a seccomp filter between its set-up and its loop. */
struct stream_group *shared_batch_group(struct shared_batch *shared);
/* After `closed` of the client's streams. @return true if it was the last client: the loop then
 * calls `closed` when the batch is gone. */
bool shared_batch_leave(struct shared_batch *shared, void (*closed)(void *ctx), void *ctx);

#endif
