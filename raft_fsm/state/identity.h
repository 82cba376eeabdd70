/* What the files about identities share with the rest of the state machine. Private to raft_fsm/. */
#ifndef LOCKSTEP_RAFT_FSM_STATE_IDENTITY_H
#define LOCKSTEP_RAFT_FSM_STATE_IDENTITY_H

#include "protocol/cursor.h"
#include "raft_fsm/access_state.h"

struct answer;
struct call;
struct session;
struct waiter;

struct fsm_access {
    uint64_t version;
    struct fsm_rules rules[FSM_RULES_SLOTS];
    struct tree identities; /* by name */
    struct tree stored;     /* those in the image of the globals */
    uint64_t due_ms;        /* when the next password ends; UINT64_MAX: never */
};

/* ---- identity.c ---- */

void fsm_access_init(struct fsm *fsm);
void fsm_access_done(struct fsm *fsm);
/* Find or create it. The caller gives it a session, or calls fsm_identity_settle(). */
struct fsm_identity *fsm_identity_get(struct fsm *fsm, struct proto_bytes name);
/* Empty for NULL. */
struct proto_bytes fsm_identity_name(const struct fsm_identity *identity);
/* After a change of it. May free it. */
void fsm_identity_settle(struct fsm *fsm, struct fsm_identity *identity);
/* The next stored identity, the first after NULL; NULL at the end. */
struct fsm_identity *fsm_identity_next_stored(const struct fsm *fsm, const struct fsm_identity *after);
/* For a session without grants and waits. An empty name is none. */
void fsm_identity_join(struct fsm *fsm, struct session *session, struct proto_bytes name);
void fsm_identity_leave(struct fsm *fsm, struct session *session);
/* Count the waiter for its session and identity, `times` times, modulo 2^64. */
void fsm_identity_count_wait(struct session *session, const struct waiter *waiter, uint64_t times);
/* @return NULL, or the rule that is broken. */
const char *fsm_identities_broken(struct fsm *fsm);
uint64_t fsm_query_identities(const struct fsm *fsm, const struct proto_identity_list *body,
                              struct proto_rows *rows, struct proto_reply *ret_reply);

/* ---- access_change.c ---- */

void fsm_access_apply(struct fsm *fsm, const struct call *call, struct answer *ret);
void fsm_access_password(struct fsm *fsm, const struct call *call, struct answer *ret);
void fsm_passwords_expire(struct fsm *fsm);
void fsm_rules_store(struct fsm *fsm, enum fsm_rules_slot slot, uint64_t version, struct proto_bytes file);

/* ---- access_image.c ---- */

struct fsm_access_row {
    struct proto_bytes name;
    struct proto_quotas quotas;
};
/* Replace `row` by the next one, whose name must be greater. @return false on an error. */
bool fsm_access_row_read(struct cursor *in, struct fsm_access_row *row);
void fsm_access_image(const struct fsm *fsm, struct proto_buffer *out);
void fsm_access_restore(struct fsm *fsm, struct cursor *in);
/* Copy rules, quotas and passwords into a state without sessions. */
void fsm_access_inherit(struct fsm *next, const struct fsm *fsm);

/* ---- quota.c: the first three return false after they have filled `ret` ---- */

bool fsm_quota_admits_open(struct fsm *fsm, const struct call *call, struct answer *ret);
bool fsm_quota_admits_acquire(struct fsm *fsm, const struct call *call, struct answer *ret);
bool fsm_quota_admits_value(struct fsm *fsm, const struct call *call, struct answer *ret);
/* The TTL that a renewal gets, and the lock-delay that a resumed session gets. */
uint64_t fsm_quota_ttl(const struct session *session, uint64_t ttl_ms);
uint64_t fsm_quota_lock_delay(const struct fsm *fsm, const struct session *session, uint64_t lock_delay_ms);
/* What a value counts for bytes-max. */
uint64_t fsm_value_cost(uint32_t key_bytes, uint32_t value_bytes);

#endif
