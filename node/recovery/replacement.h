/* The steps by which a new formation replaces an old one, on any disk. */
#ifndef LOCKSTEP_NODE_RECOVERY_REPLACEMENT_H
#define LOCKSTEP_NODE_RECOVERY_REPLACEMENT_H

#include "node/recovery/old_cluster.h"

struct replacement {
    struct disk *disk; /* the data directory */
    struct former_state *former;
    const struct replica_member *self;
    const struct old_cluster *old; /* whom the new formation tells to stop; NULL for a copy */
    uint64_t copy_cluster_id;      /* 0: it is no copy */
    bool successor_is_gone;        /* take a directory that another formation has ended */
    uint64_t quiet_ms;
    uint64_t unix_ms;     /* the wall clock */
    uint64_t fence_above; /* the setting; 0: not set */
    bool was_interrupted; /* the state is the one that an interrupted recovery has set aside */
    char message[1024];   /* after a failure: what is wrong, and what to do */
};

/* Find the state that is to be replaced. The caller frees replacement->former. */
bool replacement_read_directory(struct replacement *replacement);
/* Replace the directory by the first one of a new formation. After an interruption, do both steps again. */
bool replacement_recover(struct replacement *replacement);
/* Whether the directory is empty. */
bool replacement_has_room(struct replacement *replacement);
/* Write the first directory of a new formation into an empty one. */
bool replacement_restore(struct replacement *replacement);

#endif
