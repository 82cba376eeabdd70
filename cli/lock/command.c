/* A command in its own process group, as in a shell: the group gets signals and the terminal. process_tree.c ends
 * processes that have left the group. */
#include "cli/lock/command.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/cli_exits.h"

/* The terminal belongs to one group at a time. We pass it on only if it is ours, and take it back only from the command.
 * If we run in the background, it belongs to the shell or to another job. */
static void move_terminal(const struct command *command, pid_t from, pid_t to)
{
    struct sigaction ignore = {.sa_handler = SIG_IGN};
    struct sigaction before;
    if (tcgetpgrp(command->terminal) != from) {
        return;
    }
    /* A background process that does this is sent SIGTTOU. */
    (void)sigaction(SIGTTOU, &ignore, &before);
    (void)tcsetpgrp(command->terminal, to);
    (void)sigaction(SIGTTOU, &before, NULL);
}

enum { SIGNALS_END = 32 }; /* those behind it have no meaning of their own */

void command_init(struct command *command)
{
    *command = (struct command){.job = getpgrp(), .terminal = open("/dev/tty", O_RDWR | O_CLOEXEC | O_NOCTTY)};
    (void)sigemptyset(&command->ignored);
    for (int number = 1; number < SIGNALS_END; number++) {
        struct sigaction action;
        if (sigaction(number, NULL, &action) == 0 && action.sa_handler == SIG_IGN) {
            (void)sigaddset(&command->ignored, number);
        }
    }
}

static void original_signals(const sigset_t *ignored)
{
    sigset_t none;
    for (int number = 1; number < SIGNALS_END; number++) {
        struct sigaction action = {.sa_handler = sigismember(ignored, number) == 1 ? SIG_IGN : SIG_DFL};
        (void)sigaction(number, &action, NULL); /* SIGKILL and SIGSTOP refuse, and need not */
    }
    (void)sigemptyset(&none);
    (void)sigprocmask(SIG_SETMASK, &none, NULL);
}

/* In the child of vfork(): only system calls. If the command cannot be executed, writes the reason to `report`; otherwise the descriptor closes. */
static _Noreturn void run_child(const struct command *command, char **argv, pid_t parent, int report)
{
    (void)setpgid(0, 0);
    /* In a pipeline, another process of our group may read the keys: then the command gets the terminal only when it needs it. */
    if (isatty(STDIN_FILENO) == 1 && isatty(STDOUT_FILENO) == 1) {
        move_terminal(command, command->job, getpid());
    }
    original_signals(&command->ignored);
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != parent) {
        _exit(CLI_EXIT_LOST); /* it died in between: the lock has no holder */
    }
    (void)execvp(argv[0], argv);
    int error = errno;
    ssize_t written = write(report, &error, sizeof error);
    _exit(written == (ssize_t)sizeof error ? CLI_EXIT_CANNOT_RUN : CLI_EXIT_FAILED);
}

/* As posix_spawn() does it, which cannot ask for a signal at the parent's death. fork() would copy the page tables, for a tenth
 * of the time of a short command. The child shares our memory, so none of our handlers may run in it. */
static pid_t start_child(const struct command *command, char **argv, int report)
{
    sigset_t all;
    sigset_t before;
    pid_t parent = getpid();
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    pid_t pid = vfork();
    if (pid == 0) {
        run_child(command, argv, parent, report);
    }
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL); /* leaves errno alone */
    return pid;
}

int command_start(struct command *command, char **argv)
{
    int report[2];
    int error = 0;
    if (pipe2(report, O_CLOEXEC) != 0) {
        return errno;
    }
    pid_t pid = start_child(command, argv, report[1]);
    if (pid < 0) {
        error = errno;
    }
    (void)close(report[1]);
    if (pid > 0) {
        ssize_t size = read(report[0], &error, sizeof error);
        error = size == (ssize_t)sizeof error ? error : 0;
    }
    (void)close(report[0]);
    if (pid > 0 && error == 0) {
        command->pid = pid;
    } else if (pid > 0) {
        (void)waitpid(pid, NULL, 0);
        move_terminal(command, pid, command->job);
    }
    return error;
}

bool command_running(const struct command *command)
{
    return command->pid != 0;
}

int command_signal(struct command *command, int number)
{
    if (command->pid == 0) {
        return 0;
    }
    if (number == SIGINT || number == SIGTERM || number == SIGHUP || number == SIGQUIT) {
        command->told = command->pid;
    }
    return kill(-command->pid, number) == 0 ? 0 : errno;
}

/* If there is no terminal, or if another process sent SIGSTOP, only the command will be continued. So we must not stop:
 * it would then run while nobody renews its lock, or stops it. */
static enum command_state stopped(const struct command *command, int number)
{
    pid_t foreground = tcgetpgrp(command->terminal);
    bool wants_terminal = number == SIGTTIN || number == SIGTTOU;
    if (wants_terminal && foreground == command->job) {
        command_continue(command);
        return COMMAND_RUNS;
    }
    bool by_user = foreground != -1 && (number != SIGSTOP || foreground == command->pid);
    return by_user ? COMMAND_STOPPED : COMMAND_RUNS;
}

enum command_state command_reap(struct command *command, int *ret_code)
{
    int status = 0;
    pid_t pid = 0;
    while ((pid = waitpid(-1, &status, WNOHANG | WUNTRACED)) > 0) {
        if (pid != command->pid) {
            continue;
        }
        if (!WIFSTOPPED(status)) {
            *ret_code = WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
            command_yield_terminal(command);
            command->pid = 0;
            return COMMAND_ENDED;
        }
        if (stopped(command, WSTOPSIG(status)) == COMMAND_STOPPED) {
            return COMMAND_STOPPED;
        }
    }
    return COMMAND_RUNS;
}

void command_yield_terminal(const struct command *command)
{
    move_terminal(command, command->pid, command->job);
}

void command_continue(const struct command *command)
{
    move_terminal(command, command->job, command->pid);
    (void)kill(-command->pid, SIGCONT);
}
