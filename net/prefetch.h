/* A hint that memory will be needed soon. It reads nothing, so the address may be wrong. */
#ifndef LOCKSTEP_NET_PREFETCH_H
#define LOCKSTEP_NET_PREFETCH_H

#include <stddef.h>
#include <stdint.h>

enum { CACHE_LINE_BYTES = 64 };

/* Not into the first level of the cache, which the current work needs. */
static inline void prefetch(const void *object, size_t size)
{
    for (size_t at = 0; at < size; at += CACHE_LINE_BYTES) {
        __builtin_prefetch((const void *)((uintptr_t)object + at), 0, 1);
    }
}

#endif
