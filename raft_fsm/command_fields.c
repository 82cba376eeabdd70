/* Owns the table of the commands' fields; see command_fields.h. */
#include "raft_fsm/command_fields.h"

#include <stddef.h>
#include <string.h>
#include <xxhash.h>

#include "common/assert.h"
#include "protocol/keys.h"
#include "protocol/pack.h"
#include "raft_fsm/levels.h"
#include "raft_fsm/state/identity.h"

enum field_type {
    FIELD_NUMBER,   /* uint64_t: min..max */
    FIELD_SMALL,    /* uint32_t or an enum: min..max */
    FIELD_PERIOD,   /* uint64_t, milliseconds: 0 or min..max */
    FIELD_WAIT,     /* uint64_t, milliseconds: 0..max or PROTO_WAIT_FOREVER; not part of the request's digest */
    FIELD_FLAG,     /* bool */
    FIELD_KEY,      /* proto_key_valid() */
    FIELD_TEXT,     /* min..max bytes of proto_text_valid() */
    FIELD_BYTES,    /* min..max bytes */
    FIELD_OPTIONAL, /* the same, or none: `flag` says which */
    FIELD_KEYS,     /* further keys (protocol/keys.h), as an array */
};

struct field {
    enum field_type type;
    unsigned since; /* entry version */
    size_t offset;  /* in union proto_request_body */
    uint64_t min;
    uint64_t max;
    size_t flag;
};

#define AT(member, name) offsetof(union proto_request_body, member.name)
#define ANY              0, UINT64_MAX, 0

static const struct field session_open[] = {
    {FIELD_TEXT,     1, AT(session_open, owner),          0, PROTO_OWNER_BYTES_MAX, 0},
    {FIELD_NUMBER,   1, AT(session_open, ttl_ms),         PROTO_TTL_MS_MIN, PROTO_TTL_MS_MAX, 0},
    {FIELD_NUMBER,   1, AT(session_open, lock_delay_ms),  0, PROTO_LOCK_DELAY_MS_MAX, 0},
    {FIELD_NUMBER,   1, AT(session_open, resume_id),      ANY},
};
static const struct field session_renew[] = {
    {FIELD_PERIOD,   1, AT(session_renew, ttl_ms),        PROTO_TTL_MS_MIN, PROTO_TTL_MS_MAX, 0},
};
static const struct field lock_acquire[] = {
    {FIELD_KEY,      1, AT(lock_acquire, key),            0, PROTO_KEY_BYTES_MAX, 0},
    {FIELD_SMALL,    1, AT(lock_acquire, mode),           0, PROTO_MODE_PERMITS, 0},
    {FIELD_SMALL,    1, AT(lock_acquire, permits),        0, PROTO_PERMITS_MAX, 0},
    {FIELD_SMALL,    1, AT(lock_acquire, limit),          0, PROTO_PERMITS_MAX, 0},
    {FIELD_WAIT,     1, AT(lock_acquire, wait_ms),        0, PROTO_WAIT_MS_MAX, 0},
    {FIELD_FLAG,     1, AT(lock_acquire, reentrant),      ANY},
    {FIELD_PERIOD,   1, AT(lock_acquire, ttl_ms),         PROTO_TTL_MS_MIN, PROTO_TTL_MS_MAX, 0},
    {FIELD_OPTIONAL, 1, AT(lock_acquire, value),          0, PROTO_VALUE_BYTES_MAX, AT(lock_acquire, has_value)},
    {FIELD_BYTES,    3, AT(lock_acquire, note),           0, PROTO_NOTE_BYTES_MAX, 0},
    {FIELD_NUMBER,   3, AT(lock_acquire, min_hold_ms),    0, PROTO_MIN_HOLD_MS_MAX, 0},
    {FIELD_KEYS,     3, AT(lock_acquire, also),           ANY},
};
static const struct field lock_extend[] = {
    {FIELD_KEY,      1, AT(lock_extend, key),             0, PROTO_KEY_BYTES_MAX, 0},
    {FIELD_NUMBER,   1, AT(lock_extend, token),           ANY},
    {FIELD_PERIOD,   1, AT(lock_extend, ttl_ms),          PROTO_TTL_MS_MIN, PROTO_TTL_MS_MAX, 0},
};
static const struct field lock_release[] = {
    {FIELD_KEY,      1, AT(lock_release, key),            0, PROTO_KEY_BYTES_MAX, 0},
    {FIELD_NUMBER,   1, AT(lock_release, token),          ANY},
    {FIELD_FLAG,     1, AT(lock_release, all),            ANY},
};
static const struct field lock_cancel[] = {
    {FIELD_NUMBER,   1, AT(lock_cancel, target_id),       ANY},
};
static const struct field lock_set_value[] = {
    {FIELD_KEY,      1, AT(lock_set_value, key),          0, PROTO_KEY_BYTES_MAX, 0},
    {FIELD_NUMBER,   1, AT(lock_set_value, token),        ANY},
    {FIELD_BYTES,    1, AT(lock_set_value, value),        0, PROTO_VALUE_BYTES_MAX, 0},
};
static const struct field force_release[] = {
    {FIELD_KEY,      1, AT(force_release, key),           0, PROTO_KEY_BYTES_MAX, 0},
    {FIELD_NUMBER,   1, AT(force_release, token),         ANY},
    {FIELD_TEXT,     1, AT(force_release, reason),        1, PROTO_REASON_BYTES_MAX, 0},
    {FIELD_FLAG,     3, AT(force_release, opens),         ANY},
};
static const struct field session_kill[] = {
    {FIELD_NUMBER,   1, AT(session_kill, session_id),     ANY},
    {FIELD_TEXT,     1, AT(session_kill, reason),         1, PROTO_REASON_BYTES_MAX, 0},
};
static const struct field access_apply[] = {
    {FIELD_NUMBER,   2, AT(access_apply, version),        ANY},
    {FIELD_FLAG,     2, AT(access_apply, observe),        ANY},
    {FIELD_BYTES,    2, AT(access_apply, rules),          0, PROTO_RULES_BYTES_MAX, 0},
    {FIELD_BYTES,    2, AT(access_apply, table),          0, FSM_ACCESS_TABLE_BYTES_MAX, 0},
};
static const struct field access_password[] = {
    {FIELD_NUMBER,   2, AT(access_password, version),     ANY},
    {FIELD_TEXT,     2, AT(access_password, identity),    1, PROTO_IDENTITY_BYTES_MAX, 0},
    {FIELD_NUMBER,   2, AT(access_password, password_id), 1, UINT32_MAX, 0},
    {FIELD_BYTES,    2, AT(access_password, digest),      PROTO_PASSWORD_DIGEST_BYTES, PROTO_PASSWORD_DIGEST_BYTES, 0},
    {FIELD_NUMBER,   2, AT(access_password, keep_old_ms), 0, PROTO_WAIT_MS_MAX, 0},
};

#undef AT
#define AT(member, name) offsetof(struct fsm_upgrade, name)

static const struct field cluster_upgrade[] = {
    {FIELD_NUMBER,   2, AT(upgrade, level),               2, FSM_LEVEL_MAX, 0},
    {FIELD_NUMBER,   2, AT(upgrade, formation_id),        1, UINT64_MAX, 0},
    {FIELD_NUMBER,   2, AT(upgrade, token_floor),         0, FSM_TOKEN_FLOOR_MAX, 0},
};

/* ---- commands ---- */

struct layout {
    unsigned since; /* entry version; 0: no command */
    unsigned count;
    const struct field *fields;
};

#define LAYOUT(since, table) {since, sizeof table / sizeof table[0], table}
static const struct layout layouts[] = {
    [PROTO_SESSION_OPEN] = LAYOUT(1, session_open),
    [PROTO_SESSION_RENEW] = LAYOUT(1, session_renew),
    [PROTO_SESSION_CLOSE] = {1, 0, NULL},
    [PROTO_LOCK_ACQUIRE] = LAYOUT(1, lock_acquire),
    [PROTO_LOCK_EXTEND] = LAYOUT(1, lock_extend),
    [PROTO_LOCK_RELEASE] = LAYOUT(1, lock_release),
    [PROTO_LOCK_CANCEL] = LAYOUT(1, lock_cancel),
    [PROTO_LOCK_SET_VALUE] = LAYOUT(1, lock_set_value),
    [PROTO_FORCE_RELEASE] = LAYOUT(1, force_release),
    [PROTO_SESSION_KILL] = LAYOUT(1, session_kill),
    [PROTO_EPOCH_RAISE] = {1, 0, NULL},
    [PROTO_CLUSTER_UPGRADE] = LAYOUT(2, cluster_upgrade),
    [PROTO_ACCESS_APPLY] = LAYOUT(2, access_apply),
    [PROTO_ACCESS_PASSWORD] = LAYOUT(2, access_password),
};

static struct layout layout_of(uint64_t kind)
{
    return kind < sizeof layouts / sizeof layouts[0] ? layouts[kind] : (struct layout){0, 0, NULL};
}

bool command_kind_known(uint64_t kind, unsigned version)
{
    struct layout layout = layout_of(kind);
    return layout.since != 0 && layout.since <= version;
}

/* A version's fields are the first ones: newer ones stand behind them (F1). */
static unsigned fields_in(struct layout layout, unsigned version)
{
    unsigned count = layout.count;
    while (count > 0 && layout.fields[count - 1].since > version) {
        count--;
    }
    return count;
}

/* ---- values ---- */

static uint64_t number_get(const struct field *field, const uint8_t *body)
{
    if (field->type == FIELD_SMALL) {
        uint32_t small;
        memcpy(&small, body + field->offset, sizeof small);
        return small;
    }
    if (field->type == FIELD_FLAG) {
        return *(const bool *)(body + field->offset);
    }
    uint64_t number;
    memcpy(&number, body + field->offset, sizeof number);
    return number;
}

static void number_set(const struct field *field, uint8_t *body, uint64_t number)
{
    if (field->type == FIELD_SMALL) {
        uint32_t small = (uint32_t)number;
        memcpy(body + field->offset, &small, sizeof small);
    } else {
        memcpy(body + field->offset, &number, sizeof number);
    }
}

static struct proto_bytes bytes_get(const struct field *field, const uint8_t *body)
{
    struct proto_bytes bytes;
    memcpy(&bytes, body + field->offset, sizeof bytes);
    return bytes;
}

/* ---- writing ---- */

static void write_field(struct proto_buffer *buffer, const struct field *field, const uint8_t *body)
{
    switch (field->type) {
    case FIELD_NUMBER:
    case FIELD_SMALL:
    case FIELD_PERIOD:
    case FIELD_WAIT:
        pack_uint(buffer, number_get(field, body));
        break;
    case FIELD_FLAG:
        pack_bool(buffer, number_get(field, body) != 0);
        break;
    case FIELD_KEY:
    case FIELD_TEXT:
        pack_text(buffer, bytes_get(field, body));
        break;
    case FIELD_OPTIONAL:
        if (*(const bool *)(body + field->flag)) {
            pack_binary(buffer, bytes_get(field, body));
        } else {
            pack_nil(buffer);
        }
        break;
    case FIELD_BYTES:
        pack_binary(buffer, bytes_get(field, body));
        break;
    case FIELD_KEYS:
        proto_keys_pack(buffer, bytes_get(field, body));
        break;
    }
}

void command_fields_write(struct proto_buffer *buffer, const struct fsm_command *command, unsigned version)
{
    struct layout layout = layout_of((uint64_t)command->kind);
    LOCKSTEP_ASSERT(layout.since != 0 && layout.since <= version);
    unsigned count = fields_in(layout, version);
    pack_array(buffer, count);
    for (unsigned i = 0; i < count; i++) {
        write_field(buffer, &layout.fields[i], (const uint8_t *)&command->body);
    }
}

/* ---- reading ---- */

static bool read_number(struct cursor *in, const struct field *field, uint8_t *body)
{
    uint64_t number = cursor_uint(in);
    bool allowed = number >= field->min && number <= field->max;
    if (field->type == FIELD_PERIOD) {
        allowed = allowed || number == 0;
    } else if (field->type == FIELD_WAIT) {
        allowed = allowed || number == PROTO_WAIT_FOREVER;
    }
    number_set(field, body, number);
    return allowed;
}

static bool read_text(struct cursor *in, const struct field *field, uint8_t *body)
{
    struct proto_bytes text = cursor_text_max(in, (uint32_t)field->max);
    memcpy(body + field->offset, &text, sizeof text);
    return field->type == FIELD_KEY ? proto_key_valid(text)
                                    : proto_text_valid(text, (uint32_t)field->min, (uint32_t)field->max);
}

static bool read_bytes(struct cursor *in, const struct field *field, uint8_t *body)
{
    if (field->type == FIELD_OPTIONAL) {
        bool there = !cursor_nil(in);
        memcpy(body + field->flag, &there, sizeof there);
        if (!there) {
            return true;
        }
    }
    struct proto_bytes bytes = cursor_binary_max(in, (uint32_t)field->max);
    memcpy(body + field->offset, &bytes, sizeof bytes);
    return bytes.size >= field->min;
}

static bool read_field(struct cursor *in, const struct field *field, uint8_t *body)
{
    switch (field->type) {
    case FIELD_NUMBER:
    case FIELD_SMALL:
    case FIELD_PERIOD:
    case FIELD_WAIT:
        return read_number(in, field, body);
    case FIELD_FLAG: {
        bool flag = cursor_bool(in);
        memcpy(body + field->offset, &flag, sizeof flag);
        return true;
    }
    case FIELD_KEY:
    case FIELD_TEXT:
        return read_text(in, field, body);
    case FIELD_BYTES:
    case FIELD_OPTIONAL:
        return read_bytes(in, field, body);
    case FIELD_KEYS: {
        struct proto_bytes keys = cursor_keys(in);
        memcpy(body + field->offset, &keys, sizeof keys);
        return true; /* fields_agree() */
    }
    }
    return false;
}

/* What one field's bounds cannot say. */
static bool fields_agree(const struct fsm_command *command, unsigned version)
{
    const struct proto_lock_acquire *acquire = &command->body.lock_acquire;
    if (command->kind == PROTO_ACCESS_APPLY) {
        return fsm_access_table_level(command->body.access_apply.table) != 0;
    }
    if (command->kind == PROTO_CLUSTER_UPGRADE) {
        return command->upgrade.level <= version;
    }
    if (command->kind != PROTO_LOCK_ACQUIRE) {
        return true;
    }
    if (proto_acquire_conflict(acquire) != NULL) {
        return false;
    }
    return acquire->mode == PROTO_MODE_PERMITS ? acquire->permits >= 1 && acquire->permits <= acquire->limit
                                               : acquire->permits == 0 && acquire->limit == 0;
}

bool command_needs_level_3(const struct fsm_command *command)
{
    if (command->kind == PROTO_ACCESS_APPLY) {
        return fsm_access_table_level(command->body.access_apply.table) >= 3;
    }
    return proto_needs_version_3(command->kind, &command->body) != NULL;
}

bool command_fields_read(struct cursor *in, struct fsm_command *command, unsigned version)
{
    struct layout layout = layout_of((uint64_t)command->kind);
    LOCKSTEP_ASSERT(layout.since != 0 && layout.since <= version);
    unsigned count = fields_in(layout, version);
    cursor_array_of(in, count);
    for (unsigned i = 0; i < count; i++) {
        if (!read_field(in, &layout.fields[i], (uint8_t *)&command->body)) {
            return false;
        }
    }
    return in->expected == NULL && fields_agree(command, version) &&
           (version >= 3 || !command_needs_level_3(command));
}

/* ---- the digest of a request ---- */

/* @param seed  different for each field, so that two fields that swap their values give another sum. */
static uint64_t field_hash(const struct field *field, const uint8_t *body, uint64_t seed)
{
    switch (field->type) {
    case FIELD_WAIT:
        return 0;
    case FIELD_NUMBER:
    case FIELD_SMALL:
    case FIELD_PERIOD:
    case FIELD_FLAG: {
        uint64_t number = number_get(field, body);
        return number == 0 ? 0 : XXH3_64bits_withSeed(&number, sizeof number, seed);
    }
    case FIELD_OPTIONAL:
        if (!*(const bool *)(body + field->flag)) {
            return 0;
        }
        break; /* an empty value is not the same as none */
    case FIELD_KEY:
    case FIELD_TEXT:
    case FIELD_BYTES:
    case FIELD_KEYS:
        if (bytes_get(field, body).size == 0) {
            return 0;
        }
        break;
    }
    struct proto_bytes bytes = bytes_get(field, body);
    return XXH3_64bits_withSeed(bytes.data, bytes.size, seed);
}

uint32_t command_request_digest(const struct fsm_command *command)
{
    struct layout layout = layout_of((uint64_t)command->kind);
    uint64_t sum = 0;
    for (unsigned i = 0; i < layout.count; i++) {
        sum += field_hash(&layout.fields[i], (const uint8_t *)&command->body, i + 1);
    }
    uint32_t digest = (uint32_t)(sum >> 32 ^ sum);
    return digest == 0 ? 1 : digest;
}
