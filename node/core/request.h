/* Station 3: one request of a connection, from its frame to its answer.
 *
 *              admission refuses                     +--------------------------------------------------+
 *   RECEIVED --------------------------------------->|                                                  |
 *      | admission_run()    leadership lost          |                 answered: the object is free     |
 *      +--> QUEUED --------------------------------->|                                                  |
 *      |      | proposer_run()   FSM_REPLY, or lost  |                                                  |
 *      |      +--> PROPOSED ------------------------>|                                                  |
 *      |             | FSM_QUEUED    FSM_WAIT_ENDED, or lost                                            |
 *      |             +--> WAITING ------------------>|                                                  |
 *      |                     | the same request came again and waits now for another connection:        |
 *      |                     +--------------------------------------------> forgotten, without an answer|
 *      +--> READING --- reads_ready(), or stale ---->|                                                  |
 *      +--> LOCAL ----- reads_run() ---------------->+--------------------------------------------------+
 *
 * A RECEIVED request may wait within admission, for the turn of its identity (scheduler.h).
 *
 * Invariants
 *  R1  A request is answered exactly once, as its last act; then the object is free and no list has it. If its
 *      connection is gone the answer is dropped, but the request goes its way.
 *  R2  A WAITING request's connection is there: a connection that closes forgets its waits (the state machine keeps
 *      them, and the same request sent again finds them). */
#ifndef LOCKSTEP_NODE_CORE_REQUEST_H
#define LOCKSTEP_NODE_CORE_REQUEST_H

#include <stdbool.h>
#include <stdint.h>

#include "common/pool.h"
#include "node/core/core_table.h"
#include "protocol/message.h"

struct core;
struct core_connection;
struct tenant;

enum request_state {
    REQUEST_FREE,
    REQUEST_RECEIVED,
    REQUEST_QUEUED,
    REQUEST_PROPOSED,
    REQUEST_WAITING,
    REQUEST_READING,
    REQUEST_LOCAL,
};

enum { REQUEST_INLINE_BYTES = 224, REQUEST_LARGE_BODIES_MAX = 8192 }; /* of PROTO_REQUEST_BODY_BYTES_MAX each: 64 MiB */
enum { REQUEST_ADMIN_PER_SECOND_MAX = 100 };

struct request {
    enum request_state state;
    uint32_t body_bytes;
    struct core_connection *connection; /* NULL: gone */
    struct request *next;               /* in the queue or list that its state says */
    struct request *newer, *older;      /* QUEUED: all of them, in the order of their arrival */
    uint64_t number;                    /* QUEUED: how many had arrived with it */
    struct request *connection_next;    /* all requests of the connection */
    struct request *connection_previous;
    struct core_table_node wait_node;   /* WAITING: in the table of waits */
    uint64_t received_ms;               /* local time */
    uint64_t received_us;               /* counting_now_us() */
    uint64_t read_id;                   /* READING: the proof that it shares; 0 before it is asked for */
    bool reserved;                      /* it has the reserved room of its connection (admission_limit L3) */
    bool paired; /* it came with session id 0 (pairing.h) */
    bool keeps;                         /* with TLS: it keeps or returns something of a session whose secret it has */
    bool undecided;                     /* admission_authorise A5: it is counted, */
    uint64_t access_version;            /* and was authorised by these rules */
    struct tenant *tenant;              /* scheduler S1: whose window it uses, or NULL, */
    uint32_t cost;                      /* and how much of it */
    const char *stage;                  /* of admission, which has it or has answered it; "apply" after the last */
    uint8_t *table;                     /* admission_access.c; lives as long as the body */
    uint8_t digest[PROTO_DIGEST_BYTES]; /* of the secret, if the operation carries one */
    uint8_t *body; /* `inline_body`, of the pool of large bodies, or allocated for access.apply; NULL once it is not needed */
    struct proto_request message; /* its strings point into `body` */
    uint8_t inline_body[REQUEST_INLINE_BYTES];
};

/* First in, first out, linked by request->next. */
struct request_list {
    struct request *first;
    struct request *last;
    uint64_t count;
};

void request_list_append(struct request_list *list, struct request *request);
/* The first, taken out, or NULL. */
struct request *request_list_take(struct request_list *list);

struct requests {
    struct pool pool;
    struct pool bodies; /* those that do not fit the request itself */
    uint64_t refused;
};

void requests_init(struct requests *requests);
void requests_done(struct requests *requests);

/* A request with a copy of its frame's body. Admission decides whether there is room for it. */
struct request *request_create(struct core *core, struct core_connection *connection,
                               struct proto_bytes body);
/* One of the moves drawn above that is not an end. */
void request_move(struct request *request, enum request_state state);
/* The bytes of the body are not needed any more (they are in an entry). */
void request_drop_body(struct core *core, struct request *request);
/* It is answered, or begins to wait for a lock: it gives back what it needed on its way. */
void request_decided(struct core *core, struct request *request);

/* Ends (request_end.c). The caller has taken the request out of the list of its state.
 * Kind and id of the reply are filled in here. */
void request_answer(struct core *core, struct request *request, const struct proto_reply *reply);
/* Any status but OK. NOT_LEADER and UNAVAILABLE get the hint where to go. @param detail a sentence, may be "". */
void request_refuse(struct core *core, struct request *request, enum proto_status status, const char *detail,
                    uint64_t retry_after_ms);
/* Without an answer: superseded, or its connection is gone while it waits. */
void request_forget(struct core *core, struct request *request);
/* The connection goes: the request stays on its way, its answer will be dropped. */
void request_orphan(struct core *core, struct request *request);

/* Its key or prefix; empty if it has none. Only while it has its body. */
struct proto_bytes request_key(const struct request *request);
/* An administrator's operation, which is logged. A question how far it is, is none. */
bool request_is_of_admin(const struct request *request);
/* Renewals keep sessions alive: they may wait for company. */
bool request_is_renewal(const struct request *request);
/* Whether it keeps or returns what a client has, or ends a wait. Others may depend on it, so there is always room for it. */
bool request_keeps_or_returns(const struct request *request);

#endif
