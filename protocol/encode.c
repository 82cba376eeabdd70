/* Station 9: messages -> bytes. The arrays around the bodies of request_fields.c and reply_fields.c.
 *
 *   request  [kind, id, header..., body..., trailer...]    header: SESSION  session_id, secret, ack_floor
 *                                                                  session.open  secret
 *                                                                  QUERY    stale
 *                                                          trailer: SESSION  ack_ranges
 *   reply    [kind, id, status, time_ms, body...]; QUERY: [kind, id, status, time_ms, applied_index, body...]
 *   event    [kind, session_id, time_ms, body...]
 *   hello    see hello.c */
#include "protocol/encode.h"

#include <string.h>

#include "common/assert.h"
#include "protocol/bodies.h"
#include "protocol/validate.h"

void proto_encode_request(struct proto_buffer *buffer, uint64_t version, const struct proto_request *request)
{
    const struct proto_operation *operation = proto_operation_find((uint64_t)request->kind);
    struct proto_error error;
    LOCKSTEP_ASSERT(operation != NULL);
    LOCKSTEP_ASSERT(operation->sent_by != PROTO_INTERNAL);
    LOCKSTEP_ASSERT(validate_request(request, &error));
    version = version < operation->since ? operation->since : version;
    LOCKSTEP_ASSERT(version >= 3 || proto_needs_version_3(request->kind, &request->body) == NULL);
    pack_array(buffer, 2 + request_header_count(operation, version) +
                           request_fields_count(request->kind, version) +
                           request_trailer_count(operation, version));
    pack_uint(buffer, (uint64_t)request->kind);
    pack_uint(buffer, request->id);
    request_header_pack(buffer, operation, version, request);
    request_fields_pack(buffer, request->kind, version, &request->body);
    request_trailer_pack(buffer, operation, version, request);
}

/* A client of 12c9a3f closes the connection when it reads a status that it does not know. */
static struct proto_reply known_reply(const struct proto_reply *reply, const struct proto_status_row *row)
{
    struct proto_reply known = *reply;
    bool took_effect = row->outcome == PROTO_OUTCOME_DONE || row->outcome == PROTO_OUTCOME_UNKNOWN;
    LOCKSTEP_ASSERT(!took_effect); /* REFUSED says so */
    LOCKSTEP_ASSERT(reply_shape_of(reply->kind, reply->status) == REPLY_REFUSAL);
    known.status = PROTO_STATUS_REFUSED;
    if (known.body.refusal.detail.size == 0) {
        known.body.refusal.detail =
            (struct proto_bytes){(const uint8_t *)row->text, (uint32_t)strlen(row->text)};
    }
    return known;
}

static void encode_reply(struct proto_buffer *buffer, uint64_t version, const struct proto_reply *reply)
{
    const struct proto_operation *operation = proto_operation_find((uint64_t)reply->kind);
    bool query = operation != NULL && operation->served_by == PROTO_QUERY;
    enum reply_shape shape = reply_shape_of(reply->kind, reply->status);
    /* A refusal answers whatever kind the request named, known or not. */
    LOCKSTEP_ASSERT(operation != NULL || shape == REPLY_REFUSAL);
    pack_array(buffer, (query ? 5u : 4u) + reply_fields_count(shape, version));
    pack_uint(buffer, (uint64_t)reply->kind);
    pack_uint(buffer, reply->id);
    pack_uint(buffer, (uint64_t)reply->status);
    pack_uint(buffer, reply->time.ms);
    if (query) {
        pack_uint(buffer, reply->applied_index);
    }
    reply_fields_pack(buffer, shape, version, &reply->body);
}

void proto_encode_reply(struct proto_buffer *buffer, uint64_t version, const struct proto_reply *reply)
{
    const struct proto_status_row *row = proto_status_find((uint64_t)reply->status);
    LOCKSTEP_ASSERT(row != NULL);
    if (row->since > version) {
        struct proto_reply known = known_reply(reply, row);
        encode_reply(buffer, version, &known);
    } else {
        encode_reply(buffer, version, reply);
    }
}

void proto_encode_event(struct proto_buffer *buffer, uint64_t version, const struct proto_event *event)
{
    pack_array(buffer, 3 + event_fields_count(event->kind, version));
    pack_uint(buffer, (uint64_t)event->kind);
    pack_uint(buffer, event->session_id);
    pack_uint(buffer, event->time.ms);
    event_fields_pack(buffer, version, event);
}
