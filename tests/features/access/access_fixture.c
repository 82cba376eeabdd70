/* See access_fixture.h. */
#include "tests/features/access/access_fixture.h"

#include <stdlib.h>

static int setup_at(void **state, unsigned level)
{
    struct core_options options;
    core_options_init(&options);
    options.tls = true;
    options.administrators = "dns:root uri:admin";
    options.fence_above = 1000;
    options.renew_delay_ms = 0;
    struct harness *h = harness_create(&options);
    h->level_max = level;
    harness_lead(h);
    harness_settle(h);
    assert_int_equal(fsm_level(h->core->fsm), level);
    struct user *admin = malloc(sizeof *admin);
    if (admin == NULL) {
        return -1;
    }
    *admin = user_connect(h, "uri:admin", "");
    *state = admin;
    return 0;
}

int access_setup(void **state)
{
    return setup_at(state, FSM_LEVEL_MAX);
}

int access_setup_at_level_2(void **state)
{
    return setup_at(state, 2);
}

int access_teardown(void **state)
{
    struct user *admin = *state;
    assert_int_equal(admin->h->fatals, 0);
    harness_destroy(admin->h);
    free(admin);
    return 0;
}

struct user user_connect(struct harness *h, const char *names, const char *password)
{
    uint64_t connection = harness_connect_silent(h);
    struct proto_hello_request hello = {.version_min = 1, .version_max = PROTO_VERSION_MAX, .password = proto_text(password)};
    struct proto_hello_reply reply;
    if (names != NULL) {
        core_connection_secured(h->core, connection, names);
    }
    harness_hello(h, connection, &hello);
    assert_true(harness_take_hello(h, connection, &reply));
    assert_int_equal(reply.status, PROTO_STATUS_OK);
    return (struct user){.h = h, .connection = connection, .who = (uint8_t)connection};
}

struct user user_with_session(struct harness *h, const char *names, const char *password)
{
    struct user user = user_connect(h, names, password);
    EXPECT(&user, opening(TTL_MS), OK);
    return user;
}

struct user user_again(const struct user *user, const char *names, const char *password)
{
    struct user again = user_connect(user->h, names, password);
    again.who = user->who;
    again.session_id = user->session_id;
    return again;
}

uint64_t user_send(struct user *user, struct proto_request request)
{
    request.id = request.id != 0 ? request.id : user->h->next_id++;
    request.session_id = user->session_id != 0 ? user->session_id : UINT32_MAX;
    memset(request.secret, user->who, sizeof request.secret);
    user->last = request;
    harness_send(user->h, user->connection, &request);
    return request.id;
}

enum proto_status user_await(struct user *user, uint64_t id)
{
    struct harness *h = user->h;
    struct proto_incoming incoming;
    for (unsigned turn = 0; turn < 1000 && (turn == 0 || core_deadline(h->core).ms <= h->now.ms); turn++) {
        harness_turn(h, 0);
        harness_commit(h);
        harness_prove(h, true);
    }
    while (harness_take(h, user->connection, &incoming)) {
        const struct proto_reply *reply = &incoming.reply;
        if (incoming.is_event || reply->id != id) {
            continue;
        }
        bool has_detail = reply->status > PROTO_STATUS_HELD && reply->status != PROTO_STATUS_STALE_FENCE;
        (void)core_log_text(has_detail ? reply->body.refusal.detail : proto_text(""), user->detail, sizeof user->detail);
        if (reply->kind == PROTO_SESSION_OPEN && reply->status == PROTO_STATUS_OK) {
            user->session_id = reply->body.session.session_id;
        }
        user->reply = *reply;
        return reply->status;
    }
    return PROTO_STATUS_QUEUED;
}

enum proto_status user_ask(struct user *user, struct proto_request request)
{
    return user_await(user, user_send(user, request));
}

/* ---- requests ---- */

struct proto_request opening(uint64_t ttl_ms)
{
    return harness_open(0, 0, ttl_ms);
}

struct proto_request renewing(uint64_t ttl_ms)
{
    return (struct proto_request){.kind = PROTO_SESSION_RENEW, .body.session_renew = {ttl_ms}};
}

struct proto_request trying(const char *key)
{
    return (struct proto_request){.kind = PROTO_LOCK_ACQUIRE, .body.lock_acquire = {.key = proto_text(key)}};
}

struct proto_request waiting(const char *key)
{
    struct proto_request request = trying(key);
    request.body.lock_acquire.wait_ms = PROTO_WAIT_FOREVER;
    return request;
}

struct proto_request releasing(const char *key, uint64_t token)
{
    return (struct proto_request){.kind = PROTO_LOCK_RELEASE, .body.lock_release = {proto_text(key), token, true}};
}

struct proto_request reading(const char *key)
{
    return harness_get(0, key, false);
}

struct proto_request breaking(const char *key)
{
    return (struct proto_request){.kind = PROTO_FORCE_RELEASE,
                                  .body.force_release = {proto_text(key), 0, proto_text("it hangs")}};
}

struct proto_request applying(const struct harness *h, const char *rules, bool observe)
{
    return (struct proto_request){
        .kind = PROTO_ACCESS_APPLY,
        .body.access_apply = {.version = fsm_access_version(h->core->fsm), .observe = observe, .rules = proto_text(rules)}};
}

struct proto_request of_kind(enum proto_kind kind)
{
    return (struct proto_request){.kind = kind};
}

/* ---- administration ---- */

void apply_rules(struct user *admin, const char *rules)
{
    EXPECT(admin, applying(admin->h, rules, false), OK);
}

void new_password(struct user *admin, const char *name, uint64_t keep_old_ms,
                  char ret_password[PROTO_PASSWORD_BYTES_MAX + 1])
{
    static struct password_hash hash; /* admin->last points at it */
    assert_true(password_generate(name, ret_password));
    assert_true(password_hash(proto_text(ret_password), &hash));
    struct proto_request request = of_kind(PROTO_ACCESS_PASSWORD);
    request.body.access_password =
        (struct proto_access_password){fsm_access_version(admin->h->core->fsm), proto_text(hash.identity), hash.id,
                                       {hash.digest, sizeof hash.digest}, keep_old_ms};
    EXPECT(admin, request, OK);
}

void fail_over(struct harness *h)
{
    struct replica_machine machine = core_machine(h->core);
    struct proto_buffer image;
    char why[PROTO_DETAIL_BYTES_MAX] = "";
    harness_follow(h, 2);
    harness_commit(h);
    uint64_t digest = fsm_digest(h->core->fsm);
    proto_buffer_init(&image, SIZE_MAX);
    machine.snapshot_begin(machine.ctx);
    while (machine.snapshot_next(machine.ctx, &image, 4096)) {
    }
    machine.snapshot_end(machine.ctx);
    void *restore = machine.restore_begin(machine.ctx);
    (void)machine.restore_feed(restore, image.data, image.size, why, sizeof why);
    (void)machine.restore_feed(restore, NULL, 0, why, sizeof why);
    assert_string_equal(why, "");
    machine.restore_exchange(machine.ctx, restore, h->applied_index);
    machine.restore_free(restore);
    proto_buffer_done(&image);
    assert_int_equal(fsm_digest(h->core->fsm), digest);
    harness_lead(h);
}
