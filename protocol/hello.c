/* The first message in each direction, before a version is agreed.
 *
 *   client  ["LOCKSTEP", version_min, version_max, ...]
 *           The fields of later versions are optional, up to version_max. A client omits them while they are 0.
 *           The password and the connection's number follow those of version 2, and may be omitted by themselves.
 *   node    ["LOCKSTEP", status, version, ...]
 *           Has the fields of `version`; those of version 1 if that is 0. The features follow unless they are 0. */
#include <inttypes.h>
#include <string.h>

#include "protocol/decode.h"
#include "protocol/encode.h"
#include "protocol/fields.h"
#include "protocol/validate.h"

#define PACK_version(member)     pack_uint(p, m->member)
#define TAKE_version(member)     r->version = m->member = cursor_uint(&r->cursor)
#define PACK_version_max(member) pack_uint(p, m->member)
#define TAKE_version_max(member)         \
    m->member = cursor_uint(&r->cursor); \
    r->version = m->member < r->version ? m->member : r->version

#define HELLO_REQUEST(X)           \
    X(uint, version_min, 1)        \
    X(version_max, version_max, 1) \
    X(uint, cluster_id, 1)         \
    X(text, agent, 1)              \
    X(uint, formation_id, 2)
FIELDS(hello_request, struct proto_hello_request, HELLO_REQUEST)

static void pack_members(struct proto_buffer *p, const struct proto_hello_reply *hello)
{
    LOCKSTEP_ASSERT(hello->members_count <= PROTO_MEMBERS_MAX);
    pack_array(p, hello->members_count);
    for (uint32_t i = 0; i < hello->members_count; i++) {
        pack_text(p, hello->members[i]);
    }
}

static void take_members(struct field_reader *r, struct proto_hello_reply *hello)
{
    hello->members_count = list_open(r, PROTO_MEMBERS_MAX);
    for (uint32_t i = 0; i < hello->members_count; i++) {
        hello->members[i] = cursor_text(&r->cursor);
    }
}
#define PACK_members(member) pack_members(p, m)
#define TAKE_members(member) take_members(r, m)

#define HELLO_REPLY(X)                \
    X(status, status, 1)              \
    X(version, version, 1)            \
    X(uint, cluster_id, 1)            \
    X(uint, node_id, 1)               \
    X(uint, leader_id, 1)             \
    X(text, leader_address, 1)        \
    X(uint, heartbeat_ms, 1)          \
    X(text, detail, 1)                \
    X(uint, formation_id, 2)          \
    X(uint, replaced_formation_id, 2) \
    X(members, members, 2)
FIELDS(hello_reply, struct proto_hello_reply, HELLO_REPLY)

static struct proto_bytes magic(void)
{
    return (struct proto_bytes){(const uint8_t *)PROTO_MAGIC, sizeof PROTO_MAGIC - 1};
}

void proto_encode_hello_request(struct proto_buffer *buffer, const struct proto_hello_request *hello)
{
    bool has_number = hello->version_max >= 2 && hello->connection_number != 0;
    bool has_password = has_number || (hello->version_max >= 2 && hello->password.size > 0);
    uint64_t version = hello->formation_id == 0 && !has_password ? PROTO_VERSION_MIN : hello->version_max;
    pack_array(buffer, 1 + count_hello_request(version) + has_password + has_number);
    pack_text(buffer, magic());
    pack_hello_request(buffer, version, hello);
    if (has_password) {
        pack_text(buffer, hello->password);
    }
    if (has_number) {
        pack_uint(buffer, hello->connection_number);
    }
}

void proto_encode_hello_reply(struct proto_buffer *buffer, const struct proto_hello_reply *hello)
{
    bool has_features = hello->version >= 2 && hello->features != 0;
    pack_array(buffer, 1 + count_hello_reply(hello->version) + has_features);
    pack_text(buffer, magic());
    pack_hello_reply(buffer, hello->version, hello);
    if (has_features) {
        pack_uint(buffer, hello->features);
    }
}

static bool take_magic(struct field_reader *reader, struct proto_error *error)
{
    if (reader->cursor.expected != NULL || !field_next(reader, true, "the magic")) {
        return message_malformed(reader, "hello", error);
    }
    struct proto_bytes text = cursor_text(&reader->cursor);
    if (reader->cursor.expected != NULL || text.size != sizeof PROTO_MAGIC - 1 ||
        memcmp(text.data, PROTO_MAGIC, text.size) != 0) {
        return error_set(error, PROTO_STATUS_MALFORMED,
                         "hello does not begin with the magic \"" PROTO_MAGIC "\"");
    }
    return true;
}

/* The latest version all of whose fields are there. */
static uint64_t version_by_count(uint32_t count)
{
    uint64_t version = PROTO_VERSION_MIN;
    while (version < PROTO_VERSION_MAX && count_hello_request(version + 1) <= count) {
        version++;
    }
    return version;
}

bool proto_decode_hello_request(struct proto_bytes body, struct proto_hello_request *ret_hello,
                                struct proto_error *ret_error)
{
    struct field_reader reader = message_open(body, PROTO_VERSION_MIN, NULL);
    memset(ret_hello, 0, sizeof *ret_hello);
    if (!take_magic(&reader, ret_error)) {
        return false;
    }
    reader.version = version_by_count(reader.left);
    take_hello_request(&reader, ret_hello);
    if (field_next(&reader, reader.version >= 2 && reader.left > 0, "password")) {
        ret_hello->password = cursor_text(&reader.cursor);
    }
    if (field_next(&reader, reader.version >= 2 && reader.left > 0, "connection_number")) {
        ret_hello->connection_number = cursor_uint(&reader.cursor);
    }
    if (!message_close(&reader, "hello", ret_error)) {
        return false;
    }
    if (ret_hello->version_min > ret_hello->version_max) {
        return error_set(ret_error, PROTO_STATUS_INVALID,
                         "hello's least version is greater than its greatest");
    }
    if (ret_hello->password.size > PROTO_PASSWORD_BYTES_MAX) {
        return error_set(ret_error, PROTO_STATUS_INVALID, "hello's password has more than %d bytes",
                         PROTO_PASSWORD_BYTES_MAX);
    }
    if (!proto_text_valid(ret_hello->agent, 0, PROTO_OWNER_BYTES_MAX)) {
        return error_set(ret_error, PROTO_STATUS_INVALID, "hello's agent is not 0..%d bytes of text",
                         PROTO_OWNER_BYTES_MAX);
    }
    return true;
}

bool proto_decode_hello_reply(struct proto_bytes body, struct proto_hello_reply *ret_hello,
                              struct proto_error *ret_error)
{
    struct field_reader reader = message_open(body, PROTO_VERSION_MIN, NULL);
    memset(ret_hello, 0, sizeof *ret_hello);
    if (!take_magic(&reader, ret_error)) {
        return false;
    }
    take_hello_reply(&reader, ret_hello);
    if (field_next(&reader, reader.version >= 2 && reader.left > 0, "features")) {
        ret_hello->features = cursor_uint(&reader.cursor);
    }
    if (!message_close(&reader, "hello", ret_error)) {
        return false;
    }
    if (proto_status_find(ret_hello->status) == NULL) {
        return error_set(ret_error, PROTO_STATUS_UNSUPPORTED,
                         "status %" PRIu64 " is not known to this version", (uint64_t)ret_hello->status);
    }
    return true;
}
