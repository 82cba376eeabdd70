/* Owns the answers to reads: from the state as it is, changing nothing. Strings point into the state.
 *
 *   Y1  A list is in byte order of the key, or in order of session id: the same page on every replica.
 *   Y2  A session that is dead is not shown (session S1). A grant that is dead is shown with no time remaining while it still
 *       keeps the lock closed, but its fence is no longer a current one (fence.check).
 *   Y3  Each tells what work it was: what is dead and has not had its turn is passed one by one, and the caller shall not
 *       take many such reads for as many short ones.
 *   Y4  A reply has at most PROTO_ROWS_BYTES_MAX of rows. If names and notes are long, it shows fewer.
 *   Y5  A list for protocols 1 and 2 omits the keys of level 3: their clients cannot name one as `after`. A page that says
 *       `more` is not empty. */
#include <string.h>

#include "raft_fsm/state/state.h"

enum { RECORDS_PER_WORK = 16 }; /* of a window, or places of a queue, that take as long as one row */

static uint64_t remaining(struct cluster_time as_of, uint64_t deadline_ms)
{
    return deadline_ms > as_of.ms ? deadline_ms - as_of.ms : 0;
}

static struct proto_bytes owner_of(const struct session *session)
{
    return (struct proto_bytes){.data = session->owner, .size = session->owner_bytes};
}

static struct proto_age age_of(struct cluster_time as_of, bool timed, uint64_t began_ms)
{
    return (struct proto_age){.known = timed, .ms = timed ? as_of.ms - began_ms : 0};
}

/* Y4: count a row that names `session`, which may be NULL, and has `bytes` of other strings.
 * @return false if the reply has no room for it. */
static bool row_fits(uint64_t *used, const struct session *session, uint32_t bytes)
{
    *used += (uint64_t)PROTO_ROW_BYTES_MAX + bytes;
    *used += session == NULL ? 0 : session->owner_bytes + fsm_identity_name(session->identity).size;
    return *used <= PROTO_ROWS_BYTES_MAX;
}

static uint64_t grant_remaining(const struct fsm *fsm, struct cluster_time as_of, const struct grant *grant)
{
    return fsm_grant_alive(fsm, grant) ? remaining(as_of, fsm_grant_deadline(grant)) : 0;
}

/* `lock` may be NULL: in the quiet time, all keys are closed. */
static uint64_t delay_remaining(const struct fsm *fsm, struct cluster_time as_of, const struct lock *lock)
{
    const struct closure *closure = lock == NULL ? NULL : fsm_closure_of(lock);
    if (closure == NULL) {
        return remaining(as_of, fsm_quiet_until_ms(fsm));
    }
    return lock->grants != NULL ? 0 : remaining(as_of, fsm_closure_until_ms(closure));
}

static uint64_t min_hold_remaining(struct cluster_time as_of, const struct lock *lock)
{
    const struct closure *closure = fsm_closure_of(lock);
    return closure == NULL ? 0 : remaining(as_of, closure->min_hold_until_ms);
}

/* Of the first holder; else of the last one, while the key is closed. */
static uint64_t token_of(const struct lock *lock)
{
    const struct closure *closure = fsm_closure_of(lock);
    return lock->grants != NULL ? lock->grants->token : closure != NULL ? closure->token : 0;
}

/* ---- locks ---- */

struct proto_holder fsm_holder_of(const struct fsm *fsm, struct cluster_time as_of, const struct grant *grant)
{
    return (struct proto_holder){.session_id = grant->session->id,
                                 .owner = owner_of(grant->session),
                                 .token = grant->token,
                                 .fence = grant->lock->fence,
                                 .mode = (enum proto_mode)grant->lock->mode,
                                 .permits = grant->permits,
                                 .holds = grant->holds,
                                 .remaining_ms = grant_remaining(fsm, as_of, grant),
                                 .held = age_of(as_of, grant->timed, grant->granted_ms),
                                 .identity = fsm_identity_name(grant->session->identity),
                                 .note = {grant->note, grant->note_bytes}};
}

/* All of them fit (limits.h). @return the bytes that they count for. */
static uint64_t fill_holders(const struct fsm *fsm, struct cluster_time as_of, const struct lock *lock,
                             struct proto_rows *rows, struct proto_lock_reply *ret)
{
    const struct grant *grant = lock->grants;
    uint64_t used = 0;
    ret->holders_shown =
        lock->holders_count < PROTO_STATUS_HOLDERS_MAX ? lock->holders_count : PROTO_STATUS_HOLDERS_MAX;
    for (uint32_t i = 0; i < ret->holders_shown; i++, grant = grant->lock_next) {
        rows->holders[i] = fsm_holder_of(fsm, as_of, grant);
        (void)row_fits(&used, grant->session, grant->note_bytes);
    }
    return used;
}

static void fill_waiters(struct cluster_time as_of, const struct lock_rest *rest, uint64_t used,
                         struct proto_rows *rows, struct proto_lock_reply *ret)
{
    const struct place *place = rest->queue;
    uint32_t count =
        rest->waiters_count < PROTO_STATUS_HOLDERS_MAX ? rest->waiters_count : PROTO_STATUS_HOLDERS_MAX;
    for (; ret->waiters_shown < count && row_fits(&used, place->waiter->session, 0); place = place->next) {
        const struct waiter *waiter = place->waiter;
        bool for_ever = waiter->deadline_ms == FSM_NEVER;
        rows->waiters[ret->waiters_shown++] = (struct proto_waiter){
            .session_id = waiter->session->id,
            .owner = owner_of(waiter->session),
            .request_id = waiter->request_id,
            .mode = (enum proto_mode)waiter->mode,
            .permits = waiter->permits,
            .remaining_ms = for_ever ? PROTO_WAIT_FOREVER : remaining(as_of, waiter->deadline_ms),
            .waited = age_of(as_of, waiter->timed, waiter->queued_ms),
            .identity = fsm_identity_name(waiter->session->identity),
            .keys_count = waiter->places_count};
    }
    ret->waiters_count = rest->waiters_count;
}

static uint64_t query_lock_get(const struct fsm *fsm, const struct proto_request *request,
                               struct proto_rows *rows, struct proto_reply *ret_reply)
{
    struct proto_lock_reply *ret = &ret_reply->body.lock;
    const struct lock *lock = fsm_lock_find(fsm, request->body.lock_get.key);
    ret->holders = rows->holders;
    ret->waiters = rows->waiters;
    ret->delay_remaining_ms = delay_remaining(fsm, ret_reply->time, lock);
    if (lock == NULL) {
        return 1;
    }
    ret->mode = (enum proto_mode)lock->mode;
    ret->limit = lock->mode == PROTO_MODE_PERMITS ? lock->limit : 0;
    ret->permits_used = lock->permits_used;
    ret->fence = lock->fence;
    ret->holders_count = lock->holders_count;
    ret->min_hold_remaining_ms = min_hold_remaining(ret_reply->time, lock);
    ret->token = token_of(lock);
    uint64_t used = fill_holders(fsm, ret_reply->time, lock, rows, ret);
    if (lock->rest != NULL) {
        fill_waiters(ret_reply->time, lock->rest, used, rows, ret);
        ret->has_value = lock->rest->value != NULL;
        ret->value = (struct proto_bytes){.data = lock->rest->value, .size = lock->rest->value_bytes};
    }
    return 1 + ret->holders_shown + ret->waiters_shown;
}

static struct proto_lock_row lock_row(const struct fsm *fsm, struct cluster_time as_of, const struct lock *lock)
{
    struct proto_lock_row row = {.key = {.data = lock->key, .size = lock->key_bytes},
                                 .mode = (enum proto_mode)lock->mode,
                                 .holders_count = lock->holders_count,
                                 .waiters_count = lock->rest == NULL ? 0 : lock->rest->waiters_count,
                                 .fence = lock->fence,
                                 .delay_remaining_ms = delay_remaining(fsm, as_of, lock),
                                 .token = token_of(lock),
                                 .min_hold_remaining_ms = min_hold_remaining(as_of, lock)};
    if (lock->grants != NULL) {
        row.session_id = lock->grants->session->id;
        row.owner = owner_of(lock->grants->session);
        row.remaining_ms = grant_remaining(fsm, as_of, lock->grants);
        row.held = age_of(as_of, lock->grants->timed, lock->grants->granted_ms);
        row.identity = fsm_identity_name(lock->grants->session->identity);
    }
    if (fsm_lock_has_waiters(lock)) {
        const struct waiter *first = lock->rest->queue->waiter;
        row.waited = age_of(as_of, first->timed, first->queued_ms);
    }
    return row;
}

static bool has_prefix(const struct lock *lock, struct proto_bytes prefix)
{
    return prefix.size == 0 ||
           (lock->key_bytes >= prefix.size && memcmp(lock->key, prefix.data, prefix.size) == 0);
}

static uint64_t query_lock_list(const struct fsm *fsm, const struct proto_request *request,
                                struct proto_rows *rows, struct proto_reply *ret_reply)
{
    const struct proto_lock_list *body = &request->body.lock_list;
    struct proto_lock_list_reply *ret = &ret_reply->body.lock_list;
    bool from_prefix =
        fsm_compare_bytes(body->prefix.data, body->prefix.size, body->after.data, body->after.size) > 0;
    struct proto_bytes from = from_prefix ? body->prefix : body->after;
    struct lock_key key = {.data = from.data, .size = from.size};
    struct tree_walk walk;
    fsm_tree_walk(&walk, &fsm->locks, &key, from_prefix);
    uint32_t max = body->max < PROTO_LIST_MAX ? body->max : PROTO_LIST_MAX;
    ret->rows = rows->locks;
    uint64_t used = 0;
    for (uint64_t work = 1;; work++) {
        const struct tree_node *node = fsm_tree_next(&walk);
        const struct lock *lock = node == NULL ? NULL : fsm_lock_of_node(node);
        if (lock == NULL || !has_prefix(lock, body->prefix)) {
            return work;
        }
        if (body->plain_only && !proto_key_is_plain((struct proto_bytes){lock->key, lock->key_bytes})) {
            continue; /* Y5 */
        }
        if (ret->count == max || !row_fits(&used, lock->grants == NULL ? NULL : lock->grants->session, lock->key_bytes)) {
            ret->more = true;
            return work;
        }
        rows->locks[ret->count] = lock_row(fsm, ret_reply->time, lock);
        ret->count++;
    }
}

/* @param work  the dead ones that it passes are added: expiry may be behind by all of a crowd (expiry X3). */
static bool fence_is_current(const struct fsm *fsm, const struct lock *lock, uint64_t fence, uint64_t *work)
{
    if (lock->fence != fence) {
        return false;
    }
    const struct grant *grant = lock->grants;
    for (uint32_t i = 0; i < lock->holders_count; i++, grant = grant->lock_next) {
        if (fsm_grant_alive(fsm, grant)) {
            return true;
        }
        ++*work;
    }
    return false;
}

static uint64_t query_fence_check(const struct fsm *fsm, const struct proto_request *request,
                                  struct proto_rows *rows, struct proto_reply *ret_reply)
{
    (void)rows; /* no list in this answer */
    const struct proto_fence_check *body = &request->body.fence_check;
    const struct lock *lock = fsm_lock_find(fsm, body->key);
    uint64_t work = 1;
    bool current = lock != NULL && fence_is_current(fsm, lock, body->fence, &work);
    ret_reply->status = current ? PROTO_STATUS_OK : PROTO_STATUS_STALE_FENCE;
    ret_reply->body.fence.fence = lock == NULL ? 0 : lock->fence;
    return work;
}

/* ---- sessions ---- */

static struct proto_age longest_hold(struct cluster_time as_of, const struct session *session)
{
    const struct grant *first = session->grants_first;
    return first == NULL ? (struct proto_age){0} : age_of(as_of, first->timed, first->granted_ms);
}

static struct proto_age longest_wait(struct cluster_time as_of, const struct session *session)
{
    struct proto_age longest = {0};
    for (uint32_t i = 0; i < session->window.count && session->waits_count > 0; i++) {
        const struct answer *answer = &session->window.list[i].answer;
        if (answer->status != PROTO_STATUS_QUEUED) {
            continue;
        }
        struct proto_age age = age_of(as_of, answer->waiter->timed, answer->waiter->queued_ms);
        if (!age.known) {
            return age; /* it is older than any that is known */
        }
        longest = age.ms >= longest.ms ? age : longest;
    }
    return longest;
}

static struct proto_session_row session_row(struct cluster_time as_of, const struct session *session)
{
    return (struct proto_session_row){.session_id = session->id,
                                      .owner = owner_of(session),
                                      .ttl_ms = session->ttl_ms,
                                      .remaining_ms = remaining(as_of, session->deadline_ms),
                                      .lock_delay_ms = session->lock_delay_ms,
                                      .grants_count = session->grants_count,
                                      .waits_count = session->waits_count,
                                      .last_request_id = session->last_request_id,
                                      .ack_floor = session->ack_floor,
                                      .identity = fsm_identity_name(session->identity),
                                      .held = longest_hold(as_of, session),
                                      .waited = longest_wait(as_of, session)};
}

static uint64_t query_session_get(const struct fsm *fsm, const struct proto_request *request,
                                  struct proto_rows *rows, struct proto_reply *ret_reply)
{
    const struct session *session = fsm_session_find(fsm, request->body.session_get.session_id);
    if (session == NULL || !fsm_session_alive(fsm, session)) {
        ret_reply->status = PROTO_STATUS_NOT_FOUND;
        return 1;
    }
    rows->sessions[0] = session_row(ret_reply->time, session);
    ret_reply->body.session_list.rows = rows->sessions;
    ret_reply->body.session_list.count = 1;
    return 1;
}

static uint64_t query_session_list(const struct fsm *fsm, const struct proto_request *request,
                                   struct proto_rows *rows, struct proto_reply *ret_reply)
{
    const struct proto_session_list *body = &request->body.session_list;
    struct proto_session_list_reply *ret = &ret_reply->body.session_list;
    struct tree_walk walk;
    fsm_tree_walk(&walk, &fsm->sessions, &body->after_id, false);
    uint32_t max = body->max < PROTO_LIST_MAX ? body->max : PROTO_LIST_MAX;
    uint64_t work = 1;
    uint64_t used = 0;
    ret->rows = rows->sessions;
    for (const struct tree_node *node = fsm_tree_next(&walk); node != NULL; node = fsm_tree_next(&walk)) {
        const struct session *session = fsm_session_of_id_node(node);
        work++; /* The dead count as well: there may be a million before the first that lives (expiry X3). */
        if (!fsm_session_alive(fsm, session)) {
            continue;
        }
        if (ret->count == max || !row_fits(&used, session, 0)) {
            ret->more = true;
            break;
        }
        work += session->waits_count > 0 ? session->window.count / RECORDS_PER_WORK : 0;
        rows->sessions[ret->count] = session_row(ret_reply->time, session);
        ret->count++;
    }
    return work;
}

/* In the longest of its queues. @param work  grows by what the search took. */
static uint64_t waiters_ahead(const struct waiter *waiter, uint64_t *work)
{
    uint64_t most = 0;
    for (uint32_t i = 0; i < waiter->places_count; i++) {
        uint64_t ahead = 0;
        for (const struct place *place = &waiter->places[i]; !fsm_place_is_first(place); place = place->previous) {
            ahead++;
        }
        most = ahead > most ? ahead : most;
        *work += ahead / RECORDS_PER_WORK;
    }
    return most;
}

static uint64_t query_request_get(const struct fsm *fsm, const struct proto_request *request,
                                  struct proto_rows *rows, struct proto_reply *ret_reply)
{
    (void)rows; /* no list in this answer */
    const struct proto_request_get *body = &request->body.request_get;
    const struct session *session = fsm_session_find(fsm, body->session_id);
    bool alive = session != NULL && fsm_session_alive(fsm, session);
    const struct record *record = alive ? fsm_history_find(session, body->request_id) : NULL;
    if (record == NULL) {
        ret_reply->status = PROTO_STATUS_NOT_FOUND;
        return 1;
    }
    const struct answer *answer = &record->answer;
    ret_reply->body.request.status = (enum proto_status)answer->status;
    if (answer->kind == PROTO_LOCK_ACQUIRE && answer->status == PROTO_STATUS_OK) {
        ret_reply->body.request.token = answer->grant.token;
        ret_reply->body.request.fence = answer->grant.fence;
    }
    uint64_t work = 1;
    if (answer->status == PROTO_STATUS_QUEUED) {
        ret_reply->body.request.ahead = waiters_ahead(answer->waiter, &work);
    }
    return work;
}

/* ---- access ---- */

static uint64_t query_access_get(const struct fsm *fsm, const struct proto_request *request,
                                 struct proto_rows *rows, struct proto_reply *ret_reply)
{
    (void)request;
    (void)rows;
    const struct fsm_rules *applied = fsm_rules(fsm, FSM_RULES_APPLIED);
    const struct fsm_rules *observed = fsm_rules(fsm, FSM_RULES_OBSERVED);
    ret_reply->body.access = (struct proto_access_reply){.version = fsm->access.version,
                                                         .has_rules = applied->version != 0,
                                                         .rules = {applied->file, applied->file_bytes},
                                                         .has_observed = observed->version != 0,
                                                         .observed = {observed->file, observed->file_bytes}};
    return 1 + (applied->file_bytes + observed->file_bytes) / 64;
}

static uint64_t query_identity_list(const struct fsm *fsm, const struct proto_request *request,
                                    struct proto_rows *rows, struct proto_reply *ret_reply)
{
    return fsm_query_identities(fsm, &request->body.identity_list, rows, ret_reply);
}

/* ---- */

uint64_t fsm_next_session_id(const struct fsm *fsm)
{
    return fsm->next_session_id;
}

uint64_t fsm_session_ttl(const struct fsm *fsm, uint64_t session_id)
{
    const struct session *session = fsm_session_find(fsm, session_id);
    return session == NULL ? 0 : session->ttl_ms;
}

/* Not while a delay runs: who comes back in it passes the queue (hand_on G5). */
bool fsm_lock_is_queued(const struct fsm *fsm, struct proto_bytes key)
{
    const struct lock *lock = fsm->waiters_count == 0 ? NULL : fsm_lock_find(fsm, key);
    return lock != NULL && fsm_lock_has_waiters(lock) && lock->rest->closure == NULL;
}

uint64_t fsm_query(const struct fsm *fsm, struct cluster_time as_of, const struct proto_request *request,
                   struct proto_rows *rows, struct proto_reply *ret_reply)
{
    memset(ret_reply, 0, sizeof *ret_reply);
    ret_reply->kind = request->kind;
    ret_reply->id = request->id;
    ret_reply->status = PROTO_STATUS_OK;
    ret_reply->time.ms = as_of.ms > fsm->time_ms ? as_of.ms : fsm->time_ms;
#define X_LOG(enum_name, function)
#define X_LOCAL(enum_name, function)
#define X_QUERY(enum_name, function) \
    case PROTO_##enum_name:          \
        return query_##function(fsm, request, rows, ret_reply);
#define X(kind, enum_name, name, function, sent_by, served_by, since, ...) X_##served_by(enum_name, function)
    switch (request->kind) {
        PROTO_OPERATIONS(X)
    default:
        break;
    }
#undef X
#undef X_QUERY
#undef X_LOCAL
#undef X_LOG
    LOCKSTEP_ASSERT(!"a QUERY operation: the caller routes the others elsewhere");
    return 0;
}
