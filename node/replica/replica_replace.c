/* A new, empty directory takes the place of a lost one: at the leader, which changes the configuration, and at the node that joins.
 *
 * The leader adds the new directory without a vote, removes the old one when the new one has caught up, and then gives the new one
 * its vote. Before the last step as many voters are needed as with the lost one among them.
 *
 *  P1  The configuration says what is left to do. So any later leader goes on, and nothing has to be remembered.
 *  P2  A change is proposed when the one before is applied, and an entry of the leader's own term is committed. Otherwise two
 *      majorities may have no member in common.
 *  P3  A change adds or removes one member, or gives one its vote. The others keep their order.
 *  P4  Only a directory that answers gets a vote: with a silent one, the cluster might commit nothing more.
 *  P5  A directory is invited only by a configuration that is committed. It stores that it has joined before it does anything else,
 *      and that it is no longer empty before it acknowledges anything. So an emptied log is noticed.
 *  P6  If the old directory answers before it is removed, and the new one does not, it was not lost. Then the new one goes.
 *  P7  The leader adds a new directory only if that has heard from it, at the address of the configuration. Else it could not be
 *      invited, and would be in the way of all other changes.
 *  P8  A node is added only with the addresses that its own settings give it. No member ever connects to a client address, so a
 *      wrong one would show only when the node leads, and clients are sent there.
 *  P9  A leader that hears no majority may be deposed, and know only an earlier new directory. So
 *      its report of progress keeps the directory that the request names.
 *  P10  A removal waits until a majority of the others has stored an entry that is newer than the request. A member that has
 *      just failed still seems to answer, and without it no leader could commit or undo the removal. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "node/replica/replica_internal.h"

enum { NEWCOMER_MS = 3000, ANSWER_MS = 5000 };
enum { ASKED = 1 }; /* in place of an incarnation that is not known yet: the request is no longer the first one */

static bool is_joined(const struct replica_server *server)
{
    return server->raft_id != server->node_id;
}

/* ---- the node that joins ---- */

static void store(const struct replica *replica)
{
    char message[512];
    if (!metadata_store(replica->disk, &replica->metadata, message, sizeof message)) {
        replica_fatal(replica, "cannot store how this node joins: %s", message);
    }
}

bool replica_is_invited(const struct replica *replica, const struct wire_introduction *introduction)
{
    return !replica->metadata.formed && introduction->formed && introduction->invited == replica->metadata.incarnation &&
           introduction->formation_id != 0 && introduction->configuration_index != 0;
}

static void log_was_emptied(void *ctx)
{
    (void)ctx; /* nothing waits for it: what is appended becomes durable after it */
}

void replica_join(struct replica *replica, const struct wire_introduction *introduction)
{
    struct metadata *metadata = &replica->metadata;
    LOCKSTEP_ASSERT(!metadata->formed && metadata->voted_for == 0 && replica->phase == PHASE_FORMING);
    LOCKSTEP_ASSERT(introduction->formation_id != 0 && introduction->configuration_index != 0);
    *metadata = (struct metadata){
        .cluster_id = metadata->cluster_id,
        .node_id = metadata->node_id,
        .incarnation = metadata->incarnation,
        .formed = true,
        .formation_id = introduction->formation_id,
        .joined_index = introduction->configuration_index,
        .joined_empty = true,
    };
    store(replica); /* P5 */
    replica_log(replica, LOGGER_INFO, "this node joins the cluster with an empty data directory");
    replica->raft_id = metadata->incarnation;
    replica->list_digest = 0;
    replica->durable_pending = 0;
    log_reset(replica->log, 0, 0, log_was_emptied, NULL); /* the list of the settings */
    replica_start_if_ready(replica);
    for (unsigned i = 0; i < REPLICA_MEMBERS_MAX; i++) {
        struct replica_peer *peer = &replica->peers[i];
        if (peer->node_id != 0) {
            replica_peer_judge(replica, peer);
            replica_introduce(replica, peer);
        }
    }
}

void replica_join_done(struct replica *replica)
{
    if (replica->metadata.joined_empty) {
        replica->metadata.joined_empty = false;
        store(replica);
    }
}

/* ---- changes of the configuration ---- */

/* P2 */
static bool may_change(struct replica *replica)
{
    const struct raft *raft = &replica->raft;
    if (!replica->serving || !replica_leads(replica) || raft_transferee(raft) != 0 ||
        raft->configuration_uncommitted_index != 0 || replica->change.index != raft->configuration_committed_index) {
        return false;
    }
    if (log_term(replica->log, replica->commit_index) == raft->current_term) {
        return true;
    }
    replica_begin_term(replica);
    return false;
}

static void submit(struct replica *replica, struct raft_configuration *configuration)
{
    struct raft_buffer buffer;
    int rv = raft_configuration_encode(configuration, &buffer);
    LOCKSTEP_ASSERT(rv == 0 && wire_configuration_valid(buffer.base, buffer.len));
    (void)replica_submit_one(replica, LOG_CHANGE, buffer.base, buffer.len);
    raft_free(buffer.base);
    raft_configuration_close(configuration);
}

/* The newest configuration with another role for `changed`; `role` RAFT_SPARE: without it. */
static void change_role(struct replica *replica, const struct replica_server *changed, int role)
{
    struct raft_configuration configuration;
    raft_configuration_init(&configuration);
    for (unsigned i = 0; i < replica->servers_count; i++) {
        const struct replica_server *server = &replica->servers[i];
        if (server != changed || role != RAFT_SPARE) {
            int rv = raft_configuration_add(&configuration, server->raft_id, server->address,
                                            server == changed ? role : server->role);
            LOCKSTEP_ASSERT(rv == 0);
        }
    }
    submit(replica, &configuration);
}

static struct replica_member member_of(const struct replica_server *server)
{
    struct replica_member member;
    const struct raft_server parsed = {.id = server->raft_id, .address = (char *)(uintptr_t)server->address};
    bool valid = replica_member_parse(&parsed, &member);
    LOCKSTEP_ASSERT(valid);
    return member;
}

static void add(struct replica *replica, const struct replica_member *member, uint64_t incarnation)
{
    struct raft_configuration configuration;
    char address[WIRE_ADDRESS_BYTES_MAX + 1];
    (void)snprintf(address, sizeof address, "%s %s %" PRIu64 " %" PRIu64, member->peer_address, member->client_address,
                   member->node_id, incarnation);
    raft_configuration_init(&configuration);
    for (unsigned i = 0; i < replica->servers_count; i++) {
        const struct replica_server *server = &replica->servers[i];
        int rv = raft_configuration_add(&configuration, server->raft_id, server->address, server->role);
        LOCKSTEP_ASSERT(rv == 0);
    }
    int rv = raft_configuration_add(&configuration, incarnation, address, RAFT_STANDBY);
    LOCKSTEP_ASSERT(rv == 0);
    submit(replica, &configuration);
}

static void change_address(struct replica *replica, const struct replica_server *moved, const struct replica_member *member)
{
    struct raft_configuration configuration;
    char address[WIRE_ADDRESS_BYTES_MAX + 1];
    (void)snprintf(address, sizeof address, "%s %s", member->peer_address, member->client_address);
    if (is_joined(moved)) {
        (void)snprintf(address, sizeof address, "%s %s %" PRIu64 " %" PRIu64, member->peer_address, member->client_address,
                       moved->node_id, moved->raft_id);
    }
    raft_configuration_init(&configuration);
    for (unsigned i = 0; i < replica->servers_count; i++) {
        const struct replica_server *server = &replica->servers[i];
        int rv = raft_configuration_add(&configuration, server->raft_id, server == moved ? address : server->address, server->role);
        LOCKSTEP_ASSERT(rv == 0);
    }
    submit(replica, &configuration);
}

/* ---- the leader's steps ---- */

/* The newest directory of a node-id that is not done yet; NULL: there is none. */
static const struct replica_server *find_joining(const struct replica *replica)
{
    for (unsigned i = 0; i < replica->servers_count; i++) {
        const struct replica_server *server = &replica->servers[i];
        if (is_joined(server) && server->role == RAFT_STANDBY && !replica_is_superseded(replica, server)) {
            return server;
        }
    }
    return NULL;
}

/* An older directory with the node-id of `newest`; first one without a vote, which was lost before it had caught up. */
static const struct replica_server *find_superseded(const struct replica *replica, const struct replica_server *newest)
{
    const struct replica_server *found = NULL;
    for (unsigned i = 0; i < replica->servers_count; i++) {
        const struct replica_server *server = &replica->servers[i];
        if (server->node_id == newest->node_id && server != newest && (found == NULL || found->role == RAFT_VOTER)) {
            found = server;
        }
    }
    return found;
}

static bool answers(const struct replica *replica, const struct replica_peer *peer)
{
    return peer != NULL && peer->accepted && peer->connected &&
           replica->now_ms < peer->heard_ms + replica->config.election_timeout_ms;
}

/* It has caught up when it gets what was added during a round within an election timeout. */
static bool has_caught_up(struct replica *replica, const struct replica_server *joining)
{
    struct replica_catch_up *round = &replica->catch_up;
    uint64_t last = raft_last_index(&replica->raft);
    raft_index match = 0;
    if (round->raft_id != joining->raft_id) {
        *round = (struct replica_catch_up){
            .raft_id = joining->raft_id, .target = last, .began_ms = replica->now_ms, .answered_ms = replica->now_ms};
    }
    if (!answers(replica, replica_peer_of(replica, joining->raft_id))) {
        return false;
    }
    round->answered_ms = replica->now_ms;
    if (raft_match_index(&replica->raft, joining->raft_id, &match) != 0 || match < round->target) {
        return false;
    }
    round->done = round->done || replica->now_ms - round->began_ms <= replica->config.election_timeout_ms;
    round->target = last;
    round->began_ms = replica->now_ms;
    return round->done;
}

/* P6. Both may answer, if they are on two machines: then the new one stays. */
static bool is_found_again(struct replica *replica, const struct replica_server *old)
{
    return replica->now_ms > replica->catch_up.answered_ms + ANSWER_MS &&
           (old->raft_id == replica->raft_id || answers(replica, replica_peer_of(replica, old->raft_id)));
}

static void continue_removal(struct replica *replica);

void replica_replace_tick(struct replica *replica)
{
    continue_removal(replica);
    const struct replica_server *joining = replica_leads(replica) ? find_joining(replica) : NULL;
    if (joining == NULL) {
        replica->catch_up = (struct replica_catch_up){0};
        return;
    }
    const struct replica_server *old = find_superseded(replica, joining);
    bool old_votes = old != NULL && old->role == RAFT_VOTER;
    bool has_all = has_caught_up(replica, joining);
    bool is_found = old_votes && is_found_again(replica, old);
    if ((old == NULL || old_votes) && !has_all && !is_found) {
        return; /* P4; an older newcomer that was lost as well has no vote, and goes at once */
    }
    if (may_change(replica)) {
        const struct replica_server *leaves = is_found ? joining : old;
        change_role(replica, leaves != NULL ? leaves : joining, leaves != NULL ? RAFT_SPARE : RAFT_VOTER);
    }
}

/* ---- replica_change_members() ---- */

static enum replica_change_result refuse(struct replica_member_change *change, const char *why)
{
    (void)snprintf(change->why, sizeof change->why, "%s", why);
    return REPLICA_CHANGE_REFUSED;
}

unsigned replica_join_percent(const struct replica *replica, const struct replica_server *server)
{
    const struct replica_peer *peer = replica_peer_of((struct replica *)(uintptr_t)replica, server->raft_id);
    uint64_t last = log_last_index(replica->log);
    raft_index match = 0;
    (void)raft_match_index(&replica->raft, server->raft_id, &match);
    unsigned log_percent = (unsigned)(100 * match / last);
    unsigned percent = peer != NULL && peer->stream != NULL ? replica_stream_percent(peer) : log_percent;
    return percent > 99 ? 99 : percent;
}

/* A node that was moved still answers at its former address for a moment, also if the new one is wrong. */
static bool answers_as_configured(const struct replica *replica, const struct replica_peer *peer)
{
    return answers(replica, peer) && strcspn(peer->address, " ") == strlen(peer->dialed) &&
           strncmp(peer->address, peer->dialed, strlen(peer->dialed)) == 0;
}

/* Whether those who answer are a majority without `server`. If it `stays` a member, the majority is as large as before. */
static bool can_spare(const struct replica *replica, const struct replica_server *server, bool stays)
{
    unsigned voters = 0;
    unsigned there = 0;
    for (unsigned i = 0; i < replica->servers_count; i++) {
        const struct replica_server *other = &replica->servers[i];
        if (other->role == RAFT_VOTER && other->node_id != server->node_id) {
            voters++;
            there += other->raft_id == replica->raft_id ||
                     answers_as_configured(replica, replica_peer_of((struct replica *)(uintptr_t)replica, other->raft_id));
        }
    }
    return there > (stays ? replica->voters_count : voters) / 2;
}

static enum replica_change_result progress(const struct replica *replica, const struct replica_server *server,
                                            const struct replica_peer *peer, struct replica_member_change *change)
{
    raft_index match = 0;
    (void)raft_match_index(&replica->raft, server->raft_id, &match);
    bool has_its_vote = server->role == RAFT_VOTER && replica->raft.configuration_uncommitted_index == 0 &&
                        match >= replica->change.index; /* and it knows */
    if (change->incarnation <= ASKED || can_spare(replica, server, true)) { /* P9 */
        change->incarnation = server->raft_id;
    }
    change->percent = 100;
    if (server->raft_id == replica->raft_id || (has_its_vote && answers(replica, peer))) {
        return REPLICA_CHANGE_DONE;
    }
    change->percent = replica_join_percent(replica, server);
    return REPLICA_CHANGE_UNDER_WAY;
}

/* Whether a new directory has come that the configuration does not have. */
static bool has_newcomer(const struct replica *replica, const struct replica_peer *peer)
{
    return peer != NULL && peer->newcomer_ms != 0 && replica->now_ms <= peer->newcomer_ms + NEWCOMER_MS &&
           replica_server_find(replica, peer->newcomer.incarnation) == NULL;
}

/* Why the change cannot begin; NULL: it can. */
static const char *find_obstacle(const struct replica *replica, const struct replica_server *lost,
                                 const struct replica_peer *peer)
{
    const struct replica_server *other = find_joining(replica);
    if (lost->node_id == replica->config.node_id) {
        return "this node leads the cluster, so its data directory is not lost";
    }
    if (answers(replica, peer)) {
        return "the node answers with the data directory that the cluster knows; only a lost directory is replaced";
    }
    if (!has_newcomer(replica, peer)) {
        return "no new data directory has come: start lockstepd on that node with an empty data directory and its "
               "former settings, then run this command again";
    }
    if (replica->metadata.formation_id == 0) {
        return "the cluster has no formation id yet: run lockstep cluster upgrade, then run this command again";
    }
    if (other != NULL && other->node_id != lost->node_id) {
        return "another node is being replaced: wait until lockstep cluster status shows that it votes";
    }
    return replica->servers_count >= WIRE_SERVERS_MAX ? "the cluster has too many members" : NULL;
}

static enum replica_change_result let_join(struct replica *replica, const struct replica_member *member,
                                            const struct replica_peer *peer, struct replica_member_change *change)
{
    change->percent = 0;
    if (may_change(replica)) {
        change->incarnation = peer->newcomer.incarnation;
        add(replica, member, change->incarnation);
        replica_pump(replica);
    }
    return REPLICA_CHANGE_UNDER_WAY; /* else the next call begins it */
}

static enum replica_change_result replace(struct replica *replica, const struct replica_server *server,
                                           struct replica_member_change *change)
{
    const struct replica_peer *peer = replica_peer_find(replica, change->node_id);
    bool has_begun = change->incarnation == server->raft_id || (is_joined(server) && server->role == RAFT_STANDBY);
    bool is_lost_again = has_newcomer(replica, peer) && !answers(replica, peer);
    if (has_begun && !is_lost_again) {
        return progress(replica, server, peer, change);
    }
    if (has_newcomer(replica, peer) && answers(replica, peer) &&
        replica->now_ms <= peer->newcomer_since_ms + replica->config.election_timeout_ms) {
        return REPLICA_CHANGE_UNDER_WAY; /* the last answer may be from before the loss */
    }
    const char *obstacle = find_obstacle(replica, server, peer);
    if (obstacle != NULL) {
        return refuse(change, obstacle);
    }
    if (!peer->newcomer_met_us) { /* P7 */
        return replica->now_ms <= peer->newcomer_since_ms + ANSWER_MS
                   ? REPLICA_CHANGE_UNDER_WAY
                   : refuse(change, "the new data directory has come, but this node cannot connect to the node's address: correct it, "
                                    "or run lockstep cluster move, then run this command again");
    }
    const struct replica_member member = member_of(server);
    return let_join(replica, &member, peer, change);
}

/* ---- add, remove, move ---- */

static bool is_address_used(const struct replica *replica, const struct replica_member_change *change)
{
    for (unsigned i = 0; i < replica->servers_count; i++) {
        const struct replica_member member = member_of(&replica->servers[i]);
        if (member.node_id != change->node_id && (strcmp(member.peer_address, change->peer_address) == 0 ||
                                                       strcmp(member.client_address, change->client_address) == 0)) {
            return true;
        }
    }
    return false;
}

/* P8 */
static bool has_other_addresses(const struct replica_peer *peer, struct replica_member_change *change)
{
    const char *own = peer->newcomer_address, *space = strchr(own, ' ');
    if (space == NULL || strcasecmp(own, peer->address) == 0) {
        return false;
    }
    (void)snprintf(change->why, sizeof change->why,
                   "correct the addresses here or in peers of the new node, which has %" PRIu64 "=%.*s/%s",
                   change->node_id, (int)(space - own), own, space + 1);
    return true;
}

/* The leader connects to the given address before it changes anything. So a wrong address does no harm. */
static enum replica_change_result add_node(struct replica *replica, struct replica_member_change *change)
{
    const struct replica_server *server = replica_newest_server(replica, change->node_id);
    struct replica_peer *peer = replica_peer_find(replica, change->node_id);
    struct replica_member member = {.node_id = change->node_id};
    char address[WIRE_ADDRESS_BYTES_MAX + 1];
    if (server != NULL) {
        bool asked = change->incarnation == server->raft_id || server->role == RAFT_STANDBY;
        return asked ? replace(replica, server, change) /* it may have lost its directory in the meantime */
                     : refuse(change, "the cluster has a member with this node-id; lockstep cluster status shows them");
    }
    if (replica->servers_count >= REPLICA_MEMBERS_MAX) {
        return refuse(change, "the cluster has too many members");
    }
    if (is_address_used(replica, change)) {
        return refuse(change, "another member has this address");
    }
    if (find_joining(replica) != NULL) {
        return refuse(change, "another node joins: wait until lockstep cluster status shows that it votes");
    }
    change->incarnation = change->incarnation == 0 ? ASKED : change->incarnation;
    memcpy(member.peer_address, change->peer_address, sizeof member.peer_address);
    memcpy(member.client_address, change->client_address, sizeof member.client_address);
    (void)snprintf(address, sizeof address, "%s %s", member.peer_address, member.client_address);
    if (peer == NULL || strcmp(peer->address, address) != 0) {
        if (peer != NULL) {
            replica_visitor_forget(replica, peer);
        }
        peer = replica_visitor(replica, member.node_id, address);
        return peer == NULL ? refuse(change, "too many nodes ask this one: run the command again in ten seconds")
                            : REPLICA_CHANGE_UNDER_WAY;
    }
    if (has_newcomer(replica, peer) && has_other_addresses(peer, change)) {
        return REPLICA_CHANGE_REFUSED;
    }
    if (has_newcomer(replica, peer) && peer->newcomer_met_us) { /* P7 */
        return let_join(replica, &member, peer, change);
    }
    return replica->now_ms <= peer->visit_ms + ANSWER_MS
               ? REPLICA_CHANGE_UNDER_WAY
               : refuse(change, "no new node answers at this address: start lockstepd there with this node-id, an empty data "
                                     "directory, and the members and itself in peers; then run this command again");
}

static bool others_have_stored(const struct replica *replica, const struct replica_server *server, uint64_t index)
{
    unsigned voters = 0;
    unsigned there = 0;
    for (unsigned i = 0; i < replica->servers_count; i++) {
        const struct replica_server *other = &replica->servers[i];
        raft_index match = 0;
        if (other->role == RAFT_VOTER && other->node_id != server->node_id) {
            (void)raft_match_index(&replica->raft, other->raft_id, &match);
            voters++;
            there += other->raft_id == replica->raft_id || match >= index;
        }
    }
    return there > voters / 2;
}

/* P10. If something has come between, the next request begins again. */
static void continue_removal(struct replica *replica)
{
    if (replica->removal.raft_id == 0) {
        return;
    }
    const struct replica_server *server = replica_server_find(replica, replica->removal.raft_id);
    if (server == NULL || replica->removal.term != replica->raft.current_term || !may_change(replica) ||
        !can_spare(replica, server, false)) {
        replica->removal.raft_id = 0;
    } else if (others_have_stored(replica, server, replica->removal.index)) {
        replica->removal.raft_id = 0;
        change_role(replica, server, RAFT_SPARE);
    }
}

static enum replica_change_result remove_node(struct replica *replica, const struct replica_server *server,
                                               struct replica_member_change *change)
{
    static const uint8_t barrier[8];
    change->percent = 0;
    change->incarnation = server->raft_id;
    if (!can_spare(replica, server, false)) {
        replica->removal.raft_id = replica->removal.raft_id == server->raft_id ? 0 : replica->removal.raft_id;
        return refuse(change, "the other members that answer are no majority: start them first");
    }
    if (server->raft_id == replica->raft_id) {
        (void)replica_transfer(replica, (struct local_time){replica->now_ms}, 0); /* the next leader removes this node */
        return REPLICA_CHANGE_UNDER_WAY;
    }
    if (replica->removal.raft_id == 0 && may_change(replica) &&
        replica_submit_one(replica, LOG_BARRIER, barrier, sizeof barrier)) {
        replica->removal.raft_id = server->raft_id;
        replica->removal.term = replica->raft.current_term;
        replica->removal.index = log_last_index(replica->log);
        continue_removal(replica);
        replica_pump(replica);
    }
    return REPLICA_CHANGE_UNDER_WAY;
}

static enum replica_change_result move_node(struct replica *replica, const struct replica_server *server,
                                             struct replica_member_change *change)
{
    const struct replica_member before = member_of(server);
    struct replica_member member = before;
    memcpy(member.peer_address, change->peer_address, sizeof member.peer_address);
    memcpy(member.client_address, change->client_address, sizeof member.client_address);
    if (strcmp(before.peer_address, member.peer_address) == 0 && strcmp(before.client_address, member.client_address) == 0) {
        change->percent = 100;
        return replica->raft.configuration_uncommitted_index == 0 ? REPLICA_CHANGE_DONE : REPLICA_CHANGE_UNDER_WAY;
    }
    if (is_address_used(replica, change)) {
        return refuse(change, "another member has this address");
    }
    if (replica->voters_count > 1 && !can_spare(replica, server, true)) { /* nobody needs to reach the only one */
        return refuse(change, replica->voters_count == 2
                                  ? "one of two members is no majority: remove this node, and add it with its new addresses"
                                  : "the other members that answer are no majority: start them first");
    }
    if (replica->voters_count > 1 && server->raft_id == replica->raft_id) {
        /* Clients and followers would look for the leader where it does not listen yet. */
        (void)replica_transfer(replica, (struct local_time){replica->now_ms}, 0);
        return REPLICA_CHANGE_UNDER_WAY;
    }
    if (may_change(replica)) {
        change_address(replica, server, &member);
        replica_pump(replica);
    }
    return REPLICA_CHANGE_UNDER_WAY;
}

enum replica_change_result replica_change_members(struct replica *replica, struct local_time now,
                                            struct replica_member_change *change)
{
    replica_time(replica, now);
    if (!replica_leads(replica) || !replica->serving) {
        return REPLICA_CHANGE_NOT_LEADER;
    }
    if (change->kind == REPLICA_ADD) {
        return add_node(replica, change);
    }
    const struct replica_server *server = replica_newest_server(replica, change->node_id);
    if (server == NULL && change->kind == REPLICA_REMOVE && change->incarnation != 0) {
        change->percent = 100;
        return replica->raft.configuration_uncommitted_index == 0 ? REPLICA_CHANGE_DONE : REPLICA_CHANGE_UNDER_WAY;
    }
    if (server == NULL) {
        return refuse(change, "the cluster has no member with this node-id; lockstep cluster status shows them");
    }
    switch (change->kind) {
    case REPLICA_REMOVE:
        return remove_node(replica, server, change);
    case REPLICA_MOVE:
        return move_node(replica, server, change);
    default:
        return replace(replica, server, change);
    }
}
