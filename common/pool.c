/* Owns chunks of equal items; never knows what an item is.
 *
 *   P1  A chunk is aligned to its size, so that an item finds its chunk by masking its address.
 *   P2  A chunk is in the list `partial` exactly if it has a free item and a used one.
 *   P3  A chunk without a used item is in the list `spare`, which has SPARES_MAX chunks at most: a load that comes and
 *       goes costs no system calls. What is beyond goes back to the system.
 *
 * Chunks are mapped, because those of the heap stay resident as long as anything behind them is in use.
 *
 * Under the address sanitizer each item is an allocation of its own: a use after free inside a chunk would not be
 * seen. */
#define _DEFAULT_SOURCE /* MAP_ANONYMOUS */
#include "common/pool.h"

#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "common/assert.h"

#if defined(__SANITIZE_ADDRESS__)
#define POOL_PLAIN 1
#elif defined(__has_feature)
#if __has_feature(address_sanitizer)
#define POOL_PLAIN 1
#endif
#endif
#ifndef POOL_PLAIN
#define POOL_PLAIN 0
#endif

#define CHUNK_BYTES ((size_t)256 * 1024)
enum { SPARES_MAX = 4 };

struct pool_chunk {
    struct pool_chunk *next;
    struct pool_chunk *previous; /* in `partial` */
    void *free;                  /* items given back, linked through their first word */
    uint32_t fresh;              /* items never taken yet begin at this one */
    uint32_t used;               /* items in use */
};

static uint32_t chunk_items(const struct pool *pool)
{
    return (uint32_t)((CHUNK_BYTES - sizeof(struct pool_chunk)) / pool->item_bytes);
}

void fsm_pool_init(struct pool *pool, size_t item_bytes)
{
    *pool = (struct pool){.item_bytes = (item_bytes + 7) / 8 * 8};
    LOCKSTEP_ASSERT(chunk_items(pool) >= 2);
}

/* ---- chunks ---- */

static void partial_push(struct pool *pool, struct pool_chunk *chunk)
{
    chunk->previous = NULL;
    chunk->next = pool->partial;
    if (chunk->next != NULL) {
        chunk->next->previous = chunk;
    }
    pool->partial = chunk;
}

static void partial_unlink(struct pool *pool, struct pool_chunk *chunk)
{
    if (chunk->previous != NULL) {
        chunk->previous->next = chunk->next;
    } else {
        pool->partial = chunk->next;
    }
    if (chunk->next != NULL) {
        chunk->next->previous = chunk->previous;
    }
}

/* Twice as much always has an aligned chunk. The last one in it is kept: the kernel maps downwards, so that it joins the
 * chunk before, and many chunks are one mapping. */
static struct pool_chunk *chunk_map(struct pool *pool)
{
    uint8_t *area = mmap(NULL, 2 * CHUNK_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    LOCKSTEP_ASSERT(area != MAP_FAILED);
    size_t behind = (uintptr_t)area % CHUNK_BYTES;
    size_t before = CHUNK_BYTES - behind;
    if (behind > 0) {
        (void)munmap(area + before + CHUNK_BYTES, behind);
    }
    (void)munmap(area, before);
    pool->bytes += CHUNK_BYTES;
    return (struct pool_chunk *)(void *)(area + before); /* zeroed */
}

/* Unmapping the middle of a mapping makes two of one, which the kernel may refuse: then the chunk stays a spare one. */
static void chunk_release(struct pool *pool, struct pool_chunk *chunk)
{
    if (pool->spares >= SPARES_MAX && munmap(chunk, CHUNK_BYTES) == 0) {
        pool->bytes -= CHUNK_BYTES;
        return;
    }
    chunk->next = pool->spare;
    pool->spare = chunk;
    pool->spares++;
}

static struct pool_chunk *spare_take(struct pool *pool)
{
    struct pool_chunk *chunk = pool->spare;
    if (chunk != NULL) {
        pool->spare = chunk->next;
        pool->spares--;
    }
    return chunk;
}

/* ---- items ---- */

static void *chunk_take(struct pool *pool)
{
    if (pool->partial == NULL) {
        struct pool_chunk *spare = spare_take(pool);
        partial_push(pool, spare != NULL ? spare : chunk_map(pool));
    }
    struct pool_chunk *chunk = pool->partial;
    void *item = chunk->free;
    if (item != NULL) {
        memcpy(&chunk->free, item, sizeof chunk->free);
    } else {
        uint8_t *items = (uint8_t *)(chunk + 1);
        item = items + (size_t)chunk->fresh * pool->item_bytes;
        chunk->fresh++;
    }
    chunk->used++;
    if (chunk->used == chunk_items(pool)) {
        partial_unlink(pool, chunk);
    }
    return item;
}

static void chunk_give(struct pool *pool, void *item)
{
    struct pool_chunk *chunk = (void *)((uintptr_t)item & ~(uintptr_t)(CHUNK_BYTES - 1));
    if (chunk->used == chunk_items(pool)) {
        partial_push(pool, chunk);
    }
    memcpy(item, &chunk->free, sizeof chunk->free);
    chunk->free = item;
    chunk->used--;
    if (chunk->used == 0) {
        partial_unlink(pool, chunk);
        chunk_release(pool, chunk);
    }
}

void *fsm_pool_take_raw(struct pool *pool)
{
    pool->used++;
    if (!POOL_PLAIN) {
        return chunk_take(pool);
    }
    void *item = malloc(pool->item_bytes);
    LOCKSTEP_ASSERT(item != NULL);
    pool->bytes += pool->item_bytes;
    return item;
}

void *fsm_pool_take(struct pool *pool)
{
    return memset(fsm_pool_take_raw(pool), 0, pool->item_bytes);
}

void fsm_pool_give(struct pool *pool, void *item)
{
    LOCKSTEP_ASSERT(pool->used > 0);
    pool->used--;
    if (POOL_PLAIN) {
        pool->bytes -= pool->item_bytes;
        free(item);
    } else {
        chunk_give(pool, item);
    }
}

void fsm_pool_done(struct pool *pool)
{
    LOCKSTEP_ASSERT(pool->used == 0 && pool->partial == NULL);
    for (struct pool_chunk *chunk; (chunk = spare_take(pool)) != NULL;) {
        (void)munmap(chunk, CHUNK_BYTES);
        pool->bytes -= CHUNK_BYTES;
    }
    LOCKSTEP_ASSERT(pool->bytes == 0);
}
