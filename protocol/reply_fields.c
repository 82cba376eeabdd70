/* The fields of replies: one table for each shape of a body and for each kind of row. fields.h has the rules for
 * changing them. Rows are arrays of their own, so that a later version can add fields to them, too. */
#include "protocol/bodies.h"

#define SESSION(X)         \
    X(uint, session_id, 1) \
    X(uint, ttl_ms, 1)     \
    X(time, deadline, 1)   \
    X(flag, resumed, 1)
FIELDS(session, struct proto_session_reply, SESSION)

#define GRANT(X)        \
    X(uint, token, 1)   \
    X(uint, fence, 1)   \
    X(uint32, holds, 1) \
    X(time, deadline, 1)
FIELDS(grant, struct proto_grant_reply, GRANT)

#define RELEASE(X) X(uint32, holds, 1)
FIELDS(release, struct proto_release_reply, RELEASE)

#define COUNT(X) X(uint, count, 1)
FIELDS(count, struct proto_count_reply, COUNT)

#define FENCE(X) X(uint, fence, 1)
FIELDS(fence, struct proto_fence_reply, FENCE)

#define REQUEST(X)       \
    X(status, status, 1) \
    X(uint, token, 1)    \
    X(uint, fence, 1)    \
    X(uint, ahead, 3)
FIELDS(request, struct proto_request_reply, REQUEST)

#define UPGRADE(X)    \
    X(uint, level, 2) \
    X(uint, previous_level, 2)
FIELDS(upgrade, struct proto_upgrade_reply, UPGRADE)

#define CHANGE(X)           \
    X(uint, incarnation, 2) \
    X(uint32, percent, 2)   \
    X(flag, done, 2)
FIELDS(change, struct proto_change_reply, CHANGE)

#define METRICS(X)     \
    X(flag, live, 2)   \
    X(flag, ready, 2)  \
    X(flag, leads, 2)  \
    X(text, detail, 2) \
    X(binary, text, 2)
FIELDS(metrics, struct proto_metrics_reply, METRICS)

#define BACKUP(X)      \
    X(uint, index, 2)  \
    X(uint, size, 2)   \
    X(binary, data, 2) \
    X(uint, pause_ms, 2)
FIELDS(backup, struct proto_backup_reply, BACKUP)

#define REFUSAL(X)             \
    X(text, detail, 1)         \
    X(uint, retry_after_ms, 1) \
    X(uint, leader_id, 1)      \
    X(text, leader_address, 1)
FIELDS(refusal, struct proto_refusal, REFUSAL)

/* ---- lock.get; a holder is also the body of HELD ---- */

#define HOLDER(X)            \
    X(uint, session_id, 1)   \
    X(text, owner, 1)        \
    X(uint, token, 1)        \
    X(uint, fence, 1)        \
    X(mode, mode, 1)         \
    X(uint32, permits, 1)    \
    X(uint32, holds, 1)      \
    X(uint, remaining_ms, 1) \
    X(age, held, 3)          \
    X(text, identity, 3)     \
    X(text, address, 3)      \
    X(binary, note, 3)       \
    X(uint32, blocked_by, 3) \
    X(uint32, key_index, 3)
FIELDS(holder, struct proto_holder, HOLDER)
ROWS(holder, struct proto_lock_reply, holders, holders_shown, holders, PROTO_STATUS_HOLDERS_MAX)

#define WAITER(X)            \
    X(uint, session_id, 1)   \
    X(text, owner, 1)        \
    X(uint, request_id, 1)   \
    X(mode, mode, 1)         \
    X(uint32, permits, 1)    \
    X(uint, remaining_ms, 1) \
    X(age, waited, 3)        \
    X(text, identity, 3)     \
    X(text, address, 3)      \
    X(uint32, keys_count, 3)
FIELDS(waiter, struct proto_waiter, WAITER)
ROWS(waiter, struct proto_lock_reply, waiters, waiters_shown, waiters, PROTO_STATUS_HOLDERS_MAX)

#define PACK_holders(member) pack_rows_holder(p, version, m)
#define TAKE_holders(member) take_rows_holder(r, m)
#define PACK_waiters(member) pack_rows_waiter(p, version, m)
#define TAKE_waiters(member) take_rows_waiter(r, m)

#define LOCK(X)                       \
    X(mode, mode, 1)                  \
    X(uint32, limit, 1)               \
    X(uint32, permits_used, 1)        \
    X(uint, fence, 1)                 \
    X(uint, holders_count, 1)         \
    X(uint, waiters_count, 1)         \
    X(uint, delay_remaining_ms, 1)    \
    X(optional, value, 1)             \
    X(holders, holders, 1)            \
    X(waiters, waiters, 1)            \
    X(uint, token, 3)                 \
    X(uint, min_hold_remaining_ms, 3)
FIELDS(lock, struct proto_lock_reply, LOCK)

/* ---- lists ---- */

#define LOCK_ROW(X)                   \
    X(text, key, 1)                   \
    X(mode, mode, 1)                  \
    X(uint, holders_count, 1)         \
    X(uint, waiters_count, 1)         \
    X(uint, fence, 1)                 \
    X(uint, session_id, 1)            \
    X(text, owner, 1)                 \
    X(uint, remaining_ms, 1)          \
    X(uint, delay_remaining_ms, 1)    \
    X(uint, token, 3)                 \
    X(uint, min_hold_remaining_ms, 3) \
    X(age, held, 3)                   \
    X(age, waited, 3)                 \
    X(text, identity, 3)              \
    X(text, address, 3)
FIELDS(lock_row, struct proto_lock_row, LOCK_ROW)
ROWS(lock_row, struct proto_lock_list_reply, rows, count, locks, PROTO_LIST_MAX)

#define PACK_lock_rows(member) pack_rows_lock_row(p, version, m)
#define TAKE_lock_rows(member) take_rows_lock_row(r, m)

#define LOCK_LIST(X) \
    X(flag, more, 1) \
    X(lock_rows, rows, 1)
FIELDS(lock_list, struct proto_lock_list_reply, LOCK_LIST)

#define SESSION_ROW(X)          \
    X(uint, session_id, 1)      \
    X(text, owner, 1)           \
    X(uint, ttl_ms, 1)          \
    X(uint, remaining_ms, 1)    \
    X(uint, lock_delay_ms, 1)   \
    X(uint, grants_count, 1)    \
    X(uint, waits_count, 1)     \
    X(uint, last_request_id, 1) \
    X(uint, ack_floor, 1)       \
    X(age, held, 3)             \
    X(age, waited, 3)           \
    X(text, identity, 3)        \
    X(text, address, 3)
FIELDS(session_row, struct proto_session_row, SESSION_ROW)
ROWS(session_row, struct proto_session_list_reply, rows, count, sessions, PROTO_LIST_MAX)

#define PACK_session_rows(member) pack_rows_session_row(p, version, m)
#define TAKE_session_rows(member) take_rows_session_row(r, m)

#define SESSION_LIST(X) \
    X(flag, more, 1)    \
    X(session_rows, rows, 1)
FIELDS(session_list, struct proto_session_list_reply, SESSION_LIST)

/* ---- access.get, identity.list ---- */

#define ACCESS(X)         \
    X(uint, version, 2)   \
    X(flag, enforced, 2)  \
    X(optional, rules, 2) \
    X(optional, observed, 2)
FIELDS(access, struct proto_access_reply, ACCESS)

#define IDENTITY_ROW(X)          \
    X(text, identity, 2)         \
    X(uint, sessions_count, 2)   \
    X(uint, grants_count, 2)     \
    X(uint, waits_count, 2)      \
    X(uint, password_id, 2)      \
    X(uint, old_remaining_ms, 2) \
    X(uint, closed_count, 3)     \
    X(uint, bytes_count, 3)
FIELDS(identity_row, struct proto_identity_row, IDENTITY_ROW)
ROWS(identity_row, struct proto_identity_list_reply, rows, count, identities, PROTO_LIST_MAX)
#define PACK_identity_rows(member) pack_rows_identity_row(p, version, m)
#define TAKE_identity_rows(member) take_rows_identity_row(r, m)

#define IDENTITY_LIST(X) \
    X(flag, more, 2)     \
    X(identity_rows, rows, 2)
FIELDS(identity_list, struct proto_identity_list_reply, IDENTITY_LIST)

/* ---- cluster.status ---- */

#define MEMBER(X)                 \
    X(uint, node_id, 1)           \
    X(text, peer_address, 1)      \
    X(text, client_address, 1)    \
    X(flag, voter, 1)             \
    X(flag, connected, 1)         \
    X(uint, match_index, 1)       \
    X(uint, feature_level_max, 2) \
    X(flag, joins, 2)             \
    X(uint32, percent, 2)         \
    X(flag, outdated, 2)
FIELDS(member, struct proto_member, MEMBER)
ROWS(member, struct proto_cluster_reply, members, members_count, members, PROTO_MEMBERS_MAX)

#define PACK_members(member) pack_rows_member(p, version, m)
#define TAKE_members(member) take_rows_member(r, m)

#define CLUSTER(X)              \
    X(uint, cluster_id, 1)      \
    X(uint, node_id, 1)         \
    X(uint, leader_id, 1)       \
    X(uint, term, 1)            \
    X(uint, commit_index, 1)    \
    X(uint, applied_index, 1)   \
    X(uint, digest_index, 1)    \
    X(uint, digest, 1)          \
    X(uint, snapshot_index, 1)  \
    X(uint, log_first_index, 1) \
    X(time, time, 1)            \
    X(uint, sessions_count, 1)  \
    X(uint, locks_count, 1)     \
    X(uint, uptime_ms, 1)       \
    X(text, version, 1)         \
    X(members, members, 1)      \
    X(text, cluster_name, 2)    \
    X(uint, formation_id, 2)    \
    X(uint, feature_level, 2)   \
    X(uint, feature_level_max, 2) \
    X(uint, relayed_count, 2)
FIELDS(cluster, struct proto_cluster_reply, CLUSTER)

/* ---- events ---- */

#define GRANT_LOST(X)    \
    X(uint, token, 1)    \
    X(text, key, 1)      \
    X(reason, reason, 1) \
    X(text, detail, 1)
FIELDS(grant_lost, struct proto_event, GRANT_LOST)

#define SESSION_ENDED(X) \
    X(reason, reason, 1) \
    X(text, detail, 1)
FIELDS(session_ended, struct proto_event, SESSION_ENDED)

#define LEADER_MOVED(X)   \
    X(uint, leader_id, 1) \
    X(text, leader_address, 1)
FIELDS(leader_moved, struct proto_event, LEADER_MOVED)

#define EVENTS(X)                   \
    X(GRANT_LOST, grant_lost)       \
    X(SESSION_ENDED, session_ended) \
    X(LEADER_MOVED, leader_moved)

uint32_t event_fields_count(enum proto_event_kind kind, uint64_t version)
{
    switch (kind) {
#define X(enum_name, function)    \
    case PROTO_EVENT_##enum_name: \
        return count_##function(version);
        EVENTS(X)
#undef X
    }
    LOCKSTEP_ASSERT(!"an event of the table");
    return 0;
}

void event_fields_pack(struct proto_buffer *buffer, uint64_t version, const struct proto_event *event)
{
    switch (event->kind) {
#define X(enum_name, function)                   \
    case PROTO_EVENT_##enum_name:                \
        pack_##function(buffer, version, event); \
        break;
        EVENTS(X)
#undef X
    }
}

void event_fields_take(struct field_reader *reader, struct proto_event *event)
{
    switch (event->kind) {
#define X(enum_name, function)          \
    case PROTO_EVENT_##enum_name:       \
        take_##function(reader, event); \
        break;
        EVENTS(X)
#undef X
    }
}

/* ---- which body goes with which reply ---- */

enum reply_shape reply_shape_of(enum proto_kind kind, enum proto_status status)
{
    if (kind == PROTO_FENCE_CHECK && (status == PROTO_STATUS_OK || status == PROTO_STATUS_STALE_FENCE)) {
        return REPLY_FENCE;
    }
    if (status == PROTO_STATUS_HELD) {
        return REPLY_HOLDER;
    }
    if (status != PROTO_STATUS_OK) {
        return REPLY_REFUSAL;
    }
    switch (kind) {
#define X(number, enum_name, name, function, sent_by, served_by, since, key, right, hold, repeat, leader, reply) \
    case PROTO_##enum_name:                                                                                      \
        return REPLY_##reply;
        PROTO_OPERATIONS(X)
#undef X
    }
    return REPLY_NOTHING; /* the reply names no operation */
}

uint32_t reply_fields_count(enum reply_shape shape, uint64_t version)
{
    switch (shape) {
    case REPLY_NOTHING:
        break;
#define X(enum_name, member) \
    case REPLY_##enum_name:  \
        return count_##member(version);
        REPLY_SHAPES(X)
#undef X
    }
    return 0;
}

void reply_fields_pack(struct proto_buffer *buffer, enum reply_shape shape, uint64_t version,
                       const union proto_reply_body *body)
{
    switch (shape) {
    case REPLY_NOTHING:
        break;
#define X(enum_name, member)                           \
    case REPLY_##enum_name:                            \
        pack_##member(buffer, version, &body->member); \
        break;
        REPLY_SHAPES(X)
#undef X
    }
}

void reply_fields_take(struct field_reader *reader, enum reply_shape shape, union proto_reply_body *body)
{
    switch (shape) {
    case REPLY_NOTHING:
        break;
#define X(enum_name, member)                  \
    case REPLY_##enum_name:                   \
        take_##member(reader, &body->member); \
        break;
        REPLY_SHAPES(X)
#undef X
    }
}
