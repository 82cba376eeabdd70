/* The state machine applies the log entries of each release as that release did, and still writes
 * the same bytes.
 *
 * During an upgrade, nodes of both versions read one log. They must have the same state after each
 * entry. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <string.h>

#include "protocol/limits.h"
#include "raft_fsm/fsm.h"
#include "tests/compat/released_entries.h"

static void a_released_entry_leaves_the_released_state(void **state)
{
    struct released_entry entry;
    struct proto_error error;
    uint64_t compared = 0;
    struct fsm *fsm = fsm_create();
    FILE *file = released_entries_open(*state);
    assert_non_null(file);
    while (released_entries_next(file, &entry)) {
        if (fsm_apply(fsm, entry.data, entry.size, NULL, &error) != FSM_APPLIED) {
            fail_msg("entry %ju cannot be applied: %s", (uintmax_t)entry.index, error.detail);
        }
        fsm_check_invariants(fsm);
        if (entry.has_digest && fsm_digest(fsm) != entry.digest) {
            fail_msg("the digest after entry %ju is %016jx; it was %016jx", (uintmax_t)entry.index,
                     (uintmax_t)fsm_digest(fsm), (uintmax_t)entry.digest);
        }
        compared += entry.has_digest;
    }
    assert_true(compared > 0);
    (void)fclose(file);
    fsm_free(fsm);
}

static void the_released_bytes_are_written_again(void **state)
{
    struct released_entry entry;
    struct proto_error error;
    struct proto_buffer written;
    FILE *file = released_entries_open(*state);
    assert_non_null(file);
    proto_buffer_init(&written, FSM_ENTRY_BYTES_MAX);
    while (released_entries_next(file, &entry)) {
        struct fsm_entry_reader reader;
        struct fsm_entry_writer writer;
        struct fsm_command command;
        proto_buffer_clear(&written);
        assert_true(fsm_entry_open(&reader, entry.data, entry.size, &error));
        fsm_entry_begin_version(&writer, &written, reader.version, reader.time, reader.token_floor);
        while (fsm_entry_next(&reader, &command, &error)) {
            assert_true(fsm_entry_add(&writer, &command));
        }
        assert_int_equal(error.status, PROTO_STATUS_OK);
        fsm_entry_end(&writer);
        if (written.size != entry.size || memcmp(written.data, entry.data, entry.size) != 0) {
            fail_msg("entry %ju is written with other bytes than before", (uintmax_t)entry.index);
        }
    }
    proto_buffer_done(&written);
    (void)fclose(file);
}

int main(void)
{
    static char first[] = "12c9a3f", second[] = "3a7d6c9";
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_prestate(a_released_entry_leaves_the_released_state, first),
        cmocka_unit_test_prestate(the_released_bytes_are_written_again, first),
        cmocka_unit_test_prestate(a_released_entry_leaves_the_released_state, second),
        cmocka_unit_test_prestate(the_released_bytes_are_written_again, second),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
