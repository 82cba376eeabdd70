/* Owns the linking of grants and waiters to their sessions, and the lists that images do not have, once every object of
 * a snapshot is there.
 *
 * Grants are put into the lists of their sessions in order of token (objects O1), ended sessions and pending locks in order of
 * their work numbers. */
#include "raft_fsm/snapshot/restore_link.h"

#include <stdlib.h>
#include <string.h>

#include "raft_fsm/state/state.h"

/* ---- lists ---- */

void fsm_restore_links_add(struct link_list *list, uint64_t number, void *object, uint64_t session_id)
{
    if (list->count == list->capacity) {
        list->capacity = list->capacity == 0 ? 1024 : list->capacity * 2;
        list->links = realloc(list->links, list->capacity * sizeof *list->links);
        LOCKSTEP_ASSERT(list->links != NULL);
    }
    list->links[list->count] = (struct link){.number = number, .object = object, .session_id = session_id};
    list->count++;
}

struct wide_waiter {
    struct tree_node node; /* first, so that a node is its wide_waiter */
    uint64_t ids[2];       /* of session and request */
    struct waiter *waiter;
};

static int compare_ids(const void *key, const struct tree_node *node)
{
    const struct wide_waiter *wide = (const struct wide_waiter *)node;
    return memcmp(key, wide->ids, sizeof wide->ids);
}

void fsm_restore_links_add_waiter(struct restore_links *links, struct waiter *waiter, uint64_t session_id)
{
    fsm_restore_links_add(&links->waiters, waiter->queued_ms, waiter, session_id);
    if (waiter->places_count > 1) {
        struct wide_waiter *wide = malloc(sizeof *wide);
        LOCKSTEP_ASSERT(wide != NULL);
        *wide = (struct wide_waiter){.ids = {session_id, waiter->request_id}, .waiter = waiter};
        bool is_new = fsm_tree_insert(&links->wide_waiters, wide->ids, &wide->node);
        LOCKSTEP_ASSERT(is_new);
    }
}

struct waiter *fsm_restore_links_find(const struct restore_links *links, uint64_t session_id, uint64_t request_id)
{
    const uint64_t ids[2] = {session_id, request_id};
    const struct tree_node *node = fsm_tree_find(&links->wide_waiters, ids);
    return node == NULL ? NULL : ((const struct wide_waiter *)node)->waiter;
}

struct restore_links *fsm_restore_links_create(void)
{
    struct restore_links *links = calloc(1, sizeof *links);
    LOCKSTEP_ASSERT(links != NULL);
    fsm_tree_init(&links->wide_waiters, compare_ids);
    return links;
}

void fsm_restore_links_free(struct restore_links *links)
{
    for (struct tree_node *node; (node = fsm_tree_take_apart(&links->wide_waiters)) != NULL;) {
        free(node);
    }
    free(links->grants.links);
    free(links->waiters.links);
    free(links->ending.links);
    free(links->pending.links);
    free(links);
}

/* ---- linking, one thing at a time ---- */

static struct session *find_session(const struct fsm *fsm, uint64_t id)
{
    return (struct session *)(uintptr_t)fsm_session_find(fsm, id);
}

/* In order of id: of two sessions with one digest the later one has the place in the index (session S3). */
static void link_session(struct fsm *fsm, struct session *session)
{
    if (session->ended) {
        return;
    }
    const struct session *earlier = fsm_session_find_digest(fsm, session->digest);
    if (earlier != NULL) {
        fsm_session_unindex(fsm, (struct session *)(uintptr_t)earlier);
    }
    fsm_session_index(fsm, session);
    fsm_timer_set(fsm, &session->timer, FSM_TIMER_SESSION);
}

static const char *link_grant(struct fsm *fsm, const struct link *link)
{
    struct session *session = find_session(fsm, link->session_id);
    if (session == NULL) {
        return "snapshot: a grant belongs to no session";
    }
    fsm_grant_link_session(fsm, link->object, session);
    return NULL;
}

static const char *link_waiter(struct fsm *fsm, const struct link *link)
{
    struct waiter *waiter = link->object;
    struct session *session = find_session(fsm, link->session_id);
    if (session == NULL) {
        return "snapshot: a waiter belongs to no session";
    }
    if (fsm_history_full(fsm, session) || fsm_history_find(session, waiter->request_id) != NULL) {
        return "snapshot: a waiter's request is there twice, or one too many";
    }
    for (uint32_t i = 0; i < waiter->places_count; i++) {
        if (waiter->places[i].lock == NULL) {
            return "snapshot: a waiter is missing in the queue of one of its keys";
        }
    }
    waiter->session = session;
    struct record record = {.request_id = waiter->request_id, .time_ms = fsm->time_ms, .request_digest = waiter->request_digest};
    record.answer = (struct answer){.kind = PROTO_LOCK_ACQUIRE, .status = PROTO_STATUS_QUEUED, .waiter = waiter};
    fsm_history_remember(fsm, session, &record);
    return NULL;
}

/* When every waiter has its session: the order of equal deadlines asks for its id. The oldest comes first (observer V1). */
static const char *link_timer(struct fsm *fsm, const struct link *link)
{
    struct waiter *waiter = link->object;
    fsm_waiter_link(fsm, waiter);
    fsm_timer_set(fsm, &waiter->timer, FSM_TIMER_WAITER);
    return NULL;
}

static const char *link_ending(struct fsm *fsm, const struct link *link)
{
    struct session *session = link->object;
    if (fsm->ending_last != NULL) {
        fsm->ending_last->ending_next = session;
    } else {
        fsm->ending_first = session;
    }
    fsm->ending_last = session;
    fsm->ending_count++;
    return NULL;
}

static const char *link_pending(struct fsm *fsm, const struct link *link)
{
    fsm_pending_append(fsm, link->object);
    return NULL;
}

/* ---- all of them ---- */

static void link_sessions(struct fsm *fsm)
{
    struct tree_walk walk;
    fsm_tree_walk(&walk, &fsm->sessions, NULL, true);
    for (const struct tree_node *node; (node = fsm_tree_next(&walk)) != NULL;) {
        link_session(fsm, fsm_session_of_id_node(node));
    }
}

static const char *link_each(struct fsm *fsm, const struct link_list *list,
                             const char *(*each)(struct fsm *fsm, const struct link *link))
{
    const char *broken = NULL;
    for (size_t i = 0; i < list->count && broken == NULL; i++) {
        broken = each(fsm, &list->links[i]);
    }
    return broken;
}

static int compare_numbers(const void *a, const void *b)
{
    const struct link *left = a, *right = b;
    return (left->number > right->number) - (left->number < right->number);
}

static void sort(struct link_list *list)
{
    if (list->count > 1) {
        qsort(list->links, list->count, sizeof *list->links, compare_numbers);
    }
}

/* @param twice  what is wrong if two have one number. */
static const char *link_in_order(struct fsm *fsm, struct link_list *list,
                                 const char *(*each)(struct fsm *fsm, const struct link *link),
                                 const char *twice)
{
    sort(list);
    for (size_t i = 1; i < list->count; i++) {
        if (list->links[i].number == list->links[i - 1].number) {
            return twice;
        }
    }
    return link_each(fsm, list, each);
}

const char *fsm_restore_link(struct fsm *fsm, struct restore_links *links)
{
    static const char work_number_twice[] = "snapshot: a work number is there twice";
    link_sessions(fsm);
    const char *broken = link_in_order(fsm, &links->grants, link_grant, "snapshot: a token is there twice");
    broken = broken != NULL ? broken : link_each(fsm, &links->waiters, link_waiter);
    sort(&links->waiters);
    broken = broken != NULL ? broken : link_each(fsm, &links->waiters, link_timer);
    broken = broken != NULL ? broken : link_in_order(fsm, &links->ending, link_ending, work_number_twice);
    return broken != NULL ? broken : link_in_order(fsm, &links->pending, link_pending, work_number_twice);
}
