/* See stream_batch.h. libuv frees a closed stream after the check handles, so the lists here may
 * keep it until then. */
#include "net/stream_batch.h"

#include <stdlib.h>
#include <string.h>

#include "net/socket_ring.h"
#include "net/stream_internal.h"

struct transfer_list {
    unsigned count;
    struct stream *streams[SOCKET_RING_TRANSFERS_MAX];
    struct socket_transfer transfers[SOCKET_RING_TRANSFERS_MAX];
    uint8_t buffers[SOCKET_RING_TRANSFERS_MAX][STREAM_BATCH_BYTES];
};

struct stream_batch {
    uv_check_t polled;
    struct socket_ring *ring; /* NULL: not started */
    struct transfer_list *reads, *writes;
    unsigned corks;
    void (*closed)(void *ctx);
    void *ctx;
};

static void *list_add(struct transfer_list *list, struct stream *stream, size_t size)
{
    LOCKSTEP_ASSERT(list->count < SOCKET_RING_TRANSFERS_MAX && size <= STREAM_BATCH_BYTES);
    unsigned at = list->count++;
    list->streams[at] = stream;
    list->transfers[at] =
        (struct socket_transfer){.fd = stream_socket(stream), .data = list->buffers[at], .size = size};
    return list->buffers[at];
}

/* Empty the list, and make the transfers that are still wanted. @return their number. */
static unsigned list_run(struct stream_batch *batch, struct transfer_list *list,
                         enum socket_direction direction)
{
    unsigned count = 0;
    for (unsigned i = 0; i < list->count; i++) {
        struct stream *stream = list->streams[i];
        *(direction == SOCKET_SEND ? &stream->write_batched : &stream->read_batched) = false;
        if ((direction == SOCKET_SEND || stream->reading) && !stream_is_inherited(stream)) { /* B4 */
            list->streams[count] = stream;
            list->transfers[count++] = list->transfers[i];
        }
    }
    list->count = 0;
    socket_ring_transfer(batch->ring, direction, list->transfers, count);
    return count;
}

/* ---- writing ---- */

static void send_all(struct stream_batch *batch)
{
    struct transfer_list *list = batch->writes;
    unsigned count = list_run(batch, list, SOCKET_SEND);
    for (unsigned i = 0; i < count; i++) {
        const struct socket_transfer *it = &list->transfers[i];
        stream_finish_write(list->streams[i], it->data, it->size, it->result);
    }
}

void stream_batch_settle(struct stream *stream)
{
    if (stream->write_batched) {
        send_all(stream->group->batch);
    }
}

bool stream_batch_write(struct stream *stream, const uv_buf_t *parts, unsigned count, size_t size)
{
    struct stream_batch *batch = stream->group->batch;
    LOCKSTEP_ASSERT(!stream->write_batched); /* B2 */
    if (batch == NULL || batch->ring == NULL || batch->corks == 0 || size > STREAM_BATCH_BYTES ||
        stream->unsent > 0) {
        return false;
    }
    uint8_t *at = list_add(batch->writes, stream, size);
    for (unsigned i = 0; i < count; i++) {
        at = parts[i].len == 0 ? at : mempcpy(at, parts[i].base, parts[i].len);
    }
    stream->write_batched = true;
    if (batch->writes->count == SOCKET_RING_TRANSFERS_MAX) {
        send_all(batch);
    }
    return true;
}

void stream_batch_cork(struct stream_batch *batch)
{
    if (batch != NULL) {
        batch->corks++;
    }
}

void stream_batch_uncork(struct stream_batch *batch)
{
    if (batch != NULL) {
        LOCKSTEP_ASSERT(batch->corks > 0);
        batch->corks--;
        if (batch->ring != NULL) {
            send_all(batch);
        }
    }
}

/* ---- reading ---- */

static void receive_all(struct stream_batch *batch)
{
    struct transfer_list *list = batch->reads;
    (void)uv_check_stop(&batch->polled); /* always 0 */
    unsigned count = list_run(batch, list, SOCKET_RECEIVE);
    uint64_t corked_ns = count > 1 ? uv_hrtime() : 0;
    stream_batch_cork(batch);
    for (unsigned i = 0; i < count; i++) {
        if (i > 0 && batch->writes->count > 0 && uv_hrtime() - corked_ns > STREAM_BATCH_DELAY_NS) {
            send_all(batch); /* B3 */
            corked_ns = uv_hrtime();
        }
        stream_finish_read(list->streams[i], list->transfers[i].data, list->transfers[i].result);
    }
    stream_batch_uncork(batch);
}

static void on_polled(uv_check_t *handle)
{
    receive_all(handle->data);
}

bool stream_batch_reads(const struct stream *stream)
{
    const struct stream_batch *batch = stream->group->batch;
    /* An unsent write may fail in this poll. The last bytes of the other side must come first. */
    return stream->read_batched || (batch != NULL && batch->ring != NULL && stream->state == STREAM_OPEN &&
                                    !stream->reads_much && stream->unsent == 0);
}

void stream_batch_read(struct stream *stream)
{
    struct stream_batch *batch = stream->group->batch;
    if (stream->read_batched) {
        return; /* libuv polls again if it got many events */
    }
    stream->read_batched = true;
    (void)list_add(batch->reads, stream, STREAM_BATCH_BYTES);
    if (batch->reads->count == SOCKET_RING_TRANSFERS_MAX) {
        receive_all(batch);
    } else if (batch->reads->count == 1) {
        (void)uv_check_start(&batch->polled, on_polled); /* B1; fails only without callback */
    }
}

/* ---- its life ---- */

struct stream_batch *stream_batch_create(uv_loop_t *loop)
{
    struct stream_batch *batch = calloc(1, sizeof *batch);
    if (batch != NULL) {
        (void)uv_check_init(loop, &batch->polled); /* always 0 */
        batch->polled.data = batch;
    }
    return batch;
}

int stream_batch_start(struct stream_batch *batch)
{
    LOCKSTEP_ASSERT(batch->reads == NULL && batch->writes == NULL);
    batch->reads = calloc(1, sizeof *batch->reads);
    batch->writes = calloc(1, sizeof *batch->writes);
    return batch->reads == NULL || batch->writes == NULL ? UV_ENOMEM : socket_ring_create(&batch->ring);
}

void stream_group_set_batch(struct stream_group *group, struct stream_batch *batch)
{
    group->batch = batch;
}

static void on_closed(uv_handle_t *handle)
{
    struct stream_batch *batch = handle->data;
    void (*closed)(void *ctx) = batch->closed;
    void *ctx = batch->ctx;
    socket_ring_free(batch->ring);
    free(batch->reads);
    free(batch->writes);
    free(batch);
    if (closed != NULL) {
        closed(ctx);
    }
}

void stream_batch_close(struct stream_batch *batch, void (*closed)(void *ctx), void *ctx)
{
    batch->closed = closed;
    batch->ctx = ctx;
    uv_close((uv_handle_t *)&batch->polled, on_closed);
}
