/* See certificates.h. */
#include "node/certificates.h"

#include <inttypes.h>
#include <stdlib.h>
#include <time.h>

#include "common/assert.h"
#include "net/node_uri.h"

enum { RELOAD_MS = 60 * 1000, DAY_S = 24 * 60 * 60, WARNING_S = 14 * DAY_S };

struct certificates {
    const struct config *config;
    struct logger *logger;
    struct stream_security security;
    struct certificates_facts facts;
    int64_t warned_days[2]; /* left at the last warning, for the certificate and the CA */
    uv_timer_t timer;
    bool requested; /* by a signal, and not begun yet */
    bool closing;
    /* The running reload: */
    bool reloading;
    bool on_request;
    uv_work_t work;
    struct tls_credentials *loaded;
    char message[TLS_MESSAGE_BYTES];
};

static struct tls_credentials *load(const struct config *config, struct tls_credentials *previous,
                                    char ret_message[TLS_MESSAGE_BYTES])
{
    const struct tls_files files = {
        .ca = config->tls_ca.text,
        .certificate = config->tls_certificate.text,
        .key = config->tls_key.text,
        .of_node = true,
    };
    struct tls_credentials *loaded = tls_credentials_load(&files, previous, ret_message);
    if (loaded == NULL ||
        node_uri_is_among(tls_credentials_names(loaded), config->cluster.id, config->node_id)) {
        return loaded;
    }
    (void)snprintf(ret_message, TLS_MESSAGE_BYTES,
                   "%.200s does not name this node: it needs the URI lockstep://%s/node/%" PRIu64
                   ", and has \"%.250s\"; see --cluster and --nodes of `lockstep certificates`",
                   files.certificate, config->cluster.name, config->node_id,
                   tls_credentials_names(loaded));
    tls_credentials_unref(loaded);
    return NULL;
}

bool certificates_check(const struct config *config, char ret_message[TLS_MESSAGE_BYTES])
{
    if (config->tls == CONFIG_TLS_OFF) {
        return true;
    }
    struct tls_credentials *loaded = load(config, NULL, ret_message);
    bool ok = loaded != NULL;
    tls_credentials_unref(loaded);
    return ok;
}

/* Once for each day that is left, and once for each day after the end. */
static void warn_of_expiry(struct certificates *all, bool of_ca)
{
    const struct tls_expiry *expiry = &all->facts.expiry;
    int64_t left_s = (of_ca ? expiry->ca : expiry->certificate) - time(NULL);
    int64_t days = left_s / DAY_S - (left_s <= 0);
    if (left_s > WARNING_S || days == all->warned_days[of_ca]) {
        return;
    }
    all->warned_days[of_ca] = days;
    const struct config_text *file = of_ca ? &all->config->tls_ca : &all->config->tls_certificate;
    const char *text = tls_credentials_text(all->security.credentials);
    const char *role = of_ca ? "ca_of" : "certificate";
    if (days < 0) {
        LOGGER_EVENT(all->logger, LOGGER_ERROR, "certificate_expired",
                     LOGGER_TEXT("file", file->text), LOGGER_TEXT(role, text));
    } else {
        LOGGER_EVENT(all->logger, LOGGER_WARNING, "certificate_expiring",
                     LOGGER_NUMBER("days_left", (uint64_t)days), LOGGER_TEXT("file", file->text),
                     LOGGER_TEXT(role, text));
    }
}

static void activate(struct certificates *all, struct tls_credentials *loaded)
{
    bool changed = loaded != all->security.credentials;
    tls_credentials_unref(all->security.credentials);
    all->security.credentials = loaded;
    if (changed) {
        all->facts.expiry = tls_credentials_expiry(loaded);
        all->warned_days[0] = all->warned_days[1] = INT64_MAX;
    }
    if (changed || all->on_request || all->facts.last_reload_failed) {
        LOGGER_EVENT(all->logger, LOGGER_INFO, "certificate_loaded", LOGGER_FLAG("changed", changed),
                     LOGGER_TEXT("certificate", tls_credentials_text(loaded)));
    }
}

static void on_closed(uv_handle_t *timer)
{
    struct certificates *all = timer->data;
    tls_credentials_unref(all->security.credentials);
    free(all);
}

/* ---- reloading ---- */

static void reload_begin(struct certificates *all);

static void reload_work(uv_work_t *work)
{
    struct certificates *all = work->data;
    all->loaded = load(all->config, all->security.credentials, all->message);
}

static void reload_end(uv_work_t *work, int status)
{
    struct certificates *all = work->data;
    (void)status; /* nobody cancels it */
    all->reloading = false;
    if (all->closing) {
        tls_credentials_unref(all->loaded);
        uv_close((uv_handle_t *)&all->timer, on_closed);
        return;
    }
    if (all->loaded != NULL) {
        all->facts.reloads += all->loaded != all->security.credentials;
        activate(all, all->loaded);
    } else { /* X1 */
        all->facts.reload_failures++;
        LOGGER_EVENT(all->logger, LOGGER_ERROR, "certificate_reload_failed",
                     LOGGER_TEXT("why", all->message),
                     LOGGER_TEXT("active", tls_credentials_text(all->security.credentials)));
    }
    all->facts.last_reload_failed = all->loaded == NULL;
    warn_of_expiry(all, false);
    warn_of_expiry(all, true);
    if (all->requested) {
        reload_begin(all);
    }
}

static void reload_begin(struct certificates *all)
{
    if (!all->reloading) { /* X2 */
        all->reloading = true;
        all->on_request = all->requested;
        all->requested = false;
        int error = uv_queue_work(all->timer.loop, &all->work, reload_work, reload_end);
        LOCKSTEP_ASSERT(error == 0);
    }
}

static void on_timer(uv_timer_t *timer)
{
    reload_begin(timer->data);
}

void certificates_reload(struct certificates *certificates)
{
    if (certificates != NULL) {
        certificates->requested = true;
        reload_begin(certificates);
    }
}

/* ---- open and close ---- */

enum node_exit certificates_open(uv_loop_t *loop, const struct config *config,
                                 struct logger *logger, struct certificates **ret_certificates,
                                 char ret_message[TLS_MESSAGE_BYTES])
{
    *ret_certificates = NULL;
    if (config->tls == CONFIG_TLS_OFF) {
        return NODE_EXIT_OK;
    }
    struct tls_credentials *loaded = load(config, NULL, ret_message);
    if (loaded == NULL) {
        return NODE_EXIT_SETTINGS;
    }
    struct stream_worker *worker = stream_worker_create(loop);
    if (worker == NULL) {
        tls_credentials_unref(loaded);
        (void)snprintf(ret_message, TLS_MESSAGE_BYTES, "cannot start the thread for TLS handshakes");
        return NODE_EXIT_INTERNAL;
    }
    struct certificates *all = calloc(1, sizeof *all);
    LOCKSTEP_ASSERT(all != NULL);
    all->config = config;
    all->logger = logger;
    all->security.mode = config->tls == CONFIG_TLS_ACCEPT ? STREAM_EITHER : STREAM_TLS;
    all->security.worker = worker;
    activate(all, loaded);
    warn_of_expiry(all, false);
    warn_of_expiry(all, true);
    int error = uv_timer_init(loop, &all->timer);
    LOCKSTEP_ASSERT(error == 0);
    all->timer.data = all->work.data = all;
    (void)uv_timer_start(&all->timer, on_timer, RELOAD_MS, RELOAD_MS); /* it has a callback */
    *ret_certificates = all;
    return NODE_EXIT_OK;
}

void certificates_close(struct certificates *certificates)
{
    if (certificates == NULL) {
        return;
    }
    certificates->closing = true;
    stream_worker_close(certificates->security.worker);
    if (!certificates->reloading) {
        uv_close((uv_handle_t *)&certificates->timer, on_closed);
    }
}

const struct stream_security *certificates_security(const struct certificates *certificates)
{
    return certificates != NULL ? &certificates->security : NULL;
}

struct certificates_facts certificates_facts(const struct certificates *certificates)
{
    return certificates != NULL ? certificates->facts : (struct certificates_facts){0};
}
