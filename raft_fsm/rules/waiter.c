/* Owns the waits: a session's queued acquire, named by (session, request id), and the command lock.cancel.
 *
 * A waiter's life. Each end is entered once; the waiter leaves all its queues in the same entry, its session's window
 * gets the answer (history W2), and whoever listens is told (FSM_WAIT_ENDED).
 *
 *               +--> granted     fsm_lock_hand_on()   first in line, alive, and the lock's mode admits it
 *               +--> timed_out   fsm_expiry_run(), or fsm_lock_hand_on() before that had its turn: its own deadline
 *   queued -----+--> cancelled   fsm_lock_cancel()
 *               +--> session     fsm_ending_run(), or as above: its session has ended (SESSION_EXPIRED)
 *               +--> refused     fsm_lock_hand_on()   the lock changed so that it can never be admitted
 *
 *   Q1  Whoever ends a waiter hands its lock on: the one that it stood before may be admitted now. Further locks of a
 *       request for several keys are handed on by the next entry (hand_on G7).
 *   Q2  Cancelling what does not wait (any more) changes nothing and says NOT_FOUND: the request's own answer tells.
 *       So does a wait whose deadline has passed: it ends as timed out.
 *   Q3  A waiter's limit binds the lock's while it waits (lock L7). */
#include "raft_fsm/state/state.h"

struct grant_wish fsm_waiter_wish(const struct waiter *waiter)
{
    return (struct grant_wish){.mode = waiter->mode,
                               .permits = waiter->permits,
                               .limit = waiter->limit,
                               .ttl_ms = waiter->ttl_ms,
                               .min_hold_ms = waiter->min_hold_ms,
                               .note = {waiter->note, waiter->note_bytes}};
}

struct waiter *fsm_waiter_create(struct fsm *fsm, struct lock *const *locks, uint32_t count,
                                 const struct call *call)
{
    const struct proto_lock_acquire *body = &call->command->body.lock_acquire;
    struct waiter *waiter = fsm_waiter_allocate(fsm, count, body->value, body->note);
    waiter->session = call->session;
    waiter->request_id = call->command->request_id;
    waiter->request_digest = call->request_digest;
    waiter->queued_ms = fsm->time_ms;
    waiter->timed = fsm->level >= 3;
    waiter->deadline_ms =
        body->wait_ms == PROTO_WAIT_FOREVER ? FSM_NEVER : fsm_deadline_after(fsm, body->wait_ms);
    waiter->ttl_ms = (uint32_t)body->ttl_ms;
    waiter->min_hold_ms = (uint32_t)body->min_hold_ms;
    waiter->has_value = body->has_value;
    waiter->mode = (uint8_t)body->mode;
    if (body->mode == PROTO_MODE_PERMITS) {
        waiter->permits = (uint16_t)body->permits;
        waiter->limit = (uint16_t)body->limit;
        locks[0]->limit = waiter->limit; /* Q3 */
    }
    for (uint32_t i = 0; i < count; i++) {
        fsm_place_link(fsm, locks[i], waiter, i);
    }
    fsm_waiter_link(fsm, waiter);
    fsm_timer_set(fsm, &waiter->timer, FSM_TIMER_WAITER);
    return waiter;
}

static void after_leaving(struct fsm *fsm, struct lock *lock)
{
    if (lock->rest->permit_waiters == 0 && (lock->grants == NULL || lock->mode != PROTO_MODE_PERMITS)) {
        lock->limit = 0;
    }
    fsm_lock_trim(fsm, lock);
}

void fsm_waiter_end(struct fsm *fsm, struct waiter *waiter, const struct lock *lock, const struct answer *answer)
{
    struct lock *locks[PROTO_KEYS_MAX];
    uint32_t count = waiter->places_count;
    for (uint32_t i = 0; i < count; i++) {
        locks[i] = fsm_lock_change(fsm, waiter->places[i].lock);
    }
    struct session *session = fsm_session_change(fsm, waiter->session);
    fsm_effect_wait_ended(fsm, waiter, answer);
    fsm_history_finish(fsm, session, waiter->request_id, answer);
    fsm_waiter_free(fsm, waiter);
    for (uint32_t i = 0; i < count; i++) {
        after_leaving(fsm, locks[i]);
        if (locks[i] != lock) {
            fsm_lock_hand_on_later(fsm, locks[i]);
        }
    }
}

void fsm_waiter_give_up(struct fsm *fsm, struct waiter *waiter, enum proto_status status)
{
    struct lock *lock = waiter->places[0].lock;
    struct answer answer = {.kind = PROTO_LOCK_ACQUIRE, .status = (uint8_t)status};
    fsm_waiter_end(fsm, waiter, lock, &answer);
    fsm_lock_hand_on(fsm, lock);
}

void fsm_lock_cancel(struct fsm *fsm, const struct call *call, struct answer *ret)
{
    const struct record *record = fsm_history_find(call->session, call->command->body.lock_cancel.target_id);
    if (record == NULL || record->answer.status != PROTO_STATUS_QUEUED ||
        record->answer.waiter->deadline_ms <= fsm->time_ms) {
        fsm_answer_status(ret, PROTO_STATUS_NOT_FOUND);
        return;
    }
    fsm_waiter_give_up(fsm, record->answer.waiter, PROTO_STATUS_CANCELLED);
    fsm_answer_status(ret, PROTO_STATUS_OK);
}
