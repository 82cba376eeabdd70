/* Owns the bytes of log entries. Reading is total and strict: any byte that this version does not understand, or that is
 * left over, refuses the entry (the layout is in entry.h), because replicas of two versions that read one entry
 * differently would part ways. */
#include "raft_fsm/entry.h"

#include <string.h>

#include "common/assert.h"
#include "common/little_endian.h"
#include "protocol/cursor.h"
#include "protocol/limits.h"
#include "protocol/pack.h"
#include "raft_fsm/command_fields.h"
#include "raft_fsm/state/state.h"

enum {
    OUTER_ELEMENTS = 3, /* of version 1: version, time, count; the commands follow. Later ones have one more */
    OUTER_BYTES = 5,    /* array 32 */
    COUNT_BYTES = 5,    /* uint 32 */
};

static uint32_t outer_elements(uint64_t version)
{
    return version >= 2 ? OUTER_ELEMENTS + 1 : OUTER_ELEMENTS;
}

uint64_t fsm_entry_proof(const uint8_t digest[PROTO_DIGEST_BYTES])
{
    return get_u64(digest);
}

/* ---- writing ---- */

/* A tag and four bytes, big-endian. */
static void fill_fixed(uint8_t *at, uint8_t tag, uint32_t value)
{
    at[0] = tag;
    at[1] = (uint8_t)(value >> 24);
    at[2] = (uint8_t)(value >> 16);
    at[3] = (uint8_t)(value >> 8);
    at[4] = (uint8_t)value;
}

void fsm_entry_begin_version(struct fsm_entry_writer *writer, struct proto_buffer *buffer, unsigned version,
                             struct cluster_time time, uint64_t token_floor)
{
    *writer = (struct fsm_entry_writer){.buffer = buffer, .version = version, .begin = buffer->size};
    uint8_t fixed[OUTER_BYTES];
    fill_fixed(fixed, 0xdd, OUTER_ELEMENTS);
    (void)proto_buffer_append(buffer, fixed, sizeof fixed); /* a buffer that fails is marked */
    pack_uint(buffer, version);
    pack_uint(buffer, time.ms);
    if (version >= 2) {
        pack_uint(buffer, token_floor);
    }
    writer->count_position = buffer->size;
    fill_fixed(fixed, 0xce, 0);
    (void)proto_buffer_append(buffer, fixed, sizeof fixed);
    LOCKSTEP_ASSERT(!buffer->failed);
}

void fsm_entry_begin(struct fsm_entry_writer *writer, struct proto_buffer *buffer, struct cluster_time time)
{
    fsm_entry_begin_version(writer, buffer, 1, time, 0);
}

static void write_ack_ranges(struct proto_buffer *buffer, const struct proto_ack_ranges *ranges)
{
    pack_array(buffer, 2 * ranges->count);
    for (uint32_t i = 0; i < ranges->count; i++) {
        pack_uint(buffer, ranges->list[i].first);
        pack_uint(buffer, ranges->list[i].last);
    }
}

static void write_command(const struct fsm_entry_writer *writer, const struct fsm_command *command)
{
    struct proto_buffer *buffer = writer->buffer;
    bool open = command->kind == PROTO_SESSION_OPEN;
    bool has_ranges = writer->version >= 2 && command->ack_ranges.count > 0;
    bool has_identity = writer->version >= 2 && open && command->identity.size > 0;
    pack_array(buffer, (open || has_ranges ? 7U : 6U) + has_identity);
    pack_uint(buffer, (uint64_t)command->kind);
    pack_uint(buffer, command->request_id);
    pack_uint(buffer, command->session_id);
    pack_uint(buffer, command->proof);
    pack_uint(buffer, command->ack_floor);
    command_fields_write(buffer, command, writer->version);
    if (open) {
        pack_binary(buffer, (struct proto_bytes){command->digest, sizeof command->digest});
    }
    if (has_identity) {
        pack_text(buffer, command->identity);
    }
    if (has_ranges) {
        write_ack_ranges(buffer, &command->ack_ranges);
    }
}

bool fsm_entry_add(struct fsm_entry_writer *writer, const struct fsm_command *command)
{
    struct proto_buffer *buffer = writer->buffer;
    size_t size_before = buffer->size;
    if (writer->count >= FSM_ENTRY_COMMANDS_MAX) {
        return false;
    }
    write_command(writer, command);
    if (buffer->failed || buffer->size - writer->begin > FSM_ENTRY_BYTES_MAX) {
        buffer->size = size_before;
        buffer->failed = false;
        return false;
    }
    writer->count++;
    return true;
}

void fsm_entry_end(struct fsm_entry_writer *writer)
{
    uint8_t *data = writer->buffer->data;
    fill_fixed(data + writer->begin, 0xdd, outer_elements(writer->version) + writer->count);
    fill_fixed(data + writer->count_position, 0xce, writer->count);
}

/* ---- reading ---- */

static bool refuse(struct proto_error *ret_error, enum proto_status status, const char *detail)
{
    ret_error->status = status;
    size_t size = strlen(detail);
    LOCKSTEP_ASSERT(size < sizeof ret_error->detail);
    memcpy(ret_error->detail, detail, size + 1);
    return false;
}

bool fsm_entry_open(struct fsm_entry_reader *reader, const void *data, size_t size,
                    struct proto_error *ret_error)
{
    if (size > FSM_ENTRY_BYTES_MAX) {
        return refuse(ret_error, PROTO_STATUS_MALFORMED, "entry: larger than any entry may be");
    }
    struct cursor in = cursor_of((struct proto_bytes){data, (uint32_t)size});
    uint32_t elements = cursor_array(&in);
    uint64_t version = cursor_uint(&in);
    if (in.expected == NULL && (version == 0 || version > FSM_ENTRY_VERSION_MAX)) {
        return refuse(ret_error, PROTO_STATUS_UNSUPPORTED,
                      "entry: of a version that this node does not know");
    }
    uint64_t time_ms = cursor_uint_max(&in, FSM_TIME_MS_MAX);
    uint64_t token_floor = version >= 2 ? cursor_uint_max(&in, FSM_TOKEN_FLOOR_MAX) : 0;
    uint64_t count = cursor_uint_max(&in, FSM_ENTRY_COMMANDS_MAX);
    if (in.expected != NULL || elements != outer_elements(version) + count) {
        return refuse(ret_error, PROTO_STATUS_MALFORMED, "entry: its head cannot be read");
    }
    *reader = (struct fsm_entry_reader){
        .version = (unsigned)version,
        .token_floor = token_floor,
        .time = {.ms = time_ms},
        .count = (uint32_t)count,
        .rest = {.data = in.at, .size = (uint32_t)(in.end - in.at)},
    };
    return true;
}

static bool read_digest(struct cursor *in, struct fsm_command *ret_command)
{
    struct proto_bytes digest = cursor_binary_max(in, PROTO_DIGEST_BYTES);
    if (in->expected != NULL || digest.size != PROTO_DIGEST_BYTES) {
        return false;
    }
    memcpy(ret_command->digest, digest.data, PROTO_DIGEST_BYTES);
    return true;
}

/* What was written has at least one. */
static bool read_ack_ranges(struct cursor *in, struct fsm_command *command)
{
    struct proto_ack_ranges *ranges = &command->ack_ranges;
    uint32_t ids = cursor_array(in);
    if (ids == 0 || ids % 2 != 0 || ids > 2 * PROTO_ACK_RANGES_MAX) {
        return false;
    }
    ranges->count = ids / 2;
    for (uint32_t i = 0; i < ranges->count; i++) {
        ranges->list[i].first = cursor_uint(in);
        ranges->list[i].last = cursor_uint(in);
    }
    return in->expected == NULL && proto_ack_ranges_valid(ranges, command->ack_floor, command->request_id);
}

static bool in_session(uint64_t kind)
{
    return proto_operation_find(kind)->sent_by == PROTO_SESSION;
}

bool fsm_entry_next(struct fsm_entry_reader *reader, struct fsm_command *ret_command,
                    struct proto_error *ret_error)
{
    ret_error->status = PROTO_STATUS_OK;
    ret_error->detail[0] = '\0';
    if (reader->next == reader->count) {
        return reader->rest.size == 0 ? false
                                      : refuse(ret_error, PROTO_STATUS_MALFORMED,
                                               "entry: bytes are left over behind the commands");
    }
    struct cursor in = cursor_of(reader->rest);
    uint32_t elements = cursor_array(&in);
    uint64_t kind = cursor_uint(&in);
    if (in.expected != NULL || !command_kind_known(kind, reader->version)) {
        return refuse(ret_error, PROTO_STATUS_UNSUPPORTED, "entry: a command that this node does not know");
    }
    memset(ret_command, 0, offsetof(struct fsm_command, ack_ranges.list));
    ret_command->kind = (enum proto_kind)kind;
    ret_command->request_id = cursor_uint(&in);
    ret_command->session_id = cursor_uint(&in);
    ret_command->proof = cursor_uint(&in);
    ret_command->ack_floor = cursor_uint(&in);
    bool open = kind == PROTO_SESSION_OPEN;
    bool has_ranges = elements == 7 && reader->version >= 2 && in_session(kind);
    bool has_identity = elements == 8 && reader->version >= 2 && open;
    if (in.expected != NULL || elements != (open || has_ranges ? 7U : 6U) + has_identity) {
        return refuse(ret_error, PROTO_STATUS_MALFORMED, "entry: a command's head cannot be read");
    }
    if (!command_fields_read(&in, ret_command, reader->version)) {
        return refuse(ret_error, PROTO_STATUS_MALFORMED, "entry: a command's arguments are malformed or out of bounds");
    }
    if (open && !read_digest(&in, ret_command)) {
        return refuse(ret_error, PROTO_STATUS_MALFORMED, "entry: session.open without a digest of 16 bytes");
    }
    if (has_identity) {
        ret_command->identity = cursor_text(&in);
        if (!proto_text_valid(ret_command->identity, 1, PROTO_IDENTITY_BYTES_MAX)) {
            return refuse(ret_error, PROTO_STATUS_MALFORMED, "entry: session.open with a malformed identity");
        }
    }
    if (has_ranges && !read_ack_ranges(&in, ret_command)) {
        return refuse(ret_error, PROTO_STATUS_MALFORMED, "entry: a command's acknowledged ranges are malformed");
    }
    reader->rest = (struct proto_bytes){.data = in.at, .size = (uint32_t)(in.end - in.at)};
    reader->next++;
    return true;
}
