/* A backup: the newest snapshot file as it is on the disk, in pieces for one client. The client asks again and again, and every
 * question is answered at once. So nothing waits here for a client that has gone.
 *
 *   NONE --replica_backup()--> WAITS --a snapshot has the entry--> READS --the piece is read--> READY --given; the next is wanted--> READS
 *   any --replica_backup_end(), BACKUP_IDLE_MS without a question, or an error--> NONE
 *
 * Invariants
 *  U1  The file has every entry up to the index that the client named. If no snapshot has it, one is taken in the ordinary way.
 *  U2  A piece is given only after it was checked, and the last one only if the digest of the whole file is right.
 *  U3  There is one backup at a time. The store keeps its file until it ends.
 *  U4  The label, if the caller wants one, is the last piece. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "node/replica/replica_internal.h"

enum {
    BACKUP_IDLE_MS = 30000,
    BACKUP_SNAPSHOT_PAUSE_MS = 100, /* between two questions while a snapshot is taken */
    BACKUP_PIECE_PAUSE_MS = 2, /* a piece is two slices of a snapshot, which takes one a millisecond */
};

static void backup_none(struct replica *replica)
{
    struct replica_backup_state *state = &replica->backup;
    if (state->reader != NULL) {
        snapshot_reader_end(state->reader); /* one that reads does not call back any more */
    }
    *state = (struct replica_backup_state){.phase = BACKUP_NONE};
}

void replica_backup_end(struct replica *replica, uint64_t client)
{
    if (replica->backup.phase != BACKUP_NONE && replica->backup.client == client) {
        backup_none(replica);
    }
}

void replica_backup_close(struct replica *replica)
{
    backup_none(replica);
}

static enum replica_backup_result refuse(struct replica_backup *backup, const char *why)
{
    (void)snprintf(backup->why, sizeof backup->why, "%s", why);
    return REPLICA_BACKUP_REFUSED;
}

static bool snapshot_has(const struct replica *replica, uint64_t index)
{
    const struct snapshot_info *newest = snapshots_newest(replica->snapshots);
    return newest != NULL && newest->index >= index;
}

bool replica_backup_needs_snapshot(const struct replica *replica)
{
    const struct replica_backup_state *state = &replica->backup;
    return state->phase == BACKUP_WAITS && replica->applied_index >= state->index && !snapshot_has(replica, state->index) &&
           !replica_streams_alive(replica); /* the follower would need the next one, too */
}

static void on_read(void *ctx, const void *data, size_t size, int error)
{
    struct replica *replica = ctx;
    struct replica_backup_state *state = &replica->backup;
    LOCKSTEP_ASSERT(state->phase == BACKUP_READS);
    state->phase = BACKUP_READY;
    state->data = data;
    state->size = size;
    state->error = error;
}

static void read_next(struct replica *replica)
{
    struct replica_backup_state *state = &replica->backup;
    state->phase = BACKUP_READS;
    if (state->label_size > 0 && state->offset > 0 && state->offset == snapshot_reader_copy_size(state->reader)) {
        on_read(replica, state->label, state->label_size, 0); /* U4 */
    } else {
        snapshot_reader_next(state->reader, on_read, replica);
    }
}

static void make_label(struct replica *replica, const char *cluster_name)
{
    struct backup_label label = {.unix_ms = 0};
    if (cluster_name != NULL && cluster_name[0] != '\0') {
        (void)replica_unix_ms(replica, &label.unix_ms);
        (void)snprintf(label.cluster_name, sizeof label.cluster_name, "%s", cluster_name);
        replica->backup.label_size = backup_label_encode(&label, replica->backup.label);
    }
}

static enum replica_backup_result wait_for_snapshot(struct replica *replica, struct replica_backup *backup)
{
    struct replica_backup_state *state = &replica->backup;
    bool failed = replica->take.phase == TAKE_NONE && replica->now_ms < replica->take.retry_ms;
    backup->pause_ms = BACKUP_SNAPSHOT_PAUSE_MS;
    if (snapshot_has(replica, state->index)) {
        state->reader = snapshot_reader_begin_copy(replica->snapshots);
        LOCKSTEP_ASSERT(snapshot_reader_info(state->reader)->index >= state->index); /* U1 */
        backup->pause_ms = BACKUP_PIECE_PAUSE_MS;
        read_next(replica);
    } else if (failed && replica->applied_index >= state->index) {
        backup_none(replica);
        return refuse(backup, "the node could not write a snapshot, and tries again within a minute: see its log; a full disk "
                              "is the usual reason");
    } else if (replica->take.phase != TAKE_NONE) {
        backup->file_bytes = replica->take.written;
    }
    return REPLICA_BACKUP_WAITS;
}

static enum replica_backup_result give(struct replica *replica, struct replica_backup *backup)
{
    struct replica_backup_state *state = &replica->backup;
    uint64_t index = snapshot_reader_info(state->reader)->index;
    if (state->error < 0) {
        replica_log(replica, LOGGER_ERROR, "cannot read the snapshot at entry %" PRIu64 " for a backup: %s", index,
                    strerror(-state->error));
        backup_none(replica);
        return refuse(backup, "the node cannot read its snapshot, which may be damaged: see its log, and check its disk");
    }
    backup->snapshot_index = index;
    backup->file_bytes = snapshot_reader_copy_size(state->reader) + state->label_size;
    backup->data = state->data;
    backup->size = state->size;
    state->given = true;
    return REPLICA_BACKUP_PIECE;
}

/* @return NULL, or why the client cannot go on from there. */
static const char *take_offset(struct replica *replica, const struct replica_backup *backup)
{
    struct replica_backup_state *state = &replica->backup;
    if (state->phase != BACKUP_NONE && state->client != backup->client) {
        return "the node already makes a backup for another client: wait until it is complete, or ask another node";
    }
    if (backup->offset == 0 && (state->phase == BACKUP_NONE || state->offset > 0 || backup->index != state->index)) {
        backup_none(replica);
        *state = (struct replica_backup_state){.phase = BACKUP_WAITS, .client = backup->client, .index = backup->index};
        make_label(replica, backup->cluster_name);
        return NULL;
    }
    if (state->phase == BACKUP_READY && state->given && backup->offset == state->offset + state->size) {
        state->offset += state->size;
        state->given = false;
        read_next(replica);
        return NULL;
    }
    bool same = state->phase != BACKUP_NONE && backup->offset == state->offset && backup->index == state->index;
    return same ? NULL : "this backup has ended: begin again at offset 0";
}

enum replica_backup_result replica_backup(struct replica *replica, struct local_time now, struct replica_backup *backup)
{
    struct replica_backup_state *state = &replica->backup;
    replica_time(replica, now);
    if (replica->quiet || replica->phase != PHASE_RUNNING) {
        return refuse(backup, "the node does not take part in the cluster yet, or is shutting down");
    }
    const char *why = take_offset(replica, backup);
    if (why != NULL) {
        return refuse(backup, why);
    }
    state->used_ms = replica->now_ms;
    if (state->phase == BACKUP_WAITS) {
        return wait_for_snapshot(replica, backup);
    }
    if (state->phase == BACKUP_READY) {
        return give(replica, backup);
    }
    backup->pause_ms = BACKUP_PIECE_PAUSE_MS;
    return REPLICA_BACKUP_WAITS;
}

void replica_backup_tick(struct replica *replica)
{
    if (replica->now_ms >= replica_backup_deadline(replica)) {
        replica_log(replica, LOGGER_WARNING, "backup cancelled: the client has not asked for more for %d s", BACKUP_IDLE_MS / 1000);
        backup_none(replica);
    }
}

uint64_t replica_backup_deadline(const struct replica *replica)
{
    return replica->backup.phase == BACKUP_NONE ? UINT64_MAX : replica->backup.used_ms + BACKUP_IDLE_MS;
}
