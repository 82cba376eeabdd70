/* The link's events and the relay's part of a turn (relay.h). Each goes to the end that it concerns. */
#include "node/core/core_state.h"

void core_relay_attach(struct core *core, const struct core_relay_link *link)
{
    core->relay.link = link != NULL ? *link : (struct core_relay_link){0};
}

bool core_relay_receive(struct core *core, struct local_time now, uint64_t stream, bool secured,
                        struct proto_bytes bytes)
{
    struct relay_message message;
    core_see_time(core, now);
    if (!relay_message_decode(bytes, &message)) {
        return false;
    }
    return stream == core->relay.stream ? relay_follower_receive(core, &message)
                                        : relay_leader_receive(core, stream, secured, &message);
}

void core_relay_closed(struct core *core, uint64_t stream)
{
    if (stream == core->relay.stream) {
        relay_follower_closed(core);
    } else {
        relay_leader_closed(core, stream);
    }
}

/* ---- the turn ---- */

void relay_run(struct core *core)
{
    struct relay *relay = &core->relay;
    relay_follower_run(core);
    if (core->now.ms < relay->stalled_due.ms) {
        return;
    }
    relay->stalled_due = LOCAL_TIME_NEVER;
    for (uint64_t left = relay->stalled_count; left > 0; left--) {
        struct core_connection *connection = TAILQ_FIRST(&relay->stalled);
        relay_unstall(relay, connection);
        if (connection->channel.end == RELAY_LEADER_END) {
            relay_leader_resume(core, connection);
        } else {
            relay_follower_resume(core, connection);
        }
    }
}

struct local_time relay_deadline(const struct core *core)
{
    const struct relay *relay = &core->relay;
    bool retries = relay->leader_id != 0 && relay->stream == 0;
    return local_time_earlier(relay->stalled_due, retries ? relay->retry : LOCAL_TIME_NEVER);
}
