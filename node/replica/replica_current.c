/* Whether this node's state is current: it has everything that the cluster had committed a few
 * election timeouts ago. A node that has just started, lags or is cut off does not know its state
 * to be current. Locks never depend on this; who may read a follower's state does.
 *
 *   F1  A follower was current when an append arrived, once it has applied that append's commit
 *       index and an entry of its term. Without the latter, a new leader's commit index may be old.
 *       A leader that finds its whole log committed appends nothing, though. It shows this by two
 *       empty appends in a row that end at the commit index; a single one may be a probe.
 *   F2  Appends that follow a long silence may have waited in a socket, so they prove nothing.
 *   F3  A leader that serves was current when it last heard from a majority. */
#include "node/replica/replica_internal.h"

enum { CURRENT_ELECTION_TIMEOUTS = 4 }; /* longer than an ordinary failover */

static uint64_t window_ms(const struct replica *replica)
{
    return (uint64_t)CURRENT_ELECTION_TIMEOUTS * replica->config.election_timeout_ms;
}

/* F1 */
static bool has_reached_mark(const struct replica *replica)
{
    return replica->applied_index >= replica->current.mark_index &&
           replica->applied_term >= replica->current.mark_term;
}

void replica_current_heard(struct replica *replica, const struct wire_append *append)
{
    struct replica_current *current = &replica->current;
    if (current->heard_ms != 0 && replica->now_ms > current->heard_ms + window_ms(replica)) {
        current->trusted_from_ms = replica->now_ms + replica->config.heartbeat_ms; /* F2 */
    }
    current->heard_ms = replica->now_ms;
    bool is_idle = append->count == 0 && append->prev_index == append->leader_commit &&
                   raft_last_index(&replica->raft) == append->leader_commit;
    bool stays_idle = is_idle && current->idle_term == append->term;
    current->idle_term = is_idle ? append->term : 0;
    bool reached = has_reached_mark(replica);
    /* The mark stays until it is reached. Under load, a moving one might never be. */
    if (replica->now_ms >= current->trusted_from_ms && (reached || stays_idle)) {
        current->until_ms = reached ? current->mark_until_ms : current->until_ms;
        current->mark_index = append->leader_commit;
        current->mark_term = stays_idle ? 0 : append->term;
        current->mark_until_ms = replica->now_ms + window_ms(replica);
    }
}

/* F3 */
static uint64_t leader_until_ms(const struct replica *replica)
{
    uint64_t until_ms = 0;
    if (replica->voter && replica->voters_count == 1) {
        return UINT64_MAX;
    }
    for (unsigned i = 0; i < REPLICA_MEMBERS_MAX; i++) {
        uint64_t heard_ms = replica->peers[i].heard_ms;
        unsigned since = replica->voter ? 1 : 0;
        for (unsigned k = 0; k < REPLICA_MEMBERS_MAX; k++) {
            const struct replica_peer *peer = &replica->peers[k];
            since += peer->node_id != 0 && peer->voter && peer->heard_ms >= heard_ms;
        }
        if (since > replica->voters_count / 2 && heard_ms + window_ms(replica) > until_ms) {
            until_ms = heard_ms + window_ms(replica);
        }
    }
    return until_ms;
}

struct local_time replica_current_until(const struct replica *replica)
{
    const struct replica_current *current = &replica->current;
    if (replica->serving) {
        return (struct local_time){leader_until_ms(replica)};
    }
    return (struct local_time){has_reached_mark(replica) ? current->mark_until_ms : current->until_ms};
}
