/* The HTTP server with its clients and its node, on socketpairs.
 *
 * The input is what a client sends. The byte 0xff ends a piece, and the byte behind it chooses the
 * next step: another client, a client that leaves, or what the node does.
 *
 *  F1  Whatever a client receives begins with a status line.
 *  F2  Afterwards a new client gets an answer: 200, unless the node has sent garbage.
 *  F3  The node never has two unanswered questions (upstream U1).
 *  F4  The server closes in any state, and leaves no handle, descriptor or memory behind. */
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "common/assert.h"
#include "gateway/http/http_server.h"
#include "gateway/http/upstream.h"
#include "protocol/decode.h"
#include "protocol/encode.h"
#include "protocol/frame.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { CLIENTS = 4, CONNECTIONS_MAX = 3, STEPS_MAX = 32, TURNS_MAX = 100000, REPEATS = 40 };
enum step { SEND, REPEAT, HALF_CLOSE, CLOSE, TOGGLE_READING, TOGGLE_NODE, HEALTH, GARBAGE, STEPS };

struct client {
    int fd; /* 0: not connected */
    bool is_deaf;
    char status[sizeof("HTTP/1.1 200")];
};

struct world {
    uv_loop_t *loop;
    struct http_server *server;
    struct client clients[CLIENTS];
    int node;
    bool greeted, node_stalls, node_is_broken;
    uint8_t health;
};

static uint8_t bytes[64 * 1024];

static int connect_pair(int *ret_other)
{
    int pair[2];
    int error = socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair);
    LOCKSTEP_ASSERT(error == 0);
    *ret_other = pair[1];
    return pair[0];
}

static bool play_node(struct world *world)
{
    static const uint8_t text[20000];
    ssize_t size = world->node_stalls ? 0 : read(world->node, bytes, sizeof(bytes));
    if (size <= 0 || world->node_is_broken) {
        return false;
    }
    struct proto_buffer out;
    struct proto_bytes body;
    size_t taken = 0;
    proto_buffer_init(&out, sizeof(bytes));
    (void)proto_frame_take(bytes, (size_t)size, sizeof(bytes), &out, &body, &taken);
    LOCKSTEP_ASSERT(taken == (size_t)size); /* F3 */
    size_t begin = proto_frame_begin(&out);
    if (world->greeted) {
        struct proto_request request;
        struct proto_error error;
        bool decoded = proto_decode_request(body, 2, &request, &error);
        LOCKSTEP_ASSERT(decoded);
        struct proto_reply reply = {.kind = request.kind, .id = request.id};
        uint8_t health = world->health;
        reply.body.metrics = (struct proto_metrics_reply){
            !(health & 1), !(health & 2), !(health & 4), {&health, 1}, {text, sizeof(text)}};
        if (health & 8) {
            reply.status = PROTO_STATUS_OVERLOADED;
            reply.body.refusal = (struct proto_refusal){.detail = {&health, 1}};
        }
        proto_encode_reply(&out, 2, &reply);
    } else {
        proto_encode_hello_reply(&out,
                                 &(struct proto_hello_reply){.version = 2, .heartbeat_ms = 60000});
    }
    world->greeted = true;
    (void)proto_frame_end(&out, begin, true);
    (void)send(world->node, out.data, out.size, MSG_NOSIGNAL);
    proto_buffer_done(&out);
    return true;
}

static bool play_client(struct client *client)
{
    ssize_t size = client->fd == 0 || client->is_deaf ? 0 : read(client->fd, bytes, sizeof(bytes));
    if (size > 0 && client->status[0] == '\0') {
        LOCKSTEP_ASSERT(size >= (ssize_t)sizeof(client->status));
        LOCKSTEP_ASSERT(memcmp(bytes, "HTTP/1.", 7) == 0); /* F1 */
        memcpy(client->status, bytes, sizeof(client->status) - 1);
    }
    return size > 0;
}

/* Until nobody has anything to do. A server that spins fails here. */
static void settle(struct world *world)
{
    for (unsigned turn = 0, quiet = 0; quiet < 2; turn++) {
        LOCKSTEP_ASSERT(turn < TURNS_MAX);
        (void)uv_run(world->loop, UV_RUN_NOWAIT);
        bool busy = play_node(world);
        for (unsigned i = 0; i < CLIENTS; i++) {
            busy |= play_client(&world->clients[i]);
        }
        struct pollfd events = {.fd = uv_backend_fd(world->loop), .events = POLLIN};
        busy = busy || uv_backend_timeout(world->loop) == 0 || poll(&events, 1, 0) > 0;
        quiet = busy ? 0 : quiet + 1;
    }
}

static void leave(struct client *client)
{
    if (client->fd != 0) {
        (void)close(client->fd);
    }
    *client = (struct client){0};
}

static void take_step(struct world *world, uint8_t choice, const void *piece, size_t size)
{
    struct client *client = &world->clients[choice / STEPS % CLIENTS];
    enum step step = (enum step)(choice % STEPS);
    if (client->fd == 0) {
        http_server_adopt(world->server, connect_pair(&client->fd));
    }
    for (unsigned i = 0; i < (step == REPEAT ? REPEATS : 1); i++) {
        (void)send(step == GARBAGE ? world->node : client->fd, piece, size, MSG_NOSIGNAL);
    }
    world->node_is_broken |= step == GARBAGE;
    world->node_stalls ^= step == TOGGLE_NODE;
    client->is_deaf ^= step == TOGGLE_READING;
    if (step == HALF_CLOSE) {
        (void)shutdown(client->fd, SHUT_WR);
    } else if (step == CLOSE) {
        leave(client);
    } else if (step == HEALTH) {
        world->health = (uint8_t)size;
    }
    settle(world);
}

/* F2 */
static void probe(struct world *world)
{
    static const char request[] = "GET /livez HTTP/1.0\r\n\r\n";
    world->node_stalls = false;
    world->health = 0;
    leave(&world->clients[0]);
    settle(world);
    take_step(world, SEND, request, strlen(request));
    LOCKSTEP_ASSERT(world->node_is_broken || strstr(world->clients[0].status, " 200") != NULL);
}

static unsigned count_descriptors(void)
{
    unsigned count = 0;
    for (int fd = 0; fd < 48; fd++) {
        count += fcntl(fd, F_GETFD) >= 0;
    }
    return count;
}

static void run(const uint8_t *data, size_t size)
{
    const struct http_limits limits = {CONNECTIONS_MAX, 60000};
    struct world world = {.loop = uv_default_loop()};
    const struct upstream_options options = {.fd = connect_pair(&world.node)};
    struct upstream *upstream = upstream_create(world.loop, &options);
    world.server = http_server_create(world.loop, &limits, upstream);
    uint8_t choice = SEND;
    for (size_t at = 0, steps = 0; at < size && steps < STEPS_MAX; steps++) {
        const uint8_t *mark = memchr(data + at, 0xff, size - at);
        size_t end = mark != NULL ? (size_t)(mark - data) : size;
        take_step(&world, choice, data + at, end - at);
        choice = end + 1 < size ? data[end + 1] : SEND;
        at = end + 2;
    }
    if (choice < 128) { /* else requests may still wait at the end */
        probe(&world);
    }
    http_server_close(world.server);
    upstream_close(upstream);
    (void)uv_run(world.loop, UV_RUN_DEFAULT);
    http_server_free(world.server);
    upstream_free(upstream);
    (void)close(world.node);
    for (unsigned i = 0; i < CLIENTS; i++) {
        leave(&world.clients[i]);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static bool is_warm;
    if (!is_warm) {
        is_warm = true;
        (void)signal(SIGPIPE, SIG_IGN);
        run(NULL, 0); /* libuv keeps some descriptors from their first use on */
    }
    unsigned before = count_descriptors();
    run(data, size);
    LOCKSTEP_ASSERT(count_descriptors() <= before); /* F4 */
    return 0;
}
