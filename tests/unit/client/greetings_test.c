/* Clients whose endpoints may belong to several formations, with sockets and threads. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>
#include <uv.h>

#include <cmocka.h>

#include "client/c/include/lockstep.h"
#include "tests/unit/client/fake_node.h"

enum { NODES = 3, ATTEMPTS = 30, HANG_SECONDS = 60 };

static struct fake_node *nodes[NODES];

/* Three clusters with one name. */
static int start_nodes(void **state)
{
    (void)state;
    for (unsigned i = 0; i < NODES; i++) {
        nodes[i] = fake_node_start();
        fake_node_set_formation(nodes[i], 10 + i);
    }
    return 0;
}

static int stop_nodes(void **state)
{
    (void)state;
    for (unsigned i = 0; i < NODES; i++) {
        fake_node_stop(nodes[i]);
    }
    return 0;
}

/* A client that knows all nodes, beginning with this one. */
static struct lockstep_client *create(unsigned first)
{
    char endpoints[256];
    struct lockstep_options options;
    struct lockstep_client *client = NULL;
    (void)snprintf(endpoints, sizeof(endpoints), "%s,%s,%s", fake_node_endpoint(nodes[first % NODES]),
                   fake_node_endpoint(nodes[(first + 1) % NODES]),
                   fake_node_endpoint(nodes[(first + 2) % NODES]));
    lockstep_options_init(&options);
    options.endpoints = endpoints;
    assert_int_equal(lockstep_client_create(&options, &client), LOCKSTEP_OK);
    return client;
}

static void nodes_of_different_formations_give_no_lock(void **state)
{
    (void)state;
    for (unsigned i = 0; i < ATTEMPTS; i++) {
        struct lockstep_client *client = create(i);
        struct lockstep_lock *lock = NULL;
        assert_int_equal(lockstep_acquire(client, "k", 1000, &lock), LOCKSTEP_WRONG_CLUSTER);
        assert_non_null(strstr(lockstep_error_message(), "formation"));
        lockstep_client_free(client);
    }
    for (unsigned i = 0; i < NODES; i++) {
        assert_int_equal(fake_node_locks(nodes[i]), 0);
    }
}

/* Each lists only itself, as if the client knew the others by other names. */
static void nodes_of_one_formation_give_the_lock(void **state)
{
    (void)state;
    for (unsigned i = 0; i < NODES; i++) {
        fake_node_set_formation(nodes[i], 10);
    }
    struct lockstep_client *client = create(0);
    struct lockstep_lock *lock = NULL;
    assert_int_equal(lockstep_try_acquire(client, "k", &lock), LOCKSTEP_OK);
    assert_true(lockstep_lock_is_held(lock));
    lockstep_lock_free(lock);
    lockstep_client_free(client);
}

/* Two endpoints, and no limit that ends within the test. */
static struct lockstep_options patient_options(char *endpoints, size_t size)
{
    struct lockstep_options options;
    lockstep_options_init(&options);
    (void)snprintf(endpoints, size, "%s,%s", fake_node_endpoint(nodes[0]), fake_node_endpoint(nodes[1]));
    options.endpoints = endpoints;
    options.connect_timeout_ms = LOCKSTEP_TTL_MS_MAX;
    options.request_timeout_ms = options.connect_timeout_ms;
    return options;
}

/* The endpoint that the client did not choose for its session. */
static struct fake_node *silence_the_other(void)
{
    struct fake_node *other = fake_node_sessions(nodes[0]) == 0 ? nodes[0] : nodes[1];
    fake_node_set_silent(other, true);
    return other;
}

/* The greeting is still under way when the client ends, and would be for a day. */
static void a_silent_node_delays_neither_a_lock_nor_the_end_of_a_client(void **state)
{
    (void)state;
    char endpoints[256];
    struct lockstep_client *client = NULL;
    struct lockstep_lock *lock = NULL;
    struct lockstep_options options = patient_options(endpoints, sizeof(endpoints));
    assert_int_equal(lockstep_client_create(&options, &client), LOCKSTEP_OK);
    assert_int_equal(lockstep_session_open(client), LOCKSTEP_OK);
    struct fake_node *other = silence_the_other();
    assert_int_equal(lockstep_try_acquire(client, "k", &lock), LOCKSTEP_OK);
    lockstep_lock_free(lock);
    lockstep_client_free(client);
    fake_node_set_silent(other, false);
}

static void count_done(void *arg, int result)
{
    (void)result;
    ++*(unsigned *)arg;
}

static void keep_lock(void *arg, int result, struct lockstep_lock *lock, const struct lockstep_holder *holder)
{
    (void)holder;
    assert_int_equal(result, LOCKSTEP_OK);
    *(struct lockstep_lock **)arg = lock;
}

static void close_on_loop(struct lockstep_async *async, uv_loop_t *loop)
{
    unsigned closed = 0;
    lockstep_async_close(async, count_done, &closed);
    (void)uv_run(loop, UV_RUN_DEFAULT); /* ends only if nothing is left */
    assert_int_equal(closed, 1);
}

/* The same on a loop, which a child process closes first. */
static void a_greeting_ends_in_a_child_process_too(void **state)
{
    (void)state;
    uv_loop_t loop;
    char endpoints[256];
    unsigned opened = 0;
    int status = -1;
    struct lockstep_async *async = NULL;
    struct lockstep_lock *lock = NULL;
    struct lockstep_options options = patient_options(endpoints, sizeof(endpoints));
    assert_int_equal(uv_loop_init(&loop), 0);
    assert_int_equal(lockstep_async_create(&loop, &options, &async), LOCKSTEP_OK);
    assert_int_equal(lockstep_async_session_open(async, count_done, &opened), LOCKSTEP_OK);
    while (opened == 0) {
        (void)uv_run(&loop, UV_RUN_ONCE);
    }
    struct fake_node *other = silence_the_other();
    assert_int_equal(lockstep_async_acquire(async, "k", NULL, keep_lock, &lock), LOCKSTEP_OK);
    while (lock == NULL) {
        (void)uv_run(&loop, UV_RUN_ONCE);
    }
    pid_t child = fork();
    assert_true(child >= 0);
    if (child == 0) {
        (void)alarm(HANG_SECONDS);
        (void)uv_loop_fork(&loop);
        close_on_loop(async, &loop);
        _exit(0);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
    lockstep_lock_free(lock);
    close_on_loop(async, &loop);
    assert_int_equal(uv_loop_close(&loop), 0);
    fake_node_set_silent(other, false);
}

int main(void)
{
#define TEST(function) cmocka_unit_test_setup_teardown(function, start_nodes, stop_nodes)
    const struct CMUnitTest tests[] = {
        TEST(nodes_of_different_formations_give_no_lock),
        TEST(nodes_of_one_formation_give_the_lock),
        TEST(a_silent_node_delays_neither_a_lock_nor_the_end_of_a_client),
        TEST(a_greeting_ends_in_a_child_process_too),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
