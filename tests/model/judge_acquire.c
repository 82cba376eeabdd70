/* Judges an acquire and its grants, at once or from the queue. */
#include <inttypes.h>
#include <string.h>

#include "common/assert.h"
#include "protocol/keys.h"
#include "tests/model/judge_state.h"

/* ---- a grant, at once or from the queue ---- */

struct wish {
    unsigned key;
    uint64_t session, ttl_ms;
    int mode;
    uint32_t permits, limit;
    uint64_t min_hold_ms;
};

/* The judge takes everything that a command ends away at once; the state machine may do it grant by grant, and let a
 * waiter join the period before its last holder has gone. Both are right. */
static bool fence_fits(const struct judge *judge, const struct wish *wish, uint64_t token, uint64_t fence)
{
    for (unsigned i = 0; i < judge->grants_count && wish->mode != PROTO_MODE_EXCLUSIVE; i++) {
        if (judge->grants[i].key == wish->key) {
            return fence == judge->grants[i].fence;
        }
    }
    return fence == token || (wish->mode != PROTO_MODE_EXCLUSIVE && fence == judge->fences_left[wish->key]);
}

static const char *judge_grant(struct judge *judge, const struct wish *wish, const struct proto_reply *reply)
{
    const struct proto_grant_reply *grant = &reply->body.grant;
    struct j_session *session = j_session(judge, wish->session);
    if (!j_alive(judge, session)) {
        return j_wrong(judge, "J2: token %" PRIu64 " was granted to a dead session", grant->token);
    }
    if (!j_admits(judge, wish->key, wish->mode, wish->permits, wish->limit)) {
        return j_wrong(judge, "J2: token %" PRIu64 " on %s conflicts with a holder", grant->token, judge->keys[wish->key]);
    }
    if (j_in_min_hold(judge, wish->key)) {
        return j_wrong(judge, "J10: %s was granted during its min_hold", judge->keys[wish->key]);
    }
    if (grant->token <= judge->last_token) {
        return j_wrong(judge, "J3: token %" PRIu64 " after %" PRIu64, grant->token, judge->last_token);
    }
    if (!fence_fits(judge, wish, grant->token, grant->fence)) {
        return j_wrong(judge, "J3: token %" PRIu64 " has fence %" PRIu64, grant->token, grant->fence);
    }
    uint64_t own = wish->ttl_ms == 0 ? J_NEVER : judge->time_ms + wish->ttl_ms;
    uint64_t deadline = own < session->deadline_ms ? own : session->deadline_ms;
    if (grant->deadline.ms != deadline || grant->holds != 1) {
        return j_wrong(judge, "J9: token %" PRIu64 " until %" PRIu64 " instead of %" PRIu64, grant->token,
                     grant->deadline.ms, deadline);
    }
    judge->last_token = grant->token;
    judge->delays[wish->key].until_ms = 0;
    if (wish->min_hold_ms != 0) {
        judge->min_holds_until_ms[wish->key] = judge->time_ms + wish->min_hold_ms;
        judge->closing_tokens[wish->key] = grant->token;
    }
    LOCKSTEP_ASSERT(judge->grants_count < J_GRANTS);
    judge->grants[judge->grants_count++] = (struct j_grant){.key = wish->key,
                                                            .session = wish->session,
                                                            .token = grant->token,
                                                            .fence = grant->fence,
                                                            .own_deadline_ms = own,
                                                            .mode = wish->mode,
                                                            .permits = wish->permits,
                                                            .limit = wish->limit,
                                                            .holds = 1};
    return NULL;
}

/* One for each key (judge J11). The answer names the first token. */
const char *judge_grants(struct judge *judge, const struct j_waiter *request, const struct proto_reply *reply)
{
    struct proto_reply each = *reply;
    const char *bad = NULL;
    for (unsigned i = 0; i < request->keys_count && bad == NULL; i++) {
        struct wish wish = {request[i].key,   request->session, request->ttl_ms,     request->mode,
                            request->permits, request->limit,   request->min_hold_ms};
        bad = judge_grant(judge, &wish, &each);
        each.body.grant.fence = ++each.body.grant.token;
    }
    return bad;
}

/* ---- acquire ---- */

static struct wish wish_of(struct judge *judge, const struct fsm_command *command)
{
    const struct proto_lock_acquire *acquire = &command->body.lock_acquire;
    return (struct wish){j_key(judge, acquire->key), command->session_id,         acquire->ttl_ms,
                         (int)acquire->mode,         acquire->permits, acquire->limit, acquire->min_hold_ms};
}

/* The request as it would wait, behind the last waiter. It is not counted yet. */
static const struct j_waiter *request_of(struct judge *judge, const struct fsm_command *command)
{
    const struct proto_lock_acquire *acquire = &command->body.lock_acquire;
    uint64_t deadline = acquire->wait_ms == PROTO_WAIT_FOREVER ? J_NEVER : judge->time_ms + acquire->wait_ms;
    struct proto_keys keys;
    proto_acquire_keys(acquire, &keys);
    LOCKSTEP_ASSERT(judge->waiters_count + keys.count <= J_WAITERS);
    for (uint32_t i = 0; i < keys.count; i++) {
        judge->waiters[judge->waiters_count + i] = (struct j_waiter){
            j_key(judge, keys.list[i]), command->session_id, command->request_id, deadline, acquire->ttl_ms,
            (int)acquire->mode, acquire->permits, acquire->limit, acquire->min_hold_ms, keys.count};
    }
    return &judge->waiters[judge->waiters_count];
}

static bool joins(const struct j_grant *grant, const struct wish *wish)
{
    bool same = grant->mode == wish->mode && grant->permits == wish->permits && grant->limit == wish->limit;
    return same || (grant->mode == PROTO_MODE_EXCLUSIVE && wish->mode == PROTO_MODE_SHARED);
}

static bool limit_conflicts(const struct judge *judge, const struct wish *wish)
{
    for (unsigned i = 0; i < judge->grants_count && wish->limit != 0; i++) {
        const struct j_grant *grant = &judge->grants[i];
        if (grant->key == wish->key && grant->limit != 0 && grant->limit != wish->limit) {
            return true;
        }
    }
    for (unsigned i = 0; i < judge->waiters_count && wish->limit != 0; i++) {
        const struct j_waiter *waiter = &judge->waiters[i];
        if (waiter->key == wish->key && waiter->limit != 0 && waiter->limit != wish->limit) {
            return true;
        }
    }
    return false;
}

/* A reentrant request of a session that holds the key. */
static const char *judge_join(struct judge *judge, const struct wish *wish, const struct proto_reply *reply)
{
    if (reply->status == PROTO_STATUS_MODE_CONFLICT) {
        for (unsigned i = 0; i < judge->grants_count; i++) {
            const struct j_grant *grant = &judge->grants[i];
            if (grant->key == wish->key && grant->session == wish->session && !joins(grant, wish)) {
                return NULL;
            }
        }
        return j_wrong(judge, "J4: MODE_CONFLICT without one");
    }
    struct j_grant *grant = reply->status == PROTO_STATUS_OK ? j_grant(judge, reply->body.grant.token) : NULL;
    if (grant == NULL || grant->key != wish->key || grant->session != wish->session || !joins(grant, wish)) {
        return j_wrong(judge, "J2: a reentrant acquire did not join the grant that its session has");
    }
    grant->holds++;
    if (wish->ttl_ms != 0 && grant->own_deadline_ms != J_NEVER &&
        judge->time_ms + wish->ttl_ms > grant->own_deadline_ms) {
        grant->own_deadline_ms = judge->time_ms + wish->ttl_ms;
    }
    const struct proto_grant_reply *said = &reply->body.grant;
    if (said->holds != grant->holds || said->fence != grant->fence ||
        said->deadline.ms != j_grant_deadline(judge, grant)) {
        return j_wrong(judge, "J9: a joined grant says holds=%" PRIu32 " until=%" PRIu64, said->holds, said->deadline.ms);
    }
    return NULL;
}

static bool holds_key(struct judge *judge, const struct wish *wish)
{
    for (unsigned i = 0; i < judge->grants_count; i++) {
        if (judge->grants[i].key == wish->key && judge->grants[i].session == wish->session &&
            j_grant_alive(judge, &judge->grants[i])) {
            return true;
        }
    }
    return false;
}

const char *judge_acquire(struct judge *judge, const struct fsm_command *command,
                          const struct proto_reply *reply)
{
    const struct proto_lock_acquire *acquire = &command->body.lock_acquire;
    struct wish wish = wish_of(judge, command);
    struct j_session *session = j_session(judge, command->session_id);
    if (acquire->reentrant && holds_key(judge, &wish)) {
        return judge_join(judge, &wish, reply);
    }
    if (limit_conflicts(judge, &wish)) {
        return reply->status == PROTO_STATUS_LIMIT_MISMATCH ? NULL : j_wrong(judge, "J4: another limit was let in");
    }
    const struct j_waiter *request = request_of(judge, command);
    bool delayed = j_delayed(judge, wish.key) && !j_in_min_hold(judge, wish.key) && request->keys_count == 1;
    bool returns = delayed && memcmp(judge->delays[wish.key].digest, session->digest, PROTO_DIGEST_BYTES) == 0;
    bool free_for_it = returns || j_has_turn(judge, request);
    if (reply->status == PROTO_STATUS_OK) {
        const char *bad = judge_grants(judge, request, reply);
        if (bad == NULL && !free_for_it) {
            return j_wrong(judge, "J2: %s was granted past the queue or a delay", judge->keys[wish.key]);
        }
        return bad;
    }
    if (free_for_it) {
        return j_wrong(judge, "J4: %s was refused (%s) to session %" PRIu64 ", mode %d, wait %" PRIu64
                     ", although nothing stood in the way%s", judge->keys[wish.key], proto_status_name(reply->status),
                     wish.session, wish.mode, acquire->wait_ms, returns ? ": its own delay" : "");
    }
    enum proto_status expected = acquire->wait_ms == 0 ? PROTO_STATUS_HELD : PROTO_STATUS_QUEUED;
    if (reply->status != expected) {
        return j_wrong(judge, "J4: status %s", proto_status_name(reply->status));
    }
    judge->waiters_count += expected == PROTO_STATUS_QUEUED ? request->keys_count : 0;
    return NULL;
}
