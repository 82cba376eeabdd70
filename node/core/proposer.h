/* Station 5: many requests into one entry. Group commit, stamped with cluster time, and which request is where.
 *
 * When a batch goes (proposer_wants() has it as code): at the end of the very turn if nothing is under way. While entries
 * are under way it goes if it is full, or if it is at least its fair share of what they carry (1 / entries_in_flight_max
 * of the commands under way). So a lone request never waits for another's disk write; and under load the entries do not
 * get smaller than the pipeline needs to stay full, which keeps the cost per command low. At worst a batch waits until
 * what is under way is committed. Renewals by themselves wait for company: a hundredth of their TTL (the old or
 * the new one, whichever is shorter), but at least 20 ms and at most renew_delay_ms. So does, while an entry is under way, an
 * acquire that is to queue behind others: a hundredth of the time that it is ready to wait, and at most PROPOSER_QUEUE_PATIENCE_MS.
 * The requests of a flood (scheduler S5) wait that long too. So they share the entries of others, instead of standing before them.
 *
 * Each entry costs a write and a sync on a majority, however small the turn that made it. So under load, a batch of fewer than
 * PROPOSER_GATHER_COMMANDS also waits until PROPOSER_GATHER_MS after the last entry. A fast cluster commits before that, and has one
 * entry under way. A cluster with long round trips keeps its pipeline.
 *
 * Invariants
 *  P1  Requests of one connection are proposed in the order in which they were received. Connections take turns: a round has up
 *      to PROPOSER_ROUND_BYTES of each. So a client that sends much delays others by one round, not by all that it has sent.
 *  P2  An entry's requests are answered by the entry that is applied at its index in its term, and by nothing else; or
 *      with UNAVAILABLE, once, when leadership is lost.
 *  P3  An entry that only moves the time is proposed when nothing received is unproposed (core C4), one at a time.
 *  P4  While a deadline is pending, the log is at most PROPOSER_TIME_MS behind the leader's cluster time, besides what an entry
 *      takes. The next leader counts on from the log (clock K5), so a lease does not last longer for each change of leader. */
#ifndef LOCKSTEP_NODE_CORE_PROPOSER_H
#define LOCKSTEP_NODE_CORE_PROPOSER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "node/core/request.h"
#include "node/base/local_time.h"
#include "common/buffer.h"
#include "protocol/message.h"
#include "raft_fsm/entry.h"

enum { PROPOSER_ENTRIES_MAX = 64, PROPOSER_RETRY_MS = 10, PROPOSER_QUEUE_PATIENCE_MS = 2, PROPOSER_TIME_MS = 1000 };
enum {
    PROPOSER_GATHER_COMMANDS = 64,
    PROPOSER_GATHER_MS = 2,
    PROPOSER_ROUND_BYTES = 8 * 1024,
    PROPOSER_ROUNDS = 4096, /* a power of two; what a connection has beyond so many goes in the last */
};

struct proposed_entry {
    uint64_t index;
    uint64_t term;
    struct cluster_time time;
    uint64_t proposed_us;      /* counting_now_us() */
    bool forms;                /* its only command is the node's own */
    struct request **requests; /* by command index; NULL once it has its end or waits */
    uint32_t count;
    uint32_t capacity;
    uint32_t sessions_count; /* that it is expected to create (pairing.h) */
    struct proto_buffer bytes;
};

/* What is received and not yet proposed. */
struct proposer_queue {
    struct request_list rounds[PROPOSER_ROUNDS]; /* a ring; those with requests follow one another from `round` on */
    uint64_t round;                              /* the first that has any, if there are any */
    uint64_t count;
    struct request *oldest, *newest; /* by arrival */
};

struct proposer {
    struct proposer_queue queue;
    uint64_t queue_bytes;
    struct local_time queue_due; /* until then all that is queued may wait for company */
    uint64_t received;           /* since the start */
    struct local_time retry; /* the replica refused to take an entry: not before this */
    struct local_time proposed_at; /* the last entry */

    struct proposed_entry entries[PROPOSER_ENTRIES_MAX]; /* a ring, oldest at `first` */
    unsigned size; /* of the ring: as many entries as may be under way */
    unsigned first;
    unsigned in_flight;
    uint64_t commands_in_flight;
    uint64_t entries_proposed;
    uint64_t commands_proposed;
};

void proposer_init(struct proposer *proposer, unsigned entries_in_flight_max);
/* Nothing is queued or under way any more. */
void proposer_done(struct proposer *proposer);

void proposer_add(struct core *core, struct request *request);
/* How many of those that were received first have all left the queue. */
uint64_t proposer_left(const struct proposer *proposer);
/* End of a turn: propose what is to go now. */
void proposer_run(struct core *core, struct local_time now);
/* Propose the entry that forms the cluster (formation O1), before any other. @return false if the replica refused it. */
bool proposer_form(struct core *core, struct local_time now, const struct fsm_upgrade *upgrade);
/* Last of all: if a deadline has passed and nothing under way says so, or the log is behind (P4), propose an entry that tells
 * the time. */
void proposer_expire(struct core *core, struct local_time now);
/* Before leadership is handed over: tell the next leader the time, if a deadline is pending. */
void proposer_tell_time(struct core *core, struct local_time now);
/* The cluster time at which P4 asks for an entry; UINT64_MAX if another event comes first. */
uint64_t proposer_time_due(const struct core *core);
/* An entry is under way that tells the state machine of this deadline. */
bool proposer_tells(const struct core *core, uint64_t due_ms);
/* From when on an entry may be proposed: never, if another has to be applied before. */
struct local_time proposer_room(const struct core *core);
/* When a turn is needed for the queue's sake. */
struct local_time proposer_deadline(const struct core *core);
/* The same for a small batch under load. Nothing expires then, so it needs no look at all sockets. */
struct local_time proposer_gathered(const struct core *core);

/* An entry is being applied: the one that we proposed as it, or NULL. It is given back with proposer_applied(). What was
 * proposed before it and never came is lost and its requests are answered. */
struct proposed_entry *proposer_match(struct core *core, uint64_t index, uint64_t term);
void proposer_applied(struct core *core, struct proposed_entry *entry);
/* Leadership is lost: UNAVAILABLE for what was proposed, NOT_LEADER for what was not. */
void proposer_abandon(struct core *core);

/* The clock must not pass this while something is unproposed: the earliest deadline that is known, or that an entry
 * under way can have set. UINT64_MAX: none. */
uint64_t proposer_clock_limit(const struct core *core);

#endif
