/* UTF-8 as RFC 3629 defines it, and the characters that must not be displayed as they are. */
#ifndef LOCKSTEP_COMMON_UTF8_H
#define LOCKSTEP_COMMON_UTF8_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { UTF8_BYTES_MAX = 4, UTF8_REPLACEMENT = 0xFFFD };

/* Decode the first character of `size` bytes. It reads nothing after a zero byte, so `size` may be
 * UTF8_BYTES_MAX for a terminated string.
 * @return the bytes of the character. 0 if there is no valid one: it is cut off, overlong, a
 *         surrogate or above U+10FFFF. Then `ret_code_point` stays untouched. */
size_t utf8_decode(const void *data, size_t size, uint32_t *ret_code_point);

/* U+0000-001F and U+007F-009F. */
bool utf8_is_control(uint32_t code_point);

/* Whether the character can steer a terminal, end a line, or reorder the text around it: controls,
 * U+061C, U+200E, U+200F, U+2028-202E and U+2066-2069. Replicas must agree on which keys are valid,
 * so this list is frozen. */
bool utf8_is_unsafe(uint32_t code_point);

#endif
