/* One row per setting. The struct, the parser of the file, the flags, the environment variables, --help,
 * --check-config, deploy/lockstepd.conf and the table of docs/settings.md expand it. A new setting is a row.
 *
 *  field      member of struct config; its unit is that of the type
 *  name       key in the file; flag --<name>; environment variable LOCKSTEPD_<NAME>, dashes as underscores
 *  section    the file's section
 *  type       NUMBER; DURATION (milliseconds); SIZE (bytes); CHECK, LEVEL, FORMAT, TLS, AUDIT, SWITCH (a choice);
 *             IDENTITIES; PATH; ADDRESS; CLUSTER; PEERS
 *  default    as it would be written; "" where there is none
 *  min, max   in the type's unit; of an ADDRESS, min is the port if none is written; 0, 0 where they mean nothing
 *  help       whole sentences; the first is what --help shows first */
#ifndef LOCKSTEP_NODE_SETTINGS_CONFIG_KEYS_H
#define LOCKSTEP_NODE_SETTINGS_CONFIG_KEYS_H

#define CONFIG_SECTIONS(X)                                                                                          \
    X("node", "Identity and data of this node.")                                                                    \
    X("clients", "Client connections and their limits.")                                                            \
    X("replication", "Connections between the nodes, elections, and the log.")                                      \
    X("tls", "Encryption, and the identities of nodes and clients.")                                                \
    X("proposals", "How requests are batched into log entries. The defaults suit nearly everyone.")                 \
    X("http", "Metrics and health checks over HTTP.")                                                               \
    X("log", "Log messages on standard error, one line per event.")

#define CONFIG_SECOND 1000ULL
#define CONFIG_MINUTE (60 * CONFIG_SECOND)
#define CONFIG_HOUR   (60 * CONFIG_MINUTE)
#define CONFIG_KIB    1024ULL
#define CONFIG_MIB    (1024 * CONFIG_KIB)
#define CONFIG_GIB    (1024 * CONFIG_MIB)
#define CONFIG_TIB    (1024 * CONFIG_GIB)

#define CONFIG_CLIENT_PORT 7400
#define CONFIG_PEER_PORT   7500
#define CONFIG_HTTP_PORT   7480

/*    field  name  section  type  default  min  max  help */
#define CONFIG_KEYS(X)                                                                                              \
    X(node_id, "node-id", "node", NUMBER, "", 1, INT64_MAX,                                                         \
      "This node's number, unique in its cluster. A node that lost its data directory gets its place back with "    \
      "`lockstep cluster replace`.")                                                                                \
    X(cluster, "cluster", "node", CLUSTER, "", 0, 0,                                                                \
      "The cluster's name. Nodes and clients of different clusters reject each other. The cluster id is the "       \
      "XXH3 hash of the name; a name of digits only is the id itself.")                                             \
    X(data_dir, "data-dir", "node", PATH, "", 0, 0,                                                                 \
      "Directory of the log and the snapshots. The node creates it if its parent directory exists, and locks it "   \
      "while it runs.")                                                                                             \
    X(shutdown_timeout, "shutdown-timeout", "node", DURATION, "5s", 0, 10 * CONFIG_MINUTE,                          \
      "After SIGTERM, how long the node may take to hand leadership over and to answer open requests. "             \
      "TimeoutStopSec of the systemd unit must be at least 15s longer.")                                            \
    X(state_max, "state-max", "node", SIZE, "0B", 0, CONFIG_TIB,                                                    \
      "Maximum size of all locks, values and sessions in memory. Beyond it, the cluster refuses new keys and "      \
      "larger values. The smallest value of all nodes counts. 0B selects a quarter of the memory that the node "    \
      "may use.")                                                                                                   \
    X(io_uring, "io-uring", "node", SWITCH, "on", 0, 0,                                                             \
      "Use io_uring for the sockets of clients and for the log. If the kernel or a container forbids it, the "      \
      "node says so once and works as with off.")                                                                   \
                                                                                                                    \
    X(listen, "listen", "clients", ADDRESS, "127.0.0.1:7400", CONFIG_CLIENT_PORT, 0,                                \
      "Address and port for clients. The default port is 7400, and port 0 picks a free one. Other nodes send "      \
      "clients to this node's client address in peers.")                                                            \
    X(connections_max, "connections-max", "clients", NUMBER, "10000", 1, 1000000,                                   \
      "Maximum number of client connections, including relayed ones. An eighth more is kept for administrators "    \
      "and for sessions that resume. The node closes further ones with OVERLOADED.")                                \
    X(queue_bytes, "connection-queue-max", "clients", SIZE, "1MiB", 256 * CONFIG_KIB, 64 * CONFIG_MIB,              \
      "Maximum bytes queued for a client that does not read. The client's requests wait when half of it is "        \
      "full; the node closes the connection when it is full.")                                                      \
    X(queue_total_bytes, "queue-total-max", "clients", SIZE, "256MiB", CONFIG_MIB, 64 * CONFIG_GIB,                 \
      "Maximum bytes queued for all clients together. Above it, the node closes connections that do not read.")     \
    X(connection_requests, "connection-requests-max", "clients", NUMBER, "1024", 1, 65536,                          \
      "Maximum number of unanswered requests per connection. As many acquires may wait for locks besides. Further " \
      "ones get OVERLOADED.")                                                                                       \
    X(requests_max, "requests-max", "clients", NUMBER, "262144", 1, 16777216,                                       \
      "Maximum number of unanswered requests of all connections, without waiting acquires. Further ones get "       \
      "OVERLOADED.")                                                                                                \
    X(waits_max, "waits-max", "clients", NUMBER, "262144", 1, 16777216,                                             \
      "Maximum number of acquires that wait for a lock. A further one gets OVERLOADED if it would have to wait.")   \
    X(request_rate, "request-rate-max", "clients", NUMBER, "0", 0, 10000000,                                        \
      "Maximum number of requests per second and connection. Further ones get OVERLOADED. 0 sets no limit.")        \
    X(flood_rate, "flood-rate-max", "clients", NUMBER, "2000", 0, 10000000,                                         \
      "Requests per second for an identity that keeps sending more than the leader can serve, while other "         \
      "identities are active. Further ones wait. 0 sets no limit.")                                                 \
    X(client_heartbeat, "client-heartbeat", "clients", DURATION, "1s", 100, CONFIG_MINUTE,                          \
      "A client that waits for a reply sends a ping when it has received nothing for this long.")                   \
    X(hello_timeout, "hello-timeout", "clients", DURATION, "5s", 100, CONFIG_MINUTE,                                \
      "The node closes a new connection that does not send its hello message within this time. With "               \
      "tls = require, it must also show an identity.")                                                              \
    X(idle_timeout, "idle-timeout", "clients", DURATION, "60s", 1000, 24 * CONFIG_HOUR,                             \
      "The node closes a connection that sends nothing for this long. Idle clients ping every 20s, so with less "   \
      "than 30s they reconnect again and again. At least three times client-heartbeat.")                            \
    X(frame_timeout, "frame-timeout", "clients", DURATION, "10s", 100, 10 * CONFIG_MINUTE,                          \
      "The node closes a connection if a request is still incomplete after this time.")                             \
    X(client_tcp_timeout, "client-tcp-timeout", "clients", DURATION, "5s", 500, 10 * CONFIG_MINUTE,                 \
      "TCP_USER_TIMEOUT of client connections: how long sent data may stay unacknowledged.")                        \
                                                                                                                    \
    X(peer_listen, "peer-listen", "replication", ADDRESS, "127.0.0.1:7500", CONFIG_PEER_PORT, 0,                    \
      "Address and port for the other nodes. The default port is 7500.")                                            \
    X(peers, "peers", "replication", PEERS, "", 0, 0,                                                               \
      "All nodes of the cluster, this one included, as id=peer address/client address, separated by commas. Use "   \
      "the same list on every node; a cluster of one node has a list of one. The list is not used after the "       \
      "node has joined its cluster.")                                                                               \
    X(fence_above, "fence-above", "replication", NUMBER, "0", 0, (1ULL << 53) - 2,                                  \
      "The next leader issues fences greater than this. Set it if the machines have no correct clock, or if a "     \
      "storage remembers fences greater than Unix time in ms * 2048.")                                              \
    X(election_timeout, "election-timeout", "replication", DURATION, "500ms", 50, CONFIG_MINUTE,                    \
      "A follower starts an election when it has heard nothing from the leader for one to two times this long, "    \
      "or at once if the leader's process has ended. Allow several round trips, and the delays of a loaded "        \
      "machine.")                                                                                                   \
    X(heartbeat, "heartbeat", "replication", DURATION, "100ms", 10, 20 * CONFIG_SECOND,                             \
      "How often the leader sends a message to each follower. At most a third of election-timeout.")                \
    X(snapshot_after, "snapshot-after", "replication", SIZE, "64MiB", 64 * CONFIG_KIB, CONFIG_TIB,                  \
      "The node takes a snapshot after this many bytes of log. A smaller value saves disk space and shortens a "    \
      "restart.")                                                                                                   \
    X(log_trailing, "log-trailing", "replication", SIZE, "16MiB", 0, CONFIG_TIB,                                    \
      "Bytes of log kept before a snapshot, for followers that lag behind.")                                        \
    X(log_segment, "log-segment", "replication", SIZE, "16MiB", CONFIG_MIB, CONFIG_GIB,                             \
      "Size of one log file. The node reserves its space in advance.")                                              \
    X(log_cache, "log-cache", "replication", SIZE, "4MiB", 0, 64 * CONFIG_GIB,                                      \
      "Bytes of recent log kept in memory for followers that lag behind. 0B selects the built-in default.")         \
    X(entries_in_flight, "entries-in-flight", "replication", NUMBER, "256", 1, 65536,                               \
      "Maximum number of log entries sent to a follower and not yet acknowledged.")                                 \
    X(append_pace, "append-pace", "replication", DURATION, "4ms", 0, 20,                                            \
      "Under load, followers that are not needed for a majority receive new entries in batches, at this "           \
      "interval. A batch has less than 32 entries, and at most log-cache and a quarter of peer-queue-max. 0ms "     \
      "sends each entry at once.")                                                                                  \
    X(peer_queue_bytes, "peer-queue-max", "replication", SIZE, "64MiB", 2 * CONFIG_MIB, 4 * CONFIG_GIB,             \
      "Maximum bytes queued for one other node. The node drops messages beyond it and sends them again later.")     \
    X(peer_connect_timeout, "peer-connect-timeout", "replication", DURATION, "1s", 50, CONFIG_MINUTE,               \
      "Timeout for one attempt to connect to another node.")                                                        \
    X(peer_tcp_timeout, "peer-tcp-timeout", "replication", DURATION, "1500ms", 50, CONFIG_MINUTE,                   \
      "TCP_USER_TIMEOUT between nodes: how long sent data may stay unacknowledged.")                                \
                                                                                                                    \
    X(tls, "tls", "tls", TLS, "off", 0, 0,                                                                          \
      "Whether clients and other nodes connect with TLS 1.3. accept also allows plain connections, so that a "      \
      "running cluster can switch to TLS. Only require protects the cluster.")                                      \
    X(tls_certificate, "tls-certificate", "tls", PATH, "", 0, 0,                                                    \
      "PEM file with this node's certificate, followed by its intermediate CAs. The node reads the three files "    \
      "again every minute and on SIGHUP.")                                                                          \
    X(tls_key, "tls-key", "tls", PATH, "", 0, 0,                                                                    \
      "PEM file with the private key of tls-certificate, without a passphrase.")                                    \
    X(tls_ca, "tls-ca", "tls", PATH, "", 0, 0,                                                                      \
      "PEM file with the CAs that issue the certificates of nodes and clients.")                                    \
    X(administrators, "administrators", "tls", IDENTITIES, "", 0, 0,                                                \
      "Identities that may do everything, whatever the access rules say. Use the same list on every node.")         \
                                                                                                                    \
    X(proposals_in_flight, "proposals-in-flight", "proposals", NUMBER, "4", 1, 64,                                  \
      "Maximum number of log entries proposed and not yet committed. Meanwhile, new requests gather for the "       \
      "next entry.")                                                                                                \
    X(batch_bytes, "batch-bytes", "proposals", SIZE, "64KiB", 16 * CONFIG_KIB, 192 * CONFIG_KIB,                    \
      "A log entry takes no more requests when it has this size.")                                                  \
    X(renew_delay, "renew-delay", "proposals", DURATION, "100ms", 0, CONFIG_SECOND,                                 \
      "How long a session renewal may wait for other requests, to share a log entry with them. The limit for "      \
      "sessions with a short TTL is a hundredth of the TTL, or 20ms if that is more.")                              \
    X(clock_step, "clock-step-max", "proposals", DURATION, "100ms", 10, CONFIG_SECOND,                              \
      "Upper limit for how far cluster time advances in one turn of the event loop. If the node was stalled for "   \
      "longer, the rest does not count.")                                                                           \
    X(digest_every, "digest-every", "proposals", NUMBER, "1024", 1, 1048576,                                        \
      "Each node computes a digest of its state at every multiple of this log index, so that nodes can be "         \
      "compared. Use the same value on every node.")                                                                \
    X(check_invariants, "check-invariants", "proposals", CHECK, "sampled", 0, 0,                                    \
      "Check the invariants of the state, and stop the node if one is broken. sampled checks now and then while "   \
      "the state is small, for less than a hundredth of the time. always checks after every log entry, for "        \
      "tests.")                                                                                                     \
                                                                                                                    \
    X(http_listen, "http-listen", "http", ADDRESS, "", CONFIG_HTTP_PORT, 0,                                         \
      "Address and port for /metrics, /livez, /readyz and /leader, without TLS or authentication. If it is set, "   \
      "the node starts and supervises lockstep-http. The default port is 7480.")                                    \
                                                                                                                    \
    X(log_level, "log-level", "log", LEVEL, "info", 0, 0,                                                           \
      "The least important level that is logged.")                                                                  \
    X(log_format, "log-format", "log", FORMAT, "logfmt", 0, 0,                                                      \
      "Format of the log lines.")                                                                                   \
    X(audit, "audit", "log", AUDIT, "off", 0, 0,                                                                    \
      "What goes to the audit log. changes: administrators' operations, and rejected requests. all: also each "     \
      "grant and its end.")                                                                                         \
    X(audit_file, "audit-file", "log", PATH, "", 0, 0,                                                              \
      "File of the audit log; without it, standard output. The node starts a new file if this one is renamed.")

#endif
