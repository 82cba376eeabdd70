/* Looks identities and keys up in parsed rules (access_rules.h). */
#include "protocol/access/access_rules.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

struct wanted_pattern {
    enum rules_verb verb;
    struct proto_bytes text;
};

const char *rules_verb_name(enum rules_verb verb)
{
    static const char *const names[RULES_VERBS] = {"read", "lock", "break"};
    return names[verb];
}

/* As strcmp(). */
static int compare_text(struct proto_bytes left, const char *right)
{
    size_t size = strlen(right);
    size_t common = left.size < size ? left.size : size;
    int order = common == 0 ? 0 : memcmp(left.data, right, common);
    return order != 0 ? order : (left.size > size) - (left.size < size);
}

static int compare_wanted(const void *key, const void *element)
{
    const struct wanted_pattern *wanted = key;
    const struct rules_pattern *pattern = element;
    int order = (int)wanted->verb - (int)pattern->verb;
    return order != 0 ? order : compare_text(wanted->text, pattern->text);
}

int rules_pattern_compare(const void *left, const void *right)
{
    const struct rules_pattern *pattern = left;
    struct wanted_pattern wanted = {pattern->verb, proto_text(pattern->text)};
    return compare_wanted(&wanted, right);
}

static int compare_identity(const void *key, const void *element)
{
    const struct rules_identity *identity = element;
    return compare_text(*(const struct proto_bytes *)key, identity->name);
}

const struct rules_identity *rules_find_identity(const struct rules *rules, struct proto_bytes name)
{
    return bsearch(&name, rules->identities, rules->identities_count, sizeof rules->identities[0],
                   compare_identity);
}

const struct rules_section *rules_find_section(const struct rules *rules, const char *name)
{
    for (size_t i = 0; i < rules->sections_count; i++) {
        if (strcasecmp(rules->sections[i].name, name) == 0) {
            return &rules->sections[i];
        }
    }
    return NULL;
}

static const struct rules_pattern *find_pattern(const struct rules_section *section,
                                                enum rules_verb verb, struct proto_bytes text)
{
    struct wanted_pattern wanted = {verb, text};
    return bsearch(&wanted, section->patterns, section->patterns_count, sizeof section->patterns[0],
                   compare_wanted);
}

/* R2 */
static const struct rules_pattern *match_verb(const struct rules_section *section, enum rules_verb verb,
                                              struct proto_bytes key, bool is_prefix)
{
    const struct rules_pattern *found = find_pattern(section, verb, proto_text("*"));
    for (uint32_t size = 1; found == NULL && size <= key.size; size++) {
        if (key.data[size - 1] == '/' || (size == key.size && !is_prefix)) {
            found = find_pattern(section, verb, (struct proto_bytes){key.data, size});
        }
    }
    return found;
}

const struct rules_pattern *rules_match(const struct rules_section *section, enum rules_verb verb,
                                        struct proto_bytes key, bool is_prefix)
{
    const struct rules_pattern *found = match_verb(section, verb, key, is_prefix);
    if (found == NULL && verb == RULES_READ) {
        found = match_verb(section, RULES_LOCK, key, is_prefix); /* R1 */
    }
    return found;
}
