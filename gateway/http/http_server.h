/* The HTTP server, on one libuv loop. The path of a request:
 *
 *   http_connection.c   the client's stream, its deadlines, and the limit of connections
 *        | socketpair
 *   libmicrohttpd       parses HTTP; http_server.c runs it
 *   http_request.c      checks the request, and finds its row in routes.h
 *   resources/          one file per resource; answers at once or later
 *   upstream.c          the connection to the node
 *
 * libmicrohttpd does not get the client's socket. It would not notice that the client of a waiting
 * request has left, and it lets a client stay that sends one byte a second. */
#ifndef LOCKSTEP_GATEWAY_HTTP_HTTP_SERVER_H
#define LOCKSTEP_GATEWAY_HTTP_HTTP_SERVER_H

#include <uv.h>

struct http_server;
struct upstream;

enum {
    HTTP_HEADER_BYTES_MAX = 8192, /* the request line and all headers */
    HTTP_BODY_BYTES_MAX = 16384,
    HTTP_FILES_PER_CONNECTION = 4, /* its socket, a socketpair, and one connection that closes */
};

struct http_limits {
    unsigned connections_max;
    uint64_t client_timeout_ms; /* to send a request, or to read a part of a response */
};

/* `upstream` must outlive it. @return NULL if the system has no descriptors or memory. */
struct http_server *http_server_create(uv_loop_t *loop, const struct http_limits *limits,
                                       struct upstream *upstream);
/* Accept connections at a bound socket, which the server then owns. @return 0 or a libuv error. */
int http_server_listen(struct http_server *server, int fd);
/* Serve a connected socket, which the server then owns. */
void http_server_adopt(struct http_server *server, int fd);
/* Close all sockets. Run the loop until it ends, then call http_server_free(). */
void http_server_close(struct http_server *server);
void http_server_free(struct http_server *server);

#endif
