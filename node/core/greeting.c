/* The first frame of a connection: who speaks which version, and of which cluster. A refusal names what was wrong and
 * what this node is, then the connection is closed. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "node/core/admission/admission.h"
#include "node/core/core_state.h"
#include "node/core/formation.h"
#include "node/core/replies.h"

/* Their texts live until the replica is asked for its status again. */
static uint32_t list_members(const struct core *core, struct proto_bytes *ret_members)
{
    const struct replica_status *status = &core->status;
    for (unsigned i = 0; i < status->members_count; i++) {
        const char *address = status->members[i].member.client_address;
        ret_members[i] = (struct proto_bytes){(const uint8_t *)address, (uint32_t)strlen(address)};
    }
    return status->members_count;
}

void greeting_answer(struct core *core, struct core_connection *connection, uint64_t version,
                     enum proto_status status, const char *detail)
{
    struct proto_hello_reply reply = {
        .status = status,
        .version = version,
        .cluster_id = core->options.cluster_id,
        .node_id = core->options.node_id,
        .leader_id = answer_leader_id(core),
        .leader_address = answer_leader_address(core), /* asks for the replica's status, once in a turn */
        .heartbeat_ms = core->options.heartbeat_ms,
        .detail = {(const uint8_t *)detail, (uint32_t)strlen(detail)},
        .formation_id = formation_id(core),
        .replaced_formation_id = formation_replaced_id(core),
    };
    if (connection->number != 0 && formation_level(core) >= 2) {
        reply.features = PROTO_FEATURE_PAIR | relay_follower_features(core, connection);
    }
    reply.members_count = list_members(core, reply.members);
    answer_hello(core, connection, &reply);
}

/* @param version  what both speak, or 0. Version 1 names none in a refusal; later ones do, so that the client also gets
 *                 the formation. */
static void refuse(struct core *core, struct core_connection *connection, uint64_t version,
                   enum proto_status status, const char *detail)
{
    core_complain(core, CORE_HELLO_REFUSED,
                  LOGGER_FIELDS(LOGGER_NUMBER("connection", connection->id), LOGGER_TEXT("peer", connection->name),
                                LOGGER_TEXT("status", proto_status_name(status)), LOGGER_TEXT("detail", detail)));
    greeting_answer(core, connection, version == 1 ? 0 : version, status, detail);
    core_connection_end(core, connection, "hello refused");
}

/* A leader of 0.2 rejects a relayed client of version 3. At feature level 3 there is no such member. */
static uint64_t version_max(struct core *core)
{
    if (formation_level(core) >= 3) {
        return PROTO_VERSION_MAX;
    }
    core->replica.status(core->replica.ctx, &core->status);
    for (unsigned i = 0; i < core->status.members_count; i++) {
        if (formation_member_level_max(core, i) == 2) {
            return 2;
        }
    }
    return PROTO_VERSION_MAX;
}

/* What both speak, or 0. */
static uint64_t common_version(const struct proto_hello_request *hello, uint64_t ours)
{
    uint64_t version = hello->version_max < ours ? hello->version_max : ours;
    return version >= hello->version_min && version >= PROTO_VERSION_MIN ? version : 0;
}

/* Whether the client asks for this cluster and formation; else `detail` tells the difference. */
static bool is_ours(const struct core *core, const struct proto_hello_request *hello, char *detail,
                    size_t size)
{
    uint64_t formation = formation_id(core);
    if (hello->cluster_id != 0 && hello->cluster_id != core->options.cluster_id) {
        (void)snprintf(detail, size,
                       "this node belongs to cluster %" PRIu64 ", the client asked for %" PRIu64,
                       core->options.cluster_id, hello->cluster_id);
        return false;
    }
    if (hello->formation_id != 0 && formation != 0 && hello->formation_id != formation) {
        (void)snprintf(detail, size,
                       "this node belongs to formation %" PRIu64
                       " of the cluster, the client asked for %" PRIu64,
                       formation, hello->formation_id);
        return false;
    }
    return true;
}

void greeting_receive(struct core *core, struct core_connection *connection, struct proto_bytes body)
{
    struct proto_hello_request hello;
    struct proto_error error;
    char detail[PROTO_DETAIL_BYTES_MAX];
    if (!proto_decode_hello_request(body, &hello, &error)) {
        refuse(core, connection, 0, PROTO_STATUS_MALFORMED, error.detail);
        return;
    }
    uint64_t ours = version_max(core);
    uint64_t version = common_version(&hello, ours);
    if (version == 0) {
        (void)snprintf(detail, sizeof(detail),
                       "this node speaks versions %d to %" PRIu64 ", the client %" PRIu64 " to %" PRIu64,
                       PROTO_VERSION_MIN, ours, hello.version_min, hello.version_max);
        refuse(core, connection, 0, PROTO_STATUS_UNSUPPORTED, detail);
        return;
    }
    if (!is_ours(core, &hello, detail, sizeof(detail))) {
        refuse(core, connection, version, PROTO_STATUS_WRONG_CLUSTER, detail);
        return;
    }
    core_connection_welcome(core, connection, version, hello.connection_number);
    caller_take_password(&connection->caller, hello.password);
    admission_identify(core, connection);
    greeting_answer(core, connection, version, PROTO_STATUS_OK, "");
    char agent[PROTO_OWNER_BYTES_MAX + 1];
    core_log(core, LOGGER_DEBUG, "hello",
             LOGGER_FIELDS(LOGGER_NUMBER("connection", connection->id), LOGGER_TEXT("peer", connection->name),
                           LOGGER_NUMBER("version", version),
                           LOGGER_TEXT("agent", core_log_text(hello.agent, agent, sizeof(agent)))));
}
