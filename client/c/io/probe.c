/* See probe.h. */
#include "client/c/io/probe.h"

#include <stdlib.h>
#include <string.h>

static void on_closed(void *ctx, int result)
{
    struct probe *probe = ctx;
    (void)result; /* a probe has no session */
    probe->closed(probe);
}

void probe_close(struct probe *probe)
{
    if (probe->closing) {
        return;
    }
    probe->closing = true;
    if (driver_is_inherited(probe->driver)) {
        driver_close_inherited(probe->driver, on_closed, probe);
        return;
    }
    (void)pthread_mutex_lock(&probe->driver->mutex);
    driver_close(probe->driver, true, on_closed, probe);
    (void)pthread_mutex_unlock(&probe->driver->mutex);
}

/* The core cannot be closed from within its answer, so this is an event of its own. */
static void run_end(struct driver_event *event)
{
    struct probe *probe = (void *)((char *)event - offsetof(struct probe, end));
    probe_close(probe);
    probe->ended(probe);
}

static void on_answer(void *user, const struct lsc_outcome *outcome)
{
    struct probe *probe = user;
    driver_queue(probe->driver, &probe->end);
    probe->answered(probe, outcome);
}

int probe_options(const struct driver *asker, const char *address, struct client_options *ret)
{
    char *text = address_valid(address) ? strdup(address) : NULL;
    char *identity = text != NULL ? strdup(asker->options.identity) : NULL;
    if (identity == NULL) {
        free(text);
        return address_valid(address) ? LOCKSTEP_NO_MEMORY : LOCKSTEP_INVALID;
    }
    *ret = asker->options;
    ret->text = text;
    ret->identity = identity;
    ret->endpoints[0] = text;
    ret->config.endpoints_count = 1;
    ret->config.pinned = true;
    ret->config.adopt_session_id = 0;
    ret->on_session_lost = NULL;
    ret->on_limited = NULL;
    return LOCKSTEP_OK;
}

int probe_begin(struct probe *probe, const struct driver *asker, const char *address, uint64_t timeout_ms)
{
    struct client_options options;
    int result = probe_options(asker, address, &options);
    if (result == LOCKSTEP_OK) {
        uint64_t connect_ms = options.config.connect_timeout_ms;
        options.config.request_timeout_ms = connect_ms < timeout_ms ? connect_ms : timeout_ms;
        result = driver_create(asker->loop, &options, &probe->driver);
    }
    if (result != LOCKSTEP_OK) {
        return result;
    }
    probe->end.run = run_end;
    struct proto_request request = {.kind = PROTO_CLUSTER_STATUS};
    (void)pthread_mutex_lock(&probe->driver->mutex);
    probe->begun = driver_now(probe->driver);
    (void)lsc_ask(probe->driver->core, probe->begun, &request, probe, on_answer);
    driver_poke(probe->driver);
    (void)pthread_mutex_unlock(&probe->driver->mutex);
    return LOCKSTEP_OK;
}
