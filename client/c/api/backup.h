/* What backup.c needs of the blocking API: questions that the public one has not. */
#ifndef LOCKSTEP_CLIENT_C_API_BACKUP_H
#define LOCKSTEP_CLIENT_C_API_BACKUP_H

#include <stddef.h>
#include <stdint.h>

#include "client/c/include/lockstep.h"
#include "protocol/message.h"

/* An answer to cluster.backup. */
struct backup_piece {
    uint64_t index, size, pause_ms; /* as in struct proto_backup_reply */
    size_t data_bytes;
    uint8_t data[];
};
/* NULL if there is no memory. To be freed with free(). */
struct backup_piece *backup_piece_copy(const struct proto_backup_reply *reply);

/* A log index that covers everything that was acknowledged before the call. */
int blocking_read_index(struct lockstep_client *client, uint64_t *ret_index);
/* A client with the options of `client` that stays with the node at `address`, also if another one leads. */
int blocking_client_at(const struct lockstep_client *client, const char *address, struct lockstep_client **ret_client);
/* False if both have met a formation of the cluster, and not the same one. */
bool blocking_same_formation(const struct lockstep_client *client, const struct lockstep_client *other);
int blocking_backup_piece(struct lockstep_client *client, uint64_t index, uint64_t offset, struct backup_piece **ret_piece);

#endif
