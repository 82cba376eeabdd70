/* Admission: reject what is more than the node will hold or a connection may ask, with a time to come back.
 *
 *   L1  A waiting acquire takes no room that other requests need. Waits have limits of their own. Beyond them, an acquire is
 *       rejected only if it would begin to wait.
 *   L2  A request that keeps or returns what a client has is never rejected for lack of room: others may wait for it. It has an
 *       eighth more room than others.
 *   L3  Beyond that, each connection has reserved room for one such request. While that is taken, the next one stays with the
 *       shell, which reads nothing more from the connection.
 *   L4  An acquire that seemed to get its lock may begin to wait all the same. So there can be more waits than L1 allows, but
 *       no more than requests_max more. */
#include <inttypes.h>
#include <stdio.h>

#include "node/core/admission/admission.h"
#include "node/core/core_state.h"

/* Read as "WHO has reached NAME, which is VALUE: ADVICE". */
struct limit {
    const char *who;
    const char *name; /* a setting, if there is one for it */
    uint64_t value;
    const char *advice;
};

enum { IN_FLIGHT_RETRY_MS = 100, WAITS_RETRY_MS = 1000 };

static size_t with_room(size_t limit, const struct request *request)
{
    return request_keeps_or_returns(request) ? limit + limit / 8 + 1 : limit;
}

/* A token bucket that holds one second's worth. @return 0, or after how many milliseconds to come back. */
static uint64_t rate_wait(struct core *core, const struct request *request)
{
    struct core_connection *connection = request->connection;
    int64_t rate = core->options.requests_per_second_max; /* thousandths of a token per millisecond */
    if (rate == 0) {
        return 0;
    }
    int64_t full = rate * 1000;
    uint64_t passed_ms = core->now.ms - connection->rate.filled_ms;
    connection->rate.filled_ms = core->now.ms;
    int64_t tokens = connection->rate.milli_tokens + (int64_t)(passed_ms < 10000 ? passed_ms : 10000) * rate;
    connection->rate.milli_tokens = tokens < full ? tokens : full;
    int64_t overdraft = request_keeps_or_returns(request) ? full / 8 : 0;
    if (connection->rate.milli_tokens + overdraft >= 1000) {
        connection->rate.milli_tokens -= 1000;
        return 0;
    }
    return (uint64_t)((1000 - connection->rate.milli_tokens + rate - 1) / rate);
}

static void refuse(struct core *core, struct request *request, const struct limit *limit, uint64_t retry_ms)
{
    char detail[PROTO_DETAIL_BYTES_MAX];
    (void)snprintf(detail, sizeof(detail), "%s has reached %s, which is %" PRIu64 ": %s", limit->who, limit->name,
                   limit->value, limit->advice);
    core_complain(core, CORE_OVERLOADED,
                  LOGGER_FIELDS(LOGGER_NUMBER("connection", request->connection->id),
                                LOGGER_TEXT("peer", request->connection->name),
                                LOGGER_TEXT("limit", limit->name), LOGGER_NUMBER("value", limit->value)));
    request_refuse(core, request, PROTO_STATUS_OVERLOADED, detail, retry_ms);
}

/* Whether a limit leaves no room for the request. Waiting acquires do not count (L1). */
static bool is_exceeded(const struct core *core, const struct request *request, struct limit *ret_limit)
{
    const struct core_options *options = &core->options;
    size_t here = request->connection->requests_count - request->connection->waits_count;
    if (here > with_room(options->requests_per_connection_max, request)) {
        *ret_limit =
            (struct limit){"the connection", "connection-requests-max", options->requests_per_connection_max,
                           "send fewer requests at a time, use more clients, or raise it on all nodes"};
        return true;
    }
    if (core->requests.pool.used - core->dispatch.waits.count > with_room(options->requests_max, request)) {
        *ret_limit = (struct limit){"the node", "requests-max", options->requests_max,
                                    "send fewer requests at a time, or raise it on all nodes"};
        return true;
    }
    if (core->requests.bodies.used > with_room(REQUEST_LARGE_BODIES_MAX, request)) {
        *ret_limit = (struct limit){"the node", "its limit for unanswered requests above 224 bytes",
                                    REQUEST_LARGE_BODIES_MAX, "send fewer of them at a time"};
        return true;
    }
    return false;
}

/* L3. @return whether the request is admitted; else it is gone and comes again. */
static bool take_reserve(struct core *core, struct request *request)
{
    struct core_connection *connection = request->connection;
    if (connection->reserve_is_taken) {
        connection->held = true;
        request_forget(core, request);
        return false;
    }
    connection->reserve_is_taken = true;
    request->reserved = true;
    return true;
}

static bool has_room(struct core *core, struct request *request)
{
    struct limit limit;
    if (!is_exceeded(core, request, &limit)) {
        return true;
    }
    if (request_keeps_or_returns(request)) {
        return take_reserve(core, request);
    }
    refuse(core, request, &limit, IN_FLIGHT_RETRY_MS);
    return false;
}

/* L1, L4 */
static bool may_wait(struct core *core, struct request *request)
{
    const struct core_options *options = &core->options;
    const struct proto_request *message = &request->message;
    const struct proto_lock_acquire *acquire = &message->body.lock_acquire;
    uint64_t waits = core->dispatch.waits.count;
    bool full_here = request->connection->waits_count >= options->requests_per_connection_max;
    if (message->kind != PROTO_LOCK_ACQUIRE || acquire->wait_ms == 0 || !core->serving ||
        (!full_here && waits < options->waits_max) || fsm_request_is_known(core->fsm, message->session_id, message->id)) {
        return true;
    }
    if (request->paired) {
        pairing_reject(core, request); /* without its session, nobody can tell whether it would wait */
        return false;
    }
    if (waits < (uint64_t)options->waits_max + options->requests_max &&
        !fsm_acquire_would_wait(core->fsm, message->session_id, acquire)) {
        return true;
    }
    struct limit here = {"the number of acquires that wait on this connection", "connection-requests-max",
                         options->requests_per_connection_max, "use more clients, or raise it on all nodes"};
    struct limit node = {"the node", "waits-max", options->waits_max,
                         "let fewer clients wait for locks, or raise it on all nodes"};
    refuse(core, request, full_here ? &here : &node, WAITS_RETRY_MS);
    return false;
}

bool admission_limit(struct core *core, struct request *request)
{
    const struct core_connection *connection = request->connection;
    if (connection->caller.monitors && connection->requests_count == 1) {
        return true; /* an overloaded node must not look dead */
    }
    if (!has_room(core, request) || !may_wait(core, request)) {
        return false;
    }
    uint64_t wait_ms = rate_wait(core, request);
    if (wait_ms > 0) {
        struct limit limit = {"the connection", "request-rate-max", core->options.requests_per_second_max,
                              "send fewer requests per second, or raise it on all nodes"};
        refuse(core, request, &limit, wait_ms);
        return false;
    }
    return true;
}
