/* What `lockstep --print` prints: the manual page, and completion for shells. */
#ifndef LOCKSTEP_CLI_MANUAL_H
#define LOCKSTEP_CLI_MANUAL_H

#include "common/text/completion.h"

#define MANUAL_KINDS "man|bash|zsh"

/* Print one of MANUAL_KINDS to standard output, or end the process if `kind` is something else.
 * @param commands  all subcommands, after the options before them
 * @param notes     what --help says about values, for the end of the page */
void manual_print(const char *kind, const struct completion_command *commands, size_t count, const char *notes);

#endif
