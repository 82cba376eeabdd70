/* The table of quotas as data, and the sentence for each. */
#include "protocol/quotas.h"

#include <inttypes.h>
#include <stdio.h>

const struct proto_quota_row *proto_quota_row(unsigned quota)
{
    static const struct proto_quota_row rows[] = {
#define X(enum_name, name, min, max, unit) {name, min, max, unit},
        PROTO_QUOTAS(X)
#undef X
    };
    return &rows[quota];
}

struct proto_quotas proto_quotas_unlimited(void)
{
    struct proto_quotas quotas;
    for (unsigned i = 0; i < PROTO_QUOTAS_COUNT; i++) {
        quotas.max[i] = PROTO_UNLIMITED;
    }
    return quotas;
}

void proto_quota_text(const char *name, const struct proto_quotas *quotas, enum proto_quota quota,
                      char ret_text[PROTO_DETAIL_BYTES_MAX])
{
    static const char *const advice[PROTO_QUOTAS_COUNT] = {
        [PROTO_QUOTA_SESSIONS] = "end other sessions",
        [PROTO_QUOTA_LOCKS] = "release other locks",
        [PROTO_QUOTA_WAITS] = "wait for fewer locks",
        [PROTO_QUOTA_TTL] = "use a shorter TTL, lock-delay or min_hold",
        [PROTO_QUOTA_RATE] = "send fewer requests per second",
        [PROTO_QUOTA_BYTES] = "remove values that nobody needs",
    };
    const struct proto_quota_row *row = proto_quota_row(quota);
    (void)snprintf(ret_text, PROTO_DETAIL_BYTES_MAX,
                   "%.120s would exceed its quota %s, which is %" PRIu64 "%s: %s, or change the access rules",
                   name, row->name, quotas->max[quota], row->unit, advice[quota]);
}
