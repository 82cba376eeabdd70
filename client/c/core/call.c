/* Owns the requests that are under way: their ids, their order, and their end. Never looks into an answer, and calls no
 * other part.
 *
 *  A1  A call is in exactly one list (client_internal.h has its life). Sent calls are in order of id. Ready ones are: what
 *      opens or renews the session; then what is sent again, in order of id. Only what was never sent has no id.
 *  A2  The floor is the id before the smallest one that is given and not answered. So it lies below every request it goes
 *      with (client_core K3), and a wait holds it down for as long as it lasts.
 *  A3  An ended call stays in core->finished, with what its caller will be told, until client_core.c delivers it. */
#include <stdlib.h>
#include <string.h>

#include "client/c/core/client_internal.h"
#include "common/assert.h"
#include "protocol/keys.h"

/* ---- lists ---- */

static void list_insert_before(struct lsc_core *core, enum call_place place, struct lsc_call *call, struct lsc_call *next)
{
    struct call_list *list = &core->lists[place];
    struct lsc_call *prev = next == NULL ? list->last : next->prev;
    call->place = place;
    call->next = next;
    call->prev = prev;
    *(prev == NULL ? &list->first : &prev->next) = call;
    *(next == NULL ? &list->last : &next->prev) = call;
    core->sent_count += place == CALL_SENT;
}

static void list_remove(struct lsc_core *core, struct lsc_call *call)
{
    struct call_list *list = &core->lists[call->place];
    *(call->prev == NULL ? &list->first : &call->prev->next) = call->next;
    *(call->next == NULL ? &list->last : &call->next->prev) = call->prev;
    core->sent_count -= call->place == CALL_SENT;
    call->next = call->prev = NULL;
    if (list->first == NULL) {
        list->limited_since = BOOT_NEVER;
    }
}

/* Among the sent ones, where mostly the end is the place. */
static void insert_sent(struct lsc_core *core, struct lsc_call *call)
{
    struct lsc_call *prev = core->lists[CALL_SENT].last;
    while (prev != NULL && prev->request.id > call->request.id) {
        prev = prev->prev;
    }
    list_insert_before(core, CALL_SENT, call, prev == NULL ? core->lists[CALL_SENT].first : prev->next);
}

void lsc_call_sent(struct lsc_core *core, struct lsc_call *call)
{
    list_remove(core, call);
    insert_sent(core, call);
}

/* A1 */
static void insert_ready(struct lsc_core *core, struct lsc_call *call)
{
    struct lsc_call *next = core->lists[CALL_READY].first;
    LOCKSTEP_ASSERT(call->slot != NULL || call->request.id != 0);
    while (next != NULL && call->slot == NULL && (next->slot != NULL || next->request.id < call->request.id)) {
        next = next->next;
    }
    list_insert_before(core, CALL_READY, call, next);
}

/* The list of a call that was never sent. */
static enum call_place list_of_new(const struct lsc_call *call)
{
    if (lsc_call_changes_grant(call)) {
        return CALL_CHANGE;
    }
    if (call->request.kind == PROTO_LOCK_CANCEL) {
        return CALL_CANCEL;
    }
    if (call->operation->hold == PROTO_HOLD_RETURNS && call->operation->key != PROTO_KEY_NONE) {
        return CALL_RELEASE;
    }
    return call->in_session ? CALL_ACQUIRE : lsc_call_any_node(call) ? CALL_LOCAL : CALL_QUERY;
}

/* ---- making one ---- */

/* A call of kind 0 is never sent. It waits until the session is open (requests.c). */
static const struct proto_operation no_operation = {
    .name = "", .repeat = PROTO_REPEAT_YES, .leader = PROTO_LEADER_ALWAYS};

struct lsc_call *lsc_call_create(struct lsc_core *core, struct boot_time now, const struct proto_request *request,
                                 struct lsc_grant *grant)
{
    struct lsc_call *call = malloc(sizeof(*call) + proto_request_strings_size(request));
    if (call == NULL) {
        return NULL;
    }
    const struct proto_operation *operation = request->kind == 0 ? &no_operation : proto_operation_find(request->kind);
    *call = (struct lsc_call){
        .request = {.kind = request->kind, .stale = request->stale, .body = request->body},
        .operation = operation,
        .in_session = operation->sent_by == PROTO_SESSION,
        .needs_version_3 = request->kind != 0 && proto_needs_version_3(request->kind, &request->body) != NULL,
        .begun = now,
        .begun_after = core->answers_count,
        .due = boot_after(now, core->config.request_timeout_ms),
        .limited_since = BOOT_NEVER,
        .grant = grant,
    };
    proto_request_copy_strings(&call->request, call->bytes);
    if (grant != NULL) {
        grant->references++;
    }
    return call;
}

bool lsc_call_any_node(const struct lsc_call *call)
{
    return !proto_operation_needs_leader(call->operation, call->request.stale);
}

bool lsc_call_changes_grant(const struct lsc_call *call)
{
    const struct proto_operation *operation = call->operation;
    return operation->key != PROTO_KEY_NONE &&
           (operation->hold == PROTO_HOLD_KEEPS || operation->hold == PROTO_HOLD_CHANGES);
}

void lsc_call_begin(struct lsc_core *core, struct lsc_call *call)
{
    call->number = core->calls_begun++;
    if (call->slot != NULL) {
        insert_ready(core, call);
    } else {
        list_insert_before(core, list_of_new(call), call, NULL);
    }
    core->calls_count++;
    core->version_3_calls += call->needs_version_3;
    core->session_calls += call->in_session;
    core->leader_calls += !lsc_call_any_node(call);
    core->calls_due = boot_earlier(core->calls_due, call->due);
    if (call->request.kind == PROTO_LOCK_ACQUIRE) {
        /* However long its wait, it ends when no leader can be reached (due_of()). */
        core->calls_due = boot_earlier(core->calls_due, boot_after(call->begun, core->config.request_timeout_ms));
    }
}

struct lsc_call *lsc_call_background(struct lsc_core *core, struct boot_time now, const struct proto_request *request,
                                     struct lsc_grant *grant, struct lsc_call **slot)
{
    struct lsc_call *call = lsc_call_create(core, now, request, grant);
    if (call != NULL) {
        call->due = BOOT_NEVER;
        call->slot = slot;
        lsc_call_begin(core, call);
    }
    if (slot != NULL) {
        *slot = call;
    }
    return call;
}

/* ---- ending one ---- */

/* A3 */
void lsc_call_finish(struct lsc_core *core, struct lsc_call *call)
{
    if (!call->finished) {
        call->finished = true;
        call->next_finished = NULL;
        *(core->finished_last == NULL ? &core->finished : &core->finished_last->next_finished) = call;
        core->finished_last = call;
    }
}

void lsc_call_tell(struct lsc_core *core, struct lsc_call *call, const struct lsc_outcome *outcome)
{
    call->due = BOOT_NEVER;
    if (call->done == NULL) {
        return;
    }
    call->told = call->done;
    call->done = NULL;
    call->outcome = *outcome;
    call->detail = outcome->detail[0] == '\0' ? NULL : strdup(outcome->detail);
    lsc_call_finish(core, call);
}

/* Its id is never sent again. */
static void id_end(struct lsc_core *core, const struct lsc_call *call)
{
    if (call->in_session && call->request.id != 0) {
        answered_add(&core->answered, call->request.id);
    }
}

static bool is_sibling(const struct lsc_call *call, const struct lsc_call *part)
{
    return call->is_part && part->is_part && call->request.kind == part->request.kind && call->user == part->user;
}

/* A release of several keys stays the last one until each part has ended. @return NULL if none is left. */
static struct lsc_call *next_sibling(const struct lsc_core *core, const struct lsc_call *part)
{
    for (unsigned place = 0; part->is_part && place < CALL_PLACES; place++) {
        for (struct lsc_call *call = core->lists[place].first; call != NULL; call = call->next) {
            if (is_sibling(call, part)) {
                return call;
            }
        }
    }
    return NULL;
}

void lsc_call_end(struct lsc_core *core, struct lsc_call *call, const struct lsc_outcome *outcome)
{
    lsc_call_tell(core, call, outcome);
    list_remove(core, call);
    id_end(core, call);
    call->place = CALL_ENDED;
    core->calls_count--;
    core->version_3_calls -= call->needs_version_3;
    core->session_calls -= call->in_session;
    core->leader_calls -= !lsc_call_any_node(call);
    if (call->slot != NULL) {
        *call->slot = NULL;
    }
    core->session.paired = core->session.paired == call ? NULL : core->session.paired;
    core->session.last_release = core->session.last_release == call ? next_sibling(core, call) : core->session.last_release;
    if (call->grant != NULL) {
        call->grant->extends_pending -= call->counted;
        call->grant->given_up -= call->given_up;
        call->grant->verifying &= !call->verifies;
    }
    lsc_call_finish(core, call);
}

void lsc_call_fail(struct lsc_core *core, struct lsc_call *call, int result, const char *detail)
{
    struct lsc_outcome outcome = {.result = result, .detail = detail};
    lsc_call_end(core, call, &outcome);
}

/* Does with a call what `outcome` means for it; may end it. */
typedef void (*call_visit)(struct lsc_core *core, struct lsc_call *call, const struct lsc_outcome *outcome);

static void visit_all(struct lsc_core *core, call_visit visit, const struct lsc_outcome *outcome)
{
    for (unsigned place = 0; place < CALL_PLACES; place++) {
        struct lsc_call *next = NULL;
        for (struct lsc_call *call = core->lists[place].first; call != NULL; call = next) {
            next = call->next;
            visit(core, call, outcome);
        }
    }
}

static void fail_unsent(struct lsc_core *core, struct lsc_call *call, const struct lsc_outcome *outcome)
{
    if (call->done == NULL || call->place == CALL_SENT || call->ambiguous) {
        return;
    }
    if (call->request.kind == PROTO_LOCK_RELEASE) {
        lsc_call_tell(core, call, outcome); /* it goes on, as when its time is up (call_due.c) */
    } else {
        lsc_call_end(core, call, outcome);
    }
}

void lsc_calls_fail_unsent(struct lsc_core *core, int result, const char *detail)
{
    visit_all(core, fail_unsent, &(struct lsc_outcome){.result = result, .detail = detail});
}

/* It may have been executed before the session ended. Of all that may have been, a value alone outlasts that. */
static bool may_outlast_session(const struct lsc_call *call)
{
    return call->operation->hold == PROTO_HOLD_CHANGES && (call->place == CALL_SENT || call->ambiguous);
}

/* call_due E4. Not if an administrator has ended the session, who wanted just that. */
static bool queues_again(const struct lsc_core *core, const struct lsc_call *call, int result)
{
    const struct session *session = &core->session;
    return call->lasting && call->done != NULL && result == LOCKSTEP_SESSION_LOST && !core->closing &&
           !session->adopted && session->lost != LOCKSTEP_LOST_KILLED;
}

/* As if it had never been sent: what it may have got has ended with the session. */
static void begin_anew(struct lsc_core *core, struct lsc_call *call)
{
    list_remove(core, call);
    id_end(core, call);
    call->request.id = 0;
    call->ambiguous = false;
    call->refusal = LOCKSTEP_OK;
    call->limited_since = BOOT_NEVER;
    list_insert_before(core, list_of_new(call), call, NULL);
}

void lsc_call_unpair(struct lsc_core *core)
{
    struct lsc_call *call = core->session.paired;
    core->session.paired = NULL;
    core->session.pair_sent = false;
    if (call != NULL && call->abandoned) {
        lsc_call_fail(core, call, LOCKSTEP_CANCELLED, "");
    } else if (call != NULL) {
        begin_anew(core, call);
    }
}

static bool is_last_release(const struct lsc_core *core, const struct lsc_call *call)
{
    const struct lsc_call *last = core->session.last_release;
    return call == last || (last != NULL && is_sibling(call, last));
}

unsigned lsc_calls_last_releases(const struct lsc_core *core, const struct lsc_grant *grant)
{
    unsigned count = 0;
    for (unsigned place = 0; place < CALL_PLACES; place++) {
        for (const struct lsc_call *call = core->lists[place].first; call != NULL; call = call->next) {
            count += is_last_release(core, call) && (grant == NULL || call->grant == grant);
        }
    }
    return count;
}

/* An earlier copy of it may have succeeded, together with the close that has ended the session. */
static bool may_have_closed(const struct lsc_core *core, const struct lsc_call *call)
{
    return core->session.close_sent && is_last_release(core, call) && call->ambiguous;
}

static void fail_in_session(struct lsc_core *core, struct lsc_call *call, const struct lsc_outcome *outcome)
{
    if (queues_again(core, call, outcome->result)) {
        if (call->request.id != 0) {
            begin_anew(core, call);
        }
    } else if (call->in_session && (may_outlast_session(call) || may_have_closed(core, call))) {
        lsc_call_fail(core, call, LOCKSTEP_UNKNOWN, outcome->detail);
    } else if (call->in_session) {
        lsc_call_end(core, call, outcome);
    }
}

void lsc_calls_fail_session(struct lsc_core *core, int result, const char *detail)
{
    visit_all(core, fail_in_session, &(struct lsc_outcome){.result = result, .detail = detail});
}

/* What a core that closes still has to see to. */
static bool is_needed_to_close(const struct lsc_core *core, const struct lsc_call *call)
{
    if (!core->closing) {
        return false;
    }
    if (core->keep_session) {
        /* What its callers have let go before is given back. */
        return call->request.kind == PROTO_LOCK_RELEASE || call->request.kind == PROTO_LOCK_CANCEL || call->abandoned;
    }
    /* A session that is being opened has to be known before it can be closed. */
    return call == core->session.opener && (call->place == CALL_SENT || call->ambiguous);
}

static void fail_at_close(struct lsc_core *core, struct lsc_call *call, const struct lsc_outcome *outcome)
{
    if (core->closing && core->session.awaits_release && is_last_release(core, call)) {
        return;
    }
    if (is_needed_to_close(core, call)) {
        lsc_call_tell(core, call, outcome);
    } else {
        lsc_call_end(core, call, outcome);
    }
}

void lsc_calls_fail_all(struct lsc_core *core, int result)
{
    visit_all(core, fail_at_close, &(struct lsc_outcome){.result = result, .detail = "the client was closed"});
}

/* ---- ids ---- */

uint64_t lsc_calls_floor(const struct lsc_core *core)
{
    uint64_t smallest = core->next_id;
    for (const struct lsc_call *at = core->lists[CALL_READY].first; at != NULL; at = at->next) {
        if (at->request.id != 0 && at->request.id < smallest) {
            smallest = at->request.id;
        }
        if (at->slot == NULL) {
            break; /* A1 */
        }
    }
    const struct lsc_call *sent = core->lists[CALL_SENT].first;
    if (sent != NULL && sent->request.id < smallest) {
        smallest = sent->request.id;
    }
    for (const struct lsc_call *at = core->lists[CALL_DELAYED].first; at != NULL; at = at->next) {
        if (at->request.id != 0 && at->request.id < smallest) {
            smallest = at->request.id;
        }
    }
    return smallest - 1;
}

unsigned lsc_call_window(const struct lsc_call *call)
{
    bool makes_room = call->operation->hold == PROTO_HOLD_RETURNS;
    return makes_room ? CALL_WINDOW_URGENT : CALL_WINDOW_MAX;
}

uint64_t lsc_window_used(struct lsc_core *core)
{
    uint64_t floor = lsc_calls_floor(core);
    answered_trim(&core->answered, floor);
    return core->next_id - 1 - floor - (core->forgets_ranges ? core->answered.ids : 0);
}

bool lsc_call_is_behind(const struct lsc_call *call)
{
    return call->request.id == 0 && call->grant != NULL && call->grant->given_up > 0 &&
           call->request.kind != PROTO_LOCK_RELEASE;
}

/* Ids of what is in no session only name the answer. They come from far above, so that they take no room between the floor
 * and the session's next id: a wait of hours would otherwise fill the window with pings. */
uint64_t lsc_other_id(struct lsc_core *core)
{
    LOCKSTEP_ASSERT(core->next_id < CALL_OTHER_IDS);
    return CALL_OTHER_IDS + core->other_ids_count++;
}

struct lsc_call *lsc_call_find_sent(struct lsc_core *core, uint64_t id)
{
    struct lsc_call *call = core->lists[CALL_SENT].first;
    while (call != NULL && call->request.id < id) {
        call = call->next;
    }
    return call != NULL && call->request.id == id ? call : NULL;
}

/* ---- asking again ---- */

/* Its caller was told already, and nothing depends on its answer: done now, it would only surprise. @return whether it is so. */
static bool end_unwanted(struct lsc_core *core, struct lsc_call *call)
{
    if (call->done != NULL || call->in_session || call->verifies || call->slot != NULL) {
        return false;
    }
    lsc_call_fail(core, call, LOCKSTEP_UNKNOWN, "");
    return true;
}

void lsc_call_again(struct lsc_core *core, struct lsc_call *call)
{
    if (end_unwanted(core, call)) {
        return;
    }
    list_remove(core, call);
    insert_ready(core, call);
}

void lsc_call_delay(struct lsc_core *core, struct boot_time now, struct lsc_call *call, uint64_t wait_ms)
{
    if (end_unwanted(core, call)) {
        return;
    }
    list_remove(core, call);
    call->retry_at = boot_after(now, wait_ms < CALL_RETRY_MS_MAX ? wait_ms : CALL_RETRY_MS_MAX);
    list_insert_before(core, CALL_DELAYED, call, NULL);
    core->calls_due = boot_earlier(core->calls_due, call->retry_at);
}

/* Whether sending it twice does what sending it once does (client_core K5). */
static bool is_repeatable(const struct lsc_call *call)
{
    enum proto_repeat repeat = call->operation->repeat;
    return repeat == PROTO_REPEAT_YES ||
           (repeat == PROTO_REPEAT_TOKEN && call->request.body.force_release.token != 0);
}

bool lsc_calls_are_repeatable(const struct lsc_core *core)
{
    const struct lsc_call *call = core->lists[CALL_SENT].first;
    while (call != NULL && is_repeatable(call) && !lsc_call_any_node(call)) {
        call = call->next;
    }
    return call == NULL;
}

bool lsc_call_ambiguous(struct lsc_core *core, struct lsc_call *call)
{
    call->ambiguous = true;
    if (is_repeatable(call)) {
        return true;
    }
    lsc_call_fail(core, call, LOCKSTEP_UNKNOWN, "");
    return false;
}

static void fail_verification(struct lsc_core *core, struct lsc_call *call, const struct lsc_outcome *outcome)
{
    if (call->verifies) {
        lsc_call_end(core, call, outcome);
    }
}

void lsc_calls_disconnected(struct lsc_core *core)
{
    struct lsc_call *prev = NULL;
    /* The next node must see the session's secret first, or access rules may deny them. */
    visit_all(core, fail_verification, &(struct lsc_outcome){.result = LOCKSTEP_UNKNOWN, .detail = ""});
    for (struct lsc_call *call = core->lists[CALL_SENT].last; call != NULL; call = prev) {
        prev = call->prev;
        if (lsc_call_ambiguous(core, call)) {
            lsc_call_again(core, call);
        }
    }
}
