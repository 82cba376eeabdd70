/* See flood.h. */
#include "node/core/admission/flood.h"

#include "common/assert.h"

enum { MS_NS = 1000 * 1000, SECOND_NS = 1000 * MS_NS };

static bool has_calmed(const struct flood *flood, struct local_time now)
{
    return now.ms >= flood->crowded_at.ms + FLOOD_END_MS;
}

void flood_count(struct flood *flood, struct local_time now, uint64_t cost, uint64_t waiting)
{
    if (waiting >= FLOOD_WAITING_MIN) {
        flood->crowded_at = now;
    } else if (has_calmed(flood, now)) {
        *flood = (struct flood){0};
        return;
    }
    flood->served_count++;
    flood->served_cost += cost;
    flood->waiting_max = waiting > flood->waiting_max ? waiting : flood->waiting_max;
    flood->is_on |= flood->served_cost > FLOOD_COST_MIN && flood->served_count > 2 * flood->waiting_max;
}

void flood_forgive(struct flood *flood, struct local_time now)
{
    if (flood->served_count <= 1 || has_calmed(flood, now)) {
        *flood = (struct flood){0};
    } else {
        flood->served_cost -= flood->served_cost / flood->served_count;
        flood->served_count--;
    }
}

void flood_book(struct flood *flood, struct local_time now, uint64_t cost, uint64_t rate)
{
    LOCKSTEP_ASSERT(flood->is_on && rate > 0);
    uint64_t now_ns = now.ms * MS_NS;
    flood->booked_ns = (flood->booked_ns > now_ns ? flood->booked_ns : now_ns) + cost * SECOND_NS / rate;
}

/* By two rests, so that a timer that is late costs it nothing. */
bool flood_is_ahead(const struct flood *flood, struct local_time now)
{
    return flood->booked_ns >= (now.ms + UINT64_C(2) * FLOOD_REST_MS) * MS_NS;
}
