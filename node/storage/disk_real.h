/* The real disk: a directory, POSIX files, one worker thread per lane that reports to a libuv loop. */
#ifndef LOCKSTEP_NODE_STORAGE_DISK_REAL_H
#define LOCKSTEP_NODE_STORAGE_DISK_REAL_H

#include <uv.h>

#include "node/storage/disk.h"

/* Why a directory could not be opened, and so whether waiting helps. */
enum disk_refusal {
    DISK_REFUSAL_UNUSABLE, /* not writable, not a directory, … */
    DISK_REFUSAL_LOCKED,   /* another process has it */
    DISK_REFUSAL_FOR_NOW,  /* as with disk_real_failure() */
};

/* Create the directory if it is missing (its parent must exist), take an exclusive lock on it for this process
 * (file "lock", kept until the close), check that it is writable, make its name durable, start the worker threads.
 * @return the disk, or NULL with `ret_refusal` and `message`: locked by process N, not writable, not a directory, … and what
 *         to do. */
struct disk *disk_real_open(uv_loop_t *loop, const char *path, enum disk_refusal *ret_refusal, char *message,
                            size_t message_size);
/* Make small writes of the log through io_uring from now on. @return 0, or -errno if the worker keeps making them. */
int disk_real_use_ring(struct disk *disk);
/* The files of a directory that another process may hold, to read them: no lock, no jobs. @return NULL with errno. */
struct disk *disk_real_view(const char *path);
void disk_real_view_close(struct disk *disk);
/* What kept a file call from working so far although nothing is wrong with the data: no space, no memory or descriptors, or a
 * device that failed. Started again later, the node may do better. @return an errno, the first; 0: none. Any thread. */
int disk_real_failure(const struct disk *disk);
/* Report how long each job of the log's lane took: on the loop, before its `done`. */
void disk_real_observe(struct disk *disk, void (*log_written)(void *ctx, uint64_t took_us), void *ctx);
/* Call `done` of the jobs that are finished, without waiting until the loop comes to it. On the loop, from no `done`. */
void disk_real_finish(struct disk *disk);
/* Wait for running jobs (their `done` will not be called any more), end the threads, unlock. `closed` runs when the
 * loop's handle is gone and the memory is freed. */
void disk_real_close(struct disk *disk, void (*closed)(void *ctx), void *ctx);

#endif
