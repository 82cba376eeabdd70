/* The end of a formation: how the members of one that was replaced, by a restore or a recovery, hear of it. They may be a majority of
 * it, and would grant its locks once more. The leader of the new formation sends a notice to their addresses, and each of its nodes
 * answers with one if they introduce themselves.
 *
 *  E1  A node believes only what names its own formation exactly. One of feature level 1 has no number: there the cluster and the
 *      node-id must fit, too.
 *  E2  The end is stored before the node says anything more. No node starts with its directory again, of the first release
 *      neither. Nothing else in it changes, so `lockstepd recover --successor-is-gone` finds all data.
 *  E3  A directory that has not joined a cluster is of no formation. It may be about to join the new one.
 *  E4  Nothing that a node of a replaced formation sends is taken: it is refused with its introduction, whatever it says it is. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "node/replica/replica_internal.h"
#include "node/replica/wire_notice.h"

/* The metadata learn the number a moment after the state has it. */
uint64_t replica_own_formation(const struct replica *replica)
{
    const struct replica_machine *machine = &replica->machine;
    if (replica->metadata.formation_id != 0 || machine->formation_id == NULL) {
        return replica->metadata.formation_id;
    }
    return machine->formation_id(machine->ctx);
}

/* E1, E3 */
static bool is_own(const struct replica *replica, const struct wire_ending *ending)
{
    return replica->metadata.formed && ending->formation_id == replica_own_formation(replica) &&
           (ending->formation_id != 0 || ending->node_id == replica->config.node_id);
}

static void explain_ended(uint64_t node_id, char *ret_text, size_t size)
{
    (void)snprintf(ret_text, size,
                   "the cluster was restored or recovered elsewhere, and goes on without this data directory. Remove the "
                   "directory, start the node with an empty one, and run on the new cluster: lockstep cluster add %" PRIu64
                   "=PEER/CLIENT, or, if it lists this node: lockstep cluster replace %" PRIu64
                   ". If that cluster was a mistake, keep the directory, and see lockstepd recover --help",
                   node_id, node_id);
}

bool replica_directory_is_spent(const struct metadata *metadata, char *ret_why, size_t size)
{
    if (metadata->successor_id != 0) {
        explain_ended(metadata->node_id, ret_why, size);
    } else if (metadata->outdated) {
        replica_explain_outdated(metadata->node_id, ret_why, size);
    }
    return metadata->successor_id != 0 || metadata->outdated;
}

/* E2 */
void replica_store_end(struct replica *replica, uint64_t successor_id)
{
    char message[512];
    replica->metadata.successor_id = successor_id;
    if (!metadata_store(replica->disk, &replica->metadata, message, sizeof message)) {
        replica_fatal(replica, "cannot store that the cluster goes on without this data directory: %s", message);
    }
}

static _Noreturn void end(struct replica *replica, uint64_t successor_id)
{
    char message[512];
    replica_store_end(replica, successor_id);
    explain_ended(replica->config.node_id, message, sizeof message);
    replica_fatal_for_good(replica, "%s", message);
}

void replica_noticed(struct replica *replica, const void *data, size_t size)
{
    struct wire_frame frame;
    struct wire_rank rank;
    if (replica->quiet) {
        return;
    }
    replica_end_if_old_copy(replica, data, size);
    bool is_ending = wire_decode(data, size, &frame) == NULL && frame.kind == WIRE_ENDING;
    if (is_ending && is_own(replica, &frame.ending)) {
        end(replica, frame.ending.successor_id);
    } else if (is_ending) {
        replica_rival_met(replica, frame.ending.successor_id, NULL);
    } else if (wire_rank_decode(data, size, &rank)) {
        replica_rival_met(replica, rank.formation_id, &rank);
    }
}

/* ---- the new formation ---- */

static bool former_at(const struct replica *replica, unsigned place, struct replica_former *ret_former)
{
    const struct replica_machine *machine = &replica->machine;
    return machine->former != NULL && machine->former(machine->ctx, place, ret_former);
}

static size_t encode_ending(const struct replica *replica, const struct replica_former *former, uint8_t *out)
{
    const struct wire_frame frame = {
        .kind = WIRE_ENDING,
        .ending = {former->formation_id, replica_own_formation(replica), former->node_id},
    };
    size_t size = wire_encode_head(&frame, out);
    LOCKSTEP_ASSERT(frame.ending.successor_id != 0 && size <= LINK_NOTICE_BYTES_MAX);
    return size;
}

bool replica_is_successor(const struct replica *replica)
{
    struct replica_former former;
    return former_at(replica, 0, &former);
}

bool replica_tell_if_former(struct replica *replica, uint64_t formation_id)
{
    struct replica_former former;
    for (unsigned place = 0; former_at(replica, place, &former); place++) {
        if (former.formation_id == formation_id) {
            uint8_t notice[WIRE_HEAD_BYTES_MAX];
            replica->link->ops->answer(replica->link, notice, encode_ending(replica, &former, notice));
            return true;
        }
    }
    return false;
}

/* E4. At feature level 1 only the node-id tells who belongs to which formation. */
bool replica_is_former(struct replica *replica, uint64_t node_id, const void *data, size_t size)
{
    struct wire_frame frame;
    struct replica_former former;
    const struct wire_introduction *introduction = &frame.introduction;
    if (size == 0 || *(const uint8_t *)data != WIRE_INTRODUCTION || !former_at(replica, 0, &former) ||
        wire_decode(data, size, &frame) != NULL || !introduction->formed) {
        return false;
    }
    for (unsigned place = 0; former_at(replica, place, &former); place++) {
        if (former.formation_id == introduction->formation_id && (former.formation_id != 0 || former.node_id == node_id)) {
            uint8_t notice[WIRE_HEAD_BYTES_MAX];
            former.node_id = node_id;
            replica->link->ops->answer(replica->link, notice, encode_ending(replica, &former, notice));
            return true;
        }
    }
    return false;
}

/* Nobody else listens there. */
static bool is_own_address(const struct replica *replica, const char *peer_address)
{
    size_t size = strcspn(replica->address, " ");
    return strlen(peer_address) == size && memcmp(replica->address, peer_address, size) == 0;
}

static void log_notices(const struct replica *replica, const struct link_notice *notices, unsigned count)
{
    char list[384] = "";
    size_t used = 0;
    for (unsigned i = 0; i < count && used < sizeof list; i++) {
        used += (size_t)snprintf(list + used, sizeof list - used, "%s node %" PRIu64 " at %s", i == 0 ? "" : ",",
                                 notices[i].node_id, notices[i].address);
    }
    replica_log(replica, LOGGER_INFO, "this cluster tells these nodes of the former one to stop:%s%s", list,
                used < sizeof list ? "" : "…");
}

unsigned replica_notices_list(const struct replica *replica, struct link_notice ret_notices[LINK_NOTICES_MAX])
{
    struct replica_former former;
    unsigned count = 0;
    for (unsigned place = 0; count < LINK_NOTICES_MAX && former_at(replica, place, &former); place++) {
        if (!is_own_address(replica, former.peer_address) && strlen(former.peer_address) <= LINK_ADDRESS_BYTES_MAX) {
            uint8_t frame[WIRE_HEAD_BYTES_MAX];
            struct link_notice *notice = &ret_notices[count++];
            *notice = (struct link_notice){.node_id = former.node_id, .size = (uint32_t)encode_ending(replica, &former, frame)};
            memcpy(notice->address, former.peer_address, strlen(former.peer_address));
            memcpy(notice->frame, frame, notice->size);
        }
    }
    return count;
}

void replica_notices_update(struct replica *replica)
{
    struct link_notice notices[LINK_NOTICES_MAX];
    if (replica->serving == replica->sends_notices) {
        return;
    }
    unsigned count = replica->serving ? replica_notices_list(replica, notices) : 0;
    if (count > 0 || replica->sends_notices) {
        replica->sends_notices = count > 0;
        replica->link->ops->set_notices(replica->link, notices, count);
    }
    if (count > 0) {
        log_notices(replica, notices, count);
    }
}
