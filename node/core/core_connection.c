/* Connections as the core knows them (core_connection.h). A connection that closes leaves nothing behind but requests on
 * their way, whose answers will be dropped, and its waits in the state machine. */
#include "node/core/core_connection.h"

#include <stdio.h>

#include "common/assert.h"
#include "node/core/core_state.h"

void core_connections_init(struct core_connections *connections, uint64_t seed)
{
    *connections = (struct core_connections){0};
    fsm_pool_init(&connections->pool, sizeof(struct core_connection));
    fsm_pool_init(&connections->routes_pool, sizeof(struct session_route));
    TAILQ_INIT(&connections->paused);
    core_table_init(&connections->table, seed);
    core_table_init(&connections->routes, seed);
}

void core_connections_done(struct core_connections *connections)
{
    LOCKSTEP_ASSERT(connections->first == NULL);
    core_table_done(&connections->table);
    core_table_done(&connections->routes);
    fsm_pool_done(&connections->pool);
    fsm_pool_done(&connections->routes_pool);
}

struct core_connection *core_connection_find(struct core *core, uint64_t id)
{
    struct core_table *table = &core->connections.table;
    struct core_table_node *at = core_table_first(table, core_table_hash(table, id, 0));
    for (; at != NULL; at = core_table_next(at)) {
        struct core_connection *connection = (void *)((char *)at - offsetof(struct core_connection, node));
        if (connection->id == id) {
            return connection;
        }
    }
    return NULL;
}

/* ---- the two lists ---- */

static void link_last(struct core_connections *connections, struct core_connection *connection)
{
    connection->previous = connections->last;
    connection->ungreeted_previous = connections->ungreeted_last;
    if (connections->last == NULL) {
        connections->first = connection;
    } else {
        connections->last->next = connection;
    }
    connections->last = connection;
    if (connections->ungreeted_last == NULL) {
        connections->ungreeted_first = connection;
    } else {
        connections->ungreeted_last->ungreeted_next = connection;
    }
    connections->ungreeted_last = connection;
}

static void unlink_all(struct core_connections *connections, struct core_connection *connection)
{
    if (connection->previous == NULL) {
        connections->first = connection->next;
    } else {
        connection->previous->next = connection->next;
    }
    if (connection->next == NULL) {
        connections->last = connection->previous;
    } else {
        connection->next->previous = connection->previous;
    }
}

static void stop_awaiting(struct core *core, struct core_connection *connection)
{
    struct core_connections *connections = &core->connections;
    if (connection->awaited) {
        connection->awaited = false;
        if (connection->ungreeted_previous == NULL) {
            connections->ungreeted_first = connection->ungreeted_next;
        } else {
            connection->ungreeted_previous->ungreeted_next = connection->ungreeted_next;
        }
        if (connection->ungreeted_next == NULL) {
            connections->ungreeted_last = connection->ungreeted_previous;
        } else {
            connection->ungreeted_next->ungreeted_previous = connection->ungreeted_previous;
        }
    }
}

/* ---- coming and going ---- */

void core_connection_opened(struct core *core, struct local_time now, uint64_t id, const char *name)
{
    core_see_time(core, now);
    struct core_connections *connections = &core->connections;
    LOCKSTEP_ASSERT(core_connection_find(core, id) == NULL);
    LOCKSTEP_ASSERT(connections->pool.used < CORE_CONNECTIONS_MAX); /* the shell's limit is far below */
    struct core_connection *connection = fsm_pool_take_raw(&connections->pool);
    *connection = (struct core_connection){.id = id, .opened = core->now, .awaited = true};
    (void)snprintf(connection->name, sizeof(connection->name), "%s", name);
    connection->rate.filled_ms = core->now.ms;
    connection->rate.milli_tokens = (int64_t)core->options.requests_per_second_max * 1000;
    core_table_insert(&connections->table, &connection->node, core_table_hash(&connections->table, id, 0));
    link_last(connections, connection);
    connection->arrival = ++connections->arrivals;
    connection->stranger = core->options.tls_required;
    connection->spare = connection->stranger || connections->placed_count >= core->options.connections_max;
    connections->placed_count += !connection->spare;
}

void core_connection_monitors(struct core *core, uint64_t connection)
{
    struct core_connection *found = core_connection_find(core, connection);
    LOCKSTEP_ASSERT(found != NULL && !found->caller.monitors);
    core->connections.placed_count -= !found->spare;
    found->spare = found->stranger = false;
    found->caller.monitors = true;
}

void core_connection_welcome(struct core *core, struct core_connection *connection, uint64_t version, uint64_t number)
{
    connection->greeted = true;
    connection->version = version;
    connection->number = number;
    if (!connection->spare) {
        stop_awaiting(core, connection);
    }
}

void core_connection_place(struct core *core, struct core_connection *connection)
{
    connection->spare = false;
    core->connections.placed_count++;
    stop_awaiting(core, connection);
}

bool core_connection_is_newer(const struct core_connection *connection, const struct core_connection *other)
{
    bool same_client = connection->number != 0 && connection->number >> 32 == other->number >> 32;
    return same_client ? connection->number > other->number : connection->arrival > other->arrival;
}

static void route_drop(struct core *core, struct session_route *route)
{
    if (route->previous == NULL) {
        route->connection->routes = route->next;
    } else {
        route->previous->next = route->next;
    }
    if (route->next != NULL) {
        route->next->previous = route->previous;
    }
    core_table_remove(&core->connections.routes, &route->node);
    fsm_pool_give(&core->connections.routes_pool, route);
}

void core_connection_free(struct core *core, struct core_connection *connection)
{
    LOCKSTEP_ASSERT(connection->requests_count == 0);
    if (connection->backs_up) {
        core->replica.backup_end(core->replica.ctx, connection->id);
    }
    while (connection->routes != NULL) {
        route_drop(core, connection->routes);
    }
    if (connection->paused_until_ms != 0) {
        TAILQ_REMOVE(&core->connections.paused, connection, in_paused);
    }
    relay_forget(core, connection);
    core->connections.placed_count -= !connection->spare && !connection->caller.monitors;
    stop_awaiting(core, connection);
    unlink_all(&core->connections, connection);
    core_table_remove(&core->connections.table, &connection->node);
    fsm_pool_give(&core->connections.pool, connection);
}

void core_connection_end(struct core *core, struct core_connection *connection, const char *why)
{
    stop_awaiting(core, connection);
    connection->dead = true;
    if (connection->channel.end == RELAY_LEADER_END) {
        relay_stall(core, connection, 0);
    } else {
        core->output.close(core->output.ctx, connection->id, why);
    }
}

void core_connection_send(struct core *core, struct core_connection *connection, struct proto_bytes frame)
{
    if (connection->dead) {
        return;
    }
    if (connection->channel.end == RELAY_LEADER_END) {
        relay_send(core, &connection->channel, RELAY_DATA, frame);
    } else {
        /* Past its bound the shell closes the connection; nothing more is sent to it. */
        connection->dead = !core->output.send(core->output.ctx, connection->id, frame.data, frame.size);
    }
}

bool core_connection_is_slow(const struct core *core, const struct core_connection *connection)
{
    return connection->channel.end == RELAY_LEADER_END ? relay_is_full(core, &connection->channel)
                                                       : core->output.is_slow(core->output.ctx, connection->id);
}

static void read_on(struct core *core, struct core_connection *connection)
{
    if (connection->channel.end == RELAY_LEADER_END) {
        relay_stall(core, connection, 0);
    } else {
        core->output.read_on(core->output.ctx, connection->id);
    }
}

void core_connection_free_reserve(struct core *core, struct core_connection *connection)
{
    connection->reserve_is_taken = false;
    if (connection->held) {
        read_on(core, connection);
    }
    connection->held = false;
}

void core_connection_pause(struct core *core, struct core_connection *connection)
{
    LOCKSTEP_ASSERT(connection->paused_until_ms == 0);
    connection->paused_until_ms = core->now.ms + CORE_PAUSE_MS;
    TAILQ_INSERT_TAIL(&core->connections.paused, connection, in_paused);
}

struct local_time core_connections_pause_end(const struct core *core)
{
    const struct core_connection *first = TAILQ_FIRST(&core->connections.paused);
    return first == NULL ? LOCAL_TIME_NEVER : (struct local_time){first->paused_until_ms};
}

void core_connections_resume(struct core *core)
{
    while (core->now.ms >= core_connections_pause_end(core).ms) {
        struct core_connection *connection = TAILQ_FIRST(&core->connections.paused);
        TAILQ_REMOVE(&core->connections.paused, connection, in_paused);
        connection->paused_until_ms = 0;
        read_on(core, connection);
    }
}

/* ---- late hellos ---- */

void core_connections_expire(struct core *core)
{
    uint64_t timeout_ms = core->options.hello_timeout_ms;
    struct core_connection *connection = core->connections.ungreeted_first;
    while (connection != NULL && core->now.ms - connection->opened.ms >= timeout_ms) {
        if (!connection->greeted) {
            core_complain(core, CORE_HELLO_LATE,
                          LOGGER_FIELDS(LOGGER_NUMBER("connection", connection->id),
                                        LOGGER_TEXT("peer", connection->name)));
        }
        core_connection_end(core, connection, connection->greeted ? "no identity, or no request on a spare connection" : "no hello in time");
        connection = core->connections.ungreeted_first;
    }
}

struct local_time core_connections_deadline(const struct core *core)
{
    const struct core_connection *first = core->connections.ungreeted_first;
    return first == NULL ? LOCAL_TIME_NEVER
                         : (struct local_time){first->opened.ms + core->options.hello_timeout_ms};
}

/* ---- session -> connection ---- */

struct session_route *session_route_of(struct core *core, uint64_t session_id)
{
    struct core_table *routes = &core->connections.routes;
    struct core_table_node *at = core_table_first(routes, core_table_hash(routes, session_id, 0));
    for (; at != NULL; at = core_table_next(at)) {
        struct session_route *route = (void *)((char *)at - offsetof(struct session_route, node));
        if (route->session_id == session_id) {
            return route;
        }
    }
    return NULL;
}

void session_route_set(struct core *core, uint64_t session_id, struct core_connection *connection)
{
    struct session_route *route = session_route_of(core, session_id);
    if (route != NULL && !core_connection_is_newer(connection, route->connection)) {
        return; /* an older one: what comes on it may have been under way for long, and nobody may listen there */
    }
    if (route != NULL) {
        route_drop(core, route);
    }
    if (core->connections.routes_pool.used >= FSM_SESSIONS_MAX) {
        return; /* more than can live at a time: events are a courtesy, and this one is missed */
    }
    route = fsm_pool_take_raw(&core->connections.routes_pool);
    *route = (struct session_route){
        .session_id = session_id, .connection = connection, .next = connection->routes};
    if (route->next != NULL) {
        route->next->previous = route;
    }
    connection->routes = route;
    struct core_table *routes = &core->connections.routes;
    core_table_insert(routes, &route->node, core_table_hash(routes, session_id, 0));
}

struct core_connection *session_route_find(struct core *core, uint64_t session_id)
{
    struct session_route *route = session_route_of(core, session_id);
    return route == NULL ? NULL : route->connection;
}

void session_route_remove(struct core *core, uint64_t session_id)
{
    struct session_route *route = session_route_of(core, session_id);
    if (route != NULL) {
        route_drop(core, route);
    }
}

void session_routes_clear(struct core *core)
{
    for (struct core_connection *at = core->connections.first; at != NULL; at = at->next) {
        while (at->routes != NULL) {
            route_drop(core, at->routes);
        }
    }
}
