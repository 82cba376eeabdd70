/* Owns the size of the state (size.h).
 *
 *   Z1  `lock_bytes` is the sum over all locks. Every other kind of object has one size and is counted by its pool. */
#include "raft_fsm/size.h"

#include "raft_fsm/state/state.h"

static uint64_t pool_size(const struct pool *pool)
{
    return pool->used * pool->item_bytes;
}

uint64_t fsm_size(const struct fsm *fsm)
{
    uint64_t of_entries =
        fsm->commands_capacity * sizeof *fsm->commands + fsm->dirty_capacity * sizeof(struct object *);
    LOCKSTEP_ASSERT(fsm->bytes >= of_entries);
    return fsm->bytes - of_entries + fsm->lock_bytes + pool_size(&fsm->rests_pool) +
           pool_size(&fsm->grants_pool) + pool_size(&fsm->waiters_pool) + pool_size(&fsm->sessions_pool) +
           pool_size(&fsm->wide_waiters_pool) + pool_size(&fsm->closures_pool) + pool_size(&fsm->crowd.seats);
}

static uint32_t value_bytes(const struct lock *lock)
{
    return lock->rest == NULL ? 0 : lock->rest->value_bytes;
}

static enum fsm_growth growth_of_open(const struct fsm *fsm, const struct proto_session_open *body,
                                      const uint8_t *digest)
{
    const struct session *session = fsm_session_find_digest(fsm, digest);
    bool resumes = body->resume_id != 0 || (session != NULL && fsm_session_alive(fsm, session));
    return resumes ? FSM_GROWTH_NONE : FSM_GROWTH_SMALL;
}

static enum fsm_growth growth_of_acquire(const struct fsm *fsm, const struct proto_lock_acquire *body)
{
    struct proto_keys keys;
    proto_acquire_keys(body, &keys);
    for (uint32_t i = 0; i < keys.count; i++) {
        const struct lock *lock = fsm_lock_find(fsm, keys.list[i]);
        if (lock == NULL || (body->has_value && body->value.size > value_bytes(lock))) {
            return FSM_GROWTH_LARGE;
        }
    }
    return body->note.size > 0 ? FSM_GROWTH_LARGE : FSM_GROWTH_SMALL;
}

const struct proto_bytes *fsm_value_stored_by(enum proto_kind kind, const union proto_request_body *body)
{
    return kind == PROTO_LOCK_SET_VALUE ? &body->lock_set_value.value : NULL;
}

static enum fsm_growth growth_of_value(const struct fsm *fsm, struct proto_bytes key, struct proto_bytes value)
{
    const struct lock *lock = fsm_lock_find(fsm, key);
    return lock != NULL && value.size > value_bytes(lock) ? FSM_GROWTH_LARGE : FSM_GROWTH_NONE;
}

enum fsm_growth fsm_growth_of(const struct fsm *fsm, const struct proto_request *request,
                              const uint8_t *digest)
{
    if (request->kind == PROTO_SESSION_OPEN) {
        return growth_of_open(fsm, &request->body.session_open, digest);
    }
    const struct proto_bytes *value = fsm_value_stored_by(request->kind, &request->body);
    bool grows = request->kind == PROTO_LOCK_ACQUIRE || value != NULL;
    if (!grows || fsm_request_is_known(fsm, request->session_id, request->id)) {
        return FSM_GROWTH_NONE;
    }
    return value == NULL ? growth_of_acquire(fsm, &request->body.lock_acquire)
                         : growth_of_value(fsm, proto_request_key(request), *value);
}
