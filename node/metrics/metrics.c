/* Histograms and their buckets, and the choice among too many identities (metrics.h). */
#include "node/metrics/metrics.h"

#include <string.h>

#include "common/assert.h"

#define BOUNDS(...) sizeof((uint64_t[]){__VA_ARGS__}) / sizeof(uint64_t), {__VA_ARGS__}

const struct metrics_scale_row metrics_scales[] = {
    [METRICS_NUMBER] = {.decimals = 0},
    [METRICS_SHORT] = {6, BOUNDS(100, 250, 500, 1000, 2500, 5000, 10000, 25000, 50000, 100000,
                                 250000, 500000, 1000000, 2500000, 10000000)},
    [METRICS_LONG] = {3, BOUNDS(1, 3, 10, 30, 100, 300, 1000, 3000, 10000, 30000, 60000, 300000,
                                900000, 3600000, 21600000, 86400000)},
    [METRICS_RATIO] = {3, BOUNDS(50, 100, 200, 300, 400, 500, 600, 700, 800, 900)},
};

#define X(name, code, ...) _Static_assert(code < METRICS_SERIES_STATUS, "each status has a series");
PROTO_STATUSES(X)
#undef X

void metrics_observe(struct metrics_histogram *histogram, const struct metrics_scale_row *scale,
                     uint64_t value)
{
    unsigned bucket = 0;
    while (bucket < scale->bounds_count && value > scale->bounds[bucket]) {
        bucket++;
    }
    histogram->buckets[bucket]++;
    histogram->sum += value;
}

void metrics_add_quota(struct metrics *metrics, struct proto_bytes identity, int64_t thousandths)
{
    LOCKSTEP_ASSERT(identity.size >= 1 && identity.size <= METRICS_IDENTITY_BYTES_MAX);
    int64_t *used = metrics->quota_used_ratio;
    unsigned place = 0;
    if (metrics->identities_count < METRICS_SERIES_IDENTITY) {
        place = metrics->identities_count++;
    } else {
        for (unsigned i = 1; i < METRICS_SERIES_IDENTITY; i++) {
            place = used[i] < used[place] ? i : place;
        }
        if (used[place] >= thousandths) {
            return;
        }
    }
    used[place] = thousandths;
    memcpy(metrics->identities[place], identity.data, identity.size);
    metrics->identities[place][identity.size] = '\0';
}
