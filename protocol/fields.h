/* The fields of messages. Each message has one table; its functions are made from it. Private to protocol/.
 *
 *   #define LOCK_EXTEND(X)  \
 *       X(text, key, 1)     \      type (see below), member of the structure, version that added the field
 *       X(uint, token, 1)   \
 *       X(uint, ttl_ms, 1)
 *   FIELDS(lock_extend, struct proto_lock_extend, LOCK_EXTEND)
 *
 * defines count_lock_extend(), pack_lock_extend() and take_lock_extend(). The body of a request has
 * BODY(lock_extend, LOCK_EXTEND) instead, which also defines strings_lock_extend().
 *
 * Invariants
 *  F1  The order of a table is the order on the wire. A new field goes to the end, with the protocol version that adds
 *      it. No field is ever changed or removed.
 *  F2  A message of version v has exactly the fields that v knows. A reader skips everything behind them.
 *  F3  A field that the sender's version does not know reads as 0, false or empty. Its meaning must allow for that:
 *      "not known", or "as before".
 *  F4  If a field is missing that the sender's version knows, the message is MALFORMED, and the error names the field. */
#ifndef LOCKSTEP_PROTOCOL_FIELDS_H
#define LOCKSTEP_PROTOCOL_FIELDS_H

#include <string.h>

#include "common/assert.h"
#include "protocol/cursor.h"
#include "protocol/decode.h"
#include "protocol/keys.h"
#include "protocol/pack.h"

struct field_reader {
    struct cursor cursor;
    uint64_t version;        /* of the sender */
    uint32_t left;           /* elements of the innermost open array that are still to be read */
    const char *missing;     /* a field that the array should have, or NULL */
    struct proto_rows *rows; /* memory for the rows of replies */
};

/* Version 1 is the oldest, so its fields need no check. */
#define FIELD_KNOWN(since, version) ((since) == 1 || (since) <= (version))

/* Cold: keeps the readers small. */
void field_missing(struct field_reader *reader, const char *name);

/* @return whether the array has this field; then it is the next element. */
static inline bool field_next(struct field_reader *reader, bool known, const char *name)
{
    if (!known) {
        return false;
    }
    if (reader->left == 0) {
        field_missing(reader, name);
        return false;
    }
    reader->left--;
    return true;
}

/* The outermost array of a message. An error is kept for message_close(). */
struct field_reader message_open(struct proto_bytes body, uint64_t version, struct proto_rows *rows);
/* Skip the fields of a later version; nothing may follow the array. `what` names the message in the error. */
bool message_close(struct field_reader *reader, const char *what, struct proto_error *error);
/* Always false: `error` says what the reader expected or missed. */
bool message_malformed(const struct field_reader *reader, const char *what, struct proto_error *error);

/* A field that every message of its kind begins with. */
uint64_t head_take(struct field_reader *reader, const char *name);

/* Open an array inside the current one. @return what array_close() needs. */
uint32_t array_open(struct field_reader *reader);
/* Skip the fields of a later version, and continue with the outer array. */
void array_close(struct field_reader *reader, uint32_t outer);
/* The length of a list; a longer one than `max` is an error and gives 0. */
uint32_t list_open(struct field_reader *reader, uint32_t max);

/* ---- types: `m` is the structure, `p` the buffer, `r` the reader, `version` the message's ---- */

#define PACK_uint(member)   pack_uint(p, m->member)
#define PACK_uint32(member) pack_uint(p, m->member)
#define PACK_mode(member)   pack_uint(p, m->member)
#define PACK_reason(member) pack_uint(p, m->member)
#define PACK_time(member)   pack_uint(p, m->member.ms)
#define PACK_flag(member)   pack_bool(p, m->member)
#define PACK_text(member)   pack_text(p, m->member)
#define PACK_binary(member) pack_binary(p, m->member)
/* nil, or binary data; the structure says in has_... which. */
#define PACK_optional(member) (m->has_##member ? pack_binary(p, m->member) : pack_nil(p))
#define PACK_keys(member)     proto_keys_pack(p, m->member)
/* nil if it is not known. */
#define PACK_age(member)      (m->member.known ? pack_uint(p, m->member.ms) : pack_nil(p))
#define PACK_status(member)   pack_uint(p, m->member)
#define PACK_secret(member)   pack_binary(p, (struct proto_bytes){m->member, PROTO_SECRET_BYTES})

#define TAKE_uint(member)   m->member = cursor_uint(&r->cursor)
#define TAKE_uint32(member) m->member = cursor_uint32(&r->cursor)
#define TAKE_mode(member)   m->member = (enum proto_mode)cursor_uint32(&r->cursor)
#define TAKE_reason(member) m->member = (enum proto_end_reason)cursor_uint32(&r->cursor)
#define TAKE_time(member)   m->member.ms = cursor_uint(&r->cursor)
#define TAKE_flag(member)   m->member = cursor_bool(&r->cursor)
#define TAKE_text(member)   m->member = cursor_text(&r->cursor)
#define TAKE_binary(member) m->member = cursor_binary(&r->cursor)
#define TAKE_optional(member)                  \
    m->has_##member = !cursor_nil(&r->cursor); \
    if (m->has_##member) {                     \
        TAKE_binary(member);                   \
    }
#define TAKE_keys(member)   m->member = cursor_keys(&r->cursor)
#define TAKE_age(member)                       \
    m->member.known = !cursor_nil(&r->cursor); \
    m->member.ms = m->member.known ? cursor_uint(&r->cursor) : 0
#define TAKE_status(member) m->member = (enum proto_status)cursor_uint32(&r->cursor)
#define TAKE_secret(member) take_secret(&r->cursor, m->member)

/* What a field of a request's body points to: `s` is a struct string_copier. A type without a line
 * here does not compile, so no copy of a request keeps a pointer into its caller's memory. */
#define STRINGS_uint(member)
#define STRINGS_uint32(member)
#define STRINGS_mode(member)
#define STRINGS_flag(member)
#define STRINGS_text(member)     string_copy(s, &m->member)
#define STRINGS_binary(member)   string_copy(s, &m->member)
#define STRINGS_keys(member)     string_copy(s, &m->member)
#define STRINGS_optional(member) string_copy(s, &m->member)

struct string_copier {
    uint8_t *memory; /* NULL: only add up the sizes */
    size_t size;
};

static inline void string_copy(struct string_copier *copier, struct proto_bytes *string)
{
    if (copier->memory != NULL) {
        if (string->size > 0) {
            memcpy(copier->memory + copier->size, string->data, string->size);
        }
        string->data = copier->memory + copier->size;
    }
    copier->size += string->size;
}

/* Exactly PROTO_SECRET_BYTES. */
void take_secret(struct cursor *cursor, uint8_t *ret_secret);

/* ---- functions ---- */

#define COUNT_FIELD(type, member, since) +(FIELD_KNOWN(since, version) ? 1u : 0u)
#define PACK_FIELD(type, member, since) \
    if (FIELD_KNOWN(since, version)) {  \
        PACK_##type(member);            \
    }
#define TAKE_FIELD(type, member, since)                           \
    if (field_next(r, FIELD_KNOWN(since, r->version), #member)) { \
        TAKE_##type(member);                                      \
    }

#define FIELDS(name, structure, TABLE)                                                    \
    static inline uint32_t count_##name(uint64_t version)                                 \
    {                                                                                     \
        (void)version;                                                                    \
        return 0 TABLE(COUNT_FIELD);                                                      \
    }                                                                                     \
    static void pack_##name(struct proto_buffer *p, uint64_t version, const structure *m) \
    {                                                                                     \
        (void)version;                                                                    \
        TABLE(PACK_FIELD)                                                                 \
    }                                                                                     \
    static void take_##name(struct field_reader *r, structure *m)                         \
    {                                                                                     \
        TABLE(TAKE_FIELD)                                                                 \
    }

#define STRINGS_FIELD(type, member, since) STRINGS_##type(member);

/* The body of the operation whose column `function` is `name`. */
#define BODY(name, TABLE)                                                       \
    FIELDS(name, struct proto_##name, TABLE)                                    \
    static void strings_##name(struct string_copier *s, struct proto_##name *m) \
    {                                                                           \
        (void)s, (void)m;                                                       \
        TABLE(STRINGS_FIELD)                                                    \
    }

#define NO_BODY(name)                                                                \
    static uint32_t count_##name(uint64_t version)                                   \
    {                                                                                \
        (void)version;                                                               \
        return 0;                                                                    \
    }                                                                                \
    static void pack_##name(struct proto_buffer *p, uint64_t version, const void *m) \
    {                                                                                \
        (void)p, (void)version, (void)m;                                             \
    }                                                                                \
    static void take_##name(struct field_reader *r, void *m)                         \
    {                                                                                \
        (void)r, (void)m;                                                            \
    }                                                                                \
    static void strings_##name(struct string_copier *s, void *m)                     \
    {                                                                                \
        (void)s, (void)m;                                                            \
    }

/* Rows within a reply: pack_rows_NAME() and take_rows_NAME() for the list `member` of `structure`, which has `count`
 * rows. Their memory is the list of that name in struct proto_rows. */
#define ROWS(name, structure, member, count, memory, max)                                      \
    static void pack_rows_##name(struct proto_buffer *p, uint64_t version, const structure *m) \
    {                                                                                          \
        LOCKSTEP_ASSERT(m->count <= (max)); /* the reader would reject the whole reply */      \
        pack_array(p, m->count);                                                               \
        for (uint32_t i = 0; i < m->count; i++) {                                              \
            pack_array(p, count_##name(version));                                              \
            pack_##name(p, version, &m->member[i]);                                            \
        }                                                                                      \
    }                                                                                          \
    static void take_rows_##name(struct field_reader *r, structure *m)                         \
    {                                                                                          \
        m->member = r->rows->memory;                                                           \
        m->count = list_open(r, max);                                                          \
        for (uint32_t i = 0; i < m->count; i++) {                                              \
            uint32_t outer = array_open(r);                                                    \
            memset(&r->rows->memory[i], 0, sizeof r->rows->memory[i]); /* F3 */                \
            take_##name(r, &r->rows->memory[i]);                                               \
            array_close(r, outer);                                                             \
        }                                                                                      \
    }

#endif
