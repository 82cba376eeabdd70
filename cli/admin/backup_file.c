/* `lockstep cluster backup FILE`: writes the file as a whole or not at all.
 *
 *   W1  FILE is replaced only by a complete backup that is on the disk. Until then the bytes go to a file beside it, which only its
 *       owner can read, and which is removed if the command fails or is interrupted.
 *   W2  That file gets a name only when it is complete, so SIGKILL and a power failure leave no part of a backup. This needs
 *       O_TMPFILE and /proc. Without them, for example on NFS, the file is named FILE.XXXXXX from the beginning. */
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/cli.h"

static const char subject[] = "cluster backup";

struct backup {
    const struct cli *cli;
    const char *path;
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
    (void)signal(SIGXFSZ, SIG_IGN); /* past a limit of file sizes (ulimit -f), a write fails instead */
}

static int fail_with(const struct backup *backup, const char *what, int error)
{
    return cli_report(CLI_EXIT_FAILED, "FAILED", subject, "cannot %s %s: %s; nothing was changed", what, backup->path,
                      strerror(error));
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
        (void)snprintf(name, sizeof name, "%s.%06x", backup->path, (unsigned)getpid() + i);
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
    struct stat present;
    const char *slash = strrchr(backup->path, '/');
    int directory_bytes = slash == NULL ? 0 : (int)(slash + 1 - backup->path);
    if (stat(backup->path, &present) == 0 && !S_ISREG(present.st_mode)) {
        return cli_report(CLI_EXIT_FAILED, "FAILED", subject, "%s is not a regular file; name a new file, or one to replace",
                          backup->path);
    }
    int size = snprintf(part, sizeof part, "%.*s", directory_bytes, backup->path);
    backup->directory = open(size == 0 ? "." : part, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (backup->directory < 0) {
        return fail_with(backup, "open the directory of", errno);
    }
    size = snprintf(part, sizeof part, "%s.XXXXXX", backup->path);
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
    char magic[6];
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
    return memcmp(magic, "LSSNAP", sizeof magic) == 0 && end == 0 && le64toh(body_bytes) < size;
}

/* W1 */
static int replace_file(struct backup *backup)
{
    if (!looks_whole(backup)) {
        return cli_report(CLI_EXIT_FAILED, "FAILED", subject, "the node sent something else than a snapshot; nothing was changed");
    }
    if (fsync(backup->file) != 0) {
        return fail_with(backup, "write", errno);
    }
    if (backup->unnamed[0] != '\0' && !name_part(backup)) {
        return fail_with(backup, "create a file beside", errno);
    }
    if (rename(part, backup->path) != 0) {
        return fail_with(backup, "replace", errno);
    }
    part[0] = '\0';
    if (fsync(backup->directory) != 0) {
        return cli_report(CLI_EXIT_FAILED, "FAILED", subject, "%s is complete, but may be gone after a power failure: %s",
                          backup->path, strerror(errno));
    }
    return CLI_EXIT_OK;
}

static int fail(const struct backup *backup, int result)
{
    if (backup->error == ENOSPC || backup->error == EDQUOT || backup->error == EFBIG) {
        return cli_report(CLI_EXIT_FAILED, "FAILED", subject, "no space for %s, which needs %" PRIu64 " MB: %s; nothing was changed",
                          backup->path, backup->state.size / 1000000 + 1, strerror(backup->error));
    }
    if (backup->error != 0) {
        return fail_with(backup, "write", backup->error);
    }
    bool says_all = result == LOCKSTEP_REFUSED || result == LOCKSTEP_UNSUPPORTED;
    return says_all ? cli_report(cli_exit_of(result), lockstep_result_name(result), subject, "%s", lockstep_error_message())
                    : cli_fail(subject, result);
}

static void print(const struct backup *backup)
{
    const struct lockstep_backup *state = &backup->state;
    if (backup->cli->json) {
        json_t *value = json_pack("{s:I, s:I, s:I}", "index", (json_int_t)state->index, "bytes", (json_int_t)state->size, "node_id",
                                  (json_int_t)state->node_id);
        (void)json_object_set_new(value, "file", json_string(backup->path)); /* left out if it is no UTF-8 */
        cli_json_end(value);
    } else {
        (void)printf("%s: everything up to log entry %" PRIu64 ", %" PRIu64 " bytes, from node %" PRIu64 "\n", backup->path,
                     state->index, state->size, state->node_id);
    }
}

int cli_backup(const struct cli *cli, struct lockstep_client *client, const char *path)
{
    struct backup backup = {.cli = cli, .path = path, .directory = -1, .file = -1};
    backup.shows = isatty(STDERR_FILENO) == 1 && !cli->json;
    int code = create_part(&backup);
    if (code == CLI_EXIT_OK) {
        int result = lockstep_cluster_backup(client, on_piece, &backup);
        if (backup.shown[0] != '\0') {
            (void)fputc('\n', stderr);
        }
        code = result == LOCKSTEP_OK ? replace_file(&backup) : fail(&backup, result);
    }
    if (backup.file >= 0) {
        (void)close(backup.file);
        (void)unlink(part); /* nothing, if it was renamed */
    }
    if (backup.directory >= 0) {
        (void)close(backup.directory);
    }
    if (code == CLI_EXIT_OK) {
        print(&backup);
    }
    return code;
}
