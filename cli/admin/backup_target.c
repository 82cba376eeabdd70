/* See backup_target.h. */
#include "cli/admin/backup_target.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "cli/cli.h"

enum { LINKS_MAX = 40 }; /* as in the kernel */

int backup_target_fail(const struct backup_target *target, const char *what, int error)
{
    return cli_report(CLI_EXIT_FAILED, "FAILED", BACKUP_SUBJECT,
                      "cannot %s %s: %s; nothing was changed", what, target->name, strerror(error));
}

static int refuse(const struct backup_target *target, const char *why)
{
    return cli_report(CLI_EXIT_FAILED, "FAILED", BACKUP_SUBJECT,
                      "%s %s; nothing was changed. Name another file, or add --force", target->name,
                      why);
}

/* The path of `name` in the directory of `path`. @return false if it is too long. */
static bool beside(const char *path, const char *name, char ret_path[PATH_MAX])
{
    const char *slash = strrchr(path, '/');
    int directory_bytes = slash == NULL || name[0] == '/' ? 0 : (int)(slash + 1 - path);
    return snprintf(ret_path, PATH_MAX, "%.*s%s", directory_bytes, path, name) < PATH_MAX;
}

/* B1. A link in /proc, such as /dev/fd/3, stands for an open file, which may have no name.
 * @return 0 or an error number. */
static int follow_links(char path[PATH_MAX], bool *ret_is_descriptor)
{
    for (unsigned i = 0; i < LINKS_MAX; i++) {
        char content[PATH_MAX];
        char next[PATH_MAX];
        struct statfs system;
        ssize_t size = readlink(path, content, sizeof content - 1);
        *ret_is_descriptor = size >= 0 && beside(path, ".", next) && statfs(next, &system) == 0 &&
                             system.f_type == PROC_SUPER_MAGIC;
        if (size < 0 || *ret_is_descriptor) {
            return 0;
        }
        content[size] = '\0';
        if (!beside(path, content, next)) {
            return ENAMETOOLONG;
        }
        memcpy(path, next, strlen(next) + 1);
    }
    return ELOOP;
}

static bool exists_beside(const char *path, const char *name)
{
    char other[PATH_MAX];
    return beside(path, name, other) && access(other, F_OK) == 0;
}

/* The node's lock file is empty, and its snapshots look like backups. A new file among the
 * snapshots can pass for one. */
static bool is_of_node(const char *path)
{
    char own[PATH_MAX];
    char other[PATH_MAX];
    struct stat directory;
    struct stat snapshots;
    const char *slash = strrchr(path, '/');
    if (strcmp(slash == NULL ? path : slash + 1, "lock") == 0 && exists_beside(path, "metadata-1")) {
        return true;
    }
    return exists_beside(path, "../metadata-1") && beside(path, ".", own) &&
           beside(path, "../snapshot", other) && stat(own, &directory) == 0 &&
           stat(other, &snapshots) == 0 && directory.st_dev == snapshots.st_dev &&
           directory.st_ino == snapshots.st_ino;
}

/* B2 */
static int check_content(const struct backup_target *target, const struct stat *present)
{
    char magic[sizeof BACKUP_MAGIC - 1];
    if (S_ISBLK(present->st_mode)) {
        return refuse(target, "is a block device");
    }
    if (!S_ISREG(present->st_mode) || present->st_size == 0) {
        return CLI_EXIT_OK;
    }
    int file = open(target->path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    if (file < 0) {
        return refuse(target, "exists and cannot be read, so it may not be a backup");
    }
    bool is_backup = read(file, magic, sizeof magic) == (ssize_t)sizeof magic &&
                     memcmp(magic, BACKUP_MAGIC, sizeof magic) == 0;
    (void)close(file);
    return is_backup ? CLI_EXIT_OK : refuse(target, "exists and is not a backup");
}

/* B3 */
static int use_stream(struct backup_target *target, int stream)
{
    target->stream = stream;
    if (stream < 0) {
        return backup_target_fail(target, "open", errno);
    }
    if (isatty(stream) == 1) {
        return cli_report(CLI_EXIT_USAGE, "INVALID", BACKUP_SUBJECT,
                          "%s is a terminal; name a file, or redirect the output", target->name);
    }
    return CLI_EXIT_OK;
}

static bool is_standard_output(const struct stat *present)
{
    struct stat output;
    return fstat(STDOUT_FILENO, &output) == 0 && output.st_dev == present->st_dev &&
           output.st_ino == present->st_ino;
}

int backup_target_open(const char *word, bool force, struct backup_target *ret_target)
{
    struct backup_target *target = ret_target;
    struct stat present;
    bool is_descriptor = false;
    *target = (struct backup_target){.name = word, .stream = -1};
    if (strcmp(word, "-") == 0) {
        target->name = "standard output";
        return use_stream(target, STDOUT_FILENO);
    }
    /* First the kernel follows the links: it rejects those that strangers have put into /tmp. */
    bool exists = stat(word, &present) == 0;
    if (!exists && errno != ENOENT) {
        return backup_target_fail(target, "use", errno);
    }
    if (exists && is_standard_output(&present)) {
        return use_stream(target, STDOUT_FILENO);
    }
    if (exists && S_ISDIR(present.st_mode)) {
        return cli_report(CLI_EXIT_FAILED, "FAILED", BACKUP_SUBJECT,
                          "%s is not a regular file; name a new file, or one to replace", word);
    }
    (void)snprintf(target->path, sizeof target->path, "%s", word); /* stat() has checked its length */
    int error = follow_links(target->path, &is_descriptor);
    if (error != 0) {
        return backup_target_fail(target, "follow the link", error);
    }
    if (!force && is_of_node(target->path)) {
        return refuse(target, "belongs to the data directory of a node");
    }
    int code = exists && !force ? check_content(target, &present) : CLI_EXIT_OK;
    if (code != CLI_EXIT_OK || !exists || (S_ISREG(present.st_mode) && !is_descriptor)) {
        return code;
    }
    target->truncates = S_ISREG(present.st_mode);
    return use_stream(target, open(target->path, O_WRONLY | O_NOCTTY | O_CLOEXEC));
}
