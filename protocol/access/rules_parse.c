/* Reads the file of access rules (access_rules.h). Every node parses the stored file again after a start,
 * so a later version must accept whatever this one accepts. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/text/duration.h"
#include "common/text/guess.h"
#include "common/text/percent.h"
#include "protocol/access/access_rules.h"
#include "protocol/decode.h"

/* The settings of a section: the verbs, then these. */
enum {
    SETTING_IDENTITY = RULES_VERBS,
    SETTING_QUOTAS,
    SETTING_NONE = SETTING_QUOTAS + PROTO_QUOTAS_COUNT,
};

struct parser {
    struct rules *rules;
    struct rules_section *section; /* NULL before the first */
    unsigned section_line;
    bool has_identity;
    unsigned setting; /* of the line before */
    size_t patterns_count;
    size_t keys_bytes;
    char *why;
};

__attribute__((format(printf, 2, 3))) static bool fail(struct parser *parser, const char *format, ...)
{
    int used = snprintf(parser->why, RULES_WHY_BYTES, "line %u: ", parser->rules->file.line);
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(parser->why + used, RULES_WHY_BYTES - (size_t)used, format, arguments);
    va_end(arguments);
    for (unsigned char *at = (unsigned char *)parser->why; *at != '\0'; at++) {
        *at = *at < ' ' || *at > '~' ? '?' : *at; /* it quotes the file */
    }
    return false;
}

void rules_lower_case(char *text, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        if (text[i] >= 'A' && text[i] <= 'Z') {
            text[i] = (char)(text[i] - 'A' + 'a');
        }
    }
}

/* ---- names ---- */

bool rules_name_valid(struct proto_bytes name)
{
    for (uint32_t i = 0; i < name.size; i++) {
        uint8_t c = name.data[i];
        if (!((c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-' || c == '_')) {
            return false;
        }
    }
    return name.size >= 1 && name.size <= RULES_NAME_BYTES_MAX;
}

const char *rules_certificate_name(char *name)
{
    size_t size = strlen(name);
    bool is_dns = strncasecmp(name, "dns:", 4) == 0;
    if ((!is_dns && strncasecmp(name, "uri:", 4) != 0) || size == 4) {
        return "write uri:NAME or dns:NAME, with a subject alternative name of the certificate";
    }
    if (size > PROTO_IDENTITY_BYTES_MAX) {
        return "an identity has at most 255 bytes";
    }
    for (size_t i = 0; i < size; i++) {
        if (name[i] <= ' ' || name[i] > '~' || name[i] == '*') {
            return "an identity is printable ASCII, and has no wildcards";
        }
    }
    rules_lower_case(name, is_dns ? size : 4);
    return NULL;
}

/* ---- values ---- */

static bool add_identity(struct parser *parser, char *word)
{
    struct rules *rules = parser->rules;
    bool is_password = strcasecmp(word, "password") == 0;
    const char *wrong = is_password ? NULL : rules_certificate_name(word);
    if (wrong != NULL) {
        /* Not quoted: somebody may have pasted a password. */
        return fail(parser, "invalid identity: %s; or write the word password", wrong);
    }
    const char *name = is_password ? parser->section->password_identity : word;
    const struct rules_identity *other = rules_find_identity(rules, proto_text(name));
    if (other != NULL) { /* access_rules R3 */
        return fail(parser, "%.100s is in [%s] already; list an identity once", name, other->section->name);
    }
    if (rules->identities_count == PROTO_RULES_IDENTITIES_MAX) {
        return fail(parser, "too many identities; allowed are %d", PROTO_RULES_IDENTITIES_MAX);
    }
    size_t at = rules->identities_count++;
    for (; at > 0 && strcmp(rules->identities[at - 1].name, name) > 0; at--) {
        rules->identities[at] = rules->identities[at - 1];
    }
    rules->identities[at] = (struct rules_identity){name, parser->section};
    parser->has_identity = true;
    return true;
}

static bool is_plain(char byte)
{
    return proto_key_is_plain((struct proto_bytes){(const uint8_t *)&byte, 1});
}

/* access_rules R4. @param size  of the word without a final * */
static bool decode_pattern(struct parser *parser, const char *word, size_t size, struct proto_bytes *ret_key)
{
    uint8_t *key = parser->rules->keys + parser->keys_bytes;
    uint32_t count = 0;
    for (size_t at = 0; at < size; count++) {
        if (is_plain(word[at])) {
            key[count] = (uint8_t)word[at++];
        } else if (text_percent_read(word + at, &key[count])) {
            parser->rules->level = 3;
            at += TEXT_PERCENT_BYTES;
        } else {
            return fail(parser,
                        "invalid pattern \"%.60s\" at byte %zu: write it as %%%02X. Allowed are A-Z a-z 0-9 "
                        ". _ : / @ -, %%XX for any other byte, and * at the end",
                        word, at + 1, (unsigned)(uint8_t)word[at]);
        }
    }
    *ret_key = (struct proto_bytes){key, count};
    parser->keys_bytes += count;
    return count == 0 || proto_key_valid(*ret_key) ||
           fail(parser, "invalid pattern \"%.60s\"; a key has up to 256 bytes of UTF-8 without control characters",
                word);
}

static bool add_pattern(struct parser *parser, const char *word, enum rules_verb verb)
{
    size_t size = strlen(word);
    bool has_star = word[size - 1] == '*';
    struct rules_pattern pattern = {.text = word, .is_prefix = has_star || word[size - 1] == '/', .verb = verb};
    if (!decode_pattern(parser, word, size - has_star, &pattern.key)) {
        return false;
    }
    if (has_star && size > 1) {
        parser->rules->level = 3;
        parser->section->has_any_prefix = true;
    }
    parser->rules->patterns[parser->patterns_count++] = pattern;
    parser->section->patterns_count++;
    parser->section->locks |= verb == RULES_LOCK;
    return true;
}

static bool add_words(struct parser *parser, char *value)
{
    static const char separators[] = " \t,\"'";
    char *rest = NULL;
    ini_value_blanks(value);
    for (char *word = strtok_r(value, separators, &rest); word != NULL;
         word = strtok_r(NULL, separators, &rest)) {
        bool added = parser->setting == SETTING_IDENTITY
                         ? add_identity(parser, word)
                         : add_pattern(parser, word, (enum rules_verb)parser->setting);
        if (!added) {
            return false;
        }
    }
    return true;
}

/* A number, and perhaps a unit. */
static bool read_size(const char *text, uint64_t max, uint64_t *ret_bytes)
{
    static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB"};
    size_t digits = strspn(text, "0123456789");
    const char *name = text + digits + strspn(text + digits, " ");
    uint64_t count = strtoull(text, NULL, 10);
    for (unsigned i = 0; digits > 0 && i < sizeof units / sizeof units[0]; i++) {
        if ((*name == '\0' || strcasecmp(name, units[i]) == 0) && count <= max >> 10 * i) {
            *ret_bytes = count << 10 * i;
            return true;
        }
    }
    return false;
}

static bool set_quota(struct parser *parser, unsigned quota, char *value)
{
    const struct proto_quota_row *row = proto_quota_row(quota);
    uint64_t *max = &parser->section->quotas.max[quota];
    if (*max != PROTO_UNLIMITED) {
        return fail(parser, "[%s] sets %s twice", parser->section->name, row->name);
    }
    ini_value_blanks(value);
    value = ini_value_unquote(value);
    if (quota == PROTO_QUOTA_TTL) {
        return (text_duration(value, max) && *max >= row->min && *max <= row->max) ||
               fail(parser, "%s is \"%.40s\"; allowed are 100ms..24h, with a unit", row->name, value);
    }
    if (quota == PROTO_QUOTA_BYTES) {
        parser->rules->level = 3;
        return read_size(value, row->max, max) ||
               fail(parser, "%s is \"%.40s\"; allowed are 0..1TiB, in B, KiB, MiB, GiB or TiB", row->name, value);
    }
    *max = strtoull(value, NULL, 10);
    bool is_number = value[0] != '\0' && value[strspn(value, "0123456789")] == '\0';
    return (is_number && *max >= row->min && *max <= row->max) ||
           fail(parser, "%s is \"%.40s\"; allowed are %" PRIu64 "..%" PRIu64 "; for no limit, omit it",
                row->name, value, row->min, row->max);
}

/* ---- lines ---- */

static const char *setting_name(unsigned setting)
{
    if (setting >= SETTING_QUOTAS) {
        return proto_quota_row(setting - SETTING_QUOTAS)->name;
    }
    return setting == SETTING_IDENTITY ? "identity" : rules_verb_name((enum rules_verb)setting);
}

static bool find_setting(struct parser *parser, const char *name)
{
    struct text_guess guess = {.word = name};
    for (parser->setting = 0; parser->setting < SETTING_NONE; parser->setting++) {
        text_guess_offer(&guess, setting_name(parser->setting));
        if (guess.name != NULL && guess.edits == 0) {
            return true;
        }
    }
    if (guess.name != NULL) {
        return fail(parser, "unknown setting \"%.40s\"; did you mean %s?", name, guess.name);
    }
    return fail(parser,
                "unknown setting \"%.40s\"; allowed are identity, read, lock, break, sessions-max, "
                "locks-max, waits-max, ttl-max, rate-max and bytes-max",
                name);
}

static bool end_section(struct parser *parser)
{
    struct rules_section *section = parser->section;
    if (section == NULL) {
        return true;
    }
    if (!parser->has_identity) {
        parser->rules->file.line = parser->section_line;
        return fail(parser, "[%s] has no identity; add identity = uri:NAME, dns:NAME or password",
                    section->name);
    }
    qsort(section->patterns, section->patterns_count, sizeof section->patterns[0], rules_pattern_compare);
    return true;
}

static bool begin_section(struct parser *parser, char *name)
{
    struct rules *rules = parser->rules;
    rules_lower_case(name, strlen(name));
    if (!rules_name_valid(proto_text(name))) {
        return fail(parser, "invalid name [%.64s]; allowed are 1..%d letters, digits, - and _", name,
                    RULES_NAME_BYTES_MAX);
    }
    if (rules_find_section(rules, name) != NULL) {
        return fail(parser, "[%s] is there twice; merge the two", name);
    }
    if (rules->sections_count == PROTO_RULES_IDENTITIES_MAX) {
        return fail(parser, "too many identities; allowed are %d", PROTO_RULES_IDENTITIES_MAX);
    }
    struct rules_section *section = &rules->sections[rules->sections_count++];
    section->name = name;
    section->patterns = rules->patterns + parser->patterns_count;
    section->quotas = proto_quotas_unlimited();
    (void)snprintf(section->password_identity, sizeof section->password_identity,
                   RULES_PASSWORD_PREFIX "%s", name);
    parser->section = section;
    parser->section_line = rules->file.line;
    parser->has_identity = false;
    parser->setting = SETTING_NONE;
    return true;
}

/* Keys and identities may contain a colon. But "read: a/" is a setting: as more keys of the line
 * before, it would allow too much. */
static bool continues_list(const struct parser *parser, const char *line)
{
    size_t word = strcspn(line, " \t:=");
    if (!parser->rules->file.indented || parser->setting > SETTING_IDENTITY || strchr(line, '=') != NULL ||
        strstr(line, ": ") != NULL) {
        return false;
    }
    for (unsigned setting = 0; setting < SETTING_NONE; setting++) {
        /* In a stored file, "bytes-max:1" is a key: that setting came later. */
        if (setting != SETTING_QUOTAS + PROTO_QUOTA_BYTES && strlen(setting_name(setting)) == word &&
            strncasecmp(line, setting_name(setting), word) == 0) {
            return false;
        }
    }
    return true;
}

static bool is_ambiguous(const struct parser *parser, const char *line)
{
    size_t word = strcspn(line, ":");
    const char *newer = setting_name(SETTING_QUOTAS + PROTO_QUOTA_BYTES);
    if (continues_list(parser, line) && strlen(newer) == word && strncasecmp(line, newer, word) == 0) {
        return line[word] == ':';
    }
    if (!parser->rules->file.indented || line[word] != ':' || strchr(" \t", line[word + 1]) != NULL) {
        return false;
    }
    for (enum rules_verb verb = RULES_READ; verb < RULES_VERBS; verb++) {
        if (strlen(rules_verb_name(verb)) == word && strncasecmp(line, rules_verb_name(verb), word) == 0) {
            return true;
        }
    }
    return false;
}

static bool parse_line(struct parser *parser, char *line)
{
    char *name = NULL;
    char *value = NULL;
    if (parser->rules->file.binary) {
        return fail(parser, "the line has a zero byte; save the file as UTF-8");
    }
    const char *bracket = strchr(line, ']');
    if (bracket != NULL && bracket[1] == '\0' && ini_section(line, &name)) {
        return end_section(parser) && begin_section(parser, name);
    }
    if (parser->section == NULL) {
        return fail(parser, "expected a section, such as [web], on a line of its own");
    }
    if (parser->rules->ambiguous_line == 0 && is_ambiguous(parser, line)) {
        parser->rules->ambiguous_line = parser->rules->file.line;
    }
    if (continues_list(parser, line)) {
        return add_words(parser, line);
    }
    if (!ini_split(line, &name, &value)) {
        return fail(parser, "expected [NAME] or SETTING = VALUE");
    }
    if (!find_setting(parser, name)) {
        return false;
    }
    return parser->setting >= SETTING_QUOTAS ? set_quota(parser, parser->setting - SETTING_QUOTAS, value)
                                             : add_words(parser, value);
}

struct rules *rules_parse(struct proto_bytes file, char why[RULES_WHY_BYTES])
{
    if (file.size > PROTO_RULES_BYTES_MAX) {
        (void)snprintf(why, RULES_WHY_BYTES, "the rules have %" PRIu32 " bytes; allowed are %d", file.size,
                       PROTO_RULES_BYTES_MAX);
        return NULL;
    }
    (void)snprintf(why, RULES_WHY_BYTES, "out of memory");
    struct rules *rules = calloc(1, sizeof *rules);
    if (rules == NULL) {
        return NULL;
    }
    rules->patterns = calloc(file.size / 2 + 1, sizeof *rules->patterns); /* a byte and a separator each */
    rules->keys = malloc(file.size + 1); /* each has a byte of the file */
    rules->level = 2;
    struct parser parser = {.rules = rules, .setting = SETTING_NONE, .why = why};
    bool valid = rules->patterns != NULL && rules->keys != NULL && ini_copy(&rules->file, file.data, file.size, why);
    for (char *line; valid && (line = ini_next(&rules->file)) != NULL;) {
        valid = parse_line(&parser, line);
    }
    if (!valid || !end_section(&parser)) {
        rules_free(rules);
        return NULL;
    }
    return rules;
}

struct rules *rules_parse_new(struct proto_bytes file, char why[RULES_WHY_BYTES])
{
    struct rules *rules = rules_parse(file, why);
    if (rules == NULL || rules->ambiguous_line == 0) {
        return rules;
    }
    (void)snprintf(why, RULES_WHY_BYTES,
                   "line %u: this could be a setting or a key. For a setting, write = instead of the colon; "
                   "for a key, write the colon as %%3A",
                   rules->ambiguous_line);
    rules_free(rules);
    return NULL;
}

void rules_free(struct rules *rules)
{
    if (rules != NULL) {
        ini_done(&rules->file);
        free(rules->patterns);
        free(rules->keys);
        free(rules);
    }
}
