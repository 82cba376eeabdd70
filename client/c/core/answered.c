/* Owns the ranges of finished ids; see answered.h. */
#include "client/c/core/answered.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "common/assert.h"
#include "protocol/id_ranges.h"

enum { CAPACITY_MIN = 8 };

void answered_done(struct answered *answered)
{
    free(answered->list);
    *answered = (struct answered){0};
}

static bool make_room(struct answered *answered)
{
    if (answered->count < answered->capacity) {
        return true;
    }
    unsigned capacity = answered->capacity == 0 ? CAPACITY_MIN : 2 * answered->capacity;
    struct proto_id_range *list = realloc(answered->list, capacity * sizeof(*list));
    if (list == NULL) {
        return false;
    }
    answered->list = list;
    answered->capacity = capacity;
    return true;
}

/* Move the ranges from `from` on to `to`. */
static void move(struct answered *answered, unsigned from, unsigned to)
{
    memmove(&answered->list[to], &answered->list[from], (answered->count - from) * sizeof(*answered->list));
    answered->count = answered->count - from + to;
}

void answered_add(struct answered *answered, uint64_t id)
{
    if (!make_room(answered)) {
        return;
    }
    unsigned from = id_ranges_place(answered->list, answered->count, id - 1);
    unsigned to = from;
    struct proto_id_range range = {id, id};
    if (to < answered->count && answered->list[to].last == id - 1) {
        range.first = answered->list[to++].first;
    }
    LOCKSTEP_ASSERT(to == answered->count || answered->list[to].first > id);
    if (to < answered->count && answered->list[to].first == id + 1) {
        range.last = answered->list[to++].last;
    }
    move(answered, to, from + 1);
    answered->list[from] = range;
    answered->ids++;
}

void answered_trim(struct answered *answered, uint64_t floor)
{
    unsigned below = 0;
    for (; below < answered->count && answered->list[below].last <= floor; below++) {
        answered->ids -= answered->list[below].last - answered->list[below].first + 1;
    }
    if (below > 0) {
        move(answered, below, 0);
    }
}

struct proto_ack_ranges answered_tell(struct answered *answered)
{
    struct proto_ack_ranges ranges = {0};
    if (answered->count == 0) {
        return ranges;
    }
    unsigned last = answered->count - 1;
    unsigned from = answered->turn < last ? answered->turn : 0;
    for (; from < last && ranges.count < PROTO_ACK_RANGES_MAX - 1; from++) {
        ranges.list[ranges.count++] = answered->list[from];
    }
    ranges.list[ranges.count++] = answered->list[last];
    answered->turn = from;
    return ranges;
}
