/* Tells the user what `lockstep lock` waits for: the holder, the place in the queue, or nodes that cannot be reached.
 *
 *  W1  On a terminal it does so after a second, and again whenever that changes.
 *  W2  A command that waits for the lock under which it runs never gets it. That is always told, once.
 *  W3  The acquire is not touched: the questions have a client of their own, with short timeouts and without a session.
 *  W4  Of several keys, it names the first one that is in the way. One that it runs under comes first. */
#include "cli/lock/waiting.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/details.h"
#include "cli/lock/environment.h"

enum { FIRST_MS = 1000, NEXT_MS = 5000, ANSWER_MS = 1000, CONNECT_MS = 300 };

/* ---- the message ---- */

static void describe_holder(const struct lockstep_lock_status *status, char *ret_text, size_t size)
{
    if (status->holders_shown == 0 && status->delay_remaining_ms > 0) {
        (void)snprintf(ret_text, size, "closed by the %s of its last holder", details_closed_by(status));
        return;
    }
    if (status->holders_shown == 0) {
        (void)snprintf(ret_text, size, "free%s", status->waiters_count > 1 ? ", but an earlier request waits for several keys" : "");
        return;
    }
    const char *owner = status->holders[0].owner;
    int used = snprintf(ret_text, size, "held by %s", owner[0] != '\0' ? owner : "a client without a name");
    if (status->holders_count > 1 && used > 0 && (size_t)used < size) {
        (void)snprintf(ret_text + used, size - (size_t)used, " and %" PRIu64 " more", status->holders_count - 1);
    }
}

static void describe_place(const struct lockstep_lock_status *status, uint64_t session_id, char *ret_text, size_t size)
{
    ret_text[0] = '\0';
    for (size_t i = 0; i < status->waiters_shown; i++) {
        if (status->waiters[i].session_id == session_id) {
            (void)snprintf(ret_text, size, "; place %zu of %" PRIu64 " in the queue", i + 1, status->waiters_count);
            return;
        }
    }
    if (status->waiters_count > status->waiters_shown) {
        (void)snprintf(ret_text, size, "; %" PRIu64 " wait in the queue", status->waiters_count);
    }
}

/* W1 */
static void show(struct waiting *waiting, const char *message)
{
    if (waiting->shows && strcmp(waiting->shown, message) != 0) {
        (void)snprintf(waiting->shown, sizeof waiting->shown, "%s", message);
        cli_print_line(stderr, "lockstep: %s: waiting: %s", waiting->key, message);
    }
}

/* W2 */
static void warn_of_itself(struct waiting *waiting, const struct lockstep_lock_status *status)
{
    for (size_t i = 0; i < status->holders_shown && !waiting->warned; i++) {
        if (environment_has_lock(waiting->key, status->holders[i].token)) {
            waiting->warned = true;
            cli_warn("WAITS_FOR_ITSELF",
                     "%s is held by the \"lockstep lock\" that started this command; it is not released before this command ends",
                     waiting->key);
        }
    }
}

void waiting_limited_cb(void *arg, const char *detail)
{
    struct waiting *waiting = arg;
    if (!waiting->ended) {
        waiting->limited_at_ms = uv_now(waiting->timer.loop);
        show(waiting, detail);
    }
}

/* Then neither the holder nor the queue is what it waits for. */
static bool is_limited(const struct waiting *waiting)
{
    return waiting->limited_at_ms != 0 && uv_now(waiting->timer.loop) - waiting->limited_at_ms < NEXT_MS;
}

/* ---- asking ---- */

static void ask_for_key(struct waiting *waiting, size_t index);

/* W4 */
static bool is_in_the_way(const struct waiting *waiting, const struct lockstep_lock_status *status)
{
    return status->holders_count > 0 || status->delay_remaining_ms > 0 ||
           (status->waiters_shown > 0 && status->waiters[0].session_id != lockstep_async_session_id(waiting->acquiring));
}

static void answered_cb(void *arg, int result, struct lockstep_lock_status *status)
{
    struct waiting *waiting = arg;
    char message[sizeof waiting->shown];
    char holder[LOCKSTEP_OWNER_BYTES_MAX + 64];
    char place[96];
    if (waiting->ended) {
        lockstep_lock_status_free(status);
        return;
    }
    if (result == LOCKSTEP_OK && waiting->key_index < waiting->wanted->also_count && !is_in_the_way(waiting, status)) {
        lockstep_lock_status_free(status);
        ask_for_key(waiting, waiting->key_index + 1);
        return;
    }
    if (result == LOCKSTEP_OK) {
        describe_holder(status, holder, sizeof holder);
        describe_place(status, lockstep_async_session_id(waiting->acquiring), place, sizeof place);
        (void)snprintf(message, sizeof message, "%s%s", holder, place);
        if (!is_limited(waiting)) {
            show(waiting, message);
        }
        warn_of_itself(waiting, status);
    } else if (!is_limited(waiting)) {
        show(waiting, lockstep_error_message());
    }
    lockstep_lock_status_free(status);
    lockstep_async_close(waiting->asking, NULL, NULL);
    waiting->asking = NULL;
}

static void ask_for_key(struct waiting *waiting, size_t index)
{
    waiting->key_index = index;
    waiting->key = cli_wanted_key_at(waiting->wanted, index);
    if (lockstep_async_lock_status(waiting->asking, waiting->key, false, answered_cb, waiting) != LOCKSTEP_OK) {
        lockstep_async_close(waiting->asking, NULL, NULL);
        waiting->asking = NULL;
    }
}

/* @return the index of the first key that this process runs under, or the count of the keys. */
static size_t find_outer_key(const struct cli_wanted *wanted)
{
    size_t index = 0;
    while (index <= wanted->also_count && !environment_has_lock(cli_wanted_key_at(wanted, index), 0)) {
        index++;
    }
    return index;
}

static void ask_cb(uv_timer_t *timer)
{
    struct waiting *waiting = timer->data;
    struct lockstep_options options;
    if (waiting->asking != NULL) {
        return;
    }
    cli_client_options(waiting->cli, &options);
    options.on_limited = NULL;
    options.request_timeout_ms = ANSWER_MS;
    options.connect_timeout_ms = CONNECT_MS; /* so that each endpoint has its turn */
    if (lockstep_async_create(timer->loop, &options, &waiting->asking) != LOCKSTEP_OK) {
        return; /* for example, no descriptor: the acquire continues without a message */
    }
    size_t outer = find_outer_key(waiting->wanted);
    ask_for_key(waiting, outer <= waiting->wanted->also_count ? outer : 0);
}

void waiting_begin(struct waiting *ret_waiting, uv_loop_t *loop, const struct cli *cli, const struct cli_wanted *wanted,
                   struct lockstep_async *acquiring)
{
    bool is_nested = find_outer_key(wanted) <= wanted->also_count;
    *ret_waiting = (struct waiting){.cli = cli, .wanted = wanted, .key = wanted->key, .acquiring = acquiring};
    ret_waiting->shows = isatty(STDERR_FILENO) == 1 && !cli->json;
    (void)uv_timer_init(loop, &ret_waiting->timer);
    ret_waiting->timer.data = ret_waiting;
    if (ret_waiting->shows || is_nested) {
        (void)uv_timer_start(&ret_waiting->timer, ask_cb, FIRST_MS, NEXT_MS);
    }
}

void waiting_end(struct waiting *waiting)
{
    waiting->ended = true;
    uv_close((uv_handle_t *)&waiting->timer, NULL);
    if (waiting->asking != NULL) {
        lockstep_async_close(waiting->asking, NULL, NULL);
    }
}
