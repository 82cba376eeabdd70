/* See survey.h. Each node is asked by a probe: a driver of its own with a core that stays with one address, on the same
 * loop. The first probes go to the endpoints; each answer may name members that nobody has asked yet: they are asked at once, so
 * that an endpoint which is silent does not use up the time for them.
 *
 *   S1  One cluster is shown: that of the first endpoint in the client's list that answers. An endpoint that answers for another
 *       is shown as one that did not answer, and the members that it named are not shown, although some may have been asked.
 *   S2  Who has not answered by the client's request timeout is not waited for, nor is the end of a probe's driver: that may
 *       wait for a name to be resolved.
 *
 * Everything here runs on the loop's thread, so that no lock is needed; a probe's answer comes within a turn of the probe's
 * driver, where it only copies and closes the probe. */
#include "client/c/api/survey.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/c/core/views.h"
#include "client/c/io/probe.h"

/* Until it is known which cluster is shown, each endpoint may name members of another. */
enum {
    MEMBERS_HEARD_MAX = LOCKSTEP_ENDPOINTS_MAX * PROTO_MEMBERS_MAX,
    ENTRIES_MAX = LOCKSTEP_ENDPOINTS_MAX + MEMBERS_HEARD_MAX
};

struct survey;

struct entry {
    struct survey *survey;
    struct probe probe;
    uint64_t named_by; /* the cluster that it was asked as a member of; 0: it is an endpoint of the list */
    struct lockstep_node_status node;
    struct lockstep_node_details details;
    uint64_t member_ids[PROTO_MEMBERS_MAX];
    char cluster_name[LOCKSTEP_CLUSTER_NAME_BYTES_MAX + 1];
};

struct member {
    uint64_t cluster_id; /* of the node that named it, */
    uint64_t formation_id; /* 0: not known */
    uint64_t node_id;
    uint64_t feature_level_max;
    bool voter;
    bool joins;
    uint32_t percent;
    bool told_by_leader; /* the two above: another node may have heard less */
    bool outdated;       /* says one that remembers */
    char peer_address[PROTO_ADDRESS_BYTES_MAX + 1];
    char client_address[PROTO_ADDRESS_BYTES_MAX + 1];
};

struct survey {
    struct driver_event begin;
    struct operation *operation;
    struct boot_time due; /* S2 */
    unsigned awaited;     /* answers that have not come */
    unsigned open;        /* probes whose driver is not closed */
    bool ended;           /* the operation has its answer, and may be gone */
    unsigned count;
    struct entry entries[ENTRIES_MAX];
    struct member members[MEMBERS_HEARD_MAX];
    unsigned members_count;
    uint64_t cluster_id; /* S1; 0: nobody has answered yet */
    bool wrong_cluster;
};

static void survey_end(struct survey *survey);

/* ---- one probe ---- */

/* Nodes of clusters that were set up under one name may have the same number. */
static bool may_be_one_formation(uint64_t one, uint64_t other)
{
    return one == 0 || other == 0 || one == other;
}

static bool is_named(const struct member *member, const struct proto_cluster_reply *cluster, uint64_t node_id)
{
    return member->node_id == node_id && member->cluster_id == cluster->cluster_id &&
           may_be_one_formation(member->formation_id, cluster->formation_id);
}

static void learn_joining(struct member *member, const struct proto_cluster_reply *cluster, const struct proto_member *from)
{
    bool leads = cluster->leader_id == cluster->node_id;
    member->outdated = member->outdated || from->outdated;
    if (leads || !member->told_by_leader) {
        member->joins = from->joins;
        member->percent = from->percent;
        member->told_by_leader = leads;
    }
}

static void learn_members(struct survey *survey, const struct proto_cluster_reply *cluster)
{
    for (uint32_t i = 0; i < cluster->members_count; i++) {
        const struct proto_member *from = &cluster->members[i];
        unsigned at = 0;
        while (at < survey->members_count && !is_named(&survey->members[at], cluster, from->node_id)) {
            at++;
        }
        if (at == survey->members_count && at < MEMBERS_HEARD_MAX) {
            struct member *member = &survey->members[survey->members_count++];
            member->cluster_id = cluster->cluster_id;
            member->formation_id = cluster->formation_id;
            member->node_id = from->node_id;
            member->voter = from->voter;
            view_text(from->peer_address, member->peer_address, sizeof(member->peer_address));
            view_text(from->client_address, member->client_address, sizeof(member->client_address));
        }
        if (at < survey->members_count) {
            learn_joining(&survey->members[at], cluster, from);
        }
        if (at < survey->members_count && from->feature_level_max > survey->members[at].feature_level_max) {
            survey->members[at].feature_level_max = from->feature_level_max;
        }
    }
}

static struct entry *entry_of(struct probe *probe)
{
    return (struct entry *)(void *)((char *)probe - offsetof(struct entry, probe));
}

static void describe_features(struct entry *entry, const struct proto_cluster_reply *cluster)
{
    entry->details = (struct lockstep_node_details){
        .formation_id = cluster->formation_id,
        .feature_level = cluster->feature_level,
        .feature_level_max = cluster->feature_level_max,
        .relayed_count = cluster->relayed_count,
        .members = entry->member_ids,
        .members_count = cluster->members_count,
    };
    for (uint32_t i = 0; i < cluster->members_count; i++) {
        entry->member_ids[i] = cluster->members[i].node_id;
    }
    view_text(cluster->cluster_name, entry->cluster_name, sizeof(entry->cluster_name));
}

static void on_answered(struct probe *probe, const struct lsc_outcome *outcome)
{
    struct survey *survey = entry_of(probe)->survey;
    struct lockstep_node_status *node = &entry_of(probe)->node;
    node->result = outcome->result;
    node->round_trip_ms = (int64_t)boot_until(probe->begun, driver_now(probe->driver));
    if (outcome->result == LOCKSTEP_OK && outcome->reply != NULL) {
        view_node(&outcome->reply->body.cluster, node);
        describe_features(entry_of(probe), &outcome->reply->body.cluster);
        learn_members(survey, &outcome->reply->body.cluster);
        return;
    }
    survey->wrong_cluster |= outcome->result == LOCKSTEP_WRONG_CLUSTER;
    const char *detail = outcome->detail[0] == '\0' ? lockstep_result_text(outcome->result) : outcome->detail;
    (void)snprintf(node->error, sizeof(node->error), "%.*s", (int)sizeof(node->error) - 1, detail);
}

static void reject(const struct survey *survey, struct lockstep_node_status *node)
{
    struct lockstep_node_status rejected = {.result = LOCKSTEP_WRONG_CLUSTER};
    memcpy(rejected.address, node->address, sizeof(rejected.address));
    (void)snprintf(rejected.error, sizeof(rejected.error),
                   "a node of cluster %" PRIu64 ", while the first endpoint that answered is of cluster %" PRIu64,
                   node->cluster_id, survey->cluster_id);
    *node = rejected;
}

/* S1, by the answers there are. Endpoints are asked first, and members only after one of them has answered: so it is one. */
static uint64_t first_cluster(const struct survey *survey)
{
    uint64_t cluster_id = 0;
    for (unsigned i = 0; i < survey->count && cluster_id == 0; i++) {
        cluster_id = survey->entries[i].node.cluster_id; /* 0 of one that has not answered */
    }
    return cluster_id;
}

/* S1, when all that were asked have answered or not. */
static void keep_one_cluster(struct survey *survey)
{
    survey->cluster_id = first_cluster(survey);
    for (unsigned i = 0; i < survey->count; i++) {
        struct lockstep_node_status *node = &survey->entries[i].node;
        if (node->result == LOCKSTEP_OK && node->cluster_id != survey->cluster_id) {
            reject(survey, node);
            survey->entries[i].details = (struct lockstep_node_details){0};
        }
    }
    unsigned kept = 0;
    for (unsigned i = 0; i < survey->members_count; i++) {
        if (survey->members[i].cluster_id == survey->cluster_id) {
            survey->members[kept++] = survey->members[i];
        }
    }
    survey->members_count = kept;
}

static struct entry *find_asked(struct survey *survey, const char *address)
{
    for (unsigned i = 0; i < survey->count; i++) {
        if (strcmp(survey->entries[i].node.address, address) == 0) {
            return &survey->entries[i];
        }
    }
    return NULL;
}

static bool has_answered(const struct survey *survey, const struct member *member)
{
    for (unsigned i = 0; i < survey->count; i++) {
        const struct lockstep_node_status *node = &survey->entries[i].node;
        if (node->result == LOCKSTEP_OK && node->node_id == member->node_id &&
            node->cluster_id == member->cluster_id &&
            may_be_one_formation(survey->entries[i].details.formation_id, member->formation_id)) {
            return true;
        }
    }
    return false;
}

static void ask(struct survey *survey, const char *address, uint64_t named_by);

/* Whom do the nodes of the cluster name that is still missing? */
static void ask_members(struct survey *survey)
{
    uint64_t cluster_id = first_cluster(survey);
    for (unsigned i = 0; i < survey->members_count; i++) {
        const struct member *member = &survey->members[i];
        if (member->cluster_id != cluster_id || has_answered(survey, member)) {
            continue;
        }
        struct entry *asked = find_asked(survey, member->client_address);
        if (asked == NULL) {
            ask(survey, member->client_address, cluster_id);
        } else if (asked->named_by != 0) {
            asked->named_by = cluster_id;
        }
    }
}

static void free_if_done(struct survey *survey)
{
    if (survey->ended && survey->open == 0) {
        free(survey);
    }
}

static void on_closed(struct probe *probe)
{
    struct survey *survey = entry_of(probe)->survey;
    survey->open--;
    free_if_done(survey);
}

static void on_ended(struct probe *probe)
{
    struct survey *survey = entry_of(probe)->survey;
    survey->awaited--;
    ask_members(survey);
    if (survey->awaited == 0) {
        survey_end(survey);
    }
}

/* What is left of the whole survey's time. */
static uint64_t time_left_ms(const struct survey *survey)
{
    struct driver *driver = survey->operation->driver;
    (void)pthread_mutex_lock(&driver->mutex);
    uint64_t left_ms = boot_until(driver_now(driver), survey->due);
    (void)pthread_mutex_unlock(&driver->mutex);
    return left_ms > 0 ? left_ms : 1;
}

static void ask(struct survey *survey, const char *address, uint64_t named_by)
{
    if (survey->count == ENTRIES_MAX) {
        return;
    }
    struct entry *entry = &survey->entries[survey->count++];
    (void)snprintf(entry->node.address, sizeof(entry->node.address), "%s", address);
    entry->survey = survey;
    entry->named_by = named_by;
    entry->probe.answered = on_answered;
    entry->probe.ended = on_ended;
    entry->probe.closed = on_closed;
    int result = probe_begin(&entry->probe, survey->operation->driver, address, time_left_ms(survey));
    if (result == LOCKSTEP_OK) {
        survey->awaited++;
        survey->open++;
        return;
    }
    entry->node.result = result;
    (void)snprintf(entry->node.error, sizeof(entry->node.error), "%s", lockstep_result_text(result));
}

/* ---- the answer ---- */

/* What the others say of a node. */
static void describe(const struct survey *survey, struct entry *entry)
{
    struct lockstep_node_status *node = &entry->node;
    for (unsigned i = 0; i < survey->members_count; i++) {
        const struct member *member = &survey->members[i];
        bool same = node->node_id == 0 ? strcmp(member->client_address, node->address) == 0
                                       : member->node_id == node->node_id;
        if (same && may_be_one_formation(member->formation_id, entry->details.formation_id)) {
            node->node_id = member->node_id;
            node->voter = member->voter;
            entry->details.joins = member->joins;
            entry->details.joined_percent = member->percent;
            entry->details.outdated = member->outdated;
            memcpy(node->peer_address, member->peer_address, sizeof(node->peer_address));
            if (entry->details.feature_level_max == 0) {
                entry->details.feature_level_max = member->feature_level_max;
            }
        }
    }
}

/* The same node may have been asked by two names; and an endpoint that did not answer and that no member has is another name
 * of one of them, or of nobody: it is shown only if nobody named the members. Who answered for another cluster is shown always:
 * it was asked by mistake. */
static bool is_shown(const struct survey *survey, unsigned at)
{
    const struct lockstep_node_status *node = &survey->entries[at].node;
    uint64_t named_by = survey->entries[at].named_by;
    if (named_by != 0 && named_by != survey->cluster_id) {
        return false;
    }
    if (node->node_id == 0) {
        return survey->members_count == 0 || node->result == LOCKSTEP_WRONG_CLUSTER;
    }
    for (unsigned i = 0; i < survey->count; i++) {
        const struct lockstep_node_status *other = &survey->entries[i].node;
        bool better = other->result == LOCKSTEP_OK && (node->result != LOCKSTEP_OK || i < at);
        bool same = other->node_id == node->node_id &&
                    may_be_one_formation(survey->entries[i].details.formation_id,
                                         survey->entries[at].details.formation_id);
        if (i != at && same && (better || (other->result == node->result && i < at))) {
            return false;
        }
    }
    return true;
}

static int by_node_id(const void *left, const void *right)
{
    uint64_t a = (*(const struct entry *const *)left)->node.node_id;
    uint64_t b = (*(const struct entry *const *)right)->node.node_id;
    if (a == b || a == 0 || b == 0) {
        return (a == 0) - (b == 0);
    }
    return a < b ? -1 : 1;
}

/* One node of the answer, with room for what its details point to. */
struct details_block {
    struct lockstep_node_details details;
    uint64_t members[PROTO_MEMBERS_MAX];
};

struct cluster_block {
    struct lockstep_cluster_status status;
    struct lockstep_node_status nodes[ENTRIES_MAX];
    struct details_block details[ENTRIES_MAX];
    const struct lockstep_node_details *details_list[ENTRIES_MAX];
};

static void add_answer(struct lockstep_cluster_status *status, const struct entry *entry)
{
    const struct lockstep_node_status *node = &entry->node;
    const struct lockstep_node_details *details = &entry->details;
    status->answered_count++;
    status->cluster_id = node->cluster_id;
    if (node->term > status->term || (node->term == status->term && status->leader_id == 0)) {
        status->term = node->term;
        status->leader_id = node->leader_id;
    }
    if (status->formation_id == 0) {
        status->formation_id = details->formation_id;
    }
    if (status->cluster_name[0] == '\0') {
        memcpy(status->cluster_name, entry->cluster_name, sizeof(status->cluster_name));
    }
    if (details->feature_level > status->feature_level) {
        status->feature_level = details->feature_level;
    }
}

static void add_node(struct cluster_block *block, const struct entry *entry)
{
    size_t at = block->status.nodes_count++;
    block->nodes[at] = entry->node;
    block->details[at].details = entry->details;
    block->details[at].details.members = block->details[at].members;
    memcpy(block->details[at].members, entry->member_ids, sizeof(entry->member_ids));
    block->details_list[at] = &block->details[at].details;
}

static struct lockstep_cluster_status *survey_result(struct survey *survey)
{
    const struct entry *shown[ENTRIES_MAX];
    size_t count = 0;
    struct cluster_block *block = calloc(1, sizeof(*block)); /* pages of nodes that do not exist are never touched */
    if (block == NULL) {
        return NULL;
    }
    for (unsigned i = 0; i < survey->count; i++) {
        describe(survey, &survey->entries[i]);
    }
    for (unsigned i = 0; i < survey->count; i++) {
        if (is_shown(survey, i)) {
            shown[count++] = &survey->entries[i];
        }
    }
    for (size_t i = 0; i < count; i++) {
        if (shown[i]->node.result == LOCKSTEP_OK) {
            add_answer(&block->status, shown[i]);
        }
    }
    qsort(shown, count, sizeof(shown[0]), by_node_id);
    for (size_t i = 0; i < count; i++) {
        add_node(block, shown[i]);
    }
    block->status.nodes = block->nodes;
    block->status.details = block->details_list;
    return &block->status;
}

static int result_of(const struct survey *survey, const struct lockstep_cluster_status *status)
{
    if (status == NULL) {
        return LOCKSTEP_NO_MEMORY;
    }
    if (status->answered_count > 0) {
        return LOCKSTEP_OK;
    }
    if (survey->count > 0 && survey->entries[0].node.result == LOCKSTEP_DENIED) {
        return LOCKSTEP_DENIED;
    }
    return survey->wrong_cluster ? LOCKSTEP_WRONG_CLUSTER : LOCKSTEP_UNREACHABLE;
}

static void survey_end(struct survey *survey)
{
    struct operation *operation = survey->operation;
    struct driver *driver = operation->driver;
    keep_one_cluster(survey);
    struct lockstep_cluster_status *status = survey_result(survey);
    int result = result_of(survey, status);
    (void)pthread_mutex_lock(&driver->mutex);
    if (result == LOCKSTEP_OK) {
        operation->answer = status;
    } else {
        const char *error = survey->count > 0 ? survey->entries[0].node.error : "";
        (void)snprintf(operation->detail, sizeof(operation->detail), "%s%.400s",
                       result == LOCKSTEP_DENIED ? "" : "no node answered; ", error);
        free(status);
    }
    operation->result = result;
    operation->done = true;
    operation->ended(operation);
    (void)pthread_mutex_unlock(&driver->mutex);
    survey->ended = true;
    free_if_done(survey);
}

static void run_begin(struct driver_event *event)
{
    struct survey *survey = (void *)((char *)event - offsetof(struct survey, begin));
    const struct client_options *options = &survey->operation->driver->options;
    for (unsigned i = 0; i < options->config.endpoints_count; i++) {
        if (find_asked(survey, options->endpoints[i]) == NULL) {
            ask(survey, options->endpoints[i], 0);
        }
    }
    if (survey->awaited == 0) {
        survey_end(survey);
    }
}

int survey_begin(struct operation *operation)
{
    struct driver *driver = operation->driver;
    struct survey *survey = calloc(1, sizeof(*survey));
    if (survey == NULL) {
        return result_set(LOCKSTEP_NO_MEMORY, "no memory to ask the nodes");
    }
    survey->operation = operation;
    survey->begin.run = run_begin;
    (void)pthread_mutex_lock(&driver->mutex);
    survey->due = boot_after(driver_now(driver), driver->options.config.request_timeout_ms);
    driver_queue(driver, &survey->begin);
    driver_poke(driver);
    (void)pthread_mutex_unlock(&driver->mutex);
    return LOCKSTEP_OK;
}

void lockstep_cluster_status_free(struct lockstep_cluster_status *status)
{
    free(status); /* the first member of its block */
}
