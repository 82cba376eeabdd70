/* See backup_label.h. */
#include "node/storage/backup_label.h"

#include <string.h>

#include "common/assert.h"
#include "common/little_endian.h"
#include "node/base/crc32c.h"

enum { END_BYTES = BACKUP_LABEL_BYTES_MAX - BACKUP_LABEL_NAME_BYTES_MAX };

static const uint8_t magic[8] = {'L', 'S', 'L', 'A', 'B', 'E', 'L', 0};

static uint32_t checksum(const uint8_t *data, size_t name_size)
{
    return crc32c(crc32c(0, data, name_size), data + name_size + 8, END_BYTES - 8);
}

size_t backup_label_encode(const struct backup_label *label, uint8_t out[BACKUP_LABEL_BYTES_MAX])
{
    size_t name_size = strlen(label->cluster_name);
    uint8_t *end = out + name_size;
    LOCKSTEP_ASSERT(name_size > 0 && name_size <= BACKUP_LABEL_NAME_BYTES_MAX);
    memcpy(out, label->cluster_name, name_size);
    put_u32(end, 0);
    put_u64(end + 8, name_size);
    put_u64(end + 16, label->unix_ms);
    memcpy(end + 24, magic, sizeof magic);
    put_u32(end + 4, checksum(out, name_size));
    return name_size + END_BYTES;
}

bool backup_label_decode(const uint8_t *data, size_t size, struct backup_label *ret_label)
{
    static const char allowed[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-";
    if (size <= END_BYTES || size > BACKUP_LABEL_BYTES_MAX) {
        return false;
    }
    size_t name_size = size - END_BYTES;
    const uint8_t *end = data + name_size;
    struct backup_label label = {.unix_ms = get_u64(end + 16)};
    memcpy(label.cluster_name, data, name_size);
    if (get_u32(end) != 0 || get_u32(end + 4) != checksum(data, name_size) ||
        get_u64(end + 8) != name_size || memcmp(end + 24, magic, sizeof magic) != 0 ||
        strspn(label.cluster_name, allowed) != name_size) {
        return false;
    }
    *ret_label = label;
    return true;
}
