/* What http_server.c, http_connection.c and http_request.c share. */
#ifndef LOCKSTEP_GATEWAY_HTTP_HTTP_INTERNAL_H
#define LOCKSTEP_GATEWAY_HTTP_HTTP_INTERNAL_H

#include <microhttpd.h>
#include <sys/queue.h>

#include "gateway/http/http_request.h"
#include "gateway/http/http_server.h"
#include "net/acceptor.h"
#include "net/pending.h"

struct http_connection;

struct http_connections {
    TAILQ_HEAD(http_connection_list, http_connection) list; /* longest without progress first */
    unsigned count;
};

struct http_server {
    uv_loop_t *loop;
    struct http_limits limits;
    struct upstream *upstream;
    struct stream_group *streams;
    struct MHD_Daemon *daemon;
    uv_poll_t daemon_events;
    uv_idle_t daemon_work;
    struct acceptor listener;
    struct pending_table *sources; /* of the open connections */
    struct http_connections open;
    struct http_connections closing;
    TAILQ_HEAD(, http_connection) queue; /* http_connection C6; newest first */
};

/* ---- http_server.c ---- */

/* Let libmicrohttpd work now. Not from one of its callbacks. */
void http_server_run(struct http_server *server);
/* The same in the next turn of the loop. */
void http_server_wake(struct http_server *server);

/* ---- http_connection.c ---- */

void http_connection_accept(uv_stream_t *listener, int status);
void http_connections_close(struct http_server *server);
/* Once in a turn: give a few queued connections to libmicrohttpd. */
void http_connections_dequeue(struct http_server *server);
/* MHD_OPTION_NOTIFY_CONNECTION */
void http_connection_notify(void *ctx, struct MHD_Connection *parser, void **socket_ctx,
                            enum MHD_ConnectionNotificationCode code);
/* The request is complete, or is answered early. @return false if its client has gone. */
bool http_connection_begin_answer(struct MHD_Connection *parser, struct http_request *request);
/* Send this error when libmicrohttpd closes: it cannot respond amid a body. `detail` is static. */
void http_connection_reject(struct MHD_Connection *parser, unsigned status, const char *detail);
/* libmicrohttpd is done with the request. */
void http_connection_end_answer(struct MHD_Connection *parser);

/* ---- http_request.c ---- */

/* MHD_AccessHandlerCallback */
enum MHD_Result http_request_handle(void *ctx, struct MHD_Connection *parser, const char *path,
                                    const char *method, const char *version, const char *body,
                                    size_t *body_size, void **request_ctx);
/* MHD_OPTION_NOTIFY_COMPLETED */
void http_request_completed(void *ctx, struct MHD_Connection *parser, void **request_ctx,
                            enum MHD_RequestTerminationCode code);
/* MHD_OPTION_UNESCAPE_CALLBACK */
size_t http_request_unescape(void *ctx, struct MHD_Connection *parser, char *text);
/* Whether its resource has not answered yet. */
bool http_request_waits(const struct http_request *request);
/* Its client has gone. */
void http_request_abandon(struct http_request *request);

enum { HTTP_PROBLEM_BYTES_MAX = 2048 };
/* The body of an error (RFC 9457), not terminated. @return its size. */
size_t http_problem_format(unsigned status, const char *detail, char out[HTTP_PROBLEM_BYTES_MAX]);

#endif
