/* One client: copies bytes between its stream and libmicrohttpd, and sets its deadlines.
 *
 *   READING <---- on_received() ---- IDLE                any of the three
 *      |                              ^                     | finish()
 *      | _begin_answer()              | _end_answer()       v
 *      +---------> ANSWERING ---------+                  CLOSING -- drop() --> CLOSED
 *
 * Invariants
 *  C1  Each direction holds at most one read. The next read waits until it is passed on.
 *  C2  Whenever the client has to act, a deadline runs. Single bytes do not extend it.
 *  C3  At most connections_max are open, and as many are closing. A new connection replaces the one
 *      that net/pending.h chooses, so other clients cannot lock out a probe.
 *  C4  A closing connection discards its input for a moment. Closing with unread input would reset
 *      the connection, and the client would lose the last response.
 *  C5  A connection whose client does not read holds the most memory. At most an eighth of
 *      connections_max are stalled like this.
 *  C6  libmicrohttpd gets a connection with its first bytes. If its address has many new ones, it
 *      waits in a queue, and the newest go first. So accepting stays much cheaper than answering,
 *      and a flood does not fill the kernel's backlog, where all addresses wait alike. */
#include <errno.h>
#include <inttypes.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/assert.h"
#include "gateway/http/http_internal.h"
#include "net/stream.h"

enum {
    IDLE_MS = 120000, /* longer than the usual scrape intervals */
    LINGER_MS = 1000,
    ENDED_MS = 100, /* for libmicrohttpd to find further requests after the end of the input */
    INPUT_BYTES_MAX = STREAM_READ_BYTES_MIN + STREAM_RECORD_BYTES,
    OUTPUT_BYTES = 64 * 1024, /* of one read, and of the kernel's buffer for each socket */
    CROWD_MIN = 16,           /* C6 */
    DEQUEUED_PER_TURN = 2,
};

enum state { IDLE, READING, ANSWERING, CLOSING, CLOSED };

struct http_connection {
    TAILQ_ENTRY(http_connection) link;
    struct http_server *server;
    enum state state;
    struct pending pending;                 /* C3 */
    TAILQ_ENTRY(http_connection) in_queue; /* C6 */
    bool queued;
    unsigned references; /* the stream, the two handles, and libmicrohttpd */
    struct stream *stream;
    uv_timer_t deadline;
    uv_poll_t pair;
    int pair_fd;                  /* our end; -1: none */
    int parser_fd;                /* the end of libmicrohttpd, to recognise it */
    struct proto_buffer input;    /* C1 */
    struct http_request *request; /* while ANSWERING */
    bool has_input;               /* it has sent something */
    bool input_ended;
    bool unanswered; /* nothing was sent since READING began */
    unsigned rejection_status; /* http_connection_reject() */
    const char *rejection;
};

static const char malformed[] = "the request is incomplete, or is not plain HTTP/1.1 or HTTP/1.0";

static void begin_parsing(struct http_connection *connection);
static void on_deadline(uv_timer_t *timer);
static void on_pair(uv_poll_t *poll, int status, int events);

/* ---- states ---- */

/* C2 */
static void restart_deadline(struct http_connection *connection)
{
    uint64_t ms = connection->server->limits.client_timeout_ms;
    if (stream_unsent(connection->stream) == 0 && connection->state != ANSWERING) {
        if (connection->input_ended) {
            ms = ENDED_MS;
        } else if (connection->state != READING) {
            ms = connection->state == IDLE ? IDLE_MS : LINGER_MS;
        }
    }
    (void)uv_timer_start(&connection->deadline, on_deadline, ms, 0);
}

static struct http_connections *group_of(const struct http_connection *connection)
{
    return connection->state == CLOSING ? &connection->server->closing : &connection->server->open;
}

static void update_pending(struct http_connection *connection)
{
    static const enum pending_stage stages[] = {
        [READING] = PENDING_SILENT, [ANSWERING] = PENDING_ANSWERED, [IDLE] = PENDING_OPEN};
    struct pending_table *sources = connection->server->sources;
    if (connection->state >= CLOSING) {
        pending_remove(sources, &connection->pending);
    } else if (connection->pending.owner != NULL) {
        /* Its weight in the table is 1 while it is stalled (C5). */
        pending_update(sources, &connection->pending, stages[connection->state],
                       stream_unsent(connection->stream) > 0);
    }
}

static void enter(struct http_connection *connection, enum state state)
{
    connection->state = state;
    update_pending(connection);
    connection->unanswered = state == READING;
    if (state != CLOSED) {
        struct http_connections *group = group_of(connection);
        TAILQ_INSERT_TAIL(&group->list, connection, link);
        group->count++;
        restart_deadline(connection);
    }
}

static void move(struct http_connection *connection, enum state state)
{
    LOCKSTEP_ASSERT(state > connection->state || (connection->state == ANSWERING && state == IDLE));
    struct http_connections *group = group_of(connection);
    TAILQ_REMOVE(&group->list, connection, link);
    group->count--;
    enter(connection, state);
}

/* ---- the end ---- */

static void release(void *ctx)
{
    struct http_connection *connection = ctx;
    if (--connection->references == 0) {
        proto_buffer_done(&connection->input);
        free(connection);
    }
}

static void on_handle_closed(uv_handle_t *handle)
{
    release(handle->data);
}

static void dequeue(struct http_connection *connection)
{
    if (connection->queued) {
        connection->queued = false;
        TAILQ_REMOVE(&connection->server->queue, connection, in_queue);
    }
}

static void close_pair(struct http_connection *connection)
{
    dequeue(connection);
    if (connection->request != NULL) {
        http_request_abandon(connection->request);
        connection->request = NULL;
    }
    if (connection->pair_fd >= 0) {
        uv_close((uv_handle_t *)&connection->pair, on_handle_closed);
        (void)close(connection->pair_fd);
        connection->pair_fd = -1;
    }
}

static void drop(struct http_connection *connection)
{
    close_pair(connection);
    move(connection, CLOSED);
    uv_close((uv_handle_t *)&connection->deadline, on_handle_closed);
    stream_close(connection->stream);
}

static void send_problem(struct http_connection *connection, unsigned status, const char *detail)
{
    char head[256];
    char body[HTTP_PROBLEM_BYTES_MAX];
    size_t body_size = http_problem_format(status, detail, body);
    int head_size = snprintf(head, sizeof(head),
                             "HTTP/1.1 %u %s\r\nConnection: close\r\n%s"
                             "Content-Type: application/problem+json\r\n"
                             "Content-Length: %zu\r\n\r\n",
                             status, MHD_get_reason_phrase_for(status),
                             status == HTTP_UNAVAILABLE ? "Retry-After: 1\r\n" : "", body_size);
    const uv_buf_t parts[] = {{head, (size_t)head_size}, {body, body_size}};
    (void)stream_write_parts(connection->stream, parts, 2); /* the connection ends anyway */
}

/* C4. The client gets the error only if it waits for the beginning of a response. */
static void finish(struct http_connection *connection, unsigned status, const char *detail)
{
    struct http_server *server = connection->server;
    if (connection->unanswered && stream_unsent(connection->stream) == 0) {
        send_problem(connection, status, detail);
    }
    if (stream_shutdown(connection->stream) != 0) {
        drop(connection);
        return;
    }
    if (server->closing.count == server->limits.connections_max) {
        drop(TAILQ_FIRST(&server->closing.list));
    }
    close_pair(connection);
    move(connection, CLOSING);
    stream_pause(connection->stream, false);
}

void http_connections_close(struct http_server *server)
{
    while (server->open.count > 0) {
        drop(TAILQ_FIRST(&server->open.list));
    }
    while (server->closing.count > 0) {
        drop(TAILQ_FIRST(&server->closing.list));
    }
}

/* ---- copying ---- */

/* C1 */
static void watch(struct http_connection *connection)
{
    int events = stream_unsent(connection->stream) == 0 ? UV_READABLE : 0;
    events |= connection->input.size > 0 ? UV_WRITABLE : 0;
    int error = uv_poll_start(&connection->pair, events, on_pair);
    LOCKSTEP_ASSERT(error == 0);
    stream_pause(connection->stream, connection->input.size > 0);
}

static void copy_input(struct http_connection *connection)
{
    struct proto_buffer *input = &connection->input;
    if (input->size == 0) {
        return;
    }
    ssize_t size = send(connection->pair_fd, input->data, input->size, MSG_NOSIGNAL);
    if (size >= 0) {
        proto_buffer_consume(input, (size_t)size);
    } else if (errno != EAGAIN) {
        proto_buffer_clear(input); /* libmicrohttpd has closed; its response may still be there */
    }
}

/* C5 */
static void limit_stalled(const struct http_server *server)
{
    if (pending_total(server->sources, PENDING_BYTES) > server->limits.connections_max / 8 + 1) {
        const struct pending *oldest = pending_victim(server->sources, PENDING_BYTES);
        while (oldest->bytes == 0) {
            oldest = TAILQ_NEXT(oldest, link);
        }
        drop(oldest->owner);
    }
}

/* @return whether more may follow at once. */
static bool copy_output(struct http_connection *connection)
{
    char output[OUTPUT_BYTES];
    if (stream_unsent(connection->stream) > 0) {
        return false;
    }
    ssize_t size = recv(connection->pair_fd, output, sizeof(output), 0);
    if (size < 0 && errno == EAGAIN) {
        return false;
    }
    if (size <= 0 && connection->rejection != NULL) {
        connection->unanswered = true;
        finish(connection, connection->rejection_status, connection->rejection);
    } else if (size <= 0) {
        finish(connection, HTTP_BAD_REQUEST, malformed); /* it does not answer every bad request */
    } else if (stream_write(connection->stream, output, (size_t)size) != 0) {
        drop(connection);
    } else {
        connection->unanswered = false;
        restart_deadline(connection);
        update_pending(connection);
        limit_stalled(connection->server);
    }
    return connection->state < CLOSING;
}

static void copy(struct http_connection *connection)
{
    copy_input(connection);
    (void)copy_output(connection);
    if (connection->state < CLOSING) {
        watch(connection);
    }
}

static void on_pair(uv_poll_t *poll, int status, int events)
{
    (void)status; /* recv() reports it, after the data */
    (void)events;
    copy(poll->data);
}

static bool waits_for_resource(const struct http_connection *connection)
{
    return connection->request != NULL && http_request_waits(connection->request);
}

static void on_deadline(uv_timer_t *timer)
{
    struct http_connection *connection = timer->data;
    if (connection->state == CLOSING || stream_unsent(connection->stream) > 0) {
        drop(connection);
        return;
    }
    if (connection->queued) {
        finish(connection, HTTP_UNAVAILABLE, "this address has too many new connections");
        return;
    }
    /* Look once more: it may be this process that was slow. */
    stream_poll(connection->stream);
    http_server_run(connection->server);
    if (connection->pair_fd >= 0) {
        copy(connection);
    }
    if (connection->state >= ANSWERING || uv_is_active((uv_handle_t *)timer)) {
        return;
    }
    if (connection->input_ended && uv_is_active((uv_handle_t *)&connection->server->daemon_work)) {
        restart_deadline(connection); /* libmicrohttpd may not have read everything yet */
        return;
    }
    connection->unanswered = connection->state == READING; /* also after "100 Continue" */
    if (connection->input_ended) {
        finish(connection, HTTP_BAD_REQUEST, malformed);
        return;
    }
    char detail[80];
    (void)snprintf(detail, sizeof(detail), "the request was not complete within %" PRIu64 " ms",
                   connection->server->limits.client_timeout_ms);
    finish(connection, HTTP_REQUEST_TIMEOUT, detail);
}

/* ---- events of the stream ---- */

static void on_opened(void *ctx)
{
    (void)ctx; /* a plain stream is writable from the start */
}

static void on_received(void *ctx, const uint8_t *data, size_t size)
{
    struct http_connection *connection = ctx;
    if (connection->state == CLOSING) {
        return; /* C4 */
    }
    while (connection->state == IDLE && copy_output(connection)) {
        /* The previous response goes first, and so does the end that may follow it. */
    }
    if (connection->state >= CLOSING) {
        return;
    }
    if (connection->state == IDLE) {
        move(connection, READING);
    }
    /* libmicrohttpd would wait for the end of a line, which TLS, for example, never sends. */
    bool is_text = (data[0] >= 'A' && data[0] <= 'z') || data[0] == '\r' || data[0] == '\n';
    if (!connection->has_input && !is_text) {
        finish(connection, HTTP_BAD_REQUEST, malformed);
        return;
    }
    connection->has_input = true;
    bool fits = proto_buffer_append(&connection->input, data, size);
    LOCKSTEP_ASSERT(fits); /* C1 */
    struct http_server *server = connection->server;
    if (connection->pair_fd >= 0) {
        copy_input(connection);
        watch(connection);
    } else if (pending_count_alike(server->sources, &connection->pending, PENDING_SILENT) <= CROWD_MIN) {
        begin_parsing(connection);
    } else { /* C6 */
        connection->queued = true;
        TAILQ_INSERT_HEAD(&server->queue, connection, in_queue);
        stream_pause(connection->stream, true);
        http_server_wake(server);
    }
}

static void on_drained(void *ctx)
{
    struct http_connection *connection = ctx;
    restart_deadline(connection);
    update_pending(connection);
    if (connection->state < CLOSING) {
        watch(connection);
    }
}

/* The client may still read: `printf ... | nc` closes its direction after the request. */
static void on_ended(void *ctx)
{
    struct http_connection *connection = ctx;
    connection->input_ended = true;
    if (connection->state == CLOSING && stream_unsent(connection->stream) == 0) {
        drop(connection);
    } else {
        restart_deadline(connection);
    }
}

static void on_failed(void *ctx, int error, const char *why)
{
    (void)error;
    (void)why;
    drop(ctx);
}

/* ---- calls from libmicrohttpd ---- */

void http_connection_notify(void *ctx, struct MHD_Connection *parser, void **socket_ctx,
                            enum MHD_ConnectionNotificationCode code)
{
    struct http_server *server = ctx;
    struct http_connection *connection = *socket_ctx;
    if (code == MHD_CONNECTION_NOTIFY_CLOSED) {
        if (connection != NULL) {
            release(connection);
        }
        return;
    }
    /* Version 1.0 reports it after MHD_add_connection() has returned. It is among the newest. */
    int fd = MHD_get_connection_info(parser, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
    TAILQ_FOREACH_REVERSE (connection, &server->open.list, http_connection_list, link) {
        if (connection->parser_fd == fd) {
            connection->parser_fd = -1;
            connection->references++;
            *socket_ctx = connection;
            return;
        }
    }
}

/* @return NULL if the client has gone. */
static struct http_connection *connection_of(struct MHD_Connection *parser)
{
    struct http_connection *connection =
        MHD_get_connection_info(parser, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
    return connection != NULL && connection->state < CLOSING ? connection : NULL;
}

bool http_connection_begin_answer(struct MHD_Connection *parser, struct http_request *request)
{
    struct http_connection *connection = connection_of(parser);
    if (connection != NULL) {
        connection->request = request;
        move(connection, ANSWERING);
    }
    return connection != NULL;
}

void http_connection_reject(struct MHD_Connection *parser, unsigned status, const char *detail)
{
    struct http_connection *connection = connection_of(parser);
    if (connection != NULL) {
        connection->rejection_status = status;
        connection->rejection = detail;
    }
}

void http_connection_end_answer(struct MHD_Connection *parser)
{
    struct http_connection *connection = connection_of(parser);
    if (connection != NULL && connection->state == ANSWERING) {
        connection->request = NULL;
        move(connection, IDLE);
    }
}

/* ---- the beginning ---- */

static struct http_connection *create(struct http_server *server)
{
    static const struct stream_events events = {.opened = on_opened,
                                                .received = on_received,
                                                .drained = on_drained,
                                                .ended = on_ended,
                                                .failed = on_failed,
                                                .closed = release};
    struct http_connection *connection = malloc(sizeof(*connection));
    LOCKSTEP_ASSERT(connection != NULL);
    *connection =
        (struct http_connection){.server = server, .references = 2, .pair_fd = -1, .parser_fd = -1};
    proto_buffer_init(&connection->input, INPUT_BYTES_MAX);
    connection->stream = stream_create(server->streams, NULL, &events, connection);
    int error = uv_timer_init(server->loop, &connection->deadline);
    LOCKSTEP_ASSERT(error == 0 && connection->stream != NULL);
    connection->deadline.data = connection;
    enter(connection, READING);
    return connection;
}

/* C3. If all others wait for their answers, the new connection itself has to go. */
static void make_room(struct http_server *server)
{
    char detail[96];
    struct http_connection *oldest = pending_victim(server->sources, PENDING_COUNT)->owner;
    if (waits_for_resource(oldest)) {
        oldest = TAILQ_FIRST(&server->open.list);
    }
    while (waits_for_resource(oldest)) {
        oldest = TAILQ_NEXT(oldest, link);
    }
    (void)snprintf(detail, sizeof(detail), "the server has reached its limit of %u connections",
                   server->limits.connections_max);
    if (stream_unsent(oldest->stream) > 0) {
        drop(oldest); /* C5 */
    } else {
        finish(oldest, HTTP_UNAVAILABLE, detail);
    }
}

static bool open_pair(struct http_connection *connection)
{
    static const struct sockaddr_in nobody = {.sin_family = AF_INET};
    struct http_server *server = connection->server;
    int pair[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, pair) != 0) {
        return false;
    }
    /* By default, the kernel keeps megabytes for a client that does not read. */
    const int sockets[] = {pair[0], pair[1], stream_socket(connection->stream)};
    for (size_t i = 0; i < sizeof(sockets) / sizeof(sockets[0]); i++) {
        (void)setsockopt(sockets[i], SOL_SOCKET, SO_SNDBUF, &(int){OUTPUT_BYTES / 2}, sizeof(int));
    }
    /* It would also keep them for minutes after the connection is closed. */
    (void)setsockopt(stream_socket(connection->stream), IPPROTO_TCP, TCP_USER_TIMEOUT,
                     &(int){(int)server->limits.client_timeout_ms}, sizeof(int));
    int error = uv_poll_init(server->loop, &connection->pair, pair[0]);
    LOCKSTEP_ASSERT(error == 0);
    connection->pair.data = connection;
    connection->references++;
    connection->pair_fd = pair[0];
    connection->parser_fd = pair[1];
    watch(connection);
    /* It owns its end, also after a failure. */
    return MHD_add_connection(server->daemon, pair[1], (const void *)&nobody, sizeof(nobody)) ==
           MHD_YES;
}

static void begin_parsing(struct http_connection *connection)
{
    struct http_server *server = connection->server;
    dequeue(connection);
    if (open_pair(connection)) {
        copy_input(connection);
        watch(connection);
    } else {
        finish(connection, HTTP_UNAVAILABLE, "the server has run out of open files or memory");
    }
    /* Many may begin in one turn, so libmicrohttpd must free its part of closed ones in between. */
    http_server_run(server);
}

void http_connections_dequeue(struct http_server *server)
{
    for (unsigned i = 0; i < DEQUEUED_PER_TURN && !TAILQ_EMPTY(&server->queue); i++) {
        begin_parsing(TAILQ_FIRST(&server->queue));
    }
}

static void start(struct http_connection *connection, int error)
{
    struct http_server *server = connection->server;
    if (error != 0) {
        drop(connection);
        return;
    }
    struct sockaddr_storage address = {0};
    socklen_t size = sizeof(address);
    /* It fails if the client has gone already. */
    (void)getpeername(stream_socket(connection->stream), (struct sockaddr *)&address, &size);
    pending_add(server->sources, &connection->pending, connection, &address);
    if (server->open.count > server->limits.connections_max) {
        make_room(server);
    }
}

void http_connection_accept(uv_stream_t *listener, int status)
{
    if (status == 0) {
        struct http_connection *connection = create(listener->data);
        start(connection, stream_accept(connection->stream, listener));
    }
}

void http_server_adopt(struct http_server *server, int fd)
{
    struct http_connection *connection = create(server);
    start(connection, stream_adopt(connection->stream, fd));
}
