/* How large the state is, and what a request adds to it: the leader admits by both. The size is kept up with each change, so
 * asking for it costs nothing. It counts objects, not what the system gave for them, and what only an entry in progress
 * needs is not in it. Replicas may differ by a little, because lists have spare room. */
#ifndef LOCKSTEP_RAFT_FSM_SIZE_H
#define LOCKSTEP_RAFT_FSM_SIZE_H

#include <stdint.h>

#include "protocol/message.h"
#include "raft_fsm/fsm.h"

/* In bytes of memory. */
uint64_t fsm_size(const struct fsm *fsm);

enum fsm_growth {
    FSM_GROWTH_NONE,  /* it keeps, returns or removes something, or the state knows it already */
    FSM_GROWTH_SMALL, /* a session, or a grant or wait on a key that is there */
    FSM_GROWTH_LARGE, /* a new key, a note, or a value that is larger than the present one */
};

/* What `request` may add. It changes nothing. @param digest  of the secret, if the operation carries one. */
enum fsm_growth fsm_growth_of(const struct fsm *fsm, const struct proto_request *request,
                              const uint8_t *digest);

/* The value that the operation gives to a lock that is held; NULL: none. state-max and bytes-max count it. */
const struct proto_bytes *fsm_value_stored_by(enum proto_kind kind, const union proto_request_body *body);

#endif
