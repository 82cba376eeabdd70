/* What the files of `lockstep access` share. */
#ifndef LOCKSTEP_CLI_ACCESS_COMMAND_H
#define LOCKSTEP_CLI_ACCESS_COMMAND_H

#include "cli/cli.h"
#include "protocol/access/access_rules.h"

/* The cluster's rules. Either may be NULL. */
struct cluster_rules {
    struct lockstep_access *stored;
    struct rules *applied, *observed;
};

/* access_diff.c: print what changes if `to` replaces `from`, which may be NULL. */
void access_print_diff(const struct cli *cli, const struct rules *from, const struct rules *to);
/* A quota as it is written in the file; `ret_text` has room for 32 bytes. */
const char *access_quota_text(const struct proto_quotas *quotas, unsigned quota, char *ret_text);

/* access_show.c: print use and quotas of all identities. @return an exit code. */
int access_show(const struct cli *cli, struct lockstep_client *client, const struct cluster_rules *rules);

#endif
