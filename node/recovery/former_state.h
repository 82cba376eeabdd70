/* The last state of a formation that is to be replaced, from a backup or from a node's data directory. */
#ifndef LOCKSTEP_NODE_RECOVERY_FORMER_STATE_H
#define LOCKSTEP_NODE_RECOVERY_FORMER_STATE_H

#include "node/replica/configuration.h"
#include "node/storage/backup_label.h"
#include "node/storage/disk.h"
#include "node/storage/snapshots.h"
#include "raft_fsm/fsm.h"

struct former_state {
    struct fsm *fsm;
    uint64_t cluster_id;
    struct snapshot_info info; /* of the last entry and the last configuration */
    struct replica_member members[CONFIGURATION_MEMBERS_MAX];
    unsigned members_count;
    struct backup_label label; /* zeros: it is no backup, or has none */
    uint64_t file_unix_ms;     /* when the backup's file was last written; 0: not known */
    uint64_t successor_id;     /* the formation that has ended the directory; 0: none */
};

/* Read it, or nothing. Block; the caller frees what was read with former_state_free().
 * @return NULL with `message`: what is wrong, and what to do. */
struct former_state *former_state_from_backup(struct disk *disk, const char *name, char *message, size_t message_size);
/* All entries of the log are taken, also those that may not have been committed: another node may have acknowledged them. */
struct former_state *former_state_from_directory(struct disk *disk, char *message, size_t message_size);
void former_state_free(struct former_state *state);

/* Write it as a backup, durably. */
bool former_state_write(const struct former_state *state, struct disk *disk, const char *name, char *message,
                        size_t message_size);

#endif
