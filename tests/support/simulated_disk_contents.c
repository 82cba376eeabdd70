/* The contents of the simulated disk as a test or an operator sees and changes them. */
#include "tests/support/simulated_disk_internal.h"

#include <stdlib.h>
#include <string.h>

#include "common/assert.h"

struct contents *simulated_contents_create(void)
{
    struct contents *contents = malloc(sizeof *contents);
    LOCKSTEP_ASSERT(contents != NULL);
    contents->names.count = contents->durable.count = contents->changes_count = 0;
    return contents;
}

void simulated_contents_free(struct contents *contents)
{
    if (contents == NULL) {
        return;
    }
    while (contents->changes_count > 0) {
        simulated_inode_unref(contents->changes[--contents->changes_count].inode);
    }
    simulated_names_clear(&contents->names);
    simulated_names_clear(&contents->durable);
    free(contents);
}

void simulated_disk_wipe(struct simulated_disk *disk)
{
    simulated_contents_free(disk->contents);
    disk->contents = simulated_contents_create();
}

void simulated_disk_copy(struct simulated_disk *disk, const struct simulated_disk *from)
{
    for (unsigned i = 0; i < from->contents->names.count; i++) {
        const struct inode *inode = from->contents->names.list[i].inode;
        struct inode *copy = calloc(1, sizeof *copy);
        LOCKSTEP_ASSERT(copy != NULL);
        simulated_grow(&copy->data, &copy->capacity, inode->size + 1);
        simulated_grow(&copy->durable, &copy->durable_capacity, inode->size + 1);
        if (inode->size > 0) {
            memcpy(copy->data, inode->data, inode->size);
            memcpy(copy->durable, inode->data, inode->size);
        }
        copy->size = copy->durable_size = inode->size;
        simulated_names_set(&disk->contents->names, from->contents->names.list[i].name, copy);
        simulated_names_set(&disk->contents->durable, from->contents->names.list[i].name, copy);
    }
}

struct simulated_disk *simulated_disk_clone(const struct simulated_disk *disk)
{
    LOCKSTEP_ASSERT(disk->harsh && disk->survivors == NULL);
    struct simulated_disk *clone = simulated_disk_create_harsh(*disk->random);
    simulated_disk_copy(clone, disk);
    return clone;
}

void simulated_disk_away(struct simulated_disk *disk, bool away)
{
    LOCKSTEP_ASSERT(!simulated_disk_busy(disk));
    if (away && disk->away == NULL) {
        disk->away = disk->contents;
        disk->contents = simulated_contents_create();
    } else if (!away && disk->away != NULL) {
        simulated_contents_free(disk->contents);
        disk->contents = disk->away;
        disk->away = NULL;
    }
}

uint8_t *simulated_disk_bytes(struct simulated_disk *disk, const char *name, size_t *ret_size)
{
    LOCKSTEP_ASSERT(disk->survivors == NULL);
    const struct name *at = simulated_names_find(&disk->contents->names, name);
    if (at == NULL) {
        return NULL;
    }
    simulated_grow(&at->inode->data, &at->inode->capacity, 1); /* an empty file may have none */
    *ret_size = at->inode->size;
    return at->inode->data;
}

bool simulated_disk_remove(struct simulated_disk *disk, const char *name)
{
    LOCKSTEP_ASSERT(disk->survivors == NULL);
    bool existed = simulated_names_find(&disk->contents->names, name) != NULL;
    simulated_names_remove(&disk->contents->names, name);
    simulated_names_remove(&disk->contents->durable, name);
    return existed;
}

unsigned simulated_disk_files(const struct simulated_disk *disk, const char *directory)
{
    unsigned count = 0;
    for (unsigned i = 0; i < disk->contents->names.count; i++) {
        count += simulated_in_directory(disk->contents->names.list[i].name, directory);
    }
    return count;
}

uint64_t simulated_disk_used(const struct simulated_disk *disk)
{
    uint64_t bytes = 0;
    for (unsigned i = 0; i < disk->contents->names.count; i++) {
        bytes += disk->contents->names.list[i].inode->size;
    }
    return bytes;
}

unsigned simulated_disk_open_files(const struct simulated_disk *disk)
{
    return disk->open_files;
}
