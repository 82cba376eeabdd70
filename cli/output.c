/* Tables for people, JSON for programs. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/cli.h"

static void *checked(void *memory)
{
    if (memory == NULL) {
        (void)fputs("lockstep: out of memory\n", stderr);
        exit(CLI_EXIT_FAILED);
    }
    return memory;
}

void cli_table_row(struct cli_table *table, const char *const *cells)
{
    table->rows = checked(realloc(table->rows, (table->rows_count + 1) * sizeof *table->rows));
    char **row = checked(calloc(table->columns, sizeof *row));
    for (unsigned i = 0; i < table->columns; i++) {
        row[i] = checked(strdup(cells[i]));
    }
    table->rows[table->rows_count++] = row;
}

void cli_table_begin(struct cli_table *table, unsigned columns, const char *const *heads)
{
    *table = (struct cli_table){.columns = columns};
    cli_table_row(table, heads);
}

static void print_row(const struct cli_table *table, char *const *row)
{
    for (unsigned i = 0; i + 1 < table->columns; i++) {
        (void)printf("%-*s  ", (int)table->widths[i], row[i]);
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
            size_t width = strlen(table->rows[r][i]);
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

void cli_json_end(json_t *value)
{
    if (json_dumpf(checked(value), stdout, JSON_INDENT(2)) != 0 && ferror(stdout) == 0) {
        (void)checked(NULL);
    }
    (void)putchar('\n');
    json_decref(value);
}

/* ---- a JSON array that is written row by row ---- */

/* For json_dump_callback(). In JSON, a line ends only between the values: strings have \n. */
static int write_indented(const char *text, size_t size, void *ctx)
{
    (void)ctx;
    for (size_t i = 0; i < size; i++) {
        (void)putchar(text[i]);
        if (text[i] == '\n') {
            (void)fputs("    ", stdout);
        }
    }
    return ferror(stdout) != 0 ? -1 : 0;
}

void cli_json_row(struct cli_json_rows *rows, json_t *row)
{
    (void)checked(row);
    if (rows->count == 0) {
        (void)printf("{\n  \"%s\": [", rows->name);
    }
    (void)fputs(rows->count == 0 ? "\n    " : ",\n    ", stdout);
    rows->count++;
    if (json_dump_callback(row, write_indented, NULL, JSON_INDENT(2)) != 0 && ferror(stdout) == 0) {
        (void)checked(NULL);
    }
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
