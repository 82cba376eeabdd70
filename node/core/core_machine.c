/* Station 7: the replica's view of the state machine: apply, image, restore. A leader that serves asks each entry for its
 * effects; everyone else applies without. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/assert.h"
#include "node/core/core_state.h"
#include "node/core/formation.h"
#include "raft_fsm/rules/succession.h"

static void fatal(struct core *core, uint64_t index, const char *detail)
{
    char message[PROTO_DETAIL_BYTES_MAX + 192];
    (void)snprintf(message, sizeof(message),
                   "this version cannot apply entry %" PRIu64 " (%s), so the node stops; install the newer version",
                   index, detail);
    core->output.fatal(core->output.ctx, message);
}

/* The digest is taken at fixed indexes, so that nodes can be compared while they are busy. */
static void sample(struct core *core, uint64_t index)
{
    if (index % core->options.digest_every_entries == 0) {
        core->digest = (struct core_digest){index, fsm_digest(core->fsm)};
        counting_digest(core);
    }
}

static void apply(void *ctx, uint64_t index, uint64_t term, const void *data, size_t size)
{
    struct core *core = ctx;
    struct proto_error error;
    LOCKSTEP_ASSERT(index > core->applied_index);
    struct proposed_entry *entry = proposer_match(core, index, term);
    LOCKSTEP_ASSERT(entry == NULL || core->serving);
    counting_entry(core, entry);
    audit_entry(core);
    struct fsm_effects *effects = core->serving ? &core->effects : NULL;
    if (fsm_apply(core->fsm, data, size, effects, &error) != FSM_APPLIED) {
        fatal(core, index, error.detail);
        return;
    }
    core->applied_index = index;
    core->dirty = true;
    if (!core_check(core, index)) {
        return; /* nobody is told anything of it */
    }
    if (effects != NULL) {
        dispatch_effects(core, entry, effects);
    }
    if (entry != NULL) {
        proposer_applied(core, entry);
    }
    sample(core, index);
}

static void snapshot_begin(void *ctx)
{
    struct core *core = ctx;
    LOCKSTEP_ASSERT(core->snapshot == NULL);
    core->snapshot = fsm_snapshot_begin(core->fsm);
}

static bool snapshot_next(void *ctx, struct proto_buffer *out, size_t bytes_target)
{
    struct core *core = ctx;
    LOCKSTEP_ASSERT(core->snapshot != NULL);
    return fsm_snapshot_next(core->snapshot, out, bytes_target);
}

static void snapshot_end(void *ctx)
{
    struct core *core = ctx;
    LOCKSTEP_ASSERT(core->snapshot != NULL);
    fsm_snapshot_end(core->snapshot);
    core->snapshot = NULL;
}

/* A state on its way in, or the one that it replaced. Nothing here knows the core but restore_exchange(), because a worker
 * thread builds and frees states. */
struct core_restore {
    struct fsm_restore *stream; /* NULL once `fsm` is complete, or the image is broken */
    struct fsm *fsm;
};

static void *restore_begin(void *ctx)
{
    (void)ctx;
    struct core_restore *restore = calloc(1, sizeof *restore);
    LOCKSTEP_ASSERT(restore != NULL);
    restore->stream = fsm_restore_begin();
    return restore;
}

static bool restore_feed(void *state, const void *data, size_t size, char *message, size_t message_size)
{
    struct core_restore *restore = state;
    struct proto_error error;
    LOCKSTEP_ASSERT(restore->stream != NULL);
    if (size > 0 && fsm_restore_feed(restore->stream, data, size, &error)) {
        return true;
    }
    if (size == 0) {
        restore->fsm = fsm_restore_finish(restore->stream, &error);
        restore->stream = NULL;
    }
    if (restore->fsm == NULL) {
        (void)snprintf(message, message_size, "%s", error.detail);
    }
    return restore->fsm != NULL;
}

static void restore_exchange(void *ctx, void *state, uint64_t index)
{
    struct core *core = ctx;
    struct core_restore *restore = state;
    struct fsm *old = core->fsm;
    LOCKSTEP_ASSERT(restore->fsm != NULL);
    LOCKSTEP_ASSERT(core->snapshot == NULL);
    LOCKSTEP_ASSERT(!core->serving);
    core->fsm = restore->fsm;
    restore->fsm = old;
    core->applied_index = index;
    core->digest = (struct core_digest){0};
    core->checked_index = index; /* fsm_restore_finish() checked it */
    core->dirty = true;
}

static void restore_free(void *state)
{
    struct core_restore *restore = state;
    fsm_restore_abandon(restore->stream);
    fsm_free(restore->fsm);
    free(restore);
}

static void machine_digest(void *ctx, uint64_t *ret_index, uint64_t *ret_digest)
{
    const struct core *core = ctx;
    *ret_index = core->digest.index;
    *ret_digest = core->digest.digest;
}

static uint64_t machine_formation_id(void *ctx)
{
    return formation_id(ctx);
}

static bool machine_former(void *ctx, unsigned place, struct replica_former *ret_former)
{
    const struct core *core = ctx;
    const struct fsm_former_member *members = NULL;
    if (place >= fsm_former_members(core->fsm, &members)) {
        return false;
    }
    *ret_former = (struct replica_former){
        .formation_id = members[place].formation_id,
        .node_id = members[place].node_id,
        .peer_address = members[place].peer_address,
    };
    return true;
}

struct replica_machine core_machine(struct core *core)
{
    return (struct replica_machine){
        .ctx = core,
        .apply = apply,
        .snapshot_begin = snapshot_begin,
        .snapshot_next = snapshot_next,
        .snapshot_end = snapshot_end,
        .restore_begin = restore_begin,
        .restore_feed = restore_feed,
        .restore_exchange = restore_exchange,
        .restore_free = restore_free,
        .formation_id = machine_formation_id,
        .former = machine_former,
        .digest = machine_digest,
    };
}
