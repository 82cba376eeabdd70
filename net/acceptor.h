/* Listens, and accepts a limited number of connections in each turn of the loop.
 *
 * libuv 1.44 accepts until the kernel has no connection left. Under a flood, the loop would do
 * nothing else, and new connections would displace others that were never read. */
#ifndef LOCKSTEP_NET_ACCEPTOR_H
#define LOCKSTEP_NET_ACCEPTOR_H

#include <uv.h>

/* A part of its owner, who closes both handles. */
struct acceptor {
    uv_tcp_t tcp;
    uv_check_t polled;
    uv_connection_cb accept;
    unsigned per_turn;
    unsigned arrived; /* in this turn */
};

/* `data` is that of both handles. */
void acceptor_init(struct acceptor *acceptor, uv_loop_t *loop, void *data);
/* As uv_listen(). `accept` must take the connection. @return 0 or an error of libuv. */
int acceptor_listen(struct acceptor *acceptor, int backlog, unsigned per_turn,
                    uv_connection_cb accept);

#endif
