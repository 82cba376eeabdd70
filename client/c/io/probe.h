/* One question to one node, whoever leads: a driver of its own on the loop of another, with a core that stays with one
 * address.
 *
 *   probe_begin() --> answered --> ended --> closed        each runs once, on the loop's thread
 *
 * The time from `ended` to `closed` may be long: the system's resolver cannot be interrupted. */
#ifndef LOCKSTEP_CLIENT_C_IO_PROBE_H
#define LOCKSTEP_CLIENT_C_IO_PROBE_H

#include "client/c/io/driver.h"

struct probe {
    struct driver *driver;
    struct boot_time begun;
    struct driver_event end;
    bool closing;
    /* The answer, during the call only. The probe's own mutex is held: copy, and call nothing. */
    void (*answered)(struct probe *probe, const struct lsc_outcome *outcome);
    void (*ended)(struct probe *probe);
    void (*closed)(struct probe *probe); /* it may be freed */
};

/* The options of `asker` for a client that stays with one address. */
int probe_options(const struct driver *asker, const char *address, struct client_options *ret_options);
/* Ask for the node's cluster.status, with the options of `asker`, whose mutex is not held. On the loop's thread.
 * @return LOCKSTEP_OK; or an error, and nothing is called. */
int probe_begin(struct probe *probe, const struct driver *asker, const char *address, uint64_t timeout_ms);
/* Wait for no answer. `answered` and `ended` still run, unless they have; in a child process of fork() only `closed` does. */
void probe_close(struct probe *probe);

#endif
