/* From a connected socket to an open stream: tells TLS from plain text, and drives the handshake.
 * It never holds more input than one read, so the bytes behind the handshake fit one event. */
#include <stdlib.h>
#include <string.h>

#include "net/stream_internal.h"

enum { RECORD_ALERT = 21, RECORD_HANDSHAKE = 22, RECORD_MARK_BYTES = 3 };
/* Of input that a handshake holds. */
enum { HELD_BYTES_MAX = STREAM_READ_BYTES_MIN };
_Static_assert((int)HELD_BYTES_MAX >= (int)CLIENT_HELLO_BYTES_MAX, "it waits for a whole one");

/* A record begins with its type and a version from 3.1 to 3.4. As the length of a client's first
 * frame, these bytes would mean more than 64 KiB. */
static bool may_be_tls(const uint8_t *data, size_t size)
{
    return (data[0] == RECORD_HANDSHAKE || data[0] == RECORD_ALERT) && (size < 2 || data[1] == 3) &&
           (size < 3 || (data[2] >= 1 && data[2] <= 4));
}

size_t stream_handshake_room(const struct stream *stream)
{
    const struct stream_handshake *handshake = stream->handshake;
    if (handshake == NULL) {
        bool may_begin = stream->state == STREAM_OPENING && stream->security.mode != STREAM_PLAIN;
        return may_begin ? HELD_BYTES_MAX : stream->group->read_bytes;
    }
    size_t held = handshake->busy_bytes + handshake->backlog.size;
    return handshake->socket_error != 0 ? 0 : HELD_BYTES_MAX - held;
}

bool stream_handshake_end(struct stream *stream)
{
    struct stream_handshake *handshake = stream->handshake;
    if (handshake == NULL) {
        return true;
    }
    if (handshake->busy && !stream_worker_cancel(stream->security.worker, &handshake->job)) {
        return false;
    }
    proto_buffer_done(&handshake->job.in);
    proto_buffer_done(&handshake->job.out);
    proto_buffer_done(&handshake->backlog);
    free(handshake);
    stream->handshake = NULL;
    return true;
}

static void open_with_rest(struct stream *stream)
{
    const struct stream_handshake *handshake = stream->handshake;
    const struct proto_buffer *rests[] = {&handshake->job.in, &handshake->backlog};
    int socket_error = handshake->socket_error;
    size_t size = 0;
    for (unsigned i = 0; i < 2; i++) {
        LOCKSTEP_ASSERT(rests[i]->size <= stream->group->read_bytes - size);
        if (rests[i]->size > 0) {
            memcpy(stream_input(stream) + size, rests[i]->data, rests[i]->size);
            size += rests[i]->size;
        }
    }
    (void)stream_handshake_end(stream);
    stream_open(stream, size);
    if (socket_error != 0) {
        stream_fail_socket(stream, socket_error);
    }
}

static void finish_step(struct stream *stream)
{
    struct stream_job *job = &stream->handshake->job;
    stream->handshake->steps++;
    int socket_error = stream_send_buffer(stream, &job->out);
    proto_buffer_done(&job->out);
    if (job->in.size == 0) {
        proto_buffer_done(&job->in);
    }
    if (job->error != 0) {
        stream_fail(stream, job->error, tls_session_why(stream->session));
    } else if (socket_error != 0) {
        stream_fail_socket(stream, socket_error);
    } else if (tls_session_names(stream->session) != NULL) {
        open_with_rest(stream);
    }
}

static void begin_step(struct stream *stream)
{
    const struct stream_security *security = &stream->security;
    struct stream_handshake *handshake = stream->handshake;
    struct stream_job *job = &handshake->job;
    if (stream->session == NULL) {
        enum tls_role role = security->anonymous ? TLS_SERVER_ANONYMOUS : TLS_SERVER;
        role = stream->connects ? TLS_CLIENT : role;
        job->session = stream->session = tls_session_create(security->credentials, role);
    }
    if (stream->session == NULL ||
        !proto_buffer_append(&job->in, handshake->backlog.data, handshake->backlog.size)) {
        stream_fail_socket(stream, UV_ENOMEM);
        return;
    }
    stream->handshake_bytes += handshake->backlog.size;
    proto_buffer_done(&handshake->backlog);
    if (security->worker == NULL) {
        job->error = tls_session_handshake(job->session, &job->in, &job->out);
        finish_step(stream);
        return;
    }
    handshake->busy = true;
    handshake->busy_bytes = job->in.size;
    job->queue = handshake->steps > 0 ? QUEUE_BEGUN : QUEUE_NEW;
    job->queue = security->urgent ? QUEUE_URGENT : job->queue;
    job->queue = handshake->steps == 0 && stream_is_of_crowd(stream) ? QUEUE_CROWD : job->queue;
    stream_worker_submit(security->worker, job);
}

/* Any answer that is no record tells a TLS client more than a closed connection does. */
static void reject_tls(struct stream *stream)
{
    static const char answer[] = "TLS is off\n";
    struct proto_buffer *out = &stream->handshake->job.out;
    (void)proto_buffer_append(out, answer, sizeof answer - 1);
    (void)stream_send_buffer(stream, out);
    stream_fail(stream, STREAM_ERROR_MODE, "it uses TLS, but TLS is off here");
}

static void process_backlog(struct stream *stream)
{
    struct stream_handshake *handshake = stream->handshake;
    const struct proto_buffer *backlog = &handshake->backlog;
    if (!handshake->heard_tls && !may_be_tls(backlog->data, backlog->size)) {
        if (stream->security.mode == STREAM_EITHER) {
            open_with_rest(stream);
        } else {
            stream_fail(stream, STREAM_ERROR_MODE, "it does not use TLS");
        }
        return;
    }
    handshake->heard_tls |= backlog->size >= RECORD_MARK_BYTES;
    if (!handshake->heard_tls) {
        return;
    }
    if (stream->security.credentials == NULL) {
        reject_tls(stream);
    } else if (handshake->scan.fault != NULL) {
        stream_fail(stream, STREAM_ERROR_TLS, handshake->scan.fault);
    } else if (stream->connects || handshake->scan.is_complete) {
        begin_step(stream);
    }
}

static bool is_waiting(const struct stream *stream)
{
    return stream->state == STREAM_OPENING && stream->handshake != NULL && !stream->handshake->busy;
}

static void advance(struct stream *stream)
{
    if (is_waiting(stream) && stream->handshake->backlog.size > 0) {
        process_backlog(stream);
    }
    if (is_waiting(stream) && stream->handshake->socket_error != 0) {
        stream_fail_socket(stream, stream->handshake->socket_error);
    }
    stream_update_reading(stream);
    stream_pending_update(stream);
}

static struct stream_handshake *handshake_create(struct stream *stream)
{
    struct stream_handshake *handshake = calloc(1, sizeof *handshake);
    if (handshake != NULL) {
        handshake->job.stream = stream;
        proto_buffer_init(&handshake->job.in, HELD_BYTES_MAX);
        proto_buffer_init(&handshake->job.out, TLS_FILE_BYTES_MAX);
        proto_buffer_init(&handshake->backlog, HELD_BYTES_MAX);
    }
    return handshake;
}

void stream_handshake_feed(struct stream *stream, size_t size)
{
    LOCKSTEP_ASSERT(stream->state == STREAM_OPENING);
    if (stream->security.mode == STREAM_PLAIN) {
        stream_open(stream, size);
        return;
    }
    if (stream->handshake == NULL) {
        stream->handshake = handshake_create(stream);
    }
    if (stream->handshake == NULL ||
        !proto_buffer_append(&stream->handshake->backlog, stream_input(stream), size)) {
        stream_fail_socket(stream, UV_ENOMEM);
    } else if (size == 0) {
        begin_step(stream);
    } else {
        if (!stream->connects) {
            client_hello_scan(&stream->handshake->scan, stream_input(stream), size);
        }
        advance(stream);
    }
}

/* A later step may hold an alert or a request. The first one is wasted on a client that has left. */
void stream_handshake_interrupt(struct stream *stream, int socket_error)
{
    struct stream_handshake *handshake = stream->handshake;
    if (handshake != NULL && handshake->busy && handshake->steps > 0) {
        handshake->socket_error = socket_error;
        stream_update_reading(stream);
    } else {
        stream_fail_socket(stream, socket_error);
    }
}

void stream_handshake_resume(struct stream *stream)
{
    stream->handshake->busy = false;
    stream->handshake->busy_bytes = 0;
    if (stream->state == STREAM_OPENING) {
        finish_step(stream);
        advance(stream);
    } else if (stream->state == STREAM_CLOSED) {
        (void)stream_handshake_end(stream);
        stream_free(stream);
    }
}
