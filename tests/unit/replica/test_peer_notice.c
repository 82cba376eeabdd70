/* Notices on the real link: what comes from nobody in particular, and what is told to nodes that are no peers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>
#include <pthread.h>

#include "peer_pair.h"

/* Node 0 looks for node 0, and speaks protocol 2: whoever listens is to hear it. */
static void a_notice_is_one_frame_from_nobody(void **state)
{
    struct fixture fixture;
    (void)state;
    static const uint8_t frame[] = {5, 0, 0, 0, 's', 'h', 'o', 'r', 't'};
    uint8_t bytes[33 + 2 * sizeof frame] = "LSPEER\1\0";
    bytes[8] = CLUSTER;
    bytes[32] = LINK_PROTOCOL_2;
    for (unsigned i = 0; i < 2; i++) {
        memcpy(bytes + 33 + i * sizeof frame, frame, sizeof frame);
    }
    open_pair(&fixture, 0, CLUSTER);
    RUN_UNTIL(&fixture, fixture.a.ups == 1 && fixture.b.ups == 1);
    send_short(fixture.a.link, 2);
    RUN_UNTIL(&fixture, fixture.b.frames == 1);
    unsigned logs = fixture.b.logs;
    intrude(&fixture, bytes, sizeof bytes);
    assert_int_equal(fixture.b.frames, 2); /* the second one of that stream is not read */
    assert_int_equal(fixture.b.last_from, 0);
    assert_int_equal(fixture.b.logs, logs);
    bytes[33] = LINK_NOTICE_BYTES_MAX + 1;
    intrude(&fixture, bytes, sizeof bytes);
    assert_int_equal(fixture.b.frames, 2);
    assert_non_null(strstr(fixture.b.last_log, "too long"));
    bytes[24] = 2; /* node 0 looks for node 2 */
    intrude(&fixture, bytes, sizeof bytes);
    assert_non_null(strstr(fixture.b.last_log, "no member"));
    assert_int_equal(fixture.a.downs + fixture.b.downs, 0);
    close_pair(&fixture);
}

static struct link_notice notice_to(const char *host, uint16_t port)
{
    struct link_notice notice = {.node_id = 7, .size = 5, .frame = "hello"};
    (void)snprintf(notice.address, sizeof notice.address, "%s:%u", host, port);
    return notice;
}

/* To a node with the id of a peer, to one with its own, and to that peer. */
static void a_notice_reaches_whoever_listens_there(void **state)
{
    struct fixture fixture;
    struct end others[2] = {{.id = 2}, {.id = 1}};
    struct link_notice notices[3];
    (void)state;
    open_pair(&fixture, 0, CLUSTER);
    RUN_UNTIL(&fixture, fixture.a.ups == 1 && fixture.b.ups == 1);
    for (unsigned i = 0; i < 2; i++) {
        others[i].link = open_link(&fixture, &others[i], CLUSTER, 0);
        notices[i] = notice_to("127.0.0.1", peer_link_port(others[i].link));
    }
    notices[2] = notice_to("127.0.0.1", peer_link_port(fixture.b.link));
    fixture.a.link->ops->set_notices(fixture.a.link, notices, 3);
    unsigned logs = fixture.a.logs + fixture.b.logs;
    RUN_UNTIL(&fixture, fixture.b.frames >= 2 && others[0].frames >= 2 && others[1].frames >= 2); /* again and again */
    assert_int_equal(fixture.b.bytes, 5 * fixture.b.frames);
    assert_int_equal(others[0].last_from + others[1].last_from + fixture.b.last_from, 0);
    assert_int_equal(fixture.a.logs + fixture.b.logs, logs);
    assert_int_equal(others[0].logs + others[1].logs, 0);
    assert_int_equal(fixture.a.downs + fixture.b.downs, 0);
    fixture.a.link->ops->set_notices(fixture.a.link, NULL, 0);
    close_end(&fixture, &others[0]);
    close_end(&fixture, &others[1]);
    close_pair(&fixture);
}

struct ending_node {
    int listener;
    atomic_uint ended;
};

/* A node that ends by the notice: it says hello, reads, and is gone. Somebody starts it again, twice. */
static void *end_by_notice(void *arg)
{
    struct ending_node *node = arg;
    const struct peer_hello hello = {.protocol = LINK_PROTOCOL_2, .cluster_id = CLUSTER, .node_id = 7};
    while (atomic_load(&node->ended) < 3) {
        uint8_t bytes[PEER_HELLO_BYTES + PEER_LENGTH_BYTES + 5];
        int fd = accept(node->listener, NULL, NULL);
        bool fine = fd >= 0 && recv(fd, bytes, PEER_HELLO_BYTES, MSG_WAITALL) == PEER_HELLO_BYTES;
        peer_hello_encode(&hello, bytes);
        fine = fine && send(fd, bytes, PEER_HELLO_BYTES, MSG_NOSIGNAL) == PEER_HELLO_BYTES &&
               recv(fd, bytes, PEER_LENGTH_BYTES + 5, MSG_WAITALL) == PEER_LENGTH_BYTES + 5;
        (void)close(fd);
        (void)(fine && atomic_fetch_add(&node->ended, 1));
    }
    return NULL;
}

static void who_ends_by_it_costs_one_line_and_who_is_not_there_none(void **state)
{
    struct fixture fixture;
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t size = sizeof address;
    struct ending_node node = {.listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)};
    pthread_t thread;
    (void)state;
    assert_int_equal(bind(node.listener, (struct sockaddr *)&address, size), 0);
    assert_int_equal(getsockname(node.listener, (struct sockaddr *)&address, &size), 0);
    open_pair(&fixture, 0, CLUSTER);
    RUN_UNTIL(&fixture, fixture.a.ups == 1 && fixture.b.ups == 1);
    const struct link_notice notices[2] = {notice_to("", 1), notice_to("127.0.0.1", ntohs(address.sin_port))};
    fixture.a.link->ops->set_notices(fixture.a.link, notices, 2);
    unsigned logs = fixture.a.logs;
    run_for(&fixture, 100); /* nobody listens yet */
    assert_int_equal(fixture.a.logs, logs);
    assert_int_equal(listen(node.listener, 1), 0);
    assert_int_equal(pthread_create(&thread, NULL, end_by_notice, &node), 0);
    RUN_UNTIL(&fixture, atomic_load(&node.ended) == 3);
    assert_int_equal(pthread_join(thread, NULL), 0);
    assert_int_equal(fixture.a.logs, logs + 1);
    assert_non_null(strstr(fixture.a.last_log, "node 7 of the former cluster"));
    (void)close(node.listener);
    close_pair(&fixture);
}

static void a_refusal_can_have_a_notice(void **state)
{
    struct fixture fixture;
    (void)state;
    open_pair(&fixture, 0, CLUSTER);
    RUN_UNTIL(&fixture, fixture.a.ups == 1 && fixture.b.ups == 1);
    fixture.b.refuse_next = true;
    fixture.b.answer_next = "ended";
    send_short(fixture.a.link, 2);
    RUN_UNTIL(&fixture, fixture.a.downs == 1);
    assert_int_equal(fixture.a.frames, 1);
    assert_int_equal(fixture.a.bytes, 5);
    assert_int_equal(fixture.a.last_from, 0);
    assert_non_null(strstr(fixture.a.last_log, "takes it for one of a former cluster"));
    RUN_UNTIL(&fixture, fixture.a.ups == 2);
    fixture.b.refuse_next = true;
    send_short(fixture.a.link, 2);
    RUN_UNTIL(&fixture, fixture.a.downs == 2);
    assert_int_equal(fixture.a.frames, 1); /* the next refusal has none */
    close_pair(&fixture);
}

/* peer_notice O4 */
static void a_notice_is_tried_when_its_answer_has_come(void **state)
{
    struct fixture fixture;
    (void)state;
    open_pair(&fixture, 0, CLUSTER);
    RUN_UNTIL(&fixture, fixture.a.ups == 1 && fixture.b.ups == 1);
    struct link *link = fixture.a.link;
    const struct link_notice notices[2] = {notice_to("", 1), notice_to("127.0.0.1", peer_link_port(fixture.b.link))};
    fixture.b.refuse_next = true;
    fixture.b.answer_next = "rival";
    link->ops->set_notices(link, notices, 2);
    RUN_UNTIL(&fixture, link->ops->notices_tried(link));
    assert_int_equal(fixture.a.frames, 1);
    assert_int_equal(fixture.a.bytes, 5);
    assert_int_equal(fixture.a.last_from, 0);
    close_pair(&fixture);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_notice_is_one_frame_from_nobody),
        cmocka_unit_test(a_notice_reaches_whoever_listens_there),
        cmocka_unit_test(who_ends_by_it_costs_one_line_and_who_is_not_there_none),
        cmocka_unit_test(a_refusal_can_have_a_notice),
        cmocka_unit_test(a_notice_is_tried_when_its_answer_has_come),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
