/* Owns the race of a new client's first connection. Far from the nodes, a start at a follower costs
 * a round trip more for each request. So if the first endpoint has not answered after
 * RACE_DELAY_MS, rivals greet the others, and the leader wins.
 *
 *  X1  A rival sends only its hello. It can win only before a request has gone to a leader.
 *  X2  A follower that answers first is used after a short wait: the head start that it had, and a
 *      quarter of the time that it took. The leader may be out of reach.
 *  X3  A client races once. Otherwise a failover would multiply the connections of all clients. */
#include "client/c/core/client_internal.h"
#include "protocol/frame.h"

void lsc_race_begin(struct lsc_core *core, struct boot_time now)
{
    if (core->output.race != NULL && core->route.configured_count > 1 && core->leader_calls > 0) {
        core->route.race = (struct route_race){
            .state = RACE_PLANNED, .begun = now, .due = boot_after(now, RACE_DELAY_MS)};
    }
}

void lsc_race_tick(struct lsc_core *core, struct boot_time now)
{
    struct route *route = &core->route;
    if (!boot_reached(now, lsc_race_deadline(core))) {
        return;
    }
    const char *others[LSC_RIVALS_MAX];
    unsigned count = 0;
    for (; count < LSC_RIVALS_MAX && count + 1 < route->configured_count; count++) {
        others[count] = route->addresses[(route->next + 1 + count) % route->configured_count];
    }
    bool runs = route->race.state == RACE_PLANNED && core->output.race(core->output.ctx, others, count);
    route->race.state = runs ? RACE_RUNS : RACE_OVER;
    route->race.due = BOOT_NEVER;
}

void lsc_race_answered(struct lsc_core *core, struct boot_time now)
{
    struct route_race *race = &core->route.race;
    if (race->state == RACE_RUNS) {
        race->due = boot_after(now, RACE_DELAY_MS + boot_until(race->begun, now) / 4); /* X2 */
    } else {
        race->state = RACE_OVER;
    }
}

struct boot_time lsc_race_deadline(const struct lsc_core *core)
{
    return core->route.race.state == RACE_OVER ? BOOT_NEVER : core->route.race.due;
}

bool lsc_core_races(const struct lsc_core *core)
{
    return core->route.race.state == RACE_RUNS && !core->route.leads && !core->closed; /* X1 */
}

bool lsc_race_is_won(struct lsc_core *core, const void *data, size_t size)
{
    struct proto_bytes body;
    struct proto_hello_reply hello;
    struct proto_error error;
    size_t taken = 0;
    return lsc_core_races(core) && lsc_calls_are_repeatable(core) &&
           proto_frame_take(data, size, PROTO_FRAME_BODY_BYTES_MAX, &core->scratch, &body, &taken) ==
               PROTO_FRAME_OK &&
           proto_decode_hello_reply(body, &hello, &error) && hello.status == PROTO_STATUS_OK &&
           hello.leader_id != 0 && hello.leader_id == hello.node_id &&
           (core->cluster_id == 0 || core->cluster_id == hello.cluster_id) &&
           lsc_formation_admits(core, hello.formation_id);
}
