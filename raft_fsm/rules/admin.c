/* Owns the commands without a session: lock.force_release, session.kill, epoch.raise.
 *
 *   A1  lock.force_release ends the grant with the token, or every grant, of a key, whoever holds it, alive or not;
 *       each holder is told (GRANT_LOST, FORCED, with the administrator's reason), and the lock is handed on.
 *       NOT_FOUND if there was none. It brings no lock-delay, and ends none.
 *   A2  session.kill ends a session that is alive (SESSION_ENDED, KILLED, with the reason); NOT_FOUND if there is none.
 *   A3  epoch.raise makes every later token greater than any that the old epoch could have given: the state may come
 *       from a backup, and tokens given after the backup was made must not be given again.
 *   A4  With `opens` (level 3), lock.force_release ends no grant. It ends the min_hold and the lock-delay of a key without
 *       a holder, if the token is 0 or that of the last holder. It never ends the quiet time. These are two requests, so
 *       that a repeated one does not end the holder first and its min_hold then. */
#include "raft_fsm/state/state.h"

/* A4 */
static void force_open(struct fsm *fsm, const struct lock *found, uint64_t token, struct answer *ret)
{
    const struct closure *closure = found == NULL || found->grants != NULL ? NULL : fsm_closure_of(found);
    if (closure == NULL || closure->session_id == 0 || (token != 0 && token != closure->token)) {
        fsm_answer_status(ret, PROTO_STATUS_NOT_FOUND);
        return;
    }
    struct lock *lock = fsm_lock_change(fsm, found);
    fsm_min_hold_end(fsm, lock);
    if (fsm_closure_of(lock) != NULL) {
        fsm_lock_delay_end(fsm, lock);
    }
    fsm_lock_hand_on(fsm, lock);
    fsm_answer_status(ret, PROTO_STATUS_OK);
}

void fsm_force_release(struct fsm *fsm, const struct call *call, struct answer *ret)
{
    const struct proto_force_release *body = &call->command->body.force_release;
    const struct lock *found = fsm_lock_find(fsm, body->key);
    if (body->opens) {
        force_open(fsm, found, body->token, ret);
        return;
    }
    uint32_t holders = found == NULL ? 0 : found->holders_count;
    struct lock *lock = NULL;
    struct grant *grant = found == NULL ? NULL : found->grants;
    uint64_t ended = 0;
    for (uint32_t i = 0; i < holders; i++) {
        struct grant *next = grant->lock_next;
        if (body->token == 0 || grant->token == body->token) {
            lock = fsm_lock_change(fsm, grant->lock);
            fsm_effect_grant_lost(fsm, grant, PROTO_END_FORCED, body->reason);
            fsm_observe_grant_end(fsm, grant, PROTO_END_FORCED);
            fsm_grant_end(fsm, grant);
            ended++;
        }
        grant = next;
    }
    if (lock == NULL) {
        fsm_answer_status(ret, PROTO_STATUS_NOT_FOUND);
        return;
    }
    fsm_lock_hand_on(fsm, lock);
    fsm_answer_status(ret, PROTO_STATUS_OK);
    ret->count = ended;
}

void fsm_session_kill(struct fsm *fsm, const struct call *call, struct answer *ret)
{
    const struct proto_session_kill *body = &call->command->body.session_kill;
    const struct session *found = fsm_session_find(fsm, body->session_id);
    if (found == NULL || !fsm_session_alive(fsm, found)) {
        fsm_answer_status(ret, PROTO_STATUS_NOT_FOUND);
        return;
    }
    fsm_session_end(fsm, fsm_session_change(fsm, found), PROTO_END_KILLED, body->reason);
    fsm_ending_run(fsm);
    fsm_answer_status(ret, PROTO_STATUS_OK);
    ret->count = 1;
}

void fsm_epoch_raise(struct fsm *fsm, const struct call *call, struct answer *ret)
{
    (void)call; /* the command has no fields */
    if (fsm->next_token >> FSM_TOKEN_COUNTER_BITS >= FSM_EPOCH_MAX) {
        fsm_answer_limit(fsm, ret, PROTO_STATUS_LIMIT_REACHED, FSM_DETAIL_EPOCH);
        return;
    }
    fsm->next_token += UINT64_C(1) << FSM_TOKEN_COUNTER_BITS;
    fsm_answer_status(ret, PROTO_STATUS_OK);
}
