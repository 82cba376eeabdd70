/* The command line of `lockstepd restore` and `lockstepd recover`: their own options, and settings as everywhere. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/assert.h"
#include "node/recovery/recovery.h"
#include "node/settings/config_value.h"
#include "raft_fsm/rules/succession.h"

static const char usage[] =
    "usage: lockstepd restore FILE --quiet-for TIME [--end-old-cluster] [SETTING...]\n"
    "       lockstepd restore FILE --copy NAME [SETTING...]\n"
    "       lockstepd restore --check FILE\n"
    "       lockstepd recover --quiet-for TIME [--end-old-cluster]\n"
    "                         [--successor-is-gone] [SETTING...]\n"
    "       lockstepd recover --show [--successor-is-gone] [SETTING...]\n"
    "\n"
    "Begin a new cluster with the values of an old one that cannot go on. Run this on\n"
    "one node only. The new cluster tells the old nodes to stop for good, so the\n"
    "commands change nothing while a leader serves there.\n"
    "\n"
    "restore takes the values from a backup (lockstep cluster backup), and needs an\n"
    "empty data directory. FILE can be - for standard input. recover takes them from\n"
    "the data directory of this node, which must be stopped. docs/operations.md has\n"
    "the steps in \"Recover from a disaster\" and \"Test a backup\".\n"
    "\n"
    "  --quiet-for TIME     grant no lock for TIME, such as 30s or 25h: clients of the\n"
    "                       old cluster may believe that long that they hold locks\n"
    "  --copy NAME          make an independent cluster with this name, to test the\n"
    "                       backup; it never contacts the old nodes\n"
    "  --end-old-cluster    go on although the old cluster answers, and end it\n"
    "  --successor-is-gone  take a directory that another restore or recovery has\n"
    "                       ended; stop the cluster that it made first\n"
    "  --check              verify the backup, and list its contents\n"
    "  --show               list the contents of the data directory\n"
    "  --help               this text\n"
    "\n"
    "The settings are those of the node, for example --config /etc/lockstep/lockstepd.conf.\n";

struct arguments {
    struct recovery_options options;
    bool wants_help;
    struct config_cluster copy;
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

static void read_copy(struct arguments *arguments, const char *text)
{
    char why[CONFIG_WHY_BYTES_MAX] = "";
    arguments->options.is_copy = true;
    if (text[0] == '-') {
        refuse(arguments, "--copy needs the name of the new cluster, not an option");
    } else if (!config_parse_CLUSTER(text, (struct config_range){0, 0}, &arguments->copy, why)) {
        refuse(arguments, "--copy: the name %s; allowed: 1 to %d letters, digits and . _ -", why, CONFIG_CLUSTER_BYTES_MAX);
    }
}

/* The value of `--name VALUE` or `--name=VALUE`. @return how many arguments it has; 0: it is another option. */
static int find_value(const char *name, char **argv, int left, const char **ret_value)
{
    size_t size = strlen(name);
    if (strncmp(argv[0], name, size) != 0 || (argv[0][size] != '=' && argv[0][size] != '\0')) {
        return 0;
    }
    bool is_next = argv[0][size] == '\0' && left > 1;
    *ret_value = is_next ? argv[1] : argv[0] + size + (argv[0][size] == '=');
    return is_next ? 2 : 1;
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
    const char *word = argv[0];
    const char *value = NULL;
    int count = find_value("--quiet-for", argv, left, &value);
    if (count > 0) {
        read_quiet_time(arguments, value);
        return count;
    }
    count = find_value("--copy", argv, left, &value);
    if (count > 0) {
        read_copy(arguments, value);
        return count;
    }
    if (strcmp(word, "--end-old-cluster") == 0) {
        arguments->options.ends_old_cluster = true;
    } else if (strcmp(word, "--successor-is-gone") == 0) {
        arguments->options.successor_is_gone = true;
    } else if (strcmp(word, arguments->options.recovers ? "--show" : "--check") == 0) {
        arguments->options.only_shows = true;
    } else if (strcmp(word, "--help") == 0 || strcmp(word, "-h") == 0) {
        arguments->wants_help = true;
    } else if (word[0] != '-' || word[1] == '\0') {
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

/* The name of a copy is the default of the setting cluster. */
static enum config_action load_settings(struct arguments *arguments, struct config *config, char *const *environment,
                                        struct config_errors *errors)
{
    static char cluster[] = "--cluster";
    enum config_action action = config_load(config, arguments->rest_count, arguments->rest, environment, errors);
    if (!arguments->options.is_copy || config->origins[CONFIG_KEY_cluster].source != CONFIG_DEFAULT ||
        config->refused[CONFIG_KEY_cluster]) {
        return action;
    }
    errors->count = 0;
    arguments->rest[arguments->rest_count++] = cluster;
    arguments->rest[arguments->rest_count++] = arguments->copy.name;
    return config_load(config, arguments->rest_count, arguments->rest, environment, errors);
}

static bool settings_are_right(struct arguments *arguments, struct config *config, char *const *environment)
{
    static struct config_errors errors;
    enum config_action action = load_settings(arguments, config, environment, &errors);
    for (unsigned i = 0; i < errors.count && i < CONFIG_ERRORS_MAX; i++) {
        (void)fprintf(stderr, "lockstepd: %s\n", errors.text[i]);
    }
    if (errors.count == 0 && (action != CONFIG_RUN || config->dev || config->peers.count == 0)) {
        refuse(arguments, "set node-id, cluster, data-dir and peers as for this node, for example with --config FILE");
        return false;
    }
    if (errors.count == 0 && arguments->options.is_copy && config->cluster.id != arguments->copy.id) {
        refuse(arguments, "the settings have cluster = %s: a copy needs its own settings, with cluster = %s", config->cluster.name,
               arguments->copy.name);
        return false;
    }
    arguments->options.config = config;
    return errors.count == 0;
}

static void check_options(struct arguments *arguments)
{
    const struct recovery_options *options = &arguments->options;
    if (!options->recovers && options->file == NULL) {
        refuse(arguments, "name the backup: lockstepd restore FILE --quiet-for TIME");
    }
    if (options->file != NULL && strcmp(options->file, "-") == 0 && isatty(STDIN_FILENO)) {
        refuse(arguments, "standard input is a terminal: name the backup's file, or send it through a pipe");
    }
    if (options->is_copy && options->recovers) {
        refuse(arguments, "recover changes this node's own directory: make a copy with lockstepd restore FILE --copy NAME");
    }
    if (options->is_copy && options->ends_old_cluster) {
        refuse(arguments, "a copy ends no cluster: use --copy or --end-old-cluster");
    }
    if (options->successor_is_gone && !options->recovers) {
        refuse(arguments, "--successor-is-gone is an option of lockstepd recover");
    }
}

static enum node_exit run(struct arguments *arguments, char *const *environment)
{
    static struct config config;
    bool needs_settings = arguments->options.recovers || !arguments->options.only_shows;
    if (arguments->wants_help) {
        (void)fputs(usage, stdout);
        return fflush(stdout) == 0 ? NODE_EXIT_OK : NODE_EXIT_INTERNAL;
    }
    check_options(arguments);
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
    arguments.rest = calloc((size_t)argc + 3, sizeof *arguments.rest);
    LOCKSTEP_ASSERT(arguments.rest != NULL);
    arguments.rest[arguments.rest_count++] = argv[0];
    for (int at = 2; at < argc;) {
        at += read_argument(&arguments, argv + at, argc - at);
    }
    *ret_exit = run(&arguments, environment);
    free(arguments.rest);
    return true;
}
