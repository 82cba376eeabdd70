/* Owns the choice between a follower that relays and a direct connection to the leader.
 *
 *  V1  A client takes the relay unless it trusts the leader's address: an endpoint or a proven
 *      address, whose last attempt has not failed. A new session always begins with the relay,
 *      because another connection would take longer. So does a session that resumes with TLS, and it
 *      probes later: after a failover, all clients need a handshake within their leases.
 *  V2  A relayed client greets the leader on a connection of its own: soon after it has connected,
 *      and then every five seconds. It moves only if the leader itself has answered there.
 *  V3  A move changes no result: it waits for requests that cannot be repeated. */
#include "client/c/core/client_internal.h"

enum {
    FIRST_PROBE_MS = 200, /* and up to twice as long: a short command is over by then */
    PROBE_MS = 5000,
};

bool lsc_route_trusts(const struct route *route, struct boot_time now, const char *address)
{
    uint32_t bit = lsc_route_bit(route, address);
    bool avoided = bit == lsc_route_bit(route, route->avoid) && !boot_reached(now, route->avoid_until);
    return bit != 0 && (route->doubted & bit) == 0 && !avoided;
}

/* V1 */
void lsc_relay_consider(struct lsc_core *core, struct boot_time now)
{
    struct route *route = &core->route;
    bool is_new = core->session.id == 0 && lsc_session_is_opening(core) && route->redirects == 0;
    bool ready = (route->features & PROTO_FEATURE_RELAY_READY) != 0 && route->leader_id != 0;
    bool circles = route->redirects >= ROUTE_REDIRECTS_MAX; /* the leader's address may lead to a follower */
    bool hurries = (route->doubted & lsc_route_bit(route, route->avoid)) != 0; /* one attempt was in vain already */
    bool saves_handshake = core->config.secured && core->session.state == SESSION_OPEN;
    uint64_t probe_ms = saves_handshake ? PROBE_MS : FIRST_PROBE_MS;
    if (!ready || (!is_new && !circles && !hurries && !saves_handshake &&
                   lsc_route_trusts(route, now, route->leader_address))) {
        return;
    }
    (void)lsc_route_learn(route, proto_text(route->leader_address)); /* in case this node fails */
    route->leads = true;
    route->relay = (struct route_relay){
        .active = true, .probe_at = boot_after(now, probe_ms + lsc_random(core) % probe_ms)};
    lsc_session_resume(core, now);
}

struct boot_time lsc_relay_deadline(const struct lsc_core *core)
{
    const struct route *route = &core->route;
    bool is_used = core->session.state == SESSION_OPEN || core->leader_calls > 0;
    bool probes = route->relay.active && route->relay.direct == NULL && route->leader_address[0] != '\0';
    return probes && is_used && !core->closing ? route->relay.probe_at : BOOT_NEVER;
}

/* V2 */
void lsc_relay_greeted(struct lsc_core *core, const struct lsc_greeting *greeting)
{
    struct route *route = &core->route;
    if (route->relay.active && greeting->node_id == route->leader_id && greeting->formation_id == route->formation_id) {
        route->relay.direct = lsc_route_learn(route, proto_text(greeting->address));
    } else if (route->relay.active) {
        route->doubted |= lsc_route_bit(route, greeting->address);
    }
}

const char *lsc_relay_settle(struct lsc_core *core, struct boot_time now)
{
    struct route *route = &core->route;
    if (boot_reached(now, lsc_relay_deadline(core))) {
        route->relay.probe_at = boot_after(now, PROBE_MS);
        core->output.greet(core->output.ctx, route->leader_address, ROUTE_PROBE_ROUND);
    }
    bool may_move = route->relay.direct != NULL && !core->closing && !lsc_session_is_opening(core);
    return may_move && lsc_calls_are_repeatable(core) ? route->relay.direct : NULL; /* V3 */
}

const char *lsc_relay_detour(struct route *route, struct boot_time now)
{
    if ((route->features & PROTO_FEATURE_RELAY) == 0) {
        return NULL;
    }
    if (route->last_reached != NULL && route->last_reached != route->target) {
        return route->last_reached;
    }
    if (lsc_route_bit(route, route->target) >> route->configured_count != 0 && route->configured_count == 1) {
        return route->addresses[0]; /* it may be a load balancer, and all other addresses inner ones */
    }
    if (route->detours >= ROUTE_DETOURS_MAX) {
        return NULL; /* a doubted address may work again */
    }
    route->detours++;
    for (unsigned i = 1; i <= route->addresses_count; i++) {
        unsigned at = (route->next + i) % route->addresses_count;
        if (route->addresses[at] != route->target && lsc_route_trusts(route, now, route->addresses[at])) {
            route->next = at;
            return route->addresses[at];
        }
    }
    return route->configured_count == 1 ? route->addresses[0] : route->last_reached;
}
