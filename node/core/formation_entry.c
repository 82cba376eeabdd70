/* What a leader writes into entries (formation.h): the floor of tokens, and the id of a formation. */
#include "node/base/random_id.h"
#include "node/core/core_state.h"
#include "node/core/token_floor.h"

uint64_t formation_floor_now(const struct core *core)
{
    uint64_t unix_ms = 0;
    bool known = core->replica.unix_ms(core->replica.ctx, &unix_ms);
    return token_floor_of(known ? unix_ms : 0, core->options.fence_above);
}

uint64_t formation_token_floor(const struct core *core)
{
    return core->formation.floor_term == core->term ? 0 : formation_floor_now(core);
}

uint64_t formation_new_id(const struct core *core)
{
    return core->options.formation_id != 0 ? core->options.formation_id : random_id();
}

struct fsm_upgrade formation_upgrade_of(const struct core *core, const struct request *request)
{
    const struct proto_cluster_upgrade *upgrade = &request->message.body.cluster_upgrade;
    return (struct fsm_upgrade){.level = upgrade->level,
                                .formation_id = formation_new_id(core),
                                .token_floor = upgrade->raise_fences ? formation_floor_now(core) : 0};
}
