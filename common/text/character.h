/* Names one character for an error message, so that the user sees what is wrong in a long value. */
#ifndef LOCKSTEP_COMMON_TEXT_CHARACTER_H
#define LOCKSTEP_COMMON_TEXT_CHARACTER_H

enum { TEXT_CHARACTER_BYTES_MAX = 32 };

/* "a blank", "a comma", "$", "U+00A0", "byte 0xFF". Into `ret_text`, which is returned.
 * @param at  the first byte of the character, of a terminated string; not the terminator. */
const char *text_character(const char *at, char ret_text[TEXT_CHARACTER_BYTES_MAX]);

#endif
