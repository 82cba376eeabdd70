/* Checks min_hold, in cluster time and in true time.
 *
 *   rule min-hold  a key is not granted before the min_hold of its last grant is over, unless an
 *                  administrator has opened it */
#include <inttypes.h>
#include <string.h>

#include "tests/sim/oracle.h"

/* The grants that an opening causes come before its answer. */
void oracle_note_opened(struct sim *sim, uint64_t index)
{
    struct sim_oracle *oracle = sim->oracle;
    for (size_t i = 0; i < oracle->effects.count; i++) {
        const struct fsm_effect *effect = &oracle->effects.list[i];
        if (effect->kind != FSM_REPLY || effect->reply.status != PROTO_STATUS_OK) {
            continue;
        }
        const struct fsm_command *command = &oracle->commands[effect->command_index];
        const struct proto_force_release *force = &command->body.force_release;
        if (command->kind == PROTO_FORCE_RELEASE && force->opens) {
            struct oracle_key *key = &oracle->keys[oracle_key(oracle, force->key)];
            key->min_hold.opened = true;
            key->opened_index = index;
            sim->counts.opened++;
        }
    }
}

static void check_over(struct sim *sim, const struct oracle_key *key)
{
    uint64_t time_ms = oracle_lies(sim, "min-hold-cluster-time") ? 0 : sim->oracle->time_ms;
    if (time_ms < key->min_hold.until_ms) {
        sim_violation(sim, "min-hold", "%.*s is granted %" PRIu64 " ms before its min_hold is over",
                      (int)key->bytes, key->name, key->min_hold.until_ms - time_ms);
    }
    if (key->min_hold.sent_us == 0) {
        return;
    }
    uint64_t ms = oracle_lies(sim, "min-hold-true-time") ? UINT32_MAX : key->min_hold.ms;
    if (oracle_too_early(sim, key->min_hold.sent_us, ms)) {
        sim_violation(sim, "min-hold",
                      "%.*s is granted %" PRIu64 " us after a min_hold of %" PRIu64 " ms was sent",
                      (int)key->bytes, key->name, sim->now_us - key->min_hold.sent_us, ms);
    }
}

void oracle_min_hold_granted(struct sim *sim, uint64_t index, struct oracle_key *key,
                             const struct oracle_wait *wish)
{
    struct sim_oracle *oracle = sim->oracle;
    if (key->min_hold.ms != 0 && !key->min_hold.opened) {
        check_over(sim, key);
    }
    key->min_hold.ms = wish->min_hold_ms;
    key->min_hold.until_ms = wish->min_hold_ms == 0 ? 0 : oracle->time_ms + wish->min_hold_ms;
    key->min_hold.sent_us = oracle_sent_us(oracle, wish->session, wish->request);
    key->min_hold.opened = key->opened_index == index; /* the judge knows which came first */
    sim->counts.min_holds += wish->min_hold_ms != 0;
}

/* The judge also knows whether a lock-delay still runs. */
bool oracle_returns(struct sim_oracle *oracle, const struct oracle_wait *wait)
{
    const struct oracle_key *key = &oracle->keys[wait->keys[0]];
    if (wait->keys_count > 1 || key->min_hold.ms == 0) {
        return false;
    }
    const struct oracle_token *last = oracle_token(oracle, key->last_token);
    const struct oracle_session *before = oracle_session(oracle, last->session);
    const struct oracle_session *now = oracle_session(oracle, wait->session);
    return before->end_reason == PROTO_END_EXPIRED &&
           memcmp(before->digest, now->digest, sizeof now->digest) == 0;
}
