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
BODY(session_open, SESSION_OPEN)

#define SESSION_RENEW(X) X(uint, ttl_ms, 1)
BODY(session_renew, SESSION_RENEW)

#define LOCK_ACQUIRE(X)     \
    X(text, key, 1)         \
    X(mode, mode, 1)        \
    X(uint32, permits, 1)   \
    X(uint32, limit, 1)     \
    X(uint, wait_ms, 1)     \
    X(flag, reentrant, 1)   \
    X(uint, ttl_ms, 1)      \
    X(optional, value, 1)   \
    X(binary, note, 3)      \
    X(uint, min_hold_ms, 3) \
    X(keys, also, 3)
BODY(lock_acquire, LOCK_ACQUIRE)

#define LOCK_EXTEND(X) \
    X(text, key, 1)    \
    X(uint, token, 1)  \
    X(uint, ttl_ms, 1)
BODY(lock_extend, LOCK_EXTEND)

#define LOCK_RELEASE(X) \
    X(text, key, 1)     \
    X(uint, token, 1)   \
    X(flag, all, 1)
BODY(lock_release, LOCK_RELEASE)

#define LOCK_CANCEL(X) X(uint, target_id, 1)
BODY(lock_cancel, LOCK_CANCEL)

#define LOCK_SET_VALUE(X) \
    X(text, key, 1)       \
    X(uint, token, 1)     \
    X(binary, value, 1)
BODY(lock_set_value, LOCK_SET_VALUE)

#define LOCK_GET(X) X(text, key, 1)
BODY(lock_get, LOCK_GET)

#define LOCK_LIST(X)   \
    X(text, prefix, 1) \
    X(text, after, 1)  \
    X(uint32, max, 1)
BODY(lock_list, LOCK_LIST)

#define SESSION_GET(X) X(uint, session_id, 1)
BODY(session_get, SESSION_GET)

#define SESSION_LIST(X)  \
    X(uint, after_id, 1) \
    X(uint32, max, 1)
BODY(session_list, SESSION_LIST)

#define FENCE_CHECK(X) \
    X(text, key, 1)    \
    X(uint, fence, 1)
BODY(fence_check, FENCE_CHECK)

#define REQUEST_GET(X)     \
    X(uint, session_id, 1) \
    X(uint, request_id, 1)
BODY(request_get, REQUEST_GET)

#define FORCE_RELEASE(X) \
    X(text, key, 1)      \
    X(uint, token, 1)    \
    X(text, reason, 1)   \
    X(flag, opens, 3)
BODY(force_release, FORCE_RELEASE)

#define SESSION_KILL(X)    \
    X(uint, session_id, 1) \
    X(text, reason, 1)
BODY(session_kill, SESSION_KILL)

#define CLUSTER_TRANSFER(X) X(uint, node_id, 1)
BODY(cluster_transfer, CLUSTER_TRANSFER)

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
#define STRINGS_skip(member)

#define CLUSTER_UPGRADE(X) \
    X(uint, level, 2)      \
    X(skip, skip, 2)       \
    X(flag, raise_fences, 2)
BODY(cluster_upgrade, CLUSTER_UPGRADE)

#define CLUSTER_CHANGE(X)   \
    X(uint, node_id, 2)      \
    X(uint, incarnation, 2)  \
    X(uint, change, 2)       \
    X(text, peer_address, 2) \
    X(text, client_address, 2)
BODY(cluster_change, CLUSTER_CHANGE)

#define CLUSTER_BACKUP(X) \
    X(uint, index, 2)     \
    X(uint, offset, 2)
BODY(cluster_backup, CLUSTER_BACKUP)

#define ACCESS_APPLY(X) \
    X(uint, version, 2) \
    X(flag, observe, 2) \
    X(binary, rules, 2)
BODY(access_apply, ACCESS_APPLY)

#define ACCESS_PASSWORD(X)  \
    X(uint, version, 2)     \
    X(text, identity, 2)    \
    X(uint, password_id, 2) \
    X(binary, digest, 2)    \
    X(uint, keep_old_ms, 2)
BODY(access_password, ACCESS_PASSWORD)

#define IDENTITY_LIST(X) \
    X(text, after, 2)    \
    X(uint32, max, 2)
BODY(identity_list, IDENTITY_LIST)

NO_BODY(session_close)
NO_BODY(cluster_status)
NO_BODY(ping)
NO_BODY(node_metrics)
NO_BODY(access_get)
NO_BODY(epoch_raise)

/* ---- by operation: every member of the union begins at `body` ---- */

uint32_t request_fields_count(enum proto_kind kind, uint64_t version)
{
    switch (kind) {
#define X(number, enum_name, name, function, ...) \
    case PROTO_##enum_name:                       \
        return count_##function(version);
        PROTO_OPERATIONS(X)
#undef X
    }
    LOCKSTEP_ASSERT(!"the kind of an operation");
    return 0;
}

void request_fields_pack(struct proto_buffer *buffer, enum proto_kind kind, uint64_t version,
                         const union proto_request_body *body)
{
    switch (kind) {
#define X(number, enum_name, name, function, ...)             \
    case PROTO_##enum_name:                                   \
        pack_##function(buffer, version, (const void *)body); \
        break;
        PROTO_OPERATIONS(X)
#undef X
    }
}

void request_fields_take(struct field_reader *reader, enum proto_kind kind, union proto_request_body *body)
{
    switch (kind) {
#define X(number, enum_name, name, function, ...) \
    case PROTO_##enum_name:                       \
        take_##function(reader, (void *)body);    \
        break;
        PROTO_OPERATIONS(X)
#undef X
    }
}

static size_t copy_strings(enum proto_kind kind, union proto_request_body *body, struct string_copier copier)
{
    switch (kind) {
#define X(number, enum_name, name, function, ...)  \
    case PROTO_##enum_name:                        \
        strings_##function(&copier, (void *)body); \
        break;
        PROTO_OPERATIONS(X)
#undef X
    }
    return copier.size;
}

size_t proto_request_strings_size(const struct proto_request *request)
{
    union proto_request_body body = request->body;
    return copy_strings(request->kind, &body, (struct string_copier){.memory = NULL});
}

void proto_request_copy_strings(struct proto_request *request, uint8_t *memory)
{
    (void)copy_strings(request->kind, &request->body, (struct string_copier){.memory = memory});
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
