/* Owns the commands access.apply and access.password. The file of rules is only stored; the table
 * beside it says what the state machine needs.
 *
 *   C1  No change ends a session, a grant or a wait.
 *   C2  A change names the version that its sender has read. If its subject has changed since, it
 *       changes nothing: OK if it is a repetition, else REFUSED.
 *   C3  A password ends when its time is over, or when no rules list its identity. It stays known
 *       until the identity has no session, so that holders can keep and return their locks. */
#include <string.h>

#include "raft_fsm/state/state.h"

uint64_t fsm_access_version(const struct fsm *fsm)
{
    return fsm->access.version;
}

const struct fsm_rules *fsm_rules(const struct fsm *fsm, enum fsm_rules_slot slot)
{
    return &fsm->access.rules[slot];
}

void fsm_rules_store(struct fsm *fsm, enum fsm_rules_slot slot, uint64_t version, struct proto_bytes file)
{
    struct fsm_rules *rules = &fsm->access.rules[slot];
    fsm_release(fsm, rules->file, rules->file_bytes);
    *rules = (struct fsm_rules){version, fsm_copy(fsm, file.data, file.size), file.size};
}

static void reject(struct answer *ret, enum proto_status status, enum fsm_detail detail)
{
    fsm_answer_status(ret, status);
    ret->detail = (uint8_t)detail;
}

static bool is_listed(const struct fsm_identity *identity)
{
    return identity->listed[FSM_RULES_APPLIED] || identity->listed[FSM_RULES_OBSERVED];
}

/* C3 */
static void end_passwords(struct fsm *fsm)
{
    struct fsm_identity *next = NULL;
    fsm->access.due_ms = FSM_NEVER;
    for (struct fsm_identity *at = fsm_identity_next_stored(fsm, NULL); at != NULL; at = next) {
        for (uint32_t i = 0; i < at->passwords_count; i++) {
            uint64_t *until_ms = &at->passwords[i].until_ms;
            if (*until_ms <= fsm->time_ms || !is_listed(at)) {
                *until_ms = 0;
            } else if (*until_ms < fsm->access.due_ms) {
                fsm->access.due_ms = *until_ms;
            }
        }
        next = fsm_identity_next_stored(fsm, at);
        fsm_identity_settle(fsm, at);
    }
}

void fsm_passwords_expire(struct fsm *fsm)
{
    if (fsm->access.due_ms <= fsm->time_ms) {
        fsm->access.version++;
        end_passwords(fsm);
    }
}

/* Either kind of rules replaces the observed ones. */
static void list_identities(struct fsm *fsm, enum fsm_rules_slot slot, struct proto_bytes table)
{
    for (struct fsm_identity *at = NULL; (at = fsm_identity_next_stored(fsm, at)) != NULL;) {
        at->listed[FSM_RULES_OBSERVED] = false;
        if (slot == FSM_RULES_APPLIED) {
            at->listed[slot] = false;
            at->quotas = proto_quotas_unlimited();
        }
    }
    struct cursor in = cursor_of(table);
    struct fsm_access_row row = {0};
    while (!cursor_at_end(&in) && fsm_access_row_read(&in, &row)) {
        struct fsm_identity *identity = fsm_identity_get(fsm, row.name);
        identity->listed[slot] = true;
        if (slot == FSM_RULES_APPLIED) {
            identity->quotas = row.quotas;
        }
        fsm_identity_settle(fsm, identity);
    }
    end_passwords(fsm);
}

void fsm_access_apply(struct fsm *fsm, const struct call *call, struct answer *ret)
{
    const struct proto_access_apply *body = &call->command->body.access_apply;
    enum fsm_rules_slot slot = body->observe ? FSM_RULES_OBSERVED : FSM_RULES_APPLIED;
    const struct fsm_rules *rules = fsm->access.rules;
    if (fsm->level < 2) {
        fsm_answer_status(ret, PROTO_STATUS_UNSUPPORTED);
        return;
    }
    fsm_answer_status(ret, PROTO_STATUS_OK);
    if (rules[FSM_RULES_APPLIED].version > body->version || rules[FSM_RULES_OBSERVED].version > body->version) {
        if (rules[slot].version == 0 ||
            fsm_compare_bytes(rules[slot].file, rules[slot].file_bytes, body->rules.data, body->rules.size) != 0) {
            reject(ret, PROTO_STATUS_REFUSED, FSM_DETAIL_CHANGED); /* C2 */
        }
        return;
    }
    fsm_rules_store(fsm, FSM_RULES_OBSERVED, 0, (struct proto_bytes){0});
    fsm_rules_store(fsm, slot, ++fsm->access.version, body->rules);
    list_identities(fsm, slot, body->table);
}

static void add_password(struct fsm *fsm, struct fsm_identity *identity, const struct proto_access_password *body)
{
    struct fsm_password *passwords = identity->passwords;
    uint64_t old_until_ms = fsm_deadline_after(fsm, body->keep_old_ms);
    identity->passwords_count += identity->passwords_count < FSM_PASSWORDS_MAX;
    for (uint32_t i = identity->passwords_count - 1; i > 0; i--) {
        passwords[i] = passwords[i - 1];
        if (passwords[i].until_ms > old_until_ms) {
            passwords[i].until_ms = old_until_ms;
        }
    }
    passwords[0] = (struct fsm_password){.id = body->password_id, .until_ms = FSM_NEVER};
    memcpy(passwords[0].digest, body->digest.data, sizeof passwords[0].digest);
    identity->password_version = ++fsm->access.version;
    end_passwords(fsm);
}

void fsm_access_password(struct fsm *fsm, const struct call *call, struct answer *ret)
{
    const struct proto_access_password *body = &call->command->body.access_password;
    const struct fsm_identity *identity = fsm_identity_find(fsm, body->identity);
    fsm_answer_status(ret, PROTO_STATUS_OK);
    if (identity == NULL || !is_listed(identity)) {
        reject(ret, PROTO_STATUS_NOT_FOUND, FSM_DETAIL_NO_PASSWORD);
    } else if (identity->password_version <= body->version) {
        add_password(fsm, fsm_identity_get(fsm, body->identity), body);
    } else if (identity->passwords_count == 0 ||
               memcmp(identity->passwords[0].digest, body->digest.data, PROTO_PASSWORD_DIGEST_BYTES) != 0) {
        reject(ret, PROTO_STATUS_REFUSED, FSM_DETAIL_CHANGED); /* C2 */
    }
}
