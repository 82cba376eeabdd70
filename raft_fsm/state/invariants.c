/* Every rule that must hold between two entries, in one pass over the state. Each check names the rule of the file that
 * keeps it. After a restore a broken one refuses the snapshot; otherwise it is a programmer's error
 * (fsm_check_invariants).
 *
 * The check of a restored state also gives each object its hash (digest D2), as it makes the image anyway. */
#include <string.h>

#include "raft_fsm/state/state.h"

/* What is counted on the way, to be compared with the counters. */
struct census {
    uint64_t grants;
    uint64_t seats;
    uint64_t waiters;
    uint64_t timers;
    uint64_t ended;
    uint64_t indexed;
    uint64_t pending;
    uint64_t dirty;
    uint64_t digest_sum;
};

static bool timer_sound(const struct timer *timer, bool has_deadline)
{
    return (timer->slot != 0) == has_deadline;
}

static uint64_t hash_of(struct fsm *fsm, const struct object *object)
{
    proto_buffer_clear(&fsm->image);
    fsm_image_object(object, &fsm->image);
    return fsm_image_hash(fsm->image.data, fsm->image.size);
}

static const char *check_object(struct fsm *fsm, struct object *object, struct census *census)
{
    if (fsm->restoring) {
        object->hash = hash_of(fsm, object);
        fsm->digest_sum += object->hash;
    }
    census->digest_sum += object->hash;
    if (fsm->restoring) {
        return NULL;
    }
    if (object->dirty_slot != 0) {
        census->dirty++;
        return object->dirty_slot <= fsm->dirty_count && fsm->dirty[object->dirty_slot - 1] == object
                   ? NULL
                   : "D3: a changed object is not where it says";
    }
    return hash_of(fsm, object) == object->hash
               ? NULL
               : "D2, C2: an object changed without passing through change.c";
}

/* ---- sessions ---- */

static const char *check_ranges(const struct fsm *fsm, const struct session *session)
{
    const struct id_ranges *ranges = &session->ack_ranges;
    uint64_t before = session->ack_floor;
    if (ranges->count > (session->ended ? 0 : fsm->limits->ack_ranges)) {
        return "W6: a session has more acknowledged ranges than it may";
    }
    for (uint32_t i = 0; i < ranges->count; i++) {
        const struct proto_id_range *range = &ranges->list[i];
        if (range->first <= before || range->first - 1 == before || range->last < range->first) {
            return "W6: acknowledged ranges touch or are not in order";
        }
        before = range->last;
    }
    return NULL;
}

static const char *check_window(const struct fsm *fsm, const struct session *session)
{
    uint32_t waits = 0;
    const struct window *window = &session->window;
    if (window->count > fsm->limits->window_replies) {
        return "W4: a window has more records than it may";
    }
    for (uint32_t i = 0; i < window->count; i++) {
        const struct record *record = &window->list[i];
        bool queued = record->answer.status == PROTO_STATUS_QUEUED;
        waits += queued;
        if (i > 0 && window->list[i - 1].request_id >= record->request_id) {
            return "W1: a window is not in order";
        }
        if (!queued && (fsm_history_acknowledged(session, record->request_id) || session->ended)) {
            return "W2: an answer is remembered that was acknowledged, or after the session's end";
        }
        if (record->request_id > session->last_request_id || record->time_ms > fsm->time_ms) {
            return "R4: a record is later than the session or the state";
        }
        if (queued && (record->answer.waiter->session != session ||
                       record->answer.waiter->request_id != record->request_id)) {
            return "W3: a record and its waiter do not agree";
        }
    }
    return waits == session->waits_count ? NULL : "W3: the number of waits of a session is wrong";
}

static const char *check_session(struct fsm *fsm, const struct session *session, struct census *census)
{
    if (session->id == 0 || session->id >= fsm->next_session_id) {
        return "S5: a session's id was never given";
    }
    if (!timer_sound(&session->timer, !session->ended)) {
        return "H3: a session's timer does not run as it should";
    }
    if (session->ended &&
        (session->indexed || session->ended_number == 0 || session->ended_ms > fsm->time_ms ||
         session->ended_number >= fsm->next_work_number)) {
        return "E1: a session's end is not as it should be";
    }
    if (!session->indexed && fsm_session_alive(fsm, session)) {
        return "S3: a live session is not found by its digest";
    }
    if (session->deadline_ms > fsm->time_ms + PROTO_TTL_MS_MAX) {
        return "S2: a session's deadline lies too far ahead";
    }
    census->timers += !session->ended;
    census->ended += session->ended;
    census->indexed += session->indexed;
    const char *broken = check_ranges(fsm, session);
    return broken != NULL ? broken : check_window(fsm, session);
}

/* ---- locks ---- */

static const char *check_grant(const struct fsm *fsm, const struct lock *lock, const struct grant *grant)
{
    if (grant->lock != lock || grant->session == NULL || grant->lock_next->lock_previous != grant) {
        return "O1: a lock's ring of grants is broken";
    }
    if (grant->token < lock->fence || grant->token >= fsm->next_token) {
        return "L5: a token is not of its period, or was never given";
    }
    if (lock->holders_count > FSM_CROWD && !grant->seated && fsm_grant_alive(fsm, grant)) {
        return "B1: a live grant of a crowded lock has no seat";
    }
    if (grant->holds == 0 || grant->holds > fsm->limits->holds) {
        return "L3: a grant is held too often or not at all";
    }
    if ((grant->permits != 0) != (lock->mode == PROTO_MODE_PERMITS)) {
        return "L1: permits where there are none, or none where there are";
    }
    if (!timer_sound(&grant->timer, grant->own_deadline_ms != FSM_NEVER)) {
        return "H3: a grant's timer does not run as it should";
    }
    return grant->own_deadline_ms == FSM_NEVER || grant->own_deadline_ms <= fsm->time_ms + PROTO_TTL_MS_MAX
               ? NULL
               : "L6: a grant's deadline lies too far ahead";
}

static const char *check_grants(const struct fsm *fsm, const struct lock *lock, struct census *census)
{
    const struct grant *grant = lock->grants;
    uint64_t token = 0;
    uint64_t permits = 0;
    for (uint32_t i = 0; i < lock->holders_count; i++, grant = grant->lock_next) {
        const char *broken = check_grant(fsm, lock, grant);
        if (broken != NULL) {
            return broken;
        }
        if (grant->token <= token) {
            return "O1: a lock's grants are not in order of token";
        }
        token = grant->token;
        permits += grant->permits;
        census->timers += grant->own_deadline_ms != FSM_NEVER;
        census->seats += grant->seated;
    }
    census->grants += lock->holders_count;
    if (grant != lock->grants || permits != lock->permits_used) {
        return "O1: a lock's holders or permits are not what is counted";
    }
    return NULL;
}

/* What the number and the mode of the holders allow. */
static const char *check_mode(const struct fsm *fsm, const struct lock *lock)
{
    bool permit_waiters = lock->rest != NULL && lock->rest->permit_waiters > 0;
    bool permits = lock->grants != NULL && lock->mode == PROTO_MODE_PERMITS;
    if ((lock->grants == NULL) != (lock->holders_count == 0) ||
        lock->holders_count > fsm->limits->holders_per_lock) {
        return "O1: a lock's number of holders is not possible";
    }
    if (lock->grants == NULL && (lock->mode != PROTO_MODE_EXCLUSIVE || lock->fence != 0)) {
        return "O4: a free lock has a mode or a fence";
    }
    if ((lock->limit != 0) != (permit_waiters || permits)) {
        return "O4: a limit that nobody asked for, or none where one was";
    }
    if (lock->grants != NULL && lock->fence == 0) {
        return "L5: a held lock has no fence";
    }
    if (lock->grants != NULL && lock->mode == PROTO_MODE_EXCLUSIVE &&
        (lock->holders_count != 1 || lock->fence != lock->grants->token)) {
        return "L1, L5: an exclusive lock has two holders, or a fence that is not its token";
    }
    return permits && lock->permits_used > lock->limit ? "L1: more permits are held than there are" : NULL;
}

/* What only level 3 has. */
static const char *check_places(const struct place *place)
{
    const struct waiter *waiter = place->waiter;
    const struct waiter *before = place->previous->waiter;
    if (!fsm_place_is_first(place) && before->timed && (!waiter->timed || waiter->queued_ms < before->queued_ms)) {
        return "O2: a queue is not in order of arrival";
    }
    for (uint32_t i = 0; i < fsm_place_index(place); i++) {
        if (waiter->places[i].lock == place->lock) {
            return "K1: a request stands twice in one queue";
        }
    }
    if (waiter->mode != PROTO_MODE_EXCLUSIVE && (waiter->places_count > 1 || waiter->min_hold_ms != 0)) {
        return "K1, M1: several keys or a min_hold are not asked for exclusively";
    }
    bool carries = waiter->has_value || waiter->note_bytes > 0;
    return carries && waiter->places_count > 1 ? "K1: a request for several keys has a value or a note" : NULL;
}

static const char *check_waiter(const struct fsm *fsm, const struct lock *lock, const struct place *place)
{
    const struct waiter *waiter = place->waiter;
    if (place->lock != lock || waiter->session == NULL || place->next->previous != place) {
        return "O2: a lock's queue is broken";
    }
    const struct record *record = fsm_history_find(waiter->session, waiter->request_id);
    if (record == NULL || record->answer.status != PROTO_STATUS_QUEUED || record->answer.waiter != waiter) {
        return "W3: a waiter is not in its session's window";
    }
    bool permits = waiter->mode == PROTO_MODE_PERMITS;
    if (permits ? waiter->permits == 0 || waiter->permits > waiter->limit || waiter->limit != lock->limit
                : waiter->permits != 0 || waiter->limit != 0) {
        return "L7: a waiter's permits or limit do not fit";
    }
    if (waiter->deadline_ms != FSM_NEVER && waiter->deadline_ms > fsm->time_ms + PROTO_WAIT_MS_MAX) {
        return "X1: a wait's deadline lies too far ahead";
    }
    return timer_sound(&waiter->timer, waiter->deadline_ms != FSM_NEVER)
               ? check_places(place)
               : "H3: a waiter's timer does not run as it should";
}

static const char *check_queue(const struct fsm *fsm, const struct lock *lock, struct census *census)
{
    const struct lock_rest *rest = lock->rest;
    const struct place *place = rest->queue;
    uint32_t permit_waiters = 0;
    uint64_t carried_bytes = 0;
    const struct grant *grant = lock->grants;
    for (uint32_t i = 0; i < lock->holders_count; i++, grant = grant->lock_next) {
        carried_bytes += grant->note_bytes;
    }
    for (uint32_t i = 0; i < rest->waiters_count; i++, place = place->next) {
        const struct waiter *waiter = place->waiter;
        const char *broken = check_waiter(fsm, lock, place);
        if (broken != NULL) {
            return broken;
        }
        permit_waiters += waiter->mode == PROTO_MODE_PERMITS;
        carried_bytes += (uint32_t)waiter->value_bytes + waiter->note_bytes;
        if (fsm_place_index(place) == 0) {
            census->timers += waiter->deadline_ms != FSM_NEVER;
            census->waiters++;
        }
    }
    if (place != rest->queue || permit_waiters != rest->permit_waiters ||
        rest->waiters_count > fsm->limits->waiters_per_lock || carried_bytes != rest->carried_bytes ||
        carried_bytes > fsm->limits->waiting_bytes_per_lock) {
        return "O2: a lock's waiters are not what is counted";
    }
    return NULL;
}

static const char *check_closure(const struct fsm *fsm, const struct lock *lock, struct census *census)
{
    const struct closure *closure = lock->rest->closure;
    bool delayed = closure->delay_until_ms != 0;
    bool has_min_hold = closure->min_hold_until_ms != 0;
    if (closure->lock != lock || (!delayed && !has_min_hold)) {
        return "C1: a lock is closed for nothing";
    }
    if (delayed && lock->grants != NULL) {
        return "G5: a lock is held while its delay runs";
    }
    if (has_min_hold && (closure->token == 0 || closure->token >= fsm->next_token || closure->session_id == 0)) {
        return "M1: a min_hold belongs to no grant";
    }
    if (lock->grants != NULL && (lock->mode != PROTO_MODE_EXCLUSIVE || lock->grants->token != closure->token)) {
        return "M1: a lock was granted again during a min_hold";
    }
    if (closure->identity != NULL && (lock->grants != NULL || closure->token == 0)) {
        return "C2: a key counts as closed although it is held, or was closed before level 3";
    }
    census->timers += (uint64_t)delayed + has_min_hold;
    return timer_sound(&closure->delay_timer, delayed) && timer_sound(&closure->min_hold_timer, has_min_hold)
               ? NULL
               : "H3: a delay's timer does not run as it should";
}

static bool has_pending_lock(const struct waiter *waiter)
{
    for (uint32_t i = 0; i < waiter->places_count; i++) {
        if (waiter->places[i].lock->rest->pending_number != 0) {
            return true;
        }
    }
    return false;
}

static const char *check_rest(const struct fsm *fsm, const struct lock *lock, struct census *census)
{
    const struct lock_rest *rest = lock->rest;
    if ((rest->queue == NULL) != (rest->waiters_count == 0)) {
        return "O2: a lock's queue is not there, or empty";
    }
    if (rest->waiters_count == 0 && rest->closure == NULL && rest->value == NULL && rest->carried_bytes == 0 &&
        rest->pending_number == 0) {
        return "O3: a lock keeps memory that nothing uses";
    }
    if (rest->pending_number >= fsm->next_work_number || (rest->pending_number != 0 && rest->queue == NULL)) {
        return "G4: a lock is pending for nothing";
    }
    census->pending += rest->pending_number != 0;
    const char *broken = rest->closure == NULL ? NULL : check_closure(fsm, lock, census);
    broken = broken != NULL ? broken : check_queue(fsm, lock, census);
    if (broken != NULL || rest->queue == NULL || has_pending_lock(rest->queue->waiter)) {
        return broken;
    }
    return fsm_waiter_can_be_granted(fsm, rest->queue->waiter) ? "G6: the first in the queue could have been granted" : NULL;
}

static const char *check_lock(const struct fsm *fsm, const struct lock *lock, struct census *census)
{
    if (fsm_is_quiet(fsm) && lock->grants != NULL) {
        return "N2: a lock is held in the quiet time";
    }
    if (fsm_lock_unused(lock)) {
        return "L9: a lock is kept that nobody uses";
    }
    const char *broken = check_mode(fsm, lock);
    if (broken == NULL) {
        broken = check_grants(fsm, lock, census);
    }
    return broken != NULL || lock->rest == NULL ? broken : check_rest(fsm, lock, census);
}

/* ---- the whole ---- */

static const char *check_session_grants(const struct session *session)
{
    uint64_t count = 0;
    uint64_t token = 0;
    for (const struct grant *grant = session->grants_first; grant != NULL; grant = grant->session_next) {
        if (grant->session != session || grant->token <= token) {
            return "O1: a session's grants are not in order of token";
        }
        if (grant->session_next == NULL && grant != session->grants_last) {
            return "O1: a session's list of grants has another end";
        }
        token = grant->token;
        count++;
    }
    return count == session->grants_count ? NULL : "O1: the number of a session's grants is wrong";
}

static const char *check_sessions(struct fsm *fsm, struct census *census)
{
    const char *broken = NULL;
    const struct session *before = NULL;
    uint64_t count = 0;
    struct tree_walk walk;
    fsm_tree_walk(&walk, &fsm->sessions, NULL, true);
    for (struct tree_node *node; broken == NULL && (node = fsm_tree_next(&walk)) != NULL; count++) {
        struct session *session = fsm_session_of_id_node(node);
        if (before != NULL && session->id <= before->id) {
            return "T1: the sessions are not in order";
        }
        before = session;
        broken = check_session(fsm, session, census);
        broken = broken != NULL ? broken : check_object(fsm, &session->object, census);
        broken = broken != NULL ? broken : check_session_grants(session);
    }
    return broken != NULL || count == fsm->sessions.count ? broken : "T3: the number of sessions is wrong";
}

static const char *check_locks(struct fsm *fsm, struct census *census)
{
    const char *broken = NULL;
    const struct lock *before = NULL;
    uint64_t count = 0;
    struct tree_walk walk;
    fsm_tree_walk(&walk, &fsm->locks, NULL, true);
    for (struct tree_node *node; broken == NULL && (node = fsm_tree_next(&walk)) != NULL; count++) {
        struct lock *lock = fsm_lock_of_node(node);
        if (before != NULL &&
            fsm_compare_bytes(before->key, before->key_bytes, lock->key, lock->key_bytes) >= 0) {
            return "T1: the locks are not in order";
        }
        before = lock;
        broken = check_lock(fsm, lock, census);
        broken = broken != NULL ? broken : check_object(fsm, &lock->object, census);
    }
    return broken != NULL || count == fsm->locks.count ? broken : "T3: the number of locks is wrong";
}

static const char *check_ending(const struct fsm *fsm, const struct census *census)
{
    uint64_t count = 0;
    uint64_t number = 0;
    for (const struct session *session = fsm->ending_first; session != NULL; session = session->ending_next) {
        if (!session->ended || session->ended_number <= number) {
            return "E2: the ended sessions are not in order";
        }
        number = session->ended_number;
        count++;
    }
    return count == census->ended && count == fsm->ending_count ? NULL
                                                                : "E2: an ended session is not in its list";
}

static const char *check_pending(const struct fsm *fsm, const struct census *census)
{
    uint64_t count = 0;
    uint64_t number = 0;
    for (const struct lock *lock = fsm->pending_first; lock != NULL; lock = lock->rest->pending_next) {
        if (lock->rest->pending_number <= number) {
            return "G4: the pending locks are not in order";
        }
        number = lock->rest->pending_number;
        count++;
    }
    return count == census->pending ? NULL : "G4: a pending lock is not in its list";
}

static const char *check_timers(const struct fsm *fsm, const struct census *census)
{
    for (uint32_t i = 0; i < fsm->timers.count; i++) {
        if (!fsm_timer_entry_sound(&fsm->timers, i)) {
            return "H1, H2, H3: the heap of deadlines is not in order";
        }
    }
    return census->timers == fsm->timers.count ? NULL : "H3: the heap has something that is not there";
}

static bool lock_bytes_are_right(const struct fsm *fsm)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < FSM_LOCK_POOLS; i++) {
        bytes += fsm->locks_pool[i].used * fsm->locks_pool[i].item_bytes;
    }
    return bytes == fsm->lock_bytes;
}

static const char *check_counts(const struct fsm *fsm, const struct census *census)
{
    if (!lock_bytes_are_right(fsm)) {
        return "Z1: the size of the locks is wrong";
    }
    if (census->grants != fsm->grants_count || census->waiters != fsm->waiters_count) {
        return "O1, O2: the number of grants or waiters is wrong";
    }
    if (census->seats != fsm->crowd.by_token.count) {
        return "B1: there are seats without a grant, or grants without their seat";
    }
    if (census->indexed != fsm->digests.count) {
        return "S3: an index has something that is not there";
    }
    if (census->digest_sum != fsm->digest_sum || census->dirty != fsm->dirty_count) {
        return "D1: the digest is not the sum over the objects";
    }
    return fsm->sessions.count > fsm->limits->sessions || fsm->locks.count > fsm->limits->locks
               ? "levels.h: more sessions or locks than there may be"
               : NULL;
}

const char *fsm_rule_broken(struct fsm *fsm)
{
    struct census census = {0};
    const char *broken = check_sessions(fsm, &census);
    broken = broken != NULL ? broken : check_locks(fsm, &census);
    broken = broken != NULL ? broken : check_ending(fsm, &census);
    broken = broken != NULL ? broken : check_pending(fsm, &census);
    broken = broken != NULL ? broken : check_timers(fsm, &census);
    broken = broken != NULL ? broken : fsm_identities_broken(fsm);
    return broken != NULL ? broken : check_counts(fsm, &census);
}

const char *fsm_invariant_broken(struct fsm *fsm)
{
    fsm_tree_check(&fsm->sessions);
    fsm_tree_check(&fsm->digests);
    fsm_tree_check(&fsm->locks);
    fsm_crowd_check(&fsm->crowd);
    return fsm_rule_broken(fsm);
}

void fsm_check_invariants(struct fsm *fsm)
{
    const char *broken = fsm_invariant_broken(fsm);
    if (broken != NULL) {
        lockstep_assert_failed(broken, __FILE__, __LINE__, __func__);
    }
}
