/* Adds to a reply where its sessions' clients are. Only the node knows that, not the state. */
#ifndef LOCKSTEP_NODE_CORE_QUERIES_ADDRESSES_H
#define LOCKSTEP_NODE_CORE_QUERIES_ADDRESSES_H

#include "protocol/decode.h"

struct core;

/* Empty if the session has no connection to this node. Lives as long as that connection. */
struct proto_bytes addresses_of_session(struct core *core, uint64_t session_id);
/* `rows` has the lists of `reply`. */
void addresses_fill(struct core *core, const struct proto_reply *reply, struct proto_rows *rows);

#endif
