/* Owns the window of each session: what its requests were answered, so that one sent again is answered again instead
 * of executed again.
 *
 *   W1  Records are in order of request id, one for each id.
 *   W2  The client has acknowledged the ids up to the session's floor, and from level 2 on those in its ranges: a new
 *       request with such an id is not executed. A record of a finished request has none of these ids. One that waits may
 *       have one: it stays until the wait ends, and its answer is then not remembered.
 *   W3  A request waits exactly if its record has status QUEUED; the record and the waiter point at each other (by
 *       `answer.waiter`, and by session and request id).
 *   W4  At most `window_replies` records (levels.h).
 *   W5  A remembered HELD owns its holder, with a copy of the owner's name behind it. It has no age, identity or
 *       note: a repeated answer lacks these, so that a window stays small.
 *   W6  The ranges are in ascending order. Below each there is an id that is not acknowledged, so neither two ranges nor
 *       the floor and the first one touch. There are at most `ack_ranges` (levels.h), and none after the session's end.
 *       A range that finds no room is not acknowledged: its answers stay.
 *
 * A request's life in its session:
 *
 *   (new) --+--------------------------> answered ----> forgotten    it is acknowledged
 *           |                               ^
 *           +--> waits (QUEUED) ------------+                        fsm_history_finish()
 *                   |
 *                   +------------------------------> forgotten       it was acknowledged, or the session is dead */
#include <string.h>

#include "protocol/id_ranges.h"
#include "raft_fsm/state/state.h"

enum { CAPACITY_MIN = 4 };

/* The place of `request_id`, or where it would be. */
static uint32_t place_of(const struct window *window, uint64_t request_id)
{
    uint32_t low = 0;
    uint32_t high = window->count;
    /* Ids mostly grow: the end is the likely place. */
    if (high > 0 && window->list[high - 1].request_id < request_id) {
        return high;
    }
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (window->list[middle].request_id < request_id) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

struct record *fsm_history_find(const struct session *session, uint64_t request_id)
{
    uint32_t at = place_of(&session->window, request_id);
    if (at == session->window.count || session->window.list[at].request_id != request_id) {
        return NULL;
    }
    return &session->window.list[at];
}

bool fsm_history_full(const struct fsm *fsm, const struct session *session)
{
    return session->window.count >= fsm->limits->window_replies;
}

static void resize(struct fsm *fsm, struct window *window, uint32_t capacity)
{
    size_t size = sizeof *window->list;
    window->list = fsm_reallocate(fsm, window->list, window->capacity * size, capacity * size);
    window->capacity = capacity;
}

static void shrink(struct fsm *fsm, struct window *window)
{
    if (window->count == 0 && window->capacity > CAPACITY_MIN * 4) {
        fsm_release(fsm, window->list, window->capacity * sizeof *window->list);
        window->list = NULL;
        window->capacity = 0;
    } else if (window->capacity > CAPACITY_MIN * 4 && window->count < window->capacity / 4) {
        resize(fsm, window, window->capacity / 2);
    }
}

static size_t holder_bytes(const struct proto_holder *holder)
{
    return sizeof *holder + holder->owner.size;
}

/* W5 */
static void own_answer(struct fsm *fsm, struct answer *answer)
{
    if (answer->detail == FSM_DETAIL_QUOTA) {
        answer->detail = FSM_DETAIL_TTL_MAX; /* the only quota whose rejection is final */
    }
    if (answer->status != PROTO_STATUS_HELD) {
        return;
    }
    const struct proto_holder *holder = answer->holder;
    struct proto_holder *copy = fsm_allocate(fsm, holder_bytes(holder));
    *copy = *holder;
    copy->held = (struct proto_age){0};
    copy->identity = copy->note = (struct proto_bytes){0};
    copy->owner.data = (const uint8_t *)(copy + 1);
    if (holder->owner.size > 0) {
        memcpy(copy + 1, holder->owner.data, holder->owner.size);
    }
    answer->holder = copy;
}

static void disown_answer(struct fsm *fsm, struct answer *answer)
{
    if (answer->status == PROTO_STATUS_HELD) {
        void *holder = (void *)(uintptr_t)answer->holder;
        fsm_release(fsm, holder, holder_bytes(answer->holder));
    }
}

/* @param change  1 or -1 */
static void count_wait(struct session *session, const struct answer *answer, int change)
{
    if (answer->status == PROTO_STATUS_QUEUED) {
        session->waits_count += (uint32_t)change;
        fsm_identity_count_wait(session, answer->waiter, (uint64_t)change);
    }
}

void fsm_history_remember(struct fsm *fsm, struct session *session, const struct record *record)
{
    struct window *window = &session->window;
    uint32_t at = place_of(window, record->request_id);
    LOCKSTEP_ASSERT(at == window->count || window->list[at].request_id != record->request_id);
    if (window->count == window->capacity) {
        resize(fsm, window, window->capacity == 0 ? CAPACITY_MIN : window->capacity * 2);
    }
    memmove(&window->list[at + 1], &window->list[at], (window->count - at) * sizeof *window->list);
    window->list[at] = *record;
    own_answer(fsm, &window->list[at].answer);
    window->count++;
    count_wait(session, &record->answer, 1);
}

/* Forget the finished records with these ids. */
static void sweep(struct fsm *fsm, struct session *session, uint64_t first, uint64_t last)
{
    struct window *window = &session->window;
    uint32_t kept = place_of(window, first);
    uint32_t at = kept;
    for (; at < window->count && window->list[at].request_id <= last; at++) {
        struct record *record = &window->list[at];
        if (record->answer.status == PROTO_STATUS_QUEUED) {
            window->list[kept++] = *record;
        } else {
            disown_answer(fsm, &record->answer);
        }
    }
    if (kept < at) {
        memmove(&window->list[kept], &window->list[at], (window->count - at) * sizeof *window->list);
        window->count -= at - kept;
        shrink(fsm, window);
    }
}

/* ---- what is acknowledged ---- */

bool fsm_history_acknowledged(const struct session *session, uint64_t request_id)
{
    const struct id_ranges *ranges = &session->ack_ranges;
    if (request_id <= session->ack_floor) {
        return true;
    }
    uint32_t at = id_ranges_place(ranges->list, ranges->count, request_id);
    return at < ranges->count && ranges->list[at].first <= request_id;
}

static void ranges_resize(struct fsm *fsm, struct id_ranges *ranges, uint32_t capacity)
{
    size_t size = sizeof *ranges->list;
    ranges->list = fsm_reallocate(fsm, ranges->list, ranges->capacity * size, capacity * size);
    ranges->capacity = capacity;
}

static void ranges_free(struct fsm *fsm, struct id_ranges *ranges)
{
    fsm_release(fsm, ranges->list, ranges->capacity * sizeof *ranges->list);
    *ranges = (struct id_ranges){0};
}

/* Put `range`, or nothing, in the place of those from `from` up to `to`. */
static void ranges_replace(struct fsm *fsm, struct id_ranges *ranges, uint32_t from, uint32_t to,
                           const struct proto_id_range *range)
{
    uint32_t more = range != NULL;
    if (ranges->count - (to - from) + more > ranges->capacity) {
        ranges_resize(fsm, ranges, ranges->capacity == 0 ? CAPACITY_MIN : ranges->capacity * 2);
    }
    memmove(&ranges->list[from + more], &ranges->list[to], (ranges->count - to) * sizeof *ranges->list);
    ranges->count = ranges->count - (to - from) + more;
    if (range != NULL) {
        ranges->list[from] = *range;
    }
    if (ranges->count == 0) {
        ranges_free(fsm, ranges);
    } else if (ranges->capacity > CAPACITY_MIN * 4 && ranges->count < ranges->capacity / 4) {
        ranges_resize(fsm, ranges, ranges->capacity / 2);
    }
}

static void raise_floor(struct fsm *fsm, struct session *session, uint64_t floor)
{
    struct id_ranges *ranges = &session->ack_ranges;
    uint32_t below = 0;
    while (below < ranges->count && ranges->list[below].first - 1 <= floor) { /* W6 */
        floor = ranges->list[below].last > floor ? ranges->list[below].last : floor;
        below++;
    }
    if (below > 0) {
        ranges_replace(fsm, ranges, 0, below, NULL);
    }
    session->ack_floor = floor;
    sweep(fsm, session, 0, floor);
}

static void acknowledge_range(struct fsm *fsm, struct session *session, struct proto_id_range range)
{
    struct id_ranges *ranges = &session->ack_ranges;
    if (range.first - 1 <= session->ack_floor) { /* no id is 0 */
        if (range.last > session->ack_floor) {
            raise_floor(fsm, session, range.last);
        }
        return;
    }
    /* Those that it overlaps or touches become one with it. */
    uint32_t from = id_ranges_place(ranges->list, ranges->count, range.first - 1);
    uint32_t to = from;
    for (; to < ranges->count && ranges->list[to].first - 1 <= range.last; to++) {
        const struct proto_id_range *other = &ranges->list[to];
        if (other->first <= range.first && other->last >= range.last) {
            return; /* sent again, as mostly */
        }
        range.first = other->first < range.first ? other->first : range.first;
        range.last = other->last > range.last ? other->last : range.last;
    }
    if (from == to && ranges->count >= fsm->limits->ack_ranges) {
        return;
    }
    ranges_replace(fsm, ranges, from, to, &range);
    sweep(fsm, session, range.first, range.last);
}

void fsm_history_acknowledge(struct fsm *fsm, struct session *session, uint64_t floor,
                             const struct proto_ack_ranges *ranges)
{
    if (floor > session->ack_floor) {
        raise_floor(fsm, session, floor);
    }
    for (uint32_t i = 0; i < ranges->count && fsm->limits->ack_ranges > 0; i++) {
        acknowledge_range(fsm, session, ranges->list[i]);
    }
}

void fsm_history_forget_finished(struct fsm *fsm, struct session *session)
{
    sweep(fsm, session, 0, UINT64_MAX);
    ranges_free(fsm, &session->ack_ranges);
}

void fsm_history_forget(struct fsm *fsm, struct session *session, uint64_t request_id)
{
    struct record *record = fsm_history_find(session, request_id);
    LOCKSTEP_ASSERT(record != NULL);
    count_wait(session, &record->answer, -1);
    disown_answer(fsm, &record->answer);
    struct window *window = &session->window;
    uint32_t at = (uint32_t)(record - window->list);
    window->count--;
    memmove(record, record + 1, (window->count - at) * sizeof *record);
    shrink(fsm, window);
}

void fsm_history_finish(struct fsm *fsm, struct session *session, uint64_t request_id,
                        const struct answer *answer)
{
    struct record *record = fsm_history_find(session, request_id);
    LOCKSTEP_ASSERT(record != NULL);
    LOCKSTEP_ASSERT(record->answer.status == PROTO_STATUS_QUEUED);
    if (fsm_history_acknowledged(session, request_id) || !fsm_session_alive(fsm, session)) {
        fsm_history_forget(fsm, session, request_id);
        return;
    }
    count_wait(session, &record->answer, -1);
    record->answer = *answer;
    record->time_ms = fsm->time_ms;
    own_answer(fsm, &record->answer);
}

void fsm_history_free(struct fsm *fsm, struct session *session)
{
    struct window *window = &session->window;
    for (uint32_t i = 0; i < window->count; i++) {
        disown_answer(fsm, &window->list[i].answer);
    }
    fsm_release(fsm, window->list, window->capacity * sizeof *window->list);
    *window = (struct window){0};
    ranges_free(fsm, &session->ack_ranges);
}
