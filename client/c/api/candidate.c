/* See candidate.h. */
#include "client/c/api/candidate.h"

#include <stdlib.h>
#include <string.h>

#include "client/c/core/result.h"

struct candidate {
    LIST_ENTRY(candidate) link;
    const struct candidates *all;
    struct lockstep_async *async;
    struct lockstep_lock *lock;
    lockstep_campaign_cb cb;
    void *arg;
    char key[];
};

static int queue(struct candidate *candidate);

static void on_acquired(void *arg, int result, struct lockstep_lock *lock, const struct lockstep_holder *holder)
{
    struct candidate *candidate = arg;
    (void)holder;
    candidate->lock = lock;
    if (!candidate->all->closing) {
        candidate->cb(candidate->arg, result, lock);
    }
    if (result != LOCKSTEP_OK) {
        LIST_REMOVE(candidate, link);
        free(candidate);
    }
}

static void on_lost(struct lockstep_lock *lock, void *arg, enum lockstep_lost_reason reason, int64_t remaining_ms,
                    const char *detail)
{
    struct candidate *candidate = arg;
    (void)remaining_ms;
    (void)result_set(LOCKSTEP_NOT_HELD, "the lock is lost: %s%s%s", lockstep_lost_reason_text((int)reason),
                     detail[0] != '\0' ? ": " : "", detail);
    candidate->cb(candidate->arg, LOCKSTEP_OK, NULL);
    candidate->lock = NULL;
    lockstep_lock_free(lock);
    int result = candidate->all->closing ? LOCKSTEP_OK : queue(candidate);
    if (result != LOCKSTEP_OK) {
        on_acquired(candidate, result, NULL, NULL);
    }
}

static int queue(struct candidate *candidate)
{
    struct lockstep_acquire_options options;
    lockstep_acquire_options_init(&options);
    options.wait_ms = LOCKSTEP_FOREVER;
    options.outlast_outages = true;
    options.on_lost = on_lost;
    options.on_lost_arg = candidate;
    return lockstep_async_acquire(candidate->async, candidate->key, &options, on_acquired, candidate);
}

int candidate_begin(struct candidates *candidates, struct lockstep_async *async, const char *key,
                    lockstep_campaign_cb cb, void *arg)
{
    if (key == NULL || cb == NULL) {
        return result_set(LOCKSTEP_INVALID, "a campaign needs a key and a callback");
    }
    struct candidate *candidate = malloc(sizeof *candidate + strlen(key) + 1);
    if (candidate == NULL) {
        return result_set(LOCKSTEP_NO_MEMORY, "no memory for a campaign");
    }
    *candidate = (struct candidate){.all = candidates, .async = async, .cb = cb, .arg = arg};
    memcpy(candidate->key, key, strlen(key) + 1);
    int result = queue(candidate);
    if (result == LOCKSTEP_OK) {
        LIST_INSERT_HEAD(&candidates->list, candidate, link);
    } else {
        free(candidate);
    }
    return result;
}

void candidates_free(struct candidates *candidates)
{
    struct candidate *next = NULL;
    for (struct candidate *at = LIST_FIRST(&candidates->list); at != NULL; at = next) {
        next = LIST_NEXT(at, link);
        lockstep_lock_free(at->lock);
        free(at);
    }
}
