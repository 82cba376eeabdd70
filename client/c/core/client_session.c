/* Owns the session: opening it, taking it up on each new connection, renewing it, and what its end means.
 *
 *   none -- `opener` answered --> open --+--> none     own session: the next operation opens another, with the same secret
 *                                        +--> ended    adopted one, for good
 *
 *  S1  The session is renewed a third of its TTL (less a hundredth of that at most) after the last renewal that was answered was
 *      sent. One renewal is under way at a time. Taking the session up on a new connection is one.
 *  S2  What counts is the deadline of the reply with the greatest cluster time: later entries overrule earlier ones, in
 *      whatever order their replies come. Of two with the same time the earlier deadline counts,
 *      unless one was asked for after the other's reply was heard.
 *  S3  A renewal under way takes no certain time away, however short the TTL that it asks for: the cluster never moves a
 *      session's deadline back.
 *  S4  An adopted session is never opened anew, only renewed, and its owner, TTL and lock-delay stay as they were.
 *  S5  A new TTL is that of the core's own renewals from its first sending on: one that was never sent changes nothing, and one
 *      that is sent again does not undo a later one. But until it is answered the session may still live by a shorter one:
 *      pace, lead and heartbeats go by the shorter of the two.
 *  S6  Answers that are acknowledged in ranges make room in the session's window only once a node has said that the cluster has
 *      feature level 2. It never falls, but the next session may be in another cluster.
 *  S7  The first acquire goes out right behind the first open, with session id 0. Only one copy of this pair can have an effect:
 *      repetitions wait for the session's id.
 *  S8  If that copy was not answered, it may arrive late, open another session and take the lock for nobody. So the next session
 *      gets another secret, and never keeps such a lock alive. And a session without locks expires instead of being closed. */
#include <stdio.h>
#include <string.h>

#include "client/c/core/client_internal.h"
#include "common/assert.h"

/* Several processes may work on one session without a counter between them (lockstep_client_adopt()). Each begins at a
 * random distance behind the last id that the session has seen, so that two at the same time do not meet: with a hundred
 * requests each they would once in 20 million times, and then one might take the other's answer for its own. None
 * acknowledges for the others: the floor stays far behind, where no answer is wanted any more; some 128 such jumps fit
 * in between, each with a few answers for the session's window to remember. One that stays for more than
 * ADOPT_PATIENCE requests begins to acknowledge, or it would fill the window by itself. */
enum { ADOPT_PATIENCE = 256 };
#define ADOPT_SPREAD (UINT64_C(1) << 32)
#define ADOPT_FLOOR_DISTANCE (UINT64_C(1) << 38)

static void set_owner(struct session *session, struct proto_bytes owner)
{
    size_t size = owner.size < sizeof(session->owner) ? owner.size : sizeof(session->owner) - 1;
    if (size > 0) {
        memcpy(session->owner, owner.data, size);
    }
    session->owner[size] = '\0';
}

static struct proto_bytes bytes_of(const char *text)
{
    return (struct proto_bytes){(const uint8_t *)text, (uint32_t)strlen(text)};
}

void lsc_session_init(struct lsc_core *core)
{
    struct session *session = &core->session;
    set_owner(session, bytes_of(core->owner));
    session->lock_delay_ms = core->config.lock_delay_ms;
    session->ttl_ms = core->config.session_ttl_ms;
    session->renew_at = BOOT_NEVER;
    session->adopted = core->config.adopt_session_id != 0;
    session->renews = !session->adopted;
    session->shared = session->adopted;
    if (session->adopted) {
        session->id = core->config.adopt_session_id;
        memcpy(session->secret, core->config.adopt_secret, sizeof(session->secret));
    } else {
        core->output.random(core->output.ctx, session->secret, sizeof(session->secret));
    }
}

uint64_t lsc_session_id(const struct lsc_core *core)
{
    return core->session.state == SESSION_OPEN ? core->session.id : 0;
}

const uint8_t *lsc_session_secret(const struct lsc_core *core)
{
    return core->session.secret;
}

void lsc_session_share(struct lsc_core *core)
{
    core->session.shared = true;
}

/* ---- opening ---- */

bool lsc_session_is_opening(const struct lsc_core *core)
{
    return core->session.state == SESSION_NONE && core->session.opener != NULL;
}

bool lsc_session_may_pair(const struct lsc_core *core, const struct lsc_call *call)
{
    const struct session *session = &core->session;
    return session->id == 0 && lsc_session_is_opening(core) && session->opener->place == CALL_SENT &&
           !session->opener->ambiguous && session->failure == LOCKSTEP_OK && core->session_calls == 1 && !session->pair_sent &&
           call->request.kind == PROTO_LOCK_ACQUIRE && call->request.id == 0 &&
           (core->route.features & PROTO_FEATURE_PAIR) != 0;
}

/* S8 */
static void leave_stray_pair(struct lsc_core *core)
{
    if (core->session.stray_pair) {
        core->session.stray_pair = false;
        core->output.random(core->output.ctx, core->session.secret, sizeof(core->session.secret));
    }
}

static void begin_open(struct lsc_core *core, struct boot_time now, uint64_t resume_id)
{
    struct proto_request request = {
        .kind = PROTO_SESSION_OPEN,
        .body.session_open = {.owner = bytes_of(core->session.owner),
                              .ttl_ms = core->session.ttl_ms,
                              .lock_delay_ms = core->session.lock_delay_ms,
                              .resume_id = resume_id},
    };
    (void)lsc_call_background(core, now, &request, NULL, &core->session.opener);
}

static void open_session(struct lsc_core *core, struct boot_time now)
{
    struct session *session = &core->session;
    session->resuming = false;
    if (session->adopted) {
        struct proto_request request = {.kind = PROTO_SESSION_GET, .body.session_get = {.session_id = session->id}};
        (void)lsc_call_background(core, now, &request, NULL, &session->opener);
    } else {
        begin_open(core, now, 0);
    }
    if (session->opener != NULL) {
        session->opener->ambiguous = session->unheard;
    } else {
        lsc_calls_fail_session(core, LOCKSTEP_NO_MEMORY, "");
    }
}

/* ---- renewing ---- */

/* S1. On a grid of a hundredth of the interval, which all clients of a machine share: one wake-up of theirs and of the
 * leader's then serves several, and the grid is too fine for what comes at once to keep the leader busy. */
static struct boot_time renewal_after(struct boot_time sent_at, uint64_t ttl_ms)
{
    uint64_t grid_ms = ttl_ms < 300 ? 1 : ttl_ms / 300;
    struct boot_time due = boot_after(sent_at, ttl_ms / 3);
    due.ms -= due.ms % grid_ms;
    return due;
}

static void renew(struct lsc_core *core, struct boot_time now)
{
    struct session *session = &core->session;
    /* A wait that lasts holds the floor down, and each session.renew takes a place above it. session.open takes none. */
    bool crowded = lsc_window_used(core) > CALL_WINDOW_RENEW;
    session->resuming = false;
    if (crowded) {
        begin_open(core, now, session->id);
    } else {
        struct proto_request request = {.kind = PROTO_SESSION_RENEW, .body.session_renew = {.ttl_ms = session->ttl_ms}};
        (void)lsc_call_background(core, now, &request, NULL, &session->renewal);
    }
    if (session->opener == NULL && session->renewal == NULL) {
        session->renew_at = boot_after(now, lsc_session_ttl_ms(core) / 12 + 1); /* no memory: perhaps later */
    }
}

enum { LEVEL_AGAIN_MS = 2000 }; /* an administrator may raise it at any time */

/* S6 */
static void ask_for_level(struct lsc_core *core, struct boot_time now)
{
    if (core->answered.ids + core->calls_count <= CALL_WINDOW_RANGES) {
        return; /* so the window has no more: this spares most turns the search for the floor */
    }
    bool may_ask = core->route.state == ROUTE_READY && core->route.version >= 2 && boot_reached(now, core->level_at) &&
                   core->session.state == SESSION_OPEN && !core->closing;
    if (core->forgets_ranges || !may_ask || lsc_window_used(core) <= CALL_WINDOW_RANGES ||
        core->answered.ids == 0) {
        return;
    }
    struct proto_request request = {.kind = PROTO_CLUSTER_STATUS};
    struct lsc_call *call = lsc_call_background(core, now, &request, NULL, NULL);
    if (call != NULL) {
        call->verifies = true;
        core->level_at = boot_after(now, LEVEL_AGAIN_MS);
    }
}

void lsc_session_level(struct lsc_core *core, const struct proto_cluster_reply *cluster)
{
    core->forgets_ranges = core->forgets_ranges || cluster->feature_level >= 2;
}

void lsc_session_settle(struct lsc_core *core, struct boot_time now)
{
    struct session *session = &core->session;
    if (session->state == SESSION_ENDED && core->session_calls > 0) {
        lsc_calls_fail_session(core, LOCKSTEP_SESSION_LOST, "");
    }
    bool may_hold = session->stray_pair && session->unheard && core->closing && !core->keep_session; /* S7 */
    if (session->state == SESSION_NONE && session->opener == NULL && (core->session_calls > 0 || may_hold)) {
        open_session(core, now);
    }
    ask_for_level(core, now);
    if (boot_reached(now, lsc_session_deadline(core))) {
        renew(core, now);
    }
    const struct lsc_call *release = session->last_release;
    bool overtakes = release != NULL && release->done != NULL && release->place != CALL_SENT;
    if (session->state == SESSION_OPEN && core->closing && !core->keep_session && session->closer == NULL && !overtakes) {
        struct proto_request request = {.kind = PROTO_SESSION_CLOSE};
        (void)lsc_call_background(core, now, &request, NULL, &session->closer);
    }
}

struct boot_time lsc_session_deadline(const struct lsc_core *core)
{
    const struct session *session = &core->session;
    bool idle = session->state == SESSION_OPEN && session->renews && !core->closing && session->renewal == NULL &&
                session->opener == NULL;
    return idle ? session->renew_at : BOOT_NEVER;
}

void lsc_session_resume(struct lsc_core *core, struct boot_time now)
{
    struct session *session = &core->session;
    if (session->state != SESSION_OPEN || core->closing || !session->renews) {
        return;
    }
    if (session->renewal != NULL) {
        lsc_call_fail(core, session->renewal, LOCKSTEP_UNKNOWN, ""); /* executed late, it moves no deadline back */
    }
    if (session->adopted) {
        session->renew_at = now;
    } else if (session->opener == NULL) {
        begin_open(core, now, session->id);
    }
    session->resuming = session->opener != NULL;
}

/* S5 */
void lsc_session_sent(struct lsc_core *core, struct lsc_call *call)
{
    uint64_t ttl_ms = call->request.kind == PROTO_SESSION_RENEW ? call->request.body.session_renew.ttl_ms : 0;
    core->session.close_sent |= call == core->session.closer;
    if (call->in_session && core->session.state != SESSION_OPEN) {
        core->session.paired = call; /* S7 */
        core->session.pair_sent = true;
    }
    if (ttl_ms != 0 && !call->counted) {
        call->counted = true;
        core->session.ttl_ms = ttl_ms;
    }
}

void lsc_session_disconnected(struct lsc_core *core)
{
    struct session *session = &core->session;
    struct lsc_call *const calls[] = {session->opener, session->renewal};
    core->level_at = (struct boot_time){0};
    session->stray_pair |= session->pair_sent;
    session->pair_sent = false;
    session->paired = NULL;
    if (session->closer != NULL && session->last_release != NULL) {
        lsc_call_fail(core, session->closer, LOCKSTEP_UNKNOWN, ""); /* it begins again behind the release */
    }
    session->unheard |= lsc_session_is_opening(core) && !session->adopted && session->opener->place == CALL_SENT;
    for (unsigned i = 0; i < 2; i++) {
        if (calls[i] != NULL && calls[i]->place == CALL_SENT) {
            lsc_call_fail(core, calls[i], LOCKSTEP_UNKNOWN, "");
        }
    }
}

/* ---- what the cluster says ---- */

uint64_t lsc_session_ttl_ms(const struct lsc_core *core)
{
    const struct session *session = &core->session;
    bool shorter = session->answered_ttl_ms != 0 && session->answered_ttl_ms < session->ttl_ms;
    return shorter ? session->answered_ttl_ms : session->ttl_ms;
}

struct boot_time lsc_session_local(const struct lsc_core *core)
{
    const struct session *session = &core->session;
    if (!session->dated) {
        return (struct boot_time){0};
    }
    return lease_clock_local(&core->clock, session->deadline);
}

/* S2 */
static void set_deadline(struct lsc_core *core, const struct lsc_call *call, struct cluster_time deadline,
                         struct cluster_time as_of)
{
    struct session *session = &core->session;
    bool heard_before = call != NULL && call->begun_after >= session->dated_by;
    bool later = as_of.ms > session->as_of.ms || (as_of.ms == session->as_of.ms && heard_before);
    bool stricter = as_of.ms == session->as_of.ms && deadline.ms < session->deadline.ms;
    if (!session->dated || later || stricter) {
        session->dated = true;
        session->dated_by = core->answers_count;
        session->deadline = deadline;
        session->as_of = as_of;
        session->loss_told = false;
    }
}

void lsc_session_learn(struct lsc_core *core, struct cluster_time deadline, struct cluster_time as_of)
{
    struct session *session = &core->session;
    if (session->state == SESSION_OPEN && (!session->dated || deadline.ms > session->deadline.ms)) {
        set_deadline(core, NULL, deadline, as_of);
    }
}

static void tell_openers(struct lsc_core *core)
{
    struct lsc_call *next = NULL;
    struct lsc_outcome outcome = {.result = LOCKSTEP_OK, .detail = ""};
    for (struct lsc_call *call = core->lists[CALL_ACQUIRE].first; call != NULL; call = next) {
        next = call->next;
        if (call->waits_for_session) {
            lsc_call_end(core, call, &outcome);
        }
    }
}

static void opened(struct lsc_core *core)
{
    core->session.state = SESSION_OPEN;
    core->session.unheard = false;
    core->session.paired = NULL;
    core->session.pair_sent = false;
    core->session.failure = LOCKSTEP_OK;
    tell_openers(core);
}

void lsc_session_granted(struct lsc_core *core, const struct lsc_call *call, const struct proto_reply *reply)
{
    struct session *session = &core->session;
    if (session->state == SESSION_NONE && call == session->opener) {
        session->id = reply->body.session.session_id;
        session->dated = false;
        opened(core);
    }
    set_deadline(core, call, reply->body.session.deadline, reply->time);
    uint64_t ttl_ms = reply->body.session.ttl_ms;
    if (reply->time.ms >= session->as_of.ms && ttl_ms >= PROTO_TTL_MS_MIN) { /* less is nonsense */
        session->answered_ttl_ms = ttl_ms;
    }
    if (call->sent_at.ms >= session->renewed_from.ms) {
        session->renewed_from = call->sent_at;
        session->renew_at = renewal_after(call->sent_at, lsc_session_ttl_ms(core));
    }
}

void lsc_session_described(struct lsc_core *core, const struct proto_reply *reply)
{
    struct session *session = &core->session;
    const struct proto_session_row *row = &reply->body.session_list.rows[0];
    uint64_t last_id = row->last_request_id < UINT64_MAX / 2 ? row->last_request_id : UINT64_MAX / 2;
    uint64_t first_id = last_id + 1 + lsc_random(core) % ADOPT_SPREAD;
    core->next_id = first_id > core->next_id ? first_id : core->next_id;
    core->floor_limit = last_id > ADOPT_FLOOR_DISTANCE ? last_id - ADOPT_FLOOR_DISTANCE : 0;
    core->floor_limit_until = core->next_id + ADOPT_PATIENCE;
    set_owner(session, row->owner);
    session->lock_delay_ms = row->lock_delay_ms;
    if (row->ttl_ms >= PROTO_TTL_MS_MIN && row->ttl_ms <= PROTO_TTL_MS_MAX && !session->renews) {
        session->ttl_ms = row->ttl_ms;
    }
    opened(core);
}

/* ---- the end ---- */

void lsc_session_lose(struct lsc_core *core, enum lockstep_lost_reason reason)
{
    struct session *session = &core->session;
    if (session->opener != NULL) {
        lsc_call_fail(core, session->opener, LOCKSTEP_SESSION_LOST, "");
    }
    session->state = session->adopted ? SESSION_ENDED : SESSION_NONE;
    session->dated = false;
    session->renew_at = BOOT_NEVER;
    session->lost = reason;
    leave_stray_pair(core);
    core->forgets_ranges = false;
    session->close_result = LOCKSTEP_OK;
    lsc_calls_fail_session(core, LOCKSTEP_SESSION_LOST, core->loss_detail);
}

void lsc_session_refused(struct lsc_core *core, struct boot_time now, int result, const char *detail)
{
    struct session *session = &core->session;
    session->renew_at = boot_after(now, lsc_session_ttl_ms(core) / 12 + 1); /* not at once, if it is refused again */
    session->failure = result;
    (void)snprintf(session->failure_text, sizeof(session->failure_text), "%s",
                   detail[0] == '\0' ? lockstep_result_text(result) : detail);
    session->close_result = result;
    if (lsc_session_is_opening(core)) {
        leave_stray_pair(core);
        lsc_calls_fail_session(core, result, session->failure_text);
    }
}

void lsc_session_closed(struct lsc_core *core, int result)
{
    core->session.state = SESSION_NONE;
    core->session.close_result = result;
    while (core->session.last_release != NULL) { /* a limit has kept it back */
        lsc_call_fail(core, core->session.last_release, LOCKSTEP_UNKNOWN, "");
    }
}
