/* See environment.h. */
#include "cli/lock/environment.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/text/percent.h"

enum { ENCODED_BYTES_MAX = LOCKSTEP_KEY_BYTES_MAX * TEXT_PERCENT_BYTES + 1 };

/* "TOKEN=KEY TOKEN=KEY". Bytes that no key had in 0.2 are written as %XX, so no key has a blank. */
static const char locks_variable[] = "LOCKSTEP_LOCKS";

static const char *encode(const char *key, char ret_text[ENCODED_BYTES_MAX])
{
    char *end = ret_text;
    for (size_t i = 0; i < LOCKSTEP_KEY_BYTES_MAX && key[i] != '\0'; i++) {
        unsigned char byte = (unsigned char)key[i];
        bool is_plain = (byte < 0x80 && isalnum(byte) != 0) || strchr("._:/@-", byte) != NULL;
        end += snprintf(end, TEXT_PERCENT_BYTES + 1, is_plain ? "%c" : "%%%02X", byte);
    }
    *end = '\0';
    return ret_text;
}

static void append_lock(const char *key, uint64_t token)
{
    const char *outer = getenv(locks_variable);
    char encoded[ENCODED_BYTES_MAX];
    char *text = NULL;
    if (asprintf(&text, "%s%s%" PRIu64 "=%s", outer == NULL ? "" : outer, outer == NULL ? "" : " ",
                 token, encode(key, encoded)) > 0) {
        (void)setenv(locks_variable, text, 1);
        free(text);
    }
}

bool environment_has_lock(const char *key, uint64_t token)
{
    char encoded[ENCODED_BYTES_MAX];
    size_t key_bytes = strlen(encode(key, encoded));
    const char *at = getenv(locks_variable);
    while (at != NULL && *at != '\0') {
        char *end = NULL;
        uint64_t number = strtoull(at, &end, 10);
        size_t size = strcspn(end, " ");
        bool same_key = size == key_bytes + 1 && strncmp(end + 1, encoded, key_bytes) == 0;
        if (same_key && (token == 0 || token == number)) {
            return true;
        }
        at = end + size + (end[size] == ' ');
    }
    return false;
}

/* The first key has NAME, the second NAME_2. */
static void set_text(const char *name, size_t index, const char *text)
{
    char numbered[64];
    (void)snprintf(numbered, sizeof numbered, "%s_%zu", name, index + 1);
    (void)setenv(index == 0 ? name : numbered, text, 1);
}

static void set_number(const char *name, size_t index, uint64_t number)
{
    char text[32];
    (void)snprintf(text, sizeof text, "%" PRIu64, number);
    set_text(name, index, text);
}

/* Further keys of an outer lock would pass for ours. */
static void unset_outer_keys(void)
{
    static const char *const names[] = {"LOCKSTEP_KEY", "LOCKSTEP_TOKEN", "LOCKSTEP_FENCE"};
    const char *text = getenv("LOCKSTEP_KEYS_COUNT");
    size_t count = text == NULL ? 0 : strtoul(text, NULL, 10);
    for (size_t number = 2; number <= count && number <= LOCKSTEP_KEYS_MAX; number++) {
        for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
            char numbered[64];
            (void)snprintf(numbered, sizeof numbered, "%s_%zu", names[i], number);
            (void)unsetenv(numbered);
        }
    }
}

void environment_describe(const struct cli *cli, const struct lockstep_lock *lock)
{
    size_t count = lockstep_lock_keys_count(lock);
    /* An inner lockstep asks the same cluster. */
    (void)setenv("LOCKSTEP_ENDPOINTS", cli->endpoints, 1);
    (void)(cli->identity[0] != '\0' ? setenv("LOCKSTEP_IDENTITY", cli->identity, 1)
                                    : unsetenv("LOCKSTEP_IDENTITY"));
    unset_outer_keys();
    set_number("LOCKSTEP_KEYS_COUNT", 0, count);
    for (size_t i = 0; i < count; i++) {
        set_text("LOCKSTEP_KEY", i, lockstep_lock_key_at(lock, i));
        set_number("LOCKSTEP_TOKEN", i, lockstep_lock_token_at(lock, i));
        set_number("LOCKSTEP_FENCE", i, lockstep_lock_fence_at(lock, i));
        append_lock(lockstep_lock_key_at(lock, i), lockstep_lock_token_at(lock, i));
    }
}
