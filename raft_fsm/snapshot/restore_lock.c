/* Owns the building of a lock from its image (image.c has the layout), in the way of restore_object.c. */
#include <string.h>

#include "protocol/cursor.h"
#include "raft_fsm/snapshot/restore_link.h"
#include "raft_fsm/state/state.h"

static void read_delay(struct fsm *fsm, struct lock *lock, struct cursor *in)
{
    if (cursor_nil(in)) {
        return;
    }
    cursor_array_of(in, 3);
    uint64_t until_ms = cursor_uint_max(in, FSM_TIME_MS_MAX + FSM_QUIET_MS_MAX);
    uint64_t session_id = cursor_uint(in);
    struct proto_bytes digest = cursor_binary_max(in, PROTO_DIGEST_BYTES);
    if (until_ms == 0 || digest.size != PROTO_DIGEST_BYTES) {
        cursor_fail(in, "a delay's end and digest");
        return;
    }
    struct closure *closure = fsm_closure_get(fsm, lock);
    closure->delay_until_ms = until_ms;
    closure->session_id = session_id;
    memcpy(closure->delay_digest, digest.data, PROTO_DIGEST_BYTES);
    fsm_timer_set(fsm, &closure->delay_timer, FSM_TIMER_DELAY);
}

static bool has_room(const struct fsm *fsm, const struct lock *lock, uint32_t bytes)
{
    return (lock->rest == NULL ? 0 : lock->rest->carried_bytes) + bytes <= fsm->limits->waiting_bytes_per_lock;
}

static bool read_grant(struct fsm *fsm, struct restore_links *links, struct lock *lock, struct cursor *in)
{
    uint32_t elements = cursor_array(in);
    uint64_t token = cursor_uint(in);
    uint64_t session_id = cursor_uint(in);
    uint64_t own_deadline_ms = cursor_uint(in);
    uint32_t holds = (uint32_t)cursor_uint_max(in, FSM_HOLDS_MAX);
    uint32_t permits = (uint32_t)cursor_uint_max(in, PROTO_PERMITS_MAX);
    uint64_t granted_ms = elements > 5 ? cursor_uint_max(in, fsm->time_ms) : fsm->time_ms;
    struct proto_bytes note = elements > 6 ? cursor_binary_max(in, PROTO_NOTE_BYTES_MAX) : (struct proto_bytes){0};
    if (in->expected != NULL || elements < 5 || elements > (fsm->level < 3 ? 5 : 7) ||
        lock->holders_count >= fsm->limits->holders_per_lock || lock->permits_used + permits > PROTO_PERMITS_MAX ||
        !has_room(fsm, lock, note.size)) {
        return false;
    }
    struct grant *grant = fsm_grant_allocate(fsm, note);
    grant->granted_ms = granted_ms;
    grant->timed = elements > 5;
    grant->token = token;
    grant->own_deadline_ms = own_deadline_ms;
    grant->holds = holds;
    grant->permits = (uint16_t)permits;
    fsm_grant_link(fsm, lock, grant);
    fsm_timer_set(fsm, &grant->timer, FSM_TIMER_GRANT);
    fsm_restore_links_add(&links->grants, token, grant, session_id);
    return true;
}

/* A waiter as one of its places shows it. */
struct waiter_image {
    uint64_t session_id;
    struct proto_bytes value, note;
    uint32_t index, count;
};

/* Fills the plain fields of `waiter`. */
static bool read_waiter(const struct fsm *fsm, struct cursor *in, struct waiter *waiter, struct waiter_image *image)
{
    uint32_t elements = cursor_array(in);
    *image = (struct waiter_image){.session_id = cursor_uint(in), .count = 1};
    waiter->request_id = cursor_uint(in);
    waiter->deadline_ms = cursor_uint(in);
    waiter->ttl_ms = (uint32_t)cursor_uint_max(in, PROTO_TTL_MS_MAX);
    waiter->mode = (uint8_t)cursor_uint_max(in, PROTO_MODE_PERMITS);
    waiter->permits = (uint16_t)cursor_uint_max(in, PROTO_PERMITS_MAX);
    waiter->limit = (uint16_t)cursor_uint_max(in, PROTO_PERMITS_MAX);
    waiter->has_value = !cursor_nil(in);
    if (waiter->has_value) {
        image->value = cursor_binary_max(in, PROTO_VALUE_BYTES_MAX);
    }
    waiter->request_digest = elements > 8 ? fsm_restore_request_digest(in) : 0;
    waiter->queued_ms = fsm->time_ms;
    waiter->timed = elements == 14 && fsm->level >= 3;
    if (waiter->timed) {
        waiter->queued_ms = cursor_uint_max(in, fsm->time_ms);
        image->note = cursor_binary_max(in, PROTO_NOTE_BYTES_MAX);
        waiter->min_hold_ms = (uint32_t)cursor_uint_max(in, PROTO_MIN_HOLD_MS_MAX);
        image->index = (uint32_t)cursor_uint_max(in, PROTO_KEYS_MAX - 1);
        image->count = (uint32_t)cursor_uint_max(in, PROTO_KEYS_MAX);
    }
    return in->expected == NULL && (elements == 8 || elements == 9 || waiter->timed) && image->index < image->count;
}

static struct waiter *create_waiter(struct fsm *fsm, struct restore_links *links, const struct waiter *read,
                                    const struct waiter_image *image)
{
    struct waiter *waiter = fsm_waiter_allocate(fsm, image->count, image->value, image->note);
    waiter->request_id = read->request_id;
    waiter->request_digest = read->request_digest;
    waiter->deadline_ms = read->deadline_ms;
    waiter->queued_ms = read->queued_ms;
    waiter->timed = read->timed;
    waiter->ttl_ms = read->ttl_ms;
    waiter->min_hold_ms = read->min_hold_ms;
    waiter->mode = read->mode;
    waiter->permits = read->permits;
    waiter->limit = read->limit;
    waiter->has_value = read->has_value;
    fsm_restore_links_add_waiter(links, waiter, image->session_id);
    return waiter;
}

/* The first place that is read makes the waiter. If a later one says something else, the digest differs. */
static bool read_place(struct fsm *fsm, struct restore_links *links, struct lock *lock, struct cursor *in)
{
    struct waiter read = {0};
    struct waiter_image image;
    if (!read_waiter(fsm, in, &read, &image) || !has_room(fsm, lock, image.value.size + image.note.size) ||
        (lock->rest != NULL && lock->rest->waiters_count >= fsm->limits->waiters_per_lock)) {
        return false;
    }
    struct waiter *waiter = image.count == 1 ? NULL : fsm_restore_links_find(links, image.session_id, read.request_id);
    if (waiter == NULL) {
        waiter = create_waiter(fsm, links, &read, &image);
    } else if (waiter->places_count != image.count || waiter->places[image.index].lock != NULL) {
        return false;
    }
    fsm_place_link(fsm, lock, waiter, image.index);
    return true;
}

/* NULL for an empty name. The caller makes it count something. */
static struct fsm_identity *identity_of(struct fsm *fsm, struct proto_bytes name)
{
    return name.size == 0 ? NULL : fsm_identity_get(fsm, name);
}

static bool read_more(struct fsm *fsm, struct lock *lock, struct proto_bytes value, struct cursor *in)
{
    cursor_array_of(in, 5);
    struct proto_bytes of_value = cursor_binary(in);
    uint64_t min_hold_until_ms = cursor_uint_max(in, fsm->time_ms + PROTO_MIN_HOLD_MS_MAX);
    uint64_t token = cursor_uint(in);
    uint64_t session_id = cursor_uint(in);
    struct proto_bytes of_closure = cursor_binary(in);
    bool is_closed = min_hold_until_ms != 0 || fsm_closure_of(lock) != NULL;
    if (in->expected != NULL || !proto_text_valid(of_value, 0, value.size > 0 ? PROTO_IDENTITY_BYTES_MAX : 0) ||
        !proto_text_valid(of_closure, 0, is_closed ? PROTO_IDENTITY_BYTES_MAX : 0)) {
        return false;
    }
    fsm_lock_put_value(fsm, lock, value, identity_of(fsm, of_value));
    if (is_closed) {
        struct closure *closure = fsm_closure_get(fsm, lock);
        closure->min_hold_until_ms = min_hold_until_ms;
        closure->token = token;
        closure->session_id = session_id;
        fsm_closure_charge(closure, identity_of(fsm, of_closure));
        if (min_hold_until_ms != 0) {
            fsm_timer_set(fsm, &closure->min_hold_timer, FSM_TIMER_MIN_HOLD);
        }
    }
    return true;
}

static bool read_lock(struct fsm *fsm, struct restore_links *links, struct lock *lock, struct cursor *in,
                      bool has_more)
{
    lock->mode = (uint8_t)cursor_uint_max(in, PROTO_MODE_PERMITS);
    lock->limit = (uint16_t)cursor_uint_max(in, PROTO_PERMITS_MAX);
    lock->fence = cursor_uint(in);
    uint64_t pending_number = cursor_uint(in);
    if (pending_number != 0) {
        fsm_lock_rest(fsm, lock)->pending_number = pending_number;
        fsm_restore_links_add(&links->pending, pending_number, lock, 0);
    }
    read_delay(fsm, lock, in);
    struct proto_bytes value = cursor_nil(in) ? (struct proto_bytes){0} : cursor_binary_max(in, PROTO_VALUE_BYTES_MAX);
    uint32_t grants = cursor_array(in);
    for (uint32_t i = 0; i < grants; i++) {
        if (!read_grant(fsm, links, lock, in)) {
            return false;
        }
    }
    uint32_t waiters = cursor_array(in);
    for (uint32_t i = 0; i < waiters; i++) {
        if (!read_place(fsm, links, lock, in)) {
            return false;
        }
    }
    if (has_more) {
        return read_more(fsm, lock, value, in) && cursor_at_end(in);
    }
    fsm_lock_put_value(fsm, lock, value, NULL);
    return cursor_at_end(in);
}

const char *fsm_restore_lock(struct fsm *fsm, struct restore_links *links, const void *image, size_t size)
{
    struct cursor in = cursor_of((struct proto_bytes){image, (uint32_t)size});
    uint32_t elements = cursor_array(&in);
    bool has_more = elements == 11 && fsm->level >= 3;
    (void)cursor_uint(&in); /* the kind, known already */
    struct proto_bytes key = cursor_binary_max(&in, PROTO_KEY_BYTES_MAX);
    if (elements != 10 && !has_more) {
        return "snapshot: a lock cannot be read";
    }
    if (in.expected != NULL || !proto_key_valid(key) || (fsm->level < 3 && !proto_key_is_plain(key)) ||
        fsm_lock_find(fsm, key) != NULL) {
        return "snapshot: a lock's key is not possible, or there twice";
    }
    struct lock *lock = fsm_lock_create(fsm, key);
    return read_lock(fsm, links, lock, &in, has_more) ? NULL : "snapshot: a lock cannot be read";
}
