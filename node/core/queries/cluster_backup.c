/* cluster.backup: a snapshot file of this node, piece by piece. The replica keeps the file while its client asks (replica_backup()).
 * Each request is answered at once: with a piece, or with the time after which to ask again. */
#include "common/assert.h"
#include "node/core/core_state.h"
#include "node/core/formation.h"
#include "node/replica/replica.h"

static void log_backup(struct core *core, const struct request *request, const char *event, const struct replica_backup *backup)
{
    core_log(core, LOGGER_INFO, event,
             LOGGER_FIELDS(LOGGER_NUMBER("connection", request->connection->id), LOGGER_TEXT("peer", request->connection->name),
                           LOGGER_NUMBER("entry", backup->snapshot_index), LOGGER_NUMBER("bytes", backup->file_bytes)));
}

/* Version 0.2 rejects a backup with a label. It can be installed again while the upgrade from its level is pending. */
static const char *label_name(const struct core *core)
{
    uint64_t level = formation_level(core);
    return level > 2 ? core->options.cluster_name : NULL;
}

void cluster_backup_answer(struct core *core, struct local_time now, struct request *request)
{
    const struct proto_cluster_backup *from = &request->message.body.cluster_backup;
    struct core_connection *connection = request->connection;
    struct replica_backup backup = {.client = connection->id, .index = from->index, .offset = from->offset,
                                    .cluster_name = label_name(core)};
    struct proto_reply reply = {.status = PROTO_STATUS_OK};
    if (core->replica.backup(core->replica.ctx, now, &backup) == REPLICA_BACKUP_REFUSED) {
        request_refuse(core, request, PROTO_STATUS_REFUSED, backup.why, 0);
        return;
    }
    connection->backs_up = true;
    bool complete = backup.size > 0 && backup.offset + backup.size == backup.file_bytes;
    if (backup.offset == 0 && backup.size > 0) {
        log_backup(core, request, "backup_begun", &backup);
    }
    if (complete) {
        log_backup(core, request, "backup_sent", &backup);
    }
    LOCKSTEP_ASSERT(backup.size <= PROTO_BACKUP_BYTES_MAX);
    reply.body.backup = (struct proto_backup_reply){.index = backup.snapshot_index,
                                                    .size = backup.file_bytes,
                                                    .data = {backup.data, (uint32_t)backup.size},
                                                    .pause_ms = backup.pause_ms};
    request_answer(core, request, &reply);
    if (complete) {
        core->replica.backup_end(core->replica.ctx, backup.client);
    }
}
