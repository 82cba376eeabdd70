/* Text of other people, made safe for a terminal. */
#ifndef LOCKSTEP_COMMON_TEXT_ESCAPE_H
#define LOCKSTEP_COMMON_TEXT_ESCAPE_H

#include <stddef.h>

/* A terminated copy of `size` bytes. Unsafe characters (utf8.h) become "\u202e", which means the
 * same inside a JSON string. Bytes that are not UTF-8 become "\xff". Everything else stays.
 * @return the copy, to be freed; NULL if memory is short. */
char *text_escape(const char *text, size_t size);

#endif
