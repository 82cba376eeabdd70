/* Admission: identities take turns. A request of a connection without an identity passes at once.
 *
 *   S1  An identity has a window: so much of its work may be under way beyond this stage. More waits
 *       here, and goes on round-robin by identity, then by connection. The window is small while
 *       another identity is active, so that one never stands behind a flood.
 *   S2  What keeps or returns a lock never waits here. So `clock K3` counts it, and does not wait for
 *       a flood. It takes along the earlier requests of its connection that it must follow.
 *   S3  Apart from S2, the requests of a connection stay in order.
 *   S4  What waits for one identity takes at most half of the node's room for requests.
 *   S5  A flood (flood.h) gets only flood-rate-max while an identity is active that does not flood. A window alone would
 *       leave the processors and the disk busy. Alone, or beside other floods, it gets all there is. */
#ifndef LOCKSTEP_NODE_CORE_ADMISSION_SCHEDULER_H
#define LOCKSTEP_NODE_CORE_ADMISSION_SCHEDULER_H

#include <sys/queue.h>

#include "common/tree.h"
#include "node/core/admission/flood.h"
#include "node/core/request.h"

/* A small request costs 1. */
enum { SCHEDULER_WINDOW_ALONE = 4096, SCHEDULER_WINDOW_SHARED = 128, SCHEDULER_ACTIVE_MS = 1000 };

/* A connection's part. */
struct backlog {
    struct tenant *tenant;
    struct request_list requests;
    unsigned changes_count;    /* of them, those that change a grant */
    TAILQ_ENTRY(backlog) link; /* while it has requests */
};

/* An identity that has connections or requests on this node. */
struct tenant {
    struct tree_node node;
    uint64_t references;
    uint64_t cost_under_way;
    uint64_t waiting_count, waiting_large_count;
    TAILQ_HEAD(backlogs, backlog) backlogs;
    struct flood flood;
    struct tenants *list; /* the scheduler's list that it is in, or NULL */
    TAILQ_ENTRY(tenant) link;
    char name[];
};

struct scheduler {
    struct tree tenants;
    TAILQ_HEAD(tenants, tenant) ready; /* they may have a backlog and room for it */
    struct tenants resting;            /* S5: floods that are ahead of their rate, */
    struct local_time rested;          /* and when their rest ends */
    uint64_t protects_until_ms;        /* S5: an identity is active that does not flood */
    const struct tenant *last;         /* of the last request; only compared */
    uint64_t shared_until_ms;
};

enum scheduler_verdict { SCHEDULER_PASSES, SCHEDULER_WAITS, SCHEDULER_FULL /* S4 */ };

/* The scheduler only orders requests. Its callers pass them on or end them. */
void scheduler_init(struct scheduler *scheduler);
/* `along` gets the earlier requests that must go on before it (S2). */
enum scheduler_verdict scheduler_admit(struct core *core, struct request *request, struct request_list *along);
/* The next request that has waited and whose turn has come, or NULL. */
struct request *scheduler_next(struct core *core);
struct local_time scheduler_deadline(const struct core *core);
/* S5. `tenant` may be NULL. */
bool scheduler_slows(const struct core *core, const struct tenant *tenant);
/* The request is answered, or waits for somebody else. May be repeated. */
void scheduler_release(struct core *core, struct request *request);
/* @return the requests that still waited. */
struct request_list scheduler_close(struct core *core, struct backlog *backlog);

#endif
