/* Reads the lines of a settings file as editors save it: UTF-8 or UTF-16 with a byte-order mark, any line end.
 *
 *   I1  A "#" or ";" begins a comment at the start of a line and behind a blank, in every line. It does not within quotes
 *       that enclose a value.
 *   I2  A no-break space is a blank, except in a value: ini_value_blanks() is for values that cannot contain one.
 *
 * An indented line may be a setting or continue the one before it. That depends on the setting, so the caller decides. */
#ifndef LOCKSTEP_COMMON_TEXT_INI_H
#define LOCKSTEP_COMMON_TEXT_INI_H

#include <stdbool.h>
#include <stddef.h>

enum { INI_FILE_BYTES_MAX = 1024 * 1024, INI_WHY_BYTES_MAX = 160 };

struct ini {
    char *text; /* the file; owned */
    char *next; /* the next line in it */
    const char *end;
    unsigned line; /* the number of the line that ini_next() returned */
    bool indented; /* whether that line began with a blank */
    bool binary;   /* whether it had a zero byte; then it is "" */
};

/* Read a file. @return false with a sentence in `why`; else the caller ends it with ini_done(). */
bool ini_read(struct ini *ini, const char *path, char why[INI_WHY_BYTES_MAX]);
/* The same for a file's bytes in memory, which it copies. */
bool ini_copy(struct ini *ini, const void *data, size_t size, char why[INI_WHY_BYTES_MAX]);
void ini_done(struct ini *ini);

/* The next line that has more than blanks and comments (or is binary), without blanks and comments around it. It may be
 * changed. NULL at the end. */
char *ini_next(struct ini *ini);

/* Split "name = value" or "name: value" in place. @return false, with the line unchanged, if it is neither. */
bool ini_split(char *line, char **ret_name, char **ret_value);

/* Take the section's name out of "[name]", in place. @return false, with the line unchanged, if it is no section. */
bool ini_section(char *line, char **ret_name);

/* Make each no-break space in a value an ordinary blank, and remove blanks around the value. */
void ini_value_blanks(char *value);

/* Remove quotes that enclose a value, in place. @return the value */
char *ini_value_unquote(char *value);

#endif
