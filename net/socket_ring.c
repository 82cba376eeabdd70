/* See socket_ring.h. liburing is loaded at run time, so that programs start without it. */
#include "net/socket_ring.h"

#include <errno.h>
#include <sys/socket.h>

#include "common/assert.h"

#ifdef LOCKSTEP_HAVE_URING

#include <dlfcn.h>
#include <liburing.h>
#include <stdlib.h>

enum { TRANSFERS_MIN = 3 }; /* fewer are cheaper without the ring */

struct socket_ring {
    struct io_uring uring;
    bool broken;
    void *library;
    int (*queue_init)(unsigned entries, struct io_uring *uring, unsigned flags);
    int (*submit)(struct io_uring *uring);
    int (*enter)(unsigned fd, unsigned submit, unsigned complete, unsigned flags, sigset_t *mask);
    void (*queue_exit)(struct io_uring *uring);
};

static bool load(struct socket_ring *ring)
{
    ring->library = dlopen("liburing.so.2", RTLD_NOW | RTLD_LOCAL);
    if (ring->library == NULL) {
        return false;
    }
    *(void **)&ring->queue_init = dlsym(ring->library, "io_uring_queue_init");
    *(void **)&ring->submit = dlsym(ring->library, "io_uring_submit");
    *(void **)&ring->enter = dlsym(ring->library, "io_uring_enter"); /* since liburing 2.3 */
    *(void **)&ring->queue_exit = dlsym(ring->library, "io_uring_queue_exit");
    return ring->queue_init != NULL && ring->submit != NULL && ring->enter != NULL &&
           ring->queue_exit != NULL;
}

static void unload(struct socket_ring *ring)
{
    if (ring->library != NULL) {
        (void)dlclose(ring->library);
    }
    free(ring);
}

int socket_ring_create(struct socket_ring **ret_ring)
{
    struct socket_ring *ring = calloc(1, sizeof *ring);
    if (ring == NULL) {
        return -ENOMEM;
    }
    unsigned flags = IORING_SETUP_SUBMIT_ALL | IORING_SETUP_COOP_TASKRUN; /* Linux 5.19 */
    int error =
        load(ring) ? ring->queue_init(SOCKET_RING_TRANSFERS_MAX, &ring->uring, flags) : -ELIBACC;
    if (error != 0) {
        unload(ring);
        return error;
    }
    *ret_ring = ring;
    return 0;
}

void socket_ring_free(struct socket_ring *ring)
{
    if (ring != NULL) {
        ring->queue_exit(&ring->uring);
        unload(ring);
    }
}

static void collect(struct socket_ring *ring, struct socket_transfer *transfers, unsigned count)
{
    while (io_uring_cq_ready(&ring->uring) < count) {
        int error = ring->enter((unsigned)ring->uring.ring_fd, 0, count, IORING_ENTER_GETEVENTS, NULL);
        LOCKSTEP_ASSERT(error >= 0 || error == -EINTR); /* the kernel still has our buffers */
    }
    unsigned head = 0;
    const struct io_uring_cqe *completion = NULL;
    io_uring_for_each_cqe(&ring->uring, head, completion)
    {
        transfers[completion->user_data].result = completion->res;
    }
    io_uring_cq_advance(&ring->uring, count);
}

/* @return how many of the first transfers it has made. */
static unsigned transfer_together(struct socket_ring *ring, enum socket_direction direction,
                                  struct socket_transfer *transfers, unsigned count)
{
    if (count < TRANSFERS_MIN || ring->broken) {
        return 0;
    }
    for (unsigned i = 0; i < count; i++) {
        const struct socket_transfer *it = &transfers[i];
        struct io_uring_sqe *entry = io_uring_get_sqe(&ring->uring);
        LOCKSTEP_ASSERT(entry != NULL);
        if (direction == SOCKET_SEND) {
            io_uring_prep_send(entry, it->fd, it->data, it->size, MSG_DONTWAIT | MSG_NOSIGNAL);
        } else {
            io_uring_prep_recv(entry, it->fd, it->data, it->size, MSG_DONTWAIT);
        }
        io_uring_sqe_set_data64(entry, i);
    }
    int result = ring->submit(&ring->uring);
    unsigned submitted = result > 0 ? (unsigned)result : 0;
    ring->broken = submitted < count; /* the others stay in its queue, and must never run */
    collect(ring, transfers, submitted);
    return submitted;
}

#else

int socket_ring_create(struct socket_ring **ret_ring)
{
    (void)ret_ring;
    return -ELIBACC;
}

void socket_ring_free(struct socket_ring *ring)
{
    (void)ring;
}

#define transfer_together(ring, direction, transfers, count) ((void)(ring), 0U)

#endif

void socket_ring_transfer(struct socket_ring *ring, enum socket_direction direction,
                          struct socket_transfer *transfers, unsigned count)
{
    LOCKSTEP_ASSERT(count <= SOCKET_RING_TRANSFERS_MAX);
    for (unsigned i = transfer_together(ring, direction, transfers, count); i < count; i++) {
        struct socket_transfer *it = &transfers[i];
        ssize_t size = direction == SOCKET_SEND
                           ? send(it->fd, it->data, it->size, MSG_DONTWAIT | MSG_NOSIGNAL)
                           : recv(it->fd, it->data, it->size, MSG_DONTWAIT);
        it->result = size >= 0 ? (int)size : -errno;
    }
}
