/* What the files of the real link share.
 *
 *   peer.c      the link: open, close, who the peers are, hello, log lines at a bounded rate
 *   peer_out.c  the streams we open: connect, hello, a bounded queue, gathered writes
 *   peer_in.c   the streams opened to us: accept, hello, whole frames out of one buffer
 *   peer_notice.c  notices to nodes that are no peers
 *   peer_relay.c   streams for relayed clients
 *
 * A stream begins with a hello each way, then frames in the connecting side's direction only:
 *   hello   6 bytes "LSPEER", u16 protocol, u64 cluster id, u64 sender's node id, u64 node id it expects, u8 verdict
 *   frame   u32 length, that many bytes                                    (integers little-endian)
 * The accepting side's verdict is 0, or 1 and the stream is closed: the connecting side logs why it may be. From protocol 2 on, it
 * sends another byte 1 before it closes a stream whose first frame it refuses: another node has the sender's node id (P4). Or it
 * sends the byte 2 and a notice, as a frame; or the byte 3, if no member has that node id.
 *
 * The hello of a notice names node id 0 as sender and as the one that it expects: it is for whoever listens there. A released node
 * refuses it. One frame follows, and the accepting side refuses it in one of these ways, unless its process ends by it.
 *
 * Protocol. A released node of protocol 1 refuses a hello that names another one, and ignores the verdict of the hello that it
 * receives. So the connecting side always names protocol 1, and its verdict announces the newest one that it speaks (0: only 1).
 * The accepting side answers with the newest one that both speak. It holds for the frames of this stream.
 *
 * Invariants
 *  P1  A frame is delivered only on a stream whose hello named this cluster, this node, and a known peer; on at most one such
 *      stream per peer: once the first frame of a newer one is taken, the older is closed before anything else is read.
 *  P2  Nothing is written, and nobody is called back, from within link_ops: only from the loop.
 *  P3  Memory per peer is bounded: the queue by queue_bytes_max, the input by a frame and a read; two streams opened to us, of
 *      which at most one has delivered a frame that was taken.
 *  P4  A hello takes nothing from anybody: who came under a peer's id, and is not that peer, is refused with its first frame
 *      (the introduction, replica_formation.c), and the peer's own stream goes on.
 *  P5  With TLS, each side's certificate names this cluster and the node id of its hello. For a notice, any node id will do.
 *  P6  If TLS is required, no frame is sent or delivered without it. If it is only accepted, the connecting side tries TLS
 *      first. One plain attempt follows if the other side does not speak TLS, but never after a rejected certificate.
 *  P7  An accepted stream is pending (stream S6) until its hello names a listed peer, or a frame of it is taken. Pending streams
 *      have their own limits, and a new one displaces an older one. So strangers cannot keep a member out. */
#ifndef LOCKSTEP_NODE_PEERS_PEER_INTERNAL_H
#define LOCKSTEP_NODE_PEERS_PEER_INTERNAL_H

#include "node/peers/peer.h"

#include "common/assert.h"
#include "common/buffer.h"
#include "net/acceptor.h"
#include "net/dialer.h"
#include "node/peers/peer_relay.h"

enum {
    PEER_HELLO_BYTES = 6 + 2 + 8 + 8 + 8 + 1,
    PEER_LENGTH_BYTES = 4,
    PEER_NOTICE_BYTES_MAX = PEER_LENGTH_BYTES + LINK_NOTICE_BYTES_MAX,
    PEER_ADDRESS_BYTES_MAX = LINK_ADDRESS_BYTES_MAX,
    PEER_IN_MAX = 64,           /* accepted streams that are not pending (P7) */
    PEER_BACKLOG = 1024,
    PEER_RETRY_MS_MIN = 50,
    PEER_RETRY_MS_MAX = 500,
    PEER_AGAIN_MS = 4,          /* the first retry after a stream that was up; then twice as long each time, */
    PEER_AGAIN_MAX = 5,         /* so many times, */
    PEER_LIVED_MS = 1000,       /* and anew for each stream that was up for so long */
    PEER_LOG_MS = 30000,        /* one line per peer and reason in this time */
    PEER_LOG_SLOTS = 64,
    PEER_READ_BYTES = 256 * 1024,
    PEER_RELAY_QUEUE_BYTES_MAX = 64 * 1024 * 1024,
    PEER_WRITE_BUFS = 512,
    PEER_WRITE_BYTES = 256 * 1024, /* at once; the stream copies what the socket does not take */
};

/* The accepting side sends one of these after its hello, or nothing. */
enum peer_refusal { PEER_REFUSED = 1, PEER_REFUSED_WITH_NOTICE = 2, PEER_REFUSED_AS_STRANGER = 3 };

struct peer_hello {
    uint16_t protocol;
    uint64_t cluster_id, node_id, expected_id;
    uint8_t verdict; /* of the accepting side; from the connecting side: the newest protocol that it speaks */
    bool relays;     /* the stream's purpose */
};

/* A frame in an outgoing queue: its length and the copied parts lie behind `parts`. */
struct peer_part {
    const uint8_t *data;
    size_t size;
    void *owner;
};
struct peer_frame {
    struct peer_frame *next;
    unsigned parts_count;
    struct peer_part parts[];
};

/* Our stream to one peer. Its object lives as long as the peer is known and its handles are open. */
enum peer_out_state {
    OUT_IDLE,       /* waits for the retry timer */
    OUT_RESOLVING,
    OUT_CONNECTING,
    OUT_GREETING,   /* hello sent, theirs awaited */
    OUT_UP,
};
struct peer_out {
    struct peer_link *owner;
    struct peer_out *next;
    uint64_t peer_id;
    char address[PEER_ADDRESS_BYTES_MAX + 1];
    enum peer_out_state state;
    enum link_protocol protocol; /* of the present stream */
    bool up_told;
    uint64_t up_ms;       /* since when the present stream is up, or the last one was */
    bool lost;            /* a stream that was up has ended, and no other has come up since, */
    unsigned tries;       /* in so many attempts since one that lived for PEER_LIVED_MS, */
    bool refused;         /* the last one because nobody listens there */
    bool forgotten;       /* set_peer(NULL): goes when its handles are closed */
    bool address_changed;
    unsigned handles;     /* open or closing, dialers included */
    uv_timer_t timer;     /* retry, or the time limit of an attempt */
    bool plain_next;      /* P6 */
    bool with_tls;        /* the present attempt */
    struct dialer *dialer; /* of the present attempt; an old one closes by itself */
    unsigned choice;      /* of the addresses that its name stands for, counted all around */
    struct sockaddr_storage tried;  /* the one of the present attempt, or of the last, */
    struct sockaddr_storage was_up; /* and of the last stream that was up */
    uint8_t heard[1 + PEER_NOTICE_BYTES_MAX]; /* its hello; then a refusal */
    size_t heard_size;
    struct peer_frame *first, *last;
    unsigned part_at;     /* within `first`: */
    size_t offset_at;
    size_t queued_bytes;
};

struct peer_in {
    struct peer_link *owner;
    struct peer_in *next;
    struct stream *stream;
    uv_timer_t timer; /* for the hello */
    unsigned handles;
    bool closing;
    bool greeted;     /* its hello was taken */
    uint64_t peer_id; /* 0: no hello yet, or it brings a notice */
    enum link_protocol protocol;
    bool taken;       /* a frame of it was */
    struct proto_buffer rest; /* an unfinished hello or frame */
    struct { /* of a relay stream, whose `peer_id` above stays 0 */
        uint64_t number; /* 0: it is none */
        uint64_t peer_id;
        bool outgoing;
        struct proto_buffer queue;
    } relay;
};

struct peer_log_slot {
    uint64_t peer_id;
    const char *reason;
    uint64_t at_ms;
};

struct peer_link {
    struct link link; /* first: the seam's handle */
    uv_loop_t *loop;
    struct peer_options options;
    struct peer_callbacks callbacks;
    struct peer_relay_callbacks relay_callbacks;
    uint64_t last_relay;
    struct stream_group *streams;
    struct acceptor listener;
    uv_prepare_t prepare;
    uv_idle_t idle;   /* active while frames wait: what is queued after our prepare must not sleep through the poll */
    unsigned handles; /* the listener's two, prepare and idle; and what peer_notice.c has */
    uint16_t port;
    bool closing;
    struct peer_out *outs;
    struct peer_in *ins;
    unsigned ins_count; /* of those that are not closing */
    struct peer_notices *notices; /* NULL: none */
    uint8_t answer[LINK_NOTICE_BYTES_MAX];
    size_t answer_size; /* 0: none */
    uint64_t random;
    struct peer_log_slot log_slots[PEER_LOG_SLOTS];
    unsigned log_slot_next;
    void (*closed)(void *ctx);
    void *closed_ctx;
};

/* ---- peer.c ---- */
void peer_hello_encode(const struct peer_hello *hello, uint8_t *out);
/* @param newest  the greatest protocol that it may name.
 * @return NULL, or what is wrong with it. */
const char *peer_hello_decode(const uint8_t *data, enum link_protocol newest, struct peer_hello *ret_hello);
/* One line per peer and reason in PEER_LOG_MS; `reason` is a constant text. */
void peer_log_seldom(struct peer_link *link, enum logger_level level, uint64_t peer_id, const char *reason,
                     const char *detail);
uint64_t peer_random(struct peer_link *link, uint64_t below);
struct peer_out *peer_out_find(const struct peer_link *link, uint64_t peer_id);
/* This node's setting: off, accept (STREAM_EITHER) or require. */
enum stream_mode peer_tls_mode(const struct peer_link *link);
struct stream *peer_stream_create(struct peer_link *link, enum stream_mode mode, const struct stream_events *events, void *ctx);
struct dialer *peer_dialer_create(struct peer_link *link, bool with_tls, const struct stream_events *events, void *ctx);
/* Try one address of "host:port" or "[v6]:port"; the arguments are as in struct dial_target.
 * @return as dialer_start(); UV_EINVAL if `address` has another form. */
int peer_dial(struct dialer *dialer, const char *address, unsigned first, void (*resolved)(void *ctx));
/* P5. A plain stream passes. */
bool peer_is_certified(const struct peer_link *link, const struct stream *stream, uint64_t node_id);
/* P6: whether a plain attempt follows a handshake that ended with `error`. */
bool peer_may_try_plain(const struct peer_link *link, int error);
/* A stream on which we send. */
void peer_tune_out(const struct peer_link *link, const struct stream *stream);
/* A stream on which we only receive. */
void peer_tune_in(const struct stream *stream);
/* "host:port" or "[v6]:port" in two. */
bool peer_address_split(const char *address, char *ret_host, size_t host_size, char *ret_port, size_t port_size);
/* Something is queued: the loop must not wait before it has written it. */
void peer_link_wake(struct peer_link *link);
/* After anything was freed: the end of the link, when it closes and nothing is left. */
void peer_link_free_if_empty(struct peer_link *link);

/* ---- peer_out.c ---- */
void peer_out_open(struct peer_link *link, uint64_t peer_id, const char *address);
void peer_out_forget(struct peer_out *out);
/* From the prepare handle: what changed since, and what is queued. */
void peer_out_turn(struct peer_out *out);
/* After a stream of either direction has ended, or an attempt was refused: whether that peer's process is gone. */
void peer_out_judge(struct peer_out *out);
bool peer_out_send(struct peer_out *out, const struct link_part *parts, unsigned count);

/* ---- peer_notice.c ---- */
void peer_notices_set(struct peer_link *link, const struct link_notice *notices, unsigned count);
bool peer_notices_tried(const struct peer_link *link);

/* ---- peer_relay.c ---- */
/* An outgoing stream is connected; its hello is answered. @return false if it was closed. */
void peer_relay_greet(struct peer_in *in);
bool peer_relay_answered(struct peer_in *in, const uint8_t *data);
void peer_relay_accepted(struct peer_in *in, uint64_t peer_id);
void peer_relay_deliver(struct peer_in *in, struct proto_bytes frame);
/* These two take any stream. */
void peer_relay_flush(struct peer_in *in);
void peer_relay_ended(struct peer_in *in);

/* ---- peer_in.c ---- */
/* Its time for the hello begins. */
struct peer_in *peer_in_create(struct peer_link *link, enum stream_mode mode);
void peer_in_accept(uv_stream_t *listener, int status);
void peer_in_close(struct peer_in *in);
/* Whether a stream of this peer is open. */
bool peer_in_is_open(const struct peer_link *link, uint64_t peer_id);

#endif
