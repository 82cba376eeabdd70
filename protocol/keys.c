/* Owns the rules of keys; see keys.h. */
#include "protocol/keys.h"

#include <string.h>

#include "common/assert.h"
#include "common/utf8.h"
#include "protocol/pack.h"

#define DIGITS  1, 1, 1, 1, 1, 1, 1, 1, 1, 1
#define LETTERS DIGITS, DIGITS, 1, 1, 1, 1, 1, 1

/* PROTO_PLAIN_KEY_RULE as a table: every request's key is checked, byte by byte. */
static const uint8_t is_plain[UINT8_MAX + 1] = {
    ['A'] = LETTERS, ['a'] = LETTERS, ['0'] = DIGITS, ['.'] = 1, ['_'] = 1,
    [':'] = 1,       ['/'] = 1,       ['@'] = 1,      ['-'] = 1,
};

static uint32_t plain_bytes(struct proto_bytes text)
{
    uint32_t at = 0;
    while (at < text.size && is_plain[text.data[at]] != 0) {
        at++;
    }
    return at;
}

bool proto_key_is_plain(struct proto_bytes key)
{
    return plain_bytes(key) == key.size;
}

uint32_t proto_key_valid_bytes(struct proto_bytes text)
{
    uint32_t at = plain_bytes(text);
    while (at < text.size) {
        uint32_t point = 0;
        size_t length = utf8_decode(text.data + at, text.size - at, &point);
        if (length == 0 || utf8_is_unsafe(point)) {
            break;
        }
        at += (uint32_t)length;
    }
    return at;
}

bool proto_key_valid(struct proto_bytes key)
{
    return key.size >= PROTO_KEY_BYTES_MIN && key.size <= PROTO_KEY_BYTES_MAX &&
           proto_key_valid_bytes(key) == key.size;
}

/* ---- further keys ---- */

void proto_keys_append(struct proto_buffer *also, struct proto_bytes key)
{
    pack_text(also, key);
}

static void split(struct proto_bytes also, struct proto_keys *keys)
{
    struct cursor in = cursor_of(also);
    while (!cursor_at_end(&in)) {
        LOCKSTEP_ASSERT(keys->count < PROTO_KEYS_MAX);
        keys->list[keys->count++] = cursor_text(&in);
    }
}

void proto_acquire_keys(const struct proto_lock_acquire *acquire, struct proto_keys *ret_keys)
{
    ret_keys->count = 1;
    ret_keys->list[0] = acquire->key;
    if (acquire->also.size > 0) {
        split(acquire->also, ret_keys);
    }
}

void proto_keys_pack(struct proto_buffer *buffer, struct proto_bytes also)
{
    if (also.size == 0) {
        pack_array(buffer, 0);
        return;
    }
    struct proto_keys keys = {.count = 0};
    split(also, &keys);
    pack_array(buffer, keys.count);
    (void)proto_buffer_append(buffer, also.data, also.size); /* a buffer that fails is marked */
}

struct proto_bytes cursor_keys(struct cursor *cursor)
{
    uint32_t count = cursor_array(cursor);
    const uint8_t *first = cursor->at;
    if (count >= PROTO_KEYS_MAX) {
        cursor_fail(cursor, "at most 15 further keys");
    }
    for (uint32_t i = 0; i < count && cursor->expected == NULL; i++) {
        (void)cursor_text(cursor);
    }
    return (struct proto_bytes){first, cursor->expected == NULL ? (uint32_t)(cursor->at - first) : 0};
}

/* ---- version 3 ---- */

static const char *keys_conflict(const struct proto_lock_acquire *acquire)
{
    struct proto_keys keys;
    proto_acquire_keys(acquire, &keys);
    for (uint32_t i = 1; i < keys.count; i++) {
        if (!proto_key_valid(keys.list[i])) {
            return "a further key is invalid; allowed are 1..256 bytes of UTF-8 without control characters";
        }
        for (uint32_t j = 0; j < i; j++) {
            if (keys.list[i].size == keys.list[j].size &&
                memcmp(keys.list[i].data, keys.list[j].data, keys.list[i].size) == 0) {
                return "a key is named twice; allowed are different keys";
            }
        }
    }
    return NULL;
}

const char *proto_acquire_conflict(const struct proto_lock_acquire *acquire)
{
    if (acquire->min_hold_ms != 0 && acquire->mode != PROTO_MODE_EXCLUSIVE) {
        return "min_hold is allowed only for an exclusive lock";
    }
    if (acquire->reentrant && (acquire->min_hold_ms != 0 || acquire->note.size > 0 || acquire->also.size > 0)) {
        return "a reentrant acquire cannot have a note, a min_hold or several keys";
    }
    if (acquire->also.size == 0) {
        return NULL;
    }
    if (acquire->mode != PROTO_MODE_EXCLUSIVE) {
        return "several keys can be taken only exclusively";
    }
    if (acquire->has_value || acquire->note.size > 0) {
        return "an acquire of several keys cannot have a value or a note";
    }
    return keys_conflict(acquire);
}

const char *proto_needs_version_3(enum proto_kind kind, const union proto_request_body *body)
{
    const struct proto_lock_acquire *acquire = &body->lock_acquire;
    if (kind == PROTO_LOCK_ACQUIRE && acquire->note.size > 0) {
        return "a note";
    }
    if (kind == PROTO_LOCK_ACQUIRE && acquire->min_hold_ms != 0) {
        return "min_hold";
    }
    if (kind == PROTO_LOCK_ACQUIRE && acquire->also.size > 0) {
        return "an acquire of several keys";
    }
    if (kind == PROTO_FORCE_RELEASE && body->force_release.opens) {
        return "ending a lock-delay or min_hold";
    }
    bool plain = proto_key_is_plain(proto_body_key(kind, body)) &&
                 (kind != PROTO_LOCK_LIST || proto_key_is_plain(body->lock_list.after));
    return plain ? NULL : "a key with a byte outside of " PROTO_PLAIN_KEY_RULE;
}
