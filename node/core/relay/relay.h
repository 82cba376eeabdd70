/* A follower relays its clients' requests to the leader, on one stream beside those of Raft.
 * relay_follower.c and relay_leader.c are the two ends; relay.c has what they share.
 *
 *   Y1  The leader treats a relayed client as a connection of its own: the same admission, limits
 *       and order. It never relays such a connection again.
 *   Y2  The follower keeps no copy of a request. If the leader or the stream changes, it closes its
 *       relayed clients, which repeat their requests. It never says NOT_LEADER about one of these.
 *   Y3  An identity travels only through TLS, so only a node certificate can state it.
 *   Y4  A channel has RELAY_WINDOW_BYTES of requests and one more under way. Beyond that, or if the
 *       stream's queue is full, the follower stops reading from the client. With as many bytes of
 *       replies under way, the leader takes no more of its requests. So no client stalls another. */
#ifndef LOCKSTEP_NODE_CORE_RELAY_RELAY_H
#define LOCKSTEP_NODE_CORE_RELAY_RELAY_H

#include <sys/queue.h>

#include "node/core/core.h"
#include "node/core/core_table.h"
#include "node/core/relay/relay_message.h"

enum {
    RELAY_WINDOW_BYTES = 64 * 1024,
    RELAY_CREDIT_BYTES = 16 * 1024, /* credit is returned in such portions */
    RELAY_QUEUE_BYTES = 1024 * 1024,
    RELAY_POLL_MS = 5, /* sockets do not say when they have room again */
};

struct core_connection;

enum relay_end { RELAY_NO_END, RELAY_FOLLOWER_END, RELAY_LEADER_END };

/* A connection's part. */
struct relay_channel {
    enum relay_end end;
    uint64_t stream;
    uint64_t number;
    uint64_t sent_bytes;   /* of DATA, for which no credit has come back */
    uint64_t passed_bytes; /* of DATA, for which we owe credit */
    bool stalled;          /* in relay.stalled */
    TAILQ_ENTRY(core_connection) link;
    struct core_table_node node; /* the leader's: in relay.channels */
    struct proto_buffer inbox;   /* the leader's: requests that wait, each behind a u32 length */
};

struct relay {
    struct core_relay_link link; /* `connect` is NULL without one */
    TAILQ_HEAD(, core_connection) stalled; /* they have something to do in a later turn */
    uint64_t stalled_count;
    struct local_time stalled_due;

    /* As a follower. */
    uint64_t leader_id; /* 0: no stream is wanted */
    uint64_t stream;    /* 0: none */
    bool up;
    bool secured;
    bool failed; /* the last stream to this leader has, or the attempt at one */
    struct local_time retry;
    uint64_t clients_count;

    /* As a leader. */
    struct core_table channels; /* by stream and number */
    uint64_t last_id;
};

/* ---- relay.c ---- */
void relay_init(struct relay *relay, uint64_t seed);
void relay_done(struct relay *relay);
/* The connection is about to be freed. */
void relay_forget(struct core *core, struct core_connection *connection);
void relay_send(struct core *core, struct relay_channel *channel, enum relay_kind kind, struct proto_bytes payload);
/* Y4 */
bool relay_is_full(const struct core *core, const struct relay_channel *channel);
void relay_give_credit(struct core *core, struct relay_channel *channel);
/* @return false if it is more than was sent. */
bool relay_take_credit(struct core *core, struct relay_channel *channel, struct proto_bytes payload);
/* Look at the connection again within `ms`. */
void relay_stall(struct core *core, struct core_connection *connection, uint64_t ms);
void relay_unstall(struct relay *relay, struct core_connection *connection);

/* ---- relay_link.c ---- */
void relay_run(struct core *core);
struct local_time relay_deadline(const struct core *core);

/* ---- relay_follower.c ---- */
enum relay_verdict { RELAY_LOCAL, RELAY_PASSED, RELAY_LATER };
/* What becomes of a client's request. */
enum relay_verdict relay_follower_take(struct core *core, struct core_connection *connection, struct proto_bytes body);
/* For the hello: PROTO_FEATURE_RELAY and PROTO_FEATURE_RELAY_READY. */
uint64_t relay_follower_features(const struct core *core, const struct core_connection *connection);
void relay_follower_run(struct core *core);
void relay_follower_resume(struct core *core, struct core_connection *connection);
bool relay_follower_receive(struct core *core, const struct relay_message *message);
void relay_follower_closed(struct core *core);

/* ---- relay_leader.c ---- */
/* May free the connection. */
void relay_leader_resume(struct core *core, struct core_connection *connection);
bool relay_leader_receive(struct core *core, uint64_t stream, bool secured, const struct relay_message *message);
void relay_leader_closed(struct core *core, uint64_t stream);

#endif
