/* The ids of a session's finished requests, in ranges. The client acknowledges them above the floor. Otherwise the answers
 * behind a waiting request would fill the session's window (docs/protocol.md).
 *
 *  A1  The ranges are in ascending order, and do not touch.
 *  A2  If they do not all fit into a request, it has the last one, which grows with most answers, and the others take turns.
 *      So the cluster learns each of them, even if some requests do not arrive. */
#ifndef LOCKSTEP_CLIENT_C_CORE_ANSWERED_H
#define LOCKSTEP_CLIENT_C_CORE_ANSWERED_H

#include "protocol/message.h"

/* Begins as zero. */
struct answered {
    struct proto_id_range *list;
    unsigned count;
    unsigned capacity;
    unsigned turn; /* A2: the next of the others */
    uint64_t ids;  /* in all ranges */
};

void answered_done(struct answered *answered);
/* Each id once. Without memory it is left out: its answer takes room in the window until the floor has passed it. */
void answered_add(struct answered *answered, uint64_t id);
/* Leave out what lies at or below the floor. */
void answered_trim(struct answered *answered, uint64_t floor);
/* What the next request acknowledges. */
struct proto_ack_ranges answered_tell(struct answered *answered);

#endif
