/* See pending.h. */
#include "net/pending.h"

#include <netinet/in.h>
#include <stdlib.h>

#define XXH_INLINE_ALL /* so that liblockstep needs no further library */
#include <xxhash.h>

#include "common/assert.h"

enum { SOURCES = 256, FLOWS = SOURCES * PENDING_STAGES };

struct flow {
    TAILQ_HEAD(, pending) entries;
    size_t sizes[PENDING_MEASURES];
};

struct pending_table {
    uint64_t seed;
    uint64_t changes;
    size_t totals[PENDING_MEASURES];
    struct flow flows[FLOWS];
};

struct pending_table *pending_table_create(uint64_t seed)
{
    struct pending_table *table = calloc(1, sizeof *table);
    if (table != NULL) {
        table->seed = seed;
        for (unsigned i = 0; i < FLOWS; i++) {
            TAILQ_INIT(&table->flows[i].entries);
        }
    }
    return table;
}

void pending_table_free(struct pending_table *table)
{
    LOCKSTEP_ASSERT(table == NULL || table->totals[PENDING_COUNT] == 0);
    free(table);
}

static unsigned source_of(const struct pending_table *table, const struct sockaddr_storage *address)
{
    const struct in_addr *v4 = &((const struct sockaddr_in *)address)->sin_addr;
    const struct in6_addr *v6 = &((const struct sockaddr_in6 *)address)->sin6_addr;
    uint64_t hash = 0;
    if (address->ss_family == AF_INET) {
        hash = XXH64(v4, sizeof *v4, table->seed);
    } else if (address->ss_family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(v6)) {
        hash = XXH64(&v6->s6_addr[sizeof *v6 - sizeof *v4], sizeof *v4, table->seed);
    } else if (address->ss_family == AF_INET6) {
        hash = XXH64(v6, sizeof *v6 / 2, table->seed); /* one machine can use a whole /64 */
    }
    return (unsigned)(hash % SOURCES);
}

static unsigned flow_index(const struct pending *entry, enum pending_stage stage)
{
    return entry->source * PENDING_STAGES + stage;
}

static void join(struct pending_table *table, struct pending *entry)
{
    struct flow *flow = &table->flows[flow_index(entry, entry->stage)];
    TAILQ_INSERT_TAIL(&flow->entries, entry, link);
    entry->since = ++table->changes;
    flow->sizes[PENDING_COUNT]++;
    table->totals[PENDING_COUNT]++;
}

static void weigh(struct pending_table *table, struct pending *entry, size_t bytes)
{
    struct flow *flow = &table->flows[flow_index(entry, entry->stage)];
    flow->sizes[PENDING_BYTES] = flow->sizes[PENDING_BYTES] - entry->bytes + bytes;
    table->totals[PENDING_BYTES] = table->totals[PENDING_BYTES] - entry->bytes + bytes;
    entry->bytes = bytes;
}

static void leave(struct pending_table *table, struct pending *entry)
{
    struct flow *flow = &table->flows[flow_index(entry, entry->stage)];
    weigh(table, entry, 0);
    TAILQ_REMOVE(&flow->entries, entry, link);
    flow->sizes[PENDING_COUNT]--;
    table->totals[PENDING_COUNT]--;
}

void pending_add(struct pending_table *table, struct pending *entry, void *owner,
                 const struct sockaddr_storage *address)
{
    LOCKSTEP_ASSERT(entry->owner == NULL && owner != NULL);
    *entry = (struct pending){.owner = owner, .source = source_of(table, address)};
    join(table, entry);
}

void pending_update(struct pending_table *table, struct pending *entry, enum pending_stage stage,
                    size_t bytes)
{
    LOCKSTEP_ASSERT(entry->owner != NULL && stage < PENDING_STAGES);
    if (stage != entry->stage) {
        leave(table, entry);
        entry->stage = stage;
        join(table, entry);
    }
    weigh(table, entry, bytes);
}

void pending_remove(struct pending_table *table, struct pending *entry)
{
    if (entry->owner != NULL) {
        leave(table, entry);
        entry->owner = NULL;
    }
}

size_t pending_total(const struct pending_table *table, enum pending_measure measure)
{
    return table->totals[measure];
}

size_t pending_count_alike(const struct pending_table *table, const struct pending *entry,
                           enum pending_stage stage)
{
    return table->flows[flow_index(entry, stage)].sizes[PENDING_COUNT];
}

struct pending *pending_victim(const struct pending_table *table, enum pending_measure measure)
{
    struct pending *victim = NULL;
    size_t largest = 0;
    for (unsigned i = 0; i < FLOWS; i++) {
        struct pending *oldest = TAILQ_FIRST(&table->flows[i].entries);
        size_t size = table->flows[i].sizes[measure];
        if (oldest != NULL && (victim == NULL || size > largest ||
                               (size == largest && oldest->since < victim->since))) {
            victim = oldest;
            largest = size;
        }
    }
    return victim;
}
