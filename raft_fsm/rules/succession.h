/* A new formation takes over the values of the one that it replaces, after a restore or a recovery. */
#ifndef LOCKSTEP_RAFT_FSM_RULES_SUCCESSION_H
#define LOCKSTEP_RAFT_FSM_RULES_SUCCESSION_H

#include <stdbool.h>
#include <stdint.h>

#include "protocol/message.h"

enum { FSM_FORMER_MAX = 32, FSM_ADDRESS_BYTES_MAX = 255 };
#define FSM_QUIET_MS_MAX (UINT64_C(7) * 24 * 3600 * 1000)

/* A member of a formation that has ended. It may still run, and must hear of that. */
struct fsm_former_member {
    uint64_t formation_id; /* 0: formed at level 1 */
    uint64_t node_id;
    char peer_address[FSM_ADDRESS_BYTES_MAX + 1];
};

struct fsm_succession {
    uint64_t formation_id; /* the new one; not 0 */
    uint64_t quiet_ms;     /* how long the new formation grants nothing; at most FSM_QUIET_MS_MAX */
    uint64_t token_floor;  /* no later token or session id is smaller; at most FSM_TOKEN_FLOOR_MAX */
    const struct fsm_former_member *former; /* other members of the replaced formation */
    unsigned former_count;
    uint64_t replaced_id; /* the formation whose clients go on with the new one; 0: that of the state */
    bool is_copy;         /* it replaces nothing, and has no former members */
};

struct fsm;

/* The first state of the formation that replaces the one of `fsm`, which stays as it is. The caller frees both. */
struct fsm *fsm_succeed(const struct fsm *fsm, const struct fsm_succession *succession);

/* 0: this formation replaces none, or one that was formed at level 1. */
uint64_t fsm_replaced_formation_id(const struct fsm *fsm);
/* Until then, in cluster time, nothing is granted; 0: granted as always. */
uint64_t fsm_quiet_until_ms(const struct fsm *fsm);
/* @return their number; `ret_former` may be NULL. */
unsigned fsm_former_members(const struct fsm *fsm, const struct fsm_former_member **ret_former);
uint64_t fsm_values_count(const struct fsm *fsm);
/* How long a caller may rely on a key being closed to others, without the cluster (succession N6). */
uint64_t fsm_longest_belief_ms(const struct fsm *fsm);
/* Call `each` for the keys with a grant that a caller may trust for more than `above_ms`, in order. */
void fsm_long_grants(const struct fsm *fsm, uint64_t above_ms,
                     void (*each)(void *ctx, struct proto_bytes key, uint64_t belief_ms), void *ctx);

#endif
