/* Durations and numbers, from text and to text. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/cli.h"
#include "common/text/duration.h"

/* To write durations; text_duration() reads them. */
static const struct unit {
    const char *name;
    int64_t ms;
} units[] = {{"ms", 1}, {"s", 1000}, {"m", 60 * 1000}, {"h", 60 * 60 * 1000}};
enum { UNITS = sizeof units / sizeof units[0] };

int64_t cli_duration(const char *option, const char *text, int64_t min_ms, int64_t max_ms)
{
    char least[32];
    char most[32];
    uint64_t ms = 0;
    if (!text_duration(text, &ms)) {
        cli_misused("%s is \"%s\"; use a duration such as 500ms, 30s, 5m or 2h", option, text);
    }
    if (ms < (uint64_t)min_ms || ms > (uint64_t)max_ms) {
        cli_misused("%s is %s; allowed are %s..%s", option, text, cli_duration_exact(min_ms, least),
                    cli_duration_exact(max_ms, most));
    }
    return (int64_t)ms;
}

uint64_t cli_number(const char *option, const char *text, uint64_t min, uint64_t max)
{
    char *end = NULL;
    errno = 0;
    unsigned long long number = text[0] >= '0' && text[0] <= '9' ? strtoull(text, &end, 10) : 0;
    if (end == NULL || *end != '\0' || errno != 0 || number < min || number > max) {
        cli_misused("%s is \"%s\"; allowed are numbers %" PRIu64 "..%" PRIu64, option, text, min, max);
    }
    return number;
}

void cli_key_check(const char *key, bool is_prefix)
{
    char usual[LOCKSTEP_KEY_BYTES_MAX + 1];
    size_t size = 0;
    if (strlen(key) > LOCKSTEP_KEY_BYTES_MAX || cli_json_wanted()) {
        return; /* Programs choose their keys on purpose. */
    }
    if (key[0] != '\0' && key[strlen(key) - 1] == '*') {
        cli_warn("UNUSUAL_KEY", "\"%s\" is no pattern: its * is part of the name. lockstep list PREFIX finds several locks", key);
    }
    for (const char *at = key; *at != '\0'; at++) {
        if (*at != '/' || (size > 0 && usual[size - 1] != '/')) {
            usual[size++] = *at;
        }
    }
    size -= !is_prefix && size > 0 && usual[size - 1] == '/';
    usual[size] = '\0';
    if (size > 0 && strcmp(usual, key) != 0) {
        cli_warn("UNUSUAL_KEY", "\"%s\" is not the same lock as \"%s\", which is the usual form", key, usual);
    }
}

const char *cli_duration_exact(int64_t ms, char *ret_text)
{
    size_t unit = UNITS - 1;
    while (unit > 0 && (ms == 0 || ms % units[unit].ms != 0)) {
        unit--;
    }
    (void)snprintf(ret_text, 32, "%" PRId64 "%s", ms / units[unit].ms, units[unit].name);
    return ret_text;
}

const char *cli_duration_text(uint64_t ms, char *ret_text)
{
    if (ms < 1000) {
        (void)snprintf(ret_text, 32, "%" PRIu64 "ms", ms);
    } else if (ms < 60 * 1000) {
        (void)snprintf(ret_text, 32, ms % 1000 == 0 ? "%" PRIu64 "s" : "%" PRIu64 ".%" PRIu64 "s", ms / 1000,
                       ms % 1000 / 100);
    } else if (ms < 60 * 60 * 1000) {
        (void)snprintf(ret_text, 32, "%" PRIu64 "m%02" PRIu64 "s", ms / 60000, ms / 1000 % 60);
    } else {
        (void)snprintf(ret_text, 32, "%" PRIu64 "h%02" PRIu64 "m", ms / 3600000, ms / 60000 % 60);
    }
    return ret_text;
}

const char *cli_mode_name(enum lockstep_mode mode)
{
    static const char *const names[] = {"exclusive", "shared", "permits"};
    return (unsigned)mode < sizeof names / sizeof names[0] ? names[mode] : "unknown";
}
