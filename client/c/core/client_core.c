/* The ways into the core, and the turn that follows each: lsc_decide(), lsc_deliver(). Decides nothing about requests,
 * sessions or locks itself. client_internal.h lists the parts, client_core.h the invariants. */
#include "client/c/core/client_core.h"

#include <stdlib.h>
#include <string.h>

#include "client/c/core/client_internal.h"
#include "common/assert.h"
#include "protocol/encode.h"
#include "protocol/frame.h"

enum { OUT_BYTES_MAX = 16 * 1024 * 1024 }; /* CALL_SENT_MAX requests of the largest size are half of it */
_Static_assert((long)CALL_SENT_MAX *PROTO_REQUEST_BODY_BYTES_MAX < OUT_BYTES_MAX, "all that may be sent fits");

struct lsc_core *lsc_core_create(const struct lsc_config *config, const struct lsc_output *output, struct boot_time now)
{
    struct lsc_core *core = calloc(1, sizeof(*core));
    if (core == NULL) {
        return NULL;
    }
    core->config = *config;
    core->output = *output;
    core->cluster_id = config->cluster_id;
    core->clock.drift_ppm = config->drift_ppm;
    core->next_id = 1;
    TAILQ_INIT(&core->losses);
    for (unsigned place = 0; place < CALL_PLACES; place++) {
        core->lists[place].limited_since = BOOT_NEVER;
    }
    core->calls_due = BOOT_NEVER;
    core->leases_due = BOOT_NEVER;
    core->close_due = BOOT_NEVER;
    core->formation.due = BOOT_NEVER;
    core->route.lost_at = now;
    proto_buffer_init(&core->in, PROTO_FRAME_HEADER_BYTES + 4 + 2 * PROTO_FRAME_BODY_BYTES_MAX);
    proto_buffer_init(&core->out, OUT_BYTES_MAX);
    proto_buffer_init(&core->scratch, PROTO_FRAME_BODY_BYTES_MAX);
    core->owner = strdup(config->owner);
    core->rows = malloc(sizeof(*core->rows)); /* not cleared: pages that no list needs are never touched */
    if (core->owner == NULL || core->rows == NULL || !lsc_route_init(core)) {
        lsc_core_free(core);
        return NULL;
    }
    lsc_session_init(core);
    return core;
}

static void free_grants(struct lsc_core *core)
{
    while (core->grants != NULL) {
        struct lsc_grant *grant = core->grants;
        core->grants = grant->next;
        while (grant->first_hold != NULL) {
            struct lsc_hold *hold = grant->first_hold;
            grant->first_hold = hold->next;
            free(hold);
        }
        free(grant);
    }
    free(core->grants_by_token);
}

void lsc_core_free(struct lsc_core *core)
{
    if (core == NULL) {
        return;
    }
    core->closing = false; /* nothing needs to be seen to any more */
    lsc_formation_revoke(core, (struct boot_time){0}, LOCKSTEP_CLOSED, "the client was closed");
    lsc_calls_fail_all(core, LOCKSTEP_CLOSED);
    lsc_deliver(core);
    free_grants(core);
    answered_done(&core->answered);
    lsc_route_done(core);
    proto_buffer_done(&core->in);
    proto_buffer_done(&core->out);
    proto_buffer_done(&core->scratch);
    explicit_bzero(core->session.secret, sizeof(core->session.secret));
    explicit_bzero(core->config.adopt_secret, sizeof(core->config.adopt_secret));
    free(core->rows);
    free(core->owner);
    free(core);
}

/* ---- after every input ---- */

static void flush(struct lsc_core *core, struct boot_time now)
{
    bool connected = core->route.state == ROUTE_GREETING || core->route.state == ROUTE_READY;
    if (core->out.failed && connected) {
        lsc_route_broken(core, now, "no memory for what is to be sent");
    } else if (core->out.size > 0 && connected) {
        core->route.said_at = now;
        core->output.send(core->output.ctx, core->out.data, core->out.size);
    }
    proto_buffer_clear(&core->out);
}

static void deliver_call(struct lsc_core *core, struct lsc_call *call)
{
    lsc_done_cb told = call->told;
    call->finished = false;
    call->told = NULL;
    if (told != NULL) {
        call->outcome.detail = call->detail == NULL ? "" : call->detail;
        told(call->user, &call->outcome);
        free(call->detail);
    }
    if (call->place == CALL_ENDED) {
        if (call->grant != NULL) {
            lsc_grant_unref(core, call->grant);
        }
        free(call->kept_reply);
        free(call->refusal_text);
        free(call);
    }
}

static void deliver_losses(struct lsc_core *core)
{
    for (struct lsc_hold *hold; (hold = TAILQ_FIRST(&core->losses)) != NULL;) {
        TAILQ_REMOVE(&core->losses, hold, in_losses);
        core->output.hold_lost(core->output.ctx, hold->user, hold->lost, core->loss_detail);
        hold->lost = 0;
    }
}

/* The close comes to its end when nothing is left to do at the cluster, or when its time is up. */
static void settle_close(struct lsc_core *core, struct boot_time now)
{
    const struct session *session = &core->session;
    bool is_over = core->keep_session ? core->calls_count == 0 : session->state != SESSION_OPEN && session->opener == NULL;
    if (!core->closing || (!is_over && !boot_reached(now, core->close_due))) {
        return;
    }
    core->closed = true;
    bool is_known = is_over && (core->keep_session || !session->unheard);
    core->close_result = is_known ? session->close_result : LOCKSTEP_UNKNOWN;
    if (core->route.state != ROUTE_IDLE && core->route.state != ROUTE_WAITING) {
        core->output.close(core->output.ctx);
    }
    core->route.state = ROUTE_IDLE;
}

void lsc_decide(struct lsc_core *core, struct boot_time now)
{
    if (core->closed) {
        return;
    }
    lsc_calls_expire(core, now);   /* first, so that nobody waits longer than asked for, whatever else is due */
    lsc_session_settle(core, now); /* may ask for a connection */
    lsc_formation_settle(core, now);
    lsc_grants_settle(core, now);  /* before anything is sent, so that what is given back goes along */
    lsc_route_settle(core, now);
    lsc_calls_settle_version(core, now);
    lsc_calls_send(core, now);
    flush(core, now);
    settle_close(core, now);
}

/* First what calls came to, then which holds are lost (K4), then the session's end. */
void lsc_deliver(struct lsc_core *core)
{
    if (!TAILQ_EMPTY(&core->losses)) {
        lsc_formation_give_lost(core);
    }
    while (core->finished != NULL) {
        struct lsc_call *call = core->finished;
        core->finished = call->next_finished;
        core->finished_last = core->finished == NULL ? NULL : core->finished_last;
        if (!lsc_formation_holds_back(core, call)) {
            deliver_call(core, call);
        }
    }
    deliver_losses(core);
    if (core->session.lost != 0 && !core->closing) {
        core->output.session_lost(core->output.ctx, core->session.lost, core->loss_detail);
    }
    core->session.lost = 0;
    core->loss_detail[0] = '\0';
    if (core->is_limited && !core->closing && core->output.limited != NULL) {
        core->output.limited(core->output.ctx, core->limit_detail);
    }
    core->is_limited = false;
    if (core->closed && core->close_done != NULL) {
        lsc_done_cb done = core->close_done;
        core->close_done = NULL;
        done(core->close_user, &(struct lsc_outcome){.result = core->close_result, .detail = ""});
    }
}

static void turn(struct lsc_core *core, struct boot_time now)
{
    lsc_decide(core, now);
    lsc_deliver(core);
}

/* ---- the connection ---- */

void lsc_core_hello(struct lsc_core *core, struct proto_buffer *out)
{
    struct proto_hello_request hello = {
        .version_min = PROTO_VERSION_MIN,
        .version_max = PROTO_VERSION_MAX,
        .cluster_id = core->cluster_id,
        .agent = {(const uint8_t *)core->owner, (uint32_t)strlen(core->owner)},
        .formation_id = core->formation.id,
        .password = proto_text(core->config.password == NULL ? "" : core->config.password),
        .connection_number = core->config.pinned ? 0 : ++core->route.connection_number,
    };
    size_t begin = proto_frame_begin(out);
    proto_encode_hello_request(out, &hello);
    if (!proto_frame_end(out, begin, false)) {
        out->failed = true;
    }
}

void lsc_core_connected(struct lsc_core *core, struct boot_time now)
{
    if (core->closed || core->route.state != ROUTE_CONNECTING) {
        return;
    }
    core->route.state = ROUTE_GREETING;
    lsc_route_heard(core, now);
    lsc_core_hello(core, &core->out);
    turn(core, now);
}

bool lsc_core_rival_wins(struct lsc_core *core, struct boot_time now, const char *address, const void *data, size_t size)
{
    bool wins = lsc_race_is_won(core, data, size);
    if (wins) {
        lsc_route_replace(core, now, address);
    }
    return wins;
}

static bool is_connected(const struct lsc_core *core)
{
    return core->route.state == ROUTE_GREETING || core->route.state == ROUTE_READY;
}

/* Handle the whole frames that have come. @return how many bytes they took; anything if the connection was dropped. */
static size_t take_frames(struct lsc_core *core, struct boot_time now)
{
    size_t taken = 0;
    while (is_connected(core) && taken < core->in.size) {
        struct proto_bytes body;
        size_t frame_bytes = 0;
        enum proto_frame_result result =
            proto_frame_take(core->in.data + taken, core->in.size - taken, PROTO_FRAME_BODY_BYTES_MAX, &core->scratch,
                             &body, &frame_bytes);
        if (result == PROTO_FRAME_PARTIAL) {
            break;
        }
        if (result != PROTO_FRAME_OK) {
            lsc_route_broken(core, now, "%s", proto_frame_result_text(result));
            break;
        }
        taken += frame_bytes;
        if (core->route.state == ROUTE_GREETING) {
            lsc_route_greeted(core, now, body);
        } else {
            lsc_answer(core, now, body);
        }
        lsc_deliver(core); /* now: the reply's rows live until the next message */
    }
    return taken;
}

void lsc_core_received(struct lsc_core *core, struct boot_time now, const void *data, size_t size)
{
    const uint8_t *at = data;
    while (!core->closed && is_connected(core) && size > 0) {
        /* In portions, so that a burst of answers needs no more memory than the largest of them. */
        size_t portion = size < PROTO_FRAME_BODY_BYTES_MAX ? size : PROTO_FRAME_BODY_BYTES_MAX;
        lsc_route_heard(core, now);
        if (!proto_buffer_append(&core->in, at, portion)) {
            lsc_route_broken(core, now, "no memory for what came");
            break;
        }
        size_t taken = take_frames(core, now);
        if (is_connected(core)) {
            proto_buffer_consume(&core->in, taken);
        }
        at += portion;
        size -= portion;
    }
    turn(core, now);
}

bool lsc_core_is_led(const struct lsc_core *core)
{
    return core->route.state == ROUTE_READY && core->route.leads;
}

void lsc_core_disconnected(struct lsc_core *core, struct boot_time now, const char *why)
{
    lsc_core_rejected(core, now, LOCKSTEP_UNREACHABLE, why);
}

uint64_t lsc_core_node_id(const struct lsc_core *core)
{
    return core->route.node_id;
}

uint64_t lsc_core_cluster_id(const struct lsc_core *core)
{
    return core->cluster_id;
}

void lsc_core_rejected(struct lsc_core *core, struct boot_time now, int result, const char *why)
{
    if (core->closed) {
        return;
    }
    lsc_route_dropped(core, now, result, why);
    turn(core, now);
}

void lsc_core_greeted(struct lsc_core *core, struct boot_time now, const struct lsc_greeting *greeting)
{
    if (core->closed || core->closing) {
        return;
    }
    if (greeting->round == ROUTE_PROBE_ROUND) {
        lsc_relay_greeted(core, greeting);
    } else {
        lsc_formation_greeted(core, now, greeting);
    }
    turn(core, now);
}

/* ---- time ---- */

void lsc_core_tick(struct lsc_core *core, struct boot_time now)
{
    if (!core->closed) {
        lsc_route_judge_silence(core, now);
        lsc_race_tick(core, now);
    }
    turn(core, now);
}

struct boot_time lsc_core_deadline(struct lsc_core *core)
{
    if (core->closed) {
        return BOOT_NEVER;
    }
    struct boot_time due = boot_earlier(core->calls_due, core->close_due);
    due = boot_earlier(due, core->formation.due);
    due = boot_earlier(due, lsc_route_deadline(core));
    due = boot_earlier(due, lsc_race_deadline(core));
    due = boot_earlier(due, lsc_session_deadline(core));
    return boot_earlier(due, lsc_grants_deadline(core));
}

/* ---- the end ---- */

/* Whatever happens to the locks from now on, nobody wants to hear of it. */
static void silence_holds(struct lsc_core *core)
{
    for (struct lsc_grant *grant = core->grants; grant != NULL; grant = grant->next) {
        for (struct lsc_hold *hold = grant->first_hold; hold != NULL; hold = hold->next) {
            hold->released = true;
        }
    }
}

void lsc_core_await_release(struct lsc_core *core)
{
    core->session.awaits_release = true;
}

/* client_session S8. Only if the session has nothing left that its end would free. An ordinary close promises that
 * the session has ended. */
static bool lets_session_expire(const struct lsc_core *core)
{
    const struct session *session = &core->session;
    if (!session->awaits_release || !session->stray_pair) {
        return false;
    }
    unsigned harmless = lsc_calls_last_releases(core, NULL) + (session->renewal != NULL ? 1U : 0U);
    if (core->session_calls > harmless) {
        return false;
    }
    for (const struct lsc_grant *grant = core->grants; grant != NULL; grant = grant->next) {
        bool is_released = grant->state != GRANT_ENDED && grant->owed == 0 && lsc_calls_last_releases(core, grant) > 0;
        for (const struct lsc_hold *hold = grant->first_hold; hold != NULL; hold = hold->next) {
            is_released = is_released && hold->released;
        }
        if (grant->state != GRANT_ENDED && !is_released) {
            return false;
        }
    }
    return session->state == SESSION_OPEN;
}

void lsc_core_close(struct lsc_core *core, struct boot_time now, bool keep_session, void *user, lsc_done_cb done)
{
    LOCKSTEP_ASSERT(!core->closing);
    core->closing = true;
    core->keep_session = keep_session || lets_session_expire(core);
    core->close_user = user;
    core->close_done = done;
    lsc_formation_revoke(core, now, LOCKSTEP_CLOSED, "the client was closed");
    silence_holds(core);
    lsc_calls_fail_all(core, LOCKSTEP_CLOSED);
    core->session.close_result = LOCKSTEP_OK;
    uint64_t wait_ms = core->config.request_timeout_ms < CLOSE_MS_MAX ? core->config.request_timeout_ms : CLOSE_MS_MAX;
    const struct lsc_call *release = core->session.last_release;
    bool awaits = release != NULL && release->done != NULL;
    core->close_due = boot_after(awaits ? release->due : now, wait_ms);
    turn(core, now);
}
