/* The addresses of clients in replies; see addresses.h. */
#include "node/core/queries/addresses.h"

#include "node/core/core_state.h"

_Static_assert(CORE_CONNECTION_NAME_BYTES <= PROTO_CLIENT_ADDRESS_BYTES_MAX + 1, "a row has room for it");

struct proto_bytes addresses_of_session(struct core *core, uint64_t session_id)
{
    const struct core_connection *connection = session_route_find(core, session_id);
    return proto_text(connection == NULL ? "" : connection->name);
}

void addresses_fill(struct core *core, const struct proto_reply *reply, struct proto_rows *rows)
{
    if (reply->status != PROTO_STATUS_OK) {
        return;
    }
    if (reply->kind == PROTO_LOCK_GET) {
        for (uint32_t i = 0; i < reply->body.lock.holders_shown; i++) {
            rows->holders[i].address = addresses_of_session(core, rows->holders[i].session_id);
        }
        for (uint32_t i = 0; i < reply->body.lock.waiters_shown; i++) {
            rows->waiters[i].address = addresses_of_session(core, rows->waiters[i].session_id);
        }
    } else if (reply->kind == PROTO_LOCK_LIST) {
        for (uint32_t i = 0; i < reply->body.lock_list.count; i++) {
            rows->locks[i].address = addresses_of_session(core, rows->locks[i].session_id);
        }
    } else if (reply->kind == PROTO_SESSION_GET || reply->kind == PROTO_SESSION_LIST) {
        for (uint32_t i = 0; i < reply->body.session_list.count; i++) {
            rows->sessions[i].address = addresses_of_session(core, rows->sessions[i].session_id);
        }
    }
}
