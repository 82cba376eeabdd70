/* Station 10: queued frames to a socket, one write per connection and turn. What the socket does not take at once stays
 * in the stream; new frames gather meanwhile. */
#include <stdlib.h>
#include <string.h>

#include "common/assert.h"
#include "node/sockets/connection_internal.h"

/* Account for `size` bytes that are gone, and read on if enough is. */
static void sent(struct connection *connection, size_t size)
{
    struct connections *all = connection->all;
    LOCKSTEP_ASSERT(all->queued_bytes >= size);
    all->queued_bytes -= size;
    if (connection->paused && connection_queued(connection) < all->options.queue_bytes_max / 4) {
        connection_resume(connection); /* it does read: its time begins anew */
    }
}

static void buffer_emptied(struct proto_buffer *buffer)
{
    if (buffer->capacity > IDLE_BUFFER_BYTES) {
        size_t size_max = buffer->size_max;
        proto_buffer_done(buffer);
        proto_buffer_init(buffer, size_max);
    } else {
        proto_buffer_clear(buffer);
    }
}

void connection_drained(void *ctx)
{
    struct connection *connection = ctx;
    size_t size = connection->unsent;
    connection->unsent = 0;
    sent(connection, size);
    connection_mark_dirty(connection);
}

/* All is written: say so to the client, and wait for its end of the stream. */
static void shut(struct connection *connection)
{
    connection_move(connection, CONNECTION_SHUT);
    int error = stream_shutdown(connection->stream);
    if (error != 0) {
        connection_doom(connection, LOGGER_DEBUG, uv_strerror(error));
    }
}

void connection_flush(struct connection *connection)
{
    if (stream_unsent(connection->stream) > 0 || !stream_is_writable(connection->stream)) {
        return; /* the stream's `drained` or `opened` comes back here */
    }
    size_t size = connection->out.size;
    if (size > 0) {
        int error = stream_write(connection->stream, connection->out.data, size);
        if (error != 0) {
            connection_doom(connection, LOGGER_DEBUG, uv_strerror(error));
            return;
        }
        size_t unsent = stream_unsent(connection->stream);
        connection->unsent = unsent < size ? unsent : size; /* what TLS adds does not count */
        buffer_emptied(&connection->out);
        sent(connection, size - connection->unsent);
    }
    if (connection->state == CONNECTION_DRAINING && connection->unsent == 0) {
        shut(connection);
    }
}
