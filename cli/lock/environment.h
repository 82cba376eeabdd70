/* What `lockstep lock` tells its command through the environment, and what an inner one reads there. */
#ifndef LOCKSTEP_CLI_LOCK_ENVIRONMENT_H
#define LOCKSTEP_CLI_LOCK_ENVIRONMENT_H

#include "cli/cli.h"

/* Set the variables in this process, before the command starts. */
void environment_describe(const struct cli *cli, const struct lockstep_lock *lock);
/* Whether this process runs under a lock on `key`, with this token unless it is 0. */
bool environment_has_lock(const char *key, uint64_t token);

#endif
