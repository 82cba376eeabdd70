/* Admission: who may do what. Only the leader decides about commands, never the state machine.
 *
 *   A1  Without TLS in the settings, everybody may do everything. So may an administrator, and a
 *       plain connection until rules are applied. Until then, any identity may lock and read.
 *   A2  Otherwise a request needs a rule. An operation that no verb covers is for administrators.
 *   A3  A session can be used only by the identity that opened it, if it has one.
 *   A4  No rule is needed to keep or return what a session has, or to ask whether it still has it.
 *   A5  DENIED means that no copy of the request was executed or is under way here. A client would
 *       otherwise forget an acquire that holds a lock.
 *   A6  Without a rule or a live session, all callers together add few commands to the log.
 *   A7  What a node answers by itself, it neither allows nor denies by rules that may be outdated or
 *       missing (replica_current.c). Administrators and the node's own monitoring need no rules. */
#include <inttypes.h>
#include <openssl/crypto.h>
#include <stdio.h>

#include "common/assert.h"
#include "node/core/core_state.h"

enum { OUTDATED_RETRY_MS = 50 };
enum { UNDECIDED_RETRY_MS = 20, UNPROVEN_WINDOW_MS = 100, UNPROVEN_PER_WINDOW_MAX = 100 };

/* What the rules must say about the caller. */
struct need {
    enum { NEEDS_NOTHING, NEEDS_SECTION, NEEDS_LOCK_RULE, NEEDS_MATCH, NEEDS_ADMINISTRATOR } kind;
    enum rules_verb verb; /* NEEDS_MATCH: the arguments of rules_match() */
    struct proto_bytes key;
    bool is_prefix;
};

static bool is_authenticated(const struct caller *caller)
{
    return caller->identity != NULL && caller->password != PASSWORD_ENDED;
}

/* An operation without a key concerns all keys: it has the empty prefix. */
static struct need on_key(enum rules_verb verb, const struct request *request)
{
    bool is_prefix = proto_operation_find(request->message.kind)->key != PROTO_KEY_ONE;
    return (struct need){NEEDS_MATCH, verb, request_key(request), is_prefix};
}

static struct need on_all_keys(enum rules_verb verb)
{
    return (struct need){NEEDS_MATCH, verb, proto_text(""), true};
}

/* A4. A client that takes a session over from a handle asks for it before it shows the secret. */
static struct need on_session(const struct core *core, const struct caller *caller, uint64_t session_id)
{
    bool is_own = caller_is(caller, fsm_session_view(core->fsm, session_id, NULL).identity);
    bool is_stranger = caller->names != NULL && caller->identity == NULL;
    return is_own && !is_stranger ? (struct need){.kind = NEEDS_NOTHING} : on_all_keys(RULES_READ);
}

static struct need on_own(const struct core *core, const struct request *request)
{
    const struct caller *caller = &request->connection->caller;
    const union proto_request_body *body = &request->message.body;
    if (request->message.kind == PROTO_SESSION_GET) {
        return on_session(core, caller, body->session_get.session_id);
    }
    LOCKSTEP_ASSERT(request->message.kind == PROTO_REQUEST_GET);
    if (!is_authenticated(caller) && caller->session_id != body->request_get.session_id) {
        return on_all_keys(RULES_READ);
    }
    return on_session(core, caller, body->request_get.session_id);
}

static struct need need_of(const struct core *core, const struct request *request)
{
    const struct caller *caller = &request->connection->caller;
    switch (proto_operation_find(request->message.kind)->right) {
    case PROTO_RIGHT_NONE:
        return (struct need){.kind = NEEDS_NOTHING};
    case PROTO_RIGHT_LISTED:
        return (struct need){.kind = caller->monitors ? NEEDS_NOTHING : NEEDS_SECTION};
    case PROTO_RIGHT_MONITOR:
        return caller->monitors ? (struct need){.kind = NEEDS_NOTHING} : on_all_keys(RULES_READ);
    case PROTO_RIGHT_SOME_LOCK:
        return (struct need){.kind = NEEDS_LOCK_RULE};
    case PROTO_RIGHT_READ:
        return on_key(RULES_READ, request);
    case PROTO_RIGHT_LOCK:
        return on_key(RULES_LOCK, request);
    case PROTO_RIGHT_BREAK:
        return on_key(RULES_BREAK, request);
    case PROTO_RIGHT_OWN:
        return on_own(core, request);
    case PROTO_RIGHT_SECRET: /* no rule allows it: is_exempt() does */
    case PROTO_RIGHT_ADMIN:
        break;
    }
    return (struct need){.kind = NEEDS_ADMINISTRATOR};
}

/* A1, A2 */
static bool is_met(const struct core *core, const struct caller *caller, const struct need *need,
                   enum fsm_rules_slot slot)
{
    const struct rules_identity *listed = caller->listed[slot];
    if (need->kind == NEEDS_NOTHING || caller->administrator) {
        return true;
    }
    if (caller->monitors) {
        return false;
    }
    if (core->access.rules[slot].version == 0) {
        return caller->names == NULL ||
               (is_authenticated(caller) && need->kind != NEEDS_ADMINISTRATOR && need->verb != RULES_BREAK);
    }
    if (listed == NULL || need->kind == NEEDS_ADMINISTRATOR) {
        return false;
    }
    if (need->kind == NEEDS_MATCH) {
        return rules_match(listed->section, need->verb, need->key, need->is_prefix) != NULL;
    }
    return need->kind == NEEDS_SECTION || listed->section->locks;
}

/* An acquire of several keys needs a rule for each. If one has none, `need` becomes that key's. */
static bool is_allowed(const struct core *core, const struct request *request, struct need *need,
                       enum fsm_rules_slot slot)
{
    const struct caller *caller = &request->connection->caller;
    if (request->message.kind != PROTO_LOCK_ACQUIRE) {
        return is_met(core, caller, need, slot);
    }
    struct proto_keys keys;
    proto_acquire_keys(&request->message.body.lock_acquire, &keys);
    for (uint32_t i = 0; i < keys.count; i++) {
        need->key = keys.list[i];
        if (!is_met(core, caller, need, slot)) {
            return false;
        }
    }
    return true;
}

/* ---- rejections ---- */

static void explain_identity(const struct caller *caller, char *why, size_t size)
{
    if (caller->names == NULL) {
        (void)snprintf(why, size, "a connection without TLS has no identity: set LOCKSTEP_IDENTITY");
    } else if (caller->password == PASSWORD_NONE) {
        (void)snprintf(why, size,
                       "the client has no identity: it needs a password, or a certificate with a URI or "
                       "DNS name as subject alternative name");
    } else if (caller->hash == NULL) {
        (void)snprintf(why, size, "the password is not one that `lockstep access password` has printed");
    } else {
        (void)snprintf(why, size,
                       "password %08" PRIx32 " of %s is %s: get a new one with `lockstep access password`",
                       caller->hash->id, caller->hash->identity + sizeof RULES_PASSWORD_PREFIX - 1,
                       caller->password == PASSWORD_ENDED ? "no longer valid" : "wrong, or no longer valid");
    }
}

static void explain(const struct request *request, const struct need *need, enum fsm_rules_slot slot,
                    char why[PROTO_DETAIL_BYTES_MAX])
{
    enum { SIZE = PROTO_DETAIL_BYTES_MAX, KEY_BYTES = 100 };
    const struct caller *caller = &request->connection->caller;
    const char *operation = proto_operation_find(request->message.kind)->name;
    /* A long key is cut before a whole character. */
    struct proto_bytes shown = {need->key.data, need->key.size < KEY_BYTES ? need->key.size : KEY_BYTES};
    if (!is_authenticated(caller)) {
        explain_identity(caller, why, SIZE);
    } else if (need->kind == NEEDS_ADMINISTRATOR) {
        (void)snprintf(why, SIZE, "%s is for administrators, and %.120s is not in the setting administrators",
                       operation, caller->identity);
    } else if (caller->listed[slot] == NULL) {
        (void)snprintf(why, SIZE, "the access rules do not list %.200s", caller->identity);
    } else if (need->kind == NEEDS_LOCK_RULE) {
        (void)snprintf(why, SIZE, "[%s] in the access rules has no lock rule", caller->listed[slot]->section->name);
    } else {
        (void)snprintf(why, SIZE, "[%s] in the access rules may not %s %s%.*s", caller->listed[slot]->section->name,
                       rules_verb_name(need->verb),
                       !need->is_prefix ? "" : need->key.size > 0 ? "all keys that begin with " : "all keys (*)",
                       (int)proto_key_valid_bytes(shown), shown.data);
    }
}

static bool deny(struct core *core, struct request *request, const char *why)
{
    bool is_command = proto_operation_find(request->message.kind)->served_by == PROTO_LOG;
    if (is_command && core->access.undecided_before > 0) { /* A5 */
        request_refuse(core, request, PROTO_STATUS_OVERLOADED, "the access rules are changing", UNDECIDED_RETRY_MS);
        return false;
    }
    audit_complain(core, CORE_DENIED, request, why);
    request_refuse(core, request, PROTO_STATUS_DENIED, why, 0);
    return false;
}

/* What the observed rules and their quotas would do with a request that is allowed. */
static void observe(struct core *core, const struct request *request, struct need *need)
{
    const struct caller *caller = &request->connection->caller;
    const struct rules_identity *listed = caller->listed[FSM_RULES_OBSERVED];
    const struct proto_request *message = &request->message;
    char why[PROTO_DETAIL_BYTES_MAX];
    if (!is_allowed(core, request, need, FSM_RULES_OBSERVED)) {
        explain(request, need, FSM_RULES_OBSERVED, why);
        audit_observed(core, request, why);
        return;
    }
    if (listed == NULL) {
        return;
    }
    const struct fsm_identity *identity = fsm_identity_find(core->fsm, proto_text(listed->name));
    const struct proto_quotas *quotas = &listed->section->quotas;
    enum proto_quota quota = PROTO_QUOTAS_COUNT;
    if (message->kind == PROTO_SESSION_OPEN) {
        quota = fsm_quota_of_open(core->fsm, identity, quotas, &message->body.session_open);
    } else if (message->kind == PROTO_LOCK_ACQUIRE) {
        quota = fsm_quota_of_acquire(core->fsm, identity, quotas, message->session_id, &message->body.lock_acquire);
    } else {
        quota = fsm_quota_of_value(core->fsm, identity, quotas, message->kind, &message->body);
    }
    if (quota != PROTO_QUOTAS_COUNT) {
        proto_quota_text(listed->name, quotas, quota, why);
        audit_observed(core, request, why);
    }
}

/* ---- sessions ---- */

/* The live session whose secret the request has. */
static struct fsm_session_view session_of(const struct core *core, const struct request *request)
{
    const struct proto_request *message = &request->message;
    struct fsm_session_view session = {0};
    if (message->kind == PROTO_SESSION_OPEN) {
        session = fsm_session_view(core->fsm, message->body.session_open.resume_id, request->digest);
    } else if (message->session_id != 0) {
        session = fsm_session_view(core->fsm, message->session_id, NULL);
    }
    /* As much of the digest as the state machine compares for a command. */
    bool proven = session.id != 0 && CRYPTO_memcmp(session.digest, request->digest, sizeof(uint64_t)) == 0;
    return proven ? session : (struct fsm_session_view){0};
}

/* A4, A5: what the caller may do without a rule.
 * @param session_id  of session_of() */
static bool is_exempt(struct core *core, struct request *request, uint64_t session_id)
{
    const struct core_connection *connection = request->connection;
    const struct caller *caller = &connection->caller;
    struct proto_request *message = &request->message;
    if (message->kind == PROTO_LOCK_GET) {
        /* A released client does not conclude from a rejection that it has lost the lock. */
        bool is_released = connection->version == 1 && caller->names == NULL;
        return is_released ? fsm_session_view(core->fsm, caller->session_id, NULL).id != 0
                           : fsm_session_holds(core->fsm, caller->session_id, message->body.lock_get.key);
    }
    bool opens = message->kind == PROTO_SESSION_OPEN;
    if (opens && session_id != 0) {
        message->body.session_open.resume_id = session_id; /* if it ends meanwhile, no new one begins */
    }
    if (request_keeps_or_returns(request) || (opens && message->body.session_open.resume_id != 0)) {
        /* Without a live session, the state machine says what became of it. */
        return session_id != 0 || caller->identity != NULL || caller->names == NULL;
    }
    return session_id != 0 && fsm_request_is_known(core->fsm, session_id, message->id);
}

/* ---- the stage ---- */

/* A7. The leader's own answers go through the log, or wait for a proof that it still leads. */
static bool knows_rules(struct core *core, struct request *request)
{
    struct core_access *access = &core->access;
    const struct caller *caller = &request->connection->caller;
    if (caller->administrator || caller->monitors || request->message.kind == PROTO_PING ||
        admission_needs_leader(&request->message)) {
        return true;
    }
    if (access->asked.ms != core->now.ms) {
        access->asked = core->now;
        core->replica.status(core->replica.ctx, &core->status);
        access->is_current = core->now.ms < core->status.current_until.ms;
    }
    if (access->is_current) {
        return true;
    }
    /* The leader can answer a query instead. Everything else is about this node. */
    bool is_query = proto_operation_find(request->message.kind)->served_by == PROTO_QUERY;
    request_refuse(core, request, is_query ? PROTO_STATUS_NOT_LEADER : PROTO_STATUS_OVERLOADED,
                   "this node has not caught up with a leader, so its access rules may be outdated: "
                   "it answers only administrators",
                   is_query ? 0 : OUTDATED_RETRY_MS);
    return false;
}

bool admission_authorise(struct core *core, struct request *request)
{
    const struct proto_operation *operation = proto_operation_find(request->message.kind);
    struct caller *caller = &request->connection->caller;
    char why[PROTO_DETAIL_BYTES_MAX];
    LOCKSTEP_ASSERT(operation->sent_by != PROTO_INTERNAL); /* the decoder knows none */
    if (!core->options.tls) {
        return true;
    }
    if (!admission_route(core, request) || !knows_rules(core, request)) {
        return false;
    }
    caller_resolve(core, caller);
    struct fsm_session_view session = session_of(core, request);
    if (!caller_is(caller, session.identity)) { /* A3 */
        (void)snprintf(why, sizeof why, "session %" PRIu64 " belongs to another identity", session.id);
        if (caller->identity == NULL) {
            explain_identity(caller, why, sizeof why);
        }
        return deny(core, request, why);
    }
    if (session.id != 0) {
        caller->session_id = session.id;
        request->keeps = request_keeps_or_returns(request) || operation->kind == PROTO_SESSION_OPEN;
    }
    struct need need = need_of(core, request);
    bool has_rule = is_allowed(core, request, &need, FSM_RULES_APPLIED);
    if (!has_rule && !is_exempt(core, request, session.id)) {
        explain(request, &need, FSM_RULES_APPLIED, why);
        return deny(core, request, why);
    }
    if (!has_rule && session.id == 0 && operation->served_by == PROTO_LOG &&
        !rate_window_take(&core->access.unproven, core->now.ms, UNPROVEN_WINDOW_MS, UNPROVEN_PER_WINDOW_MAX)) {
        request_refuse(core, request, PROTO_STATUS_OVERLOADED,
                       "the node has reached its limit of 1000 requests per second for sessions that it does not know",
                       UNPROVEN_WINDOW_MS); /* A6 */
        return false;
    }
    if (core->access.rules[FSM_RULES_OBSERVED].version != 0 && !is_exempt(core, request, session.id)) {
        observe(core, request, &need);
    }
    if (operation->served_by == PROTO_LOG) {
        request->undecided = true;
        request->access_version = core->access.version;
        core->access.undecided++;
    }
    return true;
}

size_t core_request_bytes_max(struct core *core, uint64_t connection)
{
    const struct core_connection *found = core_connection_find(core, connection);
    const struct need need = {.kind = NEEDS_ADMINISTRATOR};
    core_access_refresh(core);
    bool may = found != NULL && found->version >= 2 &&
               (!core->options.tls || is_met(core, &found->caller, &need, FSM_RULES_APPLIED));
    return may ? PROTO_RULES_REQUEST_BYTES_MAX : PROTO_REQUEST_BODY_BYTES_MAX;
}
