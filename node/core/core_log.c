/* What the core writes to the node's log, and how often (core_log.h). */
#include "node/core/core_log.h"

#include <string.h>

#include "common/assert.h"
#include "node/core/core_state.h"

static const struct {
    const char *event;
    enum logger_level level;
} complaints[CORE_COMPLAINTS] = {
    [CORE_BAD_FRAME] = {"bad_frame", LOGGER_WARNING},
    [CORE_HELLO_REFUSED] = {"hello_refused", LOGGER_WARNING},
    [CORE_HELLO_LATE] = {"hello_late", LOGGER_INFO},
    [CORE_CONNECTION_REFUSED] = {"connection_refused", LOGGER_WARNING},
    [CORE_MALFORMED] = {"request_malformed", LOGGER_WARNING},
    [CORE_OVERLOADED] = {"request_refused_overload", LOGGER_WARNING},
    [CORE_FLOOD] = {"flood_slowed", LOGGER_WARNING},
    [CORE_DENIED] = {"request_denied", LOGGER_WARNING},
    [CORE_WOULD_REJECT] = {"would_reject", LOGGER_WARNING},
};

void core_log(struct core *core, enum logger_level level, const char *event, const struct logger_field *fields,
              size_t count)
{
    core->output.log(core->output.ctx, level, event, fields, count);
}

void core_complain(struct core *core, enum core_complaint kind, const struct logger_field *fields, size_t count)
{
    struct logger_field all[LOGGER_FIELDS_MAX];
    LOCKSTEP_ASSERT(kind < CORE_COMPLAINTS && count < LOGGER_FIELDS_MAX);
    if (!rate_window_take(&core->complaints.kinds[kind].window, core->now.ms, CORE_LOG_WINDOW_MS, CORE_LOG_BURST)) {
        core->complaints.kinds[kind].suppressed++;
        return;
    }
    memcpy(all, fields, count * sizeof(*fields));
    if (core->complaints.kinds[kind].suppressed > 0) {
        all[count++] = LOGGER_NUMBER("suppressed", core->complaints.kinds[kind].suppressed);
        core->complaints.kinds[kind].suppressed = 0;
    }
    core_log(core, complaints[kind].level, complaints[kind].event, all, count);
}

const char *core_log_text(struct proto_bytes text, char *out, size_t out_size)
{
    size_t size = text.size < out_size ? text.size : out_size - 1;
    for (size_t i = 0; i < size; i++) {
        out[i] = (unsigned char)text.data[i] < ' ' ? ' ' : (char)text.data[i];
    }
    out[size] = '\0';
    return out;
}
