/* See character.h. */
#include "common/text/character.h"

#include <stdint.h>
#include <stdio.h>

/* The code point of a well-formed sequence of two to four bytes, or 0. */
static uint32_t code_point(const unsigned char *at)
{
    unsigned more = at[0] >= 0xF0 && at[0] < 0xF5 ? 3 : at[0] >= 0xE0 && at[0] < 0xF0 ? 2 : at[0] >= 0xC2 && at[0] < 0xE0;
    uint32_t code = at[0] & (0x3FU >> more);
    for (unsigned i = 1; i <= more; i++) {
        if ((at[i] & 0xC0) != 0x80) {
            return 0;
        }
        code = code << 6 | (at[i] & 0x3FU);
    }
    return more == 0 ? 0 : code;
}

const char *text_character(const char *at, char ret_text[TEXT_CHARACTER_BYTES_MAX])
{
    unsigned char first = (unsigned char)*at;
    const char *name = first == ' '    ? "a blank"
                       : first == '\t' ? "a tab"
                       : first == '\n' ? "a line end"
                       : first == ','  ? "a comma"
                       : first == '"'  ? "a quote"
                                       : NULL;
    uint32_t code = first < 0x80 ? 0 : code_point((const unsigned char *)at);
    if (name != NULL) {
        (void)snprintf(ret_text, TEXT_CHARACTER_BYTES_MAX, "%s", name);
    } else if (first > ' ' && first < 0x7F) {
        (void)snprintf(ret_text, TEXT_CHARACTER_BYTES_MAX, "\"%c\"", first);
    } else if (code != 0) {
        (void)snprintf(ret_text, TEXT_CHARACTER_BYTES_MAX, "U+%04X", (unsigned)code);
    } else {
        (void)snprintf(ret_text, TEXT_CHARACTER_BYTES_MAX, "byte 0x%02X", first);
    }
    return ret_text;
}
