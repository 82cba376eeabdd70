/* Owns the commands lock.acquire, lock.extend, lock.release and lock.set_value, and what a grant is.
 *
 *   L1  A request is granted at its arrival only if nobody waits and the mode admits it; else it is HELD (wait 0) or
 *       queued. The mode admits: anything on a free lock; shared beside shared; permits beside permits while
 *       the sum stays within the limit. Nothing while a lock-delay runs (but see hand_on G5), during a min_hold
 *       (min_hold M1), or in the quiet time (succession N2).
 *   L2  A grant is known by its token, not by its session: a session that asks twice competes with itself, because
 *       ownership belongs to the client's handle. Only `reentrant` joins a grant that the session has.
 *   L3  Reentrant: the first live grant (by token) that has the same mode, permits and limit, or is exclusive where shared
 *       is asked, is entered once more: same token, same fence, holds + 1. If the session has live grants on
 *       the key and none fits: MODE_CONFLICT at once, because waiting would be waiting for itself.
 *   L4  A joined grant's own lease only gets longer; one without an own lease stays without.
 *   L5  Tokens count up, now and then by more than one (upgrade.c), and never fall. The fence is that of the period: the
 *       token of the first grant since the lock was free. For an exclusive grant that is its own token; shared and permit
 *       holders of one period have one fence and do not fence each other.
 *   L6  A grant ends at the earlier of its session's and its own deadline, and is NOT_HELD from then on.
 *   L7  All holders of permits and all who wait for them agree on the limit; who arrives with another one gets
 *       LIMIT_MISMATCH.
 *   L8  What names a token that is not a live grant of this session on this key changes nothing: NOT_HELD.
 *   L9  A lock's value belongs to its holder to set, and outlives the grant. A lock without holder, waiter, closure and
 *       value is not kept.
 *   L10  A grant's note comes with the acquire, never changes, and ends with the grant. From level 3 on, the time of a grant is
 *       replicated. */
#include "raft_fsm/state/state.h"

/* ---- grants ---- */

bool fsm_lock_admits(const struct fsm *fsm, const struct lock *lock, const struct grant_wish *wish)
{
    if (fsm_closure_of(lock) != NULL) {
        return false;
    }
    if (lock->grants == NULL) {
        return true;
    }
    if (lock->mode != wish->mode || lock->holders_count >= fsm->limits->holders_per_lock) {
        return false;
    }
    switch ((enum proto_mode)wish->mode) {
    case PROTO_MODE_EXCLUSIVE:
        return false;
    case PROTO_MODE_SHARED:
        return true;
    case PROTO_MODE_PERMITS:
        return lock->limit == wish->limit && lock->permits_used + wish->permits <= wish->limit;
    }
    return false;
}

static uint64_t next_token(struct fsm *fsm)
{
    uint64_t token = fsm->next_token;
    fsm->next_token++;
    LOCKSTEP_ASSERT(token != 0 && fsm->next_token != 0);
    return token;
}

struct grant *fsm_grant_create(struct fsm *fsm, struct lock *lock, struct session *session,
                               const struct grant_wish *wish)
{
    LOCKSTEP_ASSERT(fsm_session_alive(fsm, session) && !fsm_is_quiet(fsm));
    LOCKSTEP_ASSERT(fsm_lock_admits(fsm, lock, wish));
    struct grant *grant = fsm_grant_allocate(fsm, wish->note);
    grant->granted_ms = fsm->time_ms;
    grant->timed = fsm->level >= 3;
    grant->token = next_token(fsm);
    grant->holds = 1;
    grant->permits = wish->permits;
    grant->own_deadline_ms = wish->ttl_ms == 0 ? FSM_NEVER : fsm_deadline_after(fsm, wish->ttl_ms);
    if (lock->grants == NULL) {
        lock->mode = wish->mode;
        lock->fence = grant->token; /* L5: a period begins */
        if (wish->mode == PROTO_MODE_PERMITS) {
            lock->limit = wish->limit;
        }
    }
    fsm_grant_link(fsm, lock, grant);
    fsm_grant_link_session(fsm, grant, session);
    fsm_trace_grant(fsm, grant, NULL);
    fsm_timer_set(fsm, &grant->timer, FSM_TIMER_GRANT);
    if (wish->min_hold_ms != 0) {
        fsm_min_hold_begin(fsm, grant, wish->min_hold_ms);
    }
    return grant;
}

void fsm_grant_end(struct fsm *fsm, struct grant *grant)
{
    struct lock *lock = grant->lock;
    if (fsm_closure_of(lock) != NULL) {
        fsm_closure_charge(lock->rest->closure, grant->session->identity);
    }
    fsm_grant_free(fsm, grant);
    if (lock->grants == NULL) {
        lock->mode = PROTO_MODE_EXCLUSIVE;
        lock->fence = 0;
        if (lock->rest == NULL || lock->rest->permit_waiters == 0) {
            lock->limit = 0;
        }
    }
}

void fsm_answer_grant(const struct grant *grant, struct answer *ret)
{
    fsm_answer_status(ret, PROTO_STATUS_OK);
    ret->holds = grant->holds;
    ret->grant.token = grant->token;
    ret->grant.fence = grant->lock->fence;
    ret->grant.deadline_ms = fsm_grant_deadline(grant);
}

/* L3 */
static bool joinable(const struct grant *grant, const struct grant_wish *wish)
{
    const struct lock *lock = grant->lock;
    switch ((enum proto_mode)lock->mode) {
    case PROTO_MODE_EXCLUSIVE:
        return wish->mode != PROTO_MODE_PERMITS;
    case PROTO_MODE_SHARED:
        return wish->mode == PROTO_MODE_SHARED;
    case PROTO_MODE_PERMITS:
        return wish->mode == PROTO_MODE_PERMITS && grant->permits == wish->permits &&
               lock->limit == wish->limit;
    }
    return false;
}

/* What find() looks for; 0 and NULL ask for nothing. */
struct search {
    const struct lock *lock;
    const struct session *session;
    uint64_t token;
    const struct grant_wish *wish;
};

static bool fits(struct fsm *fsm, const struct search *search, const struct grant *grant)
{
    fsm->searched++;
    return grant->lock == search->lock && grant->session == search->session &&
           (search->token == 0 || grant->token == search->token) && fsm_grant_alive(fsm, grant) &&
           (search->wish == NULL || joinable(grant, search->wish));
}

/* Of a lock with many holders and a session with many grants. Such a lock is shared or has permits: if the first live
 * grant of the session with the permits that are asked for does not fit, no other does. */
static const struct grant *find_in_crowd(struct fsm *fsm, const struct search *search)
{
    const struct grant *grant = NULL;
    if (search->token != 0) {
        grant = fsm_crowd_find(fsm, search->token);
    } else {
        const uint16_t *permits = search->wish == NULL ? NULL : &search->wish->permits;
        grant = fsm_crowd_first(fsm, search->lock, search->session, permits);
    }
    return grant != NULL && fits(fsm, search, grant) ? grant : NULL;
}

/* The first that fits is the same in both lists: both are in order of token (objects O1). So the shorter one is searched: a
 * lock may have many holders, or a session many locks, and hardly ever both. */
static const struct grant *find(struct fsm *fsm, const struct search *search)
{
    if (search->lock->holders_count > FSM_CROWD && search->session->grants_count > FSM_CROWD) {
        return find_in_crowd(fsm, search);
    }
    if (search->lock->holders_count <= search->session->grants_count) {
        const struct grant *grant = search->lock->grants;
        for (uint32_t i = 0; i < search->lock->holders_count; i++, grant = grant->lock_next) {
            if (fits(fsm, search, grant)) {
                return grant;
            }
        }
        return NULL;
    }
    for (const struct grant *grant = search->session->grants_first; grant != NULL;
         grant = grant->session_next) {
        if (fits(fsm, search, grant)) {
            return grant;
        }
    }
    return NULL;
}

/* ---- acquire ---- */

struct grant_wish fsm_acquire_wish(const struct proto_lock_acquire *body)
{
    bool permits = body->mode == PROTO_MODE_PERMITS;
    return (struct grant_wish){.mode = (uint8_t)body->mode,
                               .permits = permits ? (uint16_t)body->permits : 0,
                               .limit = permits ? (uint16_t)body->limit : 0,
                               .ttl_ms = body->ttl_ms,
                               .min_hold_ms = body->min_hold_ms,
                               .note = body->note};
}

static void join(struct fsm *fsm, const struct grant *found, const struct proto_lock_acquire *body,
                 struct answer *ret)
{
    if (found->holds >= fsm->limits->holds) {
        fsm_answer_status(ret, PROTO_STATUS_TOO_MANY_HOLDS);
        return;
    }
    struct lock *lock = fsm_lock_change(fsm, found->lock);
    struct grant *grant = (struct grant *)(uintptr_t)found;
    grant->holds++;
    /* L4: never later than none, if the grant has no own lease; never later than now, if none is asked for. */
    uint64_t deadline_ms = fsm_deadline_after(fsm, body->ttl_ms);
    if (deadline_ms > grant->own_deadline_ms) {
        grant->own_deadline_ms = deadline_ms;
        fsm_timer_set(fsm, &grant->timer, FSM_TIMER_GRANT);
    }
    if (body->has_value) {
        fsm_lock_put_value(fsm, lock, body->value, grant->session->identity);
    }
    fsm_answer_grant(grant, ret);
}

/* @return false if the session has no live grant on the lock: it asks like anybody else. */
static bool acquire_again(struct fsm *fsm, const struct lock *lock, const struct call *call,
                          struct answer *ret)
{
    const struct proto_lock_acquire *body = &call->command->body.lock_acquire;
    struct grant_wish wish = fsm_acquire_wish(body);
    struct search search = {.lock = lock, .session = call->session};
    if (find(fsm, &search) == NULL) {
        return false;
    }
    search.wish = &wish;
    const struct grant *grant = find(fsm, &search);
    if (grant == NULL) {
        fsm_answer_status(ret, PROTO_STATUS_MODE_CONFLICT);
    } else {
        join(fsm, grant, body, ret);
    }
    return true;
}

static void acquire_now(struct fsm *fsm, struct lock *lock, const struct call *call, struct answer *ret)
{
    const struct proto_lock_acquire *body = &call->command->body.lock_acquire;
    struct grant_wish wish = fsm_acquire_wish(body);
    struct grant *grant = fsm_grant_create(fsm, lock, call->session, &wish);
    if (body->has_value) {
        fsm_lock_put_value(fsm, lock, body->value, grant->session->identity);
    }
    fsm_answer_grant(grant, ret);
}

/* @return NULL if there is no room; then `ret` says so. */
static struct lock *create_lock(struct fsm *fsm, const struct call *call, struct answer *ret)
{
    if (fsm->locks.count >= fsm->limits->locks) {
        fsm_answer_limit(fsm, ret, PROTO_STATUS_LIMIT_REACHED, FSM_DETAIL_LOCKS);
        return NULL;
    }
    return fsm_lock_create(fsm, call->command->body.lock_acquire.key);
}

/* Why a lock without a holder is not free. The token stays 0: released programs tell by it that nobody holds. */
static void describe_closed(const struct fsm *fsm, const struct lock *lock, struct proto_holder *holder)
{
    const struct closure *closure = lock == NULL ? NULL : fsm_closure_of(lock);
    uint64_t until_ms = closure != NULL ? fsm_closure_until_ms(closure) : fsm_quiet_until_ms(fsm);
    holder->remaining_ms = until_ms > fsm->time_ms ? until_ms - fsm->time_ms : 0;
    holder->session_id = closure != NULL ? closure->session_id : 0;
    if (fsm->level < 3) {
        return;
    }
    if (holder->session_id != 0) {
        holder->blocked_by = until_ms == closure->min_hold_until_ms ? PROTO_BLOCKED_BY_MIN_HOLD
                                                                    : PROTO_BLOCKED_BY_LOCK_DELAY;
    } else if (until_ms != 0 || lock == NULL) {
        holder->blocked_by = PROTO_BLOCKED_BY_QUIET_TIME;
    } else {
        holder->blocked_by = PROTO_BLOCKED_BY_QUEUE;
    }
}

void fsm_answer_held(struct fsm *fsm, const struct lock *lock, uint32_t key_index, struct answer *ret)
{
    struct proto_holder *holder = &fsm->holder;
    if (lock != NULL && lock->grants != NULL) {
        *holder = fsm_holder_of(fsm, fsm_time(fsm), lock->grants);
    } else {
        *holder = (struct proto_holder){.mode = PROTO_MODE_EXCLUSIVE};
        describe_closed(fsm, lock, holder);
    }
    holder->key_index = key_index;
    fsm_answer_status(ret, PROTO_STATUS_HELD);
    ret->holder = holder;
}

static uint32_t carried_bytes(const struct lock *lock)
{
    return lock->rest == NULL ? 0 : lock->rest->carried_bytes;
}

static void acquire_blocked(struct fsm *fsm, const struct lock *lock, const struct call *call,
                            struct answer *ret)
{
    const struct proto_lock_acquire *body = &call->command->body.lock_acquire;
    uint32_t waiters = lock->rest == NULL ? 0 : lock->rest->waiters_count;
    uint32_t bytes = carried_bytes(lock) + body->value.size + body->note.size;
    bool full = lock->holders_count >= fsm->limits->holders_per_lock && lock->mode == body->mode && waiters == 0;
    if (body->wait_ms == 0 && full) {
        fsm_answer_limit(fsm, ret, PROTO_STATUS_LIMIT_REACHED, FSM_DETAIL_HOLDERS);
    } else if (body->wait_ms == 0) {
        fsm_answer_held(fsm, lock, 0, ret);
    } else if (waiters >= fsm->limits->waiters_per_lock) {
        fsm_answer_limit(fsm, ret, PROTO_STATUS_LIMIT_REACHED, FSM_DETAIL_WAITERS);
    } else if (bytes > fsm->limits->waiting_bytes_per_lock) {
        fsm_answer_limit(fsm, ret, PROTO_STATUS_LIMIT_REACHED, FSM_DETAIL_VALUES);
    } else {
        struct lock *mutable = fsm_lock_change(fsm, lock);
        ret->waiter = fsm_waiter_create(fsm, &mutable, 1, call);
        fsm_answer_status(ret, PROTO_STATUS_QUEUED);
    }
}

/* The lock, closed until the quiet time is over, so that the call is queued. @return NULL if it was answered. */
static const struct lock *close_in_quiet_time(struct fsm *fsm, const struct lock *found, const struct call *call,
                                              struct answer *ret)
{
    if (call->command->body.lock_acquire.wait_ms == 0) {
        fsm_answer_held(fsm, found, 0, ret);
        return NULL;
    }
    struct lock *lock = found == NULL ? create_lock(fsm, call, ret) : fsm_lock_change(fsm, found);
    if (lock != NULL) {
        fsm_quiet_close(fsm, lock);
    }
    return lock;
}

void fsm_lock_acquire(struct fsm *fsm, const struct call *call, struct answer *ret)
{
    const struct proto_lock_acquire *body = &call->command->body.lock_acquire;
    if (!fsm_quota_admits_acquire(fsm, call, ret)) {
        return;
    }
    if (body->also.size > 0) {
        fsm_several_acquire(fsm, call, ret);
        return;
    }
    const struct lock *lock = fsm_lock_find(fsm, body->key);
    if (fsm_is_quiet(fsm)) {
        lock = close_in_quiet_time(fsm, lock, call, ret);
        if (lock == NULL) {
            return;
        }
    }
    if (lock == NULL) {
        struct lock *created = create_lock(fsm, call, ret);
        if (created != NULL) {
            acquire_now(fsm, created, call, ret);
        }
        return;
    }
    if (body->reentrant && acquire_again(fsm, lock, call, ret)) {
        return;
    }
    struct grant_wish wish = fsm_acquire_wish(body);
    if (wish.limit != 0 && lock->limit != 0 && wish.limit != lock->limit) { /* L7 */
        fsm_answer_status(ret, PROTO_STATUS_LIMIT_MISMATCH);
    } else if (body->note.size > 0 && carried_bytes(lock) + body->note.size > fsm->limits->waiting_bytes_per_lock) {
        fsm_answer_limit(fsm, ret, PROTO_STATUS_LIMIT_REACHED, FSM_DETAIL_NOTES);
    } else if (fsm_lock_delay_is_of(lock, call->session)) {
        struct lock *mutable = fsm_lock_change(fsm, lock);
        fsm_lock_delay_end(fsm, mutable);
        acquire_now(fsm, mutable, call, ret);
        fsm->hand_on_next = mutable; /* after the answer: those at the front may be admitted beside it */
    } else if (!fsm_lock_has_waiters(lock) && fsm_lock_admits(fsm, lock, &wish)) {
        acquire_now(fsm, fsm_lock_change(fsm, lock), call, ret);
    } else {
        acquire_blocked(fsm, lock, call, ret);
    }
}

bool fsm_request_is_known(const struct fsm *fsm, uint64_t session_id, uint64_t request_id)
{
    const struct session *session = fsm_session_find(fsm, session_id);
    return session != NULL && fsm_history_find(session, request_id) != NULL;
}

bool fsm_session_holds(struct fsm *fsm, uint64_t session_id, struct proto_bytes key)
{
    struct search search = {.lock = fsm_lock_find(fsm, key), .session = fsm_session_find(fsm, session_id)};
    return search.lock != NULL && search.session != NULL && find(fsm, &search) != NULL;
}

bool fsm_acquire_would_wait(struct fsm *fsm, uint64_t session_id, const struct proto_lock_acquire *acquire)
{
    if (acquire->also.size > 0) {
        return fsm_several_would_wait(fsm, acquire);
    }
    const struct lock *lock = acquire->wait_ms == 0 ? NULL : fsm_lock_find(fsm, acquire->key);
    if (lock == NULL || fsm_is_quiet(fsm)) {
        return acquire->wait_ms != 0 && fsm_is_quiet(fsm);
    }
    const struct session *session = fsm_session_find(fsm, session_id);
    if (session != NULL &&
        (fsm_lock_delay_is_of(lock, session) || (acquire->reentrant && fsm_session_holds(fsm, session_id, acquire->key)))) {
        return false;
    }
    struct grant_wish wish = fsm_acquire_wish(acquire);
    return fsm_lock_has_waiters(lock) || !fsm_lock_admits(fsm, lock, &wish);
}

/* ---- what a holder does ---- */

/* Most sessions return their newest or their oldest lock, which needs no search. */
static const struct lock *find_lock_of(const struct fsm *fsm, const struct session *session, struct proto_bytes key,
                                       uint64_t token)
{
    const struct grant *last = session->grants_last;
    const struct grant *likely = last != NULL && last->token == token ? last : session->grants_first;
    if (likely != NULL && fsm_compare_bytes(key.data, key.size, likely->lock->key, likely->lock->key_bytes) == 0) {
        return likely->lock;
    }
    return fsm_lock_find(fsm, key);
}

/* L8 */
static struct grant *find_held(struct fsm *fsm, const struct call *call, struct proto_bytes key,
                               uint64_t token)
{
    const struct lock *lock = find_lock_of(fsm, call->session, key, token);
    struct search search = {.lock = lock, .session = call->session, .token = token};
    const struct grant *grant = lock == NULL || token == 0 ? NULL : find(fsm, &search);
    if (grant == NULL) {
        return NULL;
    }
    (void)fsm_lock_change(fsm, lock); /* the grant is a part of its lock */
    return (struct grant *)(uintptr_t)grant;
}

void fsm_lock_extend(struct fsm *fsm, const struct call *call, struct answer *ret)
{
    const struct proto_lock_extend *body = &call->command->body.lock_extend;
    struct grant *grant = find_held(fsm, call, body->key, body->token);
    if (grant == NULL) {
        fsm_answer_status(ret, PROTO_STATUS_NOT_HELD);
        return;
    }
    grant->own_deadline_ms = body->ttl_ms == 0 ? FSM_NEVER : fsm_deadline_after(fsm, body->ttl_ms);
    fsm_timer_set(fsm, &grant->timer, FSM_TIMER_GRANT);
    fsm_answer_grant(grant, ret);
}

void fsm_lock_release(struct fsm *fsm, const struct call *call, struct answer *ret)
{
    const struct proto_lock_release *body = &call->command->body.lock_release;
    struct grant *grant = find_held(fsm, call, body->key, body->token);
    if (grant == NULL) {
        fsm_answer_status(ret, PROTO_STATUS_NOT_HELD);
        return;
    }
    fsm_answer_status(ret, PROTO_STATUS_OK);
    if (grant->holds > 1 && !body->all) {
        grant->holds--;
        ret->holds = grant->holds;
        return;
    }
    struct lock *lock = grant->lock;
    fsm_observe_grant_end(fsm, grant, PROTO_END_RELEASED);
    fsm_grant_end(fsm, grant);
    fsm_lock_hand_on(fsm, lock);
}

void fsm_lock_set_value(struct fsm *fsm, const struct call *call, struct answer *ret)
{
    const struct proto_lock_set_value *body = &call->command->body.lock_set_value;
    struct grant *grant = find_held(fsm, call, body->key, body->token);
    if (grant == NULL) {
        fsm_answer_status(ret, PROTO_STATUS_NOT_HELD);
        return;
    }
    if (!fsm_quota_admits_value(fsm, call, ret)) {
        return;
    }
    fsm_lock_put_value(fsm, grant->lock, body->value, call->session->identity);
    fsm_answer_status(ret, PROTO_STATUS_OK);
}
