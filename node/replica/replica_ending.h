/* How formations end: what replica_ending.c and replica_rivals.c give to the rest of the replica. */
#ifndef LOCKSTEP_NODE_REPLICA_REPLICA_ENDING_H
#define LOCKSTEP_NODE_REPLICA_REPLICA_ENDING_H

#include "node/replica/replica.h"
#include "node/replica/wire_notice.h"

/* ---- replica_ending.c ---- */
/* A notice: replica_receive() of node 0. Does not return if this node has to end. */
void replica_noticed(struct replica *replica, const void *data, size_t size);
/* Whether a first frame comes from a member of a replaced formation. Then it is refused, and its sender is told. */
bool replica_is_former(struct replica *replica, uint64_t node_id, const void *data, size_t size);
/* The same for a notice of this formation. */
bool replica_tell_if_former(struct replica *replica, uint64_t formation_id);
/* After a leader began or ceased to serve. */
void replica_notices_update(struct replica *replica);
/* One notice for each former member at another address. @return their number. */
unsigned replica_notices_list(const struct replica *replica, struct link_notice ret_notices[LINK_NOTICES_MAX]);
uint64_t replica_own_formation(const struct replica *replica);
bool replica_is_successor(const struct replica *replica);
/* The caller ends the process afterwards. */
void replica_store_end(struct replica *replica, uint64_t successor_id);

/* ---- replica_rivals.c ---- */
/* A notice of another formation. Does not return if this node has to end.
 * @param rank  NULL: the sender serves, and names no rank. */
void replica_rival_met(struct replica *replica, uint64_t rival_id, const struct wire_rank *rank);
/* Before raft starts. @return whether PHASE_CHECKING has begun. */
bool replica_rivals_ask(struct replica *replica);
/* In that phase. @return whether raft may start. */
bool replica_rivals_asked(struct replica *replica);
uint64_t replica_rivals_deadline(const struct replica *replica);

#endif
