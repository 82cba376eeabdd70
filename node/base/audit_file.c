/* Queues the lines of the audit log and writes them in a thread (audit_file.h). */
#include "node/base/audit_file.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/buffer.h"

enum { CLOSE_SECONDS = 2, COMPLAIN_MS = 10 * 1000 };

struct audit_file {
    const char *path;
    struct logger *logger;
    struct logger_limit complaints;
    pthread_t thread;
    int fd;                      /* the thread's, */
    struct proto_buffer writing; /* and this, */
    bool torn;                   /* and whether the file ends within a line */

    pthread_mutex_t mutex; /* for the rest */
    pthread_cond_t changed;
    struct proto_buffer queue;
    uint64_t lost;     /* since the start */
    uint64_t reported; /* `lost` in the last line about it */
    int error;         /* why the last line was lost */
    bool closing;
};

static int open_path(const char *path)
{
    /* Without O_NONBLOCK, a named pipe that nobody reads would block the start. */
    int fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NONBLOCK, 0640);
    if (fd >= 0) {
        (void)fcntl(fd, F_SETFL, O_APPEND);
    }
    return fd;
}

/* F2. If no new file can be made, the old one stays in use. */
static void follow_rotation(struct audit_file *file)
{
    struct stat named;
    struct stat opened;
    if (file->path[0] == '\0' || (stat(file->path, &named) == 0 && fstat(file->fd, &opened) == 0 &&
                                  named.st_dev == opened.st_dev && named.st_ino == opened.st_ino)) {
        return;
    }
    int fd = open_path(file->path);
    if (fd >= 0) {
        (void)close(file->fd);
        file->fd = fd;
    }
}

/* @return how many lines were not written; then errno says why. */
static uint64_t write_lines(struct audit_file *file)
{
    const uint8_t *at = file->writing.data;
    const uint8_t *end = at + file->writing.size;
    follow_rotation(file);
    ssize_t written = file->torn ? write(file->fd, "\n", 1) : 1;
    file->torn = written <= 0;
    while (written > 0 && at < end) {
        written = write(file->fd, at, (size_t)(end - at));
        if (written > 0) {
            at += written;
            file->torn = at[-1] != '\n';
        }
    }
    uint64_t lost = 0;
    for (; at < end; at++) {
        lost += *at == '\n';
    }
    return lost;
}

static void *thread_main(void *argument)
{
    struct audit_file *file = argument;
    (void)pthread_mutex_lock(&file->mutex);
    while (file->queue.size > 0 || !file->closing) {
        if (file->queue.size == 0) {
            (void)pthread_cond_wait(&file->changed, &file->mutex);
            continue;
        }
        struct proto_buffer full = file->queue;
        file->queue = file->writing;
        file->writing = full;
        proto_buffer_clear(&file->queue);
        (void)pthread_mutex_unlock(&file->mutex);
        uint64_t lost = write_lines(file);
        int error = errno;
        (void)pthread_mutex_lock(&file->mutex);
        if (lost > 0) {
            file->lost += lost;
            file->error = error;
        }
    }
    (void)pthread_mutex_unlock(&file->mutex);
    return NULL;
}

static void file_free(struct audit_file *file)
{
    if (file->fd >= 0) {
        (void)close(file->fd);
    }
    proto_buffer_done(&file->queue);
    proto_buffer_done(&file->writing);
    free(file);
}

struct audit_file *audit_file_open(const char *path, struct logger *logger)
{
    struct audit_file *file = malloc(sizeof *file);
    if (file == NULL) {
        return NULL;
    }
    *file = (struct audit_file){.path = path,
                                .logger = logger,
                                .complaints = {.window_ms = COMPLAIN_MS, .burst = 1},
                                .mutex = PTHREAD_MUTEX_INITIALIZER,
                                .changed = PTHREAD_COND_INITIALIZER};
    proto_buffer_init(&file->queue, AUDIT_QUEUE_BYTES_MAX);
    proto_buffer_init(&file->writing, AUDIT_QUEUE_BYTES_MAX);
    file->fd = path[0] == '\0' ? fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1) : open_path(path);
    int error = errno;
    if (file->fd >= 0) {
        sigset_t all;
        sigset_t before;
        (void)sigfillset(&all);
        (void)pthread_sigmask(SIG_SETMASK, &all, &before);
        error = pthread_create(&file->thread, NULL, thread_main, file);
        (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    }
    if (error != 0) {
        file_free(file);
        errno = error;
        return NULL;
    }
    return file;
}

/* With the mutex. */
static bool enqueue(struct audit_file *file, uint64_t wall_ms, const char *event,
                    const struct logger_field *fields, size_t count)
{
    char line[LOGGER_LINE_BYTES_MAX];
    size_t size = logger_format(file->logger->format, wall_ms, LOGGER_INFO, event, fields, count, line);
    return proto_buffer_append(&file->queue, line, size);
}

static void complain(struct audit_file *file, uint64_t lost, int error)
{
    LOGGER_EVENT(file->logger, LOGGER_ERROR, "audit_lines_lost", LOGGER_NUMBER("total", lost),
                 LOGGER_TEXT("detail", error == ENOBUFS ? "the audit log is written too slowly" : strerror(error)));
}

void audit_file_event(struct audit_file *file, const char *event, const struct logger_field *fields, size_t count)
{
    uint64_t wall_ms = logger_wall_ms();
    uint64_t suppressed = 0;
    (void)pthread_mutex_lock(&file->mutex);
    uint64_t lost = file->lost;
    int error = file->error;
    bool has_news = lost > file->reported; /* F1 */
    if (has_news && enqueue(file, wall_ms, "audit_lines_lost", LOGGER_FIELDS(LOGGER_NUMBER("total", lost)))) {
        file->reported = lost;
    }
    if (!enqueue(file, wall_ms, event, fields, count)) {
        file->lost++;
        file->error = ENOBUFS;
    }
    (void)pthread_cond_signal(&file->changed);
    (void)pthread_mutex_unlock(&file->mutex);
    if (has_news && logger_limit_pass(&file->complaints, wall_ms, &suppressed)) {
        complain(file, lost, error);
    }
}

void audit_file_close(struct audit_file *file)
{
    if (file == NULL) {
        return;
    }
    (void)pthread_mutex_lock(&file->mutex);
    file->closing = true;
    (void)pthread_cond_signal(&file->changed);
    (void)pthread_mutex_unlock(&file->mutex);
    struct timespec until = {.tv_sec = (time_t)(logger_wall_ms() / 1000 + CLOSE_SECONDS)};
    if (pthread_timedjoin_np(file->thread, NULL, &until) != 0) {
        LOGGER_EVENT(file->logger, LOGGER_ERROR, "audit_lines_lost",
                     LOGGER_TEXT("detail", "the node stops before the audit log has taken its last lines"));
        (void)pthread_detach(file->thread); /* it keeps the memory until the process ends */
        return;
    }
    if (file->lost > file->reported) {
        complain(file, file->lost, file->error);
    }
    file_free(file);
}
