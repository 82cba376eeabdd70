/* Relay streams between nodes. They suffer the faults of the Raft streams between the same nodes,
 * but have their own delays. Each end notices a break at its own time. */
#include <stdlib.h>

#include "tests/sim/engine.h"

enum { NOTICE_US_MAX = 300 * 1000 };

static struct sim_relay *find(struct sim *sim, uint64_t stream)
{
    struct sim_relay *relay = sim->relays;
    while (relay != NULL && relay->number != stream) {
        relay = relay->next;
    }
    return relay;
}

static struct sim_relay_end *end_at(struct sim_relay *relay, const struct sim_node *node)
{
    return relay->ends[0].node == node ? &relay->ends[0] : relay->ends[1].node == node ? &relay->ends[1] : NULL;
}

static struct sim_relay_end *other_end(struct sim_relay *relay, const struct sim_relay_end *end)
{
    return &relay->ends[end == &relay->ends[0]];
}

static uint64_t delay(struct sim *sim, const struct sim_relay *relay)
{
    const struct sim_stream *raft = &sim->streams[relay->ends[0].node->place][relay->ends[1].node->place];
    return engine_delay(sim, &sim->random_relays, raft->extra_us);
}

/* What is on its way still arrives. */
static void cut(struct sim *sim, struct sim_relay *relay, bool silently)
{
    for (unsigned i = 0; i < 2 && !relay->broken; i++) {
        relay->ends[i].ends_us =
            sim->now_us + (silently ? simulated_random(&sim->random_relays, NOTICE_US_MAX) : delay(sim, relay));
    }
    relay->broken = true;
}

static void end_close(struct sim_relay_end *end)
{
    end->open = false;
    simulated_frames_drop(&end->frames, &end->node->link);
}

static uint64_t to_connect(void *ctx, uint64_t node_id)
{
    struct sim_node *node = ctx;
    struct sim *sim = node->sim;
    struct sim_node *leader = &sim->nodes[node_id - 1];
    const struct sim_stream *raft = &sim->streams[node->place][leader->place];
    bool reaches = !node->zombie && leader->up && !leader->released && raft->up && raft->cuts == 0;
    struct sim_relay *relay = reaches ? calloc(1, sizeof *relay) : NULL;
    if (relay == NULL) {
        return 0;
    }
    *relay = (struct sim_relay){
        .next = sim->relays,
        .number = ++sim->last_relay,
        .ends = {{.node = node, .open = true, .ends_us = SIM_NEVER}, {.node = leader, .open = true, .ends_us = SIM_NEVER}}};
    relay->ends[0].connects_us = sim->now_us + 4 * delay(sim, relay);
    sim->relays = relay;
    return relay->number;
}

static void to_send(void *ctx, uint64_t stream, struct proto_bytes head, struct proto_bytes rest)
{
    struct sim_node *node = ctx;
    struct sim *sim = node->sim;
    struct sim_relay *relay = find(sim, stream);
    if (relay == NULL || relay->broken || node->zombie) {
        return;
    }
    struct sim_relay_end *to = other_end(relay, end_at(relay, node));
    const struct sim_stream *raft = &sim->streams[node->place][to->node->place];
    if (raft->cuts > 0 || raft->stale) {
        cut(sim, relay, true);
        return;
    }
    const struct link_part parts[] = {{.data = head.data, .size = head.size}, {.data = rest.data, .size = rest.size}};
    simulated_frames_put(&to->frames, parts, rest.size > 0 ? 2 : 1, sim->now_us + delay(sim, relay));
    sim->counts.relayed++;
}

static size_t to_queued(void *ctx, uint64_t stream)
{
    struct sim_node *node = ctx;
    struct sim_relay *relay = find(node->sim, stream);
    /* Exaggerated for some seeds, so that few clients fill the queue. */
    size_t factor = node->sim->options.seed % 4 == 0 ? 4096 : 1;
    return relay == NULL ? 0 : factor * other_end(relay, end_at(relay, node))->frames.bytes;
}

static void to_close(void *ctx, uint64_t stream)
{
    struct sim_node *node = ctx;
    struct sim_relay *relay = find(node->sim, stream);
    if (relay != NULL) {
        cut(node->sim, relay, false);
        end_close(end_at(relay, node));
    }
}

void relays_attach(struct sim_node *node)
{
    core_relay_attach(node->core, &(struct core_relay_link){node, to_connect, to_send, to_queued, to_close});
}

static void free_closed(struct sim *sim)
{
    for (struct sim_relay **at = &sim->relays; *at != NULL;) {
        struct sim_relay *relay = *at;
        if (relay->ends[0].open || relay->ends[1].open) {
            at = &relay->next;
        } else {
            *at = relay->next;
            free(relay);
        }
    }
}

void relays_node_ended(struct sim_node *node)
{
    for (struct sim_relay *relay = node->sim->relays; relay != NULL; relay = relay->next) {
        struct sim_relay_end *end = end_at(relay, node);
        if (end != NULL) {
            cut(node->sim, relay, node->power_lost);
            end_close(end);
        }
    }
    free_closed(node->sim);
}

static uint64_t end_due(const struct sim_relay_end *end)
{
    if (end == NULL || !end->open) {
        return SIM_NEVER;
    }
    if (end->connects_us != 0) {
        return end->connects_us;
    }
    return end->frames.first != NULL ? simulated_frames_due(&end->frames) : end->ends_us;
}

static void end_step(struct sim_relay_end *end, uint64_t stream)
{
    struct sim_node *node = end->node;
    if (end->connects_us != 0) {
        end->connects_us = 0;
        core_relay_connected(node->core, stream, false);
    } else if (end->frames.first != NULL) {
        size_t size = 0;
        uint8_t *bytes = simulated_frames_take(&end->frames, &node->link, &size);
        bool valid = core_relay_receive(node->core, node_now(node), stream, false, (struct proto_bytes){bytes, (uint32_t)size});
        free(bytes);
        if (!valid) {
            sim_violation(node->sim, "relay-frame", "node %u rejected a message on a relay stream", node->place + 1);
        }
    } else {
        end_close(end);
        core_relay_closed(node->core, stream);
    }
}

bool relays_receive(struct sim_node *node)
{
    bool any = false;
    for (struct sim_relay *relay = node->sim->relays; relay != NULL; relay = relay->next) {
        struct sim_relay_end *end = end_at(relay, node);
        while (end != NULL && end_due(end) <= node->sim->now_us) {
            end_step(end, relay->number);
            any = true;
        }
    }
    if (any) {
        free_closed(node->sim);
    }
    return any;
}

uint64_t relays_receive_due(const struct sim_node *node)
{
    uint64_t due = SIM_NEVER;
    for (struct sim_relay *relay = node->sim->relays; relay != NULL; relay = relay->next) {
        uint64_t one = end_due(end_at(relay, node));
        due = one < due ? one : due;
    }
    return due;
}
