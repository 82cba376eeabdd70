/* Lists the processes in /proc, and sends signals that cannot reach a later process with the same pid. */
#ifndef LOCKSTEP_CLI_PROCESS_SCAN_H
#define LOCKSTEP_CLI_PROCESS_SCAN_H

#include <dirent.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

/* Identifies a process for good: pids are reused, start times are not. */
struct process {
    pid_t pid;        /* as /proc has it: in another PID namespace it may differ from getpid() */
    uint64_t started; /* in clock ticks since the boot */
};

enum process_place { PROCESS_UNKNOWN, PROCESS_INSIDE, PROCESS_OUTSIDE };

struct process_row {
    struct process process;
    pid_t parent;
    pid_t group;
    char state; /* as in proc(5): 'R', 'S', 'T' … */
    bool ended; /* all threads have ended, and the parent has not called wait() yet */
    char name[24];
    enum process_place place; /* set by the caller */
};

struct process_scan {
    DIR *proc;
    pid_t self;
    struct process_row *rows; /* in order of pid */
    size_t count;
    size_t capacity;
};

/* List the processes. This is no snapshot: a process may be missing if it was started meanwhile.
 * @return 0, and process_scan_done() frees the list; or an errno. */
int process_scan_take(struct process_scan *ret_scan);
void process_scan_done(struct process_scan *scan);
/* @return NULL if there is no such process. */
struct process_row *process_scan_find(const struct process_scan *scan, pid_t pid);
/* Look at one process again. @return 0 or an errno: ESRCH if there is none. */
int process_scan_read(const struct process_scan *scan, pid_t pid, struct process_row *ret_row);
/* Send a signal to this process, never to a later one with the same pid. @return 0 or an errno. */
int process_signal(const struct process_scan *scan, const struct process *process, int number);

/* Read one line of /proc/PID/stat into `ret_row`. @return false if it is none. */
bool process_row_parse(const char *line, struct process_row *ret_row);

#endif
