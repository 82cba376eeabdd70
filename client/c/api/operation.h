/* One call of the public API while it is under way: arguments checked, the core asked, its answer copied. What then happens
 * is the flavour's: blocking_api.c wakes the thread that waits, async_api.c queues the callback. */
#ifndef LOCKSTEP_CLIENT_C_API_OPERATION_H
#define LOCKSTEP_CLIENT_C_API_OPERATION_H

#include "client/c/io/driver.h"
#include "client/c/core/result.h"

enum operation_kind {
    OPERATION_PLAIN,
    OPERATION_ACQUIRE,
    OPERATION_LOCK_STATUS,
    OPERATION_LOCK_LIST,
    OPERATION_SESSION_LIST,
    OPERATION_NUMBER, /* a fence, a count, a level or a log index */
    OPERATION_CHANGE,
    OPERATION_BACKUP,
    OPERATION_COPY, /* `copy` makes the answer */
};

/* @return what the caller keeps of a reply, or NULL if there is no memory. */
typedef void *(*operation_copy_cb)(const struct proto_reply *reply);

struct operation {
    enum operation_kind kind;
    struct driver *driver;
    /* The answer is in the fields below; mutex held, called once. May run within the function that begins it. */
    void (*ended)(struct operation *operation);
    bool done;
    int result;
    char detail[DETAIL_BYTES];
    struct lockstep_lock *lock;    /* ACQUIRE, on OK */
    struct lockstep_blocker *blocker; /* ACQUIRE: the caller's, or NULL */
    union {
        struct lockstep_holder holder;          /* ACQUIRE, on HELD */
        char key[PROTO_KEY_BYTES_MAX + 1];      /* LOCK_STATUS: what was asked for */
        struct proto_change_reply change; /* CHANGE, on OK */
        operation_copy_cb copy;
    };
    void *answer;                  /* LOCK_STATUS, LOCK_LIST, SESSION_LIST, on OK: of views.h; BACKUP: struct backup_piece */
    uint64_t number;               /* NUMBER, on OK and STALE_FENCE */
    struct driver_watch watch;
};

/* Each checks its arguments and begins. @return LOCKSTEP_OK, and `ended` runs once; or an error with its sentence, and it never
 * does. The mutex is not held. `driver` and `ended` are set by the caller, everything else is cleared. */
int operation_acquire(struct operation *operation, const char *key, const struct lockstep_acquire_options *options);
int operation_extend(struct operation *operation, struct lockstep_lock *lock, int64_t ttl_ms);
int operation_set_value(struct operation *operation, struct lockstep_lock *lock, const void *value, size_t value_bytes);
int operation_release(struct operation *operation, struct lockstep_lock *lock);
int operation_session_open(struct operation *operation);
int operation_session_renew(struct operation *operation, int64_t ttl_ms);
int operation_lock_status(struct operation *operation, const char *key, bool stale);
int operation_lock_list(struct operation *operation, const char *prefix, const char *after, uint32_t max, bool stale);
int operation_session_get(struct operation *operation, uint64_t session_id, bool stale);
int operation_session_list(struct operation *operation, uint64_t after_id, uint32_t max, bool stale);
int operation_fence_check(struct operation *operation, const char *key, uint64_t fence, bool stale);
int operation_force_release(struct operation *operation, const char *key, uint64_t token, const char *reason, bool opens);
int operation_session_kill(struct operation *operation, uint64_t session_id, const char *reason);
int operation_transfer(struct operation *operation, uint64_t node_id);
int operation_upgrade(struct operation *operation, const uint64_t *without, size_t without_count, bool raise_fences);
int operation_change(struct operation *operation, const struct lockstep_member_change *change);
int operation_read_index(struct operation *operation);
int operation_backup(struct operation *operation, uint64_t index, uint64_t offset);
/* Any valid request without a session. `copy` may be NULL. */
int operation_ask(struct operation *operation, const struct proto_request *request, operation_copy_cb copy);

/* blocking_api.c: operation_ask(), and wait for it. */
int blocking_ask(struct lockstep_client *client, const struct proto_request *request, operation_copy_cb copy,
                 void **ret_answer);

#endif
