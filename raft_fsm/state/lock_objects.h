/* A lock and its parts: grants, the queue, and what keeps it closed. Private to raft_fsm/.
 *
 *   lock --+-- grant ... grant                        each belongs to a session
 *          +-- rest --+-- place ... place             the queue
 *                     |     +-- waiter                one request; it has a place for each of its keys
 *                     +-- closure                     lock-delay, min_hold
 *                     +-- value */
#ifndef LOCKSTEP_RAFT_FSM_STATE_LOCK_OBJECTS_H
#define LOCKSTEP_RAFT_FSM_STATE_LOCK_OBJECTS_H

#include "common/tree.h"
#include "protocol/limits.h"
#include "raft_fsm/state/timer.h"

struct fsm_identity;
struct session;

/* ---- what a session or a lock is for digest and snapshot ---- */

enum object_kind { FSM_OBJECT_SESSION = 1, FSM_OBJECT_LOCK = 2 }; /* also the first element of its image */
enum { FSM_GENERATION_BITS = 28 }; /* one snapshot a second for 8 years, since the state was restored */

struct object {
    uint64_t hash;       /* of its image, as counted in fsm->digest_sum; 0: not counted yet */
    uint32_t dirty_slot; /* its place in fsm->dirty, counted from 1; 0: the hash is that of its image */
    /* The snapshot that has it already, or that it is younger than. */
    uint32_t generation : FSM_GENERATION_BITS;
    uint32_t kind : 32 - FSM_GENERATION_BITS; /* enum object_kind */
};
_Static_assert(sizeof(struct object) == 16, "each lock has one");

/* What keeps a key closed without a holder. */
struct closure {
    struct lock *lock;
    uint64_t delay_until_ms;    /* 0: no lock-delay */
    uint64_t min_hold_until_ms; /* 0: no min_hold */
    uint64_t session_id;        /* of the last holder; 0: closed for the quiet time */
    uint64_t token;             /* of that holder; 0 before level 3 */
    struct fsm_identity *identity; /* closure C2; may be NULL */
    uint8_t delay_digest[PROTO_DIGEST_BYTES];
    struct timer delay_timer;
    struct timer min_hold_timer;
};

/* What only a lock has that is waited for, closed, or has a value: most have none of it. */
struct lock_rest {
    struct place *queue; /* the front; a ring. NULL: nobody waits */
    uint32_t waiters_count;
    uint32_t permit_waiters; /* those among them that ask for permits: they bind `limit` */
    struct closure *closure; /* may be NULL */
    uint8_t *value;          /* NULL: none */
    struct fsm_identity *value_identity; /* who stored the value, from level 3 on; may be NULL */
    uint32_t value_bytes;
    uint32_t carried_bytes;  /* of the waiters' values, and of the notes of waiters and holders */
    uint64_t pending_number; /* its place among the locks whose handing on is not finished; 0: finished */
    struct lock *pending_next;
    struct lock *pending_previous;
};

struct lock {
    struct object object;
    struct grant *grants; /* the first in order of token; a ring. NULL: free */
    uint64_t fence;       /* of the current period; 0 if free */
    struct lock_rest *rest;
    uint32_t holders_count;
    uint16_t permits_used;
    uint16_t limit;        /* PERMITS held or waited for; else 0 */
    struct tree_node node; /* last, beside the key, for the sake of lookups */
    uint8_t mode;          /* of the holders; EXCLUSIVE if free */
    uint16_t key_bytes;
    uint8_t key[];
};

struct grant {
    struct lock *lock;
    struct session *session;
    struct grant *lock_next; /* ring */
    struct grant *lock_previous;
    struct grant *session_next; /* list */
    struct grant *session_previous;
    uint64_t token;
    uint64_t own_deadline_ms; /* FSM_NEVER: only the session's */
    uint64_t granted_ms;      /* if not `timed`: when this replica first saw it */
    uint32_t holds;
    uint16_t permits; /* PERMITS only */
    uint16_t note_bytes;
    bool timed;         /* it began at level 3, so granted_ms is replicated */
    bool seated;        /* crowd.c */
    struct timer timer; /* if it has an own deadline */
    uint8_t note[];
};
_Static_assert(sizeof(struct grant) == 88, "each held lock has one");

/* Where a waiting request stands in the queue of one lock. */
struct place {
    struct lock *lock;
    struct waiter *waiter;
    struct place *next; /* ring */
    struct place *previous;
};

/* An acquire that waits. */
struct waiter {
    struct session *session;
    struct waiter *older, *newer; /* observer V1 */
    uint64_t queued_ms;           /* as a grant's granted_ms */
    uint64_t request_id;
    uint64_t deadline_ms; /* FSM_NEVER: for ever */
    uint8_t *value;       /* to set when granted */
    uint8_t *note;
    uint32_t ttl_ms;      /* of the grant to come; 0: none */
    uint32_t min_hold_ms;
    uint32_t request_digest; /* as in its record */
    uint16_t value_bytes;
    uint16_t note_bytes;
    uint16_t permits;
    uint16_t limit;
    bool has_value;
    bool timed;
    uint8_t mode;
    uint8_t places_count;
    struct timer timer;    /* if it has a deadline */
    struct place places[]; /* in the order of the request's keys */
};

#endif
