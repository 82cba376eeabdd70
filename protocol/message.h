/* Requests, replies and events once decoded.
 *
 * Fields marked "version 2" or "version 3" read as 0, false or empty if the sender speaks an older version of the protocol.
 *
 * Strings and byte fields are views (struct proto_bytes): decoded ones point into the frame they came from and live
 * as long as it; whoever keeps one copies it. The wire layout is in request_fields.c,
 * reply_fields.c and hello.c. */
#ifndef LOCKSTEP_PROTOCOL_MESSAGE_H
#define LOCKSTEP_PROTOCOL_MESSAGE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "protocol/limits.h"
#include "protocol/operations.h"
#include "protocol/status.h"

/* Replicated time, milliseconds. Not comparable with any machine's clock; the type says so. */
struct cluster_time {
    uint64_t ms;
};

struct proto_bytes {
    const uint8_t *data; /* not terminated; may be NULL when size is 0 */
    uint32_t size;
};

/* A view of a terminated string. */
struct proto_bytes proto_text(const char *text);

enum proto_mode { PROTO_MODE_EXCLUSIVE = 0, PROTO_MODE_SHARED = 1, PROTO_MODE_PERMITS = 2 };

/* Why a grant or a session ended without its holder's wish. Wire numbers, never reused. */
enum proto_end_reason {
    PROTO_END_RELEASED = 0, /* or closed: the client wished it */
    PROTO_END_EXPIRED = 1,  /* session's or grant's deadline passed */
    PROTO_END_KILLED = 2,   /* session.kill */
    PROTO_END_FORCED = 3,   /* lock.force_release */
};

/* ---- requests ---- */

struct proto_session_open {
    struct proto_bytes owner; /* shown to people; 0..PROTO_OWNER_BYTES_MAX */
    uint64_t ttl_ms;
    uint64_t lock_delay_ms;
    uint64_t resume_id; /* 0: open, or find the live session of this secret; else: only resume that very session */
};
struct proto_session_renew {
    uint64_t ttl_ms; /* 0 keeps the session's ttl */
};
struct proto_lock_acquire {
    struct proto_bytes key;
    enum proto_mode mode;
    uint32_t permits; /* PROTO_MODE_PERMITS: 1..limit; else 0 */
    uint32_t limit;   /* PROTO_MODE_PERMITS: 1..PROTO_PERMITS_MAX; else 0 */
    uint64_t wait_ms; /* 0 asks once; PROTO_WAIT_FOREVER; else 1..PROTO_WAIT_MS_MAX */
    bool reentrant;   /* join a grant that this session already has on the key */
    uint64_t ttl_ms;  /* the grant's own lease from its grant on; 0: only the session's */
    bool has_value;   /* set the lock's value when granted */
    struct proto_bytes value;
    /* Version 3: */
    struct proto_bytes note; /* of the grant; empty: none */
    uint64_t min_hold_ms;    /* the key stays closed until this long after the grant; 0: none */
    struct proto_bytes also; /* further keys, in the form of keys.h */
};
struct proto_lock_extend {
    struct proto_bytes key;
    uint64_t token;
    uint64_t ttl_ms; /* the grant's own lease from now on; 0: only the session's from now on */
};
struct proto_lock_release {
    struct proto_bytes key;
    uint64_t token;
    bool all; /* leave a reentrant grant entirely, not just one hold of it */
};
struct proto_lock_cancel {
    uint64_t target_id; /* request id of the waiting acquire, same session */
};
struct proto_lock_set_value {
    struct proto_bytes key;
    uint64_t token;
    struct proto_bytes value; /* empty removes it */
};
struct proto_lock_get {
    struct proto_bytes key;
};
struct proto_lock_list {
    struct proto_bytes prefix; /* 0..PROTO_KEY_BYTES_MAX */
    struct proto_bytes after;  /* keys greater than this; empty: from the start */
    uint32_t max;              /* 1..PROTO_LIST_MAX */
    bool plain_only;           /* not on the wire: the decoder sets it before version 3 (keys.h) */
};
struct proto_session_get {
    uint64_t session_id;
};
struct proto_session_list {
    uint64_t after_id; /* ids greater than this */
    uint32_t max;      /* 1..PROTO_LIST_MAX */
};
struct proto_fence_check {
    struct proto_bytes key;
    uint64_t fence;
};
struct proto_request_get {
    uint64_t session_id;
    uint64_t request_id;
};
struct proto_force_release {
    struct proto_bytes key;
    uint64_t token; /* 0: every holder */
    struct proto_bytes reason;
    bool opens; /* version 3: end no grant, but the min_hold and lock-delay of a key without a holder */
};
struct proto_session_kill {
    uint64_t session_id;
    struct proto_bytes reason;
};
struct proto_cluster_transfer {
    uint64_t node_id; /* 0: any up-to-date voter */
};

struct proto_cluster_upgrade { /* version 2 */
    uint64_t level;                   /* 0: the highest that all members support */
    uint64_t skip[PROTO_MEMBERS_MAX]; /* node ids of members that are lost for good */
    uint32_t skip_count;
    bool raise_fences; /* end the exception for fences of 32 bits */
};

/* Change the members of the cluster, and ask how far that is: repeat it until it is done. */
enum proto_member_change { PROTO_MEMBER_REPLACE, PROTO_MEMBER_ADD, PROTO_MEMBER_REMOVE, PROTO_MEMBER_MOVE, PROTO_MEMBER_CHANGES };
struct proto_cluster_change { /* version 2 */
    uint64_t node_id;
    uint64_t incarnation; /* of the directory that joins or leaves, as the first answer named it; 0 in the first request */
    uint64_t change;      /* enum proto_member_change */
    struct proto_bytes peer_address, client_address; /* to add and to move */
};

/* Read a snapshot file of the node, piece by piece. */
struct proto_cluster_backup { /* version 2 */
    uint64_t index;  /* the last log entry that it must contain */
    uint64_t offset; /* how much of the file the client has */
};

/* In both, `version` is what access.get answered before. It keeps a late copy from undoing a later change. */
struct proto_access_apply { /* version 2 */
    uint64_t version;
    bool observe;
    struct proto_bytes rules; /* the file, 0..PROTO_RULES_BYTES_MAX */
    struct proto_bytes table; /* only in the log: the leader makes it of the file (raft_fsm/access_state.h) */
};
struct proto_access_password { /* version 2 */
    uint64_t version;
    struct proto_bytes identity; /* "password:NAME" */
    uint64_t password_id;        /* public, 32 bits */
    struct proto_bytes digest;   /* PROTO_PASSWORD_DIGEST_BYTES */
    uint64_t keep_old_ms;
};
struct proto_identity_list { /* version 2 */
    struct proto_bytes after; /* identities greater than this; empty: from the start */
    uint32_t max;             /* 1..PROTO_LIST_MAX */
};

union proto_request_body {
    struct proto_session_open session_open;
    struct proto_session_renew session_renew;
    struct proto_lock_acquire lock_acquire;
    struct proto_lock_extend lock_extend;
    struct proto_lock_release lock_release;
    struct proto_lock_cancel lock_cancel;
    struct proto_lock_set_value lock_set_value;
    struct proto_lock_get lock_get;
    struct proto_lock_list lock_list;
    struct proto_session_get session_get;
    struct proto_session_list session_list;
    struct proto_fence_check fence_check;
    struct proto_request_get request_get;
    struct proto_force_release force_release;
    struct proto_session_kill session_kill;
    struct proto_cluster_transfer cluster_transfer;
    struct proto_cluster_upgrade cluster_upgrade;
    struct proto_cluster_change cluster_change;
    struct proto_cluster_backup cluster_backup;
    struct proto_access_apply access_apply;
    struct proto_access_password access_password;
    struct proto_identity_list identity_list;
    /* the other operations have no fields */
};

/* Request ids, both included. */
struct proto_id_range {
    uint64_t first;
    uint64_t last;
};

/* Few requests have any. So they come last in a structure, and what lies behind `count` is neither cleared nor read. */
struct proto_ack_ranges {
    uint32_t count;
    struct proto_id_range list[PROTO_ACK_RANGES_MAX]; /* in ascending order */
};

/* Wire: [kind, id, …header…, …body…, …trailer…]. Header and trailer depend on the operation's row:
 *   SESSION          session_id, secret (16 bytes), ack_floor     ack_ranges
 *   session.open     secret
 *   QUERY            stale
 *   others           nothing */
struct proto_request {
    enum proto_kind kind;
    uint64_t id;         /* SESSION: the request id, 1.., never reused in its session; others: names the reply only */
    uint64_t session_id; /* SESSION only */
    uint64_t ack_floor;  /* SESSION only: replies up to this id will never be asked for again; < id */
    uint8_t secret[PROTO_SECRET_BYTES]; /* SESSION and session.open */
    bool stale;          /* QUERY: any node may answer from what it has applied */
    union proto_request_body body;
    struct proto_ack_ranges ack_ranges; /* SESSION only, version 2: nor will these, above the floor; without id */
};

/* Its key or prefix; empty if it has none. */
struct proto_bytes proto_body_key(enum proto_kind of, const union proto_request_body *body);
struct proto_bytes proto_request_key(const struct proto_request *request);
/* The size of all strings and byte fields in its body. */
size_t proto_request_strings_size(const struct proto_request *request);
/* Copy them to `memory`, which has that size, and point the request to the copies. */
void proto_request_copy_strings(struct proto_request *request, uint8_t *memory);

/* ---- replies ---- */

/* For how long something has lasted at the reply's cluster time. Not known if it began before feature level 3. */
struct proto_age {
    uint64_t ms;
    bool known;
};

/* Why an acquire is HELD. Wire numbers, never reused. */
enum proto_blocked_by {
    PROTO_BLOCKED_BY_HOLDER = 0,     /* also every other cause before feature level 3 */
    PROTO_BLOCKED_BY_LOCK_DELAY = 1, /* the session is the last holder's */
    PROTO_BLOCKED_BY_MIN_HOLD = 2,   /* the same */
    PROTO_BLOCKED_BY_QUIET_TIME = 3,
    PROTO_BLOCKED_BY_QUEUE = 4,      /* the key is free, but others wait for it */
};

/* In the rows below, `identity` is the session's, and empty if it has none. `address` is the client's, if the node knows it. */
struct proto_holder {
    uint64_t session_id;
    struct proto_bytes owner;
    uint64_t token;
    uint64_t fence;
    enum proto_mode mode;
    uint32_t permits;    /* PERMITS only */
    uint32_t holds;      /* how often it was entered (reentrant) */
    uint64_t remaining_ms; /* of its lease, at the reply's cluster time; 0 if its end is due */
    /* Version 3: */
    struct proto_age held;
    struct proto_bytes identity, address, note;
    uint32_t blocked_by; /* HELD: enum proto_blocked_by */
    uint32_t key_index;  /* HELD: which of the request's keys, from 0 on */
};
struct proto_waiter {
    uint64_t session_id;
    struct proto_bytes owner;
    uint64_t request_id;
    enum proto_mode mode;
    uint32_t permits;
    uint64_t remaining_ms; /* of its wait; PROTO_WAIT_FOREVER */
    /* Version 3: */
    struct proto_age waited;
    struct proto_bytes identity, address;
    uint32_t keys_count; /* of its request */
};

struct proto_session_reply { /* session.open, session.renew */
    uint64_t session_id;
    uint64_t ttl_ms;
    struct cluster_time deadline;
    bool resumed; /* session.open found the session alive */
};
struct proto_grant_reply { /* lock.acquire, lock.extend */
    uint64_t token;
    uint64_t fence;
    uint32_t holds;
    struct cluster_time deadline; /* the earlier of the session's and the grant's own, as of the reply */
};
struct proto_release_reply {
    uint32_t holds; /* left; 0: the lock is given back */
};
struct proto_count_reply { /* lock.force_release: holders ended; session.kill: 1 */
    uint64_t count;
};
struct proto_lock_reply { /* lock.get. A lock nobody uses: all zero, status OK */
    enum proto_mode mode;    /* of the holders; meaningful if holders_count > 0 */
    uint32_t limit;          /* PERMITS only */
    uint32_t permits_used;
    uint64_t fence;          /* of the current period; 0 if free */
    uint64_t holders_count;
    uint64_t waiters_count;
    uint64_t delay_remaining_ms; /* until a key without a holder opens: lock-delay, min_hold or quiet time; 0: none */
    bool has_value;
    struct proto_bytes value;
    const struct proto_holder *holders; /* in grant order, the first PROTO_STATUS_HOLDERS_MAX */
    uint32_t holders_shown;
    const struct proto_waiter *waiters; /* in queue order */
    uint32_t waiters_shown;
    /* Version 3: */
    uint64_t token; /* of the first holder; of the last one while the key is closed; else 0 */
    uint64_t min_hold_remaining_ms; /* also while it is held */
};
struct proto_lock_row {
    struct proto_bytes key;
    enum proto_mode mode;
    uint64_t holders_count;
    uint64_t waiters_count;
    uint64_t fence;
    uint64_t session_id;      /* first holder's; 0 if free */
    struct proto_bytes owner; /* first holder's */
    uint64_t remaining_ms;    /* first holder's */
    uint64_t delay_remaining_ms;
    /* Version 3: */
    uint64_t token; /* as in struct proto_lock_reply */
    uint64_t min_hold_remaining_ms;
    struct proto_age held;                /* first holder's */
    struct proto_age waited;              /* first waiter's */
    struct proto_bytes identity, address; /* first holder's */
};
struct proto_lock_list_reply {
    const struct proto_lock_row *rows; /* in byte order of the key */
    uint32_t count;
    bool more;
};
struct proto_session_row {
    uint64_t session_id;
    struct proto_bytes owner;
    uint64_t ttl_ms;
    uint64_t remaining_ms;
    uint64_t lock_delay_ms;
    uint64_t grants_count;
    uint64_t waits_count;
    uint64_t last_request_id; /* the greatest id it has executed */
    uint64_t ack_floor;
    /* Version 3: */
    struct proto_age held;   /* of its oldest grant */
    struct proto_age waited; /* of its oldest wait */
    struct proto_bytes identity, address;
};
struct proto_session_list_reply { /* session.list in order of id; session.get: exactly one row, or NOT_FOUND */
    const struct proto_session_row *rows;
    uint32_t count;
    bool more;
};
struct proto_fence_reply { /* fence.check: OK if `fence` is a current holder's, else STALE_FENCE; same body */
    uint64_t fence; /* the current one; 0 if the lock is free */
};
struct proto_request_reply { /* request.get: what became of a request, if its session still remembers it */
    enum proto_status status; /* that of its reply; QUEUED while it waits */
    uint64_t token;           /* of an acquire that was granted */
    uint64_t fence;
    uint64_t ahead; /* version 3, QUEUED: how many wait before it, in the longest of its queues */
};
struct proto_member {
    uint64_t node_id;
    struct proto_bytes peer_address;
    struct proto_bytes client_address;
    bool voter;
    bool connected;        /* from this node's point of view */
    uint64_t match_index;  /* leader only, else 0 */
    /* Version 2: */
    uint64_t feature_level_max; /* the highest level that it supports; 0: not known */
    bool joins;                 /* it gets the data, and does not vote yet */
    uint32_t percent;           /* leader only: how much of the data it has, if it joins; else 0 */
    bool outdated;              /* it came back with an old copy of its data directory, and is to be replaced */
};
struct proto_cluster_reply { /* cluster.status: the answering node's view */
    uint64_t cluster_id;
    uint64_t node_id;
    uint64_t leader_id; /* 0: none known */
    uint64_t term;
    uint64_t commit_index;
    uint64_t applied_index;
    uint64_t digest_index; /* the index that `digest` is of */
    uint64_t digest;
    uint64_t snapshot_index;
    uint64_t log_first_index;
    struct cluster_time time;
    uint64_t sessions_count;
    uint64_t locks_count;
    uint64_t uptime_ms;
    struct proto_bytes version;
    const struct proto_member *members;
    uint32_t members_count;
    /* Version 2: */
    struct proto_bytes cluster_name;
    uint64_t formation_id;      /* 0: not known */
    uint64_t feature_level;     /* of the state; 0: not known */
    uint64_t feature_level_max; /* the highest that this node supports; 0: not known */
    uint64_t relayed_count;     /* clients that this node relays to the leader */
};
struct proto_upgrade_reply { /* cluster.upgrade, version 2 */
    uint64_t level;          /* the new one */
    uint64_t previous_level;
};
struct proto_change_reply { /* cluster.change, version 2 */
    uint64_t incarnation; /* of the directory that joins or leaves */
    uint32_t percent;     /* how much of the data it has, if it joins */
    bool done;            /* a directory that joins has its vote then */
};
struct proto_metrics_reply { /* node.metrics, version 2 */
    bool live;                 /* the disk completes its writes */
    bool ready;                /* it is live, votes, has caught up, and knows a leader */
    bool leads;                /* it serves clients */
    struct proto_bytes detail; /* why it is not ready */
    struct proto_bytes text;   /* for Prometheus; at most PROTO_METRICS_BYTES_MAX */
};
struct proto_backup_reply { /* cluster.backup, version 2 */
    uint64_t index;          /* the last log entry that the file contains; 0 without data */
    uint64_t size;           /* of the file; without data: how much of the snapshot the node has written */
    struct proto_bytes data; /* 0..PROTO_BACKUP_BYTES_MAX; none: repeat the request after `pause_ms` */
    uint64_t pause_ms;
};
struct proto_access_reply { /* access.get, version 2 */
    uint64_t version; /* counts the changes of rules and passwords */
    bool enforced;    /* the answering node has TLS */
    bool has_rules;
    struct proto_bytes rules;
    bool has_observed;
    struct proto_bytes observed;
};
struct proto_identity_row {
    struct proto_bytes identity;
    uint64_t sessions_count;
    uint64_t grants_count;
    uint64_t waits_count;
    uint64_t password_id;      /* of the newest valid password; 0: none */
    uint64_t old_remaining_ms; /* for how long an older one is still valid */
    /* Version 3: */
    uint64_t closed_count; /* keys that its lock-delay or min_hold keeps closed */
    uint64_t bytes_count;  /* as bytes-max counts them */
};
struct proto_identity_list_reply { /* identity.list, version 2: those in the rules, and those with sessions */
    const struct proto_identity_row *rows; /* in byte order */
    uint32_t count;
    bool more;
};
/* What goes with every status but OK, HELD (struct proto_holder) and STALE_FENCE (struct proto_fence_reply). */
struct proto_refusal {
    struct proto_bytes detail; /* one sentence: what was wrong, what is allowed; may be empty */
    uint64_t retry_after_ms;   /* OVERLOADED, WINDOW_FULL, LIMIT_REACHED; else 0 */
    uint64_t leader_id;        /* NOT_LEADER, UNAVAILABLE; 0: not known */
    struct proto_bytes leader_address; /* its client address; may be empty */
};

union proto_reply_body {
    struct proto_session_reply session;
    struct proto_grant_reply grant;
    struct proto_release_reply release;
    struct proto_count_reply count;
    struct proto_lock_reply lock;
    struct proto_lock_list_reply lock_list;
    struct proto_session_list_reply session_list;
    struct proto_fence_reply fence;
    struct proto_request_reply request;
    struct proto_cluster_reply cluster;
    struct proto_upgrade_reply upgrade;
    struct proto_change_reply change;
    struct proto_metrics_reply metrics;
    struct proto_backup_reply backup;
    struct proto_access_reply access;
    struct proto_identity_list_reply identity_list;
    struct proto_holder holder;   /* HELD */
    struct proto_refusal refusal; /* every other status but OK */
    /* session.close, lock.cancel, lock.set_value, cluster.transfer, ping, epoch.raise: OK has no fields */
};

/* Wire: [kind, id, status, time_ms, …body…]. */
struct proto_reply {
    enum proto_kind kind;
    uint64_t id;
    enum proto_status status;
    /* LOG: the cluster time of the entry that executed it (also in a remembered reply). QUERY: of the state that was
     * read. Else 0. With the local time before the first send it bounds the cluster clock: docs/protocol.md. */
    struct cluster_time time;
    uint64_t applied_index; /* QUERY: index the answer reflects; else 0. On the wire only for QUERY operations */
    union proto_reply_body body;
};

/* ---- events ---- Wire: [kind, session_id, …]. */

struct proto_event {
    enum proto_event_kind kind;
    uint64_t session_id;          /* GRANT_LOST, SESSION_ENDED; else 0 */
    struct cluster_time time;     /* of the entry; LEADER_MOVED: 0 */
    uint64_t token;               /* GRANT_LOST */
    struct proto_bytes key;       /* GRANT_LOST */
    enum proto_end_reason reason; /* GRANT_LOST, SESSION_ENDED */
    struct proto_bytes detail;    /* an administrator's reason; else empty */
    uint64_t leader_id;           /* LEADER_MOVED: who is likely to lead next; 0 unknown */
    struct proto_bytes leader_address;
};

/* ---- hello: the first frame each way ---- */

#define PROTO_MAGIC "LOCKSTEP"
enum { PROTO_VERSION_MIN = 1, PROTO_VERSION_MAX = 3 };

struct proto_hello_request { /* ["LOCKSTEP", version_min, version_max, cluster_id, agent, formation_id, password, ...] */
    uint64_t version_min;
    uint64_t version_max;
    uint64_t cluster_id; /* 0: any; else the node refuses if it is not its own */
    struct proto_bytes agent; /* for logs, 0..PROTO_OWNER_BYTES_MAX */
    uint64_t formation_id; /* version 2. 0: any; else the node answers WRONG_CLUSTER if it knows another */
    struct proto_bytes password; /* version 2. Empty: none; at most PROTO_PASSWORD_BYTES_MAX */
    /* Version 2. The upper 32 bits are random and name the client; the lower ones count its connections. 0: it wants no
     * `features`. */
    uint64_t connection_number;
};
enum {
    PROTO_FEATURE_RELAY = 1,       /* as a follower, the node relays requests to the leader */
    PROTO_FEATURE_RELAY_READY = 2, /* it can do so now */
    PROTO_FEATURE_PAIR = 4,        /* an acquire with session id 0 may follow session.open */
};
/* ["LOCKSTEP", status, version, cluster_id, node_id, leader_id, leader_address, heartbeat_ms, detail, formation_id,
 *  replaced_formation_id, members, features] */
struct proto_hello_reply {
    enum proto_status status; /* OK, UNSUPPORTED, WRONG_CLUSTER, OVERLOADED, MALFORMED: then the node closes */
    uint64_t version;         /* what both speak from here on; 0: none, or a refusal to a client of version 1 */
    uint64_t cluster_id;
    uint64_t node_id;
    uint64_t leader_id;       /* 0: none known */
    struct proto_bytes leader_address;
    uint64_t heartbeat_ms;    /* the client pings when it has heard nothing for so long */
    struct proto_bytes detail;
    /* Version 2: */
    uint64_t formation_id;          /* 0: not known */
    uint64_t replaced_formation_id; /* the formation that this one continues after a restore; 0: none */
    struct proto_bytes members[PROTO_MEMBERS_MAX]; /* client addresses of all members, as far as known */
    uint32_t members_count;
    uint64_t features; /* PROTO_FEATURE_ bits; omitted if 0 */
};

#endif
