/* `lock KEY -- COMMAND …`: holds the lock while the command runs. This is the holder; its parent is the guard (guard.h).
 *
 *   waiting --granted--> running --command ends--> clearing --> releasing and closing --> end with the command's code
 *      |                    |                         |
 *      |                    +--about to be lost-------+--> SIGTERM, after the grace SIGKILL --> closing: LOST
 *      +--refused, signal--> closing: HELD, UNREACHABLE, 128 + signal
 *
 *   K1  The command runs only while the lock is certainly held. The library reports a loss before the certain time ends, early
 *       enough for `grace` and some slack. SIGKILL is sent before that time ends.
 *   K2  The lock is released when all processes that were started under it have ended, whatever their process group or session is
 *       (process_tree.h). Processes that the command leaves behind get SIGTERM, and after the grace SIGKILL. While a process
 *       cannot be ended, the lock is renewed. If the guard is killed, everything is killed at once.
 *   K3  Signals are passed on in every state, except those that were ignored when we started. A command that must stop gets
 *       SIGTERM once.
 *   K4  If the user suspends the command, this process stops with it, as a shell expects from a job, and the lock is not renewed.
 *       If the certain time is over when the job continues, the command is killed first (K1). If another process stops the
 *       command, the lock is kept. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>
#include <uv.h>

#include "cli/cli.h"
#include "cli/lock/command.h"
#include "cli/lock/environment.h"
#include "cli/lock/guard.h"
#include "cli/lock/process_tree.h"
#include "cli/lock/waiting.h"
#include "cli/wanted.h"

enum { KEY_GRACE = 0x400, KEY_ALSO, SLACK_MS = 200, TTL_MS_DEFAULT = 10 * 1000, GRACE_MS_MAX = 5 * 1000, UNDIVIDED_MS = 50 };
enum { CLEARING_POLL_MS = 100, SURVIVOR_POLL_MS = 1000 };

struct run {
    struct cli *cli;
    struct cli_wanted wanted;
    int64_t grace_ms;   /* -1: not given */
    int64_t kill_at_ms; /* a command that must stop is killed when this much of the certain time is left */
    char **command;
    struct guard guard;
    uv_poll_t guard_end;
    uv_loop_t loop;
    uv_signal_t signals[GUARD_SIGNALS];
    uv_signal_t child_signal;
    uv_signal_t suspend_signal;
    uv_signal_t continue_signal;
    uv_timer_t kill_timer;
    struct lockstep_async *async;
    struct lockstep_lock *lock;
    struct lockstep_cancel *cancel;
    struct waiting progress;
    struct command child;
    struct process_tree tree;
    int64_t clear_until_ms; /* of the loop's clock: then what the command left behind is killed */
    bool clearing;          /* the command has ended, and the lock is not released yet */
    bool survivor_told;
    bool waiting;
    bool held; /* it was granted, and nobody has said that it ended */
    bool closing;
    bool lost;
    int code;
};

/* ---- the end ---- */

static void closed_cb(void *arg, int result)
{
    struct run *run = arg;
    if (result != LOCKSTEP_OK && run->held && !run->lost) {
        (void)cli_report((enum cli_exit)run->code, lockstep_result_name(result), run->wanted.key,
                         "could not confirm the release; the lock ends with its ttl at the latest");
    }
    for (unsigned i = 0; i < GUARD_SIGNALS; i++) {
        uv_close((uv_handle_t *)&run->signals[i], NULL);
    }
    uv_close((uv_handle_t *)&run->child_signal, NULL);
    uv_close((uv_handle_t *)&run->suspend_signal, NULL);
    uv_close((uv_handle_t *)&run->continue_signal, NULL);
    uv_close((uv_handle_t *)&run->kill_timer, NULL);
    uv_close((uv_handle_t *)&run->guard_end, NULL);
    lockstep_lock_free(run->lock); /* one that was left to its ttl */
    run->lock = NULL;
}

static void close_all(struct run *run, int code)
{
    if (run->closing) {
        return;
    }
    run->closing = true;
    run->code = code;
    lockstep_lock_free(run->lock);
    run->lock = NULL;
    lockstep_async_close_after_release(run->async, closed_cb, run);
}

/* The cluster keeps the lock of a killed process until the session has expired, and for the lock-delay. */
static void leave_lock(struct run *run)
{
    run->closing = true;
    lockstep_async_detach(run->async, closed_cb, run);
}

static void released_cb(void *arg, int result)
{
    struct run *run = arg;
    bool ended_early = result == LOCKSTEP_NOT_HELD || result == LOCKSTEP_SESSION_LOST;
    run->held = !ended_early && result != LOCKSTEP_OK;
    if (ended_early) {
        run->code = cli_report(CLI_EXIT_LOST, "LOST", run->wanted.key, "the lock ended before the command");
    }
}

/* ---- the command ---- */

static void end_lock(struct run *run)
{
    if (!guard_is_alive(&run->guard)) {
        leave_lock(run);
        return;
    }
    if (!run->lost) {
        (void)lockstep_async_release(run->lock, released_cb, run); /* if it fails, the close frees the lock */
    }
    close_all(run, run->code);
}

/* How long the processes may still run. A time daemon can slow libuv's clock by up to a tenth, but not the library's. So
 * longer waits end a tenth earlier, and the library's clock is read again. */
static int64_t kill_in_ms(struct run *run)
{
    if (!guard_is_alive(&run->guard)) {
        return 0;
    }
    if (!run->lost) {
        return run->clear_until_ms - (int64_t)uv_now(&run->loop);
    }
    int64_t left_ms = lockstep_lock_remaining_ms(run->lock) - run->kill_at_ms;
    return left_ms - (left_ms > UNDIVIDED_MS ? left_ms / 10 : 0);
}

/* K1, K2. Runs from when the processes are to end until they have. */
static void end_processes(uv_timer_t *timer)
{
    struct run *run = timer->data;
    struct process_survivor survivor = {0};
    int64_t pause_ms = kill_in_ms(run);
    if (run->clearing && process_tree_is_empty(&run->tree)) {
        run->clearing = false;
        (void)uv_timer_stop(timer);
        end_lock(run);
        return;
    }
    if (pause_ms <= 0) {
        process_tree_kill(&run->tree, &survivor);
        pause_ms = survivor.error != 0 ? SURVIVOR_POLL_MS : CLEARING_POLL_MS;
    } else if (run->clearing) {
        process_tree_terminate(&run->tree, run->child.told);
        pause_ms = pause_ms < CLEARING_POLL_MS ? pause_ms : CLEARING_POLL_MS;
    }
    if (survivor.error != 0 && !run->survivor_told) {
        run->survivor_told = true;
        guard_report_survivor(run->wanted.key, &survivor, !run->lost);
    }
    (void)uv_timer_start(timer, end_processes, (uint64_t)pause_ms, 0);
}

static void lost_cb(struct lockstep_lock *lock, void *arg, enum lockstep_lost_reason reason, int64_t remaining_ms,
                    const char *detail)
{
    struct run *run = arg;
    (void)lock;
    if (run->lost) {
        return; /* continue_cb was faster */
    }
    run->lost = true;
    (void)cli_report(CLI_EXIT_LOST, "LOST", run->wanted.key, "%s%s%s%s; stopping the command",
                     run->wanted.also_count > 0 ? "this key or one of --also: " : "",
                     lockstep_lost_reason_text((int)reason), detail[0] != '\0' ? ": " : "", detail);
    if (!command_running(&run->child) && !run->clearing) {
        return; /* the end of the acquire is on its way */
    }
    (void)command_signal(&run->child, SIGTERM); /* if it cannot be told, we say so when it cannot be killed */
    run->code = CLI_EXIT_LOST;
    int64_t left_ms = remaining_ms - SLACK_MS / 2 - process_tree_kill_ms();
    int64_t grace_ms = left_ms < run->grace_ms ? left_ms : run->grace_ms;
    run->kill_at_ms = remaining_ms - (grace_ms > 0 ? grace_ms : 0);
    end_processes(&run->kill_timer);
}

static void child_ended(struct run *run, int code)
{
    run->code = run->lost ? CLI_EXIT_LOST : code;
    run->clearing = true;
    run->clear_until_ms = (int64_t)uv_now(&run->loop) + run->grace_ms;
    end_processes(&run->kill_timer);
}

/* K4: the lock may have expired while we were stopped, and the library reports that only after this call. */
static void go_on(struct run *run)
{
    if (!command_running(&run->child)) {
        return;
    }
    bool certain = lockstep_lock_remaining_ms(run->lock) > 0;
    if (certain && guard_is_alive(&run->guard)) {
        process_tree_resume(&run->tree);
        command_continue(&run->child);
        return;
    }
    if (!certain && !run->lost) {
        run->lost = true;
        run->code = CLI_EXIT_LOST;
        (void)cli_report(CLI_EXIT_LOST, "LOST", run->wanted.key, "suspended for longer than the lock lasts; killing the command");
    }
    end_processes(&run->kill_timer);
}

static void continue_cb(uv_signal_t *signal, int number)
{
    (void)number;
    go_on(signal->data);
}

/* As every job does. Processes that have left the command's process group must stop, too: their lock is not renewed. */
static void stop_with_command(struct run *run)
{
    struct process_survivor survivor = {0};
    if (command_running(&run->child) && !process_tree_suspend(&run->tree, &survivor)) {
        (void)cli_report(CLI_EXIT_FAILED, "STILL_RUNS", run->wanted.key, "cannot suspend %s (pid %ld): %s; the command goes on",
                         survivor.name, (long)survivor.pid, strerror(survivor.error));
        go_on(run);
        return;
    }
    guard_suspend();
}

/* The terminal sends it to the guard's group, which is not the command's. */
static void suspend_cb(uv_signal_t *signal, int number)
{
    struct run *run = signal->data;
    if (command_running(&run->child)) {
        (void)command_signal(&run->child, number); /* and child_cb hears of it */
    } else if (run->waiting) {
        stop_with_command(run);
    }
}

static void child_cb(uv_signal_t *signal, int number)
{
    struct run *run = signal->data;
    int code = 0;
    (void)number;
    for (;;) {
        switch (command_reap(&run->child, &code)) {
        case COMMAND_ENDED:
            child_ended(run, code);
            break;
        case COMMAND_STOPPED:
            command_yield_terminal(&run->child);
            stop_with_command(run);
            break;
        case COMMAND_RUNS:
            if (run->clearing) {
                end_processes(&run->kill_timer);
            }
            return;
        }
    }
}

/* The guard was killed. */
static void guard_end_cb(uv_poll_t *poll, int status, int events)
{
    struct run *run = poll->data;
    (void)status;
    (void)events;
    (void)uv_poll_stop(poll);
    if (run->waiting) {
        run->code = 128 + SIGKILL;
        lockstep_cancel_fire(run->cancel);
    } else if (command_running(&run->child) || run->clearing) {
        end_processes(&run->kill_timer);
    }
}

static void signal_cb(uv_signal_t *signal, int number)
{
    struct run *run = signal->data;
    if (run->waiting) {
        run->code = 128 + number;
        lockstep_cancel_fire(run->cancel);
    } else if (run->clearing && number == SIGINT) {
        run->clear_until_ms = 0; /* the user does not want to wait for the grace */
        end_processes(&run->kill_timer);
    } else if (command_running(&run->child)) {
        int error = command_signal(&run->child, number); /* K3 */
        if (error == EPERM) {
            (void)cli_report(CLI_EXIT_FAILED, "STILL_RUNS", run->wanted.key,
                             "cannot send SIG%s to the command, which runs as another user; the lock is renewed until it ends",
                             sigabbrev_np(number));
        }
    }
}

static void start_command(struct run *run)
{
    char handle[LOCKSTEP_HANDLE_BYTES_MAX];
    cli_never_wait_for_reader();
    if (lockstep_lock_export(run->lock, handle, sizeof handle) == LOCKSTEP_OK) {
        guard_give_handle(&run->guard, handle);
        explicit_bzero(handle, sizeof handle);
    }
    environment_describe(run->cli, run->lock);
    int error = command_start(&run->child, run->command);
    if (error != 0) {
        bool missing = error == ENOENT;
        child_ended(run, cli_report(missing ? CLI_EXIT_NO_COMMAND : CLI_EXIT_CANNOT_RUN, missing ? "NO_COMMAND" : "CANNOT_RUN",
                                    run->command[0], "%s", strerror(error)));
    }
}

static void acquired_cb(void *arg, int result, struct lockstep_lock *lock, const struct lockstep_holder *holder)
{
    struct run *run = arg;
    waiting_end(&run->progress);
    run->waiting = false;
    run->lock = lock;
    run->held = result == LOCKSTEP_OK;
    if (run->held && run->code == 0) {
        start_command(run);
        return;
    }
    if (result != LOCKSTEP_OK && result != LOCKSTEP_CANCELLED) {
        run->code = cli_wanted_fail(&run->wanted, result, holder);
    }
    close_all(run, run->code); /* a signal came: 128 + its number */
}

/* ---- the beginning ---- */

static error_t parse_lock(int key, char *argument, struct argp_state *state)
{
    struct run *run = state->input;
    switch (key) {
    case ARGP_KEY_INIT:
        state->child_inputs[0] = run->cli;
        state->child_inputs[1] = &run->wanted;
        return 0;
    case KEY_GRACE:
        run->grace_ms = cli_duration("--grace", argument, 0, LOCKSTEP_TTL_MS_MAX);
        return 0;
    case KEY_ALSO:
        cli_wanted_add_key(&run->wanted, argument);
        return 0;
    case ARGP_KEY_ARG:
        if (run->wanted.key != NULL) {
            argp_error(state, "\"%s\" comes after KEY; put -- before the command", cli_escape(argument));
        }
        run->wanted.key = argument;
        return 0;
    case ARGP_KEY_END:
        if (run->wanted.key == NULL) {
            argp_error(state, "KEY is missing");
        }
        if (run->command == NULL || run->command[0] == NULL) {
            argp_error(state, "the command is missing: lock KEY [options] -- COMMAND ...");
        }
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

/* How long before the certain time ends the library says that the lock is lost: time for the grace and some slack.
 * Without a grace a quarter of a short ttl is left for the slack, or the renewal, which goes out after a third of it and
 * waits up to 20 ms at the leader for company, always came too late. */
static int64_t lead_ms(const struct run *run)
{
    int64_t most = run->grace_ms > 0 ? run->wanted.ttl_ms / 2 : run->wanted.ttl_ms / 4;
    int64_t wanted = run->grace_ms + SLACK_MS;
    return wanted < most ? wanted : most;
}

/* A fresh client has half of its ttl for the lead at most; the grace must fit in. */
static void settle_times(struct run *run)
{
    char half[32];
    if (run->wanted.ttl_ms == 0) {
        run->wanted.ttl_ms = TTL_MS_DEFAULT;
    }
    int64_t grace_max = run->wanted.ttl_ms / 2 - SLACK_MS;
    grace_max = grace_max > 0 ? grace_max : 0;
    if (run->grace_ms > grace_max) {
        cli_misused("--grace is too long for this ttl; allowed are 0ms..%s",
                    cli_duration_exact(grace_max, half));
    }
    if (run->grace_ms < 0) {
        run->grace_ms = run->wanted.ttl_ms / 4 < GRACE_MS_MAX ? run->wanted.ttl_ms / 4 : GRACE_MS_MAX;
        run->grace_ms = run->grace_ms < grace_max ? run->grace_ms : grace_max;
    }
}

/* libuv aborts the process if it has no descriptors for its first loop. With those left but no more, the acquire would try to
 * connect forever. */
static int check_descriptors(void)
{
    enum { NEEDED = 12 };
    int fds[NEEDED];
    int count = 0;
    while (count < NEEDED && (fds[count] = open("/dev/null", O_RDONLY | O_CLOEXEC)) >= 0) {
        count++;
    }
    int error = count < NEEDED ? -errno : 0;
    while (count > 0) {
        (void)close(fds[--count]);
    }
    return error;
}

/* @return 0, or why there can be no loop. */
static int watch_signals(struct run *run)
{
    int error = check_descriptors();
    error = error != 0 ? error : uv_loop_init(&run->loop);
    if (error != 0) {
        return error;
    }
    for (unsigned i = 0; i < GUARD_SIGNALS; i++) {
        (void)uv_signal_init(&run->loop, &run->signals[i]);
        run->signals[i].data = run;
        if (sigismember(&run->child.ignored, guard_signals[i]) == 0) { /* K3 */
            (void)uv_signal_start(&run->signals[i], signal_cb, guard_signals[i]);
        }
    }
    (void)uv_signal_init(&run->loop, &run->child_signal);
    run->child_signal.data = run;
    (void)uv_signal_start(&run->child_signal, child_cb, SIGCHLD);
    (void)uv_signal_init(&run->loop, &run->suspend_signal);
    run->suspend_signal.data = run;
    if (sigismember(&run->child.ignored, SIGTSTP) == 0) { /* K3 */
        (void)uv_signal_start(&run->suspend_signal, suspend_cb, SIGTSTP);
    }
    (void)uv_signal_init(&run->loop, &run->continue_signal);
    run->continue_signal.data = run;
    (void)uv_signal_start(&run->continue_signal, continue_cb, SIGCONT);
    (void)uv_timer_init(&run->loop, &run->kill_timer);
    run->kill_timer.data = run;
    (void)uv_poll_init(&run->loop, &run->guard_end, run->guard.channel);
    run->guard_end.data = run;
    (void)uv_poll_start(&run->guard_end, UV_READABLE | UV_DISCONNECT, guard_end_cb);
    guard_unblock_signals();
    return 0;
}

static int start_acquire(struct run *run)
{
    struct lockstep_options options;
    struct lockstep_acquire_options wish;
    char owner[LOCKSTEP_OWNER_BYTES_MAX + 1];
    cli_client_options(run->cli, &options);
    options.owner = run->wanted.owner != NULL ? run->wanted.owner : guard_owner(&run->guard, owner);
    options.session_ttl_ms = run->wanted.ttl_ms;
    options.lock_delay_ms = run->wanted.lock_delay_ms;
    options.lost_lead_ms = lead_ms(run);
    options.on_limited = waiting_limited_cb;
    options.on_limited_arg = &run->progress;
    int result = lockstep_async_create(&run->loop, &options, &run->async);
    if (result != LOCKSTEP_OK) {
        return result;
    }
    cli_wanted_options(&run->wanted, &wish);
    wish.on_lost = lost_cb;
    wish.on_lost_arg = run;
    wish.cancel = run->cancel;
    wish.outlast_outages = true;
    run->waiting = true;
    result = lockstep_async_acquire(run->async, run->wanted.key, &wish, acquired_cb, run);
    if (result == LOCKSTEP_OK) {
        waiting_begin(&run->progress, &run->loop, run->cli, &run->wanted, run->async);
    }
    return result;
}

/* What is right of "--" is the command, whatever it looks like. @return how many words are left of it. */
static int split_command(struct run *run, int argc, char **argv)
{
    for (int i = 0; i < argc; i++) {
        if (strcmp(argv[i], "--") == 0) {
            run->command = &argv[i + 1];
            return i;
        }
    }
    return argc;
}

/* In the holder. @return the exit code. */
static int hold(struct run *run)
{
    int error = watch_signals(run);
    if (error != 0) {
        return cli_report(CLI_EXIT_FAILED, "SYSTEM", run->wanted.key, "cannot create an event loop: %s", uv_strerror(error));
    }
    if (lockstep_cancel_create(&run->cancel) != LOCKSTEP_OK) {
        return cli_fail(run->wanted.key, LOCKSTEP_NO_MEMORY);
    }
    int result = start_acquire(run);
    if (result != LOCKSTEP_OK) {
        run->code = cli_fail(run->wanted.key, result);
        if (run->async == NULL) {
            closed_cb(run, result); /* there is no client to be closed first */
        } else {
            close_all(run, run->code);
        }
    }
    (void)uv_run(&run->loop, UV_RUN_DEFAULT);
    (void)uv_loop_close(&run->loop);
    lockstep_cancel_free(run->cancel);
    process_tree_done(&run->tree);
    return run->code;
}

const struct argp *cli_lock_parser(void)
{
    static const struct argp_option argp_options[] = {
        {"grace", KEY_GRACE, "DURATION", 0,
         "time between SIGTERM and SIGKILL when processes are stopped; default: a quarter of the ttl, at most 5s", 1},
        {"also", KEY_ALSO, "KEY", 0, "up to 15 times; take this key as well: all keys or none, exclusively", 1},
        {0}};
    static const struct argp_child children[] = {{&cli_common_argp, 0, NULL, 0}, {&cli_wanted_argp, 0, NULL, 0}, {0}};
    static const struct argp argp = {
        .options = argp_options,
        .parser = parse_lock,
        .args_doc = "KEY -- COMMAND ...",
        .doc = "Run COMMAND while holding the lock KEY.\v"
               "Without --try or --wait, it waits forever, even while the cluster is down. On a terminal, it prints what it waits "
               "for. The exit code is that of COMMAND, or one of those in lockstep --help.\n\n"
               "The environment of COMMAND has LOCKSTEP_KEY, LOCKSTEP_TOKEN, LOCKSTEP_FENCE and LOCKSTEP_ENDPOINTS. "
               "The key of the first --also has LOCKSTEP_KEY_2, LOCKSTEP_TOKEN_2 and LOCKSTEP_FENCE_2, and so on. "
               "LOCKSTEP_LOCKS lists all locks that COMMAND runs under. COMMAND gets all signals that are sent to lockstep, except "
               "those that were ignored from the start (nohup).\n\n"
               "If the lock is about to be lost, COMMAND and its children get SIGTERM, and then SIGKILL before another client can "
               "get the lock. Processes that COMMAND leaves running, including daemons, are stopped in the same way before the "
               "lock is released. A suspended job (Ctrl-Z) does not renew the lock. If the lock has expired when the job "
               "continues, COMMAND is killed.",
        .children = children,
    };
    return &argp;
}

int cli_lock(struct cli *cli, int argc, char **argv)
{
    struct run run = {.cli = cli, .grace_ms = -1};
    cli_wanted_init(&run.wanted);
    argc = split_command(&run, argc, argv);
    argv[argc] = NULL;
    cli_parse(cli_lock_parser(), argc, argv, &run);
    settle_times(&run);
    command_init(&run.child);
    int error = guard_start(&run.guard, &run.child.ignored);
    if (error != 0) {
        return cli_report(CLI_EXIT_FAILED, "SYSTEM", run.wanted.key, "cannot start a process: %s", strerror(error));
    }
    return run.guard.holder == 0 ? hold(&run) : guard_run(&run.guard, cli, run.wanted.key, run.wanted.ttl_ms);
}
