/* The order makes an interruption harmless:
 *
 *   D1  A directory has its metadata last, and loses it first. A log or a snapshot without metadata is damage to a node, so it
 *       never starts with half a state.
 *   D2  Entries are counted on. libraft sends no snapshot that ends at entry 1, and nobody takes a later state for an earlier one.
 *   D3  The incarnation is random. No node of the replaced formation takes this directory for an old one. */
#include "node/recovery/new_directory.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/assert.h"
#include "node/base/random_id.h"
#include "node/recovery/state_stream.h"
#include "node/replica/configuration.h"
#include "node/storage/folder.h"
#include "node/storage/snapshot_file.h"

static const char *const folders[] = {"log", "snapshot"};
enum { FOLDERS = sizeof folders / sizeof *folders };

/* ---- removing ---- */

bool new_directory_clear(struct disk *disk, char *message, size_t message_size)
{
    static const char *const copies[] = {"metadata-1", "metadata-2"};
    int rv = 0;
    for (unsigned i = 0; i < 2 && (rv == 0 || rv == -ENOENT); i++) {
        rv = disk->ops->unlink(disk, copies[i]);
    }
    rv = rv == 0 || rv == -ENOENT ? disk->ops->sync_dir(disk, "") : rv; /* D1 */
    for (unsigned i = 0; i < FOLDERS && rv == 0; i++) {
        rv = folder_clear(disk, folders[i]);
    }
    if (rv != 0) {
        (void)snprintf(message, message_size, "cannot remove the old files: %s", strerror(-rv));
    }
    return rv == 0;
}

bool new_directory_is_free(struct disk *disk)
{
    struct metadata metadata;
    char message[256];
    if (metadata_load(disk, &metadata, message, sizeof message) != METADATA_NONE) {
        return false;
    }
    for (unsigned i = 0; i < FOLDERS; i++) {
        if (!folder_is_empty(disk, folders[i])) {
            return false;
        }
    }
    return true;
}

/* ---- writing ---- */

struct log_options directory_log_options(const struct metadata *metadata)
{
    return (struct log_options){
        .segment_bytes = UINT64_C(64) * 1024, /* of the first file only; the node has its own setting for the next */
        .node_id = metadata->node_id,
        .cluster_id = metadata->cluster_id,
        .checksum_seed = log_checksum_seed(metadata->incarnation),
    };
}

static void never_called(void *ctx, const char *message)
{
    (void)ctx;
    (void)message;
}

static bool write_log(struct disk *disk, const struct metadata *metadata, uint64_t first_index, char *message,
                      size_t message_size)
{
    const struct log_options options = directory_log_options(metadata);
    const struct log_callbacks callbacks = {.failed = never_called};
    struct log *log = log_open(disk, &options, &callbacks, first_index, 0, 0, message, message_size);
    log_close(log);
    return log != NULL;
}

static bool write_snapshot(struct disk *disk, uint64_t cluster_id, struct snapshot_info *info, struct fsm *fsm, char *message,
                           size_t message_size)
{
    char name[SNAPSHOT_FILE_NAME_BYTES];
    struct state_stream stream;
    int rv = disk->ops->make_dir(disk, "snapshot");
    if (rv != 0 && rv != -EEXIST) {
        (void)snprintf(message, message_size, "cannot create the directory snapshot: %s", strerror(-rv));
        return false;
    }
    snapshot_file_name(info, name);
    state_stream_begin(&stream, fsm);
    bool written = snapshot_file_write(disk, name, info, cluster_id, state_stream_next, &stream, message, message_size);
    state_stream_end(&stream);
    return written;
}

bool new_directory_write(struct disk *disk, uint64_t cluster_id, const struct replica_member *self, struct fsm *fsm,
                         struct entry_position last, char *message, size_t message_size)
{
    const struct metadata metadata = {
        .cluster_id = cluster_id,
        .node_id = self->node_id,
        .incarnation = random_id(), /* D3 */
        .term = last.term + 1,
        .formed = true,
        .formation_id = fsm_formation_id(fsm),
    };
    struct snapshot_info *info = calloc(1, sizeof *info);
    LOCKSTEP_ASSERT(info != NULL && metadata.formation_id != 0);
    info->index = info->configuration_index = last.index + 1; /* D2 */
    info->term = last.term + 1;
    info->configuration_size = (uint32_t)configuration_encode_one(self, info->configuration);
    bool written = write_log(disk, &metadata, info->index + 1, message, message_size) &&
                   write_snapshot(disk, cluster_id, info, fsm, message, message_size) &&
                   metadata_store(disk, &metadata, message, message_size); /* D1 */
    free(info);
    return written;
}
