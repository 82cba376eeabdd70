/* `access diff`: compares what two files of rules mean. Order, comments and layout do not count. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/admin/access_command.h"

struct diff {
    bool json;
    bool adds; /* or removes */
    struct cli_json_rows rows;
};

const char *access_quota_text(const struct proto_quotas *quotas, unsigned quota, char *ret_text)
{
    if (quotas->max[quota] == PROTO_UNLIMITED) {
        return "-";
    }
    if (quota == PROTO_QUOTA_TTL) {
        return cli_duration_exact((int64_t)quotas->max[quota], ret_text);
    }
    (void)snprintf(ret_text, 32, "%" PRIu64, quotas->max[quota]);
    return ret_text;
}

static void print_change(struct diff *diff, const char *section, const char *setting, const char *value)
{
    if (diff->json) {
        cli_json_row(&diff->rows, json_pack("{s:s, s:s, s:s, s:s}", "change", diff->adds ? "add" : "remove",
                                            "section", section, "setting", setting, "value", value));
    } else {
        cli_print_line(stdout, "%c [%s] %s = %s", diff->adds ? '+' : '-', section, setting, value);
        diff->rows.count++;
    }
}

/* Print what the section `name` has in `rules` and not in `others`. Either may be NULL. */
static void print_surplus(struct diff *diff, const char *name, const struct rules *rules, const struct rules *others)
{
    const struct rules_section *section = rules == NULL ? NULL : rules_find_section(rules, name);
    const struct rules_section *other = others == NULL ? NULL : rules_find_section(others, name);
    if (section == NULL) {
        return;
    }
    for (size_t i = 0; i < rules->identities_count; i++) {
        const char *identity = rules->identities[i].name;
        if (rules->identities[i].section != section) {
            continue;
        }
        const struct rules_identity *same = other == NULL ? NULL : rules_find_identity(others, proto_text(identity));
        if (same == NULL || same->section != other) {
            print_change(diff, name, "identity", identity == section->password_identity ? "password" : identity);
        }
    }
    for (size_t i = 0; i < section->patterns_count; i++) {
        const struct rules_pattern *pattern = &section->patterns[i];
        if (other == NULL ||
            bsearch(pattern, other->patterns, other->patterns_count, sizeof *pattern, rules_pattern_compare) == NULL) {
            print_change(diff, name, rules_verb_name(pattern->verb), pattern->text);
        }
    }
    for (unsigned quota = 0; quota < PROTO_QUOTAS_COUNT; quota++) {
        char text[32];
        uint64_t max = section->quotas.max[quota];
        if (max != PROTO_UNLIMITED && (other == NULL || other->quotas.max[quota] != max)) {
            print_change(diff, name, proto_quota_row(quota)->name, access_quota_text(&section->quotas, quota, text));
        }
    }
}

void access_print_diff(const struct cli *cli, const struct rules *from, const struct rules *to)
{
    struct diff diff = {.json = cli->json, .rows.name = "changes"};
    for (size_t i = 0; from != NULL && i < from->sections_count; i++) {
        if (rules_find_section(to, from->sections[i].name) == NULL) {
            print_surplus(&diff, from->sections[i].name, from, NULL);
        }
    }
    for (size_t i = 0; i < to->sections_count; i++) {
        diff.adds = false;
        print_surplus(&diff, to->sections[i].name, from, to);
        diff.adds = true;
        print_surplus(&diff, to->sections[i].name, to, from);
    }
    if (cli->json) {
        cli_json_rows_end(&diff.rows);
    } else if (diff.rows.count == 0) {
        (void)puts("no changes");
    }
}
