/* `lockstep list` with many locks, in text and JSON: complete, or an exit code that says that it is not. The program runs
 * against a node in this process (fake_node.h). */
#include <fcntl.h>
#include <setjmp.h>
#include <signal.h>
#include <spawn.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "client/c/include/lockstep.h"
#include "tests/unit/client/fake_node.h"

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
enum { SANITIZED = 1 }; /* its memory is not that of the program */
#else
enum { SANITIZED = 0 };
#endif

enum { LOCKS = 6000, FEW = 200, OUTPUT_BYTES_MAX = 4 * 1024 * 1024 };

static struct fake_node *node;
static struct lockstep_client *holder;
static struct lockstep_lock *locks[LOCKS];
static char output[OUTPUT_BYTES_MAX + 1];

static int hold_locks(void **state)
{
    (void)state;
    struct lockstep_options options;
    node = fake_node_start();
    lockstep_options_init(&options);
    options.endpoints = fake_node_endpoint(node);
    options.session_ttl_ms = 600000;
    assert_int_equal(lockstep_client_create(&options, &holder), LOCKSTEP_OK);
    for (int i = 0; i < LOCKS; i++) {
        char key[64];
        (void)snprintf(key, sizeof key, "%s/%05d", i < FEW ? "few" : "many", i);
        assert_int_equal(lockstep_try_acquire(holder, key, &locks[i]), LOCKSTEP_OK);
    }
    return 0;
}

static int let_go(void **state)
{
    (void)state;
    lockstep_client_free(holder);
    for (int i = 0; i < LOCKS; i++) {
        lockstep_lock_free(locks[i]);
    }
    fake_node_stop(node);
    return 0;
}

/* ---- the program ---- */

struct run {
    pid_t pid;
    int fd; /* its standard output */
};

static struct run start(const char *format, const char *prefix, const char *timeout)
{
    char program[512];
    int fds[2];
    posix_spawn_file_actions_t actions;
    struct run run = {.pid = 0};
    const char *binaries = getenv("LOCKSTEP_BINARY_DIR");
    (void)snprintf(program, sizeof program, "%s/bin/lockstep", binaries != NULL ? binaries : ".");
    const char *words[] = {
        program, "-e", fake_node_endpoint(node), "-o", format, "--request-timeout", timeout, "list",
        prefix,  NULL};
    assert_int_equal(pipe2(fds, O_CLOEXEC), 0);
    assert_int_equal(posix_spawn_file_actions_init(&actions), 0);
    assert_int_equal(posix_spawn_file_actions_adddup2(&actions, fds[1], STDOUT_FILENO), 0);
    assert_int_equal(posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, "/dev/null", O_WRONLY, 0), 0);
    assert_int_equal(posix_spawn(&run.pid, program, &actions, NULL, (char *const *)(uintptr_t)words, environ),
                     0);
    (void)posix_spawn_file_actions_destroy(&actions);
    (void)close(fds[1]);
    run.fd = fds[0];
    return run;
}

/* Append to `output` what the program writes: `size` bytes, or up to its end. @return the new length. */
static size_t take(const struct run *run, size_t length, size_t size)
{
    size_t end = size > OUTPUT_BYTES_MAX - length ? OUTPUT_BYTES_MAX : length + size;
    while (length < end) {
        ssize_t got = read(run->fd, output + length, end - length);
        assert_true(got >= 0);
        if (got == 0) {
            break;
        }
        length += (size_t)got;
    }
    output[length] = '\0';
    return length;
}

/* @return what waitpid() says of it. */
static int finish(const struct run *run, long *ret_kib)
{
    struct rusage usage;
    int status = 0;
    (void)close(run->fd);
    assert_int_equal(wait4(run->pid, &status, 0, &usage), run->pid);
    if (ret_kib != NULL) {
        *ret_kib = usage.ru_maxrss;
    }
    return status;
}

static bool succeeded(int status)
{
    return WIFEXITED(status) && WEXITSTATUS(status) == 0;
}

static int count(const char *text)
{
    int found = 0;
    for (const char *at = output; (at = strstr(at, text)) != NULL; at++) {
        found++;
    }
    return found;
}

static bool document_ends(void)
{
    size_t length = strlen(output);
    return length >= 7 && strcmp(output + length - 7, "\n  ]\n}\n") == 0;
}

/* ---- the tests ---- */

static void test_a_list_of_many_pages_is_one_document(void **state)
{
    (void)state;
    struct run run = start("json", "", "10s");
    (void)take(&run, 0, OUTPUT_BYTES_MAX);
    assert_true(succeeded(finish(&run, NULL)));
    assert_int_equal(count("\n      \"key\": "), LOCKS);
    assert_int_equal(count("\"locks\": ["), 1);
    assert_true(document_ends());

    run = start("text", "", "10s");
    (void)take(&run, 0, OUTPUT_BYTES_MAX);
    assert_true(succeeded(finish(&run, NULL)));
    assert_int_equal(count("\n"), LOCKS + 1);
    assert_int_equal(count("HOLDERS"), 1);

    run = start("json", "none/", "10s");
    (void)take(&run, 0, OUTPUT_BYTES_MAX);
    assert_true(succeeded(finish(&run, NULL)));
    assert_string_equal(output, "{\n  \"locks\": []\n}\n");
}

/* The program stops while nobody reads its output, so most pages are still to come. */
static void test_a_page_that_fails_leaves_the_document_open(void **state)
{
    (void)state;
    struct run run = start("json", "", "200ms");
    size_t length = take(&run, 0, 1000);
    fake_node_set_silent(node, true);
    (void)take(&run, length, OUTPUT_BYTES_MAX);
    int status = finish(&run, NULL);
    fake_node_set_silent(node, false);
    assert_true(WIFEXITED(status) && WEXITSTATUS(status) != 0);
    assert_true(count("\n      \"key\": ") < LOCKS);
    assert_false(document_ends());
}

static void test_many_locks_take_no_more_memory_than_few(void **state)
{
    (void)state;
    static const char *const formats[] = {"json", "text"};
    for (int i = 0; i < 2 && !SANITIZED; i++) {
        long few_kib = 0;
        long all_kib = 0;
        struct run run = start(formats[i], "few/", "10s");
        (void)take(&run, 0, OUTPUT_BYTES_MAX);
        assert_true(succeeded(finish(&run, &few_kib)));
        run = start(formats[i], "", "10s");
        (void)take(&run, 0, OUTPUT_BYTES_MAX);
        assert_true(succeeded(finish(&run, &all_kib)));
        print_message("%s: %ld KiB for %d locks, %ld KiB for %d\n", formats[i], few_kib, FEW, all_kib, LOCKS);
        assert_true(all_kib < few_kib + 1024);
    }
}

/* Whatever the memory: with exit code 0, no row is missing. */
static void test_short_memory_never_drops_rows(void **state)
{
    (void)state;
    struct rlimit before;
    assert_int_equal(getrlimit(RLIMIT_DATA, &before), 0);
    int complete = 0;
    int failed = 0;
    for (rlim_t mib = 1; mib <= 32 && !SANITIZED; mib++) {
        struct run run = start("json", "", "2s");
        /* Before its first page: it can write no more than the pipe holds. */
        struct rlimit limit = {mib * 1024 * 1024, before.rlim_max};
        assert_int_equal(prlimit(run.pid, RLIMIT_DATA, &limit, NULL), 0);
        (void)take(&run, 0, OUTPUT_BYTES_MAX);
        if (succeeded(finish(&run, NULL))) {
            assert_int_equal(count("\n      \"key\": "), LOCKS);
            complete++;
        } else {
            assert_false(document_ends());
            failed++;
        }
    }
    print_message("%d runs complete, %d without memory\n", complete, failed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_list_of_many_pages_is_one_document),
        cmocka_unit_test(test_many_locks_take_no_more_memory_than_few),
        cmocka_unit_test(test_short_memory_never_drops_rows),
        cmocka_unit_test(test_a_page_that_fails_leaves_the_document_open),
    };
    return cmocka_run_group_tests(tests, hold_locks, let_go);
}
