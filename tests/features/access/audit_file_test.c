/* The audit log on a full disk, and with a reader that has stopped. */
#include <fcntl.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cmocka.h>

#include "node/base/audit_file.h"

static void assert_logged(const struct logger *logger, const char *text)
{
    char lines[LOGGER_LINE_BYTES_MAX] = "";
    assert_true(pread(logger->fd, lines, sizeof lines - 1, 0) > 0);
    assert_non_null(strstr(lines, text));
    assert_int_equal(close(logger->fd), 0);
}

static void a_full_disk_is_reported(void **state)
{
    (void)state;
    struct logger logger = {.fd = memfd_create("log", 0)};
    struct audit_file *file = audit_file_open("/dev/full", &logger);
    audit_file_event(file, "granted", LOGGER_FIELDS(LOGGER_NUMBER("token", 1)));
    audit_file_close(file);
    assert_logged(&logger, "event=audit_lines_lost total=1 detail=\"No space left on device\"");
}

static void *drain(void *fd)
{
    static char bytes[1 << 16];
    while (read(*(int *)fd, bytes, sizeof bytes) > 0) {
    }
    return NULL;
}

static void a_stopped_reader_blocks_nobody(void **state)
{
    (void)state;
    struct logger logger = {.fd = memfd_create("log", 0)};
    char text[1001] = "";
    char path[64];
    int ends[2];
    pthread_t reader;
    memset(text, 'x', sizeof text - 1);
    assert_int_equal(pipe(ends), 0);
    (void)snprintf(path, sizeof path, "/proc/self/fd/%d", ends[1]);
    struct audit_file *file = audit_file_open(path, &logger);
    assert_non_null(file);
    for (size_t i = 0; i < (size_t)2 * AUDIT_QUEUE_BYTES_MAX / 1000; i++) {
        audit_file_event(file, "granted", LOGGER_FIELDS(LOGGER_TEXT("key", text)));
    }
    assert_int_equal(pthread_create(&reader, NULL, drain, &ends[0]), 0);
    audit_file_close(file);
    assert_int_equal(close(ends[1]), 0);
    assert_int_equal(pthread_join(reader, NULL), 0);
    assert_logged(&logger, "the audit log is written too slowly");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_full_disk_is_reported),
        cmocka_unit_test(a_stopped_reader_blocks_nobody),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
