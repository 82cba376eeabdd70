/* Runs libmicrohttpd on the loop, without threads or timeouts of its own (http_server.h). */
#include "gateway/http/http_server.h"

#include <stdlib.h>

#include "common/assert.h"
#include "gateway/http/http_internal.h"
#include "net/stream.h"

enum { BACKLOG = 1024, PARSER_BYTES = 4 * HTTP_HEADER_BYTES_MAX };

static void on_daemon_work(uv_idle_t *idle)
{
    http_connections_dequeue(idle->data);
    http_server_run(idle->data);
}

static void on_daemon_events(uv_poll_t *poll, int status, int events)
{
    (void)status;
    (void)events;
    http_server_run(poll->data);
}

void http_server_wake(struct http_server *server)
{
    (void)uv_idle_start(&server->daemon_work, on_daemon_work); /* fails only without callback */
}

void http_server_run(struct http_server *server)
{
    MHD_UNSIGNED_LONG_LONG timeout_ms = 0;
    (void)uv_idle_stop(&server->daemon_work);
    enum MHD_Result result = MHD_run(server->daemon);
    LOCKSTEP_ASSERT(result == MHD_YES);
    if (!TAILQ_EMPTY(&server->queue) ||
        (MHD_get_timeout(server->daemon, &timeout_ms) == MHD_YES && timeout_ms == 0)) {
        http_server_wake(server);
    }
}

static struct MHD_Daemon *start_daemon(struct http_server *server)
{
    /* At its own limit, libmicrohttpd closes without an answer. So ours is lower. */
    unsigned connections_max = 2 * server->limits.connections_max + 16;
    /* clang-format off */
    return MHD_start_daemon(
        MHD_USE_EPOLL | MHD_USE_NO_LISTEN_SOCKET | MHD_ALLOW_SUSPEND_RESUME, 0, NULL, NULL,
        http_request_handle, server,
        MHD_OPTION_NOTIFY_COMPLETED, http_request_completed, server,
        MHD_OPTION_NOTIFY_CONNECTION, http_connection_notify, server,
        MHD_OPTION_UNESCAPE_CALLBACK, http_request_unescape, server,
        MHD_OPTION_CONNECTION_LIMIT, connections_max,
        MHD_OPTION_CONNECTION_MEMORY_LIMIT, (size_t)PARSER_BYTES,
        MHD_OPTION_END);
    /* clang-format on */
}

struct http_server *http_server_create(uv_loop_t *loop, const struct http_limits *limits,
                                       struct upstream *upstream)
{
    struct http_server *server = malloc(sizeof(*server));
    LOCKSTEP_ASSERT(server != NULL && limits->connections_max >= 1);
    *server = (struct http_server){.loop = loop, .limits = *limits, .upstream = upstream};
    TAILQ_INIT(&server->open.list);
    TAILQ_INIT(&server->closing.list);
    TAILQ_INIT(&server->queue);
    server->streams = stream_group_create(loop, STREAM_READ_BYTES_MIN);
    server->sources = pending_table_create(uv_hrtime());
    server->daemon = server->streams != NULL && server->sources != NULL ? start_daemon(server) : NULL;
    if (server->daemon == NULL) {
        http_server_free(server);
        return NULL;
    }
    int epoll = MHD_get_daemon_info(server->daemon, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd;
    int error = uv_poll_init(loop, &server->daemon_events, epoll);
    error |= uv_poll_start(&server->daemon_events, UV_READABLE, on_daemon_events);
    error |= uv_idle_init(loop, &server->daemon_work);
    LOCKSTEP_ASSERT(error == 0);
    server->daemon_events.data = server;
    server->daemon_work.data = server;
    acceptor_init(&server->listener, loop, server);
    return server;
}

int http_server_listen(struct http_server *server, int fd)
{
    /* A connection is read before newer ones displace it (http_connection C3). */
    unsigned per_turn = server->limits.connections_max / 8 + 1;
    /* Connections inherit it. By default, the kernel keeps megabytes of pipelined requests. */
    (void)setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &(int){HTTP_BODY_BYTES_MAX}, sizeof(int));
    int error = uv_tcp_open(&server->listener.tcp, fd);
    return error != 0 ? error
                      : acceptor_listen(&server->listener, BACKLOG, per_turn, http_connection_accept);
}

void http_server_close(struct http_server *server)
{
    http_connections_close(server);
    http_server_run(server); /* MHD_stop_daemon() aborts if a request is still suspended */
    uv_close((uv_handle_t *)&server->listener.tcp, NULL);
    uv_close((uv_handle_t *)&server->listener.polled, NULL);
    uv_close((uv_handle_t *)&server->daemon_events, NULL);
    uv_close((uv_handle_t *)&server->daemon_work, NULL);
    MHD_stop_daemon(server->daemon);
}

void http_server_free(struct http_server *server)
{
    stream_group_free(server->streams);
    pending_table_free(server->sources);
    free(server);
}
