/* The address at which this node connects to another one.
 *
 * The configuration names one. But a node that was down during a move has an old configuration, and
 * so has a new node while it reads the log. Both get the newer one only if their answers reach the
 * leader. So each node also states its address when it introduces itself. That may be old as well.
 *
 *  A1  A configuration does not end a working stream to the address that the peer has stated.
 *  A2  While there is no stream and the two addresses differ, the node tries them in turn.
 *  A3  A node whose own address changes introduces itself again. */
#include <string.h>

#include "node/replica/replica_internal.h"

enum { TRY_MS = 3000 };

/* The first word of "peer-address client-address". */
static void copy_peer_address(char *to, const char *addresses, size_t size)
{
    const char *space = memchr(addresses, ' ', size);
    LOCKSTEP_ASSERT(space != NULL && space - addresses <= REPLICA_ADDRESS_BYTES_MAX);
    memcpy(to, addresses, (size_t)(space - addresses));
    to[space - addresses] = '\0';
}

static void dial(struct replica *replica, struct replica_peer *peer, const char *address)
{
    if (address[0] != '\0' && strcmp(peer->dialed, address) != 0) {
        memcpy(peer->dialed, address, strlen(address) + 1);
        peer->dialed_ms = replica->now_ms;
        replica->link->ops->set_peer(replica->link, peer->node_id, address);
    }
}

/* A stream alone does not prove it: an empty directory may wait at a former address. */
static bool stated_address_works(const struct replica *replica, const struct replica_peer *peer)
{
    uint64_t last_ms = peer->heard_ms > peer->clock_at_ms ? peer->heard_ms : peer->clock_at_ms;
    return peer->connected && peer->accepted && replica->now_ms < last_ms + TRY_MS &&
           strcmp(peer->dialed, peer->stated) == 0;
}

void replica_address_set(struct replica *replica, struct replica_peer *peer, const char *addresses)
{
    char configured[REPLICA_ADDRESS_BYTES_MAX + 1];
    memcpy(peer->address, addresses, strlen(addresses) + 1);
    copy_peer_address(configured, addresses, strlen(addresses));
    if (!stated_address_works(replica, peer)) { /* A1 */
        dial(replica, peer, configured);
    }
}

void replica_address_stated(struct replica_peer *peer, const struct wire_introduction *introduction)
{
    if (introduction->formed && introduction->address_size > 0) {
        const char *addresses = (const char *)introduction->address;
        copy_peer_address(peer->stated, addresses, introduction->address_size);
    }
}

/* A2 */
static void try_other_address(struct replica *replica, struct replica_peer *peer)
{
    char configured[REPLICA_ADDRESS_BYTES_MAX + 1];
    copy_peer_address(configured, peer->address, strlen(peer->address));
    if (strcmp(peer->dialed, configured) != 0 && !stated_address_works(replica, peer)) {
        dial(replica, peer, configured);
    } else if (!peer->connected) {
        dial(replica, peer, peer->stated);
    }
}

void replica_addresses_tick(struct replica *replica)
{
    for (unsigned i = 0; i < REPLICA_MEMBERS_MAX; i++) {
        struct replica_peer *peer = &replica->peers[i];
        if (peer->node_id != 0 && replica->now_ms >= peer->dialed_ms + TRY_MS) {
            try_other_address(replica, peer);
        }
        if (replica->address_changed) {
            replica_introduce(replica, peer); /* A3 */
        }
    }
    replica->address_changed = false;
}
