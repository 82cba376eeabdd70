/* Owns the command cluster.upgrade, and how tokens begin: design of fences that never go backwards.
 *
 *   U1  The level never falls, and a formation id never changes once it is there.
 *   U2  A cluster that is formed at level 2 or above begins its tokens at a value made of the wall clock, and each new
 *       leader raises the next token in the same way, before its first entry grants or expires anything. So fences
 *       increase even if every node was reset to an old copy, or the cluster was built anew.
 *   U3  A cluster that was formed at level 1 keeps counting from where it is, because a storage may keep its fences in
 *       32 bits, until an administrator ends that exception (`keeps_fences`).
 *   U4  The next token never falls. */
#include "raft_fsm/state/state.h"

void fsm_token_raise(struct fsm *fsm, uint64_t token_floor)
{
    if (fsm->level >= 2 && !fsm->keeps_fences && token_floor > fsm->next_token) {
        fsm->next_token = token_floor;
    }
}

void fsm_cluster_upgrade(struct fsm *fsm, const struct call *call, struct answer *ret)
{
    const struct fsm_upgrade *upgrade = &call->command->upgrade;
    ret->upgrade.previous_level = fsm->level;
    if (fsm->level < 2) {
        fsm->keeps_fences = true; /* U3; what follows may end it at once */
    }
    if (upgrade->level > fsm->level) {
        fsm->level = upgrade->level;
        fsm->limits = fsm_limits_of(fsm->level);
    }
    if (fsm->formation_id == 0) {
        fsm->formation_id = upgrade->formation_id;
    }
    if (upgrade->token_floor != 0) {
        fsm->keeps_fences = false;
        fsm_token_raise(fsm, upgrade->token_floor);
    }
    ret->upgrade.level = fsm->level;
    fsm_answer_status(ret, PROTO_STATUS_OK);
}
