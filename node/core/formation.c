/* Decides when a cluster is formed and what an upgrade raises; see formation.h. */
#include "node/core/formation.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "common/assert.h"
#include "node/core/core_state.h"
#include "raft_fsm/rules/succession.h"

enum {
    PATIENCE_MS = 5000, /* for members whose level is not known yet; then they count as equal to this node */
    POLL_MS = 20,
    REFUSED_POLL_MS = 1000,
    TELL_MS = 30000,
};

static bool is_in_list(uint64_t node_id, const uint64_t *list, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        if (list[i] == node_id) {
            return true;
        }
    }
    return false;
}

uint64_t formation_id(const struct core *core)
{
    return fsm_formation_id(core->fsm);
}

uint64_t formation_replaced_id(const struct core *core)
{
    return fsm_replaced_formation_id(core->fsm);
}

uint64_t formation_level(const struct core *core)
{
    return fsm_level(core->fsm);
}

uint64_t formation_member_level_max(const struct core *core, unsigned member)
{
    return core->status.members[member].feature_level_max;
}

/* ---- a new cluster ---- */

/* The highest level that all members support, except those in `skip`. @return false if one of them has not said yet. */
static bool common_level(struct core *core, const uint64_t *skip, uint32_t skip_count, uint64_t *ret_level)
{
    bool all_known = true;
    *ret_level = FSM_LEVEL_MAX;
    core->replica.status(core->replica.ctx, &core->status);
    for (unsigned i = 0; i < core->status.members_count; i++) {
        uint64_t level = core->status.members[i].feature_level_max;
        if (is_in_list(core->status.members[i].member.node_id, skip, skip_count)) {
            continue;
        }
        all_known = all_known && level != 0;
        if (level != 0 && level < *ret_level) {
            *ret_level = level;
        }
    }
    return all_known;
}

/* O3 */
static bool clock_is_sound(struct core *core, struct local_time now)
{
    struct formation *formation = &core->formation;
    uint64_t unix_ms = 0;
    bool known = core->replica.unix_ms(core->replica.ctx, &unix_ms);
    formation->refused = core->options.fence_above == 0 && (!known || unix_ms < core->options.built_unix_ms);
    if (formation->refused && now.ms >= formation->told.ms) {
        formation->told = (struct local_time){now.ms + TELL_MS};
        core_log(core, LOGGER_ERROR, "formation_refused",
                 LOGGER_FIELDS(LOGGER_NUMBER("unix_ms", unix_ms),
                               LOGGER_TEXT("detail", "the clocks of the nodes are behind the date of this program: set "
                                                     "them, or set fence-above to the greatest fence that any "
                                                     "storage may remember")));
    }
    return !formation->refused;
}

bool formation_run(struct core *core, struct local_time now)
{
    struct formation *formation = &core->formation;
    if (formation->decided_term == core->term || !fsm_is_pristine(core->fsm)) {
        return true;
    }
    if (formation->since_term != core->term) {
        formation->since_term = core->term;
        formation->since = now;
    }
    uint64_t level = 0;
    if (!common_level(core, NULL, 0, &level) && now.ms < formation->since.ms + PATIENCE_MS) {
        return false;
    }
    if (level >= 2) {
        if (!clock_is_sound(core, now)) {
            return false;
        }
        struct fsm_upgrade upgrade = {
            .level = level, .formation_id = formation_new_id(core), .token_floor = formation_floor_now(core)};
        if (!proposer_form(core, now, &upgrade)) {
            return false;
        }
        formation->floor_term = core->term;
        char id[24]; /* as text: readers of JSON may not have whole numbers of 64 bits */
        (void)snprintf(id, sizeof(id), "%" PRIu64, upgrade.formation_id);
        core_log(core, LOGGER_INFO, "formed",
                 LOGGER_FIELDS(LOGGER_TEXT("formation", id),
                               LOGGER_NUMBER("feature_level", upgrade.level),
                               LOGGER_NUMBER("fences_from", upgrade.token_floor)));
    }
    formation->decided_term = core->term;
    return true;
}

struct local_time formation_deadline(const struct core *core)
{
    bool waits = core->serving && core->formation.decided_term != core->term && fsm_is_pristine(core->fsm);
    uint64_t pause_ms = core->formation.refused ? REFUSED_POLL_MS : POLL_MS;
    return waits ? (struct local_time){core->now.ms + pause_ms} : LOCAL_TIME_NEVER;
}

/* ---- an upgrade ---- */

__attribute__((format(printf, 3, 4))) static bool refuse(struct core *core, struct request *request,
                                                         const char *format, ...)
{
    char detail[PROTO_DETAIL_BYTES_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(detail, sizeof(detail), format, arguments);
    va_end(arguments);
    request_refuse(core, request, PROTO_STATUS_UNSUPPORTED, detail, 0);
    return false;
}

/* The level never falls, so what passes here is applied at a level that knows it. */
static bool admit_at_level(struct core *core, struct request *request)
{
    const struct proto_request *message = &request->message;
    if (fsm_level(core->fsm) >= 3 || proto_operation_find(message->kind)->served_by != PROTO_LOG) {
        return true;
    }
    const char *feature = proto_needs_version_3(message->kind, &message->body);
    return feature == NULL || refuse(core, request, "%s needs feature level 3: run `lockstep cluster upgrade`", feature);
}

/* The highest that all members support. If that would change nothing, this node's: the rejection
 * then names the member that is behind. */
static uint64_t default_level(struct core *core, const struct proto_cluster_upgrade *upgrade)
{
    uint64_t level = 0;
    (void)common_level(core, upgrade->skip, upgrade->skip_count, &level); /* an unknown one is rejected later */
    bool changes = level > fsm_level(core->fsm) || (level >= 2 && upgrade->raise_fences);
    return changes ? level : FSM_LEVEL_MAX;
}

bool formation_admit_upgrade(struct core *core, struct request *request)
{
    struct proto_cluster_upgrade *upgrade = &request->message.body.cluster_upgrade;
    if (request->message.kind != PROTO_CLUSTER_UPGRADE) {
        return admit_at_level(core, request);
    }
    uint64_t level = upgrade->level == 0 ? default_level(core, upgrade) : upgrade->level;
    if (level < 2) { /* no entry can say that */
        return refuse(core, request, "level 1 is no upgrade; allowed are 2..%d", FSM_LEVEL_MAX);
    }
    if (level < fsm_level(core->fsm) || level > FSM_LEVEL_MAX) {
        return refuse(core, request, "the cluster is at level %" PRIu64 " and this node supports up to %d",
                      fsm_level(core->fsm), FSM_LEVEL_MAX);
    }
    core->replica.status(core->replica.ctx, &core->status);
    for (unsigned i = 0; i < core->status.members_count; i++) {
        uint64_t id = core->status.members[i].member.node_id;
        uint64_t supported = core->status.members[i].feature_level_max;
        if (is_in_list(id, upgrade->skip, upgrade->skip_count)) {
            continue;
        }
        if ((!core->status.members[i].connected && id != core->options.node_id) || supported == 0) {
            return refuse(core, request,
                          "member %" PRIu64 " is unreachable: start it, or add --without %" PRIu64
                          " if it is lost for good",
                          id, id);
        }
        if (supported < level) {
            return refuse(core, request,
                          "member %" PRIu64 " supports level %" PRIu64 ", not %" PRIu64
                          ": install the new version there first",
                          id, supported, level);
        }
    }
    if (upgrade->raise_fences && formation_floor_now(core) == 0) {
        return refuse(core, request, "no wall clock of this cluster is usable: set one, or set fence-above");
    }
    upgrade->level = level;
    return true;
}
