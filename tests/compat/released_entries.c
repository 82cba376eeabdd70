/* Reads the log entries of releases. Each line has the index, the digest of the state after the
 * entry or "-", and the bytes in hexadecimal. */
#include "tests/compat/released_entries.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/assert.h"

FILE *released_entries_open(const char *commit)
{
    char path[4096];
    const char *source = getenv("LOCKSTEP_SOURCE_DIR");
    int size = snprintf(path, sizeof path, "%s/tests/compat/releases/%s/entries",
                        source != NULL ? source : ".", commit);
    LOCKSTEP_ASSERT(size > 0 && (size_t)size < sizeof path);
    return fopen(path, "re");
}

static uint8_t digit(char character)
{
    static const char digits[] = "0123456789abcdef";
    const char *at = memchr(digits, character, sizeof digits - 1);
    LOCKSTEP_ASSERT(at != NULL);
    return (uint8_t)(at - digits);
}

bool released_entries_next(FILE *file, struct released_entry *ret_entry)
{
    char line[2 * RELEASED_ENTRY_BYTES_MAX + 64];
    char *at = line;
    if (fgets(line, sizeof line, file) == NULL) {
        return false;
    }
    *ret_entry = (struct released_entry){.index = strtoull(at, &at, 10)};
    LOCKSTEP_ASSERT(ret_entry->index > 0 && *at == ' ');
    at++;
    ret_entry->has_digest = *at != '-';
    if (ret_entry->has_digest) {
        ret_entry->digest = strtoull(at, &at, 16);
    } else {
        at++;
    }
    LOCKSTEP_ASSERT(*at == ' ');
    for (at++; *at != '\n'; at += 2) {
        LOCKSTEP_ASSERT(ret_entry->size < RELEASED_ENTRY_BYTES_MAX);
        ret_entry->data[ret_entry->size++] = (uint8_t)(digit(at[0]) << 4 | digit(at[1]));
    }
    return true;
}
