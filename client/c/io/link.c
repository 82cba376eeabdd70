/* Owns the stream: dials, reads, writes. One link is one attempt at one endpoint; the core makes another when
 * this one ends. A link that was dropped lives on by itself until libuv has called everything back.
 *
 * A rival is a link beside the driver's. The core hears only its first bytes, and nothing of its end. */
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "client/c/io/driver.h"
#include "common/assert.h"
#include "net/dialer.h"
#include "net/node_uri.h"

enum { USER_TIMEOUT_MS_MIN = 100, HANDSHAKES_AT_ONCE = 64 };
/* What a link adds to driver.fruitless, and from where on a name's addresses are doubted. */
enum { FRUITLESS_UNHEARD = 2, FRUITLESS_UNLED = 1, FRUITLESS_DOUBT = 2 };

struct link {
    struct driver *driver;
    bool current;      /* the driver's, or a rival; else dropped */
    const char *rival; /* the endpoint of a rival; else NULL */
    LIST_ENTRY(link) in_rivals;
    bool connected;
    bool heard;   /* something came, */
    bool led;     /* from a node that leads */
    struct stream_group *buffers; /* its own, if the driver shares none */
    struct dialer *dialer;        /* open or closing; else NULL */
};

/* Of this process. Thousands of clients that start together are all slow, and would run out of descriptors. */
static atomic_uint rivals_count;
enum { PROCESS_RIVALS_MAX = 2 * LSC_RIVALS_MAX };

/* ---- the end of a link ---- */

static void link_free_if_done(struct link *link)
{
    if (link->current || link->dialer != NULL) {
        return;
    }
    struct driver *driver = link->driver;
    stream_group_free(link->buffers);
    free(link);
    driver->links--;
}

static void leave_race(struct link *link)
{
    if (link->rival != NULL) {
        link->rival = NULL;
        LIST_REMOVE(link, in_rivals);
        atomic_fetch_sub(&rivals_count, 1);
    }
}

static void link_close(struct link *link)
{
    leave_race(link);
    link->current = false;
    if (link->dialer != NULL) {
        dialer_close(link->dialer);
    }
    link_free_if_done(link);
}

static void drop_rivals(struct driver *driver)
{
    struct link *next = NULL;
    for (struct link *link = LIST_FIRST(&driver->rivals); link != NULL; link = next) {
        next = LIST_NEXT(link, in_rivals);
        link_close(link);
    }
}

static void link_drop(struct driver *driver)
{
    struct link *link = driver->link;
    driver->link = NULL;
    driver->drop_wanted = false;
    drop_rivals(driver);
    if (link == NULL) {
        return;
    }
    if (!link->led) {
        driver->fruitless += link->heard ? FRUITLESS_UNLED : FRUITLESS_UNHEARD;
    }
    link_close(link);
}

/* Whether the core still listens: it may have dropped the link on another thread, and we have not yet. In a child process it
 * does not (driver D4). */
static bool link_is_heard(const struct link *link)
{
    return link->current && !link->driver->drop_wanted && !driver_is_inherited(link->driver);
}

/* It ended by itself: the core hears of it. */
static void link_end(struct link *link, int result, const char *why)
{
    struct driver *driver = link->driver;
    if (!link_is_heard(link)) {
        return;
    }
    if (link->rival != NULL) {
        link_close(link);
        return;
    }
    link_drop(driver);
    proto_buffer_clear(&driver->out);
    lsc_core_rejected(driver->core, driver_now(driver), result, why);
}

static void link_fail(struct link *link, const char *why)
{
    link_end(link, LOCKSTEP_UNREACHABLE, why);
}

/* ---- reading ---- */

static bool is_inherited(void *ctx)
{
    const struct link *link = ctx;
    return driver_is_inherited(link->driver);
}

/* @return whether it is the driver's link now. */
static bool judge_rival(struct link *link, const uint8_t *data, size_t size)
{
    struct driver *driver = link->driver;
    if (!lsc_core_rival_wins(driver->core, driver_now(driver), link->rival, data, size)) {
        link_close(link);
        return false;
    }
    leave_race(link);
    link_drop(driver);
    proto_buffer_clear(&driver->out);
    driver->link = link;
    return true;
}

static void on_received(void *ctx, const uint8_t *data, size_t size)
{
    struct link *link = ctx;
    struct driver *driver = link->driver;
    (void)pthread_mutex_lock(&driver->mutex);
    if (link_is_heard(link) && (link->rival == NULL || judge_rival(link, data, size))) {
        lsc_core_received(driver->core, driver_now(driver), data, size);
        link->heard = true;
        link->led |= lsc_core_is_led(driver->core);
        driver->fruitless = link->led ? 0 : driver->fruitless;
    }
    (void)pthread_mutex_unlock(&driver->mutex);
    driver_turn(driver);
}

static void on_failed(void *ctx, int error, const char *why)
{
    struct link *link = ctx;
    struct driver *driver = link->driver;
    (void)pthread_mutex_lock(&driver->mutex);
    if (error == STREAM_ERROR_MODE) {
        link_end(link, LOCKSTEP_UNSUPPORTED, "it does not use TLS: set tls on the node, or connect without an identity");
    } else {
        link_end(link, error == STREAM_ERROR_CERTIFICATE ? LOCKSTEP_DENIED : LOCKSTEP_UNREACHABLE, why);
    }
    (void)pthread_mutex_unlock(&driver->mutex);
    driver_turn(driver);
}

/* ---- connecting ---- */

/* The resolver's order is kept, until an attempt has heard nobody: if the first address swallows what is sent to it, or is that of
 * a process which is stopped, the core's patience ends before the second has its turn, and so it would every time. One that
 * answers and knows no leader may be in the midst of an election; if that lasts, it may be alone, and the others be well. */
static unsigned choose_first(const struct driver *driver)
{
    return driver->fruitless >= FRUITLESS_DOUBT ? (unsigned)driver_random() : 0;
}

static void on_closed(void *ctx)
{
    struct link *link = ctx;
    struct driver *driver = link->driver;
    (void)pthread_mutex_lock(&driver->mutex);
    link->dialer = NULL;
    link_free_if_done(link);
    (void)pthread_mutex_unlock(&driver->mutex);
    driver_turn(driver);
}

static void set_socket_options(struct link *link)
{
    uint64_t third_ms = link->driver->options.config.session_ttl_ms / 3;
    unsigned timeout_ms = third_ms > USER_TIMEOUT_MS_MIN ? (unsigned)third_ms : USER_TIMEOUT_MS_MIN;
    /* Heartbeats find a dead peer sooner; this frees the socket of one that nobody waits for. */
    (void)setsockopt(stream_socket(dialer_stream(link->dialer)), IPPROTO_TCP, TCP_USER_TIMEOUT, &timeout_ms, sizeof(timeout_ms));
}

static void greet(struct link *link)
{
    struct driver *driver = link->driver;
    if (link->rival == NULL) {
        lsc_core_connected(driver->core, driver_now(driver));
        return;
    }
    struct proto_buffer hello;
    proto_buffer_init(&hello, PROTO_REQUEST_BODY_BYTES_MAX);
    lsc_core_hello(driver->core, &hello);
    if (hello.failed || stream_write(dialer_stream(link->dialer), hello.data, hello.size) < 0) {
        link_close(link);
    }
    proto_buffer_done(&hello);
}

static void on_opened(void *ctx)
{
    struct link *link = ctx;
    struct driver *driver = link->driver;
    const char *names = stream_names(dialer_stream(link->dialer));
    char why[DETAIL_BYTES];
    (void)pthread_mutex_lock(&driver->mutex);
    LOCKSTEP_ASSERT(names != NULL || driver->password[0] == '\0'); /* driver D5 */
    if (!link_is_heard(link)) {
        /* dropped meanwhile; its close comes, or is under way */
    } else if (names != NULL && !node_uri_is_among(names, lsc_core_cluster_id(driver->core), 0)) {
        (void)snprintf(why, sizeof(why), "its certificate names no node of this cluster, only \"%.180s\"", names);
        link_end(link, LOCKSTEP_WRONG_CLUSTER, why);
    } else {
        set_socket_options(link);
        link->connected = true;
        greet(link);
    }
    (void)pthread_mutex_unlock(&driver->mutex);
    driver_turn(driver);
}

static void link_dial(struct link *link, const char *host, uint16_t port)
{
    static const struct stream_events events = {
        .opened = on_opened, .received = on_received, .failed = on_failed, .closed = on_closed, .is_inherited = is_inherited};
    struct driver *driver = link->driver;
    struct stream_security security = {.mode = STREAM_PLAIN}; /* no worker: a client on the caller's loop has no thread */
    if (driver->identity != NULL) {
        security.mode = STREAM_TLS;
        security.credentials = client_identity_current(driver->identity, driver->password);
    }
    if (driver->batch == NULL && link->buffers == NULL) {
        link->buffers = stream_group_create(driver->loop, STREAM_READ_BYTES_MIN);
    }
    struct stream_group *group = driver->batch != NULL ? shared_batch_group(driver->batch) : link->buffers;
    link->dialer = group == NULL ? NULL : dialer_create(group, &security, &events, link);
    tls_credentials_unref(security.credentials);
    if (link->dialer == NULL) {
        link_fail(link, "no memory");
        return;
    }
    const struct dial_target target = {.host = host, .port = port, .first = choose_first(driver)};
    int error = dialer_start(link->dialer, &target);
    if (error < 0) {
        link_fail(link, uv_strerror(error));
    }
}

static void link_open(struct driver *driver)
{
    char host[PROTO_ADDRESS_BYTES_MAX + 1];
    uint16_t port = 0;
    struct link *link = calloc(1, sizeof(*link));
    if (link == NULL || !address_split(driver->address, host, &port)) {
        free(link);
        lsc_core_disconnected(driver->core, driver_now(driver), link == NULL ? "no memory" : "this is no address");
        return;
    }
    link->driver = driver;
    link->current = true;
    driver->link = link;
    driver->links++;
    link_dial(link, host, port);
}

/* ---- on behalf of the core ---- */

static void open_rival(struct driver *driver, const char *address)
{
    char host[PROTO_ADDRESS_BYTES_MAX + 1];
    uint16_t port = 0;
    struct link *link = address_split(address, host, &port) ? malloc(sizeof(*link)) : NULL;
    if (link != NULL) {
        *link = (struct link){.driver = driver, .current = true, .rival = address};
        LIST_INSERT_HEAD(&driver->rivals, link, in_rivals);
        atomic_fetch_add(&rivals_count, 1);
        driver->links++;
        link_dial(link, host, port);
    }
}

bool link_race(struct driver *driver, const char *const *addresses, unsigned count)
{
    const struct link *link = driver->link;
    LOCKSTEP_ASSERT(LIST_EMPTY(&driver->rivals));
    if (link == NULL || !link_is_heard(link) || atomic_load(&rivals_count) + count > PROCESS_RIVALS_MAX) {
        return false;
    }
    /* A slow TLS handshake is a sign of load, not of distance, and more of them would add to it. */
    if (driver->identity != NULL && (dialer_is_resolving(link->dialer) || !stream_is_connecting(dialer_stream(link->dialer)))) {
        return false;
    }
    for (unsigned i = 0; i < count; i++) {
        open_rival(driver, addresses[i]);
    }
    return !LIST_EMPTY(&driver->rivals);
}

/* Thousands of clients may share a loop, and reconnect together. If all began their handshakes at once, the loop would compute
 * for seconds: every attempt would time out, and no session would be renewed. So only a few begin until the loop has read its
 * clock again, which it does around each poll. */
static bool may_begin_handshake(const uv_loop_t *loop)
{
    static _Thread_local uint64_t counted_at;
    static _Thread_local unsigned begun;
    begun = uv_now(loop) == counted_at ? begun + 1 : 1;
    counted_at = uv_now(loop);
    return begun <= HANDSHAKES_AT_ONCE;
}

/* Carrying out may fail at once, which the core hears within, and then wants something else. */
void link_carry_out(struct driver *driver)
{
    for (unsigned rounds = 0; rounds < 8; rounds++) {
        if (driver->drop_wanted) {
            driver->drop_wanted = false;
            link_drop(driver);
        } else if (!LIST_EMPTY(&driver->rivals) && !lsc_core_races(driver->core)) {
            drop_rivals(driver);
        } else if (driver->connect_wanted && driver->identity != NULL && !may_begin_handshake(driver->loop)) {
            lsc_core_connect_delayed(driver->core, driver_now(driver));
            break; /* driver_turn() comes back after the next poll */
        } else if (driver->connect_wanted) {
            driver->connect_wanted = false;
            LOCKSTEP_ASSERT(driver->link == NULL);
            link_open(driver);
        } else if (driver->out.size > 0 && driver->link != NULL && driver->link->connected) {
            int error = stream_write(dialer_stream(driver->link->dialer), driver->out.data, driver->out.size);
            proto_buffer_clear(&driver->out);
            if (error < 0) {
                link_fail(driver->link, uv_strerror(error));
            }
        } else {
            break;
        }
    }
}
