/* Keeps the pending streams of a group within their limit of memory (stream S6). */
#include "net/stream_internal.h"

/* The memory of a pending stream. OpenSSL does not tell what it holds, so these are estimates. */
enum {
    /* The stream, and its owner's part. */
    STREAM_BYTES = 2 * 1024,
    /* OpenSSL's session with a record and a message, or the owner's request and replies. */
    SESSION_BYTES = 80 * 1024,
    /* OpenSSL keeps lists and certificates in a parsed form, which is larger by this factor. */
    PARSED_FACTOR = 16,
};

/* With more pending TLS sessions than this, a source is a crowd. */
enum { CROWD_MIN = 16 };

bool stream_group_limit_pending(struct stream_group *group, size_t bytes_max)
{
    LOCKSTEP_ASSERT(group->pending == NULL);
    group->pending = pending_table_create(uv_hrtime());
    group->pending_bytes_max = bytes_max;
    return group->pending != NULL;
}

size_t stream_group_pending_count(const struct stream_group *group)
{
    return group->pending == NULL ? 0 : pending_total(group->pending, PENDING_COUNT);
}

bool stream_is_pending(const struct stream *stream)
{
    return stream->pending.owner != NULL;
}

void stream_end_pending(struct stream *stream)
{
    pending_remove(stream->group->pending, &stream->pending);
}

/* The owner may close it much later, so its memory goes at once. */
static void evict(struct stream_group *group, enum pending_measure measure)
{
    struct stream *stream = pending_victim(group->pending, measure)->owner;
    stream_end_pending(stream);
    if (stream_handshake_end(stream)) {
        tls_session_free(stream->session);
        stream->session = NULL;
    }
    stream_fail(stream, STREAM_ERROR_EVICTED, "too many connections have shown no identity");
}

void stream_group_evict(struct stream_group *group)
{
    LOCKSTEP_ASSERT(stream_group_pending_count(group) > 0);
    evict(group, PENDING_COUNT);
}

static void make_room(struct stream_group *group)
{
    while (pending_total(group->pending, PENDING_BYTES) > group->pending_bytes_max) {
        evict(group, PENDING_BYTES);
    }
}

void stream_pending_begin(struct stream *stream)
{
    struct stream_group *group = stream->group;
    struct sockaddr_storage address = {0};
    int size = sizeof address;
    if (group->pending != NULL) {
        make_room(group);
        /* It fails if the caller has gone already. */
        (void)uv_tcp_getpeername(&stream->tcp, (struct sockaddr *)&address, &size);
        pending_add(group->pending, &stream->pending, stream, &address);
        pending_update(group->pending, &stream->pending, PENDING_SILENT, STREAM_BYTES);
    }
}

static enum pending_stage stage_of(const struct stream *stream)
{
    const struct stream_handshake *handshake = stream->handshake;
    if (handshake == NULL) {
        return PENDING_OPEN;
    }
    if (handshake->steps > 0) {
        return PENDING_ANSWERED;
    }
    return handshake->busy ? PENDING_QUEUED : PENDING_SILENT;
}

void stream_pending_update(struct stream *stream)
{
    if (!stream_is_pending(stream)) {
        return;
    }
    const struct stream_handshake *handshake = stream->handshake;
    enum pending_stage stage = stage_of(stream);
    size_t bytes = STREAM_BYTES;
    if (handshake != NULL) {
        bytes += 2 * handshake->busy_bytes + handshake->backlog.capacity;
    }
    if (stream->session != NULL && stage >= PENDING_ANSWERED) {
        bytes += SESSION_BYTES + PARSED_FACTOR * stream->handshake_bytes;
    }
    pending_update(stream->group->pending, &stream->pending, stage, bytes);
    make_room(stream->group);
}

bool stream_is_of_crowd(const struct stream *stream)
{
    size_t count = 0;
    for (unsigned stage = PENDING_QUEUED; stream_is_pending(stream) && stage < PENDING_STAGES; stage++) {
        count += pending_count_alike(stream->group->pending, &stream->pending, stage);
    }
    return count > CROWD_MIN;
}
