/* See man_page.h. */
#include "common/text/man_page.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/utf8.h"

enum { ASCII_END = 0x80, LINE_CHARACTERS = 70 };

/* Characters that roff prints as something else, or does not print at all. */
static const char *escape(char character)
{
    switch (character) {
    case '\\':
        return "\\(rs";
    case '-':
        return "\\-"; /* otherwise a hyphen, which a search for an option does not find */
    case '\'':
        return "\\(aq";
    case '`':
        return "\\(ga";
    case '^':
        return "\\(ha";
    case '~':
        return "\\(ti";
    case '"':
        return "\\(dq"; /* begins an argument of a macro */
    default:
        return NULL;
    }
}

/* Print one character of UTF-8. @return its bytes. */
static size_t put_character(FILE *out, const char *text)
{
    unsigned char first = (unsigned char)text[0];
    if (first < ASCII_END) {
        const char *escaped = escape(text[0]);
        (void)(escaped != NULL ? fputs(escaped, out) : fputc(text[0], out));
        return 1;
    }
    uint32_t code = UTF8_REPLACEMENT;
    size_t size = utf8_decode(text, UTF8_BYTES_MAX, &code);
    (void)fprintf(out, "\\[u%04X]", (unsigned)code);
    return size == 0 ? 1 : size;
}

static void put_text(FILE *out, const char *text, size_t size)
{
    for (size_t i = 0; i < size;) {
        i += put_character(out, text + i);
    }
}

/* Text that roff fills, in lines of its own. \& keeps roff from taking a dot at their beginning for a request. */
static void put_words(FILE *out, const char *text, size_t size)
{
    size_t column = 0;
    for (const char *end = text + size; text < end;) {
        size_t word = strcspn(text, " \n");
        word = word < (size_t)(end - text) ? word : (size_t)(end - text);
        if (column > 0 && column + word >= LINE_CHARACTERS) {
            (void)fputc('\n', out);
            column = 0;
        } else if (column > 0) {
            (void)fputc(' ', out);
        }
        (void)fputs(column == 0 && *text == '.' ? "\\&" : "", out);
        put_text(out, text, word);
        column += word + 1;
        text += word;
        text += text < end ? strspn(text, " ") : 0;
    }
    (void)fputc('\n', out);
}

static void put_macro(FILE *out, const char *macro, const char *argument)
{
    (void)fprintf(out, ".%s \"", macro);
    put_text(out, argument, strlen(argument));
    (void)fputs("\"\n", out);
}

void man_page_usage(FILE *out, const char *command, const char *arguments)
{
    for (const char *line = arguments;; line++) {
        size_t size = strcspn(line, "\n");
        (void)fputs(line == arguments ? "" : ".br\n", out);
        (void)fputs("\\fB", out);
        put_text(out, command, strlen(command));
        (void)fputs(size > 0 ? "\\fR " : "\\fR", out);
        put_words(out, line, size);
        line += size;
        if (*line == '\0') {
            return;
        }
    }
}

static void put_paragraphs(FILE *out, const char *text, const char *separator)
{
    bool broken = true; /* a line that begins here is not joined to the one before */
    while (*text != '\0') {
        size_t size = strcspn(text, "\n");
        size_t blanks = strspn(text, " ");
        if (size == 0) {
            (void)fputs(text[1] == '\0' ? "" : separator, out);
            broken = true;
        } else {
            (void)fputs(blanks > 0 && !broken ? ".br\n" : "", out);
            for (size_t i = 0; i < blanks; i++) {
                (void)fputs("\\ ", out);
            }
            put_words(out, text + blanks, size - blanks);
            broken = false;
        }
        text += size + (text[size] == '\n');
    }
}

void man_page_begin(FILE *out, const char *name, char section, const char *source, const char *summary)
{
    const char *epoch = getenv("SOURCE_DATE_EPOCH"); /* for builds that can be repeated */
    time_t now = epoch != NULL ? (time_t)strtoll(epoch, NULL, 10) : time(NULL);
    struct tm day = {.tm_mday = 1};
    char date[32] = "";
    (void)gmtime_r(&now, &day);
    (void)strftime(date, sizeof(date), "%Y-%m-%d", &day);
    (void)fputs(".TH \"", out);
    for (const char *at = name; *at != '\0'; at++) {
        (void)fputc(*at >= 'a' && *at <= 'z' ? *at - 'a' + 'A' : *at, out);
    }
    (void)fprintf(out, "\" %c \"%s\" \"%s\"\n", section, date, source);
    man_page_section(out, "NAME", "");
    (void)fprintf(out, "%s \\- ", name);
    put_words(out, summary, strlen(summary));
}

void man_page_section(FILE *out, const char *title, const char *text)
{
    put_macro(out, "SH", title);
    put_paragraphs(out, text, ".PP\n");
}

void man_page_subsection(FILE *out, const char *title, const char *text)
{
    put_macro(out, "SS", title);
    put_paragraphs(out, text, ".PP\n");
}

void man_page_text(FILE *out, const char *text)
{
    (void)fputs(".PP\n", out);
    put_paragraphs(out, text, ".PP\n");
}

/* The term stands there already. */
static void put_description(FILE *out, const char *text)
{
    put_paragraphs(out, text, ".IP\n");
}

void man_page_item(FILE *out, const char *term, const char *text)
{
    (void)fputs(".TP\n\\fB", out);
    put_text(out, term, strlen(term));
    (void)fputs("\\fR\n", out);
    put_description(out, text);
}

static void put_option(FILE *out, const struct argp_option *option)
{
    (void)fputs(".TP\n", out);
    if (option->key > ' ' && option->key < ASCII_END - 1) {
        (void)fputs("\\fB\\-", out);
        (void)put_character(out, (const char[]){(char)option->key, '\0'});
        (void)fputs("\\fR, ", out);
    }
    (void)fputs("\\fB\\-\\-", out);
    put_text(out, option->name, strlen(option->name));
    (void)fputs("\\fR", out);
    if (option->arg != NULL) {
        (void)fputs("=\\fI", out);
        put_text(out, option->arg, strlen(option->arg));
        (void)fputs("\\fR", out);
    }
    (void)fputc('\n', out);
    put_description(out, option->doc);
}

void man_page_options(FILE *out, const struct argp_option *options)
{
    for (; options != NULL && (options->name != NULL || options->doc != NULL || options->key != 0); options++) {
        bool shown = (options->flags & (OPTION_HIDDEN | OPTION_ALIAS)) == 0;
        if (shown && options->name != NULL) {
            put_option(out, options);
        } else if (shown && options->doc != NULL) {
            man_page_subsection(out, options->doc, "");
        }
    }
}
