/* Owns the addresses that a client knows: its endpoints, and those that nodes have named. */
#include <stdlib.h>
#include <string.h>

#include "client/c/core/client_internal.h"
#include "client/c/core/options.h"

bool lsc_route_init(struct lsc_core *core)
{
    struct route *route = &core->route;
    route->failure = LOCKSTEP_UNREACHABLE;
    route->full_since = BOOT_NEVER;
    for (unsigned i = 0; i < core->config.endpoints_count && i < ROUTE_ADDRESSES_MAX; i++) {
        route->addresses[i] = strdup(core->config.endpoints[i]);
        if (route->addresses[i] == NULL) {
            return false;
        }
        route->addresses_count++;
    }
    route->configured_count = route->addresses_count;
    core->config.endpoints = NULL; /* the caller's memory */
    return true;
}

void lsc_route_forget_failures(struct route *route)
{
    route->full = 0;
    route->full_since = BOOT_NEVER;
    for (unsigned i = 0; i < route->addresses_count; i++) {
        free(route->failures[i]);
        route->failures[i] = NULL;
    }
}

void lsc_route_done(struct lsc_core *core)
{
    lsc_route_forget_failures(&core->route);
    for (unsigned i = 0; i < core->route.addresses_count; i++) {
        free(core->route.addresses[i]);
    }
}

uint32_t lsc_route_bit(const struct route *route, const char *address)
{
    for (unsigned i = 0; address != NULL && i < route->addresses_count; i++) {
        if (strcmp(route->addresses[i], address) == 0) {
            return UINT32_C(1) << i;
        }
    }
    return 0;
}

/* A place for another address; if there is none, that of the hint which was learned longest ago. Nodes that get new addresses
 * all the time must not use up the places. */
static unsigned room_for(struct route *route)
{
    if (route->addresses_count < ROUTE_ADDRESSES_MAX) {
        return route->addresses_count++;
    }
    unsigned at = 0;
    do {
        at = route->configured_count + route->replaced_count % (ROUTE_ADDRESSES_MAX - route->configured_count);
        route->replaced_count++;
    } while (route->addresses[at] == route->target || route->addresses[at] == route->avoid);
    return at;
}

const char *lsc_route_learn(struct route *route, struct proto_bytes address)
{
    char text[PROTO_ADDRESS_BYTES_MAX + 1];
    if (address.size == 0 || address.size > PROTO_ADDRESS_BYTES_MAX) {
        return NULL;
    }
    memcpy(text, address.data, address.size);
    text[address.size] = '\0';
    if (strlen(text) != address.size || !address_valid(text)) {
        return NULL;
    }
    for (unsigned i = 0; i < route->addresses_count; i++) {
        if (strcmp(route->addresses[i], text) == 0) {
            return route->addresses[i];
        }
    }
    char *copy = strdup(text);
    if (copy != NULL) {
        unsigned at = room_for(route);
        route->hinted = route->hinted == route->addresses[at] ? NULL : route->hinted;
        route->full &= ~(UINT32_C(1) << at);
        route->last_reached = route->last_reached == route->addresses[at] ? NULL : route->last_reached;
        route->doubted |= UINT32_C(1) << at;
        free(route->addresses[at]);
        free(route->failures[at]);
        route->addresses[at] = copy;
        route->failures[at] = NULL;
    }
    return copy;
}
