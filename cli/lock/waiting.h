/* Tells the user what `lockstep lock` waits for. See waiting.c. */
#ifndef LOCKSTEP_CLI_WAITING_H
#define LOCKSTEP_CLI_WAITING_H

#include <uv.h>

#include "cli/cli.h"

struct waiting {
    const struct cli *cli;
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

/* An acquire of `key` has begun. Ends with waiting_end(), and is closed when the loop ends. */
void waiting_begin(struct waiting *ret_waiting, uv_loop_t *loop, const struct cli *cli, const char *key,
                   struct lockstep_async *acquiring);
void waiting_end(struct waiting *waiting);
/* The acquire's on_limited, with the struct waiting: a limit keeps it out of the queue. */
void waiting_limited_cb(void *arg, const char *detail);

/* Before the command starts: tell every `lockstep lock` that it runs which lock it runs under. */
void waiting_mark_command(const char *key, uint64_t token);

#endif
