/* The core as a whole: the invariants core C1..C3, hello, leadership lost and won, and leaving. */
#include <stdlib.h>
#include <string.h>

#include "raft_fsm/entry.h"
#include "raft_fsm/rules/succession.h"
#include "test_core_harness.h"

/* ---- core C2 ---- */

static void nothing_is_answered_before_its_entry_is_applied(void **state)
{
    struct harness *h = *state;
    harness_lead(h);
    uint64_t c = harness_connect(h);
    uint64_t session = harness_session(h, c, 1, 10000);
    struct proto_request acquire = harness_acquire(1, session, 5, "k", 0);
    harness_send(h, c, &acquire);
    harness_expect_nothing(h, c);
    harness_turn(h, 1);
    assert_int_equal(h->entries_count, 1);
    harness_turn(h, 1);
    harness_turn(h, 1);
    harness_expect_nothing(h, c);
    harness_commit(h);
    struct proto_reply reply = harness_expect(h, c, 5, PROTO_STATUS_OK);
    assert_true(reply.body.grant.token > 0);
    harness_expect_nothing(h, c);
}

static void nothing_of_a_session_is_answered_before_its_entry_is_applied(void **state)
{
    struct harness *h = *state;
    harness_lead(h);
    uint64_t c = harness_connect(h);
    uint64_t session = harness_session(h, c, 1, 10000);
    uint64_t token = harness_lock(h, c, 1, session, 5, "k");
    struct proto_request extend = harness_release(1, session, 6, "k", token);
    extend.kind = PROTO_LOCK_EXTEND;
    extend.body.lock_extend =
        (struct proto_lock_extend){.key = harness_text("k"), .token = token, .ttl_ms = 5000};
    struct proto_request renew = harness_renew(1, session, 7);
    struct proto_request release = harness_release(1, session, 8, "k", token);
    struct proto_request open = harness_open(2, 9, 10000);
    const struct proto_request *const requests[] = {&extend, &renew, &release, &open};
    for (unsigned i = 0; i < 4; i++) {
        harness_send(h, c, requests[i]);
        harness_turn(h, 30); /* longer than a renewal waits for company */
        harness_turn(h, 1);
        assert_int_equal(h->entries_count, 1);
        harness_expect_nothing(h, c);
        harness_commit(h);
        (void)harness_expect(h, c, 6 + i, PROTO_STATUS_OK);
        harness_expect_nothing(h, c);
    }
}

static void a_refused_proposal_is_made_again_and_answered_once(void **state)
{
    struct harness *h = *state;
    harness_lead(h);
    uint64_t c = harness_connect(h);
    h->refuse_proposals = true;
    struct proto_request open = harness_open(1, 3, 10000);
    harness_send(h, c, &open);
    harness_turn(h, 1);
    assert_int_equal(h->entries_count, 0);
    assert_true(core_deadline(h->core).ms > h->now.ms); /* it does not spin */
    assert_true(core_deadline(h->core).ms <= h->now.ms + 20);
    h->refuse_proposals = false;
    harness_turn(h, 20);
    harness_commit(h);
    (void)harness_expect(h, c, 3, PROTO_STATUS_OK);
    harness_expect_nothing(h, c);
}

/* ---- core C1, leadership lost ---- */

static void lost_leadership_answers_every_request_once_and_says_where_to_go(void **state)
{
    struct harness *h = *state;
    harness_lead(h);
    uint64_t c = harness_connect(h);
    uint64_t holder = harness_session(h, c, 1, 10000);
    uint64_t waiter = harness_session(h, c, 2, 10000);
    (void)harness_lock(h, c, 1, holder, 1, "k");
    struct proto_request wait = harness_acquire(2, waiter, 2, "k", PROTO_WAIT_FOREVER);
    harness_send(h, c, &wait);
    harness_turn(h, 1);
    harness_commit(h);                                 /* waits */
    harness_propose_lock(h, c, 1, holder, 3, "other"); /* in flight */
    struct proto_request read = harness_get(4, "k", false);
    harness_send(h, c, &read);
    harness_turn(h, 1); /* its proof is under way */
    struct proto_request queued = harness_renew(1, holder, 5);
    harness_send(h, c, &queued);

    harness_follow(h, 2);
    struct proto_reply unknown = harness_expect(h, c, 3, PROTO_STATUS_UNAVAILABLE);
    assert_int_equal(unknown.body.refusal.leader_id, 2);
    assert_memory_equal(unknown.body.refusal.leader_address.data, "10.0.0.2:7400", 13);
    (void)harness_expect(h, c, 5, PROTO_STATUS_NOT_LEADER);
    (void)harness_expect(h, c, 4, PROTO_STATUS_NOT_LEADER);
    (void)harness_expect(h, c, 2, PROTO_STATUS_UNAVAILABLE);
    struct proto_event moved = harness_expect_event(h, c, PROTO_EVENT_LEADER_MOVED);
    assert_int_equal(moved.leader_id, 2);

    /* What was in flight is committed after all, by the next leader: nobody is told twice. */
    harness_commit(h);
    harness_prove(h, false);
    harness_turn(h, 1);
    harness_expect_nothing(h, c);
    assert_int_equal(harness_counts(h).requests_in_flight, 0);
    assert_int_equal(harness_counts(h).waits, 0);
}

static void an_entry_of_another_term_at_our_index_is_not_ours(void **state)
{
    struct harness *h = *state;
    harness_lead(h);
    uint64_t c = harness_connect(h);
    struct proto_request open = harness_open(1, 3, 10000);
    harness_send(h, c, &open);
    harness_turn(h, 1);
    assert_int_equal(h->entries_count, 1);
    h->entries[0].term++; /* another leader's */
    harness_commit(h);
    (void)harness_expect(h, c, 3, PROTO_STATUS_UNAVAILABLE);
    harness_expect_nothing(h, c);
}

static void clients_hear_again_once_the_new_leader_is_known(void **state)
{
    struct harness *h = *state;
    harness_lead(h);
    uint64_t c = harness_connect(h);
    harness_follow(h, 0);
    assert_int_equal(harness_expect_event(h, c, PROTO_EVENT_LEADER_MOVED).leader_id, 0);
    harness_follow(h, 3);
    struct proto_event moved = harness_expect_event(h, c, PROTO_EVENT_LEADER_MOVED);
    assert_int_equal(moved.leader_id, 3);
    assert_memory_equal(moved.leader_address.data, "10.0.0.3:7400", 13);
    harness_follow(h, 3);
    harness_expect_nothing(h, c);
}

/* They wait here to hear of it. */
static void who_is_connected_to_a_follower_hears_who_leads(void **state)
{
    struct harness *h = *state;
    uint64_t c = harness_connect(h);
    harness_follow(h, 2);
    assert_int_equal(harness_expect_event(h, c, PROTO_EVENT_LEADER_MOVED).leader_id, 2);
    harness_follow(h, 0);
    harness_expect_nothing(h, c);
    harness_follow(h, 3);
    assert_int_equal(harness_expect_event(h, c, PROTO_EVENT_LEADER_MOVED).leader_id, 3);
    harness_follow(h, 0);
    core_replica_changed(h->core, h->now, REPLICA_LEADER, 9, 1, false);
    harness_expect_nothing(h, c);
    core_replica_changed(h->core, h->now, REPLICA_LEADER, 9, 1, true);
    assert_int_equal(harness_expect_event(h, c, PROTO_EVENT_LEADER_MOVED).leader_id, 1);
}

static void a_leader_that_does_not_serve_yet_takes_nothing(void **state)
{
    struct harness *h = *state;
    uint64_t c = harness_connect(h);
    core_replica_changed(h->core, h->now, REPLICA_LEADER, 1, 1, false);
    struct proto_request open = harness_open(1, 3, 10000);
    harness_send(h, c, &open);
    assert_int_equal(harness_expect(h, c, 3, PROTO_STATUS_NOT_LEADER).body.refusal.leader_id, 0);
}

static void answers_for_a_closed_connection_are_dropped(void **state)
{
    struct harness *h = *state;
    harness_lead(h);
    uint64_t c = harness_connect(h);
    uint64_t session = harness_session(h, c, 1, 10000);
    struct proto_request acquire = harness_acquire(1, session, 5, "k", 0);
    struct proto_request read = harness_get(6, "k", false);
    harness_send(h, c, &acquire);
    harness_turn(h, 1);
    harness_send(h, c, &read);
    struct proto_request queued = harness_renew(1, session, 7);
    harness_send(h, c, &queued);
    harness_disconnect(h, c);
    harness_settle(h);
    assert_int_equal(harness_counts(h).requests_in_flight, 0);
    /* It was executed nevertheless. */
    uint64_t other = harness_connect(h);
    struct proto_request get = harness_get(8, "k", true);
    harness_send(h, other, &get);
    harness_turn(h, 1);
    assert_int_equal(harness_expect(h, other, 8, PROTO_STATUS_OK).body.lock.holders_count, 1);
}

static void a_connection_that_takes_no_more_bytes_is_sent_nothing(void **state)
{
    struct harness *h = *state;
    harness_lead(h);
    uint64_t c = harness_connect(h);
    uint64_t session = harness_session(h, c, 1, 10000);
    harness_connection(h, c)->full = true;
    for (uint64_t id = 1; id <= 3; id++) {
        struct proto_request acquire = harness_acquire(1, session, id, "k", 0);
        harness_send(h, c, &acquire);
        harness_turn(h, 1);
        harness_commit(h);
        harness_connection(h, c)->full = false;
    }
    harness_expect_nothing(h, c);
}

/* ---- hello ---- */

static void hello_names_the_node_and_where_the_leader_is(void **state)
{
    struct harness *h = *state;
    harness_follow(h, 2);
    uint64_t c = harness_connect_silent(h);
    struct proto_hello_request hello = {1, 5, 0, harness_text("a \"quoted\" agent"), 0, {0}, 0};
    harness_hello(h, c, &hello);
    struct proto_hello_reply reply;
    assert_true(harness_take_hello(h, c, &reply));
    assert_int_equal(reply.status, PROTO_STATUS_OK);
    assert_int_equal(reply.version, PROTO_VERSION_MAX);
    assert_int_equal(reply.cluster_id, 77);
    assert_int_equal(reply.node_id, 1);
    assert_int_equal(reply.leader_id, 2);
    assert_memory_equal(reply.leader_address.data, "10.0.0.2:7400", 13);
    assert_int_equal(reply.heartbeat_ms, 1000);
    assert_int_equal(harness_logged(h, "agent=\"a \\\"quoted\\\" agent\""), 1);
}

static void expect_hello_refused(struct harness *h, const struct proto_hello_request *hello,
                                 enum proto_status status)
{
    uint64_t c = harness_connect_silent(h);
    harness_hello(h, c, hello);
    struct proto_hello_reply reply;
    assert_true(harness_take_hello(h, c, &reply));
    assert_string_equal(proto_status_name(reply.status), proto_status_name(status));
    assert_true(reply.detail.size > 0);
    assert_true(harness_connection(h, c)->closed);
    harness_disconnect(h, c);
}

static void hello_refuses_another_cluster_and_unknown_versions(void **state)
{
    struct harness *h = *state;
    expect_hello_refused(h, &(struct proto_hello_request){1, 1, 78, harness_text("x"), 0, {0}, 0},
                         PROTO_STATUS_WRONG_CLUSTER);
    uint32_t unknown = PROTO_VERSION_MAX + 1;
    expect_hello_refused(h, &(struct proto_hello_request){unknown, 9, 77, harness_text("x"), 0, {0}, 0},
                         PROTO_STATUS_UNSUPPORTED);
}

static void a_first_frame_that_is_no_hello_closes_the_connection(void **state)
{
    struct harness *h = *state;
    uint64_t c = harness_connect_silent(h);
    harness_send_bytes(h, c, "GET / HTTP/1.1", 14);
    struct proto_hello_reply reply;
    assert_true(harness_take_hello(h, c, &reply));
    assert_int_equal(reply.status, PROTO_STATUS_MALFORMED);
    assert_true(harness_connection(h, c)->closed);
    /* Whatever was read behind it is ignored. */
    harness_send_bytes(h, c, "GET / HTTP/1.1", 14);
    assert_false(harness_take_hello(h, c, &reply));
}

static void a_connection_without_hello_is_closed_in_time(void **state)
{
    struct harness *h = *state;
    uint64_t silent = harness_connect_silent(h);
    harness_turn(h, 100);
    uint64_t later = harness_connect_silent(h);
    uint64_t greeted = harness_connect(h);
    harness_turn(h, 0);
    assert_int_equal(core_deadline(h->core).ms, 1000 + 5000);
    harness_turn(h, 4899);
    assert_false(harness_connection(h, silent)->closed);
    harness_turn(h, 1);
    assert_true(harness_connection(h, silent)->closed);
    assert_false(harness_connection(h, later)->closed);
    harness_turn(h, 100);
    assert_true(harness_connection(h, later)->closed);
    assert_false(harness_connection(h, greeted)->closed);
    assert_int_equal(core_deadline(h->core).ms, UINT64_MAX);
}

static void bad_frames_are_told_and_closed_and_logged_within_bounds(void **state)
{
    struct harness *h = *state;
    uint64_t greeted = harness_connect(h);
    core_bad_frame(h->core, h->now, greeted, "frame length out of bounds");
    assert_int_equal(harness_expect(h, greeted, 0, PROTO_STATUS_MALFORMED).kind, 0);
    assert_true(harness_connection(h, greeted)->closed);
    for (int i = 0; i < 20; i++) {
        uint64_t c = harness_connect_silent(h);
        core_bad_frame(h->core, h->now, c, "frame length out of bounds");
        assert_true(harness_connection(h, c)->closed);
    }
    assert_int_equal(harness_logged(h, "event=bad_frame "), CORE_LOG_BURST);
    h->now.ms += 1000;
    core_bad_frame(h->core, h->now, harness_connect_silent(h), "frame length out of bounds");
    assert_int_equal(harness_logged(h, "suppressed=16"), 1);
}

/* ---- leaving ---- */

static void leaving_finishes_what_is_in_flight_then_hands_over(void **state)
{
    struct harness *h = *state;
    harness_lead(h);
    uint64_t c = harness_connect(h);
    uint64_t session = harness_session(h, c, 1, 10000);
    harness_propose_lock(h, c, 1, session, 5, "k");
    core_shutdown(h->core, h->now);
    struct proto_request late = harness_acquire(1, session, 6, "j", 0);
    harness_send(h, c, &late);
    struct proto_reply refused = harness_expect(h, c, 6, PROTO_STATUS_NOT_LEADER);
    assert_int_equal(refused.body.refusal.leader_id, 0); /* not to us */
    harness_turn(h, 1);
    assert_int_equal(h->transfers, 0);
    assert_false(core_drained(h->core));
    harness_commit(h);
    (void)harness_expect(h, c, 5, PROTO_STATUS_OK);
    harness_turn(h, 1);
    assert_int_equal(h->transfers, 1);
    assert_false(core_drained(h->core));
    harness_follow(h, 3);
    assert_int_equal(harness_expect_event(h, c, PROTO_EVENT_LEADER_MOVED).leader_id, 3);
    harness_turn(h, 1);
    assert_true(core_drained(h->core));
}

static void leaving_alone_does_not_wait_for_a_successor(void **state)
{
    struct harness *h = *state;
    h->members = 1;
    harness_lead(h);
    uint64_t c = harness_connect(h);
    core_shutdown(h->core, h->now);
    assert_false(core_drained(h->core));
    harness_turn(h, 1);
    assert_true(core_drained(h->core));
    assert_int_equal(h->transfers, 0);
    assert_int_equal(harness_logged(h, "leadership_kept"), 0); /* nothing is wrong with that */
    (void)harness_expect_event(h, c, PROTO_EVENT_LEADER_MOVED);
}

static void leaving_gives_up_when_nobody_takes_over(void **state)
{
    struct harness *h = *state;
    harness_lead(h);
    h->refuse_transfer = true;
    core_shutdown(h->core, h->now);
    harness_turn(h, 0);
    for (int i = 0; i < 100 && !core_drained(h->core); i++) {
        h->now = core_deadline(h->core);
        assert_true(h->now.ms < 1000 + 10000);
        harness_turn(h, 0);
    }
    assert_true(core_drained(h->core));
    assert_true(h->transfers >= 2 && h->transfers <= 10);
    assert_int_equal(harness_logged(h, "level=warning event=leadership_kept "), 1);
}

static void a_waiting_acquire_does_not_hold_up_the_end(void **state)
{
    struct harness *h = *state;
    harness_lead(h);
    uint64_t c = harness_connect(h);
    uint64_t holder = harness_session(h, c, 1, 10000);
    uint64_t waiter = harness_session(h, c, 2, 10000);
    (void)harness_lock(h, c, 1, holder, 1, "k");
    struct proto_request wait = harness_acquire(2, waiter, 2, "k", PROTO_WAIT_FOREVER);
    harness_send(h, c, &wait);
    harness_settle(h);
    assert_int_equal(harness_counts(h).waits, 1);
    core_shutdown(h->core, h->now);
    harness_turn(h, 1);
    harness_settle(h); /* the entry that tells the next leader the time */
    assert_int_equal(h->transfers, 1);
    harness_follow(h, 2);
    (void)harness_expect(h, c, 2, PROTO_STATUS_UNAVAILABLE);
    harness_turn(h, 1);
    assert_true(core_drained(h->core));
}

/* ---- the machine ---- */

static void an_unknown_entry_stops_the_node(void **state)
{
    struct harness *h = *state;
    struct replica_machine machine = core_machine(h->core);
    machine.apply(machine.ctx, 1, 1, "\x91\x63", 2);
    assert_int_equal(h->fatals, 1);
    assert_int_equal(harness_logged(h, "cannot apply entry 1"), 1);
}

static void an_image_replaces_the_state_once_it_is_whole(void **state)
{
    struct harness *h = *state;
    harness_lead(h);
    uint64_t c = harness_connect(h);
    uint64_t session = harness_session(h, c, 1, 10000);
    (void)harness_lock(h, c, 1, session, 1, "k");
    struct replica_machine machine = core_machine(h->core);
    struct proto_buffer image;
    proto_buffer_init(&image, (size_t)1 << 20);
    machine.snapshot_begin(machine.ctx);
    while (machine.snapshot_next(machine.ctx, &image, 64)) {
    }
    machine.snapshot_end(machine.ctx);

    struct harness *other = harness_create(NULL);
    struct replica_machine follower = core_machine(other->core);
    uint64_t empty = fsm_digest(other->core->fsm);
    char message[256] = "";
    void *restore = follower.restore_begin(follower.ctx);
    assert_true(follower.restore_feed(restore, image.data, image.size, message, sizeof(message)));
    assert_true(follower.restore_feed(restore, NULL, 0, message, sizeof(message)));
    assert_true(fsm_digest(other->core->fsm) == empty);
    follower.restore_exchange(follower.ctx, restore, 9);
    follower.restore_free(restore);
    assert_true(fsm_digest(other->core->fsm) == fsm_digest(h->core->fsm));
    uint64_t reader = harness_connect(other);
    struct proto_request get = harness_get(8, "k", true);
    harness_send(other, reader, &get);
    harness_turn(other, 1);
    struct proto_reply reply = harness_expect(other, reader, 8, PROTO_STATUS_OK);
    assert_int_equal(reply.body.lock.holders_count, 1);
    assert_int_equal(reply.applied_index, 9);

    restore = follower.restore_begin(follower.ctx);
    image.data[image.size / 2] ^= 0x40;
    assert_false(follower.restore_feed(restore, image.data, image.size, message, sizeof(message)) &&
                 follower.restore_feed(restore, NULL, 0, message, sizeof(message)));
    assert_true(strlen(message) > 0);
    follower.restore_free(restore);
    assert_true(fsm_digest(other->core->fsm) == fsm_digest(h->core->fsm)); /* the old state stands */
    proto_buffer_done(&image);
    harness_destroy(other);
}

static void the_replica_is_told_of_former_members(void **state)
{
    struct harness *h = *state;
    static const struct fsm_former_member members[] = {{77, 1, "db1:7500"}, {76, 2, "db2:7500"}};
    const struct fsm_succession succession = {.formation_id = 78, .former = members, .former_count = 2};
    const struct replica_machine machine = core_machine(h->core);
    struct replica_former former;
    assert_false(machine.former(machine.ctx, 0, &former));
    struct fsm *replaced = h->core->fsm;
    h->core->fsm = fsm_succeed(replaced, &succession);
    fsm_free(replaced);
    for (unsigned i = 0; i < 2; i++) {
        assert_true(machine.former(machine.ctx, i, &former));
        assert_int_equal(former.formation_id, members[i].formation_id);
        assert_int_equal(former.node_id, members[i].node_id);
        assert_string_equal(former.peer_address, members[i].peer_address);
    }
    assert_false(machine.former(machine.ctx, 2, &former));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        HARNESS_TEST(nothing_is_answered_before_its_entry_is_applied),
        HARNESS_TEST(nothing_of_a_session_is_answered_before_its_entry_is_applied),
        HARNESS_TEST(a_refused_proposal_is_made_again_and_answered_once),
        HARNESS_TEST(lost_leadership_answers_every_request_once_and_says_where_to_go),
        HARNESS_TEST(an_entry_of_another_term_at_our_index_is_not_ours),
        HARNESS_TEST(clients_hear_again_once_the_new_leader_is_known),
        HARNESS_TEST(who_is_connected_to_a_follower_hears_who_leads),
        HARNESS_TEST(a_leader_that_does_not_serve_yet_takes_nothing),
        HARNESS_TEST(answers_for_a_closed_connection_are_dropped),
        HARNESS_TEST(a_connection_that_takes_no_more_bytes_is_sent_nothing),
        HARNESS_TEST(hello_names_the_node_and_where_the_leader_is),
        HARNESS_TEST(hello_refuses_another_cluster_and_unknown_versions),
        HARNESS_TEST(a_first_frame_that_is_no_hello_closes_the_connection),
        HARNESS_TEST(a_connection_without_hello_is_closed_in_time),
        HARNESS_TEST(bad_frames_are_told_and_closed_and_logged_within_bounds),
        HARNESS_TEST(leaving_finishes_what_is_in_flight_then_hands_over),
        HARNESS_TEST(leaving_alone_does_not_wait_for_a_successor),
        HARNESS_TEST(leaving_gives_up_when_nobody_takes_over),
        HARNESS_TEST(a_waiting_acquire_does_not_hold_up_the_end),
        HARNESS_TEST(an_unknown_entry_stops_the_node),
        HARNESS_TEST(an_image_replaces_the_state_once_it_is_whole),
        HARNESS_TEST(the_replica_is_told_of_former_members),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
