/* What the core writes to the audit log: who did what, from where, with which result. Never a
 * secret, a password or a value.
 *
 *   U1  An administrator's operation has a line before it is executed, and one with its result.
 *   U2  Clients can cause rejections as often as they like. So their lines are limited, and the next
 *       one says how many are missing.
 *   U3  The node that leads when it applies an entry logs the entry's grants. Some leader applies
 *       each entry; after a failover, two may. */
#ifndef LOCKSTEP_NODE_CORE_AUDIT_H
#define LOCKSTEP_NODE_CORE_AUDIT_H

#include "node/core/core_log.h"
#include "node/core/request.h"

enum { AUDIT_REJECTIONS_PER_SECOND_MAX = 1000 };

/* An administrator's operation was admitted. Also goes to the node's log. */
void audit_request(struct core *core, const struct request *request);
/* Any request gets its answer. */
void audit_answer(struct core *core, const struct request *request, const struct proto_reply *reply);
/* The observed rules would reject the request. Also goes to the node's log. */
void audit_observed(struct core *core, const struct request *request, const char *why);
/* core_complain() with the fields of the audit log. */
void audit_complain(struct core *core, enum core_complaint kind, const struct request *request, const char *why);
/* Before an entry is applied. */
void audit_entry(struct core *core);

#endif
