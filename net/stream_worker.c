/* The thread that computes handshakes. Thousands of them after a failover would block the loop for
 * longer than an election timeout. A stream has at most one job, which limits the queues. */
#include <errno.h>
#include <malloc.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "net/stream_internal.h"

enum {
    OVERLOAD_NS = 500 * 1000 * 1000,
    /* A wave is this many jobs without a quiet second between them. */
    WAVE_JOBS = 512,
    /* The loop charges a job's memory when it gets the job back (stream S6). So the thread waits
     * while this many are done. */
    DONE_MAX = 64,
    /* Every fourth job ignores the priorities. A stranger can fill any queue. */
    FAIR_EVERY = 4,
};

TAILQ_HEAD(job_list, stream_job);

struct stream_worker {
    pthread_t thread;
    /* Not a uv_async_t: with libuv 1.44, the loop spins until a preempted sender runs again. */
    int wake_fd;
    uv_poll_t wake_loop;
    pthread_mutex_t mutex; /* for all below */
    pthread_cond_t wake_thread;
    struct job_list queues[QUEUES_COUNT];
    struct job_list done;
    unsigned done_count;
    unsigned taken; /* counts all around */
    bool stopping;
};

static void dequeue(struct stream_worker *worker, struct stream_job *job)
{
    TAILQ_REMOVE(&worker->queues[job->queue], job, entry);
    job->queued = false;
}

/* Under overload, the newest client goes first. In order of arrival, each client would reach the
 * front just before its timeout, and no handshake would complete. */
static struct stream_job *next_job(struct stream_worker *worker)
{
    bool is_fair = worker->taken % FAIR_EVERY == FAIR_EVERY - 1;
    unsigned first = is_fair ? worker->taken / FAIR_EVERY : 0;
    for (unsigned i = 0; i < QUEUES_COUNT && worker->done_count < DONE_MAX; i++) {
        unsigned queue = (first + i) % QUEUES_COUNT;
        struct stream_job *oldest = TAILQ_FIRST(&worker->queues[queue]);
        if (oldest != NULL) {
            bool overloaded = queue >= QUEUE_NEW && uv_hrtime() - oldest->queued_at_ns > OVERLOAD_NS;
            return overloaded ? TAILQ_LAST(&worker->queues[queue], job_list) : oldest;
        }
    }
    return NULL;
}

static bool stays_quiet(struct stream_worker *worker)
{
    struct timespec until;
    (void)clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_sec++;
    return pthread_cond_clockwait(&worker->wake_thread, &worker->mutex, CLOCK_MONOTONIC, &until) ==
           ETIMEDOUT;
}

static void *work(void *argument)
{
    struct stream_worker *worker = argument;
    uint64_t jobs = 0;
    (void)pthread_mutex_lock(&worker->mutex);
    while (!worker->stopping) {
        struct stream_job *job = next_job(worker);
        if (job != NULL) {
            dequeue(worker, job);
            worker->taken++;
            (void)pthread_mutex_unlock(&worker->mutex);
            job->error = tls_session_handshake(job->session, &job->in, &job->out);
            jobs++;
            (void)pthread_mutex_lock(&worker->mutex);
            TAILQ_INSERT_TAIL(&worker->done, job, entry);
            worker->done_count++;
            (void)pthread_mutex_unlock(&worker->mutex);
            (void)eventfd_write(worker->wake_fd, 1);
            (void)pthread_mutex_lock(&worker->mutex);
        } else if (jobs == 0) {
            (void)pthread_cond_wait(&worker->wake_thread, &worker->mutex);
        } else if (stays_quiet(worker)) {
            (void)pthread_mutex_unlock(&worker->mutex);
            if (jobs >= WAVE_JOBS) {
                (void)malloc_trim(0); /* the buffers of the handshakes have left holes in the heap */
            }
            jobs = 0;
            (void)pthread_mutex_lock(&worker->mutex);
        }
    }
    (void)pthread_mutex_unlock(&worker->mutex);
    return NULL;
}

static void return_jobs(struct stream_worker *worker)
{
    (void)pthread_mutex_lock(&worker->mutex);
    struct stream_job *job = TAILQ_FIRST(&worker->done);
    bool has_waited = worker->done_count == DONE_MAX;
    TAILQ_INIT(&worker->done);
    worker->done_count = 0;
    (void)pthread_mutex_unlock(&worker->mutex);
    if (has_waited) {
        (void)pthread_cond_signal(&worker->wake_thread);
    }
    while (job != NULL) {
        struct stream_job *next = TAILQ_NEXT(job, entry);
        stream_handshake_resume(job->stream);
        job = next;
    }
}

static void on_wake(uv_poll_t *handle, int status, int events)
{
    struct stream_worker *worker = handle->data;
    eventfd_t count = 0;
    (void)status;
    (void)events;
    (void)eventfd_read(worker->wake_fd, &count);
    return_jobs(worker);
}

void stream_worker_submit(struct stream_worker *worker, struct stream_job *job)
{
    job->queued_at_ns = uv_hrtime();
    (void)pthread_mutex_lock(&worker->mutex);
    LOCKSTEP_ASSERT(!worker->stopping);
    job->queued = true;
    TAILQ_INSERT_TAIL(&worker->queues[job->queue], job, entry);
    (void)pthread_mutex_unlock(&worker->mutex);
    (void)pthread_cond_signal(&worker->wake_thread);
}

bool stream_worker_cancel(struct stream_worker *worker, struct stream_job *job)
{
    (void)pthread_mutex_lock(&worker->mutex);
    bool queued = job->queued;
    if (queued) {
        dequeue(worker, job);
    }
    (void)pthread_mutex_unlock(&worker->mutex);
    return queued;
}

/* The streams of the remaining jobs are closing. They only wait to get their jobs back. */
static void on_closed(uv_handle_t *handle)
{
    struct stream_worker *worker = handle->data;
    for (unsigned i = 0; i < QUEUES_COUNT; i++) {
        TAILQ_CONCAT(&worker->done, &worker->queues[i], entry);
    }
    return_jobs(worker);
    (void)close(worker->wake_fd);
    (void)pthread_cond_destroy(&worker->wake_thread);
    (void)pthread_mutex_destroy(&worker->mutex);
    free(worker);
}

struct stream_worker *stream_worker_create(uv_loop_t *loop)
{
    sigset_t all;
    sigset_t before;
    struct stream_worker *worker = calloc(1, sizeof *worker);
    int fd = worker == NULL ? -1 : eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (fd < 0 || uv_poll_init(loop, &worker->wake_loop, fd) != 0) {
        if (fd >= 0) {
            (void)close(fd);
        }
        free(worker);
        return NULL;
    }
    worker->wake_loop.data = worker;
    worker->wake_fd = fd;
    (void)uv_poll_start(&worker->wake_loop, UV_READABLE, on_wake); /* nobody else watches `fd` */
    (void)pthread_mutex_init(&worker->mutex, NULL);
    (void)pthread_cond_init(&worker->wake_thread, NULL);
    for (unsigned i = 0; i < QUEUES_COUNT; i++) {
        TAILQ_INIT(&worker->queues[i]);
    }
    TAILQ_INIT(&worker->done);
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    int error = pthread_create(&worker->thread, NULL, work, worker);
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (error != 0) {
        uv_close((uv_handle_t *)&worker->wake_loop, on_closed);
        return NULL;
    }
    (void)pthread_setname_np(worker->thread, "tls-handshake");
    return worker;
}

void stream_worker_close(struct stream_worker *worker)
{
    if (worker == NULL) {
        return;
    }
    (void)pthread_mutex_lock(&worker->mutex);
    worker->stopping = true;
    (void)pthread_mutex_unlock(&worker->mutex);
    (void)pthread_cond_signal(&worker->wake_thread);
    (void)pthread_join(worker->thread, NULL);
    uv_close((uv_handle_t *)&worker->wake_loop, on_closed);
}
