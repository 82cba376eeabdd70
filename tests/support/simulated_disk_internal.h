/* The simulated disk's structure, shared by simulated_disk.c (file calls), simulated_disk_jobs.c,
 * simulated_disk_contents.c and simulated_disk_faults.c. */
#ifndef LOCKSTEP_TESTS_SUPPORT_SIMULATED_DISK_INTERNAL_H
#define LOCKSTEP_TESTS_SUPPORT_SIMULATED_DISK_INTERNAL_H

#include "tests/support/random.h"
#include "tests/support/simulated_disk.h"

enum { NAME_BYTES = 96, NAMES_MAX = 512, SECTOR = 512, PAGE = 4096 };

/* A write that was not synced. */
struct span {
    uint64_t offset, size;
    uint8_t *data; /* only on a harsh disk, where an allocation is an empty write at the new end */
};

/* A file's contents, apart from its names. */
struct inode {
    unsigned refs;
    uint8_t *data, *durable;
    size_t size, durable_size;
    size_t capacity, durable_capacity;
    struct span *unsynced;
    unsigned unsynced_count, unsynced_capacity;
    struct inode *copy; /* only while all are copied */
};

struct disk_file {
    struct inode *inode;
    char name[NAME_BYTES];
};

struct name {
    char name[NAME_BYTES];
    struct inode *inode;
};

struct names {
    struct name list[NAMES_MAX];
    unsigned count;
};

/* A change of names not yet synced: `to` empty for an unlink, `from` empty for a creation. */
struct change {
    char from[NAME_BYTES], to[NAME_BYTES];
    struct inode *inode;
};

/* A directory: what is there, what of it is durable, and what lies between the two. */
struct contents {
    struct names names, durable;
    struct change changes[NAMES_MAX];
    unsigned changes_count;
};

struct simulated_disk {
    struct disk seam;
    uint64_t *random;
    uint64_t now;
    unsigned latency_min, latency_max;
    uint64_t own_random;
    bool harsh;
    struct contents *contents;
    struct contents *survivors; /* after the end of the process: the contents of the next boot */
    unsigned calls, open_files;
    unsigned end_call, fail_call; /* numbers of calls; 0: none */
    int fail_error;
    bool failed;
    uint64_t limit;
    unsigned end_in; /* the process ends within the so-manieth call from here; 0: not */
    bool end_power;
    char end_prefix[NAME_BYTES];
    void (*ended)(void *ctx);
    void *ended_ctx;
    struct contents *away; /* the directory, while an empty one stands in its place */
    char full[NAME_BYTES];
    unsigned fail_in; /* the so-manieth call from here fails; 0: none */
    struct {
        char name[NAME_BYTES];
        uint64_t offset;
        uint8_t sound, rotten;
        bool present; /* not overwritten since, nor put back */
    } rot;
    struct {
        struct disk_job *first, *last;
        uint64_t due;
    } lanes[DISK_LANES];
    bool works;
};

void simulated_name_copy(char *to, const char *name);
void simulated_inode_unref(struct inode *inode);
void simulated_grow(uint8_t **data, size_t *capacity, size_t size);
void simulated_note_unsynced(struct inode *inode, uint64_t offset, uint64_t size, const void *data);
void simulated_unsynced_clear(struct inode *inode);
void simulated_submit(struct disk *seam, unsigned lane, struct disk_job *job);
bool simulated_in_directory(const char *name, const char *directory);

/* What was written over a rotten byte is sound. */
void simulated_rot_overwritten(struct simulated_disk *disk, const char *name, uint64_t offset, uint64_t size);

struct name *simulated_names_find(struct names *names, const char *name);
void simulated_names_set(struct names *names, const char *name, struct inode *inode);
void simulated_names_remove(struct names *names, const char *name);
void simulated_names_clear(struct names *names);
void simulated_names_copy(struct names *to, const struct names *from);
void simulated_change_apply(struct names *names, const struct change *change);
/* Every call that changes something asks first. @return whether the process ends within this one: then do of it what is
 * done by halves, and simulated_end(). */
bool simulated_ends(struct simulated_disk *disk, const char *name);
void simulated_end(struct simulated_disk *disk);

struct contents *simulated_contents_create(void);
void simulated_contents_free(struct contents *contents); /* NULL is fine */

#endif
