/* One row per quota of an identity. The order is part of the formats of log and snapshot. */
#ifndef LOCKSTEP_PROTOCOL_QUOTAS_H
#define LOCKSTEP_PROTOCOL_QUOTAS_H

#include <stdint.h>

#include "protocol/limits.h"

/*    enum      name            min               max               unit */
#define PROTO_QUOTAS(X)                                                   \
    X(SESSIONS, "sessions-max", 1,                FSM_SESSIONS_MAX, "")   \
    X(LOCKS,    "locks-max",    1,                1000000000,       "")   \
    X(WAITS,    "waits-max",    0,                1000000000,       "")   \
    X(TTL,      "ttl-max",      PROTO_TTL_MS_MIN, PROTO_TTL_MS_MAX, "ms") \
    X(RATE,     "rate-max",     1,                1000000,          "") \
    X(BYTES,    "bytes-max",    0,                UINT64_C(1) << 40, "B") /* level 3 */

enum proto_quota {
#define X(enum_name, name, min, max, unit) PROTO_QUOTA_##enum_name,
    PROTO_QUOTAS(X)
#undef X
    PROTO_QUOTAS_COUNT /* as a result: none of them */
};

#define PROTO_UNLIMITED UINT64_MAX

struct proto_quotas {
    uint64_t max[PROTO_QUOTAS_COUNT]; /* or PROTO_UNLIMITED */
};

struct proto_quota_row {
    const char *name;
    uint64_t min, max;
    const char *unit;
};

const struct proto_quota_row *proto_quota_row(unsigned quota);
struct proto_quotas proto_quotas_unlimited(void);
/* The sentence of a rejection: the quota, its value, and what to change. */
void proto_quota_text(const char *name, const struct proto_quotas *quotas, enum proto_quota quota,
                      char ret_text[PROTO_DETAIL_BYTES_MAX]);

#endif
