/* What both ends of a relay share (relay.h): sending, credit, and stalled connections. */
#include "node/core/relay/relay.h"

#include "common/assert.h"
#include "common/little_endian.h"
#include "node/core/core_state.h"

void relay_init(struct relay *relay, uint64_t seed)
{
    TAILQ_INIT(&relay->stalled);
    relay->stalled_due = LOCAL_TIME_NEVER;
    core_table_init(&relay->channels, seed);
}

void relay_done(struct relay *relay)
{
    LOCKSTEP_ASSERT(relay->clients_count == 0 && relay->channels.count == 0 && relay->stalled_count == 0);
    core_table_done(&relay->channels);
}

/* ---- the link ---- */

void relay_send(struct core *core, struct relay_channel *channel, enum relay_kind kind, struct proto_bytes payload)
{
    const struct core_relay_link *link = &core->relay.link;
    uint8_t head[RELAY_HEAD_BYTES];
    relay_head_encode(&(struct relay_message){.kind = kind, .channel = channel->number}, head);
    channel->sent_bytes += kind == RELAY_DATA ? payload.size : 0;
    if (link->send != NULL) {
        link->send(link->ctx, channel->stream, (struct proto_bytes){head, sizeof head}, payload);
    }
}

/* ---- Y4 ---- */

bool relay_is_full(const struct core *core, const struct relay_channel *channel)
{
    const struct core_relay_link *link = &core->relay.link;
    return channel->sent_bytes >= RELAY_WINDOW_BYTES || link->queued == NULL ||
           link->queued(link->ctx, channel->stream) >= RELAY_QUEUE_BYTES;
}

void relay_give_credit(struct core *core, struct relay_channel *channel)
{
    if (channel->passed_bytes >= RELAY_CREDIT_BYTES) {
        uint8_t bytes[sizeof(uint64_t)];
        put_u64(bytes, channel->passed_bytes);
        channel->passed_bytes = 0;
        relay_send(core, channel, RELAY_CREDIT, (struct proto_bytes){bytes, sizeof bytes});
    }
}

bool relay_take_credit(struct core *core, struct relay_channel *channel, struct proto_bytes payload)
{
    uint64_t bytes = get_u64(payload.data);
    if (bytes > channel->sent_bytes) {
        return false;
    }
    channel->sent_bytes -= bytes;
    if (channel->stalled) {
        core->relay.stalled_due = core->now;
    }
    return true;
}

void relay_stall(struct core *core, struct core_connection *connection, uint64_t ms)
{
    struct relay *relay = &core->relay;
    if (!connection->channel.stalled) {
        connection->channel.stalled = true;
        TAILQ_INSERT_TAIL(&relay->stalled, connection, channel.link);
        relay->stalled_count++;
    }
    relay->stalled_due = local_time_earlier(relay->stalled_due, (struct local_time){core->now.ms + ms});
}

void relay_unstall(struct relay *relay, struct core_connection *connection)
{
    if (connection->channel.stalled) {
        connection->channel.stalled = false;
        TAILQ_REMOVE(&relay->stalled, connection, channel.link);
        relay->stalled_count--;
    }
}

void relay_forget(struct core *core, struct core_connection *connection)
{
    struct relay_channel *channel = &connection->channel;
    relay_unstall(&core->relay, connection);
    if (channel->end == RELAY_LEADER_END) {
        core_table_remove(&core->relay.channels, &channel->node);
        proto_buffer_done(&channel->inbox);
    } else if (channel->end == RELAY_FOLLOWER_END) {
        core->relay.clients_count--;
        relay_send(core, channel, RELAY_CLOSE, proto_text(""));
    }
}
