/* Tells a flood from a burst, and keeps a flood to its rate. One for each identity (scheduler S5).
 *
 * A request that has waited in the backlog counts against its identity, and one that passes at once
 * counts for it. It floods when the difference exceeds FLOOD_COST_MIN and twice its longest backlog.
 * So a single burst is no flood, even if it has piled up while the disk stood still. All is
 * forgotten when the difference is gone, or the backlog has been shorter than FLOOD_WAITING_MIN for
 * FLOOD_END_MS. At the flood's rate, even a few workers would keep it from becoming empty. */
#ifndef LOCKSTEP_NODE_CORE_ADMISSION_FLOOD_H
#define LOCKSTEP_NODE_CORE_ADMISSION_FLOOD_H

#include <stdbool.h>
#include <stdint.h>

#include "node/base/local_time.h"

enum {
    FLOOD_COST_MIN = 10000,
    FLOOD_WAITING_MIN = 128,
    FLOOD_END_MS = 100,
    FLOOD_REST_MS = 2, /* between two portions of a flood */
};

/* Begins with zeros. */
struct flood {
    bool is_on;
    uint64_t served_count, served_cost, waiting_max;
    struct local_time crowded_at;
    uint64_t booked_ns; /* local time up to which it has used its rate */
};

/* A request has left the backlog, and `waiting` remain. */
void flood_count(struct flood *flood, struct local_time now, uint64_t cost, uint64_t waiting);
/* A request has found the backlog empty. */
void flood_forgive(struct flood *flood, struct local_time now);
/* Use up `cost` of `rate` per second. */
void flood_book(struct flood *flood, struct local_time now, uint64_t cost, uint64_t rate);
bool flood_is_ahead(const struct flood *flood, struct local_time now);

#endif
