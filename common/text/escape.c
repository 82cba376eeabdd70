/* See escape.h. */
#include "common/text/escape.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/utf8.h"

enum { ESCAPED_BYTES_MAX = 6 }; /* for one byte */

char *text_escape(const char *text, size_t size)
{
    char *copy = calloc(size + 1, ESCAPED_BYTES_MAX);
    char *end = copy;
    for (size_t at = 0; copy != NULL && at < size;) {
        uint32_t code = 0;
        size_t taken = utf8_decode(text + at, size - at, &code);
        if (taken == 0) {
            end += snprintf(end, ESCAPED_BYTES_MAX + 1, "\\x%02x", (unsigned char)text[at]);
            taken = 1;
        } else if (utf8_is_unsafe(code)) {
            end += snprintf(end, ESCAPED_BYTES_MAX + 1, "\\u%04x", (unsigned)code);
        } else {
            memcpy(end, text + at, taken);
            end += taken;
        }
        at += taken;
    }
    return copy;
}
