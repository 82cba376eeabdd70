/* What `lockstepd restore` and `lockstepd recover` tell the operator. */
#ifndef LOCKSTEP_NODE_RECOVERY_REPORT_H
#define LOCKSTEP_NODE_RECOVERY_REPORT_H

#include <stdio.h>

#include "node/recovery/old_cluster.h"

/* What the state contains. `config` may be NULL. */
void report_state(const struct former_state *state, const struct config *config, FILE *out);
/* That --quiet-for is needed, and how long it must be. */
void report_quiet_time(const struct former_state *state, char *ret_text, size_t size);
/* A warning if `quiet_ms` is shorter than that. */
void report_short_quiet_time(const struct former_state *state, uint64_t quiet_ms, FILE *out);
/* Why this node keeps the command from going on, and which options there are. */
void report_obstacle(const struct old_node *node, char *ret_text, size_t size);
/* What the operator does next, and what happens to the old nodes. */
void report_next_steps(const struct old_cluster *old, const struct config *config, uint64_t quiet_ms, FILE *out);
void report_copy(const struct config *config, FILE *out);

#endif
