/* From a former state to the first directory of a new formation.
 *
 *   E1  The replaced formation and the new one share no id, and the new one's fences are greater than all that the old one can have
 *       given: they begin at the wall clock, as those of each new cluster.
 *   E2  Nothing is removed before all that is known of the old state is in one whole file. An interrupted recovery goes on from it. */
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

/* All members but those at this node's own address: they are this machine. */
static unsigned list_former(const struct replacement *replacement, struct fsm_former_member ret_former[FSM_FORMER_MAX])
{
    const struct former_state *former = replacement->former;
    unsigned count = 0;
    _Static_assert((int)CONFIGURATION_MEMBERS_MAX <= (int)FSM_FORMER_MAX, "there is room for all");
    for (unsigned i = 0; i < former->members_count; i++) {
        const struct replica_member *member = &former->members[i];
        if (strcmp(member->peer_address, replacement->self->peer_address) != 0) {
            ret_former[count] = (struct fsm_former_member){.formation_id = fsm_formation_id(former->fsm),
                                                           .node_id = member->node_id};
            (void)snprintf(ret_former[count].peer_address, sizeof ret_former[count].peer_address, "%s", member->peer_address);
            count++;
        }
    }
    return count;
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
    struct fsm_former_member former[FSM_FORMER_MAX];
    const struct fsm_succession succession = {
        .formation_id = random_id(),
        .quiet_ms = replacement->quiet_ms,
        .token_floor = token_floor(replacement),
        .former = former,
        .former_count = list_former(replacement, former),
    };
    return succession.token_floor == 0 ? NULL : fsm_succeed(replacement->former->fsm, &succession);
}

static bool write_state(struct replacement *replacement, struct fsm *fsm)
{
    const struct former_state *former = replacement->former;
    const struct entry_position last = {former->info.index, former->info.term};
    return new_directory_write(replacement->disk, former->cluster_id, replacement->self, fsm, last, replacement->message,
                               sizeof replacement->message);
}

bool replacement_restore(struct replacement *replacement)
{
    if (!new_directory_is_free(replacement->disk)) {
        (void)snprintf(replacement->message, sizeof replacement->message,
                       "the data directory is not empty: move away what a node, or an interrupted restore, has left there");
        return false;
    }
    struct fsm *fsm = make_state(replacement);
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
    return replacement->former != NULL;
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
