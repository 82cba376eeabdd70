/* Owns the requests that wait for their identity's turn (scheduler.h). */
#include "node/core/admission/scheduler.h"

#include <stdlib.h>
#include <string.h>

#include "common/assert.h"
#include "node/core/core_state.h"

enum { COST_BYTES = 256, COST_ROWS = 4 };

/* ---- tenants ---- */

_Static_assert(offsetof(struct tenant, node) == 0, "a node is its tenant");

static int compare(const void *key, const struct tree_node *node)
{
    return strcmp(key, ((const struct tenant *)node)->name);
}

void scheduler_init(struct scheduler *scheduler)
{
    fsm_tree_init(&scheduler->tenants, compare);
    TAILQ_INIT(&scheduler->ready);
    TAILQ_INIT(&scheduler->resting);
}

/* To the end of `list`, or out of all lists. */
static void tenant_move(struct tenant *tenant, struct tenants *list)
{
    if (tenant->list != NULL) {
        TAILQ_REMOVE(tenant->list, tenant, link);
    }
    tenant->list = list;
    if (list != NULL) {
        TAILQ_INSERT_TAIL(list, tenant, link);
    }
}

static struct tenant *tenant_get(struct scheduler *scheduler, const char *name)
{
    struct tenant *tenant = (struct tenant *)fsm_tree_find(&scheduler->tenants, name);
    if (tenant == NULL) {
        size_t size = strlen(name) + 1;
        tenant = calloc(1, sizeof *tenant + size);
        LOCKSTEP_ASSERT(tenant != NULL);
        memcpy(tenant->name, name, size);
        TAILQ_INIT(&tenant->backlogs);
        (void)fsm_tree_insert(&scheduler->tenants, name, &tenant->node);
    }
    tenant->references++;
    return tenant;
}

static void tenant_put(struct scheduler *scheduler, struct tenant *tenant)
{
    if (tenant == NULL || --tenant->references > 0) {
        return;
    }
    LOCKSTEP_ASSERT(tenant->cost_under_way == 0 && tenant->waiting_count == 0);
    tenant_move(tenant, NULL);
    if (scheduler->last == tenant) {
        scheduler->last = NULL;
    }
    fsm_tree_remove(&scheduler->tenants, &tenant->node);
    free(tenant);
}

/* S1 */
static bool has_room(const struct core *core, const struct tenant *tenant)
{
    bool shared = core->now.ms < core->scheduler.shared_until_ms;
    return tenant->cost_under_way < (shared ? SCHEDULER_WINDOW_SHARED : SCHEDULER_WINDOW_ALONE);
}

/* A node that stops serving answers the backlog at once, so that its clients find the next leader. */
bool scheduler_slows(const struct core *core, const struct tenant *tenant)
{
    const struct scheduler *scheduler = &core->scheduler;
    return tenant != NULL && tenant->flood.is_on && core->options.flood_rate_max > 0 &&
           core->now.ms < scheduler->shared_until_ms && core->now.ms < scheduler->protects_until_ms &&
           core->serving && !core->leaving;
}

static bool must_rest(const struct core *core, const struct tenant *tenant)
{
    return scheduler_slows(core, tenant) && flood_is_ahead(&tenant->flood, core->now);
}

static void wake(struct core *core, struct tenant *tenant)
{
    struct scheduler *scheduler = &core->scheduler;
    if (tenant->list != NULL || tenant->waiting_count == 0 || !has_room(core, tenant)) {
        return;
    }
    bool rests = must_rest(core, tenant);
    if (rests && TAILQ_EMPTY(&scheduler->resting)) {
        scheduler->rested = (struct local_time){core->now.ms + FLOOD_REST_MS};
    }
    tenant_move(tenant, rests ? &scheduler->resting : &scheduler->ready);
    core->dirty |= !rests;
}

/* ---- requests ---- */

static void charge(struct tenant *tenant, struct request *request)
{
    const struct proto_request *message = &request->message;
    uint32_t rows = message->kind == PROTO_LOCK_LIST      ? message->body.lock_list.max
                    : message->kind == PROTO_SESSION_LIST ? message->body.session_list.max
                                                          : 0;
    request->cost = request->keeps ? 0 : 1 + request->body_bytes / COST_BYTES + rows / COST_ROWS;
    request->tenant = tenant;
    tenant->references++;
    tenant->cost_under_way += request->cost;
}

void scheduler_release(struct core *core, struct request *request)
{
    struct tenant *tenant = request->tenant;
    if (tenant != NULL) {
        request->tenant = NULL;
        tenant->cost_under_way -= request->cost;
        wake(core, tenant);
        tenant_put(&core->scheduler, tenant);
    }
}

static bool changes_grant(const struct proto_request *message)
{
    return proto_operation_find(message->kind)->hold == PROTO_HOLD_CHANGES ||
           (message->kind == PROTO_LOCK_ACQUIRE && message->body.lock_acquire.reentrant);
}

static void backlog_append(struct backlog *backlog, struct request *request)
{
    if (backlog->requests.count == 0) {
        TAILQ_INSERT_TAIL(&backlog->tenant->backlogs, backlog, link);
    }
    request_list_append(&backlog->requests, request);
    backlog->changes_count += changes_grant(&request->message);
    backlog->tenant->waiting_count++;
    backlog->tenant->waiting_large_count += request->body_bytes > REQUEST_INLINE_BYTES;
}

/* Its first request. The connection goes behind the others of its identity. */
static struct request *backlog_take(struct backlog *backlog)
{
    struct request *request = request_list_take(&backlog->requests);
    backlog->changes_count -= changes_grant(&request->message);
    backlog->tenant->waiting_count--;
    backlog->tenant->waiting_large_count -= request->body_bytes > REQUEST_INLINE_BYTES;
    TAILQ_REMOVE(&backlog->tenant->backlogs, backlog, link);
    if (backlog->requests.count > 0) {
        TAILQ_INSERT_TAIL(&backlog->tenant->backlogs, backlog, link);
    }
    return request;
}

/* S2. A cancelled acquire is executed, not dropped: an earlier copy of it may hold the lock. */
static bool must_follow(const struct request *request, const struct request *earlier)
{
    const struct proto_request *message = &request->message;
    if (earlier->message.session_id != message->session_id && !earlier->paired) {
        return false;
    }
    if (message->kind == PROTO_LOCK_CANCEL) {
        return earlier->message.id == message->body.lock_cancel.target_id;
    }
    struct proto_bytes key = request_key(request);
    struct proto_bytes earlier_key = request_key(earlier);
    return message->kind == PROTO_SESSION_CLOSE ||
           (changes_grant(&earlier->message) && key.size == earlier_key.size &&
            memcmp(key.data, earlier_key.data, key.size) == 0);
}

static void take_along(struct backlog *backlog, const struct request *request, struct request_list *along)
{
    const struct proto_operation *operation = proto_operation_find(request->message.kind);
    bool names_grant = operation->key != PROTO_KEY_NONE;
    bool ends_waits = operation->hold == PROTO_HOLD_RETURNS && !names_grant;
    if (!ends_waits && !(names_grant && backlog->changes_count > 0)) {
        return;
    }
    for (uint64_t left = backlog->requests.count; left > 0; left--) {
        struct request *earlier = backlog_take(backlog);
        if (must_follow(request, earlier)) {
            charge(backlog->tenant, earlier);
            request_list_append(along, earlier);
        } else {
            backlog_append(backlog, earlier);
        }
    }
}

/* S4 */
static bool may_wait(const struct core *core, const struct tenant *tenant, const struct request *request)
{
    bool large = request->body_bytes > REQUEST_INLINE_BYTES;
    return tenant->waiting_count < core->options.requests_max / 2 &&
           (!large || tenant->waiting_large_count < REQUEST_LARGE_BODIES_MAX / 2);
}

enum scheduler_verdict scheduler_admit(struct core *core, struct request *request, struct request_list *along)
{
    struct scheduler *scheduler = &core->scheduler;
    struct backlog *backlog = &request->connection->backlog;
    const char *identity = request->connection->caller.identity;
    if (identity == NULL || request->message.kind == PROTO_PING) {
        return SCHEDULER_PASSES;
    }
    /* New rules can choose another name of a certificate. */
    if (backlog->tenant == NULL || (backlog->requests.count == 0 && strcmp(backlog->tenant->name, identity) != 0)) {
        tenant_put(scheduler, backlog->tenant);
        backlog->tenant = tenant_get(scheduler, identity);
    }
    struct tenant *tenant = backlog->tenant;
    if (request->keeps) {
        take_along(backlog, request, along);
        charge(tenant, request);
        return SCHEDULER_PASSES;
    }
    if (scheduler->last != tenant && scheduler->last != NULL) {
        scheduler->shared_until_ms = core->now.ms + SCHEDULER_ACTIVE_MS;
    }
    scheduler->last = tenant;
    if (tenant->waiting_count == 0) {
        flood_forgive(&tenant->flood, core->now);
    }
    if (!tenant->flood.is_on) {
        scheduler->protects_until_ms = core->now.ms + SCHEDULER_ACTIVE_MS;
    }
    if (tenant->waiting_count > 0 || !has_room(core, tenant) || must_rest(core, tenant)) {
        bool waits = may_wait(core, tenant, request);
        if (waits) {
            backlog_append(backlog, request);
        }
        wake(core, tenant);
        return waits ? SCHEDULER_WAITS : SCHEDULER_FULL;
    }
    charge(tenant, request);
    return SCHEDULER_PASSES;
}

/* S5 */
static void meter(struct core *core, struct tenant *tenant, uint64_t cost)
{
    flood_count(&tenant->flood, core->now, cost, tenant->waiting_count);
    if (!scheduler_slows(core, tenant)) {
        return;
    }
    if (tenant->flood.booked_ns == 0) {
        core_complain(core, CORE_FLOOD,
                      LOGGER_FIELDS(LOGGER_TEXT("identity", tenant->name),
                                    LOGGER_NUMBER("flood_rate_max", core->options.flood_rate_max)));
    }
    flood_book(&tenant->flood, core->now, cost, core->options.flood_rate_max);
}

struct local_time scheduler_deadline(const struct core *core)
{
    return TAILQ_EMPTY(&core->scheduler.resting) ? LOCAL_TIME_NEVER : core->scheduler.rested;
}

static void end_rest(struct core *core)
{
    struct tenants rested = TAILQ_HEAD_INITIALIZER(rested);
    struct tenant *tenant = NULL;
    while ((tenant = TAILQ_FIRST(&core->scheduler.resting)) != NULL) {
        tenant_move(tenant, &rested);
    }
    while ((tenant = TAILQ_FIRST(&rested)) != NULL) {
        tenant_move(tenant, NULL);
        wake(core, tenant);
    }
}

struct request *scheduler_next(struct core *core)
{
    struct scheduler *scheduler = &core->scheduler;
    if (core->now.ms >= scheduler_deadline(core).ms) {
        end_rest(core);
    }
    while (!TAILQ_EMPTY(&scheduler->ready)) {
        struct tenant *tenant = TAILQ_FIRST(&scheduler->ready);
        tenant_move(tenant, NULL);
        if (tenant->waiting_count > 0 && has_room(core, tenant)) {
            struct request *request = backlog_take(TAILQ_FIRST(&tenant->backlogs));
            charge(tenant, request);
            meter(core, tenant, request->cost);
            wake(core, tenant);
            return request;
        }
    }
    return NULL;
}

struct request_list scheduler_close(struct core *core, struct backlog *backlog)
{
    struct request_list dropped = {0};
    while (backlog->requests.count > 0) {
        request_list_append(&dropped, backlog_take(backlog));
    }
    tenant_put(&core->scheduler, backlog->tenant);
    return dropped;
}
