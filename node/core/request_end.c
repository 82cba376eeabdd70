/* The end of a request (request.h): its answer, its audit line, and what it gives back. It starts no
 * other request: room in the scheduler is used by the next turn. */
#include "node/core/request.h"

#include "common/assert.h"
#include "node/core/core_state.h"
#include "node/core/replies.h"

static void unlink_connection(struct core *core, struct request *request)
{
    struct core_connection *connection = request->connection;
    if (connection == NULL) {
        return;
    }
    connection->waits_count -= request->state == REQUEST_WAITING;
    if (request->reserved) {
        core_connection_free_reserve(core, connection);
    }
    if (request->connection_previous == NULL) {
        connection->requests_first = request->connection_next;
    } else {
        request->connection_previous->connection_next = request->connection_next;
    }
    if (request->connection_next == NULL) {
        connection->requests_last = request->connection_previous;
    } else {
        request->connection_next->connection_previous = request->connection_previous;
    }
    LOCKSTEP_ASSERT(connection->requests_count > 0);
    connection->requests_count--;
    request->connection = NULL;
}

/* admission_authorise A5 */
static void count_as_decided(struct core *core, struct request *request)
{
    if (request->undecided) {
        request->undecided = false;
        core->access.undecided--;
        core->access.undecided_before -= request->access_version != core->access.version;
    }
}

void request_decided(struct core *core, struct request *request)
{
    request_drop_body(core, request);
    if (core->options.tls) {
        count_as_decided(core, request);
        scheduler_release(core, request);
    }
}

void request_forget(struct core *core, struct request *request)
{
    request_decided(core, request);
    unlink_connection(core, request);
    request_move(request, REQUEST_FREE);
    fsm_pool_give(&core->requests.pool, request);
}

void request_orphan(struct core *core, struct request *request)
{
    LOCKSTEP_ASSERT(request->state != REQUEST_WAITING);
    unlink_connection(core, request);
}

/* What became of an administrator's operation that admission has logged; connection and request are those of its line. */
static void log_admin_answer(struct core *core, const struct request *request,
                             const struct proto_reply *reply)
{
    const struct proto_operation *operation = proto_operation_find(request->message.kind);
    if (request->state == REQUEST_RECEIVED || !request_is_of_admin(request)) {
        return;
    }
    bool counted = reply->status == PROTO_STATUS_OK && operation->served_by == PROTO_LOG;
    core_log(core, LOGGER_INFO, "admin_answer",
             LOGGER_FIELDS(LOGGER_NUMBER("connection", request->connection == NULL ? 0 : request->connection->id),
                           LOGGER_NUMBER("request", request->message.id), LOGGER_TEXT("operation", operation->name),
                           LOGGER_TEXT("status", proto_status_name(reply->status)),
                           LOGGER_NUMBER("ended", counted ? reply->body.count.count : 0)));
}

void request_answer(struct core *core, struct request *request, const struct proto_reply *reply)
{
    counting_request(core, request);
    LOCKSTEP_ASSERT(request->state != REQUEST_FREE);
    audit_answer(core, request, reply);
    log_admin_answer(core, request, reply);
    /* The strings of a reply may point into the request's body, so it goes only after the bytes are out; and the
     * request leaves its connection before, because sending may end the connection. */
    struct core_connection *connection = request->connection;
    unlink_connection(core, request);
    if (connection != NULL) {
        struct proto_reply own = *reply;
        own.kind = request->message.kind;
        own.id = request->message.id;
        answer_reply(core, connection, &own);
    }
    request_forget(core, request);
}

void request_refuse(struct core *core, struct request *request, enum proto_status status, const char *detail,
                    uint64_t retry_after_ms)
{
    struct proto_reply reply = {.status = status};
    answer_refusal(core, status, detail, retry_after_ms, &reply.body.refusal);
    core->requests.refused++;
    request_answer(core, request, &reply);
}
