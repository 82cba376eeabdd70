/* The running descendants of this process: find them, stop them, end them. */
#ifndef LOCKSTEP_CLI_PROCESS_TREE_H
#define LOCKSTEP_CLI_PROCESS_TREE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "cli/lock/process_scan.h"

struct process_list {
    struct process *rows; /* in order of pid */
    size_t count;
};

/* All zero is a tree without a past. */
struct process_tree {
    struct process_list spared;     /* these and their descendants are not part of the tree */
    struct process_list terminated; /* were sent SIGTERM */
    struct process_list suspended;  /* were stopped by process_tree_suspend() */
    bool has_cgroup;                /* process_cgroup_remove() is to be called */
};

/* One of the processes that could not be sent a signal. */
struct process_survivor {
    int error; /* an errno; 0: there is none */
    pid_t pid; /* 0: the processes cannot be listed */
    char name[24];
};

/* Adopt orphaned descendants from now on. Without this they would leave the tree. */
void process_tree_adopt_orphans(void);
void process_tree_done(struct process_tree *tree);

/* Leave the present children alone, with their descendants. `except` is a child that is not
 * spared; 0: none. If it has ended, nothing changes, because we may have adopted its children. */
void process_tree_spare_children(struct process_tree *tree, pid_t except);

/* Whether nothing is left to be ended or waited for. */
bool process_tree_is_empty(const struct process_tree *tree);

/* Send SIGTERM to each child, once. A parent passes it on to its own children if they need it.
 * The processes of `group` have been told before; 0: there is no such group. */
void process_tree_terminate(struct process_tree *tree, pid_t group);

/* Send SIGKILL to all. They end a moment later: repeat this until the tree is empty. */
void process_tree_kill(struct process_tree *tree, struct process_survivor *ret_survivor);

/* How long that may take on this machine: it grows with the number of processes. */
int64_t process_tree_kill_ms(void);

/* Stop all that run. @return false if one runs on; then the others do, too. */
bool process_tree_suspend(struct process_tree *tree, struct process_survivor *ret_survivor);
/* Continue what process_tree_suspend() has stopped. */
void process_tree_resume(struct process_tree *tree);

#endif
