/* See details.h. */
#include "cli/details.h"

#include <stdlib.h>

#include "common/text/escape.h"

const char *details_age_text(bool lasts, int64_t age_ms, char *ret_text)
{
    if (!lasts) {
        return "-";
    }
    return age_ms == LOCKSTEP_AGE_UNKNOWN ? "unknown" : cli_duration_text((uint64_t)age_ms, ret_text);
}

const char *details_cell(const char *text)
{
    return text[0] == '\0' ? "-" : text;
}

char *details_bytes_text(const void *data, size_t size)
{
    char *text = text_escape(data, size);
    return text != NULL ? text : cli_escape("?");
}

void details_json_age(json_t *object, const char *name, int64_t age_ms)
{
    cli_json_set(object, name, age_ms == LOCKSTEP_AGE_UNKNOWN ? json_null() : json_integer(age_ms));
}

static json_t *text_or_null(const char *text)
{
    json_t *value = text[0] == '\0' ? NULL : json_string(text);
    return value != NULL ? value : json_null();
}

void details_json_client(json_t *object, const char *identity, const char *address)
{
    cli_json_set(object, "identity", text_or_null(identity));
    cli_json_set(object, "address", text_or_null(address));
}

void details_json_bytes(json_t *object, const char *name, const void *data, size_t size)
{
    json_t *text = json_stringn(data, size);
    if (text != NULL) {
        cli_json_set(object, name, text);
        return;
    }
    char hex_name[32];
    char *hex = calloc(2 * size + 1, 1);
    for (size_t i = 0; hex != NULL && i < size; i++) {
        (void)snprintf(hex + 2 * i, 3, "%02x", ((const unsigned char *)data)[i]);
    }
    (void)snprintf(hex_name, sizeof hex_name, "%s_hex", name);
    cli_json_set(object, hex_name, json_string(hex));
    free(hex);
}

const char *details_closed_by(const struct lockstep_lock_status *status)
{
    return status->min_hold_remaining_ms >= status->delay_remaining_ms ? "min-hold" : "lock-delay";
}
