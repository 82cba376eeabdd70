/* See ini.h. */
#include "common/text/ini.h"

#include <errno.h>
#include <iconv.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define BLANKS         " \t\r\v\f"
#define NO_BREAK_SPACE "\xC2\xA0"

/* ---- files ---- */

/* As fread(), which a signal may end early. */
static size_t read_all(FILE *file, char *ret_text, size_t size)
{
    size_t used = 0;
    errno = 0;
    while (used < size) {
        used += fread(ret_text + used, 1, size - used, file);
        if (feof(file) != 0 || (ferror(file) != 0 && errno != EINTR)) {
            break;
        }
        clearerr(file);
    }
    return used;
}

/* @return the text, to be freed, and its size; NULL with `why`. There is room for a terminator. */
static char *file_text(const char *path, size_t *ret_size, char why[INI_WHY_BYTES_MAX])
{
    FILE *file = NULL;
    char *text = malloc(INI_FILE_BYTES_MAX + 1);
    if (text == NULL) {
        (void)snprintf(why, INI_WHY_BYTES_MAX, "out of memory");
        return NULL;
    }
    do {
        file = fopen(path, "re");
    } while (file == NULL && errno == EINTR);
    *ret_size = file == NULL ? 0 : read_all(file, text, INI_FILE_BYTES_MAX);
    bool whole = file != NULL && ferror(file) == 0 && *ret_size < INI_FILE_BYTES_MAX;
    if (file == NULL || ferror(file) != 0) {
        (void)snprintf(why, INI_WHY_BYTES_MAX, "the file cannot be read: %s", strerror(errno));
    } else if (!whole) { /* perhaps a device without an end */
        (void)snprintf(why, INI_WHY_BYTES_MAX, "the file has %d bytes or more; allowed: a file of settings",
                       INI_FILE_BYTES_MAX);
    }
    if (file != NULL) {
        (void)fclose(file); /* it was only read */
    }
    if (!whole) {
        free(text);
        return NULL;
    }
    return text;
}

/* @return the same text as UTF-8, to be freed, or NULL if it is no UTF-16. Frees `text`. */
static char *from_utf16(char *text, size_t *size)
{
    size_t room = 2 * *size; /* two bytes become at most three */
    size_t left = room;
    char *converted = malloc(room + 1);
    char *from = text;
    char *to = converted;
    iconv_t utf16 = iconv_open("UTF-8", "UTF-16"); /* which reads and drops the byte-order mark */
    bool done = utf16 != (iconv_t)-1 && converted != NULL && iconv(utf16, &from, size, &to, &left) != (size_t)-1;
    if (utf16 != (iconv_t)-1) {
        (void)iconv_close(utf16);
    }
    free(text);
    if (!done) {
        free(converted);
        return NULL;
    }
    *size = room - left;
    return converted;
}

/* @param text  owned, with room for a terminator; NULL if `why` is set. */
static bool begin(struct ini *ini, char *text, size_t size, char why[INI_WHY_BYTES_MAX])
{
    if (text != NULL && size >= 2 && (memcmp(text, "\xFF\xFE", 2) == 0 || memcmp(text, "\xFE\xFF", 2) == 0)) {
        text = from_utf16(text, &size);
        (void)snprintf(why, INI_WHY_BYTES_MAX, "the file begins like UTF-16 and is not valid; save it as UTF-8");
    }
    if (text == NULL) {
        return false;
    }
    text[size] = '\0';
    if (memchr(text, '\n', size) == NULL) { /* some editors end lines with a carriage return alone */
        for (char *at = text; (at = memchr(at, '\r', size - (size_t)(at - text))) != NULL;) {
            *at = '\n';
        }
    }
    *ini = (struct ini){.text = text, .next = text, .end = text + size};
    if (size >= 3 && memcmp(text, "\xEF\xBB\xBF", 3) == 0) {
        ini->next += 3;
    }
    return true;
}

bool ini_read(struct ini *ini, const char *path, char why[INI_WHY_BYTES_MAX])
{
    size_t size = 0;
    char *text = file_text(path, &size, why);
    return begin(ini, text, size, why);
}

bool ini_copy(struct ini *ini, const void *data, size_t size, char why[INI_WHY_BYTES_MAX])
{
    char *text = malloc(size + 1);
    if (text == NULL) {
        (void)snprintf(why, INI_WHY_BYTES_MAX, "out of memory");
    } else if (size > 0) {
        memcpy(text, data, size);
    }
    return begin(ini, text, size, why);
}

void ini_done(struct ini *ini)
{
    free(ini->text);
    ini->text = NULL;
}

/* ---- lines ---- */

/* The bytes of the blanks with which a text begins. */
static size_t blanks(const char *text)
{
    const char *at = text;
    for (;;) {
        if (*at != '\0' && strchr(BLANKS, *at) != NULL) {
            at++;
        } else if (strncmp(at, NO_BREAK_SPACE, 2) == 0) {
            at += 2;
        } else {
            return (size_t)(at - text);
        }
    }
}

static void cut_blanks(char *text)
{
    size_t size = strlen(text);
    while (size > 0 && strchr(BLANKS, text[size - 1]) != NULL) {
        size--;
    }
    text[size] = '\0';
}

/* The quote that ends a value, or NULL if `value` is not enclosed in quotes. */
static char *closing_quote(char *value)
{
    char *quote = *value == '"' || *value == '\'' ? strchr(value + 1, *value) : NULL;
    return quote != NULL && (quote[1] == '\0' || strchr(BLANKS, quote[1]) != NULL) ? quote : NULL;
}

/* I1. @param value  where quotes may begin */
static void cut_comment(char *line, char *value)
{
    char *quote = closing_quote(value);
    for (char *at = line; *at != '\0'; at++) {
        if (at == value && quote != NULL) {
            at = quote;
        } else if ((*at == '#' || *at == ';') && (at == line || strchr(BLANKS, at[-1]) != NULL)) {
            *at = '\0';
            break;
        }
    }
    cut_blanks(line);
}

char *ini_next(struct ini *ini)
{
    while (ini->next < ini->end) {
        char *line = ini->next;
        size_t size = strcspn(line, "\n");
        ini->binary = line + size < ini->end && line[size] == '\0';
        if (ini->binary) {
            const char *newline = memchr(line, '\n', (size_t)(ini->end - line));
            size = newline == NULL ? (size_t)(ini->end - line) : (size_t)(newline - line);
            line[0] = '\0';
        }
        line[size] = '\0';
        ini->next = line + size + 1;
        ini->line++;
        size_t indent = blanks(line);
        line += indent;
        ini->indented = indent > 0;
        char *equals = line + strcspn(line, "=:");
        cut_comment(line, *equals == '\0' ? equals : equals + 1 + blanks(equals + 1));
        if (*line != '\0' || ini->binary) {
            return line;
        }
    }
    return NULL;
}

bool ini_split(char *line, char **ret_name, char **ret_value)
{
    char *equals = *line == '[' ? NULL : strpbrk(line, "=:");
    if (equals == NULL) {
        return false;
    }
    *equals = '\0';
    ini_value_blanks(line);
    *ret_name = line;
    *ret_value = equals + 1 + blanks(equals + 1);
    return true;
}

bool ini_section(char *line, char **ret_name)
{
    char *end = *line == '[' ? strchr(line, ']') : NULL;
    if (end == NULL) {
        return false;
    }
    *end = '\0';
    ini_value_blanks(line + 1);
    *ret_name = line + 1;
    return true;
}

/* ---- values ---- */

void ini_value_blanks(char *value)
{
    char *to = value;
    for (const char *from = value + blanks(value); *from != '\0'; from++) {
        bool no_break = strncmp(from, NO_BREAK_SPACE, 2) == 0;
        *to = *from;
        if (no_break) {
            *to = ' ';
        }
        to++;
        from += no_break;
    }
    *to = '\0';
    cut_comment(value, value);
}

char *ini_value_unquote(char *value)
{
    char *quote = closing_quote(value);
    if (quote == NULL || quote[1] != '\0') {
        return value;
    }
    *quote = '\0';
    return value + 1;
}
