/* Who is at the other end of a connection, and which access rules are about it.
 *
 *   W1  An identity is a name in a verified certificate, or a password that came through TLS.
 *   W2  What follows from rules and passwords is worked out again after each change of them. So a
 *       change closes no connection, and is in force from the next request on.
 *   W3  A password that has ended may have leaked. Until it has shown a session's secret, it learns
 *       only what it needs to take that session over from a handle. */
#ifndef LOCKSTEP_NODE_CORE_ADMISSION_CALLER_H
#define LOCKSTEP_NODE_CORE_ADMISSION_CALLER_H

#include "node/base/local_time.h"
#include "node/base/rate_window.h"
#include "protocol/access/password.h"
#include "raft_fsm/access_state.h"

struct core;

enum caller_password { PASSWORD_NONE, PASSWORD_WRONG, PASSWORD_ENDED, PASSWORD_VALID };

struct caller {
    char *names; /* of its certificate, each terminated, then an empty one; NULL without TLS */
    struct password_hash *hash; /* NULL unless it sent something that looks like a password */
    bool administrator;
    bool monitors;
    uint64_t session_id; /* the last live session whose secret it has shown */
    uint64_t free_reads; /* admission_rate T3 */

    bool resolved; /* W2: the rest is as of `version` */
    uint64_t version;
    enum caller_password password;
    const char *identity; /* NULL: none */
    const struct rules_identity *listed[FSM_RULES_SLOTS];
};

/* admission_rate.c */
struct identity_rate {
    uint64_t booked_ns; /* local time up to which admitted requests have used the rate */
    uint64_t retry_ns;  /* when the last rejected request is to come back */
};

/* The stored rules, parsed. */
struct core_rules {
    uint64_t version;            /* 0: none are stored */
    struct rules *parsed;        /* NULL if this version cannot read them: they allow nothing */
    struct identity_rate *rates; /* one for each identity in them */
};

struct core_access {
    uint64_t version; /* of the state machine, when `rules` were made */
    struct core_rules rules[FSM_RULES_SLOTS];
    struct rate_window administrators, others; /* admission_rate T5 */
    struct local_time asked; /* when the replica last said */
    bool is_current;         /* whether the state is: admission_authorise A7 */
    struct rate_window unproven; /* admission_authorise A6 */
    uint64_t undecided;        /* authorised commands that are not applied yet, */
    uint64_t undecided_before; /* and those of them from before the last change */
};

/* Bring the parsed rules up to date. */
void core_access_refresh(struct core *core);
void core_access_done(struct core_access *access);

void caller_take_password(struct caller *caller, struct proto_bytes password);
/* The same from a relay. NULL: what the client sent is no password. */
void caller_take_hash(struct caller *caller, const struct password_hash *hash);
/* As core_connection_secured() takes them. */
void caller_join_names(const struct caller *caller, char *ret_text, size_t size);
/* W2 */
void caller_resolve(struct core *core, struct caller *caller);
/* Whether it may use the sessions of `identity`, given their secrets. NULL: those without one. */
bool caller_is(const struct caller *caller, const struct fsm_identity *identity);
/* W3: for the answer to session.get. */
void caller_conceal(const struct caller *caller, struct proto_session_row *row);
void caller_done(struct caller *caller);

#endif
