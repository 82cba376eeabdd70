/* What comes in on a connection: its frames, and its end. A frame goes to the greeting, to the relay
 * or to admission. */
#include "node/core/core_state.h"

static bool is_too_large(struct core *core, const struct core_connection *connection, struct proto_bytes body)
{
    if (body.size <= PROTO_REQUEST_BODY_BYTES_MAX) {
        return false;
    }
    struct proto_request request;
    struct proto_error error;
    (void)proto_decode_request(body, connection->version, &request, &error); /* the kind is set in any case */
    return request.kind != PROTO_ACCESS_APPLY || body.size > core_request_bytes_max(core, connection->id);
}

bool core_receive(struct core *core, struct local_time now, uint64_t connection, struct proto_bytes body)
{
    core_see_time(core, now);
    struct core_connection *found = core_connection_find(core, connection);
    return found == NULL || intake_receive(core, found, body);
}

bool intake_receive(struct core *core, struct core_connection *connection, struct proto_bytes body)
{
    if (connection->dead) {
        return true; /* its last frames, read before the shell closed it */
    }
    if (connection->paused_until_ms != 0) {
        return false;
    }
    if (!connection->greeted) {
        greeting_receive(core, connection, body);
        return true;
    }
    if (is_too_large(core, connection, body)) {
        admission_refuse_frame(core, connection, body, PROTO_STATUS_MALFORMED,
                               "the request is larger than 8192 bytes");
        core_connection_end(core, connection, "request too large");
        return true;
    }
    if (connection->spare && !admission_spare(core, connection, body)) {
        return true;
    }
    enum relay_verdict verdict =
        connection->channel.end == RELAY_LEADER_END ? RELAY_LOCAL : relay_follower_take(core, connection, body);
    if (verdict != RELAY_LOCAL) {
        return verdict == RELAY_PASSED;
    }
    admission_run(core, request_create(core, connection, body));
    return !connection->held;
}

void core_bad_frame(struct core *core, struct local_time now, uint64_t connection, const char *what)
{
    core_see_time(core, now);
    struct core_connection *found = core_connection_find(core, connection);
    if (found == NULL || found->dead) {
        return;
    }
    core_complain(core, CORE_BAD_FRAME,
                  LOGGER_FIELDS(LOGGER_NUMBER("connection", connection), LOGGER_TEXT("peer", found->name),
                                LOGGER_TEXT("what", what)));
    if (found->greeted) {
        admission_refuse_frame(core, found, (struct proto_bytes){0}, PROTO_STATUS_MALFORMED, what);
    } else {
        greeting_answer(core, found, 0, PROTO_STATUS_MALFORMED, what);
    }
    core_connection_end(core, found, "bad frame");
}

static void forget_requests(struct core *core, struct core_connection *connection)
{
    struct request_list unread = scheduler_close(core, &connection->backlog);
    while (unread.count > 0) {
        request_forget(core, request_list_take(&unread)); /* as if it had not been read */
    }
    while (connection->requests_first != NULL) {
        struct request *request = connection->requests_first;
        if (request->state == REQUEST_WAITING) {
            dispatch_forget_wait(core, request);
        } else {
            request_orphan(core, request);
        }
    }
}

void core_connection_closed(struct core *core, uint64_t connection)
{
    struct core_connection *found = core_connection_find(core, connection);
    if (found != NULL) {
        forget_requests(core, found);
        caller_done(&found->caller);
        core_connection_free(core, found);
    }
}
