/* Admission: which connections get a place within connections-max. One without a place is spare,
 * and ends after hello-timeout.
 *
 *   E1  A full node keeps an eighth more places for administrators and for sessions that resume.
 *       The first request of such a connection decides.
 *   E2  If TLS is required, a stranger gets no place. It has shown no name in a certificate, no
 *       password that this node knows, and no secret of a live session.
 *   E3  A stranger's first requests get their answers, which tell it what is missing. They are too
 *       few to fill a queue. */
#include <openssl/crypto.h>
#include <stdio.h>

#include "node/core/core_state.h"
#include "node/core/replies.h"

/* A client's pause between connections sets the pace. With a longer one here, it would wait on a spare connection. */
enum { RETRY_MS = 1 };
enum { STRANGER_FRAMES_MAX = 64 }; /* E3 */

static bool proves_session(const struct core *core, const struct request *request)
{
    const struct proto_request *message = &request->message;
    struct fsm_session_view session =
        message->kind == PROTO_SESSION_OPEN
            ? fsm_session_view(core->fsm, message->body.session_open.resume_id, request->digest)
            : fsm_session_view(core->fsm, message->session_id, NULL);
    return session.id != 0 && CRYPTO_memcmp(session.digest, request->digest, sizeof request->digest) == 0;
}

static bool resumes(const struct core *core, const struct request *request)
{
    const struct proto_request *message = &request->message;
    if (message->kind == PROTO_SESSION_GET) { /* it comes before each use of a handle */
        return fsm_session_view(core->fsm, message->body.session_get.session_id, NULL).id != 0;
    }
    return proves_session(core, request);
}

/* Without TLS, only the operation tells. */
static bool administers(const struct request *request)
{
    const struct caller *caller = &request->connection->caller;
    enum proto_kind kind = request->message.kind;
    if (caller->names != NULL) {
        return caller->administrator;
    }
    return proto_operation_find(kind)->sent_by == PROTO_ADMIN || kind == PROTO_CLUSTER_STATUS ||
           kind == PROTO_SESSION_LIST;
}

static bool has_place(struct core *core, struct request *request)
{
    uint64_t placed = core->connections.placed_count;
    unsigned count_max = core->options.connections_max;
    return placed < count_max ||
           (placed < core_connections_with_spare(count_max) && (administers(request) || resumes(core, request)));
}

static void end_stranger(struct core *core, struct core_connection *connection)
{
    connection->stranger = false;
    if (core->output.identified != NULL && connection->channel.end != RELAY_LEADER_END) {
        core->output.identified(core->output.ctx, connection->id);
    }
    if (core->connections.placed_count < core->options.connections_max) {
        core_connection_place(core, connection);
    }
}

void admission_identify(struct core *core, struct core_connection *connection)
{
    struct caller *caller = &connection->caller;
    if (connection->stranger && caller->names != NULL) {
        caller_resolve(core, caller);
        if (caller->names[0] != '\0' || caller->identity != NULL) {
            end_stranger(core, connection);
        }
    }
}

/* E3. @return false if it has closed the connection. */
static bool tolerate_stranger(struct core *core, struct core_connection *connection)
{
    if (++connection->stranger_frames <= STRANGER_FRAMES_MAX) {
        return true;
    }
    core_connection_end(core, connection, "too many requests without an identity");
    return false;
}

bool admission_spare(struct core *core, struct core_connection *connection, struct proto_bytes body)
{
    struct request request = {.connection = connection};
    struct proto_error error;
    bool asks = proto_decode_request(body, connection->version, &request.message, &error) &&
                request.message.kind != PROTO_PING;
    if (asks) {
        (void)admission_authenticate(core, &request);
    }
    admission_identify(core, connection); /* a follower may have learnt the password since */
    if (connection->stranger && asks && proves_session(core, &request)) {
        end_stranger(core, connection);
    }
    if (connection->stranger) { /* E2 */
        return tolerate_stranger(core, connection);
    }
    if (!connection->spare || !asks) {
        return true;
    }
    if (has_place(core, &request)) {
        core_connection_place(core, connection);
        return true;
    }
    char detail[PROTO_DETAIL_BYTES_MAX];
    (void)snprintf(detail, sizeof detail,
                   "node %llu%s is full: the node has reached connections-max, which is %u: end clients that nobody needs, or raise it "
                   "and the limit of open files on all nodes",
                   (unsigned long long)core->options.node_id, core->serving ? ", the leader," : "",
                   core->options.connections_max);
    core_complain(core, CORE_CONNECTION_REFUSED,
                  LOGGER_FIELDS(LOGGER_TEXT("client", connection->name),
                                LOGGER_NUMBER("connections", core->connections.placed_count),
                                LOGGER_TEXT("why", "connections-max is reached")));
    struct proto_reply reply = {.kind = request.message.kind, .id = request.message.id, .status = PROTO_STATUS_OVERLOADED};
    answer_refusal(core, reply.status, detail, RETRY_MS, &reply.body.refusal);
    core->requests.refused++;
    core->connections.spare_refused++;
    answer_reply(core, connection, &reply);
    core_connection_end(core, connection, "connections-max is reached");
    return false;
}
