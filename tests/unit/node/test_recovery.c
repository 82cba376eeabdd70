/* A new formation from the directory of an old one, with a disk that ends at any call (replacement E1, E2; new_directory D1). */
#include "tests/unit/raft_fsm/fixture.h"

#include "node/recovery/new_directory.h"
#include "node/recovery/replacement.h"
#include "raft_fsm/rules/succession.h"
#include "tests/support/simulated_disk.h"

enum { CLUSTER_ID = 7, FORMATION_ID = 77 };
#define UNIX_MS UINT64_C(1800000000000)

static const struct replica_member self = {
    .node_id = 1, .peer_address = "db1:7500", .client_address = "db1:7400", .voter = true};

static const struct old_cluster gone = {.count = 0};

struct directory {
    uint64_t random;
    struct simulated_disk *simulated;
    struct disk *disk;
    uint64_t fence; /* the greatest that was given */
    uint64_t unix_ms;
};

static void log_failed(void *ctx, const char *message)
{
    (void)ctx;
    fail_msg("the log failed: %s", message);
}

static void log_durable(void *ctx, uint64_t index)
{
    (void)ctx;
    (void)index;
}

static void append(struct directory *directory, struct log *log, const struct fixture *f)
{
    struct log_entry *entry = log_entry_create(log_last_index(log) + 1, 2, LOG_COMMAND, f->entry.size);
    memcpy(entry->data, f->entry.data, f->entry.size);
    log_append(log, &entry, 1);
    log_entry_unref(entry);
    log_flush(log);
    simulated_disk_drain(directory->simulated);
}

/* A session with a lock and a value in the log behind the snapshot. */
static void fill_log(struct directory *directory, struct fixture *f)
{
    struct metadata metadata;
    char message[512];
    assert_int_equal(metadata_load(directory->disk, &metadata, message, sizeof message), METADATA_OK);
    const struct log_options options = directory_log_options(&metadata);
    const struct log_callbacks callbacks = {.durable = log_durable, .failed = log_failed};
    struct log *log = log_open(directory->disk, &options, &callbacks, 3, 0, 2, message, sizeof message);
    assert_non_null(log);
    struct client client = {.next_request_id = 1, .digest = {'a'}};
    struct fsm_command command = open_command(&client, 10000, 0);
    client.session_id = run(f, &command)->body.session.session_id;
    append(directory, log, f);
    command = acquire_command(&client, "config", PROTO_MODE_EXCLUSIVE, 0);
    command.body.lock_acquire.has_value = true;
    command.body.lock_acquire.value = bytes_of("blue");
    directory->fence = run(f, &command)->body.grant.fence;
    append(directory, log, f);
    assert_true(log_idle(log));
    log_close(log);
}

static void directory_create(struct directory *directory, uint64_t seed)
{
    char message[512] = "";
    struct fixture *f = fixture_create();
    *directory = (struct directory){.random = seed, .unix_ms = UNIX_MS};
    directory->simulated = simulated_disk_create(&directory->random);
    directory->disk = simulated_disk_seam(directory->simulated);
    const struct fsm_succession first = {.formation_id = FORMATION_ID, .token_floor = 1000};
    struct fsm *fsm = fsm_succeed(f->fsm, &first);
    if (!new_directory_write(directory->disk, CLUSTER_ID, &self, fsm, (struct entry_position){1, 1}, message, sizeof message)) {
        fail_msg("%s", message);
    }
    fsm_free(f->fsm);
    f->fsm = fsm;
    f->entry_version = 2;
    follow_from_a_snapshot(f, 1000);
    fill_log(directory, f);
    fixture_free(f);
}

static bool recover(struct directory *directory, struct replacement *ret_replacement)
{
    *ret_replacement = (struct replacement){
        .disk = directory->disk, .self = &self, .old = &gone, .quiet_ms = 5000, .unix_ms = directory->unix_ms++};
    bool done = replacement_read_directory(ret_replacement) && replacement_recover(ret_replacement);
    former_state_free(ret_replacement->former);
    ret_replacement->former = NULL;
    return done;
}

/* The directory has the value, and belongs to another formation, which waits. */
static void check_recovered(const struct directory *directory)
{
    char message[512] = "";
    struct fsm_counts counts;
    struct former_state *state = former_state_from_directory(directory->disk, message, sizeof message);
    if (state == NULL) {
        fail_msg("%s", message);
        return;
    }
    fsm_counts(state->fsm, &counts);
    assert_int_equal(fsm_values_count(state->fsm), 1);
    assert_int_equal(counts.sessions, 0);
    assert_true(counts.next_token > directory->fence);
    assert_int_not_equal(fsm_formation_id(state->fsm), FORMATION_ID);
    assert_int_not_equal(fsm_quiet_until_ms(state->fsm), 0);
    former_state_free(state);
}

static void the_log_behind_the_snapshot_counts(void **state)
{
    (void)state;
    struct directory directory;
    struct replacement replacement;
    directory_create(&directory, 1);
    if (!recover(&directory, &replacement)) {
        fail_msg("%s", replacement.message);
    }
    check_recovered(&directory);
    simulated_disk_free(directory.simulated);
}

static void note_end(void *ctx)
{
    *(bool *)ctx = true;
}

/* After each interruption the directory is whole, the old one or the new one, or a node refuses it and the command goes on. */
static void it_may_be_interrupted_at_any_call(void **state)
{
    (void)state;
    bool ended = true;
    unsigned calls = 0;
    for (; ended; calls++) {
        struct directory directory;
        struct replacement replacement;
        directory_create(&directory, calls + 1);
        ended = false;
        simulated_disk_end_after(directory.simulated, "", calls / 2, calls % 2 == 0, note_end, &ended);
        (void)recover(&directory, &replacement);
        if (ended) {
            simulated_disk_drain(directory.simulated);
            simulated_disk_boot(directory.simulated);
        }
        simulated_disk_end_after(directory.simulated, "", 0, true, NULL, NULL);
        if (!recover(&directory, &replacement)) {
            fail_msg("interrupted at call %u: %s", calls / 2, replacement.message);
        }
        check_recovered(&directory);
        simulated_disk_free(directory.simulated);
    }
    assert_true(calls > 40);
}

static void a_clock_that_is_behind_is_refused(void **state)
{
    (void)state;
    struct directory directory;
    directory_create(&directory, 1);
    struct replacement replacement = {.disk = directory.disk, .self = &self, .old = &gone, .unix_ms = 0};
    assert_true(replacement_read_directory(&replacement));
    assert_false(replacement_recover(&replacement));
    assert_non_null(strstr(replacement.message, "set the clock"));
    former_state_free(replacement.former);
    replacement = (struct replacement){.disk = directory.disk, .self = &self, .old = &gone, .quiet_ms = 5000, .fence_above = 5000};
    assert_true(replacement_read_directory(&replacement));
    assert_true(replacement_recover(&replacement));
    former_state_free(replacement.former);
    check_recovered(&directory);
    simulated_disk_free(directory.simulated);
}

static void a_directory_that_was_replaced_is_refused(void **state)
{
    (void)state;
    struct directory directory;
    struct metadata metadata;
    struct replacement replacement;
    char message[512];
    directory_create(&directory, 1);
    assert_int_equal(metadata_load(directory.disk, &metadata, message, sizeof message), METADATA_OK);
    metadata.successor_id = FORMATION_ID + 1;
    assert_true(metadata_store(directory.disk, &metadata, message, sizeof message));
    assert_false(recover(&directory, &replacement));
    assert_non_null(strstr(replacement.message, "restored or recovered elsewhere, as formation 78,"));
    replacement = (struct replacement){
        .disk = directory.disk, .self = &self, .old = &gone, .quiet_ms = 5000, .unix_ms = UNIX_MS, .successor_is_gone = true};
    assert_true(replacement_read_directory(&replacement) && replacement_recover(&replacement));
    former_state_free(replacement.former);
    check_recovered(&directory);
    simulated_disk_free(directory.simulated);
}

static void a_restore_needs_an_empty_directory(void **state)
{
    (void)state;
    struct directory directory;
    directory_create(&directory, 1);
    struct replacement replacement = {.disk = directory.disk, .self = &self, .old = &gone, .unix_ms = UNIX_MS};
    assert_true(replacement_read_directory(&replacement));
    assert_false(replacement_restore(&replacement));
    assert_non_null(strstr(replacement.message, "not empty"));
    simulated_disk_wipe(directory.simulated);
    assert_true(replacement_restore(&replacement));
    former_state_free(replacement.former);
    simulated_disk_free(directory.simulated);
}

static void every_damage_to_a_label_is_noticed(void **state)
{
    (void)state;
    uint8_t bytes[BACKUP_LABEL_BYTES_MAX];
    struct backup_label label = {.unix_ms = UNIX_MS, .cluster_name = "example"};
    size_t size = backup_label_encode(&label, bytes);
    for (size_t bit = 0; bit < 8 * size; bit++) {
        bytes[bit / 8] ^= (uint8_t)(1 << bit % 8);
        assert_false(backup_label_decode(bytes, size, &label));
        bytes[bit / 8] ^= (uint8_t)(1 << bit % 8);
        assert_false(backup_label_decode(bytes, bit / 8, &label));
    }
    label = (struct backup_label){0};
    assert_true(backup_label_decode(bytes, size, &label));
    assert_string_equal(label.cluster_name, "example");
    assert_int_equal(label.unix_ms, UNIX_MS);
    label.cluster_name[0] = '\033';
    assert_false(backup_label_decode(bytes, backup_label_encode(&label, bytes), &label));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_log_behind_the_snapshot_counts),
        cmocka_unit_test(it_may_be_interrupted_at_any_call),
        cmocka_unit_test(a_clock_that_is_behind_is_refused),
        cmocka_unit_test(a_directory_that_was_replaced_is_refused),
        cmocka_unit_test(a_restore_needs_an_empty_directory),
        cmocka_unit_test(every_damage_to_a_label_is_noticed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
