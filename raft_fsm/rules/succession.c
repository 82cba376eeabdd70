/* Owns the step from a formation to the one that replaces it, and the quiet time at the beginning of the new one.
 *
 *   N1  Values and access rules are taken over. Sessions, grants and waits are not: their clients hear that they are lost.
 *   N2  Clients that have not heard of it may still believe that they hold locks. So nothing is granted before `quiet_until_ms`.
 *       Each key behaves as if a lock-delay ran: an acquire that waits is granted when the time is over.
 *   N3  The next token is greater than any that the state knows of, and than the floor, which must be greater than any that the
 *       replaced formation has given since. Session ids jump to the same floor: a session costs a command, as a token does.
 *   N4  The members of the replaced formation stay known, also those that it had from its own predecessor. If there are too many,
 *       the oldest are forgotten.
 *   N5  A copy replaces no formation and knows no former member. So it tells nobody to stop, and no client moves to it.
 *   N6  The advice for the quiet time counts all that a caller may still trust: sessions, grants, the grants that waiters may have
 *       got since, lock-delays, min_holds, and the rest of an earlier quiet time. */
#include "raft_fsm/rules/succession.h"

#include <string.h>

#include "raft_fsm/state/state.h"

static uint64_t greater(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

/* The next lock that has a value; NULL at the end. */
static const struct lock *next_with_value(struct tree_walk *walk)
{
    for (struct tree_node *node; (node = fsm_tree_next(walk)) != NULL;) {
        const struct lock *lock = fsm_lock_of_node(node);
        if (lock->rest != NULL && lock->rest->value != NULL) {
            return lock;
        }
    }
    return NULL;
}

static void take_values(struct fsm *next, const struct fsm *fsm)
{
    struct tree_walk walk;
    fsm_tree_walk(&walk, &fsm->locks, NULL, true);
    for (const struct lock *lock; (lock = next_with_value(&walk)) != NULL;) {
        struct proto_bytes key = {.data = lock->key, .size = lock->key_bytes};
        struct proto_bytes value = {.data = lock->rest->value, .size = lock->rest->value_bytes};
        const struct fsm_identity *by = lock->rest->value_identity;
        fsm_lock_put_value(next, fsm_lock_create(next, key), value,
                           by == NULL ? NULL : fsm_identity_get(next, proto_text(by->name)));
    }
}

/* N4 */
static void take_former(struct fsm *next, const struct fsm *fsm, const struct fsm_succession *succession)
{
    LOCKSTEP_ASSERT(succession->former_count <= FSM_FORMER_MAX);
    unsigned room = FSM_FORMER_MAX - succession->former_count;
    unsigned kept = fsm->former_count < room ? fsm->former_count : room;
    for (unsigned i = 0; i < succession->former_count; i++) {
        next->former[i] = succession->former[i];
    }
    memcpy(next->former + succession->former_count, fsm->former, kept * sizeof next->former[0]);
    next->former_count = succession->former_count + kept;
}

struct fsm *fsm_succeed(const struct fsm *fsm, const struct fsm_succession *succession)
{
    LOCKSTEP_ASSERT(succession->formation_id != 0 && succession->formation_id != fsm->formation_id);
    LOCKSTEP_ASSERT(succession->quiet_ms <= FSM_QUIET_MS_MAX && succession->token_floor <= FSM_TOKEN_FLOOR_MAX);
    struct fsm *next = fsm_create();
    next->level = FSM_LEVEL_MAX;
    next->limits = fsm_limits_of(next->level);
    next->time_ms = fsm->time_ms;
    next->formation_id = succession->formation_id;
    next->quiet_until_ms = succession->quiet_ms == 0 ? 0 : fsm->time_ms + succession->quiet_ms;
    next->next_token = fsm->next_token;
    fsm_token_raise(next, succession->token_floor);
    next->next_session_id = greater(fsm->next_session_id, succession->token_floor); /* N3 */
    if (!succession->is_copy) { /* N5 */
        next->replaced_formation_id = succession->replaced_id != 0 ? succession->replaced_id : fsm->formation_id;
        take_former(next, fsm, succession);
    }
    take_values(next, fsm);
    fsm_access_inherit(next, fsm);
    return next;
}

bool fsm_is_quiet(const struct fsm *fsm)
{
    return fsm->time_ms < fsm->quiet_until_ms;
}

void fsm_quiet_close(struct fsm *fsm, struct lock *lock)
{
    struct closure *closure = fsm_closure_get(fsm, lock);
    if (closure->delay_until_ms == 0) {
        closure->delay_until_ms = fsm->quiet_until_ms;
        fsm_timer_set(fsm, &closure->delay_timer, FSM_TIMER_DELAY);
    }
}

/* Before level 3, each wait that was given up left a lock behind, which no quota counted. */
void fsm_quiet_leave(struct fsm *fsm, struct lock *lock)
{
    const struct closure *closure = fsm_closure_of(lock);
    if (closure != NULL && closure->session_id == 0 && !fsm_lock_has_waiters(lock) && fsm->level >= 3) {
        fsm_lock_delay_end(fsm, lock);
    }
}

/* ---- queries ---- */

uint64_t fsm_replaced_formation_id(const struct fsm *fsm)
{
    return fsm->replaced_formation_id;
}

uint64_t fsm_quiet_until_ms(const struct fsm *fsm)
{
    return fsm_is_quiet(fsm) ? fsm->quiet_until_ms : 0;
}

unsigned fsm_former_members(const struct fsm *fsm, const struct fsm_former_member **ret_former)
{
    if (ret_former != NULL) {
        *ret_former = fsm->former;
    }
    return fsm->former_count;
}

uint64_t fsm_values_count(const struct fsm *fsm)
{
    uint64_t count = 0;
    struct tree_walk walk;
    fsm_tree_walk(&walk, &fsm->locks, NULL, true);
    while (next_with_value(&walk) != NULL) {
        count++;
    }
    return count;
}

/* ---- N6 ---- */

static uint64_t time_until(const struct fsm *fsm, uint64_t deadline_ms)
{
    return deadline_ms > fsm->time_ms ? deadline_ms - fsm->time_ms : 0;
}

/* A session may have been renewed since, so its whole TTL counts. */
static uint64_t belief_of_grants(const struct fsm *fsm, const struct lock *lock)
{
    uint64_t longest_ms = 0;
    const struct grant *grant = lock->grants;
    for (uint32_t i = 0; i < lock->holders_count; i++, grant = grant->lock_next) {
        uint64_t ttl_ms = greater(grant->session->ttl_ms, time_until(fsm, fsm_grant_deadline(grant)));
        longest_ms = greater(longest_ms, ttl_ms + grant->session->lock_delay_ms);
    }
    return longest_ms;
}

static uint64_t belief_of_rest(const struct fsm *fsm, const struct lock_rest *rest)
{
    uint64_t longest_ms = rest->closure == NULL ? 0 : time_until(fsm, fsm_closure_until_ms(rest->closure));
    const struct place *place = rest->queue;
    for (uint32_t i = 0; i < rest->waiters_count; i++, place = place->next) {
        const struct waiter *waiter = place->waiter;
        longest_ms = greater(longest_ms, waiter->ttl_ms + waiter->session->lock_delay_ms);
        longest_ms = greater(longest_ms, waiter->min_hold_ms);
    }
    return longest_ms;
}

uint64_t fsm_longest_belief_ms(const struct fsm *fsm)
{
    uint64_t longest_ms = time_until(fsm, fsm->quiet_until_ms);
    struct tree_walk walk;
    fsm_tree_walk(&walk, &fsm->sessions, NULL, true);
    for (struct tree_node *node; (node = fsm_tree_next(&walk)) != NULL;) {
        const struct session *session = fsm_session_of_id_node(node);
        longest_ms = greater(longest_ms, session->ttl_ms + session->lock_delay_ms);
    }
    fsm_tree_walk(&walk, &fsm->locks, NULL, true);
    for (struct tree_node *node; (node = fsm_tree_next(&walk)) != NULL;) {
        const struct lock *lock = fsm_lock_of_node(node);
        longest_ms = greater(longest_ms, belief_of_grants(fsm, lock));
        longest_ms = greater(longest_ms, lock->rest == NULL ? 0 : belief_of_rest(fsm, lock->rest));
    }
    return longest_ms;
}

void fsm_long_grants(const struct fsm *fsm, uint64_t above_ms,
                     void (*each)(void *ctx, struct proto_bytes key, uint64_t belief_ms), void *ctx)
{
    struct tree_walk walk;
    fsm_tree_walk(&walk, &fsm->locks, NULL, true);
    for (struct tree_node *node; (node = fsm_tree_next(&walk)) != NULL;) {
        const struct lock *lock = fsm_lock_of_node(node);
        uint64_t belief_ms = belief_of_grants(fsm, lock);
        if (belief_ms > above_ms) {
            each(ctx, (struct proto_bytes){.data = lock->key, .size = lock->key_bytes}, belief_ms);
        }
    }
}
