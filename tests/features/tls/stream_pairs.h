/* Pairs of streams on the loopback. Each side checks that it receives a pattern without gaps. */
#ifndef LOCKSTEP_TESTS_FEATURES_TLS_STREAM_PAIRS_H
#define LOCKSTEP_TESTS_FEATURES_TLS_STREAM_PAIRS_H

#include "net/stream_internal.h"
#include "tests/features/tls/made_certificates.h"

enum { SIDES_MAX = 640, PATTERN_PERIOD = 251, PART_BYTES_MAX = 70000 };

struct side {
    struct stream *stream; /* NULL: closed */
    bool opened, ended, inherited;
    size_t sent, received;
    unsigned drained;
    void (*react)(struct side *side); /* to received bytes; may be NULL */
    int error;
    char why[TLS_MESSAGE_BYTES];
};

struct pair {
    struct side *client, *server;
};

extern uv_loop_t loop;
extern struct stream_group *group;
extern struct stream_security server, client; /* for the next pair */

#define RUN_UNTIL(condition)                                     \
    for (uint64_t limit = uv_now(&loop) + 30000; !(condition);) { \
        assert_true(uv_now(&loop) < limit);                      \
        (void)uv_run(&loop, UV_RUN_ONCE);                        \
    }

/* For each test, within made_begin() and made_end(). */
int pairs_begin(void **state);
int pairs_end(void **state);

struct pair connect_pair(void);
/* In three parts, of which one is empty. */
void send_pattern(struct side *side, size_t size);
void use(struct stream_security *security, const char *ca, const char *file);

#endif
