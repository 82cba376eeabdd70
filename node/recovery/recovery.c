/* Runs both commands: reads the old state, lists it, makes sure that the old cluster may end, and replaces it. */
#include "node/recovery/recovery.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/assert.h"
#include "node/recovery/backup_source.h"
#include "node/recovery/owner.h"
#include "node/recovery/replacement.h"
#include "node/recovery/report.h"
#include "node/storage/disk_real.h"

struct recovery {
    const struct recovery_options *options;
    uv_loop_t loop;
    struct replacement replacement;
    struct old_cluster old;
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

static bool is_of_cluster(struct recovery *recovery)
{
    const struct config_cluster *cluster = &recovery->options->config->cluster;
    const struct former_state *former = recovery->replacement.former;
    const char *name = former->label.cluster_name;
    return former->cluster_id == cluster->id ||
           fail(recovery,
                "the %s is of cluster %" PRIu64 "%s%s, and the setting cluster = %s means %" PRIu64
                ": set the name that the cluster had, or test a backup with lockstepd restore --copy %s",
                recovery->options->recovers ? "data directory" : "backup", former->cluster_id,
                name[0] == '\0' ? "" : ", named ", name, cluster->name, cluster->id, cluster->name);
}

/* A client that names no cluster would take a copy at an old address for the original. */
static bool is_apart(struct recovery *recovery)
{
    const struct config *config = recovery->options->config;
    const struct former_state *former = recovery->replacement.former;
    const struct replica_member *self = recovery->replacement.self;
    const char *const own[] = {self->peer_address, self->client_address, config->peer_listen.text, config->listen.text};
    if (former->cluster_id == config->cluster.id) {
        return fail(recovery, "--copy: %s is the name of the backup's cluster; a copy needs another one", config->cluster.name);
    }
    for (unsigned i = 0; i < former->members_count; i++) {
        const struct replica_member *member = &former->members[i];
        for (size_t k = 0; k < sizeof own / sizeof *own; k++) {
            if (strcmp(own[k], member->peer_address) == 0 || strcmp(own[k], member->client_address) == 0) {
                return fail(recovery,
                            "--copy: %s is an address of node %" PRIu64 " of the backup's cluster; a copy needs its own "
                            "addresses in listen, peer-listen and peers",
                            own[k], member->node_id);
            }
        }
    }
    return true;
}

static bool old_cluster_may_end(struct recovery *recovery)
{
    struct replacement *replacement = &recovery->replacement;
    const struct config *config = recovery->options->config;
    old_cluster_list(&recovery->old, replacement->former, config);
    old_cluster_greet(&recovery->old, config->cluster.id, config);
    replacement->old = &recovery->old;
    const struct old_node *node = old_cluster_obstacle(&recovery->old);
    if (node != NULL && !recovery->options->ends_old_cluster) {
        report_obstacle(node, replacement->message, sizeof replacement->message);
        return false;
    }
    return old_cluster_can_be_told(&recovery->old, replacement->message, sizeof replacement->message);
}

/* Everything that can speak against it, before anything is changed. */
static bool may_begin(struct recovery *recovery)
{
    struct replacement *replacement = &recovery->replacement;
    if (recovery->options->is_copy) {
        return is_apart(recovery);
    }
    if (!is_of_cluster(recovery) || !old_cluster_may_end(recovery)) {
        return false;
    }
    if (!recovery->options->has_quiet_time) {
        report_quiet_time(replacement->former, replacement->message, sizeof replacement->message);
    }
    return recovery->options->has_quiet_time;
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

/* A directory that is missing stays so, until a restore writes it. */
static enum node_exit read_state(struct recovery *recovery)
{
    const struct recovery_options *options = recovery->options;
    struct replacement *replacement = &recovery->replacement;
    if (!options->recovers) { /* first: perhaps only root may read it */
        replacement->former = backup_source_read(options->file, replacement->message, sizeof replacement->message);
        if (replacement->former == NULL) {
            return NODE_EXIT_DATA;
        }
    }
    if (options->config == NULL) {
        return NODE_EXIT_OK;
    }
    const char *path = options->config->data_dir.text;
    if (access(path, F_OK) != 0 && errno == ENOENT) {
        bool fine = !options->recovers || fail(recovery, "%.512s does not exist: correct data-dir", path);
        return fine ? NODE_EXIT_OK : NODE_EXIT_DATA;
    }
    enum node_exit code = open_directory(recovery);
    if (code != NODE_EXIT_OK) {
        return code;
    }
    bool fine = options->recovers ? replacement_read_directory(replacement) : replacement_has_room(replacement);
    return fine ? NODE_EXIT_OK : NODE_EXIT_DATA;
}

static enum node_exit run(struct recovery *recovery)
{
    const struct recovery_options *options = recovery->options;
    struct replacement *replacement = &recovery->replacement;
    enum node_exit code = read_state(recovery);
    if (code != NODE_EXIT_OK) {
        return code;
    }
    report_state(replacement->former, options->config, stdout);
    if (fflush(stdout) != 0 && options->only_shows) {
        (void)fail(recovery, "cannot write to standard output: %s", strerror(errno));
        return NODE_EXIT_INTERNAL;
    }
    if (options->only_shows) {
        return NODE_EXIT_OK;
    }
    if (!may_begin(recovery)) {
        return NODE_EXIT_SETTINGS;
    }
    code = replacement->disk == NULL ? open_directory(recovery) : NODE_EXIT_OK;
    if (code != NODE_EXIT_OK) {
        return code;
    }
    replacement->unix_ms = unix_ms(); /* only now: the old cluster may have given fences during the questions */
    if (!(options->recovers ? replacement_recover(replacement) : replacement_restore(replacement))) {
        return NODE_EXIT_DATA;
    }
    if (options->is_copy) {
        report_copy(options->config, stdout);
    } else {
        report_next_steps(&recovery->old, options->config, options->quiet_ms, stdout);
        (void)fflush(stdout);
        report_short_quiet_time(replacement->former, options->quiet_ms, stderr);
    }
    return NODE_EXIT_OK;
}

enum node_exit recovery_run(const struct recovery_options *options)
{
    struct recovery recovery = {
        .options = options,
        .replacement = {.quiet_ms = options->quiet_ms, .successor_is_gone = options->successor_is_gone},
    };
    if (options->config != NULL) {
        recovery.replacement.self = find_self(options->config);
        recovery.replacement.fence_above = options->config->fence_above;
        recovery.replacement.copy_cluster_id = options->is_copy ? options->config->cluster.id : 0;
        LOCKSTEP_ASSERT(recovery.replacement.self != NULL); /* config_check() */
    }
    (void)signal(SIGPIPE, SIG_IGN); /* an old node may close its connection at any time */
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
