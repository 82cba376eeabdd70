/* Two majorities always overlap, whichever lists of members the nodes have.
 *
 * A node that lags may have a list that shares no member with the newest one. That is harmless if
 * it cannot win an election. So only those voters count for a node whose logs are not ahead of its
 * own. Nodes that are down count for nobody; the check runs again when they start. */
#include "cluster_internal.h"

#include "node/replica/replica_internal.h"

static const struct replica *running(const struct cluster_node *node)
{
    const struct replica *replica = node->up ? node->replica : NULL;
    bool runs = replica != NULL && replica->phase == PHASE_RUNNING && !replica_installing(replica);
    return runs ? replica : NULL;
}

static uint64_t last_term(const struct replica *replica)
{
    uint64_t term = log_term(replica->log, log_last_index(replica->log));
    return term != 0 ? term : replica->raft.trail.snapshot.term;
}

static bool could_vote_for(const struct replica *voter, const struct replica *candidate)
{
    const struct replica_server *server = replica_server_find(candidate, voter->raft_id);
    if (server == NULL || server->role != RAFT_VOTER) {
        return false;
    }
    if (last_term(voter) != last_term(candidate)) {
        return last_term(voter) < last_term(candidate);
    }
    return log_last_index(voter->log) <= log_last_index(candidate->log);
}

/* Whether both could be elected, although each node votes only once. */
static bool both_could_win(const struct cluster *cluster, const struct replica *a,
                           const struct replica *b)
{
    unsigned for_a = 0, for_b = 0, for_either = 0;
    unsigned a_needs = a->voters_count / 2 + 1, b_needs = b->voters_count / 2 + 1;
    for (unsigned i = 0; i < cluster->options.nodes; i++) {
        const struct replica *voter = running(&cluster->nodes[i]);
        bool votes_a = voter != NULL && could_vote_for(voter, a);
        bool votes_b = voter != NULL && could_vote_for(voter, b);
        for_a += votes_a;
        for_b += votes_b;
        for_either += votes_a || votes_b;
    }
    return for_a >= a_needs && for_b >= b_needs && for_either >= a_needs + b_needs;
}

void cluster_check_majorities(struct cluster *cluster, struct cluster_node *changed)
{
    const struct replica *replica = running(changed);
    if (replica == NULL) {
        return;
    }
    uint64_t index = replica->raft.configuration_uncommitted_index;
    index = index != 0 ? index : replica->raft.configuration_committed_index;
    if (index == changed->checked_index && last_term(replica) == changed->checked_term) {
        return;
    }
    changed->checked_index = index;
    changed->checked_term = last_term(replica);
    for (unsigned i = 0; i < cluster->options.nodes; i++) {
        const struct replica *a = running(&cluster->nodes[i]);
        for (unsigned k = 0; a != NULL && a->voter && k < i; k++) {
            const struct replica *b = running(&cluster->nodes[k]);
            if (b != NULL && b->voter && both_could_win(cluster, a, b)) {
                cluster_violation(cluster, changed, "two majorities have no member in common");
            }
        }
    }
}
