/* A program that was written for version 0.2: it uses every function, option and field that this
 * version added to lockstep.h. See api.c.
 *
 *   api_added ENDPOINTS PEER CLIENT   The cluster has node 1, and requires TLS. Node 2 runs with an
 *                                     empty directory at PEER and CLIENT. The working directory has
 *                                     tls/client-web, and tls/client-ci with a ca.crt. */
#include "api.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <uv.h>

static const char rules[] = "[web]\nidentity = dns:web\nlock = web/\nlocks-max = 1\n"
                            "[ci]\nidentity = password\nlock = ci/\n";
static const char *endpoints;
static struct lockstep_client *admin;

static struct lockstep_client *create(struct lockstep_options options, const char *identity)
{
    struct lockstep_client *client = NULL;
    options.identity = identity;
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_client_create(&options, &client));
    return client;
}

static void results_and_defaults_stay(void)
{
    struct lockstep_options options = api_options(NULL, NULL);
    EXPECT(options.on_limited == NULL && options.on_limited_arg == NULL);
    EXPECT(options.identity == NULL && !api_wish(0).outlast_outages);
    EXPECT(strcmp(lockstep_result_name(23), "REQUEST_REUSED") == 0);
    EXPECT(strcmp(lockstep_result_name(24), "DENIED") == 0);
    EXPECT(lockstep_outcome(23) == LOCKSTEP_OUTCOME_NOT_DONE);
    EXPECT(lockstep_outcome(24) == LOCKSTEP_OUTCOME_NOT_DONE);
}

static void a_guard_rejects_former_holders(void)
{
    uint64_t greatest = 0;
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_guard("k", 34, &greatest));
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_guard("k", 34, &greatest));
    EXPECT_RESULT(LOCKSTEP_STALE_FENCE, lockstep_guard("k", 33, &greatest));
    EXPECT_RESULT(LOCKSTEP_INVALID, lockstep_guard("k", 0, &greatest));
    EXPECT_RESULT(LOCKSTEP_INVALID, lockstep_guard("", 35, &greatest));
    EXPECT(greatest == 34);
}

/* ---- the cluster ---- */

static void the_cluster_is_shown(size_t members_count, uint64_t level)
{
    struct lockstep_cluster_status *status = NULL;
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_cluster_status(admin, &status));
    EXPECT(strcmp(status->cluster_name, "local") == 0 && status->feature_level == level);
    const struct lockstep_node_details *details = status->details[0];
    EXPECT(status->formation_id != 0 && details->formation_id == status->formation_id);
    EXPECT(details->feature_level == level && details->feature_level_max == level);
    EXPECT(details->members_count == members_count && details->members[0] == 1);
    EXPECT(!details->joins && !details->outdated && details->joined_percent == 0);
    EXPECT(details->relayed_count == 0);
    lockstep_cluster_status_free(status);
}

static int follow(struct lockstep_member_change change)
{
    for (int calls = 0; calls < 2000; calls++) {
        int result = lockstep_cluster_change(admin, &change);
        EXPECT(change.percent <= 100);
        if (result != LOCKSTEP_OK || change.done) {
            return result;
        }
        uv_sleep(20);
    }
    return LOCKSTEP_TIMED_OUT;
}

static void the_members_change(const char *peer, const char *client)
{
    uint64_t level = 0;
    struct lockstep_member_change change = {.node_id = 2};
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_cluster_upgrade(admin, NULL, 0, true, &level));
    EXPECT(level >= 2);
    the_cluster_is_shown(1, level);
    change.kind = LOCKSTEP_MEMBER_REPLACE;
    EXPECT_RESULT(LOCKSTEP_NOT_FOUND, follow(change));
    change.kind = LOCKSTEP_MEMBER_ADD;
    EXPECT_RESULT(LOCKSTEP_INVALID, follow(change));
    change.peer_address = peer;
    change.client_address = client;
    EXPECT_RESULT(LOCKSTEP_OK, follow(change));
    the_cluster_is_shown(2, level);
    EXPECT_RESULT(LOCKSTEP_REFUSED, follow(change));
    change.kind = LOCKSTEP_MEMBER_MOVE;
    EXPECT_RESULT(LOCKSTEP_OK, follow(change));
    change = (struct lockstep_member_change){.kind = LOCKSTEP_MEMBER_REMOVE, .node_id = 2};
    EXPECT_RESULT(LOCKSTEP_OK, follow(change));
    the_cluster_is_shown(1, level);
}

/* Writes the pieces to the file `arg`. Without one, it ends the backup. */
static bool backup_cb(void *arg, const struct lockstep_backup *backup)
{
    EXPECT(backup->node_id == 1);
    if (arg != NULL && backup->data != NULL) {
        EXPECT(backup->index > 0 && backup->offset + backup->data_bytes <= backup->size);
        EXPECT(fseek(arg, (long)backup->offset, SEEK_SET) == 0);
        EXPECT(fwrite(backup->data, 1, backup->data_bytes, arg) == backup->data_bytes);
    }
    return arg != NULL;
}

static void a_backup_is_written(void)
{
    FILE *file = fopen("backup", "we");
    EXPECT(file != NULL);
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_cluster_backup(admin, backup_cb, file));
    EXPECT(file != NULL && fclose(file) == 0);
    EXPECT_RESULT(LOCKSTEP_CANCELLED, lockstep_cluster_backup(admin, backup_cb, NULL));
}

/* ---- access ---- */

static uint64_t shown_rules(bool applied, bool observed)
{
    struct lockstep_access *access = NULL;
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_access_get(admin, &access));
    EXPECT(access->enforced && (access->rules != NULL) == applied);
    EXPECT((access->observed != NULL) == observed);
    EXPECT(!applied || access->rules_bytes == strlen(rules));
    EXPECT(access->rules == NULL || strcmp(access->rules, rules) == 0);
    EXPECT(!observed || access->observed_bytes == strlen(rules));
    uint64_t version = access->version;
    lockstep_access_free(access);
    return version;
}

static void rules_and_passwords_are_set(void)
{
    char password[LOCKSTEP_PASSWORD_BYTES_MAX + 1];
    size_t bytes = strlen(rules);
    uint64_t first = shown_rules(false, false);
    EXPECT_RESULT(LOCKSTEP_INVALID, lockstep_access_apply(admin, first, "[", 1, false));
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_access_apply(admin, first, rules, bytes, true));
    EXPECT_RESULT(LOCKSTEP_REFUSED, lockstep_access_apply(admin, first, rules, bytes, false));
    uint64_t version = shown_rules(false, true);
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_access_apply(admin, version, rules, bytes, false));
    version = shown_rules(true, false);
    EXPECT_RESULT(LOCKSTEP_NOT_FOUND, lockstep_access_password(admin, version, "x", 0, password));
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_access_password(admin, version, "ci", 0, password));
    version = shown_rules(true, false);
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_access_password(admin, version, "ci", 600000, password));
    FILE *file = fopen("tls/client-ci/password", "we");
    EXPECT(file != NULL && fputs(password, file) >= 0 && fclose(file) == 0);
}

static void identities_are_listed(void)
{
    struct lockstep_client *ci = create(api_options(endpoints, "ci"), "tls/client-ci");
    struct lockstep_identity_list *list = NULL;
    struct lockstep_lock *lock = NULL;
    EXPECT_RESULT(LOCKSTEP_DENIED, lockstep_try_acquire(ci, "web/1", &lock));
    EXPECT_RESULT(LOCKSTEP_DENIED, lockstep_identity_list(ci, NULL, 1, &list));
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_try_acquire(ci, "ci/1", &lock));
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_identity_list(admin, NULL, 1, &list));
    EXPECT(list->count == 1 && list->more && strcmp(list->rows[0].identity, "dns:web") == 0);
    lockstep_identity_list_free(list);
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_identity_list(admin, NULL, 5, &list));
    const struct lockstep_identity_row *row = &list->rows[1];
    EXPECT(list->count == 2 && !list->more && strcmp(row->identity, "password:ci") == 0);
    EXPECT(row->sessions_count == 1 && row->grants_count == 1 && row->waits_count == 0);
    EXPECT(row->password_id != 0 && row->old_remaining_ms > 0);
    lockstep_identity_list_free(list);
    lockstep_lock_free(lock);
    lockstep_client_free(ci);
}

static void limited_cb(void *cancel, const char *detail)
{
    EXPECT(strstr(detail, "locks-max") != NULL);
    lockstep_cancel_fire(cancel);
}

static void a_quota_is_reported(void)
{
    struct lockstep_options options = api_options(endpoints, "web");
    struct lockstep_acquire_options wish = api_wish(LOCKSTEP_FOREVER);
    struct lockstep_lock *lock = NULL, *second = NULL;
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_cancel_create(&wish.cancel));
    wish.outlast_outages = true;
    options.on_limited = limited_cb;
    options.on_limited_arg = wish.cancel;
    struct lockstep_client *web = create(options, "tls/client-web");
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_try_acquire(web, "web/1", &lock));
    EXPECT_RESULT(LOCKSTEP_CANCELLED, lockstep_acquire_with(web, "web/2", &wish, NULL, &second));
    lockstep_lock_free(lock);
    lockstep_client_free(web);
    lockstep_cancel_free(wish.cancel);
}

/* ---- on a loop ---- */

static int events;

/* The event number `*arg` has succeeded. */
static void done_cb(void *arg, int result)
{
    EXPECT(result == LOCKSTEP_OK && ++events == *(int *)arg);
}

static void acquired_cb(void *async, int result, struct lockstep_lock *lock,
                        const struct lockstep_holder *holder)
{
    static int released = 4, closed = 5;
    EXPECT(result == LOCKSTEP_OK && holder == NULL && events == 3);
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_async_release(lock, done_cb, &released));
    lockstep_async_close_after_release(async, done_cb, &closed);
    lockstep_lock_free(lock);
}

/* It is elected, loses the lock, and is elected again. */
static void campaign_cb(void *async, int result, struct lockstep_lock *lock)
{
    events++;
    EXPECT(result == LOCKSTEP_OK && events <= 3 && (lock == NULL) == (events == 2));
    if (events == 1) {
        EXPECT_RESULT(LOCKSTEP_OK, lockstep_force_release(admin, "leader", 0, "a test", NULL));
    } else if (events == 3) {
        EXPECT_RESULT(LOCKSTEP_OK, lockstep_async_acquire(async, "k", NULL, acquired_cb, async));
    }
}

static void a_campaign_goes_on_after_a_loss(void)
{
    uv_loop_t loop;
    struct lockstep_options options = api_options(endpoints, "candidate");
    struct lockstep_async *async = NULL;
    EXPECT(uv_loop_init(&loop) == 0);
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_async_create(&loop, &options, &async));
    EXPECT_RESULT(LOCKSTEP_OK, lockstep_async_campaign(async, "leader", campaign_cb, async));
    EXPECT(uv_run(&loop, UV_RUN_DEFAULT) == 0 && events == 5 && uv_loop_close(&loop) == 0);
}

int main(int argc, char **argv)
{
    if (argc != 4) {
        (void)fprintf(stderr, "usage: api_added ENDPOINTS PEER CLIENT\n");
        return 2;
    }
    (void)signal(SIGPIPE, SIG_IGN);
    endpoints = argv[1];
    admin = create(api_options(endpoints, "admin"), NULL);
    results_and_defaults_stay();
    a_guard_rejects_former_holders();
    rules_and_passwords_are_set();
    identities_are_listed();
    a_quota_is_reported();
    a_campaign_goes_on_after_a_loss();
    a_backup_is_written();
    the_members_change(argv[2], argv[3]);
    lockstep_client_free(admin);
    return 0;
}
