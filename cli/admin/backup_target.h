/* Where a backup goes: a file that it replaces, or a stream that it is copied to.
 *
 *   B1  Links are followed, and stay as they are.
 *   B2  Without `force`, a backup overwrites only an empty file or another backup. So it never
 *       overwrites a disk, or a snapshot in a node's data directory.
 *   B3  A backup never goes to a terminal. */
#ifndef LOCKSTEP_CLI_ADMIN_BACKUP_TARGET_H
#define LOCKSTEP_CLI_ADMIN_BACKUP_TARGET_H

#include <limits.h>
#include <stdbool.h>

#define BACKUP_SUBJECT "cluster backup"
#define BACKUP_MAGIC   "LSSNAP" /* node/storage/snapshots_format.c */

struct backup_target {
    const char *name;    /* for messages */
    int stream;          /* open for writing; -1: replace the file `path` */
    bool truncates;      /* the stream is a regular file that this process has opened */
    char path[PATH_MAX]; /* its last part is no link */
};

/* Changes nothing. Waits for the reader of a named pipe.
 * @param word  a path, or "-" for standard output.
 * @return CLI_EXIT_OK, or the exit code after a message. */
int backup_target_open(const char *word, bool force, struct backup_target *ret_target);

/* Print that the command cannot do `what` with the target. @return the exit code. */
int backup_target_fail(const struct backup_target *target, const char *what, int error);

#endif
