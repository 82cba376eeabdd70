/* The follower's end of the relay (relay.h). It connects to each new leader at once, so that no
 * client waits for that later. */
#include <stdio.h>
#include <string.h>

#include "common/assert.h"
#include "node/core/core_state.h"

enum { RETRY_MS = 100 };

/* At feature level 2, every node can be the other end. */
static bool can_relay(const struct core *core)
{
    return core->relay.link.connect != NULL && formation_level(core) >= 2;
}

static uint64_t wanted_leader(const struct core *core)
{
    return can_relay(core) && core->leader_id != core->options.node_id ? core->leader_id : 0;
}

uint64_t relay_follower_features(const struct core *core, const struct core_connection *connection)
{
    const struct relay *relay = &core->relay;
    if (!can_relay(core) || connection->number == 0 || core->leaving) {
        return 0;
    }
    uint64_t leader_id = wanted_leader(core);
    bool unsafe = relay->up && !relay->secured && connection->caller.names != NULL; /* Y3 */
    bool ready = leader_id != 0 && (leader_id != relay->leader_id || (!relay->failed && !unsafe));
    return PROTO_FEATURE_RELAY | (ready ? PROTO_FEATURE_RELAY_READY : 0U);
}

/* ---- the stream ---- */

/* Y2 */
static void lose_stream(struct core *core, const char *why)
{
    struct relay *relay = &core->relay;
    relay->stream = 0;
    relay->up = false;
    struct core_connection *at = relay->clients_count > 0 ? core->connections.first : NULL;
    for (; at != NULL; at = at->next) {
        if (at->channel.end == RELAY_FOLLOWER_END && !at->dead) {
            core_connection_end(core, at, why);
        }
    }
}

void relay_follower_closed(struct core *core)
{
    lose_stream(core, "the relay to the leader has ended");
    core->relay.failed = true;
    core->relay.retry = (struct local_time){core->now.ms + RETRY_MS};
}

void core_relay_connected(struct core *core, uint64_t stream, bool secured)
{
    struct relay *relay = &core->relay;
    LOCKSTEP_ASSERT(stream == relay->stream);
    relay->up = true;
    relay->failed = false;
    relay->secured = secured;
    relay->stalled_due = core->now;
}

void relay_follower_run(struct core *core)
{
    struct relay *relay = &core->relay;
    uint64_t leader_id = wanted_leader(core);
    if (leader_id != relay->leader_id) {
        if (relay->stream != 0) {
            relay->link.close(relay->link.ctx, relay->stream);
            lose_stream(core, "the leader has changed");
        }
        relay->leader_id = leader_id;
        relay->failed = false;
        relay->retry = core->now;
    }
    if (leader_id != 0 && relay->stream == 0 && core->now.ms >= relay->retry.ms) {
        relay->stream = relay->link.connect(relay->link.ctx, leader_id);
        if (relay->stream == 0) {
            relay_follower_closed(core);
        }
    }
}

/* ---- requests ---- */

static void open_channel(struct core *core, struct core_connection *connection)
{
    const struct caller *caller = &connection->caller;
    struct relay_client client = {.version = connection->version,
                                  .number = connection->number,
                                  .formation_id = formation_id(core),
                                  .secured = caller->names != NULL,
                                  .has_password = caller->password != PASSWORD_NONE};
    LOCKSTEP_ASSERT(core->relay.secured || !client.secured); /* Y3 */
    (void)snprintf(client.address, sizeof client.address, "%s", connection->name);
    caller_join_names(caller, client.names, sizeof client.names);
    if (caller->hash != NULL) {
        client.password = *caller->hash;
    }
    struct relay_channel *channel = &connection->channel;
    channel->end = RELAY_FOLLOWER_END;
    channel->stream = core->relay.stream;
    channel->number = connection->id;
    core->relay.clients_count++;
    proto_buffer_clear(&core->frame);
    relay_client_encode(&core->frame, &client);
    LOCKSTEP_ASSERT(!core->frame.failed);
    relay_send(core, channel, RELAY_OPEN, (struct proto_bytes){core->frame.data, (uint32_t)core->frame.size});
}

enum relay_verdict relay_follower_take(struct core *core, struct core_connection *connection, struct proto_bytes body)
{
    struct relay_channel *channel = &connection->channel;
    bool relayed = channel->end == RELAY_FOLLOWER_END;
    LOCKSTEP_ASSERT(channel->end != RELAY_LEADER_END); /* Y1 */
    if (!relayed && (core->serving || (relay_follower_features(core, connection) & PROTO_FEATURE_RELAY_READY) == 0)) {
        return RELAY_LOCAL;
    }
    struct proto_request request;
    struct proto_error error;
    /* The leader answers pings, so that a client notices a broken relay. */
    if (!proto_decode_request(body, connection->version, &request, &error) ||
        !(admission_needs_leader(&request) || (relayed && request.kind == PROTO_PING))) {
        return RELAY_LOCAL;
    }
    if (!core->relay.up || core->relay.leader_id != wanted_leader(core) || (relayed && relay_is_full(core, channel))) {
        relay_stall(core, connection, RELAY_POLL_MS);
        return RELAY_LATER;
    }
    if (!relayed) {
        open_channel(core, connection);
    }
    relay_send(core, channel, RELAY_DATA, body);
    return RELAY_PASSED;
}

/* ---- replies ---- */

static void credit_replies(struct core *core, struct core_connection *connection)
{
    if (connection->channel.passed_bytes >= RELAY_CREDIT_BYTES && core_connection_is_slow(core, connection)) {
        relay_stall(core, connection, RELAY_POLL_MS);
    } else {
        relay_give_credit(core, &connection->channel);
    }
}

void relay_follower_resume(struct core *core, struct core_connection *connection)
{
    if (connection->dead) {
        return;
    }
    credit_replies(core, connection);
    if (connection->channel.end == RELAY_FOLLOWER_END && relay_is_full(core, &connection->channel)) {
        relay_stall(core, connection, RELAY_POLL_MS);
    } else if (!connection->held) {
        core->output.read_on(core->output.ctx, connection->id);
    }
}

bool relay_follower_receive(struct core *core, const struct relay_message *message)
{
    struct core_connection *connection = core_connection_find(core, message->channel);
    if (connection == NULL || connection->channel.end != RELAY_FOLLOWER_END || connection->dead) {
        return message->kind != RELAY_OPEN; /* the client has gone meanwhile */
    }
    switch (message->kind) {
    case RELAY_DATA:
        core_connection_send(core, connection, message->payload);
        connection->channel.passed_bytes += message->payload.size;
        credit_replies(core, connection);
        return true;
    case RELAY_CREDIT:
        return relay_take_credit(core, &connection->channel, message->payload);
    case RELAY_CLOSE:
        core_connection_end(core, connection, "the leader has closed it");
        return true;
    case RELAY_OPEN:
        break;
    }
    return false;
}
