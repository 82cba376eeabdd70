/* Owns the building of objects from their images (image.c has the layouts). Checks each field against its bounds, and
 * whatever the structures themselves rely on; the rules between objects are left to invariants.c, which runs when all is
 * built. A grant or a waiter may come before its session: they are linked at the end, by id (restore_link.c). */
#include <string.h>

#include "protocol/cursor.h"
#include "raft_fsm/snapshot/restore_link.h"
#include "raft_fsm/state/state.h"

/* ---- globals ---- */

static void read_token_released(struct fsm *fsm, struct cursor *in)
{
    uint64_t epoch = cursor_uint_max(in, FSM_EPOCH_MAX);
    uint64_t counter = cursor_uint_max(in, FSM_TOKEN_COUNTER_MAX);
    fsm->next_token = epoch << FSM_TOKEN_COUNTER_BITS | counter;
    if (counter == 0) {
        cursor_fail(in, "a counter from 1 on");
    }
}

static void read_level(struct fsm *fsm, struct cursor *in)
{
    fsm->level = cursor_uint_max(in, FSM_LEVEL_MAX);
    fsm->formation_id = cursor_uint(in);
    fsm->keeps_fences = cursor_bool(in);
    fsm->next_token = cursor_uint(in);
    if (in->expected != NULL || fsm->level < 2) {
        cursor_fail(in, "a level that is written");
        fsm->level = FSM_LEVEL_MIN;
    }
    fsm->limits = fsm_limits_of(fsm->level);
}

static void read_former_member(struct fsm *fsm, struct cursor *in)
{
    struct fsm_former_member *former = &fsm->former[fsm->former_count];
    cursor_array_of(in, 3);
    former->formation_id = cursor_uint(in);
    former->node_id = cursor_uint(in);
    struct proto_bytes address = cursor_binary_max(in, FSM_ADDRESS_BYTES_MAX);
    if (in->expected == NULL && memchr(address.data, 0, address.size) == NULL) {
        memcpy(former->peer_address, address.data, address.size);
        fsm->former_count++;
    } else {
        cursor_fail(in, "a former member");
    }
}

static void read_succession(struct fsm *fsm, struct cursor *in)
{
    fsm->replaced_formation_id = cursor_uint(in);
    fsm->quiet_until_ms = cursor_uint_max(in, FSM_TIME_MS_MAX + FSM_QUIET_MS_MAX);
    uint32_t count = cursor_array(in);
    bool is_empty = fsm->replaced_formation_id == 0 && fsm->quiet_until_ms == 0 && count == 0;
    if (is_empty || count > FSM_FORMER_MAX || fsm->level < 2) {
        cursor_fail(in, "at most 32 former members, or nothing at all");
    }
    while (in->expected == NULL && fsm->former_count < count) {
        read_former_member(fsm, in);
    }
}

const char *fsm_restore_globals(struct fsm *fsm, const void *image, size_t size)
{
    struct cursor in = cursor_of((struct proto_bytes){image, (uint32_t)size});
    uint32_t elements = cursor_array(&in);
    (void)cursor_uint(&in); /* the kind, known already */
    uint64_t version = cursor_uint(&in);
    if (in.expected == NULL && version != 1 && version != 2) {
        return "snapshot: the state is of a version that this node does not know";
    }
    fsm->time_ms = cursor_uint_max(&in, FSM_TIME_MS_MAX);
    if (version == 1) {
        read_token_released(fsm, &in);
    } else {
        read_level(fsm, &in);
    }
    fsm->next_session_id = cursor_uint(&in);
    fsm->next_work_number = cursor_uint(&in);
    bool has_access = version == 2 && (elements == 10 || elements == 13);
    elements -= has_access;
    bool succeeds = version == 2 && elements == 12;
    if (succeeds) {
        read_succession(fsm, &in);
    }
    if (has_access) {
        fsm_access_restore(fsm, &in);
    }
    if (!cursor_at_end(&in) || elements != (version == 1 ? 7 : succeeds ? 12 : 9) || fsm->next_token == 0 || fsm->next_session_id == 0 ||
        fsm->next_work_number == 0) {
        return "snapshot: the globals cannot be read";
    }
    return NULL;
}

/* ---- session ---- */

static void read_holder(struct cursor *in, struct proto_holder *ret)
{
    ret->session_id = cursor_uint(in);
    ret->owner = cursor_binary_max(in, PROTO_OWNER_BYTES_MAX);
    ret->token = cursor_uint(in);
    ret->fence = cursor_uint(in);
    ret->mode = (enum proto_mode)cursor_uint_max(in, PROTO_MODE_PERMITS);
    ret->permits = (uint32_t)cursor_uint_max(in, PROTO_PERMITS_MAX);
    ret->holds = (uint32_t)cursor_uint_max(in, FSM_HOLDS_MAX);
    ret->remaining_ms = cursor_uint(in);
}

/* @return how many fields were read behind the head. */
static uint32_t read_answer_ok(struct cursor *in, struct answer *answer)
{
    switch ((enum proto_kind)answer->kind) {
    case PROTO_LOCK_ACQUIRE:
    case PROTO_LOCK_EXTEND:
        answer->grant.token = cursor_uint(in);
        answer->grant.fence = cursor_uint(in);
        answer->grant.deadline_ms = cursor_uint(in);
        answer->holds = (uint32_t)cursor_uint_max(in, FSM_HOLDS_MAX);
        return 4;
    case PROTO_SESSION_RENEW:
        answer->session.ttl_ms = cursor_uint(in);
        answer->session.deadline_ms = cursor_uint(in);
        return 2;
    case PROTO_LOCK_RELEASE:
        answer->holds = (uint32_t)cursor_uint_max(in, FSM_HOLDS_MAX);
        return 1;
    default:
        return 0;
    }
}

static uint32_t read_answer(struct cursor *in, struct answer *answer, struct proto_holder *holder)
{
    switch ((enum proto_status)answer->status) {
    case PROTO_STATUS_OK:
        return read_answer_ok(in, answer);
    case PROTO_STATUS_HELD:
        read_holder(in, holder);
        answer->holder = holder;
        return 8;
    default:
        answer->retry_after_ms = cursor_uint(in);
        return 1;
    }
}

static bool kind_has_window(uint64_t kind)
{
    const struct proto_operation *operation = proto_operation_find(kind);
    return operation != NULL && operation->served_by == PROTO_LOG && operation->sent_by == PROTO_SESSION;
}

static bool status_known(uint64_t status)
{
    return status != PROTO_STATUS_QUEUED && proto_status_find(status) != NULL;
}

/* 0 is written as none. */
static uint32_t read_request_digest(struct cursor *in)
{
    uint32_t digest = (uint32_t)cursor_uint_max(in, UINT32_MAX);
    if (digest == 0) {
        cursor_fail(in, "a digest, or nothing");
    }
    return digest;
}

static bool read_record(struct fsm *fsm, struct session *session, struct cursor *in)
{
    struct proto_holder holder;
    struct answer answer = {0};
    uint32_t elements = cursor_array(in);
    uint64_t request_id = cursor_uint(in);
    uint64_t time_ms = cursor_uint_max(in, fsm->time_ms);
    uint64_t kind = cursor_uint_max(in, UINT8_MAX);
    uint64_t status = cursor_uint_max(in, UINT8_MAX);
    uint64_t detail = cursor_uint_max(in, UINT8_MAX);
    if (in->expected != NULL || !kind_has_window(kind) || !status_known(status) || !fsm_detail_known(detail)) {
        return false;
    }
    answer.kind = (uint8_t)kind;
    answer.status = (uint8_t)status;
    answer.detail = (uint8_t)detail;
    uint32_t more = read_answer(in, &answer, &holder);
    uint32_t request_digest = elements == 6 + more ? read_request_digest(in) : 0;
    if (kind == PROTO_SESSION_RENEW && status == PROTO_STATUS_OK) {
        answer.session.session_id = session->id;
    }
    if (in->expected != NULL || elements != 5 + more + (request_digest != 0) || fsm_history_full(fsm, session) ||
        fsm_history_find(session, request_id)) {
        return false;
    }
    struct record record = {
        .request_id = request_id, .time_ms = time_ms, .request_digest = request_digest, .answer = answer};
    fsm_history_remember(fsm, session, &record);
    return true;
}

static void read_ended(struct session *session, struct restore_links *links, struct cursor *in)
{
    if (cursor_nil(in)) {
        return;
    }
    cursor_array_of(in, 3);
    session->ended = true;
    session->ended_reason = (uint8_t)cursor_uint_max(in, PROTO_END_FORCED);
    session->ended_ms = cursor_uint_max(in, FSM_TIME_MS_MAX);
    session->ended_number = cursor_uint(in);
    fsm_restore_links_add(&links->ending, session->ended_number, session, 0);
}

/* Whether they are in order is for invariants.c to say. */
static bool read_ranges(struct fsm *fsm, struct session *session, struct cursor *in)
{
    uint32_t ids = cursor_array(in);
    if (ids == 0 || ids % 2 != 0 || ids / 2 > fsm->limits->ack_ranges) {
        return false;
    }
    struct id_ranges *ranges = &session->ack_ranges;
    ranges->list = fsm_allocate(fsm, ids / 2 * sizeof *ranges->list);
    ranges->capacity = ids / 2;
    for (; ranges->count < ranges->capacity; ranges->count++) {
        ranges->list[ranges->count].first = cursor_uint(in);
        ranges->list[ranges->count].last = cursor_uint(in);
    }
    return in->expected == NULL;
}

static bool read_session(struct fsm *fsm, struct restore_links *links, struct session *session,
                         struct cursor *in, uint32_t elements)
{
    struct proto_bytes owner = cursor_binary_max(in, PROTO_OWNER_BYTES_MAX);
    session->ttl_ms = cursor_uint_max(in, PROTO_TTL_MS_MAX);
    session->deadline_ms = cursor_uint_max(in, FSM_TIME_MS_MAX + PROTO_TTL_MS_MAX);
    session->lock_delay_ms = cursor_uint_max(in, PROTO_LOCK_DELAY_MS_MAX);
    struct proto_bytes digest = cursor_binary_max(in, PROTO_DIGEST_BYTES);
    session->ack_floor = cursor_uint(in);
    session->last_request_id = cursor_uint(in);
    if (in->expected != NULL || digest.size != PROTO_DIGEST_BYTES ||
        !proto_text_valid(owner, 0, PROTO_OWNER_BYTES_MAX)) {
        return false;
    }
    memcpy(session->digest, digest.data, PROTO_DIGEST_BYTES);
    fsm_session_set_owner(fsm, session, owner);
    read_ended(session, links, in);
    uint32_t records = cursor_array(in);
    for (uint32_t i = 0; i < records; i++) {
        if (!read_record(fsm, session, in)) {
            return false;
        }
    }
    bool has_ranges = elements == 12 || (elements == 13 && !cursor_nil(in));
    if (has_ranges && !read_ranges(fsm, session, in)) {
        return false;
    }
    if (elements == 13) {
        struct proto_bytes identity = cursor_binary(in);
        if (!proto_text_valid(identity, 1, PROTO_IDENTITY_BYTES_MAX)) {
            return false;
        }
        fsm_identity_join(fsm, session, identity);
    }
    return cursor_at_end(in) && session->ttl_ms >= PROTO_TTL_MS_MIN;
}

const char *fsm_restore_session(struct fsm *fsm, struct restore_links *links, const void *image, size_t size)
{
    struct cursor in = cursor_of((struct proto_bytes){image, (uint32_t)size});
    uint32_t elements = cursor_array(&in);
    (void)cursor_uint(&in); /* the kind, known already */
    uint64_t id = cursor_uint(&in);
    if (elements < 11 || elements > 13) {
        return "snapshot: a session cannot be read";
    }
    if (in.expected != NULL || id == 0 || id >= fsm->next_session_id || fsm_session_find(fsm, id) != NULL) {
        return "snapshot: a session's id is not possible, or there twice";
    }
    struct session *session = fsm_session_create(fsm, id);
    return read_session(fsm, links, session, &in, elements) ? NULL : "snapshot: a session cannot be read";
}

/* ---- lock ---- */

static void read_delay(struct fsm *fsm, struct lock *lock, struct cursor *in)
{
    if (cursor_nil(in)) {
        return;
    }
    cursor_array_of(in, 3);
    uint64_t until_ms = cursor_uint_max(in, FSM_TIME_MS_MAX + FSM_QUIET_MS_MAX);
    uint64_t session_id = cursor_uint(in);
    struct proto_bytes digest = cursor_binary_max(in, PROTO_DIGEST_BYTES);
    if (until_ms == 0 || digest.size != PROTO_DIGEST_BYTES) {
        cursor_fail(in, "a delay's end and digest");
        return;
    }
    struct closure *closure = fsm_closure_get(fsm, lock);
    closure->delay_until_ms = until_ms;
    closure->session_id = session_id;
    memcpy(closure->delay_digest, digest.data, PROTO_DIGEST_BYTES);
    fsm_timer_set(fsm, &closure->delay_timer, FSM_TIMER_DELAY);
}

static bool read_grant(struct fsm *fsm, struct restore_links *links, struct lock *lock, struct cursor *in)
{
    cursor_array_of(in, 5);
    uint64_t token = cursor_uint(in);
    uint64_t session_id = cursor_uint(in);
    uint64_t own_deadline_ms = cursor_uint(in);
    uint32_t holds = (uint32_t)cursor_uint_max(in, FSM_HOLDS_MAX);
    uint32_t permits = (uint32_t)cursor_uint_max(in, PROTO_PERMITS_MAX);
    if (in->expected != NULL || lock->holders_count >= fsm->limits->holders_per_lock ||
        lock->permits_used + permits > PROTO_PERMITS_MAX) {
        return false;
    }
    struct grant *grant = fsm_pool_take(&fsm->grants_pool);
    grant->token = token;
    grant->own_deadline_ms = own_deadline_ms;
    grant->holds = holds;
    grant->permits = (uint16_t)permits;
    fsm_grant_link(fsm, lock, grant);
    fsm_timer_set(fsm, &grant->timer, FSM_TIMER_GRANT);
    fsm_restore_links_add(&links->grants, token, grant, session_id);
    return true;
}

static bool read_waiter(struct fsm *fsm, struct restore_links *links, struct lock *lock, struct cursor *in)
{
    struct waiter waiter = {0};
    uint32_t elements = cursor_array(in);
    uint64_t session_id = cursor_uint(in);
    waiter.request_id = cursor_uint(in);
    waiter.deadline_ms = cursor_uint(in);
    waiter.ttl_ms = cursor_uint_max(in, PROTO_TTL_MS_MAX);
    waiter.mode = (uint8_t)cursor_uint_max(in, PROTO_MODE_PERMITS);
    waiter.permits = (uint16_t)cursor_uint_max(in, PROTO_PERMITS_MAX);
    waiter.limit = (uint16_t)cursor_uint_max(in, PROTO_PERMITS_MAX);
    waiter.has_value = !cursor_nil(in);
    struct proto_bytes value = {0};
    if (waiter.has_value) {
        value = cursor_binary_max(in, PROTO_VALUE_BYTES_MAX);
    }
    waiter.request_digest = elements == 9 ? read_request_digest(in) : 0;
    const struct lock_rest *rest = lock->rest;
    if (in->expected != NULL || elements != 8 + (waiter.request_digest != 0) ||
        (rest != NULL && (rest->waiters_count >= fsm->limits->waiters_per_lock ||
                                        rest->waiting_bytes + value.size > fsm->limits->waiting_bytes_per_lock))) {
        return false;
    }
    struct waiter *kept = fsm_pool_take(&fsm->waiters_pool);
    *kept = waiter;
    kept->value = fsm_copy(fsm, value.data, value.size);
    kept->value_bytes = value.size;
    fsm_place_link(fsm, lock, kept, &kept->places[0]);
    fsm_waiter_link(fsm, kept);
    fsm_restore_links_add(&links->waiters, 0, kept, session_id);
    return true;
}

static bool read_lock(struct fsm *fsm, struct restore_links *links, struct lock *lock, struct cursor *in)
{
    lock->mode = (uint8_t)cursor_uint_max(in, PROTO_MODE_PERMITS);
    lock->limit = (uint16_t)cursor_uint_max(in, PROTO_PERMITS_MAX);
    lock->fence = cursor_uint(in);
    uint64_t pending_number = cursor_uint(in);
    if (pending_number != 0) {
        fsm_lock_rest(fsm, lock)->pending_number = pending_number;
        fsm_restore_links_add(&links->pending, pending_number, lock, 0);
    }
    read_delay(fsm, lock, in);
    if (!cursor_nil(in)) {
        struct proto_bytes value = cursor_binary_max(in, PROTO_VALUE_BYTES_MAX);
        fsm_lock_put_value(fsm, lock, value.data, value.size);
    }
    uint32_t grants = cursor_array(in);
    for (uint32_t i = 0; i < grants; i++) {
        if (!read_grant(fsm, links, lock, in)) {
            return false;
        }
    }
    uint32_t waiters = cursor_array(in);
    for (uint32_t i = 0; i < waiters; i++) {
        if (!read_waiter(fsm, links, lock, in)) {
            return false;
        }
    }
    return cursor_at_end(in);
}

const char *fsm_restore_lock(struct fsm *fsm, struct restore_links *links, const void *image, size_t size)
{
    struct cursor in = cursor_of((struct proto_bytes){image, (uint32_t)size});
    cursor_array_of(&in, 10);
    (void)cursor_uint(&in); /* the kind, known already */
    struct proto_bytes key = cursor_binary_max(&in, PROTO_KEY_BYTES_MAX);
    if (in.expected != NULL || !proto_key_valid(key) || fsm_lock_find(fsm, key) != NULL) {
        return "snapshot: a lock's key is not possible, or there twice";
    }
    struct lock *lock = fsm_lock_create(fsm, key);
    return read_lock(fsm, links, lock, &in) ? NULL : "snapshot: a lock cannot be read";
}
