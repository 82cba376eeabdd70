/* `access show`: what each identity uses, beside its quotas. Page by page. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/admin/access_command.h"

enum { COUNTS = PROTO_QUOTA_WAITS + 1, SHOWN = PROTO_QUOTA_BYTES, CELL_BYTES = 80 };
enum { PASSWORD_COLUMN = 2 + SHOWN, BYTES_COLUMN, COLUMNS }; /* scripts know the earlier ones by number */

struct usage {
    const struct lockstep_identity_row *row;
    const char *section; /* NULL: the applied rules do not list it */
    struct proto_quotas quotas;
    uint64_t used[COUNTS];
    uint64_t bytes;
    char password_id[24]; /* "": none */
};

static struct usage usage_of(const struct rules *rules, const struct lockstep_identity_row *row,
                             const struct lockstep_identity_details *details)
{
    const struct rules_identity *listed = rules == NULL ? NULL : rules_find_identity(rules, proto_text(row->identity));
    struct usage usage = {.row = row,
                          .section = listed == NULL ? NULL : listed->section->name,
                          .quotas = listed == NULL ? proto_quotas_unlimited() : listed->section->quotas,
                          .used = {row->sessions_count, row->grants_count + row->waits_count + details->closed_count,
                                   row->waits_count},
                          .bytes = details->bytes_count};
    if (row->password_id != 0) {
        (void)snprintf(usage.password_id, sizeof usage.password_id, "%08" PRIx64, row->password_id);
    }
    return usage;
}

static json_t *max_json(const struct usage *usage, unsigned quota)
{
    uint64_t max = usage->quotas.max[quota];
    return max == PROTO_UNLIMITED ? json_null() : json_integer((json_int_t)max);
}

static json_t *json_of(const struct usage *usage)
{
    static const char *const used_names[COUNTS] = {"sessions", "locks", "waits"};
    static const char *const max_names[SHOWN] = {"sessions_max", "locks_max", "waits_max",
                                                              "ttl_max_ms", "rate_max"};
    json_t *object = json_pack("{s:s, s:s?}", "identity", usage->row->identity, "section", usage->section);
    for (unsigned i = 0; i < SHOWN; i++) {
        if (i < COUNTS) {
            cli_json_set(object, used_names[i], json_integer((json_int_t)usage->used[i]));
        }
        cli_json_set(object, max_names[i], max_json(usage, i));
    }
    cli_json_set(object, "password_id", usage->password_id[0] == '\0' ? json_null() : json_string(usage->password_id));
    cli_json_set(object, "old_password_remaining_ms", json_integer((json_int_t)usage->row->old_remaining_ms));
    cli_json_set(object, "bytes", json_integer((json_int_t)usage->bytes));
    cli_json_set(object, "bytes_max", max_json(usage, PROTO_QUOTA_BYTES));
    return object;
}

static void add_row(struct cli_table *table, const struct usage *usage)
{
    char texts[SHOWN][CELL_BYTES];
    char password[CELL_BYTES];
    char bytes[CELL_BYTES];
    char text[32];
    const char *cells[COLUMNS] = {usage->row->identity, usage->section == NULL ? "-" : usage->section};
    for (unsigned i = 0; i < SHOWN; i++) {
        const char *max = access_quota_text(&usage->quotas, i, text);
        if (i >= COUNTS) {
            (void)snprintf(texts[i], CELL_BYTES, "%s", max);
        } else if (usage->quotas.max[i] == PROTO_UNLIMITED) {
            (void)snprintf(texts[i], CELL_BYTES, "%" PRIu64, usage->used[i]);
        } else {
            (void)snprintf(texts[i], CELL_BYTES, "%" PRIu64 "/%s", usage->used[i], max);
        }
        cells[2 + i] = texts[i];
    }
    bool needs_one = strncmp(usage->row->identity, RULES_PASSWORD_PREFIX, strlen(RULES_PASSWORD_PREFIX)) == 0;
    cells[PASSWORD_COLUMN] = usage->password_id[0] != '\0' ? usage->password_id : needs_one ? "none" : "-";
    if (usage->row->old_remaining_ms > 0) {
        (void)snprintf(password, sizeof password, "%s, the old one for %s", usage->password_id,
                       cli_duration_text(usage->row->old_remaining_ms, text));
        cells[PASSWORD_COLUMN] = password;
    }
    bool is_limited = usage->quotas.max[PROTO_QUOTA_BYTES] != PROTO_UNLIMITED;
    (void)snprintf(bytes, sizeof bytes, "%" PRIu64 "%s%s", usage->bytes, is_limited ? "/" : "",
                   is_limited ? access_quota_text(&usage->quotas, PROTO_QUOTA_BYTES, text) : "");
    cells[BYTES_COLUMN] = bytes;
    cli_table_row(table, cells);
}

static void print_end(const struct cli *cli, const struct cluster_rules *rules)
{
    if (rules->stored->rules == NULL) {
        (void)puts("\nNo rules are applied: every identity may lock and read all keys.");
    }
    if (rules->observed != NULL) {
        (void)puts("\nObserved, not applied:");
        access_print_diff(cli, rules->applied, rules->observed);
    }
}

int access_show(const struct cli *cli, struct lockstep_client *client, const struct cluster_rules *rules)
{
    static const char *const heads[COLUMNS] = {"IDENTITY", "SECTION", "SESSIONS", "LOCKS",
                                               "WAITS",    "TTL-MAX", "RATE-MAX", "PASSWORD", "BYTES"};
    char after[LOCKSTEP_IDENTITY_BYTES_MAX + 1] = "";
    struct cli_json_rows rows = {.name = "identities"};
    struct cli_table table;
    cli_table_begin(&table, COLUMNS, heads);
    for (bool more = true; more;) {
        struct lockstep_identity_list *list = NULL;
        int result = lockstep_identity_list(client, after, LOCKSTEP_LIST_MAX, &list);
        if (result != LOCKSTEP_OK) {
            cli_table_free(&table);
            return cli_fail("access", result);
        }
        for (size_t i = 0; i < list->count; i++) {
            struct usage usage = usage_of(rules->applied, &list->rows[i], list->details[i]);
            if (cli->json) {
                cli_json_row(&rows, json_of(&usage));
            } else {
                add_row(&table, &usage);
            }
            memcpy(after, list->rows[i].identity, sizeof after);
        }
        if (!cli->json) {
            cli_table_print(&table);
        }
        more = list->more && list->count > 0;
        lockstep_identity_list_free(list);
    }
    cli_table_free(&table);
    if (cli->json) {
        cli_json_rows_end(&rows);
    } else {
        print_end(cli, rules);
    }
    return CLI_EXIT_OK;
}
