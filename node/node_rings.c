/* Starts io_uring for the sockets of clients and for the log, or says why the node works without. */
#include <errno.h>
#include <liburing.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "node/node_internal.h"

/* @return 0 or an errno. */
static int try_ring(void)
{
    struct io_uring ring;
    int result = io_uring_queue_init(1, &ring, 0);
    if (result == 0) {
        result = io_uring_get_events(&ring);
    }
    return result < 0 ? -result : 0;
}

/* A seccomp filter may kill the process for a call that it forbids. So a child makes the first. */
static int probe(void)
{
    int status = 0;
    (void)signal(SIGCHLD, SIG_DFL); /* if our parent has ignored it, waitpid() gets no status */
    pid_t child = fork();
    if (child == 0) {
        (void)prctl(PR_SET_DUMPABLE, 0);
        _exit(try_ring());
    }
    if (child < 0 || TEMP_FAILURE_RETRY(waitpid(child, &status, 0)) < 0) {
        return -errno;
    }
    return WIFEXITED(status) ? -WEXITSTATUS(status) : -EPERM;
}

static const char *cause(int error)
{
    switch (-error) {
    case EPERM:
    case EACCES:
    case ENOSYS:
        return "the kernel or a container profile forbids io_uring";
    case EINVAL:
        return "io_uring needs Linux 5.19 or later";
    default:
        return strerror(-error);
    }
}

void node_rings_probe(struct node *node)
{
    if (node->config->io_uring && prctl(PR_GET_SECCOMP) != 0) {
        node->ring_error = probe();
    }
}

void node_rings_start(struct node *node)
{
    if (!node->config->io_uring) {
        return;
    }
    int error = node->ring_error != 0 ? node->ring_error : stream_batch_start(node->batch);
    error = error != 0 ? error : disk_real_use_ring(node->disk);
    if (error != 0) {
        LOGGER_EVENT(node->logger, LOGGER_INFO, "io_uring_unavailable", LOGGER_TEXT("why", cause(error)));
    }
}
