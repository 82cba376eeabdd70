/* From a former state to the first directory of a new formation.
 *
 *   E1  The replaced formation and the new one share no id, and the new one's fences are greater than all that the old one can have
 *       given: they begin at the wall clock, as those of each new cluster.
 *   E2  Nothing is removed before all that is known of the old state is in one whole file. An interrupted recovery goes on from it.
 *   E3  The new formation tells all to stop that may serve at the old addresses: the one of the state, any that has answered there,
 *       and a successor that was said to be gone.
 *   E4  A formation id begins with the Unix time in seconds, and ends with 31 random bits. So of two rivals, the later one has the
 *       greater id (replica_rivals V2). */
#include "node/recovery/replacement.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/assert.h"
#include "node/base/random_id.h"
#include "node/core/token_floor.h"
#include "node/recovery/new_directory.h"
#include "node/storage/metadata.h"
#include "raft_fsm/rules/succession.h"

static const char under_way[] = "recovery.backup"; /* E2 */
static const char kept[] = "before-recovery.backup";

struct former_list {
    struct fsm_former_member members[FSM_FORMER_MAX];
    unsigned count;
};

static bool is_listed(const struct former_list *list, uint64_t formation_id, const char *peer_address)
{
    for (unsigned i = 0; i < list->count; i++) {
        if (list->members[i].formation_id == formation_id && strcmp(list->members[i].peer_address, peer_address) == 0) {
            return true;
        }
    }
    return false;
}

/* A formation at all old addresses, except this node's own: that is this machine. */
static void list_formation(const struct replacement *replacement, uint64_t formation_id, struct former_list *list)
{
    for (unsigned i = 0; i < replacement->old->count && list->count < FSM_FORMER_MAX; i++) {
        const struct replica_member *member = replacement->old->nodes[i].member;
        if (strcmp(member->peer_address, replacement->self->peer_address) != 0 &&
            !is_listed(list, formation_id, member->peer_address)) {
            struct fsm_former_member *former = &list->members[list->count++];
            *former = (struct fsm_former_member){.formation_id = formation_id, .node_id = member->node_id};
            (void)snprintf(former->peer_address, sizeof former->peer_address, "%s", member->peer_address);
        }
    }
}

/* E3. Those that were seen running come first, in case there is no room for all. */
static void list_former(const struct replacement *replacement, struct former_list *list)
{
    const struct old_cluster *old = replacement->old;
    for (unsigned i = 0; i < old->count; i++) {
        if (old->nodes[i].reply.formation_id != 0) {
            list_formation(replacement, old->nodes[i].reply.formation_id, list);
        }
    }
    list_formation(replacement, old->formation_id, list);
    if (replacement->former->successor_id != 0) {
        list_formation(replacement, replacement->former->successor_id, list);
    }
}

/* E4 */
static uint64_t new_formation_id(const struct replacement *replacement)
{
    uint64_t id = 0;
    while (id == 0 || id == fsm_formation_id(replacement->former->fsm)) {
        id = replacement->unix_ms / 1000 << 31 | random_id() >> 33;
    }
    return id;
}

/* E1. @return 0 with a message if the clock cannot be right. */
static uint64_t token_floor(struct replacement *replacement)
{
    struct fsm_counts counts;
    uint64_t floor = token_floor_of(replacement->unix_ms, replacement->fence_above);
    fsm_counts(replacement->former->fsm, &counts);
    if (floor > counts.next_token) {
        return floor;
    }
    (void)snprintf(replacement->message, sizeof replacement->message,
                   "fences must go on above %" PRIu64 ", and this machine's clock is earlier than the state: set the clock, or set "
                   "fence-above to a number that is greater than every fence that was given",
                   counts.next_token);
    return 0;
}

/* The first state of the new formation; NULL: it cannot begin now. */
static struct fsm *make_state(struct replacement *replacement)
{
    struct former_list former = {.count = 0};
    const struct old_node *running = NULL;
    bool is_copy = replacement->copy_cluster_id != 0;
    LOCKSTEP_ASSERT(is_copy == (replacement->old == NULL));
    if (!is_copy) {
        list_former(replacement, &former);
        running = old_cluster_obstacle(replacement->old);
    }
    const struct fsm_succession succession = {
        .formation_id = new_formation_id(replacement),
        .quiet_ms = replacement->quiet_ms,
        .token_floor = token_floor(replacement),
        .former = former.members,
        .former_count = former.count,
        .replaced_id = running == NULL ? 0 : running->reply.formation_id, /* the clients belong to that one */
        .is_copy = is_copy,
    };
    return succession.token_floor == 0 ? NULL : fsm_succeed(replacement->former->fsm, &succession);
}

static bool write_state(struct replacement *replacement, struct fsm *fsm)
{
    const struct former_state *former = replacement->former;
    const struct entry_position last = {former->info.index, former->info.term};
    uint64_t cluster_id = replacement->copy_cluster_id != 0 ? replacement->copy_cluster_id : former->cluster_id;
    return new_directory_write(replacement->disk, cluster_id, replacement->self, fsm, last, replacement->message,
                               sizeof replacement->message);
}

bool replacement_has_room(struct replacement *replacement)
{
    if (!new_directory_is_free(replacement->disk)) {
        (void)snprintf(replacement->message, sizeof replacement->message,
                       "the data directory is not empty: move away what a node, or an interrupted restore, has left there");
        return false;
    }
    return true;
}

bool replacement_restore(struct replacement *replacement)
{
    struct fsm *fsm = replacement_has_room(replacement) ? make_state(replacement) : NULL;
    bool written = fsm != NULL && write_state(replacement, fsm);
    fsm_free(fsm);
    return written;
}

/* ---- recover ---- */

/* Metadata goes first and comes last (new_directory D1): while it is there, so is everything else. */
static bool is_whole(struct disk *disk)
{
    struct metadata metadata;
    char message[256];
    return metadata_load(disk, &metadata, message, sizeof message) == METADATA_OK;
}

static bool exists(struct disk *disk, const char *name)
{
    struct disk_file *file;
    bool found = disk->ops->open(disk, name, DISK_READ, &file) == 0;
    if (found) {
        disk->ops->close(disk, file);
    }
    return found;
}

bool replacement_read_directory(struct replacement *replacement)
{
    char *message = replacement->message;
    size_t size = sizeof replacement->message;
    struct disk *disk = replacement->disk;
    replacement->was_interrupted = !is_whole(disk) && exists(disk, under_way);
    replacement->former = replacement->was_interrupted ? former_state_from_backup(disk, under_way, message, size)
                                                       : former_state_from_directory(disk, message, size);
    if (replacement->former == NULL || replacement->former->successor_id == 0 || replacement->successor_is_gone) {
        return replacement->former != NULL;
    }
    (void)snprintf(message, size,
                   "the cluster was restored or recovered elsewhere, as formation %" PRIu64
                   ", and that one has ended this data directory. If it was a mistake, stop all nodes of that formation, and add "
                   "--successor-is-gone. Otherwise add this node to it, with an empty directory",
                   replacement->former->successor_id);
    return false;
}

bool replacement_recover(struct replacement *replacement)
{
    struct disk *disk = replacement->disk;
    char *message = replacement->message;
    size_t size = sizeof replacement->message;
    struct fsm *fsm = make_state(replacement);
    bool written = fsm != NULL &&
                   (replacement->was_interrupted ||
                    former_state_write(replacement->former, disk, under_way, message, size)) &&
                   new_directory_clear(disk, message, size) && write_state(replacement, fsm);
    fsm_free(fsm);
    if (!written) {
        return false;
    }
    int rv = disk->ops->rename(disk, under_way, kept);
    rv = rv == 0 ? disk->ops->sync_dir(disk, "") : rv;
    if (rv != 0) {
        (void)snprintf(message, size, "the new data directory is complete, but %s cannot be renamed: %s", under_way, strerror(-rv));
    }
    return rv == 0;
}
