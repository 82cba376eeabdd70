/* For stories about the members of a cluster: what must work, or the test ends. */
#include "cluster_internal.h"

#include <stdio.h>
#include <string.h>

#include "node/replica/replica_internal.h"

struct cluster_options cluster_options_of(unsigned members, unsigned nodes, uint64_t seed)
{
    struct cluster_options options = cluster_options(nodes, seed);
    options.members = members;
    return options;
}

struct cluster *cluster_formed(struct cluster_options options)
{
    struct cluster *cluster = cluster_create(options);
    cluster->formation_id = CLUSTER_FORMATION_ID;
    cluster->strangers_expected = options.members != 0;
    cluster_start_all(cluster);
    cluster_converge(cluster);
    cluster_run(cluster, REPLICA_FACTS_MS + 100);
    return cluster;
}

struct cluster_story cluster_story(struct cluster_options options)
{
    struct cluster_story story = {.cluster = cluster_formed(options)};
    story.leader = cluster_sure_leader(story.cluster);
    story.lost = (story.leader + 1) % 3;
    story.other = (story.leader + 2) % 3;
    return story;
}

void cluster_sure_start(struct cluster *cluster, unsigned node)
{
    if (!cluster_start(cluster, node)) {
        cluster_violation(cluster, &cluster->nodes[node], cluster->nodes[node].fatal);
    }
}

void cluster_sure_change(struct cluster *cluster)
{
    if (!cluster_run_until(cluster, cluster_is_replaced, 20000)) {
        fprintf(stderr, "change %d of node %llu: %s\n", (int)cluster->replacement.kind,
                (unsigned long long)cluster->replacement.node_id, cluster->replacement.why);
        cluster_violation(cluster, NULL, "a change of the members is not done");
    }
}

void cluster_replace(struct cluster *cluster, unsigned node)
{
    if (cluster->nodes[node].up) {
        cluster_crash(cluster, node);
    }
    cluster_lose(cluster, node);
    cluster_sure_start(cluster, node);
    cluster_sure_change(cluster);
}

void cluster_change_begin(struct cluster *cluster, enum replica_membership how, unsigned node)
{
    struct replica_member_change *change = &cluster->replacement;
    *change = (struct replica_member_change){.kind = how, .node_id = node + 1};
    memcpy(change->peer_address, cluster->nodes[node].address, sizeof change->peer_address);
    (void)snprintf(change->client_address, sizeof change->client_address, "node%u:7000", node + 1);
    cluster->replace_ms = cluster->now_ms;
}

void cluster_remove_in_vain(struct cluster *cluster, unsigned leader, unsigned node)
{
    struct replica *replica = cluster->nodes[leader].replica;
    struct replica_member_change removal = {.kind = REPLICA_REMOVE, .node_id = node + 1};
    cluster_isolate(cluster, leader, true);
    (void)replica_change_members(replica, (struct local_time){cluster->now_ms}, &removal);
    replica->removal.index = 0; /* as if the others had just answered (replica_replace P10) */
    replica_replace_tick(replica);
    LOCKSTEP_ASSERT(replica_newest_server(replica, node + 1) == NULL);
}

void cluster_change(struct cluster *cluster, enum replica_membership how, unsigned node)
{
    cluster_change_begin(cluster, how, node);
    cluster_sure_change(cluster);
}

void cluster_move(struct cluster *cluster, unsigned node, const char *address)
{
    cluster_change_begin(cluster, REPLICA_MOVE, node);
    (void)snprintf(cluster->replacement.peer_address, REPLICA_ADDRESS_BYTES_MAX, "%s", address);
    cluster_sure_change(cluster);
    cluster_crash(cluster, node);
    cluster_relocate(cluster, node, address);
    cluster_sure_start(cluster, node);
}
