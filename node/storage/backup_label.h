/* The label at the end of a backup: when it was made, and of which cluster. A snapshot has neither.
 *
 *    …      the cluster's name, 1 to 64 bytes of letters, digits, '.', '_' and '-'
 *    0   4  0
 *    4   4  CRC-32C of the name and bytes 8..31
 *    8   8  size of the name
 *   16   8  Unix time in ms
 *   24   8  magic "LSLABEL" and a zero
 *
 * The last 32 bytes begin like the trailer of a snapshot, because `lockstep cluster backup` of
 * version 0.2 checks that. */
#ifndef LOCKSTEP_NODE_STORAGE_BACKUP_LABEL_H
#define LOCKSTEP_NODE_STORAGE_BACKUP_LABEL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { BACKUP_LABEL_NAME_BYTES_MAX = 64, BACKUP_LABEL_BYTES_MAX = BACKUP_LABEL_NAME_BYTES_MAX + 32 };

struct backup_label {
    uint64_t unix_ms;
    char cluster_name[BACKUP_LABEL_NAME_BYTES_MAX + 1];
};

/* @return the size. */
size_t backup_label_encode(const struct backup_label *label, uint8_t out[BACKUP_LABEL_BYTES_MAX]);
/* @return false if the bytes are not exactly one label. */
bool backup_label_decode(const uint8_t *data, size_t size, struct backup_label *ret_label);

#endif
