/* What the state machine reports for metrics. None of it is replicated, and no command reads it.
 *
 * Snapshots do not record when a grant or a wait began before level 3. After a restore, these count
 * from the time of the snapshot. */
#ifndef LOCKSTEP_RAFT_FSM_OBSERVER_H
#define LOCKSTEP_RAFT_FSM_OBSERVER_H

#include "protocol/message.h"

struct fsm;

/* Called from within fsm_apply(). The functions must not call the state machine. */
struct fsm_observer {
    void (*granted)(void *ctx, enum proto_mode mode);
    void (*grant_ended)(void *ctx, enum proto_end_reason reason, uint64_t held_ms);
    void (*wait_ended)(void *ctx, uint64_t waited_ms);
    void (*renewed)(void *ctx, uint64_t left_ms, uint64_t ttl_ms);
    void (*session_ended)(void *ctx, enum proto_end_reason reason);
};

/* Report the following entries to `observer`. NULL ends the reports. */
void fsm_observe(struct fsm *fsm, const struct fsm_observer *observer, void *ctx);

/* A grant begins or ends. */
struct fsm_grant_change {
    struct proto_bytes key, owner;
    const char *identity; /* may be NULL */
    uint64_t session_id, token, fence;
    bool ends;
    enum proto_end_reason reason; /* if it ends */
};
typedef void (*fsm_grant_cb)(void *ctx, const struct fsm_grant_change *change);
/* The same for an audit log, with the `ctx` of fsm_observe(). */
void fsm_trace_grants(struct fsm *fsm, fsm_grant_cb trace);

/* How long the oldest request in any queue has waited; 0 if all queues are empty. Constant time. */
uint64_t fsm_oldest_wait_ms(const struct fsm *fsm);
/* The same for the oldest grant; up to a second too much. */
uint64_t fsm_oldest_hold_ms(const struct fsm *fsm);

#endif
