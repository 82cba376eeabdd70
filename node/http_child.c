/* Supervises lockstep-http (http_child.h). */
#include "node/http_child.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/assert.h"
#include "node/base/address.h"
#include "node/metrics/metrics.h"
#include "node/node_internal.h"

enum {
    LISTENER_FD = 3,
    NODE_FD = 4,
    BACKLOG = 1024,
    BIND_ATTEMPTS = 50,
    BIND_PAUSE_MS = 10,
    PAUSE_MS_MIN = 100,
    PAUSE_MS_MAX = 5000, /* a child that ran for so long starts again after the shortest pause */
};

/* ---- the process ---- */

static void on_restart(uv_timer_t *timer);

static void restart_later(struct node *node, const char *why, const char *output)
{
    struct http_child *child = &node->http;
    if (node->phase != NODE_RUNNING) {
        return;
    }
    if (uv_now(&node->uv) - child->started_ms >= PAUSE_MS_MAX) {
        child->pause_ms = PAUSE_MS_MIN;
    }
    LOGGER_EVENT(node->logger, LOGGER_WARNING, "http_ended", LOGGER_TEXT("why", why),
                 LOGGER_TEXT("output", output), LOGGER_NUMBER("restart_ms", child->pause_ms));
    core_metrics(node->core)->http_restarts_total[0]++;
    (void)uv_timer_start(&child->restart, on_restart, child->pause_ms, 0);
    child->pause_ms = 2 * child->pause_ms < PAUSE_MS_MAX ? 2 * child->pause_ms : PAUSE_MS_MAX;
}

/* Not uv_spawn(): it forks, and copying the page tables of a large state stalls the loop.
 * @return 0 or an errno. */
static int spawn(struct http_child *child, int connection, int errors)
{
    char option[] = "--supervised";
    char *arguments[] = {child->path, option, NULL};
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    LOCKSTEP_ASSERT(child->listener > NODE_FD && connection > NODE_FD); /* the loop has those */
    int error = posix_spawn_file_actions_init(&files);
    error |= posix_spawn_file_actions_adddup2(&files, errors, STDOUT_FILENO);
    error |= posix_spawn_file_actions_adddup2(&files, errors, STDERR_FILENO);
    error |= posix_spawn_file_actions_adddup2(&files, child->listener, LISTENER_FD);
    error |= posix_spawn_file_actions_adddup2(&files, connection, NODE_FD);
    error |= posix_spawn_file_actions_addclosefrom_np(&files, NODE_FD + 1);
    error |= posix_spawnattr_init(&attributes);
    /* After Ctrl-C, it goes on answering while the node shuts down. */
    error |= posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP);
    LOCKSTEP_ASSERT(error == 0);
    pid_t pid = 0;
    error = posix_spawn(&pid, child->path, &files, &attributes, arguments, environ);
    child->pid = error == 0 ? pid : 0;
    (void)posix_spawnattr_destroy(&attributes);
    (void)posix_spawn_file_actions_destroy(&files);
    return error;
}

/* @return 0 or an errno. */
static int start(struct node *node)
{
    struct http_child *child = &node->http;
    int errors[2];
    int pair[2];
    int error = 0;
    if (pipe2(errors, O_CLOEXEC | O_NONBLOCK) != 0) {
        return errno;
    }
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, pair) != 0) {
        error = errno;
        goto close_pipe;
    }
    error = spawn(child, pair[1], errors[1]);
    (void)close(pair[1]);
    if (error != 0) {
        goto close_pair;
    }
    (void)close(errors[1]);
    child->errors = errors[0];
    /* If this fails, the child finds its connection closed, and ends. */
    child->connection = connections_adopt(node->connections, pair[0], "lockstep-http");
    if (child->connection != 0) {
        core_connection_monitors(node->core, child->connection);
    }
    return 0;

close_pair:
    (void)close(pair[0]);
close_pipe:
    (void)close(errors[0]);
    (void)close(errors[1]);
    return error;
}

static void on_restart(uv_timer_t *timer)
{
    struct node *node = timer->data;
    if (node->phase != NODE_RUNNING) {
        return;
    }
    node->http.started_ms = uv_now(&node->uv);
    int error = start(node);
    if (error != 0) {
        restart_later(node, "it could not be started", strerror(error));
        return;
    }
    LOGGER_EVENT(node->logger, LOGGER_INFO, "http_started",
                 LOGGER_TEXT("http_listen", node->http.address),
                 LOGGER_NUMBER("pid", (uint64_t)node->http.pid));
}

static void on_sigchld(uv_signal_t *handle, int number)
{
    struct node *node = handle->data;
    struct http_child *child = &node->http;
    int status = 0;
    (void)number;
    if (child->pid == 0 || waitpid(child->pid, &status, WNOHANG) != child->pid) {
        return;
    }
    child->pid = 0;
    char output[LOGGER_VALUE_BYTES_MAX];
    ssize_t size = read(child->errors, output, sizeof(output) - 1); /* H3 */
    output[size > 0 ? size : 0] = '\0';
    (void)close(child->errors);
    char why[32];
    (void)snprintf(why, sizeof(why), "%s %d", WIFSIGNALED(status) ? "signal" : "exit code",
                   WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
    restart_later(node, why, output);
}

void http_child_connection_closed(struct node *node, uint64_t connection)
{
    if (node->http.pid != 0 && connection == node->http.connection) {
        (void)kill(node->http.pid, SIGKILL); /* the pid is ours until waitpid() */
    }
}

/* ---- opening and closing ---- */

/* Beside lockstepd, so that both are of one version. */
static bool find_program(struct node *node)
{
    static const char name[] = "/lockstep-http";
    char *path = node->http.path;
    size_t size = sizeof(node->http.path) - sizeof(name);
    char *slash = uv_exepath(path, &size) == 0 ? strrchr(path, '/') : NULL;
    if (slash == NULL) {
        (void)snprintf(node->message, sizeof(node->message),
                       "cannot read /proc/self/exe to find lockstep-http; mount /proc");
        return false;
    }
    memcpy(slash, name, sizeof(name));
    if (access(path, X_OK) != 0) {
        (void)snprintf(node->message, sizeof(node->message),
                       "cannot run %.1024s: %s; install it, or remove the setting http-listen",
                       path, strerror(errno));
        return false;
    }
    return true;
}

/* After a node was killed, its child keeps the port for a moment. */
static int bind_patiently(int fd, const struct sockaddr_storage *address)
{
    for (int attempt = 1; bind(fd, (const void *)address, sizeof(*address)) != 0; attempt++) {
        if (errno != EADDRINUSE || attempt == BIND_ATTEMPTS) {
            return -1;
        }
        (void)poll(NULL, 0, BIND_PAUSE_MS);
    }
    return 0;
}

static bool open_listener(struct node *node)
{
    const char *text = node->config->http_listen.text;
    const int on = 1;
    struct address address;
    union {
        struct sockaddr_storage any;
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
    } bound;
    socklen_t size = sizeof(bound);
    bool parsed = address_parse(text, &address);
    LOCKSTEP_ASSERT(parsed);
    if (!address_resolve(&address, &bound.any, node->message, sizeof(node->message))) {
        return false;
    }
    int fd = socket(bound.any.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) != 0 ||
        bind_patiently(fd, &bound.any) != 0 || listen(fd, BACKLOG) != 0 ||
        getsockname(fd, (void *)&bound, &size) != 0) {
        (void)snprintf(node->message, sizeof(node->message),
                       "cannot listen for HTTP on %s: %s; choose another address with --http-listen",
                       text, strerror(errno));
        if (fd >= 0) {
            (void)close(fd);
        }
        return false;
    }
    address.port = ntohs(bound.any.ss_family == AF_INET6 ? bound.v6.sin6_port : bound.v4.sin_port);
    address_format(&address, node->http.address, sizeof(node->http.address));
    node->http.listener = fd;
    return true;
}

enum node_exit http_child_open(struct node *node)
{
    struct http_child *child = &node->http;
    if (node->config->http_listen.text[0] == '\0') {
        return NODE_EXIT_OK;
    }
    if (!find_program(node)) {
        return NODE_EXIT_SETTINGS;
    }
    if (!open_listener(node)) {
        return NODE_EXIT_ADDRESS;
    }
    int error = uv_signal_init(&node->uv, &child->sigchld);
    error |= uv_signal_start(&child->sigchld, on_sigchld, SIGCHLD);
    error |= uv_timer_init(&node->uv, &child->restart);
    error |= uv_timer_start(&child->restart, on_restart, 0, 0);
    LOCKSTEP_ASSERT(error == 0);
    child->sigchld.data = node;
    child->restart.data = node;
    child->pause_ms = PAUSE_MS_MIN;
    child->is_open = true;
    return NODE_EXIT_OK;
}

void http_child_close(struct node *node)
{
    struct http_child *child = &node->http;
    if (!child->is_open) {
        return;
    }
    if (child->pid != 0) {
        (void)kill(child->pid, SIGKILL); /* it has nothing to save */
        (void)TEMP_FAILURE_RETRY(waitpid(child->pid, NULL, 0));
        (void)close(child->errors);
        child->pid = 0;
    }
    (void)close(child->listener);
    uv_close((uv_handle_t *)&child->sigchld, NULL);
    uv_close((uv_handle_t *)&child->restart, NULL);
    child->is_open = false;
}
