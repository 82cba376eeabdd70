/* Owns which formation of the cluster this client belongs to, and finds out whether its endpoints belong to several.
 *
 * Nodes that were started without each other in `peers` are clusters of their own. If they have the same name, only
 * the formation id tells them apart, and each of them grants the same lock.
 *
 *  F1  A client belongs to the first formation that a node names, and sends no request to a node that names another. If a
 *      formation continues this one after a restore, the client belongs to that one, and its session is lost.
 *  F2  Id 0 means "not known" and conflicts with nothing. Only two known ids that differ are a conflict: an endpoint
 *      that the node's list of members lacks may be another name of a member.
 *  F3  The first acquire gives no lock while such an endpoint has not said its formation, but for COMPARE_MS at most. If
 *      it names another formation, every acquire that is under way ends with WRONG_CLUSTER, and the next one asks again.
 *  F4  A node greets clients before its cluster is formed, and grants locks afterwards. So if a lock comes from a node
 *      that has not named its formation, that node is asked first. At feature level 1 it still does not know.
 *
 *    idle -- acquire --> wanted -- formation known, or F4 --> asking -- all have answered, or COMPARE_MS --> settled
 *     ^                                                         |                                               |
 *     +------------------------------------ another formation --+-----------------------------------------------+ */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/c/core/client_internal.h"
#include "common/assert.h"

enum { COMPARE_MS = 100 };

/* F2 */
static bool differ(uint64_t one, uint64_t other)
{
    return one != 0 && other != 0 && one != other;
}

bool lsc_formation_admits(const struct lsc_core *core, uint64_t formation_id)
{
    return !differ(core->formation.id, formation_id);
}

void lsc_formation_ids(const struct lsc_core *core, uint64_t *ret_id, uint64_t *ret_replaced_id)
{
    *ret_id = core->formation.id;
    *ret_replaced_id = core->formation.replaced_id;
}

/* ---- grants that are held back ---- */

/* The reply lives until the next message. That of a grant points to nothing. */
static void keep_reply(struct lsc_call *call)
{
    if (call->kept_reply == NULL && call->outcome.reply != NULL) {
        call->kept_reply = malloc(sizeof(*call->kept_reply));
        if (call->kept_reply != NULL) {
            *call->kept_reply = *call->outcome.reply;
        }
        call->outcome.reply = call->kept_reply;
    }
}

bool lsc_formation_holds_back(struct lsc_core *core, struct lsc_call *call)
{
    struct formation *formation = &core->formation;
    const struct lsc_hold *hold = call->told == NULL ? NULL : call->outcome.hold;
    bool may_be_new = formation->state == FORMATION_WANTED && core->route.version >= 2; /* F4 */
    if ((formation->state != FORMATION_ASKING && !may_be_new) || hold == NULL || hold->told) {
        return false;
    }
    keep_reply(call);
    call->finished = false;
    call->next_finished = formation->held;
    formation->held = call;
    return true;
}

static void give(struct lsc_core *core, struct lsc_call **at)
{
    struct lsc_call *call = *at;
    *at = call->next_finished;
    lsc_call_finish(core, call);
}

/* In the order of their grants; the list has the last one first. */
static void give_all(struct lsc_core *core)
{
    struct lsc_call *in_order = NULL;
    while (core->formation.held != NULL) {
        struct lsc_call *call = core->formation.held;
        core->formation.held = call->next_finished;
        call->next_finished = in_order;
        in_order = call;
    }
    while (in_order != NULL) {
        give(core, &in_order);
    }
    core->formation.due = BOOT_NEVER;
}

void lsc_formation_give_lost(struct lsc_core *core)
{
    struct lsc_call **at = &core->formation.held;
    while (*at != NULL) {
        if ((*at)->outcome.hold->told) {
            give(core, at);
        } else {
            at = &(*at)->next_finished;
        }
    }
}

/* Its caller gets `result` instead of the lock, which is given back. */
static void revoke(struct lsc_core *core, struct boot_time now, struct lsc_call *call, int result,
                   const char *detail)
{
    lsc_hold_drop(core, now, call->outcome.hold);
    call->outcome.hold = NULL;
    call->outcome.result = result;
    free(call->detail);
    call->detail = strdup(detail);
}

void lsc_formation_revoke(struct lsc_core *core, struct boot_time now, int result, const char *detail)
{
    for (struct lsc_call *call = core->formation.held; call != NULL; call = call->next_finished) {
        revoke(core, now, call, result, detail);
    }
    give_all(core);
}

bool lsc_formation_cancel(struct lsc_core *core, struct boot_time now, struct lsc_call *call)
{
    struct lsc_call **at = &core->formation.held;
    while (*at != NULL && *at != call) {
        at = &(*at)->next_finished;
    }
    if (*at == NULL) {
        return false;
    }
    revoke(core, now, call, LOCKSTEP_CANCELLED, "");
    give(core, at);
    return true;
}

/* ---- what nodes say ---- */

/* Answers that are still to come count no more. */
static void stop_asking(struct formation *formation)
{
    formation->round++;
    formation->pending = 0;
    formation->state = FORMATION_IDLE;
}

bool lsc_formation_follow(struct lsc_core *core, struct boot_time now, uint64_t formation_id,
                          uint64_t replaced_id)
{
    struct formation *formation = &core->formation;
    if (formation->id == 0 || formation->id != replaced_id || !differ(formation->id, formation_id)) {
        return false;
    }
    lsc_formation_revoke(core, now, LOCKSTEP_SESSION_LOST, "the cluster was restored from a backup");
    if (core->session.state == SESSION_OPEN || core->session.adopted) {
        lsc_grants_lose_all(core, GRANT_ENDED, LOCKSTEP_LOST_ENDED);
        lsc_session_lose(core, LOCKSTEP_LOST_ENDED);
    }
    stop_asking(formation);
    formation->id = formation_id;
    formation->replaced_id = replaced_id;
    formation->members = 0;
    return true;
}

static bool is_listed(const struct proto_hello_reply *hello, const char *address)
{
    size_t size = strlen(address);
    for (uint32_t i = 0; i < hello->members_count; i++) {
        if (hello->members[i].size == size && memcmp(hello->members[i].data, address, size) == 0) {
            return true;
        }
    }
    return false;
}

static void add_member(struct lsc_core *core, const char *address)
{
    for (unsigned i = 0; i < core->route.configured_count; i++) {
        if (strcmp(core->route.addresses[i], address) == 0) {
            core->formation.members |= UINT32_C(1) << i;
        }
    }
}

void lsc_formation_join(struct lsc_core *core, const struct proto_hello_reply *hello)
{
    struct formation *formation = &core->formation;
    LOCKSTEP_ASSERT(lsc_formation_admits(core, hello->formation_id)); /* F1 */
    if (hello->formation_id == 0) {
        return;
    }
    formation->id = hello->formation_id;
    formation->replaced_id = hello->replaced_formation_id;
    add_member(core, core->route.target);
    for (unsigned i = 0; i < core->route.configured_count; i++) {
        if (is_listed(hello, core->route.addresses[i])) {
            formation->members |= UINT32_C(1) << i;
        }
    }
}

/* ---- asking the other endpoints: F3 ---- */

void lsc_formation_want(struct lsc_core *core)
{
    if (core->formation.state == FORMATION_IDLE && !core->config.pinned) {
        core->formation.state = FORMATION_WANTED;
    }
}

static void greet(struct lsc_core *core, const char *address)
{
    core->formation.pending++;
    core->output.greet(core->output.ctx, address, core->formation.round);
}

static void ask(struct lsc_core *core)
{
    struct formation *formation = &core->formation;
    formation->round++;
    formation->pending = 0;
    formation->state = FORMATION_ASKING;
    if (formation->id == 0) {
        greet(core, core->route.target); /* F4 */
        return;
    }
    for (unsigned i = 0; i < core->route.configured_count; i++) {
        if ((formation->members & (UINT32_C(1) << i)) == 0) {
            greet(core, core->route.addresses[i]);
        }
    }
}

void lsc_formation_settle(struct lsc_core *core, struct boot_time now)
{
    struct formation *formation = &core->formation;
    bool can_ask = formation->id != 0 || formation->held != NULL;
    if (formation->state == FORMATION_WANTED && can_ask && !core->closing) {
        ask(core);
    }
    if (formation->state != FORMATION_ASKING) {
        return;
    }
    if (formation->held != NULL) {
        formation->due = boot_earlier(formation->due, boot_after(now, COMPARE_MS));
    }
    if (formation->pending == 0 || boot_reached(now, formation->due)) {
        formation->state = FORMATION_SETTLED;
        give_all(core);
    }
}

void lsc_formation_greeted(struct lsc_core *core, struct boot_time now, const struct lsc_greeting *greeting)
{
    struct formation *formation = &core->formation;
    char detail[DETAIL_BYTES];
    if (greeting->round != formation->round || formation->pending == 0) {
        return;
    }
    formation->pending--;
    if (formation->id == 0 && greeting->formation_id != 0) {
        formation->id = greeting->formation_id;
        formation->replaced_id = greeting->replaced_formation_id;
        formation->state = FORMATION_WANTED; /* now the others can be asked */
        add_member(core, greeting->address);
        return;
    }
    bool is_old = greeting->formation_id == formation->replaced_id; /* a node that missed the restore */
    if (lsc_formation_follow(core, now, greeting->formation_id, greeting->replaced_formation_id) || is_old ||
        lsc_formation_admits(core, greeting->formation_id)) {
        return;
    }
    (void)snprintf(detail, sizeof(detail),
                   "the endpoints belong to different clusters: %.255s to formation %" PRIu64
                   ", others to %" PRIu64 "; compare the nodes' `peers`",
                   greeting->address, greeting->formation_id, formation->id);
    stop_asking(formation);
    lsc_formation_revoke(core, now, LOCKSTEP_WRONG_CLUSTER, detail);
    lsc_acquires_abandon(core, now, false, LOCKSTEP_WRONG_CLUSTER, detail);
}
