/* `lockstep lock` is two processes: the guard, which the user starts, and its child, the holder,
 * which has the lock and runs the command. If one is killed, the other kills all processes that were
 * started under the lock. */
#ifndef LOCKSTEP_CLI_GUARD_H
#define LOCKSTEP_CLI_GUARD_H

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "cli/cli.h"
#include "cli/lock/process_tree.h"

struct guard {
    pid_t pid;
    pid_t holder; /* 0 in the holder itself */
    int channel;  /* to the other process. The holder reads its end when the guard is dead */
    struct process_tree tree;
};

/* The signals that reach the command if the user sends them to the guard. */
enum { GUARD_SIGNALS = 6 };
extern const int guard_signals[GUARD_SIGNALS];

/* Start the holder. Both processes return. Call this before the process has threads.
 * @param ignored  the signals that were ignored when this process began.
 * @return 0 or an errno. */
int guard_start(struct guard *ret_guard, const sigset_t *ignored);

/* Tell the user that a process cannot be stopped, and whether the lock is renewed meanwhile. */
void guard_report_survivor(const char *key, const struct process_survivor *survivor, bool renewed);

/* ---- in the guard ---- */

/* Wait for the end of the holder. @return the exit code. */
int guard_run(struct guard *guard, const struct cli *cli, const char *key, int64_t ttl_ms);

/* ---- in the holder ---- */

/* Its signals are blocked until it has handlers for them. */
void guard_unblock_signals(void);
/* The owner that the cluster shows. It has the pid of the guard, which the user knows.
 * @return NULL if the library's default is to be used. */
const char *guard_owner(const struct guard *guard, char *ret_owner);
/* Enable the guard to renew the lock if this process is killed. */
void guard_give_handle(const struct guard *guard, const char *handle);
bool guard_is_alive(const struct guard *guard);
/* Suspend this process and the guard, as a job of the user's shell. Both get SIGCONT later. */
void guard_suspend(void);

#endif
