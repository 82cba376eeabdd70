/* Admission: the limit of the state in bytes (the setting state-max). Every node holds the whole state in memory, and
 * twice while it installs a snapshot. Values that nobody removes could fill all nodes at once, and again after each start.
 *
 * Invariants
 *  M1  The smallest limit among the members counts.
 *  M2  A new key or a larger value needs room below the limit. Any other request that adds something has an eighth more room:
 *      removing a value takes a session and a grant.
 *  M3  A request that keeps or returns something, or that the state knows already, is never refused for its size.
 *  M4  At level 1, a limit that nobody set only warns: the cluster may be larger already.
 *
 * What is under way is not in the state yet. So the limit may be exceeded by proposals-in-flight x batch-bytes, and by what the
 * objects take beyond the bytes of their requests. */
#include <inttypes.h>
#include <stdio.h>

#include "node/core/admission/admission.h"
#include "node/core/core_state.h"
#include "raft_fsm/size.h"

enum { ASK_MS = 1000, WARN_MS = 60 * 60 * 1000, RETRY_MS = 1000, SIZE_TEXT_BYTES = 32 };

/* M1, M4 */
static void ask_members(struct core *core)
{
    struct admission_state_max *max = &core->state_max;
    max->term = core->term;
    max->asked = core->now;
    max->refuse_bytes = UINT64_MAX;
    max->warn_bytes = UINT64_MAX;
    core->replica.status(core->replica.ctx, &core->status);
    for (unsigned i = 0; i < core->status.members_count; i++) {
        struct replica_state_max of_member = core->status.members[i].state_max;
        uint64_t node_id = core->status.members[i].member.node_id;
        bool only_warns = of_member.is_default && fsm_level(core->fsm) < 2;
        if (of_member.bytes == 0) {
            continue;
        }
        if (only_warns && of_member.bytes < max->warn_bytes) {
            max->warn_bytes = of_member.bytes;
            max->warn_node_id = node_id;
        }
        if (!only_warns && of_member.bytes < max->refuse_bytes) {
            max->refuse_bytes = of_member.bytes;
            max->refuse_node_id = node_id;
            max->refuse_is_default = of_member.is_default;
        }
    }
}

/* As the setting is written. */
static const char *size_text(uint64_t bytes, char ret_text[SIZE_TEXT_BYTES])
{
    static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB"};
    size_t unit = 0;
    while (unit + 1 < sizeof(units) / sizeof(units[0]) && bytes % 1024 == 0) {
        bytes /= 1024;
        unit++;
    }
    (void)snprintf(ret_text, SIZE_TEXT_BYTES, "%" PRIu64 "%s", bytes, units[unit]);
    return ret_text;
}

static void warn(struct core *core, uint64_t size)
{
    struct admission_state_max *max = &core->state_max;
    char text[SIZE_TEXT_BYTES];
    if (core->now.ms < max->warned.ms) {
        return;
    }
    max->warned = (struct local_time){core->now.ms + WARN_MS};
    core_log(core, LOGGER_WARNING, "state_large",
             LOGGER_FIELDS(
                 LOGGER_NUMBER("bytes", size), LOGGER_TEXT("state_max", size_text(max->warn_bytes, text)),
                 LOGGER_NUMBER("node", max->warn_node_id),
                 LOGGER_TEXT("detail", "the state is larger than the default of state-max on this node. From "
                                       "feature level 2 on, the cluster then rejects new keys and larger values: "
                                       "remove values that nobody needs, or set state-max")));
}

static bool refuse(struct core *core, struct request *request, uint64_t size)
{
    const struct admission_state_max *max = &core->state_max;
    char detail[PROTO_DETAIL_BYTES_MAX];
    char text[SIZE_TEXT_BYTES];
    (void)snprintf(detail, sizeof(detail),
                   "the state of the cluster has reached state-max, which is %s on node %" PRIu64
                   "%s: remove locks and values that nobody needs, or raise state-max there",
                   size_text(max->refuse_bytes, text), max->refuse_node_id,
                   max->refuse_is_default ? " (a quarter of its memory)" : "");
    core_complain(core, CORE_OVERLOADED,
                  LOGGER_FIELDS(LOGGER_NUMBER("connection", request->connection->id),
                                LOGGER_TEXT("peer", request->connection->name),
                                LOGGER_TEXT("limit", "state-max"), LOGGER_NUMBER("bytes", size),
                                LOGGER_TEXT("detail", detail)));
    /* A client of version 1 would get REFUSED instead, and take it for the end of a request of which an earlier copy may
     * have been executed. */
    bool knows_status = request->connection->version >= proto_status_find(PROTO_STATUS_STATE_FULL)->since;
    request_refuse(core, request, knows_status ? PROTO_STATUS_STATE_FULL : PROTO_STATUS_OVERLOADED, detail, RETRY_MS);
    return false;
}

bool admission_state(struct core *core, struct request *request)
{
    struct admission_state_max *max = &core->state_max;
    if (!core->serving) {
        return true; /* a read */
    }
    if (max->term != core->term || core->now.ms >= max->asked.ms + ASK_MS) {
        ask_members(core);
    }
    uint64_t size = fsm_size(core->fsm) + core->proposer.queue_bytes + request->body_bytes;
    if (size <= max->refuse_bytes && size <= max->warn_bytes) {
        return true;
    }
    enum fsm_growth growth = fsm_growth_of(core->fsm, &request->message, request->digest);
    if (growth == FSM_GROWTH_NONE) {
        return true; /* M3 */
    }
    uint64_t more = growth == FSM_GROWTH_SMALL ? max->refuse_bytes / 8 : 0; /* M2 */
    if (size > max->refuse_bytes && size - max->refuse_bytes > more) {
        return refuse(core, request, size);
    }
    if (size > max->warn_bytes) {
        warn(core, size);
    }
    return true;
}
