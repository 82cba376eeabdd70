/* See folder.h. */
#include "node/storage/folder.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

struct found {
    const char *folder;
    char name[128]; /* of one file; "": there is none */
};

static void note_file(void *ctx, const char *entry)
{
    struct found *found = ctx;
    (void)snprintf(found->name, sizeof found->name, "%s/%s", found->folder, entry);
}

/* With a wrong data-dir, such as /var, the folder has the files of other programs. */
static void note_own_file(void *ctx, const char *entry)
{
    if (strspn(entry, "0123456789") == 20 || strncmp(entry, "watermark", strlen("watermark")) == 0) {
        note_file(ctx, entry);
    }
}

int folder_clear(struct disk *disk, const char *folder)
{
    struct found found = {.folder = folder};
    int error = 0;
    do { /* The list is not read while files are removed from it. */
        found.name[0] = '\0';
        error = disk->ops->list(disk, folder, note_own_file, &found);
        if (error == 0 && found.name[0] != '\0') {
            error = disk->ops->unlink(disk, found.name);
        }
    } while (error == 0 && found.name[0] != '\0');
    if (error == 0) {
        error = disk->ops->sync_dir(disk, folder);
    }
    return error == -ENOENT ? 0 : error;
}

bool folder_is_empty(struct disk *disk, const char *folder)
{
    struct found found = {.folder = folder};
    return disk->ops->list(disk, folder, note_file, &found) != 0 || found.name[0] == '\0';
}
