/* See views.h. The rows of a list stand behind its head, in the same block. */
#include "client/c/core/views.h"

#include <stdlib.h>
#include <string.h>

void view_text(struct proto_bytes text, char *buffer, size_t size)
{
    size_t length = text.size < size - 1 ? text.size : size - 1;
    for (size_t i = 0; i < length; i++) {
        buffer[i] = text.data[i] < 0x20 || text.data[i] == 0x7f ? ' ' : (char)text.data[i];
    }
    buffer[length] = '\0';
}

static enum lockstep_mode mode_of(enum proto_mode mode)
{
    switch (mode) {
    case PROTO_MODE_SHARED:
        return LOCKSTEP_SHARED;
    case PROTO_MODE_PERMITS:
        return LOCKSTEP_PERMITS;
    case PROTO_MODE_EXCLUSIVE:
        break;
    }
    return LOCKSTEP_EXCLUSIVE;
}

void view_holder(const struct proto_holder *holder, struct lockstep_holder *ret)
{
    *ret = (struct lockstep_holder){
        .session_id = holder->session_id,
        .token = holder->token,
        .fence = holder->fence,
        .remaining_ms = holder->remaining_ms,
        .mode = mode_of(holder->mode),
        .permits = holder->permits,
        .holds = holder->holds,
    };
    view_text(holder->owner, ret->owner, sizeof(ret->owner));
}

static int64_t age_of(struct proto_age age)
{
    return !age.known ? LOCKSTEP_AGE_UNKNOWN : age.ms > INT64_MAX ? INT64_MAX : (int64_t)age.ms;
}

void view_blocker(const struct proto_holder *holder, struct lockstep_blocker *blocker)
{
    struct lockstep_blocker known = {
        .size = blocker->size,
        .blocked_by = holder->blocked_by,
        .key_index = holder->key_index,
        .held_ms = age_of(holder->held),
        .note_bytes = holder->note.size < PROTO_NOTE_BYTES_MAX ? holder->note.size : PROTO_NOTE_BYTES_MAX,
    };
    if (known.note_bytes > 0) {
        memcpy(known.note, holder->note.data, known.note_bytes);
    }
    view_text(holder->identity, known.identity, sizeof(known.identity));
    view_text(holder->address, known.address, sizeof(known.address));
    memcpy(blocker, &known, known.size < sizeof(known) ? known.size : sizeof(known));
}

/* ---- details: behind the rows stand pointers to them, then they themselves, then their texts ---- */

static size_t details_bytes(size_t count, size_t each_bytes)
{
    return count * (sizeof(void *) + each_bytes) + 2 * _Alignof(max_align_t);
}

/* Each of these takes the next bytes of a block that is zeroed. */
static void *take_aligned(char **next, size_t bytes)
{
    char *at = *next + (-(uintptr_t)*next & (_Alignof(max_align_t) - 1));
    *next = at + bytes;
    return at;
}

static const char *take_text(char **next, struct proto_bytes text)
{
    char *at = *next;
    view_text(text, at, (size_t)text.size + 1);
    *next += text.size + 1;
    return at;
}

static const char *take_bytes(char **next, struct proto_bytes bytes)
{
    char *at = *next;
    if (bytes.size > 0) {
        memcpy(at, bytes.data, bytes.size);
    }
    *next += bytes.size + 1;
    return at;
}

static size_t status_details_bytes(const struct proto_lock_reply *lock, size_t holders_shown, size_t waiters_shown)
{
    size_t bytes = details_bytes(holders_shown, sizeof(struct lockstep_holder_details)) +
                   details_bytes(waiters_shown, sizeof(struct lockstep_waiter_details));
    for (size_t i = 0; i < holders_shown; i++) {
        bytes += (size_t)lock->holders[i].identity.size + lock->holders[i].address.size + lock->holders[i].note.size + 3;
    }
    for (size_t i = 0; i < waiters_shown; i++) {
        bytes += (size_t)lock->waiters[i].identity.size + lock->waiters[i].address.size + 2;
    }
    return bytes;
}

static void view_status_details(const struct proto_lock_reply *lock, char *next, struct lockstep_lock_status *status)
{
    const struct lockstep_holder_details **to_holders = take_aligned(&next, status->holders_shown * sizeof(void *));
    const struct lockstep_waiter_details **to_waiters = take_aligned(&next, status->waiters_shown * sizeof(void *));
    struct lockstep_holder_details *holders = take_aligned(&next, status->holders_shown * sizeof(*holders));
    struct lockstep_waiter_details *waiters = take_aligned(&next, status->waiters_shown * sizeof(*waiters));
    for (size_t i = 0; i < status->holders_shown; i++) {
        to_holders[i] = &holders[i];
        holders[i].held_ms = age_of(lock->holders[i].held);
        holders[i].identity = take_text(&next, lock->holders[i].identity);
        holders[i].address = take_text(&next, lock->holders[i].address);
        holders[i].note = take_bytes(&next, lock->holders[i].note);
        holders[i].note_bytes = lock->holders[i].note.size;
    }
    for (size_t i = 0; i < status->waiters_shown; i++) {
        to_waiters[i] = &waiters[i];
        waiters[i].waited_ms = age_of(lock->waiters[i].waited);
        waiters[i].identity = take_text(&next, lock->waiters[i].identity);
        waiters[i].address = take_text(&next, lock->waiters[i].address);
        waiters[i].keys_count = lock->waiters[i].keys_count;
    }
    status->holder_details = to_holders;
    status->waiter_details = to_waiters;
    status->token = lock->token;
    status->min_hold_remaining_ms = lock->min_hold_remaining_ms;
}

/* ---- answers ---- */

static void view_waiter(const struct proto_waiter *waiter, struct lockstep_waiter *ret)
{
    *ret = (struct lockstep_waiter){
        .session_id = waiter->session_id,
        .request_id = waiter->request_id,
        .remaining_ms = waiter->remaining_ms,
        .mode = mode_of(waiter->mode),
        .permits = waiter->permits,
    };
    view_text(waiter->owner, ret->owner, sizeof(ret->owner));
}

/* Behind the holders stand the waiters, then the value and a zero byte. */
struct status_block {
    struct lockstep_lock_status status;
    struct lockstep_holder holders[];
};
_Static_assert(_Alignof(struct lockstep_waiter) <= _Alignof(struct lockstep_holder), "no padding between them");

static size_t at_most(size_t count, size_t most)
{
    return count < most ? count : most;
}

struct lockstep_lock_status *view_lock_status(const char *key, const struct proto_reply *reply)
{
    const struct proto_lock_reply *lock = &reply->body.lock;
    size_t holders_shown = at_most(lock->holders_shown, PROTO_STATUS_HOLDERS_MAX);
    size_t waiters_shown = at_most(lock->waiters_shown, PROTO_STATUS_HOLDERS_MAX);
    size_t value_bytes = at_most(lock->value.size, PROTO_VALUE_BYTES_MAX);
    /* One more row: a program that looks at the first holder or waiter of a free lock finds zeros. */
    struct status_block *block = calloc(1, sizeof(*block) + (holders_shown + 1) * sizeof(struct lockstep_holder) +
                                               (waiters_shown + 1) * sizeof(struct lockstep_waiter) + value_bytes + 1 +
                                               status_details_bytes(lock, holders_shown, waiters_shown));
    if (block == NULL) {
        return NULL;
    }
    struct lockstep_waiter *waiters = (void *)(block->holders + holders_shown + 1);
    uint8_t *value = (void *)(waiters + waiters_shown + 1);
    struct lockstep_lock_status *status = &block->status;
    memcpy(status->key, key, strnlen(key, sizeof(status->key) - 1));
    status->mode = mode_of(lock->mode);
    status->limit = lock->limit;
    status->permits_used = lock->permits_used;
    status->fence = lock->fence;
    status->holders_count = lock->holders_count;
    status->waiters_count = lock->waiters_count;
    status->delay_remaining_ms = lock->delay_remaining_ms;
    status->has_value = lock->has_value;
    status->value_bytes = value_bytes;
    if (status->value_bytes > 0) {
        memcpy(value, lock->value.data, status->value_bytes);
    }
    status->value = value;
    for (size_t i = 0; i < holders_shown; i++, status->holders_shown++) {
        view_holder(&lock->holders[i], &block->holders[i]);
    }
    status->holders = block->holders;
    for (size_t i = 0; i < waiters_shown; i++, status->waiters_shown++) {
        view_waiter(&lock->waiters[i], &waiters[i]);
    }
    status->waiters = waiters;
    status->applied_index = reply->applied_index;
    status->time_ms = reply->time.ms;
    view_status_details(lock, (char *)value + value_bytes + 1, status);
    return status;
}

struct lock_list_block {
    struct lockstep_lock_list list;
    struct lockstep_lock_row rows[];
};

struct lockstep_lock_list *view_lock_list(const struct proto_reply *reply)
{
    const struct proto_lock_list_reply *list = &reply->body.lock_list;
    size_t bytes = details_bytes(list->count, sizeof(struct lockstep_lock_details));
    for (uint32_t i = 0; i < list->count; i++) {
        bytes += (size_t)list->rows[i].identity.size + list->rows[i].address.size + 2;
    }
    struct lock_list_block *block = calloc(1, sizeof(*block) + list->count * sizeof(block->rows[0]) + bytes);
    if (block == NULL) {
        return NULL;
    }
    char *next = (char *)(block->rows + list->count);
    const struct lockstep_lock_details **to_details = take_aligned(&next, list->count * sizeof(void *));
    struct lockstep_lock_details *details = take_aligned(&next, list->count * sizeof(*details));
    for (uint32_t i = 0; i < list->count; i++) {
        const struct proto_lock_row *from = &list->rows[i];
        struct lockstep_lock_row *to = &block->rows[i];
        view_text(from->key, to->key, sizeof(to->key));
        view_text(from->owner, to->owner, sizeof(to->owner));
        to->mode = mode_of(from->mode);
        to->holders_count = from->holders_count;
        to->waiters_count = from->waiters_count;
        to->fence = from->fence;
        to->session_id = from->session_id;
        to->remaining_ms = from->remaining_ms;
        to->delay_remaining_ms = from->delay_remaining_ms;
        to_details[i] = &details[i];
        details[i].token = from->token;
        details[i].min_hold_remaining_ms = from->min_hold_remaining_ms;
        details[i].held_ms = age_of(from->held);
        details[i].waited_ms = age_of(from->waited);
        details[i].identity = take_text(&next, from->identity);
        details[i].address = take_text(&next, from->address);
    }
    block->list = (struct lockstep_lock_list){
        .rows = block->rows,
        .count = list->count,
        .more = list->more,
        .applied_index = reply->applied_index,
        .time_ms = reply->time.ms,
        .details = to_details,
    };
    return &block->list;
}

struct session_list_block {
    struct lockstep_session_list list;
    struct lockstep_session_row rows[];
};

struct lockstep_session_list *view_session_list(const struct proto_reply *reply)
{
    const struct proto_session_list_reply *list = &reply->body.session_list;
    size_t bytes = details_bytes(list->count, sizeof(struct lockstep_session_details));
    for (uint32_t i = 0; i < list->count; i++) {
        bytes += (size_t)list->rows[i].identity.size + list->rows[i].address.size + 2;
    }
    struct session_list_block *block = calloc(1, sizeof(*block) + list->count * sizeof(block->rows[0]) + bytes);
    if (block == NULL) {
        return NULL;
    }
    char *next = (char *)(block->rows + list->count);
    const struct lockstep_session_details **to_details = take_aligned(&next, list->count * sizeof(void *));
    struct lockstep_session_details *details = take_aligned(&next, list->count * sizeof(*details));
    for (uint32_t i = 0; i < list->count; i++) {
        const struct proto_session_row *from = &list->rows[i];
        struct lockstep_session_row *to = &block->rows[i];
        to->session_id = from->session_id;
        to->ttl_ms = from->ttl_ms;
        to->remaining_ms = from->remaining_ms;
        to->lock_delay_ms = from->lock_delay_ms;
        to->grants_count = from->grants_count;
        to->waits_count = from->waits_count;
        to->last_request_id = from->last_request_id;
        to->ack_floor = from->ack_floor;
        to_details[i] = &details[i];
        details[i].held_ms = age_of(from->held);
        details[i].waited_ms = age_of(from->waited);
        details[i].identity = take_text(&next, from->identity);
        details[i].address = take_text(&next, from->address);
        view_text(from->owner, to->owner, sizeof(to->owner));
    }
    block->list = (struct lockstep_session_list){
        .rows = block->rows,
        .count = list->count,
        .more = list->more,
        .applied_index = reply->applied_index,
        .time_ms = reply->time.ms,
        .details = to_details,
    };
    return &block->list;
}

struct lockstep_identity_list *view_identity_list(const struct proto_reply *reply)
{
    const struct proto_identity_list_reply *from = &reply->body.identity_list;
    struct {
        struct lockstep_identity_list list;
        struct lockstep_identity_row rows[];
    } *block = calloc(1, sizeof *block + from->count * sizeof block->rows[0] +
                             details_bytes(from->count, sizeof(struct lockstep_identity_details)));
    if (block == NULL) {
        return NULL;
    }
    char *next = (char *)(block->rows + from->count);
    const struct lockstep_identity_details **to_details = take_aligned(&next, from->count * sizeof(void *));
    struct lockstep_identity_details *details = take_aligned(&next, from->count * sizeof(*details));
    for (uint32_t i = 0; i < from->count; i++) {
        struct lockstep_identity_row *row = &block->rows[i];
        view_text(from->rows[i].identity, row->identity, sizeof row->identity);
        row->sessions_count = from->rows[i].sessions_count;
        row->grants_count = from->rows[i].grants_count;
        row->waits_count = from->rows[i].waits_count;
        row->password_id = from->rows[i].password_id;
        row->old_remaining_ms = from->rows[i].old_remaining_ms;
        to_details[i] = &details[i];
        details[i].closed_count = from->rows[i].closed_count;
        details[i].bytes_count = from->rows[i].bytes_count;
    }
    block->list = (struct lockstep_identity_list){
        .rows = block->rows, .count = from->count, .more = from->more, .details = to_details};
    return &block->list;
}

void view_node(const struct proto_cluster_reply *cluster, struct lockstep_node_status *ret)
{
    ret->node_id = cluster->node_id;
    ret->is_leader = cluster->leader_id != 0 && cluster->leader_id == cluster->node_id;
    ret->cluster_id = cluster->cluster_id;
    ret->leader_id = cluster->leader_id;
    ret->term = cluster->term;
    ret->commit_index = cluster->commit_index;
    ret->applied_index = cluster->applied_index;
    ret->digest_index = cluster->digest_index;
    ret->digest = cluster->digest;
    ret->snapshot_index = cluster->snapshot_index;
    ret->log_first_index = cluster->log_first_index;
    ret->time_ms = cluster->time.ms;
    ret->sessions_count = cluster->sessions_count;
    ret->locks_count = cluster->locks_count;
    ret->uptime_ms = cluster->uptime_ms;
    view_text(cluster->version, ret->version, sizeof(ret->version));
}

void lockstep_lock_status_free(struct lockstep_lock_status *status)
{
    free(status); /* the first member of its block */
}

void lockstep_lock_list_free(struct lockstep_lock_list *list)
{
    free(list);
}

void lockstep_session_list_free(struct lockstep_session_list *list)
{
    free(list);
}
