/* Owns the greetings of a driver: endpoints that its core wants to be asked for their formation, each by a probe.
 *
 * The core asks with the mutex held, on any thread. So a greeting begins as an event, and its answer goes to the core
 * when the probe's mutex is free. */
#include <stdlib.h>
#include <string.h>

#include "client/c/io/probe.h"

struct greeting {
    struct greeting *next; /* in driver->greetings */
    struct driver *driver;
    struct driver_event begin;
    struct probe probe;
    struct lsc_greeting answer; /* its address is `address` */
    char address[];
};

static struct greeting *greeting_of(struct probe *probe)
{
    return (struct greeting *)(void *)((char *)probe - offsetof(struct greeting, probe));
}

/* The ids came with the node's hello, so they count even if the request failed. */
static void on_answered(struct probe *probe, const struct lsc_outcome *outcome)
{
    struct lsc_greeting *answer = &greeting_of(probe)->answer;
    answer->node_id = outcome->result == LOCKSTEP_LIMIT ? 0 : lsc_core_node_id(probe->driver->core);
    lsc_formation_ids(probe->driver->core, &answer->formation_id, &answer->replaced_formation_id);
}

static void tell_core(const struct greeting *greeting)
{
    struct driver *driver = greeting->driver;
    (void)pthread_mutex_lock(&driver->mutex);
    if (!driver->closing_handles) {
        lsc_core_greeted(driver->core, driver_now(driver), &greeting->answer);
        driver_poke(driver);
    }
    (void)pthread_mutex_unlock(&driver->mutex);
}

static void on_ended(struct probe *probe)
{
    tell_core(greeting_of(probe));
}

static void greeting_free(struct greeting *greeting)
{
    struct driver *driver = greeting->driver;
    (void)pthread_mutex_lock(&driver->mutex);
    struct greeting **at = &driver->greetings;
    while (*at != greeting) {
        at = &(*at)->next;
    }
    *at = greeting->next;
    (void)pthread_mutex_unlock(&driver->mutex);
    free(greeting);
    driver_turn(driver); /* which may have waited for this one to end */
}

static void on_closed(struct probe *probe)
{
    greeting_free(greeting_of(probe));
}

static void run_begin(struct driver_event *event)
{
    struct greeting *greeting = (void *)((char *)event - offsetof(struct greeting, begin));
    struct driver *driver = greeting->driver;
    uint64_t timeout_ms = driver->options.config.request_timeout_ms;
    if (probe_begin(&greeting->probe, driver, greeting->address, timeout_ms) != LOCKSTEP_OK) {
        tell_core(greeting);
        greeting_free(greeting);
    }
}

void greetings_add(struct driver *driver, const char *address, unsigned round)
{
    size_t size = strlen(address) + 1;
    struct greeting *greeting = calloc(1, sizeof(*greeting) + size);
    if (greeting == NULL) {
        return; /* the core waits for no answer longer than its time */
    }
    memcpy(greeting->address, address, size);
    greeting->driver = driver;
    greeting->answer = (struct lsc_greeting){.address = greeting->address, .round = round};
    greeting->begin.run = run_begin;
    greeting->probe.answered = on_answered;
    greeting->probe.ended = on_ended;
    greeting->probe.closed = on_closed;
    greeting->next = driver->greetings;
    driver->greetings = greeting;
    driver_queue(driver, &greeting->begin);
}

void greetings_close(struct driver *driver)
{
    struct greeting **at = &driver->greetings;
    while (*at != NULL) {
        struct greeting *greeting = *at;
        if (greeting->probe.driver != NULL) {
            probe_close(&greeting->probe);
            at = &greeting->next;
        } else {
            *at = greeting->next; /* in a child process of fork(), its event never runs (driver D4) */
            free(greeting);
        }
    }
}
