/* What the table of operations demands of the state machine, where no compiler can check it. */
#include "fixture.h"
#include "protocol/encode.h"
#include "raft_fsm/command_fields.h"
#include "raft_fsm/levels.h"
#include "raft_fsm/size.h"

#define X(kind, enum_name, ...) PROTO_##enum_name,
static const enum proto_kind kinds[] = {PROTO_OPERATIONS(X)};
#undef X
enum { KINDS_COUNT = sizeof kinds / sizeof kinds[0] };

static struct fixture *at_newest_level(void)
{
    struct fixture *f = fixture_create();
    struct fsm_command command = {.kind = PROTO_CLUSTER_UPGRADE,
                                  .upgrade = {.level = FSM_LEVEL_MAX, .formation_id = 1}};
    f->entry_version = FSM_ENTRY_VERSION_MAX;
    assert_int_equal(run(f, &command)->status, PROTO_STATUS_OK);
    return f;
}

/* A new command that succeeds, and adds to the state if its operation can. */
static struct fsm_command example_of(struct fixture *f, struct client *client, enum proto_kind kind)
{
    struct proto_bytes key = bytes_of("held");
    *client = open_client(f, 'a', 60000, 0);
    uint64_t token = acquire(f, client, "held", PROTO_MODE_EXCLUSIVE);
    uint64_t wait_id = enqueue(f, client, "held", PROTO_MODE_EXCLUSIVE, 1000);
    struct fsm_command command = command_of(client, kind);
    union proto_request_body *body = &command.body;
    switch (kind) {
    case PROTO_SESSION_OPEN:
        client->digest[0]++;
        return open_command(client, 60000, 0);
    case PROTO_LOCK_ACQUIRE:
        return acquire_command(client, "new", PROTO_MODE_EXCLUSIVE, 0);
    case PROTO_LOCK_RELEASE:
        return release_command(client, "held", token);
    case PROTO_SESSION_RENEW:
        body->session_renew.ttl_ms = 5000;
        break;
    case PROTO_LOCK_EXTEND:
        body->lock_extend = (struct proto_lock_extend){.key = key, .token = token, .ttl_ms = 5000};
        break;
    case PROTO_LOCK_CANCEL:
        body->lock_cancel.target_id = wait_id;
        break;
    case PROTO_LOCK_SET_VALUE:
        body->lock_set_value =
            (struct proto_lock_set_value){.key = key, .token = token, .value = key};
        break;
    default:
        fail_msg("add an example of %s here", proto_operation_find(kind)->name);
    }
    return command;
}

static void the_log_has_a_layout_for_each_command(void **state)
{
    (void)state;
    for (size_t i = 0; i < KINDS_COUNT; i++) {
        const struct proto_operation *operation = proto_operation_find(kinds[i]);
        bool is_command = operation->served_by == PROTO_LOG;
        if (command_kind_known(kinds[i], FSM_ENTRY_VERSION_MAX) != is_command) {
            fail_msg("command_fields.c and operations.h disagree about %s", operation->name);
        }
    }
}

static void the_limit_of_the_state_knows_what_adds_to_it(void **state)
{
    (void)state;
    for (size_t i = 0; i < KINDS_COUNT; i++) {
        const struct proto_operation *operation = proto_operation_find(kinds[i]);
        if (operation->hold != PROTO_HOLD_TAKES && operation->hold != PROTO_HOLD_CHANGES) {
            continue;
        }
        struct fixture *f = at_newest_level();
        struct client client;
        struct fsm_command command = example_of(f, &client, kinds[i]);
        struct proto_request request = {.kind = command.kind,
                                        .id = command.request_id,
                                        .session_id = command.session_id,
                                        .body = command.body};
        enum fsm_growth growth = fsm_growth_of(f->fsm, &request, client.digest);
        fixture_free(f);
        if (growth == FSM_GROWTH_NONE) {
            fail_msg("size.c lets %s pass state-max", operation->name);
        }
    }
}

static void run_and_encode(struct fixture *f, const struct fsm_command *command,
                           struct proto_buffer *ret_bytes)
{
    const struct proto_reply *reply = run(f, command);
    assert_int_equal(reply->status, PROTO_STATUS_OK);
    proto_buffer_init(ret_bytes, PROTO_FRAME_BODY_BYTES_MAX);
    proto_encode_reply(ret_bytes, PROTO_VERSION_MAX, reply);
}

static void restart_from_a_snapshot(struct fixture *f)
{
    struct proto_buffer image;
    struct proto_error error;
    proto_buffer_init(&image, PROTO_FRAME_BODY_BYTES_MAX);
    snapshot_of(f->fsm, 4096, &image);
    fsm_free(f->fsm);
    f->fsm = restore_of(image.data, image.size, 4096, &error);
    assert_non_null(f->fsm);
    proto_buffer_done(&image);
}

static void a_repeated_request_gets_the_same_reply_after_a_snapshot(void **state)
{
    (void)state;
    for (size_t i = 0; i < KINDS_COUNT; i++) {
        const struct proto_operation *operation = proto_operation_find(kinds[i]);
        if (operation->sent_by != PROTO_SESSION || kinds[i] == PROTO_SESSION_CLOSE) {
            continue;
        }
        struct fixture *f = at_newest_level();
        struct client client;
        struct fsm_command command = example_of(f, &client, kinds[i]);
        struct proto_buffer first;
        struct proto_buffer again;
        run_and_encode(f, &command, &first);
        restart_from_a_snapshot(f);
        run_and_encode(f, &command, &again);
        bool same = first.size == again.size && memcmp(first.data, again.data, first.size) == 0;
        proto_buffer_done(&first);
        proto_buffer_done(&again);
        fixture_free(f);
        if (!same) {
            fail_msg("a snapshot loses the reply to %s", operation->name);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_log_has_a_layout_for_each_command),
        cmocka_unit_test(the_limit_of_the_state_knows_what_adds_to_it),
        cmocka_unit_test(a_repeated_request_gets_the_same_reply_after_a_snapshot),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
