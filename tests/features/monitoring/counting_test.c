/* What a core counts, as node.metrics shows it. Time is the test's, so all sums are exact. */
#include <stdio.h>
#include <string.h>

#include "tests/unit/node/test_core_harness.h"

static char text[PROTO_METRICS_BYTES_MAX + 1];

static void keep(const void *data, size_t size)
{
    assert_in_range(size, 1, PROTO_METRICS_BYTES_MAX);
    memcpy(text, data, size);
    text[size] = '\0';
}

static struct proto_metrics_reply scrape(struct harness *h)
{
    uint64_t connection = harness_connect(h);
    harness_send(h, connection, &(struct proto_request){.kind = PROTO_NODE_METRICS, .id = 1});
    harness_turn(h, 0);
    struct proto_metrics_reply reply = harness_expect(h, connection, 1, PROTO_STATUS_OK).body.metrics;
    keep(reply.text.data, reply.text.size);
    return reply;
}

#define SHOWS(line) assert_non_null(strstr(text, "\nlockstep_" line "\n"))

static void run(struct harness *h, uint64_t connection, struct proto_request request)
{
    harness_send(h, connection, &request);
    harness_turn(h, 0);
    harness_commit(h);
}

static void a_node_without_a_leader_answers_with_all_series(void **state)
{
    struct harness *h = *state;
    struct proto_metrics_reply reply = scrape(h);
    assert_true(reply.live && !reply.ready && !reply.leads);
    assert_int_equal(h->propose_calls + h->reads_count, 0);
    SHOWS("grants_total{mode=\"permits\"} 0");
    SHOWS("refused_total{reason=\"OVERLOADED\"} 0");
    SHOWS("request_duration_seconds_bucket{operation=\"lock.extend\",le=\"0.00025\"} 0");
    SHOWS("hold_duration_seconds_bucket{le=\"86400\"} 0");
}

static void a_wait_is_not_part_of_the_request_duration(void **state)
{
    struct harness *h = *state;
    harness_lead(h);
    uint64_t c = harness_connect(h);
    uint64_t holder = harness_session(h, c, 1, 60000);
    uint64_t first = harness_session(h, c, 2, 60000);
    uint64_t second = harness_session(h, c, 3, 60000);
    harness_turn(h, 10); /* cluster time leaves out the first millisecond of a leader */
    struct proto_request acquire = harness_acquire(1, holder, 1, "k", 0);
    harness_send(h, c, &acquire);
    harness_turn(h, 0);
    harness_turn(h, 5);
    harness_commit(h);
    uint64_t token = harness_expect(h, c, 1, PROTO_STATUS_OK).body.grant.token;
    run(h, c, harness_acquire(2, first, 1, "k", PROTO_WAIT_FOREVER));
    harness_turn(h, 30);
    run(h, c, harness_acquire(3, second, 1, "k", PROTO_WAIT_FOREVER));
    scrape(h);
    SHOWS("waiters 2");
    SHOWS("oldest_wait_seconds 0.03");
    SHOWS("oldest_hold_seconds 0.035");
    harness_turn(h, 70);
    run(h, c, harness_release(1, holder, 2, "k", token));
    scrape(h);
    SHOWS("oldest_wait_seconds 0.07");
    SHOWS("wait_duration_seconds_sum 0.1");
    SHOWS("wait_duration_seconds_bucket{le=\"0.03\"} 0");
    SHOWS("wait_duration_seconds_bucket{le=\"0.1\"} 1");
    SHOWS("hold_duration_seconds_sum 0.105");
    SHOWS("commit_duration_seconds_sum 0.005");
    SHOWS("request_duration_seconds_sum{operation=\"lock.acquire\"} 0.005");
    SHOWS("request_duration_seconds_count{operation=\"lock.acquire\"} 3");
    SHOWS("grants_total{mode=\"exclusive\"} 2");
    SHOWS("grants_ended_total{reason=\"released\"} 1");
    SHOWS("locks_held 1");
}

static void ends_are_counted_by_their_reason(void **state)
{
    struct harness *h = *state;
    harness_lead(h);
    uint64_t c = harness_connect(h);
    uint64_t late = harness_session(h, c, 1, 1000);
    uint64_t killed = harness_session(h, c, 2, 60000);
    harness_lock(h, c, 1, late, 1, "a");
    harness_lock(h, c, 2, killed, 1, "b");
    harness_lock(h, c, 2, killed, 2, "c");
    struct proto_request leased = harness_acquire(2, killed, 3, "d", 0);
    leased.body.lock_acquire.ttl_ms = 100;
    run(h, c, leased);
    harness_drive(h, 820);
    run(h, c, harness_renew(1, late, 2));
    harness_drive(h, 2000);
    struct proto_request force = {.kind = PROTO_FORCE_RELEASE, .id = 7};
    force.body.force_release = (struct proto_force_release){harness_text("b"), 0, harness_text("x"), false};
    run(h, c, force);
    struct proto_request kill = {.kind = PROTO_SESSION_KILL, .id = 8};
    kill.body.session_kill = (struct proto_session_kill){killed, harness_text("x")};
    run(h, c, kill);
    run(h, c, kill);
    scrape(h);
    SHOWS("renewal_margin_ratio_bucket{le=\"0.1\"} 0");
    SHOWS("renewal_margin_ratio_bucket{le=\"0.2\"} 1");
    SHOWS("renewal_margin_ratio_count 1");
    SHOWS("grants_ended_total{reason=\"expired\"} 2");
    SHOWS("grants_ended_total{reason=\"forced\"} 1");
    SHOWS("grants_ended_total{reason=\"killed\"} 1");
    SHOWS("sessions_ended_total{reason=\"expired\"} 1");
    SHOWS("sessions_ended_total{reason=\"killed\"} 1");
    SHOWS("refused_total{reason=\"NOT_FOUND\"} 1");
}

static void a_follower_shows_the_state_but_counts_no_grants(void **state)
{
    struct harness *h = *state;
    harness_lead(h);
    uint64_t c = harness_connect(h);
    harness_propose_lock(h, c, 1, harness_session(h, c, 1, 60000), 1, "k");
    harness_follow(h, 2);
    harness_commit(h);
    assert_false(scrape(h).leads);
    SHOWS("locks_held 1");
    SHOWS("grants_total{mode=\"exclusive\"} 0");
    SHOWS("elections_total 1");
}

static struct replica_status told;

static void tell_status(void *ctx, struct replica_status *ret_status)
{
    (void)ctx;
    *ret_status = told;
}

static void expect_health(struct harness *h, bool live, const char *why_not_ready)
{
    struct proto_metrics_reply reply = scrape(h);
    assert_int_equal(reply.live, live);
    assert_int_equal(reply.ready, why_not_ready[0] == '\0');
    assert_non_null(
        memmem(reply.detail.data, reply.detail.size, why_not_ready, strlen(why_not_ready)));
}

static void health_names_its_cause(void **state)
{
    struct harness *h = *state;
    harness_follow(h, 2);
    h->core->replica.status = tell_status;
    expect_health(h, true, "not joined");
    told.members_count = 3;
    for (unsigned i = 0; i < told.members_count; i++) {
        told.members[i].member = (struct replica_member){.node_id = i + 1, .voter = true};
    }
    told.members[0].responds = true;
    expect_health(h, true, "no leader");
    SHOWS("spare_nodes -1");
    told.members[1].responds = true;
    told.members[1].kept_index = 1000;
    expect_health(h, true, "catching up");
    core_replica_applied(h->core, 1000);
    expect_health(h, true, "");
    SHOWS("spare_nodes 0");
    told.log_stalled_ms = 10000;
    expect_health(h, false, "disk");
    told.log_stalled_ms = 0;
    core_shutdown(h->core, h->now);
    expect_health(h, true, "shutting down");
}

static void write_text(const struct metrics *metrics)
{
    struct proto_buffer out;
    proto_buffer_init(&out, PROTO_METRICS_BYTES_MAX);
    metrics_write_text(metrics, &out);
    assert_false(out.failed);
    keep(out.data, out.size);
    proto_buffer_done(&out);
}

static void the_fullest_identities_are_shown_as_text(void **state)
{
    static struct metrics metrics;
    (void)state;
    for (int i = 0; i < 300; i++) {
        char name[16];
        (void)snprintf(name, sizeof(name), "team%d", i * 7 % 300);
        metrics_add_quota(&metrics, harness_text(name), i * 7 % 300);
    }
    metrics_add_quota(&metrics, harness_text("a\"b\\c\nd"), 1000);
    write_text(&metrics);
    SHOWS("quota_used_ratio{identity=\"a\\\"b\\\\c\\nd\"} 1");
    SHOWS("quota_used_ratio{identity=\"team201\"} 0.201");
    assert_null(strstr(text, "team200"));
}

/* metrics M3 */
static void the_longest_text_fits_a_reply(void **state)
{
    static struct metrics metrics;
    (void)state;
    memset(&metrics, 0xfe, sizeof(metrics));
    metrics.version = "10.10.10";
    metrics.has_certificates = true;
    memset(metrics.identities, 0, sizeof(metrics.identities));
    for (unsigned i = 0; i < METRICS_SERIES_IDENTITY; i++) {
        memset(metrics.identities[i], '"', METRICS_IDENTITY_BYTES_MAX);
    }
    write_text(&metrics);
    SHOWS("elections_total 18374403900871474942");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        HARNESS_TEST(a_node_without_a_leader_answers_with_all_series),
        HARNESS_TEST(a_wait_is_not_part_of_the_request_duration),
        HARNESS_TEST(ends_are_counted_by_their_reason),
        HARNESS_TEST(a_follower_shows_the_state_but_counts_no_grants),
        HARNESS_TEST(health_names_its_cause),
        cmocka_unit_test(the_fullest_identities_are_shown_as_text),
        cmocka_unit_test(the_longest_text_fits_a_reply),
    };
    return cmocka_run_group_tests_name("counting", tests, NULL, NULL);
}
