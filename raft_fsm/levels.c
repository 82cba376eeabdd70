/* Owns the limits of each feature level; see levels.h. */
#include "raft_fsm/levels.h"

#include "common/assert.h"
#include "protocol/limits.h"

#define LEVEL_1                                                 \
    .sessions = FSM_SESSIONS_MAX,                               \
    .locks = FSM_LOCKS_MAX,                                     \
    .waiters_per_lock = FSM_WAITERS_PER_LOCK_MAX,               \
    .waiting_bytes_per_lock = FSM_WAITING_BYTES_PER_LOCK_MAX,   \
    .holders_per_lock = FSM_HOLDERS_PER_LOCK_MAX,               \
    .holds = FSM_HOLDS_MAX,                                     \
    .window_replies = FSM_WINDOW_REPLIES_MAX,                   \
    .expiries_per_entry = FSM_EXPIRIES_PER_ENTRY,               \
    .releases_per_entry = FSM_RELEASES_PER_ENTRY,               \
    .hand_ons_per_entry = FSM_HAND_ONS_PER_ENTRY,               \
    .retry_after_ms = 500
#define LEVEL_2 LEVEL_1, .ack_ranges = FSM_ACK_RANGES_MAX

const struct fsm_limits *fsm_limits_of(uint64_t level)
{
    static const struct fsm_limits levels[] = {{LEVEL_1}, {LEVEL_2}, {LEVEL_2}};
    _Static_assert(sizeof levels / sizeof levels[0] == FSM_LEVEL_MAX, "one row for each level");
    LOCKSTEP_ASSERT(level >= FSM_LEVEL_MIN && level <= FSM_LEVEL_MAX);
    return &levels[level - 1];
}
