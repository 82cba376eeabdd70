/* cluster.change: what the leader says of a change of the members. The replica carries it out, and goes on by itself
 * (replica_change_members()); so a request that comes twice does no harm. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/assert.h"
#include "node/base/address.h"
#include "node/core/core_state.h"
#include "node/core/formation.h"

enum { LEVEL_MIN = 2 }; /* at level 1, a member cannot have an incarnation */

/* Only a lost node may be left out: of another one, the upgrade must know that it supports the level. A node with a new directory has
 * ended, because the cluster was at level 1. */
static void refuse_level(struct core *core, struct request *request, const struct proto_cluster_change *change)
{
    char detail[PROTO_DETAIL_BYTES_MAX];
    int used = snprintf(detail, sizeof(detail),
                        "changing the members needs feature level %d, and the cluster is at %" PRIu64
                        ": run `lockstep cluster upgrade",
                        LEVEL_MIN, formation_level(core));
    char *end = detail + used;
    size_t left = sizeof(detail) - (size_t)used;
    if (change->change == PROTO_MEMBER_REPLACE) {
        (void)snprintf(end, left, " --without %" PRIu64 "`, then start node %" PRIu64 " again", change->node_id, change->node_id);
    } else if (change->change == PROTO_MEMBER_ADD) {
        (void)snprintf(end, left, "`, then start node %" PRIu64 " again", change->node_id);
    } else {
        (void)snprintf(end, left, "`");
    }
    request_refuse(core, request, PROTO_STATUS_UNSUPPORTED, detail, 0);
}

static bool is_member(struct core *core, uint64_t node_id)
{
    core->replica.status(core->replica.ctx, &core->status);
    for (unsigned i = 0; i < core->status.members_count; i++) {
        if (core->status.members[i].member.node_id == node_id) {
            return true;
        }
    }
    return false;
}

static void refuse_stranger(struct core *core, struct request *request, uint64_t node_id)
{
    char detail[PROTO_DETAIL_BYTES_MAX];
    int used = snprintf(detail, sizeof(detail),
                        "node %" PRIu64 " is not a member of this cluster; its members are", node_id);
    for (unsigned i = 0; i < core->status.members_count && (size_t)used < sizeof(detail); i++) {
        used += snprintf(detail + used, sizeof(detail) - (size_t)used, "%s %" PRIu64, i == 0 ? "" : ",",
                         core->status.members[i].member.node_id);
    }
    request_refuse(core, request, PROTO_STATUS_NOT_FOUND, detail, 0);
}

/* Others must be able to connect to it; and in the configuration, a space ends an address. */
static bool take_address(struct proto_bytes from, char *ret_address)
{
    struct address parsed;
    LOCKSTEP_ASSERT(from.size <= REPLICA_ADDRESS_BYTES_MAX);
    memcpy(ret_address, from.data, from.size);
    ret_address[from.size] = '\0';
    return strpbrk(ret_address, " \t") == NULL && address_parse(ret_address, &parsed) && !address_wildcard(&parsed);
}

static bool has_addresses(const struct proto_cluster_change *change)
{
    return change->change == PROTO_MEMBER_ADD || change->change == PROTO_MEMBER_MOVE;
}

/* @return false after a refusal. */
static bool admit(struct core *core, struct request *request, struct replica_member_change *ret_change)
{
    const struct proto_cluster_change *from = &request->message.body.cluster_change;
    bool is_new = from->change == PROTO_MEMBER_ADD || (from->change == PROTO_MEMBER_REMOVE && from->incarnation != 0);
    *ret_change = (struct replica_member_change){
        .kind = (enum replica_membership)from->change, .node_id = from->node_id, .incarnation = from->incarnation};
    if (!core->serving) {
        request_refuse(core, request, PROTO_STATUS_NOT_LEADER, "", 0);
    } else if (formation_level(core) < LEVEL_MIN) {
        refuse_level(core, request, from);
    } else if (!is_new && !is_member(core, from->node_id)) {
        refuse_stranger(core, request, from->node_id);
    } else if (has_addresses(from) && (!take_address(from->peer_address, ret_change->peer_address) ||
                                       !take_address(from->client_address, ret_change->client_address))) {
        request_refuse(core, request, PROTO_STATUS_REFUSED,
                       "an address is not valid: allowed are host:port and [IPv6]:port that the other nodes can reach", 0);
    } else {
        return true;
    }
    return false;
}

void cluster_change_answer(struct core *core, struct local_time now, struct request *request)
{
    struct replica_member_change change;
    struct proto_reply reply = {.status = PROTO_STATUS_OK};
    if (!admit(core, request, &change)) {
        return;
    }
    switch (core->replica.change_members(core->replica.ctx, now, &change)) {
    case REPLICA_CHANGE_REFUSED:
        request_refuse(core, request, PROTO_STATUS_REFUSED, change.why, 0);
        return;
    case REPLICA_CHANGE_NOT_LEADER:
        request_refuse(core, request, PROTO_STATUS_NOT_LEADER, "", 0);
        return;
    case REPLICA_CHANGE_DONE:
        reply.body.change.done = true;
        break;
    case REPLICA_CHANGE_UNDER_WAY:
        break;
    }
    reply.body.change.incarnation = change.incarnation;
    reply.body.change.percent = reply.body.change.done ? 100 : change.percent;
    request_answer(core, request, &reply);
}
