/* What is linked once every object of a snapshot is there. Private to restore*.c. */
#ifndef LOCKSTEP_RAFT_FSM_SNAPSHOT_RESTORE_LINK_H
#define LOCKSTEP_RAFT_FSM_SNAPSHOT_RESTORE_LINK_H

#include <stddef.h>
#include <stdint.h>

#include "common/tree.h"

struct waiter;

/* Something to be linked in the order of `number`. */
struct link {
    uint64_t number;
    void *object;
    uint64_t session_id; /* grants, waiters */
};

struct link_list {
    struct link *links;
    size_t capacity;
    size_t count;
};

struct restore_links {
    struct link_list grants;  /* number: token */
    struct link_list waiters; /* number: queued_ms */
    struct link_list ending;  /* number: ended_number */
    struct link_list pending; /* number: pending_number */
    struct tree wide_waiters; /* those with several places, by session and request */
};

void fsm_restore_links_add(struct link_list *list, uint64_t number, void *object, uint64_t session_id);
void fsm_restore_links_add_waiter(struct restore_links *links, struct waiter *waiter, uint64_t session_id);
/* The waiter with several places that was added for this request, or NULL. */
struct waiter *fsm_restore_links_find(const struct restore_links *links, uint64_t session_id, uint64_t request_id);

#endif
