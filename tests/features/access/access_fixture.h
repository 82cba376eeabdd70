/* A leading core with TLS, and clients with identities. */
#ifndef LOCKSTEP_TESTS_FEATURES_ACCESS_ACCESS_FIXTURE_H
#define LOCKSTEP_TESTS_FEATURES_ACCESS_ACCESS_FIXTURE_H

#include <stdio.h>
#include <string.h>

#include "tests/unit/node/test_core_harness.h"

enum { TTL_MS = 10 * 1000 };

struct user {
    struct harness *h;
    uint64_t connection;
    uint8_t who; /* its secret is made of this */
    uint64_t session_id;
    struct proto_request last; /* that it sent */
    struct proto_reply reply;  /* the last that it asked for */
    char detail[PROTO_DETAIL_BYTES_MAX + 1];
};

/* The state of a test is the administrator "uri:admin". */
int access_setup(void **state);
int access_setup_at_level_2(void **state);
int access_teardown(void **state);
#define ACCESS_TEST(name) cmocka_unit_test_setup_teardown(name, access_setup, access_teardown)

/* @param names  NULL: without TLS. */
struct user user_connect(struct harness *h, const char *names, const char *password);
/* With a session. */
struct user user_with_session(struct harness *h, const char *names, const char *password);
/* Another connection with the session of `user`. */
struct user user_again(const struct user *user, const char *names, const char *password);

/* Fills in session and secret, and the id if it is 0. @return the id. */
uint64_t user_send(struct user *user, struct proto_request request);
/* Let the core work, and take the reply to `id`; other messages are dropped. QUEUED if there is none. */
enum proto_status user_await(struct user *user, uint64_t id);
enum proto_status user_ask(struct user *user, struct proto_request request);
#define EXPECT(user, request, status) \
    assert_string_equal(proto_status_name(user_ask(user, request)), #status)
#define EXPECT_DETAIL(user, text) assert_non_null(strstr((user)->detail, text))

struct proto_request opening(uint64_t ttl_ms);
struct proto_request renewing(uint64_t ttl_ms);
struct proto_request trying(const char *key);
struct proto_request waiting(const char *key);
struct proto_request releasing(const char *key, uint64_t token);
struct proto_request reading(const char *key);
struct proto_request breaking(const char *key);
struct proto_request applying(const struct harness *h, const char *rules, bool observe);
struct proto_request of_kind(enum proto_kind kind);

void apply_rules(struct user *admin, const char *rules);
void new_password(struct user *admin, const char *name, uint64_t keep_old_ms,
                  char ret_password[PROTO_PASSWORD_BYTES_MAX + 1]);
/* Replace the state by its own snapshot, in a new term. */
void fail_over(struct harness *h);

#endif
