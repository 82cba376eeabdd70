/* The core's parts and what they know of each other. Private to client/c/core/.
 *
 * A part calls only functions of parts that stand below it:
 *
 *   requests.c            what callers ask for
 *   client_core.c         the connection, the time, the end; a turn after every input
 *   reply_received.c      what a reply or an event changes
 *   call_send.c           which requests go out now
 *   call_version.c        what becomes of requests that the connection's version cannot carry
 *   route.c               which node to talk to
 *   route_race.c          whether the leader answers as soon as the first endpoint
 *   route_relay.c         whether to go through a follower
 *   route_addresses.c     which addresses are known
 *   client_formation.c    which formation of the cluster that node has to belong to
 *   verify.c              whether grants still live
 *   call_due.c            what a caller is told when no answer comes
 *   holds.c               grants and their certain time
 *   client_session.c      opening, resuming, renewing, losing the session
 *   call.c                requests: ids, lists, their end
 *   answered.c            which ids are finished
 *
 * All of them read the state in struct lsc_core. No part but client_core.c calls back: the others only note which calls have
 * finished and what is lost, and lsc_deliver() tells it when their work is done. */
#ifndef LOCKSTEP_CLIENT_C_CORE_CLIENT_INTERNAL_H
#define LOCKSTEP_CLIENT_C_CORE_CLIENT_INTERNAL_H

#include <sys/queue.h>

#include "client/c/core/answered.h"
#include "client/c/core/client_core.h"
#include "client/c/core/lease.h"
#include "client/c/core/result.h"
#include "common/buffer.h"
#include "protocol/decode.h"

enum {
    ROUTE_ADDRESSES_MAX = 32,       /* the configured endpoints and what leaders' hints added */
    ROUTE_REDIRECTS_MAX = 2,        /* hints followed at once; then with backoff, so that two wrong hints can not spin */
    ROUTE_AVOID_MS = 1000,          /* so long a hint to an address that has just failed is not followed */
    ROUTE_PATIENCE_MS = 200,        /* so long to twice so long a node that knows no leader is given to learn of one */
    ROUTE_DETOURS_MAX = 2,          /* attempts that prefer trusted addresses; then all take turns */
    ROUTE_PROBE_ROUND = 0,          /* of a greeting for route_relay.c; those of client_formation.c begin with 1 */
    ROUTE_HEARTBEAT_MS_MIN = 20,
    ROUTE_HEARTBEAT_MS_MAX = 60000, /* whatever a node says */
    ROUTE_HEARTBEATS_PER_TTL = 12,  /* two silent ones, a sixth of the TTL, give a dead connection up */
    ROUTE_KEEPALIVE_MS = 20000, /* a third of the default time after which a node closes an idle connection */
    RACE_DELAY_MS = 5,          /* a node in the same network has answered by then */

    CALL_SENT_MAX = 1000,       /* unanswered at a time on one connection */
    CALL_WINDOW_MAX = 900,      /* places in the session's window: room for ordinary requests, */
    CALL_WINDOW_URGENT = 1010,  /* and for those that make room; both below FSM_WINDOW_REPLIES_MAX */
    CALL_WINDOW_RENEW = 600,    /* above it the session is renewed by session.open, which takes no room */
    CALL_WINDOW_RANGES = 300,   /* with more ids above the floor, requests acknowledge ranges */
    CALL_RETRY_MS_MAX = 2000,   /* whatever a node says */

    CLOSE_MS_MAX = 2000, /* for session.close when the client ends */

    GRANTS_FEW = 4,     /* need no table, whose slots would all miss the processor's cache */
    GRANT_SLOTS = 4096, /* of a table; tokens of one leader are consecutive, and so fill it evenly */
};
/* The first id of requests that belong to no session; those in the session stay below. */
#define CALL_OTHER_IDS (UINT64_C(3) << 62)
_Static_assert((int)ROUTE_ADDRESSES_MAX <= 32, "each address has a bit in route.full");
_Static_assert(ROUTE_ADDRESSES_MAX >= LOCKSTEP_ENDPOINTS_MAX + 3, "a place beside the one in use and the one that failed");
_Static_assert((int)CALL_WINDOW_URGENT + 1 < (int)FSM_WINDOW_REPLIES_MAX, "requests that make room always have room");

/* ---- calls ---- */

struct call_list {
    struct lsc_call *first;
    struct lsc_call *last;
    struct boot_time limited_since; /* a limit keeps all of it out; BOOT_NEVER: none does */
};

/* A call's life. It is in exactly one list until lsc_call_end(), and freed by lsc_deliver().
 *
 *                +------------ disconnect ---------+
 *                v                                 |
 *              ready -- lsc_calls_send() --> sent -+-- reply --> ended --> (freed)
 *                ^                ^                |
 *                +---- delayed <--|-- "retry" -----+
 *                                 |
 *   (new) --> one of six lists ---+
 *
 * What was never sent waits in one list for each condition that keeps it out. If the first call of a list has to wait for
 * a leader, the session or its window, so do those behind it. So a turn costs the same however many calls wait. */
enum call_place {
    CALL_READY,   /* what opens, renews or closes the session, and what is sent again */
    CALL_LOCAL,   /* never sent: what any node answers, */
    CALL_QUERY,   /* other queries and administration, */
    CALL_ACQUIRE, /* acquires, renewals by the caller, and who waits for the session, */
    CALL_CHANGE,  /* extends and values, */
    CALL_RELEASE,
    CALL_CANCEL,
    CALL_SENT,
    CALL_DELAYED,
    CALL_PLACES,
    CALL_ENDED = CALL_PLACES
};

struct lsc_call {
    struct lsc_call *next, *prev;
    enum call_place place;
    uint64_t number;        /* in the order in which calls began */
    struct proto_request request; /* id 0: none given yet. Strings point into `bytes` */
    const struct proto_operation *operation;
    bool in_session;        /* SESSION operations, and the wait for a session to be there */
    bool waits_for_session; /* nothing to send: ends when the session is open */
    bool verifies;          /* a query of verify.c */
    bool needs_version_3;
    bool finished;          /* in core->finished */
    bool abandoned;         /* an acquire whose caller has gone: what it gets is given back */
    bool lasting;           /* an acquire that no outage ends (call_due E4) */
    bool ambiguous;         /* an earlier sending may have been executed, and was not answered */
    bool counted;           /* in extends_pending; of a renewal: its TTL is the session's */
    bool given_up;          /* counted in its grant's given_up: its caller was told that nobody knows */
    int refusal;            /* what it was refused with before the next attempt; LOCKSTEP_OK: it was not */
    char *refusal_text;     /* the limit that refused it last, as the node says; NULL: none did */
    struct boot_time begun; /* when it was asked for */
    uint64_t begun_after;   /* how many messages had been heard by then */
    struct boot_time sent_at; /* the first sending of this id: t0 of lease.h */
    struct boot_time due;     /* when its caller is told, whatever has come; BOOT_NEVER in the background */
    struct boot_time wait_end; /* of acquire, by this machine's clock; BOOT_NEVER: it waits without an end */
    struct boot_time retry_at; /* in CALL_DELAYED */
    struct boot_time limited_since; /* a node refuses it for a limit; BOOT_NEVER: none does */
    struct lsc_grant *grant;   /* of extend, release, set_value; counted */
    void *hold_user;           /* of acquire */
    bool is_part;              /* it changes one key of a lock with several; the calls for the others have the same `user` */
    void *user;
    lsc_done_cb done; /* NULL: nobody waits for it (any more) */
    struct lsc_call **slot; /* it opens, renews or closes the session, which refers to it here until it ends; or NULL */
    /* in core->finished: */
    struct lsc_call *next_finished;
    lsc_done_cb told; /* `done`, to be called with */
    struct lsc_outcome outcome;
    char *detail; /* its own copy; NULL: "" */
    struct proto_reply *kept_reply; /* that of a lock which is held back (client_formation F3); or NULL */
    uint8_t bytes[];
};

/* ---- route ---- */

enum route_state {
    ROUTE_IDLE,       /* nothing to connect for */
    ROUTE_WAITING,    /* until `due`, before the next attempt */
    ROUTE_CONNECTING, /* until `due` */
    ROUTE_GREETING,   /* connected, hello sent; until `due` */
    ROUTE_READY,
};

struct route_relay {
    bool active; /* the connected node relays for us */
    struct boot_time probe_at;
    const char *direct; /* the leader has answered there: one of `addresses`; or NULL */
};

struct route_race {
    enum { RACE_OVER, RACE_PLANNED, RACE_RUNS } state;
    struct boot_time begun;
    struct boot_time due; /* of the rivals' start, or of the end */
};

struct route {
    enum route_state state;
    struct route_race race;
    struct route_relay relay;
    uint64_t connection_number; /* of the last hello */
    uint64_t features;          /* of the last node that accepted one */
    uint32_t doubted;           /* one bit for each address whose last attempt failed, or that a node has only named */
    const char *last_reached;   /* the last address that accepted a hello, unless it has failed since; or NULL. The end of a
                                 * relay does not count: it may be the leader's fault */
    unsigned detours;           /* since a leader has answered */
    char *addresses[ROUTE_ADDRESSES_MAX];
    unsigned addresses_count;
    unsigned configured_count;
    unsigned replaced_count; /* learned ones that made room for others */
    unsigned next;        /* the address of the next attempt without a hint */
    const char *target;   /* the address of this attempt: one of `addresses` */
    struct boot_time due;   /* in ROUTE_READY at a node that does not lead: how long to wait for it to name one */
    unsigned attempt;     /* since a leader has answered, or a node was given time to name one */
    unsigned redirects;   /* likewise */
    const char *avoid;    /* the address that failed last, */
    struct boot_time avoid_until;
    /* of the node that is connected */
    uint64_t version; /* of the protocol, as agreed */
    struct boot_time ready_at; /* of its hello, */
    uint64_t ready_after;      /* and how many calls had begun by then */
    uint64_t formation_id; /* 0: it did not name one */
    uint64_t node_id;
    uint64_t leader_id; /* whom it takes for the leader */
    char leader_address[PROTO_ADDRESS_BYTES_MAX + 1];
    bool leads; /* as far as we know; or it relays to the leader */
    uint64_t heartbeat_ms;
    struct boot_time heard_at; /* or when something began to be awaited */
    struct boot_time said_at;  /* the last sending */
    bool pinged;
    struct boot_time pinged_at;
    /* why there is no connection */
    struct boot_time lost_at; /* since when no leader is at hand; BOOT_NEVER: one is */
    const char *hinted;       /* the leader's address, as a node said since then: one of `addresses`; or NULL */
    int failure;              /* LOCKSTEP_UNREACHABLE, or what every endpoint said: WRONG_CLUSTER, UNSUPPORTED */
    unsigned failure_streak;  /* attempts in a row that ended with `failure`, other than UNREACHABLE */
    char failure_text[DETAIL_BYTES]; /* of the last attempt */
    char *failures[ROUTE_ADDRESSES_MAX]; /* of the last attempt at each address; NULL: there was none since a leader answered */
    struct boot_time full_since; /* the leader has no room for our connection; BOOT_NEVER: it has, or is not known */
    uint32_t full; /* one bit for each address whose node had no room for another connection at that attempt */
};

/* ---- formation ---- */

enum formation_state {
    FORMATION_IDLE,    /* nobody has asked for a lock */
    FORMATION_WANTED,  /* somebody has, and no node has named its formation */
    FORMATION_ASKING,  /* endpoints outside the member list are greeted; locks are held back */
    FORMATION_SETTLED, /* late answers still count */
};

struct formation {
    enum formation_state state;
    uint64_t id;          /* 0: not known */
    uint64_t replaced_id; /* the one that it continues after a restore; 0: none */
    uint32_t members;     /* one bit for each configured endpoint that belongs to it */
    unsigned round;       /* answers to earlier ones are ignored */
    unsigned pending;     /* answers of this round that have not come */
    struct lsc_call *held; /* acquires whose callers do not have their locks yet, by next_finished */
    struct boot_time due;  /* until then; BOOT_NEVER if there are none */
};
_Static_assert((int)LOCKSTEP_ENDPOINTS_MAX <= 32, "each endpoint has a bit in formation.members");

/* ---- session ---- */

enum session_state {
    SESSION_NONE, /* being opened, if `opener` is under way */
    SESSION_OPEN,
    SESSION_ENDED,   /* an adopted one, for good */
};

struct session {
    enum session_state state;
    bool adopted;
    bool renews; /* by itself; an adopted one only once it was told to */
    bool shared; /* other processes have its secret, or had it first */
    uint64_t id;
    uint8_t secret[PROTO_SECRET_BYTES]; /* for the client's whole life, so that a lock-delay does not shut it out */
    char owner[PROTO_OWNER_BYTES_MAX + 1]; /* an adopted one has those of who opened it */
    uint64_t lock_delay_ms;
    uint64_t ttl_ms;          /* that is asked for, */
    uint64_t answered_ttl_ms; /* and that of the answer which was executed last; 0: none yet */
    struct lsc_call *opener;  /* session.open, session.get of an adopted one, or NULL */
    bool resuming;            /* `opener` takes it up on another connection */
    bool unheard;             /* it may have been opened: an answer was lost with its connection */
    struct lsc_call *paired;  /* client_session S7: the acquire that was sent with `opener`, until that is answered; or NULL */
    bool pair_sent;           /* as `paired`, but also if the acquire has ended meanwhile */
    bool stray_pair;          /* client_session S8 */
    struct lsc_call *last_release; /* of a caller, until it ends; or NULL */
    bool close_sent;
    bool awaits_release;           /* lsc_core_await_release() */
    struct lsc_call *renewal; /* the renewal that is under way by itself, or NULL */
    struct lsc_call *closer;  /* session.close, or NULL */
    struct boot_time renew_at;
    struct boot_time renewed_from; /* when the last renewal that was answered was sent */
    bool dated;                   /* `deadline` is known, */
    struct cluster_time deadline;
    struct cluster_time as_of;    /* by the entry of this time, */
    uint64_t dated_by;            /* as told by this message */
    bool loss_told;               /* of the certain time that ran out last */
    enum lockstep_lost_reason lost; /* not 0: session_lost() is to be called */
    int close_result;             /* how its end was answered, when the core closes */
    int failure;                  /* why it can not be opened; LOCKSTEP_OK */
    char failure_text[DETAIL_BYTES];
};

/* ---- locks ---- */

/* A grant's life, as this process knows it.
 *
 *   held --+--> uncertain   lsc_grant_lose(): its certain time is nearly up. Not a holder any more; once the time is
 *     ^    |      |         up and the cluster is reached, each hold of it is released there.
 *     +----|------+         a new acquire joined it: for that one it is held
 *          +--> ended       the cluster said so, or its session has ended
 *
 * The cluster counts how often a grant was entered. Each hold is one of these, and is released exactly once: by its user,
 * when it is freed, or, if it was lost to uncertainty, later (it is "owed"). So what is released never takes away what
 * another acquire, perhaps one under way, has entered. */
enum grant_state { GRANT_HELD, GRANT_UNCERTAIN, GRANT_ENDED };

struct lsc_grant {
    struct lsc_grant *next, *prev;
    LIST_ENTRY(lsc_grant) in_slot; /* of core->few_grants or core->grants_by_token */
    enum grant_state state;
    unsigned references; /* holds and calls, and one while anything is owed */
    unsigned owed;       /* releases, due at `owed_at` */
    struct boot_time owed_at;
    uint64_t session_id;
    uint64_t token;
    uint64_t fence;
    bool unknown; /* adopted or joined, and it may have a lease of its own that we do not know, until an extend is answered */
    bool verifying; /* a query of verify.c is under way */
    bool has_lease; /* of its own: */
    uint64_t lease_ttl_ms;
    struct cluster_time lease_deadline;
    struct cluster_time lease_as_of;
    uint64_t lease_by; /* as session.dated_by */
    unsigned extends_pending; /* under way: until they are answered the lease may end as early as the shortest of */
    struct boot_time cap;     /* them says (cap_of()) */
    uint64_t cap_ttl_ms; /* the shortest that an extend under way has asked for */
    unsigned given_up; /* extends and values that go on without their callers: what is asked for later waits (call_due E2) */
    struct lsc_hold *first_hold;
    char key[];
};

struct lsc_hold {
    struct lsc_hold *next, *prev; /* in its grant */
    struct lsc_grant *grant;
    struct lsc_hold *whole, *also; /* the first and the next part of its lock (holds G5) */
    bool released; /* asked for, or owed and sent */
    bool told;     /* it is lost, */
    enum lockstep_lost_reason lost; /* not 0: it is in core->losses */
    TAILQ_ENTRY(lsc_hold) in_losses;
    bool owed;     /* its release is in grant->owed */
    struct boot_time until; /* told: when its certain time ends */
    void *user;
};

/* ---- core ---- */

struct lsc_core {
    struct lsc_config config;
    struct lsc_output output;
    char *owner;
    uint64_t cluster_id; /* whose nodes are talked to; 0: not known yet */
    struct route route;
    struct formation formation;
    struct session session;
    struct lease_clock clock;
    struct call_list lists[CALL_PLACES]; /* ready and sent in order of id, the others in order of number */
    uint64_t calls_begun;
    unsigned calls_count;
    unsigned session_calls; /* calls that need a session */
    unsigned leader_calls;  /* calls that only a leader answers */
    unsigned version_3_calls;
    unsigned sent_count;
    uint64_t next_id;
    struct answered answered; /* of the ids above the floor */
    bool forgets_ranges;      /* the cluster has feature level 2: what is acknowledged in ranges takes no room */
    struct boot_time level_at; /* when to ask for the level again */
    uint64_t other_ids_count;
    uint64_t answers_count; /* messages heard, on all connections */
    uint64_t floor_limit;       /* of an adopted session: no floor above it, */
    uint64_t floor_limit_until; /* up to this id */
    struct lsc_call *finished, *finished_last; /* told, ended or both, in the order in which it came up */
    TAILQ_HEAD(, lsc_hold) losses;  /* hold_lost() is to be called for them */
    char loss_detail[DETAIL_BYTES]; /* what the event said that took it away; "" */
    bool is_limited; /* limited() is to be called with */
    char limit_detail[DETAIL_BYTES];
    struct boot_time limit_told_until; /* and not again before */
    struct boot_time calls_due; /* not later than the earliest due or retry_at of all calls */
    struct lsc_grant *grants;
    size_t grants_count;
    LIST_HEAD(grant_slot, lsc_grant) few_grants; /* up to GRANTS_FEW; the others are in */
    struct grant_slot *grants_by_token;          /* GRANT_SLOTS; NULL until it is needed */
    unsigned held_count;    /* grants in GRANT_HELD */
    unsigned owing_count;   /* grants that owe releases */
    bool joined_unknown;    /* a grant was first heard of by an acquire that joined it */
    struct boot_time leases_due; /* not later than the earliest loss by a grant's own lease */
    struct proto_buffer in;
    struct proto_buffer out;
    struct proto_buffer scratch;
    struct proto_incoming incoming; /* the message that was read last, until its answers are delivered */
    struct proto_rows *rows;        /* and its rows */
    bool closing;
    bool keep_session;
    bool closed;
    int close_result;
    void *close_user;
    lsc_done_cb close_done;
    struct boot_time close_due;
};

static inline uint64_t lsc_random(struct lsc_core *core)
{
    uint64_t bits = 0;
    core->output.random(core->output.ctx, &bits, sizeof(bits));
    return bits;
}

/* client_core.c */
/* A turn is both: decide after an input (session, route, what is due, what is sent); then tell the driver and its callers. */
void lsc_decide(struct lsc_core *core, struct boot_time now);
void lsc_deliver(struct lsc_core *core);

/* call.c */
/* A call for the request's kind, `stale` and body, in no list yet. It has its own strings. It refers to the grant, which may be
 * NULL. NULL: no memory. */
struct lsc_call *lsc_call_create(struct lsc_core *core, struct boot_time now, const struct proto_request *request,
                                 struct lsc_grant *grant);
void lsc_call_begin(struct lsc_core *core, struct lsc_call *call);
/* Both, for a call that nobody waits for. `grant` and `slot` may be NULL. */
struct lsc_call *lsc_call_background(struct lsc_core *core, struct boot_time now, const struct proto_request *request,
                                     struct lsc_grant *grant, struct lsc_call **slot);
/* The answer to whoever waits; the call may go on without. `outcome` is copied, but for the reply. */
void lsc_call_tell(struct lsc_core *core, struct lsc_call *call, const struct lsc_outcome *outcome);
/* The same, and it is over. */
void lsc_call_end(struct lsc_core *core, struct lsc_call *call, const struct lsc_outcome *outcome);
void lsc_call_fail(struct lsc_core *core, struct lsc_call *call, int result, const char *detail);
/* Put it into core->finished, unless it is there. */
void lsc_call_finish(struct lsc_core *core, struct lsc_call *call);
/* Ask again later, with the same id; or end it, if nobody waits for its answer any more. */
void lsc_call_delay(struct lsc_core *core, struct boot_time now, struct lsc_call *call, uint64_t wait_ms);
/* Ask again as soon as there is a leader; or end it, as above. */
void lsc_call_again(struct lsc_core *core, struct lsc_call *call);
/* It may have been executed, and no answer came. @return true if it may be sent again; else it has ended. */
bool lsc_call_ambiguous(struct lsc_core *core, struct lsc_call *call);
struct lsc_call *lsc_call_find_sent(struct lsc_core *core, uint64_t id);
void lsc_call_sent(struct lsc_core *core, struct lsc_call *call);
void lsc_calls_disconnected(struct lsc_core *core);
/* Whether all that are sent can be sent again. */
bool lsc_calls_are_repeatable(const struct lsc_core *core);
/* The open before the paired acquire was rejected, so the acquire has no effect: it waits for a session again. */
void lsc_call_unpair(struct lsc_core *core);
/* End every call that wants an answer and was never sent. */
void lsc_calls_fail_unsent(struct lsc_core *core, int result, const char *detail);
/* End every call of the session. */
void lsc_calls_fail_session(struct lsc_core *core, int result, const char *detail);
void lsc_calls_fail_all(struct lsc_core *core, int result);
/* How many calls of the last release are under way, for this grant unless it is NULL. */
unsigned lsc_calls_last_releases(const struct lsc_core *core, const struct lsc_grant *grant);
uint64_t lsc_calls_floor(const struct lsc_core *core);
/* How many places of its window the session takes, as far as this client knows. */
uint64_t lsc_window_used(struct lsc_core *core);
/* It has to wait for an earlier one on its grant, whose caller has gone (call_due E2). */
bool lsc_call_is_behind(const struct lsc_call *call);
/* How many taken places leave room for this one. */
unsigned lsc_call_window(const struct lsc_call *call);
/* An id for a request that belongs to no session. */
uint64_t lsc_other_id(struct lsc_core *core);
bool lsc_call_any_node(const struct lsc_call *call);
bool lsc_call_changes_grant(const struct lsc_call *call);

/* call_due.c */
void lsc_calls_expire(struct lsc_core *core, struct boot_time now);
/* A limit of a node or the cluster keeps it out for now. */
void lsc_call_limited(struct lsc_core *core, struct boot_time now, struct lsc_call *call);
/* A limit has kept something back since then: tell the user if that is long ago. */
void lsc_limit_lasts(struct lsc_core *core, struct boot_time now, struct boot_time since, const char *detail);
/* The session's window, or a limit that keeps it from being opened, keeps out all calls of this list. */
void lsc_calls_limited(struct lsc_core *core, struct boot_time now, enum call_place place);
/* BOOT_NEVER: no limit keeps it out. */
struct boot_time lsc_call_limited_since(const struct lsc_core *core, const struct lsc_call *call);
/* The caller has gone: give back or cancel whatever comes of the acquire. Ends it if nothing can come. */
void lsc_acquire_abandon(struct lsc_core *core, struct boot_time now, struct lsc_call *call);
/* Tell the callers of all acquires, or only of the lasting ones, this result, and abandon them. */
void lsc_acquires_abandon(struct lsc_core *core, struct boot_time now, bool lasting_only, int result,
                          const char *detail);

/* call_version.c */
void lsc_calls_settle_version(struct lsc_core *core, struct boot_time now);

/* call_send.c */
void lsc_calls_send(struct lsc_core *core, struct boot_time now);

/* route_addresses.c */
bool lsc_route_init(struct lsc_core *core);
void lsc_route_done(struct lsc_core *core);
/* The address as one of ours, or NULL if it is none. */
const char *lsc_route_learn(struct route *route, struct proto_bytes address);
void lsc_route_forget_failures(struct route *route);
/* Its bit in route.doubted; 0 if the address is NULL or not known. */
uint32_t lsc_route_bit(const struct route *route, const char *address);

/* route_race.c */
/* The first attempt of all begins. */
void lsc_race_begin(struct lsc_core *core, struct boot_time now);
/* The one connection has its hello. */
void lsc_race_answered(struct lsc_core *core, struct boot_time now);
/* By a rival whose first bytes these are. */
bool lsc_race_is_won(struct lsc_core *core, const void *data, size_t size);
void lsc_race_tick(struct lsc_core *core, struct boot_time now);
struct boot_time lsc_race_deadline(const struct lsc_core *core);

/* route_relay.c */
bool lsc_route_trusts(const struct route *route, struct boot_time now, const char *address);
/* The leader is wanted, and the connected node does not lead: perhaps use it as a relay. */
void lsc_relay_consider(struct lsc_core *core, struct boot_time now);
/* @return the leader's address if it is time to move there; else NULL. */
const char *lsc_relay_settle(struct lsc_core *core, struct boot_time now);
void lsc_relay_greeted(struct lsc_core *core, const struct lsc_greeting *greeting);
struct boot_time lsc_relay_deadline(const struct lsc_core *core);
/* Where any node serves: the address that most likely works now. NULL: take the next one in turn. */
const char *lsc_relay_detour(struct route *route, struct boot_time now);

/* route.c */
/* The connection is another one from now on, whose hello is sent. `address` is one of route.addresses. */
void lsc_route_replace(struct lsc_core *core, struct boot_time now, const char *address);
void lsc_route_settle(struct lsc_core *core, struct boot_time now);
/* Whatever has come by now was heard: ask a silent node whether it lives, or give it up. */
void lsc_route_judge_silence(struct lsc_core *core, struct boot_time now);
void lsc_route_heard(struct lsc_core *core, struct boot_time now);
/* The greeting has been read. */
void lsc_route_greeted(struct lsc_core *core, struct boot_time now, struct proto_bytes body);
/* The connection, or the attempt at one, has ended by itself. */
void lsc_route_dropped(struct lsc_core *core, struct boot_time now, int result, const char *why);
/* The node tells who leads now; 0: nobody that it knows of. */
void lsc_route_told(struct lsc_core *core, struct boot_time now, uint64_t leader_id, struct proto_bytes address);
/* The node does not lead (any more); a hint, or 0 and nothing. */
void lsc_route_moved(struct lsc_core *core, struct boot_time now, uint64_t leader_id, struct proto_bytes address);
/* A leader has answered: all is well. */
/* Why there is no leader at hand: "a:1: connection refused, b:1 does not lead and knows no leader"; "" if no attempt has ended. */
void lsc_route_failures(const struct lsc_core *core, char *ret_text, size_t size);
/* What the leader answers if it has no room for another connection; else NULL. If no node has named a leader, every known address
 * must answer so. */
const char *lsc_route_full_leader(const struct lsc_core *core);
void lsc_route_served(struct lsc_core *core);
/* Close the connection, and say hello to the same node again. */
void lsc_route_reconnect(struct lsc_core *core, struct boot_time now);
/* What came is no protocol: drop the connection. */
void lsc_route_broken(struct lsc_core *core, struct boot_time now, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void lsc_route_awaits(struct lsc_core *core, struct boot_time now);
struct boot_time lsc_route_deadline(const struct lsc_core *core);

/* client_formation.c */
/* Whether a node of this formation may be talked to. */
bool lsc_formation_admits(const struct lsc_core *core, uint64_t formation_id);
/* @return true if the formation continues ours after a restore: from now on it is ours. */
bool lsc_formation_follow(struct lsc_core *core, struct boot_time now, uint64_t formation_id, uint64_t replaced_id);
/* The node that is connected is admitted. */
void lsc_formation_join(struct lsc_core *core, const struct proto_hello_reply *hello);
/* Somebody asks for a lock. */
void lsc_formation_want(struct lsc_core *core);
void lsc_formation_settle(struct lsc_core *core, struct boot_time now);
void lsc_formation_greeted(struct lsc_core *core, struct boot_time now, const struct lsc_greeting *greeting);
/* Take a finished call that would give its caller a lock too early. @return whether it did. */
bool lsc_formation_holds_back(struct lsc_core *core, struct lsc_call *call);
/* Locks that are lost go to their callers, who then hear of the loss. */
void lsc_formation_give_lost(struct lsc_core *core);
/* Give back all locks that are held back; their callers get this result. */
void lsc_formation_revoke(struct lsc_core *core, struct boot_time now, int result, const char *detail);
/* The same for one that is cancelled. @return false if this call is not held back. */
bool lsc_formation_cancel(struct lsc_core *core, struct boot_time now, struct lsc_call *call);

/* client_session.c */
void lsc_session_init(struct lsc_core *core);
void lsc_session_settle(struct lsc_core *core, struct boot_time now);
/* Connected to a leader: take the session up there. */
void lsc_session_resume(struct lsc_core *core, struct boot_time now);
void lsc_session_granted(struct lsc_core *core, const struct lsc_call *call, const struct proto_reply *reply);
void lsc_session_described(struct lsc_core *core, const struct proto_reply *reply);
void lsc_session_level(struct lsc_core *core, const struct proto_cluster_reply *cluster);
/* A grant's deadline proves that the session lives at least as long. */
void lsc_session_learn(struct lsc_core *core, struct cluster_time deadline, struct cluster_time as_of);
/* It has ended, and so have its grants (lsc_grants_lose_all()). */
void lsc_session_lose(struct lsc_core *core, enum lockstep_lost_reason reason);
/* Its end was answered, which the closing core has asked for. */
void lsc_session_closed(struct lsc_core *core, int result);
/* The connection has ended: what was asked of it is asked anew on the next. */
void lsc_session_disconnected(struct lsc_core *core);
bool lsc_session_is_opening(const struct lsc_core *core);
/* client_session S7 */
bool lsc_session_may_pair(const struct lsc_core *core, const struct lsc_call *call);
/* It can not be opened or renewed. */
void lsc_session_refused(struct lsc_core *core, struct boot_time now, int result, const char *detail);
void lsc_session_sent(struct lsc_core *core, struct lsc_call *call);
/* What to reckon with: of the TTL that is asked for and the one that is answered the shorter (client_session S5). */
uint64_t lsc_session_ttl_ms(const struct lsc_core *core);
struct boot_time lsc_session_local(const struct lsc_core *core);
struct boot_time lsc_session_deadline(const struct lsc_core *core);

/* holds.c */
/* The grant of one key. Its hold becomes the last part of `whole`, unless that is NULL. */
struct lsc_hold *lsc_grant_received(struct lsc_core *core, const struct lsc_call *call, struct proto_bytes key,
                                    const struct proto_reply *reply, struct lsc_hold *whole);
void lsc_grant_extended(struct lsc_core *core, const struct lsc_call *call, const struct proto_reply *reply);
void lsc_grant_sent(struct lsc_core *core, struct lsc_call *call);
void lsc_grant_unref(struct lsc_core *core, struct lsc_grant *grant);
void lsc_grant_lose(struct lsc_core *core, struct lsc_grant *grant, enum grant_state state,
                    enum lockstep_lost_reason reason);
struct lsc_grant *lsc_grant_find(const struct lsc_core *core, uint64_t token);
void lsc_grants_lose_all(struct lsc_core *core, enum grant_state state, enum lockstep_lost_reason reason);
void lsc_grants_settle(struct lsc_core *core, struct boot_time now);
struct boot_time lsc_grants_deadline(const struct lsc_core *core);
uint64_t lsc_lead_ms(const struct lsc_core *core, uint64_t ttl_ms);
/* From now on it is not held, and its on_lost is not wanted. @return whether its release is still to be sent. */
bool lsc_hold_let_go(struct lsc_core *core, struct lsc_hold *hold);
/* lsc_hold_free() without a turn. */
void lsc_hold_drop(struct lsc_core *core, struct boot_time now, struct lsc_hold *hold);
struct proto_request lsc_release_of(const struct lsc_grant *grant);

/* verify.c */
/* The session was taken up on another connection. */
void lsc_verify(struct lsc_core *core, struct boot_time now);
/* This one may have ended before we heard of it. */
void lsc_verify_grant(struct lsc_core *core, struct boot_time now, struct lsc_grant *grant);
void lsc_verify_count(struct lsc_core *core, struct boot_time now, const struct proto_session_row *row);
void lsc_verify_lock(struct lsc_core *core, struct lsc_grant *grant, const struct proto_lock_reply *lock);

/* reply_received.c */
void lsc_answer(struct lsc_core *core, struct boot_time now, struct proto_bytes body);

#endif
