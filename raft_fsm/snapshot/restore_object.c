/* Owns the building of the globals and of sessions from their images (image.c has the layouts). Checks each field against its bounds, and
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
    *ret = (struct proto_holder){.session_id = cursor_uint(in)};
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
uint32_t fsm_restore_request_digest(struct cursor *in)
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
    if (status == PROTO_STATUS_HELD && elements == 8 + more) {
        holder.blocked_by = (uint32_t)cursor_uint_max(in, PROTO_BLOCKED_BY_QUEUE);
        holder.key_index = (uint32_t)cursor_uint_max(in, PROTO_KEYS_MAX - 1);
        more += 2;
    }
    uint32_t request_digest = elements == 6 + more ? fsm_restore_request_digest(in) : 0;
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
