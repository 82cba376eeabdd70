/* Data inside one process, whose former holders come too late. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "client/c/include/lockstep.h"

static void a_former_holder_is_rejected_as_soon_as_the_next_one_has_called_the_guard(void **state)
{
    uint64_t greatest = 0;
    (void)state;
    assert_int_equal(lockstep_guard("jobs/report", 33, &greatest), LOCKSTEP_OK);
    assert_int_equal(lockstep_guard("jobs/report", 33, &greatest), LOCKSTEP_OK);
    assert_int_equal(lockstep_guard("jobs/report", 34, &greatest), LOCKSTEP_OK);
    assert_int_equal(lockstep_guard("jobs/report", 33, &greatest), LOCKSTEP_STALE_FENCE);
    assert_string_equal(lockstep_error_message(), "stale fence 33: a later holder of \"jobs/report\" has fence 34");
    assert_int_equal(lockstep_guard("jobs/report", 33, &greatest), LOCKSTEP_STALE_FENCE);
    assert_int_equal(lockstep_guard("jobs/report", 34, &greatest), LOCKSTEP_OK);
    assert_string_equal(lockstep_error_message(), "");
}

static void fences_have_64_bits(void **state)
{
    uint64_t greatest = 0;
    (void)state;
    assert_int_equal(lockstep_guard("a", UINT64_MAX, &greatest), LOCKSTEP_OK);
    assert_int_equal(lockstep_guard("a", UINT64_MAX - 1, &greatest), LOCKSTEP_STALE_FENCE);
}

static void a_wrong_argument_changes_nothing(void **state)
{
    uint64_t greatest = 34;
    (void)state;
    assert_int_equal(lockstep_guard("a", 0, &greatest), LOCKSTEP_INVALID);
    assert_memory_equal(lockstep_error_message(), "fence is 0; ", 12);
    assert_int_equal(lockstep_guard("", 35, &greatest), LOCKSTEP_INVALID);
    assert_int_equal(lockstep_guard(NULL, 35, &greatest), LOCKSTEP_INVALID);
    assert_memory_equal(lockstep_error_message(), "key ", 4);
    assert_int_equal(greatest, 34);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_former_holder_is_rejected_as_soon_as_the_next_one_has_called_the_guard),
        cmocka_unit_test(fences_have_64_bits),
        cmocka_unit_test(a_wrong_argument_changes_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
