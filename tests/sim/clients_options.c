/* Draws what came with feature level 3: several keys, min_hold, notes, keys in UTF-8, and the
 * force-release that opens a key. A slot that waits holds nothing, so no deadlock is allowed. */
#include <stdio.h>
#include <string.h>

#include "common/assert.h"
#include "tests/sim/clients.h"

enum {
    TOO_EARLY_ONE_IN = 16, /* how often a client tries although the cluster has an older level */
    MIN_HOLD_SHORT_MS = 30,
    MIN_HOLD_LONG_MS = 1500, /* longer than many sessions, so that it meets their lock-delay */
    NOTE_SHORT_BYTES = 24,
};

static uint64_t below(const struct slot *slot, uint64_t bound)
{
    return simulated_random(&slot->client->sim->random_clients, bound);
}

bool options_may_need_level_3(const struct slot *slot)
{
    const struct client *client = slot->client;
    return client->level_3 &&
           (fsm_level(client->sim->oracle->fsm) >= 3 || below(slot, TOO_EARLY_ONE_IN) == 0);
}

void options_draw_utf8_key(struct slot *slot)
{
    /* The first two look the same, and are different keys. */
    static const char *const keys[] = {"\u00e9", "e\u0301", "{a b}+%41", "\u9501/\U0001f512"};
    (void)snprintf(slot->key, sizeof slot->key, "%s", keys[below(slot, sizeof keys / sizeof *keys)]);
}

static bool has_key(const struct proto_lock_acquire *body, const char *key)
{
    struct proto_keys keys;
    proto_acquire_keys(body, &keys);
    for (uint32_t i = 0; i < keys.count; i++) {
        if (keys.list[i].size == strlen(key) && memcmp(keys.list[i].data, key, strlen(key)) == 0) {
            return true;
        }
    }
    return false;
}

/* In any order, so that requests cross. */
static void draw_further_keys(struct slot *slot, struct proto_lock_acquire *body)
{
    struct proto_buffer also;
    proto_buffer_init(&also, PROTO_FRAME_BODY_BYTES_MAX);
    for (uint64_t left = 1 + below(slot, CLIENT_FURTHER_KEYS_MAX); left > 0; left--) {
        struct slot other = {.client = slot->client};
        work_draw_key(&other);
        if (!has_key(body, other.key)) {
            proto_keys_append(&also, proto_text(other.key));
            LOCKSTEP_ASSERT(!also.failed && also.size <= sizeof slot->also);
            memcpy(slot->also, also.data, also.size);
            body->also = (struct proto_bytes){slot->also, (uint32_t)also.size};
        }
    }
    proto_buffer_done(&also);
}

/* Any bytes. The core has copied them before the next note is drawn. */
static struct proto_bytes draw_note(const struct slot *slot)
{
    static uint8_t note[PROTO_NOTE_BYTES_MAX];
    uint64_t size = below(slot, 16) == 0 ? sizeof note : 1 + below(slot, NOTE_SHORT_BYTES);
    for (uint64_t i = 0; i < size; i++) {
        note[i] = (uint8_t)below(slot, UINT8_MAX + 1);
    }
    return (struct proto_bytes){note, (uint32_t)size};
}

void options_draw(struct slot *slot, struct proto_lock_acquire *body)
{
    if (body->reentrant || !options_may_need_level_3(slot)) {
        return;
    }
    bool exclusive = body->mode == PROTO_MODE_EXCLUSIVE;
    if (exclusive && slot->key[0] != 'v' && below(slot, 3) == 0) { /* those keys get values */
        draw_further_keys(slot, body);
    } else if (below(slot, 4) == 0) {
        body->note = draw_note(slot);
    }
    if (exclusive && below(slot, 5) == 0) {
        bool is_long = !slot->client->sim->calm && below(slot, 12) == 0;
        body->min_hold_ms = 1 + below(slot, is_long ? MIN_HOLD_LONG_MS : MIN_HOLD_SHORT_MS);
    }
    LOCKSTEP_ASSERT(proto_acquire_conflict(body) == NULL);
}

/* It prefers a key in a min_hold. Most others would answer NOT_FOUND. */
bool options_draw_opening(struct slot *slot, struct proto_request *request)
{
    const struct sim_oracle *oracle = slot->client->sim->oracle;
    if (!options_may_need_level_3(slot)) {
        return false;
    }
    work_draw_key(slot);
    for (unsigned i = 0; i < oracle->keys_count; i++) {
        const struct oracle_key *key = &oracle->keys[i];
        if (key->min_hold.until_ms > oracle->time_ms && below(slot, 2) == 0) {
            (void)snprintf(slot->key, sizeof slot->key, "%.*s", (int)key->bytes, key->name);
        }
    }
    *request = (struct proto_request){.kind = PROTO_FORCE_RELEASE};
    request->body.force_release = (struct proto_force_release){
        .key = proto_text(slot->key), .reason = proto_text("simulated"), .opens = true};
    return true;
}
