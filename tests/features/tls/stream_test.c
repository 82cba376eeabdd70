/* Plain and TLS streams. The tests can stop the worker before each of its jobs. */
#include <openssl/err.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdatomic.h>
#include <unistd.h>

#include "tests/features/tls/stream_pairs.h"

/* ---- the worker's gate ---- */

static pthread_t loop_thread;
static atomic_bool gated;
static sem_t permits;
static atomic_uint jobs;
static struct tls_session *_Atomic last_job;

typedef int handshake_function(struct tls_session *, struct proto_buffer *, struct proto_buffer *);
handshake_function __real_tls_session_handshake, __wrap_tls_session_handshake;

int __wrap_tls_session_handshake(struct tls_session *session, struct proto_buffer *in,
                                 struct proto_buffer *out)
{
    if (gated && !pthread_equal(pthread_self(), loop_thread)) {
        last_job = session;
        jobs++;
        (void)sem_wait(&permits);
    }
    return __real_tls_session_handshake(session, in, out);
}

static void open_gate(void)
{
    gated = false;
    (void)sem_post(&permits);
}

/* The sanitizer does not see OpenSSL's atomic operations. */
__attribute__((visibility("default"))) const char *__tsan_default_suppressions(void);
const char *__tsan_default_suppressions(void)
{
    return "race:libcrypto.so\nrace:libssl.so\n";
}

static int set_up(void **state)
{
    jobs = 0;
    assert_int_equal(sem_init(&permits, 0, 0), 0);
    return pairs_begin(state);
}

static int tear_down(void **state)
{
    open_gate();
    return pairs_end(state);
}

/* ---- the tests ---- */

static void a_slow_reader_gets_every_byte_in_both_modes(void **state)
{
    (void)state;
    for (unsigned tls = 0; tls < 2; tls++) {
        client.mode = tls ? STREAM_TLS : STREAM_PLAIN;
        struct pair pair = connect_pair();
        send_pattern(pair.client, 1);
        RUN_UNTIL(pair.server->received == 1)
        assert_int_equal(stream_names(pair.server->stream) != NULL, tls);
        stream_pause(pair.server->stream, true);
        for (size_t i = 0; stream_unsent(pair.client->stream) < 500000; i++) {
            assert_true(i < 10000);
            send_pattern(pair.client, i * 7919 % PART_BYTES_MAX);
            (void)uv_run(&loop, UV_RUN_NOWAIT);
        }
        assert_int_equal(pair.server->received, 1);
        stream_pause(pair.server->stream, false);
        stream_poll(pair.server->stream);
        assert_true(pair.server->received > 1);
        assert_int_equal(stream_shutdown(pair.client->stream), 0);
        RUN_UNTIL(pair.server->ended && pair.client->drained > 0)
        assert_int_equal(pair.server->received, pair.client->sent);
        send_pattern(pair.server, 100);
        RUN_UNTIL(pair.client->received == 100)
    }
}

static void both_sides_learn_the_names_and_a_client_needs_none(void **state)
{
    (void)state;
    struct pair named = connect_pair();
    server.anonymous = true;
    struct pair not_asked = connect_pair();
    server.anonymous = false;
    use(&client, "ca", NULL);
    struct pair nameless = connect_pair();
    use(&server, NULL, NULL); /* streams keep their credentials */
    RUN_UNTIL(named.server->opened && not_asked.server->opened && nameless.server->opened)
    assert_string_equal(stream_names(named.client->stream), "uri:lockstep://7/node/1");
    assert_string_equal(stream_names(named.server->stream), "dns:web");
    assert_string_equal(stream_names(not_asked.server->stream), "");
    assert_string_equal(stream_names(nameless.server->stream), "");
}

static void assert_both_fail(int error, const char *client_says, const char *server_says)
{
    struct pair pair = connect_pair();
    RUN_UNTIL(pair.client->error != 0 && pair.server->error != 0)
    assert_has(pair.client->why, client_says);
    assert_has(pair.server->why, server_says);
    assert_true(pair.client->error == error && pair.server->error == error);
    assert_false(pair.server->opened);
}

static void both_sides_name_a_rejected_certificate(void **state)
{
    (void)state;
    make((struct made){.file = "old", .issuer = "ca", .names = {"dns:old"}, .days = -1});
    make((struct made){.file = "line\nbreak"});
    use(&client, "ca", "old");
    assert_both_fail(STREAM_ERROR_CERTIFICATE, "our certificate, which has expired: dns:old (serial",
                     "its certificate has expired: dns:old (serial 1234");
    use(&client, "ca", "line\nbreak");
    assert_both_fail(STREAM_ERROR_CERTIFICATE, "not from a trusted CA", "CA: /CN=line\\x0Abreak");
    use(&server, "ca", "old");
    assert_both_fail(STREAM_ERROR_CERTIFICATE, "its certificate has expired", "our certificate");
    use(&server, "ca", "web");
    assert_both_fail(STREAM_ERROR_CERTIFICATE, "wrong key usage", "wrong key usage");
}

/* stream S5 */
static void different_modes_fail_at_once(void **state)
{
    (void)state;
    use(&server, NULL, NULL);
    assert_both_fail(STREAM_ERROR_MODE, "it does not use TLS", "TLS is off here");
    use(&server, "ca", "node");
    server.mode = STREAM_TLS;
    client.mode = STREAM_PLAIN;
    struct pair pair = connect_pair();
    assert_int_equal(stream_write(pair.server->stream, "a", 1), UV_ENOTCONN);
    send_pattern(pair.client, 1);
    RUN_UNTIL(pair.server->error == STREAM_ERROR_MODE)
    assert_false(pair.server->opened);
}

static void plain_text_may_begin_like_tls(void **state)
{
    (void)state;
    client.mode = STREAM_PLAIN;
    struct pair pair = connect_pair();
    pair.client->sent = pair.server->received = 22; /* the type of a handshake record */
    send_pattern(pair.client, 1);
    RUN_UNTIL(pair.server->stream->handshake != NULL)
    assert_false(pair.server->opened);
    send_pattern(pair.client, 1);
    RUN_UNTIL(pair.server->received == 24)
}

static void a_forged_record_ends_only_its_connection(void **state)
{
    static const uint8_t record[5 + 32] = {23, 3, 3, 0, 32};
    (void)state;
    struct pair forged = connect_pair();
    struct pair other = connect_pair();
    send_pattern(forged.client, 10);
    assert_int_equal(write(stream_socket(forged.client->stream), record, sizeof record), sizeof record);
    RUN_UNTIL(forged.server->error == STREAM_ERROR_TLS)
    assert_int_equal(forged.server->received, 10);
    send_pattern(other.client, PART_BYTES_MAX);
    RUN_UNTIL(other.server->received == PART_BYTES_MAX)
}

/* tls_library G2. The program may use OpenSSL on the loop's thread too. */
static void no_error_passes_between_the_program_and_a_stream(void **state)
{
    static const uint8_t record[5 + 32] = {23, 3, 3, 0, 32};
    (void)state;
    struct pair pair = connect_pair();
    send_pattern(pair.client, 1);
    RUN_UNTIL(pair.server->received == 1)
    ERR_raise(ERR_LIB_USER, 1);
    assert_int_equal(write(stream_socket(pair.client->stream), record, 5), 5);
    RUN_UNTIL(ERR_peek_error() == 0)
    assert_int_equal(pair.server->error, 0); /* it waits for the rest */

    stream_pause(pair.client->stream, true);
    assert_int_equal(write(stream_socket(pair.client->stream), record + 5, 32), 32);
    for (uint64_t limit_ns = uv_hrtime() + UINT64_C(30000000000); pair.server->error == 0;) {
        assert_true(uv_hrtime() < limit_ns);
        stream_poll(pair.server->stream); /* the loop would also free it, which clears the queue */
    }
    assert_int_equal(ERR_peek_error(), 0);

    pair = connect_pair();
    send_pattern(pair.client, 1);
    assert_int_equal(stream_shutdown(pair.client->stream), 0);
    assert_int_equal(stream_write(pair.client->stream, "a", 1), UV_EPROTO);
    assert_int_equal(ERR_peek_error(), 0);
}

static struct pair connect_and_queue(void)
{
    gated = true;
    struct pair pair = connect_pair();
    RUN_UNTIL(pair.server->stream->session != NULL && jobs > 0)
    return pair;
}

static void peers_go_before_waiting_clients(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 10; i++) {
        (void)connect_and_queue();
    }
    server.urgent = true;
    struct pair peer = connect_and_queue();
    server.urgent = false;
    (void)connect_and_queue();
    (void)sem_post(&permits);
    RUN_UNTIL(jobs == 2)
    assert_ptr_equal(last_job, peer.server->stream->session);
}

/* Anybody can connect to the peer port. */
static void urgent_handshakes_do_not_starve_a_client(void **state)
{
    enum { URGENT = 20 };
    (void)state;
    server.urgent = true;
    for (unsigned i = 0; i < URGENT; i++) {
        (void)connect_and_queue();
    }
    server.urgent = false;
    const struct tls_session *waiting = connect_and_queue().server->stream->session;
    for (unsigned done = 1; last_job != waiting; done++) {
        assert_true(done < URGENT);
        (void)sem_post(&permits);
        RUN_UNTIL(jobs > done)
    }
}

static void under_overload_the_newest_client_goes_first(void **state)
{
    (void)state;
    (void)connect_and_queue();
    struct pair oldest = connect_and_queue();
    struct pair newest = connect_and_queue();
    oldest.server->stream->handshake->job.queued_at_ns -= UINT64_C(1000000000);
    (void)sem_post(&permits);
    uint64_t limit_ns = uv_hrtime() + UINT64_C(30000000000);
    while (jobs < 2 && uv_hrtime() < limit_ns) {
        (void)sched_yield(); /* the loop would bring the first client's next step */
    }
    assert_ptr_equal(last_job, newest.server->stream->session);
}

/* stream S4 */
static void a_client_may_leave_while_the_worker_has_it(void **state)
{
    (void)state;
    struct pair running = connect_and_queue();
    struct pair queued = connect_and_queue();
    stream_close(running.client->stream);
    stream_close(queued.client->stream);
    RUN_UNTIL(queued.server->stream == NULL && running.server->error != 0)
    assert_non_null(running.server->stream);
    (void)sem_post(&permits);
    RUN_UNTIL(running.server->stream == NULL)
    assert_int_equal(jobs, 1);
}

static void bytes_and_the_end_may_follow_the_handshake_at_once(void **state)
{
    static const size_t sizes[] = {10, PART_BYTES_MAX};
    (void)state;
    for (unsigned i = 0; i < 2; i++) {
        struct pair pair = connect_and_queue();
        (void)sem_post(&permits);
        send_pattern(pair.client, sizes[i]);
        assert_int_equal(stream_shutdown(pair.client->stream), 0);
        RUN_UNTIL(!pair.server->stream->reading)
        (void)sem_post(&permits);
        RUN_UNTIL(pair.server->ended)
        assert_int_equal(pair.server->received, sizes[i]);
    }
}

static void clients_may_leave_at_any_step(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 63; i++) {
        struct pair pair = connect_pair();
        for (unsigned turn = 0; turn < i % 8; turn++) {
            (void)uv_run(&loop, UV_RUN_ONCE);
        }
        stream_close(i % 3 == 0 ? pair.server->stream : pair.client->stream);
    }
    struct pair last = connect_pair();
    send_pattern(last.client, 5);
    RUN_UNTIL(last.server->received == 5)
}

static void a_child_process_leaves_the_bytes_to_its_parent(void **state)
{
    (void)state;
    struct pair pair = connect_pair();
    send_pattern(pair.server, 5);
    pair.client->inherited = true;
    RUN_UNTIL(pair.client->stream->paused)
    assert_int_equal(pair.client->received, 0);
    pair.client->inherited = false;
    stream_pause(pair.client->stream, false);
    RUN_UNTIL(pair.client->received == 5)
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_slow_reader_gets_every_byte_in_both_modes),
        TEST(both_sides_learn_the_names_and_a_client_needs_none),
        TEST(both_sides_name_a_rejected_certificate),
        TEST(different_modes_fail_at_once),
        TEST(plain_text_may_begin_like_tls),
        TEST(a_forged_record_ends_only_its_connection),
        TEST(no_error_passes_between_the_program_and_a_stream),
        TEST(peers_go_before_waiting_clients),
        TEST(urgent_handshakes_do_not_starve_a_client),
        TEST(under_overload_the_newest_client_goes_first),
        TEST(a_client_may_leave_while_the_worker_has_it),
        TEST(bytes_and_the_end_may_follow_the_handshake_at_once),
        TEST(clients_may_leave_at_any_step),
        TEST(a_child_process_leaves_the_bytes_to_its_parent),
    };
    (void)signal(SIGPIPE, SIG_IGN);
    loop_thread = pthread_self();
    return cmocka_run_group_tests(tests, made_begin, made_end);
}
