/* A byte as %XX, as in URLs. */
#ifndef LOCKSTEP_COMMON_TEXT_PERCENT_H
#define LOCKSTEP_COMMON_TEXT_PERCENT_H

#include <stdbool.h>
#include <stdint.h>

enum { TEXT_PERCENT_BYTES = 3 };

/* Whether the terminated `text` begins with % and two hexadecimal digits, in either case. */
bool text_percent_read(const char *text, uint8_t *ret_byte);

#endif
