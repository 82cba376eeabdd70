/* The metrics that the core cannot know: those of the process, the loop, the disk and the sockets. */
#include <time.h>

#include "node/metrics/metrics.h"
#include "node/node_internal.h"

uint64_t node_now_us(void *ctx)
{
    const struct node *node = ctx;
    return loop_now_us(node->loop);
}

void node_count_turn(void *ctx, uint64_t took_us)
{
    const struct node *node = ctx;
    METRICS_OBSERVE(core_metrics(node->core), loop_turn_duration_seconds, 0, took_us);
}

void node_count_log_write(void *ctx, uint64_t took_us)
{
    const struct node *node = ctx;
    METRICS_OBSERVE(core_metrics(node->core), log_sync_duration_seconds, 0, took_us);
}

void node_measure(void *ctx, struct metrics *metrics)
{
    const struct node *node = ctx;
    struct connections_counts connections;
    connections_counts(node->connections, &connections);
    metrics->connections[0] = connections.open;
    struct core_counts counts;
    core_counts(node->core, &counts);
    metrics->connections_refused_total[0] = connections.refused + counts.spare_refused;

    struct certificates_facts tls = certificates_facts(node->certificates);
    metrics->has_certificates = node->certificates != NULL;
    metrics->certificate_expiry_timestamp_seconds[METRICS_FILE_CERTIFICATE] = tls.expiry.certificate;
    metrics->certificate_expiry_timestamp_seconds[METRICS_FILE_CA] = tls.expiry.ca;
    metrics->certificate_reload_failed[0] = tls.last_reload_failed;
    metrics->certificate_reload_failures_total[0] = tls.reload_failures;
    metrics->tls_connections[0] = connections.tls_open;
    metrics->tls_failures_total[0] = connections.tls_failures;

    struct timespec cpu;
    size_t resident = 0;
    if (clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &cpu) == 0) {
        metrics->cpu_seconds_total[0] = (uint64_t)(cpu.tv_sec * 1000 + cpu.tv_nsec / 1000000);
    }
    if (uv_resident_set_memory(&resident) == 0) {
        metrics->resident_memory_bytes[0] = (int64_t)resident;
    }
}
