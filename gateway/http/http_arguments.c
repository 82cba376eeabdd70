/* Parses the command line (http_arguments.h). */
#include "gateway/http/http_arguments.h"

#include <argp.h>
#include <stdlib.h>
#include <string.h>

#include "common/text/duration.h"
#include "common/text/man_page.h"
#include "gateway/http/routes.h"

enum { HTTP_PORT = 7480, NODE_PORT = 7400 };
enum { CONNECTIONS_MAX = 100000, TIMEOUT_MS_MIN = 100, TIMEOUT_MS_MAX = 600000 };
enum { KEY_LISTEN = 256, KEY_NODE, KEY_CONNECTIONS, KEY_TIMEOUT, KEY_SUPERVISED, KEY_PRINT };

static const struct argp_option options[] = {
    {"listen", KEY_LISTEN, "HOST:PORT", 0,
     "address for HTTP; port 0 picks a free one; default: 127.0.0.1:7480", 0},
    {"node", KEY_NODE, "HOST:PORT", 0,
     "client address of the node, which must accept connections without TLS; default: "
     "127.0.0.1:7400", 0},
    {"connections-max", KEY_CONNECTIONS, "N", 0,
     "1..100000; a further HTTP connection replaces the least active one; default: 512", 0},
    {"client-timeout", KEY_TIMEOUT, "DURATION", 0,
     "100ms..10m; how long a client may take to send a request, or leave a response unread; "
     "default: 5s", 0},
    {"supervised", KEY_SUPERVISED, NULL, 0,
     "used by lockstepd: descriptors 3 and 4 replace --listen and --node", 0},
    {"print", KEY_PRINT, "man", 0, "print the manual page, and exit", 0},
    {"version", 'V', NULL, 0, "print the version, and exit", -1},
    {0},
};

#define DESCRIPTION                                                                         \
    "Serve the metrics and health checks of one Lockstep node over HTTP. lockstepd starts " \
    "this program by itself if http-listen is set."
#define HELP_LINE(method, path, function, help) "\n  " method " " path ": " help

static void print_manual(FILE *out)
{
    man_page_begin(out, "lockstep-http", '8', "lockstep " LOCKSTEP_VERSION,
                   "metrics and health checks of a Lockstep node");
    man_page_section(out, "SYNOPSIS", "");
    man_page_usage(out, "lockstep-http", "[OPTION...]");
    man_page_section(out, "DESCRIPTION", DESCRIPTION);
#define X(method, path, function, help) man_page_item(out, method " " path, help);
    ROUTES(X)
#undef X
    man_page_section(out, "OPTIONS", "");
    man_page_options(out, options);
    man_page_section(out, "EXIT STATUS", "");
    man_page_item(out, "0", "stopped by SIGTERM or SIGINT");
    man_page_item(out, "1", "failed; the message names the cause");
    man_page_item(out, "2", "invalid command line");
    man_page_item(out, "3", "cannot listen on the address");
    man_page_section(out, "SEE ALSO", "lockstepd(8), lockstepd.conf(5)");
}

static error_t parse_option(int key, char *text, struct argp_state *state)
{
    struct http_arguments *arguments = state->input;
    char why[HOST_PORT_WHY_BYTES_MAX] = "needs a port from 1 to 65535";
    char *end = NULL;
    uint64_t number = 0;
    switch (key) {
    case KEY_LISTEN:
        if (!host_port_parse(text, HTTP_PORT, &arguments->listen, why)) {
            argp_error(state, "--listen \"%s\" %s", text, why);
        }
        return 0;
    case KEY_NODE:
        if (!host_port_parse(text, NODE_PORT, &arguments->node, why) || arguments->node.port == 0) {
            argp_error(state, "--node \"%s\" %s", text, why);
        }
        return 0;
    case KEY_CONNECTIONS:
        number = strtoull(text, &end, 10);
        if (*end != '\0' || number < 1 || number > CONNECTIONS_MAX) {
            argp_error(state, "--connections-max \"%s\" is not a number from 1 to 100000", text);
        }
        arguments->limits.connections_max = (unsigned)number;
        return 0;
    case KEY_TIMEOUT:
        if (!text_duration(text, &number) || number < TIMEOUT_MS_MIN || number > TIMEOUT_MS_MAX) {
            argp_error(state, "--client-timeout \"%s\" is not a duration from 100ms to 10m", text);
        }
        arguments->limits.client_timeout_ms = number;
        return 0;
    case KEY_SUPERVISED:
        arguments->supervised = true;
        return 0;
    case KEY_PRINT:
        if (strcmp(text, "man") != 0) {
            argp_error(state, "--print \"%s\" is unknown; allowed: man", text);
        }
        print_manual(stdout);
        break;
    case 'V':
        (void)puts("lockstep-http " LOCKSTEP_VERSION);
        break;
    default:
        return ARGP_ERR_UNKNOWN;
    }
    exit(fflush(stdout) == 0 ? HTTP_EXIT_OK : HTTP_EXIT_FAILED);
}

void http_arguments_parse(int argc, char **argv, struct http_arguments *ret_arguments)
{
    static const struct argp argp = {
        .options = options,
        .parser = parse_option,
        .doc = DESCRIPTION "\vResources:" ROUTES(HELP_LINE),
    };
    *ret_arguments = (struct http_arguments){
        .listen = {.host = "127.0.0.1", .port = HTTP_PORT},
        .node = {.host = "127.0.0.1", .port = NODE_PORT},
        .limits = {.connections_max = 512, .client_timeout_ms = 5000},
    };
    argp_err_exit_status = HTTP_EXIT_USAGE;
    if (argp_parse(&argp, argc, argv, 0, NULL, ret_arguments) != 0) {
        exit(HTTP_EXIT_USAGE);
    }
}
