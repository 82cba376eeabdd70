/* Finds the oldest of many objects without a link in each: it counts them by the second in which
 * they began. Not replicated. Private to raft_fsm/. */
#ifndef LOCKSTEP_RAFT_FSM_STATE_AGES_H
#define LOCKSTEP_RAFT_FSM_STATE_AGES_H

#include "common/pool.h"
#include "common/tree.h"

struct ages {
    struct tree seconds;
    struct pool pool;
    struct age *recent; /* saves the search; may be NULL */
};

void fsm_ages_init(struct ages *ages);
void fsm_ages_done(struct ages *ages);
void fsm_ages_add(struct ages *ages, uint64_t began_ms);
void fsm_ages_remove(struct ages *ages, uint64_t began_ms);
/* When the oldest began, or less than a second before that. UINT64_MAX if there is none. */
uint64_t fsm_ages_oldest_ms(const struct ages *ages);

#endif
