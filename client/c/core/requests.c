/* What a caller can ask for: locks, the session, queries. Makes it a request, and lets a turn follow. Owns no state. */
#include <string.h>

#include "client/c/core/client_internal.h"
#include "common/assert.h"

static struct lsc_call *answer_at_once(int result, void *user, lsc_done_cb done)
{
    struct lsc_outcome outcome = {.result = result, .detail = ""};
    done(user, &outcome);
    return NULL;
}

/* `call` may be NULL for want of memory. @return the call, or NULL if `done` has run already. */
static struct lsc_call *start(struct lsc_core *core, struct boot_time now, struct lsc_call *call, void *user,
                              lsc_done_cb done)
{
    LOCKSTEP_ASSERT(!core->closing);
    if (call == NULL) {
        return answer_at_once(LOCKSTEP_NO_MEMORY, user, done);
    }
    call->user = user;
    call->done = done;
    lsc_call_begin(core, call);
    lsc_decide(core, now);
    bool is_told = call->done == NULL;
    lsc_deliver(core); /* which frees it if it has ended */
    return is_told ? NULL : call;
}

/* ---- locks ---- */

static struct lsc_call *acquire(struct lsc_core *core, struct boot_time now, const struct proto_lock_acquire *body,
                                bool lasting, void *hold_user)
{
    struct proto_request request = {.kind = PROTO_LOCK_ACQUIRE, .body.lock_acquire = *body};
    struct lsc_call *call = lsc_call_create(core, now, &request, NULL);
    if (call != NULL) {
        call->hold_user = hold_user;
        call->lasting = lasting;
        call->wait_end = body->wait_ms == PROTO_WAIT_FOREVER ? BOOT_NEVER : boot_after(now, body->wait_ms);
        call->due = boot_after(call->wait_end, core->config.request_timeout_ms);
        lsc_formation_want(core);
    }
    return call;
}

struct lsc_call *lsc_acquire(struct lsc_core *core, struct boot_time now, const struct proto_lock_acquire *body,
                             void *hold_user, void *user, lsc_done_cb done)
{
    return start(core, now, acquire(core, now, body, false, hold_user), user, done);
}

struct lsc_call *lsc_acquire_lasting(struct lsc_core *core, struct boot_time now, const struct proto_lock_acquire *body,
                                     void *hold_user, void *user, lsc_done_cb done)
{
    return start(core, now, acquire(core, now, body, true, hold_user), user, done);
}

void lsc_acquire_cancel(struct lsc_core *core, struct boot_time now, struct lsc_call *call)
{
    if (!lsc_formation_cancel(core, now, call)) {
        struct lsc_outcome outcome = {.result = LOCKSTEP_CANCELLED, .detail = ""};
        lsc_call_tell(core, call, &outcome);
        lsc_acquire_abandon(core, now, call);
    }
    lsc_decide(core, now);
    lsc_deliver(core);
}

/* Why nothing needs to be asked about this hold's grant: it is known to have ended. LOCKSTEP_OK: it is not. */
static int known_end(const struct lsc_core *core, const struct lsc_hold *hold)
{
    const struct lsc_grant *grant = hold->grant;
    if (grant->session_id != core->session.id || core->session.state == SESSION_NONE ||
        core->session.state == SESSION_ENDED) {
        return core->session.adopted && core->session.state == SESSION_NONE ? LOCKSTEP_OK : LOCKSTEP_SESSION_LOST;
    }
    return grant->state == GRANT_ENDED ? LOCKSTEP_NOT_HELD : LOCKSTEP_OK;
}

static struct proto_bytes key_of(const struct lsc_grant *grant)
{
    return (struct proto_bytes){(const uint8_t *)grant->key, (uint32_t)strlen(grant->key)};
}

/* Change a grant that is held. */
static struct lsc_call *change(struct lsc_core *core, struct boot_time now, const struct lsc_hold *hold,
                               const struct proto_request *request, void *user, lsc_done_cb done)
{
    int ended = hold->released || hold->told ? LOCKSTEP_NOT_HELD : known_end(core, hold);
    if (ended != LOCKSTEP_OK) {
        return answer_at_once(ended, user, done);
    }
    return start(core, now, lsc_call_create(core, now, request, hold->grant), user, done);
}

struct lsc_call *lsc_extend(struct lsc_core *core, struct boot_time now, struct lsc_hold *hold, uint64_t ttl_ms, void *user,
                            lsc_done_cb done)
{
    struct proto_request request = {
        .kind = PROTO_LOCK_EXTEND,
        .body.lock_extend = {.key = key_of(hold->grant), .token = hold->grant->token, .ttl_ms = ttl_ms},
    };
    return change(core, now, hold, &request, user, done);
}

struct lsc_call *lsc_set_value(struct lsc_core *core, struct boot_time now, struct lsc_hold *hold,
                               struct proto_bytes value, void *user, lsc_done_cb done)
{
    struct proto_request request = {
        .kind = PROTO_LOCK_SET_VALUE,
        .body.lock_set_value = {.key = key_of(hold->grant), .token = hold->grant->token, .value = value},
    };
    return change(core, now, hold, &request, user, done);
}

struct lsc_call *lsc_release(struct lsc_core *core, struct boot_time now, struct lsc_hold *hold, void *user,
                             lsc_done_cb done)
{
    int ended = known_end(core, hold);
    bool was_held = lsc_hold_let_go(core, hold);
    if (!was_held || ended != LOCKSTEP_OK) {
        return answer_at_once(was_held ? ended : LOCKSTEP_NOT_HELD, user, done);
    }
    struct proto_request request = lsc_release_of(hold->grant);
    core->session.last_release = lsc_call_create(core, now, &request, hold->grant);
    return start(core, now, core->session.last_release, user, done);
}

void lsc_hold_free(struct lsc_core *core, struct boot_time now, struct lsc_hold *hold)
{
    lsc_hold_drop(core, now, hold);
    lsc_decide(core, now);
    lsc_deliver(core);
}

/* ---- the session ---- */

struct lsc_call *lsc_session_open(struct lsc_core *core, struct boot_time now, void *user, lsc_done_cb done)
{
    struct proto_request request = {0};
    if (core->session.state == SESSION_OPEN) {
        return answer_at_once(LOCKSTEP_OK, user, done);
    }
    struct lsc_call *call = lsc_call_create(core, now, &request, NULL);
    if (call != NULL) {
        call->waits_for_session = true;
        call->in_session = true;
    }
    return start(core, now, call, user, done);
}

struct lsc_call *lsc_session_renew(struct lsc_core *core, struct boot_time now, uint64_t ttl_ms, void *user,
                                   lsc_done_cb done)
{
    struct proto_request request = {.kind = PROTO_SESSION_RENEW, .body.session_renew = {.ttl_ms = ttl_ms}};
    struct lsc_call *call = lsc_call_create(core, now, &request, NULL);
    core->session.renews |= call != NULL;
    return start(core, now, call, user, done);
}

/* ---- and the rest ---- */

struct lsc_call *lsc_ask(struct lsc_core *core, struct boot_time now, const struct proto_request *request, void *user,
                         lsc_done_cb done)
{
    return start(core, now, lsc_call_create(core, now, request, NULL), user, done);
}
