/* The options that select a lock and how to acquire it. */
#include "cli/wanted.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { KEY_TTL = 0x200, KEY_WAIT, KEY_TRY, KEY_SHARED, KEY_PERMITS, KEY_LIMIT, KEY_LOCK_DELAY, KEY_VALUE, KEY_QUIET };
enum { KEY_NOTE = KEY_QUIET + 1, KEY_OWNER, KEY_MIN_HOLD };

static const struct argp_option wanted_options[] = {
    {"ttl", KEY_TTL, "DURATION", 0,
     "100ms..24h; how long the lock stays held after its holder has died; default of lock: 10s; acquire needs this option", 1},
    {"wait", KEY_WAIT, "DURATION", 0, "1ms..8760h; wait at most this long for the lock; default: no limit", 1},
    {"try", KEY_TRY, NULL, 0, "do not wait", 1},
    {"shared", KEY_SHARED, NULL, 0, "share the lock with other --shared holders", 1},
    {"permits", KEY_PERMITS, "N", 0, "1..M; take N of the M permits of --limit", 1},
    {"limit", KEY_LIMIT, "M", 0, "1..65535; how many permits exist; all users of the key must use the same number", 1},
    {"lock-delay", KEY_LOCK_DELAY, "DURATION", 0,
     "0ms..1h; if the holder dies without releasing the lock, nobody else can take it for this long; default: 0ms", 1},
    {"value", KEY_VALUE, "TEXT", 0, "0..4096 bytes; set the lock's value, which status shows; '' removes it", 1},
    {"note", KEY_NOTE, "TEXT", 0, "0..1024 bytes; status shows it until the lock is released", 1},
    {"owner", KEY_OWNER, "TEXT", 0, "0..128 bytes; the holder's name for people; default: USER@HOST:PID", 1},
    {"min-hold", KEY_MIN_HOLD, "DURATION", 0,
     "0ms..24h; nobody gets the lock again until this long after the grant, even if it is released earlier; default: 0ms", 1},
    {"quiet", KEY_QUIET, NULL, 0, "print nothing if another client keeps the lock (exit code 120)", 1},
    {0},
};

static void check_further_keys(const struct cli_wanted *wanted)
{
    if (wanted->value != NULL || wanted->note != NULL) {
        cli_misused("--also cannot be combined with --value or --note");
    }
    for (size_t i = 0; i < wanted->also_count; i++) {
        cli_key_check(wanted->also[i], false);
    }
}

static void check_wanted(const struct cli_wanted *wanted)
{
    if (wanted->key != NULL) {
        cli_key_check(wanted->key, false);
    }
    if ((wanted->shared || wanted->permits != 0) && (wanted->min_hold_ms != 0 || wanted->also_count > 0)) {
        cli_misused("%s needs an exclusive lock, so it cannot be combined with --shared or --permits",
                    wanted->also_count > 0 ? "--also" : "--min-hold");
    }
    if (wanted->also_count > 0) {
        check_further_keys(wanted);
    }
    if (wanted->try_once && wanted->wait_ms != LOCKSTEP_FOREVER) {
        cli_misused("--try and --wait cannot be combined");
    }
    if (wanted->shared && wanted->permits != 0) {
        cli_misused("--shared and --permits cannot be combined");
    }
    if ((wanted->permits != 0) != (wanted->limit != 0)) {
        cli_misused("--permits and --limit must be used together");
    }
    if (wanted->permits > wanted->limit) {
        cli_misused("--permits is %" PRIu32 "; allowed are 1..%" PRIu32 " (--limit)", wanted->permits, wanted->limit);
    }
}

static const char *text_of_at_most(const char *option, const char *text, size_t max)
{
    if (strlen(text) > max) {
        cli_misused("%s has %zu bytes; allowed are 0..%zu", option, strlen(text), max);
    }
    return text;
}

static error_t parse_wanted(int key, char *argument, struct argp_state *state)
{
    struct cli_wanted *wanted = state->input;
    switch (key) {
    case KEY_TTL:
        wanted->ttl_ms = cli_duration("--ttl", argument, LOCKSTEP_TTL_MS_MIN, LOCKSTEP_TTL_MS_MAX);
        return 0;
    case KEY_WAIT:
        wanted->wait_ms = cli_duration("--wait", argument, 1, LOCKSTEP_WAIT_MS_MAX);
        return 0;
    case KEY_TRY:
        wanted->try_once = true;
        return 0;
    case KEY_SHARED:
        wanted->shared = true;
        return 0;
    case KEY_PERMITS:
        wanted->permits = (uint32_t)cli_number("--permits", argument, 1, LOCKSTEP_PERMITS_MAX);
        return 0;
    case KEY_LIMIT:
        wanted->limit = (uint32_t)cli_number("--limit", argument, 1, LOCKSTEP_PERMITS_MAX);
        return 0;
    case KEY_LOCK_DELAY:
        wanted->lock_delay_ms = cli_duration("--lock-delay", argument, 0, LOCKSTEP_LOCK_DELAY_MS_MAX);
        return 0;
    case KEY_VALUE:
        wanted->value = text_of_at_most("--value", argument, LOCKSTEP_VALUE_BYTES_MAX);
        return 0;
    case KEY_NOTE:
        wanted->note = text_of_at_most("--note", argument, LOCKSTEP_NOTE_BYTES_MAX);
        return 0;
    case KEY_OWNER:
        wanted->owner = text_of_at_most("--owner", argument, LOCKSTEP_OWNER_BYTES_MAX);
        return 0;
    case KEY_MIN_HOLD:
        wanted->min_hold_ms = cli_duration("--min-hold", argument, 0, LOCKSTEP_MIN_HOLD_MS_MAX);
        return 0;
    case KEY_QUIET:
        wanted->quiet = true;
        return 0;
    case ARGP_KEY_END:
        check_wanted(wanted);
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

const struct argp cli_wanted_argp = {.options = wanted_options, .parser = parse_wanted};

void cli_wanted_init(struct cli_wanted *wanted)
{
    memset(wanted, 0, sizeof *wanted);
    wanted->wait_ms = LOCKSTEP_FOREVER;
    wanted->blocker.size = sizeof wanted->blocker;
}

void cli_wanted_add_key(struct cli_wanted *wanted, const char *key)
{
    if (wanted->also_count == LOCKSTEP_KEYS_MAX - 1) {
        cli_misused("--also is given too often; allowed are %d keys in all", LOCKSTEP_KEYS_MAX);
    }
    wanted->also[wanted->also_count++] = key;
}

const char *cli_wanted_key_at(const struct cli_wanted *wanted, size_t index)
{
    return index == 0 || index > wanted->also_count ? wanted->key : wanted->also[index - 1];
}

void cli_wanted_options(struct cli_wanted *wanted, struct lockstep_acquire_options *ret_options)
{
    lockstep_acquire_options_init(ret_options);
    ret_options->mode = wanted->shared         ? LOCKSTEP_SHARED
                        : wanted->permits != 0 ? LOCKSTEP_PERMITS
                                               : LOCKSTEP_EXCLUSIVE;
    if (wanted->permits != 0) {
        ret_options->permits = wanted->permits;
        ret_options->limit = wanted->limit;
    }
    ret_options->wait_ms = wanted->try_once ? 0 : wanted->wait_ms;
    ret_options->value = wanted->value;
    ret_options->value_bytes = wanted->value != NULL ? strlen(wanted->value) : 0;
    ret_options->note = wanted->note;
    ret_options->note_bytes = wanted->note != NULL ? strlen(wanted->note) : 0;
    ret_options->min_hold_ms = wanted->min_hold_ms;
    ret_options->also = wanted->also;
    ret_options->also_count = wanted->also_count;
    ret_options->blocker = &wanted->blocker;
}

/* Before feature level 3, only the session shows why a key without a holder is closed. */
static const char *why_closed(const struct lockstep_blocker *blocker, const struct lockstep_holder *holder)
{
    if (blocker->blocked_by == LOCKSTEP_BLOCKED_BY_MIN_HOLD) {
        return "its last holder has set --min-hold";
    }
    return holder->session_id == 0 ? "the cluster was restored, and clients of the old one may still hold locks"
                                   : "the session of its last holder expired (lock-delay)";
}

static int report_held(const struct cli_wanted *wanted, const struct lockstep_holder *holder)
{
    const struct lockstep_blocker *blocker = &wanted->blocker;
    const char *key = cli_wanted_key_at(wanted, blocker->key_index);
    char remaining[32];
    char age[32];
    char since[64] = "";
    (void)cli_duration_text(holder->remaining_ms, remaining);
    if (blocker->blocked_by == LOCKSTEP_BLOCKED_BY_QUEUE) {
        return cli_report(CLI_EXIT_HELD, "HELD", key, "it is free, but an earlier request for several keys waits for it");
    }
    if (holder->token == 0) {
        return cli_report(CLI_EXIT_HELD, "HELD", key, "closed for another %s: %s", remaining, why_closed(blocker, holder));
    }
    if (blocker->held_ms != LOCKSTEP_AGE_UNKNOWN) {
        (void)snprintf(since, sizeof since, "; held for %s", cli_duration_text((uint64_t)blocker->held_ms, age));
    }
    return cli_report(CLI_EXIT_HELD, "HELD", key,
                      "held by %s (session %" PRIu64 ", token %" PRIu64 ", %s); its lease ends in %s unless it is renewed%s",
                      holder->owner[0] != '\0' ? holder->owner : "a client without a name", holder->session_id,
                      holder->token, cli_mode_name(holder->mode), remaining, since);
}

int cli_wanted_fail(const struct cli_wanted *wanted, int result, const struct lockstep_holder *holder)
{
    if (wanted->quiet && cli_exit_of(result) == CLI_EXIT_HELD) {
        return CLI_EXIT_HELD;
    }
    if (result == LOCKSTEP_SESSION_LOST) {
        const char *reason = lockstep_error_message();
        return cli_report(cli_exit_of(result), "SESSION_LOST", wanted->key,
                          "the wait for this lock has ended: an administrator ended it, or this command had no "
                          "connection for longer than its ttl%s%s",
                          reason[0] != '\0' ? ": " : "", reason);
    }
    return result == LOCKSTEP_HELD && holder != NULL ? report_held(wanted, holder) : cli_fail(wanted->key, result);
}
