/* What nodes tell each other besides raft: the highest feature level that their program supports, their wall clocks, and
 * how large the replicated state may get. Each node sends this to each peer once a second, after its introduction, and in answer to one. It also keeps the stream alive: TCP notices
 * that a peer is gone only when something sent to it is not acknowledged. A peer of protocol 1 closes its stream on this frame, so
 * it gets another introduction instead, as does everybody before the cluster is formed.
 *
 * Invariants
 *  N1  Node facts leave only on streams whose protocol has them, and only from a formed node.
 *  N2  The feature level and the limit of the state that a peer named count until our next stream to it: an older program may have taken its place. The
 *      peer answers the introduction on that stream with its level. Protocol 1 means level 1.
 *  N3  If fewer than half of the clocks that count are wrong, replica_unix_ms() lies between two right ones, or is one.
 *  N4  Each node tells up to which committed entry its log or snapshot is on its disk. The others remember the greatest one for each
 *      directory. One that comes back with less is an old copy, as of a virtual machine that was reset: it has forgotten what it
 *      acknowledged, and perhaps a vote. So its frames do not count, and it ends for good. If nobody remembers, it is not noticed. A
 *      leader also remembers what was acknowledged to it. A copy that is still empty is always noticed. */
#include "node/replica/replica_internal.h"

#define UNIX_MS_MAX ((UINT64_C(1) << 53) - 1) /* the year 287396 */

/* N4 */
static uint64_t kept_index(const struct replica *replica)
{
    uint64_t durable = log_durable_index(replica->log);
    uint64_t kept = durable < replica->commit_index ? durable : replica->commit_index;
    return replica->metadata.joined_empty ? 0 : kept;
}

bool replica_facts_send(struct replica *replica, const struct replica_peer *peer)
{
    if (!replica->metadata.formed || peer->protocol < LINK_PROTOCOL_2) {
        return false;
    }
    struct wire_frame frame = {
        .kind = WIRE_NODE_FACTS,
        .node_facts =
            {
                .feature_level_max = replica->config.feature_level_max,
                .unix_ms = replica->callbacks.unix_ms(replica->callbacks.ctx),
                .state_bytes_max = replica->config.state_max.bytes,
                .state_max_is_default = replica->config.state_max.is_default,
                .kept_index = kept_index(replica),
            },
    };
    if (replica->machine.digest != NULL) {
        replica->machine.digest(replica->machine.ctx, &frame.node_facts.digest_index, &frame.node_facts.digest);
    }
    (void)replica_send_frame(replica, peer, &frame, NULL,
                             0); /* If its queue is full, its stream is not idle. */
    return true;
}

void replica_facts_received(struct replica *replica, struct replica_peer *peer,
                            const struct wire_node_facts *facts)
{
    peer->feature_level_max = facts->feature_level_max;
    peer->kept_index = facts->kept_index > peer->kept_index ? facts->kept_index : peer->kept_index;
    peer->state_max = (struct replica_state_max){facts->state_bytes_max, facts->state_max_is_default};
    peer->digest_index = facts->digest_index;
    peer->digest = facts->digest;
    peer->clock_known = true;
    peer->clock_unix_ms = facts->unix_ms;
    peer->clock_at_ms = replica->now_ms;
}

void replica_facts_tick(struct replica *replica)
{
    if (replica->now_ms < replica->facts_ms) {
        return;
    }
    replica->facts_ms = replica->now_ms + REPLICA_FACTS_MS;
    replica_addresses_tick(replica);
    for (unsigned i = 0; i < REPLICA_MEMBERS_MAX; i++) {
        struct replica_peer *peer = &replica->peers[i];
        bool waits = peer->newcomer_ms != 0 && replica->now_ms <= peer->newcomer_ms + (uint64_t)2 * REPLICA_FACTS_MS;
        if (peer->connected && (waits || !replica_facts_send(replica, peer))) {
            replica_introduce(replica, peer);
        }
    }
}

/* ---- the wall clock ---- */

struct clocks {
    uint64_t unix_ms[REPLICA_MEMBERS_MAX + 1]; /* in order */
    unsigned count;
};

static void clocks_add(struct clocks *clocks, uint64_t unix_ms)
{
    if (unix_ms > UNIX_MS_MAX) {
        return;
    }
    unsigned place = clocks->count++;
    for (; place > 0 && clocks->unix_ms[place - 1] > unix_ms; place--) {
        clocks->unix_ms[place] = clocks->unix_ms[place - 1];
    }
    clocks->unix_ms[place] = unix_ms;
}

bool replica_unix_ms(const struct replica *replica, uint64_t *ret_unix_ms)
{
    struct clocks clocks = {.count = 0};
    clocks_add(&clocks, replica->callbacks.unix_ms(replica->callbacks.ctx));
    for (unsigned i = 0; i < REPLICA_MEMBERS_MAX; i++) {
        const struct replica_peer *peer = &replica->peers[i];
        if (peer->clock_known && peer->clock_unix_ms <= UNIX_MS_MAX) {
            clocks_add(&clocks, peer->clock_unix_ms + (replica->now_ms - peer->clock_at_ms));
        }
    }
    if (clocks.count == 0) {
        return false;
    }
    *ret_unix_ms = clocks.unix_ms[(clocks.count - 1) / 2]; /* N3; of two, the smaller one */
    return true;
}
