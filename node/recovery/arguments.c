/* The command line of `lockstepd restore` and `lockstepd recover`: their own options, and settings as everywhere. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "common/assert.h"
#include "node/recovery/recovery.h"
#include "node/settings/config_value.h"
#include "raft_fsm/rules/succession.h"

static const char usage[] =
    "usage: lockstepd restore FILE --quiet-for TIME [SETTING...]\n"
    "       lockstepd restore --check FILE\n"
    "       lockstepd recover --quiet-for TIME [SETTING...]\n"
    "       lockstepd recover --show [SETTING...]\n"
    "\n"
    "Begin a new cluster with the values of an old one that cannot go on.\n"
    "restore takes them from a backup (lockstep cluster backup), and needs an empty\n"
    "data directory. recover takes them from the data directory of this node, which\n"
    "must be stopped. \"Recover from a disaster\" in docs/operations.md has the steps.\n"
    "\n"
    "  --quiet-for TIME  grant no lock for TIME, such as 30s or 25h: clients of the old\n"
    "                    cluster may believe for so long that they hold locks\n"
    "  --check           verify the backup, and list its contents\n"
    "  --show            list the contents of the data directory\n"
    "  --help            this text\n"
    "\n"
    "The settings are those of the node, for example --config /etc/lockstep/lockstepd.conf.\n";

struct arguments {
    struct recovery_options options;
    bool wants_help;
    char **rest; /* for config_load() */
    int rest_count;
    char why[512];
};

/* The first mistake counts. */
static void __attribute__((format(printf, 2, 3))) refuse(struct arguments *arguments, const char *format, ...)
{
    if (arguments->why[0] == '\0') {
        va_list values;
        va_start(values, format);
        (void)vsnprintf(arguments->why, sizeof arguments->why, format, values);
        va_end(values);
    }
}

static void read_quiet_time(struct arguments *arguments, const char *text)
{
    char why[CONFIG_WHY_BYTES_MAX] = "";
    arguments->options.has_quiet_time = true;
    if (!config_parse_DURATION(text, (struct config_range){0, FSM_QUIET_MS_MAX}, &arguments->options.quiet_ms, why)) {
        refuse(arguments, "--quiet-for: \"%.40s\" %s; allowed: 0s to 7d", text, why);
    }
}

static void read_word(struct arguments *arguments, const char *word)
{
    if (arguments->options.recovers || arguments->options.file != NULL) {
        refuse(arguments, "\"%.200s\" is one argument too many", word);
    }
    arguments->options.file = word;
}

/* Whether a setting takes the next argument as its value. */
static bool takes_value(const char *flag)
{
    return strchr(flag, '=') == NULL &&
           (strcmp(flag, "--config") == 0 || config_key_find(flag + strspn(flag, "-")) != CONFIG_KEYS_COUNT);
}

/* @return how many arguments it took. */
static int read_argument(struct arguments *arguments, char **argv, int left)
{
    static const char quiet_for[] = "--quiet-for";
    const char *word = argv[0];
    if (strcmp(word, quiet_for) == 0 && left > 1) {
        read_quiet_time(arguments, argv[1]);
        return 2;
    }
    if (strncmp(word, quiet_for, sizeof quiet_for - 1) == 0) {
        read_quiet_time(arguments, word[sizeof quiet_for - 1] == '=' ? word + sizeof quiet_for : "");
    } else if (strcmp(word, arguments->options.recovers ? "--show" : "--check") == 0) {
        arguments->options.only_shows = true;
    } else if (strcmp(word, "--help") == 0 || strcmp(word, "-h") == 0) {
        arguments->wants_help = true;
    } else if (word[0] != '-') {
        read_word(arguments, word);
    } else {
        arguments->rest[arguments->rest_count++] = argv[0];
        if (takes_value(word) && left > 1) {
            arguments->rest[arguments->rest_count++] = argv[1];
            return 2;
        }
    }
    return 1;
}

static bool settings_are_right(struct arguments *arguments, struct config *config, char *const *environment)
{
    static struct config_errors errors;
    enum config_action action = config_load(config, arguments->rest_count, arguments->rest, environment, &errors);
    for (unsigned i = 0; i < errors.count && i < CONFIG_ERRORS_MAX; i++) {
        (void)fprintf(stderr, "lockstepd: %s\n", errors.text[i]);
    }
    if (errors.count == 0 && (action != CONFIG_RUN || config->dev || config->peers.count == 0)) {
        refuse(arguments, "set node-id, cluster, data-dir and peers as for this node, for example with --config FILE");
        return false;
    }
    arguments->options.config = config;
    return errors.count == 0;
}

static enum node_exit run(struct arguments *arguments, char *const *environment)
{
    static struct config config;
    bool needs_settings = arguments->options.recovers || !arguments->options.only_shows;
    if (arguments->wants_help) {
        (void)fputs(usage, stdout);
        return fflush(stdout) == 0 ? NODE_EXIT_OK : NODE_EXIT_INTERNAL;
    }
    if (!arguments->options.recovers && arguments->options.file == NULL) {
        refuse(arguments, "name the backup: lockstepd restore FILE --quiet-for TIME");
    }
    if (!needs_settings && arguments->rest_count > 1) {
        refuse(arguments, "--check takes no settings such as %.200s", arguments->rest[1]);
    }
    bool right = arguments->why[0] == '\0' && (!needs_settings || settings_are_right(arguments, &config, environment));
    if (arguments->why[0] != '\0') {
        (void)fprintf(stderr, "lockstepd: %s; see lockstepd %s --help\n", arguments->why,
                      arguments->options.recovers ? "recover" : "restore");
    }
    return right ? recovery_run(&arguments->options) : NODE_EXIT_SETTINGS;
}

bool recovery_main(int argc, char **argv, char *const *environment, enum node_exit *ret_exit)
{
    bool recovers = argc > 1 && strcmp(argv[1], "recover") == 0;
    if (!recovers && (argc < 2 || strcmp(argv[1], "restore") != 0)) {
        return false;
    }
    struct arguments arguments = {.options = {.recovers = recovers}};
    arguments.rest = calloc((size_t)argc + 1, sizeof *arguments.rest);
    LOCKSTEP_ASSERT(arguments.rest != NULL);
    arguments.rest[arguments.rest_count++] = argv[0];
    for (int at = 2; at < argc;) {
        at += read_argument(&arguments, argv + at, argc - at);
    }
    *ret_exit = run(&arguments, environment);
    free(arguments.rest);
    return true;
}
