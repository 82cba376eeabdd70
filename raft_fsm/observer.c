/* Owns the ages of grants and waits, and reports to the observer (observer.h).
 *
 *   V1  The list from `observed.oldest` has every waiter, in order of `queued_ms`. */
#include "raft_fsm/observer.h"

#include "raft_fsm/state/state.h"

void fsm_observe(struct fsm *fsm, const struct fsm_observer *observer, void *ctx)
{
    fsm->observed.by = observer;
    fsm->observed.ctx = ctx;
}

uint64_t fsm_oldest_wait_ms(const struct fsm *fsm)
{
    const struct waiter *oldest = fsm->observed.oldest;
    LOCKSTEP_ASSERT((oldest == NULL) == (fsm->waiters_count == 0)); /* V1 */
    return oldest == NULL ? 0 : fsm->time_ms - oldest->queued_ms;
}

uint64_t fsm_oldest_hold_ms(const struct fsm *fsm)
{
    uint64_t oldest_ms = fsm_ages_oldest_ms(&fsm->observed.grants);
    LOCKSTEP_ASSERT((oldest_ms == UINT64_MAX) == (fsm->grants_count == 0));
    return oldest_ms == UINT64_MAX ? 0 : fsm->time_ms - oldest_ms;
}

void fsm_trace_grants(struct fsm *fsm, fsm_grant_cb trace)
{
    fsm->observed.trace = trace;
}

void fsm_trace_grant(const struct fsm *fsm, const struct grant *grant, const enum proto_end_reason *end)
{
    if (fsm->observed.trace == NULL) {
        return;
    }
    const struct session *session = grant->session;
    struct fsm_grant_change change = {.key = {grant->lock->key, grant->lock->key_bytes},
                                      .owner = {session->owner, session->owner_bytes},
                                      .identity = session->identity == NULL ? NULL : session->identity->name,
                                      .session_id = session->id,
                                      .token = grant->token,
                                      .fence = grant->lock->fence,
                                      .ends = end != NULL,
                                      .reason = end == NULL ? PROTO_END_RELEASED : *end};
    fsm->observed.trace(fsm->observed.ctx, &change);
}

void fsm_observe_grant(struct fsm *fsm, const struct lock *lock, const struct grant *grant)
{
    fsm_ages_add(&fsm->observed.grants, grant->granted_ms);
    if (fsm->observed.by != NULL) {
        fsm->observed.by->granted(fsm->observed.ctx, (enum proto_mode)lock->mode);
    }
}

void fsm_observe_grant_end(struct fsm *fsm, const struct grant *grant, enum proto_end_reason reason)
{
    fsm_ages_remove(&fsm->observed.grants, grant->granted_ms);
    fsm_trace_grant(fsm, grant, &reason);
    if (fsm->observed.by != NULL) {
        fsm->observed.by->grant_ended(fsm->observed.ctx, reason, fsm->time_ms - grant->granted_ms);
    }
}

void fsm_observe_wait(struct fsm *fsm, struct waiter *waiter)
{
    waiter->older = fsm->observed.newest;
    waiter->newer = NULL;
    *(waiter->older == NULL ? &fsm->observed.oldest : &waiter->older->newer) = waiter;
    fsm->observed.newest = waiter;
}

void fsm_observe_wait_end(struct fsm *fsm, const struct waiter *waiter)
{
    *(waiter->older == NULL ? &fsm->observed.oldest : &waiter->older->newer) = waiter->newer;
    *(waiter->newer == NULL ? &fsm->observed.newest : &waiter->newer->older) = waiter->older;
    if (fsm->observed.by != NULL) {
        fsm->observed.by->wait_ended(fsm->observed.ctx, fsm->time_ms - waiter->queued_ms);
    }
}

void fsm_observe_renewal(const struct fsm *fsm, const struct session *session)
{
    if (fsm->observed.by != NULL) {
        uint64_t left_ms = session->deadline_ms - fsm->time_ms;
        fsm->observed.by->renewed(fsm->observed.ctx, left_ms, session->ttl_ms);
    }
}

void fsm_observe_session_end(const struct fsm *fsm, enum proto_end_reason reason)
{
    if (fsm->observed.by != NULL) {
        fsm->observed.by->session_ended(fsm->observed.ctx, reason);
    }
}
