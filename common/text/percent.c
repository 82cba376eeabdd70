/* See percent.h. */
#include "common/text/percent.h"

#include <ctype.h>
#include <stdlib.h>

bool text_percent_read(const char *text, uint8_t *ret_byte)
{
    if (text[0] != '%' || !isxdigit((unsigned char)text[1]) || !isxdigit((unsigned char)text[2])) {
        return false;
    }
    const char digits[] = {text[1], text[2], '\0'};
    *ret_byte = (uint8_t)strtoul(digits, NULL, 16);
    return true;
}
