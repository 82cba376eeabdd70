/* What the state knows of identities, and the stored access rules. The state machine enforces only
 * quotas. The leader checks rules and passwords in admission, with what it reads here. Pointers
 * live until the next fsm_apply(). */
#ifndef LOCKSTEP_RAFT_FSM_ACCESS_STATE_H
#define LOCKSTEP_RAFT_FSM_ACCESS_STATE_H

#include "common/tree.h"
#include "protocol/quotas.h"
#include "raft_fsm/fsm.h"

/* The rules that decide, and those that are only tried. */
enum fsm_rules_slot { FSM_RULES_APPLIED, FSM_RULES_OBSERVED, FSM_RULES_SLOTS };

struct fsm_rules {
    uint64_t version; /* of the change that stored them; 0: there are none */
    uint8_t *file;
    uint32_t file_bytes;
};

struct fsm_password {
    uint64_t id;
    uint64_t until_ms; /* cluster time; UINT64_MAX: no end; 0: it has ended (access_change C3) */
    uint8_t digest[PROTO_PASSWORD_DIGEST_BYTES];
};

struct fsm_identity {
    struct tree_node node;
    struct tree_node stored_node; /* if `stored` */
    bool stored;                  /* identity I2 */
    bool listed[FSM_RULES_SLOTS];
    struct proto_quotas quotas; /* of the applied rules */
    uint64_t password_version;  /* of the change that added the newest password */
    uint32_t passwords_count;
    struct fsm_password passwords[FSM_PASSWORDS_MAX]; /* the newest first */
    uint64_t sessions_count, grants_count, waits_count;
    uint64_t closed_count, bytes_count; /* quota Q4, Q5 */
    char name[]; /* terminated */
};

/* Grows with each change of rules or passwords, also when a password ends. */
uint64_t fsm_access_version(const struct fsm *fsm);
const struct fsm_rules *fsm_rules(const struct fsm *fsm, enum fsm_rules_slot slot);
/* NULL if it uses nothing and is in no rules. */
const struct fsm_identity *fsm_identity_find(const struct fsm *fsm, struct proto_bytes name);

/* The table of access.apply is a series of rows in order of name, each an array: [name, quota …]. */
enum { FSM_ACCESS_TABLE_BYTES_MAX = PROTO_RULES_BYTES_MAX + PROTO_RULES_IDENTITIES_MAX * 80 };
void fsm_access_table_add(struct proto_buffer *table, const char *name, const struct proto_quotas *quotas);
/* The feature level that its quotas need; 0 if it is malformed. */
unsigned fsm_access_table_level(struct proto_bytes table);

struct fsm_session_view {
    uint64_t id; /* 0: there is no such session, or it is not alive */
    uint64_t ttl_ms;
    const uint8_t *digest;
    const struct fsm_identity *identity; /* may be NULL */
    uint64_t grants_count;
    struct proto_bytes owner;
};
/* The session with `id`; if that is 0, the one with `digest`, which may be NULL. */
struct fsm_session_view fsm_session_view(const struct fsm *fsm, uint64_t id, const uint8_t *digest);
/* Whether the session has a live grant of the lock. */
bool fsm_session_holds(struct fsm *fsm, uint64_t session_id, struct proto_bytes key);

/* The quota that a new session, value or acquire would exceed now; else PROTO_QUOTAS_COUNT.
 * @param identity  NULL: one without sessions. */
enum proto_quota fsm_quota_of_open(const struct fsm *fsm, const struct fsm_identity *identity,
                                   const struct proto_quotas *quotas, const struct proto_session_open *open);
enum proto_quota fsm_quota_of_value(const struct fsm *fsm, const struct fsm_identity *identity,
                                    const struct proto_quotas *quotas, enum proto_kind kind,
                                    const union proto_request_body *body);
enum proto_quota fsm_quota_of_acquire(struct fsm *fsm, const struct fsm_identity *identity,
                                      const struct proto_quotas *quotas, uint64_t session_id,
                                      const struct proto_lock_acquire *acquire);

#endif
