/* Ages, identities, addresses and notes, as `status`, `list` and `sessions` show them. */
#ifndef LOCKSTEP_CLI_DETAILS_H
#define LOCKSTEP_CLI_DETAILS_H

#include "cli/cli.h"

/* "3m12s"; "-" if nothing lasts; "unknown" if it began before feature level 3. `ret_text` has 32 bytes. */
const char *details_age_text(bool lasts, int64_t age_ms, char *ret_text);
/* "-" for "", so that no cell is empty. */
const char *details_cell(const char *text);
/* Any bytes, as one line for a table. To be freed. */
char *details_bytes_text(const void *data, size_t size);

/* What is not known is null. */
void details_json_age(json_t *object, const char *name, int64_t age_ms);
void details_json_client(json_t *object, const char *identity, const char *address);
/* The member `name` if the bytes are UTF-8, else `name`_hex. */
void details_json_bytes(json_t *object, const char *name, const void *data, size_t size);

/* Why a key without a holder is closed: "lock-delay" or "min-hold". */
const char *details_closed_by(const struct lockstep_lock_status *status);

#endif
