/* Rules of the replica that storms rarely or never reach, because another rule stands before them: each is looked at by
 * itself, where need be by touching what is inside the replica. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "cluster.h"
#include "node/storage/log_internal.h"
#include "node/replica/replica_internal.h"

static uint64_t seed = 1;

static void records_are_sealed_with_what_no_client_knows(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_started(cluster_options(3, seed));
    for (unsigned i = 0; i < 3; i++) {
        const struct replica *replica = cluster->nodes[i].replica;
        uint64_t incarnation = replica->metadata.incarnation;
        assert_int_equal(replica->log->options.checksum_seed, (uint32_t)(incarnation ^ incarnation >> 32));
    }
    cluster_free(cluster);
}

/* ---- frames that a node sends ---- */

static unsigned frames_seen;

/* replica_internal R2: whoever speaks of a term or a vote has it in its metadata, which is written and synced as it is set. */
static void metadata_was_first(struct cluster *cluster, uint64_t from, uint64_t to,
                               const struct link_part *parts, unsigned count)
{
    const struct replica *replica = cluster->nodes[from - 1].replica;
    struct wire_frame frame;
    if (replica == NULL || count != 1 || wire_decode(parts[0].data, parts[0].size, &frame) != NULL) {
        return;
    }
    if (frame.kind == WIRE_VOTE && !frame.vote.pre_vote) {
        assert_int_equal(replica->metadata.term, frame.vote.term);
        assert_int_equal(replica->metadata.voted_for, from);
        frames_seen++;
    }
    if (frame.kind == WIRE_VOTE_RESULT && !frame.vote_result.pre_vote && frame.vote_result.vote_granted) {
        assert_int_equal(replica->metadata.term, frame.vote_result.term);
        assert_int_equal(replica->metadata.voted_for, to);
        frames_seen++;
    }
}

static void a_vote_is_stored_before_it_is_spoken_of(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_create(cluster_options(3, seed));
    frames_seen = 0;
    cluster->on_frame = metadata_was_first;
    cluster_start_all(cluster);
    assert_true(cluster_run_until(cluster, cluster_has_leader, 10000));
    for (unsigned i = 0; i < 3; i++) {
        cluster_crash(cluster, cluster_sure_leader(cluster));
        assert_true(cluster_run_until(cluster, cluster_has_leader, 10000));
        cluster_start_all(cluster);
        cluster_converge(cluster);
    }
    assert_true(frames_seen >= 8); /* four elections, each with a question and an answer */
    cluster_free(cluster);
}

/* replica_formation F1 */
static void formed_was_stored_first(struct cluster *cluster, uint64_t from, uint64_t to,
                                    const struct link_part *parts, unsigned count)
{
    struct wire_frame frame;
    struct metadata metadata;
    char message[512];
    (void)to;
    bool whole = count == 1 && wire_decode(parts[0].data, parts[0].size, &frame) == NULL;
    if (!whole || frame.kind == WIRE_INTRODUCTION) {
        return;
    }
    struct disk *disk = simulated_disk_seam(cluster->nodes[from - 1].disk);
    assert_int_equal(metadata_load(disk, &metadata, message, sizeof message), METADATA_OK);
    assert_true(metadata.formed);
    assert_int_equal(metadata.known_count, 2);
    frames_seen++;
}

static void that_it_is_formed_is_stored_before_it_takes_part(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_create(cluster_options(3, seed));
    frames_seen = 0;
    cluster->on_frame = formed_was_stored_first;
    cluster_start_all(cluster);
    assert_true(cluster_run_until(cluster, cluster_has_leader, 10000));
    assert_true(frames_seen > 0);
    cluster_free(cluster);
}

/* ---- frames that a node takes ---- */

static bool receive(struct cluster *cluster, unsigned to, unsigned from, const struct wire_frame *frame)
{
    uint8_t bytes[WIRE_HEAD_BYTES_MAX];
    size_t size = wire_encode_head(frame, bytes);
    return replica_receive(cluster->nodes[to].replica, (struct local_time){cluster->now_ms}, from + 1, bytes,
                           size);
}

/* replica_formation F5: whoever is refused ends there (the link closes its stream), and the peer whose id it took goes on,
 * also while it comes again and again. */
static void another_directory_is_refused_and_takes_nothing_from_the_right_one(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_started(cluster_options(3, seed));
    cluster_converge(cluster);
    unsigned leader = cluster_sure_leader(cluster), follower = (leader + 1) % 3, absent = (leader + 2) % 3;
    struct wire_frame introduction = {.kind = WIRE_INTRODUCTION, .introduction = {.incarnation = 4711}};
    cluster_crash(cluster, absent);
    for (unsigned i = 0; i < 10; i++) {
        assert_false(receive(cluster, leader, follower, &introduction));
        assert_false(receive(cluster, follower, leader, &introduction));
        cluster_command(cluster, 10); /* takes the frames of both */
    }
    assert_int_equal(cluster_sure_leader(cluster), leader);
    cluster_free(cluster);
}

static unsigned lines_seen;

static void count_line(void *ctx, enum logger_level level, const char *message)
{
    (void)ctx;
    (void)level;
    (void)message;
    lines_seen++;
}

/* Whoever reaches the port can call itself a peer, send nonsense, and come again at once: the log must not grow by it. */
static void what_a_peer_causes_again_and_again_is_told_a_few_times(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_started(cluster_options(3, seed));
    cluster_converge(cluster);
    struct replica *replica = cluster->nodes[0].replica;
    replica->callbacks.log = count_line;
    for (unsigned round = 0; round < 2; round++) { /* and anew after a while */
        struct local_time now = {cluster->now_ms + (round + 1) * REPLICA_REMIND_MS};
        lines_seen = 0;
        for (unsigned i = 0; i < 1000; i++) {
            assert_false(replica_receive(replica, now, 2, "nonsense", 8));
        }
        assert_in_range(lines_seen, 1, REPLICA_TELL_MAX);
        lines_seen = 0;
        for (unsigned i = 0; i < 100; i++) {
            replica_link_down(replica, now, 2);
            replica_link_up(replica, now, 2, LINK_PROTOCOL_NEWEST);
        }
        assert_in_range(lines_seen, 1, REPLICA_TELL_MAX);
    }
    cluster_free(cluster);
}

static bool restart_advised;
static jmp_buf ended;

static void end_told(void *ctx, bool restart_helps, const char *message)
{
    (void)ctx;
    assert_non_null(strstr(message, "do not restart this one"));
    restart_advised = restart_helps;
    /* tidy: longjmp because fatal() does not return; the node is not used again. */
    longjmp(ended, 1);
}

/* Another leader, in a later term, has something else where this node knows what is committed. The process must stay down, and so
 * whoever starts processes must not be told that a restart helps. */
static void a_node_that_is_contradicted_ends_for_good(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_started(cluster_options(3, seed));
    cluster_command(cluster, 10);
    cluster_converge(cluster);
    unsigned leader = cluster_sure_leader(cluster), follower = (leader + 1) % 3;
    struct replica *replica = cluster->nodes[follower].replica;
    uint64_t index = replica->commit_index, term = cluster->nodes[follower].term + 1;
    struct wire_frame append = {.kind = WIRE_APPEND,
                                .append = {.version = 1,
                                           .term = term,
                                           .prev_index = index - 1,
                                           .prev_term = log_term(replica->log, index - 1),
                                           .leader_commit = index - 1,
                                           .count = 1}};
    struct log_entry *entry = log_entry_create(index, term, LOG_COMMAND, 8);
    uint8_t bytes[WIRE_HEAD_BYTES_MAX + WIRE_ENTRY_HEAD_BYTES + 8] = {0};
    size_t size = wire_encode_head(&append, bytes);
    wire_encode_entry_head(entry, bytes + size);
    log_entry_unref(entry);
    replica->callbacks.fatal = end_told;
    restart_advised = true;
    if (setjmp(ended) == 0) { /* tidy: setjmp because fatal() does not return */
        (void)replica_receive(replica, (struct local_time){cluster->now_ms}, leader + 1, bytes, size + WIRE_ENTRY_HEAD_BYTES + 8);
        fail();
    }
    assert_false(restart_advised);
    log_entry_unref(replica->step_entries[0]); /* the process would have taken it along */
    cluster_free(cluster);
}

/* Raft's own may: here it is made to, and then rises to something below what was committed. */
static void the_commit_index_never_falls(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_started(cluster_options(3, seed));
    for (unsigned i = 0; i < 5; i++) {
        cluster_command(cluster, 10);
    }
    cluster_converge(cluster);
    unsigned leader = cluster_sure_leader(cluster), follower = (leader + 1) % 3;
    struct replica *replica = cluster->nodes[follower].replica;
    struct replica_status before = cluster_status(cluster, follower);
    replica->raft.commit_index = before.commit_index - 3;
    struct wire_frame heartbeat = {
        .kind = WIRE_APPEND,
        .append = {.term = before.term,
                   .prev_index = before.last_index,
                   .prev_term = log_term(replica->log, before.last_index),
                   .leader_commit = before.commit_index - 1},
    };
    assert_true(receive(cluster, follower, leader, &heartbeat));
    assert_int_equal(replica->raft.commit_index, before.commit_index - 1);
    assert_int_equal(cluster_status(cluster, follower).commit_index, before.commit_index);
    replica->raft.commit_index = before.commit_index;
    cluster_converge(cluster);
    cluster_free(cluster);
}

/* ---- appends ---- */

/* replica_send E1: what waits for the disk on its way to a follower is given up when it was made in an older term. */
static void what_an_older_leadership_queued_never_leaves(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_started(cluster_options(3, seed));
    cluster_converge(cluster);
    unsigned leader = cluster_sure_leader(cluster), follower = (leader + 1) % 3;
    struct replica *replica = cluster->nodes[leader].replica;
    struct replica_peer *peer = &replica->peers[0];
    while (peer->node_id != follower + 1) {
        peer++;
    }
    peer->feed[0] = (struct replica_feed_item){.term = raft_current_term(&replica->raft) - 1,
                                               .next_index = 2,
                                               .prev_term = 1,
                                               .left = 1,
                                               .version = 1};
    peer->feed_count = 1;
    peer->feed_reading = true;
    assert_true(cluster_propose(cluster, leader, 10));
    assert_true(peer->feed_count == 0 || peer->feed[0].term == raft_current_term(&replica->raft));
    cluster_converge(cluster);
    cluster_free(cluster);
}

/* ---- reads ---- */

/* replica_read D1 */
static void a_round_proves_no_read_that_came_after_it(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_started(cluster_options(3, seed));
    cluster_converge(cluster);
    unsigned leader = cluster_sure_leader(cluster), follower = (leader + 1) % 3;
    struct replica *replica = cluster->nodes[leader].replica;
    uint64_t answered = cluster->nodes[leader].reads_answered;
    assert_true(cluster_read_at(cluster, leader));
    replica_flush(replica);
    assert_true(cluster_read_at(cluster, leader));
    struct wire_frame yes = {
        .kind = WIRE_READ_ANSWER,
        .read = {.term = raft_current_term(&replica->raft), .nonce = replica->reads.nonce_last, .yes = true},
    };
    assert_true(receive(cluster, leader, follower, &yes));
    assert_int_equal(replica->reads.proven_upto, replica->reads.sequence_last - 1);
    assert_int_equal(cluster->nodes[leader].reads_answered, answered + 1);
    cluster_converge(cluster);
    assert_int_equal(cluster->nodes[leader].reads_answered, answered + 2);
    cluster_free(cluster);
}

/* replica_read D2: as if one entry more had been committed when the read came. */
static void a_read_waits_for_what_was_committed_when_it_came(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_started(cluster_options(3, seed));
    cluster_converge(cluster);
    unsigned leader = cluster_sure_leader(cluster);
    struct cluster_node *node = &cluster->nodes[leader];
    struct replica_reads *reads = &node->replica->reads;
    uint64_t answered = node->reads_answered;
    assert_true(cluster_read_at(cluster, leader));
    assert_int_equal(reads->queue[reads->head].commit_index, node->replica->commit_index);
    reads->queue[reads->head].commit_index = node->replica->applied_index + 1;
    cluster_run(cluster, 100);
    assert_int_equal(reads->proven_upto, reads->sequence_last);
    assert_int_equal(node->reads_answered, answered);
    cluster_converge(cluster);
    assert_int_equal(node->reads_answered, answered + 1);
    cluster_free(cluster);
}

/* ---- time ---- */

static void a_timeout_that_does_not_move_is_not_due_again_at_once(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_started(cluster_options(3, seed));
    cluster_converge(cluster);
    unsigned follower = (cluster_sure_leader(cluster) + 1) % 3;
    struct replica *replica = cluster->nodes[follower].replica;
    raft_time timer = replica->raft.election_timer_start;
    replica->timeout_fired_ms = cluster->now_ms;
    replica->raft.election_timer_start = 0;
    assert_true(raft_timeout(&replica->raft) < cluster->now_ms);
    assert_true(replica_deadline(replica).ms > cluster->now_ms);
    replica->raft.election_timer_start = timer;
    cluster_converge(cluster);
    cluster_free(cluster);
}

/* ---- the start ---- */

static void nobody_leads_before_its_first_entry_is_durable(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_create(cluster_options(1, seed));
    /* Longer than a single node waits for others before it forms a cluster. */
    simulated_disk_latency(cluster->nodes[0].disk, cluster->now_ms, 1000, 1000);
    assert_true(cluster_start(cluster, 0));
    const struct replica *replica = cluster->nodes[0].replica;
    assert_int_equal(cluster_status(cluster, 0).last_index, 1);
    for (unsigned i = 0; i < 10000 && cluster_status(cluster, 0).durable_index == 0; i++) {
        assert_int_equal(replica->phase, PHASE_FORMING);
        cluster_run(cluster, 1);
    }
    assert_true(cluster_status(cluster, 0).durable_index >= 1);
    assert_true(cluster_run_until(cluster, cluster_has_leader, 50000));
    cluster_free(cluster);
}

/* ---- installing ---- */

static bool log_voids(const struct replica *replica)
{
    const struct log *log = replica->log;
    return log->reset.queued || (log->write.active && log->write.reset.queued);
}

/* What must hold in every millisecond around an installation. */
static void look(const struct cluster *cluster, unsigned node, bool *installing, uint64_t *applied,
                 unsigned *count)
{
    struct replica *replica = cluster->nodes[node].replica;
    bool was = *installing;
    *installing = replica_installing(replica);
    *count += *installing && !was;
    if (was && !*installing) {
        assert_false(log_voids(replica)); /* replica_snapshot_install I2 */
    }
    if (*installing) {
        if (was) {
            assert_int_equal(replica->applied_index, *applied); /* replica_internal R4 */
        }
        uint64_t stored = replica->raft.last_stored;
        replica_log_durable(replica, log_durable_index(replica->log)); /* as a log would that reports late */
        assert_int_equal(replica->raft.last_stored, stored);           /* replica_internal R4 */
        assert_true(replica_installing(replica));
    }
    *applied = replica->applied_index;
}

static void nothing_moves_while_a_snapshot_is_put_in_place(void **state)
{
    (void)state;
    unsigned count = 0;
    for (uint64_t i = 0; i < 24; i++) {
        struct cluster_options options = cluster_options(3, seed + i);
        options.snapshot_after_bytes = 60000;
        options.trailing_bytes = 20000;
        options.segment_bytes = 32 * 1024;
        options.image_bytes = 100;
        struct cluster *cluster = cluster_started(options);
        cluster_command(cluster, 10);
        unsigned absent = (cluster_sure_leader(cluster) + 1) % 3;
        cluster_crash(cluster, absent);
        for (unsigned j = 0; j < 40; j++) {
            cluster_command(cluster, 4000);
        }
        assert_true(cluster_start(cluster, absent));
        simulated_disk_latency(cluster->nodes[absent].disk, cluster->now_ms, 1, 60);
        bool installing = false;
        uint64_t applied = 0;
        for (unsigned ms = 0; ms < 6000; ms++) {
            cluster_run(cluster, 1);
            look(cluster, absent, &installing, &applied, &count);
            if (installing && i % 2 == 0) { /* the many steps of the restore overtake the log's one write */
                simulated_disk_latency(cluster->nodes[absent].disk, cluster->now_ms, 0, 1);
            }
        }
        simulated_disk_latency(cluster->nodes[absent].disk, cluster->now_ms, 0, 1);
        cluster_converge(cluster);
        cluster_free(cluster);
    }
    assert_true(count >= 6); /* enough of them were seen in the middle of it */
}

int main(void)
{
    seed = cluster_seed();
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(records_are_sealed_with_what_no_client_knows),
        cmocka_unit_test(a_vote_is_stored_before_it_is_spoken_of),
        cmocka_unit_test(that_it_is_formed_is_stored_before_it_takes_part),
        cmocka_unit_test(another_directory_is_refused_and_takes_nothing_from_the_right_one),
        cmocka_unit_test(what_a_peer_causes_again_and_again_is_told_a_few_times),
        cmocka_unit_test(a_node_that_is_contradicted_ends_for_good),
        cmocka_unit_test(the_commit_index_never_falls),
        cmocka_unit_test(what_an_older_leadership_queued_never_leaves),
        cmocka_unit_test(a_round_proves_no_read_that_came_after_it),
        cmocka_unit_test(a_read_waits_for_what_was_committed_when_it_came),
        cmocka_unit_test(a_timeout_that_does_not_move_is_not_due_again_at_once),
        cmocka_unit_test(nobody_leads_before_its_first_entry_is_durable),
        cmocka_unit_test(nothing_moves_while_a_snapshot_is_put_in_place),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
