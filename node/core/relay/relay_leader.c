/* The leader's end of the relay (relay.h): it is to relayed connections what the sockets are to
 * direct ones. */
#include "common/little_endian.h"
#include "node/core/core_state.h"

/* Above all numbers of the shell. */
#define RELAYED_IDS (UINT64_C(1) << 63)

enum {
    LENGTH_BYTES = 4,
    /* Y4. A request has at least three bytes. */
    INBOX_BYTES_MAX = 3 * RELAY_WINDOW_BYTES + PROTO_RULES_REQUEST_BYTES_MAX,
    REJECTED_MAX = 1024, /* connections beyond the limit that wait for their rejection */
    /* Connections without an identity. A follower's memory for them has room for fewer than 512. */
    STRANGERS_MAX = PROTO_MEMBERS_MAX * 512,
};

static struct core_connection *find(struct core *core, uint64_t stream, uint64_t number)
{
    struct core_table *channels = &core->relay.channels;
    struct core_table_node *at = core_table_first(channels, core_table_hash(channels, stream, number));
    for (; at != NULL; at = core_table_next(at)) {
        struct core_connection *connection = (void *)((char *)at - offsetof(struct core_connection, channel.node));
        if (connection->channel.stream == stream && connection->channel.number == number) {
            return connection;
        }
    }
    return NULL;
}

/* @return NULL, or why the client is not taken. */
static const char *judge(const struct core *core, const struct relay_client *client)
{
    if (client->version < 2 || client->version > PROTO_VERSION_MAX) {
        return "the relayed client has an unknown protocol version";
    }
    if (client->formation_id != formation_id(core)) {
        return "the relay belongs to another formation";
    }
    if (!client->secured && core->options.tls_required) {
        return "the relayed client does not use TLS, and this node has tls = require";
    }
    unsigned unplaced_max = REJECTED_MAX + (core->options.tls_required ? STRANGERS_MAX : 0);
    bool flood = core->relay.channels.count >= core_connections_with_spare(core->options.connections_max) + unplaced_max;
    return flood ? "connections-max is reached" : NULL;
}

static bool open_channel(struct core *core, uint64_t stream, bool secured, const struct relay_message *message)
{
    struct relay_client client;
    struct relay_channel channel = {.end = RELAY_LEADER_END, .stream = stream, .number = message->channel};
    if (!relay_client_decode(message->payload, &client) || (client.secured && !secured)) { /* Y3 */
        return false;
    }
    const char *why = judge(core, &client);
    if (why != NULL) {
        core_complain(core, CORE_HELLO_REFUSED,
                      LOGGER_FIELDS(LOGGER_TEXT("peer", client.address), LOGGER_TEXT("detail", why)));
        relay_send(core, &channel, RELAY_CLOSE, proto_text(""));
        return true;
    }
    uint64_t id = RELAYED_IDS | ++core->relay.last_id;
    core_connection_opened(core, core->now, id, client.address);
    if (client.secured) {
        core_connection_secured(core, id, client.names);
    }
    struct core_connection *connection = core_connection_find(core, id);
    if (client.has_password) {
        caller_take_hash(&connection->caller, client.password.identity[0] != '\0' ? &client.password : NULL);
    }
    core_connection_welcome(core, connection, client.version, client.number);
    connection->channel = channel;
    proto_buffer_init(&connection->channel.inbox, INBOX_BYTES_MAX);
    struct core_table *channels = &core->relay.channels;
    core_table_insert(channels, &connection->channel.node, core_table_hash(channels, stream, channel.number));
    return true;
}

/* @return false if the request has to wait. */
static bool hand_over(struct core *core, struct core_connection *connection, struct proto_bytes body)
{
    /* Followers learn of a new leader before it serves. */
    bool starts = core->role == REPLICA_LEADER && !core->serving && !core->leaving;
    if (starts || connection->held || relay_is_full(core, &connection->channel) ||
        !intake_receive(core, connection, body)) {
        relay_stall(core, connection, RELAY_POLL_MS);
        return false;
    }
    connection->channel.passed_bytes += body.size;
    relay_give_credit(core, &connection->channel);
    return true;
}

static bool take_request(struct core *core, struct core_connection *connection, struct proto_bytes body)
{
    struct proto_buffer *inbox = &connection->channel.inbox;
    if (inbox->size == 0 && hand_over(core, connection, body)) {
        return true;
    }
    uint8_t length[LENGTH_BYTES];
    put_u32(length, body.size);
    /* Room for both, so that the inbox never has half a request. */
    return proto_buffer_reserve(inbox, sizeof length + body.size) != NULL &&
           proto_buffer_append(inbox, length, sizeof length) && proto_buffer_append(inbox, body.data, body.size);
}

void relay_leader_resume(struct core *core, struct core_connection *connection)
{
    struct proto_buffer *inbox = &connection->channel.inbox;
    size_t taken = 0;
    while (taken < inbox->size && !connection->dead) {
        struct proto_bytes body = {inbox->data + taken + LENGTH_BYTES, get_u32(inbox->data + taken)};
        if (!hand_over(core, connection, body)) {
            break;
        }
        taken += LENGTH_BYTES + body.size;
    }
    if (connection->dead) {
        relay_send(core, &connection->channel, RELAY_CLOSE, proto_text(""));
        core_connection_closed(core, connection->id);
    } else if (taken == inbox->size) {
        proto_buffer_done(inbox);
        proto_buffer_init(inbox, INBOX_BYTES_MAX);
    } else if (taken > 0) {
        proto_buffer_consume(inbox, taken);
    }
}

bool relay_leader_receive(struct core *core, uint64_t stream, bool secured, const struct relay_message *message)
{
    struct core_connection *connection = find(core, stream, message->channel);
    if (connection == NULL) {
        return message->kind != RELAY_OPEN || open_channel(core, stream, secured, message);
    }
    switch (message->kind) {
    case RELAY_DATA:
        return take_request(core, connection, message->payload);
    case RELAY_CREDIT:
        return relay_take_credit(core, &connection->channel, message->payload);
    case RELAY_CLOSE:
        core_connection_closed(core, connection->id);
        return true;
    case RELAY_OPEN:
        break;
    }
    return false;
}

void relay_leader_closed(struct core *core, uint64_t stream)
{
    struct core_connection *next = NULL;
    for (struct core_connection *at = core->connections.first; at != NULL && core->relay.channels.count > 0; at = next) {
        next = at->next;
        if (at->channel.end == RELAY_LEADER_END && at->channel.stream == stream) {
            core_connection_closed(core, at->id);
        }
    }
}
