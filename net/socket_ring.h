/* Receives or sends on many sockets with one system call, through io_uring.
 *
 * No transfer waits, so nothing is under way between two calls. The kernel then holds no socket and
 * no buffer of ours: close(), fork() and the end of the process work as they do without a ring. */
#ifndef LOCKSTEP_NET_SOCKET_RING_H
#define LOCKSTEP_NET_SOCKET_RING_H

#include <stddef.h>

enum { SOCKET_RING_TRANSFERS_MAX = 256 };

enum socket_direction { SOCKET_RECEIVE, SOCKET_SEND };

struct socket_transfer {
    int fd;
    int result; /* bytes, or -errno */
    void *data;
    size_t size;
};

struct socket_ring;

/* @return 0 or -errno. -ELIBACC: liburing is missing, or was missing in the build. */
int socket_ring_create(struct socket_ring **ret_ring);
/* NULL is fine. */
void socket_ring_free(struct socket_ring *ring);
/* Try each transfer once. If the ring has ever failed, each takes a system call of its own. */
void socket_ring_transfer(struct socket_ring *ring, enum socket_direction direction,
                          struct socket_transfer *transfers, unsigned count);

#endif
