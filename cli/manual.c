/* See manual.h. */
#include "cli/manual.h"

#include <stdio.h>
#include <string.h>

#include "cli/cli.h"
#include "common/text/man_page.h"

static const struct {
    const char *name;
    const char *help;
} variables[] = {
    {"LOCKSTEP_ENDPOINTS", "Addresses of the cluster's nodes, if --endpoints is not given. lock sets it for its command."},
    {"LOCKSTEP_IDENTITY", "The directory with the TLS files, if --identity is not given. lock sets it for its command."},
    {"LOCKSTEP_HANDLE", "The handle for extend and release, if the command line has none."},
    {"LOCKSTEP_KEY", "lock sets it for its command: the key of the lock."},
    {"LOCKSTEP_TOKEN", "lock sets it for its command: the number of this grant."},
    {"LOCKSTEP_FENCE", "lock sets it for its command: the fence, which a storage compares."},
    {"LOCKSTEP_KEYS_COUNT", "lock sets it for its command: how many keys it holds. The second key has the three "
                            "variables above with _2 at the end, and so on."},
    {"LOCKSTEP_LOCKS", "lock sets it for its command: all locks that the command runs under, as TOKEN=KEY with blanks "
                       "between them. A byte of a key outside of A-Za-z0-9._:/@- is written as %XX."},
    {"XDG_CONFIG_HOME", "The directory of lockstep/client.conf, instead of ~/.config."},
    {"TMPDIR", "The directory in which deploy/local-cluster keeps its cluster, instead of /tmp."},
};

/* The description of argp.doc, or the notes that --help prints after the options. */
static void print_doc(const char *doc, bool notes)
{
    const char *end = strchrnul(doc, '\v');
    char text[4096];
    (void)snprintf(text, sizeof text, "%.*s", notes ? (int)sizeof text : (int)(end - doc),
                   !notes ? doc : *end == '\v' ? end + 1 : end);
    if (text[0] != '\0') {
        man_page_text(stdout, text);
    }
}

static void print_subcommand(const struct completion_command *command)
{
    char name[64];
    (void)snprintf(name, sizeof name, "lockstep %s", command->name);
    man_page_subsection(stdout, name, "");
    man_page_usage(stdout, name, command->argp->args_doc);
    print_doc(command->argp->doc, false);
    man_page_options(stdout, command->argp->options);
    for (const struct argp_child *child = command->argp->children; child->argp != NULL; child++) {
        man_page_options(stdout, child->argp != &cli_common_argp ? child->argp->options : NULL);
    }
    print_doc(command->argp->doc, true);
}

static void print_exits(void)
{
    char number[16];
    man_page_section(stdout, "EXIT STATUS", "");
#define X(name, code, text)                                                                                            \
    (void)snprintf(number, sizeof number, "%d", code);                                                                 \
    man_page_item(stdout, number, text);
    CLI_EXITS(X)
#undef X
    man_page_text(stdout, "lock returns the exit code of its command, or 128 + N if signal N ended it.");
}

static void print_page(const struct completion_command *commands, size_t count, const char *notes)
{
    char source[64];
    (void)snprintf(source, sizeof source, "lockstep %s", lockstep_version());
    man_page_begin(stdout, "lockstep", '1', source, "acquire and inspect the locks of a Lockstep cluster");
    man_page_section(stdout, "SYNOPSIS", "");
    man_page_usage(stdout, "lockstep", "[OPTION...] SUBCOMMAND ...");
    man_page_section(stdout, "OPTIONS", "All subcommands take these options, before or after their name.");
    man_page_options(stdout, cli_common_argp.options);
    man_page_text(stdout, "These stand alone:");
    man_page_options(stdout, commands[0].argp->options);
    man_page_options(stdout, completion_argp_options);
    man_page_section(stdout, "SUBCOMMANDS", "");
    for (size_t i = 1; i < count; i++) {
        print_subcommand(&commands[i]);
    }
    man_page_section(stdout, "VALUES", notes);
    print_exits();
    man_page_section(stdout, "ENVIRONMENT", "");
    for (size_t i = 0; i < sizeof variables / sizeof variables[0]; i++) {
        man_page_item(stdout, variables[i].name, variables[i].help);
    }
    man_page_section(stdout, "SEE ALSO", "lockstepd(8), lockstepd.conf(5)");
}

void manual_print(const char *kind, const struct completion_command *commands, size_t count, const char *notes)
{
    if (strcmp(kind, "man") == 0) {
        print_page(commands, count, notes);
    } else if (strcmp(kind, "bash") == 0) {
        completion_print_bash(stdout, "lockstep", commands, count);
    } else if (strcmp(kind, "zsh") == 0) {
        completion_print_zsh(stdout, "lockstep", commands, count);
    } else {
        cli_misused("--print is \"%s\"; allowed are man, bash and zsh", kind);
    }
}
