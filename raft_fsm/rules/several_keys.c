/* Owns the acquire of several keys. It takes all of them exclusively in one entry, or none.
 *
 *   K1  It is granted at its arrival only if every key is free and has no queue. Else it is HELD, by
 *       the first such key, or it enters all queues at once.
 *   K2  It is granted from the queues when it is first in each, and every key is free (hand_on G6).
 *       So it blocks those behind it, even on free keys, and it never passes a queue (hand_on G5).
 *   K3  Requests that wait cannot deadlock each other: the oldest one is first in all its queues
 *       (queue Q1).
 *   K4  The result is one ordinary grant for each key, with consecutive tokens in the order of the
 *       request. The answer names the first. The state keeps no group. */
#include "raft_fsm/state/state.h"

/* The locks of a request; NULL where a key has none yet. */
struct found {
    struct proto_keys keys;
    const struct lock *locks[PROTO_KEYS_MAX];
    uint32_t blocked; /* the first key that cannot be granted now; keys.count if there is none */
    uint32_t missing;
};

static bool blocks(const struct fsm *fsm, const struct lock *lock)
{
    static const struct grant_wish exclusive = {.mode = PROTO_MODE_EXCLUSIVE};
    if (fsm_is_quiet(fsm)) {
        return true;
    }
    return lock != NULL && (fsm_lock_has_waiters(lock) || !fsm_lock_admits(fsm, lock, &exclusive));
}

static void find_locks(const struct fsm *fsm, const struct proto_lock_acquire *body, struct found *ret)
{
    proto_acquire_keys(body, &ret->keys);
    ret->blocked = ret->keys.count;
    ret->missing = 0;
    for (uint32_t i = 0; i < ret->keys.count; i++) {
        ret->locks[i] = fsm_lock_find(fsm, ret->keys.list[i]);
        ret->missing += ret->locks[i] == NULL;
        if (i < ret->blocked && blocks(fsm, ret->locks[i])) {
            ret->blocked = i;
        }
    }
}

bool fsm_several_would_wait(const struct fsm *fsm, const struct proto_lock_acquire *body)
{
    struct found found;
    find_locks(fsm, body, &found);
    return body->wait_ms != 0 && found.blocked < found.keys.count;
}

/* @return NONE if all locks have room for the request. */
static enum fsm_detail limit_reached(const struct fsm *fsm, const struct found *found)
{
    for (uint32_t i = 0; i < found->keys.count; i++) {
        const struct lock *lock = found->locks[i];
        if (lock != NULL && lock->rest != NULL && lock->rest->waiters_count >= fsm->limits->waiters_per_lock) {
            return FSM_DETAIL_WAITERS;
        }
    }
    return fsm->locks.count + found->missing > fsm->limits->locks ? FSM_DETAIL_LOCKS : FSM_DETAIL_NONE;
}

void fsm_several_acquire(struct fsm *fsm, const struct call *call, struct answer *ret)
{
    const struct proto_lock_acquire *body = &call->command->body.lock_acquire;
    struct found found;
    find_locks(fsm, body, &found);
    uint32_t count = found.keys.count;
    if (found.blocked < count && body->wait_ms == 0) {
        fsm_answer_held(fsm, found.locks[found.blocked], found.blocked, ret);
        return;
    }
    enum fsm_detail limit = limit_reached(fsm, &found);
    if (limit != FSM_DETAIL_NONE) {
        fsm_answer_limit(fsm, ret, PROTO_STATUS_LIMIT_REACHED, limit);
        return;
    }
    struct lock *locks[PROTO_KEYS_MAX];
    for (uint32_t i = 0; i < count; i++) {
        locks[i] = found.locks[i] == NULL ? fsm_lock_create(fsm, found.keys.list[i])
                                          : fsm_lock_change(fsm, found.locks[i]);
        if (fsm_is_quiet(fsm)) {
            fsm_quiet_close(fsm, locks[i]);
        }
    }
    if (found.blocked < count) {
        ret->waiter = fsm_waiter_create(fsm, locks, count, call);
        fsm_answer_status(ret, PROTO_STATUS_QUEUED);
        return;
    }
    struct grant_wish wish = fsm_acquire_wish(body);
    for (uint32_t i = 0; i < count; i++) {
        const struct grant *grant = fsm_grant_create(fsm, locks[i], call->session, &wish);
        if (i == 0) {
            fsm_answer_grant(grant, ret); /* K4 */
        }
    }
}
