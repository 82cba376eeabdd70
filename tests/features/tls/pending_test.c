/* Which pending connection has to go, and when a ClientHello is complete. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <arpa/inet.h>
#include <cmocka.h>

#include "net/client_hello.h"
#include "net/pending.h"

enum { ENTRIES = 8, SEED = 1 };

static struct pending_table *table;
static struct pending entries[ENTRIES];

static int set_up(void **state)
{
    (void)state;
    table = pending_table_create(SEED);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    for (unsigned i = 0; i < ENTRIES; i++) {
        pending_remove(table, &entries[i]);
    }
    assert_int_equal(pending_total(table, PENDING_BYTES), 0);
    assert_null(pending_victim(table, PENDING_COUNT));
    pending_table_free(table);
    return 0;
}

static void add(unsigned at, const char *host)
{
    struct sockaddr_storage address = {.ss_family = strchr(host, ':') != NULL ? AF_INET6 : AF_INET};
    void *v4 = &((struct sockaddr_in *)&address)->sin_addr;
    void *v6 = &((struct sockaddr_in6 *)&address)->sin6_addr;
    assert_int_equal(inet_pton(address.ss_family, host, address.ss_family == AF_INET ? v4 : v6), 1);
    pending_add(table, &entries[at], &entries[at], &address);
}

static void evicts(enum pending_measure measure, unsigned at)
{
    assert_ptr_equal(pending_victim(table, measure), &entries[at]);
    pending_remove(table, &entries[at]);
}

static void a_source_displaces_its_own_connections(void **state)
{
    (void)state;
    add(0, "192.0.2.1");
    add(1, "192.0.2.2");
    add(2, "::ffff:192.0.2.2");
    add(3, "2001:db8::1");
    add(4, "2001:db8::2");
    add(5, "2001:db8::3");
    add(6, "2001:db8:0:1::1");
    const unsigned order[] = {3, 1, 4, 0, 2, 5, 6};
    for (unsigned i = 0; i < sizeof order / sizeof order[0]; i++) {
        evicts(PENDING_COUNT, order[i]);
    }
}

static void a_stage_displaces_its_own_connections(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 4; i++) {
        add(i, "192.0.2.1");
    }
    pending_update(table, &entries[0], PENDING_ANSWERED, 100);
    pending_update(table, &entries[1], PENDING_SILENT, 10);
    assert_int_equal(pending_count_alike(table, &entries[0], PENDING_SILENT), 3);
    assert_int_equal(pending_total(table, PENDING_BYTES), 110);
    assert_ptr_equal(pending_victim(table, PENDING_BYTES), &entries[0]);
    evicts(PENDING_COUNT, 1);
    evicts(PENDING_COUNT, 2);
}

#define SCAN(scan, text) client_hello_scan(&(scan), (const uint8_t *)(text), sizeof(text) - 1)

static void a_hello_may_span_records(void **state)
{
    struct client_hello_scan scan = {0};
    (void)state;
    SCAN(scan, "\x16\3\1\0\2\1\0");
    SCAN(scan, "\x16\3\1\0\3\0\2x");
    SCAN(scan, "\x16\3\1\0\1");
    assert_false(scan.is_complete);
    SCAN(scan, "y");
    SCAN(scan, "\x14\3\3\0\1\1\x17\3\3\0\4\1\xff\xff\xff"); /* these two have no messages */
    assert_true(scan.is_complete && scan.fault == NULL);
    SCAN(scan, "\x16\3\3\0\2\1\1\x16\3\3\0\2\0\0");
    assert_non_null(scan.fault);
}

static void nothing_else_may_fill_the_time_before_it(void **state)
{
    struct client_hello_scan alerts = {0};
    struct client_hello_scan empty = {0};
    (void)state;
    SCAN(alerts, "\x15\3\1");
    assert_non_null(alerts.fault);
    for (unsigned i = 0; i <= CLIENT_HELLO_BYTES_MAX / 5; i++) {
        assert_null(empty.fault);
        SCAN(empty, "\x16\3\1\0\0");
    }
    assert_true(!empty.is_complete && empty.fault != NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_source_displaces_its_own_connections, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_stage_displaces_its_own_connections, set_up, tear_down),
        cmocka_unit_test(a_hello_may_span_records),
        cmocka_unit_test(nothing_else_may_fill_the_time_before_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
