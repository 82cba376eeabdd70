/* A library that is preloaded into lockstepd and plants a fault: the node answers before it has written. Its last writes
 * to the log stay in memory, so SIGKILL loses them. The suite must notice that.
 *
 * The node writes its log in two ways, with pwrite() and through io_uring. Both go into one queue, which keeps their
 * order. What reaches the disk is therefore a whole log, only an older one. */
#include <dlfcn.h>
#include <fcntl.h>
#include <liburing.h>
#include <limits.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The first writes of a process are never late: a node that has lost its cluster's formation would not start again. */
enum { PROMPT_WRITES = 100, LATE_WRITES_MAX = 200 };

struct late_write {
    int fd; /* a duplicate, because the node may close its own */
    void *data;
    size_t size;
    off_t offset;
};

static pthread_once_t once = PTHREAD_ONCE_INIT;
static ssize_t (*real_pwrite)(int, const void *, size_t, off_t);
static int (*real_submit)(struct io_uring *);
static int null_fd;

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct late_write queue[LATE_WRITES_MAX];
static uint64_t writes_count;

static void require(bool holds)
{
    if (!holds) {
        perror("late_writes");
        abort();
    }
}

static void set_up(void)
{
    *(void **)&real_pwrite = dlsym(RTLD_NEXT, "pwrite");
    *(void **)&real_submit = dlsym(RTLD_NEXT, "io_uring_submit");
    null_fd = open("/dev/null", O_WRONLY | O_CLOEXEC);
    require(null_fd >= 0);
}

static bool is_log(int fd)
{
    char link[32];
    char path[PATH_MAX] = "";
    (void)snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    return readlink(link, path, sizeof path - 1) > 0 && strstr(path, "/data/log/") != NULL;
}

/* The node fills a new segment with zeros before it writes records there. */
static bool is_filling(const uint8_t *data, size_t size)
{
    return size == 0 || (data[0] == 0 && memcmp(data, data + 1, size - 1) == 0);
}

/* Takes the place of the oldest write, which goes to the disk now. @return false if the caller must write. */
static bool keep(int fd, const void *data, size_t size, off_t offset)
{
    if (is_filling(data, size) || !is_log(fd)) {
        return false;
    }
    (void)pthread_mutex_lock(&mutex);
    bool is_late = ++writes_count > PROMPT_WRITES;
    if (is_late) {
        struct late_write *slot = &queue[writes_count % LATE_WRITES_MAX];
        if (slot->data != NULL) {
            require(real_pwrite(slot->fd, slot->data, slot->size, slot->offset) == (ssize_t)slot->size);
            (void)close(slot->fd);
            free(slot->data);
        }
        *slot = (struct late_write){fcntl(fd, F_DUPFD_CLOEXEC, 0), malloc(size), size, offset};
        require(slot->fd >= 0 && slot->data != NULL);
        memcpy(slot->data, data, size);
    }
    (void)pthread_mutex_unlock(&mutex);
    return is_late;
}

ssize_t pwrite64(int fd, const void *buf, size_t n, off64_t offset)
{
    (void)pthread_once(&once, set_up);
    return keep(fd, buf, n, offset) ? (ssize_t)n : real_pwrite(fd, buf, n, offset);
}

ssize_t pwrite(int fd, const void *buf, size_t n, off_t offset)
{
    return pwrite64(fd, buf, n, offset);
}

/* The ring still makes the write and reports its success, but to /dev/null. */
int io_uring_submit(struct io_uring *ring)
{
    (void)pthread_once(&once, set_up);
    for (unsigned at = ring->sq.sqe_head; at != ring->sq.sqe_tail; at++) {
        struct io_uring_sqe *entry = &ring->sq.sqes[at & ring->sq.ring_mask];
        const void *data = NULL;
        memcpy((void *)&data, &entry->addr, sizeof data);
        if (entry->opcode == IORING_OP_WRITE && keep(entry->fd, data, entry->len, (off_t)entry->off)) {
            entry->fd = null_fd;
        }
    }
    return real_submit(ring);
}
