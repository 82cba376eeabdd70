/* Checks of everything that callers pass in, each with a sentence that names the field and what is allowed. Nothing that
 * passes here is refused by a node for its form. */
#include "client/c/core/options.h"

#include <inttypes.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/c/core/endpoints.h"
#include "client/c/core/result.h"
#include "common/text/character.h"
#include "common/text/host_port.h"
#include "protocol/decode.h"
#include "protocol/keys.h"

enum { PORT_DEFAULT = 7400, PORT_BYTES_MAX = 6 /* ":7400" and more */ };

/* What the header allows is what the nodes take: so nothing that passes here is refused, and no text of theirs is cut. */
#define SAME(name) \
    _Static_assert((uint64_t)LOCKSTEP_##name == (uint64_t)PROTO_##name, "lockstep.h and protocol/limits.h agree on " #name)
SAME(KEY_BYTES_MAX);
SAME(KEYS_MAX);
SAME(NOTE_BYTES_MAX);
SAME(MIN_HOLD_MS_MAX);
SAME(OWNER_BYTES_MAX);
SAME(VALUE_BYTES_MAX);
SAME(REASON_BYTES_MAX);
SAME(ADDRESS_BYTES_MAX);
SAME(LIST_MAX);
SAME(PERMITS_MAX);
SAME(TTL_MS_MIN);
SAME(TTL_MS_MAX);
SAME(LOCK_DELAY_MS_MAX);
SAME(WAIT_MS_MAX);
#undef SAME

/* ---- addresses ---- */

bool address_split(const char *text, char *host, uint16_t *ret_port)
{
    struct host_port address;
    char why[HOST_PORT_WHY_BYTES_MAX];
    if (!host_port_parse(text, 0, &address, why) || address.port == 0) {
        return false;
    }
    memcpy(host, address.host, sizeof(address.host));
    *ret_port = address.port;
    return true;
}

bool address_valid(const char *text)
{
    char host[PROTO_ADDRESS_BYTES_MAX + 1];
    uint16_t port = 0;
    return address_split(text, host, &port);
}

/* ---- clients ---- */

void lockstep_options_init_sized(struct lockstep_options *options, size_t size)
{
    struct lockstep_options defaults = {
        .size = size,
        .session_ttl_ms = 10000,
        .request_timeout_ms = 10000,
        .connect_timeout_ms = 2000,
        .drift_ppm = 1000,
        .lost_lead_ms = -1,
    };
    memset(options, 0, size);
    memcpy(options, &defaults, size < sizeof(defaults) ? size : sizeof(defaults));
}

static int in_range(const char *name, int64_t value, int64_t min, int64_t max, uint64_t *ret)
{
    if (value < min || value > max) {
        return result_set(LOCKSTEP_INVALID, "%s: %" PRId64 " is not within %" PRId64 " .. %" PRId64, name, value, min, max);
    }
    *ret = (uint64_t)value;
    return LOCKSTEP_OK;
}

/* Check one of the endpoints, from `begin` to `end`, and append it with its port. */
static int add_endpoint(struct client_options *ret, const char *begin, const char *end, char **next)
{
    struct host_port address;
    char why[HOST_PORT_WHY_BYTES_MAX] = "has port 0";
    char *text = *next;
    memcpy(text, begin, (size_t)(end - begin));
    text[end - begin] = '\0';
    if (!host_port_parse(text, PORT_DEFAULT, &address, why) || address.port == 0) {
        return result_set(LOCKSTEP_INVALID, "endpoints: \"%.100s\" %s", text, why);
    }
    if (!address.has_port) {
        (void)snprintf(text + (end - begin), PORT_BYTES_MAX + 1, ":%d", PORT_DEFAULT);
    }
    if (strlen(text) > PROTO_ADDRESS_BYTES_MAX) {
        return result_set(LOCKSTEP_INVALID, "endpoints: \"%.100s\" is longer than %d bytes", text, PROTO_ADDRESS_BYTES_MAX);
    }
    if (ret->config.endpoints_count == LOCKSTEP_ENDPOINTS_MAX) {
        return result_set(LOCKSTEP_INVALID, "endpoints: more than %d addresses; name any 1 to %d nodes of the cluster",
                          LOCKSTEP_ENDPOINTS_MAX, LOCKSTEP_ENDPOINTS_MAX);
    }
    ret->endpoints[ret->config.endpoints_count++] = text;
    *next = text + strlen(text) + 1;
    return LOCKSTEP_OK;
}

static int split_endpoints(struct client_options *ret, const char *endpoints)
{
    static const char blanks[] = " \t\r\n";
    const char *at = endpoints + strspn(endpoints, blanks);
    if (*at == '\0') {
        return result_set(LOCKSTEP_INVALID, "endpoints: at least one \"host:port\" is needed");
    }
    ret->text = malloc(strlen(at) + (LOCKSTEP_ENDPOINTS_MAX + 1) * (PORT_BYTES_MAX + 1));
    if (ret->text == NULL) {
        return result_set(LOCKSTEP_NO_MEMORY, "no memory for the endpoints");
    }
    char *next = ret->text;
    while (*at != '\0') { /* a comma may end the list */
        const char *comma = at + strcspn(at, ",");
        const char *end = comma;
        while (end > at && strchr(blanks, end[-1]) != NULL) {
            end--;
        }
        int result = add_endpoint(ret, at, end, &next);
        if (result != LOCKSTEP_OK) {
            return result;
        }
        at = comma + (*comma == ',');
        at += strspn(at, blanks);
    }
    ret->config.endpoints = ret->endpoints;
    return LOCKSTEP_OK;
}

static int find_endpoints(struct client_options *ret)
{
    struct endpoints found;
    char why[DETAIL_BYTES];
    endpoints_configured(ENDPOINTS_SYSTEM_FILE, &found);
    if (found.problem[0] != '\0') {
        return result_set(LOCKSTEP_INVALID, "%s", found.problem);
    }
    if (found.text == NULL) {
        return result_set(LOCKSTEP_INVALID,
                          "endpoints: none given; set them in the options, in LOCKSTEP_ENDPOINTS or in " ENDPOINTS_SYSTEM_FILE);
    }
    int result = split_endpoints(ret, found.text);
    free(found.text);
    if (result == LOCKSTEP_OK) {
        return result;
    }
    (void)snprintf(why, sizeof why, "%s", lockstep_error_message());
    return result_set(result, "%s; the endpoints come from %s", why, found.origin);
}

static int find_identity(struct client_options *ret, const char *named)
{
    struct endpoints found;
    endpoints_identity(named, ENDPOINTS_SYSTEM_FILE, false, &found);
    ret->identity = found.text;
    return found.text != NULL ? LOCKSTEP_OK : result_set(LOCKSTEP_INVALID, "%s", found.problem);
}

static int choose_owner(struct client_options *ret, const char *owner)
{
    if (owner == NULL) {
        char host[65] = "";
        char names[1024];
        struct passwd entry;
        struct passwd *user = NULL;
        (void)gethostname(host, sizeof(host) - 1); /* without a name it is shown without one */
        (void)getpwuid_r(geteuid(), &entry, names, sizeof(names), &user);
        (void)snprintf(ret->owner, sizeof(ret->owner), "%.40s@%.64s:%ld", user == NULL ? "?" : user->pw_name, host,
                       (long)getpid());
        owner = ret->owner;
        if (!proto_text_valid((struct proto_bytes){(const uint8_t *)owner, (uint32_t)strlen(owner)}, 0,
                              PROTO_OWNER_BYTES_MAX)) {
            (void)snprintf(ret->owner, sizeof(ret->owner), "%ld", (long)getpid());
        }
    } else {
        size_t length = strlen(owner);
        if (length > PROTO_OWNER_BYTES_MAX || !proto_text_valid((struct proto_bytes){(const uint8_t *)owner, (uint32_t)length}, 0,
                                                                PROTO_OWNER_BYTES_MAX)) {
            return result_set(LOCKSTEP_INVALID, "owner: at most %d bytes of printable UTF-8", PROTO_OWNER_BYTES_MAX);
        }
        memcpy(ret->owner, owner, length + 1);
    }
    ret->config.owner = ret->owner;
    return LOCKSTEP_OK;
}

static int choose_times(struct lsc_config *config, const struct lockstep_options *options)
{
    uint64_t drift_ppm = 0;
    int result = in_range("session_ttl_ms", options->session_ttl_ms, LOCKSTEP_TTL_MS_MIN, LOCKSTEP_TTL_MS_MAX,
                          &config->session_ttl_ms);
    if (result == LOCKSTEP_OK) {
        result = in_range("lock_delay_ms", options->lock_delay_ms, 0, LOCKSTEP_LOCK_DELAY_MS_MAX, &config->lock_delay_ms);
    }
    if (result == LOCKSTEP_OK) {
        result = in_range("request_timeout_ms", options->request_timeout_ms, 1, LOCKSTEP_TTL_MS_MAX,
                          &config->request_timeout_ms);
    }
    if (result == LOCKSTEP_OK) {
        result = in_range("connect_timeout_ms", options->connect_timeout_ms, 1, LOCKSTEP_TTL_MS_MAX,
                          &config->connect_timeout_ms);
    }
    if (result == LOCKSTEP_OK) {
        result = in_range("drift_ppm", options->drift_ppm, 0, 100000, &drift_ppm);
    }
    if (result == LOCKSTEP_OK && options->lost_lead_ms != -1) {
        result = in_range("lost_lead_ms", options->lost_lead_ms, 0, options->session_ttl_ms / 2, &config->lost_lead_ms);
    } else {
        config->lost_lead_ms = LSC_LEAD_AUTO;
    }
    config->drift_ppm = (uint32_t)drift_ppm;
    return result;
}

int options_init(struct client_options *ret, const struct lockstep_options *options)
{
    struct lockstep_options known;
    memset(ret, 0, sizeof(*ret));
    if (options != NULL && options->size < offsetof(struct lockstep_options, owner)) {
        return result_set(LOCKSTEP_INVALID, "options: to be set up by lockstep_options_init()");
    }
    lockstep_options_init(&known);
    if (options != NULL) {
        memcpy(&known, options, options->size < sizeof(known) ? options->size : sizeof(known));
    }
    ret->config.cluster_id = known.cluster_id;
    ret->on_session_lost = known.on_session_lost;
    ret->on_session_lost_arg = known.on_session_lost_arg;
    ret->on_limited = known.on_limited;
    ret->on_limited_arg = known.on_limited_arg;
    int result = choose_times(&ret->config, &known);
    if (result == LOCKSTEP_OK) {
        result = choose_owner(ret, known.owner);
    }
    if (result == LOCKSTEP_OK) {
        result = known.endpoints == NULL ? find_endpoints(ret) : split_endpoints(ret, known.endpoints);
    }
    if (result == LOCKSTEP_OK) {
        result = find_identity(ret, known.identity);
    }
    if (result != LOCKSTEP_OK) {
        options_done(ret);
    }
    return result;
}

void options_done(struct client_options *options)
{
    free(options->text);
    free(options->identity);
    options->text = options->identity = NULL;
}

/* ---- operations ---- */

#define KEY_CHARACTERS "UTF-8 without control characters, line separators and marks of text direction"

/* Not an empty one. An error names the first character that no key has. */
static int key_characters(const char *name, struct proto_bytes key)
{
    char character[TEXT_CHARACTER_BYTES_MAX];
    uint32_t valid_bytes = proto_key_valid_bytes(key);
    if (valid_bytes == key.size) {
        return LOCKSTEP_OK;
    }
    const char *at = (const char *)key.data + valid_bytes;
    return result_set(LOCKSTEP_INVALID, "%s: \"%.100s\" has %s; allowed: " KEY_CHARACTERS, name,
                      (const char *)key.data, text_character(at, character));
}

/* @param length  of the text, or max + 1 if it is longer. */
static int wrong_length(const char *name, size_t length, int min, int max, const char *characters)
{
    if (length == 0) {
        return result_set(LOCKSTEP_INVALID, "%s is empty; allowed are %d..%d bytes of %s", name, min, max, characters);
    }
    return result_set(LOCKSTEP_INVALID, "%s has more than %d bytes; allowed are %d..%d bytes of %s", name, max, min, max,
                      characters);
}

int options_key(const char *key, struct proto_bytes *ret_key)
{
    size_t length = key == NULL ? 0 : strnlen(key, PROTO_KEY_BYTES_MAX + 1);
    struct proto_bytes bytes = {(const uint8_t *)key, (uint32_t)length};
    if (length == 0 || length > PROTO_KEY_BYTES_MAX) {
        return wrong_length("key", length, 1, PROTO_KEY_BYTES_MAX, KEY_CHARACTERS);
    }
    *ret_key = bytes;
    return key_characters("key", bytes);
}

int options_key_part(const char *name, const char *text, struct proto_bytes *ret)
{
    size_t length = text == NULL ? 0 : strnlen(text, PROTO_KEY_BYTES_MAX + 1);
    struct proto_bytes bytes = {(const uint8_t *)text, (uint32_t)length};
    if (length > PROTO_KEY_BYTES_MAX) {
        return wrong_length(name, length, 0, PROTO_KEY_BYTES_MAX, KEY_CHARACTERS);
    }
    *ret = bytes;
    return length == 0 ? LOCKSTEP_OK : key_characters(name, bytes);
}

int options_ttl(const char *name, int64_t ttl_ms, bool zero_is_fine, uint64_t *ret_ttl_ms)
{
    if (ttl_ms == 0 && zero_is_fine) {
        *ret_ttl_ms = 0;
        return LOCKSTEP_OK;
    }
    return in_range(name, ttl_ms, LOCKSTEP_TTL_MS_MIN, LOCKSTEP_TTL_MS_MAX, ret_ttl_ms);
}

int options_value(const void *value, size_t value_bytes, struct proto_bytes *ret_value)
{
    if (value_bytes > PROTO_VALUE_BYTES_MAX || (value == NULL && value_bytes > 0)) {
        return result_set(LOCKSTEP_INVALID, "value has %zu bytes; allowed are 0..%d", value_bytes, PROTO_VALUE_BYTES_MAX);
    }
    *ret_value = (struct proto_bytes){value, (uint32_t)value_bytes};
    return LOCKSTEP_OK;
}

int options_reason(const char *reason, struct proto_bytes *ret_reason)
{
    size_t length = reason == NULL ? 0 : strnlen(reason, PROTO_REASON_BYTES_MAX + 1);
    struct proto_bytes bytes = {(const uint8_t *)reason, (uint32_t)length};
    if (length == 0 || length > PROTO_REASON_BYTES_MAX) {
        return wrong_length("reason", length, 1, PROTO_REASON_BYTES_MAX, "printable UTF-8");
    }
    if (!proto_text_valid(bytes, 1, PROTO_REASON_BYTES_MAX)) {
        return result_set(LOCKSTEP_INVALID, "reason has characters that are not printable UTF-8");
    }
    *ret_reason = bytes;
    return LOCKSTEP_OK;
}

int options_page(uint32_t max)
{
    if (max < 1 || max > PROTO_LIST_MAX) {
        return result_set(LOCKSTEP_INVALID, "max: 1 .. %d rows", PROTO_LIST_MAX);
    }
    return LOCKSTEP_OK;
}

/* ---- acquiring ---- */

void lockstep_acquire_options_init_sized(struct lockstep_acquire_options *options, size_t size)
{
    struct lockstep_acquire_options defaults = {.size = size, .mode = LOCKSTEP_EXCLUSIVE, .permits = 1, .limit = 1};
    memset(options, 0, size);
    memcpy(options, &defaults, size < sizeof(defaults) ? size : sizeof(defaults));
}

struct lockstep_acquire_options options_acquire_known(const struct lockstep_acquire_options *options)
{
    struct lockstep_acquire_options known;
    lockstep_acquire_options_init(&known);
    if (options != NULL) {
        memcpy(&known, options, options->size < sizeof(known) ? options->size : sizeof(known));
    }
    return known;
}

static int choose_wait(int64_t wait_ms, uint64_t *ret_wait_ms)
{
    if (wait_ms == LOCKSTEP_FOREVER) {
        *ret_wait_ms = PROTO_WAIT_FOREVER;
        return LOCKSTEP_OK;
    }
    return in_range("wait_ms", wait_ms, 0, LOCKSTEP_WAIT_MS_MAX, ret_wait_ms);
}

static int choose_mode(const struct lockstep_acquire_options *options, struct proto_lock_acquire *ret_body)
{
    switch (options->mode) {
    case LOCKSTEP_EXCLUSIVE:
        ret_body->mode = PROTO_MODE_EXCLUSIVE;
        return LOCKSTEP_OK;
    case LOCKSTEP_SHARED:
        ret_body->mode = PROTO_MODE_SHARED;
        return LOCKSTEP_OK;
    case LOCKSTEP_PERMITS:
        ret_body->mode = PROTO_MODE_PERMITS;
        ret_body->permits = options->permits;
        ret_body->limit = options->limit;
        break;
    default:
        return result_set(LOCKSTEP_INVALID, "mode: exclusive, shared or permits");
    }
    if (options->limit < 1 || options->limit > PROTO_PERMITS_MAX || options->permits < 1 ||
        options->permits > options->limit) {
        return result_set(LOCKSTEP_INVALID, "permits: 1 .. limit, with a limit of 1 .. %d", PROTO_PERMITS_MAX);
    }
    return LOCKSTEP_OK;
}

static int choose_note(const struct lockstep_acquire_options *options, struct proto_lock_acquire *ret_body)
{
    if (options->note_bytes > PROTO_NOTE_BYTES_MAX) {
        return result_set(LOCKSTEP_INVALID, "note has %zu bytes; allowed are 0..%d", options->note_bytes, PROTO_NOTE_BYTES_MAX);
    }
    if (options->note == NULL && options->note_bytes > 0) {
        return result_set(LOCKSTEP_INVALID, "note is NULL, but note_bytes is %zu", options->note_bytes);
    }
    ret_body->note = (struct proto_bytes){options->note, (uint32_t)options->note_bytes};
    return LOCKSTEP_OK;
}

static int check_conflict(const struct proto_lock_acquire *body)
{
    const char *conflict = proto_acquire_conflict(body);
    return conflict == NULL ? LOCKSTEP_OK : result_set(LOCKSTEP_INVALID, "%s", conflict);
}

int options_also(const struct lockstep_acquire_options *known, struct proto_buffer *also, struct proto_lock_acquire *body)
{
    if (known->also_count == 0) {
        return LOCKSTEP_OK;
    }
    if (known->also == NULL || known->also_count >= PROTO_KEYS_MAX) {
        return result_set(LOCKSTEP_INVALID, "also is NULL, or has more than %d keys", PROTO_KEYS_MAX - 1);
    }
    for (size_t i = 0; i < known->also_count; i++) {
        struct proto_bytes key;
        int result = options_key(known->also[i], &key);
        if (result != LOCKSTEP_OK) {
            return result;
        }
        proto_keys_append(also, key);
    }
    if (also->failed) {
        return result_set(LOCKSTEP_NO_MEMORY, "no memory for the keys");
    }
    body->also = (struct proto_bytes){also->data, (uint32_t)also->size};
    return check_conflict(body);
}

int options_acquire(const char *key, const struct lockstep_acquire_options *options, struct proto_lock_acquire *ret_body)
{
    if (options != NULL && options->size < offsetof(struct lockstep_acquire_options, permits)) {
        return result_set(LOCKSTEP_INVALID, "options: to be set up by lockstep_acquire_options_init()");
    }
    struct lockstep_acquire_options known = options_acquire_known(options);
    *ret_body = (struct proto_lock_acquire){.reentrant = known.reentrant, .has_value = known.value != NULL};
    int result = options_key(key, &ret_body->key);
    if (result == LOCKSTEP_OK) {
        result = choose_mode(&known, ret_body);
    }
    if (result == LOCKSTEP_OK) {
        result = choose_wait(known.wait_ms, &ret_body->wait_ms);
    }
    if (result == LOCKSTEP_OK) {
        result = options_ttl("ttl_ms", known.ttl_ms, true, &ret_body->ttl_ms);
    }
    if (result == LOCKSTEP_OK) {
        result = options_value(known.value, known.value_bytes, &ret_body->value);
    }
    if (result == LOCKSTEP_OK) {
        result = choose_note(&known, ret_body);
    }
    if (result == LOCKSTEP_OK) {
        result = in_range("min_hold_ms", known.min_hold_ms, 0, LOCKSTEP_MIN_HOLD_MS_MAX, &ret_body->min_hold_ms);
    }
    if (result == LOCKSTEP_OK && known.blocker != NULL && known.blocker->size < offsetof(struct lockstep_blocker, held_ms)) {
        result = result_set(LOCKSTEP_INVALID, "blocker: set its size to sizeof(struct lockstep_blocker)");
    }
    return result == LOCKSTEP_OK ? check_conflict(ret_body) : result;
}
