/* lockstep_cluster_backup(): chooses a node, and copies its snapshot file piece by piece.
 *
 *   P1  The file contains everything that was acknowledged before the call: it has the log index that the leader confirmed then.
 *   P2  The pieces that the caller gets are of one file, from its first byte to its last. If another node must be asked, they
 *       begin again.
 *   P3  The call ends. A node that makes no progress for STALLED_MS is given up, and there are ROUNDS rounds. */
#include "client/c/api/backup.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "client/c/core/result.h"

enum {
    ROUNDS = 3,
    ROUND_PAUSE_MS = 500, /* the cluster elects a leader meanwhile */
    STALLED_MS = 30000,
    PAUSE_MS_MAX = 1000,
    NEAR_ENTRIES = 10000, /* a follower that lacks more is not waited for */
};

struct copy {
    struct lockstep_client *client;
    uint64_t index; /* P1 */
    lockstep_backup_cb cb;
    void *arg;
    uint64_t stalled_ms;
    struct lockstep_backup state; /* what the caller was told last */
    char failures[DETAIL_BYTES];  /* of all nodes of the round */
    int result;                   /* the one that says most */
    bool may_pass;                /* one of them may succeed in the next round */
};

struct backup_piece *backup_piece_copy(const struct proto_backup_reply *reply)
{
    struct backup_piece *piece = malloc(sizeof(*piece) + reply->data.size);
    if (piece != NULL) {
        piece->index = reply->index;
        piece->size = reply->size;
        piece->pause_ms = reply->pause_ms;
        piece->data_bytes = reply->data.size;
        if (reply->data.size > 0) {
            memcpy(piece->data, reply->data.data, reply->data.size);
        }
    }
    return piece;
}

static void pause_for(uint64_t ms)
{
    ms = ms < 1 ? 1 : ms > PAUSE_MS_MAX ? PAUSE_MS_MAX : ms;
    const struct timespec pause = {.tv_sec = (time_t)(ms / 1000), .tv_nsec = (long)(ms % 1000) * 1000 * 1000};
    (void)nanosleep(&pause, NULL); /* tidy: nanosleep because the node says when to ask again */
}

/* ---- one node ---- */

static int tell(struct copy *copy, const struct backup_piece *piece)
{
    copy->state.index = piece->index;
    copy->state.size = piece->size;
    copy->state.data = piece->data_bytes > 0 ? piece->data : NULL;
    copy->state.data_bytes = piece->data_bytes;
    return copy->cb(copy->arg, &copy->state) ? LOCKSTEP_OK : result_set(LOCKSTEP_CANCELLED, "the caller ended the backup");
}

static int wait_for_node(struct copy *copy, const struct backup_piece *piece)
{
    bool takes_snapshot = copy->state.offset == 0, moves = takes_snapshot && piece->size != copy->state.size;
    copy->stalled_ms = moves ? 0 : copy->stalled_ms + piece->pause_ms + 1;
    if (copy->stalled_ms > STALLED_MS) { /* P3 */
        return result_set(LOCKSTEP_UNREACHABLE, "it has made no progress for %d s", STALLED_MS / 1000);
    }
    int result = takes_snapshot ? tell(copy, piece) : LOCKSTEP_OK;
    if (result == LOCKSTEP_OK) {
        pause_for(piece->pause_ms);
    }
    return result;
}

/* P1, P2 */
static bool fits(const struct copy *copy, const struct backup_piece *piece)
{
    const struct lockstep_backup *state = &copy->state;
    bool same = state->offset == 0 || (piece->index == state->index && piece->size == state->size);
    return same && piece->index >= copy->index && piece->data_bytes <= piece->size - state->offset &&
           piece->size >= state->offset;
}

static int take_piece(struct copy *copy, const struct backup_piece *piece)
{
    if (piece->data_bytes == 0) {
        return wait_for_node(copy, piece);
    }
    if (!fits(copy, piece)) {
        return result_set(LOCKSTEP_PROTOCOL, "it sent a piece that does not belong to the backup");
    }
    copy->stalled_ms = 0;
    int result = tell(copy, piece);
    copy->state.offset += piece->data_bytes;
    return result;
}

static int copy_all(struct copy *copy, struct lockstep_client *at)
{
    int result = LOCKSTEP_OK;
    bool complete = false;
    while (result == LOCKSTEP_OK && !complete) {
        struct backup_piece *piece = NULL;
        result = blocking_backup_piece(at, copy->index, copy->state.offset, &piece);
        if (result == LOCKSTEP_OK && !blocking_same_formation(copy->client, at)) {
            result = result_set(LOCKSTEP_WRONG_CLUSTER, "it belongs to a separate cluster; compare the nodes' `peers`");
        }
        if (result == LOCKSTEP_OK) {
            result = take_piece(copy, piece);
            complete = copy->state.offset > 0 && copy->state.offset == copy->state.size;
        }
        free(piece);
    }
    return result;
}

static int copy_from(struct copy *copy, const struct lockstep_node_status *node)
{
    struct lockstep_client *at = NULL;
    int result = blocking_client_at(copy->client, node->address, &at);
    if (result != LOCKSTEP_OK) {
        return result;
    }
    copy->stalled_ms = 0;
    copy->state = (struct lockstep_backup){.node_id = node->node_id};
    result = copy_all(copy, at);
    lockstep_client_free(at);
    return result;
}

/* ---- which node ---- */

static bool is_near(const struct copy *copy, const struct lockstep_cluster_status *status, size_t at)
{
    const struct lockstep_node_status *node = &status->nodes[at];
    const struct lockstep_node_details *details = status->details[at];
    return node->voter && !details->joins && !details->outdated && node->applied_index + NEAR_ENTRIES >= copy->index;
}

/* Of those that were not asked: the follower that has most of the log, and the leader last. NULL: none is left. */
static const struct lockstep_node_status *choose(const struct copy *copy, const struct lockstep_cluster_status *status, bool *asked)
{
    const struct lockstep_node_status *best = NULL;
    for (size_t i = 0; i < status->nodes_count; i++) {
        const struct lockstep_node_status *node = &status->nodes[i];
        if (asked[i] || node->result != LOCKSTEP_OK || !(node->is_leader || is_near(copy, status, i))) {
            continue;
        }
        bool better = best == NULL || (best->is_leader && !node->is_leader) ||
                      (best->is_leader == node->is_leader && node->applied_index > best->applied_index);
        best = better ? node : best;
    }
    if (best != NULL) {
        asked[best - status->nodes] = true;
    }
    return best;
}

static void note_failure(struct copy *copy, const struct lockstep_node_status *node, int result)
{
    size_t used = strlen(copy->failures);
    const char *why = result == LOCKSTEP_UNSUPPORTED ? "its version has no backups: upgrade this node"
                      : result == LOCKSTEP_UNKNOWN   ? "the connection was lost"
                                                     : lockstep_error_message();
    bool passes = result == LOCKSTEP_UNREACHABLE || result == LOCKSTEP_UNKNOWN || result == LOCKSTEP_LIMIT;
    (void)snprintf(copy->failures + used, sizeof(copy->failures) - used, "%snode %" PRIu64 " (%s): %s", used == 0 ? "" : "; ",
                   node->node_id, node->address, why);
    copy->may_pass = copy->may_pass || passes;
    if (!passes) {
        copy->result = result;
    } else if (copy->result == LOCKSTEP_OK) {
        copy->result = LOCKSTEP_UNREACHABLE;
    }
}

/* @return LOCKSTEP_OK, LOCKSTEP_CANCELLED, or what the last node has said. */
static int ask_each(struct copy *copy, const struct lockstep_cluster_status *status)
{
    const struct lockstep_node_status *node = NULL;
    bool *asked = calloc(status->nodes_count, sizeof(*asked));
    int result = LOCKSTEP_UNREACHABLE;
    if (asked == NULL) {
        return result_set(LOCKSTEP_NO_MEMORY, "no memory for a backup");
    }
    while (result != LOCKSTEP_OK && result != LOCKSTEP_CANCELLED && (node = choose(copy, status, asked)) != NULL) {
        result = copy_from(copy, node);
        if (result != LOCKSTEP_OK && result != LOCKSTEP_CANCELLED) {
            note_failure(copy, node, result);
        }
    }
    free(asked);
    return result;
}

static int run_round(struct copy *copy)
{
    struct lockstep_cluster_status *status = NULL;
    int result = lockstep_cluster_status(copy->client, &status);
    copy->failures[0] = '\0';
    copy->result = LOCKSTEP_OK;
    copy->may_pass = false;
    if (result != LOCKSTEP_OK) {
        copy->may_pass = result == LOCKSTEP_UNREACHABLE;
        return result;
    }
    result = ask_each(copy, status);
    lockstep_cluster_status_free(status);
    if (result == LOCKSTEP_OK || result == LOCKSTEP_CANCELLED || result == LOCKSTEP_NO_MEMORY) {
        copy->may_pass = false;
        return result;
    }
    if (copy->failures[0] == '\0') {
        copy->may_pass = true;
        return result_set(LOCKSTEP_UNREACHABLE, "no node that has all data answered");
    }
    return result_set(copy->result, "%s", copy->failures);
}

int lockstep_cluster_backup(struct lockstep_client *client, lockstep_backup_cb cb, void *arg)
{
    struct copy copy = {.client = client, .cb = cb, .arg = arg};
    int result = cb == NULL ? result_set(LOCKSTEP_INVALID, "cb is NULL") : blocking_read_index(client, &copy.index);
    if (result != LOCKSTEP_OK) {
        return result;
    }
    copy.may_pass = true;
    for (int round = 0; round < ROUNDS && copy.may_pass; round++) {
        if (round > 0) {
            pause_for(ROUND_PAUSE_MS);
        }
        result = run_round(&copy);
    }
    return result;
}
