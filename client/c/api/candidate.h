/* A candidate of lockstep_async_campaign(): it waits for a lock, holds it, and waits again after a
 * loss. It uses only the public functions. */
#ifndef LOCKSTEP_CLIENT_C_API_CANDIDATE_H
#define LOCKSTEP_CLIENT_C_API_CANDIDATE_H

#include <sys/queue.h>

#include "client/c/include/lockstep.h"

/* Those of one client. Zeros are none. */
struct candidates {
    LIST_HEAD(, candidate) list;
    bool closing; /* no callback runs any more */
};

int candidate_begin(struct candidates *candidates, struct lockstep_async *async, const char *key,
                    lockstep_campaign_cb cb, void *arg);
/* After the client has closed. */
void candidates_free(struct candidates *candidates);

#endif
