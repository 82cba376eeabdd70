/* Looks identities and keys up in parsed rules (access_rules.h). */
#include "protocol/access/access_rules.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

const char *rules_verb_name(enum rules_verb verb)
{
    static const char *const names[RULES_VERBS] = {"read", "lock", "break"};
    return names[verb];
}

/* As strcmp(). */
static int compare_bytes(struct proto_bytes left, struct proto_bytes right)
{
    size_t common = left.size < right.size ? left.size : right.size;
    int order = common == 0 ? 0 : memcmp(left.data, right.data, common);
    return order != 0 ? order : (left.size > right.size) - (left.size < right.size);
}

int rules_pattern_compare(const void *left, const void *right)
{
    const struct rules_pattern *one = left;
    const struct rules_pattern *other = right;
    int order = (int)one->verb - (int)other->verb;
    order = order != 0 ? order : compare_bytes(one->key, other->key);
    return order != 0 ? order : (int)one->is_prefix - (int)other->is_prefix;
}

static int compare_identity(const void *key, const void *element)
{
    const struct rules_identity *identity = element;
    return compare_bytes(*(const struct proto_bytes *)key, proto_text(identity->name));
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

static const struct rules_pattern *find_pattern(const struct rules_section *section, enum rules_verb verb,
                                                struct proto_bytes key, bool is_prefix)
{
    struct rules_pattern wanted = {.key = key, .is_prefix = is_prefix, .verb = verb};
    return bsearch(&wanted, section->patterns, section->patterns_count, sizeof section->patterns[0],
                   rules_pattern_compare);
}

/* R2, R4 */
static const struct rules_pattern *match_verb(const struct rules_section *section, enum rules_verb verb,
                                              struct proto_bytes key, bool is_prefix)
{
    const struct rules_pattern *found = NULL;
    for (uint32_t size = 0; found == NULL && size <= key.size; size++) {
        if (size == 0 || key.data[size - 1] == '/' || section->has_any_prefix) {
            found = find_pattern(section, verb, (struct proto_bytes){key.data, size}, true);
        }
    }
    return found != NULL || is_prefix ? found : find_pattern(section, verb, key, false);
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
