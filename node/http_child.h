/* Starts lockstep-http, and starts it again whenever it ends (the setting http-listen).
 *
 * The child gets the listening socket as descriptor 3, and a client connection to this node as
 * descriptor 4. The node keeps the listening socket, so HTTP clients wait during a restart.
 *
 * Invariants
 *  H1  The node never accepts an HTTP connection, and never waits for the child while it serves.
 *  H2  A child without its connection is killed. So idle-timeout also replaces a child that hangs.
 *  H3  The child writes nothing to the node's log. The node logs its error output when it ends. */
#ifndef LOCKSTEP_NODE_HTTP_CHILD_H
#define LOCKSTEP_NODE_HTTP_CHILD_H

#include <limits.h>
#include <uv.h>

#include "node/node.h"

struct node;

struct http_child {
    bool is_open; /* else nothing below is valid */
    char path[PATH_MAX];
    char address[300]; /* with the port that was bound */
    int listener;
    uv_signal_t sigchld;
    uv_timer_t restart;
    uint64_t pause_ms; /* before the next start */
    uint64_t started_ms;

    pid_t pid; /* 0: it does not run */
    int errors; /* our end of its standard error */
    uint64_t connection;
};

/* Find the program and listen, if http-listen is set. The child starts when the loop runs.
 * @return NODE_EXIT_OK, or the exit code with node->message filled. */
enum node_exit http_child_open(struct node *node);
/* A client connection of the node has closed (H2). */
void http_child_connection_closed(struct node *node, uint64_t connection);
void http_child_close(struct node *node);

#endif
