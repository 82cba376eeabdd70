/* A client that was made before fork() or daemon(): in the child every call ends at once, and the parent's connection,
 * session and locks stay as they are. */
#include <poll.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>
#include <uv.h>

#include "client/c/include/lockstep.h"
#include "tests/unit/client/fake_node.h"

enum { HANG_SECONDS = 30 }; /* then SIGALRM ends the child */

static struct fake_node *node;

static int start_node(void **state)
{
    (void)state;
    node = fake_node_start();
    return 0;
}

static int stop_node(void **state)
{
    (void)state;
    fake_node_stop(node);
    return 0;
}

static struct lockstep_options options_of_node(void)
{
    struct lockstep_options options;
    lockstep_options_init(&options);
    options.endpoints = fake_node_endpoint(node);
    options.request_timeout_ms = 10000;
    return options;
}

static struct lockstep_client *create(void)
{
    struct lockstep_options options = options_of_node();
    struct lockstep_client *client = NULL;
    return lockstep_client_create(&options, &client) == LOCKSTEP_OK ? client : NULL;
}

/* In a child, where cmocka's assertions would return into the parent's test. */
#define CHECK(condition)                                                                     \
    do {                                                                                     \
        if (!(condition)) {                                                                  \
            (void)fprintf(stderr, "child, line %d: %s (%s)\n", __LINE__, #condition, lockstep_error_message()); \
            _exit(1);                                                                        \
        }                                                                                    \
    } while (false)

struct objects {
    struct lockstep_client *client;
    struct lockstep_lock *lock;
    struct lockstep_cancel *cancel;
};

static void run_in_child(void (*body)(struct objects *objects), struct objects *objects)
{
    int status = 0;
    (void)fflush(NULL);
    pid_t child = fork();
    assert_true(child >= 0);
    if (child == 0) {
        (void)alarm(HANG_SECONDS);
        body(objects);
        _exit(0);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    if (WIFSIGNALED(status)) {
        fail_msg("the child ended with signal %d", WTERMSIG(status));
    }
    assert_int_equal(WEXITSTATUS(status), 0);
}

static void refused(int result)
{
    CHECK(result == LOCKSTEP_INVALID);
    CHECK(strstr(lockstep_error_message(), "fork()") != NULL);
}

/* ---- the blocking API ---- */

static bool never_called(void *arg, const struct lockstep_backup *backup)
{
    (void)arg;
    (void)backup;
    abort();
}

static void call_everything(struct objects *objects)
{
    struct lockstep_client *client = objects->client;
    struct lockstep_lock *lock = objects->lock;
    struct lockstep_lock *other = NULL;
    struct lockstep_lock_status *status = NULL;
    struct lockstep_lock_list *locks = NULL;
    struct lockstep_session_list *sessions = NULL;
    struct lockstep_session_row row;
    struct lockstep_cluster_status *cluster = NULL;
    char handle[LOCKSTEP_HANDLE_BYTES_MAX];
    struct lockstep_member_change change = {.node_id = 3};
    refused(lockstep_session_open(client));
    refused(lockstep_session_renew(client, 0));
    refused(lockstep_try_acquire(client, "other", &other));
    refused(lockstep_acquire(client, "other", LOCKSTEP_FOREVER, &other));
    refused(lockstep_lock_extend(lock, 1000));
    refused(lockstep_lock_set_value(lock, "v", 1));
    refused(lockstep_lock_export(lock, handle, sizeof(handle)));
    refused(lockstep_lock_release(lock));
    refused(lockstep_lock_status(client, "k", false, &status));
    refused(lockstep_lock_list(client, NULL, NULL, 10, false, &locks));
    refused(lockstep_session_get(client, 1, false, &row));
    refused(lockstep_session_list(client, 0, 10, false, &sessions));
    refused(lockstep_fence_check(client, "k", 1, false, NULL));
    refused(lockstep_force_release(client, "k", 0, "test", NULL));
    refused(lockstep_session_kill(client, 1, "test"));
    refused(lockstep_cluster_transfer(client, 0));
    refused(lockstep_cluster_change(client, &change));
    refused(lockstep_cluster_backup(client, never_called, NULL));
    refused(lockstep_cluster_status(client, &cluster));
    CHECK(lockstep_session_id(client) == 0);
    CHECK(lockstep_lock_remaining_ms(lock) == 0);
    CHECK(!lockstep_lock_is_held(lock));
    CHECK(lockstep_lock_fence(lock) != 0); /* a worker may compare it */
    lockstep_cancel_fire(objects->cancel);
    lockstep_lock_free(lock);
    lockstep_client_free(client);
}

static void use_an_own_client(struct objects *objects)
{
    struct lockstep_client *client = create();
    struct lockstep_lock *lock = NULL;
    CHECK(client != NULL);
    CHECK(lockstep_try_acquire(client, "k", &lock) == LOCKSTEP_HELD);
    CHECK(lockstep_try_acquire(client, "own", &lock) == LOCKSTEP_OK);
    struct lockstep_acquire_options options;
    lockstep_acquire_options_init(&options);
    options.cancel = objects->cancel;
    refused(lockstep_acquire_with(client, "k", &options, NULL, &lock));
    lockstep_client_detach(objects->client);
    lockstep_lock_free(lock);
    lockstep_client_free(client);
}

static void a_child_is_refused_and_the_parent_goes_on(void **state)
{
    (void)state;
    struct objects objects = {.client = create()};
    assert_int_equal(lockstep_try_acquire(objects.client, "k", &objects.lock), LOCKSTEP_OK);
    assert_int_equal(lockstep_cancel_create(&objects.cancel), LOCKSTEP_OK);
    uint64_t session = lockstep_session_id(objects.client);
    run_in_child(call_everything, &objects);
    run_in_child(use_an_own_client, &objects);
    assert_int_equal(lockstep_session_id(objects.client), session);
    assert_true(lockstep_lock_is_held(objects.lock));
    assert_int_equal(lockstep_lock_release(objects.lock), LOCKSTEP_OK);
    lockstep_lock_free(objects.lock);
    lockstep_cancel_free(objects.cancel);
    lockstep_client_free(objects.client);
}

/* In most of these children, a thread that does not exist there has the client's mutex. */
struct busy {
    struct lockstep_client *client;
    atomic_bool stop;
};

static void *keep_busy(void *arg)
{
    struct busy *busy = arg;
    while (!atomic_load(&busy->stop)) {
        (void)lockstep_session_id(busy->client);
    }
    return NULL;
}

static void a_child_does_not_wait_for_the_parents_threads(void **state)
{
    (void)state;
    struct objects objects = {.client = create()};
    struct busy busy = {.client = objects.client};
    pthread_t thread;
    assert_int_equal(lockstep_try_acquire(objects.client, "k", &objects.lock), LOCKSTEP_OK);
    assert_int_equal(lockstep_cancel_create(&objects.cancel), LOCKSTEP_OK);
    assert_int_equal(pthread_create(&thread, NULL, keep_busy, &busy), 0);
    for (unsigned i = 0; i < 20; i++) {
        run_in_child(call_everything, &objects);
    }
    atomic_store(&busy.stop, true);
    (void)pthread_join(thread, NULL);
    lockstep_lock_free(objects.lock);
    lockstep_cancel_free(objects.cancel);
    lockstep_client_free(objects.client);
}

/* daemon() ends the process that called it; the one that goes on reports through a pipe. */
static void become_a_daemon(int report)
{
    struct lockstep_client *client = create();
    struct lockstep_lock *lock = NULL;
    CHECK(client != NULL);
    CHECK(lockstep_try_acquire(client, "daemon", &lock) == LOCKSTEP_OK);
    CHECK(daemon(1, 1) == 0);
    (void)alarm(HANG_SECONDS);
    refused(lockstep_lock_release(lock));
    lockstep_lock_free(lock);
    lockstep_client_free(client);
    client = create();
    CHECK(client != NULL);
    CHECK(lockstep_try_acquire(client, "daemon", &lock) == LOCKSTEP_HELD);
    lockstep_client_free(client);
    CHECK(write(report, "k", 1) == 1);
    _exit(0);
}

static void a_daemon_is_refused_too(void **state)
{
    (void)state;
    int ends[2];
    char said = 0;
    int status = 0;
    assert_int_equal(pipe(ends), 0);
    (void)fflush(NULL);
    pid_t child = fork();
    assert_true(child >= 0);
    if (child == 0) {
        (void)alarm(HANG_SECONDS);
        become_a_daemon(ends[1]);
    }
    (void)close(ends[1]);
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(read(ends[0], &said, 1), 1); /* 0 if the daemon ended without a word */
    (void)close(ends[0]);
}

/* ---- on a loop ---- */

struct seen {
    int count;
    int result;
    struct lockstep_lock *lock;
};

static void on_done(void *arg, int result)
{
    struct seen *seen = arg;
    seen->count++;
    seen->result = result;
}

static void on_acquired(void *arg, int result, struct lockstep_lock *lock, const struct lockstep_holder *holder)
{
    struct seen *seen = arg;
    (void)holder;
    seen->count++;
    seen->result = result;
    seen->lock = lock;
}

static uv_loop_t loop;
static struct lockstep_async *async;
static struct seen acquired;

static void use_the_loop(struct objects *objects)
{
    struct seen closed = {0};
    (void)objects;
    CHECK(uv_loop_fork(&loop) == 0);
    refused(lockstep_async_acquire(async, "other", NULL, on_acquired, &closed));
    refused(lockstep_async_release(acquired.lock, on_done, &closed));
    refused(lockstep_async_session_renew(async, 0, on_done, &closed));
    for (unsigned i = 0; i < 20; i++) {
        (void)uv_run(&loop, UV_RUN_NOWAIT); /* takes nothing that the parent is sent */
        (void)poll(NULL, 0, 1);
    }
    lockstep_lock_free(acquired.lock);
    lockstep_async_close(async, on_done, &closed);
    (void)uv_run(&loop, UV_RUN_DEFAULT); /* ends only if nothing is left */
    CHECK(closed.count == 1);
    CHECK(closed.result == LOCKSTEP_INVALID);
}

static void a_loop_in_a_child_leaves_the_parents_connection_alone(void **state)
{
    (void)state;
    struct lockstep_options options = options_of_node();
    struct seen released = {0};
    struct seen closed = {0};
    assert_int_equal(uv_loop_init(&loop), 0);
    assert_int_equal(lockstep_async_create(&loop, &options, &async), LOCKSTEP_OK);
    assert_int_equal(lockstep_async_acquire(async, "loop", NULL, on_acquired, &acquired), LOCKSTEP_OK);
    while (acquired.count == 0) {
        (void)uv_run(&loop, UV_RUN_ONCE);
    }
    assert_int_equal(acquired.result, LOCKSTEP_OK);
    /* The answer to this comes while the child runs, and is the parent's. */
    assert_int_equal(lockstep_async_extend(acquired.lock, 60000, on_done, &released), LOCKSTEP_OK);
    (void)uv_run(&loop, UV_RUN_NOWAIT);
    uint64_t accepted = fake_node_accepted(node);
    run_in_child(use_the_loop, NULL);
    while (released.count == 0) {
        (void)uv_run(&loop, UV_RUN_ONCE);
    }
    assert_int_equal(released.result, LOCKSTEP_OK);
    assert_true(lockstep_lock_is_held(acquired.lock));
    assert_int_equal(fake_node_accepted(node), accepted); /* it did not have to connect again */
    lockstep_lock_free(acquired.lock);
    lockstep_async_close(async, on_done, &closed);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(closed.result, LOCKSTEP_OK);
    assert_int_equal(uv_loop_close(&loop), 0);
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_child_is_refused_and_the_parent_goes_on),
        cmocka_unit_test(a_child_does_not_wait_for_the_parents_threads),
        cmocka_unit_test(a_daemon_is_refused_too),
        cmocka_unit_test(a_loop_in_a_child_leaves_the_parents_connection_alone),
    };
    return cmocka_run_group_tests_name("client: fork()", tests, start_node, stop_node);
}
