/* The table of connections, their states and their timeouts. See connection.h and connection_internal.h. */
#include "node/sockets/connection.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/assert.h"
#include "node/sockets/connection_internal.h"
#include "protocol/encode.h"
#include "protocol/frame.h"

/* How often a flood of the same event is logged. */
enum { LIMIT_WINDOW_MS = 10000, LIMIT_BURST = 10 };

struct connections *connections_create(uv_loop_t *loop, const struct connections_options *options,
                                       const struct connections_handler *handler, struct logger *logger)
{
    LOCKSTEP_ASSERT(options->count_max >= 1);
    LOCKSTEP_ASSERT(options->count_max <= CONNECTIONS_MAX);
    unsigned slots = options->count_max + REFUSALS_MAX;
    struct connections *all = calloc(1, sizeof(*all));
    LOCKSTEP_ASSERT(all != NULL);
    all->streams = stream_group_create(loop, READ_BYTES);
    LOCKSTEP_ASSERT(all->streams != NULL);
    stream_group_set_batch(all->streams, options->batch);
    if (options->security != NULL && options->security->credentials != NULL) {
        bool limited = stream_group_limit_pending(all->streams, CONNECTIONS_PENDING_BYTES_MAX);
        LOCKSTEP_ASSERT(limited);
    }
    all->options = *options;
    all->handler = *handler;
    all->logger = logger;
    all->slots = calloc(slots, sizeof(struct connection *));
    LOCKSTEP_ASSERT(all->slots != NULL);
    all->free_slots = calloc(slots, sizeof(*all->free_slots));
    LOCKSTEP_ASSERT(all->free_slots != NULL);
    for (unsigned i = 0; i < slots; i++) {
        all->free_slots[i] = slots - 1 - i;
    }
    all->free_count = slots;
    all->next_serial = 1;
    for (unsigned i = 0; i < WAITS_COUNT; i++) {
        TAILQ_INIT(&all->waits[i]);
    }
    TAILQ_INIT(&all->dirty);
    TAILQ_INIT(&all->doomed);
    all->refuse_limit = (struct logger_limit){.window_ms = LIMIT_WINDOW_MS, .burst = LIMIT_BURST};
    all->doom_limit = all->tls_limit = all->refuse_limit;
    proto_buffer_init(&all->scratch, PROTO_FRAME_BODY_BYTES_MAX);
    return all;
}

void connections_free(struct connections *all)
{
    if (all == NULL) {
        return;
    }
    LOCKSTEP_ASSERT(connections_empty(all));
    proto_buffer_done(&all->scratch);
    stream_group_free(all->streams);
    free(all->slots);
    free(all->free_slots);
    free(all);
}

static struct connection *find(const struct connections *all, uint64_t number)
{
    uint64_t slot = number & ((1U << SLOT_BITS) - 1);
    if (slot >= all->options.count_max + REFUSALS_MAX) {
        return NULL;
    }
    struct connection *connection = all->slots[slot];
    return connection != NULL && connection->number == number ? connection : NULL;
}

size_t connection_queued(const struct connection *connection)
{
    return connection->out.size + connection->unsent;
}

void connection_move(struct connection *connection, enum connection_state state)
{
    static const unsigned permitted[] = {
        [CONNECTION_OPEN] = (1U << CONNECTION_DRAINING) | (1U << CONNECTION_DOOMED),
        [CONNECTION_DRAINING] = (1U << CONNECTION_SHUT) | (1U << CONNECTION_DOOMED),
        [CONNECTION_SHUT] = (1U << CONNECTION_DOOMED),
        [CONNECTION_DOOMED] = (1U << CONNECTION_CLOSING),
        [CONNECTION_CLOSING] = 0,
    };
    LOCKSTEP_ASSERT((permitted[connection->state] & (1U << state)) != 0);
    connection->state = state;
}

void connection_wait_for(struct connection *connection, enum connection_wait wait)
{
    struct connections *all = connection->all;
    if (connection->wait != WAIT_NONE) {
        TAILQ_REMOVE(&all->waits[connection->wait], connection, waits);
    }
    connection->wait = wait;
    if (wait != WAIT_NONE) {
        connection->since = all->handler.now(all->handler.ctx);
        TAILQ_INSERT_TAIL(&all->waits[wait], connection, waits);
    }
}

void connection_mark_dirty(struct connection *connection)
{
    if (!connection->dirty && connection->state < CONNECTION_DOOMED) {
        connection->dirty = true;
        TAILQ_INSERT_TAIL(&connection->all->dirty, connection, dirties);
    }
}

void connection_doom(struct connection *connection, enum logger_level level, const char *why)
{
    struct connections *all = connection->all;
    uint64_t suppressed = 0;
    if (connection->state >= CONNECTION_DOOMED) {
        return;
    }
    connection_move(connection, CONNECTION_DOOMED);
    connection_wait_for(connection, WAIT_NONE);
    if (connection->dirty) {
        TAILQ_REMOVE(&all->dirty, connection, dirties);
        connection->dirty = false;
    }
    TAILQ_INSERT_TAIL(&all->doomed, connection, dirties);
    if (level > all->logger->level ||
        (level < LOGGER_DEBUG &&
         !logger_limit_pass(&all->doom_limit, all->handler.now(all->handler.ctx).ms, &suppressed))) {
        return;
    }
    LOGGER_EVENT(all->logger, level, "connection_closed", LOGGER_NUMBER("connection", connection->number),
                 LOGGER_TEXT("client", connection->name), LOGGER_TEXT("why", why),
                 LOGGER_NUMBER("suppressed", suppressed));
}

void connection_close_when_sent(struct connection *connection)
{
    if (connection->state != CONNECTION_OPEN) {
        return;
    }
    if (connection->announced && !stream_is_writable(connection->stream)) {
        connection_doom(connection, LOGGER_DEBUG, "its TLS handshake is not complete");
        return;
    }
    connection_move(connection, CONNECTION_DRAINING);
    connection_wait_for(connection, WAIT_DRAIN);
    connection_mark_dirty(connection);
    /* What still comes is discarded, and its end is to be noticed. */
    connection_resume(connection);
    connection_read_on(connection);
}

void connections_close(struct connections *all, uint64_t number, const char *why)
{
    struct connection *connection = find(all, number);
    if (connection != NULL && connection->state == CONNECTION_OPEN) {
        LOGGER_EVENT(all->logger, LOGGER_DEBUG, "connection_closing", LOGGER_NUMBER("connection", number),
                     LOGGER_TEXT("client", connection->name), LOGGER_TEXT("why", why));
        connection_close_when_sent(connection);
    }
}

bool connections_send(struct connections *all, uint64_t number, const void *frame, size_t size)
{
    struct connection *connection = find(all, number);
    if (connection == NULL || connection->state != CONNECTION_OPEN) {
        return false;
    }
    /* The bound on all together hits those that already make us wait, not whoever comes next. */
    bool over_total =
        all->queued_bytes + size > all->options.queue_total_bytes_max && stream_unsent(connection->stream) > 0;
    if (connection_queued(connection) + size > all->options.queue_bytes_max || over_total ||
        !proto_buffer_append(&connection->out, frame, size)) {
        connection_doom(connection, LOGGER_WARNING,
                        over_total ? "the client does not read its replies, and all queues have reached queue-total-max"
                                   : "the client does not read its replies, and its queue has reached connection-queue-max");
        return false;
    }
    all->queued_bytes += size;
    connection_mark_dirty(connection);
    if (connection_queued(connection) > all->options.queue_bytes_max / 2) {
        connection_pause(connection);
    }
    return true;
}

bool connections_is_paused(const struct connections *all, uint64_t number)
{
    const struct connection *connection = find(all, number);
    return connection != NULL && connection->paused;
}

void connections_read_on(struct connections *all, uint64_t number)
{
    struct connection *connection = find(all, number);
    if (connection != NULL && connection->held) {
        connection->reads_on = true;
        connection_mark_dirty(connection);
    }
}

void connections_identified(struct connections *all, uint64_t number)
{
    struct connection *connection = find(all, number);
    if (connection != NULL) {
        stream_end_pending(connection->stream);
    }
}

/* ---- accepting ---- */

static void connection_reap(struct connection *connection);

static bool requires_tls(const struct connections *all)
{
    return all->options.security != NULL && all->options.security->mode == STREAM_TLS;
}

static bool is_full(const struct connections *all)
{
    return all->open - all->own_open >= all->options.count_max;
}

/* N8. Closing cannot wait for the end of the turn: the new connection needs the descriptor. */
static void make_room(struct connections *all)
{
    while (requires_tls(all) && (is_full(all) || all->free_count == 0)) {
        /* Rejected connections are pending too, but they have only a slot to give. */
        unsigned rejected = all->options.count_max + REFUSALS_MAX - all->free_count - all->open;
        if (!TAILQ_EMPTY(&all->doomed)) {
            connection_reap(TAILQ_FIRST(&all->doomed));
        } else if (stream_group_pending_count(all->streams) > (all->free_count > 0 ? rejected : 0)) {
            stream_group_evict(all->streams);
        } else {
            break;
        }
    }
}

static void options_set(struct connection *connection)
{
    unsigned timeout_ms = connection->all->options.tcp_timeout_ms;
    /* Without it the connection is only held for longer: a failure is not worth ending it. */
    (void)setsockopt(stream_socket(connection->stream), IPPROTO_TCP, TCP_USER_TIMEOUT, &timeout_ms, sizeof(timeout_ms));
}

/* Answer the client's hello without reading it, and close. */
static void refuse(struct connection *connection, enum proto_status status, const char *detail)
{
    struct connections *all = connection->all;
    uint8_t small[512];
    struct proto_buffer frame = {.data = NULL};
    const struct proto_hello_reply hello = {
        .status = status,
        .cluster_id = all->options.cluster_id,
        .node_id = all->options.node_id,
        .detail = {(const uint8_t *)detail, (uint32_t)strlen(detail)},
    };
    proto_buffer_init(&frame, sizeof(small));
    size_t begin = proto_frame_begin(&frame);
    proto_encode_hello_reply(&frame, &hello);
    if (proto_frame_end(&frame, begin, false)) {
        (void)connections_send(all, connection->number, frame.data, frame.size);
    }
    proto_buffer_done(&frame);
    connection_close_when_sent(connection);
}

/* A connection that fills no place. */
static void refuse_overloaded(struct connection *connection)
{
    char detail[PROTO_DETAIL_BYTES_MAX];
    /* The limit of open files may have made it smaller than the setting (node.c, connections_room()). */
    (void)snprintf(detail, sizeof(detail),
                   "the node has reached connections-max, which is %u: end clients that nobody needs, or raise it "
                   "and the limit of open files on all nodes",
                   connection->all->options.count_max - connection->all->options.spare_count);
    refuse(connection, PROTO_STATUS_OVERLOADED, detail);
}

static void refusal_log(struct connections *all, const struct connection *connection)
{
    uint64_t suppressed = 0;
    all->refused++;
    if (logger_limit_pass(&all->refuse_limit, all->handler.now(all->handler.ctx).ms, &suppressed)) {
        LOGGER_EVENT(all->logger, LOGGER_WARNING, "connection_refused",
                     LOGGER_TEXT("client", connection->name), LOGGER_NUMBER("connections", all->open),
                     LOGGER_NUMBER("suppressed", suppressed),
                     LOGGER_TEXT("why", "connections-max is reached"));
    }
}

static void tls_failure_log(const struct connection *connection, const char *why)
{
    struct connections *all = connection->all;
    uint64_t suppressed = 0;
    all->tls_failures++;
    if (logger_limit_pass(&all->tls_limit, all->handler.now(all->handler.ctx).ms, &suppressed)) {
        LOGGER_EVENT(all->logger, LOGGER_WARNING, "tls_failed", LOGGER_TEXT("client", connection->name),
                     LOGGER_TEXT("why", why), LOGGER_NUMBER("suppressed", suppressed));
    }
}

static void on_opened(void *ctx)
{
    struct connection *connection = ctx;
    struct connections *all = connection->all;
    const char *names = stream_names(connection->stream);
    bool needs_tls = requires_tls(all) && !connection->own;
    if (!needs_tls) {
        stream_end_pending(connection->stream); /* N8 */
    }
    all->tls_handshakes += names != NULL;
    if (connection->out.size > 0) {
        connection_mark_dirty(connection);
    }
    if (connection->state == CONNECTION_OPEN && names != NULL) {
        connection->secured = true;
        all->tls_open++;
        all->handler.secured(all->handler.ctx, connection->number, names);
    } else if (connection->state == CONNECTION_OPEN && needs_tls) { /* N7 */
        tls_failure_log(connection, "it does not use TLS, and this node has tls = require");
        /* Released clients give up at once with this status, and show the detail. */
        refuse(connection, PROTO_STATUS_UNSUPPORTED,
               "this node requires TLS: use a client with TLS, and set --identity or LOCKSTEP_IDENTITY");
    }
}

static void on_failed(void *ctx, int error, const char *why)
{
    struct connection *connection = ctx;
    struct connections *all = connection->all;
    if (stream_error_is_tls(error)) {
        tls_failure_log(connection, why);
    }
    connection_doom(connection, error == STREAM_ERROR_EVICTED ? LOGGER_WARNING : LOGGER_DEBUG,
                    error == UV_EOF ? "the client closed it" : why);
    all->handler.has_read(all->handler.ctx, 0);
}

static void on_closed(void *ctx)
{
    struct connection *connection = ctx;
    struct connections *all = connection->all;
    all->handles--;
    all->queued_bytes -= connection_queued(connection);
    proto_buffer_done(&connection->in);
    proto_buffer_done(&connection->out);
    free(connection);
}

static void slot_take(struct connection *connection)
{
    struct connections *all = connection->all;
    LOCKSTEP_ASSERT(all->free_count > 0);
    uint32_t slot = all->free_slots[--all->free_count];
    connection->number = (all->next_serial++ << SLOT_BITS) | slot;
    all->slots[slot] = connection;
}

static void slot_give_back(const struct connection *connection)
{
    struct connections *all = connection->all;
    unsigned slot = (unsigned)(connection->number & ((1U << SLOT_BITS) - 1));
    all->slots[slot] = NULL;
    all->free_slots[all->free_count++] = slot;
}

static struct connection *connection_create(struct connections *all, const struct stream_security *security)
{
    static const struct stream_events events = {
        .opened = on_opened,
        .received = connection_received,
        .drained = connection_drained,
        .failed = on_failed,
        .closed = on_closed,
    };
    struct connection *connection = calloc(1, sizeof(*connection));
    LOCKSTEP_ASSERT(connection != NULL);
    connection->all = all;
    connection->wait = WAIT_NONE;
    proto_buffer_init(&connection->in, all->options.request_bytes_max + INPUT_EXTRA_BYTES);
    proto_buffer_init(&connection->out, all->options.queue_bytes_max);
    connection->stream = stream_create(all->streams, security, &events, connection);
    LOCKSTEP_ASSERT(connection->stream != NULL);
    all->handles++;
    return connection;
}

static void announce(struct connection *connection)
{
    struct connections *all = connection->all;
    all->open++;
    all->own_open += connection->own;
    connection->announced = true;
    connection_wait_for(connection, WAIT_IDLE);
    all->handler.opened(all->handler.ctx, connection->number, connection->name);
}

void connections_accept(struct connections *all, uv_stream_t *listener)
{
    struct stream_security security = all->options.security != NULL ? *all->options.security : (struct stream_security){0};
    security.mode = STREAM_EITHER; /* a client of the wrong kind gets an answer that it can read */
    make_room(all);
    struct connection *connection = connection_create(all, &security);
    if (stream_accept(connection->stream, listener) != 0) {
        stream_close(connection->stream);
        return;
    }
    stream_address(connection->stream, connection->name);
    if (all->free_count == 0) {
        refusal_log(all, connection); /* a flood: not even a word */
        stream_close(connection->stream);
        return;
    }
    all->accepted++;
    slot_take(connection);
    options_set(connection);
    if (is_full(all)) {
        refusal_log(all, connection);
        refuse_overloaded(connection);
    } else {
        announce(connection);
    }
}

uint64_t connections_adopt(struct connections *all, int fd, const char *name)
{
    struct connection *connection = connection_create(all, NULL);
    if (stream_adopt(connection->stream, fd) != 0 || all->free_count == 0) {
        stream_close(connection->stream);
        return 0;
    }
    (void)snprintf(connection->name, sizeof(connection->name), "%s", name);
    connection->own = true;
    all->accepted++;
    slot_take(connection);
    announce(connection);
    return connection->number;
}

/* ---- the phases of a turn ---- */

static uint64_t wait_ms(const struct connections *all, enum connection_wait wait)
{
    return wait == WAIT_IDLE    ? all->options.idle_timeout_ms
           : wait == WAIT_FRAME ? all->options.frame_timeout_ms
                                : all->options.drain_timeout_ms;
}

struct local_time connections_deadline(const struct connections *all)
{
    struct local_time deadline = LOCAL_TIME_NEVER;
    for (unsigned i = 0; i < WAITS_COUNT; i++) {
        const struct connection *first = TAILQ_FIRST(&all->waits[i]);
        if (first != NULL && first->since.ms + wait_ms(all, (enum connection_wait)i) < deadline.ms) {
            deadline.ms = first->since.ms + wait_ms(all, (enum connection_wait)i);
        }
    }
    return deadline;
}

void connections_expire(struct connections *all, struct local_time now)
{
    static const char *const why[] = {
        [WAIT_IDLE] = "the client sent nothing for idle-timeout",
        [WAIT_FRAME] = "a request was not complete within frame-timeout",
        [WAIT_DRAIN] = "the client did not read the remaining data in time",
    };
    for (unsigned i = 0; i < WAITS_COUNT; i++) {
        struct connection *first;
        while ((first = TAILQ_FIRST(&all->waits[i])) != NULL &&
               first->since.ms + wait_ms(all, (enum connection_wait)i) <= now.ms) {
            const char *reason =
                i == WAIT_IDLE && first->paused ? "the client does not read its replies" : why[i];
            connection_doom(first, i == WAIT_DRAIN ? LOGGER_DEBUG : LOGGER_INFO, reason);
        }
    }
}

static void connection_reap(struct connection *connection)
{
    struct connections *all = connection->all;
    TAILQ_REMOVE(&all->doomed, connection, dirties);
    connection_move(connection, CONNECTION_CLOSING);
    all->closed++;
    bool announced = connection->announced;
    uint64_t number = connection->number;
    connection->announced = false;
    all->open -= announced;
    all->own_open -= connection->own;
    all->tls_open -= connection->secured;
    slot_give_back(connection);
    stream_close(connection->stream);
    if (announced) {
        all->handler.closed(all->handler.ctx, number);
    }
}

bool connections_have_work(const struct connections *all)
{
    return !TAILQ_EMPTY(&all->dirty) || !TAILQ_EMPTY(&all->doomed);
}

void connections_write(struct connections *all)
{
    struct connection *connection;
    stream_batch_cork(all->options.batch);
    for (unsigned i = 0; i < CONNECTIONS_WRITTEN_MAX && (connection = TAILQ_FIRST(&all->dirty)) != NULL; i++) {
        TAILQ_REMOVE(&all->dirty, connection, dirties);
        connection->dirty = false;
        if (connection->reads_on) {
            connection_read_on(connection);
        }
        if (connection->state < CONNECTION_DOOMED) {
            connection_flush(connection);
        }
    }
    stream_batch_uncork(all->options.batch);
}

void connections_reap(struct connections *all)
{
    struct connection *connection;
    for (unsigned i = 0; i < CONNECTIONS_CLOSED_MAX && (connection = TAILQ_FIRST(&all->doomed)) != NULL; i++) {
        connection_reap(connection);
    }
}

void connections_close_all(struct connections *all, bool at_once)
{
    for (unsigned slot = 0; slot < all->options.count_max + REFUSALS_MAX; slot++) {
        struct connection *connection = all->slots[slot];
        if (connection != NULL && at_once) {
            connection_doom(connection, LOGGER_DEBUG, "the node stops");
        } else if (connection != NULL) {
            connection_close_when_sent(connection);
        }
    }
    while (at_once && !TAILQ_EMPTY(&all->doomed)) {
        connections_reap(all);
    }
}

bool connections_empty(const struct connections *all)
{
    return all->handles == 0;
}

void connections_counts(const struct connections *all, struct connections_counts *ret_counts)
{
    *ret_counts = (struct connections_counts){
        .open = all->open,
        .accepted = all->accepted,
        .refused = all->refused,
        .closed = all->closed,
        .queued_bytes = all->queued_bytes,
        .tls_open = all->tls_open,
        .tls_handshakes = all->tls_handshakes,
        .tls_failures = all->tls_failures,
    };
}
