/* An acquire with session id 0 belongs to the session that the open before it creates. The leader
 * predicts that session's id, so both fit into one entry of the usual format.
 *
 *   G1  A wrong prediction has no effect: the state machine compares the secret. The answer is then
 *       OVERLOADED, and the client repeats the acquire with the session's id.
 *   G2  Only an open on the same connection counts, and only if it creates a session. So a late
 *       copy of the acquire never reaches another session with the same secret. */
#ifndef LOCKSTEP_NODE_CORE_PAIRING_H
#define LOCKSTEP_NODE_CORE_PAIRING_H

#include "node/core/request.h"

/* The request goes into an entry now.
 * @param sessions_before  how many sessions the commands before it will create
 * @return whether it will create one. */
bool pairing_predict(struct core *core, struct request *request, uint64_t sessions_before);
/* The state machine has answered. @return false if the request was rejected instead (G1). */
bool pairing_confirm(struct core *core, struct request *request, const struct proto_reply *reply);
/* G1 */
void pairing_reject(struct core *core, struct request *request);

#endif
