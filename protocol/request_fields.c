/* The fields of requests: one table for each operation. fields.h has the rules for changing them. */
#include "protocol/bodies.h"

/* ---- what stands between a request's id and its body ---- */

#define SESSION_HEADER(X)  \
    X(uint, session_id, 1) \
    X(secret, secret, 1)   \
    X(uint, ack_floor, 1)
FIELDS(session_header, struct proto_request, SESSION_HEADER)

#define OPEN_HEADER(X) X(secret, secret, 1)
FIELDS(open_header, struct proto_request, OPEN_HEADER)

#define QUERY_HEADER(X) X(flag, stale, 1)
FIELDS(query_header, struct proto_request, QUERY_HEADER)

/* ---- what stands behind the body ---- */

static void pack_ack_ranges(struct proto_buffer *p, const struct proto_ack_ranges *ranges)
{
    pack_array(p, 2 * ranges->count);
    for (uint32_t i = 0; i < ranges->count; i++) {
        pack_uint(p, ranges->list[i].first);
        pack_uint(p, ranges->list[i].last);
    }
}
static void take_ack_ranges(struct field_reader *r, struct proto_ack_ranges *ranges)
{
    uint32_t ids = list_open(r, UINT32_MAX);
    if (ids > 2 * PROTO_ACK_RANGES_MAX) {
        cursor_fail(&r->cursor, "at most 8 ack_ranges");
        ids = 0;
    } else if (ids % 2 != 0) {
        cursor_fail(&r->cursor, "the first and the last id of each range");
    }
    ranges->count = ids / 2;
    for (uint32_t i = 0; i < ranges->count; i++) {
        ranges->list[i].first = cursor_uint(&r->cursor);
        ranges->list[i].last = cursor_uint(&r->cursor);
    }
}
#define PACK_ack_ranges(member) pack_ack_ranges(p, &m->member)
#define TAKE_ack_ranges(member) take_ack_ranges(r, &m->member)

#define SESSION_TRAILER(X) X(ack_ranges, ack_ranges, 2)
FIELDS(session_trailer, struct proto_request, SESSION_TRAILER)

/* ---- bodies ---- */

#define SESSION_OPEN(X)       \
    X(text, owner, 1)         \
    X(uint, ttl_ms, 1)        \
    X(uint, lock_delay_ms, 1) \
    X(uint, resume_id, 1)
FIELDS(session_open, struct proto_session_open, SESSION_OPEN)

#define SESSION_RENEW(X) X(uint, ttl_ms, 1)
FIELDS(session_renew, struct proto_session_renew, SESSION_RENEW)

#define LOCK_ACQUIRE(X)   \
    X(text, key, 1)       \
    X(mode, mode, 1)      \
    X(uint32, permits, 1) \
    X(uint32, limit, 1)   \
    X(uint, wait_ms, 1)   \
    X(flag, reentrant, 1) \
    X(uint, ttl_ms, 1)    \
    X(optional, value, 1)
FIELDS(lock_acquire, struct proto_lock_acquire, LOCK_ACQUIRE)

#define LOCK_EXTEND(X) \
    X(text, key, 1)    \
    X(uint, token, 1)  \
    X(uint, ttl_ms, 1)
FIELDS(lock_extend, struct proto_lock_extend, LOCK_EXTEND)

#define LOCK_RELEASE(X) \
    X(text, key, 1)     \
    X(uint, token, 1)   \
    X(flag, all, 1)
FIELDS(lock_release, struct proto_lock_release, LOCK_RELEASE)

#define LOCK_CANCEL(X) X(uint, target_id, 1)
FIELDS(lock_cancel, struct proto_lock_cancel, LOCK_CANCEL)

#define LOCK_SET_VALUE(X) \
    X(text, key, 1)       \
    X(uint, token, 1)     \
    X(binary, value, 1)
FIELDS(lock_set_value, struct proto_lock_set_value, LOCK_SET_VALUE)

#define LOCK_GET(X) X(text, key, 1)
FIELDS(lock_get, struct proto_lock_get, LOCK_GET)

#define LOCK_LIST(X)   \
    X(text, prefix, 1) \
    X(text, after, 1)  \
    X(uint32, max, 1)
FIELDS(lock_list, struct proto_lock_list, LOCK_LIST)

#define SESSION_GET(X) X(uint, session_id, 1)
FIELDS(session_get, struct proto_session_get, SESSION_GET)

#define SESSION_LIST(X)  \
    X(uint, after_id, 1) \
    X(uint32, max, 1)
FIELDS(session_list, struct proto_session_list, SESSION_LIST)

#define FENCE_CHECK(X) \
    X(text, key, 1)    \
    X(uint, fence, 1)
FIELDS(fence_check, struct proto_fence_check, FENCE_CHECK)

#define REQUEST_GET(X)     \
    X(uint, session_id, 1) \
    X(uint, request_id, 1)
FIELDS(request_get, struct proto_request_get, REQUEST_GET)

#define FORCE_RELEASE(X) \
    X(text, key, 1)      \
    X(uint, token, 1)    \
    X(text, reason, 1)
FIELDS(force_release, struct proto_force_release, FORCE_RELEASE)

#define SESSION_KILL(X)    \
    X(uint, session_id, 1) \
    X(text, reason, 1)
FIELDS(session_kill, struct proto_session_kill, SESSION_KILL)

#define CLUSTER_TRANSFER(X) X(uint, node_id, 1)
FIELDS(cluster_transfer, struct proto_cluster_transfer, CLUSTER_TRANSFER)

static void pack_skip(struct proto_buffer *p, const struct proto_cluster_upgrade *upgrade)
{
    pack_array(p, upgrade->skip_count);
    for (uint32_t i = 0; i < upgrade->skip_count; i++) {
        pack_uint(p, upgrade->skip[i]);
    }
}
static void take_skip(struct field_reader *r, struct proto_cluster_upgrade *upgrade)
{
    upgrade->skip_count = list_open(r, PROTO_MEMBERS_MAX);
    for (uint32_t i = 0; i < upgrade->skip_count; i++) {
        upgrade->skip[i] = cursor_uint(&r->cursor);
    }
}
#define PACK_skip(member) pack_skip(p, m)
#define TAKE_skip(member) take_skip(r, m)

#define CLUSTER_UPGRADE(X) \
    X(uint, level, 2)      \
    X(skip, skip, 2)       \
    X(flag, raise_fences, 2)
FIELDS(cluster_upgrade, struct proto_cluster_upgrade, CLUSTER_UPGRADE)

#define CLUSTER_CHANGE(X)   \
    X(uint, node_id, 2)      \
    X(uint, incarnation, 2)  \
    X(uint, change, 2)       \
    X(text, peer_address, 2) \
    X(text, client_address, 2)
FIELDS(cluster_change, struct proto_cluster_change, CLUSTER_CHANGE)

#define CLUSTER_BACKUP(X) \
    X(uint, index, 2)     \
    X(uint, offset, 2)
FIELDS(cluster_backup, struct proto_cluster_backup, CLUSTER_BACKUP)

#define ACCESS_APPLY(X) \
    X(uint, version, 2) \
    X(flag, observe, 2) \
    X(binary, rules, 2)
FIELDS(access_apply, struct proto_access_apply, ACCESS_APPLY)

#define ACCESS_PASSWORD(X)  \
    X(uint, version, 2)     \
    X(text, identity, 2)    \
    X(uint, password_id, 2) \
    X(binary, digest, 2)    \
    X(uint, keep_old_ms, 2)
FIELDS(access_password, struct proto_access_password, ACCESS_PASSWORD)

#define IDENTITY_LIST(X) \
    X(text, after, 2)    \
    X(uint32, max, 2)
FIELDS(identity_list, struct proto_identity_list, IDENTITY_LIST)

/* ---- the operations that have a body ---- */

#define BODIES(X)                         \
    X(SESSION_OPEN, session_open)         \
    X(SESSION_RENEW, session_renew)       \
    X(LOCK_ACQUIRE, lock_acquire)         \
    X(LOCK_EXTEND, lock_extend)           \
    X(LOCK_RELEASE, lock_release)         \
    X(LOCK_CANCEL, lock_cancel)           \
    X(LOCK_SET_VALUE, lock_set_value)     \
    X(LOCK_GET, lock_get)                 \
    X(LOCK_LIST, lock_list)               \
    X(SESSION_GET, session_get)           \
    X(SESSION_LIST, session_list)         \
    X(FENCE_CHECK, fence_check)           \
    X(REQUEST_GET, request_get)           \
    X(FORCE_RELEASE, force_release)       \
    X(SESSION_KILL, session_kill)         \
    X(ACCESS_APPLY, access_apply)         \
    X(ACCESS_PASSWORD, access_password)   \
    X(IDENTITY_LIST, identity_list)       \
    X(CLUSTER_TRANSFER, cluster_transfer) \
    X(CLUSTER_UPGRADE, cluster_upgrade)   \
    X(CLUSTER_CHANGE, cluster_change)     \
    X(CLUSTER_BACKUP, cluster_backup)

uint32_t request_fields_count(enum proto_kind kind, uint64_t version)
{
    switch ((int)kind) {
#define X(enum_name, member) \
    case PROTO_##enum_name:  \
        return count_##member(version);
        BODIES(X)
#undef X
    default:
        LOCKSTEP_ASSERT(proto_operation_find((uint64_t)kind) != NULL);
        return 0;
    }
}

void request_fields_pack(struct proto_buffer *buffer, enum proto_kind kind, uint64_t version,
                         const union proto_request_body *body)
{
    switch ((int)kind) {
#define X(enum_name, member)                           \
    case PROTO_##enum_name:                            \
        pack_##member(buffer, version, &body->member); \
        break;
        BODIES(X)
#undef X
    default:
        break;
    }
}

void request_fields_take(struct field_reader *reader, enum proto_kind kind, union proto_request_body *body)
{
    switch ((int)kind) {
#define X(enum_name, member)                  \
    case PROTO_##enum_name:                   \
        take_##member(reader, &body->member); \
        break;
        BODIES(X)
#undef X
    default:
        break;
    }
}

/* ---- headers ---- */

uint32_t request_header_count(const struct proto_operation *operation, uint64_t version)
{
    if (operation->sent_by == PROTO_SESSION) {
        return count_session_header(version);
    }
    if (operation->kind == PROTO_SESSION_OPEN) {
        return count_open_header(version);
    }
    return operation->served_by == PROTO_QUERY ? count_query_header(version) : 0;
}

void request_header_pack(struct proto_buffer *buffer, const struct proto_operation *operation,
                         uint64_t version, const struct proto_request *request)
{
    if (operation->sent_by == PROTO_SESSION) {
        pack_session_header(buffer, version, request);
    } else if (operation->kind == PROTO_SESSION_OPEN) {
        pack_open_header(buffer, version, request);
    } else if (operation->served_by == PROTO_QUERY) {
        pack_query_header(buffer, version, request);
    }
}

void request_header_take(struct field_reader *reader, const struct proto_operation *operation,
                         struct proto_request *request)
{
    if (operation->sent_by == PROTO_SESSION) {
        take_session_header(reader, request);
    } else if (operation->kind == PROTO_SESSION_OPEN) {
        take_open_header(reader, request);
    } else if (operation->served_by == PROTO_QUERY) {
        take_query_header(reader, request);
    }
}

/* ---- trailers ---- */

uint32_t request_trailer_count(const struct proto_operation *operation, uint64_t version)
{
    return operation->sent_by == PROTO_SESSION ? count_session_trailer(version) : 0;
}

void request_trailer_pack(struct proto_buffer *buffer, const struct proto_operation *operation,
                          uint64_t version, const struct proto_request *request)
{
    if (operation->sent_by == PROTO_SESSION) {
        pack_session_trailer(buffer, version, request);
    }
}

void request_trailer_take(struct field_reader *reader, const struct proto_operation *operation,
                          struct proto_request *request)
{
    if (operation->sent_by == PROTO_SESSION) {
        take_session_trailer(reader, request);
    }
}
