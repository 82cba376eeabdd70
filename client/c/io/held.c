/* The public handle of a lock, the same in both flavours: what it knows, its on_lost, its end, its text. */
#include <stdlib.h>
#include <string.h>

#include "client/c/io/driver.h"
#include "client/c/core/handle.h"
#include "client/c/core/result.h"

static void run_lost(struct driver_event *event)
{
    struct lockstep_lock *lock = (void *)((char *)event - offsetof(struct lockstep_lock, lost));
    struct driver *driver = lock->driver;
    char detail[sizeof(lock->detail)];
    (void)pthread_mutex_lock(&driver->mutex);
    uint64_t remaining_ms = 0;
    if (lock->reason == LOCKSTEP_LOST_UNCERTAIN) {
        remaining_ms = lsc_hold_remaining_ms(driver->core, driver_now(driver), lock->hold);
    }
    enum lockstep_lost_reason reason = lock->reason;
    lockstep_lost_cb on_lost = lock->on_lost;
    void *arg = lock->on_lost_arg;
    memcpy(detail, lock->detail, sizeof(detail));
    (void)pthread_mutex_unlock(&driver->mutex);
    on_lost(lock, arg, reason, (int64_t)remaining_ms, detail); /* may free it */
}

struct lockstep_lock *lock_create(struct driver *driver, lockstep_lost_cb on_lost, void *on_lost_arg)
{
    struct lockstep_lock *lock = malloc(sizeof(*lock));
    if (lock != NULL) {
        *lock = (struct lockstep_lock){.driver = driver,
                                       .on_lost = on_lost,
                                       .on_lost_arg = on_lost_arg,
                                       .lost = {.run = run_lost, .tells_loss = true}};
        driver_ref(driver);
    }
    return lock;
}

void lock_discard(struct lockstep_lock *lock)
{
    lock->driver->references--; /* never the last: whoever asked for the lock has one */
    free(lock);
}

void lockstep_lock_free(struct lockstep_lock *lock)
{
    if (lock == NULL) {
        return;
    }
    struct driver *driver = lock->driver;
    if (driver_is_inherited(driver)) {
        free(lock);
        return;
    }
    (void)pthread_mutex_lock(&driver->mutex);
    driver_unqueue(driver, &lock->lost);
    lsc_hold_free(driver->core, driver_now(driver), lock->hold);
    driver_poke(driver);
    (void)pthread_mutex_unlock(&driver->mutex);
    free(lock);
    driver_unref(driver);
}

const char *lockstep_lock_key(const struct lockstep_lock *lock)
{
    return lsc_hold_key(lock->hold);
}

uint64_t lockstep_lock_token(const struct lockstep_lock *lock)
{
    return lsc_hold_token(lock->hold);
}

uint64_t lockstep_lock_fence(const struct lockstep_lock *lock)
{
    if (driver_is_inherited(lock->driver)) {
        return lsc_hold_fence(lock->hold); /* nobody changes it any more */
    }
    (void)pthread_mutex_lock(&lock->driver->mutex);
    uint64_t fence = lsc_hold_fence(lock->hold);
    (void)pthread_mutex_unlock(&lock->driver->mutex);
    return fence;
}

size_t lockstep_lock_keys_count(const struct lockstep_lock *lock)
{
    return lsc_hold_keys_count(lock->hold);
}

const char *lockstep_lock_key_at(const struct lockstep_lock *lock, size_t index)
{
    const struct lsc_hold *part = lsc_hold_part(lock->hold, index);
    return part == NULL ? NULL : lsc_hold_key(part);
}

uint64_t lockstep_lock_token_at(const struct lockstep_lock *lock, size_t index)
{
    const struct lsc_hold *part = lsc_hold_part(lock->hold, index);
    return part == NULL ? 0 : lsc_hold_token(part);
}

uint64_t lockstep_lock_fence_at(const struct lockstep_lock *lock, size_t index)
{
    /* Further keys are exclusive, so each fence is its token. */
    return index == 0 ? lockstep_lock_fence(lock) : lockstep_lock_token_at(lock, index);
}

uint64_t lockstep_lock_session_id(const struct lockstep_lock *lock)
{
    return lsc_hold_session_id(lock->hold);
}

int64_t lockstep_lock_remaining_ms(const struct lockstep_lock *lock)
{
    struct driver *driver = lock->driver;
    if (driver_is_inherited(driver)) {
        return 0; /* the parent may have released it */
    }
    (void)pthread_mutex_lock(&driver->mutex);
    uint64_t remaining_ms = lsc_hold_remaining_ms(driver->core, driver_now(driver), lock->hold);
    (void)pthread_mutex_unlock(&driver->mutex);
    return remaining_ms > INT64_MAX ? INT64_MAX : (int64_t)remaining_ms;
}

bool lockstep_lock_is_held(const struct lockstep_lock *lock)
{
    struct driver *driver = lock->driver;
    if (driver_is_inherited(driver)) {
        return false;
    }
    (void)pthread_mutex_lock(&driver->mutex);
    bool is_held = lsc_hold_is_held(driver->core, driver_now(driver), lock->hold);
    (void)pthread_mutex_unlock(&driver->mutex);
    return is_held;
}

int lockstep_lock_export(const struct lockstep_lock *lock, char *buffer, size_t buffer_bytes)
{
    struct driver *driver = lock->driver;
    struct handle handle = {0};
    int refused = driver_check(driver);
    if (refused != LOCKSTEP_OK) {
        return refused;
    }
    if (lsc_hold_keys_count(lock->hold) > 1) {
        return result_set(LOCKSTEP_INVALID, "a lock of several keys has no handle");
    }
    (void)pthread_mutex_lock(&driver->mutex);
    bool lives = lsc_hold_is_live(driver->core, lock->hold);
    handle.session_id = lsc_hold_session_id(lock->hold);
    handle.token = lsc_hold_token(lock->hold);
    handle.fence = lsc_hold_fence(lock->hold);
    memcpy(handle.secret, lsc_session_secret(driver->core), sizeof(handle.secret));
    memcpy(handle.key, lsc_hold_key(lock->hold), strlen(lsc_hold_key(lock->hold)) + 1);
    if (lives) {
        lsc_session_share(driver->core);
    }
    (void)pthread_mutex_unlock(&driver->mutex);
    int result = lives ? handle_format(&handle, buffer, buffer_bytes)
                       : result_set(LOCKSTEP_NOT_HELD, "the lock was lost or released: there is nothing to hand on");
    explicit_bzero(handle.secret, sizeof(handle.secret));
    return result == LOCKSTEP_OK ? result_set(LOCKSTEP_OK, "%s", "") : result;
}
