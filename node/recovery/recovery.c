/* Runs both commands: opens the directory, reads the old state, lists it, and replaces it. */
#include "node/recovery/recovery.h"

#include <errno.h>
#include <inttypes.h>
#include <libgen.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/assert.h"
#include "node/recovery/owner.h"
#include "node/recovery/replacement.h"
#include "node/recovery/report.h"
#include "node/storage/disk_real.h"

struct recovery {
    const struct recovery_options *options;
    uv_loop_t loop;
    struct replacement replacement;
};

static const struct replica_member *find_self(const struct config *config)
{
    for (unsigned i = 0; i < config->peers.count; i++) {
        if (config->peers.members[i].node_id == config->node_id) {
            return &config->peers.members[i];
        }
    }
    return NULL;
}

static uint64_t unix_ms(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

static bool __attribute__((format(printf, 2, 3))) fail(struct recovery *recovery, const char *format, ...)
{
    va_list values;
    va_start(values, format);
    (void)vsnprintf(recovery->replacement.message, sizeof recovery->replacement.message, format, values);
    va_end(values);
    return false;
}

static bool read_backup(struct recovery *recovery)
{
    const char *file = recovery->options->file;
    struct replacement *replacement = &recovery->replacement;
    char *path = strdup(file), *name = strdup(file);
    LOCKSTEP_ASSERT(path != NULL && name != NULL);
    struct disk *disk = disk_real_view(dirname(path));
    if (disk == NULL) {
        (void)fail(recovery, "cannot open the directory of %.512s: %s", file, strerror(errno));
    } else {
        replacement->former =
            former_state_from_backup(disk, basename(name), replacement->message, sizeof replacement->message);
        disk_real_view_close(disk);
    }
    free(path);
    free(name);
    return replacement->former != NULL;
}

static bool is_of_cluster(struct recovery *recovery)
{
    const struct config_cluster *cluster = &recovery->options->config->cluster;
    uint64_t found = recovery->replacement.former->cluster_id;
    return found == cluster->id ||
           fail(recovery,
                "the backup is of cluster %" PRIu64 ", and the setting cluster = %s means %" PRIu64
                ": set the name that the cluster had",
                found, cluster->name, cluster->id);
}

static enum node_exit open_directory(struct recovery *recovery)
{
    struct replacement *replacement = &recovery->replacement;
    const char *path = recovery->options->config->data_dir.text;
    enum disk_refusal refusal = DISK_REFUSAL_UNUSABLE;
    if (!owner_become(path)) {
        (void)fail(recovery, "cannot become the owner of %.512s: %s", path, strerror(errno));
        return NODE_EXIT_DATA_DIR;
    }
    replacement->disk =
        disk_real_open(&recovery->loop, path, &refusal, replacement->message, sizeof replacement->message);
    if (replacement->disk != NULL) {
        return NODE_EXIT_OK;
    }
    return refusal == DISK_REFUSAL_LOCKED ? NODE_EXIT_LOCKED : NODE_EXIT_DATA_DIR;
}

static enum node_exit run(struct recovery *recovery)
{
    const struct recovery_options *options = recovery->options;
    struct replacement *replacement = &recovery->replacement;
    if (!options->recovers && !read_backup(recovery)) { /* perhaps only root may read it */
        return NODE_EXIT_DATA;
    }
    enum node_exit code = options->config != NULL ? open_directory(recovery) : NODE_EXIT_OK;
    if (code != NODE_EXIT_OK) {
        return code;
    }
    if (options->recovers && !replacement_read_directory(replacement)) {
        return NODE_EXIT_DATA;
    }
    report_state(replacement->former, stdout);
    if (options->only_shows) {
        return NODE_EXIT_OK;
    }
    if (!is_of_cluster(recovery)) {
        return NODE_EXIT_SETTINGS;
    }
    if (!options->has_quiet_time) {
        report_quiet_time(replacement->former, replacement->message, sizeof replacement->message);
        return NODE_EXIT_SETTINGS;
    }
    if (!(options->recovers ? replacement_recover(replacement) : replacement_restore(replacement))) {
        return NODE_EXIT_DATA;
    }
    report_next_steps(replacement->former, options->config, options->quiet_ms, stdout);
    return NODE_EXIT_OK;
}

enum node_exit recovery_run(const struct recovery_options *options)
{
    struct recovery recovery = {
        .options = options,
        .replacement = {.quiet_ms = options->quiet_ms, .unix_ms = unix_ms()},
    };
    if (options->config != NULL) {
        recovery.replacement.self = find_self(options->config);
        recovery.replacement.fence_above = options->config->fence_above;
        LOCKSTEP_ASSERT(recovery.replacement.self != NULL); /* config_check() */
    }
    int rv = uv_loop_init(&recovery.loop);
    LOCKSTEP_ASSERT(rv == 0);
    enum node_exit code = run(&recovery);
    if (code != NODE_EXIT_OK) {
        (void)fflush(stdout);
        (void)fprintf(stderr, "lockstepd: %s\n", recovery.replacement.message);
    }
    former_state_free(recovery.replacement.former);
    if (recovery.replacement.disk != NULL) {
        disk_real_close(recovery.replacement.disk, NULL, NULL);
    }
    (void)uv_run(&recovery.loop, UV_RUN_DEFAULT);
    rv = uv_loop_close(&recovery.loop);
    LOCKSTEP_ASSERT(rv == 0);
    return code;
}
