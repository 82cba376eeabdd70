/* See stream_pairs.h. */
#include "tests/features/tls/stream_pairs.h"

#include <stdio.h>
#include <string.h>

uv_loop_t loop;
static uv_timer_t tick;
static uv_tcp_t listener;
struct stream_group *group;
struct stream_security server, client;
static struct side sides[SIDES_MAX];
static unsigned sides_count;
static char pattern[PATTERN_PERIOD + PART_BYTES_MAX];

static void on_opened(void *ctx)
{
    struct side *side = ctx;
    assert_false(side->opened || side->error != 0);
    side->opened = true;
}

static void on_received(void *ctx, const uint8_t *data, size_t size)
{
    struct side *side = ctx;
    assert_true(side->opened && !side->ended && side->error == 0);
    assert_in_range(size, 1, STREAM_READ_BYTES_MIN + STREAM_RECORD_BYTES);
    assert_int_equal(memcmp(data, pattern + side->received % PATTERN_PERIOD, size), 0);
    side->received += size;
    if (side->react != NULL) {
        side->react(side);
    }
}

static void on_drained(void *ctx)
{
    ((struct side *)ctx)->drained++;
}

static void on_ended(void *ctx)
{
    ((struct side *)ctx)->ended = true;
}

static void on_failed(void *ctx, int error, const char *why)
{
    struct side *side = ctx;
    assert_int_equal(side->error, 0);
    side->error = error;
    (void)snprintf(side->why, sizeof side->why, "%s", why);
    stream_close(side->stream);
}

static void on_closed(void *ctx)
{
    ((struct side *)ctx)->stream = NULL;
}

static bool is_inherited(void *ctx)
{
    return ((struct side *)ctx)->inherited;
}

static struct side *side_create(const struct stream_security *security)
{
    static const struct stream_events events = {on_opened, on_received, on_drained,  on_failed,
                                                on_closed, on_ended,    is_inherited};
    assert_true(sides_count < SIDES_MAX);
    struct side *side = &sides[sides_count++];
    *side = (struct side){.stream = stream_create(group, security, &events, side)};
    return side;
}

static void on_connection(uv_stream_t *socket, int status)
{
    assert_int_equal(status, 0);
    assert_int_equal(stream_accept(side_create(&server)->stream, socket), 0);
}

struct pair connect_pair(void)
{
    struct sockaddr_storage address;
    int size = sizeof address;
    struct side *side = side_create(&client);
    assert_int_equal(uv_tcp_getsockname(&listener, (struct sockaddr *)&address, &size), 0);
    assert_int_equal(stream_connect(side->stream, (struct sockaddr *)&address), 0);
    RUN_UNTIL(&sides[sides_count - 1] != side)
    return (struct pair){side, side + 1};
}

void send_pattern(struct side *side, size_t size)
{
    RUN_UNTIL(side->opened)
    char *from = pattern + side->sent % PATTERN_PERIOD;
    const uv_buf_t parts[] = {{from, size / 3}, {from, 0}, {from + size / 3, size - size / 3}};
    assert_int_equal(stream_write_parts(side->stream, parts, 3), 0);
    side->sent += size;
}

void use(struct stream_security *security, const char *ca, const char *file)
{
    tls_credentials_unref(security->credentials);
    security->credentials = ca != NULL ? made_load(ca, file, false) : NULL;
}

static void on_tick(uv_timer_t *timer)
{
    uv_stop(timer->loop);
}

int pairs_begin(void **state)
{
    const struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    (void)state;
    sides_count = 0;
    for (size_t i = 0; i < sizeof pattern; i++) {
        pattern[i] = (char)(i % PATTERN_PERIOD);
    }
    assert_int_equal(uv_loop_init(&loop), 0);
    group = stream_group_create(&loop, STREAM_READ_BYTES_MIN);
    server = (struct stream_security){.mode = STREAM_EITHER, .worker = stream_worker_create(&loop)};
    client = (struct stream_security){.mode = STREAM_TLS};
    use(&server, "ca", "node");
    use(&client, "ca", "web");
    assert_int_equal(uv_timer_init(&loop, &tick) + uv_tcp_init(&loop, &listener), 0);
    assert_int_equal(uv_timer_start(&tick, on_tick, 1, 1), 0);
    assert_int_equal(uv_tcp_bind(&listener, (const struct sockaddr *)&address, 0), 0);
    return uv_listen((uv_stream_t *)&listener, SIDES_MAX, on_connection);
}

int pairs_end(void **state)
{
    (void)state;
    for (unsigned i = 0; i < sides_count; i++) {
        if (sides[i].stream != NULL) {
            stream_close(sides[i].stream);
        }
    }
    if (group->batch != NULL) {
        stream_batch_close(group->batch, NULL, NULL);
    }
    stream_worker_close(server.worker);
    uv_close((uv_handle_t *)&tick, NULL);
    uv_close((uv_handle_t *)&listener, NULL);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    for (unsigned i = 0; i < sides_count; i++) {
        assert_null(sides[i].stream);
    }
    use(&server, NULL, NULL);
    use(&client, NULL, NULL);
    stream_group_free(group);
    return uv_loop_close(&loop);
}
