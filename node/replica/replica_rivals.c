/* Rivals: formations of one cluster that know nothing of each other, as after a restore on every
 * node. Each would grant the same locks. They meet because a successor sends notices to the old
 * addresses, and whoever listens there answers with its rank.
 *
 *  V1  A successor with one member sends its rank to the old addresses at each start. It starts
 *      raft only when all were tried. It listens before it sends, so of two that start together,
 *      at least one hears the other.
 *  V2  Ranks have a total order: the later stage, then more voters, then the greater formation id,
 *      which is the later restore. A node ends only itself, and only for a greater rank.
 *  V3  So a successor that serves never ends for one that starts. If two serve, because they could
 *      not reach each other at the start, one ends as soon as they can.
 *  V4  A bystander never ends. It only keeps a new successor from beginning.
 *  V5  A formation that this one has replaced is no rival, whatever its rank. It is told to end. */
#include <inttypes.h>

#include "node/replica/replica_internal.h"
#include "node/replica/wire_notice.h"

enum { RIVALS_POLL_MS = 10 };

static enum wire_stage own_stage(const struct replica *replica)
{
    if (replica->phase == PHASE_CHECKING) {
        bool has_entries = log_last_index(replica->log) > replica->change.index;
        return has_entries ? WIRE_STAGE_RESTARTED : WIRE_STAGE_NEW;
    }
    bool is_led = replica_leads(replica) || replica->leader_id != 0;
    return is_led && replica_is_successor(replica) ? WIRE_STAGE_SERVING : WIRE_STAGE_BYSTANDER;
}

static struct wire_rank own_rank(const struct replica *replica)
{
    return (struct wire_rank){
        .formation_id = replica_own_formation(replica),
        .stage = own_stage(replica),
        .voters = (uint8_t)replica->voters_count,
    };
}

/* V2 */
static bool goes_before(const struct wire_rank *a, const struct wire_rank *b)
{
    if (a->stage != b->stage) {
        return a->stage > b->stage;
    }
    return a->voters != b->voters ? a->voters > b->voters : a->formation_id > b->formation_id;
}

static void yield_to(struct replica *replica, uint64_t rival_id)
{
    replica_store_end(replica, rival_id);
    replica_fatal_for_good(
        replica,
        "another cluster of this name runs at the old addresses, as formation %" PRIu64
        ", and only one may go on. Run restore or recover on one node only. Remove this data "
        "directory, start the node with an empty one, and run on the other cluster: lockstep "
        "cluster add %" PRIu64 "=PEER/CLIENT",
        rival_id, replica->config.node_id);
}

void replica_rival_met(struct replica *replica, uint64_t rival_id, const struct wire_rank *rank)
{
    const struct wire_rank own = own_rank(replica);
    uint8_t answer[LINK_NOTICE_BYTES_MAX];
    if (!replica->metadata.formed || own.formation_id == 0 || own.formation_id == rival_id ||
        replica_tell_if_former(replica, rival_id)) { /* V5 */
        return;
    }
    /* A node that joins has an old configuration, and so a rank that is too low. */
    bool may_end = own.stage != WIRE_STAGE_BYSTANDER && replica->voter; /* V4 */
    if (rank != NULL && may_end && goes_before(rank, &own)) {
        yield_to(replica, rival_id);
    }
    replica->link->ops->answer(replica->link, answer, wire_rank_encode(&own, answer));
    bool serves = rank == NULL || rank->stage == WIRE_STAGE_SERVING;
    if (serves && replica->now_ms >= replica->remind_ms) {
        replica->remind_ms = replica->now_ms + REPLICA_REMIND_MS;
        replica_log(replica, LOGGER_ERROR,
                    "another cluster of this name serves as formation %" PRIu64
                    ", and can grant the same locks: if this message repeats, stop one of the two",
                    rival_id);
    }
}

/* ---- V1 ---- */

bool replica_rivals_ask(struct replica *replica)
{
    struct link_notice notices[LINK_NOTICES_MAX];
    LOCKSTEP_ASSERT(replica->phase == PHASE_FORMING);
    bool is_alone = replica->servers_count == 1 && replica->voter;
    unsigned count = is_alone ? replica_notices_list(replica, notices) : 0;
    if (count == 0) {
        return false;
    }
    replica->phase = PHASE_CHECKING;
    const struct wire_rank own = own_rank(replica);
    for (unsigned i = 0; i < count; i++) {
        notices[i].size = (uint32_t)wire_rank_encode(&own, notices[i].frame);
    }
    replica->sends_notices = true;
    replica->link->ops->set_notices(replica->link, notices, count);
    replica_log(replica, LOGGER_INFO,
                "this node asks the old addresses whether another restored cluster runs there");
    return true;
}

bool replica_rivals_asked(struct replica *replica)
{
    LOCKSTEP_ASSERT(replica->phase == PHASE_CHECKING);
    if (!replica->link->ops->notices_tried(replica->link)) {
        return false;
    }
    replica->sends_notices = false;
    replica->link->ops->set_notices(replica->link, NULL, 0);
    return true;
}

uint64_t replica_rivals_deadline(const struct replica *replica)
{
    return replica->now_ms + RIVALS_POLL_MS;
}
