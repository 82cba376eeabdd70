/* `certificates`: checks all names, then lets authority.c write the files. It needs no cluster. */
#include <arpa/inet.h>
#include <ctype.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "cli/admin/authority.h"
#include "cli/cli.h"

#define WORD_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-"
#define URI_CHARACTERS  WORD_CHARACTERS "~:/?@!$&'()*+=%"
#define DAY_MS          (INT64_C(24) * 60 * 60 * 1000)

enum { KEY_NODES = 0x900, KEY_CLIENTS, KEY_CLUSTER, KEY_VALID };
enum { HOLDERS_MAX = 1024, KIND_BYTES = 4, VALID_DAYS_DEFAULT = 365 };

struct certificates_words {
    struct cli *cli;
    const char *directory;
    const char *cluster;
    int64_t valid_ms;
    unsigned count;
    struct authority_holder holders[HOLDERS_MAX];
};

static bool consists_of(const char *text, const char *characters, size_t bytes_max)
{
    size_t size = strspn(text, characters);
    return size > 0 && size <= bytes_max && text[size] == '\0';
}

static void take_node(char *word, struct authority_holder *holder)
{
    struct in6_addr address;
    holder->node_id = cli_number("a node id in --nodes", strsep(&word, "="), 1, INT64_MAX);
    holder->host = word;
    if (word != NULL && !consists_of(word, WORD_CHARACTERS, AUTHORITY_NAME_BYTES_MAX) &&
        inet_pton(AF_INET6, word, &address) != 1) {
        cli_misused("--nodes has the host \"%s\"; allowed is a DNS name or an IP address, without "
                    "a port", word);
    }
    (void)snprintf(holder->folder, sizeof holder->folder, "node-%" PRIu64, holder->node_id);
}

static void take_client(char *word, struct authority_holder *holder)
{
    bool says_uri = strncasecmp(word, "uri:", KIND_BYTES) == 0;
    bool says_dns = strncasecmp(word, "dns:", KIND_BYTES) == 0;
    bool is_uri = says_uri || (!says_dns && strstr(word, "://") != NULL);
    char *name = says_uri || says_dns ? word + KIND_BYTES : word;
    size_t bytes_max = AUTHORITY_NAME_BYTES_MAX - KIND_BYTES;
    if (!consists_of(name, is_uri ? URI_CHARACTERS : WORD_CHARACTERS, bytes_max) ||
        (is_uri && strchr(name, ':') == NULL)) {
        cli_misused("--clients has \"%s\"; allowed are names of up to %zu ASCII characters such as "
                    "web, dns:web.example.org and uri:spiffe://example.org/web", word, bytes_max);
    }
    if (strncasecmp(name, "lockstep:", strlen("lockstep:")) == 0) {
        cli_misused("--clients has \"%s\"; such a URI is for nodes only: use --nodes", word);
    }
    const char *last = name; /* the last word of a URI names the directory */
    for (char *at = name; *at != '\0'; at++) {
        *at = (char)(is_uri ? *at : tolower((unsigned char)*at));
        if (strchr(WORD_CHARACTERS, *at) == NULL && strspn(at + 1, WORD_CHARACTERS) > 0) {
            last = at + 1;
        }
    }
    (void)snprintf(holder->name, sizeof holder->name, "%s%s", is_uri ? "uri:" : "dns:", name);
    (void)snprintf(holder->folder, sizeof holder->folder, "client-%.*s",
                   (int)strspn(last, WORD_CHARACTERS), last);
}

static void take_list(struct certificates_words *words, char *list,
                      void (*take)(char *word, struct authority_holder *holder))
{
    while (list != NULL) {
        char *word = strsep(&list, ", \t\r\n");
        if (word[0] == '\0') {
            continue;
        }
        if (words->count == HOLDERS_MAX) {
            cli_misused("more than %d nodes and clients; run the command several times", HOLDERS_MAX);
        }
        struct authority_holder *holder = &words->holders[words->count++];
        take(word, holder);
        for (const struct authority_holder *other = words->holders; other < holder; other++) {
            if (strcmp(other->folder, holder->folder) == 0) {
                cli_misused("\"%s\" and an earlier name both need the directory %s", word,
                            holder->folder);
            }
        }
    }
}

static error_t parse_certificates(int key, char *argument, struct argp_state *state)
{
    struct certificates_words *words = state->input;
    switch (key) {
    case ARGP_KEY_INIT:
        state->child_inputs[0] = words->cli;
        return 0;
    case KEY_NODES:
    case KEY_CLIENTS:
        take_list(words, argument, key == KEY_NODES ? take_node : take_client);
        return 0;
    case KEY_CLUSTER:
        if (!consists_of(argument, WORD_CHARACTERS, AUTHORITY_WORD_BYTES_MAX)) {
            cli_misused("--cluster is \"%s\"; allowed are 1 to %d of [A-Za-z0-9._-]", argument,
                        AUTHORITY_WORD_BYTES_MAX);
        }
        words->cluster = argument;
        return 0;
    case KEY_VALID:
        words->valid_ms = cli_duration("--valid", argument, 1000, AUTHORITY_DAYS * DAY_MS);
        return 0;
    case ARGP_KEY_ARG:
        if (words->directory != NULL) {
            cli_misused("\"%s\" is one word too many; separate nodes and clients by commas", argument);
        }
        words->directory = argument;
        return 0;
    case ARGP_KEY_END:
        if (words->directory == NULL || words->count == 0) {
            argp_error(state, "%s is missing", words->count > 0 ? "DIR" : "--nodes or --clients");
        }
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

const struct argp *cli_certificates_parser(void)
{
    static const struct argp_option options[] = {
        {"nodes", KEY_NODES, "ID,...", 0,
         "node ids, such as 1,2,3. ID=HOST adds a DNS name or IP address, for HTTPS clients", 0},
        {"clients", KEY_CLIENTS, "NAME,...", 0,
         "such as web, which is dns:web, or uri:spiffe://example.org/web", 0},
        {"cluster", KEY_CLUSTER, "NAME", 0,
         "the nodes' setting cluster; default: as in the first run, or " AUTHORITY_CLUSTER_DEFAULT, 0},
        {"valid", KEY_VALID, "DURATION", 0, "1s..3650d; default: 365d", 0},
        {0},
    };
    static const struct argp_child children[] = {{&cli_common_argp, 0, NULL, 0}, {0}};
    static const struct argp argp = {
        .options = options,
        .parser = parse_certificates,
        .args_doc = "DIR",
        .doc = "Create a CA and TLS certificates in DIR, for evaluation and small clusters.\v"
               "Each node and client gets a directory with all files that it needs. Run the "
               "command again to add or renew certificates; the CA and all keys stay the same. "
               "Keep DIR/ca.key secret: it can issue any identity.",
        .children = children,
    };
    return &argp;
}

int cli_certificates(struct cli *cli, int argc, char **argv)
{
    static struct certificates_words words; /* large */
    static struct cli_table table;
    struct cli_json_rows rows = {.name = "certificates"};
    words.cli = cli;
    words.valid_ms = VALID_DAYS_DEFAULT * DAY_MS;
    cli->offline = true;
    cli_parse(cli_certificates_parser(), argc, argv, &words);
    struct authority *authority =
        authority_open(words.directory, words.cluster, words.holders, words.count);
    cli_table_begin(&table, 3, (const char *[]){"DIRECTORY", "IDENTITY", "VALID UNTIL"});
    for (unsigned i = 0; i < words.count; i++) {
        struct authority_holder *holder = &words.holders[i];
        char until[32];
        struct tm parts;
        if (holder->node_id != 0) {
            (void)snprintf(holder->name, sizeof holder->name, "uri:lockstep://%s/node/%" PRIu64,
                           authority_cluster(authority), holder->node_id);
        }
        time_t end = authority_issue(authority, holder, words.valid_ms / 1000);
        (void)strftime(until, sizeof until, "%Y-%m-%dT%H:%M:%SZ", gmtime_r(&end, &parts));
        if (cli->json) {
            cli_json_row(&rows, json_pack("{s:s, s:s, s:s}", "directory", holder->folder, "identity",
                                          holder->name, "valid_until", until));
        } else {
            cli_table_row(&table, (const char *[]){holder->folder, holder->name, until});
        }
    }
    if (cli->json) {
        cli_json_rows_end(&rows);
    } else {
        cli_table_print(&table);
    }
    cli_table_free(&table);
    authority_close(authority);
    return CLI_EXIT_OK;
}
