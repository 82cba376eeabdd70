/* The image of a state in pieces, as snapshot_file_write() takes them. */
#ifndef LOCKSTEP_NODE_RECOVERY_STATE_STREAM_H
#define LOCKSTEP_NODE_RECOVERY_STATE_STREAM_H

#include "common/buffer.h"
#include "raft_fsm/fsm.h"

struct state_stream {
    struct fsm_snapshot *snapshot;
    struct proto_buffer buffer;
    bool more;
};

void state_stream_begin(struct state_stream *stream, struct fsm *fsm);
/* `ctx` is the stream. `data` has room for SNAPSHOT_CHUNK_BYTES_MAX. @return the size; 0 at the end. */
size_t state_stream_next(void *ctx, uint8_t *data);
void state_stream_end(struct state_stream *stream);

#endif
