/* The configuration as the replica uses it: a place per other node-id, its address told to the link, and whose frames count
 * there. Follows raft's newest configuration; replica_replace.c changes it.
 *
 * Raft's id of a member is its node-id. But a directory that took the place of a lost one has its incarnation as id, so that raft
 * never takes the one for the other. While it catches up, both are in the configuration. The later one has the address.
 *
 *  B1  An answer is counted for the directory that gave it: raft hears of it under the id of who introduced itself on that stream.
 *  B2  A node that was down during a change has an old configuration, and must still follow a leader that it does not know. So it
 *      accepts a directory of its own formation that has applied a later configuration.
 *  B3  Only a node that has applied the configuration without a directory tells it that it was replaced or removed. Any other list
 *      may be old.
 *  B4  For B2 and B3, a node that is not a member has a place while it sends frames. The answers go to the address that it names.
 *  B5  A member takes the place of a node that is none. Only a node that is not a member itself can lack a place for one, while it
 *      reads an old configuration in the log of a leader that is not in it.
 *  B6  The stream from a node may outlive its place. A later place has not seen the introduction on that stream, so the stream is
 *      closed, and the node introduces itself again. It has made no mistake. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/replica/replica_internal.h"

enum { VISIT_MS = 10000 };

void replica_members_decode(const void *data, size_t size, struct raft_configuration *ret_configuration)
{
    struct raft_buffer buffer = {.base = (void *)(uintptr_t)data, .len = size};
    LOCKSTEP_ASSERT(wire_configuration_valid(data, size));
    int rv = raft_configuration_decode(&buffer, ret_configuration);
    LOCKSTEP_ASSERT(rv == 0);
}

bool replica_member_parse(const struct raft_server *server, struct replica_member *ret_member)
{
    const char *client = strchr(server->address, ' ');
    memset(ret_member, 0, sizeof *ret_member);
    ret_member->node_id = server->id;
    ret_member->voter = server->role == RAFT_VOTER;
    if (client == NULL) {
        return false;
    }
    size_t peer_size = (size_t)(client++ - server->address), client_size = strcspn(client, " ");
    if (peer_size > REPLICA_ADDRESS_BYTES_MAX || client_size > REPLICA_ADDRESS_BYTES_MAX) {
        return false;
    }
    memcpy(ret_member->peer_address, server->address, peer_size);
    memcpy(ret_member->client_address, client, client_size);
    if (client[client_size] == ' ') {
        ret_member->node_id = strtoull(client + client_size + 1, NULL, 10);
    }
    return ret_member->node_id != 0;
}

struct replica_peer *replica_peer_find(struct replica *replica, uint64_t node_id)
{
    for (unsigned i = 0; i < REPLICA_MEMBERS_MAX; i++) {
        if (replica->peers[i].node_id == node_id && node_id != 0) {
            return &replica->peers[i];
        }
    }
    return NULL;
}

struct replica_peer *replica_peer_of(struct replica *replica, uint64_t raft_id)
{
    for (unsigned i = 0; i < REPLICA_MEMBERS_MAX; i++) {
        if (replica->peers[i].node_id != 0 && replica->peers[i].raft_id == raft_id) {
            return &replica->peers[i];
        }
    }
    return NULL;
}

/* ---- the newest configuration ---- */

const struct replica_server *replica_server_find(const struct replica *replica, uint64_t raft_id)
{
    for (unsigned i = 0; i < replica->servers_count; i++) {
        if (replica->servers[i].raft_id == raft_id) {
            return &replica->servers[i];
        }
    }
    return NULL;
}

const struct replica_server *replica_newest_server(const struct replica *replica, uint64_t node_id)
{
    for (unsigned i = replica->servers_count; i-- > 0;) {
        if (replica->servers[i].node_id == node_id) {
            return &replica->servers[i];
        }
    }
    return NULL;
}

bool replica_is_superseded(const struct replica *replica, const struct replica_server *server)
{
    return replica_newest_server(replica, server->node_id) != server;
}

uint64_t replica_node_of(const struct replica *replica, uint64_t raft_id)
{
    const struct replica_server *server = replica_server_find(replica, raft_id);
    if (raft_id == replica->raft_id) {
        return replica->config.node_id;
    }
    for (unsigned i = 0; i < REPLICA_MEMBERS_MAX; i++) {
        if (replica->peers[i].node_id != 0 && replica->peers[i].raft_id == raft_id) {
            return replica->peers[i].node_id; /* it may be a leader that we have not heard of */
        }
    }
    return server == NULL ? 0 : server->node_id;
}

/* ---- whose frames count ---- */

uint64_t replica_known_incarnation(const struct replica *replica, uint64_t node_id)
{
    for (unsigned i = 0; i < replica->metadata.known_count; i++) {
        if (replica->metadata.known[i].node_id == node_id) {
            return replica->metadata.known[i].incarnation;
        }
    }
    return 0;
}

static bool is_committed(const struct replica *replica, uint64_t raft_id)
{
    struct raft_configuration configuration;
    bool found = false;
    if (replica->change.size == 0) {
        return false;
    }
    replica_members_decode(replica->change.data, replica->change.size, &configuration);
    for (unsigned i = 0; i < configuration.n; i++) {
        found = found || configuration.servers[i].id == raft_id;
    }
    raft_configuration_close(&configuration);
    return found;
}

bool replica_is_of_formation(const struct replica *replica, uint64_t node_id, const struct replica_speaker *speaker)
{
    if (speaker->formation_id != 0 || replica->metadata.formation_id == 0) {
        return speaker->formation_id != 0 && speaker->formation_id == replica->metadata.formation_id;
    }
    return speaker->incarnation != 0 && speaker->incarnation == replica_known_incarnation(replica, node_id);
}

bool replica_accepts(const struct replica *replica, uint64_t node_id, const struct replica_speaker *speaker)
{
    const struct metadata *metadata = &replica->metadata;
    uint64_t raft_id = speaker->joined ? speaker->incarnation : node_id;
    bool is_of_formation = speaker->formation_id != 0 && speaker->formation_id == metadata->formation_id;
    if (!metadata->formed || speaker->incarnation == 0) {
        return false;
    }
    if (replica_server_find(replica, raft_id) != NULL || is_committed(replica, raft_id)) {
        return speaker->joined || speaker->incarnation == replica_known_incarnation(replica, node_id) ||
               (metadata->joined_index != 0 && is_of_formation); /* a directory that has joined knows no incarnations */
    }
    return is_of_formation && speaker->configuration_index > replica->change.index &&
           speaker->configuration_index >= metadata->joined_index; /* B2 */
}

void replica_peer_judge(struct replica *replica, struct replica_peer *peer)
{
    const struct replica_server *newest = replica_newest_server(replica, peer->node_id);
    uint64_t raft_id = newest == NULL ? peer->node_id : newest->raft_id;
    peer->accepted = replica_accepts(replica, peer->node_id, &peer->speaker);
    if (peer->accepted) {
        raft_id = peer->speaker.joined ? peer->speaker.incarnation : peer->node_id; /* B1 */
    }
    if (peer->raft_id != raft_id) {
        replica_stream_end(peer, "another data directory has its place");
        replica_feed_drop(peer);
        replica_reads_forget(replica, peer);
        peer->needed = peer->raced = false;
        peer->match_seen = peer->match_stuck_ms = peer->snapshot_given = 0;
    }
    const struct replica_server *server = replica_server_find(replica, raft_id);
    peer->raft_id = raft_id;
    peer->voter = server != NULL && server->role == RAFT_VOTER;
}

/* ---- places ---- */

bool replica_was_forgotten(const struct replica *replica, uint64_t node_id)
{
    bool found = false;
    for (unsigned i = 0; i < REPLICA_MEMBERS_MAX; i++) {
        found = found || replica->forgotten[i] == node_id;
    }
    return found;
}

static void peer_remove(struct replica *replica, struct replica_peer *peer)
{
    uint64_t generation = peer->feed_generation;
    if (peer->met && !replica_was_forgotten(replica, peer->node_id)) {
        replica->forgotten[replica->forgotten_count++ % REPLICA_MEMBERS_MAX] = peer->node_id;
    }
    replica_stream_end(peer, "the member was removed");
    replica_reads_forget(replica, peer);
    replica_feed_drop(peer);
    replica->link->ops->set_peer(replica->link, peer->node_id, NULL);
    memset(peer, 0, sizeof *peer);
    peer->replica = replica;
    peer->feed_generation = generation + 1; /* A read of the log may still be under way for this place. */
}

static bool is_leader(const struct replica *replica, const struct replica_peer *peer)
{
    const struct raft *raft = &replica->raft;
    return replica->raft_made && raft->state == RAFT_FOLLOWER && raft->follower_state.current_leader.id == peer->raft_id;
}

/* B5. A free place, or that of the node which is no member and was silent for longest. NULL: there is none. */
static struct replica_peer *find_place(struct replica *replica)
{
    struct replica_peer *found = NULL;
    for (unsigned i = 0; i < REPLICA_MEMBERS_MAX; i++) {
        struct replica_peer *peer = &replica->peers[i];
        if (peer->node_id == 0) {
            return peer;
        }
        bool may_leave = replica_newest_server(replica, peer->node_id) == NULL && !is_leader(replica, peer);
        if (may_leave && (found == NULL || peer->heard_ms < found->heard_ms)) {
            found = peer;
        }
    }
    if (found != NULL) {
        peer_remove(replica, found);
    }
    return found;
}

static struct replica_peer *peer_add(struct replica *replica, uint64_t node_id)
{
    struct replica_peer *peer = find_place(replica);
    if (peer != NULL) {
        uint64_t generation = peer->feed_generation;
        *peer = (struct replica_peer){.replica = replica, .node_id = node_id, .feed_generation = generation};
    }
    return peer;
}

static void peer_set(struct replica *replica, const struct replica_server *server)
{
    struct replica_peer *peer = replica_peer_find(replica, server->node_id);
    if (peer == NULL) {
        peer = peer_add(replica, server->node_id);
        if (peer == NULL) {
            return;
        }
        peer->raft_id = server->raft_id;
    }
    if (strcmp(peer->address, server->address) != 0) {
        replica_address_set(replica, peer, server->address);
        peer->newcomer_ms = 0; /* a directory that still waits introduces itself again */
    }
}

/* Called after each append. */
static bool is_unchanged(const struct replica *replica, const struct raft_configuration *configuration)
{
    bool same = configuration->n == replica->servers_count;
    for (unsigned i = 0; same && i < configuration->n; i++) {
        const struct raft_server *server = &configuration->servers[i];
        const struct replica_server *known = &replica->servers[i];
        same = server->id == known->raft_id && server->role == known->role && strcmp(server->address, known->address) == 0;
    }
    return same;
}

static void take_server(struct replica *replica, const struct raft_server *from)
{
    struct replica_member member;
    struct replica_server *server = &replica->servers[replica->servers_count++];
    bool parsed = replica_member_parse(from, &member);
    LOCKSTEP_ASSERT(parsed);
    *server = (struct replica_server){.raft_id = from->id, .node_id = member.node_id, .role = from->role};
    memcpy(server->address, from->address, strlen(from->address) + 1);
    replica->voters_count += from->role == RAFT_VOTER;
    if (from->id == replica->raft_id) {
        replica->listed = true;
        replica->voter = from->role == RAFT_VOTER;
    }
}

void replica_members_set(struct replica *replica, const struct raft_configuration *configuration)
{
    LOCKSTEP_ASSERT(configuration->n <= WIRE_SERVERS_MAX);
    if (configuration->n == 0 || is_unchanged(replica, configuration)) {
        return; /* A node that joins has no configuration before its first entry, and keeps the list of its settings. */
    }
    replica->voters_count = replica->servers_count = 0;
    replica->voter = replica->listed = false;
    for (unsigned i = 0; i < configuration->n; i++) {
        take_server(replica, &configuration->servers[i]);
    }
    for (unsigned i = 0; i < configuration->n; i++) {
        const struct replica_server *server = &replica->servers[i];
        if (server->node_id == replica->config.node_id) {
            size_t size = strcspn(server->address, " ") + 1;
            replica->address_changed |= strncmp(replica->address, server->address, size) != 0;
            memcpy(replica->address, server->address, strlen(server->address) + 1);
        } else if (!replica_is_superseded(replica, server)) {
            peer_set(replica, server);
        }
    }
    for (unsigned i = 0; i < REPLICA_MEMBERS_MAX; i++) {
        struct replica_peer *peer = &replica->peers[i];
        if (peer->node_id != 0) {
            replica_peer_judge(replica, peer);
            peer->visit_ms = replica->now_ms;
        }
    }
}

/* ---- who is no member ---- */

struct replica_peer *replica_visitor(struct replica *replica, uint64_t node_id, const char *address)
{
    struct replica_member member;
    const struct raft_server server = {.id = node_id, .address = (char *)(uintptr_t)address};
    unsigned used = 0;
    for (unsigned i = 0; i < REPLICA_MEMBERS_MAX; i++) {
        used += replica->peers[i].node_id != 0;
    }
    if (used == REPLICA_MEMBERS_MAX || node_id == replica->config.node_id || !replica_member_parse(&server, &member)) {
        return NULL;
    }
    struct replica_peer *peer = peer_add(replica, node_id); /* there is room */
    peer->raft_id = node_id;
    peer->visit_ms = replica->now_ms;
    replica_address_set(replica, peer, address);
    return peer;
}

struct replica_peer *replica_visitor_introduced(struct replica *replica, uint64_t node_id, const void *frame, size_t size)
{
    struct wire_frame decoded;
    char address[WIRE_ADDRESS_BYTES_MAX + 1] = "";
    bool is_introduction = wire_decode(frame, size, &decoded) == NULL && decoded.kind == WIRE_INTRODUCTION;
    if (!is_introduction || !decoded.introduction.formed || decoded.introduction.address_size == 0) {
        return NULL;
    }
    const struct replica_speaker speaker = {.incarnation = decoded.introduction.incarnation,
                                            .formation_id = decoded.introduction.formation_id};
    if (!replica_is_of_formation(replica, node_id, &speaker)) {
        return NULL;
    }
    memcpy(address, decoded.introduction.address, decoded.introduction.address_size);
    return replica_visitor(replica, node_id, address);
}

void replica_visitor_forget(struct replica *replica, struct replica_peer *peer)
{
    LOCKSTEP_ASSERT(replica_newest_server(replica, peer->node_id) == NULL);
    peer_remove(replica, peer);
}

void replica_visitors_tick(struct replica *replica)
{
    for (unsigned i = 0; i < REPLICA_MEMBERS_MAX; i++) {
        struct replica_peer *peer = &replica->peers[i];
        uint64_t last_ms = peer->heard_ms > peer->visit_ms ? peer->heard_ms : peer->visit_ms;
        if (peer->node_id != 0 && replica->servers_count > 0 && replica_newest_server(replica, peer->node_id) == NULL &&
            replica->now_ms > last_ms + VISIT_MS) {
            peer_remove(replica, peer);
        }
    }
}

/* ---- the settings' list ---- */

static const struct replica_member *listed_member(const struct replica_config *config, uint64_t node_id)
{
    for (unsigned i = 0; i < config->bootstrap_count; i++) {
        if (config->bootstrap[i].node_id == node_id) {
            return &config->bootstrap[i];
        }
    }
    return NULL;
}

/* The first thing in which the list of the settings differs. @return false if there is none. */
static bool difference(const struct replica_config *config, const struct raft_configuration *configuration,
                       char *ret_text, size_t size)
{
    bool found[REPLICA_MEMBERS_MAX] = {false};
    for (unsigned i = 0; i < configuration->n; i++) {
        struct replica_member member;
        (void)replica_member_parse(&configuration->servers[i], &member);
        const struct replica_member *listed = listed_member(config, member.node_id);
        if (listed == NULL) {
            (void)snprintf(ret_text, size, "node %" PRIu64 " is not in it", member.node_id);
            return true;
        }
        found[listed - config->bootstrap] = true;
        if (strcmp(listed->peer_address, member.peer_address) != 0 ||
            strcmp(listed->client_address, member.client_address) != 0) {
            (void)snprintf(ret_text, size, "it has node %" PRIu64 " at \"%s %s\" and not at \"%s %s\"", member.node_id,
                           listed->peer_address, listed->client_address, member.peer_address, member.client_address);
            return true;
        }
    }
    for (unsigned i = 0; i < config->bootstrap_count; i++) {
        if (!found[i]) {
            (void)snprintf(ret_text, size, "it has node %" PRIu64 " too", config->bootstrap[i].node_id);
            return true;
        }
    }
    return false;
}

/* Before the cluster is formed the list of the settings is not taken either: another node may have formed it already, with the
 * list that this node was begun with as entry 1, and two nodes must never have different entries under one index and term. */
void replica_members_compare(const struct replica *replica, const struct replica_config *config,
                             const struct raft_configuration *configuration)
{
    char what[2 * WIRE_ADDRESS_BYTES_MAX + 128];
    if (config->bootstrap_made_up || config->bootstrap_count == 0 ||
        !difference(config, configuration, what, sizeof what)) {
        return;
    }
    if (replica->metadata.formed) {
        replica_log(
            replica, LOGGER_WARNING,
            "the setting peers differs from the members of the cluster and is not used; correct it: %s",
            what);
    } else {
        replica_log(
            replica, LOGGER_WARNING,
            "the setting peers differs from the list that this data directory was created with, and is not used; if "
            "it is right and the cluster has never granted a lock, stop this node, empty its directory and start it "
            "again: %s",
            what);
    }
}
