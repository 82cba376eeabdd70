/* Relay streams: a follower opens one to the leader, for its clients' requests. It begins like any
 * stream between nodes, but with "LSRELY" in the hello. Then frames go both ways. It has its own
 * socket and queue, so it delays no heartbeat and no log entry.
 *
 * A stream has a number, which is never 0 and never reused. Unknown numbers are ignored. No
 * function of this header calls back. */
#ifndef LOCKSTEP_NODE_PEERS_PEER_RELAY_H
#define LOCKSTEP_NODE_PEERS_PEER_RELAY_H

#include "node/peers/link.h"
#include "protocol/message.h"

struct peer_relay_callbacks {
    void *ctx;
    /* A stream of peer_relay_connect() takes frames. */
    void (*connected)(void *ctx, uint64_t stream, bool secured);
    /* @return false to close the stream. */
    bool (*receive)(void *ctx, uint64_t stream, bool secured, struct proto_bytes frame);
    /* Also after peer_relay_close(), but not after peer_link_close(). */
    void (*closed)(void *ctx, uint64_t stream);
};

/* Until this call, the link rejects relay streams. */
void peer_relay_listen(struct link *seam, const struct peer_relay_callbacks *callbacks);
/* Uses the address and the mode of the Raft stream to that peer. @return 0 if that is down. */
uint64_t peer_relay_connect(struct link *seam, uint64_t peer_id);
/* Queue a frame of two parts. The link closes a stream whose queue exceeds 64 MiB. */
void peer_relay_send(struct link *seam, uint64_t stream, struct proto_bytes head, struct proto_bytes rest);
size_t peer_relay_queued(const struct link *seam, uint64_t stream);
void peer_relay_close(struct link *seam, uint64_t stream);

#endif
