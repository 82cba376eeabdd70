/* A small certificate authority in a directory: ca.crt, ca.key, and a directory for each holder.
 * Every failure prints a message and ends the process.
 *
 *  A1  A key is never replaced. So a renewal changes one file, and a reader never finds a
 *      certificate beside the wrong key.
 *  A2  A file appears complete or not at all. Only the owner can read a key.
 *  A3  A holder gets no certificate from a CA that its own ca.crt lacks. Nodes reload their files,
 *      and would reject each other. */
#ifndef LOCKSTEP_CLI_AUTHORITY_H
#define LOCKSTEP_CLI_AUTHORITY_H

#include <stdbool.h>
#include <stdint.h>

enum { AUTHORITY_NAME_BYTES_MAX = 255, AUTHORITY_WORD_BYTES_MAX = 64, AUTHORITY_DAYS = 3650 };
#define AUTHORITY_CLUSTER_DEFAULT "dev"

struct authority;

struct authority_holder {
    char folder[AUTHORITY_WORD_BYTES_MAX + 1]; /* "node-1", "client-web" */
    char name[AUTHORITY_NAME_BYTES_MAX + 1];   /* "uri:..." or "dns:..." */
    uint64_t node_id;                          /* 0: a client */
    const char *host;                          /* a further DNS name or IP address; may be NULL */
};

/* Create or open it for these holders, and lock it. @param cluster  NULL: as before, or the default. */
struct authority *authority_open(const char *directory, const char *cluster,
                                 const struct authority_holder *holders, unsigned count);
void authority_close(struct authority *authority);
const char *authority_cluster(const struct authority *authority);

/* Issue or renew a certificate. It ends with the CA at the latest. A renewal without a host keeps
 * the earlier one. @return its end in Unix seconds. */
int64_t authority_issue(struct authority *authority, const struct authority_holder *holder,
                        int64_t valid_s);

#endif
