/* Admission: what only the leader may answer is sent to the leader. A leader that does not serve yet has not
 * applied what was granted before its term, so it is no better than any other node. */
#include "node/core/admission/admission.h"
#include "node/core/core_state.h"

bool admission_needs_leader(const struct proto_request *message)
{
    return proto_operation_needs_leader(proto_operation_find(message->kind), message->stale);
}

bool admission_route(struct core *core, struct request *request)
{
    if (core->serving && core->formation.refused && admission_needs_leader(&request->message)) {
        request_refuse(core, request, PROTO_STATUS_OVERLOADED,
                       "the cluster cannot be formed: its wall clocks are wrong (see the log of the nodes)", 1000);
        return false;
    }
    if (!admission_needs_leader(&request->message) || (core->serving && !core->leaving)) {
        return true;
    }
    const char *detail = core->leaving ? "this node is shutting down" : "";
    request_refuse(core, request, PROTO_STATUS_NOT_LEADER, detail, 0);
    return false;
}
