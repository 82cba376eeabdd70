/* What a session acknowledges above its floor, at level 2: history W2 and W6. */
#include "fixture.h"

#include "raft_fsm/state/state.h"

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, fixture_tear_down)

static int set_up(void **state)
{
    int failed = fixture_set_up(state);
    upgrade(*state, 0);
    return failed;
}

static void acknowledge(struct client *client, uint64_t first, uint64_t last)
{
    client->ack_ranges = (struct proto_ack_ranges){.count = 1, .list = {{first, last}}};
}

static const struct session *session_of(const struct fixture *f, const struct client *client)
{
    return fsm_session_find(f->fsm, client->session_id);
}

/* Acquire and release `cycles` times, and acknowledge each answer but that of `waits`. */
static void work_beside_a_wait(struct fixture *f, struct client *client, uint64_t waits, unsigned cycles)
{
    for (unsigned i = 0; i < cycles; i++) {
        f->unchecked = i % 100 != 0;
        uint64_t token = acquire(f, client, "work", PROTO_MODE_EXCLUSIVE);
        acknowledge(client, waits + 1, client->next_request_id - 1);
        assert_int_equal(release(f, client, "work", token), PROTO_STATUS_OK);
        acknowledge(client, waits + 1, client->next_request_id - 1);
    }
    f->unchecked = false;
}

static void a_session_works_on_while_one_of_its_requests_waits(void **state)
{
    struct fixture *f = *state;
    struct client a = open_client(f, 'a', 100000, 0);
    struct client b = open_client(f, 'b', 100000, 0);
    uint64_t token = acquire(f, &a, "leader", PROTO_MODE_EXCLUSIVE);
    uint64_t waits = enqueue(f, &b, "leader", PROTO_MODE_EXCLUSIVE, PROTO_WAIT_FOREVER);
    work_beside_a_wait(f, &b, waits, 2 * FSM_WINDOW_REPLIES_MAX);
    assert_in_range(session_of(f, &b)->window.count, 1, 3);
    assert_int_equal(release(f, &a, "leader", token), PROTO_STATUS_OK);
    assert_int_equal(wait_ended(f, &b, waits)->status, PROTO_STATUS_OK);
}

static void a_late_copy_of_an_acknowledged_request_is_not_executed(void **state)
{
    struct fixture *f = *state;
    struct client a = open_client(f, 'a', 100000, 0);
    struct fsm_command open = acquire_command(&a, "open", PROTO_MODE_EXCLUSIVE, 0);
    struct fsm_command late = acquire_command(&a, "k", PROTO_MODE_EXCLUSIVE, 0);
    uint64_t token = run(f, &late)->body.grant.token;
    assert_int_equal(release(f, &a, "k", token), PROTO_STATUS_OK);
    acknowledge(&a, late.request_id, a.next_request_id - 1);
    struct fsm_command renew = command_of(&a, PROTO_SESSION_RENEW);
    assert_int_equal(run(f, &renew)->status, PROTO_STATUS_OK);
    assert_int_equal(run(f, &late)->status, PROTO_STATUS_STALE_REQUEST);
    follow_from_a_snapshot(f, 100); /* it remembers the ranges: entry_apply() compares */
    assert_int_equal(run(f, &late)->status, PROTO_STATUS_STALE_REQUEST);
    assert_int_equal(counts(f).grants, 0);
    assert_int_equal(run(f, &open)->status, PROTO_STATUS_OK); /* below the range, and not answered yet */
}

static void an_acknowledged_wait_ends_but_is_not_remembered(void **state)
{
    struct fixture *f = *state;
    struct client a = open_client(f, 'a', 100000, 0);
    struct client b = open_client(f, 'b', 100000, 0);
    uint64_t token = acquire(f, &a, "k", PROTO_MODE_EXCLUSIVE);
    b.next_request_id++; /* one that is not answered */
    uint64_t waits = enqueue(f, &b, "k", PROTO_MODE_EXCLUSIVE, PROTO_WAIT_FOREVER);
    acknowledge(&b, waits, waits);
    acquire(f, &b, "l", PROTO_MODE_EXCLUSIVE);
    assert_int_equal(counts(f).waiters, 1);
    assert_int_equal(release(f, &a, "k", token), PROTO_STATUS_OK);
    assert_int_equal(wait_ended(f, &b, waits)->status, PROTO_STATUS_OK);
    assert_null(fsm_history_find(session_of(f, &b), waits));
}

static void a_range_that_finds_no_room_is_not_acknowledged(void **state)
{
    struct fixture *f = *state;
    struct client a = open_client(f, 'a', 100000, 0);
    a.next_request_id = 2 + 2 * FSM_ACK_RANGES_MAX;
    struct fsm_command last = acquire_command(&a, "k", PROTO_MODE_EXCLUSIVE, 0);
    uint64_t token = run(f, &last)->body.grant.token;
    a.next_request_id = 10000;
    for (uint64_t i = 0; i <= FSM_ACK_RANGES_MAX; i++) {
        f->unchecked = i % 100 != 0;
        acknowledge(&a, 2 + 2 * i, 2 + 2 * i);
        struct fsm_command renew = command_of(&a, PROTO_SESSION_RENEW);
        a.ack_ranges.count = 0;
        (void)run(f, &renew);
    }
    f->unchecked = false;
    const struct session *session = session_of(f, &a);
    assert_int_equal(session->ack_ranges.count, FSM_ACK_RANGES_MAX);
    assert_true(fsm_history_acknowledged(session, last.request_id - 2));
    assert_false(fsm_history_acknowledged(session, last.request_id));
    assert_int_equal(run(f, &last)->body.grant.token, token);
}

static void ranges_go_with_the_session(void **state)
{
    struct fixture *f = *state;
    struct client a = open_client(f, 'a', 1000, 0);
    struct client b = open_client(f, 'b', 100000, 0);
    acquire(f, &b, "k", PROTO_MODE_EXCLUSIVE);
    (void)enqueue(f, &a, "k", PROTO_MODE_EXCLUSIVE, PROTO_WAIT_FOREVER);
    acknowledge(&a, 5, 9);
    a.next_request_id = 20;
    acquire(f, &a, "l", PROTO_MODE_EXCLUSIVE);
    assert_int_equal(session_of(f, &a)->ack_ranges.count, 1);
    at(f, f->time_ms + 1000); /* checks history W6 */
    assert_int_equal(counts(f).waiters, 0);
}

/* ---- any order ---- */

enum { IDS = 200, ROUNDS = 300, RUNS = 60 };

/* Ranges above `floor`, in ascending order, without `id`; marks their ids. */
static struct proto_ack_ranges draw_ranges(struct random *random, uint64_t floor, uint64_t id, bool *acknowledged)
{
    struct proto_ack_ranges ranges = {0};
    uint64_t at = floor;
    while (ranges.count < PROTO_ACK_RANGES_MAX && random_below(random, 4) != 0) {
        struct proto_id_range range = {.first = at + 1 + random_below(random, 20)};
        range.last = range.first + random_below(random, 10);
        if (range.last >= IDS) {
            break;
        }
        at = range.last;
        if (range.first <= id && id <= range.last) {
            continue;
        }
        ranges.list[ranges.count++] = range;
        for (uint64_t marked = range.first; marked <= range.last; marked++) {
            acknowledged[marked] = true;
        }
    }
    return ranges;
}

/* Each id is answered again until it is acknowledged, and from then on never executed: as a set of ids would have it. */
static void run_against_a_set(struct fixture *f, struct random *random, char name)
{
    struct client a = open_client(f, name, 100000, 0);
    bool acknowledged[IDS] = {true};
    bool executed[IDS] = {false};
    for (unsigned round = 0; round < ROUNDS; round++) {
        uint64_t id = 1 + random_below(random, IDS - 1);
        bool is_new = !acknowledged[id] && !executed[id];
        bool stale = acknowledged[id];
        bool none[IDS];
        struct fsm_command renew = command_of(&a, PROTO_SESSION_RENEW);
        renew.request_id = id;
        renew.ack_floor = random_below(random, 8) == 0 ? random_below(random, id < 40 ? id : 40) : 0;
        renew.ack_ranges = draw_ranges(random, renew.ack_floor, id, is_new ? acknowledged : none);
        for (uint64_t below = 0; is_new && below <= renew.ack_floor; below++) {
            acknowledged[below] = true;
        }
        assert_int_equal(run(f, &renew)->status, stale ? PROTO_STATUS_STALE_REQUEST : PROTO_STATUS_OK);
        executed[id] = executed[id] || is_new;
        const struct session *session = session_of(f, &a);
        for (uint64_t each = 1; each < IDS; each++) {
            assert_int_equal(fsm_history_acknowledged(session, each), acknowledged[each]);
            assert_int_equal(fsm_history_find(session, each) != NULL, executed[each] && !acknowledged[each]);
        }
    }
}

static void any_ranges_in_any_order_are_a_set_of_ids(void **state)
{
    struct fixture *f = *state;
    struct random random = {.state = seed_of(0, NULL, 17)};
    for (unsigned i = 0; i < RUNS; i++) {
        run_against_a_set(f, &random, (char)('!' + i));
    }
}

/* ---- level 1 ---- */

static void level_1_answers_again_whatever_the_ranges_say(void **state)
{
    struct fixture *f = *state;
    struct client a = open_client(f, 'a', 100000, 0);
    f->entry_version = 2; /* the entry of an upgrade may bring them before the level has risen */
    a.next_request_id = 2;
    struct fsm_command first = acquire_command(&a, "k", PROTO_MODE_EXCLUSIVE, 0);
    uint64_t token = run(f, &first)->body.grant.token;
    acknowledge(&a, first.request_id, first.request_id);
    acquire(f, &a, "l", PROTO_MODE_EXCLUSIVE);
    assert_int_equal(run(f, &first)->body.grant.token, token);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_session_works_on_while_one_of_its_requests_waits),
        TEST(a_late_copy_of_an_acknowledged_request_is_not_executed),
        TEST(an_acknowledged_wait_ends_but_is_not_remembered),
        TEST(a_range_that_finds_no_room_is_not_acknowledged),
        TEST(ranges_go_with_the_session),
        TEST(any_ranges_in_any_order_are_a_set_of_ids),
        cmocka_unit_test_setup_teardown(level_1_answers_again_whatever_the_ranges_say, fixture_set_up, fixture_tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
