/* See member_probe.h. A probe has one call for each address of its name. */
#include "node/recovery/member_probe.h"

#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/assert.h"
#include "net/stream.h"
#include "node/peers/peer_internal.h"
#include "protocol/decode.h"
#include "protocol/encode.h"
#include "protocol/frame.h"

enum { TIMEOUT_MS = 5000, ADDRESSES_MAX = 8, ANSWER_BYTES_MAX = 16 * 1024 };

struct call {
    struct round *round;
    struct member_probe *probe;
    struct stream *stream; /* NULL: it has ended */
    struct proto_buffer heard;
};

struct round {
    uv_loop_t loop;
    uv_timer_t timer;
    struct stream_group *streams;
    struct tls_credentials *credentials;
    uint64_t cluster_id;
    struct call *calls;
    unsigned calls_count;
};

static void call_end(struct call *call, const struct member_reply *reply)
{
    if (reply->answer > call->probe->reply.answer) {
        call->probe->reply = *reply;
    }
    stream_close(call->stream);
    call->stream = NULL;
}

/* `ret_text` is all zeros. */
static void copy_printable(struct proto_bytes text, char *ret_text, size_t size)
{
    for (size_t i = 0; i < text.size && i + 1 < size; i++) {
        ret_text[i] = (char)(text.data[i] >= ' ' && text.data[i] <= '~' ? text.data[i] : '?');
    }
}

static void call_end_unclear(struct call *call, struct proto_bytes why)
{
    struct member_reply reply = {.answer = MEMBER_UNCLEAR};
    copy_printable(why, reply.why, sizeof reply.why);
    call_end(call, &reply);
}

/* ---- answers ---- */

static void take_peer_hello(struct call *call)
{
    struct peer_hello hello;
    if (call->heard.size < PEER_HELLO_BYTES) {
        return;
    }
    const char *why = peer_hello_decode(call->heard.data, LINK_PROTOCOL_NEWEST, &hello);
    if (why != NULL) {
        call_end_unclear(call, proto_text(why));
        return;
    }
    bool is_ours = hello.cluster_id == call->round->cluster_id;
    call_end(call, &(struct member_reply){.answer = is_ours ? MEMBER_PRESENT : MEMBER_FOREIGN});
}

static void judge_client_hello(struct call *call, const struct proto_hello_reply *hello)
{
    struct member_reply reply = {
        .answer = hello->leader_id != 0 ? MEMBER_SERVES : MEMBER_PRESENT,
        .formation_id = hello->formation_id,
        .is_first_release = hello->version == 1,
    };
    for (unsigned i = 0; i < hello->members_count && i < REPLICA_MEMBERS_MAX; i++) {
        copy_printable(hello->members[i], reply.members[reply.members_count++], sizeof reply.members[0]);
    }
    if (hello->cluster_id != call->round->cluster_id) {
        call_end(call, &(struct member_reply){.answer = MEMBER_FOREIGN});
    } else if (hello->status != PROTO_STATUS_OK) {
        call_end_unclear(call, hello->detail);
    } else {
        call_end(call, &reply);
    }
}

static void take_client_hello(struct call *call)
{
    struct proto_buffer scratch;
    struct proto_bytes body;
    struct proto_hello_reply hello;
    struct proto_error error;
    size_t size = 0;
    proto_buffer_init(&scratch, ANSWER_BYTES_MAX);
    enum proto_frame_result result = proto_frame_take(call->heard.data, call->heard.size,
                                                      ANSWER_BYTES_MAX, &scratch, &body, &size);
    if (result == PROTO_FRAME_OK && proto_decode_hello_reply(body, &hello, &error)) {
        judge_client_hello(call, &hello);
    } else if (result != PROTO_FRAME_PARTIAL) {
        call_end_unclear(call, proto_text("its answer is not that of a node"));
    }
    proto_buffer_done(&scratch);
}

/* ---- events ---- */

static void on_received(void *ctx, const uint8_t *data, size_t size)
{
    struct call *call = ctx;
    if (!proto_buffer_append(&call->heard, data, size)) {
        call_end_unclear(call, proto_text("its answer is too long"));
    } else if (call->probe->is_peer_port) {
        take_peer_hello(call);
    } else {
        take_client_hello(call);
    }
}

static bool is_failed_connection(int error)
{
    static const int errors[] = {UV_ECONNREFUSED, UV_ETIMEDOUT,     UV_EHOSTUNREACH, UV_EHOSTDOWN,
                                 UV_ENETUNREACH,  UV_ENETDOWN,      UV_EPERM,        UV_EACCES,
                                 UV_EAFNOSUPPORT, UV_EADDRNOTAVAIL};
    for (size_t i = 0; i < sizeof errors / sizeof *errors; i++) {
        if (errors[i] == error) {
            return true;
        }
    }
    return false;
}

static void on_failed(void *ctx, int error, const char *why)
{
    if (is_failed_connection(error)) {
        call_end(ctx, &(struct member_reply){.answer = MEMBER_SILENT});
    } else {
        call_end_unclear(ctx, proto_text(error == UV_EOF ? "it closed the connection" : why));
    }
}

/* The hello of a notice names no node, and no frame follows it here. */
static int send_peer_hello(struct call *call)
{
    uint8_t bytes[PEER_HELLO_BYTES];
    const struct peer_hello hello = {
        .protocol = LINK_PROTOCOL_1,
        .cluster_id = call->round->cluster_id,
        .verdict = LINK_PROTOCOL_NEWEST,
    };
    peer_hello_encode(&hello, bytes);
    return stream_write(call->stream, bytes, sizeof bytes);
}

static int send_client_hello(struct call *call)
{
    struct proto_buffer frame;
    const struct proto_hello_request hello = {
        .version_min = PROTO_VERSION_MIN,
        .version_max = PROTO_VERSION_MAX,
        .agent = proto_text("lockstepd restore"),
    };
    proto_buffer_init(&frame, ANSWER_BYTES_MAX);
    size_t begin = proto_frame_begin(&frame);
    proto_encode_hello_request(&frame, &hello);
    bool fits = proto_frame_end(&frame, begin, false);
    LOCKSTEP_ASSERT(fits);
    int error = stream_write(call->stream, frame.data, frame.size);
    proto_buffer_done(&frame);
    return error;
}

static void on_opened(void *ctx)
{
    struct call *call = ctx;
    int error = call->probe->is_peer_port ? send_peer_hello(call) : send_client_hello(call);
    if (error != 0) {
        on_failed(call, error, uv_strerror(error));
    }
}

static void on_closed(void *ctx)
{
    struct call *call = ctx;
    proto_buffer_done(&call->heard);
}

static void on_timeout(uv_timer_t *timer)
{
    struct round *round = timer->data;
    for (unsigned i = 0; i < round->calls_count; i++) {
        if (round->calls[i].stream != NULL) {
            call_end(&round->calls[i], &(struct member_reply){.answer = MEMBER_SILENT});
        }
    }
}

/* ---- a round ---- */

/* A peer port tells its cluster without TLS, also if it requires TLS. */
static void call_begin(struct round *round, struct member_probe *probe, const struct sockaddr *address)
{
    static const struct stream_events events = {
        .opened = on_opened, .received = on_received, .failed = on_failed, .closed = on_closed};
    const struct stream_security tls = {.mode = STREAM_TLS, .credentials = round->credentials};
    bool with_tls = round->credentials != NULL && !probe->is_peer_port;
    struct call *call = &round->calls[round->calls_count++];
    *call = (struct call){.round = round, .probe = probe};
    proto_buffer_init(&call->heard, (size_t)2 * ANSWER_BYTES_MAX);
    call->stream = stream_create(round->streams, with_tls ? &tls : NULL, &events, call);
    LOCKSTEP_ASSERT(call->stream != NULL);
    int error = stream_connect(call->stream, address);
    if (error != 0) {
        on_failed(call, error, uv_strerror(error));
    }
}

/* NULL: the name has no address. */
static struct addrinfo *look_up(const char *address)
{
    const struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
    struct addrinfo *found = NULL;
    char host[PEER_ADDRESS_BYTES_MAX + 1];
    char port[16];
    bool is_found = peer_address_split(address, host, sizeof host, port, sizeof port) &&
                    getaddrinfo(host, port, &hints, &found) == 0;
    return is_found ? found : NULL;
}

static void probe_begin(struct round *round, struct member_probe *probe)
{
    struct addrinfo *found = look_up(probe->address);
    const struct addrinfo *at = found;
    probe->reply = (struct member_reply){.answer = MEMBER_SILENT};
    for (unsigned i = 0; at != NULL && i < ADDRESSES_MAX; i++, at = at->ai_next) {
        call_begin(round, probe, at->ai_addr);
    }
    if (found != NULL) {
        freeaddrinfo(found);
    }
}

void member_probes_run(struct member_probe *probes, unsigned count, uint64_t cluster_id,
                       struct tls_credentials *credentials)
{
    struct round round = {.credentials = credentials, .cluster_id = cluster_id};
    bool made = uv_loop_init(&round.loop) == 0 && uv_timer_init(&round.loop, &round.timer) == 0;
    LOCKSTEP_ASSERT(made && count > 0);
    round.streams = stream_group_create(&round.loop, STREAM_READ_BYTES_MIN);
    round.calls = calloc((size_t)count * ADDRESSES_MAX, sizeof *round.calls);
    LOCKSTEP_ASSERT(round.streams != NULL && round.calls != NULL);
    for (unsigned i = 0; i < count; i++) {
        if (probes[i].address != NULL) {
            probe_begin(&round, &probes[i]);
        }
    }
    round.timer.data = &round;
    uv_update_time(&round.loop); /* the lookups may have taken long */
    (void)uv_timer_start(&round.timer, on_timeout, TIMEOUT_MS, 0);
    uv_unref((uv_handle_t *)&round.timer);
    (void)uv_run(&round.loop, UV_RUN_DEFAULT);
    uv_close((uv_handle_t *)&round.timer, NULL);
    stream_group_free(round.streams);
    (void)uv_run(&round.loop, UV_RUN_DEFAULT);
    int error = uv_loop_close(&round.loop);
    LOCKSTEP_ASSERT(error == 0);
    free(round.calls);
}
