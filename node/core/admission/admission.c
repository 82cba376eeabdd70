/* Station 4: what is received -> what may be executed. A table of stages in their order, the small ones of them here.
 * Never executes anything, and never lets an operation of the node itself in from outside. */
#include "node/core/admission/admission.h"

#include <stdio.h>

#include "node/core/replies.h"
#include "node/core/core_state.h"
#include "protocol/decode.h"

static struct proto_bytes body_of(const struct request *request)
{
    return (struct proto_bytes){request->body, request->body_bytes};
}

/* An answer that names no request can not be matched by the client: the stream is of no use any more. */
static bool admission_decode(struct core *core, struct request *request)
{
    struct proto_error error;
    if (proto_decode_request(body_of(request), request->connection->version, &request->message, &error)) {
        return true;
    }
    struct core_connection *connection = request->connection;
    core_complain(core, CORE_MALFORMED,
                  LOGGER_FIELDS(LOGGER_NUMBER("connection", connection->id), LOGGER_TEXT("peer", connection->name),
                                LOGGER_TEXT("status", proto_status_name(error.status)),
                                LOGGER_TEXT("detail", error.detail)));
    bool named = request->message.id != 0;
    request_refuse(core, request, error.status, error.detail, 0);
    if (!named) {
        core_connection_end(core, connection, "malformed request");
    }
    return false;
}

/* Field by field was done by the decoder; here is what concerns several of them. */
static bool admission_validate(struct core *core, struct request *request)
{
    const struct proto_request *message = &request->message;
    if (proto_operation_find(message->kind)->sent_by != PROTO_SESSION) {
        return true;
    }
    const char *wrong = NULL;
    request->paired = message->session_id == 0 && message->kind == PROTO_LOCK_ACQUIRE && request->connection->number != 0;
    if (message->id == 0) {
        wrong = "the request id must be at least 1";
    } else if (message->session_id == 0 && !request->paired) {
        wrong = "the session id must be at least 1";
    } else if (message->ack_floor >= message->id) {
        wrong = "the acknowledged floor must be less than the request id";
    }
    if (wrong != NULL) {
        request_refuse(core, request, PROTO_STATUS_INVALID, wrong, 0);
    }
    return wrong == NULL;
}

static void resume(struct core *core, struct request *request);

/* scheduler S4 */
static void refuse_full(struct core *core, struct request *request)
{
    enum { RETRY_MS = 100 };
    char why[PROTO_DETAIL_BYTES_MAX];
    (void)snprintf(why, sizeof why,
                   "%.100s has filled half of the node's room for requests (requests-max is %u): send fewer at a time",
                   request->connection->backlog.tenant->name, core->options.requests_max);
    audit_complain(core, CORE_OVERLOADED, request, why);
    request_refuse(core, request, PROTO_STATUS_OVERLOADED, why, RETRY_MS);
}

static bool admission_schedule(struct core *core, struct request *request)
{
    struct request_list along = {0};
    enum scheduler_verdict verdict = scheduler_admit(core, request, &along);
    while (along.count > 0) {
        resume(core, request_list_take(&along));
    }
    if (verdict == SCHEDULER_FULL) {
        refuse_full(core, request);
    }
    return verdict == SCHEDULER_PASSES;
}

struct stage {
    const char *name;
    admission_stage run;
};

static const struct stage on_arrival[] = {
    {"decode", admission_decode},
    {"authenticate", admission_authenticate},
    {"authorise", admission_authorise},
    {"validate", admission_validate},
    {"limit", admission_limit},
    {"rate", admission_rate},
    {"schedule", admission_schedule},
    {NULL, NULL},
};
static const struct stage in_its_turn[] = {
    {"route", admission_route},
    {"state", admission_state},
    {"upgrade", formation_admit_upgrade},
    {"access", admission_access},
    {NULL, NULL},
};

static bool passes(struct core *core, struct request *request, const struct stage *stage)
{
    for (; stage->run != NULL; stage++) {
        request->stage = stage->name;
        if (!stage->run(core, request)) {
            return false;
        }
    }
    return true;
}

static void hand_over(struct core *core, struct request *request)
{
    if (request->message.kind == PROTO_PING) {
        request_answer(core, request, &(struct proto_reply){.status = PROTO_STATUS_OK});
        return;
    }
    core->dirty = true;
    if (request_is_of_admin(request)) {
        audit_request(core, request); /* never left out: admission_rate.c bounds how many there are */
    }
    if (proto_operation_find(request->message.kind)->served_by == PROTO_LOG) {
        proposer_add(core, request);
    } else {
        reads_add(core, request);
    }
}

void admission_run(struct core *core, struct request *request)
{
    if (passes(core, request, on_arrival)) {
        resume(core, request);
    }
}

/* The stages after the scheduler. */
static void resume(struct core *core, struct request *request)
{
    if (passes(core, request, in_its_turn)) {
        request->stage = "apply";
        hand_over(core, request);
    }
}

void admission_turn(struct core *core)
{
    struct request *request = NULL;
    for (unsigned i = 0; i < SCHEDULER_WINDOW_ALONE && (request = scheduler_next(core)) != NULL; i++) {
        resume(core, request);
    }
}

void admission_refuse_frame(struct core *core, struct core_connection *connection, struct proto_bytes body,
                            enum proto_status status, const char *detail)
{
    struct proto_request request = {.id = 0};
    struct proto_error error;
    if (body.size > 0) {
        /* Only kind and id are wanted, which are set in any case. */
        (void)proto_decode_request(body, connection->version, &request, &error);
    }
    struct proto_reply reply = {.kind = request.kind, .id = request.id, .status = status};
    answer_refusal(core, status, detail, 0, &reply.body.refusal);
    core->requests.refused++;
    answer_reply(core, connection, &reply);
}
