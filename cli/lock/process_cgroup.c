/* To send a signal to a process, we must be root or the same user. To move it into another cgroup and
 * write to `cgroup.kill`, we only need write access to our own cgroup. Root has it, and so has a user
 * of a systemd unit with `Delegate=yes`.
 *
 * The processes go into a new cgroup below our own, so that no other process is killed. This needs
 * cgroup v2 and Linux 5.14. */
#include "cli/lock/process_cgroup.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

enum { NAME_BYTES = 40, NUMBER_BYTES = 24 };

static bool find_mount(char *ret_path, size_t size)
{
    char names[PATH_MAX];
    struct mntent entry;
    bool found = false;
    FILE *mounts = setmntent("/proc/self/mounts", "re");
    while (mounts != NULL && !found && getmntent_r(mounts, &entry, names, sizeof names) != NULL) {
        found = strcmp(entry.mnt_type, "cgroup2") == 0 &&
                (size_t)snprintf(ret_path, size, "%s", entry.mnt_dir) < size;
    }
    if (mounts != NULL) {
        (void)endmntent(mounts);
    }
    return found;
}

/* @return a descriptor of our own cgroup's directory, or -1. */
static int open_own(void)
{
    char mount[PATH_MAX];
    char line[PATH_MAX];
    char path[2 * PATH_MAX];
    struct statfs system;
    FILE *cgroups = find_mount(mount, sizeof mount) ? fopen("/proc/self/cgroup", "re") : NULL;
    int directory = -1;
    while (cgroups != NULL && directory < 0 && fgets(line, sizeof line, cgroups) != NULL) {
        if (strncmp(line, "0::", 3) == 0) {
            line[strcspn(line, "\n")] = '\0';
            (void)snprintf(path, sizeof path, "%s%s", mount, line + 3);
            directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        }
    }
    if (cgroups != NULL) {
        (void)fclose(cgroups);
    }
    /* In a cgroup namespace, the path can lead out of the mounted part. */
    if (directory >= 0 &&
        (fstatfs(directory, &system) != 0 || system.f_type != CGROUP2_SUPER_MAGIC)) {
        (void)close(directory);
        directory = -1;
    }
    return directory;
}

static const char *child_name(char *ret_name)
{
    (void)snprintf(ret_name, NAME_BYTES, "lockstep-%ld", (long)getpid());
    return ret_name;
}

static bool write_number(int directory, const char *file, long number)
{
    char text[NUMBER_BYTES];
    int length = snprintf(text, sizeof text, "%ld", number);
    int descriptor = openat(directory, file, O_WRONLY | O_CLOEXEC);
    if (descriptor < 0) {
        return false;
    }
    bool written = write(descriptor, text, (size_t)length) == length;
    (void)close(descriptor);
    return written;
}

/* The kernel takes only a pid. If another process has this pid by now, move it back. */
static bool move(const struct process_scan *scan, const struct process *process, int from, int to)
{
    struct process_row now;
    if (!write_number(to, "cgroup.procs", process->pid)) {
        return errno == ESRCH;
    }
    if (process_scan_read(scan, process->pid, &now) == 0 &&
        now.process.started != process->started) {
        (void)write_number(from, "cgroup.procs", process->pid);
    }
    return true;
}

bool process_cgroup_kill(const struct process_scan *scan, const struct process *processes,
                         size_t count)
{
    char name[NAME_BYTES];
    int own = scan->self == getpid() ? open_own() : -1; /* else the pids are not ours */
    if (own < 0) {
        return false;
    }
    bool made = mkdirat(own, child_name(name), 0755) == 0 || errno == EEXIST;
    int child = made ? openat(own, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    bool killed = child >= 0;
    for (size_t i = 0; i < count && child >= 0; i++) {
        killed = move(scan, &processes[i], own, child) && killed;
    }
    killed = child >= 0 && write_number(child, "cgroup.kill", 1) && killed;
    if (child >= 0) {
        (void)close(child);
    }
    (void)close(own);
    return killed;
}

void process_cgroup_remove(void)
{
    char name[NAME_BYTES];
    int own = open_own();
    if (own >= 0) {
        (void)unlinkat(own, child_name(name), AT_REMOVEDIR);
        (void)close(own);
    }
}
