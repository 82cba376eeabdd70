/* What level 3 does with many objects, with snapshots under way, and after a restore. Its rules are
 * in the stories of tests/scenarios. */
#include "fixture.h"

#include <stdio.h>

#include "protocol/encode.h"
#include "raft_fsm/access_state.h"
#include "raft_fsm/observer.h"
#include "raft_fsm/rules/succession.h"
#include "raft_fsm/size.h"

enum { KEY_BYTES = 32, HOUR_MS = 3600 * 1000 };

static int set_up(void **state)
{
    *state = fixture_create();
    upgrade_to(*state, 3, 0);
    return 0;
}

static const char *numbered(char key[KEY_BYTES], unsigned number)
{
    (void)snprintf(key, KEY_BYTES, "k%06u", number);
    return key;
}

static struct client open_numbered(struct fixture *f, unsigned number, const char *identity, const char *owner)
{
    struct client client = {.next_request_id = 1};
    memcpy(client.digest, &number, sizeof number);
    struct fsm_command command = open_command(&client, HOUR_MS, 0);
    command.identity = bytes_of(identity);
    command.body.session_open.owner = bytes_of(owner);
    client.session_id = run(f, &command)->body.session.session_id;
    return client;
}

static void apply_one(struct fixture *f, const struct fsm_command *command)
{
    entry_begin(f);
    entry_add(f, command);
    entry_apply(f);
}

/* @return the request id */
static uint64_t wait_for_two(struct fixture *f, struct client *client, const char *first, const char *second)
{
    struct proto_buffer also;
    proto_buffer_init(&also, PROTO_REQUEST_BODY_BYTES_MAX);
    proto_keys_append(&also, bytes_of(second));
    struct fsm_command command = acquire_command(client, first, PROTO_MODE_EXCLUSIVE, PROTO_WAIT_FOREVER);
    command.body.lock_acquire.also = (struct proto_bytes){also.data, (uint32_t)also.size};
    apply_one(f, &command);
    assert_int_equal(effects_of(f, FSM_QUEUED), 1);
    proto_buffer_done(&also);
    return command.request_id;
}

static void succeed(struct fixture *f, uint64_t quiet_ms)
{
    struct fsm *next = fsm_succeed(f->fsm, &(struct fsm_succession){.formation_id = 78, .quiet_ms = quiet_ms});
    fsm_free(f->fsm);
    f->fsm = next;
    follow_from_a_snapshot(f, 100);
}

static void the_upgrade_changes_no_object(void **state)
{
    (void)state;
    struct fixture *f = fixture_create();
    upgrade(f, 0);
    struct client a = open_client(f, 'a', HOUR_MS, 0);
    at(f, 1000);
    (void)acquire(f, &a, "k", PROTO_MODE_EXCLUSIVE);
    (void)enqueue(f, &a, "k", PROTO_MODE_EXCLUSIVE, HOUR_MS);
    at(f, 5000);
    follow_from_a_snapshot(f, 100); /* which takes both for younger */
    upgrade_to(f, 3, 0);
    follow_from_a_snapshot(f, 100);
    at(f, 6000); /* compares the digests */
    assert_false(query_lock(f, "k").body.lock.holders[0].held.known);
    fixture_free(f);
}

static void an_entry_of_version_2_has_nothing_of_level_3(void **state)
{
    struct fixture *f = *state;
    struct client a = open_client(f, 'a', HOUR_MS, 0);
    struct fsm_command commands[] = {acquire_command(&a, "a b", PROTO_MODE_EXCLUSIVE, 0),
                                     {.kind = PROTO_CLUSTER_UPGRADE, .upgrade = {.level = 3, .formation_id = 1}}};
    f->entry_version = 2;
    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++) {
        entry_begin(f);
        entry_add(f, &commands[i]);
        fsm_entry_end(&f->writer);
        assert_int_equal(fsm_apply(f->fsm, f->entry.data, f->entry.size, NULL, NULL), FSM_UNKNOWN_ENTRY);
    }
}

/* Each request waits for its own key and the next one. All are dead when the first is reached. */
static void a_chain_of_ends_is_spread_over_entries(void **state)
{
    enum { SESSIONS = 12, EACH = 1000 };
    struct fixture *f = *state;
    char key[KEY_BYTES];
    char next[KEY_BYTES];
    struct client holder = open_client(f, 'h', (uint64_t)2 * HOUR_MS, 0);
    (void)acquire(f, &holder, numbered(key, 0), PROTO_MODE_EXCLUSIVE);
    f->unchecked = true;
    for (unsigned s = 0; s < SESSIONS; s++) {
        struct client client = open_numbered(f, s + 1, "", "");
        for (unsigned i = s * EACH; i < (s + 1) * EACH; i++) {
            (void)wait_for_two(f, &client, numbered(key, i), numbered(next, i + 1));
        }
    }
    uint64_t last = enqueue(f, &holder, next, PROTO_MODE_EXCLUSIVE, PROTO_WAIT_FOREVER);
    f->unchecked = false;
    unsigned entries = 0;
    for (; counts(f).waiters > 0; entries++) {
        assert_true(entries < 100);
        at(f, HOUR_MS);
        assert_true(effects_of(f, FSM_WAIT_ENDED) <= FSM_HAND_ONS_PER_ENTRY + FSM_RELEASES_PER_ENTRY);
        assert_true(counts(f).waiters == 0 || fsm_next_due(f->fsm).ms == HOUR_MS);
    }
    assert_true(entries > 2);
    assert_int_equal(wait_ended(f, &holder, last)->status, PROTO_STATUS_OK);
    assert_int_equal(counts(f).locks, 2);
}

static void a_snapshot_under_way_keeps_all_places_of_a_request(void **state)
{
    struct fixture *f = *state;
    struct client a = open_client(f, 'a', HOUR_MS, 0);
    struct client b = open_client(f, 'b', HOUR_MS, 0);
    (void)acquire(f, &a, "a", PROTO_MODE_EXCLUSIVE);
    uint64_t id = wait_for_two(f, &b, "a", "z");
    uint64_t digest = fsm_digest(f->fsm);
    struct proto_buffer stream;
    proto_buffer_init(&stream, SIZE_MAX);
    struct fsm_snapshot *snapshot = fsm_snapshot_begin(f->fsm);
    assert_int_equal(cancel(f, &b, id), PROTO_STATUS_OK);
    while (fsm_snapshot_next(snapshot, &stream, 100)) {
    }
    fsm_snapshot_end(snapshot);
    struct proto_error error = {0};
    struct fsm *restored = restore_of(stream.data, stream.size, 100, &error);
    assert_string_equal(error.detail, "");
    assert_int_equal(fsm_digest(restored), digest);
    fsm_free(restored);
    proto_buffer_done(&stream);
}

/* Its old session's turn comes late, so the client is back and waits before the lock-delay begins. */
static void a_client_that_is_back_early_does_not_pass_its_min_hold(void **state)
{
    struct fixture *f = *state;
    for (unsigned i = 0; i < 2 * FSM_EXPIRIES_PER_ENTRY; i++) {
        (void)open_numbered(f, i + 1, "", "");
    }
    struct client a = open_client(f, 'a', HOUR_MS, HOUR_MS);
    struct fsm_command command = acquire_command(&a, "job", PROTO_MODE_EXCLUSIVE, 0);
    command.body.lock_acquire.min_hold_ms = HOUR_MS + 5000;
    assert_int_equal(run(f, &command)->status, PROTO_STATUS_OK);
    f->time_ms = HOUR_MS;
    a = open_client(f, 'a', HOUR_MS, 0);
    uint64_t id = enqueue(f, &a, "job", PROTO_MODE_EXCLUSIVE, PROTO_WAIT_FOREVER);
    assert_int_equal(counts(f).grants, 1);
    at(f, HOUR_MS + 4999);
    assert_int_equal(counts(f).grants, 0);
    at(f, HOUR_MS + 5000);
    assert_int_equal(wait_ended(f, &a, id)->status, PROTO_STATUS_OK);
}

static void nothing_opens_the_quiet_time_and_no_wait_leaves_a_lock_in_it(void **state)
{
    struct fixture *f = *state;
    succeed(f, 20000);
    struct client a = open_client(f, 'a', HOUR_MS, 0);
    uint64_t id = wait_for_two(f, &a, "a", "b");
    struct fsm_command open = {.kind = PROTO_FORCE_RELEASE};
    open.body.force_release = (struct proto_force_release){bytes_of("a"), 0, bytes_of("hurry"), true};
    assert_int_equal(run(f, &open)->status, PROTO_STATUS_NOT_FOUND);
    struct fsm_command once = acquire_command(&a, "a", PROTO_MODE_EXCLUSIVE, 0);
    assert_int_equal(run(f, &once)->body.holder.blocked_by, PROTO_BLOCKED_BY_QUIET_TIME);
    assert_int_equal(cancel(f, &a, id), PROTO_STATUS_OK);
    assert_int_equal(counts(f).locks, 0);
    id = wait_for_two(f, &a, "a", "b");
    at(f, 19999);
    assert_int_equal(counts(f).grants, 0);
    at(f, 20000);
    assert_int_equal(wait_ended(f, &a, id)->status, PROTO_STATUS_OK);
}

static void a_restore_counts_min_hold_and_keeps_whose_a_value_is(void **state)
{
    struct fixture *f = *state;
    struct client a = open_numbered(f, 1, "password:ci", "");
    struct fsm_command command = acquire_command(&a, "k", PROTO_MODE_EXCLUSIVE, 0);
    command.body.lock_acquire.min_hold_ms = (uint64_t)5 * HOUR_MS;
    command.body.lock_acquire.has_value = true;
    command.body.lock_acquire.value = bytes_of("v");
    assert_int_equal(run(f, &command)->status, PROTO_STATUS_OK);
    assert_int_equal(fsm_longest_belief_ms(f->fsm), 5 * HOUR_MS);
    succeed(f, 0);
    assert_int_equal(fsm_identity_find(f->follower, bytes_of("password:ci"))->bytes_count, FSM_VALUE_OVERHEAD_BYTES + 2);
}

static void the_oldest_hold_and_wait_survive_a_snapshot(void **state)
{
    struct fixture *f = *state;
    struct client a = open_client(f, 'a', HOUR_MS, 0);
    at(f, 1500);
    uint64_t first = acquire(f, &a, "z", PROTO_MODE_EXCLUSIVE);
    uint64_t id = enqueue(f, &a, "z", PROTO_MODE_EXCLUSIVE, HOUR_MS);
    at(f, 7000);
    (void)acquire(f, &a, "a", PROTO_MODE_EXCLUSIVE);
    (void)enqueue(f, &a, "a", PROTO_MODE_EXCLUSIVE, HOUR_MS);
    at(f, 10000);
    follow_from_a_snapshot(f, 100);
    assert_int_equal(fsm_oldest_hold_ms(f->follower), 8500);
    assert_int_equal(fsm_oldest_wait_ms(f->follower), 8500);
    assert_int_equal(cancel(f, &a, id), PROTO_STATUS_OK);
    assert_int_equal(release(f, &a, "z", first), PROTO_STATUS_OK);
    assert_int_equal(fsm_oldest_hold_ms(f->follower), 3000);
    assert_int_equal(fsm_oldest_wait_ms(f->follower), 3000);
}

static struct fsm_command with_longest_note(struct client *client, enum proto_mode mode)
{
    static const uint8_t note[PROTO_NOTE_BYTES_MAX];
    struct fsm_command command = acquire_command(client, "k", mode, PROTO_WAIT_FOREVER);
    command.body.lock_acquire.note = (struct proto_bytes){note, sizeof note};
    client->ack_floor = mode == PROTO_MODE_SHARED ? command.request_id : client->ack_floor;
    return command;
}

static void the_notes_of_a_lock_have_a_limit(void **state)
{
    struct fixture *f = *state;
    struct client a = open_client(f, 'a', HOUR_MS, 0);
    uint64_t empty = fsm_size(f->fsm);
    f->unchecked = true;
    for (unsigned i = 0; i < FSM_WAITING_BYTES_PER_LOCK_MAX / PROTO_NOTE_BYTES_MAX; i++) {
        struct fsm_command command = with_longest_note(&a, PROTO_MODE_SHARED);
        assert_int_equal(run(f, &command)->status, PROTO_STATUS_OK);
    }
    f->unchecked = false;
    assert_true(fsm_size(f->fsm) > empty + FSM_WAITING_BYTES_PER_LOCK_MAX);
    struct fsm_command more = with_longest_note(&a, PROTO_MODE_SHARED);
    assert_int_equal(run(f, &more)->status, PROTO_STATUS_LIMIT_REACHED);
    (void)acquire(f, &a, "k", PROTO_MODE_SHARED);
    follow_from_a_snapshot(f, 1 << 20);
}

static void assert_fits_the_smallest_queue(const struct proto_reply *reply, uint32_t rows)
{
    struct proto_buffer bytes;
    proto_buffer_init(&bytes, SIZE_MAX);
    proto_encode_reply(&bytes, PROTO_VERSION_MAX, reply);
    assert_true(bytes.size + (size_t)rows * PROTO_CLIENT_ADDRESS_BYTES_MAX <= PROTO_BACKUP_BYTES_MAX);
    proto_buffer_done(&bytes);
}

static void long_names_and_notes_make_pages_shorter(void **state)
{
    struct fixture *f = *state;
    char name[PROTO_KEY_BYTES_MAX] = {0};
    memset(name, 'n', PROTO_IDENTITY_BYTES_MAX);
    struct client a = open_numbered(f, 1, name, name + PROTO_IDENTITY_BYTES_MAX - PROTO_OWNER_BYTES_MAX);
    f->unchecked = true;
    for (unsigned i = 0; i < 2 * PROTO_STATUS_HOLDERS_MAX; i++) {
        struct fsm_command command =
            with_longest_note(&a, i < PROTO_STATUS_HOLDERS_MAX ? PROTO_MODE_SHARED : PROTO_MODE_EXCLUSIVE);
        apply_one(f, &command);
    }
    struct proto_reply reply = query_lock(f, "k");
    assert_int_equal(reply.body.lock.holders_shown, PROTO_STATUS_HOLDERS_MAX);
    assert_in_range(reply.body.lock.waiters_shown, 1, PROTO_STATUS_HOLDERS_MAX - 1);
    assert_fits_the_smallest_queue(&reply, 2 * PROTO_STATUS_HOLDERS_MAX);
    for (unsigned i = 0; i < PROTO_LIST_MAX; i++) {
        char number[KEY_BYTES];
        memcpy(name, numbered(number, i), 7);
        (void)acquire(f, &a, name, PROTO_MODE_EXCLUSIVE);
    }
    struct proto_request list = {.kind = PROTO_LOCK_LIST, .id = 1, .body.lock_list.max = PROTO_LIST_MAX};
    (void)fsm_query(f->fsm, fsm_time(f->fsm), &list, &f->rows, &reply);
    assert_true(reply.body.lock_list.more);
    assert_fits_the_smallest_queue(&reply, reply.body.lock_list.count);
}

#define TEST(function) cmocka_unit_test_setup_teardown(function, set_up, fixture_tear_down)

int main(void)
{
    static const struct CMUnitTest tests[] = {
        TEST(the_upgrade_changes_no_object),
        TEST(an_entry_of_version_2_has_nothing_of_level_3),
        TEST(a_chain_of_ends_is_spread_over_entries),
        TEST(a_snapshot_under_way_keeps_all_places_of_a_request),
        TEST(a_client_that_is_back_early_does_not_pass_its_min_hold),
        TEST(nothing_opens_the_quiet_time_and_no_wait_leaves_a_lock_in_it),
        TEST(a_restore_counts_min_hold_and_keeps_whose_a_value_is),
        TEST(the_oldest_hold_and_wait_survive_a_snapshot),
        TEST(the_notes_of_a_lock_have_a_limit),
        TEST(long_names_and_notes_make_pages_shorter),
    };
    return cmocka_run_group_tests_name("feature level 3", tests, NULL, NULL);
}
