/* What the core counts for metrics while it works. node_metrics.c adds the gauges and answers.
 *
 * Only a leader that serves counts what happens to locks and sessions. So the sum over all nodes
 * has each event once, also after a restart has applied the log again. */
#ifndef LOCKSTEP_NODE_CORE_COUNTING_H
#define LOCKSTEP_NODE_CORE_COUNTING_H

#include "node/core/proposer.h"
#include "node/metrics/metrics.h"

/* Members tell their digest once a second. A node passes far fewer digests in that time. */
enum { COUNTING_DIGESTS = 256 };

struct counting {
    struct metrics metrics;
    struct proto_buffer text; /* of the last scrape */
    uint64_t leader_term;     /* the last term whose leader was known */
    struct {
        uint64_t index;
        uint64_t digest;
    } digests[COUNTING_DIGESTS]; /* by index / digest_every_entries, in a ring */
};

/* The shell's last reading of its clock, in microseconds. It never goes back. */
uint64_t counting_now_us(const struct core *core);

/* The request is answered, or joins the queue of a lock. */
void counting_request(struct core *core, const struct request *request);
/* Before an entry is applied. `entry` is NULL unless this leader proposed it. */
void counting_entry(struct core *core, const struct proposed_entry *entry);
/* The replica has told a new role, term or leader. */
void counting_leader(struct core *core);
/* Remember core->digest, which is new. */
void counting_digest(struct core *core);
/* @return false if this node does not have its digest at `index`. */
bool counting_find_digest(const struct core *core, uint64_t index, uint64_t *ret_digest);

/* node_metrics.c */
void node_metrics_answer(struct core *core, struct request *request);

#endif
