/* lockstep_cluster_backup(): which node gives the backup, and what the caller gets if one fails in the middle. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "client/c/include/lockstep.h"
#include "tests/unit/client/fake_node.h"

enum { BYTES = 10 * FAKE_NODE_PIECE_BYTES + 5, FORMATION = 5 };

/* `leader` is node 1, and names `follower`, which is node 2. */
static struct fake_node *leader, *follower;

struct received {
    struct lockstep_backup last;
    uint8_t bytes[2 * BYTES];
    unsigned begun, pieces, waits;
    unsigned stop_after; /* pieces; 0: never */
};
static struct received received;

static int start_nodes(void **state)
{
    (void)state;
    leader = fake_node_start();
    follower = fake_node_start();
    fake_node_set_formation(leader, FORMATION);
    fake_node_set_formation(follower, FORMATION);
    fake_node_set_id(follower, 2);
    fake_node_set_member(leader, 2, fake_node_endpoint(follower));
    fake_node_set_backup(leader, BYTES, 1, NULL);
    fake_node_set_backup(follower, BYTES, 2, NULL);
    received = (struct received){.begun = 0};
    return 0;
}

static int stop_nodes(void **state)
{
    (void)state;
    fake_node_stop(leader);
    fake_node_stop(follower);
    return 0;
}

static bool on_piece(void *arg, const struct lockstep_backup *backup)
{
    struct received *to = arg;
    to->last = *backup;
    if (backup->data_bytes == 0) {
        assert_null(backup->data);
        to->waits++;
        return true;
    }
    to->begun += backup->offset == 0;
    to->pieces++;
    assert_true(backup->offset + backup->data_bytes <= sizeof to->bytes);
    memcpy(to->bytes + backup->offset, backup->data, backup->data_bytes);
    return to->pieces != to->stop_after;
}

static int back_up(void)
{
    struct lockstep_options options;
    struct lockstep_client *client = NULL;
    lockstep_options_init(&options);
    options.endpoints = fake_node_endpoint(leader);
    options.request_timeout_ms = 5000;
    assert_int_equal(lockstep_client_create(&options, &client), LOCKSTEP_OK);
    int result = lockstep_cluster_backup(client, on_piece, &received);
    lockstep_client_free(client);
    return result;
}

static void assert_whole(uint64_t node_id)
{
    assert_int_equal(received.last.node_id, node_id);
    assert_int_equal(received.last.index, FAKE_NODE_INDEX);
    assert_int_equal(received.last.size, BYTES);
    assert_int_equal(received.last.offset + received.last.data_bytes, BYTES);
    for (size_t i = 0; i < BYTES; i++) {
        assert_int_equal(received.bytes[i], node_id); /* which each node fills its backup with */
    }
}

static void a_follower_gives_it(void **state)
{
    (void)state;
    assert_int_equal(back_up(), LOCKSTEP_OK);
    assert_whole(2);
    assert_int_equal(received.begun, 1);
    assert_int_equal(received.pieces, 11);
    assert_true(received.waits > 0);
}

static void the_leader_gives_it_if_the_follower_refuses(void **state)
{
    (void)state;
    fake_node_set_backup(follower, 0, 0, "another client is here");
    assert_int_equal(back_up(), LOCKSTEP_OK);
    assert_whole(1);
}

static void it_begins_again_if_a_node_is_lost_in_the_middle(void **state)
{
    (void)state;
    fake_node_lose_answers(follower, 13);
    assert_int_equal(back_up(), LOCKSTEP_OK);
    assert_whole(1);
    assert_int_equal(received.begun, 2);
}

static void a_failure_has_the_reason_of_each_node(void **state)
{
    (void)state;
    char expected[512];
    fake_node_set_backup(leader, 0, 0, "its disk is full");
    fake_node_set_backup(follower, 0, 0, "another client is here");
    assert_int_equal(back_up(), LOCKSTEP_REFUSED);
    (void)snprintf(expected, sizeof expected, "node 2 (%s): another client is here; node 1 (%s): its disk is full",
                   fake_node_endpoint(follower), fake_node_endpoint(leader));
    assert_string_equal(lockstep_error_message(), expected);
    assert_int_equal(received.pieces, 0);
}

static void a_node_of_another_formation_is_not_asked_for_it(void **state)
{
    (void)state;
    fake_node_set_formation(follower, FORMATION + 1);
    assert_int_equal(back_up(), LOCKSTEP_OK);
    assert_whole(1);
    assert_int_equal(received.begun, 1);
}

static void the_caller_may_end_it(void **state)
{
    (void)state;
    received.stop_after = 3;
    assert_int_equal(back_up(), LOCKSTEP_CANCELLED);
    assert_int_equal(received.pieces, 3);
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_follower_gives_it, start_nodes, stop_nodes),
        cmocka_unit_test_setup_teardown(the_leader_gives_it_if_the_follower_refuses, start_nodes, stop_nodes),
        cmocka_unit_test_setup_teardown(it_begins_again_if_a_node_is_lost_in_the_middle, start_nodes, stop_nodes),
        cmocka_unit_test_setup_teardown(a_failure_has_the_reason_of_each_node, start_nodes, stop_nodes),
        cmocka_unit_test_setup_teardown(a_node_of_another_formation_is_not_asked_for_it, start_nodes, stop_nodes),
        cmocka_unit_test_setup_teardown(the_caller_may_end_it, start_nodes, stop_nodes),
    };
    return cmocka_run_group_tests_name("lockstep_cluster_backup", tests, NULL, NULL);
}
