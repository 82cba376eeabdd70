/* See former_state.h. */
#include "node/recovery/former_state.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/assert.h"
#include "node/recovery/new_directory.h"
#include "node/recovery/state_stream.h"
#include "node/storage/snapshot_file.h"

static struct former_state *create(void)
{
    struct former_state *state = calloc(1, sizeof *state);
    LOCKSTEP_ASSERT(state != NULL);
    return state;
}

void former_state_free(struct former_state *state)
{
    if (state != NULL) {
        fsm_free(state->fsm);
        free(state);
    }
}

/* ---- a snapshot, with its members ---- */

struct restoring {
    struct fsm_restore *restore;
    struct proto_error error;
};

static bool feed(void *ctx, const void *data, size_t size)
{
    struct restoring *restoring = ctx;
    return fsm_restore_feed(restoring->restore, data, size, &restoring->error);
}

static bool read_members(struct former_state *state, char *message, size_t message_size)
{
    const struct snapshot_info *info = &state->info;
    state->members_count = configuration_decode(info->configuration, info->configuration_size, state->members);
    if (state->members_count == 0) {
        (void)snprintf(message, message_size, "its list of members cannot be read: it is damaged");
    }
    return state->members_count > 0;
}

static bool read_snapshot(struct former_state *state, struct disk *disk, const char *name, char *message,
                          size_t message_size)
{
    struct restoring restoring = {.restore = fsm_restore_begin()};
    if (!snapshot_file_read(disk, name, &state->info, &state->cluster_id, feed, &restoring, message, message_size)) {
        fsm_restore_abandon(restoring.restore);
    } else {
        state->fsm = fsm_restore_finish(restoring.restore, &restoring.error);
    }
    if (restoring.error.detail[0] != '\0') {
        (void)snprintf(message, message_size, "cannot read %s: %s", name, restoring.error.detail);
    }
    return state->fsm != NULL && read_members(state, message, message_size);
}

struct former_state *former_state_from_backup(struct disk *disk, const char *name, char *message, size_t message_size)
{
    struct former_state *state = create();
    if (!read_snapshot(state, disk, name, message, message_size)) {
        former_state_free(state);
        return NULL;
    }
    return state;
}

/* ---- a directory ---- */

static bool apply(struct former_state *state, const struct log_entry *entry, char *message, size_t message_size)
{
    struct proto_error error = {0};
    if (entry->type == LOG_COMMAND &&
        fsm_apply(state->fsm, entry->data, entry->size, NULL, &error) != FSM_APPLIED) {
        (void)snprintf(message, message_size, "entry %" PRIu64 " of the log is of a newer version: use the newer program",
                       entry->index);
        return false;
    }
    if (entry->type == LOG_CHANGE) {
        LOCKSTEP_ASSERT(entry->size <= sizeof state->info.configuration);
        memcpy(state->info.configuration, entry->data, entry->size);
        state->info.configuration_size = entry->size;
        state->info.configuration_index = entry->index;
    }
    state->info.index = entry->index;
    state->info.term = entry->term;
    return true;
}

static bool apply_log(struct former_state *state, const struct log *log, char *message, size_t message_size)
{
    uint64_t index = state->info.index + 1;
    if (log_first_index(log) > index) {
        (void)snprintf(message, message_size, "the log begins at entry %" PRIu64 ", and entry %" PRIu64 " is missing",
                       log_first_index(log), index);
        return false;
    }
    for (; index <= log_last_index(log); index++) {
        const struct log_entry *entry = log_get(log, index);
        LOCKSTEP_ASSERT(entry != NULL); /* all above the snapshot are in memory */
        if (!apply(state, entry, message, message_size)) {
            return false;
        }
    }
    return read_members(state, message, message_size);
}

static bool read_newest_snapshot(struct former_state *state, struct disk *disk, char *message, size_t message_size)
{
    char name[SNAPSHOT_FILE_NAME_BYTES];
    struct snapshots *snapshots = snapshots_open(disk, state->cluster_id, message, message_size);
    if (snapshots == NULL) {
        return false;
    }
    const struct snapshot_info *newest = snapshots_newest(snapshots);
    bool has_any = newest != NULL;
    if (has_any) {
        snapshot_file_name(newest, name);
    }
    snapshots_close(snapshots);
    if (!has_any) {
        state->fsm = fsm_create();
        return true;
    }
    return read_snapshot(state, disk, name, message, message_size);
}

static void log_failed(void *ctx, const char *message)
{
    (void)ctx;
    (void)message; /* nothing is appended */
}

static bool read_directory(struct former_state *state, struct disk *disk, const struct metadata *metadata, char *message,
                           size_t message_size)
{
    const struct log_options options = directory_log_options(metadata);
    const struct log_callbacks callbacks = {.failed = log_failed};
    state->cluster_id = metadata->cluster_id;
    if (!read_newest_snapshot(state, disk, message, message_size)) {
        return false;
    }
    struct log *log = log_open(disk, &options, &callbacks, state->info.index + 1, 0, state->info.index, message, message_size);
    bool read = log != NULL && apply_log(state, log, message, message_size);
    log_close(log);
    return read;
}

struct former_state *former_state_from_directory(struct disk *disk, char *message, size_t message_size)
{
    struct metadata metadata;
    enum metadata_result result = metadata_load(disk, &metadata, message, message_size);
    if (result == METADATA_NONE || (result == METADATA_OK && !metadata.formed)) {
        (void)snprintf(message, message_size, "the directory is new: this node was never a member of a cluster");
        return NULL;
    }
    if (result != METADATA_OK) {
        return NULL;
    }
    struct former_state *state = create(); /* also of an old copy, which may be all that is left */
    state->successor_id = metadata.successor_id;
    if (!read_directory(state, disk, &metadata, message, message_size)) {
        former_state_free(state);
        return NULL;
    }
    return state;
}

/* ---- writing ---- */

bool former_state_write(const struct former_state *state, struct disk *disk, const char *name, char *message,
                        size_t message_size)
{
    struct state_stream stream;
    state_stream_begin(&stream, state->fsm);
    bool written = snapshot_file_write(disk, name, &state->info, state->cluster_id, state_stream_next, &stream, message,
                                       message_size);
    state_stream_end(&stream);
    return written;
}
