/* A backup that is read once, from start to end. So it may be a pipe. Blocks. */
#ifndef LOCKSTEP_NODE_RECOVERY_BACKUP_SOURCE_H
#define LOCKSTEP_NODE_RECOVERY_BACKUP_SOURCE_H

#include "node/recovery/former_state.h"

/* @param path  "-": standard input.
 * @return the state, for former_state_free(); or NULL with `message`. */
struct former_state *backup_source_read(const char *path, char *message, size_t message_size);

#endif
