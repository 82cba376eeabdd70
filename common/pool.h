/* Items of one size, packed without a header each: a million locks should cost what their fields cost. Chunks whose
 * items are all free go back to the system. */
#ifndef LOCKSTEP_COMMON_POOL_H
#define LOCKSTEP_COMMON_POOL_H

#include <stddef.h>
#include <stdint.h>

struct pool_chunk;

struct pool {
    size_t item_bytes;
    uint64_t used;              /* items taken and not given back */
    uint64_t bytes;             /* taken from the system */
    struct pool_chunk *partial; /* chunks with a free item and a used one */
    struct pool_chunk *spare;   /* chunks without a used item */
    uint32_t spares;
};

/* Items of at least `item_bytes`, aligned to 8. Allocates nothing yet. */
void fsm_pool_init(struct pool *pool, size_t item_bytes);
/* A zeroed item; memory running out is fatal. */
void *fsm_pool_take(struct pool *pool);
/* The same with undefined contents, for items that are large or written whole. */
void *fsm_pool_take_raw(struct pool *pool);
void fsm_pool_give(struct pool *pool, void *item);
/* Every item must have been given back. */
void fsm_pool_done(struct pool *pool);

#endif
