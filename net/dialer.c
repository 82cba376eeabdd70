/* See dialer.h. A dialer always has a stream, so `closed` never runs within dialer_close(). */
#include "net/dialer.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "net/stream_internal.h"

struct dialer {
    const struct stream_events *events;
    void *ctx;
    void (*resolved)(void *ctx);
    struct stream *stream; /* NULL after dialer_close() */
    unsigned references;   /* streams that libuv has not closed yet, and the lookup */
    bool resolving, only_first;
    uv_getaddrinfo_t lookup;
    struct addrinfo *found;
    unsigned count;   /* of the addresses */
    unsigned at;      /* the present one */
    unsigned untried; /* after it; 0 once a stream has opened */
    struct sockaddr_storage address;
};

static const struct stream_events forwarded;

static void release(void *ctx)
{
    struct dialer *dialer = ctx;
    if (--dialer->references == 0) {
        void (*closed)(void *ctx) = dialer->events->closed;
        void *owner = dialer->ctx;
        uv_freeaddrinfo(dialer->found);
        free(dialer);
        closed(owner);
    }
}

static bool is_inherited(void *ctx)
{
    const struct dialer *dialer = ctx;
    return dialer->events->is_inherited != NULL && dialer->events->is_inherited(dialer->ctx);
}

/* ---- addresses ---- */

static void choose(struct dialer *dialer, unsigned at)
{
    const struct addrinfo *chosen = dialer->found;
    dialer->at = at % dialer->count;
    for (unsigned i = 0; i < dialer->at; i++) {
        chosen = chosen->ai_next;
    }
    memset(&dialer->address, 0, sizeof dialer->address);
    memcpy(&dialer->address, chosen->ai_addr, chosen->ai_addrlen);
}

/* The present address has failed with `error`. @return 0 if another one is being tried. */
static int connect_next(struct dialer *dialer, int error)
{
    while (error != 0 && dialer->untried > 0) {
        struct stream *failed = dialer->stream;
        struct stream *next = stream_create(failed->group, &failed->security, &forwarded, dialer);
        if (next == NULL) {
            break;
        }
        stream_close(failed);
        dialer->stream = next;
        dialer->references++;
        dialer->untried--;
        choose(dialer, dialer->at + 1);
        error = stream_connect(next, (const struct sockaddr *)&dialer->address);
    }
    return error;
}

static int connect_first(struct dialer *dialer)
{
    if (dialer->resolved != NULL) {
        dialer->resolved(dialer->ctx);
    }
    if (dialer->stream == NULL) {
        return 0;
    }
    return connect_next(dialer,
                        stream_connect(dialer->stream, (const struct sockaddr *)&dialer->address));
}

static void on_looked_up(uv_getaddrinfo_t *lookup, int status, struct addrinfo *found)
{
    struct dialer *dialer = lookup->data;
    int error = status == 0 && found == NULL ? UV_EAI_NODATA : status;
    dialer->resolving = false;
    dialer->found = found;
    for (; found != NULL; found = found->ai_next) {
        dialer->count++;
    }
    if (dialer->stream != NULL && !is_inherited(dialer)) {
        if (error == 0) {
            choose(dialer, dialer->at);
            dialer->untried = dialer->only_first ? 0 : dialer->count - 1;
            error = connect_first(dialer);
        }
        if (error != 0) {
            dialer->events->failed(dialer->ctx, error, uv_strerror(error));
        }
    }
    release(dialer);
}

/* ---- events of the streams ---- */

static void on_opened(void *ctx)
{
    struct dialer *dialer = ctx;
    dialer->untried = 0;
    dialer->events->opened(dialer->ctx);
}

static void on_received(void *ctx, const uint8_t *data, size_t size)
{
    const struct dialer *dialer = ctx;
    dialer->events->received(dialer->ctx, data, size);
}

static void on_drained(void *ctx)
{
    const struct dialer *dialer = ctx;
    if (dialer->events->drained != NULL) {
        dialer->events->drained(dialer->ctx);
    }
}

static void on_failed(void *ctx, int error, const char *why)
{
    struct dialer *dialer = ctx;
    int last = connect_next(dialer, error);
    if (last != 0) {
        dialer->events->failed(dialer->ctx, last, last == error ? why : uv_strerror(last));
    }
}

static const struct stream_events forwarded = {.opened = on_opened,
                                               .received = on_received,
                                               .drained = on_drained,
                                               .failed = on_failed,
                                               .closed = release,
                                               .is_inherited = is_inherited};

/* ---- the interface ---- */

struct dialer *dialer_create(struct stream_group *group, const struct stream_security *security,
                             const struct stream_events *events, void *ctx)
{
    LOCKSTEP_ASSERT(events->ended == NULL);
    struct dialer *dialer = malloc(sizeof *dialer);
    struct stream *stream = dialer == NULL ? NULL : stream_create(group, security, &forwarded, dialer);
    if (stream == NULL) {
        free(dialer);
        return NULL;
    }
    *dialer = (struct dialer){.events = events, .ctx = ctx, .stream = stream, .references = 1};
    return dialer;
}

/* @return false if the host is a name. */
static bool take_address(struct dialer *dialer, const struct dial_target *target)
{
    struct sockaddr_storage *address = &dialer->address;
    if (target->address != NULL) {
        *address = *target->address;
        return true;
    }
    return uv_ip4_addr(target->host, target->port, (struct sockaddr_in *)address) == 0 ||
           uv_ip6_addr(target->host, target->port, (struct sockaddr_in6 *)address) == 0;
}

int dialer_start(struct dialer *dialer, const struct dial_target *target)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    char port[8];
    LOCKSTEP_ASSERT(dialer->stream != NULL && !dialer->resolving && dialer->count == 0);
    dialer->resolved = target->resolved;
    if (take_address(dialer, target)) {
        dialer->count = 1;
        return connect_first(dialer);
    }
    dialer->at = target->first;
    dialer->only_first = target->only_first;
    dialer->lookup.data = dialer;
    (void)snprintf(port, sizeof port, "%u", target->port);
    int error = uv_getaddrinfo(dialer->stream->group->loop, &dialer->lookup, on_looked_up,
                               target->host, port, &hints);
    dialer->resolving = error == 0;
    dialer->references += error == 0;
    return error;
}

void dialer_close(struct dialer *dialer)
{
    if (dialer->stream == NULL) {
        return;
    }
    if (dialer->resolving) {
        (void)uv_cancel((uv_req_t *)&dialer->lookup); /* its callback comes in any case */
    }
    stream_close(dialer->stream);
    dialer->stream = NULL;
}

bool dialer_is_resolving(const struct dialer *dialer)
{
    return dialer->resolving;
}

struct stream *dialer_stream(const struct dialer *dialer)
{
    LOCKSTEP_ASSERT(dialer->stream != NULL);
    return dialer->stream;
}

const struct sockaddr_storage *dialer_address(const struct dialer *dialer)
{
    return &dialer->address;
}

unsigned dialer_addresses_count(const struct dialer *dialer)
{
    return dialer->count;
}
