/* What feature level 3 adds to the public functions. keys_and_notes.py starts the node. */
#include <lockstep.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define KEY          "Nightly Build/größe $(x) 100%"
#define CHECK(truth) check((truth), #truth, __LINE__)

static void check(bool truth, const char *text, int line)
{
    if (!truth) {
        (void)fprintf(stderr, "line %d: %s (%s)\n", line, text, lockstep_error_message());
        abort();
    }
}

static void a_short_job_runs_once(struct lockstep_client *client)
{
    struct lockstep_blocker blocker = {.size = sizeof blocker};
    struct lockstep_acquire_options options;
    struct lockstep_lock *lock = NULL;
    struct lockstep_lock *second = NULL;
    lockstep_acquire_options_init(&options);
    options.note = "a\0b";
    options.note_bytes = 3;
    options.min_hold_ms = LOCKSTEP_MIN_HOLD_MS_MAX;
    options.blocker = &blocker;
    CHECK(lockstep_acquire_with(client, KEY, &options, NULL, &lock) == LOCKSTEP_OK);
    CHECK(lockstep_acquire_with(client, KEY, &options, NULL, &second) == LOCKSTEP_HELD);
    CHECK(blocker.blocked_by == LOCKSTEP_BLOCKED_BY_HOLDER && blocker.held_ms >= 0);
    CHECK(blocker.note_bytes == 3 && memcmp(blocker.note, "a\0b", 4) == 0);

    char handle[LOCKSTEP_HANDLE_BYTES_MAX];
    char key[LOCKSTEP_KEY_BYTES_MAX + 1];
    CHECK(lockstep_lock_export(lock, handle, sizeof handle) == LOCKSTEP_OK);
    CHECK(lockstep_handle_parse(handle, NULL, NULL, NULL, key) == LOCKSTEP_OK && strcmp(key, KEY) == 0);

    uint64_t token = lockstep_lock_token(lock);
    struct lockstep_lock_list *list = NULL;
    CHECK(lockstep_lock_list(client, "Nightly ", NULL, 1, false, &list) == LOCKSTEP_OK);
    CHECK(list->count == 1 && strcmp(list->rows[0].key, KEY) == 0 && list->details[0]->token == token);
    lockstep_lock_list_free(list);

    CHECK(lockstep_force_open(client, KEY, token, "it has a holder") == LOCKSTEP_NOT_FOUND);
    CHECK(lockstep_lock_release(lock) == LOCKSTEP_OK);
    lockstep_lock_free(lock);
    CHECK(lockstep_force_release(client, KEY, 0, "ends no min_hold", NULL) == LOCKSTEP_NOT_FOUND);
    CHECK(lockstep_acquire_with(client, KEY, &options, NULL, &second) == LOCKSTEP_HELD);
    CHECK(blocker.blocked_by == LOCKSTEP_BLOCKED_BY_MIN_HOLD);
    CHECK(strstr(lockstep_error_message(), "min_hold") != NULL);
    CHECK(lockstep_force_open(client, KEY, token, "run it again") == LOCKSTEP_OK);
    CHECK(lockstep_try_acquire(client, KEY, &second) == LOCKSTEP_OK);
    lockstep_lock_free(second);
}

static void sixteen_keys_are_one_lock(struct lockstep_client *client)
{
    static const char *const also[] = {"1", "2", "3", "4", "5", "6", "7", "8",
                                       "9", "a", "b", "c", "d", "e", "f", "g"};
    struct lockstep_blocker blocker = {.size = sizeof blocker};
    struct lockstep_acquire_options options;
    struct lockstep_lock *lock = NULL;
    struct lockstep_lock *second = NULL;
    char handle[LOCKSTEP_HANDLE_BYTES_MAX];
    lockstep_acquire_options_init(&options);
    options.blocker = &blocker;
    options.also = also;
    options.also_count = LOCKSTEP_KEYS_MAX;
    CHECK(lockstep_acquire_with(client, "0", &options, NULL, &lock) == LOCKSTEP_INVALID);
    options.also_count = LOCKSTEP_KEYS_MAX - 1;
    CHECK(lockstep_acquire_with(client, "0", &options, NULL, &lock) == LOCKSTEP_OK);
    CHECK(lockstep_acquire_with(client, "free", &options, NULL, &second) == LOCKSTEP_HELD);
    CHECK(blocker.key_index == 1);
    CHECK(lockstep_lock_keys_count(lock) == LOCKSTEP_KEYS_MAX);
    for (size_t i = 0; i < LOCKSTEP_KEYS_MAX; i++) {
        CHECK(lockstep_fence_check(client, lockstep_lock_key_at(lock, i), lockstep_lock_fence_at(lock, i),
                                   false, NULL) == LOCKSTEP_OK);
    }
    CHECK(lockstep_lock_export(lock, handle, sizeof handle) == LOCKSTEP_INVALID);
    CHECK(lockstep_lock_extend(lock, 600000) == LOCKSTEP_OK);
    CHECK(lockstep_force_release(client, "7", lockstep_lock_token_at(lock, 7), "a test", NULL) == LOCKSTEP_OK);
    CHECK(lockstep_lock_extend(lock, 600000) == LOCKSTEP_NOT_HELD);
    CHECK(!lockstep_lock_is_held(lock));
    lockstep_lock_free(lock);
    options.wait_ms = 60000;
    CHECK(lockstep_acquire_with(client, "0", &options, NULL, &second) == LOCKSTEP_OK);
    CHECK(lockstep_lock_release(second) == LOCKSTEP_OK);
    lockstep_lock_free(second);
}

int main(void)
{
    struct lockstep_client *client = NULL;
    CHECK(getenv("LOCKSTEP_ENDPOINTS") != NULL);
    CHECK(lockstep_client_create(NULL, &client) == LOCKSTEP_OK);
    a_short_job_runs_once(client);
    sixteen_keys_are_one_lock(client);
    lockstep_client_free(client);
    return EXIT_SUCCESS;
}
