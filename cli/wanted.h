/* What `lock` and `acquire` have in common: which lock, in which mode, how long to wait. */
#ifndef LOCKSTEP_CLI_WANTED_H
#define LOCKSTEP_CLI_WANTED_H

#include "cli/cli.h"

struct cli_wanted {
    const char *key;
    int64_t ttl_ms;        /* 0: not given */
    int64_t wait_ms;       /* LOCKSTEP_FOREVER: not given */
    int64_t lock_delay_ms; /* the session's: for who makes the client */
    bool try_once;
    bool shared;
    uint32_t permits; /* 0: not given */
    uint32_t limit;
    const char *value; /* NULL: not given */
    const char *note;  /* likewise */
    const char *owner; /* likewise; the session's */
    int64_t min_hold_ms;
    const char *also[LOCKSTEP_KEYS_MAX - 1]; /* only `lock` has further keys */
    size_t also_count;
    struct lockstep_blocker blocker; /* of an acquire that got HELD */
    bool quiet;        /* cron mails every line that a job prints */
};

/* Its input is a struct cli_wanted. */
extern const struct argp cli_wanted_argp;

void cli_wanted_init(struct cli_wanted *wanted);
/* For --also. Ends the process if there are too many. */
void cli_wanted_add_key(struct cli_wanted *wanted, const char *key);
/* 0: `key`; 1: also[0], and so on. */
const char *cli_wanted_key_at(const struct cli_wanted *wanted, size_t index);
void cli_wanted_options(struct cli_wanted *wanted, struct lockstep_acquire_options *ret_options);
/* Say why it was not obtained; with HELD, by whom. @return the exit code. */
int cli_wanted_fail(const struct cli_wanted *wanted, int result, const struct lockstep_holder *holder);

#endif
