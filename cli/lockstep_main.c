/* `lockstep`: for people and shell scripts. Finds the subcommand; each has a file or shares one with its kin. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/cli.h"
#include "cli/manual.h"
#include "common/text/guess.h"

static const struct subcommand {
    const char *name;
    int (*run)(struct cli *cli, int argc, char **argv);
    const struct argp *(*parser)(void);
    const char *words;
    const char *help;
} subcommands[] = {
    {"lock", cli_lock, cli_lock_parser, "KEY [options] -- COMMAND ...", "run COMMAND while holding the lock"},
    {"acquire", cli_acquire, cli_acquire_parser, "KEY --ttl D [options]", "take a lock that outlives this process; prints a handle"},
    {"extend", cli_extend, cli_extend_parser, "[HANDLE|-] --ttl D", "extend a lock by its handle, for at least D from now"},
    {"release", cli_release, cli_release_parser, "[HANDLE|-]", "release a lock by its handle"},
    {"status", cli_status, cli_status_parser, "KEY", "show a lock: holders, queue, value, lock-delay"},
    {"list", cli_list, cli_list_parser, "[PREFIX]", "list the locks in use"},
    {"sessions", cli_sessions, cli_sessions_parser, "", "list the sessions"},
    {"check", cli_check, cli_check_parser, "KEY FENCE", "check whether FENCE belongs to a current holder"},
    {"cluster", cli_cluster, cli_cluster_parser, "status|transfer|upgrade|backup|replace",
     "show the nodes, transfer leadership, upgrade, write a backup, replace a lost node"},
    {"certificates", cli_certificates, cli_certificates_parser, "DIR --nodes ID,... --clients NAME,...",
     "create a CA and TLS certificates"},
    {"access", cli_access, cli_access_parser, "check|diff|apply|password|show", "manage access rules, quotas and passwords"},
    {"force-release", cli_force_release, cli_force_release_parser, "KEY --reason R", "take a lock away from its holders"},
    {"kill-session", cli_kill_session, cli_kill_session_parser, "ID --reason R", "end a session and release its locks"},
};
enum { SUBCOMMANDS = sizeof subcommands / sizeof subcommands[0] };

static void print_table(FILE *out)
{
    (void)fputs("\nSubcommands (each with --help):\n", out);
    for (unsigned i = 0; i < SUBCOMMANDS; i++) {
        (void)fprintf(out, "  %s%s%s\n      %s\n", subcommands[i].name, subcommands[i].words[0] != '\0' ? " " : "",
                      subcommands[i].words, subcommands[i].help);
    }
    (void)fputs("\nExit codes:\n", out);
#define X(name, code, text) (void)fprintf(out, "  %3d  %s\n", code, text);
    CLI_EXITS(X)
#undef X
    (void)fputs("`lock` returns the exit code of COMMAND, or 128 + N if signal N ended it.\n\n", out);
}

/* The format of values, and the source of the endpoints. */
static void print_notes(FILE *out)
{
    (void)fputs("Durations are 500ms, 30s, 1m30s, 2h or 1d.\n\n"
                "Endpoints come from the first of these places that has any: --endpoints; LOCKSTEP_ENDPOINTS; the line "
                "endpoints = HOST:PORT,... in ~/.config/lockstep/client.conf; the same line in /etc/lockstep/client.conf; "
                "the cluster of deploy/local-cluster on this machine, with a warning; the default, 127.0.0.1:7400.\n\n"
                "The identity comes from --identity, LOCKSTEP_IDENTITY, or the line identity = DIRECTORY in the same files. "
                "Without one, the connection does not use TLS.\n",
                out);
}

static void print_extra(FILE *out)
{
    print_table(out);
    print_notes(out);
}

/* What `print` writes. To be freed; NULL if memory is short. */
static char *text_of(void (*print)(FILE *out))
{
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);
    if (out == NULL) {
        return NULL;
    }
    print(out);
    (void)fclose(out);
    return text;
}

static char *filter_help(int key, const char *text, void *input)
{
    (void)input;
    if (key != ARGP_KEY_HELP_EXTRA) {
        return (char *)(uintptr_t)text; /* argp's own prototype takes the text back without const */
    }
    return text_of(print_extra);
}

struct top {
    struct cli *cli;
    int first;         /* index of the subcommand's name */
    const char *print; /* --print; NULL if not given */
};

enum { KEY_PRINT = 0x600 };

/* Options before the subcommand; stops at its name. */
static error_t parse_top(int key, char *argument, struct argp_state *state)
{
    struct top *top = state->input;
    switch (key) {
    case ARGP_KEY_INIT:
        state->child_inputs[0] = top->cli;
        return 0;
    case KEY_PRINT:
        top->print = argument;
        return 0;
    case ARGP_KEY_ARG:
        top->first = state->next - 1;
        state->next = state->argc; /* the rest is the subcommand's */
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

/* Ends the process if there is none. */
static const struct subcommand *find(const char *name)
{
    struct text_guess guess = {.word = name};
    for (unsigned i = 0; i < SUBCOMMANDS; i++) {
        if (strcmp(subcommands[i].name, name) == 0) {
            return &subcommands[i];
        }
        text_guess_offer(&guess, subcommands[i].name);
    }
    if (guess.name != NULL) {
        cli_misused("unknown subcommand \"%s\"; did you mean %s?", name, guess.name);
    }
    cli_misused("unknown subcommand \"%s\"; see lockstep --help", name);
}

static void print_version(FILE *stream, struct argp_state *state)
{
    (void)state;
    (void)fprintf(stream, "lockstep %s\n", lockstep_version());
}

/* Otherwise the library's sockets would get the numbers of closed standard descriptors. libuv does not support this, and the
 * command would read and write them by mistake. /dev/null is opened in the wrong direction, so that using it fails as before. */
static void fill_standard_descriptors(void)
{
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
        if (fcntl(fd, F_GETFD) < 0 && open("/dev/null", fd == STDIN_FILENO ? O_WRONLY : O_RDONLY) < 0) {
            exit(CLI_EXIT_FAILED); /* standard error may be closed, too */
        }
    }
}

static const struct argp_child top_children[] = {{&cli_common_argp, 0, NULL, 0}, {0}};
static const struct argp_option top_options[] = {
    {"print", KEY_PRINT, MANUAL_KINDS, 0, "print the manual page, or the completion for a shell, and exit", 11}, {0}};
static const struct argp top_argp = {
    .options = top_options,
    .parser = parse_top,
    .args_doc = "SUBCOMMAND ...",
    .doc = "Acquire and inspect locks of a Lockstep cluster.\v",
    .children = top_children,
    .help_filter = filter_help,
};

/* `help` and `help SUBCOMMAND`, as many programs have them. */
static int help(struct cli *cli, int argc, char **argv)
{
    char name[] = "lockstep";
    char option[] = "--help";
    if (argc > 1) {
        char *words[] = {argv[1], option, NULL};
        return find(argv[1])->run(cli, 2, words);
    }
    argp_help(&top_argp, stdout, ARGP_HELP_STD_HELP & ~ARGP_HELP_EXIT_OK, name);
    return CLI_EXIT_OK;
}

static int print(const char *kind)
{
    struct completion_command commands[1 + SUBCOMMANDS] = {{.name = "", .help = "", .words = "", .argp = &top_argp}};
    for (unsigned i = 0; i < SUBCOMMANDS; i++) {
        commands[1 + i] = (struct completion_command){.name = subcommands[i].name,
                                                      .help = subcommands[i].help,
                                                      .words = subcommands[i].words,
                                                      .argp = subcommands[i].parser()};
    }
    char *notes = text_of(print_notes);
    manual_print(kind, commands, 1 + SUBCOMMANDS, notes != NULL ? notes : "");
    free(notes);
    return CLI_EXIT_OK;
}

static int run(struct cli *cli, int argc, char **argv)
{
    if (strcmp(argv[0], "help") == 0) {
        return help(cli, argc, argv);
    }
    if (strcmp(argv[0], "version") == 0) {
        print_version(stdout, NULL);
        return CLI_EXIT_OK;
    }
    return find(argv[0])->run(cli, argc, argv);
}

int main(int argc, char **argv)
{
    struct cli cli;
    struct top top = {.cli = &cli, .first = 0};
    fill_standard_descriptors();
    argp_err_exit_status = CLI_EXIT_USAGE;
    argp_program_version_hook = print_version;
    cli_init(&cli);
    (void)argp_parse(&top_argp, argc, argv, ARGP_IN_ORDER, NULL, &top); /* ends the process on an error */
    if (top.first != 0 && top.print != NULL) {
        cli_misused("--print cannot be combined with a subcommand");
    }
    if (top.first == 0 && top.print == NULL) {
        cli_misused("missing subcommand; see lockstep --help");
    }
    int code = top.print != NULL ? print(top.print) : run(&cli, argc - top.first, argv + top.first);
    cli_done(&cli);
    bool written = fflush(stdout) == 0 && ferror(stdout) == 0; /* also what an earlier flush has lost */
    if (!written && code == CLI_EXIT_OK) {
        code = cli_report(CLI_EXIT_FAILED, "FAILED", "standard output", "cannot write to it; the command itself has succeeded");
    }
    return code;
}
