/* The structures of the state and the functions that the files of this folder share. Private to raft_fsm/.
 *
 * How to find the way: apply.c takes an entry apart; session.c, lock.c, several_keys.c, waiter.c and admin.c are the commands;
 * expiry.c and ending.c do what is due; history.c remembers replies; answer.c and effects.c say what happened;
 * crowd.c finds a grant among many; change.c is the only way to a mutable session or lock; image.c, digest.c, snapshot.c
 * and restore.c turn the state into bytes and back; invariants.c checks all of it.
 *
 * Lookups hand out pointers to const. Whoever wants to change an object asks change.c for it: there the object is
 * marked for the digest, and written to a running snapshot as it was. Links between objects (lists, heap, trees) are
 * not part of an image and may change without that. */
#ifndef LOCKSTEP_RAFT_FSM_STATE_STATE_H
#define LOCKSTEP_RAFT_FSM_STATE_STATE_H

#include "common/assert.h"
#include "common/pool.h"
#include "common/tree.h"
#include "protocol/keys.h"
#include "protocol/limits.h"
#include "raft_fsm/fsm.h"
#include "raft_fsm/levels.h"
#include "raft_fsm/observer.h"
#include "raft_fsm/rules/succession.h"
#include "raft_fsm/state/ages.h"
#include "raft_fsm/state/crowd.h"
#include "raft_fsm/state/identity.h"
#include "raft_fsm/state/lock_objects.h"
#include "raft_fsm/state/timer.h"

enum {
    FSM_EPOCH_MAX = UINT16_MAX,
    FSM_DIRTY_MAX = 8192,          /* changed objects that may wait for fsm_digest() */
    FSM_REKEYS_PER_CALL = 4096,    /* renewed deadlines that one fsm_next_due() sorts in again */
};
/* At level 1 the upper bits of a token count epochs. */
#define FSM_TOKEN_COUNTER_BITS 48
#define FSM_TOKEN_COUNTER_MAX  ((UINT64_C(1) << FSM_TOKEN_COUNTER_BITS) - 1)
#define FSM_TIME_MS_MAX        (UINT64_MAX >> 2) /* of an entry; no deadline overflows */
#define FSM_NEVER              UINT64_MAX        /* as a deadline: none */

/* ---- answers ---- */

/* The sentence that goes with a refusal: the limit, its value, and what to change. The numbers are in snapshots: never reused. */
#define FSM_DETAILS(X)                                                                                            \
    X(NONE, 0, "")                                                                                                \
    X(SESSIONS, 1, "the cluster has reached its limit of 1048576 sessions: end clients that nobody needs")         \
    X(LOCKS, 2,                                                                                                   \
      "the cluster has reached its limit of 16777216 locks: release locks, or remove values that nobody needs")   \
    X(WAITERS, 3, "the lock has reached its limit of 65536 waiting requests: use more than one lock")             \
    X(HOLDERS, 4, "the lock has reached its limit of 65536 holders: release it where nobody needs it")            \
    X(WINDOW, 5,                                                                                                  \
      "the session has reached its limit of 1024 unacknowledged requests: raise ack_floor, or use more sessions") \
    X(EPOCH, 6, "the epoch has reached its limit of 65535")                                                       \
    X(VALUES, 7,                                                                                                  \
      "the values that wait for this lock have reached their limit of 4194304 bytes: use smaller values")         \
    X(QUOTA, 8, "") /* fsm->quota_text */                                                                         \
    X(CHANGED, 9, "another administrator has changed this meanwhile: check it, and repeat the command")           \
    X(NO_PASSWORD, 10, "the access rules have no such section with identity = password: add it, and apply them") \
    X(NOTES, 11,                                                                                                  \
      "the notes and waiting values of this lock have reached their limit of 4194304 bytes: use smaller ones")    \
    X(TTL_MAX, 12, "min_hold is longer than the quota ttl-max: use a shorter one, or change the access rules")    \
    X(LEVEL, 13, "this request needs feature level 3: run `lockstep cluster upgrade`")

enum fsm_detail {
#define X(name, number, text) FSM_DETAIL_##name = number,
    FSM_DETAILS(X)
#undef X
};

/* A reply in the shape in which a session remembers it. */
struct answer {
    uint8_t kind;   /* enum proto_kind */
    uint8_t status; /* enum proto_status; QUEUED: it waits, see `waiter` */
    uint8_t detail; /* enum fsm_detail */
    bool resumed;   /* session.open */
    uint32_t holds; /* acquire, extend: of the grant; release: what is left */
    union {
        struct {
            uint64_t token;
            uint64_t fence;
            uint64_t deadline_ms;
        } grant; /* acquire, extend */
        struct {
            uint64_t session_id;
            uint64_t ttl_ms;
            uint64_t deadline_ms;
        } session;                         /* open, renew */
        const struct proto_holder *holder; /* HELD; a remembered one owns it (history.c) */
        struct waiter *waiter;             /* QUEUED */
        uint64_t count;                    /* force_release, kill */
        struct {
            uint64_t level;
            uint64_t previous_level;
        } upgrade; /* cluster.upgrade */
        uint64_t retry_after_ms;           /* LIMIT_REACHED, WINDOW_FULL */
    };
};

/* ---- objects ---- */

/* One request that a session remembers. */
struct record {
    uint64_t request_id;
    uint64_t time_ms; /* of the entry that answered it */
    uint32_t request_digest; /* command_request_digest(); 0: answered at level 1, matches every repetition */
    struct answer answer;
};

/* In order of request id. */
struct window {
    struct record *list;
    uint32_t count;
    uint32_t capacity;
};

/* In ascending order. */
struct id_ranges {
    struct proto_id_range *list;
    uint32_t count;
    uint32_t capacity;
};

struct session {
    /* Each tree's key beside its node, for the sake of lookups. */
    uint8_t digest[PROTO_DIGEST_BYTES];
    struct tree_node by_digest; /* if `indexed` */
    uint64_t id;
    struct tree_node by_id;
    struct object object;
    struct timer timer; /* while not ended */
    uint64_t ttl_ms;
    uint64_t deadline_ms;
    uint64_t lock_delay_ms;
    uint64_t ack_floor;
    struct id_ranges ack_ranges; /* above it */
    uint64_t last_request_id;
    struct fsm_identity *identity; /* may be NULL */
    uint8_t *owner; /* NULL if empty */
    uint32_t owner_bytes;
    struct window window;
    struct grant *grants_first; /* in order of token */
    struct grant *grants_last;
    uint64_t grants_count;
    uint32_t waits_count; /* requests */
    bool indexed;
    bool ended;
    uint8_t ended_reason;  /* enum proto_end_reason */
    uint64_t ended_ms;     /* cluster time of the entry in which it ended */
    uint64_t ended_number; /* its place among those whose grants wait to be freed */
    struct session *ending_next;
};

/* ---- the state ---- */

/* Locks come in pools by the length of their keys, eight bytes apart. */
enum { FSM_LOCK_POOLS = (PROTO_KEY_BYTES_MAX + 7) / 8 + 1 };

struct arena_chunk;

enum { FSM_RECENT_SESSIONS = 1024 };

struct fsm {
    /* Replicated, besides the objects. */
    uint64_t time_ms;
    uint64_t level; /* levels.h */
    uint64_t formation_id; /* random, of the cluster's first leader; 0: formed at level 1 and not upgraded */
    bool keeps_fences; /* upgrade U3 */
    uint64_t next_token;
    uint64_t next_session_id;
    uint64_t next_work_number; /* for ended_number and pending_number */
    /* succession.c; all 0 if the formation replaces none */
    uint64_t replaced_formation_id;
    uint64_t quiet_until_ms;
    unsigned former_count;
    struct fsm_former_member former[FSM_FORMER_MAX];
    struct fsm_access access;

    const struct fsm_limits *limits; /* of the level */
    struct tree locks;    /* struct lock by key */
    struct tree sessions; /* struct session by id, ended ones included */
    const struct session *recent[FSM_RECENT_SESSIONS]; /* some of them, by id modulo the size: saves the search */
    struct tree digests;  /* struct session by digest of the secret, not ended */
    struct crowd crowd;   /* grants of locks with many holders */
    struct timers timers;
    struct session *ending_first; /* in order of ended_number */
    struct session *ending_last;
    uint64_t ending_count;
    struct lock *pending_first; /* in order of pending_number */
    struct lock *pending_last;
    uint64_t grants_count;
    uint64_t waiters_count;

    struct pool locks_pool[FSM_LOCK_POOLS];
    struct pool rests_pool;
    struct pool closures_pool;
    struct pool grants_pool;
    struct pool waiters_pool;      /* with one place */
    struct pool wide_waiters_pool; /* with room for PROTO_KEYS_MAX */
    struct pool sessions_pool;
    uint64_t bytes;    /* allocated by fsm_allocate() */
    uint64_t lock_bytes; /* size Z1 */
    uint64_t searched; /* grants looked at to find one, ever: tests bound what a search costs */

    /* Of the entry that is being applied. */
    struct fsm_effects *effects; /* NULL: nobody asks */
    struct arena_chunk *arena;   /* strings of the effects */
    struct fsm_command *commands;
    uint32_t commands_capacity;
    uint32_t releases_left;
    uint32_t hand_ons_left;
    struct lock *hand_on_next; /* when the command that runs has its answer, so that effects stand in the order of the grants */
    struct proto_holder holder; /* of the HELD that is being answered */
    char quota_text[PROTO_DETAIL_BYTES_MAX]; /* of the rejection that is being answered */

    struct { /* observer.c */
        const struct fsm_observer *by; /* or NULL */
        fsm_grant_cb trace;            /* or NULL */
        void *ctx;
        struct waiter *oldest, *newest;
        struct ages grants;
    } observed;

    /* digest.c */
    struct object **dirty;
    uint32_t dirty_count;
    uint32_t dirty_capacity;
    uint32_t dirty_hand;
    uint64_t digest_sum;
    struct proto_buffer image;
    bool restoring; /* no object is hashed yet: the check at the end does it (restore.c) */

    /* snapshot.c */
    uint32_t generation : FSM_GENERATION_BITS;
    struct fsm_snapshot *snapshot; /* the running one, or NULL */
};

/* A command on its way through apply.c. */
struct call {
    const struct fsm_command *command;
    uint32_t index;
    uint32_t request_digest; /* of a SESSION command; 0 at level 1 */
    struct session *session; /* of a SESSION command; alive, its secret proven, already asked for change */
};

/* ---- memory (fsm.c): counted, and running out is fatal ---- */

void *fsm_allocate(struct fsm *fsm, size_t size);
void *fsm_reallocate(struct fsm *fsm, void *memory, size_t size_before, size_t size);
void fsm_release(struct fsm *fsm, void *memory, size_t size);
/* A copy; NULL if `size` is 0. */
uint8_t *fsm_copy(struct fsm *fsm, const void *data, size_t size);

/* ---- change.c: birth, change and end of objects ---- */

struct session *fsm_session_change(struct fsm *fsm, const struct session *session);
struct lock *fsm_lock_change(struct fsm *fsm, const struct lock *lock);
void fsm_object_born(struct fsm *fsm, struct object *object, enum object_kind kind);
void fsm_object_gone(struct fsm *fsm, struct object *object);
struct session *fsm_object_session(const struct object *object);
struct lock *fsm_object_lock(const struct object *object);

/* ---- objects.c: finding, making and freeing them, and their links ---- */

struct lock_key {
    const uint8_t *data;
    uint32_t size;
};
int fsm_compare_bytes(const void *left, size_t left_size, const void *right, size_t right_size);
int fsm_lock_compare(const void *key, const struct tree_node *node);       /* struct lock_key */
int fsm_session_compare_id(const void *key, const struct tree_node *node); /* uint64_t */
int fsm_session_compare_digest(const void *key, const struct tree_node *node);
struct session *fsm_session_of_id_node(const struct tree_node *node);
struct session *fsm_session_of_digest_node(const struct tree_node *node);
struct lock *fsm_lock_of_node(const struct tree_node *node);

const struct session *fsm_session_find(const struct fsm *fsm, uint64_t id);
const struct session *fsm_session_find_digest(const struct fsm *fsm, const uint8_t *digest);
const struct lock *fsm_lock_find(const struct fsm *fsm, struct proto_bytes key);
bool fsm_lock_has_waiters(const struct lock *lock);
/* Alive in the entry that is being applied: not ended, and its deadline lies ahead. */
bool fsm_session_alive(const struct fsm *fsm, const struct session *session);
bool fsm_grant_alive(const struct fsm *fsm, const struct grant *grant);
/* The earlier of the session's and the grant's own. */
uint64_t fsm_grant_deadline(const struct grant *grant);

/* With `id`, in the tree of ids; everything else zero. */
struct session *fsm_session_create(struct fsm *fsm, uint64_t id);
void fsm_session_set_owner(struct fsm *fsm, struct session *session, struct proto_bytes owner);
void fsm_session_index(struct fsm *fsm, struct session *session);
void fsm_session_unindex(struct fsm *fsm, struct session *session);
/* It has no grants and no waits any more. */
void fsm_session_free(struct fsm *fsm, struct session *session);
struct lock *fsm_lock_create(struct fsm *fsm, struct proto_bytes key);
/* Empty removes it. From level 3 on it counts for `identity`, which may be NULL. */
void fsm_lock_put_value(struct fsm *fsm, struct lock *lock, struct proto_bytes value,
                        struct fsm_identity *identity);
struct lock_rest *fsm_lock_rest(struct fsm *fsm, struct lock *lock);
/* Nothing keeps it: no holder, waiter, delay or value. */
bool fsm_lock_unused(const struct lock *lock);
void fsm_lock_free(struct fsm *fsm, struct lock *lock);
/* Only its memory: the whole state goes. */
void fsm_lock_discard(struct fsm *fsm, struct lock *lock);
/* Give the rest back if nothing in it is in use. */
void fsm_lock_trim(struct fsm *fsm, struct lock *lock);
/* With its note; everything else zero. */
struct grant *fsm_grant_allocate(struct fsm *fsm, struct proto_bytes note);
/* Only its memory. */
void fsm_grant_discard(struct fsm *fsm, struct grant *grant);
void fsm_grant_link(struct fsm *fsm, struct lock *lock, struct grant *grant);
void fsm_grant_link_session(struct fsm *fsm, struct grant *grant, struct session *session);
void fsm_grant_free(struct fsm *fsm, struct grant *grant);
void fsm_pending_append(struct fsm *fsm, struct lock *lock);
void fsm_pending_remove(struct fsm *fsm, struct lock *lock);
uint64_t fsm_deadline_after(const struct fsm *fsm, uint64_t ms);

/* ---- queue.c ---- */

/* With room for its places, and with copies of value and note; everything else zero. */
struct waiter *fsm_waiter_allocate(struct fsm *fsm, uint32_t places_count, struct proto_bytes value,
                                   struct proto_bytes note);
/* Put place number `index` of the waiter at the end of the lock's queue. */
void fsm_place_link(struct fsm *fsm, struct lock *lock, struct waiter *waiter, uint32_t index);
/* Count the waiter, when all its places are linked. */
void fsm_waiter_link(struct fsm *fsm, struct waiter *waiter);
/* Take it out of all queues, and free it. */
void fsm_waiter_free(struct fsm *fsm, struct waiter *waiter);
/* Only the memory: the whole state goes. A waiter goes with the last of its places. */
void fsm_queue_discard(struct fsm *fsm, struct lock_rest *rest);
uint32_t fsm_place_index(const struct place *place);
bool fsm_place_is_first(const struct place *place);

/* ---- closure.c ---- */

/* NULL if the lock has none. */
const struct closure *fsm_closure_of(const struct lock *lock);
/* Find or create it. The caller sets a deadline in it. */
struct closure *fsm_closure_get(struct fsm *fsm, struct lock *lock);
/* Until then the closure runs. */
uint64_t fsm_closure_until_ms(const struct closure *closure);
/* The lock has lost its holder. `identity` may be NULL. */
void fsm_closure_charge(struct closure *closure, struct fsm_identity *identity);
/* Free it if none of its deadlines runs. */
void fsm_closure_trim(struct fsm *fsm, struct lock *lock);

/* ---- the commands; each fills `ret` ---- */

void fsm_session_open(struct fsm *fsm, const struct call *call, struct answer *ret);
void fsm_session_renew(struct fsm *fsm, const struct call *call, struct answer *ret);
void fsm_session_close(struct fsm *fsm, const struct call *call, struct answer *ret);
void fsm_lock_acquire(struct fsm *fsm, const struct call *call, struct answer *ret);
void fsm_lock_extend(struct fsm *fsm, const struct call *call, struct answer *ret);
void fsm_lock_release(struct fsm *fsm, const struct call *call, struct answer *ret);
void fsm_lock_cancel(struct fsm *fsm, const struct call *call, struct answer *ret);
void fsm_lock_set_value(struct fsm *fsm, const struct call *call, struct answer *ret);
void fsm_force_release(struct fsm *fsm, const struct call *call, struct answer *ret);
void fsm_session_kill(struct fsm *fsm, const struct call *call, struct answer *ret);
void fsm_epoch_raise(struct fsm *fsm, const struct call *call, struct answer *ret);
void fsm_cluster_upgrade(struct fsm *fsm, const struct call *call, struct answer *ret);

/* ---- upgrade.c ---- */

/* A new leader's first entry: no later token is smaller. */
void fsm_token_raise(struct fsm *fsm, uint64_t token_floor);

/* ---- succession.c ---- */

/* Nothing is granted yet. */
bool fsm_is_quiet(const struct fsm *fsm);
/* Until then the lock behaves as during a lock-delay. */
void fsm_quiet_close(struct fsm *fsm, struct lock *lock);
/* Undo that if nobody waits for the lock now. */
void fsm_quiet_leave(struct fsm *fsm, struct lock *lock);

/* ---- lock.c ---- */

struct grant_wish {
    uint8_t mode;
    uint16_t permits;
    uint16_t limit;
    uint64_t ttl_ms;
    uint64_t min_hold_ms;
    struct proto_bytes note;
};
struct grant_wish fsm_acquire_wish(const struct proto_lock_acquire *body);
/* The lock's mode and holders admit it now. */
bool fsm_lock_admits(const struct fsm *fsm, const struct lock *lock, const struct grant_wish *wish);
/* Admitted already; the session is alive. */
struct grant *fsm_grant_create(struct fsm *fsm, struct lock *lock, struct session *session,
                               const struct grant_wish *wish);
/* Take the grant out of the lock and free it. The caller hands the lock on. */
void fsm_grant_end(struct fsm *fsm, struct grant *grant);
void fsm_answer_grant(const struct grant *grant, struct answer *ret);
/* `lock` may be NULL in the quiet time. `key_index` is its place among the keys of the request. */
void fsm_answer_held(struct fsm *fsm, const struct lock *lock, uint32_t key_index, struct answer *ret);

/* ---- several_keys.c ---- */

void fsm_several_acquire(struct fsm *fsm, const struct call *call, struct answer *ret);
bool fsm_several_would_wait(const struct fsm *fsm, const struct proto_lock_acquire *body);

/* ---- min_hold.c ---- */

void fsm_min_hold_begin(struct fsm *fsm, const struct grant *grant, uint64_t min_hold_ms);
void fsm_min_hold_end(struct fsm *fsm, struct lock *lock);

/* ---- hand_on.c ---- */

/* Grant to those at the front of the queue as the mode admits. May free the lock: it is not to be used after. */
void fsm_lock_hand_on(struct fsm *fsm, struct lock *lock);
/* A waiter has left this lock's queue because of another lock. May free the lock. */
void fsm_lock_hand_on_later(struct fsm *fsm, struct lock *lock);
/* Go on with the locks whose handing on ran out of its share of an earlier entry. */
void fsm_pending_run(struct fsm *fsm);
/* It is first in all its queues, and all its locks admit it. */
bool fsm_waiter_can_be_granted(const struct fsm *fsm, const struct waiter *waiter);
/* Or grant the free lock to the client whose session it was, if it waits for it. The caller hands the lock on.
 * @param token  of the grant that has ended */
void fsm_lock_delay_begin(struct fsm *fsm, struct lock *lock, const struct session *session, uint64_t token);
void fsm_lock_delay_end(struct fsm *fsm, struct lock *lock);
/* Only a lock-delay closes the lock, and the end of an earlier session of the same client began it. */
bool fsm_lock_delay_is_of(const struct lock *lock, const struct session *session);
/* Its min_hold has ended: if a lock-delay runs and its client waits, grant it. The caller hands the lock on. */
void fsm_lock_delay_resume(struct fsm *fsm, struct lock *lock);
/* Take `work` from a share of the entry, or what is left of it. */
void fsm_share_spend(uint32_t *share, uint32_t work);

/* ---- waiter.c ---- */

/* Queue the call's acquire at these locks, one for each of its keys. */
struct waiter *fsm_waiter_create(struct fsm *fsm, struct lock *const *locks, uint32_t count,
                                 const struct call *call);
/* Leave all queues with `answer`, tell it, and free the waiter. The caller hands `lock` on, which is one of its locks. */
void fsm_waiter_end(struct fsm *fsm, struct waiter *waiter, const struct lock *lock, const struct answer *answer);
/* End it with only a status, and hand its locks on. */
void fsm_waiter_give_up(struct fsm *fsm, struct waiter *waiter, enum proto_status status);
struct grant_wish fsm_waiter_wish(const struct waiter *waiter);

/* ---- ending.c ---- */

void fsm_session_end(struct fsm *fsm, struct session *session, enum proto_end_reason reason,
                     struct proto_bytes detail);
/* Free ended sessions with their waits and grants, as many as this entry still may. */
void fsm_ending_run(struct fsm *fsm);
/* Free a grant whose session has ended, with the lock-delay if that is due; hands the lock on. */
void fsm_grant_end_with_session(struct fsm *fsm, struct grant *grant);

/* ---- expiry.c ---- */

void fsm_expiry_run(struct fsm *fsm);

/* ---- history.c ---- */

struct record *fsm_history_find(const struct session *session, uint64_t request_id);
bool fsm_history_full(const struct fsm *fsm, const struct session *session);
/* The client asks no more for the answers up to `floor` and in `ranges`. */
void fsm_history_acknowledge(struct fsm *fsm, struct session *session, uint64_t floor,
                             const struct proto_ack_ranges *ranges);
bool fsm_history_acknowledged(const struct session *session, uint64_t request_id);
/* Remember what a request was answered; QUEUED: that it waits. Its id is not known yet. */
void fsm_history_remember(struct fsm *fsm, struct session *session, const struct record *record);
/* A waiting request is answered. */
void fsm_history_finish(struct fsm *fsm, struct session *session, uint64_t request_id,
                        const struct answer *answer);
/* Forget one record, or every finished one. */
void fsm_history_forget(struct fsm *fsm, struct session *session, uint64_t request_id);
void fsm_history_forget_finished(struct fsm *fsm, struct session *session);
void fsm_history_free(struct fsm *fsm, struct session *session);

/* ---- query.c ---- */

struct proto_holder fsm_holder_of(const struct fsm *fsm, struct cluster_time as_of, const struct grant *grant);

/* ---- answer.c ---- */

void fsm_answer_status(struct answer *ret, enum proto_status status);
void fsm_answer_limit(const struct fsm *fsm, struct answer *ret, enum proto_status status, enum fsm_detail detail);
const char *fsm_detail_text(uint8_t detail);
bool fsm_detail_known(uint64_t detail);
/* The reply that `answer` stands for; strings as they are in the answer. */
void fsm_answer_reply(const struct answer *answer, uint64_t id, uint64_t time_ms,
                      struct proto_reply *ret_reply);

/* ---- effects.c; none does anything if nobody asks for effects ---- */

void fsm_effect_reply(struct fsm *fsm, const struct call *call, const struct answer *answer,
                      uint64_t time_ms);
void fsm_effect_queued(struct fsm *fsm, const struct call *call);
void fsm_effect_wait_ended(struct fsm *fsm, const struct waiter *waiter, const struct answer *answer);
void fsm_effect_grant_lost(struct fsm *fsm, const struct grant *grant, enum proto_end_reason reason,
                           struct proto_bytes detail);
void fsm_effect_session_ended(struct fsm *fsm, const struct session *session, enum proto_end_reason reason,
                              struct proto_bytes detail);
void fsm_arena_reset(struct fsm *fsm);
void fsm_arena_done(struct fsm *fsm);

/* ---- observer.c; call each before the change ---- */

void fsm_observe_grant(struct fsm *fsm, const struct lock *lock, const struct grant *grant);
void fsm_observe_grant_end(struct fsm *fsm, const struct grant *grant, enum proto_end_reason reason);
void fsm_observe_wait(struct fsm *fsm, struct waiter *waiter);
void fsm_observe_wait_end(struct fsm *fsm, const struct waiter *waiter);
void fsm_observe_renewal(const struct fsm *fsm, const struct session *session);
void fsm_observe_session_end(const struct fsm *fsm, enum proto_end_reason reason);
/* Of a grant that is linked. `end` NULL: it begins. */
void fsm_trace_grant(const struct fsm *fsm, const struct grant *grant, const enum proto_end_reason *end);

/* ---- image.c, digest.c ---- */

void fsm_image_globals(const struct fsm *fsm, struct proto_buffer *out);
void fsm_image_object(const struct object *object, struct proto_buffer *out);
uint64_t fsm_image_hash(const void *image, size_t size);
void fsm_dirty_add(struct fsm *fsm, struct object *object);
void fsm_dirty_remove(struct fsm *fsm, struct object *object);
/* Keep the number of changed objects bounded; once per entry. */
void fsm_dirty_trim(struct fsm *fsm);

/* ---- snapshot.c, restore.c ---- */

/* The object is about to change or go: write it as it was, if the running snapshot does not have it. */
void fsm_snapshot_preserve(struct fsm *fsm, struct object *object);

/* ---- restore_object.c, restore_lock.c ---- */

struct restore_links; /* what is linked once every object is there */
/* Build the object of an image. @return NULL, or what is wrong with it. */
const char *fsm_restore_globals(struct fsm *fsm, const void *image, size_t size);
const char *fsm_restore_session(struct fsm *fsm, struct restore_links *links, const void *image, size_t size);
/* A request digest that is there, so not 0. */
uint32_t fsm_restore_request_digest(struct cursor *in);
const char *fsm_restore_lock(struct fsm *fsm, struct restore_links *links, const void *image, size_t size);

/* ---- restore_link.c ---- */

struct restore_links *fsm_restore_links_create(void);
void fsm_restore_links_free(struct restore_links *links);
/* Link grants and waiters to their sessions and build the lists that images do not have.
 * @return NULL, or what is wrong. */
const char *fsm_restore_link(struct fsm *fsm, struct restore_links *links);

/* ---- invariants.c ---- */

/* fsm_invariant_broken() but for the shape of the trees, which no image can break. */
const char *fsm_rule_broken(struct fsm *fsm);

#endif
