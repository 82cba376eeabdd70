/* Shows a descriptor to the reader of snapshots as a disk with one file, without the label. */
#include "node/recovery/backup_source.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/assert.h"

struct source {
    struct disk disk; /* first: the seam's handle */
    int fd;
    uint64_t offset;
    struct backup_label label;
};

static int source_open(struct disk *disk, const char *name, int flags, struct disk_file **ret_file)
{
    (void)name;
    LOCKSTEP_ASSERT(flags == DISK_READ);
    *ret_file = (struct disk_file *)disk;
    return 0;
}

static void source_close(struct disk *disk, struct disk_file *file)
{
    (void)disk;
    (void)file;
}

static int64_t source_read(struct disk *disk, struct disk_file *file, void *data, size_t size,
                           uint64_t offset)
{
    struct source *source = (struct source *)disk;
    size_t done = 0;
    (void)file;
    LOCKSTEP_ASSERT(offset == source->offset);
    while (done < size) {
        ssize_t count = read(source->fd, (uint8_t *)data + done, size - done);
        if (count < 0 && errno != EINTR) {
            return -errno;
        }
        if (count == 0) {
            break;
        }
        done += count < 0 ? 0 : (size_t)count;
    }
    source->offset += done;
    return (int64_t)done;
}

/* The reader asks at the end of the snapshot, to see that nothing follows. */
static int64_t source_size(struct disk *disk, struct disk_file *file)
{
    struct source *source = (struct source *)disk;
    uint8_t rest[BACKUP_LABEL_BYTES_MAX + 1];
    int64_t end = (int64_t)source->offset;
    int64_t count = source_read(disk, file, rest, sizeof rest, source->offset);
    if (count < 0) {
        return count;
    }
    return backup_label_decode(rest, (size_t)count, &source->label) ? end : end + count;
}

struct former_state *backup_source_read(const char *path, char *message, size_t message_size)
{
    static const struct disk_ops ops = {
        .open = source_open, .close = source_close, .read = source_read, .size = source_size};
    bool is_input = strcmp(path, "-") == 0;
    struct source source = {
        .disk = {&ops},
        .fd = is_input ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY),
    };
    if (source.fd < 0) {
        (void)snprintf(message, message_size, "cannot read %.512s: %s", path, strerror(errno));
        return NULL;
    }
    struct stat status;
    struct former_state *state =
        former_state_from_backup(&source.disk, is_input ? "standard input" : path, message, message_size);
    if (state != NULL) {
        state->label = source.label;
        if (fstat(source.fd, &status) == 0 && S_ISREG(status.st_mode) && status.st_mtime > 0) {
            state->file_unix_ms = (uint64_t)status.st_mtime * 1000;
        }
    }
    if (!is_input) {
        (void)close(source.fd); /* only read */
    }
    return state;
}
