/* Station 1: bytes of a socket into frames for the handler.
 *
 * All connections read into one buffer. Frames that are whole are handed on from there; only the beginning of an
 * unfinished one is copied, and the copy never holds more than that frame. So an idle connection has no input buffer. */
#include <string.h>

#include "common/assert.h"
#include "common/little_endian.h"
#include "node/sockets/connection_internal.h"
#include "protocol/frame.h"

/* How many bytes are known to be missing of the frame that begins with `in`; at least one. The length was found to be
 * in bounds once its header was there. */
static size_t bytes_missing(const struct proto_buffer *in)
{
    if (in->size < PROTO_FRAME_HEADER_BYTES) {
        return PROTO_FRAME_HEADER_BYTES - in->size;
    }
    size_t length = get_u32(in->data);
    LOCKSTEP_ASSERT(length + sizeof(uint32_t) > in->size);
    return length + sizeof(uint32_t) - in->size;
}

static void bad_frame(struct connection *connection, enum proto_frame_result result)
{
    struct connections *all = connection->all;
    all->handler.bad_frame(all->handler.ctx, connection->number, proto_frame_result_text(result));
    connection_close_when_sent(connection);
}

/* Hand on the first frame of `data`. @return how many bytes it took; 0 if it is not whole, was the last one, or is held. */
static size_t take_frame(struct connection *connection, const uint8_t *data, size_t size)
{
    struct connections *all = connection->all;
    struct proto_bytes body;
    size_t taken = 0;
    enum proto_frame_result result =
        proto_frame_take(data, size, all->options.request_bytes_max, &all->scratch, &body, &taken);
    if (result != PROTO_FRAME_OK && result != PROTO_FRAME_PARTIAL && all->handler.large_request_bytes != NULL) {
        size_t bytes_max = all->handler.large_request_bytes(all->handler.ctx, connection->number);
        if (bytes_max > all->options.request_bytes_max) {
            connection->in.size_max = bytes_max + INPUT_EXTRA_BYTES;
            result = proto_frame_take(data, size, bytes_max, &all->scratch, &body, &taken);
        }
    }
    if (result == PROTO_FRAME_PARTIAL) {
        return 0;
    }
    if (result != PROTO_FRAME_OK) {
        bad_frame(connection, result);
        return 0;
    }
    connection_wait_for(connection, WAIT_IDLE);
    connection->held = !all->handler.receive(all->handler.ctx, connection->number, body);
    return connection->held ? 0 : taken;
}

/* Complete the unfinished frame. @return how many bytes of `data` went there. */
static size_t feed_unfinished(struct connection *connection, const uint8_t *data, size_t size)
{
    size_t missing = bytes_missing(&connection->in);
    size_t fed = missing < size ? missing : size;
    if (!proto_buffer_append(&connection->in, data, fed)) {
        connection_doom(connection, LOGGER_ERROR, "no memory for its request");
        return size;
    }
    if (take_frame(connection, connection->in.data, connection->in.size) > 0) {
        size_t size_max = connection->in.size_max;
        proto_buffer_done(&connection->in);
        proto_buffer_init(&connection->in, size_max);
    }
    return fed;
}

/* An unfinished frame, or what follows from a frame on that the handler had no room for. */
static void keep(struct connection *connection, const uint8_t *data, size_t size)
{
    /* While we do not read, it is not the client's fault that its request stays unfinished. */
    bool reads = !connection->paused && !connection->held;
    connection_wait_for(connection, reads ? WAIT_FRAME : WAIT_IDLE);
    if (connection->held) {
        stream_pause(connection->stream, true);
    }
    if (!proto_buffer_append(&connection->in, data, size)) {
        connection_doom(connection, LOGGER_ERROR, "no memory for its request");
    }
}

static void input(struct connection *connection, const uint8_t *data, size_t size)
{
    /* Each round takes at least one byte. The handler may close the connection in any of them. */
    while (size > 0 && connection->state == CONNECTION_OPEN) {
        size_t taken = connection->in.size > 0 ? feed_unfinished(connection, data, size)
                                               : take_frame(connection, data, size);
        data += taken;
        size -= taken;
        if ((taken == 0 || connection->held) && connection->state == CONNECTION_OPEN) {
            keep(connection, data, size);
            return;
        }
    }
}

void connection_received(void *ctx, const uint8_t *data, size_t size)
{
    struct connection *connection = ctx;
    struct connections *all = connection->all;
    input(connection, data, size); /* discards it if the connection is being closed */
    all->handler.has_read(all->handler.ctx, size);
}

void connection_pause(struct connection *connection)
{
    if (!connection->paused) {
        connection->paused = true;
        connection_wait_for(connection, WAIT_IDLE);
        stream_pause(connection->stream, true);
    }
}

static void read_again(struct connection *connection)
{
    if (connection->paused || connection->held || connection->state >= CONNECTION_DOOMED) {
        return;
    }
    if (connection->state == CONNECTION_OPEN) {
        connection_wait_for(connection, connection->in.size > 0 ? WAIT_FRAME : WAIT_IDLE);
    }
    stream_pause(connection->stream, false);
}

void connection_resume(struct connection *connection)
{
    if (connection->paused) {
        connection->paused = false;
        read_again(connection);
    }
}

void connection_read_on(struct connection *connection)
{
    connection->reads_on = false;
    if (connection->held) {
        struct proto_buffer kept = connection->in;
        proto_buffer_init(&connection->in, kept.size_max);
        connection->held = false;
        input(connection, kept.data, kept.size);
        proto_buffer_done(&kept);
        read_again(connection);
    }
}
