/* The functions of lockstep.h for access rules and passwords. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "client/c/api/operation.h"
#include "client/c/core/views.h"
#include "protocol/access/password.h"
#include "protocol/decode.h"

_Static_assert((int)LOCKSTEP_PASSWORD_BYTES_MAX == (int)PROTO_PASSWORD_BYTES_MAX &&
                   (int)LOCKSTEP_IDENTITY_BYTES_MAX == (int)PROTO_IDENTITY_BYTES_MAX &&
                   (int)LOCKSTEP_RULES_BYTES_MAX == (int)PROTO_RULES_BYTES_MAX,
               "the header has the protocol's limits");

/* ---- reading ---- */

static const char *copy_file(char *to, struct proto_bytes file)
{
    return file.size == 0 ? to : memcpy(to, file.data, file.size);
}

static void *copy_access(const struct proto_reply *reply)
{
    const struct proto_access_reply *from = &reply->body.access;
    struct lockstep_access *access = calloc(1, sizeof *access + from->rules.size + from->observed.size + 2);
    if (access != NULL) {
        char *texts = (char *)(access + 1);
        *access = (struct lockstep_access){
            .version = from->version,
            .enforced = from->enforced,
            .rules = from->has_rules ? copy_file(texts, from->rules) : NULL,
            .rules_bytes = from->rules.size,
            .observed = from->has_observed ? copy_file(texts + from->rules.size + 1, from->observed) : NULL,
            .observed_bytes = from->observed.size,
        };
    }
    return access;
}

int lockstep_access_get(struct lockstep_client *client, struct lockstep_access **ret_access)
{
    struct proto_request request = {.kind = PROTO_ACCESS_GET};
    void *answer = NULL;
    int result = blocking_ask(client, &request, copy_access, &answer);
    if (result == LOCKSTEP_OK) {
        *ret_access = answer;
    }
    return result;
}

void lockstep_access_free(struct lockstep_access *access)
{
    free(access);
}

static void *copy_identities(const struct proto_reply *reply)
{
    return view_identity_list(reply);
}

int lockstep_identity_list(struct lockstep_client *client, const char *after, uint32_t max,
                           struct lockstep_identity_list **ret_list)
{
    struct proto_request request = {.kind = PROTO_IDENTITY_LIST,
                                    .body.identity_list = {proto_text(after == NULL ? "" : after), max}};
    if (!proto_text_valid(request.body.identity_list.after, 0, PROTO_IDENTITY_BYTES_MAX)) {
        return result_set(LOCKSTEP_INVALID, "after is no identity; allowed are 0..%d bytes of text",
                          PROTO_IDENTITY_BYTES_MAX);
    }
    void *answer = NULL;
    int result = options_page(max);
    if (result == LOCKSTEP_OK) {
        result = blocking_ask(client, &request, copy_identities, &answer);
    }
    if (result == LOCKSTEP_OK) {
        *ret_list = answer;
    }
    return result;
}

void lockstep_identity_list_free(struct lockstep_identity_list *list)
{
    free(list);
}

/* ---- changing ---- */

int lockstep_access_apply(struct lockstep_client *client, uint64_t version, const void *rules,
                          size_t rules_bytes, bool observe)
{
    if (rules == NULL || rules_bytes > PROTO_RULES_BYTES_MAX) {
        return result_set(LOCKSTEP_INVALID, "rules is NULL, or has more than %d bytes", PROTO_RULES_BYTES_MAX);
    }
    struct proto_request request = {
        .kind = PROTO_ACCESS_APPLY,
        .body.access_apply = {.version = version, .observe = observe, .rules = {rules, (uint32_t)rules_bytes}},
    };
    return blocking_ask(client, &request, NULL, NULL);
}

int lockstep_access_password_with(struct lockstep_client *client, uint64_t version, const char *name,
                                  int64_t keep_old_ms, lockstep_password_cb store, void *arg)
{
    if (store == NULL) {
        return result_set(LOCKSTEP_INVALID, "store is NULL");
    }
    if (name == NULL || !rules_name_valid(proto_text(name))) {
        return result_set(LOCKSTEP_INVALID, "name is no section; allowed are 1..%d of a-z, 0-9, - and _",
                          RULES_NAME_BYTES_MAX);
    }
    if (keep_old_ms < 0 || keep_old_ms > LOCKSTEP_WAIT_MS_MAX) {
        return result_set(LOCKSTEP_INVALID, "keep_old_ms is %" PRId64 "; allowed are 0..%" PRId64, keep_old_ms,
                          LOCKSTEP_WAIT_MS_MAX);
    }
    char password[PROTO_PASSWORD_BYTES_MAX + 1];
    struct password_hash hash;
    if (!password_generate(name, password) || !password_hash(proto_text(password), &hash)) {
        return result_set(LOCKSTEP_SYSTEM, "cannot generate a password: this needs random bytes and OpenSSL");
    }
    struct proto_request request = {
        .kind = PROTO_ACCESS_PASSWORD,
        .body.access_password = {.version = version,
                                 .identity = proto_text(hash.identity),
                                 .password_id = hash.id,
                                 .digest = {hash.digest, sizeof hash.digest},
                                 .keep_old_ms = (uint64_t)keep_old_ms},
    };
    bool stored = store(arg, password);
    explicit_bzero(password, sizeof password);
    return stored ? blocking_ask(client, &request, NULL, NULL)
                  : result_set(LOCKSTEP_CANCELLED, "the caller could not store the password");
}

static bool copy_password(void *arg, const char *password)
{
    memcpy(arg, password, strlen(password) + 1);
    return true;
}

int lockstep_access_password(struct lockstep_client *client, uint64_t version, const char *name,
                             int64_t keep_old_ms, char ret_password[LOCKSTEP_PASSWORD_BYTES_MAX + 1])
{
    char password[PROTO_PASSWORD_BYTES_MAX + 1] = "";
    int result = lockstep_access_password_with(client, version, name, keep_old_ms, copy_password, password);
    if (result == LOCKSTEP_OK) {
        (void)copy_password(ret_password, password);
    }
    explicit_bzero(password, sizeof password);
    return result;
}
