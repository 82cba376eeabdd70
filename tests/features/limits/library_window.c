/* The window of the client library, with a real node: 900 acquires wait, and the next one ends with
 * LOCKSTEP_LIMIT. More releases than the window has room for still succeed.
 *
 * usage: limits_window ENDPOINTS */
#include <lockstep.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uv.h>

enum { WINDOW = 900, RELEASES = 1010 - WINDOW + 1 };

static struct lockstep_lock *locks[RELEASES];
static int granted, refused, finished;

static void check(bool holds, const char *what)
{
    if (!holds) {
        (void)fprintf(stderr, "FAILED: %s: %s\n", what, lockstep_error_message());
        abort();
    }
}

static void on_acquired(void *arg, int result, struct lockstep_lock *lock,
                        const struct lockstep_holder *holder)
{
    (void)arg;
    (void)holder;
    if (result == LOCKSTEP_OK) {
        check(granted < RELEASES, "the bystander's lock was granted");
        locks[granted++] = lock;
    } else if (result != LOCKSTEP_CLOSED) {
        check(result == LOCKSTEP_LIMIT && strstr(lockstep_error_message(), "900") != NULL,
              "the refusal does not name the limit");
        printf("  %s\n", lockstep_error_message());
        refused++;
    }
}

static void on_finished(void *arg, int result)
{
    check(result == LOCKSTEP_OK, arg);
    finished++;
}

static void acquire(struct lockstep_async *client, const char *key, int64_t wait_ms)
{
    struct lockstep_acquire_options options;
    lockstep_acquire_options_init(&options);
    options.wait_ms = wait_ms;
    check(lockstep_async_acquire(client, key, &options, on_acquired, NULL) == LOCKSTEP_OK, key);
}

static void run_until(const int *count, int wanted)
{
    while (*count < wanted) {
        uv_run(uv_default_loop(), UV_RUN_ONCE);
    }
}

int main(int argc, char **argv)
{
    static char release[] = "release";
    static char end[] = "close";
    struct lockstep_options options;
    struct lockstep_async *client = NULL;
    check(argc == 2, "usage: limits_window ENDPOINTS");
    lockstep_options_init(&options);
    options.endpoints = argv[1];
    options.request_timeout_ms = 3000;
    options.session_ttl_ms = 600000;
    check(lockstep_async_create(uv_default_loop(), &options, &client) == LOCKSTEP_OK, "create");

    for (int i = 0; i < RELEASES; i++) {
        char key[32];
        (void)snprintf(key, sizeof key, "held/%d", i);
        acquire(client, key, 0);
    }
    run_until(&granted, RELEASES);
    for (int i = 0; i <= WINDOW; i++) {
        acquire(client, "bystander", LOCKSTEP_FOREVER);
    }
    run_until(&refused, 1);
    for (int i = 0; i < RELEASES; i++) {
        check(lockstep_async_release(locks[i], on_finished, release) == LOCKSTEP_OK, release);
    }
    run_until(&finished, RELEASES);
    check(refused == 1, "an acquire within the window was refused");

    for (int i = 0; i < RELEASES; i++) {
        lockstep_lock_free(locks[i]);
    }
    lockstep_async_close(client, on_finished, end);
    uv_run(uv_default_loop(), UV_RUN_DEFAULT);
    return EXIT_SUCCESS;
}
