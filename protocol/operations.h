/* One row per operation. The enum, the codec, admission, the state machine's dispatch, the client's
 * retries and a table of docs/protocol.md are made from it. Kinds are never reused.
 * CONTRIBUTING.md, "Add an operation", lists what else a new row needs.
 *
 * The enums below explain the columns. Two have no enum here:
 *   function  names the member of union proto_request_body, the table in request_fields.c, and the
 *             function that executes the operation
 *   reply     names the body of a reply with the status OK (REPLY_SHAPES in bodies.h) */
#ifndef LOCKSTEP_PROTOCOL_OPERATIONS_H
#define LOCKSTEP_PROTOCOL_OPERATIONS_H

#include <stdbool.h>
#include <stdint.h>

/*    kind, enum, name, function,
 *          sent_by   served_by  since  key     right      hold     repeat  leader  reply */
#define PROTO_OPERATIONS(X)                                                                        \
    X(1, SESSION_OPEN, "session.open", session_open,                                               \
            ANYONE,   LOG,       1,     NONE,   SOME_LOCK, TAKES,   YES,    ALWAYS, SESSION)       \
    X(2, SESSION_RENEW, "session.renew", session_renew,                                            \
            SESSION,  LOG,       1,     NONE,   SECRET,    KEEPS,   YES,    ALWAYS, SESSION)       \
    X(3, SESSION_CLOSE, "session.close", session_close,                                            \
            SESSION,  LOG,       1,     NONE,   SECRET,    RETURNS, YES,    ALWAYS, NOTHING)       \
    X(10, LOCK_ACQUIRE, "lock.acquire", lock_acquire,                                              \
            SESSION,  LOG,       1,     ONE,    LOCK,      TAKES,   YES,    ALWAYS, GRANT)         \
    X(11, LOCK_EXTEND, "lock.extend", lock_extend,                                                 \
            SESSION,  LOG,       1,     ONE,    SECRET,    KEEPS,   YES,    ALWAYS, GRANT)         \
    X(12, LOCK_RELEASE, "lock.release", lock_release,                                              \
            SESSION,  LOG,       1,     ONE,    SECRET,    RETURNS, YES,    ALWAYS, RELEASE)       \
    X(13, LOCK_CANCEL, "lock.cancel", lock_cancel,                                                 \
            SESSION,  LOG,       1,     NONE,   SECRET,    RETURNS, YES,    ALWAYS, NOTHING)       \
    X(14, LOCK_SET_VALUE, "lock.set_value", lock_set_value,                                        \
            SESSION,  LOG,       1,     ONE,    LOCK,      CHANGES, YES,    ALWAYS, NOTHING)       \
    X(20, LOCK_GET, "lock.get", lock_get,                                                          \
            ANYONE,   QUERY,     1,     ONE,    READ,      NONE,    YES,    FRESH,  LOCK)          \
    X(21, LOCK_LIST, "lock.list", lock_list,                                                       \
            ANYONE,   QUERY,     1,     PREFIX, READ,      NONE,    YES,    FRESH,  LOCK_LIST)     \
    X(22, SESSION_GET, "session.get", session_get,                                                 \
            ANYONE,   QUERY,     1,     NONE,   OWN,       NONE,    YES,    FRESH,  SESSION_LIST)  \
    X(23, SESSION_LIST, "session.list", session_list,                                              \
            ANYONE,   QUERY,     1,     NONE,   READ,      NONE,    YES,    FRESH,  SESSION_LIST)  \
    X(24, FENCE_CHECK, "fence.check", fence_check,                                                 \
            ANYONE,   QUERY,     1,     ONE,    READ,      NONE,    YES,    FRESH,  FENCE)         \
    X(25, REQUEST_GET, "request.get", request_get,                                                 \
            ANYONE,   QUERY,     1,     NONE,   OWN,       NONE,    YES,    FRESH,  REQUEST)       \
    X(30, FORCE_RELEASE, "lock.force_release", force_release,                                      \
            ADMIN,    LOG,       1,     ONE,    BREAK,     NONE,    TOKEN,  ALWAYS, COUNT)         \
    X(31, SESSION_KILL, "session.kill", session_kill,                                              \
            ADMIN,    LOG,       1,     NONE,   BREAK,     NONE,    YES,    ALWAYS, COUNT)         \
    X(40, CLUSTER_STATUS, "cluster.status", cluster_status,                                        \
            ANYONE,   LOCAL,     1,     NONE,   LISTED,    NONE,    YES,    NEVER,  CLUSTER)       \
    X(41, CLUSTER_TRANSFER, "cluster.transfer", cluster_transfer,                                  \
            ADMIN,    LOCAL,     1,     NONE,   ADMIN,     NONE,    NO,     ALWAYS, NOTHING)       \
    X(42, PING, "ping", ping,                                                                      \
            ANYONE,   LOCAL,     1,     NONE,   NONE,      NONE,    YES,    NEVER,  NOTHING)       \
    X(43, CLUSTER_UPGRADE, "cluster.upgrade", cluster_upgrade,                                     \
            ADMIN,    LOG,       2,     NONE,   ADMIN,     NONE,    YES,    ALWAYS, UPGRADE)       \
    X(44, CLUSTER_CHANGE, "cluster.change", cluster_change,                                        \
            ADMIN,    LOCAL,     2,     NONE,   ADMIN,     NONE,    YES,    ALWAYS, CHANGE)        \
    X(45, CLUSTER_BACKUP, "cluster.backup", cluster_backup,                                        \
            ADMIN,    LOCAL,     2,     NONE,   ADMIN,     NONE,    NO,     NEVER,  BACKUP)        \
    X(46, NODE_METRICS, "node.metrics", node_metrics,                                              \
            ANYONE,   LOCAL,     2,     NONE,   MONITOR,   NONE,    YES,    NEVER,  METRICS)       \
    X(50, ACCESS_APPLY, "access.apply", access_apply,                                              \
            ADMIN,    LOG,       2,     NONE,   ADMIN,     NONE,    YES,    ALWAYS, NOTHING)       \
    X(51, ACCESS_PASSWORD, "access.password", access_password,                                     \
            ADMIN,    LOG,       2,     NONE,   ADMIN,     NONE,    YES,    ALWAYS, NOTHING)       \
    X(52, ACCESS_GET, "access.get", access_get,                                                    \
            ADMIN,    QUERY,     2,     NONE,   ADMIN,     NONE,    YES,    FRESH,  ACCESS)        \
    X(53, IDENTITY_LIST, "identity.list", identity_list,                                           \
            ADMIN,    QUERY,     2,     NONE,   ADMIN,     NONE,    YES,    FRESH,  IDENTITY_LIST) \
    X(60, EPOCH_RAISE, "epoch.raise", epoch_raise,                                                 \
            INTERNAL, LOG,       1,     NONE,   ADMIN,     NONE,    NO,     ALWAYS, NOTHING)

enum proto_kind {
#define X(kind, enum_name, ...) PROTO_##enum_name = kind,
    PROTO_OPERATIONS(X)
#undef X
};

/* Events a node sends unasked. Kinds of events and of operations do not overlap. */
/*    kind  enum            name             since */
#define PROTO_EVENTS(X)                           \
    X(100,  GRANT_LOST,     "grant.lost",    1)   \
    X(101,  SESSION_ENDED,  "session.ended", 1)   \
    X(102,  LEADER_MOVED,   "leader.moved",  1)

enum proto_event_kind {
#define X(kind, enum_name, name, since) PROTO_EVENT_##enum_name = kind,
    PROTO_EVENTS(X)
#undef X
};

enum proto_sent_by {
    PROTO_ANYONE,   /* needs no session */
    PROTO_SESSION,  /* carries session id, secret and floor; executed at most once per request id */
    PROTO_ADMIN,    /* no session; with TLS, only for administrators, or by the rule `break` */
    PROTO_INTERNAL, /* never accepted from a connection: the node itself proposes it */
};

enum proto_served_by {
    PROTO_LOG,   /* goes through the log; the leader answers after it was committed and applied */
    PROTO_QUERY, /* reads the state machine */
    PROTO_LOCAL, /* answered by a node from what it knows itself */
};

enum proto_key {
    PROTO_KEY_NONE,
    PROTO_KEY_ONE,    /* the body has the field `key` */
    PROTO_KEY_PREFIX, /* the body has the field `prefix` */
};

/* What the access rules must say about the caller. Administrators may do everything. */
enum proto_right {
    PROTO_RIGHT_NONE,
    PROTO_RIGHT_LISTED,    /* they list the caller, or it is the node's own monitoring */
    PROTO_RIGHT_SOME_LOCK, /* it may lock some key */
    PROTO_RIGHT_READ,      /* it has this verb for the key or prefix; without one, for all keys */
    PROTO_RIGHT_LOCK,      /* the same */
    PROTO_RIGHT_BREAK,     /* the same */
    PROTO_RIGHT_OWN,       /* the session that it asks about is its own, or it may read all keys */
    PROTO_RIGHT_MONITOR,   /* it may read all keys, or it is the node's own monitoring */
    PROTO_RIGHT_SECRET,    /* nothing: the session's secret is enough */
    PROTO_RIGHT_ADMIN,     /* no rule allows it */
};

/* What it does to the caller's own session or, with a key, to the caller's grant. Others may wait
 * for what KEEPS or RETURNS, so no limit, rule or queue holds that back. */
enum proto_hold {
    PROTO_HOLD_NONE,
    PROTO_HOLD_TAKES,
    PROTO_HOLD_CHANGES, /* stores something under a grant, which may outlast the session */
    PROTO_HOLD_KEEPS,
    PROTO_HOLD_RETURNS, /* or ends a wait */
};

/* Whether a client may send it again if it does not know what became of the first copy. */
enum proto_repeat {
    PROTO_REPEAT_NO,
    PROTO_REPEAT_YES,
    PROTO_REPEAT_TOKEN, /* only if it names one grant */
};

/* When only the leader can answer. */
enum proto_leader {
    PROTO_LEADER_NEVER,
    PROTO_LEADER_FRESH,  /* unless the request says `stale` */
    PROTO_LEADER_ALWAYS, /* it changes the state or the cluster */
};

struct proto_operation {
    enum proto_kind kind;
    const char *name;
    enum proto_sent_by sent_by;
    enum proto_served_by served_by;
    unsigned since; /* protocol version that brought it */
    enum proto_key key;
    enum proto_right right;
    enum proto_hold hold;
    enum proto_repeat repeat;
    enum proto_leader leader;
};

/* The row of `kind`, or NULL if there is none. Static memory. Any thread. */
const struct proto_operation *proto_operation_find(uint64_t kind);

static inline bool proto_operation_needs_leader(const struct proto_operation *operation, bool stale)
{
    return operation->leader == PROTO_LEADER_ALWAYS || (operation->leader == PROTO_LEADER_FRESH && !stale);
}

static inline bool proto_operation_keeps_or_returns(const struct proto_operation *operation)
{
    return operation->hold == PROTO_HOLD_KEEPS || operation->hold == PROTO_HOLD_RETURNS;
}

/* The protocol version that added the event, or 0 if there is no such event. */
unsigned proto_event_since(uint64_t kind);

#endif
