/* Random messages that are valid. */
#include "arbitrary.h"

#include "arbitrary_values.h"
#include "tests/support/random.h"

struct arbitrary *arbitrary_create(uint64_t seed)
{
    struct arbitrary *arbitrary = calloc(1, sizeof *arbitrary);
    assert_non_null(arbitrary);
    arbitrary->state = seed;
    return arbitrary;
}

uint64_t arbitrary_number(struct arbitrary *arbitrary)
{
    return random_bits(&arbitrary->state);
}

uint64_t arbitrary_below(struct arbitrary *arbitrary, uint64_t bound)
{
    return arbitrary_number(arbitrary) % bound;
}

/* ---- requests ---- */

static uint64_t ttl_or_zero(struct arbitrary *a)
{
    return coin(a) ? 0 : within(a, PROTO_TTL_MS_MIN, PROTO_TTL_MS_MAX);
}

/* Their lengths differ from each other and from that of `first`, so they do too. */
static struct proto_bytes further_keys(struct arbitrary *a, struct proto_bytes first)
{
    struct proto_buffer also;
    proto_buffer_init(&also, PROTO_REQUEST_BODY_BYTES_MAX);
    for (uint32_t left = (uint32_t)within(a, 1, PROTO_KEYS_MAX - 1); left > 0; left--) {
        uint32_t size = (first.size + 3 * left) % PROTO_KEY_BYTES_MAX + 1;
        proto_keys_append(&also, text_within(a, size, size));
    }
    struct proto_bytes kept = {memcpy(room(a, (uint32_t)also.size), also.data, also.size), (uint32_t)also.size};
    proto_buffer_done(&also);
    return kept;
}

static void make_acquire(struct arbitrary *a, struct proto_lock_acquire *acquire)
{
    acquire->key = key_of(a, 1);
    acquire->mode = (enum proto_mode)below(a, 3);
    if (acquire->mode == PROTO_MODE_PERMITS) {
        acquire->limit = (uint32_t)within(a, 1, PROTO_PERMITS_MAX);
        acquire->permits = (uint32_t)within(a, 1, acquire->limit);
    }
    acquire->wait_ms = below(a, 4) == 0 ? PROTO_WAIT_FOREVER : within(a, 0, PROTO_WAIT_MS_MAX);
    acquire->reentrant = coin(a);
    acquire->ttl_ms = ttl_or_zero(a);
    acquire->has_value = coin(a);
    if (acquire->has_value) {
        acquire->value = binary_of(a, PROTO_VALUE_BYTES_MAX);
    }
    if (a->version < 3 || acquire->reentrant) {
        return;
    }
    bool exclusive = acquire->mode == PROTO_MODE_EXCLUSIVE;
    acquire->min_hold_ms = exclusive ? within(a, 0, PROTO_MIN_HOLD_MS_MAX) : 0;
    if (exclusive && !acquire->has_value && coin(a)) {
        acquire->also = further_keys(a, acquire->key);
    } else {
        acquire->note = binary_of(a, PROTO_NOTE_BYTES_MAX);
    }
}

static void make_session_body(struct arbitrary *a, enum proto_kind kind, union proto_request_body *body)
{
    switch ((int)kind) {
    case PROTO_SESSION_OPEN:
        body->session_open =
            (struct proto_session_open){owner_of(a), within(a, PROTO_TTL_MS_MIN, PROTO_TTL_MS_MAX),
                                        within(a, 0, PROTO_LOCK_DELAY_MS_MAX), any(a)};
        break;
    case PROTO_SESSION_RENEW:
        body->session_renew.ttl_ms = ttl_or_zero(a);
        break;
    case PROTO_SESSION_GET:
        body->session_get.session_id = any(a);
        break;
    case PROTO_SESSION_LIST:
        body->session_list = (struct proto_session_list){any(a), (uint32_t)within(a, 1, PROTO_LIST_MAX)};
        break;
    case PROTO_REQUEST_GET:
        body->request_get = (struct proto_request_get){any(a), any(a)};
        break;
    case PROTO_SESSION_KILL:
        body->session_kill = (struct proto_session_kill){any(a), text_within(a, 1, PROTO_REASON_BYTES_MAX)};
        break;
    case PROTO_CLUSTER_UPGRADE:
        body->cluster_upgrade.level = any(a);
        body->cluster_upgrade.skip_count = (uint32_t)below(a, PROTO_MEMBERS_MAX + 1);
        for (uint32_t i = 0; i < body->cluster_upgrade.skip_count; i++) {
            body->cluster_upgrade.skip[i] = any(a);
        }
        body->cluster_upgrade.raise_fences = coin(a);
        break;
    case PROTO_CLUSTER_CHANGE:
        body->cluster_change = (struct proto_cluster_change){
            .node_id = within(a, 1, INT64_MAX), .incarnation = any(a), .change = below(a, PROTO_MEMBER_CHANGES)};
        if (body->cluster_change.change == PROTO_MEMBER_ADD || body->cluster_change.change == PROTO_MEMBER_MOVE) {
            body->cluster_change.peer_address = text_within(a, 1, PROTO_ADDRESS_BYTES_MAX);
            body->cluster_change.client_address = text_within(a, 1, PROTO_ADDRESS_BYTES_MAX);
        }
        break;
    case PROTO_CLUSTER_BACKUP:
        body->cluster_backup = (struct proto_cluster_backup){within(a, 1, INT64_MAX), any(a)};
        break;
    case PROTO_ACCESS_APPLY:
        body->access_apply = (struct proto_access_apply){any(a), coin(a), binary_of(a, PROTO_VALUE_BYTES_MAX), {0}};
        break;
    case PROTO_ACCESS_PASSWORD:
        body->access_password = (struct proto_access_password){
            any(a), text_within(a, 1, PROTO_IDENTITY_BYTES_MAX), within(a, 1, UINT32_MAX),
            proto_text("thirty-two bytes, as of a digest"), within(a, 0, PROTO_WAIT_MS_MAX)};
        break;
    case PROTO_IDENTITY_LIST:
        body->identity_list = (struct proto_identity_list){owner_of(a), (uint32_t)within(a, 1, PROTO_LIST_MAX)};
        break;
    case PROTO_CLUSTER_TRANSFER:
        body->cluster_transfer.node_id = any(a);
        break;
    default:
        break;
    }
}

static void make_request_body(struct arbitrary *a, enum proto_kind kind, union proto_request_body *body)
{
    switch ((int)kind) {
    case PROTO_LOCK_ACQUIRE:
        make_acquire(a, &body->lock_acquire);
        break;
    case PROTO_LOCK_EXTEND:
        body->lock_extend = (struct proto_lock_extend){key_of(a, 1), any(a), ttl_or_zero(a)};
        break;
    case PROTO_LOCK_RELEASE:
        body->lock_release = (struct proto_lock_release){key_of(a, 1), any(a), coin(a)};
        break;
    case PROTO_LOCK_CANCEL:
        body->lock_cancel.target_id = any(a);
        break;
    case PROTO_LOCK_SET_VALUE:
        body->lock_set_value =
            (struct proto_lock_set_value){key_of(a, 1), any(a), binary_of(a, PROTO_VALUE_BYTES_MAX)};
        break;
    case PROTO_LOCK_GET:
        body->lock_get.key = key_of(a, 1);
        break;
    case PROTO_LOCK_LIST:
        body->lock_list =
            (struct proto_lock_list){key_of(a, 0), key_of(a, 0), (uint32_t)within(a, 1, PROTO_LIST_MAX), false};
        break;
    case PROTO_FENCE_CHECK:
        body->fence_check = (struct proto_fence_check){key_of(a, 1), any(a)};
        break;
    case PROTO_FORCE_RELEASE:
        body->force_release =
            (struct proto_force_release){key_of(a, 1), any(a), text_within(a, 1, PROTO_REASON_BYTES_MAX),
                                         a->version >= 3 && coin(a)};
        break;
    default:
        make_session_body(a, kind, body);
    }
}

static const struct proto_operation *any_operation(struct arbitrary *a, uint64_t version)
{
    static const enum proto_kind kinds[] = {
#define X(kind, enum_name, name, function, sent_by, served_by, since, ...) PROTO_##enum_name,
        PROTO_OPERATIONS(X)
#undef X
    };
    const struct proto_operation *operation = NULL;
    do {
        operation = proto_operation_find((uint64_t)kinds[below(a, sizeof kinds / sizeof kinds[0])]);
    } while (operation->sent_by == PROTO_INTERNAL || operation->since > version);
    return operation;
}

static struct proto_ack_ranges any_ranges(struct arbitrary *a, uint64_t floor, uint64_t id)
{
    struct proto_ack_ranges ranges = {0};
    uint32_t wanted = size_within(a, 0, PROTO_ACK_RANGES_MAX);
    for (uint64_t before = floor; ranges.count < wanted && before < UINT64_MAX;) {
        uint64_t first = within(a, before + 1, UINT64_MAX);
        uint64_t last = within(a, first, UINT64_MAX);
        if (first <= id && id <= last) {
            break;
        }
        ranges.list[ranges.count++] = (struct proto_id_range){first, last};
        before = last;
    }
    return ranges;
}

static void make_request(struct arbitrary *a, uint64_t version, struct proto_request *request)
{
    const struct proto_operation *operation = any_operation(a, version);
    bool secret = operation->sent_by == PROTO_SESSION || operation->kind == PROTO_SESSION_OPEN;
    request->kind = operation->kind;
    request->id = positive(a);
    if (operation->sent_by == PROTO_SESSION) {
        request->session_id = positive(a);
        request->ack_floor = within(a, 0, request->id - 1);
        if (version >= 2) {
            request->ack_ranges = any_ranges(a, request->ack_floor, request->id);
        }
    }
    for (size_t i = 0; secret && i < PROTO_SECRET_BYTES; i++) {
        request->secret[i] = (uint8_t)arbitrary_number(a);
    }
    request->stale = operation->served_by == PROTO_QUERY && coin(a);
    make_request_body(a, request->kind, &request->body);
}

/* ---- replies ---- */

static struct proto_age any_age(struct arbitrary *a)
{
    return coin(a) ? (struct proto_age){.known = true, .ms = any(a)} : (struct proto_age){0};
}

static struct proto_holder any_holder(struct arbitrary *a)
{
    return (struct proto_holder){any(a),   owner_of(a), any(a), any(a), (enum proto_mode)below(a, 3),
                                 any32(a), any32(a),    any(a), any_age(a), owner_of(a), address_of(a),
                                 binary_of(a, PROTO_NOTE_BYTES_MAX), any32(a), any32(a)};
}

static void make_lock(struct arbitrary *a, struct proto_lock_reply *lock)
{
    lock->mode = (enum proto_mode)below(a, 3);
    lock->limit = any32(a);
    lock->permits_used = any32(a);
    lock->fence = any(a);
    lock->holders_count = any(a);
    lock->waiters_count = any(a);
    lock->delay_remaining_ms = any(a);
    lock->has_value = coin(a);
    if (lock->has_value) {
        lock->value = binary_of(a, PROTO_VALUE_BYTES_MAX);
    }
    lock->holders = a->rows.holders;
    lock->holders_shown = size_within(a, 0, PROTO_STATUS_HOLDERS_MAX);
    for (uint32_t i = 0; i < lock->holders_shown; i++) {
        a->rows.holders[i] = any_holder(a);
    }
    lock->waiters = a->rows.waiters;
    lock->waiters_shown = size_within(a, 0, PROTO_STATUS_HOLDERS_MAX);
    for (uint32_t i = 0; i < lock->waiters_shown; i++) {
        a->rows.waiters[i] = (struct proto_waiter){
            any(a), owner_of(a), any(a), (enum proto_mode)below(a, 3), any32(a), any(a),
            any_age(a), owner_of(a), address_of(a), any32(a)};
    }
    lock->token = any(a);
    lock->min_hold_remaining_ms = any(a);
}

static void make_lock_list(struct arbitrary *a, struct proto_lock_list_reply *list)
{
    list->more = coin(a);
    list->rows = a->rows.locks;
    list->count = size_within(a, 0, PROTO_LIST_MAX);
    for (uint32_t i = 0; i < list->count; i++) {
        a->rows.locks[i] = (struct proto_lock_row){
            key_of(a, 1), (enum proto_mode)below(a, 3), any(a), any(a), any(a), any(a), owner_of(a), any(a),
            any(a), any(a), any(a), any_age(a), any_age(a), owner_of(a), address_of(a)};
    }
}

static void make_session_list(struct arbitrary *a, struct proto_session_list_reply *list)
{
    list->more = coin(a);
    list->rows = a->rows.sessions;
    list->count = size_within(a, 0, PROTO_LIST_MAX);
    for (uint32_t i = 0; i < list->count; i++) {
        a->rows.sessions[i] = (struct proto_session_row){any(a), owner_of(a), any(a), any(a), any(a),
                                                         any(a), any(a),      any(a), any(a),
                                                         any_age(a), any_age(a), owner_of(a), address_of(a)};
    }
}

static void make_identity_list(struct arbitrary *a, struct proto_identity_list_reply *list)
{
    *list = (struct proto_identity_list_reply){a->rows.identities, size_within(a, 0, PROTO_LIST_MAX), coin(a)};
    for (uint32_t i = 0; i < list->count; i++) {
        a->rows.identities[i] =
            (struct proto_identity_row){owner_of(a), any(a), any(a), any(a), any(a), any(a), any(a), any(a)};
    }
}

static void make_cluster(struct arbitrary *a, struct proto_cluster_reply *cluster)
{
    *cluster = (struct proto_cluster_reply){.cluster_id = any(a),
                                            .node_id = any(a),
                                            .leader_id = any(a),
                                            .term = any(a),
                                            .commit_index = any(a),
                                            .applied_index = any(a),
                                            .digest_index = any(a),
                                            .digest = any(a),
                                            .snapshot_index = any(a),
                                            .log_first_index = any(a),
                                            .time = {any(a)},
                                            .sessions_count = any(a),
                                            .locks_count = any(a),
                                            .uptime_ms = any(a),
                                            .version = text_within(a, 0, 32),
                                            .members = a->rows.members,
                                            .members_count = (uint32_t)below(a, PROTO_MEMBERS_MAX + 1),
                                            .cluster_name = text_within(a, 0, 64),
                                            .formation_id = any(a),
                                            .feature_level = any(a),
                                            .feature_level_max = any(a),
                                            .relayed_count = any(a)};
    for (uint32_t i = 0; i < cluster->members_count; i++) {
        a->rows.members[i] =
            (struct proto_member){any(a), address_of(a), address_of(a), coin(a), coin(a), any(a), any(a),
                                  coin(a), any32(a), coin(a)};
    }
}

static enum proto_status any_status(struct arbitrary *a)
{
    static const enum proto_status statuses[] = {
#define X(name, code, since, outcome, client, text) PROTO_STATUS_##name,
        PROTO_STATUSES(X)
#undef X
    };
    return coin(a) ? PROTO_STATUS_OK : statuses[below(a, sizeof statuses / sizeof statuses[0])];
}

static void make_done(struct arbitrary *a, struct proto_reply *reply)
{
    switch ((int)reply->kind) {
    case PROTO_SESSION_OPEN:
    case PROTO_SESSION_RENEW:
        reply->body.session = (struct proto_session_reply){any(a), any(a), {any(a)}, coin(a)};
        break;
    case PROTO_LOCK_ACQUIRE:
    case PROTO_LOCK_EXTEND:
        reply->body.grant = (struct proto_grant_reply){any(a), any(a), any32(a), {any(a)}};
        break;
    case PROTO_LOCK_RELEASE:
        reply->body.release.holds = any32(a);
        break;
    case PROTO_FORCE_RELEASE:
    case PROTO_SESSION_KILL:
        reply->body.count.count = any(a);
        break;
    case PROTO_LOCK_GET:
        make_lock(a, &reply->body.lock);
        break;
    case PROTO_LOCK_LIST:
        make_lock_list(a, &reply->body.lock_list);
        break;
    case PROTO_SESSION_GET:
    case PROTO_SESSION_LIST:
        make_session_list(a, &reply->body.session_list);
        break;
    case PROTO_ACCESS_GET:
        reply->body.access = (struct proto_access_reply){any(a), coin(a), coin(a), binary_of(a, PROTO_VALUE_BYTES_MAX),
                                                         coin(a), binary_of(a, PROTO_VALUE_BYTES_MAX)};
        break;
    case PROTO_IDENTITY_LIST:
        make_identity_list(a, &reply->body.identity_list);
        break;
    case PROTO_FENCE_CHECK:
        reply->body.fence.fence = any(a);
        break;
    case PROTO_REQUEST_GET:
        reply->body.request = (struct proto_request_reply){any_status(a), any(a), any(a), any(a)};
        break;
    case PROTO_CLUSTER_UPGRADE:
        reply->body.upgrade = (struct proto_upgrade_reply){any(a), any(a)};
        break;
    case PROTO_CLUSTER_CHANGE:
        reply->body.change = (struct proto_change_reply){any(a), any32(a), coin(a)};
        break;
    case PROTO_NODE_METRICS:
        reply->body.metrics = (struct proto_metrics_reply){within(a, 0, 1), within(a, 0, 1), within(a, 0, 1), owner_of(a),
                                                           binary_of(a, PROTO_VALUE_BYTES_MAX)};
        break;
    case PROTO_CLUSTER_BACKUP:
        reply->body.backup =
            (struct proto_backup_reply){.index = any(a), .size = any(a), .data = binary_of(a, PROTO_VALUE_BYTES_MAX), .pause_ms = any(a)};
        break;
    case PROTO_CLUSTER_STATUS:
        make_cluster(a, &reply->body.cluster);
        break;
    default:
        break;
    }
}

/* One that is not sent as another. */
static enum proto_status any_status_of(struct arbitrary *a, uint64_t version)
{
    enum proto_status status = PROTO_STATUS_OK;
    do {
        status = any_status(a);
    } while (proto_status_find(status)->since > version);
    return status;
}

static void make_reply(struct arbitrary *a, uint64_t version, struct proto_reply *reply)
{
    const struct proto_operation *operation = any_operation(a, version);
    reply->kind = operation->kind;
    reply->id = any(a);
    reply->status = any_status_of(a, version);
    reply->time.ms = any(a);
    reply->applied_index = operation->served_by == PROTO_QUERY ? any(a) : 0;
    if (reply->status == PROTO_STATUS_OK) {
        make_done(a, reply);
    } else if (reply->status == PROTO_STATUS_HELD) {
        reply->body.holder = any_holder(a);
    } else if (reply->status == PROTO_STATUS_STALE_FENCE && reply->kind == PROTO_FENCE_CHECK) {
        reply->body.fence.fence = any(a);
    } else {
        reply->body.refusal =
            (struct proto_refusal){text_within(a, 0, PROTO_DETAIL_BYTES_MAX), any(a), any(a), address_of(a)};
        if (operation->served_by == PROTO_LOCAL && coin(a)) {
            reply->kind = (enum proto_kind)0; /* the request could not be decoded */
        }
    }
}

static void make_event(struct arbitrary *a, struct proto_event *event)
{
    static const enum proto_event_kind kinds[] = {PROTO_EVENT_GRANT_LOST, PROTO_EVENT_SESSION_ENDED,
                                                  PROTO_EVENT_LEADER_MOVED};
    event->kind = kinds[below(a, 3)];
    event->session_id = any(a);
    event->time.ms = any(a);
    if (event->kind == PROTO_EVENT_LEADER_MOVED) {
        event->leader_id = any(a);
        event->leader_address = address_of(a);
        return;
    }
    if (event->kind == PROTO_EVENT_GRANT_LOST) {
        event->token = any(a);
        event->key = key_of(a, 1);
    }
    event->reason = (enum proto_end_reason)below(a, 4);
    event->detail = text_within(a, 0, PROTO_REASON_BYTES_MAX);
}

static void make_hello_reply(struct arbitrary *a, struct proto_hello_reply *hello)
{
    *hello = (struct proto_hello_reply){
        any_status(a), any(a),        any(a), any(a),
        any(a),        address_of(a), any(a), text_within(a, 0, PROTO_DETAIL_BYTES_MAX), .formation_id = any(a),
        .replaced_formation_id = any(a)};
    hello->version = below(a, 4) == 0 ? hello->version : below(a, PROTO_VERSION_MAX + 1);
    hello->features = positive(a);
    hello->members_count = (uint32_t)below(a, PROTO_MEMBERS_MAX + 1);
    for (uint32_t i = 0; i < hello->members_count; i++) {
        hello->members[i] = address_of(a);
    }
}

void arbitrary_message(struct arbitrary *a, enum message_kind kind, struct message *ret_message)
{
    memset(ret_message, 0, sizeof *ret_message);
    a->used = 0;
    ret_message->kind = kind;
    a->version = ret_message->version = within(a, PROTO_VERSION_MIN, PROTO_VERSION_MAX);
    switch (kind) {
    case MESSAGE_HELLO_REQUEST:
        ret_message->as.hello_request.version_min = within(a, 0, 9);
        ret_message->as.hello_request.version_max = ret_message->as.hello_request.version_min + below(a, 9);
        ret_message->as.hello_request.cluster_id = any(a);
        ret_message->as.hello_request.agent = owner_of(a);
        ret_message->as.hello_request.formation_id = positive(a);
        ret_message->as.hello_request.connection_number = positive(a);
        ret_message->as.hello_request.password = text_within(a, 1, PROTO_PASSWORD_BYTES_MAX);
        return;
    case MESSAGE_HELLO_REPLY:
        make_hello_reply(a, &ret_message->as.hello_reply);
        return;
    case MESSAGE_REQUEST:
        make_request(a, ret_message->version, &ret_message->as.request);
        return;
    case MESSAGE_REPLY:
        make_reply(a, ret_message->version, &ret_message->as.reply);
        return;
    case MESSAGE_EVENT:
        make_event(a, &ret_message->as.event);
        return;
    case MESSAGE_KINDS:
        break;
    }
    fail();
}
