/* Owns the memory and the links of waiters and their places. The rules are in waiter.c.
 *
 *   Q1  A waiter takes all its places in one command, and leaves them together. So any two waiters
 *       stand in the same order in every queue that they share. */
#include "raft_fsm/state/state.h"

static struct pool *pool_of(struct fsm *fsm, uint32_t places_count)
{
    LOCKSTEP_ASSERT(places_count >= 1 && places_count <= PROTO_KEYS_MAX);
    return places_count == 1 ? &fsm->waiters_pool : &fsm->wide_waiters_pool;
}

struct waiter *fsm_waiter_allocate(struct fsm *fsm, uint32_t places_count, struct proto_bytes value,
                                   struct proto_bytes note)
{
    struct waiter *waiter = fsm_pool_take(pool_of(fsm, places_count));
    waiter->places_count = (uint8_t)places_count;
    waiter->value = fsm_copy(fsm, value.data, value.size);
    waiter->value_bytes = (uint16_t)value.size;
    waiter->note = fsm_copy(fsm, note.data, note.size);
    waiter->note_bytes = (uint16_t)note.size;
    return waiter;
}

static void waiter_discard(struct fsm *fsm, struct waiter *waiter)
{
    fsm_release(fsm, waiter->value, waiter->value_bytes);
    fsm_release(fsm, waiter->note, waiter->note_bytes);
    fsm_pool_give(pool_of(fsm, waiter->places_count), waiter);
}

uint32_t fsm_place_index(const struct place *place)
{
    return (uint32_t)(place - place->waiter->places);
}

bool fsm_place_is_first(const struct place *place)
{
    return place->lock->rest->queue == place;
}

void fsm_place_link(struct fsm *fsm, struct lock *lock, struct waiter *waiter, uint32_t index)
{
    LOCKSTEP_ASSERT(index < waiter->places_count && waiter->places[index].lock == NULL);
    struct lock_rest *rest = fsm_lock_rest(fsm, lock);
    struct place *place = &waiter->places[index];
    place->lock = lock;
    place->waiter = waiter;
    if (rest->queue == NULL) {
        place->next = place;
        place->previous = place;
        rest->queue = place;
    } else {
        place->next = rest->queue;
        place->previous = rest->queue->previous;
        place->previous->next = place;
        rest->queue->previous = place;
    }
    rest->waiters_count++;
    rest->permit_waiters += waiter->mode == PROTO_MODE_PERMITS;
    rest->carried_bytes += (uint32_t)waiter->value_bytes + waiter->note_bytes;
}

static void place_unlink(struct place *place)
{
    const struct waiter *waiter = place->waiter;
    struct lock_rest *rest = place->lock->rest;
    rest->waiters_count--;
    rest->permit_waiters -= waiter->mode == PROTO_MODE_PERMITS;
    rest->carried_bytes -= (uint32_t)waiter->value_bytes + waiter->note_bytes;
    if (rest->waiters_count == 0) {
        rest->queue = NULL;
    } else {
        place->previous->next = place->next;
        place->next->previous = place->previous;
        rest->queue = rest->queue == place ? place->next : rest->queue;
    }
}

void fsm_waiter_link(struct fsm *fsm, struct waiter *waiter)
{
    fsm_observe_wait(fsm, waiter);
    fsm->waiters_count++;
}

void fsm_waiter_free(struct fsm *fsm, struct waiter *waiter)
{
    fsm_observe_wait_end(fsm, waiter);
    for (uint32_t i = 0; i < waiter->places_count; i++) {
        place_unlink(&waiter->places[i]);
    }
    fsm_timer_stop(fsm, &waiter->timer);
    fsm->waiters_count--;
    waiter_discard(fsm, waiter);
}

static bool has_linked_place(const struct waiter *waiter)
{
    for (uint32_t i = 0; i < waiter->places_count; i++) {
        if (waiter->places[i].lock != NULL) {
            return true;
        }
    }
    return false;
}

void fsm_queue_discard(struct fsm *fsm, struct lock_rest *rest)
{
    for (struct place *place = rest->queue; rest->waiters_count > 0; rest->waiters_count--) {
        struct waiter *waiter = place->waiter;
        place->lock = NULL;
        place = place->next;
        if (!has_linked_place(waiter)) {
            waiter_discard(fsm, waiter);
        }
    }
}
