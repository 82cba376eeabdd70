/* Owns the memory of what keeps a key closed without a holder. The rules are in hand_on.c,
 * min_hold.c and succession.c.
 *
 *   C1  A lock has a closure only while one of its deadlines runs.
 *   C2  From level 3 on, a closed key without a holder counts for the identity of its last holder. */
#include "raft_fsm/state/state.h"

const struct closure *fsm_closure_of(const struct lock *lock)
{
    return lock->rest == NULL ? NULL : lock->rest->closure;
}

struct closure *fsm_closure_get(struct fsm *fsm, struct lock *lock)
{
    struct lock_rest *rest = fsm_lock_rest(fsm, lock);
    if (rest->closure == NULL) {
        rest->closure = fsm_pool_take(&fsm->closures_pool);
        rest->closure->lock = lock;
    }
    return rest->closure;
}

uint64_t fsm_closure_until_ms(const struct closure *closure)
{
    return closure->delay_until_ms > closure->min_hold_until_ms ? closure->delay_until_ms
                                                                : closure->min_hold_until_ms;
}

void fsm_closure_charge(struct closure *closure, struct fsm_identity *identity)
{
    if (closure->identity == NULL && identity != NULL) {
        closure->identity = identity;
        identity->closed_count++;
    }
}

void fsm_closure_trim(struct fsm *fsm, struct lock *lock)
{
    struct closure *closure = lock->rest->closure;
    if (fsm_closure_until_ms(closure) != 0) {
        return;
    }
    if (closure->identity != NULL) {
        closure->identity->closed_count--;
        fsm_identity_settle(fsm, closure->identity);
    }
    fsm_pool_give(&fsm->closures_pool, closure);
    lock->rest->closure = NULL;
    fsm_lock_trim(fsm, lock);
}
