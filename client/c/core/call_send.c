/* Owns what goes out when: which ready calls the connection, the session and its window admit, and their
 * frames.
 *
 *  W1  A request that the session's window cannot hold is not sent: the session takes fewer than
 *      CALL_WINDOW_MAX places there. Requests that make room (release, cancel, close) have a little more. The cancel of the
 *      wait that holds the floor down is always sent: it takes one id, and frees at least one.
 *  W2  Above the floor, a request acknowledges only ids of finished calls. At feature level 1 the cluster ignores that, and
 *      each id above the floor takes a place (client_session S6). */
#include <string.h>

#include "client/c/core/client_internal.h"
#include "common/assert.h"
#include "protocol/encode.h"
#include "protocol/frame.h"

/* W1 */
static bool window_admits(struct lsc_core *core, const struct lsc_call *call)
{
    bool lifts_floor = call->request.kind == PROTO_LOCK_CANCEL &&
                       call->request.body.lock_cancel.target_id == lsc_calls_floor(core) + 1;
    return call->request.id != 0 || lifts_floor ||
           lsc_window_used(core) < lsc_call_window(call);
}

enum admission {
    ADMITTED,
    KEPT_OUT,     /* by something of its own */
    ALL_KEPT_OUT, /* and so is whatever is behind it in its list, if that is one of never sent calls */
};

static enum admission admit(struct lsc_core *core, struct boot_time now, const struct lsc_call *call)
{
    if (!core->route.leads && !lsc_call_any_node(call)) {
        return ALL_KEPT_OUT;
    }
    if (call->needs_version_3 && core->route.version < 3) {
        return KEPT_OUT; /* call_version V1 */
    }
    if (!call->in_session || lsc_session_may_pair(core, call)) {
        return ADMITTED;
    }
    if (core->session.state != SESSION_OPEN) {
        if (core->session.failure == LOCKSTEP_LIMIT) {
            lsc_calls_limited(core, now, call->place); /* by what keeps their session from being opened */
        }
        return ALL_KEPT_OUT;
    }
    if (call->waits_for_session || lsc_call_is_behind(call)) {
        return KEPT_OUT;
    }
    if (!window_admits(core, call)) {
        lsc_calls_limited(core, now, call->place);
        return call->place == CALL_CANCEL ? KEPT_OUT : ALL_KEPT_OUT; /* W1: one of them may lift the floor */
    }
    return ADMITTED;
}

/* Of all calls that were never sent and are admitted, the one that began first. */
static struct lsc_call *next_new(struct lsc_core *core, struct boot_time now)
{
    struct lsc_call *first = NULL;
    for (enum call_place place = CALL_LOCAL; place <= CALL_CANCEL; place++) {
        enum admission admission = KEPT_OUT;
        struct lsc_call *call = core->lists[place].first;
        while (call != NULL && (admission = admit(core, now, call)) == KEPT_OUT) {
            call = call->next;
        }
        if (admission == ADMITTED && (first == NULL || call->number < first->number)) {
            first = call;
        }
    }
    return first;
}

/* What the cluster may forget. */
static void acknowledge(struct lsc_core *core, struct proto_request *request)
{
    uint64_t floor = lsc_calls_floor(core);
    request->ack_ranges.count = 0;
    if (core->next_id - 1 - floor > CALL_WINDOW_RANGES) {
        answered_trim(&core->answered, floor);
        request->ack_ranges = answered_tell(&core->answered); /* W2 */
    }
    bool limited = request->id < core->floor_limit_until && floor > core->floor_limit;
    request->ack_floor = limited ? core->floor_limit : floor;
    LOCKSTEP_ASSERT(request->ack_floor < request->id);
}

/* The frame, with what only now is known. */
static void encode(struct lsc_core *core, struct lsc_call *call)
{
    struct proto_request *request = &call->request;
    if (call->in_session) {
        request->session_id = core->session.id;
        acknowledge(core, request);
    }
    if (call->in_session || request->kind == PROTO_SESSION_OPEN) {
        memcpy(request->secret, core->session.secret, sizeof(request->secret));
    }
    if (call->abandoned) {
        /* If it was executed before, this finds it as it was; if not, it must not begin to wait now. */
        request->body.lock_acquire.wait_ms = 0;
    }
    size_t begin = proto_frame_begin(&core->out);
    proto_encode_request(&core->out, core->route.version, request);
    if (!proto_frame_end(&core->out, begin, true)) {
        core->out.failed = true;
    }
    explicit_bzero(request->secret, sizeof(request->secret));
}

/* The wait of a lasting acquire began before it reaches the queue. Sent again, the request stays as it was. */
static void set_wait(struct lsc_call *call, struct boot_time now)
{
    bool ends = call->wait_end.ms != UINT64_MAX && call->request.body.lock_acquire.wait_ms > 0;
    if (call->lasting && call->request.id == 0 && ends) {
        uint64_t left_ms = boot_until(now, call->wait_end);
        call->request.body.lock_acquire.wait_ms = left_ms > 0 ? left_ms : 1;
    }
}

static void send_one(struct lsc_core *core, struct boot_time now, struct lsc_call *call)
{
    if (core->sent_count == 0) {
        lsc_route_awaits(core, now);
    }
    set_wait(call, now);
    if (call->request.id == 0) {
        call->request.id = call->in_session ? core->next_id++ : lsc_other_id(core);
        call->sent_at = now;
    }
    call->refusal = LOCKSTEP_OK;
    call->limited_since = lsc_call_limited_since(core, call);
    lsc_call_sent(core, call);
    lsc_session_sent(core, call);
    lsc_grant_sent(core, call);
    encode(core, call);
}

/* There is one that is not sent, and room for it. */
static bool has_more(const struct lsc_core *core)
{
    return core->sent_count < core->calls_count && core->sent_count < CALL_SENT_MAX;
}

void lsc_calls_send(struct lsc_core *core, struct boot_time now)
{
    if (core->route.state != ROUTE_READY) {
        return;
    }
    LOCKSTEP_ASSERT(lsc_formation_admits(core, core->route.formation_id)); /* client_formation F1 */
    struct lsc_call *next = NULL;
    for (struct lsc_call *call = core->lists[CALL_READY].first; call != NULL && has_more(core); call = next) {
        next = call->next;
        if (admit(core, now, call) == ADMITTED) {
            send_one(core, now, call);
        }
    }
    while (has_more(core) && (next = next_new(core, now)) != NULL) {
        send_one(core, now, next);
    }
}
