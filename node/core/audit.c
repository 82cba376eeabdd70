/* Makes the lines of the audit log (audit.h). */
#include "node/core/audit.h"

#include <inttypes.h>
#include <openssl/sha.h>
#include <stdio.h>

#include "common/assert.h"
#include "node/core/core_state.h"
#include "node/core/queries/addresses.h"
#include "raft_fsm/observer.h"

/* The fields, and the memory of their texts. */
struct line {
    struct logger_field fields[LOGGER_FIELDS_MAX];
    size_t count;
    char texts[2048 + PROTO_KEYS_MAX * (PROTO_KEY_BYTES_MAX + 1)];
    size_t texts_bytes;
};

static void add(struct line *line, struct logger_field field)
{
    LOCKSTEP_ASSERT(line->count + 1 < LOGGER_FIELDS_MAX);
    line->fields[line->count++] = field;
}

/* Nothing if it is empty. */
static void add_bytes(struct line *line, const char *name, struct proto_bytes bytes)
{
    LOCKSTEP_ASSERT(bytes.size < sizeof line->texts - line->texts_bytes);
    if (bytes.size > 0) {
        add(line, LOGGER_TEXT(name, core_log_text(bytes, line->texts + line->texts_bytes, bytes.size + 1)));
        line->texts_bytes += bytes.size + 1;
    }
}

static void add_password_id(struct line *line, const char *name, uint64_t id)
{
    char text[24];
    (void)snprintf(text, sizeof text, "%08" PRIx64, id);
    add_bytes(line, name, proto_text(text));
}

/* As sha256sum prints it, so that the file can be found in its repository. */
static void add_rules(struct line *line, const struct proto_access_apply *apply)
{
    uint8_t digest[SHA256_DIGEST_LENGTH];
    char text[2 * sizeof digest + 1];
    (void)SHA256(apply->rules.data, apply->rules.size, digest);
    for (size_t i = 0; i < sizeof digest; i++) {
        (void)snprintf(text + 2 * i, 3, "%02x", digest[i]);
    }
    add_bytes(line, "sha256", proto_text(text));
    add(line, LOGGER_FLAG("observe", apply->observe));
}

enum { FURTHER_KEYS_BYTES_MAX = 768 };

/* As also_1, also_2, ...: a key can contain any separator. Long ones must leave room for the result. */
static void add_further_keys(struct line *line, const struct proto_lock_acquire *acquire)
{
    static const char *const names[PROTO_KEYS_MAX] = {
        "key",    "also_1", "also_2",  "also_3",  "also_4",  "also_5",  "also_6",  "also_7",
        "also_8", "also_9", "also_10", "also_11", "also_12", "also_13", "also_14", "also_15"};
    struct proto_keys keys;
    proto_acquire_keys(acquire, &keys);
    size_t bytes = 0;
    for (uint32_t i = 1; i < keys.count; i++) {
        bytes += keys.list[i].size;
        if (bytes > FURTHER_KEYS_BYTES_MAX) {
            add(line, LOGGER_NUMBER("keys_omitted", keys.count - i));
            return;
        }
        add_bytes(line, names[i], keys.list[i]);
    }
}

static void add_arguments(struct line *line, const struct request *request)
{
    static const char *const changes[PROTO_MEMBER_CHANGES] = {"replace", "add", "remove", "move"};
    const union proto_request_body *body = &request->message.body;
    add_bytes(line, "key", request_key(request));
    switch (request->message.kind) {
    case PROTO_LOCK_ACQUIRE:
        add_further_keys(line, &body->lock_acquire);
        break;
    case PROTO_FORCE_RELEASE:
        add(line, LOGGER_NUMBER("token", body->force_release.token));
        add_bytes(line, "reason", body->force_release.reason);
        if (body->force_release.opens) {
            add(line, LOGGER_FLAG("opens", true));
        }
        break;
    case PROTO_SESSION_KILL:
        add(line, LOGGER_NUMBER("session", body->session_kill.session_id));
        add_bytes(line, "reason", body->session_kill.reason);
        break;
    case PROTO_CLUSTER_TRANSFER:
        add(line, LOGGER_NUMBER("to", body->cluster_transfer.node_id));
        break;
    case PROTO_CLUSTER_CHANGE:
        add(line, LOGGER_NUMBER("node", body->cluster_change.node_id));
        add(line, LOGGER_TEXT("change", changes[body->cluster_change.change]));
        add_bytes(line, "peer_address", body->cluster_change.peer_address);
        break;
    case PROTO_ACCESS_APPLY:
        add_rules(line, &body->access_apply);
        break;
    case PROTO_ACCESS_PASSWORD:
        add_bytes(line, "for", body->access_password.identity);
        add_password_id(line, "new_password_id", body->access_password.password_id);
        add(line, LOGGER_NUMBER("keep_old_ms", body->access_password.keep_old_ms));
        break;
    default:
        break;
    }
}

static void describe(struct line *line, const struct request *request)
{
    const struct core_connection *connection = request->connection;
    const char *identity = request->tenant == NULL ? NULL : request->tenant->name;
    line->count = 0;
    line->texts_bytes = 0;
    if (connection != NULL) {
        add(line, LOGGER_NUMBER("connection", connection->id));
        add(line, LOGGER_TEXT("peer", connection->name));
        const struct caller *caller = &connection->caller;
        identity = caller->identity == NULL && caller->administrator ? caller->names : caller->identity;
    }
    if (identity != NULL) {
        add(line, LOGGER_TEXT("identity", identity));
    }
    if (connection != NULL && connection->caller.hash != NULL) {
        add_password_id(line, "password_id", connection->caller.hash->id);
    }
    add(line, LOGGER_NUMBER("request", request->message.id));
    add(line, LOGGER_TEXT("operation", proto_operation_find(request->message.kind)->name));
    if (request->body != NULL) {
        add_arguments(line, request);
    }
}

static void write_line(struct core *core, const char *event, const struct line *line)
{
    if (core->options.audit != CORE_AUDIT_OFF) {
        core->output.audit(core->output.ctx, event, line->fields, line->count);
    }
}

/* U2 */
static void write_limited(struct core *core, const char *event, struct line *line)
{
    uint64_t suppressed = 0;
    if (logger_limit_pass(&core->audit_limit, core->now.ms, &suppressed)) {
        if (suppressed > 0) {
            add(line, LOGGER_NUMBER("suppressed", suppressed));
        }
        write_line(core, event, line);
    }
}

void audit_request(struct core *core, const struct request *request)
{
    struct line line;
    describe(&line, request);
    core_log(core, LOGGER_INFO, "admin_request", line.fields, line.count);
    write_line(core, "admin_request", &line);
}

static bool is_rejection(enum proto_status status)
{
    return status == PROTO_STATUS_DENIED || status == PROTO_STATUS_BAD_SECRET ||
           status == PROTO_STATUS_LIMIT_REACHED || status == PROTO_STATUS_OVERLOADED ||
           status == PROTO_STATUS_STATE_FULL;
}

/* Who lost the lock: the first of `lost` holders. The session may have ended in the same entry. */
static void add_loser(struct line *line, struct core *core, const struct proto_reply *reply)
{
    uint64_t session_id = core->dispatch.forced.session_id;
    add(line, LOGGER_NUMBER("lost", reply->body.count.count));
    if (core->dispatch.forced.token == 0) {
        return;
    }
    struct fsm_session_view session = fsm_session_view(core->fsm, session_id, NULL);
    add(line, LOGGER_NUMBER("lost_token", core->dispatch.forced.token));
    add(line, LOGGER_NUMBER("lost_session", session_id));
    add_bytes(line, "lost_owner", session.owner);
    add_bytes(line, "lost_identity", proto_text(session.identity == NULL ? "" : session.identity->name));
    add_bytes(line, "lost_peer", addresses_of_session(core, session_id));
}

void audit_answer(struct core *core, const struct request *request, const struct proto_reply *reply)
{
    if (core->options.audit == CORE_AUDIT_OFF) {
        return;
    }
    const struct proto_request *message = &request->message;
    bool done = reply->status == PROTO_STATUS_OK;
    bool begins_backup = message->kind == PROTO_CLUSTER_BACKUP && done &&
                         message->body.cluster_backup.offset == 0 && reply->body.backup.data.size > 0;
    bool of_admin = begins_backup || (request_is_of_admin(request) && request->state != REQUEST_RECEIVED);
    if (!of_admin && !is_rejection(reply->status)) {
        return;
    }
    struct line line;
    describe(&line, request);
    add(&line, LOGGER_TEXT("result", proto_status_name(reply->status)));
    if (!done) {
        add_bytes(&line, "detail", reply->body.refusal.detail);
    } else if (message->kind == PROTO_FORCE_RELEASE) {
        add_loser(&line, core, reply);
    }
    if (of_admin) {
        write_line(core, "admin_answer", &line);
    } else {
        add(&line, LOGGER_TEXT("stage", request->stage));
        write_limited(core, "rejected", &line);
    }
}

void audit_complain(struct core *core, enum core_complaint kind, const struct request *request, const char *why)
{
    struct line line;
    describe(&line, request);
    add(&line, LOGGER_TEXT("detail", why));
    core_complain(core, kind, line.fields, line.count);
}

void audit_observed(struct core *core, const struct request *request, const char *why)
{
    struct line line;
    describe(&line, request);
    add(&line, LOGGER_TEXT("detail", why));
    core_complain(core, CORE_WOULD_REJECT, line.fields, line.count);
    write_limited(core, "would_reject", &line);
}

static void grant_cb(void *ctx, const struct fsm_grant_change *change)
{
    static const char *const reasons[] = {"released", "expired", "killed", "forced"};
    struct core *core = ctx;
    struct line line;
    line.count = 0;
    line.texts_bytes = 0;
    const struct core_connection *connection = session_route_find(core, change->session_id);
    if (connection != NULL) {
        add(&line, LOGGER_TEXT("peer", connection->name));
    }
    if (change->identity != NULL) {
        add(&line, LOGGER_TEXT("identity", change->identity));
    }
    add_bytes(&line, "key", change->key);
    add(&line, LOGGER_NUMBER("token", change->token));
    add(&line, LOGGER_NUMBER("fence", change->fence));
    add(&line, LOGGER_NUMBER("session", change->session_id));
    add_bytes(&line, "owner", change->owner);
    if (change->ends) {
        add(&line, LOGGER_TEXT("reason", reasons[change->reason]));
    }
    write_line(core, change->ends ? "grant_ended" : "granted", &line);
}

void audit_entry(struct core *core)
{
    bool traces = core->options.audit == CORE_AUDIT_ALL && core->role == REPLICA_LEADER; /* U3 */
    fsm_trace_grants(core->fsm, traces ? grant_cb : NULL);
}
