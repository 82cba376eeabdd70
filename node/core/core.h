/* Stations 3..5, 8 and 9 in one face: the part of a node between the sockets and the replica. No libuv, no sockets, no
 * clock: frames and the time come in as arguments, bytes and proposals go out through the seams below. The libuv shell
 * (loop.c, listener.c, connection.c) and the simulation drive the same code.
 *
 * A turn (design section 4, style section 9): the shell gathers input (core_receive), the replica applies what was
 * committed (through core_machine()), then core_turn() decides: admission of everything received, reads, proposals,
 * expiry last. Output is handed to the shell per connection as it arises; the shell writes once per connection and turn.
 *
 * Invariants
 *  C1  Every request is answered exactly once, or its connection is gone (asserted in request.c).
 *  C2  Nothing says granted, extended, released or closed before its entry is committed and applied.
 *  C3  A read is answered only after replica_read() proved leadership for it, or it asked for `stale`.
 *  C4  Expiry is proposed only after everything that had been received was proposed (a client that renewed in time is
 *      never expired by a slow server).
 *  C5  Memory per connection and in all is bounded; past a limit the answer is OVERLOADED. */
#ifndef LOCKSTEP_NODE_CORE_CORE_H
#define LOCKSTEP_NODE_CORE_CORE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "node/base/logger.h"
#include "node/replica/replica.h"
#include "node/base/local_time.h"
#include "protocol/message.h"

struct core;
struct metrics;

/* What the core needs of the replica; the real ones forward to replica.h, tests have their own. */
struct core_replica {
    void *ctx;
    bool (*propose)(void *ctx, struct local_time now, const struct replica_command *commands, unsigned count,
                    uint64_t *ret_first_index, uint64_t *ret_term);
    bool (*read)(void *ctx, struct local_time now, uint64_t read_id);
    bool (*transfer)(void *ctx, struct local_time now, uint64_t node_id);
    void (*status)(void *ctx, struct replica_status *ret_status);
    bool (*unix_ms)(void *ctx, uint64_t *ret_unix_ms);
    enum replica_change_result (*change_members)(void *ctx, struct local_time now, struct replica_member_change *change);
    enum replica_backup_result (*backup)(void *ctx, struct local_time now, struct replica_backup *backup);
    void (*backup_end)(void *ctx, uint64_t client);
};

/* What the core needs of the shell. A connection is named by the number the shell gave it (never reused). */
struct core_output {
    void *ctx;
    /* Queue a whole frame (header included) on a connection; the bytes are copied or written before the call returns.
     * @return false if the connection's bound on queued bytes is reached: the shell will close it. */
    bool (*send)(void *ctx, uint64_t connection, const void *frame, size_t size);
    /* Whether so much is queued that nothing is read from the connection: its reads wait, too. */
    bool (*is_slow)(void *ctx, uint64_t connection);
    /* core_receive() takes the connection's next frame again. May be called from within any function of the core. */
    void (*read_on)(void *ctx, uint64_t connection);
    /* Close after what is queued was sent. The shell calls core_connection_closed() later. */
    void (*close)(void *ctx, uint64_t connection, const char *why);
    /* One event for the log, as logger_event() takes it. */
    void (*log)(void *ctx, enum logger_level level, const char *event, const struct logger_field *fields,
                size_t count);
    /* The same for the audit log. Not called with CORE_AUDIT_OFF. */
    void (*audit)(void *ctx, const char *event, const struct logger_field *fields, size_t count);
    /* The process must end (an entry this version does not know, a broken invariant): does not return. */
    void (*fatal)(void *ctx, const char *message);
    /* For metrics; both may be NULL. The last reading of the clock, in microseconds: called for each request. */
    uint64_t (*now_us)(void *ctx);
    /* Before a scrape: set the metrics that only the shell knows. */
    void (*measure)(void *ctx, struct metrics *metrics);
    /* With tls_required: the connection has shown an identity. May be NULL. */
    void (*identified)(void *ctx, uint64_t connection);
};

/* What the core needs to relay clients (relay.h): streams of frames between two nodes. The shell numbers them from 1, and
 * ignores a stream that has ended. None of these calls back. */
struct core_relay_link {
    void *ctx;
    /* @return 0, or a stream for which core_relay_connected() or core_relay_closed() follows. */
    uint64_t (*connect)(void *ctx, uint64_t node_id);
    /* One frame in two parts, which are copied. */
    void (*send)(void *ctx, uint64_t stream, struct proto_bytes head, struct proto_bytes rest);
    size_t (*queued)(void *ctx, uint64_t stream);
    void (*close)(void *ctx, uint64_t stream);
};

/* When the invariants of the whole state are checked; the check is linear in the state. */
enum core_check {
    CORE_CHECK_OFF,
    CORE_CHECK_SAMPLED, /* now and then, and only while the state is small: see core_check.c */
    CORE_CHECK_ALWAYS,  /* after every entry: for tests */
};

/* What goes to the audit log. */
enum core_audit {
    CORE_AUDIT_OFF,
    CORE_AUDIT_CHANGES, /* administrators' operations, and rejections */
    CORE_AUDIT_ALL,     /* also each grant and its end */
};

struct core_options {
    uint64_t cluster_id, node_id;
    uint64_t hash_seed; /* of the hash tables; 0: drawn. The simulation gives it, so that a seed decides everything */
    const char *cluster_name;        /* for cluster.status; default "" */
    uint64_t formation_id; /* of a cluster that this node forms; 0: drawn. The simulation gives it */
    uint64_t fence_above;            /* every fence of a cluster that this node forms is greater; 0: the wall clock decides */
    uint64_t built_unix_ms;          /* when this program was built: no wall clock can be earlier; 0: not known */
    const char *version;             /* for cluster.status */
    unsigned entries_in_flight_max;  /* proposals under way; default 4 */
    size_t entry_bytes_target;       /* close a batch at this size; default 64 KiB */
    unsigned renew_delay_ms;         /* how long renewals may wait for company at most (proposer.h); default 100 */
    unsigned clock_step_ms_max;      /* by how much one turn may advance cluster time; default 100 */
    unsigned requests_per_connection_max; /* unanswered; as many acquires may wait besides; default 1024 */
    unsigned requests_max;           /* in the node, besides waiting acquires; default 262144 */
    unsigned waits_max;              /* acquires that wait for a lock; default 262144 */
    unsigned requests_per_second_max; /* per connection, token bucket; 0: no limit */
    unsigned flood_rate_max;          /* per identity and second (scheduler S5); 0: no limit */
    unsigned heartbeat_ms;           /* told to clients in hello; default 1000 */
    unsigned hello_timeout_ms;       /* a connection that has not said hello by then is closed; default 5000 */
    unsigned digest_every_entries;   /* the state's digest is taken at multiples of this index; default 1024 */
    enum core_check check_invariants; /* of the state machine's whole state; default CORE_CHECK_SAMPLED */
    bool tls;                        /* the node takes TLS connections; without them, everybody may do everything */
    bool tls_required;               /* it takes no others, also through a relay */
    unsigned connections_max;        /* direct and relayed, without the spare ones; default 1000000 */
    const char *administrators;      /* identities, separated by single spaces; default "" */
    enum core_audit audit;
};

/* How many connections the shell has to accept (admission_spare.c). */
static inline unsigned core_connections_with_spare(unsigned connections_max)
{
    return connections_max + connections_max / 8;
}

/* Fill in the defaults named above. */
void core_options_init(struct core_options *options);

struct core *core_create(const struct core_options *options, const struct core_replica *replica,
                         const struct core_output *output);
/* Frees everything; the shell has closed all connections, the replica is closed. */
void core_free(struct core *core);

/* The state machine face for replica_open(): apply, snapshot, restore of this core's fsm. */
struct replica_machine core_machine(struct core *core);
/* To be called from the replica's callbacks of the same name. */
void core_replica_changed(struct core *core, struct local_time now, enum replica_role role, uint64_t term,
                          uint64_t leader_id, bool serving);
void core_replica_applied(struct core *core, uint64_t index);
void core_replica_read_ready(struct core *core, uint64_t read_id, bool ok);

/* @param name  the peer's address, for logs; copied. */
void core_connection_opened(struct core *core, struct local_time now, uint64_t connection, const char *name);
/* The connection uses TLS. Before its first frame.
 * @param names  of the client's verified certificate, as "uri:… dns:…"; "" if it showed none. Copied. */
void core_connection_secured(struct core *core, uint64_t connection, const char *names);
/* The node itself made the connection, for its monitoring: it may read status and metrics without an identity. */
void core_connection_monitors(struct core *core, uint64_t connection);
void core_connection_closed(struct core *core, uint64_t connection);
/* How large a body the connection may send. More than PROTO_REQUEST_BODY_BYTES_MAX if it may apply access rules. */
size_t core_request_bytes_max(struct core *core, uint64_t connection);
/* One frame's body (after proto_frame_take()), the connection's first being hello. Gathers only; decides in core_turn(),
 * except that hello, ping and refusals may be answered at once.
 * @return false if there is no room for it now: the shell keeps the frame, reads nothing more from this connection, and hands it
 *         over again after core_output.read_on(). */
bool core_receive(struct core *core, struct local_time now, uint64_t connection, struct proto_bytes body);
/* The bytes of this connection were no frame: log (rate-limited), tell if possible, close. */
void core_bad_frame(struct core *core, struct local_time now, uint64_t connection, const char *what);

/* Without a link, the node relays nobody. NULL: the link is about to close, and no turn follows. */
void core_relay_attach(struct core *core, const struct core_relay_link *link);
/* @param secured  the stream has TLS, and the other side has a node's certificate. */
void core_relay_connected(struct core *core, uint64_t stream, bool secured);
/* A frame on a stream that either side has opened. @return false if it is invalid: close the stream. */
bool core_relay_receive(struct core *core, struct local_time now, uint64_t stream, bool secured,
                        struct proto_bytes bytes);
void core_relay_closed(struct core *core, uint64_t stream);

/* The decisions of one turn. Call after every batch of input and at core_deadline(). All that the sockets hold is to be
 * read before, also when it is a timer that fired: a turn that comes before the reading could let a lease expire whose
 * renewal has arrived (C4). The core counts time in which no turn was made up to clock_step_ms_max only. */
void core_turn(struct core *core, struct local_time now);
/* Before a turn that is told a time from before the last look at the sockets: until when that look lasted. What it found
 * counts from there (clock K4). */
void core_looked(struct core *core, struct local_time looked);
struct local_time core_deadline(const struct core *core);
/* Before this time, a turn decides nothing for want of input (a lease that was not renewed, a hello that did not come):
 * no need to look once more at the sockets, whatever work there is. */
struct local_time core_due(const struct core *core);

/* Begin to leave (SIGTERM): refuse new requests with NOT_LEADER/UNAVAILABLE and a hint, tell clients leader.moved, hand
 * leadership over once what is in flight is answered (or has taken half a second). core_drained() is true once nothing
 * that was accepted is unanswered (waiting acquires do not count: they survive in the queue), and leadership is gone, or
 * nobody has taken it for three seconds, or nobody else votes. leader.moved goes out when leadership goes, so that it
 * can say where to. */
void core_shutdown(struct core *core, struct local_time now);
bool core_drained(const struct core *core);

struct core_counts {
    uint64_t connections, requests_in_flight, waits, entries_proposed, commands_proposed, reads, refused, events_sent;
    uint64_t spare_refused; /* connections of a full node that were closed after their first request */
};
void core_counts(const struct core *core, struct core_counts *ret_counts);
/* The shell counts here, too. */
struct metrics *core_metrics(struct core *core);

#endif
