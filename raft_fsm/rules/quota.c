/* Owns the quotas that the state machine enforces. So they are exact, also after a failover.
 *
 *   Q1  A new session or acquire never takes its identity beyond a quota. locks-max counts grants
 *       and waits together, so a grant from the queue needs no check.
 *   Q2  A quota rejects nothing else, and takes nothing away. A renewal cannot raise the TTL beyond
 *       ttl-max; its reply says which TTL it got. */
#include "raft_fsm/state/state.h"

enum proto_quota fsm_quota_of_open(const struct fsm_identity *identity, const struct proto_quotas *quotas,
                                   uint64_t ttl_ms)
{
    if (ttl_ms > quotas->max[PROTO_QUOTA_TTL]) {
        return PROTO_QUOTA_TTL;
    }
    bool full = identity != NULL && identity->sessions_count >= quotas->max[PROTO_QUOTA_SESSIONS];
    return full ? PROTO_QUOTA_SESSIONS : PROTO_QUOTAS_COUNT;
}

enum proto_quota fsm_quota_of_acquire(struct fsm *fsm, const struct fsm_identity *identity,
                                      const struct proto_quotas *quotas, uint64_t session_id,
                                      const struct proto_lock_acquire *acquire)
{
    if (identity == NULL) {
        return PROTO_QUOTAS_COUNT;
    }
    if (identity->grants_count + identity->waits_count >= quotas->max[PROTO_QUOTA_LOCKS] &&
        !(acquire->reentrant && fsm_session_holds(fsm, session_id, acquire->key))) {
        return PROTO_QUOTA_LOCKS;
    }
    if (identity->waits_count >= quotas->max[PROTO_QUOTA_WAITS] &&
        fsm_acquire_would_wait(fsm, session_id, acquire)) {
        return PROTO_QUOTA_WAITS;
    }
    return PROTO_QUOTAS_COUNT;
}

/* Neither answer is remembered (apply R4), so its sentence need not be in the state. */
static bool admits(struct fsm *fsm, const struct fsm_identity *identity, enum proto_quota quota,
                   struct answer *ret)
{
    if (quota == PROTO_QUOTAS_COUNT) {
        return true;
    }
    /* No retry helps against ttl-max. */
    fsm_answer_limit(fsm, ret, quota == PROTO_QUOTA_TTL ? PROTO_STATUS_DENIED : PROTO_STATUS_LIMIT_REACHED,
                     FSM_DETAIL_QUOTA);
    if (fsm->effects != NULL) {
        proto_quota_text(identity->name, &identity->quotas, quota, fsm->quota_text);
    }
    return false;
}

bool fsm_quota_admits_open(struct fsm *fsm, const struct call *call, struct answer *ret)
{
    const struct fsm_identity *identity = fsm_identity_find(fsm, call->command->identity);
    uint64_t ttl_ms = call->command->body.session_open.ttl_ms;
    return identity == NULL || admits(fsm, identity, fsm_quota_of_open(identity, &identity->quotas, ttl_ms), ret);
}

bool fsm_quota_admits_acquire(struct fsm *fsm, const struct call *call, struct answer *ret)
{
    const struct fsm_identity *identity = call->session->identity;
    if (identity == NULL) {
        return true;
    }
    enum proto_quota quota = fsm_quota_of_acquire(fsm, identity, &identity->quotas, call->session->id,
                                                  &call->command->body.lock_acquire);
    return admits(fsm, identity, quota, ret);
}

uint64_t fsm_quota_ttl(const struct session *session, uint64_t ttl_ms)
{
    uint64_t max_ms = session->identity == NULL ? PROTO_UNLIMITED : session->identity->quotas.max[PROTO_QUOTA_TTL];
    max_ms = max_ms > session->ttl_ms ? max_ms : session->ttl_ms; /* Q2 */
    return ttl_ms < max_ms ? ttl_ms : max_ms;
}
