/* Owns the canonical image of an object: the bytes that are hashed for the digest and written to a snapshot. The same
 * state gives the same bytes on every replica; nothing here depends on addresses, on the order of arrival inside a
 * tree, or on what is only kept for speed. What only a later level has stands at the end of a layout, and only if it is there:
 * so a state of level 1 has the bytes that the first release wrote, and an upgrade changes the image of no object.
 *
 *   globals  [0, 1, time, epoch, counter, next session id, next work number]           level 1; the next token in two parts
 *            [0, 2, time, level, formation id, keeps fences, next token, next session id, next work number]
 *              and if the formation replaces another one: replaced formation id, quiet until, [former member …]
 *              former member: [formation id, node id, peer address]
 *              and last, once access rules were stored: access (access_image.c)
 *   session  [1, id, owner, ttl, deadline, lock-delay, digest, ack floor, last request id, ended, [record …], ack ranges]
 *            ended: nil, or [reason, time, work number]
 *            ack ranges, from level 2 on if there are any: [first id, last id, first id, last id, …]
 *            and if it has an identity: its name; the ack ranges are then nil if there are none
 *            record, in order of id: [request id, time, kind, status, detail, …, request digest]; the digest from level
 *            2 on, what stands before it depends on the answer
 *              acquire, extend OK: token, fence, deadline, holds     renew OK: ttl, deadline
 *              release OK: holds                                     others OK: nothing
 *              HELD: session id, owner, token, fence, mode, permits, holds, remaining
 *                and from level 3 on, unless both are 0: blocked by, key index
 *              other refusals: retry after
 *            A request that waits is not here: the lock's image has its waiter.
 *   lock     [2, key, mode, limit, fence, work number, delay, value, [grant …], [waiter …], more]
 *            delay: nil, or [until, session id, digest]     value: nil or bytes
 *            grant, in order of token: [token, session id, own deadline, holds, permits, time, note]
 *              the time if it began at level 3; the note if it has one
 *            waiter, in order of the queue:
 *              [session id, request id, deadline, ttl, mode, permits, limit, value, request digest,
 *               time, note, min_hold, key index, number of keys]
 *              value: nil or bytes; the digest from level 2 on; the rest if it began at level 3.
 *              A request for several keys stands in the image of each.
 *            more, from level 3 on if it says anything:
 *              [identity of the value, min_hold until, token, session id, identity of the closure]
 *              0 or empty for what is not there
 *
 * All numbers are unsigned, a deadline that does not exist is 2^64 - 1, texts and digests are bin. */
#include <string.h>

#include "protocol/pack.h"
#include "raft_fsm/state/state.h"

static void pack_bytes(struct proto_buffer *out, const void *data, size_t size)
{
    pack_binary(out, (struct proto_bytes){.data = data, .size = (uint32_t)size});
}

static void pack_succession(const struct fsm *fsm, struct proto_buffer *out)
{
    pack_uint(out, fsm->replaced_formation_id);
    pack_uint(out, fsm->quiet_until_ms);
    pack_array(out, fsm->former_count);
    for (unsigned i = 0; i < fsm->former_count; i++) {
        const struct fsm_former_member *former = &fsm->former[i];
        pack_array(out, 3);
        pack_uint(out, former->formation_id);
        pack_uint(out, former->node_id);
        pack_bytes(out, former->peer_address, strlen(former->peer_address));
    }
}

void fsm_image_globals(const struct fsm *fsm, struct proto_buffer *out)
{
    bool released = fsm->level < 2;
    bool succeeds = fsm->replaced_formation_id != 0 || fsm->quiet_until_ms != 0 || fsm->former_count > 0;
    pack_array(out, (released ? 7U : succeeds ? 12U : 9U) + (fsm->access.version != 0));
    pack_uint(out, 0);
    pack_uint(out, released ? 1 : 2);
    pack_uint(out, fsm->time_ms);
    if (released) {
        pack_uint(out, fsm->next_token >> FSM_TOKEN_COUNTER_BITS);
        pack_uint(out, fsm->next_token & FSM_TOKEN_COUNTER_MAX);
    } else {
        pack_uint(out, fsm->level);
        pack_uint(out, fsm->formation_id);
        pack_bool(out, fsm->keeps_fences);
        pack_uint(out, fsm->next_token);
    }
    pack_uint(out, fsm->next_session_id);
    pack_uint(out, fsm->next_work_number);
    if (succeeds) {
        pack_succession(fsm, out);
    }
    if (fsm->access.version != 0) {
        fsm_access_image(fsm, out);
    }
    LOCKSTEP_ASSERT(!out->failed);
}

/* ---- session ---- */

static bool has_cause(const struct proto_holder *holder)
{
    return holder->blocked_by != PROTO_BLOCKED_BY_HOLDER || holder->key_index != 0;
}

static void pack_holder(struct proto_buffer *out, const struct proto_holder *holder)
{
    pack_uint(out, holder->session_id);
    pack_bytes(out, holder->owner.data, holder->owner.size);
    pack_uint(out, holder->token);
    pack_uint(out, holder->fence);
    pack_uint(out, (uint64_t)holder->mode);
    pack_uint(out, holder->permits);
    pack_uint(out, holder->holds);
    pack_uint(out, holder->remaining_ms);
    if (has_cause(holder)) {
        pack_uint(out, holder->blocked_by);
        pack_uint(out, holder->key_index);
    }
}

static void pack_record_head(struct proto_buffer *out, const struct record *record, size_t more)
{
    pack_array(out, 5 + more + (record->request_digest != 0));
    pack_uint(out, record->request_id);
    pack_uint(out, record->time_ms);
    pack_uint(out, record->answer.kind);
    pack_uint(out, record->answer.status);
    pack_uint(out, record->answer.detail);
}

static void pack_record_ok(struct proto_buffer *out, const struct record *record)
{
    const struct answer *answer = &record->answer;
    switch ((enum proto_kind)answer->kind) {
    case PROTO_LOCK_ACQUIRE:
    case PROTO_LOCK_EXTEND:
        pack_record_head(out, record, 4);
        pack_uint(out, answer->grant.token);
        pack_uint(out, answer->grant.fence);
        pack_uint(out, answer->grant.deadline_ms);
        pack_uint(out, answer->holds);
        break;
    case PROTO_SESSION_RENEW:
        pack_record_head(out, record, 2);
        pack_uint(out, answer->session.ttl_ms);
        pack_uint(out, answer->session.deadline_ms);
        break;
    case PROTO_LOCK_RELEASE:
        pack_record_head(out, record, 1);
        pack_uint(out, answer->holds);
        break;
    default:
        pack_record_head(out, record, 0);
        break;
    }
}

static void pack_record(struct proto_buffer *out, const struct record *record)
{
    switch ((enum proto_status)record->answer.status) {
    case PROTO_STATUS_OK:
        pack_record_ok(out, record);
        break;
    case PROTO_STATUS_HELD:
        pack_record_head(out, record, has_cause(record->answer.holder) ? 10 : 8);
        pack_holder(out, record->answer.holder);
        break;
    default:
        pack_record_head(out, record, 1);
        pack_uint(out, record->answer.retry_after_ms);
        break;
    }
    if (record->request_digest != 0) {
        pack_uint(out, record->request_digest);
    }
}

static void pack_ranges(struct proto_buffer *out, const struct id_ranges *ranges)
{
    pack_array(out, (size_t)2 * ranges->count);
    for (uint32_t i = 0; i < ranges->count; i++) {
        pack_uint(out, ranges->list[i].first);
        pack_uint(out, ranges->list[i].last);
    }
}

static void image_session(const struct session *session, struct proto_buffer *out)
{
    const struct id_ranges *ranges = &session->ack_ranges;
    pack_array(out, session->identity != NULL ? 13U : 11U + (ranges->count > 0));
    pack_uint(out, FSM_OBJECT_SESSION);
    pack_uint(out, session->id);
    pack_bytes(out, session->owner, session->owner_bytes);
    pack_uint(out, session->ttl_ms);
    pack_uint(out, session->deadline_ms);
    pack_uint(out, session->lock_delay_ms);
    pack_bytes(out, session->digest, sizeof session->digest);
    pack_uint(out, session->ack_floor);
    pack_uint(out, session->last_request_id);
    if (session->ended) {
        pack_array(out, 3);
        pack_uint(out, session->ended_reason);
        pack_uint(out, session->ended_ms);
        pack_uint(out, session->ended_number);
    } else {
        pack_nil(out);
    }
    pack_array(out, session->window.count - session->waits_count);
    for (uint32_t i = 0; i < session->window.count; i++) {
        if (session->window.list[i].answer.status != PROTO_STATUS_QUEUED) {
            pack_record(out, &session->window.list[i]);
        }
    }
    if (ranges->count > 0) {
        pack_ranges(out, ranges);
    } else if (session->identity != NULL) {
        pack_nil(out);
    }
    if (session->identity != NULL) {
        pack_binary(out, proto_text(session->identity->name));
    }
}

/* ---- lock ---- */

static void pack_delay(struct proto_buffer *out, const struct closure *closure)
{
    if (closure == NULL || closure->delay_until_ms == 0) {
        pack_nil(out);
        return;
    }
    pack_array(out, 3);
    pack_uint(out, closure->delay_until_ms);
    pack_uint(out, closure->session_id);
    pack_bytes(out, closure->delay_digest, sizeof closure->delay_digest);
}

static void pack_grants(struct proto_buffer *out, const struct lock *lock)
{
    pack_array(out, lock->holders_count);
    const struct grant *grant = lock->grants;
    for (uint32_t i = 0; i < lock->holders_count; i++, grant = grant->lock_next) {
        pack_array(out, 5U + grant->timed + (grant->note_bytes > 0));
        pack_uint(out, grant->token);
        pack_uint(out, grant->session->id);
        pack_uint(out, grant->own_deadline_ms);
        pack_uint(out, grant->holds);
        pack_uint(out, grant->permits);
        if (grant->timed) {
            pack_uint(out, grant->granted_ms);
        }
        if (grant->note_bytes > 0) {
            pack_bytes(out, grant->note, grant->note_bytes);
        }
    }
}

static void pack_waiter(struct proto_buffer *out, const struct place *place)
{
    const struct waiter *waiter = place->waiter;
    pack_array(out, waiter->timed ? 14U : 8U + (waiter->request_digest != 0));
    pack_uint(out, waiter->session->id);
    pack_uint(out, waiter->request_id);
    pack_uint(out, waiter->deadline_ms);
    pack_uint(out, waiter->ttl_ms);
    pack_uint(out, waiter->mode);
    pack_uint(out, waiter->permits);
    pack_uint(out, waiter->limit);
    if (waiter->has_value) {
        pack_bytes(out, waiter->value, waiter->value_bytes);
    } else {
        pack_nil(out);
    }
    if (waiter->request_digest != 0) {
        pack_uint(out, waiter->request_digest);
    }
    if (waiter->timed) {
        pack_uint(out, waiter->queued_ms);
        pack_bytes(out, waiter->note, waiter->note_bytes);
        pack_uint(out, waiter->min_hold_ms);
        pack_uint(out, fsm_place_index(place));
        pack_uint(out, waiter->places_count);
    }
}

static void pack_waiters(struct proto_buffer *out, const struct lock_rest *rest)
{
    uint32_t count = rest == NULL ? 0 : rest->waiters_count;
    pack_array(out, count);
    const struct place *place = count == 0 ? NULL : rest->queue;
    for (uint32_t i = 0; i < count; i++, place = place->next) {
        pack_waiter(out, place);
    }
}

static bool has_more(const struct lock_rest *rest)
{
    return rest != NULL && (rest->value_identity != NULL || (rest->closure != NULL && rest->closure->token != 0));
}

static void pack_more(struct proto_buffer *out, const struct lock_rest *rest)
{
    static const struct closure none;
    const struct closure *closure = rest->closure == NULL ? &none : rest->closure;
    pack_array(out, 5);
    pack_binary(out, fsm_identity_name(rest->value_identity));
    pack_uint(out, closure->min_hold_until_ms);
    pack_uint(out, closure->token);
    pack_uint(out, closure->session_id);
    pack_binary(out, fsm_identity_name(closure->identity));
}

static void image_lock(const struct lock *lock, struct proto_buffer *out)
{
    pack_array(out, 10U + has_more(lock->rest));
    pack_uint(out, FSM_OBJECT_LOCK);
    pack_bytes(out, lock->key, lock->key_bytes);
    pack_uint(out, lock->mode);
    pack_uint(out, lock->limit);
    pack_uint(out, lock->fence);
    pack_uint(out, lock->rest == NULL ? 0 : lock->rest->pending_number);
    pack_delay(out, fsm_closure_of(lock));
    if (lock->rest != NULL && lock->rest->value != NULL) {
        pack_bytes(out, lock->rest->value, lock->rest->value_bytes);
    } else {
        pack_nil(out);
    }
    pack_grants(out, lock);
    pack_waiters(out, lock->rest);
    if (has_more(lock->rest)) {
        pack_more(out, lock->rest);
    }
}

void fsm_image_object(const struct object *object, struct proto_buffer *out)
{
    if (object->kind == FSM_OBJECT_SESSION) {
        image_session(fsm_object_session(object), out);
    } else {
        image_lock(fsm_object_lock(object), out);
    }
    LOCKSTEP_ASSERT(!out->failed);
}
