/* Tells the user what `lockstep lock` waits for. See waiting.c. */
#ifndef LOCKSTEP_CLI_WAITING_H
#define LOCKSTEP_CLI_WAITING_H

#include <uv.h>

#include "cli/wanted.h"

struct waiting {
    const struct cli *cli;
    const struct cli_wanted *wanted;
    size_t key_index; /* of the key that was asked for last, */
    const char *key;
    struct lockstep_async *acquiring; /* the client that waits */
    struct lockstep_async *asking;    /* asks for the lock's state; NULL between two questions */
    uv_timer_t timer;
    bool shows; /* standard error is a terminal */
    bool warned;
    bool ended;
    uint64_t limited_at_ms; /* of the loop's clock: when a limit was told last; 0: never */
    char shown[1024]; /* the last message */
};

/* An acquire has begun. Ends with waiting_end(), and is closed when the loop ends. */
void waiting_begin(struct waiting *ret_waiting, uv_loop_t *loop, const struct cli *cli, const struct cli_wanted *wanted,
                   struct lockstep_async *acquiring);
void waiting_end(struct waiting *waiting);
/* The acquire's on_limited, with the struct waiting: a limit keeps it out of the queue. */
void waiting_limited_cb(void *arg, const char *detail);

#endif
