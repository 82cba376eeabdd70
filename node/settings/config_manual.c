/* The manual pages of lockstepd and of its settings file, and completion for shells. See config.h. */
#include "node/settings/config.h"

#include <argp.h>
#include <stdlib.h>
#include <string.h>

#include "common/text/completion.h"
#include "common/text/man_page.h"
#include "node/base/node_exits.h"
#include "node/settings/config_value.h"

static const char source[] = "lockstep " LOCKSTEP_VERSION;

static void print_exits(FILE *out)
{
    char number[16];
    man_page_section(out, "EXIT STATUS", "");
#define X(name, code, restart, text)                                                                                   \
    (void)snprintf(number, sizeof(number), "%d", code);                                                                \
    man_page_item(out, number, text);
    NODE_EXITS(X)
#undef X
}

void config_print_man(FILE *out)
{
    struct argp_option *options = config_flag_options();
    man_page_begin(out, "lockstepd", '8', source, "a node of a Lockstep cluster, which serves locks");
    man_page_section(out, "SYNOPSIS", "");
    man_page_usage(out, "lockstepd", "[OPTION...]");
    man_page_usage(out, "lockstepd restore", "FILE --quiet-for TIME [OPTION...]");
    man_page_usage(out, "lockstepd restore", "FILE --copy NAME [OPTION...]");
    man_page_usage(out, "lockstepd restore", "--check FILE");
    man_page_usage(out, "lockstepd recover", "--quiet-for TIME [OPTION...]");
    man_page_usage(out, "lockstepd recover", "--show [OPTION...]");
    man_page_section(out, "DESCRIPTION", config_flag_rules);
    man_page_text(out, "restore and recover begin a new cluster with the values of one that cannot go on. Their --help explains them.");
    man_page_section(out, "OPTIONS", "");
    man_page_options(out, options);
    free(options);
    print_exits(out);
    man_page_section(out, "ENVIRONMENT", "");
    man_page_item(out, "LOCKSTEPD_CONFIG", "The settings file, if --config is not given.");
    man_page_item(out, "LOCKSTEPD_NAME", "The setting NAME, in capitals and with _ instead of -.");
    man_page_section(out, "SEE ALSO", "lockstepd.conf(5), lockstep-http(8), lockstep(1)");
}

static void print_setting(enum config_key key, FILE *out)
{
    char allowed[CONFIG_ALLOWED_BYTES_MAX];
    char text[1024];
    const char *fallback = config_key_default(key);
    (void)snprintf(text, sizeof(text), "%s\n\nAllowed: %s. Default: %s.", config_key_help(key),
                   config_key_allowed(key, allowed), fallback[0] != '\0' ? fallback : "none");
    man_page_item(out, config_key_name(key), text);
}

static void print_section(const char *name, const char *help, FILE *out)
{
    char title[32];
    (void)snprintf(title, sizeof(title), "[%s]", name);
    man_page_subsection(out, title, help);
    for (unsigned key = 0; key < CONFIG_KEYS_COUNT; key++) {
        if (strcmp(config_key_section((enum config_key)key), name) == 0) {
            print_setting((enum config_key)key, out);
        }
    }
}

void config_print_man_file(FILE *out)
{
    man_page_begin(out, "lockstepd.conf", '5', source, "settings of a node of a Lockstep cluster");
    man_page_section(out, "DESCRIPTION", config_file_rules);
    man_page_section(out, "SETTINGS", "");
#define X(name, help) print_section(name, help, out);
    CONFIG_SECTIONS(X)
#undef X
    man_page_section(out, "SEE ALSO", "lockstepd(8)");
}

static void print_completion(FILE *out, void (*print)(FILE *, const char *, const struct completion_command *, size_t))
{
    struct argp_option *options = config_flag_options();
    const struct argp argp = {.options = options};
    const struct completion_command command = {.name = "", .help = "", .words = "", .argp = &argp};
    print(out, "lockstepd", &command, 1);
    free(options);
}

void config_print_bash(FILE *out)
{
    print_completion(out, completion_print_bash);
}

void config_print_zsh(FILE *out)
{
    print_completion(out, completion_print_zsh);
}
