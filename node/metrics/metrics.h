/* The values of all metrics of a node (metrics_table.h). Only the loop's thread uses them.
 *
 * Invariants
 *  M1  The structure has a fixed size, and zeros are its initial state. Counting allocates nothing.
 *  M2  Counters and histograms have all their series from the start, so that Prometheus sees the
 *      first increase.
 *  M3  The text has at most PROTO_METRICS_BYTES_MAX bytes. */
#ifndef LOCKSTEP_NODE_METRICS_METRICS_H
#define LOCKSTEP_NODE_METRICS_METRICS_H

#include "common/buffer.h"
#include "node/metrics/metrics_table.h"
#include "protocol/message.h"

/* The unit in which a value is kept, and the buckets of a histogram. */
enum metrics_scale {
    METRICS_NUMBER, /* as it is shown; not for histograms */
    METRICS_SHORT,  /* microseconds; buckets from 100 us to 10 s */
    METRICS_LONG,   /* milliseconds; buckets from 1 ms to a day */
    METRICS_RATIO,  /* thousandths; buckets from 0.05 to 0.9 */
};

enum metrics_file { METRICS_FILE_CERTIFICATE, METRICS_FILE_CA };
enum { METRICS_BOUNDS_MAX = 16, METRICS_IDENTITY_BYTES_MAX = 64 };

struct metrics_scale_row {
    unsigned decimals;
    unsigned bounds_count;
    uint64_t bounds[METRICS_BOUNDS_MAX]; /* the greatest value of each bucket, ascending */
};
extern const struct metrics_scale_row metrics_scales[];

struct metrics_histogram {
    uint64_t sum;
    uint64_t buckets[METRICS_BOUNDS_MAX + 1]; /* not cumulative; the last one has no bound */
};

typedef uint64_t metrics_type_COUNTER;
typedef int64_t metrics_type_GAUGE;
typedef struct metrics_histogram metrics_type_HISTOGRAM;

enum {
#define X(label, name, series) METRICS_SERIES_##label = (series),
    METRICS_LABELS(X)
#undef X
#define X(name, type, label, scale, help) METRICS_SCALE_##name = METRICS_##scale,
    METRICS(X)
#undef X
};

struct metrics {
#define X(name, type, label, scale, help) metrics_type_##type name[METRICS_SERIES_##label];
    METRICS(X)
#undef X

    /* Values of labels. Like the gauges, they are set for each scrape. */
    const char *version;
    uint64_t node_ids[METRICS_SERIES_NODE];
    unsigned nodes_count;
    char identities[METRICS_SERIES_IDENTITY][METRICS_IDENTITY_BYTES_MAX + 1];
    unsigned identities_count;
    bool has_certificates;
};

/* Add `value`, in the unit of the metric's scale, to a series of the histogram `name`. */
#define METRICS_OBSERVE(metrics, name, series, value) \
    metrics_observe(&(metrics)->name[series], &metrics_scales[METRICS_SCALE_##name], (value))
void metrics_observe(struct metrics_histogram *histogram, const struct metrics_scale_row *scale,
                     uint64_t value);

/* Add a series to quota_used_ratio. If all are taken, the one with the lowest use is dropped. */
void metrics_add_quota(struct metrics *metrics, struct proto_bytes identity, int64_t thousandths);

/* Append all metrics in the text format 0.0.4 of Prometheus. */
void metrics_write_text(const struct metrics *metrics, struct proto_buffer *out);

#endif
