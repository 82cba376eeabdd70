/* The connections of one port whose callers have shown no identity yet. If there are too many, this
 * table chooses the one to close. It does no I/O.
 *
 * A flow is the connections that have the same source and the same stage. The victim is the oldest
 * connection of the largest flow. So a flood displaces its own connections, and not those of
 * other addresses or those that have come further.
 *
 * A source is an IPv4 address, or the first 64 bits of an IPv6 address. Sources are hashed into a
 * fixed number of buckets, as in stochastic fair queueing. */
#ifndef LOCKSTEP_NET_PENDING_H
#define LOCKSTEP_NET_PENDING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/queue.h>
#include <sys/socket.h>

enum pending_stage {
    PENDING_SILENT,   /* its first message is not complete */
    PENDING_QUEUED,   /* it waits for our first answer */
    PENDING_ANSWERED, /* its handshake has begun */
    PENDING_OPEN,
    PENDING_STAGES,
};

enum pending_measure { PENDING_COUNT, PENDING_BYTES, PENDING_MEASURES };

/* A part of its owner. All zero: it is in no table. */
struct pending {
    TAILQ_ENTRY(pending) link; /* to younger ones of its flow */
    void *owner;
    uint64_t since; /* counts up */
    size_t bytes;
    unsigned source;
    enum pending_stage stage;
};

struct pending_table;

/* The seed keeps callers from choosing their bucket. @return NULL without memory. */
struct pending_table *pending_table_create(uint64_t seed);
/* It must be empty. NULL is fine. */
void pending_table_free(struct pending_table *table);

/* It begins as PENDING_SILENT, without bytes. */
void pending_add(struct pending_table *table, struct pending *entry, void *owner,
                 const struct sockaddr_storage *address);
/* With a new stage, it becomes the youngest of that flow. */
void pending_update(struct pending_table *table, struct pending *entry, enum pending_stage stage,
                    size_t bytes);
/* Does nothing if it is in no table. */
void pending_remove(struct pending_table *table, struct pending *entry);

size_t pending_total(const struct pending_table *table, enum pending_measure measure);
/* How many connections of the entry's source are at this stage. */
size_t pending_count_alike(const struct pending_table *table, const struct pending *entry,
                           enum pending_stage stage);
/* @return NULL if the table is empty. */
struct pending *pending_victim(const struct pending_table *table, enum pending_measure measure);

#endif
