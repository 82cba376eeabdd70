/* What this node knows about itself and the other members: replica_status(). Changes nothing. */
#include <string.h>

#include "node/replica/replica_internal.h"

/* Followers hear only node facts from each other, and the first release sends none. */
static bool responds(const struct replica *replica, const struct replica_peer *peer)
{
    uint64_t heard_ms = peer->heard_ms > peer->clock_at_ms ? peer->heard_ms : peer->clock_at_ms;
    bool may_be_silent = peer->protocol == LINK_PROTOCOL_1 && !replica_leads(replica);
    return peer->connected && peer->accepted &&
           (may_be_silent || replica->now_ms < heard_ms + (uint64_t)3 * REPLICA_FACTS_MS);
}

static void status_of_member(const struct replica *replica, const struct replica_server *server, struct replica_status *status)
{
    unsigned place = status->members_count++;
    const struct raft_server member = {.id = server->raft_id, .address = (char *)(uintptr_t)server->address, .role = server->role};
    raft_index match = 0;
    (void)replica_member_parse(&member, &status->members[place].member);
    if (replica_leads(replica)) {
        (void)raft_match_index(&replica->raft, server->raft_id, &match); /* Members only: it is one. */
    }
    status->members[place].match_index = match;
    status->members[place].joins = server->raft_id != server->node_id && server->role == RAFT_STANDBY;
    if (status->members[place].joins && replica_leads(replica)) {
        status->members[place].percent = replica_join_percent(replica, server);
    }
    if (server->node_id == replica->config.node_id) {
        status->members[place].connected = true;
        status->members[place].responds = true;
        status->members[place].feature_level_max = replica->config.feature_level_max;
        status->members[place].state_max = replica->config.state_max;
        return;
    }
    for (unsigned i = 0; i < REPLICA_MEMBERS_MAX; i++) {
        const struct replica_peer *peer = &replica->peers[i];
        if (peer->node_id == server->node_id) {
            status->members[place].connected = peer->connected && peer->accepted;
            status->members[place].responds = responds(replica, peer);
            status->members[place].kept_index = peer->kept_index;
            status->members[place].digest_index = status->members[place].connected ? peer->digest_index : 0;
            status->members[place].digest = peer->digest;
            status->members[place].feature_level_max = peer->feature_level_max;
            status->members[place].state_max = peer->state_max;
            bool is_replaced = server->raft_id != server->node_id && server->raft_id != peer->outdated;
            status->members[place].outdated = peer->outdated != 0 && peer->outdated == peer->speaker.incarnation && !is_replaced;
        }
    }
}

void replica_status(const struct replica *replica, struct replica_status *ret_status)
{
    const struct snapshot_info *newest = snapshots_newest(replica->snapshots);
    memset(ret_status, 0, sizeof *ret_status);
    ret_status->role = replica->role;
    ret_status->serving = replica->serving;
    ret_status->term = replica->phase == PHASE_RUNNING ? replica->term : replica->metadata.term;
    ret_status->leader_id = replica->leader_id;
    ret_status->commit_index = replica->commit_index;
    ret_status->applied_index = replica->applied_index;
    ret_status->durable_index = log_durable_index(replica->log);
    ret_status->last_index = log_last_index(replica->log);
    ret_status->log_first_index = log_first_index(replica->log);
    ret_status->log_stalled_ms = replica->watch_durable_ms;
    ret_status->current_until = replica_current_until(replica);
    ret_status->snapshot_index = newest == NULL ? 0 : newest->index;
    for (unsigned i = 0; replica->raft.configuration.n > 0 && i < replica->servers_count; i++) {
        if (ret_status->members_count < REPLICA_MEMBERS_MAX && !replica_is_superseded(replica, &replica->servers[i])) {
            status_of_member(replica, &replica->servers[i], ret_status);
        }
    }
}
