/* What the subcommands of `lockstep` share: global options, results to exit codes, tables and JSON. */
#ifndef LOCKSTEP_CLI_CLI_H
#define LOCKSTEP_CLI_CLI_H

#include <argp.h>
#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "cli/cli_exits.h"
#include "lockstep.h"

/* ---- options that every subcommand takes ---- */

struct cli {
    char *endpoints; /* owned; NULL until they are named, or chosen at the end of cli_parse() */
    char *identity;  /* the same; "": no TLS */
    bool offline;    /* the subcommand needs neither */
    bool json;
    int64_t timeout_ms;
};

/* As a child of each subcommand's parser; its input is a struct cli. */
extern const struct argp cli_common_argp;

/* The defaults. */
void cli_init(struct cli *cli);
void cli_done(struct cli *cli);
/* Library options from the global ones. */
void cli_client_options(const struct cli *cli, struct lockstep_options *ret_options);
/* Create a client for queries. On failure, prints a message and ends the process. */
struct lockstep_client *cli_client(const struct cli *cli);

/* Parse a subcommand's words; argv[0] is its name. Errors end the process with CLI_EXIT_USAGE and name what is wrong. */
void cli_parse(const struct argp *argp, int argc, char **argv, void *input);

/* ---- ends ---- */

enum cli_exit cli_exit_of(int result);
/* Print a failure on standard error: "lockstep: what: NAME: sentence", or with -o json an object on one line.
 * @return `code`. */
__attribute__((format(printf, 4, 5))) int cli_report(enum cli_exit code, const char *name, const char *what,
                                                     const char *format, ...);
/* From now on, messages that nobody reads (a full pipe, Ctrl-S) stay in memory until this process ends. If it waited for a
 * reader, it could not renew a lock or stop a command. */
void cli_never_wait_for_reader(void);
/* cli_report() for a result of the library, with its sentence. @return the exit code that goes with `result`. */
int cli_fail(const char *what, int result);
/* Print a warning on standard error: "lockstep: warning: sentence", or with -o json an object on one line with `name`. */
__attribute__((format(printf, 2, 3))) void cli_warn(const char *name, const char *format, ...);
/* Whether failures are printed as JSON. */
bool cli_json_wanted(void);
/* End with CLI_EXIT_USAGE, naming the word and what is allowed. */
_Noreturn __attribute__((format(printf, 1, 2))) void cli_misused(const char *format, ...);

/* ---- values ---- */

/* "500ms", "30s", "1m30s", "1d". Ends the process, naming `option`, if it is anything else or not within min..max. */
int64_t cli_duration(const char *option, const char *text, int64_t min_ms, int64_t max_ms);
uint64_t cli_number(const char *option, const char *text, uint64_t min, uint64_t max);
/* As cli_duration() takes it: "1500ms", "90s", "24h". `ret_text` has room for 32 bytes. */
const char *cli_duration_exact(int64_t ms, char *ret_text);
/* For people: "9.8s", "3m12s", "500ms". `ret_text` has room for 32 bytes. */
const char *cli_duration_text(uint64_t ms, char *ret_text);

/* Warn if `key` has slashes that its usual form lacks: "/jobs/a", "jobs/a" and "jobs//a" are three locks. A prefix may end with
 * one. Also warn of a final *. */
void cli_key_check(const char *key, bool is_prefix);

/* ---- output ---- */

/* A copy that cannot steer a terminal (common/text/escape.h). To be freed. Tables, messages and JSON escape by themselves. */
char *cli_escape(const char *text);
/* Print one line, escaped, with one write. */
__attribute__((format(printf, 2, 3))) void cli_print_line(FILE *out, const char *format, ...);
/* Print a JSON value and a line end. */
void cli_json_print(FILE *out, const json_t *value, size_t flags);
/* For a result that must not get lost, such as a password: flush standard output, and sync it if it is a file.
 * @return false if something that was printed has not arrived. */
bool cli_output_arrived(void);

enum { CLI_COLUMNS_MAX = 12 };

/* Rows of text in columns as wide as they need to be. */
struct cli_table {
    char ***rows;
    size_t rows_count;
    unsigned columns;
    size_t widths[CLI_COLUMNS_MAX]; /* of what was printed */
};
void cli_table_begin(struct cli_table *table, unsigned columns, const char *const *heads);
void cli_table_row(struct cli_table *table, const char *const *cells);
/* Print the rows and forget them. Rows that are added later get columns that are at least as wide. */
void cli_table_print(struct cli_table *table);
/* One that was never begun (all zero) is fine. */
void cli_table_free(struct cli_table *table);

/* Print one JSON value, stable order of members, and free it. */
void cli_json_end(json_t *value);
/* Like json_object_set_new() and json_array_append_new(), but end the process with CLI_EXIT_FAILED if memory is short. */
void cli_json_set(json_t *object, const char *name, json_t *value);
void cli_json_append(json_t *array, json_t *value);

/* One JSON object with the array `name`, written row by row: a list of any length takes the memory of one row. Without
 * cli_json_rows_end() the output ends inside the document, and no reader takes it for a complete one. */
struct cli_json_rows {
    const char *name;
    uint64_t count;
};
void cli_json_row(struct cli_json_rows *rows, json_t *row);
void cli_json_rows_end(const struct cli_json_rows *rows);
const char *cli_mode_name(enum lockstep_mode mode);

/* ---- subcommands: each gets its own words, argv[0] is its name; returns an exit code ---- */

int cli_lock(struct cli *cli, int argc, char **argv);
int cli_acquire(struct cli *cli, int argc, char **argv);
int cli_extend(struct cli *cli, int argc, char **argv);
int cli_release(struct cli *cli, int argc, char **argv);
int cli_status(struct cli *cli, int argc, char **argv);
int cli_list(struct cli *cli, int argc, char **argv);
int cli_sessions(struct cli *cli, int argc, char **argv);
int cli_check(struct cli *cli, int argc, char **argv);
int cli_certificates(struct cli *cli, int argc, char **argv);
int cli_cluster(struct cli *cli, int argc, char **argv);
/* `cluster status`, and with `check` an exit code that tells whether all is well. */
int cli_cluster_status(const struct cli *cli, struct lockstep_client *client, bool check);
/* Take "NODE", or "NODE=PEER/CLIENT" if the change is one of addresses. `argument` is cut in place. Ends the process if it is wrong. */
void cli_take_member(char *argument, struct lockstep_member_change *change);
/* Begin the change `verb`, and show how far it is until it is complete. */
int cli_change_members(const struct cli *cli, struct lockstep_client *client, const char *verb, struct lockstep_member_change *change);
/* `cluster backup`: into the file `path`, or to standard output if it is "-". */
int cli_backup(const struct cli *cli, struct lockstep_client *client, const char *path, bool force);
int cli_access(struct cli *cli, int argc, char **argv);
int cli_force_release(struct cli *cli, int argc, char **argv);
int cli_kill_session(struct cli *cli, int argc, char **argv);

/* Their options, which the manual shows too. */
const struct argp *cli_lock_parser(void);
const struct argp *cli_acquire_parser(void);
const struct argp *cli_extend_parser(void);
const struct argp *cli_release_parser(void);
const struct argp *cli_status_parser(void);
const struct argp *cli_list_parser(void);
const struct argp *cli_sessions_parser(void);
const struct argp *cli_check_parser(void);
const struct argp *cli_certificates_parser(void);
const struct argp *cli_cluster_parser(void);
const struct argp *cli_access_parser(void);
const struct argp *cli_force_release_parser(void);
const struct argp *cli_kill_session_parser(void);

#endif
