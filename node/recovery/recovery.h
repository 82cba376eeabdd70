/* The commands `lockstepd restore` and `lockstepd recover`: a new formation from a backup, or from the directory of a survivor. */
#ifndef LOCKSTEP_NODE_RECOVERY_RECOVERY_H
#define LOCKSTEP_NODE_RECOVERY_RECOVERY_H

#include <stdbool.h>

#include "node/base/node_exits.h"
#include "node/settings/config.h"

struct recovery_options {
    bool recovers;           /* else it restores `file` */
    bool only_shows;         /* restore --check, recover --show: change nothing */
    const char *file;        /* the backup; "-": standard input */
    bool is_copy;            /* --copy: of the cluster that `config` names */
    bool ends_old_cluster;
    bool successor_is_gone;
    bool has_quiet_time;
    uint64_t quiet_ms;
    const struct config *config; /* NULL: not needed to check a file */
};

/* Prints what it finds and does, or what is wrong. */
enum node_exit recovery_run(const struct recovery_options *options);

/* Whether the program was called as `lockstepd restore …` or `lockstepd recover …`; then it does that. */
bool recovery_main(int argc, char **argv, char *const *environment, enum node_exit *ret_exit);

#endif
