/* What the files of the replica share: the struct, and a function or two of each file. Included by replica*.c only.
 *
 *   replica.c                  the step: one event in, its update carried out; the public face
 *   replica_start.c            open, first configuration, restore, RAFT_START
 *   replica_identity.c         whose directory this is, and corrections before it has joined a cluster
 *   replica_formation.c        introductions: who is a member, who lost its memory
 *   replica_apply.c            committed entries to the machine; role, serving and applied to the callbacks
 *   replica_send.c             raft's messages to frames; entries for a follower that lags
 *   replica_pace.c             which followers get their appends at once, and which in batches
 *   replica_receive.c          frames to raft's messages
 *   replica_read.c             proofs of leadership for reads
 *   replica_members.c          the configuration: who they are, where they live, whose frames count
 *   replica_addresses.c        where to connect to a node that may have moved
 *   replica_replace.c          a new directory in the place of a lost one
 *   replica_snapshot_take.c    our own snapshots
 *   replica_snapshot_send.c    streams to followers
 *   replica_snapshot_install.c a stream from the leader, and putting it in place
 *   replica_backup.c           a copy of a snapshot file for a client
 *   replica_timeout.c          raft's timer, and elections in haste when the leader's process is gone
 *   replica_watch.c            progress that must come and does not
 *   replica_facts.c            feature levels and wall clocks of all members; keeps streams alive
 *   replica_ending.c           a formation that was replaced: its members hear of it, and end
 *   replica_rivals.c           several successors of one formation: at most one goes on
 *
 * Invariants
 *  R1  raft_step() is never called from within the carrying out of an update (`stepping`), and nothing is called back
 *      from there: callbacks run from replica_pump(), between steps.
 *  R2  An update is carried out in the order: term and vote durable; entries to the log; snapshot; messages; commit
 *      index; state. No frame leaves that speaks of a term or vote not yet durable.
 *  R3  commit_index never falls, though raft's own may; applied_index <= commit_index.
 *  R4  Nothing is applied, and no durable index is reported, between UPDATE_SNAPSHOT and PERSISTED_SNAPSHOT.
 *  R5  A node that is not formed neither steps raft nor takes or sends a raft frame. */
#ifndef LOCKSTEP_NODE_REPLICA_INTERNAL_H
#define LOCKSTEP_NODE_REPLICA_INTERNAL_H

#include <raft.h>
#include <stdarg.h>

#include "node/base/rate_window.h"
#include "node/storage/backup_label.h"
#include "node/storage/log.h"
#include "node/storage/metadata.h"
#include "node/replica/replica.h"
#include "node/replica/replica_ending.h"
#include "node/storage/snapshots.h"
#include "node/replica/wire.h"
#include "common/assert.h"

enum {
    REPLICA_APPLY_ENTRIES = 1024,          /* one call applies at most that many */
    REPLICA_APPLY_BYTES = 1024 * 1024,
    REPLICA_APPEND_BYTES = 512 * 1024,     /* entries of one append frame, if more than one */
    REPLICA_FEED_MAX = 32,                 /* appends that wait for a read of the log, or for the next turn, per peer */
    REPLICA_PACE_ENTRIES_MAX = 32,         /* that many do not wait for the next turn, per peer; */
    REPLICA_PACE_QUEUE_SHARE = 4, /* nor does more than a fourth of what the link queues: room for the append that it leaves with,
                                     which is a frame or so, and for what the socket has not taken yet */
    REPLICA_FEED_READ_BYTES = 1024 * 1024,
    REPLICA_ROUNDS_MAX = 4,                /* proofs of leadership under way */
    REPLICA_WATCH_MS = 1000,
    REPLICA_FACTS_MS = 1000, /* between two node facts, or what keeps the stream alive in their place */
    REPLICA_STUCK_MS = 30000,              /* log write or follower without progress */
    REPLICA_LOG_HELD_BYTES_MAX = 64 * 1024 * 1024, /* default of the setting of that name */
    REPLICA_REMIND_MS = 5000,              /* between two log lines of one waiting or refused peer */
    REPLICA_TELL_MAX = 3,                  /* lines of one kind that a peer can cause in that time */
    REPLICA_SNAPSHOT_RETRY_MS = 60000,     /* after our own snapshot failed */
    REPLICA_LOG_GROWS = 4, /* to so many times snapshot_after_bytes, for a follower that is sent a snapshot or was just given one */
    REPLICA_SNAPSHOT_SLICE_BYTES = 64 * 1024,
    REPLICA_SNAPSHOT_BACKLOG_BYTES = 4 * 1024 * 1024,
    REPLICA_SNAPSHOT_OUT_BYTES_MAX = 64 * 1024 * 1024, /* one slice, at the very most */
    REPLICA_STREAM_WINDOW_BYTES = 2 * 1024 * 1024,     /* sent and not acknowledged */
    REPLICA_STREAM_IDLE_MS = 20000,
    REPLICA_STREAM_RETRY_MS = 1000,
    REPLICA_INSTALL_ASK_MS = 3000, /* raft asks again for a snapshot that it believes to be under way */
    REPLICA_ENTRY_BYTES_MAX = LINK_FRAME_BYTES_MAX - 1024,
};

enum replica_phase {
    PHASE_FORMING, /* waiting for the other members, or for the first entry to be durable */
    PHASE_CHECKING, /* a successor looks for rivals: replica_rivals V1 */
    PHASE_RUNNING, /* raft was started */
};

/* An AppendEntries of the leader on its way to one peer. */
struct replica_feed_item {
    uint64_t term, next_index, prev_term, leader_commit;
    unsigned left;
    uint8_t version;
};

struct replica_stream; /* replica_snapshot_send.c */

/* What the process at the other end said in its introduction. */
struct replica_speaker {
    uint64_t incarnation; /* 0: nobody was met */
    bool joined;
    uint64_t formation_id, configuration_index;
};

/* A place per node-id. Behind it are two directories while a lost one is replaced, and one of them speaks. */
struct replica_peer {
    struct replica *replica;
    uint64_t node_id; /* 0: the place is free */
    uint64_t raft_id; /* raft's name for who speaks, or for the newest directory as long as nobody does */
    char address[WIRE_ADDRESS_BYTES_MAX + 1]; /* as in the configuration */
    char stated[REPLICA_ADDRESS_BYTES_MAX + 1]; /* the peer address in its introduction; "": none */
    char dialed[REPLICA_ADDRESS_BYTES_MAX + 1]; /* the one that the link has, since dialed_ms */
    uint64_t dialed_ms;
    bool voter;
    bool connected;    /* our stream to it is up and opened with our introduction */
    bool reached;      /* it was connected once; for the log */
    enum link_protocol protocol; /* of our stream to it, the present or the last one */
    /* replica_facts.c */
    unsigned feature_level_max; /* 0: not known */
    struct replica_state_max state_max;
    bool clock_known;
    uint64_t clock_unix_ms, clock_at_ms; /* its wall clock, and when it said so */
    /* Formation. */
    bool met;
    bool formed;
    bool accepted;     /* its frames count: see replica_members.c */
    struct replica_speaker speaker;
    struct replica_speaker newcomer; /* a new directory that introduced itself at newcomer_ms */
    uint64_t newcomer_ms;
    uint64_t newcomer_since_ms; /* and when it came */
    char newcomer_address[WIRE_ADDRESS_BYTES_MAX + 1]; /* by its own settings; "": not said */
    bool newcomer_met_us;       /* our stream reaches it */
    uint64_t replaced; /* the incarnation of a replaced directory that introduced itself; 0: none */
    uint64_t visit_ms; /* it was no member then: see replica_members B4 */
    uint64_t kept_index; /* the greatest that the speaker named in its node facts */
    uint64_t digest_index, digest; /* of its state, from its last node facts */
    uint64_t outdated;   /* its incarnation, if it came back with less */
    bool confirmed;      /* a frame of it has counted since our stream came up: replica_formation F10 */
    uint64_t knows_us;
    uint64_t list_digest;
    uint64_t remind_ms; /* when its next refusal may be logged */
    struct rate_window refusals, arrivals; /* lines of the log that it can cause as often as it connects */
    /* Appends in order; the head waits for log_read() while `reading`, else for the next turn (replica_pace.c). */
    struct replica_feed_item feed[REPLICA_FEED_MAX];
    unsigned feed_count;
    bool feed_reading;
    uint64_t feed_generation; /* raised to disown a read under way */
    bool needed; /* appends go to it at once: it was among the first in the last race, */
    bool raced;  /* and in this one it has arrived */
    struct replica_stream *stream;
    uint64_t stream_retry_ms; /* after a refusal, or a full queue */
    uint64_t snapshot_given; /* the last that it had from us: it goes on behind it, or is further; 0: none */
    /* Watchdog of the leader. */
    uint64_t match_seen;
    uint64_t match_stuck_ms;
    uint64_t heard_ms;
    uint64_t up_ms; /* since when `connected` */
};

struct replica_read {
    uint64_t id;
    uint64_t sequence;
    uint64_t commit_index;
};

struct replica_round {
    bool busy;
    uint64_t nonce;
    uint64_t upto; /* reads up to this sequence are proven by it */
    uint64_t sent_ms;
    uint32_t answered; /* bit per peer place */
};

/* replica_pace.c */
struct replica_pace {
    uint64_t turn_ms;    /* when everything was last sent to everybody */
    uint64_t all_ms;     /* what comes in this moment goes to everybody, too */
    uint64_t race_index; /* which followers acknowledge this entry first? 0: no race */
    unsigned arrived;
    uint64_t won_index; /* of the last race that was over */
    bool own_is_late;   /* our own disk had not written that by the last turn: the majority does without it */
};

struct replica_reads {
    struct replica_read *queue; /* ring */
    size_t capacity, head, count;
    uint64_t sequence_last; /* of the newest read */
    uint64_t asked_upto;    /* reads covered by a round */
    uint64_t proven_upto;
    uint64_t term;          /* of the leadership that took them */
    uint64_t nonce_last;
    struct replica_round rounds[REPLICA_ROUNDS_MAX];
};

/* The last applied configuration, as bytes: what a snapshot carries. */
struct replica_change {
    uint64_t index;
    uint32_t size;
    uint8_t *data;
};

enum take_phase { TAKE_NONE, TAKE_WRITING, TAKE_FINISHING, TAKE_WHOLE };

struct replica_take {
    enum take_phase phase;
    struct snapshot_writer *writer;
    struct snapshot_info *info;
    struct proto_buffer buffer;
    int failed; /* error of the writer, < 0, to be cleaned up at the next tick */
    uint64_t bytes; /* applied before it was begun, since the one before: due again if it is given up */
    uint64_t retry_ms;
    uint64_t slice_ms; /* when the last slice was written */
    uint64_t written;  /* bytes of the image so far */
};

enum backup_phase {
    BACKUP_NONE,
    BACKUP_WAITS, /* for a snapshot that has `index` */
    BACKUP_READS, /* the piece at `offset` */
    BACKUP_READY, /* it is there, or `error` */
};

/* replica_backup.c */
struct replica_backup_state {
    enum backup_phase phase;
    uint64_t client, index, offset;
    uint64_t used_ms; /* when the client last asked */
    struct snapshot_reader *reader; /* NULL while it waits */
    const void *data; /* the reader's */
    size_t size;
    int error;
    bool given; /* to the client, which may ask for what follows */
    uint8_t label[BACKUP_LABEL_BYTES_MAX]; /* the last piece */
    size_t label_size;
};

/* A state that a worker builds from a snapshot. A job owns all of it but `replica`; between two jobs the loop does. */
struct replica_restore {
    struct disk_job job;
    struct replica *replica;
    const struct replica_machine *machine;
    void *state; /* as restore_begin() returned it */
    const void *data;
    size_t size;
    bool valid;
    char why[256];
};

enum incoming_phase { INCOMING_NONE, INCOMING_TAKING, INCOMING_FINISHING, INCOMING_RESTORING };

struct replica_incoming {
    enum incoming_phase phase;
    uint64_t peer_id;
    uint64_t stream;
    uint64_t term;
    uint64_t moved_ms;
    uint64_t received, acked;
    int failed;
    struct snapshot_info *info;
    struct snapshot_writer *writer;
    /* RESTORING */
    struct raft_snapshot_metadata metadata;
    struct snapshot_reader *reader;
    struct replica_restore *restore;
    bool log_is_reset;
    bool restored; /* the new state is complete */
};

/* The leader's process is gone: see replica_timeout.c. */
struct replica_haste {
    uint64_t leader_id; /* who led; 0: no haste */
    bool stood;         /* stood for election on that account: whoever leads from here on was heard afterwards */
    bool again;         /* for the second time: see replica_haste_asked() */
    uint64_t stand_ms;
    uint64_t until_ms;
};

/* A member of the newest configuration, in its order. */
struct replica_server {
    uint64_t raft_id, node_id;
    int role;
    char address[WIRE_ADDRESS_BYTES_MAX + 1];
};

/* replica_replace.c: how far the new directory is. */
struct replica_catch_up {
    uint64_t raft_id; /* 0: none */
    uint64_t target;  /* the last entry when the round began */
    uint64_t began_ms;
    uint64_t answered_ms; /* when the directory was last heard */
    bool done;
};

/* replica_current.c */
struct replica_current {
    uint64_t until_ms;                             /* by the last mark that was reached */
    uint64_t mark_index, mark_term, mark_until_ms; /* the next one */
    uint64_t heard_ms, trusted_from_ms;
    uint64_t idle_term; /* of the last append, if it was empty and ended at the commit index */
};

struct replica {
    struct replica_config config; /* bootstrap list not kept */
    struct disk *disk;
    struct link *link;
    struct replica_machine machine;
    struct replica_callbacks callbacks;
    struct log *log;
    struct snapshots *snapshots;
    struct metadata metadata;
    struct raft raft;
    bool raft_made;
    enum replica_phase phase;
    bool stepping, pumping;
    bool quiet; /* replica_quiet() */
    uint64_t now_ms;

    uint64_t raft_id; /* raft's name for this node: its node-id, or the incarnation if it has joined */
    char address[WIRE_ADDRESS_BYTES_MAX + 1]; /* our own, as in the configuration */
    bool voter;                               /* we, in the newest configuration */
    bool listed;                              /* we are in it at all */
    unsigned voters_count;
    struct replica_server servers[WIRE_SERVERS_MAX]; /* the newest configuration */
    unsigned servers_count;
    struct replica_catch_up catch_up;
    struct {
        uint64_t raft_id; /* 0: none */
        uint64_t term, index; /* of the entry that the others must store */
    } removal; /* that waits (replica_replace P10) */
    struct replica_peer peers[REPLICA_MEMBERS_MAX]; /* the others */
    uint64_t forgotten[REPLICA_MEMBERS_MAX]; /* a ring of the last node-ids that lost their places */
    unsigned forgotten_count;
    bool address_changed; /* replica_addresses A3 */
    uint64_t list_digest;
    uint64_t remind_ms;
    uint64_t form_ms, expected_by; /* replica_formation F9: not before then, and not if this node-id has come */

    /* The entries that the present step may append: index of the first, and their bytes. */
    struct log_entry **step_entries;
    struct raft_entry *step_raft_entries;
    unsigned step_capacity;
    uint64_t step_first;
    unsigned step_count;
    bool step_rejected;       /* it sent an AppendEntries result with a rejection */
    uint64_t step_stale_prev; /* it answers an append of an older term: see replica_send.c; UINT64_MAX: no */

    uint64_t commit_index, applied_index, applied_term;
    uint64_t durable_pending; /* reported by the log, not yet by us; 0: none */
    uint64_t applied_told;
    uint64_t bytes_applied;   /* since the last snapshot */
    struct replica_change change;

    enum replica_role role;
    uint64_t term, leader_id;
    bool serving;
    bool sends_notices;       /* replica_ending.c */
    uint64_t barrier_index;   /* leader: serving once applied */
    uint64_t barrier_term;

    uint64_t timeout_fired_ms;
    struct replica_haste haste;
    uint32_t haste_random;
    uint64_t facts_ms;         /* when the next node facts are due */
    uint64_t watch_ms;         /* next look at what must progress */
    uint64_t watch_durable;    /* durable index of the last look */
    uint64_t watch_durable_ms; /* for how long it has stood still with a write due */
    struct replica_pace pace;
    uint64_t handing_id; /* who is to be told to stand, see replica_hand_over(); 0: nobody */
    bool handing_told;   /* and the stream by which it was told is up */
    struct raft_timeout_now handing;
    struct replica_reads reads;
    struct replica_current current;
    struct replica_take take;
    struct replica_backup_state backup;
    struct replica_incoming incoming;
    unsigned restore_jobs; /* under way */
    uint64_t stream_last;
};

/* ---- replica_current.c ---- */
/* An append of the present leader was delivered. */
void replica_current_heard(struct replica *replica, const struct wire_append *append);
struct local_time replica_current_until(const struct replica *replica);

/* ---- replica.c ---- */
void replica_log(const struct replica *replica, enum logger_level level, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
_Noreturn void replica_fatal(const struct replica *replica, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* The same where starting again as it is can not help: the directory is not the one that this node may use. */
_Noreturn void replica_fatal_for_good(const struct replica *replica, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Take the time of a call; it never goes back. */
void replica_time(struct replica *replica, struct local_time now);
/* One event: step raft, carry out the update. Not from within another step.
 * @return raft_step()'s result; an update exists for 0 only. */
int replica_step(struct replica *replica, struct raft_event *event, struct raft_update *ret_update);
/* As above, for events that can only fail when raft is broken: then the process ends. `what` names the event. */
void replica_step_sure(struct replica *replica, struct raft_event *event, const char *what);
/* What may be done between steps: report durable entries, apply, call back. Does nothing when it is already running. */
void replica_pump(struct replica *replica);
/* Leader: append one entry that is no client's command. @return false if raft refuses it: nothing was done. */
bool replica_submit_one(struct replica *replica, enum log_entry_type type, const void *data, size_t size);
/* Room for `count` entries in the step_* arrays. */
void replica_step_reserve(struct replica *replica, unsigned count);
/* Leader: append an entry of its term, unless there is one. */
void replica_begin_term(struct replica *replica);
bool replica_leads(const struct replica *replica);
/* The majority commits without this node's disk, and too much waits for that. */
bool replica_disk_is_behind(const struct replica *replica);
void replica_log_durable(void *ctx, uint64_t index);
void replica_log_failed(void *ctx, const char *message);

/* ---- replica_identity.c ---- */
/* Load the metadata, or make it for a fresh directory or a node that has not joined yet and whose settings were corrected. */
bool replica_identify(struct replica *replica, const struct replica_config *config, char *message, size_t size);
/* Whether the directory was begun with this list (or it is not known with which). */
bool replica_identity_fits(const struct replica *replica, const struct replica_config *config);
bool replica_list_check(const struct replica_config *config, char *message, size_t size);
/* Entry 1 of the log: the list as the first configuration. */
struct log_entry *replica_list_entry(const struct replica_config *config);

/* ---- replica_start.c ---- */
/* Entry 1, or a snapshot in its place. */
bool replica_has_durable_entry(const struct replica *replica);
/* Start raft once the node is formed and the first entry is durable. */
void replica_start_if_ready(struct replica *replica);

/* ---- replica_formation.c ---- */
/* Why the directory may not be used again, and what to do. */
void replica_explain_outdated(uint64_t node_id, char *ret_text, size_t size);
void replica_introduce(struct replica *replica, struct replica_peer *peer);
/* @return false: it is not that peer, and its stream is to be closed. */
bool replica_introduced(struct replica *replica, struct replica_peer *peer,
                        const struct wire_introduction *introduction);
void replica_form_if_complete(struct replica *replica);
/* Store the formation id once the state has one: a node that was restarted must know it before it hears of a leader. */
void replica_formation_learn(struct replica *replica);
/* Another configuration was applied: whom it lists, and who is invited by it. */
void replica_configuration_applied(struct replica *replica);
void replica_formation_remind(struct replica *replica);
/* A first frame of a node that has no place. */
void replica_formation_stranger(struct replica *replica, uint64_t node_id, const void *data, size_t size);
/* A notice. Does not return if it says that this directory is an old copy. */
void replica_end_if_old_copy(struct replica *replica, const void *data, size_t size);

/* ---- replica_replace.c ---- */
/* Whether this directory joins by the introduction of a member. */
bool replica_is_invited(const struct replica *replica, const struct wire_introduction *introduction);
void replica_join(struct replica *replica, const struct wire_introduction *introduction);
/* Before anything is acknowledged: from then on, a lost log is damage. */
void replica_join_done(struct replica *replica);
void replica_replace_tick(struct replica *replica);
/* How much of the data a joining directory has, 0..99. */
unsigned replica_join_percent(const struct replica *replica, const struct replica_server *server);

/* ---- replica_apply.c ---- */
void replica_apply_some(struct replica *replica);
/* @return whether anything was called back. */
bool replica_notify(struct replica *replica);
void replica_change_set(struct replica *replica, uint64_t index, const void *data, size_t size);

/* ---- replica_send.c ---- */
void replica_send_message(struct replica *replica, const struct raft_message *message);
bool replica_send_frame(struct replica *replica, const struct replica_peer *peer, const struct wire_frame *frame,
                        const void *data, size_t size);
void replica_feed_drop(struct replica_peer *peer);
/* Send what the feed holds, as far as it is in memory; the rest when it was read. */
void replica_feed_go_on(struct replica *replica, struct replica_peer *peer);
/* After an answer to an append. */
void replica_hand_over(struct replica *replica);

/* ---- replica_pace.c ---- */
/* Before an append is put into a feed. */
void replica_pace_append(struct replica *replica);
/* Whether what the peer's feed holds, which was just added to, waits for the next turn. */
bool replica_pace_holds(const struct replica *replica, const struct replica_peer *peer);
/* After the messages of a step. Raft may have had nothing for a follower that lacks what is new: what waits for it may leave no
 * later for that. */
void replica_pace_sent(struct replica *replica);
void replica_pace_tick(struct replica *replica);
uint64_t replica_pace_deadline(const struct replica *replica);
/* A new leadership, which knows nothing of its followers. */
void replica_pace_reset(struct replica *replica);
/* After an answer to an append. */
void replica_race_note(struct replica *replica, struct replica_peer *peer);

/* ---- replica_receive.c ---- */
bool replica_receive_frame(struct replica *replica, struct replica_peer *peer, struct wire_frame *frame);
/* Deliver RAFT_RECEIVE; `message` filled but for the sender. */
int replica_deliver(struct replica *replica, const struct replica_peer *peer, struct raft_message *message,
                    struct raft_update *ret_update);
bool replica_refuse(struct replica *replica, struct replica_peer *peer, const char *why);

/* ---- replica_read.c ---- */
void replica_reads_ask(struct replica *replica);
bool replica_reads_complete(struct replica *replica);
void replica_reads_retry(struct replica *replica);
/* Another directory speaks in this place. */
void replica_reads_forget(struct replica *replica, const struct replica_peer *peer);
uint64_t replica_reads_deadline(const struct replica *replica);
void replica_read_asked(struct replica *replica, struct replica_peer *peer, const struct wire_read *read);
void replica_read_answered(struct replica *replica, struct replica_peer *peer, const struct wire_read *read);

/* ---- replica_addresses.c ---- */
/* `addresses` is "peer-address client-address ...", as in a configuration. */
void replica_address_set(struct replica *replica, struct replica_peer *peer, const char *addresses);
void replica_address_stated(struct replica_peer *peer, const struct wire_introduction *introduction);
/* Every REPLICA_FACTS_MS. */
void replica_addresses_tick(struct replica *replica);

/* ---- replica_members.c ---- */
struct replica_peer *replica_peer_find(struct replica *replica, uint64_t node_id);
/* The place of the directory that raft knows by this id, if it is that one which speaks there. */
struct replica_peer *replica_peer_of(struct replica *replica, uint64_t raft_id);
/* The node-id of a directory; 0: not known. */
uint64_t replica_node_of(const struct replica *replica, uint64_t raft_id);
/* The member that raft knows by this id; NULL: none. */
const struct replica_server *replica_server_find(const struct replica *replica, uint64_t raft_id);
/* The newest directory of a node-id; NULL: no member has it. */
const struct replica_server *replica_newest_server(const struct replica *replica, uint64_t node_id);
/* Whether a later directory has its node-id. */
bool replica_is_superseded(const struct replica *replica, const struct replica_server *server);
/* The incarnation by which a peer is known for good; 0: this node has not formed the cluster with it. */
uint64_t replica_known_incarnation(const struct replica *replica, uint64_t node_id);
/* Whether a speaker belongs to this node's formation. A founder may have introduced itself before that had an id. */
bool replica_is_of_formation(const struct replica *replica, uint64_t node_id, const struct replica_speaker *speaker);
/* Whether the frames of a speaker count under this node-id. */
bool replica_accepts(const struct replica *replica, uint64_t node_id, const struct replica_speaker *speaker);
/* After another speaker, or another configuration: who speaks, and whether its frames count. */
void replica_peer_judge(struct replica *replica, struct replica_peer *peer);
/* The place of a node that is no member: of one that introduces itself, or that is to be added. NULL: there is no room. */
struct replica_peer *replica_visitor(struct replica *replica, uint64_t node_id, const char *address);
struct replica_peer *replica_visitor_introduced(struct replica *replica, uint64_t node_id, const void *frame, size_t size);
void replica_visitor_forget(struct replica *replica, struct replica_peer *peer);
/* replica_members B6 */
bool replica_was_forgotten(const struct replica *replica, uint64_t node_id);
/* Forget those who are silent. */
void replica_visitors_tick(struct replica *replica);
/* Take over a configuration: places of peers, link addresses, own role. */
void replica_members_set(struct replica *replica, const struct raft_configuration *configuration);
/* Warn if the list that somebody wrote is not that of the directory: it has no effect. */
void replica_members_compare(const struct replica *replica, const struct replica_config *config,
                             const struct raft_configuration *configuration);
void replica_members_decode(const void *data, size_t size, struct raft_configuration *ret_configuration);
bool replica_member_parse(const struct raft_server *server, struct replica_member *ret_member);

/* ---- replica_snapshot_take.c ---- */
/* All nodes apply the same entries. Let each take its snapshots at others, so that a majority always has its disk for the log. */
void replica_take_stagger(struct replica *replica);
void replica_take_tick(struct replica *replica);
uint64_t replica_take_deadline(const struct replica *replica);
void replica_take_abandon(struct replica *replica); /* not while FINISHING */

/* ---- replica_snapshot_send.c ---- */
void replica_stream_begin(struct replica *replica, struct replica_peer *peer, uint64_t index_wanted);
void replica_stream_end(struct replica_peer *peer, const char *why); /* why NULL: silently; no stream: nothing */
void replica_stream_acked(struct replica *replica, struct replica_peer *peer, const struct wire_snapshot_ack *ack);
/* How much of the snapshot the peer has, if a stream is under way; else 0. */
unsigned replica_stream_percent(const struct replica_peer *peer);
void replica_streams_tick(struct replica *replica);
bool replica_streams_alive(const struct replica *replica);

/* ---- replica_snapshot_install.c ---- */
void replica_incoming_begin(struct replica *replica, struct replica_peer *peer, const struct wire_snapshot_begin *begin);
bool replica_incoming_chunk(struct replica *replica, struct replica_peer *peer, const struct wire_snapshot_chunk *chunk);
void replica_incoming_end(struct replica *replica, struct replica_peer *peer, uint64_t stream);
void replica_incoming_tick(struct replica *replica);
uint64_t replica_incoming_deadline(const struct replica *replica);
void replica_incoming_free(struct replica *replica);
/* UPDATE_SNAPSHOT. */
void replica_install(struct replica *replica, const struct raft_update *update);
bool replica_installing(const struct replica *replica);

/* ---- replica_backup.c ---- */
/* A client waits for a snapshot that is newer than the newest. */
bool replica_backup_needs_snapshot(const struct replica *replica);
void replica_backup_tick(struct replica *replica);
uint64_t replica_backup_deadline(const struct replica *replica);
void replica_backup_close(struct replica *replica);

/* ---- replica_timeout.c ---- */
uint64_t replica_timeout_at(const struct replica *replica);
void replica_timeout_tick(struct replica *replica);
/* A frame has come from this peer: its process is there. */
void replica_haste_heard(struct replica *replica, const struct replica_peer *peer);
/* After a request for our vote. */
void replica_haste_asked(struct replica *replica, const struct raft_request_vote *vote);

/* ---- replica_watch.c ---- */
void replica_watch(struct replica *replica);

/* ---- replica_facts.c ---- */
/* @return false if this peer gets none now. */
bool replica_facts_send(struct replica *replica, const struct replica_peer *peer);
void replica_facts_received(struct replica *replica, struct replica_peer *peer, const struct wire_node_facts *facts);
void replica_facts_tick(struct replica *replica);

#endif
