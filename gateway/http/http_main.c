/* The process lockstep-http: its sockets, its share of the machine, and its signals. */
#include <err.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

#include "common/assert.h"
#include "gateway/http/http_arguments.h"
#include "gateway/http/upstream.h"

enum { LISTENER_FD = 3, NODE_FD = 4 }; /* as node/http_child.h passes them */
enum { NICENESS = 10, OTHER_FILES = 64 };

static void on_node_lost(const char *why)
{
    errx(HTTP_EXIT_FAILED, "lost the connection to lockstepd: %s", why);
}

/* If processors or memory are scarce, the node must get them. */
static void become_child(void)
{
    if (uv_guess_handle(LISTENER_FD) != UV_TCP || uv_guess_handle(NODE_FD) != UV_NAMED_PIPE) {
        errx(HTTP_EXIT_USAGE, "--supervised is for lockstepd; use --listen and --node");
    }
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    (void)setpriority(PRIO_PROCESS, 0, getpriority(PRIO_PROCESS, 0) + NICENESS);
    /* The node's protection from the OOM killer is inherited. */
    char sign = 0;
    int fd = open("/proc/self/oom_score_adj", O_RDWR | O_CLOEXEC);
    if (fd < 0 || pread(fd, &sign, 1, 0) != 1 || (sign == '-' && write(fd, "0", 1) != 1)) {
        warn("cannot reset oom_score_adj");
    }
    if (fd >= 0) {
        (void)close(fd);
    }
}

static void fit_open_files(struct http_limits *limits)
{
    struct rlimit files;
    int error = getrlimit(RLIMIT_NOFILE, &files);
    LOCKSTEP_ASSERT(error == 0);
    if (setrlimit(RLIMIT_NOFILE, &(struct rlimit){files.rlim_max, files.rlim_max}) == 0) {
        files.rlim_cur = files.rlim_max;
    }
    rlim_t room = files.rlim_cur > OTHER_FILES + HTTP_FILES_PER_CONNECTION
                      ? (files.rlim_cur - OTHER_FILES) / HTTP_FILES_PER_CONNECTION
                      : 1;
    if (room < limits->connections_max) {
        limits->connections_max = (unsigned)room;
        warnx("the limit of open files (ulimit -n) allows only %u connections", (unsigned)room);
    }
}

static int open_listener(const struct host_port *address)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    struct addrinfo *found = NULL;
    char port[8];
    (void)snprintf(port, sizeof(port), "%u", address->port);
    int error = getaddrinfo(address->host, port, &hints, &found);
    if (error != 0) {
        errx(HTTP_EXIT_ADDRESS, "cannot resolve %s: %s", address->host, gai_strerror(error));
    }
    struct sockaddr_storage bound;
    socklen_t size = found->ai_addrlen;
    memcpy(&bound, found->ai_addr, size);
    freeaddrinfo(found);
    int fd = socket(bound.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) != 0 ||
        bind(fd, (void *)&bound, size) != 0 || listen(fd, SOMAXCONN) != 0 ||
        getsockname(fd, (void *)&bound, &size) != 0) {
        err(HTTP_EXIT_ADDRESS, "cannot listen on %s port %s", address->host, port);
    }
    (void)getnameinfo((void *)&bound, size, NULL, 0, port, sizeof(port), NI_NUMERICSERV);
    warnx("listening on %s port %s", address->host, port);
    return fd;
}

static void on_signal(uv_signal_t *handle, int number)
{
    (void)number;
    uv_stop(handle->loop);
}

static void stop_at(uv_loop_t *loop, uv_signal_t *handle, int number)
{
    int error = uv_signal_init(loop, handle);
    error |= uv_signal_start(handle, on_signal, number);
    LOCKSTEP_ASSERT(error == 0);
}

int main(int argc, char **argv)
{
    struct http_arguments arguments;
    http_arguments_parse(argc, argv, &arguments);
    struct upstream_options node = {
        .fd = -1, .address = arguments.node, .fresh_ms = UPSTREAM_FRESH_MS};
    if (arguments.supervised) {
        become_child();
        node.fd = NODE_FD;
        node.lost = on_node_lost;
    }
    fit_open_files(&arguments.limits);
    (void)signal(SIGPIPE, SIG_IGN);
    (void)signal(SIGHUP, SIG_IGN); /* `systemctl kill` sends it to the node and its child */

    uv_loop_t *loop = uv_default_loop();
    if (loop == NULL) {
        errx(HTTP_EXIT_FAILED, "cannot create the event loop");
    }
    uv_signal_t terminate;
    uv_signal_t interrupt;
    stop_at(loop, &terminate, SIGTERM);
    stop_at(loop, &interrupt, SIGINT);
    int listener = arguments.supervised ? LISTENER_FD : open_listener(&arguments.listen);
    struct upstream *upstream = upstream_create(loop, &node);
    struct http_server *server = http_server_create(loop, &arguments.limits, upstream);
    if (server == NULL) {
        errx(HTTP_EXIT_FAILED, "cannot start libmicrohttpd");
    }
    int error = http_server_listen(server, listener);
    if (error != 0) {
        errx(HTTP_EXIT_ADDRESS, "cannot listen: %s", uv_strerror(error));
    }
    (void)uv_run(loop, UV_RUN_DEFAULT);

    uv_close((uv_handle_t *)&terminate, NULL);
    uv_close((uv_handle_t *)&interrupt, NULL);
    http_server_close(server);
    upstream_close(upstream);
    (void)uv_run(loop, UV_RUN_DEFAULT);
    http_server_free(server);
    upstream_free(upstream);
    error = uv_loop_close(loop);
    LOCKSTEP_ASSERT(error == 0);
    return HTTP_EXIT_OK;
}
