/* What still runs at the addresses of a cluster that is to be replaced. */
#ifndef LOCKSTEP_NODE_RECOVERY_OLD_CLUSTER_H
#define LOCKSTEP_NODE_RECOVERY_OLD_CLUSTER_H

#include "node/recovery/former_state.h"
#include "node/recovery/member_probe.h"
#include "node/settings/config.h"

enum { OLD_NODES_MAX = CONFIGURATION_MEMBERS_MAX + REPLICA_MEMBERS_MAX };

struct old_node {
    const struct replica_member *member; /* in the state, or in the setting peers */
    struct member_reply reply;
};

struct old_cluster {
    uint64_t formation_id; /* of the state */
    struct old_node nodes[OLD_NODES_MAX];
    unsigned count;
};

/* List the members of the state, and of `peers`: some may have joined after the backup. */
void old_cluster_list(struct old_cluster *old, const struct former_state *state, const struct config *config);
/* Ask all of them. Blocks for some seconds. */
void old_cluster_greet(struct old_cluster *old, uint64_t cluster_id, const struct config *config);

/* The node that speaks most against a new cluster; NULL: none. */
const struct old_node *old_cluster_obstacle(const struct old_cluster *old);
/* Whether all members of a cluster that serves can be told to stop. Else `message` names one. */
bool old_cluster_can_be_told(const struct old_cluster *old, char *message, size_t message_size);

#endif
