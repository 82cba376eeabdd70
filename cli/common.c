/* Global options, defaults, and how the program ends. */
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/cli.h"
#include "client/c/core/endpoints.h"

enum { KEY_TIMEOUT = 0x100, KEY_IDENTITY, KEY_HELP = 'h', SENTENCE_BYTES_MAX = 2048 };

static bool failures_as_json; /* struct cli.json, for functions that have no struct cli */
/* Where the endpoints come from, unless they are in the command line. Messages about unreachable endpoints name it. */
static char endpoints_origin[ENDPOINTS_ORIGIN_BYTES_MAX];
static bool messages_wait; /* see cli_never_wait_for_reader() */
static bool in_subcommand; /* false while parsing the options before the subcommand */

static const struct argp_option common_options[] = {
    {"endpoints", 'e', "HOST:PORT,...", 0, "addresses of the cluster's nodes, at least one; default: see lockstep --help", 10},
    {"identity", KEY_IDENTITY, "PATH", 0,
     "use TLS with this directory: ca.crt, and client.crt with client.key, or password; default: see lockstep --help", 10},
    {"output", 'o', "text|json", 0, "output format, also for errors; default: text", 10},
    {"request-timeout", KEY_TIMEOUT, "DURATION", 0,
     "1ms..24h; how long to wait for the cluster's answer to a request; default: 10s. To limit the wait for a lock, use "
     "--wait", 10},
    {"timeout", 0, NULL, OPTION_ALIAS | OPTION_HIDDEN, NULL, 10}, /* of the first release */
    {NULL, KEY_HELP, NULL, OPTION_HIDDEN, NULL, 0}, /* argp has --help and -? */
    {0},
};

static void set_endpoints(struct cli *cli, const char *endpoints)
{
    free(cli->endpoints);
    cli->endpoints = strdup(endpoints);
    if (cli->endpoints == NULL) {
        abort();
    }
}

static void choose_identity(struct cli *cli, const char *named, bool local_cluster)
{
    struct endpoints found;
    if (named == NULL && cli->identity != NULL) {
        return;
    }
    endpoints_identity(named, ENDPOINTS_SYSTEM_FILE, local_cluster, &found);
    if (found.text == NULL) {
        cli_misused("%s", found.problem);
    }
    free(cli->identity);
    cli->identity = found.text;
}

/* Called once per subcommand: a wrong file does not matter if the command line has endpoints or asks for help. */
static void choose_endpoints(struct cli *cli)
{
    struct endpoints found;
    if (cli->endpoints != NULL) {
        return;
    }
    endpoints_find(ENDPOINTS_SYSTEM_FILE, &found);
    if (found.text == NULL) {
        cli_misused("%s", found.problem);
    }
    cli->endpoints = found.text;
    memcpy(endpoints_origin, found.origin, sizeof endpoints_origin);
    if (found.local_cluster) {
        choose_identity(cli, NULL, true);
        cli_warn("LOCAL_CLUSTER",
                 "using the cluster that deploy/local-cluster started on this machine; to use another, set "
                 "LOCKSTEP_ENDPOINTS or write endpoints = HOST:PORT,... to " ENDPOINTS_SYSTEM_FILE);
    }
}

static error_t parse_common(int key, char *argument, struct argp_state *state)
{
    struct cli *cli = state->input;
    switch (key) {
    case 'e':
        set_endpoints(cli, argument);
        endpoints_origin[0] = '\0';
        return 0;
    case KEY_IDENTITY:
        choose_identity(cli, argument, false);
        return 0;
    case 'o':
        if (strcmp(argument, "text") != 0 && strcmp(argument, "json") != 0) {
            cli_misused("--output is \"%s\"; allowed are text and json", argument);
        }
        cli->json = strcmp(argument, "json") == 0;
        failures_as_json = cli->json;
        return 0;
    case KEY_TIMEOUT:
        cli->timeout_ms = cli_duration("--request-timeout", argument, 1, 24LL * 60 * 60 * 1000);
        return 0;
    case KEY_HELP:
        argp_state_help(state, state->out_stream, ARGP_HELP_STD_HELP); /* and ends the process */
        return 0;
    case ARGP_KEY_SUCCESS:
        if (in_subcommand && !cli->offline) {
            choose_endpoints(cli);
            choose_identity(cli, NULL, false);
        }
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

const struct argp cli_common_argp = {.options = common_options, .parser = parse_common};

void cli_init(struct cli *cli)
{
    memset(cli, 0, sizeof *cli);
    cli->timeout_ms = 10 * 1000;
}

void cli_done(struct cli *cli)
{
    free(cli->endpoints);
    free(cli->identity);
    cli->endpoints = cli->identity = NULL;
}

/* In the library's thread; there is one client. */
static void limited_cb(void *arg, const char *detail)
{
    static char told[SENTENCE_BYTES_MAX];
    (void)arg;
    if (strcmp(told, detail) != 0) {
        (void)snprintf(told, sizeof told, "%s", detail);
        cli_print_line(stderr, "lockstep: waiting: %s", detail);
    }
}

void cli_client_options(const struct cli *cli, struct lockstep_options *ret_options)
{
    lockstep_options_init(ret_options);
    if (isatty(STDERR_FILENO) == 1 && !cli->json) {
        ret_options->on_limited = limited_cb;
    }
    ret_options->endpoints = cli->endpoints;
    ret_options->identity = cli->identity;
    ret_options->request_timeout_ms = cli->timeout_ms;
}

struct lockstep_client *cli_client(const struct cli *cli)
{
    struct lockstep_options options;
    struct lockstep_client *client = NULL;
    cli_client_options(cli, &options);
    int result = lockstep_client_create(&options, &client);
    if (result == LOCKSTEP_INVALID && strncmp(lockstep_error_message(), "identity:", 9) == 0) {
        cli_misused("%s", lockstep_error_message());
    }
    if (result == LOCKSTEP_INVALID) {
        cli_misused("%s%s%s", lockstep_error_message(), endpoints_origin[0] != '\0' ? "; the endpoints come from " : "",
                    endpoints_origin);
    }
    if (result != LOCKSTEP_OK) {
        exit(cli_fail("client", result));
    }
    return client;
}

void cli_parse(const struct argp *argp, int argc, char **argv, void *input)
{
    char name[64];
    (void)snprintf(name, sizeof name, "lockstep %s", argv[0]);
    argv[0] = name;
    program_invocation_name = name; /* what argp's messages begin with */
    in_subcommand = true;
    /* In order, so that the message names the first of several mistakes: in "lock KEY rsync -a" that is not the option. */
    (void)argp_parse(argp, argc, argv, ARGP_IN_ORDER, NULL, input);
}

/* ---- ends ---- */

enum cli_exit cli_exit_of(int result)
{
    switch (result) {
    case LOCKSTEP_OK:
        return CLI_EXIT_OK;
    case LOCKSTEP_HELD:
    case LOCKSTEP_TIMED_OUT:
        return CLI_EXIT_HELD;
    case LOCKSTEP_NOT_HELD:
    case LOCKSTEP_SESSION_LOST:
    case LOCKSTEP_STALE_FENCE:
    case LOCKSTEP_BAD_SECRET:
        return CLI_EXIT_NOT_HELD;
    case LOCKSTEP_UNREACHABLE:
    case LOCKSTEP_WRONG_CLUSTER:
        return CLI_EXIT_UNREACHABLE;
    case LOCKSTEP_UNKNOWN:
    case LOCKSTEP_CLOSED:
        return CLI_EXIT_UNKNOWN;
    case LOCKSTEP_DENIED:
        return CLI_EXIT_DENIED;
    case LOCKSTEP_NOT_FOUND:
        return CLI_EXIT_NOT_FOUND;
    case LOCKSTEP_INVALID:
        return CLI_EXIT_USAGE;
    default:
        return CLI_EXIT_FAILED;
    }
}

void cli_never_wait_for_reader(void)
{
    static char messages[4096]; /* a writable pipe has room for this size */
    messages_wait = true;
    (void)setvbuf(stderr, messages, _IOFBF, sizeof messages);
}

static void flush_messages(void)
{
    struct pollfd reader = {.fd = STDERR_FILENO, .events = POLLOUT};
    if (messages_wait && poll(&reader, 1, 0) > 0) {
        (void)fflush(stderr);
    }
}

int cli_report(enum cli_exit code, const char *name, const char *what, const char *format, ...)
{
    char sentence[SENTENCE_BYTES_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(sentence, sizeof sentence, format, arguments); /* a longer one is cut */
    va_end(arguments);
    /* JSON cannot hold words that are not UTF-8: print those as text. */
    json_t *object = failures_as_json ? json_pack("{s:s, s:i, s:s, s:s}", "error", name, "exit_code", (int)code, "subject",
                                                  what, "message", sentence)
                                      : NULL;
    if (object == NULL) {
        cli_print_line(stderr, "lockstep: %s: %s: %s", what, name, sentence);
    } else {
        cli_json_print(stderr, object, JSON_COMPACT);
    }
    flush_messages();
    json_decref(object);
    return (int)code;
}

bool cli_json_wanted(void)
{
    return failures_as_json;
}

void cli_warn(const char *name, const char *format, ...)
{
    char sentence[SENTENCE_BYTES_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(sentence, sizeof sentence, format, arguments); /* a longer one is cut */
    va_end(arguments);
    json_t *object = failures_as_json ? json_pack("{s:s, s:s}", "warning", name, "message", sentence) : NULL;
    if (object == NULL) {
        cli_print_line(stderr, "lockstep: warning: %s", sentence);
    } else {
        cli_json_print(stderr, object, JSON_COMPACT);
    }
    flush_messages();
    json_decref(object);
}

int cli_fail(const char *what, int result)
{
    const char *text = lockstep_result_text(result);
    const char *sentence = lockstep_error_message();
    bool adds = sentence[0] != '\0' && strcmp(sentence, text) != 0;
    bool of_endpoints = cli_exit_of(result) == CLI_EXIT_UNREACHABLE || strncmp(sentence, "endpoints:", 10) == 0;
    bool explains = of_endpoints && endpoints_origin[0] != '\0';
    return cli_report(cli_exit_of(result), lockstep_result_name(result), what, "%s%s%s%s%s", text, adds ? ": " : "",
                      adds ? sentence : "", explains ? "; the endpoints come from " : "", explains ? endpoints_origin : "");
}

_Noreturn void cli_misused(const char *format, ...)
{
    char sentence[SENTENCE_BYTES_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(sentence, sizeof sentence, format, arguments); /* a longer one is cut */
    va_end(arguments);
    cli_print_line(stderr, "lockstep: %s", sentence);
    exit(CLI_EXIT_USAGE);
}
