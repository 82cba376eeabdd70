/* See cancel.h. Firing sets a flag and wakes loops, and does not touch a core: so it needs no driver's mutex, and may be
 * called from anywhere. */
#include "client/c/io/cancel.h"

#include <stdlib.h>

#include "client/c/core/result.h"
#include "common/forks.h"

struct lockstep_cancel {
    unsigned forks; /* forks_count() when it was made */
    atomic_bool fired;
    pthread_mutex_t mutex;
    LIST_HEAD(, driver_watch) watches;
};

static bool is_inherited(const struct lockstep_cancel *cancel)
{
    return cancel->forks != forks_count();
}

int cancel_check(const struct lockstep_cancel *cancel)
{
    return is_inherited(cancel) ? result_set(LOCKSTEP_INVALID, "this cancel switch was created before fork(): create another "
                                                               "one in the child process")
                                : LOCKSTEP_OK;
}

int lockstep_cancel_create(struct lockstep_cancel **ret_cancel)
{
    struct lockstep_cancel *cancel = forks_watch() ? calloc(1, sizeof(*cancel)) : NULL;
    if (cancel == NULL) {
        return result_set(LOCKSTEP_NO_MEMORY, "no memory for a cancel switch");
    }
    cancel->forks = forks_count();
    (void)pthread_mutex_init(&cancel->mutex, NULL);
    *ret_cancel = cancel;
    return result_set(LOCKSTEP_OK, "%s", "");
}

void lockstep_cancel_fire(struct lockstep_cancel *cancel)
{
    atomic_store(&cancel->fired, true);
    if (is_inherited(cancel)) {
        return; /* the calls that it ends are the parent's */
    }
    (void)pthread_mutex_lock(&cancel->mutex);
    struct driver_watch *watch = NULL;
    LIST_FOREACH (watch, &cancel->watches, in_cancel) {
        atomic_store(&watch->driver->cancel_fired, true);
        (void)uv_async_send(&watch->driver->wake);
    }
    (void)pthread_mutex_unlock(&cancel->mutex);
}

void lockstep_cancel_free(struct lockstep_cancel *cancel)
{
    if (cancel != NULL) {
        (void)pthread_mutex_destroy(&cancel->mutex);
        free(cancel);
    }
}

bool cancel_add(struct lockstep_cancel *cancel, struct driver_watch *watch)
{
    (void)pthread_mutex_lock(&cancel->mutex);
    bool fired = atomic_load(&cancel->fired);
    if (!fired) {
        LIST_INSERT_HEAD(&cancel->watches, watch, in_cancel);
    }
    (void)pthread_mutex_unlock(&cancel->mutex);
    return !fired;
}

void cancel_remove(struct lockstep_cancel *cancel, struct driver_watch *watch)
{
    (void)pthread_mutex_lock(&cancel->mutex);
    LIST_REMOVE(watch, in_cancel);
    (void)pthread_mutex_unlock(&cancel->mutex);
}

bool cancel_is_fired(const struct lockstep_cancel *cancel)
{
    return atomic_load(&cancel->fired);
}
