/* The feature level: a replicated number that selects how the state machine behaves, and its limits. Level 1 is what the
 * first release did. The version of an entry selects only its fields; entries of an older version may follow an upgrade.
 *
 *   V1  The level never falls. Only cluster.upgrade raises it (upgrade.c).
 *   V2  What an entry does, and every limit that it meets, depends on the state alone. So replicas of different programs agree.
 *   V3  The formats of a level are written from that level on: until then the release before can be installed again.
 *
 *   level 2  formations, fences from the clock, acknowledged ranges, identities and quotas
 *   level 3  keys in UTF-8, times of grants and waits, notes, min_hold, several keys, quotas for what outlasts a grant */
#ifndef LOCKSTEP_RAFT_FSM_LEVELS_H
#define LOCKSTEP_RAFT_FSM_LEVELS_H

#include <stdint.h>

enum { FSM_LEVEL_MIN = 1, FSM_LEVEL_MAX = 3 };
enum { FSM_HAND_ONS_PER_ENTRY = 4096 }; /* see fsm_limits; the other values are in protocol/limits.h */

/* A change of any of these is a new level. */
struct fsm_limits {
    uint64_t sessions;
    uint64_t locks;
    uint32_t waiters_per_lock;
    uint32_t waiting_bytes_per_lock; /* with the notes of waiters and holders */
    uint32_t holders_per_lock;
    uint32_t holds;                 /* of one grant */
    uint32_t window_replies;        /* of one session */
    uint32_t ack_ranges;            /* of one session; level 1 keeps none */
    uint32_t expiries_per_entry;
    uint32_t releases_per_entry;
    uint32_t hand_ons_per_entry;    /* waiters that handing on ends, beyond one for each freed lock */
    uint64_t retry_after_ms;        /* goes with LIMIT_REACHED and WINDOW_FULL */
};

/* Static memory. */
const struct fsm_limits *fsm_limits_of(uint64_t level);

#endif
