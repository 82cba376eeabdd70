/* Every bound of the wire and of the state machine, with its unit, and how they relate.
 *
 * These are part of the replicated behaviour: two nodes that apply the same entry must agree on them, so a
 * change of any bound that the state machine reads needs a new entry version (raft_fsm/entry.h). Bounds that
 * only one node cares about (connections, queued bytes, rates) are configuration, see node/settings/config.h. */
#ifndef LOCKSTEP_PROTOCOL_LIMITS_H
#define LOCKSTEP_PROTOCOL_LIMITS_H

#include <stdint.h>

enum {
    PROTO_KEY_BYTES_MIN = 1,
    PROTO_KEY_BYTES_MAX = 256,      /* keys.h says which */
    PROTO_KEYS_MAX = 16,            /* of one acquire */
    PROTO_NOTE_BYTES_MAX = 1024,    /* any bytes */
    PROTO_VALUE_BYTES_MAX = 4096,   /* any bytes */
    PROTO_OWNER_BYTES_MAX = 128,    /* printable UTF-8 without control characters; may be empty */
    PROTO_REASON_BYTES_MAX = 256,   /* as owner, at least one byte */
    PROTO_DETAIL_BYTES_MAX = 256,   /* the sentence that goes with a refusal */
    PROTO_ADDRESS_BYTES_MAX = 255,  /* host:port or [v6]:port */
    PROTO_SECRET_BYTES = 16,        /* the client's secret key: 128 random bits */
    PROTO_DIGEST_BYTES = 16,        /* its digest: the first 16 bytes of SHA-256(secret) */

    PROTO_TTL_MS_MIN = 100,
    PROTO_TTL_MS_MAX = 24 * 60 * 60 * 1000,
    PROTO_LOCK_DELAY_MS_MAX = 60 * 60 * 1000, /* 0 = none */
    PROTO_MIN_HOLD_MS_MAX = PROTO_TTL_MS_MAX, /* 0 = none */
    PROTO_PERMITS_MAX = 65535,      /* both n and limit; n <= limit */

    PROTO_LIST_MAX = 256,           /* rows in one page of a list */
    PROTO_STATUS_HOLDERS_MAX = 64,  /* holders and waiters shown by one lock.get; the counts are always whole */
    PROTO_CLIENT_ADDRESS_BYTES_MAX = 63, /* of a holder, waiter or session in a row */
    PROTO_ROW_BYTES_MAX = PROTO_CLIENT_ADDRESS_BYTES_MAX + 112, /* of a row without key, owner, identity and note */
    PROTO_ROWS_BYTES_MAX = 120 * 1024, /* of the rows of one reply; with a value, half of the smallest connection-queue-max */
    PROTO_MEMBERS_MAX = 15,         /* nodes in a cluster's configuration */

    PROTO_FRAME_HEADER_BYTES = 5,   /* u32 length of what follows the length field, u8 flags */
    PROTO_FRAME_BODY_BYTES_MAX = 1024 * 1024, /* after decompression; also what a length may declare */
    PROTO_COMPRESS_ABOVE_BYTES = 1024,        /* a body larger than this may be sent as an lz4 block */
    PROTO_REQUEST_BODY_BYTES_MAX = 8192,      /* what a client may send in one request */
    PROTO_SKIPPED_DEPTH_MAX = 15,             /* levels of arrays or maps in an element that a reader does not know */

    PROTO_ACK_RANGES_MAX = 8,                 /* ranges of acknowledged ids in one request */
    PROTO_BACKUP_BYTES_MAX = 128 * 1024,      /* of a snapshot file in one reply: half of the smallest connection-queue-max */
    PROTO_METRICS_BYTES_MAX = 96 * 1024,      /* of the text of all metrics */

    PROTO_RULES_BYTES_MAX = 64 * 1024,        /* the file of access rules */
    PROTO_RULES_REQUEST_BYTES_MAX = PROTO_RULES_BYTES_MAX + 256, /* access.apply, the only larger request */
    PROTO_RULES_IDENTITIES_MAX = 1024,        /* in that file */
    PROTO_IDENTITY_BYTES_MAX = 255,           /* "uri:…", "dns:…" or "password:…" */
    PROTO_PASSWORD_BYTES_MAX = 128,
    PROTO_PASSWORD_DIGEST_BYTES = 32,         /* SHA-256 */

    FSM_PASSWORDS_MAX = 8,              /* of one identity, with those that were replaced */
    FSM_WINDOW_REPLIES_MAX = 1024,      /* remembered or outstanding requests of one session */
    FSM_ACK_RANGES_MAX = 1024,          /* ranges of acknowledged ids that a session keeps */
    FSM_SESSIONS_MAX = 1 << 20,
    FSM_LOCKS_MAX = 1 << 24,
    FSM_WAITERS_PER_LOCK_MAX = 1 << 16,
    FSM_VALUE_OVERHEAD_BYTES = 200,     /* what a stored value counts for bytes-max, beside itself and its key */
    /* Of the notes of a lock and the values that its waiters bring, together: digest and snapshot take a lock as a whole. */
    FSM_WAITING_BYTES_PER_LOCK_MAX = 4 * 1024 * 1024,
    FSM_HOLDERS_PER_LOCK_MAX = 1 << 16,
    FSM_HOLDS_MAX = 1 << 20,            /* how often one grant may be entered again */
    FSM_ENTRY_BYTES_MAX = 256 * 1024,   /* one log entry of commands */
    FSM_ENTRY_COMMANDS_MAX = 4096,      /* commands in one entry */
    /* The commands of the entry wait for these, on every node: a thousand would be a pause of some milliseconds. */
    FSM_EXPIRIES_PER_ENTRY = 128,       /* deadlines handled by one entry, before its commands: a session costs 2 to 3 us */
    FSM_RELEASES_PER_ENTRY = 1024,      /* ended sessions, their grants and waits, freed by one entry: 0.2 to 1 us each */
};

/* A wait without an end: the waiter stays until it is granted, cancelled, or its session ends. */
#define PROTO_WAIT_FOREVER UINT64_MAX
#define PROTO_WAIT_MS_MAX ((uint64_t)PROTO_TTL_MS_MAX * 365) /* any other wait */

_Static_assert(PROTO_VALUE_BYTES_MAX + PROTO_NOTE_BYTES_MAX + PROTO_KEY_BYTES_MAX + 512 < PROTO_REQUEST_BODY_BYTES_MAX,
               "the largest request fits its frame");
_Static_assert(PROTO_KEYS_MAX * (PROTO_KEY_BYTES_MAX + 5) + 512 < PROTO_REQUEST_BODY_BYTES_MAX,
               "a request for several keys fits its frame");
_Static_assert(PROTO_VALUE_BYTES_MAX <= FSM_WAITING_BYTES_PER_LOCK_MAX, "whoever waits alone may bring any value");
_Static_assert(PROTO_REQUEST_BODY_BYTES_MAX * 2 < FSM_ENTRY_BYTES_MAX, "any request fits an entry");
_Static_assert((int)FSM_ACK_RANGES_MAX >= (int)FSM_WINDOW_REPLIES_MAX,
               "a client may have an open request between any two ranges");
_Static_assert(PROTO_ROWS_BYTES_MAX + PROTO_VALUE_BYTES_MAX + 512 < PROTO_FRAME_BODY_BYTES_MAX, "a full page fits a frame");
_Static_assert(PROTO_STATUS_HOLDERS_MAX * (PROTO_ROW_BYTES_MAX + PROTO_OWNER_BYTES_MAX + PROTO_IDENTITY_BYTES_MAX +
                                           PROTO_NOTE_BYTES_MAX) < PROTO_ROWS_BYTES_MAX,
               "a lock's status has room for all holders that it shows");
_Static_assert(PROTO_BACKUP_BYTES_MAX + 512 < PROTO_FRAME_BODY_BYTES_MAX, "a piece of a backup fits a frame");

#endif
