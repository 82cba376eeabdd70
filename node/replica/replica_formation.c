/* Introductions: a directory that lost its memory of votes and acknowledgements must never vote again under its old id
 * (replica.h, "Formation"). Decides when a fresh node may take part, and whose frames count.
 *
 * Invariants
 *  F1  `formed` is stored, together with the incarnations of all others, before any raft frame leaves or is taken.
 *  F2  What a formed node stored about the others never changes.
 *  F3  A node that another, formed one knows by a different incarnation ends.
 *  F4  `formed` is stored only when entry 1 is durable: so a formed node without a log has lost it, and refuses to start.
 *  F5  Who comes under a known peer's id with another incarnation is refused, and changes nothing that we know of that peer: it
 *      may be another machine that was given the same id, while the right one serves.
 *  F6  Before that, of two nodes that come under one id at the same time, the second is refused.
 *  F7  From feature level 2 on, a new directory of a running cluster does not end (F3). It waits until a member has applied the
 *      configuration that gives it the place of the lost one (replica_replace.c).
 *  F8  Whom this node has formed the cluster with is of its formation. So it learns the formation id from them, too: it may have been
 *      down since before the cluster had one, and must tell new members from strangers.
 *  F9  A new directory forms no cluster after a formed node that is not in `peers` has come to it as to a member. Both clusters would
 *      grant the same locks. A cluster of one waits a moment for such a node, because it has nobody else to wait for.
 *  F10  An old copy may run elsewhere, while the right directory serves at the member's address. So the copy is told in answer, on its
 *      own stream. Version 0.2 understands only an introduction at the address, which is sent unless a frame has shown that the right
 *      directory is there. */
#include <inttypes.h>
#include <string.h>
#include <stdio.h>

#include "node/replica/replica_internal.h"
#include "node/replica/wire_notice.h"

/* The incarnation that is to take part under this node-id by the newest configuration that was applied; 0: the first one. */
static uint64_t invited(const struct replica *replica, uint64_t node_id)
{
    struct raft_configuration configuration;
    struct replica_member member;
    uint64_t incarnation = 0;
    if (replica->change.size == 0) {
        return 0;
    }
    replica_members_decode(replica->change.data, replica->change.size, &configuration);
    for (unsigned i = 0; i < configuration.n; i++) {
        bool parsed = replica_member_parse(&configuration.servers[i], &member);
        if (parsed && member.node_id == node_id) {
            incarnation = configuration.servers[i].id == node_id ? 0 : configuration.servers[i].id;
        }
    }
    raft_configuration_close(&configuration);
    return incarnation;
}

static void introduce(struct replica *replica, struct replica_peer *peer, uint64_t outdated)
{
    const struct metadata *metadata = &replica->metadata;
    if (!peer->connected) {
        return;
    }
    struct wire_frame frame = {
        .kind = WIRE_INTRODUCTION,
        .introduction =
            {
                .incarnation = metadata->incarnation,
                .formed = metadata->formed,
                .knows = replica_known_incarnation(replica, peer->node_id),
                .list_digest = replica->list_digest,
            },
    };
    if (!metadata->formed && peer->met) {
        frame.introduction.knows = peer->speaker.incarnation;
    }
    const struct replica_server *newest = replica_newest_server(replica, peer->node_id);
    if (peer->protocol >= LINK_PROTOCOL_2 && (metadata->formed || peer->speaker.formation_id != 0)) {
        frame.introduction.address_size = strlen(replica->address);
    }
    if (metadata->formed && peer->protocol >= LINK_PROTOCOL_2) {
        frame.introduction.formation_id = metadata->formation_id;
        frame.introduction.configuration_index =
            replica->change.index > metadata->joined_index ? replica->change.index : metadata->joined_index;
        frame.introduction.last_index = log_durable_index(replica->log);
        frame.introduction.joined = metadata->joined_index != 0;
        frame.introduction.invited = invited(replica, peer->node_id);
        frame.introduction.voter = newest != NULL && newest->role == RAFT_VOTER ? newest->raft_id : 0;
        frame.introduction.replaced = peer->replaced;
        frame.introduction.outdated = outdated;
    }
    (void)replica_send_frame(replica, peer, &frame, replica->address, frame.introduction.address_size);
    (void)replica_facts_send(replica, peer);
}

void replica_introduce(struct replica *replica, struct replica_peer *peer)
{
    introduce(replica, peer, 0);
}

static bool remind_due(struct replica *replica, struct replica_peer *peer)
{
    if (replica->now_ms < peer->remind_ms) {
        return false;
    }
    peer->remind_ms = replica->now_ms + REPLICA_REMIND_MS;
    return true;
}

static bool lists_differ(const struct replica *replica, const struct replica_peer *peer)
{
    return peer->speaker.formation_id == 0 && replica->list_digest != 0 && peer->list_digest != 0 && replica->list_digest != peer->list_digest;
}

/* F7. The sender has applied the configuration without this node. */
static void end_if_replaced(const struct replica *replica, const struct replica_peer *peer,
                            const struct wire_introduction *introduction)
{
    if (introduction->replaced == replica->metadata.incarnation && replica->metadata.formed) {
        replica_fatal_for_good(replica,
                               "node %" PRIu64 " says: this node was removed from the cluster, or its data directory was "
                               "replaced by another one. The directory is no longer of use, remove it",
                               peer->node_id);
    }
}

void replica_explain_outdated(uint64_t node_id, char *ret_text, size_t size)
{
    (void)snprintf(ret_text, size,
                   "this data directory is an old copy, which lacks entries that this node had acknowledged. Start the node with an "
                   "empty directory, and run: lockstep cluster replace %" PRIu64,
                   node_id);
}

/* replica_facts N4. A new directory gets its vote when it has acknowledged all. So if it is empty when it hears that it has one, it is
 * a copy from before: that is told by everybody whose entries it could take. */
static bool is_outdated(const struct replica *replica, const struct wire_introduction *introduction)
{
    const struct metadata *metadata = &replica->metadata;
    bool is_empty = !metadata->formed || metadata->joined_empty;
    return (metadata->formed && introduction->outdated == metadata->incarnation) ||
           (is_empty && introduction->voter == metadata->incarnation);
}

static _Noreturn void end_outdated(struct replica *replica, const char *who)
{
    char message[512];
    replica->metadata.outdated = true;
    if (!metadata_store(replica->disk, &replica->metadata, message, sizeof message)) {
        replica_fatal(replica, "cannot store that this data directory is outdated: %s", message);
    }
    replica_explain_outdated(replica->config.node_id, message, sizeof message);
    replica_fatal_for_good(replica, "%s says: %s", who, message);
}

static void end_if_outdated(struct replica *replica, const struct replica_peer *peer,
                            const struct wire_introduction *introduction)
{
    if (is_outdated(replica, introduction)) {
        char who[32];
        (void)snprintf(who, sizeof who, "node %" PRIu64, peer->node_id);
        end_outdated(replica, who);
    }
}

/* F10 */
void replica_end_if_old_copy(struct replica *replica, const void *data, size_t size)
{
    uint64_t incarnation = 0;
    if (wire_old_copy_decode(data, size, &incarnation) && replica->metadata.formed &&
        incarnation == replica->metadata.incarnation) {
        end_outdated(replica, "another node");
    }
}

/* Committed entries up to this one are on the disk of who speaks, if it has not forgotten them. */
static uint64_t kept_by(const struct replica *replica, const struct replica_peer *peer, const struct wire_introduction *introduction)
{
    const struct replica_server *server =
        replica_server_find(replica, introduction->joined ? introduction->incarnation : peer->node_id);
    uint64_t kept = introduction->incarnation == peer->speaker.incarnation ? peer->kept_index : 0;
    raft_index match = 0;
    if (server != NULL && replica_leads(replica) && raft_match_index(&replica->raft, server->raft_id, &match) == 0) {
        match = match < replica->commit_index ? match : replica->commit_index;
    }
    return match > kept ? match : kept;
}

/* replica_facts N4 */
static bool is_old_copy(struct replica *replica, struct replica_peer *peer, const struct wire_introduction *introduction)
{
    uint64_t kept_index = kept_by(replica, peer, introduction);
    bool tells = introduction->last_index != 0 || introduction->joined; /* peer protocol 1 does not */
    if (!introduction->formed || !tells || introduction->last_index >= kept_index) {
        return false;
    }
    if (peer->outdated != introduction->incarnation || remind_due(replica, peer)) {
        replica_log(replica, LOGGER_ERROR,
                    "node %" PRIu64 " has an old copy of its data directory: it ends at entry %" PRIu64
                    ", and had acknowledged entry %" PRIu64 ". Start it with an empty directory, and run: lockstep cluster "
                    "replace %" PRIu64,
                    peer->node_id, introduction->last_index, kept_index, peer->node_id);
    }
    peer->outdated = introduction->incarnation;
    uint8_t answer[LINK_NOTICE_BYTES_MAX];
    replica->link->ops->answer(replica->link, answer, wire_old_copy_encode(introduction->incarnation, answer));
    if (peer->connected && !peer->confirmed) { /* F10 */
        peer->accepted = false;
        introduce(replica, peer, introduction->incarnation);
    }
    return true;
}

/* Some member may have been down since before. */
static bool has_formation_id(const struct replica *replica)
{
    bool found = false;
    for (unsigned i = 0; i < REPLICA_MEMBERS_MAX; i++) {
        found = found || replica->peers[i].speaker.formation_id != 0;
    }
    return found;
}

/* F3. A formed peer has stored the incarnation of each member it met. */
static void end_if_memory_was_lost(struct replica *replica, struct replica_peer *peer)
{
    uint64_t formation_id = peer->speaker.formation_id;
    if (!peer->formed || peer->knows_us == replica->metadata.incarnation) {
        return;
    }
    if (!replica->metadata.formed && has_formation_id(replica)) { /* F7 */
        if (remind_due(replica, peer)) {
            replica_log(replica, LOGGER_WARNING,
                        "the cluster runs already, and this data directory is new. If the former one is lost, run: lockstep "
                        "cluster replace %" PRIu64 ". If you changed node-id or peers by mistake, set them back",
                        replica->config.node_id); /* a node that is being added hears of it only for a moment */
        }
        return;
    }
    if (peer->speaker.joined || (formation_id != 0 && formation_id == replica->metadata.formation_id)) {
        return; /* a directory that has joined knows nobody's incarnation */
    }
    replica_fatal_for_good(replica,
                  "node %" PRIu64 " of this running cluster %s: this node's data directory was lost or replaced, "
                  "so its votes are unknown and it cannot take part. Restore the directory that it had when it last "
                  "ran, not an older copy. If this cluster has never granted a lock, you can also remove the "
                  "directories of all nodes and start them again%s",
                  peer->node_id,
                  peer->knows_us == 0 ? "does not know this node" : "knows another directory under this node's id",
                  replica->metadata.formed
                      ? ""
                      : ". If you changed node-id or peers before this node had joined, set them back");
}

static void judge(struct replica *replica, struct replica_peer *peer)
{
    replica_peer_judge(replica, peer);
    if (!replica->metadata.formed && lists_differ(replica, peer) && remind_due(replica, peer)) {
        replica_log(replica, LOGGER_ERROR,
                    "node %" PRIu64 " has another list of peers than this node: set the same peers on both, and "
                    "restart the node that had the wrong list",
                    peer->node_id);
    }
}

static struct replica_speaker speaker_of(const struct wire_introduction *introduction)
{
    return (struct replica_speaker){.incarnation = introduction->incarnation,
                                    .joined = introduction->joined,
                                    .formation_id = introduction->formation_id,
                                    .configuration_index = introduction->configuration_index};
}

/* F5. One that lost its directory hears of that on our own stream to its address (F3), and one that was replaced, too (F7). */
static bool is_stranger(struct replica *replica, struct replica_peer *peer,
                        const struct wire_introduction *introduction)
{
    struct replica_speaker speaker = speaker_of(introduction);
    if (!replica->metadata.formed || replica_accepts(replica, peer->node_id, &speaker)) {
        return false;
    }
    if (!introduction->formed) {
        bool is_known = peer->newcomer_ms != 0 && peer->newcomer.incarnation == speaker.incarnation;
        peer->newcomer_since_ms = is_known ? peer->newcomer_since_ms : replica->now_ms;
        peer->newcomer = speaker;
        (void)snprintf(peer->newcomer_address, sizeof peer->newcomer_address, "%.*s", (int)introduction->address_size,
                       introduction->address_size == 0 ? "" : (const char *)introduction->address);
        peer->newcomer_met_us = introduction->knows == replica->metadata.incarnation;
        peer->newcomer_ms = replica->now_ms;
    } else if (replica_is_of_formation(replica, peer->node_id, &speaker) &&
               speaker.configuration_index < replica->change.index) {
        peer->replaced = speaker.incarnation;
        replica_introduce(replica, peer);
    }
    if (remind_due(replica, peer)) {
        replica_log(replica, LOGGER_WARNING,
                    "node %" PRIu64 " has a different data directory than before: connection rejected",
                    peer->node_id);
    }
    return true;
}

/* F6. Nodes that are not formed introduce themselves every REPLICA_FACTS_MS. One that was restarted has broken our stream to it. */
static bool is_second(struct replica *replica, struct replica_peer *peer, const struct wire_introduction *introduction)
{
    bool alive = peer->connected && peer->heard_ms > peer->up_ms && replica->now_ms - peer->heard_ms <= 2 * REPLICA_FACTS_MS;
    if (replica->metadata.formed || !peer->met || !alive || introduction->incarnation == peer->speaker.incarnation) {
        return false;
    }
    if (remind_due(replica, peer)) {
        replica_log(replica, LOGGER_ERROR,
                    "two nodes have the node-id %" PRIu64 ", and the second one is rejected: correct the node-id "
                    "of one of them",
                    peer->node_id);
    }
    return true;
}

static void set_formation(struct replica *replica, uint64_t id)
{
    char message[512];
    replica->metadata.formation_id = id;
    if (!metadata_store(replica->disk, &replica->metadata, message, sizeof message)) {
        replica_fatal(replica, "cannot store the formation id: %s", message);
    }
}

/* F8 */
static void learn_from(struct replica *replica, const struct replica_peer *peer)
{
    const struct replica_speaker *speaker = &peer->speaker;
    bool formed_with_us = !speaker->joined && speaker->incarnation == replica_known_incarnation(replica, peer->node_id);
    if (replica->metadata.formed && replica->metadata.formation_id == 0 && speaker->formation_id != 0 && formed_with_us) {
        set_formation(replica, speaker->formation_id);
    }
}

bool replica_introduced(struct replica *replica, struct replica_peer *peer,
                        const struct wire_introduction *introduction)
{
    if (is_stranger(replica, peer, introduction) || is_second(replica, peer, introduction) ||
        is_old_copy(replica, peer, introduction)) {
        return false;
    }
    bool news = !peer->met || peer->speaker.incarnation != introduction->incarnation;
    peer->met = true;
    peer->speaker = speaker_of(introduction);
    peer->formed = introduction->formed;
    peer->knows_us = introduction->knows;
    peer->list_digest = introduction->list_digest;
    peer->kept_index = news ? 0 : peer->kept_index;
    replica_address_stated(peer, introduction);
    learn_from(replica, peer);
    end_if_replaced(replica, peer, introduction);
    end_if_outdated(replica, peer, introduction);
    end_if_memory_was_lost(replica, peer);
    if (replica_is_invited(replica, introduction)) {
        replica_join(replica, introduction);
        return true;
    }
    judge(replica, peer);
    if (news && !replica->metadata.formed) {
        replica_introduce(replica, peer); /* It may wait to hear by which incarnation we met it. */
    }
    (void)replica_facts_send(replica, peer); /* replica_facts N2 */
    replica_form_if_complete(replica);
    return true;
}

static bool may_form_with(const struct replica *replica, const struct replica_peer *peer)
{
    return peer->met && !lists_differ(replica, peer) &&
           (!peer->formed || peer->knows_us == replica->metadata.incarnation);
}

static void form(struct replica *replica)
{
    char message[512];
    struct metadata *metadata = &replica->metadata;
    metadata->formed = true;
    metadata->known_count = 0;
    for (unsigned i = 0; i < REPLICA_MEMBERS_MAX; i++) {
        const struct replica_peer *peer = &replica->peers[i];
        if (peer->node_id != 0) {
            LOCKSTEP_ASSERT(metadata->known_count < METADATA_KNOWN_MAX);
            metadata->known[metadata->known_count].node_id = peer->node_id;
            metadata->known[metadata->known_count].incarnation = peer->speaker.incarnation;
            metadata->known_count++;
        }
    }
    if (!metadata_store(replica->disk, metadata, message, sizeof message)) {
        replica_fatal(replica, "cannot store that the cluster is formed: %s", message);
    }
    replica_log(replica, LOGGER_INFO, "cluster formed: all %u other members were met", metadata->known_count);
}

/* F9 */
void replica_formation_stranger(struct replica *replica, uint64_t node_id, const void *data, size_t size)
{
    struct wire_frame frame;
    if (!replica->metadata.formed && wire_decode(data, size, &frame) == NULL && frame.kind == WIRE_INTRODUCTION &&
        frame.introduction.formed) {
        replica->remind_ms = replica->expected_by == 0 ? replica->now_ms : replica->remind_ms;
        replica->expected_by = node_id;
    }
}

static bool may_form_now(struct replica *replica)
{
    enum { ALONE_WAIT_MS = 700 }; /* a member connects again within 500 ms */
    if (replica->form_ms == 0) {
        bool is_alone = replica->servers_count == 1 && !replica->config.bootstrap_made_up;
        replica->form_ms = replica->now_ms + (is_alone ? ALONE_WAIT_MS : 0);
    }
    return replica->now_ms >= replica->form_ms && replica->expected_by == 0;
}

void replica_form_if_complete(struct replica *replica)
{
    if (replica->metadata.formed || !replica_has_durable_entry(replica)) {
        return; /* F4 */
    }
    if (!may_form_now(replica)) {
        return; /* F9 */
    }
    for (unsigned i = 0; i < REPLICA_MEMBERS_MAX; i++) {
        const struct replica_peer *peer = &replica->peers[i];
        if (peer->node_id != 0 && !may_form_with(replica, peer)) {
            return;
        }
    }
    form(replica);
    for (unsigned i = 0; i < REPLICA_MEMBERS_MAX; i++) {
        struct replica_peer *peer = &replica->peers[i];
        if (peer->node_id != 0) {
            judge(replica, peer);
            replica_introduce(replica, peer);
        }
    }
    replica_start_if_ready(replica);
}

/* Who is missing, every few seconds. */
void replica_formation_remind(struct replica *replica)
{
    char missing[256] = "";
    size_t used = 0;
    if (replica->now_ms < replica->remind_ms) {
        return;
    }
    replica->remind_ms = replica->now_ms + REPLICA_REMIND_MS;
    if (replica->expected_by != 0) {
        replica_log(replica, LOGGER_ERROR,
                    "node %" PRIu64 " is not in peers, and its running cluster has this node as a member: this node begins no "
                    "second cluster. Correct peers and data-dir, or stop that cluster; then restart this node",
                    replica->expected_by);
        return;
    }
    for (unsigned i = 0; i < REPLICA_MEMBERS_MAX && used < sizeof missing; i++) {
        const struct replica_peer *peer = &replica->peers[i];
        if (peer->node_id != 0 && !may_form_with(replica, peer)) {
            used += (size_t)snprintf(missing + used, sizeof missing - used, " %" PRIu64 " (%s)", peer->node_id,
                                     peer->met ? "differs" : peer->reached ? "connected, silent" : "not reached");
        }
    }
    replica_log(replica, LOGGER_INFO, "the first start of a cluster needs all of its nodes once; missing:%s",
                used == 0 ? " none, the first log write is under way" : missing);
}

/* ---- from feature level 2 on ---- */

void replica_formation_learn(struct replica *replica)
{
    const struct replica_machine *machine = &replica->machine;
    uint64_t id = replica->metadata.formation_id != 0 || machine->formation_id == NULL ? 0 : machine->formation_id(machine->ctx);
    if (id != 0 && replica->metadata.formed) {
        set_formation(replica, id);
    }
}

void replica_configuration_applied(struct replica *replica)
{
    for (unsigned i = 0; i < REPLICA_MEMBERS_MAX; i++) {
        struct replica_peer *peer = &replica->peers[i];
        if (peer->node_id == 0) {
            continue;
        }
        replica_peer_judge(replica, peer);
        const struct replica_server *newest = replica_newest_server(replica, peer->node_id);
        bool may_be_invited = newest != NULL && newest->raft_id != newest->node_id && newest->role == RAFT_STANDBY;
        bool is_out = !peer->accepted && replica_is_of_formation(replica, peer->node_id, &peer->speaker) &&
                      peer->speaker.configuration_index < replica->change.index;
        if (is_out) {
            peer->replaced = peer->speaker.incarnation; /* F7 */
        }
        if (is_out || may_be_invited) {
            replica_introduce(replica, peer);
        }
    }
}
