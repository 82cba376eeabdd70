/* `lockstep cluster backup FILE`: writes the file as a whole or not at all.
 *
 *   W1  FILE is replaced only by a complete backup that is on the disk. Until then the bytes go to a file beside it, which only its
 *       owner can read, and which is removed if the command fails or is interrupted.
 *   W2  That file gets a name only when it is complete, so SIGKILL and a power failure leave no part of a backup. This needs
 *       O_TMPFILE and /proc. Without them, for example on NFS, the file is named FILE.XXXXXX from the beginning.
 *   W3  A stream cannot take bytes back if the copy begins again with another node, and its reader may be slower than a node
 *       waits. So it gets the backup from a complete temporary file, which has no name. */
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/admin/backup_target.h"
#include "cli/cli.h"

static const char subject[] = BACKUP_SUBJECT;

struct backup {
    const struct cli *cli;
    const char *word; /* FILE */
    struct backup_target target;
    int directory, file;
    char unnamed[32]; /* W2: the path of `file` in /proc; "": it has a name */
    bool shows; /* standard error is a terminal */
    char shown[64];
    struct lockstep_backup state;
    int error; /* of the last write; 0: none */
};

/* ---- the unfinished file ---- */

static char part[PATH_MAX]; /* "": there is none */

static void on_signal(int number)
{
    (void)unlink(part);
    (void)raise(number); /* has its default action again, and ends the process when this function returns */
}

/* W1. One that is ignored (nohup) stays so. */
static void remove_part_on_signals(void)
{
    static const int numbers[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGPIPE};
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
        struct sigaction before;
        struct sigaction action = {.sa_handler = on_signal, .sa_flags = (int)SA_RESETHAND};
        if (sigaction(numbers[i], NULL, &before) == 0 && before.sa_handler != SIG_IGN) {
            (void)sigaction(numbers[i], &action, NULL);
        }
    }
}

static int fail_with(const struct backup *backup, const char *what, int error)
{
    return backup_target_fail(&backup->target, what, error);
}

/* W2 */
static bool create_unnamed(struct backup *backup)
{
    backup->file = openat(backup->directory, ".", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    if (backup->file < 0) {
        return false;
    }
    (void)snprintf(backup->unnamed, sizeof backup->unnamed, "/proc/self/fd/%d", backup->file);
    if (access(backup->unnamed, F_OK) != 0) {
        (void)close(backup->file);
        backup->unnamed[0] = '\0';
    }
    return backup->unnamed[0] != '\0';
}

/* A link cannot replace FILE, so the file needs a free name beside it for a moment. */
static bool name_part(const struct backup *backup)
{
    enum { TRIES_MAX = 100 };
    char name[sizeof part];
    errno = EEXIST;
    for (unsigned i = 0; i < TRIES_MAX && errno == EEXIST; i++) {
        if (snprintf(name, sizeof name, "%s.%06x", backup->target.path, (unsigned)getpid() + i) >= (int)sizeof name) {
            errno = ENAMETOOLONG;
            return false;
        }
        if (linkat(AT_FDCWD, backup->unnamed, AT_FDCWD, name, AT_SYMLINK_FOLLOW) == 0) {
            memcpy(part, name, strlen(name) + 1);
            return true;
        }
    }
    return false;
}

/* @return CLI_EXIT_OK, or the exit code after a message. */
static int create_part(struct backup *backup)
{
    const char *slash = strrchr(backup->target.path, '/');
    int directory_bytes = slash == NULL ? 0 : (int)(slash + 1 - backup->target.path);
    int size = snprintf(part, sizeof part, "%.*s", directory_bytes, backup->target.path);
    backup->directory = open(size == 0 ? "." : part, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (backup->directory < 0) {
        return fail_with(backup, "open the directory of", errno);
    }
    size = snprintf(part, sizeof part, "%s.XXXXXX", backup->target.path);
    if (size >= (int)sizeof part || size - directory_bytes > NAME_MAX) {
        return fail_with(backup, "create", ENAMETOOLONG);
    }
    bool is_unnamed = create_unnamed(backup);
    if (is_unnamed) {
        part[0] = '\0';
    }
    remove_part_on_signals();
    backup->file = is_unnamed ? backup->file : mkostemp(part, O_CLOEXEC); /* with mode 0600 */
    return backup->file < 0 ? fail_with(backup, "create a file beside", errno) : CLI_EXIT_OK;
}

static const char *temporary_directory(void)
{
    const char *directory = getenv("TMPDIR");
    return directory == NULL || directory[0] == '\0' ? "/tmp" : directory;
}

static int fail_with_temporary(int error)
{
    return cli_report(CLI_EXIT_FAILED, "FAILED", subject, "cannot keep the backup in %s until it is complete: %s; set TMPDIR",
                      temporary_directory(), strerror(error));
}

/* W3 */
static int create_temporary(struct backup *backup)
{
    char name[PATH_MAX];
    (void)signal(SIGPIPE, SIG_IGN);
    (void)snprintf(name, sizeof name, "%s/lockstep-backup.XXXXXX", temporary_directory());
    backup->file = mkostemp(name, O_CLOEXEC);
    return backup->file < 0 || unlink(name) != 0 ? fail_with_temporary(errno) : CLI_EXIT_OK;
}

/* ---- the pieces ---- */

static void show(struct backup *backup)
{
    const struct lockstep_backup *state = &backup->state;
    char text[sizeof backup->shown];
    if (state->index == 0) {
        (void)snprintf(text, sizeof text, "node %" PRIu64 ": takes a snapshot, %" PRIu64 " MB", state->node_id,
                       state->size / 1000000);
    } else {
        uint64_t has = state->offset + state->data_bytes;
        (void)snprintf(text, sizeof text, "node %" PRIu64 ": %3" PRIu64 " %% of the backup", state->node_id,
                       state->size == 0 ? 0 : (uint64_t)(100.0 * (double)has / (double)state->size));
    }
    if (backup->shows && strcmp(text, backup->shown) != 0) {
        (void)fprintf(stderr, "\r%-50s", text);
        memcpy(backup->shown, text, sizeof text);
    }
}

static bool write_all(int file, const uint8_t *data, size_t size, uint64_t offset)
{
    while (size > 0) {
        ssize_t written = pwrite(file, data, size, (off_t)offset);
        if (written < 0 && errno != EINTR) {
            return false;
        }
        if (written > 0) {
            data += written;
            size -= (size_t)written;
            offset += (uint64_t)written;
        }
    }
    return true;
}

static bool on_piece(void *arg, const struct lockstep_backup *state)
{
    struct backup *backup = arg;
    backup->state = *state;
    show(backup);
    bool begins_anew = state->offset == 0 && state->data_bytes > 0;
    if ((begins_anew && ftruncate(backup->file, 0) != 0) ||
        !write_all(backup->file, state->data, state->data_bytes, state->offset)) {
        backup->error = errno;
    }
    return backup->error == 0;
}

/* ---- the end ---- */

/* The file begins and ends as a snapshot (node/storage/snapshots_format.c) and has the size that the node named. The digest is for
 * `lockstepd restore --check`. */
static bool looks_whole(const struct backup *backup)
{
    enum { TRAILER_BYTES = 32, BODY_SIZE_AT = 8 };
    char magic[sizeof BACKUP_MAGIC - 1];
    uint8_t trailer[TRAILER_BYTES];
    uint32_t end = 0;
    uint64_t body_bytes = 0, size = backup->state.size;
    struct stat file;
    if (size <= TRAILER_BYTES || fstat(backup->file, &file) != 0 || (uint64_t)file.st_size != size ||
        pread(backup->file, magic, sizeof magic, 0) != (ssize_t)sizeof magic ||
        pread(backup->file, trailer, sizeof trailer, (off_t)(size - TRAILER_BYTES)) != (ssize_t)sizeof trailer) {
        return false;
    }
    memcpy(&end, trailer, sizeof end);
    memcpy(&body_bytes, trailer + BODY_SIZE_AT, sizeof body_bytes);
    return memcmp(magic, BACKUP_MAGIC, sizeof magic) == 0 && end == 0 && le64toh(body_bytes) < size;
}

/* W1 */
static int replace_file(struct backup *backup)
{
    if (fsync(backup->file) != 0) {
        return fail_with(backup, "write", errno);
    }
    if (backup->unnamed[0] != '\0' && !name_part(backup)) {
        return fail_with(backup, "create a file beside", errno);
    }
    if (rename(part, backup->target.path) != 0) {
        return fail_with(backup, "replace", errno);
    }
    part[0] = '\0';
    if (fsync(backup->directory) != 0) {
        return cli_report(CLI_EXIT_FAILED, "FAILED", subject, "%s is complete, but may be gone after a power failure: %s",
                          backup->word, strerror(errno));
    }
    return CLI_EXIT_OK;
}

/* W3. Another program may have made the stream non-blocking. */
static bool copy_all(int file, int stream, uint64_t size)
{
    static uint8_t data[64 * 1024];
    for (uint64_t offset = 0; offset < size;) {
        struct pollfd room = {.fd = stream, .events = POLLOUT};
        ssize_t taken = pread(file, data, sizeof data, (off_t)offset);
        ssize_t written = taken > 0 ? write(stream, data, (size_t)taken) : -1;
        if (written > 0) {
            offset += (uint64_t)written;
        } else if (taken > 0 && written < 0 && errno == EAGAIN) {
            (void)poll(&room, 1, -1); /* the next write tells what became of it */
        } else if (taken == 0 || written == 0 || errno != EINTR) {
            return false;
        }
    }
    return true;
}

static int write_stream(const struct backup *backup)
{
    const struct backup_target *target = &backup->target;
    if ((target->truncates && ftruncate(target->stream, 0) != 0) || !copy_all(backup->file, target->stream, backup->state.size) ||
        (fsync(target->stream) != 0 && errno != EINVAL && errno != EROFS)) { /* these two: it is no file */
        return cli_report(CLI_EXIT_FAILED, "FAILED", subject, "cannot write to %s: %s; the backup there is incomplete",
                          target->name, strerror(errno));
    }
    return CLI_EXIT_OK;
}

static int deliver(struct backup *backup)
{
    if (!looks_whole(backup)) {
        return cli_report(CLI_EXIT_FAILED, "FAILED", subject, "the node sent something else than a snapshot; nothing was changed");
    }
    return backup->target.stream >= 0 ? write_stream(backup) : replace_file(backup);
}

static int fail(const struct backup *backup, int result)
{
    if (backup->error != 0 && backup->target.stream >= 0) {
        return fail_with_temporary(backup->error);
    }
    if (backup->error == ENOSPC || backup->error == EDQUOT || backup->error == EFBIG) {
        return cli_report(CLI_EXIT_FAILED, "FAILED", subject, "no space for %s, which needs %" PRIu64 " MB: %s; nothing was changed",
                          backup->word, backup->state.size / 1000000 + 1, strerror(backup->error));
    }
    if (backup->error != 0) {
        return fail_with(backup, "write", backup->error);
    }
    bool says_all = result == LOCKSTEP_REFUSED || result == LOCKSTEP_UNSUPPORTED;
    return says_all ? cli_report(cli_exit_of(result), lockstep_result_name(result), subject, "%s", lockstep_error_message())
                    : cli_fail(subject, result);
}

/* If the backup went to standard output, nothing else may. */
static void print(const struct backup *backup)
{
    const struct lockstep_backup *state = &backup->state;
    FILE *out = backup->target.stream == STDOUT_FILENO ? stderr : stdout;
    if (backup->cli->json) {
        json_t *value = json_pack("{s:I, s:I, s:I}", "index", (json_int_t)state->index, "bytes", (json_int_t)state->size, "node_id",
                                  (json_int_t)state->node_id);
        (void)json_object_set_new(value, "file", json_string(backup->word)); /* left out if it is no UTF-8 */
        cli_json_print(out, value, JSON_INDENT(2));
        json_decref(value);
    } else {
        cli_print_line(out, "%s: everything up to log entry %" PRIu64 ", %" PRIu64 " bytes, from node %" PRIu64,
                       backup->target.name, state->index, state->size, state->node_id);
    }
}

int cli_backup(const struct cli *cli, struct lockstep_client *client, const char *path, bool force)
{
    struct backup backup = {.cli = cli, .word = path, .directory = -1, .file = -1};
    backup.shows = isatty(STDERR_FILENO) == 1 && !cli->json;
    (void)signal(SIGXFSZ, SIG_IGN); /* past a limit of file sizes (ulimit -f), a write fails instead */
    int code = backup_target_open(path, force, &backup.target);
    if (code == CLI_EXIT_OK) {
        code = backup.target.stream >= 0 ? create_temporary(&backup) : create_part(&backup);
    }
    if (code == CLI_EXIT_OK) {
        int result = lockstep_cluster_backup(client, on_piece, &backup);
        if (backup.shown[0] != '\0') {
            (void)fputc('\n', stderr);
        }
        code = result == LOCKSTEP_OK ? deliver(&backup) : fail(&backup, result);
    }
    if (backup.file >= 0) {
        (void)close(backup.file);
        (void)unlink(part); /* nothing, if it was renamed */
    }
    if (backup.directory >= 0) {
        (void)close(backup.directory);
    }
    if (backup.target.stream > STDERR_FILENO) {
        (void)close(backup.target.stream); /* it is synced */
    }
    if (code == CLI_EXIT_OK) {
        print(&backup);
    }
    return code;
}
