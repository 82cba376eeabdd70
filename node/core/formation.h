/* What a leader adds to the log on its own: the formation of a new cluster, and the value that fences begin at.
 *
 *   O1  A new cluster grants nothing before the entry that forms it: it has the feature level that all members support, a
 *       random formation id, and a token floor made of the wall clock. A storage that remembers the fences of an earlier
 *       cluster of this name accepts the new one's.
 *   O2  Each leader's first entry raises the next token in the same way, before it grants or expires anything. So fences
 *       increase even if every machine was reset to an old copy.
 *   O3  A single wrong clock changes nothing: the replica gives the median of the members' clocks. If even that lies before
 *       this program was built, the cluster is not formed, unless `fence-above` says where its fences begin. */
#ifndef LOCKSTEP_NODE_CORE_FORMATION_H
#define LOCKSTEP_NODE_CORE_FORMATION_H

#include "node/base/local_time.h"
#include "raft_fsm/entry.h"

struct core;
struct request;

struct formation {
    uint64_t decided_term;   /* in which this leader formed the cluster, or saw that it stays at level 1 */
    uint64_t floor_term;     /* in which this leader raised the next token */
    struct local_time since; /* when it began to lead a new cluster; of `since_term` */
    uint64_t since_term;
    struct local_time told;  /* the last log message about a refusal */
    bool refused;            /* O3 */
};

/* ---- what the hello message and cluster.status tell ---- */

/* 0: not known. */
uint64_t formation_id(const struct core *core);
/* The formation that this one continues after a restore; 0: none. */
uint64_t formation_replaced_id(const struct core *core);
/* The feature level of the state. */
uint64_t formation_level(const struct core *core);
/* The highest that a member supports; 0: not known. `member` is its place in core->status. */
uint64_t formation_member_level_max(const struct core *core, unsigned member);

/* ---- what a leader does ---- */

/* @return whether other entries may be proposed: not before the cluster is formed (O1). */
bool formation_run(struct core *core, struct local_time now);
/* When formation_run() wants another turn. */
struct local_time formation_deadline(const struct core *core);
/* A stage of admission: whether cluster.upgrade may go on. Fills in the level that it asks for. */
bool formation_admit_upgrade(struct core *core, struct request *request);

/* ---- formation_entry.c ---- */

/* The floor of tokens by the members' clocks and `fence-above`; 0: there is none. */
uint64_t formation_floor_now(const struct core *core);
/* For the next entry: 0 if this leader has raised the token already. */
uint64_t formation_token_floor(const struct core *core);
uint64_t formation_new_id(const struct core *core);
/* cluster.upgrade as a command of the log. */
struct fsm_upgrade formation_upgrade_of(const struct core *core, const struct request *request);

#endif
