/* The node's certificate, key and CA while it runs: reloads them, and warns before they expire.
 *
 *  X1  Files that cannot be used never replace the active ones.
 *  X2  One reload runs at a time, on another thread. So an older result never replaces a newer.
 *  X3  A reload changes nothing for open connections. */
#ifndef LOCKSTEP_NODE_CERTIFICATES_H
#define LOCKSTEP_NODE_CERTIFICATES_H

#include "net/stream.h"
#include "node/base/logger.h"
#include "node/base/node_exits.h"
#include "node/settings/config.h"

/* NULL stands for tls = off in all functions. */
struct certificates;

/* Whether the node could start with its files. Blocks. */
bool certificates_check(const struct config *config, char ret_message[TLS_MESSAGE_BYTES]);

/* Blocks. `config` and `logger` must outlive the loop. */
enum node_exit certificates_open(uv_loop_t *loop, const struct config *config,
                                 struct logger *logger, struct certificates **ret_certificates,
                                 char ret_message[TLS_MESSAGE_BYTES]);
/* After stream_close() of all streams that use them. The loop frees them. */
void certificates_close(struct certificates *certificates);

/* For new streams on the node's loop. The address stays the same; NULL with tls = off. */
const struct stream_security *certificates_security(const struct certificates *certificates);
/* Read the files now, and log the result even if they have not changed. */
void certificates_reload(struct certificates *certificates);

/* All 0 with tls = off. */
struct certificates_facts {
    struct tls_expiry expiry;
    uint64_t reloads; /* that found new files */
    uint64_t reload_failures;
    bool last_reload_failed;
};
struct certificates_facts certificates_facts(const struct certificates *certificates);

#endif
