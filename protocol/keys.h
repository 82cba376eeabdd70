/* What a key may be, and the keys of an acquire.
 *
 * A key is 1 to 256 bytes of UTF-8 without the characters of utf8_is_unsafe(). Keys are compared
 * byte by byte. Before version 3 of the protocol and of the log, only plain keys are valid. */
#ifndef LOCKSTEP_PROTOCOL_KEYS_H
#define LOCKSTEP_PROTOCOL_KEYS_H

#include "common/buffer.h"
#include "protocol/cursor.h"
#include "protocol/message.h"

#define PROTO_PLAIN_KEY_RULE "[A-Za-z0-9._:/@-]"

/* The length of the longest beginning of `text` that a key may have. */
uint32_t proto_key_valid_bytes(struct proto_bytes text);
bool proto_key_valid(struct proto_bytes key);
/* Whether all its bytes are of PROTO_PLAIN_KEY_RULE. */
bool proto_key_is_plain(struct proto_bytes key);

/* ---- further keys: `also` of an acquire is a series of msgpack strings, without an array ---- */

struct proto_keys {
    uint32_t count;
    struct proto_bytes list[PROTO_KEYS_MAX];
};

/* Append one key to such a series. A full buffer marks itself as failed. */
void proto_keys_append(struct proto_buffer *also, struct proto_bytes key);
/* All keys of the acquire, in its order. They point into it. */
void proto_acquire_keys(const struct proto_lock_acquire *acquire, struct proto_keys *ret_keys);
/* Write the series as an array, and read one: at most PROTO_KEYS_MAX - 1 strings. */
void proto_keys_pack(struct proto_buffer *buffer, struct proto_bytes also);
struct proto_bytes cursor_keys(struct cursor *cursor);

/* ---- the rules of version 3, for the protocol and the log alike ---- */

/* @return NULL, or why note, min_hold or further keys do not go with the rest. Static memory. */
const char *proto_acquire_conflict(const struct proto_lock_acquire *acquire);
/* @return NULL, or what the body has that came with version 3, such as "a note". Static memory.
 * A client must not send such a request in an older version. A command needs feature level 3. */
const char *proto_needs_version_3(enum proto_kind kind, const union proto_request_body *body);

#endif
