/* Tables for people, JSON for programs. */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/cli.h"
#include "common/text/escape.h"

static void *checked(void *memory)
{
    if (memory == NULL) {
        (void)fputs("lockstep: out of memory\n", stderr);
        exit(CLI_EXIT_FAILED);
    }
    return memory;
}

char *cli_escape(const char *text)
{
    return checked(text_escape(text, strlen(text)));
}

void cli_print_line(FILE *out, const char *format, ...)
{
    char *line = NULL;
    va_list arguments;
    va_start(arguments, format);
    int size = vasprintf(&line, format, arguments);
    va_end(arguments);
    char *escaped = cli_escape(checked(size < 0 ? NULL : line));
    (void)fprintf(out, "%s\n", escaped);
    free(escaped);
    free(line);
}

bool cli_output_arrived(void)
{
    return fflush(stdout) == 0 && ferror(stdout) == 0 &&
           (fsync(STDOUT_FILENO) == 0 || errno == EINVAL || errno == EROFS); /* these two: it is no file */
}

void cli_table_row(struct cli_table *table, const char *const *cells)
{
    table->rows = checked(realloc(table->rows, (table->rows_count + 1) * sizeof *table->rows));
    char **row = checked(calloc(table->columns, sizeof *row));
    for (unsigned i = 0; i < table->columns; i++) {
        row[i] = cli_escape(cells[i]);
    }
    table->rows[table->rows_count++] = row;
}

void cli_table_begin(struct cli_table *table, unsigned columns, const char *const *heads)
{
    *table = (struct cli_table){.columns = columns};
    cli_table_row(table, heads);
}

/* In characters. Some scripts take two columns of a terminal for one, and then stand out. */
static size_t width_of(const char *text)
{
    size_t width = 0;
    for (; *text != '\0'; text++) {
        width += ((unsigned char)*text & 0xc0) != 0x80;
    }
    return width;
}

static void print_row(const struct cli_table *table, char *const *row)
{
    for (unsigned i = 0; i + 1 < table->columns; i++) {
        (void)printf("%s%*s  ", row[i], (int)(table->widths[i] - width_of(row[i])), "");
    }
    (void)printf("%s\n", row[table->columns - 1]); /* the last column has nothing to be filled up for */
}

static void free_rows(struct cli_table *table)
{
    for (size_t r = 0; r < table->rows_count; r++) {
        for (unsigned i = 0; i < table->columns; i++) {
            free(table->rows[r][i]);
        }
        free(table->rows[r]);
    }
    free(table->rows);
    table->rows = NULL;
    table->rows_count = 0;
}

void cli_table_print(struct cli_table *table)
{
    for (size_t r = 0; r < table->rows_count; r++) {
        for (unsigned i = 0; i < table->columns; i++) {
            size_t width = width_of(table->rows[r][i]);
            table->widths[i] = width > table->widths[i] ? width : table->widths[i];
        }
    }
    for (size_t r = 0; r < table->rows_count; r++) {
        print_row(table, table->rows[r]);
    }
    free_rows(table);
}

void cli_table_free(struct cli_table *table)
{
    free_rows(table);
    *table = (struct cli_table){.columns = 0};
}

void cli_json_set(json_t *object, const char *name, json_t *value)
{
    (void)checked(value);
    if (json_object_set_new(checked(object), name, value) != 0) {
        (void)checked(NULL);
    }
}

void cli_json_append(json_t *array, json_t *value)
{
    (void)checked(value);
    if (json_array_append_new(checked(array), value) != 0) {
        (void)checked(NULL);
    }
}

/* In JSON, a line ends only between the values: strings have \n. Jansson escapes only the controls of ASCII. */
static void print_json(FILE *out, const json_t *value, size_t flags, const char *indent, const char *end)
{
    char *text = checked(json_dumps(value, flags));
    for (const char *line = text; line != NULL;) {
        size_t size = strcspn(line, "\n");
        bool is_last = line[size] == '\0';
        char *escaped = checked(text_escape(line, size));
        (void)fprintf(out, "%s%s%s", escaped, is_last ? end : "\n", is_last ? "" : indent);
        free(escaped);
        line = is_last ? NULL : line + size + 1;
    }
    free(text);
}

void cli_json_print(FILE *out, const json_t *value, size_t flags)
{
    print_json(out, value, flags, "", "\n");
}

void cli_json_end(json_t *value)
{
    cli_json_print(stdout, checked(value), JSON_INDENT(2));
    json_decref(value);
}

/* ---- a JSON array that is written row by row ---- */

void cli_json_row(struct cli_json_rows *rows, json_t *row)
{
    (void)checked(row);
    if (rows->count == 0) {
        (void)printf("{\n  \"%s\": [", rows->name);
    }
    (void)fputs(rows->count == 0 ? "\n    " : ",\n    ", stdout);
    rows->count++;
    print_json(stdout, row, JSON_INDENT(2), "    ", "");
    json_decref(row);
}

void cli_json_rows_end(const struct cli_json_rows *rows)
{
    if (rows->count == 0) {
        (void)printf("{\n  \"%s\": []\n}\n", rows->name);
    } else {
        (void)fputs("\n  ]\n}\n", stdout);
    }
}
