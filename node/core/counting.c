/* Counts for metrics (counting.h). Decides nothing. */
#include "node/core/counting.h"

#include "common/assert.h"
#include "node/core/core_state.h"
#include "raft_fsm/observer.h"

struct metrics *core_metrics(struct core *core)
{
    return &core->counting.metrics;
}

uint64_t counting_now_us(const struct core *core)
{
    const struct core_output *output = &core->output;
    return output->now_us != NULL ? output->now_us(output->ctx) : core->now.ms * 1000;
}

void counting_request(struct core *core, const struct request *request)
{
    if (request->state == REQUEST_WAITING) {
        return; /* counted when it joined the queue */
    }
    uint64_t kind = (uint64_t)request->message.kind;
    bool has_series = kind < METRICS_SERIES_OPERATION && proto_operation_find(kind) != NULL;
    METRICS_OBSERVE(core_metrics(core), request_duration_seconds, has_series ? kind : 0,
                    counting_now_us(core) - request->received_us);
}

static void on_granted(void *ctx, enum proto_mode mode)
{
    LOCKSTEP_ASSERT((unsigned)mode < METRICS_SERIES_MODE);
    core_metrics(ctx)->grants_total[mode]++;
}

static void on_grant_ended(void *ctx, enum proto_end_reason reason, uint64_t held_ms)
{
    LOCKSTEP_ASSERT((unsigned)reason < METRICS_SERIES_GRANT_END);
    core_metrics(ctx)->grants_ended_total[reason]++;
    METRICS_OBSERVE(core_metrics(ctx), hold_duration_seconds, 0, held_ms);
}

static void on_wait_ended(void *ctx, uint64_t waited_ms)
{
    METRICS_OBSERVE(core_metrics(ctx), wait_duration_seconds, 0, waited_ms);
}

static void on_renewed(void *ctx, uint64_t left_ms, uint64_t ttl_ms)
{
    /* More than the TTL is left after a client has shortened it. */
    uint64_t thousandths = left_ms < ttl_ms ? left_ms * 1000 / ttl_ms : 1000;
    METRICS_OBSERVE(core_metrics(ctx), renewal_margin_ratio, 0, thousandths);
}

static void on_session_ended(void *ctx, enum proto_end_reason reason)
{
    LOCKSTEP_ASSERT((unsigned)reason < METRICS_SERIES_SESSION_END);
    core_metrics(ctx)->sessions_ended_total[reason]++;
}

void counting_entry(struct core *core, const struct proposed_entry *entry)
{
    static const struct fsm_observer observer = {
        .granted = on_granted,
        .grant_ended = on_grant_ended,
        .wait_ended = on_wait_ended,
        .renewed = on_renewed,
        .session_ended = on_session_ended,
    };
    fsm_observe(core->fsm, core->serving ? &observer : NULL, core);
    if (entry != NULL) {
        METRICS_OBSERVE(core_metrics(core), commit_duration_seconds, 0,
                        counting_now_us(core) - entry->proposed_us);
    }
}

void counting_leader(struct core *core)
{
    struct counting *counting = &core->counting;
    if (core->leader_id != 0 && core->term != counting->leader_term) {
        counting->metrics.elections_total[0] += counting->leader_term != 0;
        counting->leader_term = core->term;
    }
}

static size_t digest_place(const struct core *core, uint64_t index)
{
    return index / core->options.digest_every_entries % COUNTING_DIGESTS;
}

void counting_digest(struct core *core)
{
    size_t place = digest_place(core, core->digest.index);
    core->counting.digests[place].index = core->digest.index;
    core->counting.digests[place].digest = core->digest.digest;
}

bool counting_find_digest(const struct core *core, uint64_t index, uint64_t *ret_digest)
{
    size_t place = digest_place(core, index);
    if (index == 0 || core->counting.digests[place].index != index) {
        return false;
    }
    *ret_digest = core->counting.digests[place].digest;
    return true;
}
