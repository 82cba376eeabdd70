/* Finds and ends the descendants of this process, whatever their process group, session or user is.
 *
 *   T1  No process leaves the tree: as a child subreaper, this process adopts orphans.
 *   T2  Before a process is killed, all are stopped, until a pass finds no new one. A stopped process
 *       starts no others. A stopped script does not run its next line because a child has ended.
 *   T3  Every loop is bounded. The caller repeats a call until the tree is empty. The kernel decides
 *       that, not the list of processes.
 *   T4  A process of another user may refuse signals. Then it is killed through a cgroup, if possible.
 *   T5  Processes that were there before the command are spared, with all their descendants. */
#include "cli/lock/process_tree.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>

#include "cli/lock/process_cgroup.h"

/* KILL_SCANS: two passes that stop, one that kills, and one to spare. */
enum { KILL_SCANS = 4, PASSES_MAX = 20, PASS_NS = 5 * 1000 * 1000 };

/* ---- lists ---- */

static int compare_processes(const void *left, const void *right)
{
    const struct process *one = left;
    const struct process *other = right;
    return (one->pid > other->pid) - (one->pid < other->pid);
}

static bool list_has(const struct process_list *list, const struct process *process)
{
    const struct process *found = list->count == 0 ? NULL
                                                   : bsearch(process, list->rows, list->count,
                                                             sizeof *process, compare_processes);
    return found != NULL && found->started == process->started;
}

/* With room for every process of the scan. */
static bool list_create(struct process_list *ret_list, const struct process_scan *scan)
{
    *ret_list = (struct process_list){.rows = calloc(scan->count + 1, sizeof *ret_list->rows)};
    return ret_list->rows != NULL;
}

static void list_replace(struct process_list *list, struct process_list with)
{
    free(list->rows);
    *list = with;
}

void process_tree_done(struct process_tree *tree)
{
    if (tree->has_cgroup) {
        process_cgroup_remove();
    }
    list_replace(&tree->spared, (struct process_list){0});
    list_replace(&tree->terminated, (struct process_list){0});
    list_replace(&tree->suspended, (struct process_list){0});
}

/* ---- members of the tree ---- */

void process_tree_adopt_orphans(void)
{
    (void)prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); /* T1 */
}

/* The place of the nearest ancestor that has one. The parents may form a loop, because the list is no
 * snapshot. */
static enum process_place place_above(const struct process_scan *scan,
                                      const struct process_row *row)
{
    for (size_t steps = 0; row != NULL && steps <= scan->count; steps++) {
        if (row->place != PROCESS_UNKNOWN) {
            return row->place;
        }
        row = process_scan_find(scan, row->parent);
    }
    return PROCESS_OUTSIDE;
}

static void find_places(const struct process_tree *tree, struct process_scan *scan)
{
    for (size_t i = 0; i < scan->count; i++) {
        if (list_has(&tree->spared, &scan->rows[i].process)) {
            scan->rows[i].place = PROCESS_OUTSIDE; /* T5 */
        } else if (scan->rows[i].process.pid == scan->self) {
            scan->rows[i].place = PROCESS_INSIDE;
        }
    }
    for (size_t i = 0; i < scan->count; i++) {
        enum process_place place = place_above(scan, &scan->rows[i]);
        for (struct process_row *row = &scan->rows[i]; row != NULL && row->place == PROCESS_UNKNOWN;
             row = process_scan_find(scan, row->parent)) {
            row->place = place;
        }
    }
}

static int scan_tree(const struct process_tree *tree, struct process_scan *ret_scan)
{
    int error = process_scan_take(ret_scan);
    if (error == 0) {
        find_places(tree, ret_scan);
    }
    return error;
}

static bool is_alive(const struct process_scan *scan, const struct process_row *row)
{
    return row->place == PROCESS_INSIDE && !row->ended && row->process.pid != scan->self;
}

/* Those that have ended count until waitpid() has reported them. */
static bool has_children(void)
{
    siginfo_t ended;
    return waitid(P_ALL, 0, &ended, WEXITED | WNOHANG | WNOWAIT) == 0 || errno != ECHILD;
}

void process_tree_spare_children(struct process_tree *tree, pid_t except)
{
    struct process_scan scan;
    struct process_list children;
    struct process_row last = {.state = 'Z'};
    if (!has_children() || process_scan_take(&scan) != 0) {
        return;
    }
    if (list_create(&children, &scan)) {
        for (size_t i = 0; i < scan.count; i++) {
            if (scan.rows[i].parent == scan.self && scan.rows[i].process.pid != except) {
                children.rows[children.count++] = scan.rows[i].process;
            }
        }
        /* If /proc shows another PID namespace, `except` has another pid there. */
        bool lives = scan.self == getpid() && process_scan_read(&scan, except, &last) == 0 &&
                     last.state != 'Z';
        list_replace(except == 0 || lives ? &tree->spared : &children, children);
    }
    process_scan_done(&scan);
}

bool process_tree_is_empty(const struct process_tree *tree)
{
    struct process_scan scan;
    if (!has_children()) {
        return true; /* T3: and without a child there is no other descendant (T1) */
    }
    if (tree->spared.count == 0 || scan_tree(tree, &scan) != 0) {
        return false;
    }
    bool empty = true;
    for (size_t i = 0; i < scan.count; i++) {
        const struct process_row *row = &scan.rows[i];
        bool awaited = row->place == PROCESS_INSIDE && row->parent == scan.self;
        empty = empty && !awaited && !is_alive(&scan, row);
    }
    process_scan_done(&scan);
    return empty;
}

/* ---- signals ---- */

static void note_survivor(struct process_survivor *survivor, const struct process_row *row,
                          int error)
{
    if (error != 0 && error != ESRCH) {
        *survivor = (struct process_survivor){.error = error, .pid = row->process.pid};
        (void)snprintf(survivor->name, sizeof survivor->name, "%s", row->name);
    }
}

void process_tree_terminate(struct process_tree *tree, pid_t group)
{
    struct process_scan scan;
    struct process_list told;
    if (scan_tree(tree, &scan) != 0) {
        return; /* then they are killed after the grace */
    }
    if (list_create(&told, &scan)) {
        for (size_t i = 0; i < scan.count; i++) {
            const struct process_row *row = &scan.rows[i];
            if (row->parent != scan.self || !is_alive(&scan, row)) {
                continue;
            }
            if (row->group != group && !list_has(&tree->terminated, &row->process)) {
                (void)process_signal(&scan, &row->process, SIGTERM);
            }
            told.rows[told.count++] = row->process;
        }
        list_replace(&tree->terminated, told);
    }
    process_scan_done(&scan);
}

/* One pass over the tree: stop what runs, and add it to `stopped`.
 * @return how many are new, or -1 if the processes cannot be listed. */
static int stop_once(const struct process_tree *tree, struct process_list *stopped,
                     struct process_survivor *survivor)
{
    struct process_scan scan;
    struct process_list now;
    int fresh = 0;
    *survivor = (struct process_survivor){.error = scan_tree(tree, &scan)};
    if (survivor->error != 0) {
        return -1;
    }
    if (!list_create(&now, &scan)) {
        survivor->error = ENOMEM;
        process_scan_done(&scan);
        return -1;
    }
    for (size_t i = 0; i < scan.count; i++) {
        const struct process_row *row = &scan.rows[i];
        bool known = list_has(stopped, &row->process);
        if (!is_alive(&scan, row) || (!known && (row->state == 'T' || row->state == 't'))) {
            continue;
        }
        int error = known ? 0 : process_signal(&scan, &row->process, SIGSTOP);
        note_survivor(survivor, row, error);
        if (error == 0) {
            now.rows[now.count++] = row->process;
            fresh += !known;
        }
    }
    list_replace(stopped, now);
    process_scan_done(&scan);
    return fresh;
}

void process_tree_kill(struct process_tree *tree, struct process_survivor *ret_survivor)
{
    struct process_list stopped = {0};
    struct process_list denied = {0};
    struct process_scan scan;
    int fresh = 1;
    for (int pass = 0; pass < PASSES_MAX && fresh > 0; pass++) {
        fresh = stop_once(tree, &stopped, ret_survivor); /* T2 */
    }
    list_replace(&stopped, (struct process_list){0});
    *ret_survivor = (struct process_survivor){.error = scan_tree(tree, &scan)};
    if (ret_survivor->error != 0) {
        return;
    }
    bool has_list = list_create(&denied, &scan);
    /* Children first: when their parent ends, the kernel may continue a stopped process group. */
    for (size_t i = scan.count; i-- > 0;) {
        const struct process_row *row = &scan.rows[i];
        if (is_alive(&scan, row)) {
            int error = process_signal(&scan, &row->process, SIGKILL);
            note_survivor(ret_survivor, row, error);
            if (error == EPERM && has_list) {
                denied.rows[denied.count++] = row->process;
            }
        }
    }
    if (denied.count > 0) { /* T4 */
        tree->has_cgroup = true;
        if (process_cgroup_kill(&scan, denied.rows, denied.count)) {
            *ret_survivor = (struct process_survivor){0};
        }
    }
    list_replace(&denied, (struct process_list){0});
    process_scan_done(&scan);
}

int64_t process_tree_kill_ms(void)
{
    struct timespec before;
    struct timespec after;
    struct process_scan scan;
    (void)clock_gettime(CLOCK_MONOTONIC, &before);
    if (process_scan_take(&scan) == 0) {
        process_scan_done(&scan);
    }
    (void)clock_gettime(CLOCK_MONOTONIC, &after);
    int64_t scan_ms =
        (after.tv_sec - before.tv_sec) * 1000 + (after.tv_nsec - before.tv_nsec) / 1000000;
    return KILL_SCANS * scan_ms;
}

bool process_tree_suspend(struct process_tree *tree, struct process_survivor *ret_survivor)
{
    struct timespec pause = {.tv_nsec = PASS_NS};
    int fresh = 1;
    for (int pass = 0; pass < PASSES_MAX && (fresh > 0 || ret_survivor->error != 0); pass++) {
        fresh = stop_once(tree, &tree->suspended, ret_survivor);
        if (ret_survivor->error != 0) {
            /* tidy: nanosleep because the terminal may have stopped it, and nobody reports when */
            (void)nanosleep(&pause, NULL);
        }
    }
    if (fresh == 0 && ret_survivor->error == 0) {
        return true;
    }
    process_tree_resume(tree);
    return false;
}

void process_tree_resume(struct process_tree *tree)
{
    struct process_scan scan;
    if (tree->suspended.count > 0 && process_scan_take(&scan) == 0) {
        for (size_t i = 0; i < tree->suspended.count; i++) {
            (void)process_signal(&scan, &tree->suspended.rows[i], SIGCONT);
        }
        process_scan_done(&scan);
    }
    list_replace(&tree->suspended, (struct process_list){0});
}
