/* One row per status. The enum, its text and the client's next step are generated from it, and the table in docs/protocol.md.
 * Numbers are never reused.
 *
 * since    the protocol version that added it. On an older connection, proto_encode_reply() sends REFUSED instead.
 * outcome  DONE      the operation took effect (committed and applied)
 *          NOT_DONE  it did not, and never will with this request id
 *          REJECTED  this copy of the request did not; an earlier copy may have
 *          UNKNOWN   it may or may not have; retry with the same request id
 * client   RETURNS            returns the status to its caller
 *          WAITS_THEN_RETRIES waits for retry_after_ms, then retries with the same id
 *          ASKS_NEXT_LEADER   finds the leader, and retries with the same id
 *          REOPENS            reports the session as lost, and opens a new one */
#ifndef LOCKSTEP_PROTOCOL_STATUS_H
#define LOCKSTEP_PROTOCOL_STATUS_H

#include <stdint.h>

/*    name             code since  outcome   client              text */
#define PROTO_STATUSES(X)                                                                                               \
    X(OK,              0,   1,    DONE,     RETURNS,            "done")                                                \
    X(HELD,            1,   1,    NOT_DONE, RETURNS,            "held by another client")                              \
    X(TIMED_OUT,       2,   1,    NOT_DONE, RETURNS,            "not granted in time; the request has left the queue") \
    X(CANCELLED,       3,   1,    NOT_DONE, RETURNS,            "the wait was cancelled")                              \
    X(NOT_HELD,        4,   1,    NOT_DONE, RETURNS,            "this token does not hold the lock")                   \
    X(SESSION_EXPIRED, 5,   1,    REJECTED, REOPENS,            "the session has ended, or never existed")             \
    X(BAD_SECRET,      6,   1,    REJECTED, RETURNS,            "the secret does not belong to this session")          \
    X(LIMIT_MISMATCH,  7,   1,    NOT_DONE, RETURNS,            "the lock is in use with a different limit of permits") \
    X(MODE_CONFLICT,   8,   1,    NOT_DONE, RETURNS,            "this session holds the lock in another mode")         \
    X(STALE_REQUEST,   9,   1,    REJECTED, RETURNS,            "the client has acknowledged this request id")           \
    X(REQUEST_REUSED,  10,  1,    NOT_DONE, RETURNS,            "the request id was already used for another request") \
    X(WINDOW_FULL,     11,  1,    NOT_DONE, WAITS_THEN_RETRIES, "too many unacknowledged requests in this session")    \
    X(LIMIT_REACHED,   12,  1,    NOT_DONE, WAITS_THEN_RETRIES, "a limit of the cluster was reached")                  \
    X(NOT_FOUND,       13,  1,    NOT_DONE, RETURNS,            "not found")                                           \
    X(INVALID,         14,  1,    REJECTED, RETURNS,            "a field is invalid")                                  \
    X(MALFORMED,       15,  1,    REJECTED, RETURNS,            "the message could not be decoded")                    \
    X(UNSUPPORTED,     16,  1,    REJECTED, RETURNS,            "this node does not support the operation or version") \
    X(NOT_LEADER,      17,  1,    REJECTED, ASKS_NEXT_LEADER,   "another node leads")                                  \
    X(UNAVAILABLE,     18,  1,    UNKNOWN,  ASKS_NEXT_LEADER,   "the node lost leadership before it could answer")     \
    X(OVERLOADED,      19,  1,    REJECTED, WAITS_THEN_RETRIES, "a limit of the node was reached; retry later")        \
    X(WRONG_CLUSTER,   20,  1,    REJECTED, RETURNS,            "the node belongs to another cluster")                 \
    X(STALE_FENCE,     21,  1,    NOT_DONE, RETURNS,            "the fence does not belong to a current holder")       \
    X(QUEUED,          22,  1,    UNKNOWN,  RETURNS,            "the request waits in its lock's queue")               \
    X(REFUSED,         23,  1,    NOT_DONE, RETURNS,            "rejected; the detail has the reason")                 \
    X(TOO_MANY_HOLDS,  24,  1,    NOT_DONE, RETURNS,            "the grant was entered too often")                     \
    X(STATE_FULL,      25,  2,    REJECTED, RETURNS,            "the cluster's state has reached its maximum size")    \
    X(DENIED,          26,  2,    REJECTED, RETURNS,            "the client's identity may not do this")

enum proto_status {
#define X(name, code, since, outcome, client, text) PROTO_STATUS_##name = code,
    PROTO_STATUSES(X)
#undef X
};

enum proto_outcome { PROTO_OUTCOME_DONE, PROTO_OUTCOME_NOT_DONE, PROTO_OUTCOME_REJECTED, PROTO_OUTCOME_UNKNOWN };
enum proto_next_step { PROTO_NEXT_RETURNS, PROTO_NEXT_WAITS_THEN_RETRIES, PROTO_NEXT_ASKS_NEXT_LEADER, PROTO_NEXT_REOPENS };

struct proto_status_row {
    enum proto_status status;
    const char *name; /* "NOT_HELD" */
    const char *text;
    unsigned since; /* protocol version that added it */
    enum proto_outcome outcome;
    enum proto_next_step next;
};

/* The row of `code`, or NULL if this version does not know it. Static memory. Any thread. */
const struct proto_status_row *proto_status_find(uint64_t code);

/* The row's name, or "UNKNOWN_STATUS". */
const char *proto_status_name(uint64_t code);

#endif
