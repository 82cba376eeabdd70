/* Admission: how often an identity may ask.
 *
 *   T1  rate-max counts the requests of all its connections to this node, with bursts of one
 *       second's worth. It does not count what keeps or returns a lock, or what is only repeated.
 *   T2  A session may be renewed ten times per TTL. The first renewal on a new connection always
 *       passes, and a rejected one follows one that passed less than a tenth of the TTL ago.
 *   T3  After a renewal, the connection may ask for each lock of the session without rate-max, and
 *       for a few that it has lost. Otherwise a holder might never learn of a forced release.
 *   T4  A connection pauses after each REJECTIONS_PER_PAUSE rejected renewals. A client that ignores
 *       them would keep the loop busy. Its session lives on, because a later renewal passes.
 *   T5  An administrative operation is logged, or it is not executed. So their number is limited.
 *       Only those count that have passed all other rates. Administrators have a limit of their
 *       own, which no identity with a rule `break` can use up. */
#include <stdio.h>

#include "node/core/core_state.h"

enum { REJECTIONS_PER_PAUSE = 16, ADMIN_WINDOW_MS = 1000 };
enum { RENEWALS_PER_TTL = 10, LOST_LOCKS_MAX = 16, MS_NS = 1000 * 1000, SECOND_NS = 1000 * MS_NS };

static uint64_t later(uint64_t left, uint64_t right)
{
    return left > right ? left : right;
}

/* T2. @return 0, or after how many milliseconds to come back. */
static uint64_t renewal_wait_ms(struct core *core, const struct request *request)
{
    const struct core_connection *connection = request->connection;
    struct session_route *route = session_route_of(core, connection->caller.session_id);
    if (route == NULL || core_connection_is_newer(connection, route->connection)) {
        return 0;
    }
    uint64_t ttl_ms = fsm_session_ttl(core->fsm, route->session_id);
    uint64_t end_ms = core->now.ms + ttl_ms;
    if (route->booked_ms > end_ms) {
        route->booked_ms = end_ms; /* the TTL has become shorter */
    }
    uint64_t booked_ms = later(route->booked_ms, core->now.ms) + ttl_ms / RENEWALS_PER_TTL;
    if (booked_ms > end_ms) {
        return booked_ms - end_ms;
    }
    route->booked_ms = booked_ms;
    return 0;
}

/* T1. @return the same; `why` is set unless it is 0. */
static uint64_t rate_wait_ms(struct core *core, const struct request *request, enum fsm_rules_slot slot,
                             char why[PROTO_DETAIL_BYTES_MAX])
{
    const struct rules_identity *listed = request->connection->caller.listed[slot];
    if (listed == NULL || listed->section->quotas.max[PROTO_QUOTA_RATE] == PROTO_UNLIMITED) {
        return 0;
    }
    const struct core_rules *rules = &core->access.rules[slot];
    struct identity_rate *rate = &rules->rates[listed - rules->parsed->identities];
    uint64_t now_ns = (core->now.ms - core->started.ms) * MS_NS;
    uint64_t cost_ns = SECOND_NS / listed->section->quotas.max[PROTO_QUOTA_RATE];
    uint64_t booked_ns = later(rate->booked_ns, now_ns) + cost_ns;
    if (booked_ns <= now_ns + SECOND_NS) {
        rate->booked_ns = booked_ns;
        return 0;
    }
    if (fsm_request_is_known(core->fsm, request->message.session_id, request->message.id)) {
        return 0;
    }
    /* Each gets a time of its own. Otherwise all would come back for the next free place. */
    rate->retry_ns = later(rate->retry_ns + cost_ns, booked_ns - SECOND_NS);
    if (rate->retry_ns > now_ns + SECOND_NS) {
        rate->retry_ns = now_ns + SECOND_NS;
    }
    proto_quota_text(listed->name, &listed->section->quotas, PROTO_QUOTA_RATE, why);
    return (rate->retry_ns - now_ns + MS_NS - 1) / MS_NS;
}

static bool reject(struct core *core, struct request *request, const char *why, uint64_t wait_ms)
{
    audit_complain(core, CORE_OVERLOADED, request, why);
    request_refuse(core, request, PROTO_STATUS_OVERLOADED, why, wait_ms);
    return false;
}

static bool passes_identity_rates(struct core *core, struct request *request)
{
    enum proto_kind kind = request->message.kind;
    char why[PROTO_DETAIL_BYTES_MAX];
    struct caller *caller = &request->connection->caller;
    /* session.get comes before each use of a handle. */
    if (caller->identity == NULL || kind == PROTO_PING || kind == PROTO_SESSION_GET) {
        return true;
    }
    if (request->keeps) {
        bool renews = kind == PROTO_SESSION_RENEW || kind == PROTO_SESSION_OPEN;
        uint64_t wait_ms = renews ? renewal_wait_ms(core, request) : 0;
        if (renews && wait_ms == 0) {
            caller->free_reads = fsm_session_view(core->fsm, caller->session_id, NULL).grants_count + LOST_LOCKS_MAX;
        }
        if (wait_ms > 0 && ++request->connection->renewals_rejected % REJECTIONS_PER_PAUSE == 0) {
            core_connection_pause(core, request->connection); /* T4 */
        }
        return wait_ms == 0 ||
               reject(core, request, "the session has reached its limit of 10 renewals per TTL: renew less often",
                      wait_ms);
    }
    if (kind == PROTO_LOCK_GET && caller->free_reads > 0) { /* T3 */
        caller->free_reads--;
        return true;
    }
    uint64_t wait_ms = rate_wait_ms(core, request, FSM_RULES_APPLIED, why);
    if (wait_ms > 0) {
        return reject(core, request, why, wait_ms);
    }
    if (rate_wait_ms(core, request, FSM_RULES_OBSERVED, why) > 0) {
        audit_observed(core, request, why);
    }
    return true;
}

/* T5 */
static bool passes_admin_rate(struct core *core, struct request *request)
{
    struct core_access *access = &core->access;
    struct rate_window *window =
        request->connection->caller.administrator ? &access->administrators : &access->others;
    if (!request_is_of_admin(request) ||
        rate_window_take(window, core->now.ms, ADMIN_WINDOW_MS, REQUEST_ADMIN_PER_SECOND_MAX)) {
        return true;
    }
    static const char limit[] = "its limit for administrators' operations per second";
    char why[PROTO_DETAIL_BYTES_MAX];
    (void)snprintf(why, sizeof why, "the node has reached %s, which is %d: send fewer", limit,
                   REQUEST_ADMIN_PER_SECOND_MAX);
    core_complain(core, CORE_OVERLOADED,
                  LOGGER_FIELDS(LOGGER_NUMBER("connection", request->connection->id),
                                LOGGER_TEXT("peer", request->connection->name),
                                LOGGER_TEXT("limit", limit),
                                LOGGER_NUMBER("value", REQUEST_ADMIN_PER_SECOND_MAX)));
    request_refuse(core, request, PROTO_STATUS_OVERLOADED, why,
                   window->begin_ms + ADMIN_WINDOW_MS - core->now.ms);
    return false;
}

bool admission_rate(struct core *core, struct request *request)
{
    return passes_identity_rates(core, request) && passes_admin_rate(core, request);
}
