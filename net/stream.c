/* The socket of a stream, on libuv. See stream.h. */
#include "net/stream.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "net/stream_internal.h"

enum {
    READS_PER_POLL = 32, /* as in libuv */
    RECORD_TEXT_BYTES = 16 * 1024,
    /* Encrypted output goes to the socket when it has this size, or is complete. */
    ENCRYPTED_BYTES = 96 * 1024,
    ENCRYPTED_BYTES_MAX = ENCRYPTED_BYTES + 2 * RECORD_TEXT_BYTES,
};

struct pending_write {
    uv_write_t request;
    size_t size;
    char data[];
};

static uv_stream_t *socket_of(struct stream *stream)
{
    return (uv_stream_t *)&stream->tcp;
}

bool stream_is_inherited(const struct stream *stream)
{
    return stream->events->is_inherited != NULL && stream->events->is_inherited(stream->ctx);
}

static void move(struct stream *stream, enum stream_state state)
{
    LOCKSTEP_ASSERT(state > stream->state);
    stream->state = state;
    stream_update_reading(stream);
}

/* ---- groups ---- */

struct stream_group *stream_group_create(uv_loop_t *loop, size_t read_bytes)
{
    LOCKSTEP_ASSERT(read_bytes >= STREAM_READ_BYTES_MIN);
    struct stream_group *group = malloc(sizeof *group + STREAM_RECORD_BYTES + read_bytes);
    if (group != NULL) {
        group->loop = loop;
        group->batch = NULL;
        group->pending = NULL;
        group->read_bytes = read_bytes;
        proto_buffer_init(&group->encrypted, ENCRYPTED_BYTES_MAX);
    }
    return group;
}

void stream_group_free(struct stream_group *group)
{
    if (group != NULL) {
        pending_table_free(group->pending);
        proto_buffer_done(&group->encrypted);
        free(group);
    }
}

/* ---- the end ---- */

void stream_fail(struct stream *stream, int error, const char *why)
{
    if (error == UV_EOF && stream->state == STREAM_OPEN && stream->events->ended != NULL) {
        if (!stream->ended) {
            stream->ended = true;
            stream_update_reading(stream);
            stream->events->ended(stream->ctx);
        }
    } else if (stream->state < STREAM_FAILED) {
        move(stream, STREAM_FAILED);
        stream->events->failed(stream->ctx, error, why);
    }
}

void stream_fail_socket(struct stream *stream, int error)
{
    error = stream->write_error != 0 ? stream->write_error : error;
    stream_fail(stream, error, error == UV_EOF ? "it closed the connection" : uv_strerror(error));
}

void stream_free(struct stream *stream)
{
    const struct stream_events *events = stream->events;
    void *ctx = stream->ctx;
    LOCKSTEP_ASSERT(stream->state == STREAM_CLOSED && stream->handshake == NULL);
    tls_session_free(stream->session);
    tls_credentials_unref(stream->security.credentials);
    free(stream);
    events->closed(ctx);
}

static void on_closed(uv_handle_t *handle)
{
    struct stream *stream = handle->data;
    move(stream, STREAM_CLOSED);
    if (stream_handshake_end(stream)) {
        stream_free(stream);
    }
}

void stream_close(struct stream *stream)
{
    if (stream->state < STREAM_CLOSING) {
        stream_batch_settle(stream);
        stream_end_pending(stream);
        move(stream, STREAM_CLOSING);
        uv_close((uv_handle_t *)&stream->tcp, on_closed);
    }
}

/* ---- writing ---- */

static void on_written(uv_write_t *request, int status)
{
    struct stream *stream = request->handle->data;
    struct pending_write *pending = request->data;
    stream->unsent -= pending->size;
    free(pending);
    if (status < 0) {
        stream_fail_socket(stream, status);
    } else if (stream->unsent == 0 && stream_is_writable(stream) && stream->events->drained != NULL) {
        stream->events->drained(stream->ctx);
    }
}

/* Give libuv what the socket has not taken. `written` is the result of the attempt. */
static int queue_rest(struct stream *stream, const uv_buf_t *parts, unsigned count, size_t size,
                      int written)
{
    if (written < 0 && written != UV_EAGAIN) {
        return written;
    }
    size_t skip = written > 0 ? (size_t)written : 0;
    if (skip == size) {
        return 0;
    }
    struct pending_write *pending = malloc(sizeof *pending + size - skip);
    if (pending == NULL) {
        return UV_ENOMEM;
    }
    pending->request.data = pending;
    pending->size = 0;
    for (unsigned i = 0; i < count; i++) {
        if (skip >= parts[i].len) {
            skip -= parts[i].len;
            continue;
        }
        memcpy(pending->data + pending->size, parts[i].base + skip, parts[i].len - skip);
        pending->size += parts[i].len - skip;
        skip = 0;
    }
    const uv_buf_t rest = {.base = pending->data, .len = pending->size};
    int error = uv_write(&pending->request, socket_of(stream), &rest, 1, on_written);
    if (error != 0) {
        free(pending);
        return error;
    }
    stream->unsent += rest.len;
    return 0;
}

static int send_parts(struct stream *stream, const uv_buf_t *parts, unsigned count)
{
    size_t size = 0;
    for (unsigned i = 0; i < count; i++) {
        size += parts[i].len;
    }
    if (size == 0) {
        return 0;
    }
    stream_batch_settle(stream);
    if (stream->write_error != 0 || stream_batch_write(stream, parts, count, size)) {
        return stream->write_error;
    }
    return queue_rest(stream, parts, count, size, uv_try_write(socket_of(stream), parts, count));
}

void stream_finish_write(struct stream *stream, void *data, size_t size, int result)
{
    const uv_buf_t part = {.base = data, .len = size};
    stream->write_error = queue_rest(stream, &part, 1, size, result == UV_ENOBUFS ? 0 : result);
    if (stream->write_error != 0) {
        (void)shutdown(stream_socket(stream), SHUT_RDWR); /* S1: the next read tells the owner */
    }
}

int stream_send_buffer(struct stream *stream, struct proto_buffer *bytes)
{
    const uv_buf_t part = {.base = (char *)bytes->data, .len = bytes->size};
    int error = send_parts(stream, &part, 1);
    proto_buffer_clear(bytes);
    return error;
}

static int send_record(struct stream *stream, const char *text, size_t size, bool is_last)
{
    struct proto_buffer *encrypted = &stream->group->encrypted;
    int error = size == 0 ? 0 : tls_session_encrypt(stream->session, text, size, encrypted);
    if (error != 0) {
        proto_buffer_clear(encrypted);
        return error;
    }
    return is_last || encrypted->size >= ENCRYPTED_BYTES ? stream_send_buffer(stream, encrypted) : 0;
}

/* Small parts share a record, because a record costs more than a copy. */
static int send_encrypted(struct stream *stream, const uv_buf_t *parts, unsigned count)
{
    char text[RECORD_TEXT_BYTES];
    size_t used = 0;
    int error = 0;
    for (unsigned i = 0; i < count; i++) {
        for (size_t at = 0; at < parts[i].len && error == 0;) {
            size_t size = parts[i].len - at;
            size = size < sizeof text - used ? size : sizeof text - used;
            memcpy(text + used, parts[i].base + at, size);
            used += size;
            at += size;
            if (used == sizeof text) {
                error = send_record(stream, text, used, false);
                used = 0;
            }
        }
    }
    return error != 0 ? error : send_record(stream, text, used, true);
}

int stream_write_parts(struct stream *stream, const uv_buf_t *parts, unsigned count)
{
    if (!stream_is_writable(stream)) {
        return UV_ENOTCONN;
    }
    return stream->session != NULL ? send_encrypted(stream, parts, count)
                                   : send_parts(stream, parts, count);
}

int stream_write(struct stream *stream, const void *data, size_t size)
{
    const uv_buf_t part = {.base = (char *)(uintptr_t)data, .len = size};
    return stream_write_parts(stream, &part, 1);
}

size_t stream_unsent(const struct stream *stream)
{
    return stream->unsent;
}

int stream_shutdown(struct stream *stream)
{
    int error = stream_is_writable(stream) ? 0 : UV_ENOTCONN;
    if (error == 0 && stream->session != NULL) {
        tls_session_shutdown(stream->session, &stream->group->encrypted);
        error = stream_send_buffer(stream, &stream->group->encrypted);
    }
    stream_batch_settle(stream);
    return error != 0 ? error : uv_shutdown(&stream->shutdown, socket_of(stream), NULL);
}

/* ---- reading ---- */

uint8_t *stream_input(const struct stream *stream)
{
    return stream->group->buffer + (stream->session != NULL ? STREAM_RECORD_BYTES : 0);
}

static void deliver(struct stream *stream, size_t size)
{
    struct stream_group *group = stream->group;
    int error = 0;
    int socket_error = 0;
    if (stream->session != NULL) {
        error = tls_session_decrypt(stream->session, group->buffer, &size, &group->encrypted);
        socket_error = stream_send_buffer(stream, &group->encrypted); /* an alert, if any */
    }
    if (size > 0) {
        stream->events->received(stream->ctx, group->buffer, size);
    }
    if (error != 0) {
        stream_fail(stream, error, tls_session_why(stream->session));
    } else if (socket_error != 0) {
        stream_fail_socket(stream, socket_error);
    }
}

void stream_open(struct stream *stream, size_t size)
{
    LOCKSTEP_ASSERT(stream->security.mode != STREAM_TLS || stream_names(stream) != NULL); /* S5 */
    move(stream, STREAM_OPEN);
    stream->events->opened(stream->ctx);
    if (size > 0 && stream->state == STREAM_OPEN) {
        deliver(stream, size);
    }
}

static void on_buffer(uv_handle_t *handle, size_t suggested, uv_buf_t *ret_buffer)
{
    const struct stream *stream = handle->data;
    (void)suggested;
    ret_buffer->base = (char *)stream_input(stream);
    /* Without a buffer, libuv leaves the socket alone and reports UV_ENOBUFS. */
    bool is_left = stream_is_inherited(stream) || stream_batch_reads(stream);
    ret_buffer->len = is_left ? 0 : stream_handshake_room(stream);
}

static void on_read(uv_stream_t *socket, ssize_t size, const uv_buf_t *buffer)
{
    struct stream *stream = socket->data;
    (void)buffer;
    if (size > 0 && stream->state == STREAM_OPEN) {
        stream->reads_much = size >= STREAM_BATCH_BYTES / 2;
        deliver(stream, (size_t)size);
    } else if (size > 0) {
        stream_handshake_feed(stream, (size_t)size);
    } else if (stream_is_inherited(stream)) {
        stream_pause(stream, true);
    } else if (size == UV_ENOBUFS && stream_batch_reads(stream)) {
        stream_batch_read(stream);
    } else if (size < 0) {
        stream_handshake_interrupt(stream, (int)size);
    }
}

void stream_update_reading(struct stream *stream)
{
    bool is_live = stream->state == STREAM_OPENING || stream->state == STREAM_OPEN;
    bool wanted = is_live && !stream->paused && !stream->ended && stream_handshake_room(stream) > 0;
    if (wanted && !stream->reading) {
        /* Fails only after an error of the socket, which `failed` reports. */
        (void)uv_read_start(socket_of(stream), on_buffer, on_read);
    } else if (!wanted && stream->reading) {
        (void)uv_read_stop(socket_of(stream)); /* always 0 */
    }
    stream->reading = wanted;
}

void stream_pause(struct stream *stream, bool paused)
{
    stream->paused = paused;
    stream_update_reading(stream);
}

/* libuv finds the end of the stream by itself. @return whether the read has filled the buffer. */
static bool read_once(struct stream *stream)
{
    if (stream->state != STREAM_OPEN || !stream->reading || stream_is_inherited(stream)) {
        return false;
    }
    size_t room = stream->group->read_bytes;
    ssize_t size = recv(stream_socket(stream), stream_input(stream), room, MSG_DONTWAIT);
    if (size > 0) {
        deliver(stream, (size_t)size);
    }
    return size == (ssize_t)room;
}

void stream_poll(struct stream *stream)
{
    LOCKSTEP_ASSERT(stream->group->batch == NULL); /* a batch may hold earlier bytes */
    (void)read_once(stream);
}

void stream_finish_read(struct stream *stream, const void *data, int result)
{
    if (stream->state != STREAM_OPEN || result == UV_EAGAIN || stream_is_inherited(stream)) {
        return;
    }
    if (result <= 0) {
        stream_fail_socket(stream, result == 0 ? UV_EOF : result);
        return;
    }
    if (stream->session == NULL) {
        stream->events->received(stream->ctx, data, (size_t)result);
    } else {
        memcpy(stream_input(stream), data, (size_t)result);
        deliver(stream, (size_t)result);
    }
    stream->reads_much = result == STREAM_BATCH_BYTES;
    bool has_more = stream->reads_much;
    for (unsigned i = 0; has_more && i < READS_PER_POLL; i++) { /* stream_batch B1 */
        has_more = read_once(stream);
    }
}

/* ---- the beginning ---- */

struct stream *stream_create(struct stream_group *group, const struct stream_security *security,
                             const struct stream_events *events, void *ctx)
{
    struct stream *stream = calloc(1, sizeof *stream);
    if (stream == NULL) {
        return NULL;
    }
    int error = uv_tcp_init(group->loop, &stream->tcp); /* opens no socket yet */
    LOCKSTEP_ASSERT(error == 0);
    stream->tcp.data = stream;
    stream->group = group;
    stream->events = events;
    stream->ctx = ctx;
    if (security != NULL) {
        LOCKSTEP_ASSERT(security->mode != STREAM_TLS || security->credentials != NULL);
        stream->security = *security;
        (void)tls_credentials_ref(security->credentials);
    }
    return stream;
}

static void start(struct stream *stream)
{
    (void)uv_tcp_nodelay(&stream->tcp, 1); /* without it, the stream is only slower */
    move(stream, STREAM_OPENING);
}

int stream_accept(struct stream *stream, uv_stream_t *listener)
{
    int error = uv_accept(listener, socket_of(stream));
    if (error == 0) {
        start(stream);
        stream_pending_begin(stream);
    }
    return error;
}

int stream_adopt(struct stream *stream, int fd)
{
    int error = uv_tcp_open(&stream->tcp, fd);
    if (error == 0) {
        start(stream);
    } else {
        (void)close(fd);
    }
    return error;
}

static void on_connected(uv_connect_t *request, int status)
{
    struct stream *stream = request->handle->data;
    if (stream->state != STREAM_NEW || stream_is_inherited(stream)) {
        return;
    }
    if (status != 0) {
        stream_fail_socket(stream, status);
        return;
    }
    start(stream);
    stream_handshake_feed(stream, 0);
}

int stream_connect(struct stream *stream, const struct sockaddr *address)
{
    LOCKSTEP_ASSERT(stream->state == STREAM_NEW && stream->security.mode != STREAM_EITHER);
    stream->connects = true;
    return uv_tcp_connect(&stream->connect, &stream->tcp, address, on_connected);
}

/* ---- facts ---- */

bool stream_is_writable(const struct stream *stream)
{
    return stream->state == STREAM_OPEN ||
           (stream->state == STREAM_OPENING && stream->security.credentials == NULL);
}

bool stream_is_connecting(const struct stream *stream)
{
    return stream->state == STREAM_NEW;
}

const char *stream_names(const struct stream *stream)
{
    bool is_secured = stream->session != NULL && stream->handshake == NULL;
    return is_secured ? tls_session_names(stream->session) : NULL;
}

int stream_socket(const struct stream *stream)
{
    int fd = -1;
    return uv_fileno((const uv_handle_t *)&stream->tcp, &fd) == 0 ? fd : -1;
}

void stream_address(const struct stream *stream, char ret_text[STREAM_ADDRESS_BYTES])
{
    struct sockaddr_storage peer;
    int size = sizeof peer;
    char host[INET6_ADDRSTRLEN] = "?";
    uint16_t port = 0;
    if (uv_tcp_getpeername(&stream->tcp, (struct sockaddr *)&peer, &size) == 0 &&
        uv_ip_name((const struct sockaddr *)&peer, host, sizeof host) == 0) {
        port = ntohs(peer.ss_family == AF_INET6 ? ((const struct sockaddr_in6 *)&peer)->sin6_port
                                                : ((const struct sockaddr_in *)&peer)->sin_port);
    }
    (void)snprintf(ret_text, STREAM_ADDRESS_BYTES, strchr(host, ':') != NULL ? "[%s]:%u" : "%s:%u",
                   host, port);
}
