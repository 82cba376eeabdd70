/* Owns the identities and what they use.
 *
 *   I1  A session belongs to the identity that opened it, for its whole life. An identity counts the
 *       sessions, grants and waits of those that are not freed yet, and what it has left behind
 *       (quota Q4, Q5).
 *   I2  An identity is stored in the image if rules list it or it has a password. Any other exists
 *       only while it counts something, and a restore finds it in the images of those objects. */
#include <string.h>

#include "raft_fsm/state/state.h"

static struct fsm_identity *of_node(const struct tree_node *node)
{
    return node == NULL ? NULL : (void *)((uintptr_t)node - offsetof(struct fsm_identity, node));
}

static struct fsm_identity *of_stored_node(const struct tree_node *node)
{
    return node == NULL ? NULL : (void *)((uintptr_t)node - offsetof(struct fsm_identity, stored_node));
}

static int compare_name(const struct proto_bytes *name, const struct fsm_identity *identity)
{
    LOCKSTEP_ASSERT(identity != NULL);
    return fsm_compare_bytes(name->data, name->size, identity->name, strlen(identity->name));
}

static int compare(const void *key, const struct tree_node *node)
{
    return compare_name(key, of_node(node));
}

static int compare_stored(const void *key, const struct tree_node *node)
{
    return compare_name(key, of_stored_node(node));
}

static void identity_free(struct fsm *fsm, struct fsm_identity *identity)
{
    fsm_release(fsm, identity, sizeof *identity + strlen(identity->name) + 1);
}

void fsm_access_init(struct fsm *fsm)
{
    fsm_tree_init(&fsm->access.identities, compare);
    fsm_tree_init(&fsm->access.stored, compare_stored);
    fsm->access.due_ms = FSM_NEVER;
}

void fsm_access_done(struct fsm *fsm)
{
    for (struct tree_node *node; (node = fsm_tree_take_apart(&fsm->access.identities)) != NULL;) {
        identity_free(fsm, of_node(node));
    }
    fsm_rules_store(fsm, FSM_RULES_APPLIED, 0, (struct proto_bytes){0});
    fsm_rules_store(fsm, FSM_RULES_OBSERVED, 0, (struct proto_bytes){0});
}

const struct fsm_identity *fsm_identity_find(const struct fsm *fsm, struct proto_bytes name)
{
    return of_node(fsm_tree_find(&fsm->access.identities, &name));
}

struct fsm_identity *fsm_identity_get(struct fsm *fsm, struct proto_bytes name)
{
    struct fsm_identity *identity = of_node(fsm_tree_find(&fsm->access.identities, &name));
    if (identity == NULL) {
        size_t size = sizeof *identity + name.size + 1;
        identity = memset(fsm_allocate(fsm, size), 0, size);
        identity->quotas = proto_quotas_unlimited();
        memcpy(identity->name, name.data, name.size);
        (void)fsm_tree_insert(&fsm->access.identities, &name, &identity->node);
    }
    return identity;
}

struct proto_bytes fsm_identity_name(const struct fsm_identity *identity)
{
    return proto_text(identity == NULL ? "" : identity->name);
}

static bool is_to_be_stored(const struct fsm_identity *identity)
{
    return identity->listed[FSM_RULES_APPLIED] || identity->listed[FSM_RULES_OBSERVED] ||
           identity->passwords_count > 0;
}

void fsm_identity_settle(struct fsm *fsm, struct fsm_identity *identity)
{
    /* access_change C3. Older passwords end first. A restore reads the sessions later. */
    while (!fsm->restoring && identity->sessions_count == 0 && identity->passwords_count > 0 &&
           identity->passwords[identity->passwords_count - 1].until_ms == 0) {
        identity->passwords_count--;
    }
    struct proto_bytes name = proto_text(identity->name);
    bool stored = is_to_be_stored(identity);
    if (stored && !identity->stored) {
        (void)fsm_tree_insert(&fsm->access.stored, &name, &identity->stored_node);
    } else if (!stored && identity->stored) {
        fsm_tree_remove(&fsm->access.stored, &identity->stored_node);
        identity->password_version = 0; /* as after a restore */
    }
    identity->stored = stored;
    if (!stored && identity->sessions_count == 0 && identity->closed_count == 0 && identity->bytes_count == 0) {
        fsm_tree_remove(&fsm->access.identities, &identity->node);
        identity_free(fsm, identity);
    }
}

struct fsm_identity *fsm_identity_next_stored(const struct fsm *fsm, const struct fsm_identity *after)
{
    struct proto_bytes name = proto_text(after == NULL ? "" : after->name);
    struct tree_walk walk;
    fsm_tree_walk(&walk, &fsm->access.stored, &name, false);
    return of_stored_node(fsm_tree_next(&walk));
}

/* ---- sessions ---- */

void fsm_identity_join(struct fsm *fsm, struct session *session, struct proto_bytes name)
{
    LOCKSTEP_ASSERT(session->identity == NULL && session->grants_count == 0 && session->waits_count == 0);
    if (name.size > 0 && fsm->level >= 2) {
        session->identity = fsm_identity_get(fsm, name);
        session->identity->sessions_count++;
    }
}

void fsm_identity_leave(struct fsm *fsm, struct session *session)
{
    if (session->identity != NULL) {
        session->identity->sessions_count--;
        fsm_identity_settle(fsm, session->identity);
    }
}

void fsm_identity_count_wait(struct session *session, const struct waiter *waiter, uint64_t times)
{
    struct fsm_identity *identity = session->identity;
    if (identity != NULL) {
        uint64_t value = fsm_value_cost(waiter->places[0].lock->key_bytes, waiter->value_bytes);
        identity->waits_count += times * waiter->places_count;
        identity->bytes_count += times * (value + waiter->note_bytes);
    }
}

static void count_session(struct session *session, uint64_t times)
{
    session->identity->sessions_count += times;
    session->identity->grants_count += times * session->grants_count;
    for (const struct grant *grant = session->grants_first; grant != NULL; grant = grant->session_next) {
        session->identity->bytes_count += times * grant->note_bytes;
    }
    for (uint32_t i = 0; i < session->window.count; i++) {
        const struct answer *answer = &session->window.list[i].answer;
        if (answer->status == PROTO_STATUS_QUEUED) {
            fsm_identity_count_wait(session, answer->waiter, times);
        }
    }
}

static void count_lock(const struct lock *lock, uint64_t times)
{
    const struct lock_rest *rest = lock->rest;
    if (rest != NULL && rest->value_identity != NULL) {
        rest->value_identity->bytes_count += times * fsm_value_cost(lock->key_bytes, rest->value_bytes);
    }
    if (rest != NULL && rest->closure != NULL && rest->closure->identity != NULL) {
        rest->closure->identity->closed_count += times;
    }
}

/* Add what each object uses to its identity, `times` times, modulo 2^64. */
static void count_objects(struct fsm *fsm, uint64_t times)
{
    struct tree_walk walk;
    fsm_tree_walk(&walk, &fsm->sessions, NULL, true);
    for (struct tree_node *node; (node = fsm_tree_next(&walk)) != NULL;) {
        struct session *session = fsm_session_of_id_node(node);
        if (session->identity != NULL) {
            count_session(session, times);
        }
    }
    fsm_tree_walk(&walk, &fsm->locks, NULL, true);
    for (struct tree_node *node; (node = fsm_tree_next(&walk)) != NULL;) {
        count_lock(fsm_lock_of_node(node), times);
    }
}

const char *fsm_identities_broken(struct fsm *fsm)
{
    if (fsm->access.identities.count == 0) {
        return NULL;
    }
    const char *broken = NULL;
    struct tree_walk walk;
    count_objects(fsm, UINT64_MAX); /* subtracts: nothing may be left */
    fsm_tree_walk(&walk, &fsm->access.identities, NULL, true);
    for (const struct fsm_identity *at; (at = of_node(fsm_tree_next(&walk))) != NULL;) {
        if (at->sessions_count != 0 || at->grants_count != 0 || at->waits_count != 0 ||
            at->closed_count != 0 || at->bytes_count != 0) {
            broken = "I1: an identity does not count what it uses";
        }
        if (at->stored != is_to_be_stored(at)) {
            broken = "I2: the image has the wrong identities";
        }
    }
    count_objects(fsm, 1);
    return broken;
}

/* ---- queries ---- */

struct fsm_session_view fsm_session_view(const struct fsm *fsm, uint64_t id, const uint8_t *digest)
{
    const struct session *session =
        id == 0 && digest != NULL ? fsm_session_find_digest(fsm, digest) : fsm_session_find(fsm, id);
    if (session == NULL || !fsm_session_alive(fsm, session)) {
        return (struct fsm_session_view){0};
    }
    return (struct fsm_session_view){session->id, session->ttl_ms, session->digest, session->identity,
                                     session->grants_count, {session->owner, session->owner_bytes}};
}

static struct proto_identity_row row_of(const struct fsm_identity *identity, uint64_t time_ms)
{
    const struct fsm_password *passwords = identity->passwords;
    bool has_password = identity->passwords_count > 0 && passwords[0].until_ms != 0;
    bool has_old = identity->passwords_count > 1 && passwords[1].until_ms > time_ms;
    return (struct proto_identity_row){.identity = proto_text(identity->name),
                                       .sessions_count = identity->sessions_count,
                                       .grants_count = identity->grants_count,
                                       .waits_count = identity->waits_count,
                                       .closed_count = identity->closed_count,
                                       .bytes_count = identity->bytes_count,
                                       .password_id = has_password ? passwords[0].id : 0,
                                       .old_remaining_ms = has_old ? passwords[1].until_ms - time_ms : 0};
}

uint64_t fsm_query_identities(const struct fsm *fsm, const struct proto_identity_list *body,
                              struct proto_rows *rows, struct proto_reply *ret_reply)
{
    struct proto_identity_list_reply *list = &ret_reply->body.identity_list;
    struct tree_walk walk;
    fsm_tree_walk(&walk, &fsm->access.identities, &body->after, false);
    const struct fsm_identity *next = of_node(fsm_tree_next(&walk));
    for (; next != NULL && list->count < body->max && list->count < PROTO_LIST_MAX; list->count++) {
        rows->identities[list->count] = row_of(next, ret_reply->time.ms);
        next = of_node(fsm_tree_next(&walk));
    }
    list->rows = rows->identities;
    list->more = next != NULL;
    return 1 + list->count;
}
