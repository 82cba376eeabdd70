/* See character.h. */
#include "common/text/character.h"

#include <stdint.h>
#include <stdio.h>

#include "common/utf8.h"

const char *text_character(const char *at, char ret_text[TEXT_CHARACTER_BYTES_MAX])
{
    unsigned char first = (unsigned char)*at;
    const char *name = first == ' '    ? "a blank"
                       : first == '\t' ? "a tab"
                       : first == '\n' ? "a line end"
                       : first == ','  ? "a comma"
                       : first == '"'  ? "a quote"
                                       : NULL;
    uint32_t code = 0;
    if (name != NULL) {
        (void)snprintf(ret_text, TEXT_CHARACTER_BYTES_MAX, "%s", name);
    } else if (first > ' ' && first < 0x7F) {
        (void)snprintf(ret_text, TEXT_CHARACTER_BYTES_MAX, "\"%c\"", first);
    } else if (utf8_decode(at, UTF8_BYTES_MAX, &code) > 1) {
        (void)snprintf(ret_text, TEXT_CHARACTER_BYTES_MAX, "U+%04X", (unsigned)code);
    } else {
        (void)snprintf(ret_text, TEXT_CHARACTER_BYTES_MAX, "byte 0x%02X", first);
    }
    return ret_text;
}
