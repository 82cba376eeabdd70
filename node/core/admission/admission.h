/* Station 4: an ordered table of stages, each one function (admission.c). A stage passes the request on or answers it. */
#ifndef LOCKSTEP_NODE_CORE_ADMISSION_ADMISSION_H
#define LOCKSTEP_NODE_CORE_ADMISSION_ADMISSION_H

#include <stdbool.h>

#include "node/base/local_time.h"
#include "node/core/request.h"

/* How large the state may get, as the members say (admission_state.c). */
struct admission_state_max {
    uint64_t term;           /* in which the members were asked last, */
    struct local_time asked; /* and when */
    uint64_t refuse_bytes;   /* UINT64_MAX: nobody has a limit */
    uint64_t refuse_node_id; /* whose it is */
    bool refuse_is_default;
    uint64_t warn_bytes;     /* at level 1, the smallest default */
    uint64_t warn_node_id;
    struct local_time warned; /* not again before */
};

/* True: pass it on. False: the stage has answered it, or keeps it for admission_turn(). */
typedef bool (*admission_stage)(struct core *core, struct request *request);

/* Takes one request through the stages and hands it to the proposer or to the reads. */
void admission_run(struct core *core, struct request *request);
/* Once per turn: goes on with the requests that have waited in the scheduler. */
void admission_turn(struct core *core);

/* The stages with files of their own. */
bool admission_authenticate(struct core *core, struct request *request);
bool admission_authorise(struct core *core, struct request *request);
bool admission_limit(struct core *core, struct request *request);
bool admission_rate(struct core *core, struct request *request);
bool admission_access(struct core *core, struct request *request);
bool admission_route(struct core *core, struct request *request);
bool admission_state(struct core *core, struct request *request);

/* Reject a frame that does not become a request. */
void admission_refuse_frame(struct core *core, struct core_connection *connection, struct proto_bytes body,
                            enum proto_status status, const char *detail);

/* Whether only the leader answers it. */
bool admission_needs_leader(const struct proto_request *message);
/* After its hello: give a connection its place if it has an identity. */
void admission_identify(struct core *core, struct core_connection *connection);
/* Before all stages, for a spare connection. @return false if it has closed the connection. */
bool admission_spare(struct core *core, struct core_connection *connection, struct proto_bytes body);

#endif
