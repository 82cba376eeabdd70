/* A new formation takes over values, and begins with a quiet time (succession N1 .. N6). */
#include "fixture.h"

#include <stdio.h>

#include "raft_fsm/rules/succession.h"

enum { QUIET_MS = 20000 };

static const struct fsm_former_member former[] = {
    {.formation_id = 77, .node_id = 1, .peer_address = "db1:7500"},
    {.formation_id = 77, .node_id = 2, .peer_address = "db2:7500"},
};

static struct fsm_succession succession_of(uint64_t formation_id)
{
    return (struct fsm_succession){.formation_id = formation_id,
                                   .quiet_ms = QUIET_MS,
                                   .token_floor = 9000,
                                   .former = former,
                                   .former_count = sizeof former / sizeof *former};
}

/* The fixture goes on with the state of the new formation. */
static void succeed(struct fixture *f, const struct fsm_succession *succession)
{
    struct fsm *next = fsm_succeed(f->fsm, succession);
    fsm_check_invariants(next);
    fsm_free(f->fsm);
    f->fsm = next;
    f->entry_version = 2;
    follow_from_a_snapshot(f, 100);
}

static void put_value(struct fixture *f, struct client *client, const char *key, const char *value)
{
    struct fsm_command command = acquire_command(client, key, PROTO_MODE_EXCLUSIVE, 0);
    command.body.lock_acquire.has_value = true;
    command.body.lock_acquire.value = bytes_of(value);
    run(f, &command);
}

static void only_values_are_taken_over(void **state)
{
    struct fixture *f = *state;
    upgrade(f, 5000);
    struct client a = open_client(f, 'a', 10000, 3000);
    struct client b = open_client(f, 'b', 20000, 0);
    put_value(f, &a, "config", "blue");
    uint64_t last = acquire(f, &a, "job", PROTO_MODE_EXCLUSIVE);
    enqueue(f, &b, "job", PROTO_MODE_EXCLUSIVE, 60000);
    assert_int_equal(fsm_longest_belief_ms(f->fsm), 20000);
    struct fsm_succession succession = succession_of(78);
    succeed(f, &succession);
    assert_int_equal(counts(f).sessions, 0);
    assert_int_equal(counts(f).grants, 0);
    assert_int_equal(counts(f).waiters, 0);
    assert_int_equal(counts(f).locks, 1);
    assert_true(counts(f).next_token > last);
    struct proto_reply reply = query_lock(f, "config");
    assert_int_equal(reply.body.lock.value.size, 4);
    assert_memory_equal(reply.body.lock.value.data, "blue", 4);
    assert_int_equal(fsm_formation_id(f->fsm), 78);
    assert_int_equal(fsm_replaced_formation_id(f->fsm), 77);
}

static void nothing_is_granted_in_the_quiet_time(void **state)
{
    struct fixture *f = *state;
    upgrade(f, 5000);
    struct client old = open_client(f, 'a', 10000, 0);
    put_value(f, &old, "config", "blue");
    struct fsm_succession succession = succession_of(78);
    succeed(f, &succession);
    uint64_t end_ms = f->time_ms + QUIET_MS;
    assert_int_equal(fsm_quiet_until_ms(f->fsm), end_ms);
    struct client a = open_client(f, 'a', 60000, 0);
    struct client b = open_client(f, 'b', 60000, 0);
    const char *const keys[] = {"config", "new"};
    uint64_t first[2];
    for (unsigned i = 0; i < 2; i++) {
        struct fsm_command once = acquire_command(&a, keys[i], PROTO_MODE_EXCLUSIVE, 0);
        const struct proto_reply *reply = run(f, &once);
        assert_int_equal(reply->status, PROTO_STATUS_HELD);
        assert_int_equal(reply->body.holder.remaining_ms, QUIET_MS);
        first[i] = enqueue(f, &a, keys[i], PROTO_MODE_EXCLUSIVE, PROTO_WAIT_FOREVER);
        enqueue(f, &b, keys[i], PROTO_MODE_EXCLUSIVE, PROTO_WAIT_FOREVER);
    }
    assert_int_equal(query_lock(f, "unknown").body.lock.delay_remaining_ms, QUIET_MS);
    assert_int_equal(fsm_next_due(f->fsm).ms, end_ms);
    at(f, end_ms - 1);
    assert_int_equal(counts(f).grants, 0);
    follow_from_a_snapshot(f, 100);
    at(f, end_ms);
    assert_int_equal(fsm_quiet_until_ms(f->fsm), 0);
    for (unsigned i = 0; i < 2; i++) {
        assert_true(wait_ended(f, &a, first[i])->body.grant.fence >= 9000);
    }
    assert_int_equal(counts(f).waiters, 2);
    acquire(f, &b, "another", PROTO_MODE_EXCLUSIVE);
}

static void permits_keep_their_limit_in_the_quiet_time(void **state)
{
    struct fixture *f = *state;
    struct fsm_succession succession = succession_of(78);
    succeed(f, &succession);
    struct client a = open_client(f, 'a', 60000, 0);
    struct fsm_command command = permits_command(&a, "pool", 1, 5, 30000);
    entry_begin(f);
    entry_add(f, &command);
    entry_apply(f);
    command = permits_command(&a, "pool", 1, 6, 30000);
    assert_int_equal(run(f, &command)->status, PROTO_STATUS_LIMIT_MISMATCH);
}

static void a_duration_of_zero_grants_at_once(void **state)
{
    struct fixture *f = *state;
    struct fsm_succession succession = succession_of(78);
    succession.quiet_ms = 0;
    succeed(f, &succession);
    struct client a = open_client(f, 'a', 60000, 0);
    assert_true(acquire(f, &a, "k", PROTO_MODE_EXCLUSIVE) >= 9000);
}

static void former_members_stay_known(void **state)
{
    struct fixture *f = *state;
    const struct fsm_former_member *found;
    struct fsm_succession succession = succession_of(78);
    succeed(f, &succession);
    const struct fsm_former_member later = {.formation_id = 78, .node_id = 9, .peer_address = "[::1]:7500"};
    succession = (struct fsm_succession){.formation_id = 79, .former = &later, .former_count = 1};
    succeed(f, &succession);
    assert_int_equal(fsm_former_members(f->fsm, &found), 3);
    assert_string_equal(found[0].peer_address, "[::1]:7500");
    assert_string_equal(found[2].peer_address, "db2:7500");
    assert_int_equal(found[2].formation_id, 77);
    for (uint64_t id = 80; id < 100; id++) {
        succession = succession_of(id);
        succeed(f, &succession);
    }
    assert_int_equal(fsm_former_members(f->fsm, &found), FSM_FORMER_MAX);
}

/* The old formation went on after the backup, and has given the next ids. */
static void session_ids_jump_ahead(void **state)
{
    struct fixture *f = *state;
    struct fsm_succession succession = succession_of(78);
    succeed(f, &succession);
    assert_int_equal(open_client(f, 'a', 60000, 0).session_id, 9000);
    succession = succession_of(79);
    succeed(f, &succession);
    assert_int_equal(open_client(f, 'b', 60000, 0).session_id, 9001);
}

static void a_copy_knows_no_predecessor(void **state)
{
    struct fixture *f = *state;
    upgrade(f, 5000);
    struct fsm_succession succession = succession_of(78);
    succession.replaced_id = 70;
    succeed(f, &succession);
    assert_int_equal(fsm_replaced_formation_id(f->fsm), 70);
    succeed(f, &(struct fsm_succession){.formation_id = 79, .is_copy = true});
    assert_int_equal(fsm_former_members(f->fsm, NULL), 0);
    assert_int_equal(fsm_replaced_formation_id(f->fsm), 0);
    assert_int_equal(fsm_quiet_until_ms(f->fsm), 0);
}

static void note_grant(void *ctx, struct proto_bytes key, uint64_t belief_ms)
{
    char *list = ctx;
    size_t used = strlen(list);
    (void)snprintf(list + used, 64 - used, "%.*s=%u ", (int)key.size, (const char *)key.data, (unsigned)belief_ms);
}

static void the_advice_counts_all_that_callers_trust(void **state)
{
    struct fixture *f = *state;
    char list[64] = "";
    struct fsm_succession succession = succession_of(78);
    succeed(f, &succession);
    assert_int_equal(fsm_longest_belief_ms(f->fsm), QUIET_MS);
    at(f, f->time_ms + QUIET_MS);
    struct client a = open_client(f, 'a', 1000, 30000);
    struct client b = open_client(f, 'b', 10000, 0);
    acquire(f, &a, "long", PROTO_MODE_EXCLUSIVE);
    acquire(f, &b, "short", PROTO_MODE_EXCLUSIVE);
    fsm_long_grants(f->fsm, 10000, note_grant, list);
    assert_string_equal(list, "long=31000 ");
    at(f, f->time_ms + 1000); /* only the lock-delay is left of the first */
    assert_int_equal(fsm_longest_belief_ms(f->fsm), 30000);
    struct fsm_command command = acquire_command(&b, "long", PROTO_MODE_EXCLUSIVE, 60000);
    command.body.lock_acquire.ttl_ms = 50000;
    entry_begin(f);
    entry_add(f, &command);
    entry_apply(f);
    assert_int_equal(fsm_longest_belief_ms(f->fsm), 50000);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, fixture_set_up, fixture_tear_down)
    const struct CMUnitTest tests[] = {
        TEST(only_values_are_taken_over),
        TEST(nothing_is_granted_in_the_quiet_time),
        TEST(permits_keep_their_limit_in_the_quiet_time),
        TEST(a_duration_of_zero_grants_at_once),
        TEST(former_members_stay_known),
        TEST(session_ids_jump_ahead),
        TEST(a_copy_knows_no_predecessor),
        TEST(the_advice_counts_all_that_callers_trust),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
