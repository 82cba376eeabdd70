/* Owns min_hold, which lets a short job run once although the machines start it at different times.
 *
 *   M1  After an exclusive grant with min_hold, the key is not granted again until that long after the
 *       grant, however the holder ends. This holds for the same client too, unlike hand_on G5.
 *   M2  It has its own deadline. The key opens when min_hold and lock-delay are both over.
 *   M3  Only its deadline ends it, or an administrator once the key has no holder (admin A4). */
#include "raft_fsm/state/state.h"

void fsm_min_hold_begin(struct fsm *fsm, const struct grant *grant, uint64_t min_hold_ms)
{
    LOCKSTEP_ASSERT(grant->lock->mode == PROTO_MODE_EXCLUSIVE);
    struct closure *closure = fsm_closure_get(fsm, grant->lock);
    closure->min_hold_until_ms = fsm_deadline_after(fsm, min_hold_ms);
    closure->session_id = grant->session->id;
    closure->token = grant->token;
    fsm_timer_set(fsm, &closure->min_hold_timer, FSM_TIMER_MIN_HOLD);
}

void fsm_min_hold_end(struct fsm *fsm, struct lock *lock)
{
    struct closure *closure = lock->rest->closure;
    fsm_timer_stop(fsm, &closure->min_hold_timer);
    closure->min_hold_until_ms = 0;
    fsm_closure_trim(fsm, lock);
}
