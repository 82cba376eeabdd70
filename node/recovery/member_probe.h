/* Sends a hello message to addresses of nodes, and reads the answers. Changes nothing there. */
#ifndef LOCKSTEP_NODE_RECOVERY_MEMBER_PROBE_H
#define LOCKSTEP_NODE_RECOVERY_MEMBER_PROBE_H

#include <stdbool.h>
#include <stdint.h>

#include "net/tls_credentials.h"
#include "node/replica/replica.h"

/* If a name has several addresses, the answer that comes last in this list counts. */
enum member_answer {
    MEMBER_SILENT,   /* the connection failed, or timed out */
    MEMBER_FOREIGN,  /* a node of another cluster */
    MEMBER_PRESENT,  /* a node of this cluster that knows no leader, or its peer port */
    MEMBER_UNCLEAR,  /* something answers, and a leader may serve there: see `why` */
    MEMBER_SERVES,   /* a leader, or a node that follows one */
};

struct member_reply {
    enum member_answer answer;
    uint64_t formation_id; /* 0: not known */
    bool is_first_release; /* version 0.1, which takes no notices */
    char why[256];         /* printable ASCII */
    unsigned members_count;
    char members[REPLICA_MEMBERS_MAX][REPLICA_ADDRESS_BYTES_MAX + 1]; /* client addresses, likewise */
};

struct member_probe {
    const char *address; /* NULL: this probe is skipped */
    bool is_peer_port;
    struct member_reply reply;
};

/* All at the same time. Blocks for five seconds at most, and for the lookup of the names.
 * @param credentials  for client ports; NULL: without TLS. */
void member_probes_run(struct member_probe *probes, unsigned count, uint64_t cluster_id,
                       struct tls_credentials *credentials);

#endif
