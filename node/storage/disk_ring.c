/* Makes the writes of a job on the log's lane through io_uring. A thread of the kernel does the
 * work, so a slow disk does not stop the loop. All other jobs go to the lane's worker.
 *
 * Invariants
 *  U1  The ring and the worker never have jobs at the same time, so the lane keeps its order.
 *  U2  A write begins only after the one before it is complete and, if it asks for that, durable.
 *      The sync is a flag of the write, because a failed fsync does not break a chain of io_uring.
 *  U3  A write that has failed is never repeated. If one was short or did not begin, the worker
 *      repeats the job: it completes the write, or finds the cause. */
#include <errno.h>
#include <liburing.h>
#include <stdlib.h>
#include <sys/uio.h>

#include "common/assert.h"
#include "node/storage/disk_internal.h"

struct disk_ring {
    struct io_uring uring;
    uv_poll_t poll;
    struct disk_real *disk;
    bool broken;          /* its queue has entries that must never run */
    struct disk_job *job; /* under way, or NULL */
    uint64_t began_ns;
    unsigned open; /* writes of `job` that the kernel has */
    int results[DISK_JOB_WRITES_MAX];
    struct disk_queue waiting; /* behind `job` */
};

static bool begin(struct disk_ring *ring, struct disk_job *job)
{
    LOCKSTEP_ASSERT(job->writes_count <= DISK_JOB_WRITES_MAX);
    for (unsigned i = 0; i < job->writes_count; i++) {
        const struct disk_write *write = &job->writes[i];
        struct io_uring_sqe *entry = io_uring_get_sqe(&ring->uring);
        LOCKSTEP_ASSERT(entry != NULL && write->size <= INT32_MAX);
        io_uring_prep_write(entry, write->file->fd, write->data, (unsigned)write->size, write->offset);
        entry->rw_flags = write->sync ? RWF_DSYNC : 0;
        /* Without IOSQE_ASYNC, some file systems would make the write on the loop's thread. */
        io_uring_sqe_set_flags(entry, IOSQE_ASYNC | (i + 1 < job->writes_count ? IOSQE_IO_LINK : 0));
        io_uring_sqe_set_data64(entry, i);
        ring->results[i] = -ECANCELED;
    }
    ring->began_ns = uv_hrtime();
    int submitted = io_uring_submit(&ring->uring);
    ring->open = submitted > 0 ? (unsigned)submitted : 0;
    ring->broken = ring->open < job->writes_count;
    ring->job = ring->open > 0 ? job : NULL;
    return ring->job != NULL;
}

void disk_ring_submit(struct disk_ring *ring, struct disk_job *job)
{
    struct disk_threads *threads = &ring->disk->threads;
    if (ring->job != NULL) {
        disk_queue_push(&ring->waiting, job);
    } else if (job->writes_count == 0 || threads->log_jobs > 0 || ring->broken || !begin(ring, job)) {
        disk_threads_submit(threads, DISK_LANE_LOG, job);
    }
}

static void collect(struct disk_ring *ring)
{
    struct io_uring_cqe *completion = NULL;
    while (ring->open > 0 && io_uring_peek_cqe(&ring->uring, &completion) == 0) {
        ring->results[completion->user_data] = completion->res;
        ring->open--;
        io_uring_cqe_seen(&ring->uring, completion);
    }
}

/* U3. @return false if the worker must repeat the job. */
static bool judge(struct disk_ring *ring, struct disk_job *job)
{
    for (unsigned i = 0; i < job->writes_count; i++) {
        int result = ring->results[i];
        /* The kernel cancels a write if it may not start a thread. */
        if (result < 0 && result != -ECANCELED && result != -EINTR && result != -EOPNOTSUPP) {
            job->writes[i].error = disk_failed(ring->disk, -result);
            return true;
        }
        if (result != (int)job->writes[i].size) {
            return false;
        }
    }
    return true;
}

void disk_ring_finish(struct disk_ring *ring)
{
    struct disk_threads *threads = &ring->disk->threads;
    struct disk_job *job = ring->job;
    collect(ring);
    if (job == NULL || ring->open > 0) {
        return;
    }
    ring->job = NULL;
    bool is_over = judge(ring, job);
    if (!is_over) {
        disk_threads_submit(threads, DISK_LANE_LOG, job);
    }
    while (ring->waiting.first != NULL) {
        disk_threads_submit(threads, DISK_LANE_LOG, disk_queue_pop(&ring->waiting));
    }
    if (is_over) {
        job->log_write_ns = uv_hrtime() - ring->began_ns;
        disk_job_report(threads, job);
    }
}

static void on_completed(uv_poll_t *handle, int status, int events)
{
    (void)status;
    (void)events;
    disk_ring_finish(handle->data);
}

int disk_real_use_ring(struct disk *disk)
{
    struct disk_real *real = (struct disk_real *)disk;
    struct disk_ring *ring = calloc(1, sizeof *ring);
    LOCKSTEP_ASSERT(ring != NULL && real->ring == NULL);
    /* The flag needs Linux 5.19. There the kernel's threads belong to the process, so the directory
     * stays locked until the last write of a killed node has ended. */
    int error = io_uring_queue_init(DISK_JOB_WRITES_MAX, &ring->uring, IORING_SETUP_COOP_TASKRUN);
    if (error != 0) {
        free(ring);
        return error;
    }
    error = uv_poll_init(real->threads.async.loop, &ring->poll, ring->uring.ring_fd);
    if (error != 0) {
        io_uring_queue_exit(&ring->uring);
        free(ring);
        return error;
    }
    ring->disk = real;
    ring->poll.data = ring;
    (void)uv_poll_start(&ring->poll, UV_READABLE, on_completed); /* nobody else watches it */
    real->ring = ring;
    return 0;
}

static void on_closed(uv_handle_t *handle)
{
    struct disk_ring *ring = handle->data;
    io_uring_queue_exit(&ring->uring);
    free(ring);
}

void disk_ring_close(struct disk_ring *ring)
{
    while (ring->open > 0) {
        struct io_uring_cqe *completion = NULL;
        int error = io_uring_wait_cqe(&ring->uring, &completion);
        LOCKSTEP_ASSERT(error == 0 || error == -EINTR);
        collect(ring);
    }
    uv_close((uv_handle_t *)&ring->poll, on_closed);
}
