/* The seam to the other nodes: one FIFO stream per direction and peer. The real one is peer.c (TCP on libuv); the
 * simulation has its own, which loses whole connections, delays and partitions.
 *
 * A link carries whole frames of at most LINK_FRAME_BYTES_MAX. It knows nothing of raft. Before it hands over the first
 * frame of a stream it has exchanged hello (magic, version, cluster id, node ids). If that frame is taken it closes any older
 * stream of that peer and direction, and if not this one: what arrives under a peer's id comes from that peer, in order, once
 * the receiver has taken a first frame by which it can tell that peer from others of that name.
 *
 * A notice is one small frame to a node that is no peer, on a stream of its own, or in answer to a notice or to a first frame that is
 * refused. The receiver sees its sender as node 0. */
#ifndef LOCKSTEP_NODE_PEERS_LINK_H
#define LOCKSTEP_NODE_PEERS_LINK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
    LINK_FRAME_BYTES_MAX = 1024 * 1024,
    LINK_ADDRESS_BYTES_MAX = 255,
    LINK_NOTICE_BYTES_MAX = 32,
    LINK_NOTICES_MAX = 32,
};

/* Which frames the peer at the other end of our stream understands; told when the stream is up. */
enum link_protocol {
    LINK_PROTOCOL_1 = 1, /* as released: introduction, raft's messages, reads, snapshots */
    LINK_PROTOCOL_2 = 2, /* and node facts, and notices */
    LINK_PROTOCOL_NEWEST = LINK_PROTOCOL_2,
};

struct link_part {
    const void *data;
    size_t size;
    /* If not NULL: `data` stays valid until release(owner) is called (the link sends it in place). Else it is copied. */
    void *owner;
};

struct link_notice {
    char address[LINK_ADDRESS_BYTES_MAX + 1];
    uint64_t node_id; /* who was there; for the log */
    uint32_t size;
    uint8_t frame[LINK_NOTICE_BYTES_MAX];
};

struct link;
struct link_ops {
    /* Queue one frame made of `parts` to `peer_id`. The link calls release() for every part with an owner exactly once:
     * after sending, or when it drops the frame.
     * @return false if it was dropped: no stream up, or the queue's bound is reached. */
    bool (*send)(struct link *link, uint64_t peer_id, const struct link_part *parts, unsigned count);
    size_t (*queued_bytes)(const struct link *link, uint64_t peer_id);
    /* Keep a connection to this address; a changed address reconnects. address NULL: forget the peer. */
    void (*set_peer)(struct link *link, uint64_t peer_id, const char *address);
    /* Send these notices again and again, in the place of those before. They are copied. count 0: none. */
    void (*set_notices)(struct link *link, const struct link_notice *notices, unsigned count);
    /* Only while a frame is received, which is then refused: the notice that its sender gets. */
    void (*answer)(struct link *link, const void *notice, size_t size);
    /* Whether each of the present notices was tried once: its answer was received, or there is none. */
    bool (*notices_tried)(const struct link *link);
};
struct link {
    const struct link_ops *ops;
    void (*release)(void *owner); /* set by the replica */
};

#endif
