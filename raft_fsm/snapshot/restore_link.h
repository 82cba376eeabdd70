/* What is linked once every object of a snapshot is there. Private to restore*.c. */
#ifndef LOCKSTEP_RAFT_FSM_SNAPSHOT_RESTORE_LINK_H
#define LOCKSTEP_RAFT_FSM_SNAPSHOT_RESTORE_LINK_H

#include <stddef.h>
#include <stdint.h>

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
    struct link_list waiters; /* number: not used */
    struct link_list ending;  /* number: ended_number */
    struct link_list pending; /* number: pending_number */
};

void fsm_restore_links_add(struct link_list *list, uint64_t number, void *object, uint64_t session_id);

#endif
