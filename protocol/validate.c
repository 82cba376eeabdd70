/* Bounds of the fields of requests, each refusal naming the field, what came and what is allowed. What passes here can
 * be applied by the state machine without a further check of its shape. */
#include "protocol/validate.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/utf8.h"

bool error_set(struct proto_error *error, enum proto_status status, const char *format, ...)
{
    va_list arguments;
    error->status = status;
    va_start(arguments, format);
    (void)vsnprintf(error->detail, sizeof error->detail, format, arguments);
    va_end(arguments);
    return false;
}

struct proto_bytes proto_text(const char *text)
{
    return (struct proto_bytes){(const uint8_t *)text, (uint32_t)strlen(text)};
}

bool proto_text_valid(struct proto_bytes text, uint32_t size_min, uint32_t size_max)
{
    if (text.size < size_min || text.size > size_max) {
        return false;
    }
    for (uint32_t at = 0; at < text.size;) {
        uint32_t point = 0;
        size_t length = utf8_decode(text.data + at, text.size - at, &point);
        if (length == 0 || utf8_is_control(point)) {
            return false;
        }
        at += (uint32_t)length;
    }
    return true;
}

/* ---- fields ---- */

static bool error_set_key(const char *field, struct proto_bytes key, int bytes_min, struct proto_error *error)
{
    if (key.size > PROTO_KEY_BYTES_MAX || key.size < (uint32_t)bytes_min) {
        return error_set(error, PROTO_STATUS_INVALID, "%s has %" PRIu32 " bytes; allowed are %d..%d", field,
                         key.size, bytes_min, PROTO_KEY_BYTES_MAX);
    }
    uint32_t at = proto_key_valid_bytes(key);
    uint32_t point = 0;
    if (utf8_decode(key.data + at, key.size - at, &point) == 0) {
        return error_set(error, PROTO_STATUS_INVALID, "%s is not UTF-8 at byte %" PRIu32, field, at + 1);
    }
    return error_set(error, PROTO_STATUS_INVALID,
                     "%s has the character U+%04" PRIX32 " at byte %" PRIu32
                     "; allowed is UTF-8 without control characters, line separators and direction marks",
                     field, point, at + 1);
}

static bool check_key(struct proto_bytes key, struct proto_error *error)
{
    if (proto_key_valid(key)) {
        return true;
    }
    return error_set_key("key", key, PROTO_KEY_BYTES_MIN, error);
}

static bool check_range(const char *field, uint64_t value, uint64_t min, uint64_t max,
                        struct proto_error *error)
{
    if (value >= min && value <= max) {
        return true;
    }
    return error_set(error, PROTO_STATUS_INVALID, "%s is %" PRIu64 "; allowed are %" PRIu64 "..%" PRIu64,
                     field, value, min, max);
}

static bool check_range_or_zero(const char *field, uint64_t value, uint64_t min, uint64_t max,
                                struct proto_error *error)
{
    if (value == 0 || (value >= min && value <= max)) {
        return true;
    }
    return error_set(error, PROTO_STATUS_INVALID,
                     "%s is %" PRIu64 "; allowed are 0 and %" PRIu64 "..%" PRIu64, field, value, min, max);
}

static bool check_ttl(uint64_t ttl_ms, struct proto_error *error)
{
    return check_range("ttl_ms", ttl_ms, PROTO_TTL_MS_MIN, PROTO_TTL_MS_MAX, error);
}

static bool check_ttl_or_zero(uint64_t ttl_ms, struct proto_error *error)
{
    return check_range_or_zero("ttl_ms", ttl_ms, PROTO_TTL_MS_MIN, PROTO_TTL_MS_MAX, error);
}

static bool check_text(const char *field, struct proto_bytes text, uint32_t min, uint32_t max,
                       struct proto_error *error)
{
    if (proto_text_valid(text, min, max)) {
        return true;
    }
    if (text.size < min || text.size > max) {
        return error_set(error, PROTO_STATUS_INVALID,
                         "%s has %" PRIu32 " bytes; allowed are %" PRIu32 "..%" PRIu32, field, text.size, min,
                         max);
    }
    return error_set(error, PROTO_STATUS_INVALID,
                     "%s is not text; allowed is UTF-8 without control characters", field);
}

static bool check_value(struct proto_bytes value, struct proto_error *error)
{
    if (value.size <= PROTO_VALUE_BYTES_MAX) {
        return true;
    }
    return error_set(error, PROTO_STATUS_INVALID, "value has %" PRIu32 " bytes; allowed are 0..%d",
                     value.size, PROTO_VALUE_BYTES_MAX);
}

/* A prefix or a place in a list: like a key, but may be empty. */
static bool check_key_part(const char *field, struct proto_bytes part, struct proto_error *error)
{
    if (part.size <= PROTO_KEY_BYTES_MAX && proto_key_valid_bytes(part) == part.size) {
        return true;
    }
    return error_set_key(field, part, 0, error);
}

/* ---- bodies ---- */

static bool check_cluster_change(const struct proto_cluster_change *change, struct proto_error *error)
{
    bool has_addresses = change->change == PROTO_MEMBER_ADD || change->change == PROTO_MEMBER_MOVE;
    uint32_t min = has_addresses ? 1 : 0, max = has_addresses ? PROTO_ADDRESS_BYTES_MAX : 0;
    return check_range("node_id", change->node_id, 1, INT64_MAX, error) &&
           check_range("change", change->change, 0, PROTO_MEMBER_CHANGES - 1, error) &&
           check_text("peer_address", change->peer_address, min, max, error) &&
           check_text("client_address", change->client_address, min, max, error);
}

static bool check_permits(const struct proto_lock_acquire *acquire, struct proto_error *error)
{
    if (acquire->mode != PROTO_MODE_PERMITS) {
        if (acquire->permits == 0 && acquire->limit == 0) {
            return true;
        }
        return error_set(error, PROTO_STATUS_INVALID,
                         "permits is %" PRIu32 " and limit is %" PRIu32
                         "; allowed are 0 and 0, but in mode permits",
                         acquire->permits, acquire->limit);
    }
    return check_range("limit", acquire->limit, 1, PROTO_PERMITS_MAX, error) &&
           check_range("permits", acquire->permits, 1, acquire->limit, error);
}

static bool check_version_3(const struct proto_lock_acquire *acquire, struct proto_error *error)
{
    if (!check_range("the size of note", acquire->note.size, 0, PROTO_NOTE_BYTES_MAX, error) ||
        !check_range("min_hold_ms", acquire->min_hold_ms, 0, PROTO_MIN_HOLD_MS_MAX, error)) {
        return false;
    }
    const char *conflict = proto_acquire_conflict(acquire);
    return conflict == NULL || error_set(error, PROTO_STATUS_INVALID, "%s", conflict);
}

static bool check_acquire(const struct proto_lock_acquire *acquire, struct proto_error *error)
{
    return check_key(acquire->key, error) &&
           check_range("mode", acquire->mode, 0, PROTO_MODE_PERMITS, error) &&
           check_permits(acquire, error) &&
           (acquire->wait_ms == PROTO_WAIT_FOREVER ||
            check_range("wait_ms", acquire->wait_ms, 0, PROTO_WAIT_MS_MAX, error)) &&
           check_ttl_or_zero(acquire->ttl_ms, error) && check_value(acquire->value, error) &&
           check_version_3(acquire, error);
}

static bool check_open(const struct proto_session_open *open, struct proto_error *error)
{
    return check_text("owner", open->owner, 0, PROTO_OWNER_BYTES_MAX, error) &&
           check_ttl(open->ttl_ms, error) &&
           check_range("lock_delay_ms", open->lock_delay_ms, 0, PROTO_LOCK_DELAY_MS_MAX, error);
}

static bool check_password(const struct proto_access_password *password, struct proto_error *error)
{
    return check_text("identity", password->identity, 1, PROTO_IDENTITY_BYTES_MAX, error) &&
           check_range("password_id", password->password_id, 1, UINT32_MAX, error) &&
           check_range("the size of digest", password->digest.size, PROTO_PASSWORD_DIGEST_BYTES,
                       PROTO_PASSWORD_DIGEST_BYTES, error) &&
           check_range("keep_old_ms", password->keep_old_ms, 0, PROTO_WAIT_MS_MAX, error);
}

/* No default: a new operation does not compile until it is here. */
static bool check_body(enum proto_kind kind, const union proto_request_body *body, struct proto_error *error)
{
    switch (kind) {
    case PROTO_SESSION_OPEN:
        return check_open(&body->session_open, error);
    case PROTO_SESSION_RENEW:
        return check_ttl_or_zero(body->session_renew.ttl_ms, error);
    case PROTO_LOCK_ACQUIRE:
        return check_acquire(&body->lock_acquire, error);
    case PROTO_LOCK_EXTEND:
        return check_key(body->lock_extend.key, error) && check_ttl_or_zero(body->lock_extend.ttl_ms, error);
    case PROTO_LOCK_RELEASE:
        return check_key(body->lock_release.key, error);
    case PROTO_LOCK_SET_VALUE:
        return check_key(body->lock_set_value.key, error) && check_value(body->lock_set_value.value, error);
    case PROTO_LOCK_GET:
        return check_key(body->lock_get.key, error);
    case PROTO_LOCK_LIST:
        return check_key_part("prefix", body->lock_list.prefix, error) &&
               check_key_part("after", body->lock_list.after, error) &&
               check_range("max", body->lock_list.max, 1, PROTO_LIST_MAX, error);
    case PROTO_SESSION_LIST:
        return check_range("max", body->session_list.max, 1, PROTO_LIST_MAX, error);
    case PROTO_FENCE_CHECK:
        return check_key(body->fence_check.key, error);
    case PROTO_FORCE_RELEASE:
        return check_key(body->force_release.key, error) &&
               check_text("reason", body->force_release.reason, 1, PROTO_REASON_BYTES_MAX, error);
    case PROTO_SESSION_KILL:
        return check_text("reason", body->session_kill.reason, 1, PROTO_REASON_BYTES_MAX, error);
    case PROTO_ACCESS_APPLY:
        return check_range("the size of rules", body->access_apply.rules.size, 0, PROTO_RULES_BYTES_MAX, error);
    case PROTO_ACCESS_PASSWORD:
        return check_password(&body->access_password, error);
    case PROTO_IDENTITY_LIST:
        return check_text("after", body->identity_list.after, 0, PROTO_IDENTITY_BYTES_MAX, error) &&
               check_range("max", body->identity_list.max, 1, PROTO_LIST_MAX, error);
    case PROTO_CLUSTER_UPGRADE:
        return check_range("skip", body->cluster_upgrade.skip_count, 0, PROTO_MEMBERS_MAX, error);
    case PROTO_CLUSTER_CHANGE:
        return check_cluster_change(&body->cluster_change, error);
    case PROTO_CLUSTER_BACKUP:
        return check_range("index", body->cluster_backup.index, 1, UINT64_MAX, error);
    case PROTO_SESSION_CLOSE:
    case PROTO_LOCK_CANCEL:
    case PROTO_SESSION_GET:
    case PROTO_REQUEST_GET:
    case PROTO_CLUSTER_STATUS:
    case PROTO_CLUSTER_TRANSFER:
    case PROTO_PING:
    case PROTO_NODE_METRICS:
    case PROTO_ACCESS_GET:
    case PROTO_EPOCH_RAISE:
        break; /* every value is allowed */
    }
    return true;
}

/* ---- requests ---- */

/* @return the place of the first range that is not allowed; their number if all are. */
static uint32_t bad_range(const struct proto_ack_ranges *ranges, uint64_t floor, uint64_t id)
{
    uint64_t before = floor;
    for (uint32_t i = 0; i < ranges->count; i++) {
        const struct proto_id_range *range = &ranges->list[i];
        bool holds_id = range->first <= id && id <= range->last;
        if (range->first <= before || range->last < range->first || holds_id) {
            return i;
        }
        before = range->last;
    }
    return ranges->count;
}

bool proto_ack_ranges_valid(const struct proto_ack_ranges *ranges, uint64_t floor, uint64_t id)
{
    return ranges->count <= PROTO_ACK_RANGES_MAX && bad_range(ranges, floor, id) == ranges->count;
}

static bool check_ack_ranges(const struct proto_request *request, struct proto_error *error)
{
    uint32_t bad = bad_range(&request->ack_ranges, request->ack_floor, request->id);
    if (bad == request->ack_ranges.count) {
        return true;
    }
    const struct proto_id_range *range = &request->ack_ranges.list[bad];
    return error_set(error, PROTO_STATUS_INVALID,
                     "ack_ranges has %" PRIu64 "..%" PRIu64
                     "; allowed are ids above ack_floor, in ascending order, without the request's id %" PRIu64,
                     range->first, range->last, request->id);
}

bool validate_request(const struct proto_request *request, struct proto_error *error)
{
    if (request->id == 0) {
        return error_set(error, PROTO_STATUS_INVALID, "id is 0; allowed are 1..%" PRIu64, UINT64_MAX);
    }
    if (proto_operation_find(request->kind)->sent_by == PROTO_SESSION) {
        /* An acquire may follow session.open at once; the node knows whether this connection may do that. */
        if (request->session_id == 0 && request->kind != PROTO_LOCK_ACQUIRE) {
            return error_set(error, PROTO_STATUS_INVALID, "session_id is 0; allowed are 1..%" PRIu64,
                             UINT64_MAX);
        }
        if (request->ack_floor >= request->id) {
            return error_set(error, PROTO_STATUS_INVALID,
                             "ack_floor is %" PRIu64 "; allowed is less than the request's id %" PRIu64,
                             request->ack_floor, request->id);
        }
        if (!check_ack_ranges(request, error)) {
            return false;
        }
    }
    return check_body(request->kind, &request->body, error);
}
