/* Writes completion scripts for shells, from the options that argp parses. */
#ifndef LOCKSTEP_COMMON_TEXT_COMPLETION_H
#define LOCKSTEP_COMMON_TEXT_COMPLETION_H

#include <argp.h>
#include <stddef.h>
#include <stdio.h>

/* A subcommand, or the options before it. */
struct completion_command {
    const char *name; /* "": the options before the subcommand, or of a program that has none */
    const char *help;
    const char *words; /* what is called: if it is a choice, "status|transfer|upgrade", the script offers it */
    const struct argp *argp;
};

/* What argp adds to the options of a program, unless it is told not to. */
extern const struct argp_option completion_argp_options[];

/* The script offers subcommands, options, and their values where the argument is a choice ("text|json"), FILE or PATH. After "--"
 * it completes a command.
 * @param program   letters only
 * @param commands  the first has the name "" */
void completion_print_bash(FILE *out, const char *program, const struct completion_command *commands, size_t count);
void completion_print_zsh(FILE *out, const char *program, const struct completion_command *commands, size_t count);

#endif
