/* What the core knows of a connection: its greeting, its unanswered requests, its limits, and which sessions were last
 * used on it. The socket is the shell's. */
#ifndef LOCKSTEP_NODE_CORE_CORE_CONNECTION_H
#define LOCKSTEP_NODE_CORE_CORE_CONNECTION_H

#include <stdbool.h>
#include <stdint.h>

#include "node/core/admission/caller.h"
#include "node/core/core_table.h"
#include "node/core/relay/relay.h"
#include "node/core/request.h"
#include "node/core/admission/scheduler.h"
#include "node/base/local_time.h"
#include "protocol/message.h"

enum { CORE_CONNECTION_NAME_BYTES = 64, CORE_CONNECTIONS_MAX = 1 << 22, CORE_PAUSE_MS = 10 };

/* session -> the newest connection that used it, which hears of its events. */
struct session_route {
    struct core_table_node node;
    uint64_t session_id;
    struct core_connection *connection;
    struct session_route *next; /* of the same connection */
    struct session_route *previous;
    uint64_t booked_ms; /* admission_rate T2: local time up to which renewals have used their rate */
};

struct core_connection {
    struct core_table_node node;
    uint64_t id;                  /* the shell's */
    struct core_connection *next; /* all connections, oldest first */
    struct core_connection *previous;
    struct core_connection *ungreeted_next; /* while `awaited`; oldest first */
    struct core_connection *ungreeted_previous;
    struct local_time opened;
    bool awaited; /* in the list of those that have not said hello */
    bool greeted; /* has said hello, and was welcome */
    bool dead;    /* nothing is sent any more: it is being closed */
    uint64_t version;
    uint64_t number;  /* from its hello; 0: none */
    uint64_t arrival; /* counts up with each connection */
    bool spare;       /* admission_spare.c has not decided yet; it stays `awaited` */
    bool stranger;    /* it is spare because it has shown no identity */
    unsigned stranger_frames; /* received since its hello */
    uint64_t new_session_id; /* pairing.h */
    struct relay_channel channel;
    char name[CORE_CONNECTION_NAME_BYTES];
    struct caller caller;
    struct backlog backlog;

    struct request *requests_first; /* unanswered, in the order of their arrival */
    struct request *requests_last;
    unsigned requests_count;
    unsigned waits_count;  /* of them, acquires that wait in the state machine */
    bool reserve_is_taken; /* admission_limit L3 */
    bool held;             /* the shell keeps its next frame until the reserve is free */
    bool backs_up;         /* cluster_backup.c: the replica may keep a file for it */
    unsigned renewals_rejected; /* admission_rate T4 */
    uint64_t paused_until_ms;   /* 0: it is not paused */
    TAILQ_ENTRY(core_connection) in_paused;
    struct session_route *routes;
    uint64_t round;       /* proposer P1: of its last request, */
    uint64_t round_bytes; /* and how much it has there */

    struct { /* admission_authenticate.c: the secret that was hashed last */
        bool valid;
        uint8_t secret[PROTO_SECRET_BYTES];
        uint8_t digest[PROTO_DIGEST_BYTES];
    } known;
    struct { /* admission_limit.c: a token bucket */
        int64_t milli_tokens;
        uint64_t filled_ms;
    } rate;
};

struct core_connections {
    struct pool pool;
    struct pool routes_pool;
    struct core_table table;  /* by id */
    struct core_table routes; /* struct session_route by session */
    struct core_connection *first;
    struct core_connection *last;
    struct core_connection *ungreeted_first;
    struct core_connection *ungreeted_last;
    TAILQ_HEAD(, core_connection) paused; /* in the order in which they resume */
    uint64_t arrivals;
    uint64_t spare_refused;
    uint64_t placed_count; /* those that count for connections_max */
};

void core_connections_init(struct core_connections *connections, uint64_t seed);
void core_connections_done(struct core_connections *connections);
/* It is closed, and has no requests and no caller any more. */
void core_connection_free(struct core *core, struct core_connection *connection);
/* The connection that the shell calls `id`, or NULL. */
struct core_connection *core_connection_find(struct core *core, uint64_t id);
/* Send nothing more and have the shell close it. */
void core_connection_end(struct core *core, struct core_connection *connection, const char *why);
/* Its hello is accepted. */
void core_connection_welcome(struct core *core, struct core_connection *connection, uint64_t version, uint64_t number);
/* A spare connection may stay. */
void core_connection_place(struct core *core, struct core_connection *connection);
/* These two work for direct and relayed connections, like struct core_output. */
void core_connection_send(struct core *core, struct core_connection *connection, struct proto_bytes frame);
bool core_connection_is_slow(const struct core *core, const struct core_connection *connection);
/* Whether its client made it after `other`. Through a relay, an earlier connection may arrive later. */
bool core_connection_is_newer(const struct core_connection *connection, const struct core_connection *other);
/* The request that had the reserved room has its answer: the shell may read on. */
void core_connection_free_reserve(struct core *core, struct core_connection *connection);
/* Take no further frame from it for CORE_PAUSE_MS. */
void core_connection_pause(struct core *core, struct core_connection *connection);
void core_connections_resume(struct core *core);
struct local_time core_connections_pause_end(const struct core *core);
/* Close those that have not said hello in time. */
void core_connections_expire(struct core *core);
/* When the next of them is due. */
struct local_time core_connections_deadline(const struct core *core);

/* The session is in use on this connection; it hears of its events unless a newer one does. */
void session_route_set(struct core *core, uint64_t session_id, struct core_connection *connection);
struct session_route *session_route_of(struct core *core, uint64_t session_id);
struct core_connection *session_route_find(struct core *core, uint64_t session_id);
void session_route_remove(struct core *core, uint64_t session_id);
void session_routes_clear(struct core *core);

#endif
