/* Two cores at feature level 2: a leader, and a follower with a relay stream to it. */
#ifndef LOCKSTEP_TESTS_UNIT_RELAY_RELAY_FIXTURE_H
#define LOCKSTEP_TESTS_UNIT_RELAY_RELAY_FIXTURE_H

#include "tests/unit/node/test_core_harness.h"

enum { TTL_MS = 10000, CONNECTIONS_MAX = 16 };

struct side {
    struct harness *h;
    struct proto_buffer sent; /* frames on their way to the other side, each behind a u32 length */
    uint64_t stream;          /* the last that it opened */
    size_t backlog;           /* what its link reports as queued */
};

struct nodes {
    struct side leader, follower;
    bool secured;
};

struct nodes *nodes_create(bool secured);
void nodes_free(struct nodes *nodes);
int nodes_setup(void **state);
int nodes_teardown(void **state);
#define NODES_TEST(name) cmocka_unit_test_setup_teardown(name, nodes_setup, nodes_teardown)

/* Deliver, turn and commit until nothing more happens. */
void nodes_settle(struct nodes *nodes);
/* A connection with protocol version 2. `names`: NULL without TLS. */
uint64_t numbered_connect(struct harness *h, uint64_t number, const char *names);
void send_request(struct harness *h, uint64_t connection, struct proto_request request);

#endif
