/* See utf8.h. */
#include "common/utf8.h"

/* The bytes of the character that begins with `first`; 0 if none does. */
static size_t size_of(uint8_t first)
{
    if (first < 0x80) {
        return 1;
    }
    if (first < 0xC0 || first >= 0xF8) {
        return 0;
    }
    return 2U + (first >= 0xE0) + (first >= 0xF0);
}

size_t utf8_decode(const void *data, size_t size, uint32_t *ret_code_point)
{
    static const uint8_t first_bits[] = {0, 0x7F, 0x1F, 0x0F, 0x07};
    static const uint32_t least[] = {0, 0, 0x80, 0x800, 0x10000};
    const uint8_t *bytes = data;
    size_t needed = size == 0 ? 0 : size_of(bytes[0]);
    if (needed == 0 || needed > size) {
        return 0;
    }
    uint32_t code_point = bytes[0] & first_bits[needed];
    for (size_t i = 1; i < needed; i++) {
        if ((bytes[i] & 0xC0) != 0x80) {
            return 0;
        }
        code_point = code_point << 6 | (bytes[i] & 0x3FU);
    }
    bool is_surrogate = code_point >= 0xD800 && code_point <= 0xDFFF;
    if (code_point < least[needed] || is_surrogate || code_point > 0x10FFFF) {
        return 0;
    }
    *ret_code_point = code_point;
    return needed;
}

bool utf8_is_control(uint32_t code_point)
{
    return code_point < 0x20 || (code_point >= 0x7F && code_point <= 0x9F);
}

bool utf8_is_unsafe(uint32_t code_point)
{
    return utf8_is_control(code_point) || code_point == 0x061C || code_point == 0x200E ||
           code_point == 0x200F || (code_point >= 0x2028 && code_point <= 0x202E) ||
           (code_point >= 0x2066 && code_point <= 0x2069);
}
