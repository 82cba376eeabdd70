/* Streams in a batch. Every second pair uses TLS. */
#include <poll.h>
#include <unistd.h>

#include "net/socket_ring.h"
#include "tests/features/ring/deny_filter.h"
#include "tests/features/tls/stream_pairs.h"

enum { FEW = 8, MANY = SOCKET_RING_TRANSFERS_MAX + 40, SKIPPED = 77 };

static struct pair pairs[MANY];
static unsigned pairs_count;
static unsigned largest[SOCKET_SEND + 1]; /* number of transfers in one call */
static size_t withheld;                   /* bytes of each send that the socket does not take */

#define EACH_PAIR for (struct pair *pair = pairs; pair < pairs + pairs_count; pair++)

typedef void transfer_function(struct socket_ring *, enum socket_direction, struct socket_transfer *,
                               unsigned);
transfer_function __real_socket_ring_transfer, __wrap_socket_ring_transfer;

void __wrap_socket_ring_transfer(struct socket_ring *ring, enum socket_direction direction,
                                 struct socket_transfer *transfers, unsigned count)
{
    largest[direction] = count > largest[direction] ? count : largest[direction];
    for (unsigned i = 0; i < count && direction == SOCKET_SEND; i++) {
        transfers[i].size -= withheld;
    }
    __real_socket_ring_transfer(ring, direction, transfers, count);
    for (unsigned i = 0; i < count && direction == SOCKET_SEND; i++) {
        transfers[i].size += withheld;
    }
}

static uint64_t now_ns;
uint64_t __wrap_uv_hrtime(void);

uint64_t __wrap_uv_hrtime(void)
{
    return now_ns;
}

static void connect_pairs(unsigned count)
{
    stream_group_set_batch(group, stream_batch_create(&loop));
    assert_int_equal(stream_batch_start(group->batch), 0);
    withheld = 0;
    for (pairs_count = 0; pairs_count < count; pairs_count++) {
        client.mode = pairs_count % 2 == 1 && pairs_count < FEW ? STREAM_TLS : STREAM_PLAIN;
        struct pair pair = pairs[pairs_count] = connect_pair();
        send_pattern(pair.client, 1);
        send_pattern(pair.server, 1);
        RUN_UNTIL(pair.server->received == 1 && pair.client->received == 1)
    }
    largest[SOCKET_SEND] = largest[SOCKET_RECEIVE] = 0;
}

static void all_send(size_t size)
{
    stream_batch_cork(group->batch);
    EACH_PAIR {
        send_pattern(pair->client, size);
    }
    stream_batch_uncork(group->batch);
}

static void await_socket(const struct side *side, short events)
{
    struct pollfd wanted = {.fd = stream_socket(side->stream), .events = events};
    assert_int_equal(TEMP_FAILURE_RETRY(poll(&wanted, 1, 30000)), 1);
}

/* One iteration of the loop, in which all servers have input. */
static void poll_once(void)
{
    EACH_PAIR {
        await_socket(pair->server, POLLIN);
    }
    (void)uv_run(&loop, UV_RUN_NOWAIT);
}

static void all_arrive(void)
{
    EACH_PAIR {
        RUN_UNTIL(pair->server->received == pair->client->sent)
        RUN_UNTIL(pair->client->received == pair->server->sent)
    }
}

static void answer(struct side *side)
{
    send_pattern(side, 20);
}

static void answers_to_one_poll_leave_together(void **state)
{
    (void)state;
    connect_pairs(FEW);
    EACH_PAIR {
        pair->server->react = answer;
        send_pattern(pair->client, 50);
    }
    poll_once();
    assert_int_equal(largest[SOCKET_RECEIVE], FEW);
    assert_int_equal(largest[SOCKET_SEND], FEW);
    all_arrive();
}

static void answer_slowly(struct side *side)
{
    answer(side);
    now_ns += STREAM_BATCH_DELAY_NS / 2 + 1;
}

/* stream_batch B3 */
static void a_write_does_not_wait_for_many_slow_events(void **state)
{
    (void)state;
    connect_pairs(FEW);
    EACH_PAIR {
        pair->server->react = answer_slowly;
        send_pattern(pair->client, 50);
    }
    poll_once();
    assert_int_equal(largest[SOCKET_SEND], 2);
    all_arrive();
}

/* stream_batch B1, on which loop T1 rests */
static void one_poll_reads_more_sockets_and_bytes_than_the_buffers_hold(void **state)
{
    static const size_t sizes[] = {10, STREAM_BATCH_BYTES, 10, STREAM_BATCH_BYTES + 1, 10, 20000, 20000};
    (void)state;
    connect_pairs(MANY);
    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        all_send(sizes[i]);
        poll_once();
        EACH_PAIR {
            assert_int_equal(pair->server->received, pair->client->sent);
        }
    }
    assert_int_equal(largest[SOCKET_RECEIVE], SOCKET_RING_TRANSFERS_MAX);
    assert_int_equal(largest[SOCKET_SEND], SOCKET_RING_TRANSFERS_MAX);
}

static void the_rest_of_a_short_write_follows_in_order(void **state)
{
    (void)state;
    connect_pairs(FEW);
    for (withheld = 1; withheld <= 100; withheld += 33) {
        all_send(100);
        assert_int_equal(stream_unsent(pairs[0].client->stream), withheld);
        all_send(200);
        all_arrive();
        EACH_PAIR {
            RUN_UNTIL(stream_unsent(pair->client->stream) == 0)
        }
    }
    assert_int_equal(pairs[0].client->drained, 4);
}

/* stream_batch B2 */
static void a_collected_write_precedes_the_next_write_and_the_end(void **state)
{
    (void)state;
    connect_pairs(FEW);
    stream_batch_cork(group->batch);
    EACH_PAIR {
        send_pattern(pair->client, 10);
        send_pattern(pair->client, 5000);
        send_pattern(pair->client, 30);
        if (pair < pairs + FEW / 2) {
            stream_close(pair->client->stream);
        } else {
            assert_int_equal(stream_shutdown(pair->client->stream), 0);
        }
    }
    stream_batch_uncork(group->batch);
    EACH_PAIR {
        RUN_UNTIL(pair->server->ended)
        assert_int_equal(pair->server->received, pair->client->sent);
    }
}

static void a_side_that_does_not_read_delays_no_other(void **state)
{
    (void)state;
    connect_pairs(FEW);
    stream_pause(pairs[0].server->stream, true);
    stream_pause(pairs[1].server->stream, true);
    for (unsigned i = 0; i < 2; i++) {
        while (stream_unsent(pairs[i].client->stream) < 50000) {
            assert_true(pairs[i].client->sent < 100000000);
            all_send(997);
            RUN_UNTIL(pairs[2].server->received == pairs[2].client->sent)
        }
        assert_int_equal(pairs[i].server->received, 1);
        stream_pause(pairs[i].server->stream, false);
        for (unsigned more = 0; more < 200; more++) { /* the socket has room before libuv knows it */
            all_send(997);
            (void)uv_run(&loop, UV_RUN_NOWAIT);
        }
    }
    all_arrive();
}

static void close_all_servers(struct side *side)
{
    answer(side);
    EACH_PAIR {
        stream_close(pair->server->stream);
    }
}

/* stream S2 */
static void a_closed_stream_does_not_get_the_bytes_that_were_read_for_it(void **state)
{
    size_t received = 0;
    (void)state;
    connect_pairs(FEW);
    all_send(10);
    EACH_PAIR {
        pair->server->react = close_all_servers;
    }
    poll_once();
    EACH_PAIR {
        RUN_UNTIL(pair->client->ended)
        assert_int_equal(pair->client->received, pair->server->sent);
        received += pair->server->received;
    }
    assert_int_equal(received, FEW + 10);
}

/* SIGPIPE is not ignored here. */
static void a_reset_under_a_collected_write_fails_only_that_stream(void **state)
{
    static const struct linger abruptly = {.l_onoff = 1};
    (void)state;
    connect_pairs(FEW);
    for (struct pair *pair = pairs + FEW - 2; pair < pairs + FEW; pair++) {
        int fd = stream_socket(pair->server->stream);
        assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_LINGER, &abruptly, sizeof abruptly), 0);
        stream_close(pair->server->stream);
        await_socket(pair->client, POLLHUP);
    }
    all_send(10);
    pairs_count -= 2;
    assert_int_equal(pairs[FEW - 1].client->error, 0); /* stream S1 */
    assert_int_equal(stream_write(pairs[FEW - 1].client->stream, "a", 1), UV_ECONNRESET);
    RUN_UNTIL(pairs[FEW - 1].client->error == UV_ECONNRESET && pairs[FEW - 2].client->error == UV_ECONNRESET)
    all_arrive();
}

static void the_last_bytes_come_before_the_failure_of_an_unsent_write(void **state)
{
    (void)state;
    connect_pairs(1);
    for (unsigned i = 0; i < 10000 && stream_unsent(pairs[0].client->stream) == 0; i++) {
        all_send(PART_BYTES_MAX);
    }
    answer(pairs[0].server);
    stream_close(pairs[0].server->stream); /* a reset, because it has unread bytes */
    await_socket(pairs[0].client, POLLHUP);
    RUN_UNTIL(pairs[0].client->error != 0)
    assert_int_equal(pairs[0].client->received, pairs[0].server->sent);
}

static void answer_and_fork(struct side *side)
{
    answer(side);
    EACH_PAIR {
        pair->server->inherited = true;
    }
}

/* stream_batch B4 */
static void a_child_process_leaves_collected_writes_to_its_parent(void **state)
{
    (void)state;
    connect_pairs(FEW);
    EACH_PAIR {
        pair->server->react = answer_and_fork;
        send_pattern(pair->client, 10);
    }
    poll_once();
    assert_int_equal(largest[SOCKET_RECEIVE], FEW);
    assert_int_equal(largest[SOCKET_SEND], 0);
}

/* The last test, because the filter stays. */
static void a_ring_that_fails_later_loses_no_byte(void **state)
{
    (void)state;
    connect_pairs(FEW);
    assert_true(deny_io_uring(false));
    for (unsigned i = 0; i < SOCKET_RING_TRANSFERS_MAX; i++) {
        all_send(10);
        all_arrive();
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, pairs_begin, pairs_end)
    const struct CMUnitTest tests[] = {
        TEST(answers_to_one_poll_leave_together),
        TEST(a_write_does_not_wait_for_many_slow_events),
        TEST(one_poll_reads_more_sockets_and_bytes_than_the_buffers_hold),
        TEST(the_rest_of_a_short_write_follows_in_order),
        TEST(a_collected_write_precedes_the_next_write_and_the_end),
        TEST(a_side_that_does_not_read_delays_no_other),
        TEST(a_closed_stream_does_not_get_the_bytes_that_were_read_for_it),
        TEST(a_reset_under_a_collected_write_fails_only_that_stream),
        TEST(the_last_bytes_come_before_the_failure_of_an_unsent_write),
        TEST(a_child_process_leaves_collected_writes_to_its_parent),
        TEST(a_ring_that_fails_later_loses_no_byte),
    };
    struct socket_ring *ring = NULL;
    int error = socket_ring_create(&ring);
    socket_ring_free(ring);
    if (error != 0 && error != -ELIBACC) {
        return SKIPPED;
    }
    return cmocka_run_group_tests(tests, made_begin, made_end);
}
