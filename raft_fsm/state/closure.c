/* Owns the memory of what keeps a key closed without a holder. The rules are in hand_on.c and
 * succession.c.
 *
 *   C1  A lock has a closure only while one of its deadlines runs. */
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

void fsm_closure_trim(struct fsm *fsm, struct lock *lock)
{
    struct closure *closure = lock->rest->closure;
    if (closure->delay_until_ms == 0) {
        fsm_pool_give(&fsm->closures_pool, closure);
        lock->rest->closure = NULL;
        fsm_lock_trim(fsm, lock);
    }
}
