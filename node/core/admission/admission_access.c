/* Admission: changes of rules and passwords. The leader parses the rules, and proposes the table of
 * identities with them. So replicas agree even if their parsers differ. */
#include <string.h>

#include "common/assert.h"
#include "node/core/core_state.h"

static bool add_table(struct core *core, struct request *request)
{
    struct proto_access_apply *apply = &request->message.body.access_apply;
    char why[RULES_WHY_BYTES];
    struct rules *rules = rules_parse_new(apply->rules, why);
    if (rules == NULL) {
        request_refuse(core, request, PROTO_STATUS_INVALID, why, 0);
        return false;
    }
    if (rules->level > fsm_level(core->fsm)) {
        rules_free(rules);
        request_refuse(core, request, PROTO_STATUS_UNSUPPORTED,
                       "bytes-max, %XX and a prefix with * need feature level 3: run `lockstep cluster upgrade`", 0);
        return false;
    }
    struct proto_buffer table;
    proto_buffer_init(&table, FSM_ACCESS_TABLE_BYTES_MAX);
    for (size_t i = 0; i < rules->identities_count; i++) {
        fsm_access_table_add(&table, rules->identities[i].name, &rules->identities[i].section->quotas);
    }
    LOCKSTEP_ASSERT(!table.failed);
    rules_free(rules);
    request->table = table.data;
    apply->table = (struct proto_bytes){table.data, (uint32_t)table.size};
    return true;
}

bool admission_access(struct core *core, struct request *request)
{
    const struct proto_request *message = &request->message;
    if (message->kind != PROTO_ACCESS_APPLY && message->kind != PROTO_ACCESS_PASSWORD) {
        return true;
    }
    if (fsm_level(core->fsm) < 2) {
        request_refuse(core, request, PROTO_STATUS_UNSUPPORTED,
                       "access rules need feature level 2: run `lockstep cluster upgrade`", 0);
        return false;
    }
    if (message->kind == PROTO_ACCESS_APPLY) {
        return add_table(core, request);
    }
    struct proto_bytes identity = message->body.access_password.identity;
    size_t prefix = strlen(RULES_PASSWORD_PREFIX);
    if (identity.size <= prefix || memcmp(identity.data, RULES_PASSWORD_PREFIX, prefix) != 0) {
        request_refuse(core, request, PROTO_STATUS_INVALID, "identity must begin with " RULES_PASSWORD_PREFIX, 0);
        return false;
    }
    return true;
}
