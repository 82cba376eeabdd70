/* A new cluster ends the old one. So the old one must be gone, or the operator must ask for its end.
 *
 *  Q1  Only a failed connection or a timeout is no answer. An answer that cannot be understood
 *      counts like a serving leader.
 *  Q2  A node that answers only at its peer address counts like one, too: a firewall may hide the
 *      clients' port, and the notices would still reach it.
 *  Q3  A node without a leader is asked until an election would be over.
 *  Q4  A node of another formation counts also without a leader. The state is not of its cluster,
 *      which may be the result of an earlier restore.
 *  Q5  A cluster that serves is ended as a whole, or not at all. Members that get no notice could be
 *      a majority of it. */
#include "node/recovery/old_cluster.h"

#include <stdio.h>
#include <string.h>
#include <uv.h>

#include "common/assert.h"

enum { PAUSE_MS = 250, ELECTION_MARGIN_MS = 1000 };

static void list_one(struct old_cluster *old, const struct replica_member *member)
{
    for (unsigned i = 0; i < old->count; i++) {
        const struct replica_member *known = old->nodes[i].member;
        if (strcmp(known->peer_address, member->peer_address) == 0 &&
            strcmp(known->client_address, member->client_address) == 0) {
            return;
        }
    }
    LOCKSTEP_ASSERT(old->count < OLD_NODES_MAX);
    old->nodes[old->count++] = (struct old_node){.member = member};
}

void old_cluster_list(struct old_cluster *old, const struct former_state *state, const struct config *config)
{
    old->formation_id = fsm_formation_id(state->fsm);
    old->count = 0;
    for (unsigned i = 0; i < state->members_count; i++) {
        list_one(old, &state->members[i]);
    }
    for (unsigned i = 0; i < config->peers.count; i++) {
        list_one(old, &config->peers.members[i]);
    }
}

/* ---- asking ---- */

/* Probe 2i goes to the client address of node i, and the next one to its peer address. */
static void take_replies(struct old_cluster *old, const struct member_probe *probes)
{
    for (size_t i = 0; i < old->count; i++) {
        struct member_reply *reply = &old->nodes[i].reply;
        *reply = probes[2 * i].reply;
        if (reply->answer < MEMBER_PRESENT && probes[2 * i + 1].reply.answer >= MEMBER_PRESENT) { /* Q2 */
            reply->answer = MEMBER_UNCLEAR;
            (void)snprintf(reply->why, sizeof reply->why, "it answers only at its peer address");
        }
    }
}

/* Keep only the client probes with this answer. @return whether there is one. */
static bool select_probes(const struct old_cluster *old, struct member_probe *probes, enum member_answer answer)
{
    bool found = false;
    for (size_t i = 0; i < old->count; i++) {
        bool fits = probes[2 * i].reply.answer == answer;
        probes[2 * i].address = fits ? old->nodes[i].member->client_address : NULL;
        probes[2 * i + 1].address = NULL;
        found = found || fits;
    }
    return found;
}

/* Without the CA, a node that requires TLS answers so, which is enough for Q1. */
static struct tls_credentials *load_ca(const struct config *config)
{
    char message[TLS_MESSAGE_BYTES];
    if (config->tls == CONFIG_TLS_OFF) {
        return NULL;
    }
    struct tls_credentials *credentials =
        tls_credentials_load(&(struct tls_files){.ca = config->tls_ca.text}, NULL, message);
    if (credentials == NULL) {
        (void)fprintf(stderr, "lockstepd: warning: %s\n", message);
    }
    return credentials;
}

static void ask(struct old_cluster *old, struct member_probe *probes, uint64_t cluster_id,
                const struct config *config, struct tls_credentials *credentials)
{
    member_probes_run(probes, 2 * old->count, cluster_id, credentials);
    if (credentials != NULL && config->tls != CONFIG_TLS_REQUIRE && select_probes(old, probes, MEMBER_UNCLEAR)) {
        member_probes_run(probes, 2 * old->count, cluster_id, NULL);
    }
    take_replies(old, probes);
}

void old_cluster_greet(struct old_cluster *old, uint64_t cluster_id, const struct config *config)
{
    struct member_probe probes[2 * OLD_NODES_MAX];
    struct tls_credentials *credentials = load_ca(config);
    for (size_t i = 0; i < old->count; i++) {
        const struct replica_member *member = old->nodes[i].member;
        probes[2 * i] = (struct member_probe){.address = member->client_address};
        probes[2 * i + 1] = (struct member_probe){.address = member->peer_address, .is_peer_port = true};
    }
    ask(old, probes, cluster_id, config, credentials);
    uint64_t left_ms = 2 * config->election_timeout + ELECTION_MARGIN_MS;
    for (; left_ms >= PAUSE_MS && old_cluster_obstacle(old) == NULL && select_probes(old, probes, MEMBER_PRESENT);
         left_ms -= PAUSE_MS) {
        uv_sleep(PAUSE_MS); /* Q3 */
        ask(old, probes, cluster_id, config, credentials);
    }
    tls_credentials_unref(credentials);
}

/* ---- judging ---- */

const struct old_node *old_cluster_obstacle(const struct old_cluster *old)
{
    const struct old_node *found = NULL;
    for (unsigned i = 0; i < old->count; i++) {
        const struct member_reply *reply = &old->nodes[i].reply;
        bool is_other = reply->formation_id != 0 && reply->formation_id != old->formation_id; /* Q4 */
        if ((reply->answer >= MEMBER_UNCLEAR || is_other) && (found == NULL || reply->answer > found->reply.answer)) {
            found = &old->nodes[i];
        }
    }
    return found;
}

static bool is_listed(const struct old_cluster *old, const char *client_address)
{
    for (unsigned i = 0; i < old->count; i++) {
        if (strcmp(old->nodes[i].member->client_address, client_address) == 0) {
            return true;
        }
    }
    return false;
}

/* Q5 */
bool old_cluster_can_be_told(const struct old_cluster *old, char *message, size_t message_size)
{
    for (unsigned i = 0; i < old->count; i++) {
        const struct member_reply *reply = &old->nodes[i].reply;
        if (reply->answer == MEMBER_SERVES && reply->is_first_release) {
            (void)snprintf(message, message_size,
                           "the node at %s runs version 0.1, which cannot be told to stop. Nothing was changed: "
                           "stop the old nodes yourself",
                           old->nodes[i].member->client_address);
            return false;
        }
        for (unsigned k = 0; reply->answer == MEMBER_SERVES && k < reply->members_count; k++) {
            if (!is_listed(old, reply->members[k])) {
                (void)snprintf(message, message_size,
                               "the running cluster has a member at %s, which is neither in this state nor in peers, "
                               "and cannot be told to stop. Nothing was changed: stop the old nodes yourself",
                               reply->members[k]);
                return false;
            }
        }
    }
    return true;
}
