/* Any messages on a relay stream, to both ends. Each has two bytes in front: what to do, and its
 * length. Channel 1 is open at both ends. */
#include "tests/unit/relay/relay_fixture.h"

enum { TO_FOLLOWER = 1, PLAIN = 2, THEN_TURN = 4, QUEUE_FULL = 8, MESSAGES_MAX = 100 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct nodes *nodes = nodes_create(true);
    send_request(nodes->follower.h, numbered_connect(nodes->follower.h, 1, "uri:web"), harness_open(1, 1, TTL_MS));
    nodes_settle(nodes);
    uint64_t stream = nodes->follower.stream;
    size_t at = 0;
    for (unsigned i = 0; i < MESSAGES_MAX && size - at >= 2 && size - at - 2 >= data[at + 1]; i++) {
        uint8_t flags = data[at];
        struct proto_bytes message = {data + at + 2, data[at + 1]};
        struct side *side = (flags & TO_FOLLOWER) != 0 ? &nodes->follower : &nodes->leader;
        at += 2 + message.size;
        side->backlog = (flags & QUEUE_FULL) != 0 ? RELAY_QUEUE_BYTES : 0;
        if (!core_relay_receive(side->h->core, side->h->now, stream, (flags & PLAIN) == 0, message)) {
            core_relay_closed(side->h->core, stream);
            break;
        }
        if ((flags & THEN_TURN) != 0) {
            harness_turn(side->h, RELAY_POLL_MS);
            harness_commit(side->h);
            harness_prove(side->h, true);
        }
    }
    nodes_free(nodes);
    return 0;
}
