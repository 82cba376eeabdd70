/* The guard is the process that the user starts. Its child, the holder, has the lock and runs the
 * command. Each of the two can clean up after the other.
 *
 *   the user's shell ── guard ── holder ── command ── …
 *
 *   G1  Both processes adopt orphans (process_tree T1). If the holder dies, the guard gets its
 *       descendants.
 *   G2  If the holder is killed, the guard kills them. While one of them still runs, the guard
 *       renews the lock.
 *   G3  If the guard is killed, the holder kills them and lets the lock expire. The kernel wakes a
 *       stopped holder for this. The holder has its own process group, so `timeout -k` and
 *       `kill -9 %1` do not kill both processes.
 *   G4  To the user's shell, the guard is the job: it passes signals on, stops and continues with
 *       the holder, and ends with the holder's exit code.
 *   G5  The guard spares children that it had before it started the holder: a script may have
 *       started them and then used `exec`. */
#include "cli/lock/guard.h"

#include <errno.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

const int guard_signals[GUARD_SIGNALS] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2};

enum { POLL_MS = 10, SURVIVOR_POLL_MS = 1000, SPARED_POLL_S = 1 };

/* ---- start ---- */

/* An ignored signal must not be blocked: the kernel would keep it for us. */
static void block_signals(const sigset_t *ignored)
{
    sigset_t blocked;
    (void)sigemptyset(&blocked);
    for (int i = 0; i < GUARD_SIGNALS; i++) {
        if (sigismember(ignored, guard_signals[i]) == 0) {
            (void)sigaddset(&blocked, guard_signals[i]);
        }
    }
    if (sigismember(ignored, SIGTSTP) == 0) {
        (void)sigaddset(&blocked, SIGTSTP);
    }
    (void)sigaddset(&blocked, SIGCONT);
    (void)sigaddset(&blocked, SIGCHLD);
    (void)signal(SIGCHLD, SIG_DFL); /* if it is ignored, waitpid() reports no exit codes */
    (void)signal(SIGPIPE, SIG_IGN); /* the library wants this */
    (void)sigprocmask(SIG_SETMASK, &blocked, NULL);
}

static void become_holder(void)
{
    (void)setpgid(0, 0); /* G3 */
    (void)prctl(PR_SET_PDEATHSIG, SIGCONT);
    (void)prctl(PR_SET_NAME, "lock-holder"); /* `killall -9 lockstep` kills only the guard */
    (void)signal(SIGTTOU, SIG_IGN);          /* allow messages while the command has the terminal */
    process_tree_adopt_orphans();
}

int guard_start(struct guard *ret_guard, const sigset_t *ignored)
{
    struct guard guard = {.pid = getpid()};
    int channel[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, channel) != 0) {
        return errno;
    }
    process_tree_spare_children(&guard.tree, 0); /* G5 */
    process_tree_adopt_orphans();
    block_signals(ignored);
    guard.holder = fork();
    if (guard.holder < 0) {
        int error = errno;
        (void)close(channel[0]);
        (void)close(channel[1]);
        process_tree_done(&guard.tree);
        return error;
    }
    bool is_guard = guard.holder != 0;
    (void)close(channel[is_guard]);
    guard.channel = channel[!is_guard];
    if (!is_guard) {
        process_tree_done(&guard.tree); /* those are no children of the holder */
        become_holder();
    }
    *ret_guard = guard;
    return 0;
}

void guard_report_survivor(const char *key, const struct process_survivor *survivor, bool renewed)
{
    const char *then = renewed ? "the lock is renewed until it ends"
                               : "another client may get the lock while it runs";
    if (survivor->pid == 0) {
        (void)cli_report(CLI_EXIT_FAILED, "STILL_RUNS", key,
                         "cannot list the processes of the command in /proc: %s; %s",
                         strerror(survivor->error), then);
        return;
    }
    (void)cli_report(CLI_EXIT_FAILED, "STILL_RUNS", key, "cannot stop %s (pid %ld): %s; %s",
                     survivor->name, (long)survivor->pid, strerror(survivor->error), then);
}

/* ---- the holder's side ---- */

void guard_unblock_signals(void)
{
    sigset_t none;
    (void)sigemptyset(&none);
    (void)sigprocmask(SIG_SETMASK, &none, NULL);
}

const char *guard_owner(const struct guard *guard, char *ret_owner)
{
    char host[65] = "";
    const struct passwd *user = getpwuid(geteuid());
    (void)gethostname(host, sizeof host - 1);
    (void)snprintf(ret_owner, LOCKSTEP_OWNER_BYTES_MAX + 1, "%.40s@%.64s:%ld",
                   user == NULL ? "?" : user->pw_name, host, (long)guard->pid);
    json_t *text = json_string(ret_owner);
    json_decref(text);
    return text != NULL ? ret_owner : NULL; /* not UTF-8: the library has its own way */
}

void guard_give_handle(const struct guard *guard, const char *handle)
{
    (void)send(guard->channel, handle, strlen(handle),
               MSG_NOSIGNAL); /* an error means that the guard is dead */
}

bool guard_is_alive(const struct guard *guard)
{
    return getppid() == guard->pid;
}

void guard_suspend(void)
{
    struct sigaction stop = {.sa_handler = SIG_DFL};
    struct sigaction before;
    (void)sigaction(SIGTSTP, &stop, &before);
    (void)raise(SIGTSTP); /* the guard notices, stops as well, and later continues us */
    (void)sigaction(SIGTSTP, &before, NULL);
}

/* ---- after the end of a killed holder ---- */

struct rescue {
    const char *key;
    int64_t ttl_ms;
    struct lockstep_options options;
    char handle[LOCKSTEP_HANDLE_BYTES_MAX]; /* "": the holder had no lock, or has lost it */
    int64_t renew_at_ms;
    bool told;
};

static int64_t now_ms(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_BOOTTIME, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static void renew(struct rescue *rescue)
{
    int64_t remaining_ms = 0;
    if (rescue->handle[0] == '\0' || now_ms() < rescue->renew_at_ms) {
        return;
    }
    int result =
        lockstep_handle_extend(&rescue->options, rescue->handle, rescue->ttl_ms, &remaining_ms);
    if (lockstep_outcome(result) == LOCKSTEP_OUTCOME_NOT_DONE && result != LOCKSTEP_UNREACHABLE) {
        rescue->handle[0] = '\0';
        (void)cli_report(
            CLI_EXIT_LOST, "LOST", rescue->key,
            "%s; another client may get the lock while a process of the command still runs",
            lockstep_result_text(result));
    }
    rescue->renew_at_ms = now_ms() + rescue->ttl_ms / 3;
}

/* G2 */
static void end_descendants(struct guard *guard, struct rescue *rescue)
{
    struct process_survivor survivor = {0};
    sigset_t child_ends;
    (void)sigemptyset(&child_ends);
    (void)sigaddset(&child_ends, SIGCHLD);
    rescue->renew_at_ms = now_ms() + rescue->ttl_ms / 10; /* most processes end before */
    for (;;) {
        while (waitpid(-1, NULL, WNOHANG) > 0) {
        }
        if (process_tree_is_empty(&guard->tree)) {
            return;
        }
        process_tree_kill(&guard->tree, &survivor);
        if (survivor.error != 0 && !rescue->told) {
            rescue->told = true;
            guard_report_survivor(rescue->key, &survivor, rescue->handle[0] != '\0');
        }
        renew(rescue);
        int64_t pause_ms = survivor.error != 0 ? SURVIVOR_POLL_MS : POLL_MS;
        pause_ms = pause_ms < rescue->ttl_ms / 10 ? pause_ms : rescue->ttl_ms / 10;
        struct timespec pause = {.tv_sec = pause_ms / 1000, .tv_nsec = pause_ms % 1000 * 1000000};
        /* Only the end of our own children is reported, so look again after a while. */
        (void)sigtimedwait(&child_ends, NULL, &pause);
    }
}

static int holder_killed(struct guard *guard, const struct cli *cli, const char *key,
                         int64_t ttl_ms, int signal)
{
    struct rescue rescue = {.key = key, .ttl_ms = ttl_ms};
    int code = 128 + signal;
    ssize_t size = recv(guard->channel, rescue.handle, sizeof rescue.handle - 1, MSG_DONTWAIT);
    rescue.handle[size > 0 ? size : 0] = '\0';
    cli_never_wait_for_reader();
    cli_client_options(cli, &rescue.options);
    rescue.options.request_timeout_ms = ttl_ms / 3;
    end_descendants(guard, &rescue);
    return cli_report((enum cli_exit)code, "KILLED", key,
                      "the process that held the lock was killed (%s); the command was stopped",
                      strsignal(signal));
}

/* ---- while the holder lives ---- */

/* G4. The kernel ignores this signal if no shell could continue us, as with `ssh -t`. Then the job
 * goes on at once. */
static void stop_with_holder(const struct guard *guard)
{
    sigset_t stop;
    sigset_t pending;
    (void)sigemptyset(&stop);
    (void)sigaddset(&stop, SIGTSTP);
    (void)sigprocmask(SIG_UNBLOCK, &stop, NULL);
    (void)raise(SIGTSTP);
    (void)sigprocmask(SIG_BLOCK, &stop, NULL);
    (void)sigpending(&pending);
    if (sigismember(&pending, SIGCONT) == 0) { /* else it is passed on next */
        (void)kill(guard->holder, SIGCONT);
    }
}

/* Look at all children that have changed. @return whether the holder has ended. */
static bool reap(const struct guard *guard, int *ret_status)
{
    int status = 0;
    pid_t pid = 0;
    while ((pid = waitpid(-1, &status, WNOHANG | WUNTRACED)) > 0) {
        if (pid != guard->holder) {
            continue; /* a spared child or an orphan */
        }
        if (!WIFSTOPPED(status)) {
            *ret_status = status;
            return true;
        }
        if (WSTOPSIG(status) == SIGTSTP) {
            stop_with_holder(guard);
        } else {
            (void)kill(pid,
                       SIGCONT); /* only the holder was stopped: the command still needs its lock */
        }
    }
    return false;
}

int guard_run(struct guard *guard, const struct cli *cli, const char *key, int64_t ttl_ms)
{
    struct timespec poll = {.tv_sec = SPARED_POLL_S};
    sigset_t awaited;
    int status = 0;
    (void)sigprocmask(SIG_BLOCK, NULL, &awaited);
    for (;;) {
        /* We adopt the orphans of spared children, too. While the holder lives, we can tell them
         * from the command's. */
        int number = guard->tree.spared.count > 0 ? sigtimedwait(&awaited, NULL, &poll)
                                                  : sigwaitinfo(&awaited, NULL);
        if (number > 0 && number != SIGCHLD) {
            (void)kill(guard->holder, number);
            continue;
        }
        if (reap(guard, &status)) {
            break;
        }
        process_tree_spare_children(&guard->tree, guard->holder);
    }
    int code = WIFSIGNALED(status) ? holder_killed(guard, cli, key, ttl_ms, WTERMSIG(status))
                                   : WEXITSTATUS(status);
    process_tree_done(&guard->tree);
    (void)close(guard->channel);
    return code;
}
