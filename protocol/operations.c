/* The tables of operations and events as data. */
#include "protocol/operations.h"

#include <stddef.h>

#include "protocol/message.h"

/* Columns that must agree. */
#define X(kind, enum_name, name, function, sent_by, served_by, since, key, right, hold, repeat, leader, ...) \
    _Static_assert(PROTO_##served_by != PROTO_LOG || PROTO_LEADER_##leader == PROTO_LEADER_ALWAYS,           \
                   name ": only the leader writes the log");                                                 \
    _Static_assert((PROTO_##served_by == PROTO_QUERY) == (PROTO_LEADER_##leader == PROTO_LEADER_FRESH),      \
                   name ": all queries, and only they, can be stale");                                       \
    _Static_assert(PROTO_##sent_by != PROTO_SESSION || PROTO_REPEAT_##repeat == PROTO_REPEAT_YES,            \
                   name ": a session repeats its requests until they are answered");                         \
    _Static_assert((PROTO_RIGHT_##right == PROTO_RIGHT_SECRET) ==                                            \
                       (PROTO_HOLD_##hold == PROTO_HOLD_KEEPS || PROTO_HOLD_##hold == PROTO_HOLD_RETURNS),   \
                   name ": only what keeps or returns something needs no rule");                             \
    _Static_assert(PROTO_HOLD_##hold != PROTO_HOLD_CHANGES || PROTO_KEY_##key == PROTO_KEY_ONE,              \
                   name ": what changes a grant names its key");                                             \
    _Static_assert(PROTO_REPEAT_##repeat != PROTO_REPEAT_TOKEN || PROTO_##enum_name == PROTO_FORCE_RELEASE,  \
                   name ": the client knows only the token of lock.force_release");
PROTO_OPERATIONS(X)
#undef X

const struct proto_operation *proto_operation_find(uint64_t kind)
{
    static const struct proto_operation rows[] = {
#define X(kind, enum_name, name, function, sent_by, served_by, since, key, right, hold, repeat, leader, ...) \
    [kind] = {PROTO_##enum_name, name, PROTO_##sent_by, PROTO_##served_by, since, PROTO_KEY_##key,           \
              PROTO_RIGHT_##right, PROTO_HOLD_##hold, PROTO_REPEAT_##repeat, PROTO_LEADER_##leader},
        PROTO_OPERATIONS(X)
#undef X
    };
    return kind < sizeof rows / sizeof rows[0] && rows[kind].name != NULL ? &rows[kind] : NULL;
}

struct proto_bytes proto_body_key(enum proto_kind of, const union proto_request_body *body)
{
#define KEY_NONE(function)
#define KEY_ONE(function)    key = body->function.key;
#define KEY_PREFIX(function) key = body->function.prefix;
#define X(kind, enum_name, name, function, sent_by, served_by, since, column, ...) \
    case PROTO_##enum_name:                                                        \
        KEY_##column(function) break;
    struct proto_bytes key = {(const uint8_t *)"", 0};
    switch (of) {
        PROTO_OPERATIONS(X)
    }
#undef X
    return key;
}

struct proto_bytes proto_request_key(const struct proto_request *request)
{
    return proto_body_key(request->kind, &request->body);
}

unsigned proto_event_since(uint64_t kind)
{
    switch (kind) {
#define X(number, enum_name, text, version) \
    case number:                            \
        return version;
        PROTO_EVENTS(X)
#undef X
    default:
        return 0;
    }
}
