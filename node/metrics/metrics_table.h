/* One row per metric. struct metrics, the text for Prometheus and the table of docs/monitoring.md
 * expand it. A new metric is a row, and a line that counts or sets it.
 *
 *  name   without the prefix "lockstep_"; also the member of struct metrics
 *  type   COUNTER, GAUGE or HISTOGRAM
 *  label  a row of METRICS_LABELS. Keys, sessions and addresses are never labels
 *  scale  enum metrics_scale
 *  help   whole sentences */
#ifndef LOCKSTEP_NODE_METRICS_METRICS_TABLE_H
#define LOCKSTEP_NODE_METRICS_METRICS_TABLE_H

/*    name  type  label  scale  help */
#define METRICS(X)                                                                                 \
    X(build_info, GAUGE, VERSION, NUMBER, "Always 1. The label has the version of lockstepd.")     \
    X(node_id, GAUGE, NONE, NUMBER, "The setting node-id.")                                        \
    X(uptime_seconds, GAUGE, NONE, LONG, "Time since the node started.")                           \
    X(feature_level, GAUGE, NONE, NUMBER, "The feature level of the cluster.")                     \
    X(ready, GAUGE, NONE, NUMBER, "1 if /readyz succeeds, else 0.")                                \
    X(leader, GAUGE, NONE, NUMBER, "1 if this node is the leader and serves clients, else 0.")     \
    X(elections_total, COUNTER, NONE, NUMBER,                                                      \
      "Elections and transfers of leadership that this node saw after its first leader.")          \
    X(voters, GAUGE, NONE, NUMBER, "Members that have a vote.")                                    \
    X(spare_nodes, GAUGE, NONE, NUMBER,                                                            \
      "How many more voters may fail, as this node sees it. Negative without a majority.")         \
    X(member_up, GAUGE, NODE, NUMBER,                                                              \
      "1 if this node has heard from the member within 3 seconds, else 0.")                        \
    X(member_lag_entries, GAUGE, NODE, NUMBER,                                                     \
      "Committed log entries that the member lacks. 0 on followers.")                              \
    X(member_outdated, GAUGE, NODE, NUMBER,                                                        \
      "1 if the member came back with an old copy of its data directory, else 0.")                 \
    X(state_differs, GAUGE, NONE, NUMBER,                                                          \
      "1 if another member had a different state after the same log entry, else 0.")               \
    X(applied_index, GAUGE, NONE, NUMBER, "The last log entry that this node has applied.")        \
    X(snapshot_index, GAUGE, NONE, NUMBER, "The last log entry in this node's newest snapshot.")   \
    X(state_bytes, GAUGE, NONE, NUMBER, "Size of all locks, values and sessions.")                 \
    X(state_max_bytes, GAUGE, NONE, NUMBER, "The smallest state-max of all members.")              \
                                                                                                   \
    X(request_duration_seconds, HISTOGRAM, OPERATION, SHORT,                                       \
      "Time from receiving a request until it is answered or joins the queue of a lock.")          \
    X(commit_duration_seconds, HISTOGRAM, NONE, SHORT,                                             \
      "Time from proposing a log entry until it is committed.")                                    \
    X(log_sync_duration_seconds, HISTOGRAM, NONE, SHORT,                                           \
      "Time of one write of the log, including its sync.")                                         \
    X(loop_turn_duration_seconds, HISTOGRAM, NONE, SHORT,                                          \
      "Time of one turn of the event loop, without waiting for input.")                            \
                                                                                                   \
    X(keys, GAUGE, NONE, NUMBER, "Keys that have a holder, a queue, a lock-delay or a value.")     \
    X(locks_held, GAUGE, NONE, NUMBER,                                                             \
      "Current grants. A shared lock counts once for each holder.")                                \
    X(waiters, GAUGE, NONE, NUMBER, "Requests in the queues of all locks.")                        \
    X(oldest_hold_seconds, GAUGE, NONE, LONG, "Age of the oldest grant, up to a second more.")     \
    X(oldest_wait_seconds, GAUGE, NONE, LONG, "Age of the oldest request in any queue.")           \
    X(wait_duration_seconds, HISTOGRAM, NONE, LONG,                                                \
      "Time that a request spent in a queue, whether or not it got the lock.")                     \
    X(hold_duration_seconds, HISTOGRAM, NONE, LONG, "Time from a grant to its end.")               \
    X(grants_total, COUNTER, MODE, NUMBER, "Locks granted.")                                       \
    X(grants_ended_total, COUNTER, GRANT_END, NUMBER,                                              \
      "Grants that ended: released, expired, killed (with the session) or forced.")                \
    X(renewal_margin_ratio, HISTOGRAM, NONE, RATIO,                                                \
      "Share of a session's TTL that was left at its renewal.")                                    \
                                                                                                   \
    X(sessions, GAUGE, NONE, NUMBER, "Live sessions.")                                             \
    X(sessions_ended_total, COUNTER, SESSION_END, NUMBER,                                          \
      "Sessions that ended: closed, expired or killed.")                                           \
    X(connections, GAUGE, NONE, NUMBER, "Open client connections.")                                \
    X(connections_refused_total, COUNTER, NONE, NUMBER,                                            \
      "Connections rejected because of connections-max.")                                          \
    X(refused_total, COUNTER, STATUS, NUMBER, "Replies with a status other than OK.")              \
    X(quota_used_ratio, GAUGE, IDENTITY, RATIO,                                                    \
      "Use of an identity's fullest quota, for the 100 identities with the highest use.")          \
    X(tls_connections, GAUGE, NONE, NUMBER, "Open client connections that use TLS.")               \
    X(tls_failures_total, COUNTER, NONE, NUMBER, "Client connections whose TLS handshake failed.") \
    X(certificate_expiry_timestamp_seconds, GAUGE, FILE, NUMBER,                                   \
      "Unix time at which the loaded tls-certificate or tls-ca expires. Absent without TLS.")      \
    X(certificate_reload_failed, GAUGE, NONE, NUMBER,                                              \
      "1 if the TLS files are invalid and the node still uses the previous ones, else 0.")         \
    X(certificate_reload_failures_total, COUNTER, NONE, NUMBER,                                    \
      "Failed attempts to reload the TLS files.")                                                  \
                                                                                                   \
    X(cpu_seconds_total, COUNTER, NONE, LONG, "Processor time of lockstepd.")                      \
    X(resident_memory_bytes, GAUGE, NONE, NUMBER, "Resident memory of lockstepd.")                 \
    X(http_restarts_total, COUNTER, NONE, NUMBER, "Restarts of lockstep-http.")

/*    label        name         series at most             index of a series */
#define METRICS_LABELS(X)                                                                     \
    X(NONE,        "",          1)                                                            \
    X(VERSION,     "version",   1)                                                            \
    X(NODE,        "node",      PROTO_MEMBERS_MAX)      /* place in metrics.node_ids */       \
    X(OPERATION,   "operation", PROTO_FORCE_RELEASE)    /* enum proto_kind; 0: all others */  \
    X(MODE,        "mode",      PROTO_MODE_PERMITS + 1) /* enum proto_mode */                 \
    X(GRANT_END,   "reason",    PROTO_END_FORCED + 1)   /* enum proto_end_reason */           \
    X(SESSION_END, "reason",    PROTO_END_KILLED + 1)   /* enum proto_end_reason */           \
    X(STATUS,      "reason",    64)                     /* enum proto_status */               \
    X(IDENTITY,    "identity",  100)                    /* place in metrics.identities */     \
    X(FILE,        "file",      METRICS_FILE_CA + 1)    /* enum metrics_file */

#endif
