/* The real link: TCP on a libuv loop. Listens on the peer address, connects to each peer (one stream per direction:
 * we send on the stream that we opened, we receive on the stream that the peer opened). TCP_NODELAY, connect timeout,
 * TCP_USER_TIMEOUT, bounded queues, jittered reconnect. A stream on which nothing is sent does not notice that its peer is
 * gone: the replica sends something every second (replica_facts.c).
 *
 * hello (both ways): magic "LSPEER", protocol, cluster id, sender's node id, expected node id. A stranger or another
 * cluster is refused with a log line (rate-limited). Incarnations are the replica's business (replica.h). */
#ifndef LOCKSTEP_NODE_PEERS_PEER_H
#define LOCKSTEP_NODE_PEERS_PEER_H

#include <uv.h>

#include "node/base/logger_level.h"
#include "node/peers/link.h"
#include "node/base/local_time.h"
#include "net/stream.h"

/* Of the accepted streams that have not shown yet that a member has opened them. */
enum { PEER_PENDING_MIN = 64, PEER_PENDING_BYTES_MAX = 16 * 1024 * 1024 };

struct peer_options {
    uint64_t cluster_id, node_id;
    const char *listen_address;   /* host:port; port 0 picks one (tests) */
    size_t queue_bytes_max;       /* per peer; default 64 MiB */
    unsigned connect_timeout_ms;  /* default 1000 */
    unsigned user_timeout_ms;     /* TCP_USER_TIMEOUT; default 1500 */
    unsigned pending_extra;       /* descriptors for pending streams beyond PEER_PENDING_MIN */
    const struct stream_security *security; /* read for each new stream; NULL: TLS is off */
};

struct peer_callbacks {
    void *ctx;
    void (*up)(void *ctx, uint64_t peer_id, enum link_protocol protocol);
    void (*down)(void *ctx, uint64_t peer_id);
    bool (*receive)(void *ctx, uint64_t peer_id, const void *data, size_t size); /* false: close that stream */
    void (*log)(void *ctx, enum logger_level level, const char *message);
    /* Its process seems to have ended: the streams of both directions have, and its address refuses a new one. */
    void (*gone)(void *ctx, uint64_t peer_id);
};

/* Start to listen. @return the link (peer_link_close() ends it), or NULL with `message` (address taken, not ours …). */
struct link *peer_link_open(uv_loop_t *loop, const struct peer_options *options, const struct peer_callbacks *callbacks,
                            char *message, size_t message_size);
/* Write what is queued, as far as the sockets take it. The link does so by itself before the loop waits; this is for
 * who has more to do before that. On the loop, from no callback of the link. */
void peer_link_flush(struct link *link);
/* Take what the other nodes have sent, without waiting until the loop comes to their sockets. As above. */
void peer_link_receive(struct link *link);
/* Closes all streams; `closed` runs when the last handle is gone and the link is freed. */
void peer_link_close(struct link *link, void (*closed)(void *ctx), void *ctx);
/* The port really listened on. */
uint16_t peer_link_port(const struct link *link);

#endif
