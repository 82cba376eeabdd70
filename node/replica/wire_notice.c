/* See wire_notice.h. */
#include "node/replica/wire_notice.h"

#include "common/little_endian.h"

enum { KIND_RANK = 128, KIND_OLD_COPY = 129, RANK_BYTES = 11, OLD_COPY_BYTES = 9 };

size_t wire_rank_encode(const struct wire_rank *rank, uint8_t out[LINK_NOTICE_BYTES_MAX])
{
    out[0] = KIND_RANK;
    put_u64(out + 1, rank->formation_id);
    out[9] = (uint8_t)rank->stage;
    out[10] = rank->voters;
    return RANK_BYTES;
}

bool wire_rank_decode(const uint8_t *data, size_t size, struct wire_rank *ret_rank)
{
    if (size != RANK_BYTES || data[0] != KIND_RANK || get_u64(data + 1) == 0 ||
        data[9] > WIRE_STAGE_SERVING) {
        return false;
    }
    *ret_rank = (struct wire_rank){get_u64(data + 1), (enum wire_stage)data[9], data[10]};
    return true;
}

size_t wire_old_copy_encode(uint64_t incarnation, uint8_t out[LINK_NOTICE_BYTES_MAX])
{
    out[0] = KIND_OLD_COPY;
    put_u64(out + 1, incarnation);
    return OLD_COPY_BYTES;
}

bool wire_old_copy_decode(const uint8_t *data, size_t size, uint64_t *ret_incarnation)
{
    if (size != OLD_COPY_BYTES || data[0] != KIND_OLD_COPY) {
        return false;
    }
    *ret_incarnation = get_u64(data + 1);
    return true;
}
