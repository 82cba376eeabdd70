/* The real disk's inside: disk_real.c (directory, lock), disk_posix.c (files), disk_thread.c (workers), disk_ring.c. */
#ifndef LOCKSTEP_NODE_STORAGE_DISK_INTERNAL_H
#define LOCKSTEP_NODE_STORAGE_DISK_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>

#include "node/storage/disk_real.h"

struct disk_file {
    int fd;
};

struct disk_queue {
    struct disk_job *first, *last;
};

struct disk_lane_thread {
    struct disk_threads *threads;
    pthread_t thread;
    bool started;
    pthread_cond_t wake;
    struct disk_queue queue;
};

/* Workers of a loop. `mutex` guards all queues and `stopping`. */
struct disk_threads {
    pthread_mutex_t mutex;
    struct disk_lane_thread lanes[DISK_LANES];
    struct disk_queue finished; /* their done() is due on the loop */
    bool stopping;
    unsigned log_jobs; /* of the log's lane, until their done(); for the loop only */
    uv_async_t async;
    void (*log_written)(void *ctx, uint64_t took_us); /* disk_real_observe() */
    void *log_written_ctx;
    void (*closed)(struct disk_threads *threads);
};

struct disk_real {
    struct disk disk;
    int directory; /* open for openat() and fsync() */
    int lock;
    atomic_int failure; /* disk_real_failure() */
    struct disk_threads threads;
    struct disk_ring *ring; /* or NULL */
    void (*closed)(void *ctx);
    void *ctx;
};

/* Whether an errno is about the machine's state and not the data's: see disk_real_failure(). */
bool disk_error_may_pass(int error);
/* Remember an errno for disk_real_failure(). @return -error. */
int disk_failed(struct disk_real *disk, int error);

/* Where a write takes new space each time, a node would stop on a full disk although it has reserved its log. btrfs does so, unless a file
 * was created in a directory that forbids it. Files that are there already keep doing so. */
void disk_write_in_place(int directory);

/* 0 or -errno; on failure nothing is left over but, if *ret_async, the handle: then disk_threads_stop() it. */
int disk_threads_start(struct disk_threads *threads, uv_loop_t *loop, bool *ret_async);
void disk_threads_submit(struct disk_threads *threads, unsigned lane, struct disk_job *job);
void disk_threads_finish(struct disk_threads *threads);
/* Wait for running jobs, drop the queued ones, end the threads; then `closed`, from the loop. */
void disk_threads_stop(struct disk_threads *threads, void (*closed)(struct disk_threads *threads));

void disk_queue_push(struct disk_queue *queue, struct disk_job *job);
struct disk_job *disk_queue_pop(struct disk_queue *queue);
/* Tell the observer, and call the job's `done`. */
void disk_job_report(const struct disk_threads *threads, struct disk_job *job);

/* The same as for the threads, for the log's lane. */
void disk_ring_submit(struct disk_ring *ring, struct disk_job *job);
void disk_ring_finish(struct disk_ring *ring);
/* Wait for the running job, and drop the others. The loop frees the ring. */
void disk_ring_close(struct disk_ring *ring);

extern const struct disk_ops disk_real_ops;

#endif
