/* Station 3: bytes -> messages. Reads what encode.c writes, from anyone: every failure is a named error. */
#include "protocol/decode.h"

#include <inttypes.h>
#include <string.h>

#include "protocol/bodies.h"
#include "protocol/validate.h"

/* ---- requests ---- */

static bool check_plain(const char *field, struct proto_bytes key, struct proto_error *error)
{
    return key.size > PROTO_KEY_BYTES_MAX || proto_key_is_plain(key) || /* a long one has its own message */
           error_set(error, PROTO_STATUS_INVALID, "%s has a byte outside of " PROTO_PLAIN_KEY_RULE, field);
}

/* Before version 3 there are only plain keys. */
static bool admit_plain_keys(struct proto_request *request, struct proto_error *error)
{
    if (request->kind != PROTO_LOCK_LIST) {
        return check_plain("key", proto_request_key(request), error);
    }
    struct proto_lock_list *list = &request->body.lock_list;
    list->plain_only = true;
    return check_plain("prefix", list->prefix, error) && check_plain("after", list->after, error);
}

bool proto_decode_request(struct proto_bytes body, uint64_t version, struct proto_request *ret_request,
                          struct proto_error *ret_error)
{
    struct field_reader reader = message_open(body, version, NULL);
    memset(ret_request, 0, offsetof(struct proto_request, ack_ranges.list));
    uint64_t kind = head_take(&reader, "kind");
    uint64_t id = head_take(&reader, "id");
    if (reader.cursor.expected != NULL) {
        return message_malformed(&reader, "request", ret_error);
    }
    ret_request->id = id;
    const struct proto_operation *operation = proto_operation_find(kind);
    if (operation == NULL || operation->sent_by == PROTO_INTERNAL || operation->since > version) {
        return error_set(ret_error, PROTO_STATUS_UNSUPPORTED,
                         "operation %" PRIu64 " is not known to this version", kind);
    }
    ret_request->kind = operation->kind;
    request_header_take(&reader, operation, ret_request);
    request_fields_take(&reader, operation->kind, &ret_request->body);
    request_trailer_take(&reader, operation, ret_request);
    return message_close(&reader, operation->name, ret_error) &&
           (version >= 3 || admit_plain_keys(ret_request, ret_error)) && validate_request(ret_request, ret_error);
}

/* ---- replies and events ---- */

static bool decode_reply(struct field_reader *reader, uint64_t kind, struct proto_reply *reply,
                         struct proto_error *error)
{
    const struct proto_operation *operation = proto_operation_find(kind);
    /* A refusal of what the node could not decode names no operation: its kind is 0. */
    reply->kind = operation != NULL ? operation->kind : (enum proto_kind)0;
    reply->id = head_take(reader, "id");
    uint64_t status = head_take(reader, "status");
    reply->time.ms = head_take(reader, "time_ms");
    if (operation != NULL && operation->served_by == PROTO_QUERY) {
        reply->applied_index = head_take(reader, "applied_index");
    }
    if (reader->cursor.expected != NULL) {
        return message_malformed(reader, "reply", error);
    }
    const struct proto_status_row *row = proto_status_find(status);
    if (row == NULL || row->since > reader->version) {
        return error_set(error, PROTO_STATUS_UNSUPPORTED, "status %" PRIu64 " is not known to this version",
                         status);
    }
    reply->status = (enum proto_status)status;
    enum reply_shape shape = reply_shape_of(reply->kind, reply->status);
    if (operation == NULL && shape != REPLY_REFUSAL) {
        return error_set(error, PROTO_STATUS_UNSUPPORTED,
                         "a reply to operation %" PRIu64 " is not known to this version", kind);
    }
    reply_fields_take(reader, shape, &reply->body);
    return message_close(reader, "reply", error);
}

static bool decode_event(struct field_reader *reader, uint64_t kind, struct proto_event *event,
                         struct proto_error *error)
{
    event->kind = (enum proto_event_kind)kind;
    event->session_id = head_take(reader, "session_id");
    event->time.ms = head_take(reader, "time_ms");
    event_fields_take(reader, event);
    return message_close(reader, "event", error);
}

bool proto_decode_incoming(struct proto_bytes body, uint64_t version, struct proto_rows *rows,
                           struct proto_incoming *ret_incoming, struct proto_error *ret_error)
{
    struct field_reader reader = message_open(body, version, rows);
    memset(ret_incoming, 0, sizeof *ret_incoming);
    uint64_t kind = head_take(&reader, "kind");
    if (reader.cursor.expected != NULL) {
        return message_malformed(&reader, "message", ret_error);
    }
    ret_incoming->is_event = proto_event_since(kind) != 0;
    if (ret_incoming->is_event) {
        return decode_event(&reader, kind, &ret_incoming->event, ret_error);
    }
    return decode_reply(&reader, kind, &ret_incoming->reply, ret_error);
}
