/* The file of access rules, parsed. Nodes decide with it, and `lockstep access check` does, too.
 *
 *   R1  Rules only allow. `lock` includes `read`.
 *   R2  The pattern "a/" matches every key that begins with it, "a" matches that key, "*" all keys.
 *   R3  An identity is in one section at most.
 *   R4  From feature level 3 on, "a*" matches every key that begins with "a", and %XX stands for a byte.
 *       An escaped / or * at the end makes no prefix. A file that level 2 accepts keeps its meaning. */
#ifndef LOCKSTEP_PROTOCOL_ACCESS_RULES_H
#define LOCKSTEP_PROTOCOL_ACCESS_RULES_H

#include "common/text/ini.h"
#include "protocol/message.h"
#include "protocol/quotas.h"

enum { RULES_NAME_BYTES_MAX = 64, RULES_WHY_BYTES = PROTO_DETAIL_BYTES_MAX };

/* With the name of a section, the identity of a client that has its password. */
#define RULES_PASSWORD_PREFIX "password:"

enum rules_verb { RULES_READ, RULES_LOCK, RULES_BREAK, RULES_VERBS };

struct rules_pattern {
    const char *text;       /* as it is written */
    struct proto_bytes key; /* the key or prefix that it stands for */
    bool is_prefix;
    enum rules_verb verb;
};

struct rules_section {
    const char *name;
    char password_identity[sizeof RULES_PASSWORD_PREFIX + RULES_NAME_BYTES_MAX];
    struct rules_pattern *patterns; /* in the order of rules_pattern_compare() */
    size_t patterns_count;
    bool locks; /* it has a `lock` rule */
    bool has_any_prefix; /* it has a prefix that does not end with a slash */
    struct proto_quotas quotas;
};

struct rules_identity {
    const char *name;
    const struct rules_section *section;
};

struct rules {
    struct rules_section sections[PROTO_RULES_IDENTITIES_MAX]; /* in the order of the file */
    size_t sections_count;
    struct rules_identity identities[PROTO_RULES_IDENTITIES_MAX]; /* by name */
    size_t identities_count;
    struct rules_pattern *patterns; /* of all sections */
    uint8_t *keys;                  /* of those patterns */
    struct ini file;                /* has the strings */
    unsigned level;                 /* the feature level that they need */
    unsigned ambiguous_line;        /* the first that rules_parse_new() rejects; 0: none */
};

/* @return the rules, for rules_free(); or NULL, and `why` names the line and what is allowed. */
struct rules *rules_parse(struct proto_bytes file, char why[RULES_WHY_BYTES]);
/* The same for a file that is not stored yet. It also rejects an indented "lock:*", which is a setting
 * but looks like a further key. */
struct rules *rules_parse_new(struct proto_bytes file, char why[RULES_WHY_BYTES]);
void rules_free(struct rules *rules);

/* Check "uri:…" or "dns:…", and write its kind and a DNS name in lower case.
 * @return NULL, or what is wrong. */
const char *rules_certificate_name(char *name);
/* Whether this can be the name of a section. */
bool rules_name_valid(struct proto_bytes name);
/* Of ASCII letters, whatever the locale is. */
void rules_lower_case(char *text, size_t size);
const char *rules_verb_name(enum rules_verb verb);
int rules_pattern_compare(const void *left, const void *right);

/* Each returns NULL if there is none. */
const struct rules_identity *rules_find_identity(const struct rules *rules, struct proto_bytes name);
const struct rules_section *rules_find_section(const struct rules *rules, const char *name);

/* The pattern that allows `verb` on `key`, or NULL. With `is_prefix`, it must allow it on every key
 * that begins with `key`; so an empty prefix needs "*". */
const struct rules_pattern *rules_match(const struct rules_section *section, enum rules_verb verb,
                                        struct proto_bytes key, bool is_prefix);

#endif
