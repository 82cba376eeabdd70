/* The lines of /proc/PID/stat, and signals to processes that have ended. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "cli/lock/process_scan.h"

#define BEHIND_GROUP "21 0 -1 4194304 90 0 0 0 1 2 0 0 20 0"

static void a_name_may_look_like_the_fields_behind_it(void **state)
{
    static const char *const names[] = {"sh", "", "a b", "a) R 99 98 (b", ")))", "(", ") Z 1 1"};
    (void)state;
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        char line[256];
        struct process_row row;
        (void)snprintf(line, sizeof line,
                       "4711 (%s) S 42 43 " BEHIND_GROUP " 1 0 123456789012 2957312 487\n",
                       names[i]);
        assert_true(process_row_parse(line, &row));
        assert_string_equal(row.name, names[i]);
        assert_int_equal(row.process.pid, 4711);
        assert_int_equal(row.process.started, 123456789012);
        assert_int_equal(row.parent, 42);
        assert_int_equal(row.group, 43);
        assert_int_equal(row.state, 'S');
        assert_false(row.ended);
    }
}

static void a_process_has_ended_when_all_its_threads_have(void **state)
{
    struct process_row row;
    (void)state;
    assert_true(process_row_parse("7 (x) Z 1 7 " BEHIND_GROUP " 1 0 5 0", &row));
    assert_true(row.ended);
    assert_true(process_row_parse("7 (x) Z 1 7 " BEHIND_GROUP " 2 0 5 0", &row));
    assert_false(row.ended);
}

static void a_line_that_was_cut_is_refused(void **state)
{
    static const char whole[] = "7 (x) S 1 7 " BEHIND_GROUP " 1 0 5";
    struct process_row row;
    (void)state;
    assert_true(process_row_parse(whole, &row));
    for (size_t length = 0; length < strlen(whole); length++) {
        char line[sizeof whole] = "";
        memcpy(line, whole, length);
        assert_false(process_row_parse(line, &row));
    }
}

/* The kernel can give the same pid to another process. Only the start time tells them apart. */
static void a_signal_reaches_only_the_process_that_was_seen(void **state)
{
    struct process_scan scan;
    int status = 0;
    (void)state;
    pid_t child = fork();
    if (child == 0) {
        (void)pause();
        _exit(0);
    }
    assert_int_equal(process_scan_take(&scan), 0);
    const struct process_row *row = process_scan_find(&scan, child);
    assert_non_null(row);
    assert_int_equal(row->parent, getpid());
    struct process earlier = {.pid = child, .started = row->process.started - 1};
    assert_int_equal(process_signal(&scan, &earlier, SIGKILL), ESRCH);
    assert_int_equal(waitpid(child, &status, WNOHANG), 0);
    assert_int_equal(process_signal(&scan, &row->process, SIGKILL), 0);
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(process_signal(&scan, &row->process, SIGKILL), ESRCH);
    process_scan_done(&scan);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_name_may_look_like_the_fields_behind_it),
        cmocka_unit_test(a_process_has_ended_when_all_its_threads_have),
        cmocka_unit_test(a_line_that_was_cut_is_refused),
        cmocka_unit_test(a_signal_reaches_only_the_process_that_was_seen),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
