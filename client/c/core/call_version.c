/* Decides what becomes of a request that needs version 3 of the protocol on an older connection.
 *
 *  V1  Such a request is never sent there: the node would ignore what it does not know.
 *  V2  A node offers version 3 only once no member runs an older release. So only a connection that
 *      is younger than the call proves that the version is missing. Otherwise the client connects
 *      again.
 *  V3  UNSUPPORTED is said only if no copy of the request can have taken effect. What may have taken
 *      effect in the session, and what concerns a grant, waits for a later connection. */
#include <stdio.h>

#include "client/c/core/client_internal.h"
#include "protocol/keys.h"

enum { RECONNECT_MS = 2000 };

/* V3. @return whether the call goes on. */
static bool reject(struct lsc_core *core, struct boot_time now, struct lsc_call *call)
{
    bool is_acquire = call->request.kind == PROTO_LOCK_ACQUIRE;
    if (call->grant != NULL || (call->in_session && !is_acquire)) {
        return true;
    }
    bool unknown = call->ambiguous && call->operation->leader == PROTO_LEADER_ALWAYS;
    char detail[DETAIL_BYTES];
    (void)snprintf(detail, sizeof detail,
                   "%s needs feature level 3, and %.255s offers only protocol %llu: install this "
                   "release on all nodes, then run `lockstep cluster upgrade`",
                   proto_needs_version_3(call->request.kind, &call->request.body),
                   core->route.target, (unsigned long long)core->route.version);
    struct lsc_outcome outcome = {.result = unknown ? LOCKSTEP_UNKNOWN : LOCKSTEP_UNSUPPORTED,
                                  .detail = detail};
    if (!unknown || !is_acquire) {
        lsc_call_end(core, call, &outcome);
        return false;
    }
    if (call->done != NULL && !call->lasting) {
        lsc_call_tell(core, call, &outcome);
        lsc_acquire_abandon(core, now, call);
    }
    return true;
}

void lsc_calls_settle_version(struct lsc_core *core, struct boot_time now)
{
    const struct route *route = &core->route;
    if (core->version_3_calls == 0 || route->state != ROUTE_READY || route->version >= 3) {
        return;
    }
    struct boot_time due = BOOT_NEVER;
    for (unsigned place = CALL_READY; place < CALL_SENT; place++) {
        struct lsc_call *next = NULL;
        for (struct lsc_call *call = core->lists[place].first; call != NULL; call = next) {
            next = call->next;
            if (!call->needs_version_3 || (!route->leads && !lsc_call_any_node(call))) {
                continue;
            }
            if (call->number >= route->ready_after) {
                due = now; /* V2 */
            } else if (reject(core, now, call)) {
                due = boot_earlier(due, boot_after(route->ready_at, RECONNECT_MS));
            }
        }
    }
    if (!boot_reached(now, due)) {
        core->calls_due = boot_earlier(core->calls_due, due);
    } else if (lsc_calls_are_repeatable(core)) { /* else their answers bring the next turn */
        lsc_route_reconnect(core, now);
    }
}
