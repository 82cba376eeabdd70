/* Station 6: one member of the raft group. Drives libraft's raft_step(): one event in, its update carried out in the
 * one right order (replica.c). The only part, with the rest of this folder, that knows libraft; nothing of <raft.h>
 * shows here.
 *
 * Takes its input and the time as arguments; the disk and the links are seams. One thread (the loop). Callbacks are made
 * from within calls of this header, and from the completion of the disk's jobs (a log write that became durable commits
 * and applies at once), never from replica_propose() and replica_read(). From a callback only these may be called:
 * replica_status(), replica_unix_ms(), and replica_propose() and replica_read(), which queue.
 *
 * Formation. A node whose directory is fresh can not know whether it is a member of a new cluster or one that lost its
 * memory of votes and acknowledgements; voting in the second case would break Raft. So each directory has a random
 * incarnation, and the first frame on every link is an introduction: {incarnation, formed, the incarnation under which
 * the sender knows the receiver (0: not met)}. A fresh node takes no part in raft until it has met every other member of
 * the bootstrap list, each either itself not formed, or formed and knowing it by its present incarnation; then it stores
 * `formed` and their incarnations durably and starts raft. If a formed member knows it by another incarnation or not at
 * all, it ends with a message: the directory was lost; what to do. A formed member refuses whoever comes under a
 * peer's id with an incarnation that is not the one it knows, and goes on with the right one. So the first start of a cluster needs all its nodes once; afterwards a majority
 * is enough. A single node waits a moment for a cluster that has it as a member (replica_formation F9). */
#ifndef LOCKSTEP_NODE_REPLICA_REPLICA_H
#define LOCKSTEP_NODE_REPLICA_REPLICA_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "node/base/logger_level.h"
#include "node/storage/disk.h"
#include "node/peers/link.h"
#include "node/base/local_time.h"
#include "common/buffer.h"

enum {
    REPLICA_MEMBERS_MAX = 15,
    REPLICA_ADDRESS_BYTES_MAX = 255,
};

struct replica_member {
    uint64_t node_id;
    char peer_address[REPLICA_ADDRESS_BYTES_MAX + 1];
    char client_address[REPLICA_ADDRESS_BYTES_MAX + 1];
    bool voter;
};

/* How large the replicated state may get on a node. */
struct replica_state_max {
    uint64_t bytes;  /* 0: not known, or no limit */
    bool is_default; /* nobody set it */
};

struct replica_config {
    uint64_t cluster_id;
    uint64_t node_id;
    unsigned election_timeout_ms;   /* 50..60000; drawn at random from T..2T */
    unsigned heartbeat_ms;          /* <= election_timeout_ms / 3 */
    uint64_t snapshot_after_bytes;  /* log bytes since the last snapshot that start the next one */
    uint64_t trailing_bytes;        /* log kept before a snapshot for followers that lag */
    unsigned entries_in_flight_max; /* unacknowledged entries per follower */
    unsigned append_pace_ms;        /* between appends to a follower that the majority does without; 0: none waits */
    uint64_t peer_queue_bytes;      /* what the link queues for one peer: no more than a share waits for it; 0: any number */
    uint64_t segment_bytes;         /* of the log; 0: default */
    uint64_t log_cache_bytes;       /* 0: default */
    uint64_t log_held_bytes_max;    /* beyond it a leader proposes nothing until its own disk has caught up; 0: default */
    uint32_t random_seed;           /* different per process */
    unsigned feature_level_max;     /* the highest feature level that this program supports; > 0; the peers are told */
    struct replica_state_max state_max; /* of this node; the peers are told */
    /* The first configuration, used only when the directory is fresh: all nodes of a new cluster get the same list. */
    const struct replica_member *bootstrap;
    unsigned bootstrap_count;       /* 0: the directory must not be fresh */
    bool bootstrap_made_up;         /* nobody wrote the list: no word if the directory's members are others */
};

/* A member of a formation that this one has replaced. It may still run. */
struct replica_former {
    uint64_t formation_id; /* 0: it was formed at feature level 1 */
    uint64_t node_id;
    const char *peer_address; /* valid until the state changes */
};

/* The replicated state, as the replica needs it. */
struct replica_machine {
    void *ctx;
    /* A committed command, in order, once. */
    void (*apply)(void *ctx, uint64_t index, uint64_t term, const void *data, size_t size);
    /* An image of the state as of the last apply, written in slices between further applies. */
    void (*snapshot_begin)(void *ctx);
    bool (*snapshot_next)(void *ctx, struct proto_buffer *out, size_t bytes_target); /* true while there is more */
    void (*snapshot_end)(void *ctx);
    /* Build a new state from an image, beside the present one, then exchange the two. restore_feed() and restore_free() run
     * on a worker thread: they touch nothing but `restore`. Freeing it frees the state that it holds: the old one after the
     * exchange. */
    void *(*restore_begin)(void *ctx);
    /* The next bytes of the image; size 0 ends it. @return false if it is not a whole, valid image. */
    bool (*restore_feed)(void *restore, const void *data, size_t size, char *message, size_t message_size);
    /* Only after the end of the image was fed. */
    void (*restore_exchange)(void *ctx, void *restore, uint64_t index);
    void (*restore_free)(void *restore);
    /* The random number of this cluster, as applied; 0: it has none yet. NULL: it never has one. */
    uint64_t (*formation_id)(void *ctx);
    /* Former members, by place. @return false: there are no more. NULL: there never are. */
    bool (*former)(void *ctx, unsigned place, struct replica_former *ret_former);
    /* A recent digest of the state and its log index, for the other members to compare. Index 0, or NULL: there is none. */
    void (*digest)(void *ctx, uint64_t *ret_index, uint64_t *ret_digest);
};

enum replica_role { REPLICA_FOLLOWER, REPLICA_CANDIDATE, REPLICA_LEADER };

struct replica_callbacks {
    void *ctx;
    /* Role, term or known leader changed. `serving`: leader, and everything before its term is applied (the barrier of
     * design section 3), so that it may answer; it becomes true at most once per term. */
    void (*changed)(void *ctx, enum replica_role role, uint64_t term, uint64_t leader_id, bool serving);
    /* All committed entries known so far are applied up to `index` (once per call of this header, after its applies). */
    void (*applied)(void *ctx, uint64_t index);
    /* Leadership at the time of replica_read(read_id) is proven and the state has reached that read's index: answer it
     * now. ok false: leadership was lost. Every read gets exactly one call, in order. */
    void (*read_ready)(void *ctx, uint64_t read_id, bool ok);
    /* The process must end: `message` is the last line it should log. `restart_helps`: started again as it is, it may
     * do better (a failed write, a stall); else only what the message asks for helps. Does not return. */
    void (*fatal)(void *ctx, bool restart_helps, const char *message);
    /* Something an operator wants to read. */
    void (*log)(void *ctx, enum logger_level level, const char *message);
    /* This machine's wall clock: Unix time in milliseconds. It may be wrong. Called at any time, from replica_unix_ms() too. */
    uint64_t (*unix_ms)(void *ctx);
};

struct replica;
struct metadata;

/* Whether a data directory must never be used again: it is an old copy, or the cluster was restored without it. replica_open()
 * refuses it, too. `ret_why` says what to do. */
bool replica_directory_is_spent(const struct metadata *metadata, char *ret_why, size_t size);

/* Read the directory (blocking), restore the newest snapshot into `machine`, start raft. A fresh directory is
 * bootstrapped from config->bootstrap.
 * @return the replica, or NULL with `message`: what is wrong and what to do (wrong cluster, wrong node, corrupt data,
 *         less than was acknowledged, disk full, not bootstrapped). */
struct replica *replica_open(const struct replica_config *config, struct disk *disk, struct link *link,
                             const struct replica_machine *machine, const struct replica_callbacks *callbacks,
                             struct local_time now, char *message, size_t message_size);
/* Free everything. Waits for nothing: when replica_idle() is false, jobs are under way and their `done` must run first. */
void replica_close(struct replica *replica);
bool replica_idle(const struct replica *replica);
/* The process is about to end: take nothing in any more, as if the others' frames were lost, and begin nothing. What was handed
 * to the disk is finished and acknowledged. Without this a busy leader keeps a follower's disk from ever being idle. */
void replica_quiet(struct replica *replica);

/* Time passed. Call at or after replica_deadline(), and whenever convenient. */
void replica_tick(struct replica *replica, struct local_time now);
/* When replica_tick() is to be called next. */
struct local_time replica_deadline(const struct replica *replica);

/* Leader: append one entry per element, as one batch (one AppendEntries, one log write, started at
 * replica_flush()). The bytes are copied once, into the log's entry.
 * @param ret_first_index  index of the first; the others follow.
 * @return false if this node may not propose now (not leader, handing leadership over, or its own disk is too far behind
 *         the others'): nothing was done. */
struct replica_command {
    const void *data;
    size_t size;
};
bool replica_propose(struct replica *replica, struct local_time now, const struct replica_command *commands,
                     unsigned count, uint64_t *ret_first_index, uint64_t *ret_term);
/* End of a loop turn: start the log's write of everything gathered, if none is under way. */
void replica_flush(struct replica *replica);

/* Linearizable read: prove that this node led when it was called (a round of messages to a majority, shared by all
 * reads since the last), then callbacks.read_ready. @return false if not serving: no callback follows. */
bool replica_read(struct replica *replica, struct local_time now, uint64_t read_id);

/* Start to hand leadership to `node_id` (0: the voter that is there and has most of the log). @return false if not leader, no
 * such voter, one that is not there or far behind, or it is being handed to another already. */
bool replica_transfer(struct replica *replica, struct local_time now, uint64_t node_id);

/* Change the members of the cluster: call it until it is done. The configuration holds the progress, so any later leader goes on by
 * itself; a repeated call reports it. */
enum replica_membership {
    REPLICA_REPLACE, /* the lost data directory of a node, by the one that now answers under its node-id */
    REPLICA_ADD,     /* a new node, which waits with an empty data directory */
    REPLICA_REMOVE,
    REPLICA_MOVE,    /* a node has other addresses now */
};
enum replica_change_result {
    REPLICA_CHANGE_REFUSED,   /* `why` tells what to do */
    REPLICA_CHANGE_NOT_LEADER,
    REPLICA_CHANGE_UNDER_WAY, /* `percent` of the data is there */
    REPLICA_CHANGE_DONE,      /* the new directory votes */
};
struct replica_member_change {
    enum replica_membership kind;
    uint64_t node_id;
    char peer_address[REPLICA_ADDRESS_BYTES_MAX + 1], client_address[REPLICA_ADDRESS_BYTES_MAX + 1]; /* to add and to move */
    uint64_t incarnation; /* of the new directory; 0 in the first call, which sets it */
    unsigned percent;
    char why[256];
};
enum replica_change_result replica_change_members(struct replica *replica, struct local_time now,
                                            struct replica_member_change *change);

/* Copy the newest snapshot file to a client, piece by piece. One backup at a time; a client that goes, or is silent for half a
 * minute, loses it. */
enum replica_backup_result {
    REPLICA_BACKUP_REFUSED, /* `why` tells what to do */
    REPLICA_BACKUP_WAITS,   /* ask the same again after `pause_ms` */
    REPLICA_BACKUP_PIECE,   /* `data` is valid until the next call */
};
struct replica_backup {
    uint64_t client; /* who asks */
    uint64_t index;  /* the last entry that the snapshot must have */
    uint64_t offset; /* how much of the file the client has; 0 begins */
    const char *cluster_name; /* for the label behind the snapshot (storage/backup_label.h); NULL: no label */
    /* Set: */
    uint64_t snapshot_index; /* with a piece */
    uint64_t file_bytes;     /* with a piece: of the whole file; while the snapshot is taken: what is written of it */
    const void *data;
    size_t size;
    unsigned pause_ms;
    char why[256];
};
enum replica_backup_result replica_backup(struct replica *replica, struct local_time now, struct replica_backup *backup);
/* The client has gone, or has everything. */
void replica_backup_end(struct replica *replica, uint64_t client);

/* From the link. `protocol`: of the stream that is up. */
void replica_link_up(struct replica *replica, struct local_time now, uint64_t peer_id, enum link_protocol protocol);
void replica_link_down(struct replica *replica, struct local_time now, uint64_t peer_id);
/* A hint: the peer's process seems to have ended. The streams of both directions have, and its address refuses another. If it
 * led, its successor is elected without waiting for an election timeout. It may be wrong: that costs little. */
void replica_link_gone(struct replica *replica, struct local_time now, uint64_t peer_id);
/* One frame from `peer_id`. Bad bytes: logged, false is returned and the link must close that stream. `peer_id` 0: a notice, from
 * whoever it may be (peers/link.h). It is always refused, if the process does not end by it. */
bool replica_receive(struct replica *replica, struct local_time now, uint64_t peer_id, const void *data, size_t size);

struct replica_status {
    enum replica_role role;
    bool serving;
    uint64_t term, leader_id;
    uint64_t commit_index, applied_index, durable_index, last_index;
    uint64_t log_first_index, snapshot_index;
    uint64_t log_stalled_ms; /* entries have waited for so long, and no write has completed */
    struct local_time current_until; /* before it, the state is at most a few election timeouts old */
    unsigned members_count;
    struct {
        struct replica_member member; /* the newest directory of each node-id */
        bool joins;                   /* it gets the data and does not vote yet: see replica_change_members() */
        unsigned percent;             /* leader only: how much of the data it has, 0..99, if it joins */
        bool outdated;                /* its data directory was an old copy: it is out until it is replaced */
        bool connected;
        bool responds;                 /* connected, and heard within three seconds */
        uint64_t kept_index;           /* of another member: it has committed entries up to this one */
        uint64_t digest_index, digest; /* of another member: see replica_machine.digest; index 0: not known */
        uint64_t match_index; /* leader only */
        unsigned feature_level_max; /* the highest that its program supports; 0: not known yet */
        struct replica_state_max state_max;
    } members[REPLICA_MEMBERS_MAX];
};
void replica_status(const struct replica *replica, struct replica_status *ret_status);

/* The wall clock as the cluster sees it, in Unix milliseconds: the median of what this node and the other members say, or the
 * smaller one of two. One wrong clock among three or more has no effect (replica_facts N3). Clocks that show 2^53 or more do
 * not count.
 * @return false if no clock counts. */
bool replica_unix_ms(const struct replica *replica, uint64_t *ret_unix_ms);

#endif
