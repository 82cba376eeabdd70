/* `access`: check, compare and apply access rules, and generate passwords. */
#include "cli/admin/access_command.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/text/guess.h"
#include "protocol/decode.h"

enum { KEY_OBSERVE = 0x700, KEY_KEEP_OLD, KEY_RULES, ARGUMENTS_MAX = 4 };
enum action { CHECK, DIFF, APPLY, PASSWORD, SHOW, ACTIONS };

static const struct {
    const char *name;
    const char *usage;
    unsigned counts; /* bit N: it takes N arguments */
} actions[ACTIONS] = {
    {"check", "FILE [NAME read|lock|break KEY]", 1U << 1 | 1U << 4},
    {"diff", "FILE", 1U << 1},
    {"apply", "FILE [--observe]", 1U << 1},
    {"password", "NAME [--keep-old D]", 1U << 1},
    {"show", "[--rules]", 1U << 0},
};

struct access_words {
    struct cli *cli;
    enum action action;
    char *arguments[ARGUMENTS_MAX];
    unsigned count;
    unsigned options_of; /* bit N: an option of action N was given */
    int64_t keep_old_ms;
    struct proto_bytes file;
    struct rules *rules; /* of the file */
};

/* ---- the command line ---- */

static enum action find_action(const char *name)
{
    struct text_guess guess = {.word = name};
    for (unsigned i = 0; i < ACTIONS; i++) {
        if (strcmp(actions[i].name, name) == 0) {
            return (enum action)i;
        }
        text_guess_offer(&guess, actions[i].name);
    }
    if (guess.name != NULL) {
        cli_misused("unknown action \"%s\"; did you mean %s?", name, guess.name);
    }
    cli_misused("unknown action \"%s\"; allowed are check, diff, apply, password and show", name);
}

static error_t parse_access(int key, char *argument, struct argp_state *state)
{
    struct access_words *words = state->input;
    switch (key) {
    case ARGP_KEY_INIT:
        state->child_inputs[0] = words->cli;
        return 0;
    case KEY_OBSERVE:
    case KEY_RULES:
        words->options_of |= 1U << (key == KEY_OBSERVE ? APPLY : SHOW);
        return 0;
    case KEY_KEEP_OLD:
        words->keep_old_ms = cli_duration("--keep-old", argument, 0, LOCKSTEP_WAIT_MS_MAX);
        words->options_of |= 1U << PASSWORD;
        return 0;
    case ARGP_KEY_ARG:
        if (words->action == ACTIONS) {
            words->action = find_action(argument);
        } else if (words->count < ARGUMENTS_MAX) {
            words->arguments[words->count++] = argument;
        } else {
            return ARGP_ERR_UNKNOWN;
        }
        return 0;
    case ARGP_KEY_END:
        if (words->action == ACTIONS) {
            cli_misused("the action is missing; allowed are check, diff, apply, password and show");
        }
        if ((actions[words->action].counts >> words->count & 1) == 0 ||
            (words->options_of & ~(1U << words->action)) != 0) {
            cli_misused("usage: lockstep access %s %s", actions[words->action].name, actions[words->action].usage);
        }
        words->cli->offline = words->action == CHECK;
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

const struct argp *cli_access_parser(void)
{
    static const struct argp_child children[] = {{&cli_common_argp, 0, NULL, 0}, {0}};
    static const struct argp_option options[] = {
        {"observe", KEY_OBSERVE, NULL, 0, "apply: only log what these rules would reject", 0},
        {"keep-old", KEY_KEEP_OLD, "DURATION", 0, "password: 0s..365d; older ones stay valid so long; default: 0s", 0},
        {"rules", KEY_RULES, NULL, 0, "show: print the applied file instead", 0},
        {0}};
    static const struct argp argp = {
        .options = options,
        .parser = parse_access,
        .args_doc = "check FILE [NAME VERB KEY]\ndiff FILE\napply FILE\npassword NAME\nshow",
        .doc = "Manage access rules, quotas and passwords.\v"
               "check needs no cluster. It checks FILE, and whether the section or identity NAME may read, lock "
               "or break KEY. diff compares FILE with the cluster's rules, and apply replaces them; no client "
               "loses a lock by this. password prints a new password for the section NAME, which is "
               "valid if the exit code is 0. show lists the use "
               "and the quotas of each identity. FILE may be - for standard input.",
        .children = children};
    return &argp;
}

/* ---- the file ---- */

static int read_rules(struct access_words *words)
{
    static uint8_t data[PROTO_RULES_BYTES_MAX + 1];
    const char *path = words->arguments[0];
    FILE *file = strcmp(path, "-") == 0 ? stdin : fopen(path, "re");
    size_t size = file == NULL ? 0 : fread(data, 1, sizeof data, file);
    int error = file == NULL || ferror(file) != 0 ? errno : 0;
    if (file != NULL && file != stdin) {
        (void)fclose(file);
    }
    if (error != 0) {
        return cli_report(CLI_EXIT_USAGE, "INVALID", path, "cannot read it: %s", strerror(error));
    }
    if (size > PROTO_RULES_BYTES_MAX) {
        return cli_report(CLI_EXIT_USAGE, "INVALID", path, "it is too long; allowed are %d bytes", PROTO_RULES_BYTES_MAX);
    }
    char why[RULES_WHY_BYTES];
    words->file = (struct proto_bytes){data, (uint32_t)size};
    words->rules = rules_parse_new(words->file, why);
    if (words->rules == NULL) {
        return cli_report(CLI_EXIT_USAGE, "INVALID", path, "%s", why);
    }
    if (words->rules->sections_count == 0) { /* more likely the output of a failed script than a wish */
        return cli_report(CLI_EXIT_USAGE, "INVALID", path, "it has no section, so it would reject every client");
    }
    return CLI_EXIT_OK;
}

static int check_request(const struct access_words *words)
{
    char *name = words->arguments[1];
    const char *key = words->arguments[3];
    enum rules_verb verb = RULES_READ;
    while (verb < RULES_VERBS && strcasecmp(rules_verb_name(verb), words->arguments[2]) != 0) {
        verb++;
    }
    bool all = strcmp(key, "*") == 0;
    if (verb == RULES_VERBS) {
        return cli_report(CLI_EXIT_USAGE, "INVALID", words->arguments[2], "allowed are read, lock and break");
    }
    if (!all && !proto_key_valid(proto_text(key))) {
        return cli_report(CLI_EXIT_USAGE, "INVALID", key, "allowed are * and 1..256 bytes of UTF-8 without control characters");
    }
    (void)rules_certificate_name(name); /* for its case, if it is one */
    const struct rules_identity *identity = rules_find_identity(words->rules, proto_text(name));
    const struct rules_section *section = identity != NULL ? identity->section : rules_find_section(words->rules, name);
    if (section == NULL) {
        return cli_report(CLI_EXIT_DENIED, "DENIED", name, "%s has no such section or identity", words->arguments[0]);
    }
    const struct rules_pattern *pattern = rules_match(section, verb, proto_text(all ? "" : key), all);
    if (pattern == NULL) {
        return cli_report(CLI_EXIT_DENIED, "DENIED", key, "[%s] may not %s it", section->name, rules_verb_name(verb));
    }
    if (words->cli->json) {
        cli_json_end(json_pack("{s:b, s:s, s:s, s:s}", "allowed", true, "section", section->name, "verb",
                               rules_verb_name(pattern->verb), "pattern", pattern->text));
    } else {
        (void)printf("allowed by [%s] %s = %s\n", section->name, rules_verb_name(pattern->verb), pattern->text);
    }
    return CLI_EXIT_OK;
}

/* Values stay when their locks are released, so locks-max does not bound them. */
static void warn_of_unlimited_bytes(const struct rules *rules)
{
    for (size_t i = 0; i < rules->sections_count; i++) {
        const uint64_t *max = rules->sections[i].quotas.max;
        if (max[PROTO_QUOTA_LOCKS] != PROTO_UNLIMITED && max[PROTO_QUOTA_BYTES] == PROTO_UNLIMITED) {
            cli_warn("UNLIMITED_BYTES", "[%s] has locks-max but no bytes-max, so its values can fill the cluster's memory",
                     rules->sections[i].name);
        }
    }
}

static int check(const struct access_words *words)
{
    size_t count = words->rules->identities_count;
    if (words->count > 1) {
        return check_request(words);
    }
    if (words->cli->json) {
        cli_json_end(json_pack("{s:b, s:I}", "valid", true, "identities_count", (json_int_t)count));
    } else {
        (void)printf("valid, with %zu %s\n", count, count == 1 ? "identity" : "identities");
        warn_of_unlimited_bytes(words->rules);
    }
    return CLI_EXIT_OK;
}

/* ---- the cluster ---- */

static int apply(const struct access_words *words, struct lockstep_client *client, const struct cluster_rules *rules)
{
    bool observe = words->options_of != 0;
    int result = lockstep_access_apply(client, rules->stored->version, words->file.data, words->file.size, observe);
    if (result != LOCKSTEP_OK) {
        return cli_fail(words->arguments[0], result);
    }
    access_print_diff(words->cli, rules->applied, words->rules);
    if (!words->cli->json) {
        (void)puts(observe ? "observing: the nodes log would_reject for what these rules do not allow" : "applied");
    }
    return CLI_EXIT_OK;
}

static bool print_password(void *arg, const char *password)
{
    const struct cli *cli = arg;
    if (cli->json) {
        cli_json_end(json_pack("{s:s}", "password", password));
    } else {
        (void)puts(password);
    }
    return cli_output_arrived();
}

static bool has_password(const struct rules *rules, const char *name)
{
    char identity[PROTO_IDENTITY_BYTES_MAX + 1];
    (void)snprintf(identity, sizeof identity, RULES_PASSWORD_PREFIX "%s", name);
    return rules != NULL && rules_find_identity(rules, proto_text(identity)) != NULL;
}

/* The password is printed before the cluster ends the old one. If the rules do not seem to have the
 * section, the cluster answers first, so that a misspelt name prints no password. */
static int new_password(const struct access_words *words, struct lockstep_client *client,
                        const struct cluster_rules *rules)
{
    char *name = words->arguments[0];
    uint64_t version = rules->stored->version;
    int result = LOCKSTEP_OK;
    rules_lower_case(name, strlen(name));
    (void)signal(SIGPIPE, SIG_IGN);
    if (!has_password(rules->applied, name) && !has_password(rules->observed, name)) {
        char password[LOCKSTEP_PASSWORD_BYTES_MAX + 1];
        result = lockstep_access_password(client, version, name, words->keep_old_ms, password);
        if (result == LOCKSTEP_OK) {
            (void)print_password(words->cli, password); /* main() reports a failure */
        }
        explicit_bzero(password, sizeof password);
    } else {
        result = lockstep_access_password_with(client, version, name, words->keep_old_ms,
                                               print_password, words->cli);
    }
    if (result == LOCKSTEP_CANCELLED) {
        return cli_report(CLI_EXIT_FAILED, "FAILED", name,
                          "cannot write the new password; the old one stays valid");
    }
    return result == LOCKSTEP_OK ? CLI_EXIT_OK : cli_fail(name, result);
}

static int print_file(const struct lockstep_access *stored)
{
    if (stored->rules == NULL) {
        return cli_report(CLI_EXIT_NOT_FOUND, "NOT_FOUND", "access", "no rules are applied");
    }
    (void)fwrite(stored->rules, 1, stored->rules_bytes, stdout);
    return CLI_EXIT_OK;
}

/* NULL also for rules that only a later version can read: they can still be replaced. */
static struct rules *parse_stored(const char *text, size_t size)
{
    char why[RULES_WHY_BYTES];
    if (text == NULL) {
        return NULL;
    }
    struct rules *rules = rules_parse((struct proto_bytes){(const uint8_t *)text, (uint32_t)size}, why);
    if (rules == NULL) {
        cli_warn("UNREADABLE_RULES", "this version cannot read the cluster's rules: %s", why);
    }
    return rules;
}

static int run(const struct access_words *words, struct lockstep_client *client)
{
    struct cluster_rules rules = {0};
    int result = lockstep_access_get(client, &rules.stored);
    if (result != LOCKSTEP_OK) {
        return cli_fail("access", result);
    }
    if (!rules.stored->enforced) {
        cli_warn("TLS_OFF", "the leader has tls = off, so it enforces no rules");
    }
    rules.applied = parse_stored(rules.stored->rules, rules.stored->rules_bytes);
    rules.observed = parse_stored(rules.stored->observed, rules.stored->observed_bytes);
    int code = CLI_EXIT_OK;
    if (words->action == DIFF) {
        access_print_diff(words->cli, rules.applied, words->rules);
    } else if (words->action == APPLY) {
        code = apply(words, client, &rules);
    } else if (words->action == PASSWORD) {
        code = new_password(words, client, &rules);
    } else {
        code = words->options_of != 0 ? print_file(rules.stored) : access_show(words->cli, client, &rules);
    }
    rules_free(rules.applied);
    rules_free(rules.observed);
    lockstep_access_free(rules.stored);
    return code;
}

int cli_access(struct cli *cli, int argc, char **argv)
{
    struct access_words words = {.cli = cli, .action = ACTIONS};
    cli_parse(cli_access_parser(), argc, argv, &words);
    int code = words.action <= APPLY ? read_rules(&words) : CLI_EXIT_OK;
    if (code == CLI_EXIT_OK && words.action == CHECK && words.rules != NULL) {
        code = check(&words);
    } else if (code == CLI_EXIT_OK) {
        struct lockstep_client *client = cli_client(cli);
        code = run(&words, client);
        lockstep_client_free(client);
    }
    rules_free(words.rules);
    return code;
}
