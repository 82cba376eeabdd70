/* What version 3 adds to answers arrives in the structures of details. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "client/c/core/views.h"

static void a_status_has_details_of_holders_and_waiters(void **state)
{
    (void)state;
    const struct proto_holder holders[] = {
        {.held = {0, true}, .identity = proto_text("dns:a"), .note = {(const uint8_t *)"x\0\n", 3}},
        {.address = proto_text("h:1")}};
    const struct proto_waiter waiter = {.waited = {9, true}, .address = proto_text("h:2"), .keys_count = 3};
    const struct proto_reply reply = {.body.lock = {.holders = holders, .holders_shown = 2, .waiters = &waiter,
                                                    .waiters_shown = 1, .value = proto_text("odd"), .token = 5,
                                                    .min_hold_remaining_ms = 6}};
    struct lockstep_lock_status *status = view_lock_status("k", &reply);
    assert_string_equal(status->value, "odd");
    assert_int_equal(status->token, 5);
    assert_int_equal(status->min_hold_remaining_ms, 6);
    assert_int_equal(status->holder_details[0]->held_ms, 0);
    assert_string_equal(status->holder_details[0]->identity, "dns:a");
    assert_int_equal(status->holder_details[0]->note_bytes, 3);
    assert_memory_equal(status->holder_details[0]->note, "x\0\n", 4);
    assert_true(status->holder_details[1]->held_ms == LOCKSTEP_AGE_UNKNOWN);
    assert_string_equal(status->holder_details[1]->address, "h:1");
    assert_string_equal(status->holder_details[1]->note, "");
    assert_int_equal(status->waiter_details[0]->waited_ms, 9);
    assert_int_equal(status->waiter_details[0]->keys_count, 3);
    assert_string_equal(status->waiter_details[0]->address, "h:2");
    lockstep_lock_status_free(status);
}

static void each_row_of_a_list_has_details(void **state)
{
    (void)state;
    const struct proto_lock_row locks[] = {{.token = 4}, {.held = {7, true}, .identity = proto_text("dns:a")}};
    struct lockstep_lock_list *list = view_lock_list(&(struct proto_reply){.body.lock_list = {locks, 2, false}});
    assert_int_equal(list->details[0]->token, 4);
    assert_int_equal(list->details[1]->held_ms, 7);
    assert_true(list->details[1]->waited_ms == LOCKSTEP_AGE_UNKNOWN);
    assert_string_equal(list->details[1]->identity, "dns:a");
    lockstep_lock_list_free(list);

    const struct proto_session_row session = {.waited = {8, true}, .address = proto_text("h:1")};
    struct lockstep_session_list *sessions =
        view_session_list(&(struct proto_reply){.body.session_list = {&session, 1, false}});
    assert_int_equal(sessions->details[0]->waited_ms, 8);
    assert_string_equal(sessions->details[0]->address, "h:1");
    lockstep_session_list_free(sessions);

    const struct proto_identity_row identity = {.closed_count = 2, .bytes_count = 300};
    struct lockstep_identity_list *identities =
        view_identity_list(&(struct proto_reply){.body.identity_list = {&identity, 1, false}});
    assert_int_equal(identities->details[0]->closed_count, 2);
    assert_int_equal(identities->details[0]->bytes_count, 300);
    lockstep_identity_list_free(identities);
}

static void a_blocker_is_written_up_to_its_size(void **state)
{
    (void)state;
    const struct proto_holder holder = {.blocked_by = PROTO_BLOCKED_BY_MIN_HOLD, .key_index = 1, .note = proto_text("n")};
    struct lockstep_blocker blocker = {.size = offsetof(struct lockstep_blocker, note_bytes), .note = "kept"};
    view_blocker(&holder, &blocker);
    assert_int_equal(blocker.blocked_by, LOCKSTEP_BLOCKED_BY_MIN_HOLD);
    assert_int_equal(blocker.key_index, 1);
    assert_string_equal(blocker.note, "kept");
    blocker.size = sizeof blocker;
    view_blocker(&holder, &blocker);
    assert_string_equal(blocker.note, "n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_status_has_details_of_holders_and_waiters),
        cmocka_unit_test(each_row_of_a_list_has_details),
        cmocka_unit_test(a_blocker_is_written_up_to_its_size),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
