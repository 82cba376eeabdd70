/* Finds the identity of a connection (caller.h). Never decides about a request. */
#include "node/core/admission/caller.h"

#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/assert.h"
#include "node/core/core_state.h"

/* ---- the rules ---- */

static void forget_rules(struct core_rules *rules)
{
    rules_free(rules->parsed);
    free(rules->rates);
    *rules = (struct core_rules){0};
}

static void parse_rules(struct core *core, struct core_rules *rules, const struct fsm_rules *stored)
{
    char why[RULES_WHY_BYTES];
    forget_rules(rules);
    rules->version = stored->version;
    if (stored->version == 0) {
        return;
    }
    rules->parsed = rules_parse((struct proto_bytes){stored->file, stored->file_bytes}, why);
    if (rules->parsed == NULL) {
        core_log(core, LOGGER_ERROR, "access_rules_unreadable", LOGGER_FIELDS(LOGGER_TEXT("detail", why)));
        return;
    }
    rules->rates = calloc(rules->parsed->identities_count + 1, sizeof *rules->rates);
    LOCKSTEP_ASSERT(rules->rates != NULL);
}

void core_access_refresh(struct core *core)
{
    struct core_access *access = &core->access;
    if (access->version == fsm_access_version(core->fsm)) {
        return;
    }
    access->version = fsm_access_version(core->fsm);
    access->undecided_before = access->undecided;
    for (unsigned slot = 0; slot < FSM_RULES_SLOTS; slot++) {
        const struct fsm_rules *stored = fsm_rules(core->fsm, (enum fsm_rules_slot)slot);
        if (access->rules[slot].version != stored->version) {
            parse_rules(core, &access->rules[slot], stored);
        }
    }
}

void core_access_done(struct core_access *access)
{
    LOCKSTEP_ASSERT(access->undecided == 0 && access->undecided_before == 0);
    for (unsigned slot = 0; slot < FSM_RULES_SLOTS; slot++) {
        forget_rules(&access->rules[slot]);
    }
}

/* ---- what a connection shows ---- */

static const char *next_name(const char *name)
{
    return name + strlen(name) + 1;
}

static bool has_name(const struct caller *caller, const char *wanted, size_t size)
{
    for (const char *name = caller->names; name != NULL && *name != '\0'; name = next_name(name)) {
        if (strlen(name) == size && memcmp(name, wanted, size) == 0) {
            return true;
        }
    }
    return false;
}

void core_connection_secured(struct core *core, uint64_t connection, const char *names)
{
    struct core_connection *found = core_connection_find(core, connection);
    LOCKSTEP_ASSERT(found != NULL && !found->greeted && found->caller.names == NULL);
    struct caller *caller = &found->caller;
    caller->names = calloc(strlen(names) + 2, 1);
    LOCKSTEP_ASSERT(caller->names != NULL);
    size_t used = 0;
    for (size_t size = 0; *names != '\0'; names += size + (names[size] == ' ')) {
        size = strcspn(names, " ");
        /* It may go into the log, where an invalid one would stop every node. */
        if (proto_text_valid((struct proto_bytes){(const uint8_t *)names, (uint32_t)size}, 1,
                             PROTO_IDENTITY_BYTES_MAX)) {
            memcpy(caller->names + used, names, size);
            used += size + 1;
        }
    }
    const char *list = core->options.administrators;
    for (size_t size = 0; *list != '\0'; list += size + (list[size] == ' ')) {
        size = strcspn(list, " ");
        caller->administrator |= has_name(caller, list, size);
    }
}

void caller_join_names(const struct caller *caller, char *ret_text, size_t size)
{
    size_t used = 0;
    ret_text[0] = '\0';
    for (const char *name = caller->names; name != NULL && *name != '\0'; name = next_name(name)) {
        if (used + 1 + strlen(name) < size) {
            used += (size_t)snprintf(ret_text + used, size - used, "%s%s", used > 0 ? " " : "", name);
        }
    }
}

void caller_take_hash(struct caller *caller, const struct password_hash *hash)
{
    LOCKSTEP_ASSERT(caller->names != NULL); /* W1 */
    caller->password = PASSWORD_WRONG;
    if (hash != NULL) {
        caller->hash = malloc(sizeof *hash);
        LOCKSTEP_ASSERT(caller->hash != NULL);
        *caller->hash = *hash;
    }
}

void caller_take_password(struct caller *caller, struct proto_bytes password)
{
    struct password_hash hash;
    if (caller->names != NULL && password.size > 0) {
        caller_take_hash(caller, password_hash(password, &hash) ? &hash : NULL);
    }
}

void caller_done(struct caller *caller)
{
    free(caller->names);
    free(caller->hash);
}

/* ---- what follows from it ---- */

static enum caller_password check_password(const struct core *core, const struct password_hash *hash)
{
    const struct fsm_identity *identity = fsm_identity_find(core->fsm, proto_text(hash->identity));
    for (uint32_t i = 0; identity != NULL && i < identity->passwords_count; i++) {
        const struct fsm_password *password = &identity->passwords[i];
        if (CRYPTO_memcmp(password->digest, hash->digest, sizeof hash->digest) == 0) {
            return password->until_ms == 0 ? PASSWORD_ENDED : PASSWORD_VALID;
        }
    }
    return PASSWORD_WRONG;
}

/* A password decides alone. Of the names in a certificate, the first one counts that is listed. */
static const struct rules_identity *find_listed(const struct caller *caller, const struct rules *rules)
{
    const struct rules_identity *listed = NULL;
    if (rules == NULL || caller->names == NULL) {
        return NULL;
    }
    if (caller->password != PASSWORD_NONE) {
        bool valid = caller->password == PASSWORD_VALID;
        return valid ? rules_find_identity(rules, proto_text(caller->hash->identity)) : NULL;
    }
    for (const char *name = caller->names; listed == NULL && *name != '\0'; name = next_name(name)) {
        listed = rules_find_identity(rules, proto_text(name));
    }
    return listed;
}

static const char *identity_of(const struct caller *caller)
{
    if (caller->password != PASSWORD_NONE) {
        return caller->password == PASSWORD_WRONG ? NULL : caller->hash->identity;
    }
    for (const char *name = caller->names; name != NULL && *name != '\0'; name = next_name(name)) {
        const struct rules_identity *listed = caller->listed[FSM_RULES_APPLIED];
        listed = listed != NULL ? listed : caller->listed[FSM_RULES_OBSERVED];
        if (listed == NULL || strcmp(listed->name, name) == 0) {
            return name; /* the connection's own copy: it outlives the rules */
        }
    }
    return NULL;
}

void caller_resolve(struct core *core, struct caller *caller)
{
    core_access_refresh(core);
    /* An ended password goes with the last session of its identity, which is no change of version. */
    if (caller->resolved && caller->version == core->access.version && caller->password != PASSWORD_ENDED) {
        return;
    }
    caller->resolved = true;
    caller->version = core->access.version;
    if (caller->hash != NULL) {
        caller->password = check_password(core, caller->hash);
    }
    for (unsigned slot = 0; slot < FSM_RULES_SLOTS; slot++) {
        caller->listed[slot] = find_listed(caller, core->access.rules[slot].parsed);
    }
    caller->identity = identity_of(caller);
}

bool caller_is(const struct caller *caller, const struct fsm_identity *identity)
{
    return identity == NULL || caller->administrator ||
           (caller->identity != NULL && strcmp(caller->identity, identity->name) == 0) ||
           has_name(caller, identity->name, strlen(identity->name));
}

void caller_conceal(const struct caller *caller, struct proto_session_row *row)
{
    if (caller->password == PASSWORD_ENDED && !caller->administrator &&
        caller->session_id != row->session_id) {
        *row = (struct proto_session_row){.session_id = row->session_id,
                                          .owner = proto_text(""),
                                          .ttl_ms = row->ttl_ms,
                                          .lock_delay_ms = row->lock_delay_ms,
                                          .last_request_id = row->last_request_id};
    }
}
