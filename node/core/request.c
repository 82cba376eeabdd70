/* One request's life (request.h). Owns the memory of requests and their bodies; never decides anything. */
#include "node/core/request.h"

#include <stdlib.h>
#include <string.h>

#include "node/core/core_state.h"
#include "common/assert.h"

/* clang-format off */
static const char moves[][7] = {
    /*                      FREE RECEIVED QUEUED PROPOSED WAITING READING LOCAL */
    [REQUEST_FREE] =     {  0,   1,       0,     0,       0,      0,      0 },
    [REQUEST_RECEIVED] = {  1,   0,       1,     0,       0,      1,      1 },
    [REQUEST_QUEUED] =   {  1,   0,       0,     1,       0,      0,      0 },
    [REQUEST_PROPOSED] = {  1,   0,       0,     0,       1,      0,      0 },
    [REQUEST_WAITING] =  {  1,   0,       0,     0,       0,      0,      0 },
    [REQUEST_READING] =  {  1,   0,       0,     0,       0,      0,      0 },
    [REQUEST_LOCAL] =    {  1,   0,       0,     0,       0,      0,      0 },
};
/* clang-format on */

void request_list_append(struct request_list *list, struct request *request)
{
    request->next = NULL;
    if (list->last == NULL) {
        list->first = request;
    } else {
        list->last->next = request;
    }
    list->last = request;
    list->count++;
}

struct request *request_list_take(struct request_list *list)
{
    struct request *request = list->first;
    if (request != NULL) {
        list->first = request->next;
        if (list->first == NULL) {
            list->last = NULL;
        }
        request->next = NULL;
        list->count--;
    }
    return request;
}

void requests_init(struct requests *requests)
{
    fsm_pool_init(&requests->pool, sizeof(struct request));
    fsm_pool_init(&requests->bodies, PROTO_REQUEST_BODY_BYTES_MAX);
}

void requests_done(struct requests *requests)
{
    fsm_pool_done(&requests->pool);
    fsm_pool_done(&requests->bodies);
}

static void link_connection(struct request *request, struct core_connection *connection)
{
    request->connection = connection;
    request->connection_next = NULL;
    request->connection_previous = connection->requests_last;
    if (connection->requests_last == NULL) {
        connection->requests_first = request;
    } else {
        connection->requests_last->connection_next = request;
    }
    connection->requests_last = request;
    connection->requests_count++;
}

struct request *request_create(struct core *core, struct core_connection *connection, struct proto_bytes body)
{
    struct requests *requests = &core->requests;
    LOCKSTEP_ASSERT(body.size <= PROTO_RULES_REQUEST_BYTES_MAX);
    struct request *request = fsm_pool_take_raw(&requests->pool);
    request->body = body.size <= REQUEST_INLINE_BYTES           ? request->inline_body
                    : body.size <= PROTO_REQUEST_BODY_BYTES_MAX ? fsm_pool_take_raw(&requests->bodies)
                                                                : malloc(body.size);
    LOCKSTEP_ASSERT(request->body != NULL);
    if (body.size > 0) {
        memcpy(request->body, body.data, body.size);
    }
    request->body_bytes = body.size;
    request->next = NULL;
    request->received_ms = core->now.ms;
    request->received_us = counting_now_us(core);
    request->read_id = 0;
    request->reserved = false;
    request->keeps = false;
    request->paired = false;
    request->undecided = false;
    request->tenant = NULL;
    request->table = NULL;
    request->state = REQUEST_FREE;
    request_move(request, REQUEST_RECEIVED);
    link_connection(request, connection);
    return request;
}

void request_move(struct request *request, enum request_state state)
{
    LOCKSTEP_ASSERT(moves[request->state][state]);
    if (state == REQUEST_WAITING) {
        request->connection->waits_count++;
    }
    request->state = state;
}

void request_drop_body(struct core *core, struct request *request)
{
    if (request->table != NULL) {
        free(request->table);
        request->table = NULL;
    }
    if (request->body_bytes > PROTO_REQUEST_BODY_BYTES_MAX) {
        free(request->body);
    } else if (request->body != NULL && request->body != request->inline_body) {
        fsm_pool_give(&core->requests.bodies, request->body);
    }
    request->body = NULL;
}

struct proto_bytes request_key(const struct request *request)
{
    LOCKSTEP_ASSERT(request->body != NULL);
    return proto_request_key(&request->message);
}

bool request_is_of_admin(const struct request *request)
{
    const struct proto_operation *operation = proto_operation_find(request->message.kind);
    bool asks_for_progress = request->message.kind == PROTO_CLUSTER_BACKUP || /* which has log lines of its own */
                             (request->message.kind == PROTO_CLUSTER_CHANGE &&
                              request->message.body.cluster_change.incarnation != 0);
    return operation != NULL && operation->sent_by == PROTO_ADMIN && operation->served_by != PROTO_QUERY &&
           !asks_for_progress;
}

bool request_is_renewal(const struct request *request)
{
    return request->message.kind == PROTO_SESSION_RENEW;
}

bool request_keeps_or_returns(const struct request *request)
{
    /* `keeps` is also set for a session.open that resumes. */
    return request->keeps || proto_operation_keeps_or_returns(proto_operation_find(request->message.kind));
}
