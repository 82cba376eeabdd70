/* Owns the quotas that the state machine enforces. So they are exact, also after a failover.
 *
 *   Q1  A new session, acquire or value never takes its identity beyond a quota. locks-max counts grants
 *       and waits together, each key once, so a grant from the queue needs no check.
 *   Q2  A quota rejects nothing else, and takes nothing away. A renewal cannot raise the TTL beyond
 *       ttl-max; its reply says which TTL it got.
 *
 * From level 3 on, quotas also cover what outlasts a grant:
 *
 *   Q3  ttl-max limits lock-delay and min_hold. A resumed session cannot raise its lock-delay beyond it.
 *   Q4  locks-max counts the keys that they keep closed (closure C2), except for an acquire of that
 *       very key: a job must be able to ask for its own lock again.
 *   Q5  bytes-max counts notes and values, also those that wait. A value counts for the identity that
 *       stored it, until somebody replaces it. Its key and its lock count too, because it keeps them. */
#include "raft_fsm/size.h"
#include "raft_fsm/state/state.h"

uint64_t fsm_value_cost(uint32_t key_bytes, uint32_t value_bytes)
{
    return value_bytes == 0 ? 0 : (uint64_t)FSM_VALUE_OVERHEAD_BYTES + key_bytes + value_bytes;
}

enum proto_quota fsm_quota_of_open(const struct fsm *fsm, const struct fsm_identity *identity,
                                   const struct proto_quotas *quotas, const struct proto_session_open *open)
{
    uint64_t max_ms = quotas->max[PROTO_QUOTA_TTL];
    if (open->ttl_ms > max_ms || (fsm->level >= 3 && open->lock_delay_ms > max_ms)) {
        return PROTO_QUOTA_TTL;
    }
    bool full = identity != NULL && identity->sessions_count >= quotas->max[PROTO_QUOTA_SESSIONS];
    return full ? PROTO_QUOTA_SESSIONS : PROTO_QUOTAS_COUNT;
}

/* Q4 */
static uint64_t other_closed_keys(const struct fsm *fsm, const struct fsm_identity *identity,
                                  const struct proto_keys *keys)
{
    uint64_t count = identity->closed_count;
    for (uint32_t i = 0; i < keys->count && count > 0; i++) {
        const struct lock *lock = fsm_lock_find(fsm, keys->list[i]);
        const struct closure *closure = lock == NULL ? NULL : fsm_closure_of(lock);
        count -= closure != NULL && closure->identity == identity;
    }
    return count;
}

/* What the present value of the key counts for the identity. */
static uint64_t own_value_cost(const struct fsm *fsm, const struct fsm_identity *identity, struct proto_bytes key)
{
    const struct lock *lock = fsm_lock_find(fsm, key);
    bool is_own = lock != NULL && lock->rest != NULL && lock->rest->value_identity == identity;
    return is_own ? fsm_value_cost(key.size, lock->rest->value_bytes) : 0;
}

/* Q2: what adds nothing passes, also beyond the quota. */
static bool exceeds_bytes(const struct fsm_identity *identity, const struct proto_quotas *quotas,
                          uint64_t added, uint64_t freed)
{
    return added > freed && identity->bytes_count + added - freed > quotas->max[PROTO_QUOTA_BYTES];
}

enum proto_quota fsm_quota_of_value(const struct fsm *fsm, const struct fsm_identity *identity,
                                    const struct proto_quotas *quotas, enum proto_kind kind,
                                    const union proto_request_body *body)
{
    const struct proto_bytes *value = fsm_value_stored_by(kind, body);
    if (value == NULL) {
        return PROTO_QUOTAS_COUNT;
    }
    struct proto_bytes key = proto_body_key(kind, body);
    uint64_t added = fsm_value_cost(key.size, value->size);
    bool exceeds = identity != NULL && exceeds_bytes(identity, quotas, added, own_value_cost(fsm, identity, key));
    return exceeds ? PROTO_QUOTA_BYTES : PROTO_QUOTAS_COUNT;
}

enum proto_quota fsm_quota_of_acquire(struct fsm *fsm, const struct fsm_identity *identity,
                                      const struct proto_quotas *quotas, uint64_t session_id,
                                      const struct proto_lock_acquire *acquire)
{
    if (acquire->min_hold_ms > quotas->max[PROTO_QUOTA_TTL]) {
        return PROTO_QUOTA_TTL;
    }
    if (identity == NULL) {
        return PROTO_QUOTAS_COUNT;
    }
    struct proto_keys keys;
    proto_acquire_keys(acquire, &keys);
    uint64_t locks = identity->grants_count + identity->waits_count + other_closed_keys(fsm, identity, &keys);
    if (locks + keys.count > quotas->max[PROTO_QUOTA_LOCKS] &&
        !(acquire->reentrant && fsm_session_holds(fsm, session_id, acquire->key))) {
        return PROTO_QUOTA_LOCKS;
    }
    if (identity->waits_count + keys.count > quotas->max[PROTO_QUOTA_WAITS] &&
        fsm_acquire_would_wait(fsm, session_id, acquire)) {
        return PROTO_QUOTA_WAITS;
    }
    uint64_t added = acquire->note.size + fsm_value_cost(acquire->key.size, acquire->value.size);
    if (!exceeds_bytes(identity, quotas, added, 0)) {
        return PROTO_QUOTAS_COUNT;
    }
    /* While it waits, the old value stays. */
    bool replaces = acquire->has_value && !fsm_acquire_would_wait(fsm, session_id, acquire);
    uint64_t freed = replaces ? own_value_cost(fsm, identity, acquire->key) : 0;
    return exceeds_bytes(identity, quotas, added, freed) ? PROTO_QUOTA_BYTES : PROTO_QUOTAS_COUNT;
}

/* The sentence is not in the state: a session remembers such an answer without it, or not at all (apply R4). */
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
    const struct proto_session_open *open = &call->command->body.session_open;
    return identity == NULL || admits(fsm, identity, fsm_quota_of_open(fsm, identity, &identity->quotas, open), ret);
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

bool fsm_quota_admits_value(struct fsm *fsm, const struct call *call, struct answer *ret)
{
    const struct fsm_identity *identity = call->session->identity;
    if (identity == NULL) {
        return true;
    }
    enum proto_quota quota =
        fsm_quota_of_value(fsm, identity, &identity->quotas, call->command->kind, &call->command->body);
    return admits(fsm, identity, quota, ret);
}

/* At most ttl-max, or what the session has now. */
static uint64_t clamp(const struct session *session, uint64_t present_ms, uint64_t wanted_ms)
{
    uint64_t max_ms = session->identity == NULL ? PROTO_UNLIMITED : session->identity->quotas.max[PROTO_QUOTA_TTL];
    max_ms = max_ms > present_ms ? max_ms : present_ms; /* Q2 */
    return wanted_ms < max_ms ? wanted_ms : max_ms;
}

uint64_t fsm_quota_ttl(const struct session *session, uint64_t ttl_ms)
{
    return clamp(session, session->ttl_ms, ttl_ms);
}

uint64_t fsm_quota_lock_delay(const struct fsm *fsm, const struct session *session, uint64_t lock_delay_ms)
{
    return fsm->level < 3 ? lock_delay_ms : clamp(session, session->lock_delay_ms, lock_delay_ms); /* Q3 */
}
