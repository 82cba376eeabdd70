/* What a caller can ask for: locks, the session, queries. Makes it a request, and lets a turn follow. Owns no state. */
#include <stdio.h>
#include <stdlib.h>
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

static struct proto_request extend_of(const struct lsc_grant *grant, uint64_t ttl_ms)
{
    return (struct proto_request){.kind = PROTO_LOCK_EXTEND,
                                  .body.lock_extend = {.key = key_of(grant), .token = grant->token, .ttl_ms = ttl_ms}};
}

/* ---- several keys: one call for each part, and one result for the caller ---- */

struct joint {
    size_t pending;
    bool has_result;
    int result;
    char detail[DETAIL_BYTES];
    void *user;
    lsc_done_cb done;
};

static bool is_loss(int result)
{
    return result == LOCKSTEP_NOT_HELD || result == LOCKSTEP_SESSION_LOST;
}

/* The loss of one part is the loss of the lock. Any other mix of results is neither done nor not done. */
static void part_done(void *user, const struct lsc_outcome *outcome)
{
    struct joint *joint = user;
    if (!joint->has_result || (is_loss(outcome->result) && !is_loss(joint->result))) {
        joint->result = outcome->result;
        joint->detail[0] = '\0';
    } else if (outcome->result != joint->result && !is_loss(joint->result)) {
        joint->result = LOCKSTEP_UNKNOWN;
    }
    joint->has_result = true;
    if (joint->detail[0] == '\0' && (!is_loss(joint->result) || is_loss(outcome->result))) {
        (void)snprintf(joint->detail, sizeof(joint->detail), "%s", outcome->detail);
    }
    if (--joint->pending == 0) {
        joint->done(joint->user, &(struct lsc_outcome){.result = joint->result, .detail = joint->detail});
        free(joint);
    }
}

static struct lsc_call *begin_part(struct lsc_core *core, struct boot_time now, struct lsc_hold *part, enum proto_kind kind,
                                   uint64_t ttl_ms, struct joint *joint)
{
    bool releases = kind == PROTO_LOCK_RELEASE;
    int ended = known_end(core, part);
    bool was_held = releases ? lsc_hold_let_go(core, part) : !part->released && !part->told;
    if (!was_held || ended != LOCKSTEP_OK) {
        return answer_at_once(was_held ? ended : LOCKSTEP_NOT_HELD, joint, part_done);
    }
    struct proto_request request = releases ? lsc_release_of(part->grant) : extend_of(part->grant, ttl_ms);
    struct lsc_call *call = lsc_call_create(core, now, &request, part->grant);
    if (call == NULL) {
        return answer_at_once(LOCKSTEP_NO_MEMORY, joint, part_done);
    }
    LOCKSTEP_ASSERT(!core->closing);
    call->is_part = true;
    call->user = joint;
    call->done = part_done;
    lsc_call_begin(core, call);
    core->session.last_release = releases ? call : core->session.last_release;
    return call;
}

/* All calls begin before the turn, so that they go out together. */
static struct lsc_call *start_parts(struct lsc_core *core, struct boot_time now, struct lsc_hold *hold, enum proto_kind kind,
                                    uint64_t ttl_ms, void *user, lsc_done_cb done)
{
    struct lsc_call *calls[PROTO_KEYS_MAX];
    size_t count = 0;
    struct joint *joint = malloc(sizeof(*joint));
    if (joint == NULL) {
        return answer_at_once(LOCKSTEP_NO_MEMORY, user, done);
    }
    *joint = (struct joint){.pending = lsc_hold_keys_count(hold), .user = user, .done = done};
    for (struct lsc_hold *part = hold; part != NULL; part = part->also) {
        calls[count++] = begin_part(core, now, part, kind, ttl_ms, joint);
    }
    lsc_decide(core, now);
    struct lsc_call *untold = NULL;
    for (size_t i = 0; i < count; i++) {
        untold = calls[i] != NULL && calls[i]->done != NULL ? calls[i] : untold;
    }
    lsc_deliver(core);
    return untold;
}

/* ---- what a holder asks for ---- */

struct lsc_call *lsc_extend(struct lsc_core *core, struct boot_time now, struct lsc_hold *hold, uint64_t ttl_ms, void *user,
                            lsc_done_cb done)
{
    if (hold->also != NULL) {
        return start_parts(core, now, hold, PROTO_LOCK_EXTEND, ttl_ms, user, done);
    }
    struct proto_request request = extend_of(hold->grant, ttl_ms);
    return change(core, now, hold, &request, user, done);
}

struct lsc_call *lsc_set_value(struct lsc_core *core, struct boot_time now, struct lsc_hold *hold,
                               struct proto_bytes value, void *user, lsc_done_cb done)
{
    if (hold->also != NULL) {
        done(user, &(struct lsc_outcome){.result = LOCKSTEP_INVALID, .detail = "a lock of several keys has no value"});
        return NULL;
    }
    struct proto_request request = {
        .kind = PROTO_LOCK_SET_VALUE,
        .body.lock_set_value = {.key = key_of(hold->grant), .token = hold->grant->token, .value = value},
    };
    return change(core, now, hold, &request, user, done);
}

struct lsc_call *lsc_release(struct lsc_core *core, struct boot_time now, struct lsc_hold *hold, void *user,
                             lsc_done_cb done)
{
    if (hold->also != NULL) {
        return start_parts(core, now, hold, PROTO_LOCK_RELEASE, 0, user, done);
    }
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
