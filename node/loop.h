/* The turn of the one loop: what happens in which order, and which time it happens at (style section 9). */
#ifndef LOCKSTEP_NODE_LOOP_H
#define LOCKSTEP_NODE_LOOP_H

#include <uv.h>

#include "node/sockets/connection.h"
#include "node/core/core.h"
#include "node/peers/peer.h"
#include "node/replica/replica.h"
#include "node/base/local_time.h"
#include "node/storage/disk_real.h"

struct loop;

enum { LOOP_READS_MAX = 256, LOOP_READ_BYTES = 4096 }; /* loop T4 */

/* What a turn drives. Filled in while the node is built: no turn runs before loop_start(). */
struct loop_parts {
    struct core *core;
    struct replica *replica;
    struct connections *connections;
    struct link *link; /* to the other nodes */
    struct disk *disk;
    /* The end of each turn; what the node itself does with time (shutdown). Returns when it wants to be called next. */
    struct local_time (*node_turn)(void *ctx, struct local_time now);
    /* After each turn: how long it took, with the callbacks before it. May be NULL. */
    void (*turned)(void *ctx, uint64_t took_us);
    void *ctx;
};

struct loop *loop_create(uv_loop_t *uv);
/* Begin to take turns. */
void loop_start(struct loop *loop, const struct loop_parts *parts);
/* The time to be used by whatever libuv calls back: that of this turn. */
struct local_time loop_now(struct loop *loop);
/* The last reading of the clock, in microseconds. For metrics only: it ignores loop T2. */
uint64_t loop_now_us(struct loop *loop);
/* A client's socket was read. Call it at the end of libuv's callback, because it may serve all clients (loop T4). */
void loop_count_read(struct loop *loop, size_t bytes);
/* No more turns. */
void loop_stop(struct loop *loop);
/* Stopped, and frees itself once libuv has closed its handles. NULL is fine. */
void loop_free(struct loop *loop);

#endif
