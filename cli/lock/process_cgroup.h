/* Kills processes of other users, where this process may write to its own cgroup. */
#ifndef LOCKSTEP_CLI_PROCESS_CGROUP_H
#define LOCKSTEP_CLI_PROCESS_CGROUP_H

#include <stdbool.h>
#include <stddef.h>

#include "cli/lock/process_scan.h"

/* Kill these processes, and those that they start meanwhile. @return false if one cannot be killed. */
bool process_cgroup_kill(const struct process_scan *scan, const struct process *processes,
                         size_t count);
/* Remove the cgroup that process_cgroup_kill() has made, after the processes have ended. */
void process_cgroup_remove(void);

#endif
