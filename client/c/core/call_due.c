/* Owns the end of waiting: when a call's caller is told although no answer has come, what he is told, and what then becomes
 * of the request.
 *
 *  E1  UNKNOWN is said only of a request that may have been executed: it is out, or an earlier sending of it was.
 *  E2  What the session was asked for and may have been executed is asked again in the background until it is answered: a
 *      late copy of it then meets its own id, and never comes after what its caller asked for next. Nor does it itself: what
 *      changes the same grant is not sent before it is answered, but for a release, which leaves it nothing to change.
 *  E3  An acquire whose caller has gone is cancelled, and released if it was granted.
 *  E4  A lasting acquire ends with its wait, with a cancel or with a final answer. While no leader can be reached or a limit keeps
 *      it out of the queue, it goes on. If its session expires, it queues again in the next one. It does not wait for nodes
 *      that belong to another cluster, or speak another version. */
#include <stdio.h>

#include "client/c/core/client_internal.h"
#include "common/assert.h"

enum { LIMIT_TOLD_MS = 1000 };

/* Since when no leader could be reached for this acquire, or a limit has kept it out of the queue; BOOT_NEVER: neither. One that
 * may be queued (by an earlier sending) is kept out by no limit. */
static struct boot_time stalled_since(const struct lsc_core *core, const struct lsc_call *call)
{
    bool may_be_queued = call->place == CALL_SENT || call->ambiguous;
    struct boot_time limited_since = may_be_queued ? BOOT_NEVER : lsc_call_limited_since(core, call);
    struct boot_time since = boot_earlier(core->route.lost_at, limited_since);
    return since.ms > call->begun.ms ? since : call->begun;
}

/* When the caller has waited enough. A wait ends too when it has stalled for a request's timeout; a lasting one then goes on to
 * its end (E4), of which it would not hear. */
static struct boot_time due_of(const struct lsc_core *core, const struct lsc_call *call)
{
    if (call->request.kind != PROTO_LOCK_ACQUIRE || call->done == NULL) {
        return call->due;
    }
    struct boot_time due = boot_after(stalled_since(core, call), core->config.request_timeout_ms);
    if (call->lasting && core->route.failure == LOCKSTEP_UNREACHABLE && due.ms < call->wait_end.ms) {
        due = call->wait_end;
    }
    return boot_earlier(call->due, due);
}

void lsc_call_limited(struct lsc_core *core, struct boot_time now, struct lsc_call *call)
{
    call->limited_since = boot_earlier(call->limited_since, now);
    core->calls_due = boot_earlier(core->calls_due, due_of(core, call));
}

void lsc_limit_lasts(struct lsc_core *core, struct boot_time now, struct boot_time since, const char *detail)
{
    if (boot_reached(now, boot_after(since, LIMIT_TOLD_MS)) && boot_reached(now, core->limit_told_until)) {
        core->is_limited = true;
        core->limit_told_until = boot_after(now, LIMIT_TOLD_MS);
        (void)snprintf(core->limit_detail, sizeof(core->limit_detail), "%s", detail);
    }
}

void lsc_calls_limited(struct lsc_core *core, struct boot_time now, enum call_place place)
{
    struct call_list *list = &core->lists[place];
    if (list->limited_since.ms == UINT64_MAX) {
        list->limited_since = now;
        core->calls_due = boot_earlier(core->calls_due, boot_after(now, core->config.request_timeout_ms));
    }
}

struct boot_time lsc_call_limited_since(const struct lsc_core *core, const struct lsc_call *call)
{
    struct boot_time since = core->lists[call->place].limited_since;
    return boot_earlier(call->limited_since, since.ms > call->begun.ms ? since : call->begun);
}

/* The session's window is full. */
static bool is_kept_out(const struct lsc_core *core, const struct lsc_call *call)
{
    return core->session.state == SESSION_OPEN && core->lists[call->place].limited_since.ms != UINT64_MAX &&
           !lsc_call_is_behind(call);
}

/* Why a call that was never sent, or always refused, has not succeeded. */
static int reason_of(const struct lsc_core *core, const struct lsc_call *call, char *detail, size_t size)
{
    if (call->refusal != LOCKSTEP_OK) {
        (void)snprintf(detail, size, "%s", call->refusal_text == NULL ? "" : call->refusal_text);
        return call->refusal;
    }
    if (is_kept_out(core, call)) {
        (void)snprintf(detail, size, "the client has reached its limit of %u requests %s", lsc_call_window(call),
                       core->forgets_ranges ? "that are open at the same time: use more clients"
                                            : "since the oldest one that is not answered: use a client of its own "
                                              "for long waits");
        return LOCKSTEP_LIMIT;
    }
    if (call->in_session && core->session.failure != LOCKSTEP_OK) {
        (void)snprintf(detail, size, "no session could be opened: %.400s", core->session.failure_text);
        return core->session.failure;
    }
    if (lsc_call_is_behind(call)) {
        (void)snprintf(detail, size, "an earlier request for this lock has not been answered either");
        return LOCKSTEP_UNREACHABLE;
    }
    const char *full = lsc_call_any_node(call) ? NULL : lsc_route_full_leader(core);
    if (full != NULL) {
        (void)snprintf(detail, size, "%s", full);
        return LOCKSTEP_LIMIT;
    }
    char failures[DETAIL_BYTES];
    lsc_route_failures(core, failures, sizeof(failures));
    (void)snprintf(detail, size, "no %s within %llu ms%s%.400s", lsc_call_any_node(call) ? "answer" : "leader was reached",
                   (unsigned long long)core->config.request_timeout_ms, failures[0] == '\0' ? "" : ": ", failures);
    return core->route.failure;
}

/* E1, for who waits for the session itself. Looking up an adopted one has no effect. */
static bool may_have_opened(const struct lsc_core *core, const struct lsc_call *call)
{
    const struct lsc_call *opener = core->session.opener;
    bool is_out = opener != NULL && (opener->place == CALL_SENT || opener->ambiguous);
    return call->waits_for_session && !core->session.adopted && (is_out || core->session.unheard);
}

/* E2 */
static void give_up(struct lsc_call *call)
{
    if (lsc_call_changes_grant(call) && !call->given_up) {
        call->given_up = true;
        call->grant->given_up++;
    }
}

static void time_out(struct lsc_core *core, struct boot_time now, struct lsc_call *call)
{
    char detail[DETAIL_BYTES] = "";
    bool changes = call->operation->leader == PROTO_LEADER_ALWAYS;
    bool maybe = changes && !call->waits_for_session && (call->ambiguous || call->place == CALL_SENT);
    bool unknown = maybe || may_have_opened(core, call);
    int result = unknown ? LOCKSTEP_UNKNOWN : reason_of(core, call, detail, sizeof(detail));
    if (unknown && call->refusal != LOCKSTEP_OK && call->refusal_text != NULL) {
        (void)snprintf(detail, sizeof(detail), "later, %s", call->refusal_text); /* an earlier copy was not answered */
    }
    struct lsc_outcome outcome = {.result = result, .detail = detail};
    bool background = call->request.kind == PROTO_LOCK_RELEASE || (maybe && call->in_session);
    if (maybe && call->request.kind == PROTO_LOCK_ACQUIRE) {
        lsc_call_tell(core, call, &outcome);
        lsc_acquire_abandon(core, now, call);
    } else if (background || call->place == CALL_SENT) {
        give_up(call);
        lsc_call_tell(core, call, &outcome); /* goes on, or waits for an answer that nobody reads */
    } else {
        lsc_call_end(core, call, &outcome);
    }
}

void lsc_calls_expire(struct lsc_core *core, struct boot_time now)
{
    if (!boot_reached(now, core->calls_due)) {
        return;
    }
    for (unsigned place = 0; place < CALL_PLACES; place++) {
        struct lsc_call *next = NULL;
        for (struct lsc_call *call = core->lists[place].first; call != NULL; call = next) {
            next = call->next;
            if (boot_reached(now, due_of(core, call))) {
                time_out(core, now, call);
            } else if (place == CALL_DELAYED && boot_reached(now, call->retry_at)) {
                lsc_call_again(core, call);
            }
        }
    }
    core->calls_due = BOOT_NEVER;
    for (unsigned place = 0; place < CALL_PLACES; place++) {
        for (const struct lsc_call *call = core->lists[place].first; call != NULL; call = call->next) {
            struct boot_time due = due_of(core, call);
            due = place == CALL_DELAYED ? boot_earlier(due, call->retry_at) : due;
            core->calls_due = boot_earlier(core->calls_due, due);
        }
    }
}

/* ---- acquires whose caller has gone ---- */

void lsc_acquire_abandon(struct lsc_core *core, struct boot_time now, struct lsc_call *call)
{
    LOCKSTEP_ASSERT(call->done == NULL);
    if (call->place != CALL_SENT && !call->ambiguous) {
        lsc_call_fail(core, call, LOCKSTEP_CANCELLED, "");
        return;
    }
    call->abandoned = true;
    call->due = BOOT_NEVER;
    struct proto_request request = {.kind = PROTO_LOCK_CANCEL,
                                    .body.lock_cancel = {.target_id = call->request.id}};
    /* Without memory the wait ends by its own time, and a grant is given back all the same. */
    (void)lsc_call_background(core, now, &request, NULL, NULL);
}

void lsc_acquires_abandon(struct lsc_core *core, struct boot_time now, bool lasting_only, int result,
                          const char *detail)
{
    struct lsc_outcome outcome = {.result = result, .detail = detail};
    for (unsigned place = 0; place < CALL_PLACES; place++) {
        struct lsc_call *next = NULL;
        for (struct lsc_call *call = core->lists[place].first; call != NULL; call = next) {
            next = call->next;
            bool concerned = call->lasting || !lasting_only;
            if (concerned && call->request.kind == PROTO_LOCK_ACQUIRE && call->done != NULL) {
                lsc_call_tell(core, call, &outcome);
                lsc_acquire_abandon(core, now, call);
            }
        }
    }
}
