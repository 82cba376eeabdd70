/* The notices of version 0.3 (peers/link.h), to bytes and back. Older versions ignore them, because
 * they do not know the first byte. Integers are little-endian.
 *
 *   rank      u8 128, u64 formation id, u8 stage, u8 voters      (replica_rivals.c)
 *   old copy  u8 129, u64 incarnation                            (replica_facts N4) */
#ifndef LOCKSTEP_NODE_REPLICA_WIRE_NOTICE_H
#define LOCKSTEP_NODE_REPLICA_WIRE_NOTICE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "node/peers/link.h"

/* How far a formation has come. A later stage goes before an earlier one. */
enum wire_stage {
    WIRE_STAGE_NEW,       /* a successor that looks for rivals, and has no log entry yet */
    WIRE_STAGE_BYSTANDER, /* it knows no leader, or is no successor */
    WIRE_STAGE_RESTARTED, /* a successor that looks for rivals, and has served before */
    WIRE_STAGE_SERVING,
};

struct wire_rank {
    uint64_t formation_id; /* not 0 */
    enum wire_stage stage;
    uint8_t voters;
};

/* Each returns the size. */
size_t wire_rank_encode(const struct wire_rank *rank, uint8_t out[LINK_NOTICE_BYTES_MAX]);
size_t wire_old_copy_encode(uint64_t incarnation, uint8_t out[LINK_NOTICE_BYTES_MAX]);

/* Each returns false if the bytes are something else. */
bool wire_rank_decode(const uint8_t *data, size_t size, struct wire_rank *ret_rank);
bool wire_old_copy_decode(const uint8_t *data, size_t size, uint64_t *ret_incarnation);

#endif
