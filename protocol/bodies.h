/* The bodies of requests, replies and events, in both directions, without the array around them. Private to protocol/.
 *
 * A body has the fields that `version` knows. request_fields.c and reply_fields.c have the tables. */
#ifndef LOCKSTEP_PROTOCOL_BODIES_H
#define LOCKSTEP_PROTOCOL_BODIES_H

#include "protocol/fields.h"

uint32_t request_fields_count(enum proto_kind kind, uint64_t version);
void request_fields_pack(struct proto_buffer *buffer, enum proto_kind kind, uint64_t version,
                         const union proto_request_body *body);
void request_fields_take(struct field_reader *reader, enum proto_kind kind, union proto_request_body *body);

/* The fields between a request's id and its body. */
uint32_t request_header_count(const struct proto_operation *operation, uint64_t version);
void request_header_pack(struct proto_buffer *buffer, const struct proto_operation *operation,
                         uint64_t version, const struct proto_request *request);
void request_header_take(struct field_reader *reader, const struct proto_operation *operation,
                         struct proto_request *request);

/* The fields behind its body. */
uint32_t request_trailer_count(const struct proto_operation *operation, uint64_t version);
void request_trailer_pack(struct proto_buffer *buffer, const struct proto_operation *operation,
                          uint64_t version, const struct proto_request *request);
void request_trailer_take(struct field_reader *reader, const struct proto_operation *operation,
                          struct proto_request *request);

/* The members of union proto_reply_body. */
#define REPLY_SHAPES(X)           \
    X(SESSION, session)           \
    X(GRANT, grant)               \
    X(RELEASE, release)           \
    X(COUNT, count)               \
    X(LOCK, lock)                 \
    X(LOCK_LIST, lock_list)       \
    X(SESSION_LIST, session_list) \
    X(FENCE, fence)               \
    X(REQUEST, request)           \
    X(CLUSTER, cluster)           \
    X(UPGRADE, upgrade)           \
    X(CHANGE, change)             \
    X(METRICS, metrics)           \
    X(BACKUP, backup)             \
    X(ACCESS, access)             \
    X(IDENTITY_LIST, identity_list) \
    X(HOLDER, holder)             \
    X(REFUSAL, refusal)

enum reply_shape {
    REPLY_NOTHING,
#define X(enum_name, member) REPLY_##enum_name,
    REPLY_SHAPES(X)
#undef X
};
/* The member that goes with a reply's kind and status. */
enum reply_shape reply_shape_of(enum proto_kind kind, enum proto_status status);
uint32_t reply_fields_count(enum reply_shape shape, uint64_t version);
void reply_fields_pack(struct proto_buffer *buffer, enum reply_shape shape, uint64_t version,
                       const union proto_reply_body *body);
void reply_fields_take(struct field_reader *reader, enum reply_shape shape, union proto_reply_body *body);

uint32_t event_fields_count(enum proto_event_kind kind, uint64_t version);
void event_fields_pack(struct proto_buffer *buffer, uint64_t version, const struct proto_event *event);
void event_fields_take(struct field_reader *reader, struct proto_event *event);

#endif
