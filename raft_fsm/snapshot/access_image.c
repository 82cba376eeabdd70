/* Owns the bytes of the table of identities, and of the access part of the globals (image.c).
 *
 *   access    [version, applied version, file, observed version, file, [identity …]]
 *   identity  [row, applied, observed, password version, [password …]], in order of name
 *   row       [name, quota …], as in protocol/quotas.h; bytes-max, of level 3, only if it is limited
 *   password  [id, until, digest] */
#include <string.h>

#include "protocol/pack.h"
#include "raft_fsm/state/state.h"

_Static_assert(PROTO_RULES_REQUEST_BYTES_MAX + FSM_ACCESS_TABLE_BYTES_MAX < FSM_ENTRY_BYTES_MAX,
               "access.apply fits an entry");

/* ---- rows ---- */

static unsigned quotas_written(const struct proto_quotas *quotas)
{
    return quotas->max[PROTO_QUOTA_BYTES] == PROTO_UNLIMITED ? PROTO_QUOTA_BYTES : PROTO_QUOTAS_COUNT;
}

void fsm_access_table_add(struct proto_buffer *table, const char *name, const struct proto_quotas *quotas)
{
    unsigned count = quotas_written(quotas);
    pack_array(table, 1 + count);
    pack_text(table, proto_text(name));
    for (unsigned i = 0; i < count; i++) {
        pack_uint(table, quotas->max[i]);
    }
}

bool fsm_access_row_read(struct cursor *in, struct fsm_access_row *row)
{
    uint32_t elements = cursor_array(in);
    struct proto_bytes name = cursor_text(in);
    if (!proto_text_valid(name, 1, PROTO_IDENTITY_BYTES_MAX) ||
        fsm_compare_bytes(row->name.data, row->name.size, name.data, name.size) >= 0) {
        cursor_fail(in, "identities in order");
    }
    row->name = name;
    for (unsigned i = 0; i < PROTO_QUOTAS_COUNT; i++) {
        row->quotas.max[i] = 1 + i < elements ? cursor_uint(in) : PROTO_UNLIMITED;
        if (row->quotas.max[i] < proto_quota_row(i)->min) {
            cursor_fail(in, "a quota");
        }
    }
    if (elements != 1 + quotas_written(&row->quotas)) {
        cursor_fail(in, "another number of quotas");
    }
    return in->expected == NULL;
}

unsigned fsm_access_table_level(struct proto_bytes table)
{
    struct cursor in = cursor_of(table);
    struct fsm_access_row row = {0};
    unsigned level = 2;
    for (unsigned count = 0; !cursor_at_end(&in); count++) {
        if (count == PROTO_RULES_IDENTITIES_MAX || !fsm_access_row_read(&in, &row)) {
            return 0;
        }
        level = quotas_written(&row.quotas) > PROTO_QUOTA_BYTES ? 3 : level;
    }
    return level;
}

/* ---- the globals ---- */

static void pack_identity(struct proto_buffer *out, const struct fsm_identity *identity)
{
    pack_array(out, 5);
    fsm_access_table_add(out, identity->name, &identity->quotas);
    pack_bool(out, identity->listed[FSM_RULES_APPLIED]);
    pack_bool(out, identity->listed[FSM_RULES_OBSERVED]);
    pack_uint(out, identity->password_version);
    pack_array(out, identity->passwords_count);
    for (uint32_t i = 0; i < identity->passwords_count; i++) {
        const struct fsm_password *password = &identity->passwords[i];
        pack_array(out, 3);
        pack_uint(out, password->id);
        pack_uint(out, password->until_ms);
        pack_binary(out, (struct proto_bytes){password->digest, sizeof password->digest});
    }
}

void fsm_access_image(const struct fsm *fsm, struct proto_buffer *out)
{
    pack_array(out, 6);
    pack_uint(out, fsm->access.version);
    for (unsigned slot = 0; slot < FSM_RULES_SLOTS; slot++) {
        const struct fsm_rules *rules = &fsm->access.rules[slot];
        pack_uint(out, rules->version);
        pack_binary(out, (struct proto_bytes){rules->file, rules->file_bytes});
    }
    pack_array(out, fsm->access.stored.count);
    for (const struct fsm_identity *at = NULL; (at = fsm_identity_next_stored(fsm, at)) != NULL;) {
        pack_identity(out, at);
    }
}

static void read_password(struct fsm *fsm, struct fsm_identity *identity, struct cursor *in)
{
    struct fsm_password password = {0};
    cursor_array_of(in, 3);
    password.id = cursor_uint_max(in, UINT32_MAX);
    password.until_ms = cursor_uint(in);
    struct proto_bytes digest = cursor_binary(in);
    if (digest.size != sizeof password.digest || identity->passwords_count == FSM_PASSWORDS_MAX) {
        cursor_fail(in, "a password");
        return;
    }
    memcpy(password.digest, digest.data, digest.size);
    identity->passwords[identity->passwords_count++] = password;
    if (password.until_ms != 0 && password.until_ms < fsm->access.due_ms) {
        fsm->access.due_ms = password.until_ms;
    }
}

static void read_identity(struct fsm *fsm, struct fsm_access_row *row, struct cursor *in)
{
    cursor_array_of(in, 5);
    if (!fsm_access_row_read(in, row)) {
        return;
    }
    struct fsm_identity *identity = fsm_identity_get(fsm, row->name);
    identity->quotas = row->quotas;
    identity->listed[FSM_RULES_APPLIED] = cursor_bool(in);
    identity->listed[FSM_RULES_OBSERVED] = cursor_bool(in);
    identity->password_version = cursor_uint_max(in, fsm->access.version);
    for (uint32_t left = cursor_array(in); left > 0 && in->expected == NULL; left--) {
        read_password(fsm, identity, in);
    }
    fsm_identity_settle(fsm, identity);
}

void fsm_access_restore(struct fsm *fsm, struct cursor *in)
{
    cursor_array_of(in, 6);
    fsm->access.version = cursor_uint_max(in, INT64_MAX);
    if (fsm->access.version == 0) {
        cursor_fail(in, "a version from 1 on");
    }
    for (unsigned slot = 0; slot < FSM_RULES_SLOTS; slot++) {
        uint64_t version = cursor_uint_max(in, fsm->access.version);
        fsm_rules_store(fsm, (enum fsm_rules_slot)slot, version, cursor_binary_max(in, PROTO_RULES_BYTES_MAX));
    }
    struct fsm_access_row row = {0};
    for (uint32_t left = cursor_array(in); left > 0 && in->expected == NULL; left--) {
        read_identity(fsm, &row, in);
    }
}

void fsm_access_inherit(struct fsm *next, const struct fsm *fsm)
{
    if (fsm->access.version == 0) {
        return;
    }
    proto_buffer_clear(&next->image);
    fsm_access_image(fsm, &next->image);
    struct cursor in = cursor_of((struct proto_bytes){next->image.data, (uint32_t)next->image.size});
    fsm_access_restore(next, &in);
    LOCKSTEP_ASSERT(cursor_at_end(&in));
}
