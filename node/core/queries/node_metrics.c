/* node.metrics: the health of this node and its metrics. It uses neither the log nor other nodes,
 * and looks at no lock or session, so its cost does not grow with the state. */
#include <string.h>

#include "common/assert.h"
#include "node/core/core_state.h"
#include "raft_fsm/observer.h"
#include "raft_fsm/size.h"

enum {
    LIVE_STALL_MS = 10000,
    READY_LAG_ENTRIES = 256, /* a healthy follower under load is behind by a few batches */
};

/* How many more voters may fail. */
static int64_t count_spare(const struct replica_status *status, int64_t *ret_voters)
{
    int64_t voters = 0;
    int64_t responding = 0;
    for (unsigned i = 0; i < status->members_count; i++) {
        voters += status->members[i].member.voter;
        responding += status->members[i].member.voter && status->members[i].responds;
    }
    *ret_voters = voters;
    return responding - (voters / 2 + 1);
}

/* @return "" if the node is ready. A leader without a majority steps down by itself. */
static const char *why_not_ready(const struct core *core)
{
    const struct replica_status *status = &core->status;
    bool votes = false;
    bool leader_responds = false;
    uint64_t committed = status->commit_index;
    for (unsigned i = 0; i < status->members_count; i++) {
        const struct replica_member *member = &status->members[i].member;
        votes |= member->node_id == core->options.node_id && member->voter;
        if (member->node_id == core->leader_id) {
            uint64_t kept = status->members[i].kept_index;
            leader_responds = status->members[i].responds;
            committed = kept > committed ? kept : committed;
        }
    }
    if (core->leaving) {
        return "the node is shutting down";
    }
    if (!votes) {
        return "the node has not joined its cluster yet";
    }
    if (!leader_responds) {
        return "the node knows no leader";
    }
    if (core->serving && core->formation.refused) {
        return "the cluster cannot be formed because its wall clocks are wrong";
    }
    bool behind = core->role == REPLICA_LEADER ? !core->serving
                                               : core->applied_index + READY_LAG_ENTRIES < committed;
    return behind ? "the node is catching up with the log" : "";
}

static void measure_members(const struct core *core, struct metrics *metrics)
{
    const struct replica_status *status = &core->status;
    uint64_t state_max = 0;
    metrics->nodes_count = status->members_count;
    metrics->state_differs[0] = 0;
    for (unsigned i = 0; i < status->members_count; i++) {
        uint64_t match = status->members[i].match_index;
        uint64_t limit = status->members[i].state_max.bytes;
        uint64_t digest = 0;
        bool is_self = status->members[i].member.node_id == core->options.node_id;
        match = is_self ? status->durable_index : match;
        bool lags = status->role == REPLICA_LEADER && match < status->commit_index;
        metrics->node_ids[i] = status->members[i].member.node_id;
        metrics->member_up[i] = status->members[i].responds;
        metrics->member_lag_entries[i] = lags ? (int64_t)(status->commit_index - match) : 0;
        metrics->member_outdated[i] = status->members[i].outdated;
        if (counting_find_digest(core, status->members[i].digest_index, &digest)) {
            metrics->state_differs[0] |= digest != status->members[i].digest;
        }
        if (limit != 0 && (state_max == 0 || limit < state_max)) {
            state_max = limit;
        }
    }
    metrics->state_max_bytes[0] = (int64_t)state_max;
    metrics->spare_nodes[0] = count_spare(status, metrics->voters);
}

/* One series for each section with a quota that counts something: that of its fullest identity. */
static void measure_quotas(struct core *core, struct metrics *metrics)
{
    core_access_refresh(core);
    const struct rules *rules = core->access.rules[FSM_RULES_APPLIED].parsed;
    int64_t thousandths[PROTO_RULES_IDENTITIES_MAX];
    memset(thousandths, -1, sizeof thousandths);
    metrics->identities_count = 0;
    for (size_t i = 0; rules != NULL && i < rules->identities_count; i++) {
        const struct fsm_identity *identity = fsm_identity_find(core->fsm, proto_text(rules->identities[i].name));
        int64_t *fullest = &thousandths[rules->identities[i].section - rules->sections];
        for (unsigned quota = 0; identity != NULL && quota < PROTO_QUOTAS_COUNT; quota++) {
            const uint64_t used[PROTO_QUOTAS_COUNT] = {
                [PROTO_QUOTA_SESSIONS] = identity->sessions_count,
                [PROTO_QUOTA_LOCKS] = identity->grants_count + identity->waits_count + identity->closed_count,
                [PROTO_QUOTA_WAITS] = identity->waits_count,
                [PROTO_QUOTA_BYTES] = identity->bytes_count};
            bool counts = quota != PROTO_QUOTA_TTL && quota != PROTO_QUOTA_RATE;
            uint64_t max = identity->quotas.max[quota];
            if (counts && max != 0 && max != PROTO_UNLIMITED && (int64_t)(used[quota] * 1000 / max) > *fullest) {
                *fullest = (int64_t)(used[quota] * 1000 / max);
            }
        }
    }
    for (size_t i = 0; rules != NULL && i < rules->sections_count; i++) {
        if (thousandths[i] >= 0) {
            metrics_add_quota(metrics, proto_text(rules->sections[i].name), thousandths[i]);
        }
    }
}

static void measure_state(struct core *core, struct metrics *metrics)
{
    measure_quotas(core, metrics);
    struct fsm_counts counts;
    fsm_counts(core->fsm, &counts);
    metrics->feature_level[0] = (int64_t)formation_level(core);
    metrics->applied_index[0] = (int64_t)core->applied_index;
    metrics->snapshot_index[0] = (int64_t)core->status.snapshot_index;
    metrics->state_bytes[0] = (int64_t)fsm_size(core->fsm);
    metrics->keys[0] = (int64_t)counts.locks;
    metrics->locks_held[0] = (int64_t)counts.grants;
    metrics->waiters[0] = (int64_t)counts.waiters;
    metrics->oldest_hold_seconds[0] = (int64_t)fsm_oldest_hold_ms(core->fsm);
    metrics->oldest_wait_seconds[0] = (int64_t)fsm_oldest_wait_ms(core->fsm);
    metrics->sessions[0] = (int64_t)counts.sessions;
}

void node_metrics_answer(struct core *core, struct request *request)
{
    struct metrics *metrics = core_metrics(core);
    core->replica.status(core->replica.ctx, &core->status);
    bool live = core->status.log_stalled_ms < LIVE_STALL_MS;
    const char *detail = live ? why_not_ready(core) : "the disk has completed no write for 10 s";
    bool ready = detail[0] == '\0';
    bool leads = core->serving && !core->leaving && !core->formation.refused;

    metrics->version = core->options.version;
    metrics->build_info[0] = 1;
    metrics->node_id[0] = (int64_t)core->options.node_id;
    metrics->uptime_seconds[0] = (int64_t)(core->now.ms - core->started.ms);
    metrics->ready[0] = ready;
    metrics->leader[0] = leads;
    measure_members(core, metrics);
    measure_state(core, metrics);
    if (core->output.measure != NULL) {
        core->output.measure(core->output.ctx, metrics);
    }

    struct proto_buffer *text = &core->counting.text;
    proto_buffer_clear(text);
    metrics_write_text(metrics, text);
    LOCKSTEP_ASSERT(!text->failed); /* metrics M3 */
    struct proto_reply reply = {.status = PROTO_STATUS_OK};
    reply.body.metrics = (struct proto_metrics_reply){
        .live = live,
        .ready = ready,
        .leads = leads,
        .detail = {(const uint8_t *)detail, (uint32_t)strlen(detail)},
        .text = {text->data, (uint32_t)text->size},
    };
    request_answer(core, request, &reply);
}
