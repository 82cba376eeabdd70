/* A program that was written for the first release: it uses every function and every option of that
 * lockstep.h, and checks the results. tests/compat/library.py compiles it with the released header
 * and runs it with the current library.
 *
 *   api ENDPOINTS UNUSED   UNUSED is an address on which nobody listens */
#include "api.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

static const char *endpoints, *unused;

static struct lockstep_client *client(const char *owner)
{
    struct lockstep_options options = api_options(endpoints, owner);
    struct lockstep_client *created = NULL;
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_client_create(&options, &created));
    return created;
}

/* ---- texts and numbers ---- */

static void results_keep_their_meaning(void)
{
    static const struct {
        int result;
        const char *name;
        enum lockstep_outcome outcome;
    } rows[] = {
        {0, "OK", LOCKSTEP_OUTCOME_DONE},
        {1, "HELD", LOCKSTEP_OUTCOME_NOT_DONE},
        {2, "TIMED_OUT", LOCKSTEP_OUTCOME_NOT_DONE},
        {3, "CANCELLED", LOCKSTEP_OUTCOME_NOT_DONE},
        {4, "NOT_HELD", LOCKSTEP_OUTCOME_NOT_DONE},
        {5, "SESSION_LOST", LOCKSTEP_OUTCOME_NOT_DONE},
        {6, "UNREACHABLE", LOCKSTEP_OUTCOME_NOT_DONE},
        {7, "UNKNOWN", LOCKSTEP_OUTCOME_UNKNOWN},
        {8, "INVALID", LOCKSTEP_OUTCOME_NOT_DONE},
        {9, "NOT_FOUND", LOCKSTEP_OUTCOME_NOT_DONE},
        {10, "LIMIT", LOCKSTEP_OUTCOME_NOT_DONE},
        {11, "WRONG_CLUSTER", LOCKSTEP_OUTCOME_NOT_DONE},
        {12, "STALE_FENCE", LOCKSTEP_OUTCOME_NOT_DONE},
        {13, "NO_MEMORY", LOCKSTEP_OUTCOME_NOT_DONE},
        {14, "MODE_CONFLICT", LOCKSTEP_OUTCOME_NOT_DONE},
        {15, "LIMIT_MISMATCH", LOCKSTEP_OUTCOME_NOT_DONE},
        {16, "REFUSED", LOCKSTEP_OUTCOME_NOT_DONE},
        {17, "BAD_SECRET", LOCKSTEP_OUTCOME_NOT_DONE},
        {18, "UNSUPPORTED", LOCKSTEP_OUTCOME_NOT_DONE},
        {19, "PROTOCOL", LOCKSTEP_OUTCOME_UNKNOWN},
        {20, "SYSTEM", LOCKSTEP_OUTCOME_NOT_DONE},
        {21, "TOO_MANY_HOLDS", LOCKSTEP_OUTCOME_NOT_DONE},
        {22, "CLOSED", LOCKSTEP_OUTCOME_UNKNOWN},
        {1000000, "UNKNOWN_RESULT", LOCKSTEP_OUTCOME_UNKNOWN},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        EXPECT(strcmp(lockstep_result_name(rows[i].result), rows[i].name) == 0);
        EXPECT(lockstep_outcome(rows[i].result) == rows[i].outcome);
        EXPECT(lockstep_result_text(rows[i].result)[0] != '\0');
    }
    EXPECT(strcmp(lockstep_lost_reason_text(LOCKSTEP_LOST_EXPIRED), "expired") == 0);
    EXPECT(strcmp(lockstep_lost_reason_text(1000000), "unknown") == 0);
    EXPECT(lockstep_version()[0] != '\0');
}

static void options_have_the_released_defaults(void)
{
    struct lockstep_options options = api_options(NULL, NULL);
    struct lockstep_acquire_options wish = api_wish(0);
    EXPECT(options.size == sizeof options && options.cluster_id == 0);
    EXPECT(options.session_ttl_ms == 10000 && options.lock_delay_ms == 0);
    EXPECT(options.request_timeout_ms == 10000 && options.connect_timeout_ms == 2000);
    EXPECT(options.drift_ppm == 1000 && options.lost_lead_ms == -1);
    EXPECT(options.on_session_lost == NULL && options.on_session_lost_arg == NULL);
    EXPECT(wish.size == sizeof wish && wish.mode == LOCKSTEP_EXCLUSIVE);
    EXPECT(wish.permits == 1 && wish.limit == 1 && wish.ttl_ms == 0 && !wish.reentrant);
    EXPECT(wish.value == NULL && wish.on_lost == NULL && wish.cancel == NULL);
}

/* ---- clients ---- */

static atomic_int sessions_lost, locks_lost;

static void session_lost_cb(void *arg, enum lockstep_lost_reason reason, const char *detail)
{
    EXPECT(arg == &sessions_lost && reason == LOCKSTEP_LOST_KILLED);
    EXPECT(strcmp(detail, "for a test") == 0);
    atomic_fetch_add(&sessions_lost, 1);
}

static void lost_cb(struct lockstep_lock *lock, void *arg, enum lockstep_lost_reason reason,
                    int64_t remaining_ms, const char *detail)
{
    EXPECT(lock != NULL && arg == &locks_lost && remaining_ms >= 0);
    EXPECT(reason == LOCKSTEP_LOST_KILLED || reason == LOCKSTEP_LOST_FORCED);
    EXPECT(strcmp(detail, "for a test") == 0);
    atomic_fetch_add(&locks_lost, 1);
}

/* The library calls back from its own thread. */
static void wait_for(atomic_int *count, int value)
{
    struct lockstep_client *asking = client("waits");
    while (atomic_load(count) < value) {
        struct lockstep_lock_status *status = NULL;
        EXPECT_RESULT(LOCKSTEP_OK, lockstep_lock_status(asking, "api/any", true, &status));
        lockstep_lock_status_free(status);
    }
    lockstep_client_free(asking);
}

static void a_client_keeps_to_its_options(void)
{
    struct lockstep_client *admin = client("admin"), *other = NULL;
    struct lockstep_cluster_status *status = NULL;
    struct lockstep_session_row row;
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_cluster_status(admin, &status));

    struct lockstep_options options = api_options(endpoints, "api test");
    options.cluster_id = status->cluster_id;
    options.session_ttl_ms = 60000;
    options.lock_delay_ms = 700;
    options.request_timeout_ms = 20000;
    options.connect_timeout_ms = 1000;
    options.drift_ppm = 500;
    options.lost_lead_ms = 300;
    options.on_session_lost = session_lost_cb;
    options.on_session_lost_arg = &sessions_lost;
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_client_create(&options, &other));
    EXPECT(lockstep_session_id(other) == 0);
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_session_open(other));
    uint64_t id = lockstep_session_id(other);
    EXPECT(id != 0);
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_session_get(admin, id, false, &row));
    EXPECT(row.session_id == id && row.ttl_ms == 60000 && row.lock_delay_ms == 700);
    EXPECT(strcmp(row.owner, "api test") == 0 && row.grants_count == 0 && row.waits_count == 0);
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_session_renew(other, 90000));
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_session_get(admin, id, false, &row));
    EXPECT(row.ttl_ms == 90000 && row.remaining_ms > 60000 && row.remaining_ms <= 90000);

    EXPECT_RESULT(LOCKSTEP_OK, lockstep_session_kill(admin, id, "for a test"));
    EXPECT_RESULT(LOCKSTEP_NOT_FOUND, lockstep_session_kill(admin, id, "for a test"));
    EXPECT_RESULT(LOCKSTEP_NOT_FOUND, lockstep_session_get(admin, id, false, &row));
    wait_for(&sessions_lost, 1);
    lockstep_client_free(other);

    options.cluster_id = status->cluster_id + 1;
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_client_create(&options, &other));
    EXPECT_RESULT(LOCKSTEP_WRONG_CLUSTER, lockstep_session_open(other));
    lockstep_client_free(other);
    lockstep_cluster_status_free(status);
    lockstep_client_free(admin);
}

static void mistakes_have_their_results(void)
{
    struct lockstep_options options = api_options(unused, NULL);
    struct lockstep_client *created = NULL;
    struct lockstep_lock *lock = NULL;
    options.request_timeout_ms = 300;
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_client_create(&options, &created));
    EXPECT_RESULT(LOCKSTEP_UNREACHABLE, lockstep_session_open(created));
    EXPECT(strstr(lockstep_error_message(), unused) != NULL);
    EXPECT_RESULT(LOCKSTEP_INVALID, lockstep_try_acquire(created, "no\ttabs", &lock));
    lockstep_client_free(created);
    options.session_ttl_ms = LOCKSTEP_TTL_MS_MIN - 1;
    EXPECT_RESULT(LOCKSTEP_INVALID, lockstep_client_create(&options, &created));
    EXPECT(strstr(lockstep_error_message(), "session_ttl_ms") != NULL);
    lockstep_client_free(NULL);
    lockstep_lock_free(NULL);
}

/* ---- locks ---- */

static void a_lock_has_its_parts(void)
{
    struct lockstep_client *a = client("a"), *b = client("b");
    struct lockstep_lock *first = NULL, *second = NULL;
    struct lockstep_holder holder;
    struct lockstep_acquire_options wish = api_wish(0);
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_acquire(a, "api/lock", 5000, &first));
    EXPECT(strcmp(lockstep_lock_key(first), "api/lock") == 0);
    EXPECT(lockstep_lock_fence(first) == lockstep_lock_token(first));
    EXPECT(lockstep_lock_session_id(first) == lockstep_session_id(a));
    EXPECT(lockstep_lock_is_held(first));
    EXPECT(lockstep_lock_remaining_ms(first) > 0 && lockstep_lock_remaining_ms(first) <= 10000);

    EXPECT_RESULT(LOCKSTEP_HELD, lockstep_acquire_with(b, "api/lock", &wish, &holder, &second));
    EXPECT(holder.token == lockstep_lock_token(first) && strcmp(holder.owner, "a") == 0);
    EXPECT(holder.fence == lockstep_lock_fence(first) && holder.mode == LOCKSTEP_EXCLUSIVE);
    EXPECT(holder.session_id == lockstep_session_id(a) && holder.holds == 1);
    EXPECT(holder.remaining_ms > 0 && holder.remaining_ms <= 10000);
    EXPECT_RESULT(LOCKSTEP_HELD, lockstep_try_acquire(b, "api/lock", &second));
    EXPECT_RESULT(LOCKSTEP_TIMED_OUT, lockstep_acquire(b, "api/lock", 50, &second));

    EXPECT_RESULT(LOCKSTEP_OK, lockstep_lock_release(first));
    EXPECT(!lockstep_lock_is_held(first) && lockstep_lock_remaining_ms(first) == 0);
    EXPECT_RESULT(LOCKSTEP_NOT_HELD, lockstep_lock_release(first));
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_acquire_with(b, "api/lock", NULL, NULL, &second));
    EXPECT(lockstep_lock_fence(second) > lockstep_lock_fence(first));
    lockstep_lock_free(first);
    lockstep_lock_free(second);
    lockstep_client_free(a);
    lockstep_client_free(b);
}

static void modes_and_leases(void)
{
    struct lockstep_client *a = client("a"), *b = client("b");
    struct lockstep_lock *locks[6] = {NULL};
    struct lockstep_acquire_options wish = api_wish(0);
    wish.mode = LOCKSTEP_SHARED;
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_acquire_with(a, "api/shared", &wish, NULL, &locks[0]));
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_acquire_with(b, "api/shared", &wish, NULL, &locks[1]));
    EXPECT_RESULT(LOCKSTEP_HELD, lockstep_try_acquire(b, "api/shared", &locks[2]));
    EXPECT(lockstep_lock_fence(locks[0]) == lockstep_lock_fence(locks[1]));
    wish = api_wish(0);
    wish.reentrant = true;
    EXPECT_RESULT(LOCKSTEP_MODE_CONFLICT,
                  lockstep_acquire_with(a, "api/shared", &wish, NULL, &locks[2]));

    wish.mode = LOCKSTEP_PERMITS;
    wish.permits = 2;
    wish.limit = 3;
    wish.ttl_ms = 5000;
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_acquire_with(a, "api/pool", &wish, NULL, &locks[2]));
    EXPECT(lockstep_lock_remaining_ms(locks[2]) <= 5000);
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_acquire_with(a, "api/pool", &wish, NULL, &locks[3]));
    EXPECT(lockstep_lock_token(locks[2]) == lockstep_lock_token(locks[3])); /* reentrant */
    EXPECT_RESULT(LOCKSTEP_HELD, lockstep_acquire_with(b, "api/pool", &wish, NULL, &locks[4]));
    wish.limit = 4;
    EXPECT_RESULT(LOCKSTEP_LIMIT_MISMATCH,
                  lockstep_acquire_with(b, "api/pool", &wish, NULL, &locks[4]));
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_lock_extend(locks[2], 8000));
    EXPECT(lockstep_lock_remaining_ms(locks[2]) > 5000);
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_lock_extend(locks[2], 0));
    for (size_t i = 0; i < sizeof locks / sizeof locks[0]; i++) {
        lockstep_lock_free(locks[i]);
    }
    lockstep_client_free(a);
    lockstep_client_free(b);
}

static void *fire(void *cancel)
{
    struct lockstep_client *asking = client("fires");
    uint64_t waiters = 0;
    while (waiters == 0) {
        struct lockstep_lock_status *status = NULL;
        EXPECT_RESULT(LOCKSTEP_OK, lockstep_lock_status(asking, "api/queue", false, &status));
        waiters = status->waiters_count;
        if (waiters == 1) {
            EXPECT(status->waiters_shown == 1 && strcmp(status->waiters[0].owner, "b") == 0);
            EXPECT(status->waiters[0].mode == LOCKSTEP_SHARED);
            EXPECT(status->waiters[0].session_id != 0 && status->waiters[0].request_id != 0);
            EXPECT(status->waiters[0].remaining_ms == UINT64_MAX);
        }
        lockstep_lock_status_free(status);
    }
    lockstep_cancel_fire(cancel);
    lockstep_client_free(asking);
    return NULL;
}

static void a_wait_can_be_cancelled(void)
{
    struct lockstep_client *a = client("a"), *b = client("b");
    struct lockstep_lock *first = NULL, *second = NULL;
    struct lockstep_acquire_options wish = api_wish(LOCKSTEP_FOREVER);
    pthread_t thread;
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_cancel_create(&wish.cancel));
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_try_acquire(a, "api/queue", &first));
    wish.mode = LOCKSTEP_SHARED;
    EXPECT(pthread_create(&thread, NULL, fire, wish.cancel) == 0);
    EXPECT_RESULT(LOCKSTEP_CANCELLED, lockstep_acquire_with(b, "api/queue", &wish, NULL, &second));
    EXPECT(pthread_join(thread, NULL) == 0);
    lockstep_cancel_free(wish.cancel);
    lockstep_lock_free(first);
    lockstep_client_free(a);
    lockstep_client_free(b);
}

static void an_administrator_takes_locks_away(void)
{
    struct lockstep_client *a = client("a"), *admin = client("admin");
    struct lockstep_lock *lock = NULL;
    struct lockstep_acquire_options wish = api_wish(0);
    uint64_t count = 0;
    wish.on_lost = lost_cb;
    wish.on_lost_arg = &locks_lost;
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_acquire_with(a, "api/forced", &wish, NULL, &lock));
    uint64_t token = lockstep_lock_token(lock);
    EXPECT_RESULT(LOCKSTEP_OK,
                  lockstep_force_release(admin, "api/forced", token, "for a test", &count));
    EXPECT(count == 1);
    wait_for(&locks_lost, 1);
    EXPECT_RESULT(LOCKSTEP_NOT_HELD, lockstep_lock_extend(lock, 1000));
    lockstep_lock_free(lock);
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_acquire_with(a, "api/forced", &wish, NULL, &lock));
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_session_kill(admin, lockstep_session_id(a), "for a test"));
    wait_for(&locks_lost, 2);
    EXPECT_RESULT(LOCKSTEP_NOT_HELD, lockstep_lock_set_value(lock, "x", 1));
    lockstep_lock_free(lock);
    lockstep_client_free(a);
    lockstep_client_free(admin);
}

/* ---- handles ---- */

static void check_handle(const char *handle, const struct lockstep_lock *lock)
{
    uint64_t session = 0, token = 0, fence = 0;
    char key[LOCKSTEP_KEY_BYTES_MAX + 1];
    EXPECT(strncmp(handle, "ls1-", 4) == 0);
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_handle_parse(handle, &session, &token, &fence, key));
    EXPECT(session == lockstep_lock_session_id(lock) && token == lockstep_lock_token(lock));
    EXPECT(fence == lockstep_lock_fence(lock) && strcmp(key, "api/handle") == 0);
    EXPECT_RESULT(LOCKSTEP_INVALID, lockstep_handle_parse("ls1-?", NULL, NULL, NULL, NULL));
}

static void export_handle(char *ret_handle)
{
    struct lockstep_client *a = client("a");
    struct lockstep_lock *lock = NULL;
    char small[8];
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_acquire(a, "api/handle", 5000, &lock));
    EXPECT_RESULT(LOCKSTEP_INVALID, lockstep_lock_export(lock, small, sizeof small));
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_lock_export(lock, ret_handle, LOCKSTEP_HANDLE_BYTES_MAX));
    check_handle(ret_handle, lock);
    lockstep_client_detach(a);
    lockstep_lock_free(lock);
}

static void a_handle_carries_a_lock_to_another_process(void)
{
    struct lockstep_options options = api_options(endpoints, NULL);
    struct lockstep_client *adopted = NULL;
    struct lockstep_lock *lock = NULL;
    char handle[LOCKSTEP_HANDLE_BYTES_MAX], forged[LOCKSTEP_HANDLE_BYTES_MAX];
    int64_t remaining_ms = 0;
    export_handle(handle);
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_handle_extend(&options, handle, 30000, &remaining_ms));
    EXPECT(remaining_ms > 10000 && remaining_ms <= 30000);
    memcpy(forged, handle, sizeof forged);
    char *secret = strchr(forged + 4, '-') + 1;
    secret[0] = secret[0] == '0' ? '1' : '0';
    EXPECT_RESULT(LOCKSTEP_BAD_SECRET, lockstep_handle_release(&options, forged));

    EXPECT_RESULT(LOCKSTEP_OK,
                  lockstep_client_adopt(&options, handle, lost_cb, &locks_lost, &adopted, &lock));
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_lock_extend(lock, 5000));
    EXPECT(lockstep_lock_is_held(lock));
    lockstep_client_detach(adopted);
    lockstep_lock_free(lock);
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_handle_release(&options, handle));
    EXPECT_RESULT(LOCKSTEP_SESSION_LOST, lockstep_handle_release(&options, handle));
}

/* ---- queries ---- */

static void check_status(struct lockstep_client *a, const struct lockstep_lock *lock, bool stale)
{
    struct lockstep_lock_status *status = NULL;
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_lock_status(a, "api/q/1", stale, &status));
    if (!stale) { /* another node may not have applied it yet */
        EXPECT(strcmp(status->key, "api/q/1") == 0 && status->mode == LOCKSTEP_PERMITS);
        EXPECT(status->limit == 7 && status->permits_used == 4 && status->holders_count == 1);
        EXPECT(status->fence == lockstep_lock_fence(lock) && status->waiters_count == 0);
        EXPECT(status->has_value && status->value_bytes == 3);
        EXPECT(memcmp(status->value, "\0ab", 3) == 0 && status->delay_remaining_ms == 0);
        EXPECT(status->holders_shown == 1 && status->holders[0].permits == 4);
        EXPECT(status->waiters_shown == 0 && status->applied_index > 0 && status->time_ms > 0);
    }
    lockstep_lock_status_free(status);
}

static void locks_and_sessions_are_listed(void)
{
    struct lockstep_client *a = client("a");
    struct lockstep_lock *locks[2];
    struct lockstep_acquire_options wish = api_wish(0);
    struct lockstep_lock_list *list = NULL;
    struct lockstep_session_list *sessions = NULL;
    uint64_t current = 0;
    wish.mode = LOCKSTEP_PERMITS;
    wish.permits = 4;
    wish.limit = 7;
    wish.value = "first";
    wish.value_bytes = 5;
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_acquire_with(a, "api/q/1", &wish, NULL, &locks[0]));
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_try_acquire(a, "api/q/2", &locks[1]));
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_lock_set_value(locks[0], "\0ab", 3));
    check_status(a, locks[0], false);
    check_status(a, locks[0], true);

    EXPECT_RESULT(LOCKSTEP_OK, lockstep_lock_list(a, "api/q/", NULL, 1, false, &list));
    EXPECT(list->count == 1 && list->more && list->applied_index > 0 && list->time_ms > 0);
    EXPECT(strcmp(list->rows[0].key, "api/q/1") == 0 && strcmp(list->rows[0].owner, "a") == 0);
    lockstep_lock_list_free(list);
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_lock_list(a, "api/q/", "api/q/1", 9, false, &list));
    EXPECT(list->count == 1 && !list->more && list->rows[0].mode == LOCKSTEP_EXCLUSIVE);
    EXPECT(list->rows[0].holders_count == 1 && list->rows[0].waiters_count == 0);
    EXPECT(list->rows[0].fence == lockstep_lock_fence(locks[1]));
    EXPECT(list->rows[0].session_id == lockstep_session_id(a));
    EXPECT(list->rows[0].remaining_ms > 0 && list->rows[0].delay_remaining_ms == 0);
    lockstep_lock_list_free(list);

    uint64_t before = lockstep_session_id(a) - 1;
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_session_list(a, before, 1, false, &sessions));
    EXPECT(sessions->count == 1 && sessions->rows[0].grants_count == 2);
    EXPECT(sessions->rows[0].last_request_id > 0 && sessions->applied_index > 0);
    EXPECT(sessions->rows[0].ack_floor <= sessions->rows[0].last_request_id);
    lockstep_session_list_free(sessions);

    uint64_t fence = lockstep_lock_fence(locks[1]);
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_fence_check(a, "api/q/2", fence, false, &current));
    EXPECT(current == fence);
    EXPECT_RESULT(LOCKSTEP_STALE_FENCE,
                  lockstep_fence_check(a, "api/q/2", fence - 1, false, &current));
    lockstep_lock_free(locks[0]);
    lockstep_lock_free(locks[1]);
    lockstep_client_free(a);
}

/* Runs last: requests wait while leadership moves. */
static void the_cluster_is_shown_and_another_node_leads(void)
{
    struct lockstep_client *a = client("a");
    struct lockstep_cluster_status *status = NULL;
    uint64_t leader_id = 0;
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_cluster_status(a, &status));
    EXPECT(status->cluster_id != 0 && status->term > 0 && status->leader_id > 0);
    EXPECT(status->nodes_count == 3 && status->answered_count == 3);
    for (size_t i = 0; i < status->nodes_count; i++) {
        const struct lockstep_node_status *node = &status->nodes[i];
        EXPECT(node->node_id == i + 1 && node->voter && node->result == LOCKSTEP_OK);
        EXPECT(node->error[0] == '\0' && node->cluster_id == status->cluster_id);
        EXPECT(node->is_leader == (node->node_id == status->leader_id));
        EXPECT(node->address[0] != '\0' && node->peer_address[0] != '\0');
        EXPECT(node->term > 0 && node->commit_index > 0 && node->applied_index > 0);
        EXPECT(node->log_first_index == 1 && node->snapshot_index == 0);
        EXPECT(node->digest_index > 0 && node->digest != 0 && node->time_ms > 0);
        EXPECT(node->leader_id == status->leader_id && node->uptime_ms > 0);
        EXPECT(node->sessions_count < 100 && node->locks_count < 100);
        EXPECT(node->round_trip_ms >= 0 && node->version[0] != '\0');
    }
    leader_id = status->leader_id;
    lockstep_cluster_status_free(status);
    EXPECT_RESULT(LOCKSTEP_NOT_FOUND, lockstep_cluster_transfer(a, 9));
    uint64_t next_id = leader_id % 3 + 1;
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_cluster_transfer(a, next_id));
    while (leader_id != next_id) {
        EXPECT_RESULT(LOCKSTEP_OK, lockstep_cluster_status(a, &status));
        leader_id = status->leader_id;
        lockstep_cluster_status_free(status);
    }
    lockstep_client_free(a);
}

int main(int argc, char **argv)
{
    if (argc != 3) {
        (void)fprintf(stderr, "usage: api ENDPOINTS UNUSED\n");
        return 2;
    }
    endpoints = argv[1];
    unused = argv[2];
    results_keep_their_meaning();
    options_have_the_released_defaults();
    a_client_keeps_to_its_options();
    mistakes_have_their_results();
    a_lock_has_its_parts();
    modes_and_leases();
    a_wait_can_be_cancelled();
    an_administrator_takes_locks_away();
    a_handle_carries_a_lock_to_another_process();
    locks_and_sessions_are_listed();
    api_async_test(endpoints);
    the_cluster_is_shown_and_another_node_leads();
    return 0;
}
