/* Opens a stream to a host: looks its name up, and tries its addresses one after the other.
 *
 * The owner gets the events of the one stream that opens, or `failed` with the error of the last
 * address. It keeps all timeouts. The invariants of stream.h hold, with dialer_close() in the place
 * of stream_close(). `closed` waits for the lookup, which nothing can interrupt. */
#ifndef LOCKSTEP_NET_DIALER_H
#define LOCKSTEP_NET_DIALER_H

#include "net/stream.h"

struct dialer;

struct dial_target {
    const char *host; /* a name, or an address without brackets */
    uint16_t port;
    const struct sockaddr_storage *address; /* if not NULL: in the place of those two */
    unsigned first;  /* of the name's addresses, in the resolver's order, counted all around */
    bool only_first; /* for an owner who needs the error of each address */
    /* The first address is known, and is tried next. Unless the host is a name, this runs within
     * dialer_start(). May be NULL. */
    void (*resolved)(void *ctx);
};

/* As stream_create(). `events` has no `ended`. @return NULL without memory. */
struct dialer *dialer_create(struct stream_group *group, const struct stream_security *security,
                             const struct stream_events *events, void *ctx);
/* At most once. `target` is copied. @return 0 or an error of libuv. */
int dialer_start(struct dialer *dialer, const struct dial_target *target);
/* A second call before `closed` does nothing. */
void dialer_close(struct dialer *dialer);

bool dialer_is_resolving(const struct dialer *dialer);
/* Of the present address. Not after dialer_close(). */
struct stream *dialer_stream(const struct dialer *dialer);
/* From `resolved` on: the present address, padded with zeros, and how many the host has. */
const struct sockaddr_storage *dialer_address(const struct dialer *dialer);
unsigned dialer_addresses_count(const struct dialer *dialer);

#endif
