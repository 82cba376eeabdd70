/* What the core writes to the node's log. Repeated refusals are limited per kind, so that a hostile or broken client can
 * not fill a disk; how many lines were left out is told. Never a secret, a value, or bytes of a frame. */
#ifndef LOCKSTEP_NODE_CORE_CORE_LOG_H
#define LOCKSTEP_NODE_CORE_CORE_LOG_H

#include <stddef.h>
#include <stdint.h>

#include "node/base/logger.h"
#include "protocol/message.h"

struct core;

/* Events that a client can cause as often as it likes: at most CORE_LOG_BURST lines of each per second. */
enum core_complaint {
    CORE_BAD_FRAME,
    CORE_HELLO_REFUSED,
    CORE_HELLO_LATE,
    CORE_CONNECTION_REFUSED,
    CORE_MALFORMED,
    CORE_OVERLOADED,
    CORE_FLOOD,
    CORE_DENIED,
    CORE_WOULD_REJECT,
    CORE_COMPLAINTS,
};

enum { CORE_LOG_BURST = 5, CORE_LOG_WINDOW_MS = 1000 };

struct core_complaints {
    struct {
        struct rate_window window;
        uint64_t suppressed;
    } kinds[CORE_COMPLAINTS];
};

/* One event. LOGGER_FIELDS() gives `fields` and `count`. */
void core_log(struct core *core, enum logger_level level, const char *event, const struct logger_field *fields,
              size_t count);
/* The same, limited. A line that was preceded by left out ones ends with suppressed=N. */
void core_complain(struct core *core, enum core_complaint kind, const struct logger_field *fields, size_t count);

/* What a client sent, as text for a field: terminated, with spaces for control characters. */
const char *core_log_text(struct proto_bytes text, char *out, size_t out_size);

#endif
