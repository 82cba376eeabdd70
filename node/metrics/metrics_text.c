/* Writes the metrics in the text format of Prometheus. The work depends on the table alone. */
#include <string.h>

#include "common/assert.h"
#include "node/metrics/metrics.h"

enum type { TYPE_COUNTER, TYPE_GAUGE, TYPE_HISTOGRAM };

enum label {
#define X(label, name, series) LABEL_##label,
    METRICS_LABELS(X)
#undef X
};

static const struct {
    const char *name;
    unsigned series;
} labels[] = {
#define X(label, name, series) {name, series},
    METRICS_LABELS(X)
#undef X
};

#define WORD_COUNTER   "counter"
#define WORD_GAUGE     "gauge"
#define WORD_HISTOGRAM "histogram"

static const struct row {
    const char *name;
    const char *heading;
    size_t offset;
    enum type type;
    enum label label;
    enum metrics_scale scale;
} rows[] = {
#define X(name, type, label, scale, help)                                               \
    {"lockstep_" #name,                                                                 \
     "# HELP lockstep_" #name " " help "\n# TYPE lockstep_" #name " " WORD_##type "\n", \
     offsetof(struct metrics, name), TYPE_##type, LABEL_##label, METRICS_##scale},
    METRICS(X)
#undef X
};

enum { NUMBER_BYTES = 24 };

/* `value` / 10^decimals, exact and without trailing zeros. */
static const char *format_number(uint64_t value, unsigned decimals, char buffer[NUMBER_BYTES])
{
    while (decimals > 0 && value % 10 == 0) {
        value /= 10;
        decimals--;
    }
    char *at = buffer + NUMBER_BYTES - 1;
    *at = '\0';
    for (unsigned digits = 0; value > 0 || digits <= decimals; digits++) {
        if (digits == decimals && decimals > 0) {
            *--at = '.';
        }
        *--at = (char)('0' + value % 10);
        value /= 10;
    }
    return at;
}

/* @return NULL if series `i` does not exist. */
static const char *label_value(const struct metrics *metrics, enum label label, unsigned i,
                               char buffer[NUMBER_BYTES])
{
    static const char *const modes[] = {"exclusive", "shared", "permits"};
    static const char *const ends[] = {"released", "expired", "killed", "forced"};
    switch (label) {
    case LABEL_NONE:
        break;
    case LABEL_VERSION:
        return metrics->version;
    case LABEL_NODE:
        return i < metrics->nodes_count ? format_number(metrics->node_ids[i], 0, buffer) : NULL;
    case LABEL_OPERATION: {
        const struct proto_operation *operation = proto_operation_find(i);
        return i == 0 ? "other" : operation != NULL ? operation->name : NULL;
    }
    case LABEL_MODE:
        LOCKSTEP_ASSERT(i < sizeof(modes) / sizeof(modes[0]));
        return modes[i];
    case LABEL_GRANT_END:
    case LABEL_SESSION_END:
        LOCKSTEP_ASSERT(i < sizeof(ends) / sizeof(ends[0]));
        return label == LABEL_SESSION_END && i == PROTO_END_RELEASED ? "closed" : ends[i];
    case LABEL_STATUS: {
        bool refuses = i != PROTO_STATUS_OK && i != PROTO_STATUS_QUEUED;
        return refuses && proto_status_find(i) != NULL ? proto_status_name(i) : NULL;
    }
    case LABEL_IDENTITY:
        return i < metrics->identities_count ? metrics->identities[i] : NULL;
    case LABEL_FILE:
        if (!metrics->has_certificates) {
            return NULL;
        }
        return i == METRICS_FILE_CA ? "tls-ca" : "tls-certificate";
    }
    return "";
}

static void put(struct proto_buffer *out, const char *text)
{
    (void)proto_buffer_append(out, text, strlen(text)); /* the buffer remembers a failure */
}

static void put_label(struct proto_buffer *out, const char *name, const char *value)
{
    put(out, name);
    put(out, "=\"");
    while (*value != '\0') {
        size_t plain = strcspn(value, "\\\"\n");
        (void)proto_buffer_append(out, value, plain);
        value += plain;
        if (*value != '\0') {
            put(out, *value == '\n' ? "\\n" : *value == '"' ? "\\\"" : "\\\\");
            value++;
        }
    }
    put(out, "\"");
}

/* A line up to its value. @param bound  of a bucket, or NULL. */
static void put_name(struct proto_buffer *out, const struct row *row, const char *suffix,
                     const char *label, const char *bound)
{
    bool labelled = row->label != LABEL_NONE;
    put(out, row->name);
    put(out, suffix);
    if (labelled) {
        put(out, "{");
        put_label(out, labels[row->label].name, label);
    }
    if (bound != NULL) {
        put(out, labelled ? "," : "{");
        put_label(out, "le", bound);
    }
    put(out, labelled || bound != NULL ? "} " : " ");
}

static void put_value(struct proto_buffer *out, uint64_t value, unsigned decimals)
{
    char buffer[NUMBER_BYTES];
    put(out, format_number(value, decimals, buffer));
    put(out, "\n");
}

static void put_histogram(struct proto_buffer *out, const struct row *row, const char *label,
                          const struct metrics_histogram *histogram)
{
    const struct metrics_scale_row *scale = &metrics_scales[row->scale];
    uint64_t count = 0;
    for (unsigned i = 0; i <= scale->bounds_count; i++) {
        char buffer[NUMBER_BYTES];
        bool last = i == scale->bounds_count;
        count += histogram->buckets[i];
        put_name(out, row, "_bucket", label,
                 last ? "+Inf" : format_number(scale->bounds[i], scale->decimals, buffer));
        put_value(out, count, 0);
    }
    put_name(out, row, "_sum", label, NULL);
    put_value(out, histogram->sum, scale->decimals);
    put_name(out, row, "_count", label, NULL);
    put_value(out, count, 0);
}

static void put_series(struct proto_buffer *out, const struct metrics *metrics,
                       const struct row *row, unsigned series)
{
    char buffer[NUMBER_BYTES];
    const char *label = label_value(metrics, row->label, series, buffer);
    const void *values = (const char *)metrics + row->offset;
    if (label == NULL) {
        return;
    }
    if (row->type == TYPE_HISTOGRAM) {
        put_histogram(out, row, label, (const struct metrics_histogram *)values + series);
        return;
    }
    uint64_t value = ((const uint64_t *)values)[series];
    put_name(out, row, "", label, NULL);
    if (row->type == TYPE_GAUGE && (int64_t)value < 0) {
        put(out, "-");
        value = -value;
    }
    put_value(out, value, metrics_scales[row->scale].decimals);
}

void metrics_write_text(const struct metrics *metrics, struct proto_buffer *out)
{
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        put(out, rows[i].heading);
        for (unsigned series = 0; series < labels[rows[i].label].series; series++) {
            put_series(out, metrics, &rows[i], series);
        }
    }
}
