/* Speaks the client protocol with the node (upstream.h).
 *
 *   DOWN --> RESOLVING --> GREETING --> IDLE <--> ASKING        any state --disconnect()--> DOWN
 *
 * A connection that was passed in begins at GREETING. It survives a timeout, because there is no
 * other. */
#include "gateway/http/upstream.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "common/assert.h"
#include "net/dialer.h"
#include "protocol/decode.h"
#include "protocol/encode.h"
#include "protocol/frame.h"

enum {
    VERSION = 2, /* the first with node.metrics */
    READ_BYTES = 64 * 1024,
    HEARTBEAT_MS_MIN = 100,
    TIMEOUT_STEP_MS = 100,
};

enum state { DOWN, RESOLVING, GREETING, IDLE, ASKING };

struct waiter {
    TAILQ_ENTRY(waiter) link;
    struct http_request *request;
    upstream_report_cb respond;
};

struct upstream {
    uv_loop_t *loop;
    struct upstream_options options;
    enum state state;
    struct stream_group *streams;
    struct dialer *dialer; /* NULL if the connection was passed in */
    struct stream *stream;
    uv_timer_t heartbeat;
    uv_timer_t timeout;
    unsigned waited_ms;
    uint64_t request_id;
    struct proto_buffer input, output, scratch;
    struct proto_rows rows;
    TAILQ_HEAD(, waiter) waiters;

    /* The last result. */
    uint64_t fresh_until_ms;
    char failure[2 * PROTO_DETAIL_BYTES_MAX]; /* "": `report` is valid */
    struct proto_metrics_reply report;
    struct proto_buffer report_bytes;
};

/* ---- results ---- */

static void answer(const struct upstream *upstream, struct http_request *request,
                   upstream_report_cb respond)
{
    if (upstream->failure[0] != '\0') {
        http_respond_problem(request, HTTP_UNAVAILABLE, "%s", upstream->failure);
    } else {
        respond(request, &upstream->report);
    }
}

static void publish(struct upstream *upstream)
{
    upstream->fresh_until_ms = uv_now(upstream->loop) + upstream->options.fresh_ms;
    (void)uv_timer_stop(&upstream->timeout);
    struct waiter *waiter = TAILQ_FIRST(&upstream->waiters);
    TAILQ_INIT(&upstream->waiters);
    while (waiter != NULL) {
        struct waiter *next = TAILQ_NEXT(waiter, link);
        answer(upstream, waiter->request, waiter->respond);
        free(waiter);
        waiter = next;
    }
}

static void publish_failure(struct upstream *upstream, const char *why)
{
    (void)snprintf(upstream->failure, sizeof(upstream->failure), "cannot query the node: %.400s",
                   why);
    publish(upstream);
}

static void publish_report(struct upstream *upstream, const struct proto_metrics_reply *report)
{
    struct proto_buffer *bytes = &upstream->report_bytes;
    proto_buffer_clear(bytes);
    (void)proto_buffer_append(bytes, report->text.data, report->text.size);
    (void)proto_buffer_append(bytes, report->detail.data, report->detail.size);
    (void)proto_buffer_append(bytes, "", 1);
    LOCKSTEP_ASSERT(!bytes->failed); /* they came in one frame */
    upstream->report = *report;
    upstream->report.text.data = bytes->data;
    upstream->report.detail.data = bytes->data + report->text.size;
    upstream->failure[0] = '\0';
    publish(upstream);
}

static void close_stream(struct upstream *upstream)
{
    if (upstream->dialer != NULL) {
        dialer_close(upstream->dialer);
    } else if (upstream->stream != NULL) {
        stream_close(upstream->stream);
    }
    upstream->dialer = NULL;
    upstream->stream = NULL;
    proto_buffer_clear(&upstream->input);
    upstream->state = DOWN;
}

static void disconnect(struct upstream *upstream, const char *why)
{
    if (upstream->options.lost != NULL) {
        upstream->options.lost(why);
    }
    close_stream(upstream);
    publish_failure(upstream, why);
}

/* U2. It counts in steps, so that a stall of this process does not make the node look dead. */
static void on_timeout(uv_timer_t *timer)
{
    static const char why[] = "it did not answer within 2 s";
    struct upstream *upstream = timer->data;
    upstream->waited_ms += TIMEOUT_STEP_MS;
    if (upstream->waited_ms < UPSTREAM_TIMEOUT_MS) {
        return;
    }
    if (upstream->options.fd >= 0 || upstream->state == RESOLVING) {
        publish_failure(upstream, why);
    } else {
        disconnect(upstream, why);
    }
}

/* ---- messages ---- */

static void send_frame(struct upstream *upstream, size_t begin)
{
    struct proto_buffer *output = &upstream->output;
    bool whole = proto_frame_end(output, begin, false);
    LOCKSTEP_ASSERT(whole);
    int error = stream_write(upstream->stream, output->data, output->size);
    proto_buffer_clear(output);
    if (error != 0) {
        disconnect(upstream, uv_strerror(error));
    }
}

static void ask(struct upstream *upstream, enum proto_kind kind)
{
    LOCKSTEP_ASSERT(upstream->state == IDLE); /* U1 */
    const struct proto_request request = {.kind = kind, .id = ++upstream->request_id};
    size_t begin = proto_frame_begin(&upstream->output);
    proto_encode_request(&upstream->output, VERSION, &request);
    upstream->state = ASKING;
    send_frame(upstream, begin);
}

/* The node closes silent connections. */
static void on_heartbeat(uv_timer_t *timer)
{
    struct upstream *upstream = timer->data;
    if (upstream->state == IDLE) {
        ask(upstream, PROTO_PING);
    }
}

static void greet(struct upstream *upstream)
{
    static const uint8_t agent[] = "lockstep-http";
    const struct proto_hello_request hello = {
        .version_min = VERSION, .version_max = VERSION, .agent = {agent, sizeof(agent) - 1}};
    size_t begin = proto_frame_begin(&upstream->output);
    proto_encode_hello_request(&upstream->output, &hello);
    send_frame(upstream, begin);
}

static const char *explain(enum proto_status status, struct proto_bytes detail,
                           struct proto_error *buffer)
{
    char text[PROTO_DETAIL_BYTES_MAX - 32] = "";
    if (detail.size > 0) {
        memcpy(text, detail.data, detail.size < sizeof(text) ? detail.size : sizeof(text) - 1);
    }
    (void)snprintf(buffer->detail, sizeof(buffer->detail), "%s: %s", proto_status_name(status),
                   text);
    return buffer->detail;
}

static void receive_hello(struct upstream *upstream, struct proto_bytes body)
{
    struct proto_hello_reply hello;
    struct proto_error error;
    if (!proto_decode_hello_reply(body, &hello, &error)) {
        disconnect(upstream, error.detail);
    } else if (hello.status != PROTO_STATUS_OK) {
        disconnect(upstream, explain(hello.status, hello.detail, &error));
    } else {
        uint64_t ms = hello.heartbeat_ms > HEARTBEAT_MS_MIN ? hello.heartbeat_ms : HEARTBEAT_MS_MIN;
        (void)uv_timer_start(&upstream->heartbeat, on_heartbeat, ms, ms);
        upstream->state = IDLE;
    }
}

static void receive_message(struct upstream *upstream, struct proto_bytes body)
{
    struct proto_incoming incoming;
    struct proto_error error;
    const struct proto_reply *reply = &incoming.reply;
    if (!proto_decode_incoming(body, VERSION, &upstream->rows, &incoming, &error)) {
        disconnect(upstream, error.detail);
        return;
    }
    if (incoming.is_event) {
        upstream->fresh_until_ms = 0; /* the leader has moved */
        return;
    }
    /* The last two statuses come without a refusal. */
    if (upstream->state != ASKING || reply->id != upstream->request_id ||
        reply->status == PROTO_STATUS_HELD || reply->status == PROTO_STATUS_STALE_FENCE) {
        disconnect(upstream, "it sent an unexpected reply");
        return;
    }
    upstream->state = IDLE;
    if (reply->kind == PROTO_NODE_METRICS && reply->status == PROTO_STATUS_OK) {
        publish_report(upstream, &reply->body.metrics);
    } else if (reply->kind == PROTO_NODE_METRICS) {
        publish_failure(upstream, explain(reply->status, reply->body.refusal.detail, &error));
    }
}

static void on_received(void *ctx, const uint8_t *data, size_t size)
{
    struct upstream *upstream = ctx;
    struct proto_buffer *input = &upstream->input;
    bool fits = proto_buffer_append(input, data, size);
    LOCKSTEP_ASSERT(fits); /* less than a frame was left */
    size_t taken = 0;
    while (upstream->state != DOWN) {
        struct proto_bytes body;
        size_t frame_bytes = 0;
        enum proto_frame_result result =
            proto_frame_take(input->data + taken, input->size - taken, PROTO_FRAME_BODY_BYTES_MAX,
                             &upstream->scratch, &body, &frame_bytes);
        if (result == PROTO_FRAME_PARTIAL) {
            proto_buffer_consume(input, taken);
            break;
        }
        if (result != PROTO_FRAME_OK) {
            disconnect(upstream, "it does not speak the client protocol of Lockstep");
        } else if (upstream->state == GREETING) {
            receive_hello(upstream, body);
        } else {
            receive_message(upstream, body);
        }
        taken += frame_bytes;
    }
    if (upstream->state == IDLE && !TAILQ_EMPTY(&upstream->waiters)) {
        ask(upstream, PROTO_NODE_METRICS);
    }
}

/* ---- connecting ---- */

static void on_opened(void *ctx)
{
    struct upstream *upstream = ctx;
    if (upstream->options.fd < 0) { /* a socket that was passed in opens with the node's answer */
        upstream->stream = dialer_stream(upstream->dialer);
        greet(upstream);
    }
}

static void on_failed(void *ctx, int error, const char *why)
{
    (void)error;
    disconnect(ctx, why);
}

static void on_closed(void *ctx)
{
    (void)ctx; /* the upstream outlives its streams */
}

static const struct stream_events events = {
    .opened = on_opened, .received = on_received, .failed = on_failed, .closed = on_closed};

static void on_resolved(void *ctx)
{
    struct upstream *upstream = ctx;
    upstream->state = GREETING;
}

static void dial(struct upstream *upstream)
{
    const struct host_port *address = &upstream->options.address;
    const struct dial_target target = {
        .host = address->host, .port = address->port, .resolved = on_resolved};
    upstream->state = RESOLVING;
    upstream->dialer = dialer_create(upstream->streams, NULL, &events, upstream);
    LOCKSTEP_ASSERT(upstream->dialer != NULL);
    int error = dialer_start(upstream->dialer, &target);
    if (error != 0) {
        disconnect(upstream, uv_strerror(error));
    }
}

/* ---- the interface ---- */

static void on_cancel(void *ctx)
{
    struct waiter *waiter = ctx;
    struct upstream *upstream = http_request_upstream(waiter->request);
    TAILQ_REMOVE(&upstream->waiters, waiter, link);
    free(waiter);
    if (TAILQ_EMPTY(&upstream->waiters)) {
        (void)uv_timer_stop(&upstream->timeout);
    }
}

void upstream_report(struct http_request *request, upstream_report_cb respond)
{
    struct upstream *upstream = http_request_upstream(request);
    bool fresh = uv_now(upstream->loop) < upstream->fresh_until_ms;
    if (!fresh && upstream->state == IDLE) {
        ask(upstream, PROTO_NODE_METRICS);
    } else if (!fresh && upstream->state == DOWN && upstream->options.fd < 0) {
        dial(upstream);
    }
    if (fresh || upstream->state == DOWN) {
        answer(upstream, request, respond);
        return;
    }
    if (TAILQ_EMPTY(&upstream->waiters)) {
        upstream->waited_ms = 0;
        (void)uv_timer_start(&upstream->timeout, on_timeout, TIMEOUT_STEP_MS, TIMEOUT_STEP_MS);
    }
    struct waiter *waiter = malloc(sizeof(*waiter));
    LOCKSTEP_ASSERT(waiter != NULL);
    *waiter = (struct waiter){.request = request, .respond = respond};
    TAILQ_INSERT_TAIL(&upstream->waiters, waiter, link);
    http_request_defer(request, on_cancel, waiter);
}

struct upstream *upstream_create(uv_loop_t *loop, const struct upstream_options *options)
{
    struct upstream *upstream = calloc(1, sizeof(*upstream));
    LOCKSTEP_ASSERT(upstream != NULL);
    upstream->loop = loop;
    upstream->options = *options;
    upstream->streams = stream_group_create(loop, READ_BYTES);
    int error = uv_timer_init(loop, &upstream->heartbeat);
    error |= uv_timer_init(loop, &upstream->timeout);
    LOCKSTEP_ASSERT(error == 0 && upstream->streams != NULL);
    upstream->heartbeat.data = upstream;
    upstream->timeout.data = upstream;
    TAILQ_INIT(&upstream->waiters);
    proto_buffer_init(&upstream->input, (size_t)2 * PROTO_FRAME_BODY_BYTES_MAX);
    proto_buffer_init(&upstream->output, PROTO_REQUEST_BODY_BYTES_MAX);
    proto_buffer_init(&upstream->scratch, PROTO_FRAME_BODY_BYTES_MAX);
    proto_buffer_init(&upstream->report_bytes, PROTO_FRAME_BODY_BYTES_MAX);
    if (options->fd < 0) {
        return upstream;
    }
    upstream->state = GREETING;
    upstream->stream = stream_create(upstream->streams, NULL, &events, upstream);
    LOCKSTEP_ASSERT(upstream->stream != NULL);
    error = stream_adopt(upstream->stream, options->fd);
    if (error != 0) {
        disconnect(upstream, uv_strerror(error));
    } else {
        greet(upstream);
    }
    return upstream;
}

void upstream_close(struct upstream *upstream)
{
    LOCKSTEP_ASSERT(TAILQ_EMPTY(&upstream->waiters));
    close_stream(upstream);
    uv_close((uv_handle_t *)&upstream->heartbeat, NULL);
    uv_close((uv_handle_t *)&upstream->timeout, NULL);
}

void upstream_free(struct upstream *upstream)
{
    stream_group_free(upstream->streams);
    proto_buffer_done(&upstream->input);
    proto_buffer_done(&upstream->output);
    proto_buffer_done(&upstream->scratch);
    proto_buffer_done(&upstream->report_bytes);
    free(upstream);
}
