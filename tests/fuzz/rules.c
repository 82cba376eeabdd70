/* Any bytes as a file of access rules, and as a password. What the parser accepts, every replica
 * must accept as a table; what it rejects gets a message that is text. */
#include <string.h>

#include "common/assert.h"
#include "protocol/access/password.h"
#include "raft_fsm/state/identity.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_section(const struct rules_section *section)
{
    for (size_t i = 0; i < section->patterns_count; i++) {
        const struct rules_pattern *pattern = &section->patterns[i];
        LOCKSTEP_ASSERT(rules_match(section, pattern->verb, pattern->key, pattern->is_prefix) != NULL);
        LOCKSTEP_ASSERT(proto_key_valid_bytes(pattern->key) == pattern->key.size);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct proto_bytes bytes = {data, (uint32_t)size};
    struct password_hash hash;
    char why[RULES_WHY_BYTES];
    if (password_hash(bytes, &hash)) {
        LOCKSTEP_ASSERT(proto_key_valid(proto_text(hash.identity)));
    }
    struct rules *rules = rules_parse(bytes, why);
    if (rules == NULL) {
        LOCKSTEP_ASSERT(proto_text_valid(proto_text(why), 1, PROTO_DETAIL_BYTES_MAX));
        return 0;
    }
    struct proto_buffer table;
    proto_buffer_init(&table, FSM_ACCESS_TABLE_BYTES_MAX);
    for (size_t i = 0; i < rules->identities_count; i++) {
        const struct rules_identity *identity = &rules->identities[i];
        LOCKSTEP_ASSERT(rules_find_identity(rules, proto_text(identity->name)) == identity);
        fsm_access_table_add(&table, identity->name, &identity->section->quotas);
    }
    for (size_t i = 0; i < rules->sections_count; i++) {
        check_section(&rules->sections[i]);
    }
    unsigned level = fsm_access_table_level((struct proto_bytes){table.data, (uint32_t)table.size});
    LOCKSTEP_ASSERT(!table.failed && level != 0 && level <= rules->level);
    proto_buffer_done(&table);
    rules_free(rules);
    return 0;
}
