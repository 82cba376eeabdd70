/* Writes a manual page in the man(7) macros. Text stays text: nothing in it is taken for a request or an escape of roff. */
#ifndef LOCKSTEP_COMMON_TEXT_MAN_PAGE_H
#define LOCKSTEP_COMMON_TEXT_MAN_PAGE_H

#include <argp.h>
#include <stdio.h>

/* The heading and the section NAME. The date is SOURCE_DATE_EPOCH (Unix seconds), or today.
 * @param source  the program with its version */
void man_page_begin(FILE *out, const char *name, char section, const char *source, const char *summary);
/* `text` as of man_page_text(), or "". */
void man_page_section(FILE *out, const char *title, const char *text);
void man_page_subsection(FILE *out, const char *title, const char *text);
/* One line for each line of `arguments`: how `command` is called. */
void man_page_usage(FILE *out, const char *command, const char *arguments);
/* Empty lines separate paragraphs. Lines that begin with a blank are kept as they are. */
void man_page_text(FILE *out, const char *text);
void man_page_item(FILE *out, const char *term, const char *text);
/* Options as --help shows them, without the hidden ones. A title among them begins a subsection. */
void man_page_options(FILE *out, const struct argp_option *options);

#endif
