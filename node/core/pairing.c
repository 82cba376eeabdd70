/* See pairing.h. */
#include "node/core/pairing.h"

#include "node/core/core_state.h"

bool pairing_predict(struct core *core, struct request *request, uint64_t sessions_before)
{
    struct core_connection *connection = request->connection;
    struct proto_request *message = &request->message;
    if (request->paired) {
        message->session_id = connection != NULL ? connection->new_session_id : 0;
    }
    if (message->kind != PROTO_SESSION_OPEN) {
        return false;
    }
    bool creates = message->body.session_open.resume_id == 0 && fsm_session_view(core->fsm, 0, request->digest).id == 0;
    if (connection != NULL) {
        connection->new_session_id = creates ? fsm_next_session_id(core->fsm) + sessions_before : 0; /* G2 */
    }
    return creates;
}

void pairing_reject(struct core *core, struct request *request)
{
    request_refuse(core, request, PROTO_STATUS_OVERLOADED, "repeat the acquire with the id of its session", 1);
}

bool pairing_confirm(struct core *core, struct request *request, const struct proto_reply *reply)
{
    if (reply->kind == PROTO_SESSION_OPEN && request->connection != NULL) {
        bool created = reply->status == PROTO_STATUS_OK && !reply->body.session.resumed;
        request->connection->new_session_id = created ? reply->body.session.session_id : 0; /* G2 */
    }
    if (request->paired && (reply->status == PROTO_STATUS_SESSION_EXPIRED || reply->status == PROTO_STATUS_BAD_SECRET)) {
        pairing_reject(core, request);
        return false;
    }
    return true;
}
