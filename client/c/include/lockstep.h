/**
 * @file lockstep.h
 * liblockstep, the client library of the Lockstep lock service. This header is the reference manual. The guide, with the
 * reasons, is docs/client.md (installed as share/doc/lockstep/client.md).
 *
 * The library finds the leader and follows it. It opens one session per client, and renews it at a third of its TTL. If an
 * answer does not arrive, it sends the request again with the same id, so that it takes effect once. It tells the holder of
 * a lock before the lock can expire.
 *
 * Conventions:
 *  - A function that can fail returns an int: LOCKSTEP_OK or another value of enum lockstep_result. It writes through a
 *    `ret_` pointer only on LOCKSTEP_OK, unless its text says otherwise.
 *  - After a failure, lockstep_error_message() has one sentence about it, for the calling thread.
 *  - Strings are null-terminated. The library copies those that it gets. Times are milliseconds, durations are int64_t.
 *  - Local time continues while the machine sleeps. A time daemon that corrects the wall clock cannot slow it: each step of
 *    local time is the greater of the steps of CLOCK_BOOTTIME and CLOCK_MONOTONIC_RAW.
 *  - What needs feature level 3 returns LOCKSTEP_UNSUPPORTED until the cluster is upgraded.
 *  - `_free(NULL)` does nothing. No other pointer may be NULL unless its text says so.
 *  - Any thread may call any function, and calls on one client run in parallel, unless a text says otherwise. Do not free an
 *    object while another thread uses it.
 *  - Do not cancel a thread in a blocking function (pthread_cancel()), and do not leave the function with longjmp() or an
 *    exception from a signal handler. The library still uses the thread's stack, and may hold a mutex. To end a wait, use a
 *    lockstep_cancel. Disable cancellation in threads that others cancel.
 *  - After fork() or daemon(), the child process creates its own client. In the child, every function that gets a client,
 *    lock or cancel switch of the parent returns LOCKSTEP_INVALID at once. The parent's connection, session and locks stay
 *    as they are. The `_free` functions and lockstep_client_detach() return at once; they do not free all memory. A lock's
 *    key, token, fence and session id can still be read, but it counts as not held. All descriptors are close-on-exec.
 *  - The library installs no signal handler, and writes nothing to standard output or error. Its thread blocks all signals.
 *    Keep descriptors 0, 1 and 2 open, on /dev/null if necessary: libuv ends the process if a socket gets such a number.
 *
 * tidy: long because the one installed header is the one reference manual.
 */
#ifndef LOCKSTEP_H
#define LOCKSTEP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#if defined(__GNUC__)
#define LOCKSTEP_EXPORT __attribute__((visibility("default")))
#define LOCKSTEP_MUST_CHECK __attribute__((warn_unused_result))
#else
#define LOCKSTEP_EXPORT
#define LOCKSTEP_MUST_CHECK
#endif

struct uv_loop_s; /* libuv's uv_loop_t; only callers of lockstep_async_create() need <uv.h> */

/** A client: one session, one connection to the leader, and one thread of the library that drives them. */
struct lockstep_client;
/** A client on the caller's libuv loop, without a thread. See lockstep_async_create(). */
struct lockstep_async;
/** One grant of one lock, or the grants of one acquire of several keys. The holder is this handle, not a thread. */
struct lockstep_lock;
/** A switch that ends waits early. See lockstep_cancel_create(). */
struct lockstep_cancel;

/* ==== results ==== */

/** All results. Numbers are stable and never reused. Each text begins with the outcome, see lockstep_outcome(). */
enum lockstep_result {
    LOCKSTEP_OK = 0,             /**< done     */
    LOCKSTEP_HELD = 1,           /**< not done: another client holds the lock, and wait_ms was 0 */
    LOCKSTEP_TIMED_OUT = 2,      /**< not done: not granted in time; the request has left the queue */
    LOCKSTEP_CANCELLED = 3,      /**< not done: this call has no lock. The library leaves the queue, or releases the lock, in
                                      the background. Until it reaches the cluster, others may still see the request */
    LOCKSTEP_NOT_HELD = 4,       /**< not done: this grant has ended (expired, released, or taken by an administrator) */
    LOCKSTEP_SESSION_LOST = 5,   /**< not done: the session has ended, with all its locks and waits */
    LOCKSTEP_UNREACHABLE = 6,    /**< not done: no leader was found in time; the request was never sent, or was rejected */
    LOCKSTEP_UNKNOWN = 7,        /**< unknown : sent, but not answered in time. Each function says what can have happened */
    LOCKSTEP_INVALID = 8,        /**< not done: an argument is invalid; lockstep_error_message() names it */
    LOCKSTEP_NOT_FOUND = 9,      /**< not done: no such session or node */
    LOCKSTEP_LIMIT = 10,         /**< not done: a limit of the cluster or of a node was reached, for the whole timeout */
    LOCKSTEP_WRONG_CLUSTER = 11, /**< not done: the nodes belong to another cluster, or the endpoints to several */
    LOCKSTEP_STALE_FENCE = 12,   /**< not done: the fence does not belong to a current holder */
    LOCKSTEP_NO_MEMORY = 13,     /**< not done: out of memory */
    LOCKSTEP_MODE_CONFLICT = 14, /**< not done: reentrant, and this session holds the lock in another mode. (A shared acquire
                                      under its own exclusive lock is no conflict: it enters that lock.) */
    LOCKSTEP_LIMIT_MISMATCH = 15,/**< not done: the lock is in use with a different limit of permits */
    LOCKSTEP_REFUSED = 16,       /**< not done: the cluster rejected the request; lockstep_error_message() has the reason */
    LOCKSTEP_BAD_SECRET = 17,    /**< not done: the secret in the handle does not belong to its session */
    LOCKSTEP_UNSUPPORTED = 18,   /**< not done: the node does not support the operation or the protocol version */
    LOCKSTEP_PROTOCOL = 19,      /**< unknown : the node's answer violates the protocol */
    LOCKSTEP_SYSTEM = 20,        /**< not done: the system could not provide a thread, a descriptor or random bytes */
    LOCKSTEP_TOO_MANY_HOLDS = 21,/**< not done: a reentrant grant was entered too often */
    LOCKSTEP_CLOSED = 22,        /**< unknown : the client was closed during the operation */
    LOCKSTEP_REQUEST_REUSED = 23,/**< not done: another process that uses the same session sent a different request with
                                      the same id, by chance; repeat the call */
    LOCKSTEP_DENIED = 24         /**< not done: the client's identity may not do this; lockstep_error_message() says why */
};

/** Whether an operation took effect. */
enum lockstep_outcome {
    LOCKSTEP_OUTCOME_DONE,     /**< it took effect */
    LOCKSTEP_OUTCOME_NOT_DONE, /**< it did not and never will */
    LOCKSTEP_OUTCOME_UNKNOWN   /**< it may or may not have */
};

/** "NOT_HELD", or "UNKNOWN_RESULT" for a number that this version does not know. Static memory. */
LOCKSTEP_EXPORT const char *lockstep_result_name(int result);
/** A short text for people: "this grant has ended". Static memory. */
LOCKSTEP_EXPORT const char *lockstep_result_text(int result);
/** The outcome of the result; UNKNOWN for a number that this version does not know. */
LOCKSTEP_EXPORT enum lockstep_outcome lockstep_outcome(int result);

/**
 * One sentence about the calling thread's last failure in this library: the invalid field and its range, the node's
 * message, or the endpoints that were tried. In a callback, it is about the result that the callback got. Never NULL; ""
 * after a success. Valid until this thread's next call of a function that can fail.
 */
LOCKSTEP_EXPORT const char *lockstep_error_message(void);

/** "0.3.0": the version of the library that is running, which can differ from that of this header. Static memory. */
LOCKSTEP_EXPORT const char *lockstep_version(void);

/* ==== limits ==== */

#define LOCKSTEP_FOREVER INT64_MAX /**< a wait without an end: until granted, cancelled, or the session's end */
#define LOCKSTEP_AGE_UNKNOWN ((int64_t)-1) /**< there is no grant or wait, or it began before feature level 3 */

enum {
    LOCKSTEP_KEY_BYTES_MAX = 256,    /**< 1..256 bytes of UTF-8 without control characters, line separators and marks of
                                          text direction. A byte outside of [A-Za-z0-9._:/@-] needs feature level 3 */
    LOCKSTEP_KEYS_MAX = 16,          /**< of one acquire */
    LOCKSTEP_NOTE_BYTES_MAX = 1024,  /**< any bytes */
    LOCKSTEP_OWNER_BYTES_MAX = 128,  /**< printable UTF-8 */
    LOCKSTEP_VALUE_BYTES_MAX = 4096, /**< any bytes */
    LOCKSTEP_REASON_BYTES_MAX = 256, /**< 1..256 bytes of printable UTF-8 */
    LOCKSTEP_ADDRESS_BYTES_MAX = 255,
    LOCKSTEP_HANDLE_BYTES_MAX = 384, /**< a buffer of this size holds any handle and its terminator */
    LOCKSTEP_LIST_MAX = 256,         /**< rows in one page of a list */
    LOCKSTEP_ENDPOINTS_MAX = 16,
    LOCKSTEP_PERMITS_MAX = 65535,
    LOCKSTEP_CLUSTER_NAME_BYTES_MAX = 64,
    LOCKSTEP_RULES_BYTES_MAX = 65536,
    LOCKSTEP_IDENTITY_BYTES_MAX = 255,
    LOCKSTEP_PASSWORD_BYTES_MAX = 128,
    LOCKSTEP_MEMBERS_MAX = 15        /**< nodes of a cluster */
};
#define LOCKSTEP_TTL_MS_MIN ((int64_t)100)
#define LOCKSTEP_TTL_MS_MAX ((int64_t)24 * 60 * 60 * 1000)
#define LOCKSTEP_LOCK_DELAY_MS_MAX ((int64_t)60 * 60 * 1000)
#define LOCKSTEP_MIN_HOLD_MS_MAX LOCKSTEP_TTL_MS_MAX
#define LOCKSTEP_WAIT_MS_MAX (LOCKSTEP_TTL_MS_MAX * 365)

/* ==== options ==== */

/** Why a lock or a session was lost. */
enum lockstep_lost_reason {
    LOCKSTEP_LOST_UNCERTAIN = 1, /**< the library can no longer be sure of it: it could not be renewed in time, or its own
                                      lease is over. Another client may get the lock */
    LOCKSTEP_LOST_EXPIRED = 2,   /**< the cluster reports that its deadline has passed */
    LOCKSTEP_LOST_KILLED = 3,    /**< an administrator ended the session */
    LOCKSTEP_LOST_FORCED = 4,    /**< an administrator took the lock away */
    LOCKSTEP_LOST_ENDED = 5      /**< the cluster no longer knows the session, or another process that uses the same handle
                                      released the lock or closed the session */
};

/** "expired"; "unknown" for a number that this version does not know. Static memory. */
LOCKSTEP_EXPORT const char *lockstep_lost_reason_text(int reason);

/**
 * The cluster has reported the end of the session. All its locks were reported as lost before. The next acquire opens a new
 * session (except for a client from lockstep_client_adopt()).
 * Runs like struct lockstep_acquire_options.on_lost, and not after the program has begun to end the client.
 */
typedef void (*lockstep_session_lost_cb)(void *arg, enum lockstep_lost_reason reason, const char *detail);

/**
 * A limit has rejected an operation of this client for a second or longer. The library retries until the operation's time is
 * over. `detail` is one sentence: the limit, its value, and what to change. Runs at most once a second, like
 * on_session_lost.
 */
typedef void (*lockstep_limited_cb)(void *arg, const char *detail);

/** Options of a client. Initialise them with lockstep_options_init(); later versions add fields at the end. */
struct lockstep_options {
    size_t size;             /**< sizeof(struct lockstep_options) in the caller's header; set by the init function */
    const char *endpoints;   /**< "host:port,[v6]:port,…", 1..16 of the cluster's nodes. The default port is 7400.
                                  NULL: those of the environment variable LOCKSTEP_ENDPOINTS, or else of
                                  ~/.config/lockstep/client.conf, or else of /etc/lockstep/client.conf */
    const char *owner;       /**< shown to people; NULL: user@host:pid */
    uint64_t cluster_id;     /**< reject nodes of any other cluster; 0: stay with the first cluster that answers */
    int64_t session_ttl_ms;  /**< 100 ms .. 24 h; 10 s. The locks of a dead client are released after this time */
    int64_t lock_delay_ms;   /**< 0 .. 1 h; 0. How long its exclusive locks stay closed after the session has expired */
    int64_t request_timeout_ms; /**< 1 ms .. 24 h; 10 s. For each operation, in addition to its wait */
    int64_t connect_timeout_ms; /**< 1 ms .. 24 h; 2 s. For one attempt at one endpoint, but at most a sixth of the TTL */
    uint32_t drift_ppm;      /**< 0 .. 100000; 1000. How much the speeds of this machine's clock and a node's may differ */
    int64_t lost_lead_ms;    /**< how long before the lock can expire on_lost runs; at most half of the TTL.
                                  -1: a tenth of the TTL, but at least 10 ms and at most 1 s */
    lockstep_session_lost_cb on_session_lost; /**< may be NULL */
    void *on_session_lost_arg;
    lockstep_limited_cb on_limited; /**< may be NULL */
    void *on_limited_arg;
    const char *identity;    /**< use TLS with this directory: ca.crt, and client.crt with client.key, or password. The files
                                  are read at creation and for each connection, so keep them on a local disk. "": no TLS.
                                  NULL: LOCKSTEP_IDENTITY, or else `identity` in the two client.conf, or else no TLS */
};

/** Set every field to its default. Use the macro lockstep_options_init(&options), which passes the size. */
LOCKSTEP_EXPORT void lockstep_options_init_sized(struct lockstep_options *options, size_t size);
#define lockstep_options_init(options) lockstep_options_init_sized((options), sizeof(struct lockstep_options))

/* ==== clients ==== */

/**
 * Create a client. Checks the options and starts the library's thread. It connects when the first operation needs it, so a
 * program can start before the cluster.
 *
 * @param options  NULL: the defaults. This also holds for the other functions that create a client.
 * @return LOCKSTEP_OK: end `*ret_client` with lockstep_client_free() or lockstep_client_detach().
 *         LOCKSTEP_INVALID, LOCKSTEP_NO_MEMORY, LOCKSTEP_SYSTEM (no thread, or no descriptor that can be watched).
 * Does not block.
 */
LOCKSTEP_EXPORT int lockstep_client_create(const struct lockstep_options *options, struct lockstep_client **ret_client);

/**
 * End the client: close its session, which releases all its locks at once, and stop the thread. No other call on the client
 * may be running. The remaining lock objects no longer hold anything; free them with lockstep_lock_free(). After this call
 * has begun, no on_lost and no on_session_lost starts; it waits for one that is running.
 * Blocks for request_timeout_ms or two seconds, whichever is shorter. If the cluster is unreachable for that time, the
 * locks end with the session's TTL. The call also waits for a name that the system's resolver is looking up, however long
 * that takes. Do not call it in a callback.
 */
LOCKSTEP_EXPORT void lockstep_client_free(struct lockstep_client *client);

/**
 * End the client like lockstep_client_free(), but keep its session and locks until their deadline. Another process can then
 * use their handles (lockstep_lock_export()). Waiting acquires end with their wait_ms or with the session.
 * Blocks only for releases that are not answered yet, at most as long as lockstep_client_free(). Do not call it in a
 * callback.
 */
LOCKSTEP_EXPORT void lockstep_client_detach(struct lockstep_client *client);

/**
 * Open the session now, instead of with the first acquire, and wait for it.
 * @return LOCKSTEP_OK; LOCKSTEP_UNREACHABLE, LOCKSTEP_UNKNOWN, LOCKSTEP_WRONG_CLUSTER, LOCKSTEP_LIMIT, … Blocks.
 */
LOCKSTEP_EXPORT int lockstep_session_open(struct lockstep_client *client);

/** The session's id, or 0 if there is no session now. */
LOCKSTEP_EXPORT uint64_t lockstep_session_id(struct lockstep_client *client);

/**
 * Renew the session now, in addition to the library's own renewals. Opens one if there is none (except for an adopted
 * client).
 * @param ttl_ms  the session's new TTL from now on, 100 ms .. 24 h; 0 keeps it. The library then renews at a third of the
 * new
 *                TTL. A shorter TTL does not move the current deadline back.
 * @return LOCKSTEP_OK          the session lasts at least its TTL from now.
 *         LOCKSTEP_DENIED      the quota ttl-max is shorter. An open session was renewed for that time.
 *         LOCKSTEP_SESSION_LOST it has ended.
 *         LOCKSTEP_UNKNOWN     no answer in time: it may have been renewed.
 *         LOCKSTEP_UNREACHABLE, LOCKSTEP_INVALID, …
 * Blocks.
 */
LOCKSTEP_EXPORT int lockstep_session_renew(struct lockstep_client *client, int64_t ttl_ms);

/* ==== cancelling ==== */

/**
 * Create a switch that ends waits early. Several calls can use it at the same time, also calls of several clients. Once
 * fired, it stays fired: a later call with it returns at once.
 * @return LOCKSTEP_OK, or LOCKSTEP_NO_MEMORY.
 */
LOCKSTEP_EXPORT int lockstep_cancel_create(struct lockstep_cancel **ret_cancel);
/** Fire it. Allowed on any thread and in callbacks, but not in signal handlers. Firing again does nothing. */
LOCKSTEP_EXPORT void lockstep_cancel_fire(struct lockstep_cancel *cancel);
/** Free it. No call that uses it may be running. */
LOCKSTEP_EXPORT void lockstep_cancel_free(struct lockstep_cancel *cancel);

/* ==== acquiring ==== */

enum lockstep_mode { LOCKSTEP_EXCLUSIVE = 0, LOCKSTEP_SHARED = 1, LOCKSTEP_PERMITS = 2 };

/**
 * The lock is lost: stop using what it protects. Runs at most once for each lock, and never after you have called
 * lockstep_lock_release() on it. It runs before the local deadline has passed, unless the process was stopped at that time:
 * then it runs when the process continues. So check lockstep_lock_remaining_ms() before a step that must not come too late.
 *
 * Runs on the library's thread (async: on the loop's). It must not block, because nothing is renewed meanwhile. Blocking
 * functions of the same client return LOCKSTEP_INVALID here. It may call lockstep_lock_free() on this lock, unless the
 * acquire may still be running on its own thread: a lock that is lost as soon as it is granted can be reported before the
 * acquire has returned.
 * @param remaining_ms  how long the lock is still certain; 0 if it is not.
 * @param detail        an administrator's reason, or ""; valid during the call.
 */
typedef void (*lockstep_lost_cb)(struct lockstep_lock *lock, void *arg, enum lockstep_lost_reason reason,
                                 int64_t remaining_ms, const char *detail);

/** Why an acquire got LOCKSTEP_HELD. Later versions may add numbers. */
enum lockstep_blocked_by {
    LOCKSTEP_BLOCKED_BY_HOLDER = 0,     /**< also every other cause before feature level 3 */
    LOCKSTEP_BLOCKED_BY_LOCK_DELAY = 1, /**< of the last holder */
    LOCKSTEP_BLOCKED_BY_MIN_HOLD = 2,   /**< of the last holder */
    LOCKSTEP_BLOCKED_BY_QUIET_TIME = 3, /**< after a restore */
    LOCKSTEP_BLOCKED_BY_QUEUE = 4       /**< the key is free, but others wait for it */
};

/** What kept an acquire out, beside its struct lockstep_holder. Later versions add fields at the end. */
struct lockstep_blocker {
    size_t size;         /**< set it to sizeof(struct lockstep_blocker) */
    uint32_t blocked_by; /**< enum lockstep_blocked_by */
    uint32_t key_index;  /**< 0: `key`; 1: `also[0]`, and so on */
    int64_t held_ms;     /**< how long the holder has held it; LOCKSTEP_AGE_UNKNOWN */
    size_t note_bytes;
    char note[LOCKSTEP_NOTE_BYTES_MAX + 1];         /**< any bytes, and a terminator */
    char identity[LOCKSTEP_IDENTITY_BYTES_MAX + 1]; /**< "": none */
    char address[LOCKSTEP_ADDRESS_BYTES_MAX + 1];   /**< of the holder's client; "": not known */
};

/** How to acquire. Initialise it with lockstep_acquire_options_init(); later versions add fields at the end. */
struct lockstep_acquire_options {
    size_t size;              /**< set by the init function */
    enum lockstep_mode mode;  /**< LOCKSTEP_EXCLUSIVE */
    uint32_t permits;         /**< LOCKSTEP_PERMITS: 1..limit; 1 */
    uint32_t limit;           /**< LOCKSTEP_PERMITS: 1..65535, the same for all users of the key; 1 */
    int64_t wait_ms;          /**< 0: do not wait; 1 .. 365 days; LOCKSTEP_FOREVER. Default 0 */
    int64_t ttl_ms;           /**< the lock's own lease, counted from its grant, 100 ms .. 24 h. Only lockstep_lock_extend()
                                   renews it. 0: the lock lasts as long as the session, which the library renews */
    bool reentrant;           /**< join a grant that this client already has on the key, instead of waiting for it;
                                   `ttl_ms` can then only extend the grant's own lease */
    const void *value;        /**< set the lock's value when it is granted; NULL: keep it */
    size_t value_bytes;       /**< 0..4096; with `value` not NULL, 0 removes it */
    lockstep_lost_cb on_lost; /**< may be NULL */
    void *on_lost_arg;
    struct lockstep_cancel *cancel; /**< ends the wait early; may be NULL; must exist until the call returns */
    bool outlast_outages;     /**< false: the acquire also ends when the cluster is unreachable for request_timeout_ms.
                                   true: only wait_ms ends it. It keeps its place in the queue during an outage of the
                                   cluster. If this client is cut off for longer than its session's TTL, it queues again */
    struct lockstep_blocker *blocker; /**< filled on LOCKSTEP_HELD; may be NULL; must exist until the acquire has ended */
    /* These need feature level 3, and do not go with `reentrant`: */
    const void *note;         /**< others can read it until the grant ends; may be NULL */
    size_t note_bytes;        /**< 0..1024 */
    int64_t min_hold_ms;      /**< 0 .. 24 h; 0. Exclusive only. The key stays closed until this long after the grant, however
                                   the holder ends, also for this client */
    const char *const *also;  /**< further keys, all different. The acquire takes all keys or none, and gives one lock object.
                                   Exclusive only, without a value, a note or a handle. If one key is lost, the lock is lost */
    size_t also_count;        /**< 0..15 */
};

/** Set every field to its default. Use the macro, which passes the size. */
LOCKSTEP_EXPORT void lockstep_acquire_options_init_sized(struct lockstep_acquire_options *options, size_t size);
#define lockstep_acquire_options_init(options) \
    lockstep_acquire_options_init_sized((options), sizeof(struct lockstep_acquire_options))

/** One holder of a lock, as the cluster shows it. */
struct lockstep_holder {
    uint64_t session_id;
    uint64_t token;
    uint64_t fence;
    uint64_t remaining_ms; /**< of its lease, at the answer's cluster time; 0: it is about to expire */
    enum lockstep_mode mode;
    uint32_t permits;      /**< LOCKSTEP_PERMITS only */
    uint32_t holds;        /**< how often it was entered (reentrant) */
    char owner[LOCKSTEP_OWNER_BYTES_MAX + 1];
};

/**
 * Acquire `key`. If it is held, wait in the queue behind earlier requests.
 *
 * @param options    NULL: exclusive, no wait.
 * @param ret_holder filled on LOCKSTEP_HELD with (one of) the holder(s); may be NULL.
 * @param ret_lock   on LOCKSTEP_OK a lock, to be freed with lockstep_lock_free(); otherwise untouched.
 * @return LOCKSTEP_OK           granted, and recorded by a majority of nodes.
 *         LOCKSTEP_HELD         wait_ms was 0, and another client holds it.
 *         LOCKSTEP_TIMED_OUT    not granted within wait_ms; the request has left the queue.
 *         LOCKSTEP_CANCELLED    options->cancel was fired; the library leaves the queue in the background.
 *         LOCKSTEP_SESSION_LOST the session ended during the wait. If the lock was granted before the answer arrived, it has
 *                               ended too, but a value that came with the request stays.
 *         LOCKSTEP_UNKNOWN      no answer within wait_ms + request_timeout_ms, or the cluster was unreachable for
 *                               request_timeout_ms. The request may still wait, or may have been granted. The library leaves
 *                               the queue, or releases the lock, as soon as it reaches the cluster.
 *         LOCKSTEP_UNREACHABLE  it was never sent, or only to nodes that do not lead.
 *         LOCKSTEP_LIMIT        a limit of the session, a node or the cluster kept it out of the queue for
 *                               request_timeout_ms, even if wait_ms is longer. At once if the cluster's state is full.
 *         LOCKSTEP_INVALID, LOCKSTEP_MODE_CONFLICT, LOCKSTEP_LIMIT_MISMATCH, LOCKSTEP_REFUSED,
 *         LOCKSTEP_TOO_MANY_HOLDS, LOCKSTEP_WRONG_CLUSTER, LOCKSTEP_NO_MEMORY, LOCKSTEP_UNSUPPORTED, LOCKSTEP_PROTOCOL;
 *         with an adopted session also LOCKSTEP_BAD_SECRET and LOCKSTEP_REQUEST_REUSED; on a loop also LOCKSTEP_CLOSED.
 * With options->outlast_outages, LOCKSTEP_UNKNOWN, LOCKSTEP_UNREACHABLE and LOCKSTEP_LIMIT come at the end of the wait, but
 * not before request_timeout_ms. LOCKSTEP_SESSION_LOST means that an administrator has ended the session. Blocks for at
 * most wait_ms + request_timeout_ms.
 *
 * A client can have about 900 open operations, including waits; further ones end with LOCKSTEP_LIMIT. A hundred more
 * releases and cancels are possible. Later ones are sent when another operation has ended; until then, others see these
 * locks as held, and these waits in the queue. Renewals always work.
 * At feature level 1, the cluster also counts all operations since the oldest open one. So if a busy program waits for
 * hours, use a separate client for the wait.
 */
LOCKSTEP_EXPORT int lockstep_acquire_with(struct lockstep_client *client, const char *key,
                                          const struct lockstep_acquire_options *options,
                                          struct lockstep_holder *ret_holder, struct lockstep_lock **ret_lock);
/** lockstep_acquire_with(), exclusive, with this wait (0: do not wait; LOCKSTEP_FOREVER). */
LOCKSTEP_EXPORT int lockstep_acquire(struct lockstep_client *client, const char *key, int64_t wait_ms,
                                     struct lockstep_lock **ret_lock);
/** lockstep_acquire_with(), exclusive, without a wait. */
LOCKSTEP_EXPORT int lockstep_try_acquire(struct lockstep_client *client, const char *key,
                                         struct lockstep_lock **ret_lock);

/* ==== locks ==== */

/**
 * Free the lock object. If it still holds the lock, the library releases it in the background, and repeats this until the
 * cluster answers or the client ends. To be sure of the release, call lockstep_lock_release() first. After this call has
 * returned, on_lost is not running and will not run. So the caller must not hold a mutex that on_lost locks. It may also be
 * called in on_lost itself. Does not wait for the network.
 */
LOCKSTEP_EXPORT void lockstep_lock_free(struct lockstep_lock *lock);

/** The key. Valid until the lock is freed. */
LOCKSTEP_EXPORT const char *lockstep_lock_key(const struct lockstep_lock *lock);
/** The grant's token: unique and strictly increasing over the cluster's whole life. */
LOCKSTEP_EXPORT uint64_t lockstep_lock_token(const struct lockstep_lock *lock);
/** The number that storages compare: they keep the greatest fence, and reject smaller ones. Exclusive locks: the token. */
LOCKSTEP_EXPORT uint64_t lockstep_lock_fence(const struct lockstep_lock *lock);
/** How many keys the lock has: 1 + `also_count`. The three functions above describe the first. */
LOCKSTEP_EXPORT size_t lockstep_lock_keys_count(const struct lockstep_lock *lock);
/** The same for each key. Index 0 is `key`, 1 is `also[0]`. NULL or 0 if the lock has no such key. */
LOCKSTEP_EXPORT const char *lockstep_lock_key_at(const struct lockstep_lock *lock, size_t index);
LOCKSTEP_EXPORT uint64_t lockstep_lock_token_at(const struct lockstep_lock *lock, size_t index);
LOCKSTEP_EXPORT uint64_t lockstep_lock_fence_at(const struct lockstep_lock *lock, size_t index);
/** The session that holds it. */
LOCKSTEP_EXPORT uint64_t lockstep_lock_session_id(const struct lockstep_lock *lock);

/**
 * How long the lock is certainly still held, by local time at the moment of the call. 0 if it was released, if it is
 * uncertain, or if the cluster has reported its end. Each renewal raises the result, unless the lock has its own lease.
 * After an on_lost with LOCKSTEP_LOST_UNCERTAIN, the result only falls: it is the time that is left to stop. Does not ask
 * the cluster.
 */
LOCKSTEP_EXPORT int64_t lockstep_lock_remaining_ms(const struct lockstep_lock *lock);
/** Whether this process can be sure that it holds the lock: it was not lost, and its time is not over. */
LOCKSTEP_EXPORT bool lockstep_lock_is_held(const struct lockstep_lock *lock);

/**
 * Give the lock a new lease of its own, from now on. With several keys, LOCKSTEP_OK means that each has the new lease, and
 * LOCKSTEP_UNKNOWN that some may have it. lockstep_lock_release() reports in the same way.
 * @param ttl_ms  100 ms .. 24 h; 0: remove its own lease, so that it lasts as long as the session, which the library
 * renews.
 * @return LOCKSTEP_OK       a majority has recorded it.
 *         LOCKSTEP_NOT_HELD the grant has ended; the lock is lost.
 *         LOCKSTEP_UNKNOWN  no answer in time: the library counts on the old or the new lease, whichever ends earlier.
 *         LOCKSTEP_SESSION_LOST, LOCKSTEP_UNREACHABLE, LOCKSTEP_INVALID, …
 * Blocks for at most request_timeout_ms.
 */
LOCKSTEP_EXPORT int lockstep_lock_extend(struct lockstep_lock *lock, int64_t ttl_ms);

/**
 * Set the lock's value: up to 4096 bytes, which the lock's status shows. The value stays after the lock was released. 0
 * bytes remove it. A lock of several keys gets LOCKSTEP_INVALID.
 * @return LOCKSTEP_OK, LOCKSTEP_NOT_HELD, LOCKSTEP_UNKNOWN (it may be set; also if the session ended before an answer
 * came),
 *         LOCKSTEP_SESSION_LOST, LOCKSTEP_INVALID, … Blocks.
 */
LOCKSTEP_EXPORT int lockstep_lock_set_value(struct lockstep_lock *lock, const void *value, size_t value_bytes);

/**
 * Release the lock (of a reentrant grant, this one hold). From this call on, the library treats it as not held, whatever
 * the result, and does not call on_lost. Free the lock object afterwards.
 * @return LOCKSTEP_OK           a majority has recorded it.
 *         LOCKSTEP_NOT_HELD     the grant had already ended, or this lock was already released. Another client may have used
 *                               what it protects.
 *         LOCKSTEP_SESSION_LOST the same, with the whole session.
 *         LOCKSTEP_UNKNOWN      no answer in time; the library repeats the release in the background.
 *         LOCKSTEP_UNREACHABLE, LOCKSTEP_LIMIT, LOCKSTEP_WRONG_CLUSTER, LOCKSTEP_UNSUPPORTED  as LOCKSTEP_UNKNOWN, but it is
 *                               certainly not released yet.
 * Blocks for at most request_timeout_ms.
 */
LOCKSTEP_EXPORT int lockstep_lock_release(struct lockstep_lock *lock);

/* ==== handles: a lock as text, for another process ==== */

/**
 * Write the lock as text, "ls1-<session id>-<secret>-<token>-<fence>-<key>" (numbers in hexadecimal). Anybody who has the
 * text can extend and release the lock and close its session: treat it like a password. From now on, this client checks
 * after each renewal whether its locks still exist. Call lockstep_client_detach() before you free the lock; otherwise it is
 * released.
 * @param buffer  gets the null-terminated text; LOCKSTEP_HANDLE_BYTES_MAX bytes are always enough.
 * @return LOCKSTEP_OK; LOCKSTEP_NOT_HELD if the lock was lost or released; LOCKSTEP_INVALID if the buffer is too small,
 *         or if the lock has several keys. The text has the key as it is, so quote it in a shell.
 */
LOCKSTEP_EXPORT int lockstep_lock_export(const struct lockstep_lock *lock, char *buffer, size_t buffer_bytes);

/**
 * Continue the session and the lock of a handle in this process.
 *
 * The new client uses that session and never opens another. It renews the session after your first
 * lockstep_session_renew(), until the client ends. lockstep_client_free() closes the session, lockstep_client_detach()
 * keeps it. The lock can have its own lease, so it is uncertain (lockstep_lock_remaining_ms() is 0) until you have extended
 * it. From then on its on_lost (see the parameters) works as for any other lock.
 *
 * Only one process should use a session at a time, so detach the client that made the handle first. If one process releases
 * the lock or closes the session, this affects all. The others notice it at their next renewal, after up to a third of the
 * TTL. The processes need no shared counter: each continues at a random distance behind the last request id that the
 * cluster has seen.
 *
 * @param options  endpoints, timeouts, … ; ignores owner, session_ttl_ms and lock_delay_ms, because the session has its
 * own.
 * @param on_lost  may be NULL.
 * @param ret_client, ret_lock  on LOCKSTEP_OK, free both.
 * @return LOCKSTEP_OK            the session exists. (The first operation checks the secret and the token.)
 *         LOCKSTEP_SESSION_LOST  the session has ended.
 *         LOCKSTEP_INVALID       the text is not a handle.
 *         LOCKSTEP_UNREACHABLE, LOCKSTEP_WRONG_CLUSTER, … Blocks for at most request_timeout_ms. If it fails because the
 *         session has ended, it calls on_session_lost of the options before it returns.
 */
LOCKSTEP_EXPORT int lockstep_client_adopt(const struct lockstep_options *options, const char *handle,
                                          lockstep_lost_cb on_lost, void *on_lost_arg,
                                          struct lockstep_client **ret_client, struct lockstep_lock **ret_lock);

/**
 * Extend the lock of a handle: check that it is still held, remove its own lease if it has one (lock.extend), then renew
 * the session for `ttl_ms` from now. The session's deadline never moves back. Nothing continues in the background.
 * @param ttl_ms            100 ms .. 24 h; 0: the session's current TTL.
 * @param ret_remaining_ms  how long the lock is certain now; may be NULL.
 * @return LOCKSTEP_OK; LOCKSTEP_NOT_HELD: the grant has ended, the session was not renewed; LOCKSTEP_SESSION_LOST;
 *         LOCKSTEP_UNKNOWN: it may have been renewed; LOCKSTEP_BAD_SECRET, LOCKSTEP_INVALID, LOCKSTEP_UNREACHABLE, … Blocks.
 */
LOCKSTEP_EXPORT int lockstep_handle_extend(const struct lockstep_options *options, const char *handle, int64_t ttl_ms,
                                           int64_t *ret_remaining_ms);

/**
 * Release the lock of a handle, then close its session.
 * @return LOCKSTEP_OK; LOCKSTEP_NOT_HELD: the grant had already ended (the session is closed anyway);
 *         LOCKSTEP_SESSION_LOST: the session had already ended; LOCKSTEP_UNKNOWN: it may be released, and ends with the
 *         session's TTL at the latest; LOCKSTEP_BAD_SECRET, LOCKSTEP_INVALID, LOCKSTEP_UNREACHABLE, … Blocks.
 */
LOCKSTEP_EXPORT int lockstep_handle_release(const struct lockstep_options *options, const char *handle);

/** Check the text of a handle and split it; `ret_key` needs LOCKSTEP_KEY_BYTES_MAX + 1 bytes. Each `ret_` pointer may be
 * NULL.
 * @return LOCKSTEP_OK or LOCKSTEP_INVALID. */
LOCKSTEP_EXPORT int lockstep_handle_parse(const char *handle, uint64_t *ret_session_id, uint64_t *ret_token,
                                          uint64_t *ret_fence, char *ret_key);

/* ==== queries ====
 * They need no session. By default they are linearizable: the answer contains everything that was acknowledged before the
 * call. With `stale`, any node answers from its own state, even without a leader. The remaining times of leases, waits and
 * delays refer to `time_ms` of the answer. This is the cluster time of the answer or, with `stale`, of the last log entry
 * that the node has applied. While nobody acquires, releases or renews anything, the latter stands still. All queries block
 * for at most request_timeout_ms. They return LOCKSTEP_OK, LOCKSTEP_UNREACHABLE (no answer: a query has no effect),
 * LOCKSTEP_INVALID, LOCKSTEP_LIMIT, LOCKSTEP_WRONG_CLUSTER, LOCKSTEP_NO_MEMORY, LOCKSTEP_UNSUPPORTED, LOCKSTEP_PROTOCOL, on
 * a loop also LOCKSTEP_CLOSED, and the results that their own texts name. Each result has its own function to free it. */

/** One queued acquire. */
struct lockstep_waiter {
    uint64_t session_id;
    uint64_t request_id;
    uint64_t remaining_ms; /**< of its wait; UINT64_MAX: forever */
    enum lockstep_mode mode;
    uint32_t permits;      /**< LOCKSTEP_PERMITS only */
    char owner[LOCKSTEP_OWNER_BYTES_MAX + 1];
};

/* The structures of details have what later versions add to a row. New fields are appended, so never allocate or index
 * these structures. They live as long as their answer. `identity` is the one that opened the session; "": none. `address` is
 * that of its client; "": the answering node does not know it. Ages are in cluster time, or LOCKSTEP_AGE_UNKNOWN. */

struct lockstep_holder_details {
    int64_t held_ms;
    const char *identity;
    const char *address;
    const char *note; /**< any bytes, and a terminator */
    size_t note_bytes;
};
struct lockstep_waiter_details {
    int64_t waited_ms;
    const char *identity;
    const char *address;
    uint32_t keys_count; /**< how many keys its request waits for; 0: not known */
};

/** The state of one lock. A lock that nobody uses has no holders, waiters, delay or value. */
struct lockstep_lock_status {
    char key[LOCKSTEP_KEY_BYTES_MAX + 1];
    enum lockstep_mode mode; /**< of the holders, if there are any */
    uint32_t limit;          /**< LOCKSTEP_PERMITS only */
    uint32_t permits_used;
    uint64_t fence;          /**< the current one; 0: free */
    uint64_t holders_count;
    uint64_t waiters_count;
    uint64_t delay_remaining_ms; /**< how long a lock-delay, min_hold or quiet time keeps it closed without a holder */
    bool has_value;
    const void *value;
    size_t value_bytes;
    const struct lockstep_holder *holders; /**< in the order of their grants; the first 64 */
    size_t holders_shown;
    const struct lockstep_waiter *waiters; /**< in the order of the queue; the first 64 */
    size_t waiters_shown;
    uint64_t applied_index;  /**< the log index that the answer reflects */
    uint64_t time_ms;        /**< the cluster time that it reflects */
    /* Later versions append fields from here on: */
    const struct lockstep_holder_details *const *holder_details; /**< `*holder_details[i]` belongs to `holders[i]` */
    const struct lockstep_waiter_details *const *waiter_details;
    uint64_t token; /**< of the first holder; of the last one while the key is closed; else 0 */
    uint64_t min_hold_remaining_ms; /**< also while it is held */
};
LOCKSTEP_EXPORT int lockstep_lock_status(struct lockstep_client *client, const char *key, bool stale,
                                         struct lockstep_lock_status **ret_status);
LOCKSTEP_EXPORT void lockstep_lock_status_free(struct lockstep_lock_status *status);

/** One lock in a list. */
struct lockstep_lock_row {
    char key[LOCKSTEP_KEY_BYTES_MAX + 1];
    char owner[LOCKSTEP_OWNER_BYTES_MAX + 1]; /**< the first holder's */
    enum lockstep_mode mode;
    uint64_t holders_count;
    uint64_t waiters_count;
    uint64_t fence;
    uint64_t session_id;   /**< the first holder's; 0: free */
    uint64_t remaining_ms; /**< the first holder's */
    uint64_t delay_remaining_ms;
};
struct lockstep_lock_details {
    uint64_t token; /**< of the first holder; of the last one while the key is closed; else 0 */
    uint64_t min_hold_remaining_ms;
    int64_t held_ms;      /**< the first holder's */
    int64_t waited_ms;    /**< the first waiter's */
    const char *identity; /**< the first holder's */
    const char *address;  /**< the first holder's */
};
struct lockstep_lock_list {
    const struct lockstep_lock_row *rows; /**< in byte order of the key */
    size_t count;
    bool more; /**< there are more: ask again with `after` = the last row's key */
    uint64_t applied_index;
    uint64_t time_ms;
    /* Later versions append fields from here on: */
    const struct lockstep_lock_details *const *details; /**< `*details[i]` belongs to `rows[i]` */
};
/** One page of the locks in use.
 * @param prefix  only keys that begin with this; NULL or "": all.
 * @param after   only keys greater than this; NULL or "": from the start.
 * @param max     1..256 rows. */
LOCKSTEP_EXPORT int lockstep_lock_list(struct lockstep_client *client, const char *prefix, const char *after, uint32_t max,
                                       bool stale, struct lockstep_lock_list **ret_list);
LOCKSTEP_EXPORT void lockstep_lock_list_free(struct lockstep_lock_list *list);

/** One session. */
struct lockstep_session_row {
    uint64_t session_id;
    uint64_t ttl_ms;
    uint64_t remaining_ms;
    uint64_t lock_delay_ms;
    uint64_t grants_count;
    uint64_t waits_count;
    uint64_t last_request_id;
    uint64_t ack_floor;
    char owner[LOCKSTEP_OWNER_BYTES_MAX + 1];
};
struct lockstep_session_details {
    int64_t held_ms;   /**< of its oldest grant */
    int64_t waited_ms; /**< of its oldest wait */
    const char *identity;
    const char *address;
};
struct lockstep_session_list {
    const struct lockstep_session_row *rows; /**< in order of id */
    size_t count;
    bool more; /**< there are more: ask again with `after_id` = the last row's id */
    uint64_t applied_index;
    uint64_t time_ms;
    /* Later versions append fields from here on: */
    const struct lockstep_session_details *const *details; /**< `*details[i]` belongs to `rows[i]` */
};
/** One session, or LOCKSTEP_NOT_FOUND. */
LOCKSTEP_EXPORT int lockstep_session_get(struct lockstep_client *client, uint64_t session_id, bool stale,
                                         struct lockstep_session_row *ret_row);
/** The same as a list with one row, which has its details. */
LOCKSTEP_EXPORT int lockstep_session_describe(struct lockstep_client *client, uint64_t session_id, bool stale,
                                              struct lockstep_session_list **ret_list);
/** One page of the sessions: ids greater than `after_id` (0: from the start), 1..256 rows. */
LOCKSTEP_EXPORT int lockstep_session_list(struct lockstep_client *client, uint64_t after_id, uint32_t max, bool stale,
                                          struct lockstep_session_list **ret_list);
LOCKSTEP_EXPORT void lockstep_session_list_free(struct lockstep_session_list *list);

/**
 * Check whether `fence` belongs to a current holder of `key`.
 * @param ret_current  the current fence, 0 if the lock is free; also written on LOCKSTEP_STALE_FENCE; may be NULL.
 * @return LOCKSTEP_OK: it does; LOCKSTEP_STALE_FENCE: it does not.
 * The answer can be outdated when it arrives. To keep former holders from writing, the storage must compare fences itself
 * (docs/client.md).
 */
LOCKSTEP_EXPORT int lockstep_fence_check(struct lockstep_client *client, const char *key, uint64_t fence, bool stale,
                                         uint64_t *ret_current);

/**
 * Protect data inside this process from former holders, for example in a service whose clients send the fences of their locks.
 * Call it before you read or write the data, with the mutex locked that protects the data. docs/guards.md explains why.
 *
 * @param fence           of the lock `key`, from its holder's lockstep_lock_fence().
 * @param greatest_fence  one number for each key, which you keep beside the data. 0 at first; only this function changes it.
 * @return LOCKSTEP_OK: use the data. LOCKSTEP_STALE_FENCE: a later holder has called this function, so leave the data as it is.
 *         LOCKSTEP_INVALID: `key` is not a key, or `fence` is 0.
 * Needs no client and no cluster.
 */
LOCKSTEP_EXPORT LOCKSTEP_MUST_CHECK int lockstep_guard(const char *key, uint64_t fence, uint64_t *greatest_fence);

/* ==== administration ==== */

/**
 * Take a lock away from its holder(s). The cluster notifies those that it can reach. No lock-delay applies. A min_hold
 * continues: see lockstep_force_open().
 * @param token   only this grant; 0: every holder. With 0, the library does not repeat an unanswered request, because it
 *                would hit later holders: the result is then LOCKSTEP_UNKNOWN.
 * @param reason  1..256 bytes, shown to the holder and in the leader's log.
 * @param ret_count  how many grants it ended; may be NULL.
 * @return LOCKSTEP_OK; LOCKSTEP_NOT_HELD or LOCKSTEP_NOT_FOUND: no such grant; LOCKSTEP_UNKNOWN; … Blocks.
 */
LOCKSTEP_EXPORT int lockstep_force_release(struct lockstep_client *client, const char *key, uint64_t token,
                                           const char *reason, uint64_t *ret_count);
/**
 * Open a key without a holder: end its lock-delay and its min_hold. Ends no grant, and never the quiet time after a restore.
 * Needs feature level 3.
 * @param token  of the last holder, from the lock's status; 0: whoever that was, and the request is not repeated.
 * @return LOCKSTEP_OK; LOCKSTEP_NOT_FOUND: nothing of that holder keeps the key closed; LOCKSTEP_UNKNOWN; … Blocks.
 */
LOCKSTEP_EXPORT int lockstep_force_open(struct lockstep_client *client, const char *key, uint64_t token, const char *reason);
/** End a session, and release everything that it holds or waits for. @return LOCKSTEP_OK, LOCKSTEP_NOT_FOUND (also if an
 * earlier attempt of this call ended it, and the answer was lost), LOCKSTEP_UNKNOWN, … Blocks. */
LOCKSTEP_EXPORT int lockstep_session_kill(struct lockstep_client *client, uint64_t session_id, const char *reason);

/** One node of the cluster, from its own answer. */
struct lockstep_node_status {
    char address[LOCKSTEP_ADDRESS_BYTES_MAX + 1];      /**< the address that the request went to */
    char peer_address[LOCKSTEP_ADDRESS_BYTES_MAX + 1]; /**< its address for other nodes; "" if not known */
    uint64_t node_id;        /**< 0: not known */
    bool voter;              /**< according to the others */
    int result;              /**< LOCKSTEP_OK if it answered; otherwise everything below is 0 or "" */
    char error[LOCKSTEP_ADDRESS_BYTES_MAX + 1]; /**< why it did not answer; else "" */
    bool is_leader;          /**< according to itself */
    uint64_t cluster_id;
    uint64_t leader_id;      /**< the leader that it knows; 0: none */
    uint64_t term;
    uint64_t commit_index;
    uint64_t applied_index;
    uint64_t digest_index;   /**< nodes with the same digest_index must have the same digest */
    uint64_t digest;
    uint64_t snapshot_index;
    uint64_t log_first_index;
    uint64_t time_ms;        /**< cluster time of its state */
    uint64_t sessions_count;
    uint64_t locks_count;
    uint64_t uptime_ms;
    int64_t round_trip_ms;   /**< how long its answer took, including the connection */
    char version[LOCKSTEP_OWNER_BYTES_MAX + 1];
};
/** Fields that later versions add to struct lockstep_node_status. New ones are appended. */
struct lockstep_node_details {
    uint64_t formation_id;      /**< a random number that each new cluster gets, even with an old name; 0: not known */
    uint64_t feature_level;     /**< of its state; 0: not known */
    uint64_t feature_level_max; /**< the highest level that it supports; 0: not known */
    const uint64_t *members;    /**< node ids of the members that it knows */
    size_t members_count;       /**< 0 if it did not answer */
    bool joins;                 /**< it gets the data, and does not vote yet: see lockstep_cluster_change() */
    bool outdated;              /**< it came back with an old copy of its data directory, and is to be replaced */
    uint32_t joined_percent;    /**< how much of the data it has, if it joins and the leader answered; else 0 */
    uint64_t relayed_count;     /**< clients that it relays to the leader */
};
struct lockstep_cluster_status {
    uint64_t cluster_id;
    uint64_t leader_id; /**< from the answer with the highest term; 0: not known */
    uint64_t term;      /**< that term */
    const struct lockstep_node_status *nodes; /**< in order of node id; those with an unknown id last */
    size_t nodes_count;
    size_t answered_count;
    /* Later versions append fields from here on: */
    const struct lockstep_node_details *const *details; /**< `*details[i]` belongs to `nodes[i]` */
    char cluster_name[LOCKSTEP_CLUSTER_NAME_BYTES_MAX + 1]; /**< from the nodes' settings; "" if not known */
    uint64_t formation_id;      /**< that of the first endpoint that knows it; 0: not known */
    uint64_t feature_level;     /**< the greatest of the nodes that answered; 0: not known */
};
/**
 * Ask every node: the client's endpoints, and the members that they name. Each node gets its own connection. Needs no
 * leader. The first endpoint of the list that answers decides which cluster is shown; nodes of other clusters appear with
 * LOCKSTEP_WRONG_CLUSTER.
 * @return LOCKSTEP_OK if at least one answered; else LOCKSTEP_UNREACHABLE or LOCKSTEP_WRONG_CLUSTER. Blocks for at most
 *         request_timeout_ms. A node that does not answer within connect_timeout_ms, or within that time, counts as
 *         unreachable.
 */
LOCKSTEP_EXPORT int lockstep_cluster_status(struct lockstep_client *client, struct lockstep_cluster_status **ret_status);
LOCKSTEP_EXPORT void lockstep_cluster_status_free(struct lockstep_cluster_status *status);

/** Transfer leadership to `node_id` (0: to any voter that is up to date). @return LOCKSTEP_OK: the transfer has begun, or
 * that node already leads; LOCKSTEP_NOT_FOUND: no such voter, or it is not connected or not up to date;
 * LOCKSTEP_UNREACHABLE, LOCKSTEP_UNKNOWN. Blocks. */
LOCKSTEP_EXPORT int lockstep_cluster_transfer(struct lockstep_client *client, uint64_t node_id);

/**
 * Raise the cluster to the highest feature level that the leader supports. Afterwards no node can go back to an older
 * version. Repeating it is safe.
 * @param without        node ids of members that are lost for good, `without_count` (0 .. 15) of them; may be NULL.
 * @param raise_fences   let the fences of a cluster that began at level 1 need more than 32 bits.
 * @param ret_level      the cluster's level from now on; may be NULL.
 * @return LOCKSTEP_OK; LOCKSTEP_UNSUPPORTED: a member cannot be reached or does not support the level, and
 *         lockstep_error_message() names it; LOCKSTEP_UNREACHABLE, LOCKSTEP_UNKNOWN, LOCKSTEP_INVALID. Blocks.
 */
LOCKSTEP_EXPORT int lockstep_cluster_upgrade(struct lockstep_client *client, const uint64_t *without,
                                             size_t without_count, bool raise_fences, uint64_t *ret_level);

enum lockstep_member_change_kind {
    LOCKSTEP_MEMBER_REPLACE = 0, /**< the lost data directory of a node, by the empty one with which it was started again */
    LOCKSTEP_MEMBER_ADD = 1,     /**< a new node, which runs with an empty data directory */
    LOCKSTEP_MEMBER_REMOVE = 2,
    LOCKSTEP_MEMBER_MOVE = 3     /**< the addresses of a node */
};

/** A change of the cluster's members. Set all fields to 0 first. */
struct lockstep_member_change {
    enum lockstep_member_change_kind kind;
    uint64_t node_id;
    const char *peer_address;   /**< ADD and MOVE: host:port for the other nodes */
    const char *client_address; /**< ADD and MOVE: host:port for clients */
    uint64_t incarnation;       /**< set by the first call; do not change it */
    uint32_t percent;           /**< set: how much of the data a node has that joins, 0..100 */
    bool done;                  /**< set: the change is complete; a node that joins has its vote */
};

/**
 * Change the members of the cluster. The first call begins the change. The cluster completes it by itself; call the function
 * again, about twice a second, to follow it until `change->done`. The calls also continue after a change of leader.
 * A removal or a move may need these calls, for example if it concerns the leader.
 * @return LOCKSTEP_OK; LOCKSTEP_REFUSED: nothing was changed, and lockstep_error_message() says what to do;
 *         LOCKSTEP_NOT_FOUND: no such member; LOCKSTEP_UNSUPPORTED: upgrade the cluster first; LOCKSTEP_INVALID: `node_id` is
 *         0, or an address is missing; LOCKSTEP_UNREACHABLE; LOCKSTEP_UNKNOWN: call it again, as after LOCKSTEP_OK. Blocks.
 */
LOCKSTEP_EXPORT int lockstep_cluster_change(struct lockstep_client *client, struct lockstep_member_change *change);

/** How far a backup is. */
struct lockstep_backup {
    uint64_t node_id;   /**< the node that it comes from */
    uint64_t index;     /**< the last log entry that it contains; 0: the node takes the snapshot first */
    uint64_t size;      /**< bytes of the whole backup; if `index` is 0, how much of the snapshot is written */
    uint64_t offset;    /**< where `data` belongs */
    const void *data;   /**< the next bytes, valid during the call; NULL: none yet */
    size_t data_bytes;
};
/** Gets the pieces of a backup in their order. An `offset` of 0 with data means: begin again, the earlier pieces do not count.
 * @return false to end the backup. */
typedef bool (*lockstep_backup_cb)(void *arg, const struct lockstep_backup *backup);

/**
 * Copy the state of the cluster, from a follower if possible. It contains everything that was acknowledged before the call, and
 * is in the format that `lockstepd restore` reads. `cb` runs on the calling thread. If a node fails, the copy begins again with
 * another one.
 * @return LOCKSTEP_OK: `cb` has got all of it. LOCKSTEP_CANCELLED: `cb` returned false. With any other result the pieces are not
 *         complete, and lockstep_error_message() has the reason of each node: LOCKSTEP_REFUSED (for example, it makes a backup
 *         for another client), LOCKSTEP_UNSUPPORTED (upgrade the node), LOCKSTEP_UNREACHABLE, LOCKSTEP_UNKNOWN. Blocks.
 */
LOCKSTEP_EXPORT int lockstep_cluster_backup(struct lockstep_client *client, lockstep_backup_cb cb, void *arg);

/* ==== access rules (docs/access.md). These functions block, and are for administrators: others get LOCKSTEP_DENIED ==== */

struct lockstep_access {
    uint64_t version;     /**< grows with each change of rules or passwords */
    bool enforced;        /**< false: the leader has tls = off, and allows everything */
    const char *rules;    /**< the file that was applied last, with a terminator; NULL: none */
    size_t rules_bytes;
    const char *observed; /**< the same for rules that are only observed */
    size_t observed_bytes;
};
LOCKSTEP_EXPORT int lockstep_access_get(struct lockstep_client *client, struct lockstep_access **ret_access);
LOCKSTEP_EXPORT void lockstep_access_free(struct lockstep_access *access);

/**
 * Replace the access rules. No client loses a lock by this.
 * @param version  from lockstep_access_get().
 * @param observe  keep the applied rules in force, and log what these would reject.
 * @return LOCKSTEP_OK; LOCKSTEP_INVALID: lockstep_error_message() names the line; LOCKSTEP_REFUSED: somebody has changed the
 *         rules since `version`; LOCKSTEP_UNSUPPORTED: the cluster is at feature level 1; LOCKSTEP_UNKNOWN; …
 */
LOCKSTEP_EXPORT int lockstep_access_apply(struct lockstep_client *client, uint64_t version, const void *rules,
                                          size_t rules_bytes, bool observe);

/**
 * Generate a password for the section `name`, which has `identity = password`. The cluster gets only its hash.
 * @param version      from lockstep_access_get().
 * @param keep_old_ms  0..LOCKSTEP_WAIT_MS_MAX: earlier passwords stay valid for at most this long.
 * @return LOCKSTEP_OK; LOCKSTEP_NOT_FOUND: no such section; LOCKSTEP_REFUSED: it got another password since `version`;
 *         LOCKSTEP_UNKNOWN: earlier passwords may be ending, so call it again; …
 */
LOCKSTEP_EXPORT int lockstep_access_password(struct lockstep_client *client, uint64_t version, const char *name,
                                             int64_t keep_old_ms, char ret_password[LOCKSTEP_PASSWORD_BYTES_MAX + 1]);

/** Stores a new password, which is terminated. @return false if it could not. */
typedef bool (*lockstep_password_cb)(void *arg, const char *password);
/**
 * Like lockstep_access_password(), but `store` gets the password before the cluster is asked. So earlier passwords end only
 * when the new one is safe. `store` runs on the calling thread.
 * @return LOCKSTEP_CANCELLED: `store` returned false, and nothing has changed. Otherwise as lockstep_access_password(); the
 *         stored password is valid with LOCKSTEP_OK, and may be with LOCKSTEP_UNKNOWN.
 */
LOCKSTEP_EXPORT int lockstep_access_password_with(struct lockstep_client *client, uint64_t version, const char *name,
                                                  int64_t keep_old_ms, lockstep_password_cb store, void *arg);

struct lockstep_identity_row {
    uint64_t sessions_count;
    uint64_t grants_count;
    uint64_t waits_count;
    uint64_t password_id;      /**< the public part of its newest valid password; 0: none */
    uint64_t old_remaining_ms; /**< how long the password before it stays valid */
    char identity[LOCKSTEP_IDENTITY_BYTES_MAX + 1]; /**< "uri:…", "dns:…" or "password:NAME" */
};
struct lockstep_identity_details {
    uint64_t closed_count; /**< keys that its lock-delay or min_hold keeps closed */
    uint64_t bytes_count;  /**< as the quota bytes-max counts them */
};
struct lockstep_identity_list {
    const struct lockstep_identity_row *rows; /**< in byte order */
    size_t count;
    bool more; /**< there are more: ask again with `after` = the last row's identity */
    /* Later versions append fields from here on: */
    const struct lockstep_identity_details *const *details; /**< `*details[i]` belongs to `rows[i]` */
};
/** One page of the identities that are in the rules or have sessions: those after `after` (NULL: all), 1..256 rows. */
LOCKSTEP_EXPORT int lockstep_identity_list(struct lockstep_client *client, const char *after, uint32_t max,
                                           struct lockstep_identity_list **ret_list);
LOCKSTEP_EXPORT void lockstep_identity_list_free(struct lockstep_identity_list *list);

/* ==== the same on a libuv loop ====
 * Call the functions below, and all functions on locks that come from them, only on the loop's thread (exception:
 * lockstep_cancel_fire()). None of them blocks. If a function does not return LOCKSTEP_OK, its callback never runs.
 * Otherwise the callback runs exactly once, from the loop and never during the call. When the object is closed, unfinished
 * operations get LOCKSTEP_CLOSED. Callbacks may call all of these functions. An object has one session, one connection, two
 * or three descriptors and no thread, so a process can have thousands of them. Ignore SIGPIPE, as in every program with
 * libuv. */

/** The end of an operation. */
typedef void (*lockstep_done_cb)(void *arg, int result);
/** The end of an acquire. `lock` is NULL unless the result is LOCKSTEP_OK; the callback owns it. `holder` is NULL unless
 * the result is LOCKSTEP_HELD; it is valid during the call. */
typedef void (*lockstep_acquired_cb)(void *arg, int result, struct lockstep_lock *lock,
                                     const struct lockstep_holder *holder);
/** Answers to queries: NULL unless the result is LOCKSTEP_OK. The callback owns them, and frees them as with the blocking
 * functions. */
typedef void (*lockstep_lock_status_cb)(void *arg, int result, struct lockstep_lock_status *status);
typedef void (*lockstep_lock_list_cb)(void *arg, int result, struct lockstep_lock_list *list);
typedef void (*lockstep_session_list_cb)(void *arg, int result, struct lockstep_session_list *list);
/** `current` is valid on LOCKSTEP_OK and LOCKSTEP_STALE_FENCE. */
typedef void (*lockstep_fence_cb)(void *arg, int result, uint64_t current);

/** Create a client on `loop`, which must outlive it. Call this on the loop's thread, or before the loop runs. Connects when
 * the first operation needs it.
 * @return LOCKSTEP_OK, LOCKSTEP_INVALID, LOCKSTEP_NO_MEMORY, LOCKSTEP_SYSTEM. */
LOCKSTEP_EXPORT int lockstep_async_create(struct uv_loop_s *loop, const struct lockstep_options *options,
                                          struct lockstep_async **ret_async);
/** End the client: close the session (within the time of lockstep_client_free()), end unfinished operations with
 * LOCKSTEP_CLOSED, free everything, and finally call `cb` (may be NULL). `cb` gets LOCKSTEP_OK if the session has ended
 * with all its locks and waits, or if there was none. With any other result (LOCKSTEP_UNKNOWN: no answer in time), the
 * session ends at its deadline at the latest. After this call, no on_lost and no on_session_lost runs, and no other
 * function may be called on the object. The remaining locks no longer hold anything: free them, but do not extend or
 * release them. In a child process, call uv_loop_fork() and then this function before the loop runs again: it closes the
 * child's descriptors, and `cb` gets LOCKSTEP_INVALID. The parent's session continues. */
LOCKSTEP_EXPORT void lockstep_async_close(struct lockstep_async *async, lockstep_done_cb cb, void *arg);
/** As lockstep_async_close(), but the last lockstep_async_release() still gets its result, within its own timeout and
 * before `cb`. Call both in a row: they share one round trip and one log entry. If the connection broke during the
 * client's first acquire, a session without locks is left to expire. */
LOCKSTEP_EXPORT void lockstep_async_close_after_release(struct lockstep_async *async, lockstep_done_cb cb, void *arg);
/** As lockstep_async_close(), but the session and its locks remain until their deadline. LOCKSTEP_OK: the cluster has
 * answered all earlier releases. */
LOCKSTEP_EXPORT void lockstep_async_detach(struct lockstep_async *async, lockstep_done_cb cb, void *arg);

/** As lockstep_session_open(). */
LOCKSTEP_EXPORT int lockstep_async_session_open(struct lockstep_async *async, lockstep_done_cb cb, void *arg);
/** As lockstep_session_renew(). */
LOCKSTEP_EXPORT int lockstep_async_session_renew(struct lockstep_async *async, int64_t ttl_ms, lockstep_done_cb cb,
                                                 void *arg);
/** As lockstep_session_id(). */
LOCKSTEP_EXPORT uint64_t lockstep_async_session_id(struct lockstep_async *async);
/** As lockstep_acquire_with(). */
LOCKSTEP_EXPORT int lockstep_async_acquire(struct lockstep_async *async, const char *key,
                                           const struct lockstep_acquire_options *options, lockstep_acquired_cb cb,
                                           void *arg);
/** With a `lock`: start the work. The lock belongs to the library, and is valid until the next call or the client's close.
 * Without one: stop the work before you return; lockstep_error_message() has the reason. If `result` is LOCKSTEP_OK, the
 * client then queues again. Any other result ends the campaign. */
typedef void (*lockstep_campaign_cb)(void *arg, int result, struct lockstep_lock *lock);
/** Leader election: wait for the exclusive lock `key`, also during outages, and wait again after each loss. To resign, stop
 * the work and close the client; `cb` does not run after that. */
LOCKSTEP_EXPORT int lockstep_async_campaign(struct lockstep_async *async, const char *key, lockstep_campaign_cb cb,
                                            void *arg);
/** As lockstep_lock_extend(). */
LOCKSTEP_EXPORT int lockstep_async_extend(struct lockstep_lock *lock, int64_t ttl_ms, lockstep_done_cb cb, void *arg);
/** As lockstep_lock_set_value(). */
LOCKSTEP_EXPORT int lockstep_async_set_value(struct lockstep_lock *lock, const void *value, size_t value_bytes,
                                             lockstep_done_cb cb, void *arg);
/** As lockstep_lock_release(). You may free the lock at once; the callback still runs. */
LOCKSTEP_EXPORT int lockstep_async_release(struct lockstep_lock *lock, lockstep_done_cb cb, void *arg);
/** As lockstep_lock_status(). */
LOCKSTEP_EXPORT int lockstep_async_lock_status(struct lockstep_async *async, const char *key, bool stale,
                                               lockstep_lock_status_cb cb, void *arg);
/** As lockstep_lock_list(). */
LOCKSTEP_EXPORT int lockstep_async_lock_list(struct lockstep_async *async, const char *prefix, const char *after,
                                             uint32_t max, bool stale, lockstep_lock_list_cb cb, void *arg);
/** As lockstep_session_get() and lockstep_session_list(). The former also gives a list, with one row. */
LOCKSTEP_EXPORT int lockstep_async_session_get(struct lockstep_async *async, uint64_t session_id, bool stale,
                                               lockstep_session_list_cb cb, void *arg);
LOCKSTEP_EXPORT int lockstep_async_session_list(struct lockstep_async *async, uint64_t after_id, uint32_t max, bool stale,
                                                lockstep_session_list_cb cb, void *arg);
/** As lockstep_fence_check(). */
LOCKSTEP_EXPORT int lockstep_async_fence_check(struct lockstep_async *async, const char *key, uint64_t fence, bool stale,
                                               lockstep_fence_cb cb, void *arg);

#ifdef __cplusplus
}
#endif

#endif
