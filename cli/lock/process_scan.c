/* A directory in /proc belongs to one process for good. Once it is open, its files and signals sent
 * through it never reach a later process with the same pid. This also works if /proc shows another
 * PID namespace. */
#include "cli/lock/process_scan.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { PATH_BYTES = 32, LINE_BYTES = 1024, CAPACITY_FIRST = 256 };

/* Fields of /proc/PID/stat, counted from the one behind the name. */
enum { FIELD_STATE, FIELD_PARENT, FIELD_GROUP, FIELD_THREADS = 17, FIELD_STARTED = 19, FIELDS };

bool process_row_parse(const char *line, struct process_row *ret_row)
{
    uint64_t fields[FIELDS] = {0};
    const char *name = strchr(line, '(');
    const char *at = strrchr(line, ')'); /* a name may have parentheses and blanks */
    if (name == NULL || at == NULL || at < name || at[1] != ' ' || at[2] == '\0') {
        return false;
    }
    char state = at[2];
    at += 3;
    for (unsigned i = FIELD_PARENT; i < FIELDS; i++) {
        char *end = NULL;
        fields[i] = strtoull(at, &end, 10);
        if (end == at) {
            return false;
        }
        at = end;
    }
    *ret_row = (struct process_row){
        .process = {.pid = (pid_t)strtol(line, NULL, 10), .started = fields[FIELD_STARTED]},
        .parent = (pid_t)fields[FIELD_PARENT],
        .group = (pid_t)fields[FIELD_GROUP],
        .state = state,
        /* If only the first thread has ended, the state is 'Z', too. */
        .ended = (state == 'Z' || state == 'X') && fields[FIELD_THREADS] <= 1,
    };
    (void)snprintf(ret_row->name, sizeof ret_row->name, "%.*s",
                   (int)(strrchr(line, ')') - name - 1), name + 1);
    return true;
}

/* @return 0 or an errno. */
static int read_row(int directory, const char *path, struct process_row *ret_row)
{
    char line[LINE_BYTES];
    *ret_row = (struct process_row){0};
    int file = openat(directory, path, O_RDONLY | O_CLOEXEC);
    if (file < 0) {
        return errno == ENOENT ? ESRCH : errno;
    }
    ssize_t size = read(file, line, sizeof line - 1);
    int error = size < 0 ? errno : 0;
    (void)close(file);
    line[size > 0 ? size : 0] = '\0';
    return error != 0 || process_row_parse(line, ret_row) ? error : ESRCH;
}

static bool add_row(struct process_scan *scan, const struct process_row *row)
{
    if (scan->count == scan->capacity) {
        size_t capacity = scan->capacity == 0 ? CAPACITY_FIRST : 2 * scan->capacity;
        struct process_row *rows = reallocarray(scan->rows, capacity, sizeof *rows);
        if (rows == NULL) {
            return false;
        }
        scan->rows = rows;
        scan->capacity = capacity;
    }
    scan->rows[scan->count++] = *row;
    return true;
}

static int compare_rows(const void *left, const void *right)
{
    const struct process_row *one = left;
    const struct process_row *other = right;
    return (one->process.pid > other->process.pid) - (one->process.pid < other->process.pid);
}

int process_scan_read(const struct process_scan *scan, pid_t pid, struct process_row *ret_row)
{
    char path[PATH_BYTES];
    (void)snprintf(path, sizeof path, "%ld/stat", (long)pid);
    return read_row(dirfd(scan->proc), path, ret_row);
}

static int read_rows(struct process_scan *scan)
{
    struct process_row row;
    errno = 0;
    for (const struct dirent *entry = readdir(scan->proc); entry != NULL;
         entry = readdir(scan->proc)) {
        if (entry->d_name[0] >= '1' && entry->d_name[0] <= '9') {
            int error = process_scan_read(scan, (pid_t)strtol(entry->d_name, NULL, 10), &row);
            if (error == EMFILE || error == ENFILE) {
                return error;
            }
            if (error == 0 && !add_row(scan, &row)) {
                return ENOMEM;
            }
        }
        errno = 0;
    }
    return errno;
}

int process_scan_take(struct process_scan *ret_scan)
{
    char self[PATH_BYTES] = "";
    struct process_scan scan = {.proc = opendir("/proc")};
    if (scan.proc == NULL) {
        return errno;
    }
    int error =
        readlinkat(dirfd(scan.proc), "self", self, sizeof self - 1) < 0 ? errno : read_rows(&scan);
    scan.self = (pid_t)strtol(self, NULL, 10);
    if (error == 0 && scan.count == 0) {
        error = ENOENT; /* not even this process */
    }
    if (error != 0) {
        process_scan_done(&scan);
        return error;
    }
    qsort(scan.rows, scan.count, sizeof *scan.rows, compare_rows);
    *ret_scan = scan;
    return 0;
}

void process_scan_done(struct process_scan *scan)
{
    (void)closedir(scan->proc);
    free(scan->rows);
    *scan = (struct process_scan){0};
}

struct process_row *process_scan_find(const struct process_scan *scan, pid_t pid)
{
    struct process_row key = {.process.pid = pid};
    return scan->count == 0 ? NULL
                            : bsearch(&key, scan->rows, scan->count, sizeof key, compare_rows);
}

int process_signal(const struct process_scan *scan, const struct process *process, int number)
{
    char path[PATH_BYTES];
    struct process_row row;
    (void)snprintf(path, sizeof path, "%ld", (long)process->pid);
    int directory = openat(dirfd(scan->proc), path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory < 0) {
        return errno == ENOENT ? ESRCH : errno;
    }
    int error = read_row(directory, "stat", &row);
    if (error == 0 && row.process.started != process->started) {
        error = ESRCH;
    } else if (error == 0 && syscall(SYS_pidfd_send_signal, directory, number, NULL, 0) != 0) {
        error = errno;
        /* Before Linux 5.1, or in a sandbox that forbids the call. */
        if (error != ESRCH && scan->self == getpid()) {
            error = kill(process->pid, number) == 0 ? 0 : errno;
        }
    }
    (void)close(directory);
    return error;
}
