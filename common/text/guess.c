/* See guess.h. */
#include "common/text/guess.h"

#include <ctype.h>
#include <stddef.h>
#include <string.h>

enum { NAME_BYTES_MAX = 63 };

static int plain(char c)
{
    return c == '_' ? '-' : tolower((unsigned char)c);
}

static unsigned smaller(unsigned a, unsigned b)
{
    return a < b ? a : b;
}

/* The fewest letters to insert, remove, replace or swap with their neighbour (optimal string alignment). */
static unsigned edits_between(const char *a, size_t a_size, const char *b, size_t b_size)
{
    unsigned rows[3][NAME_BYTES_MAX + 1]; /* of the table's rows, the last three */
    for (unsigned j = 0; j <= b_size; j++) {
        rows[0][j] = j;
    }
    for (unsigned i = 1; i <= a_size; i++) {
        unsigned *row = rows[i % 3];
        const unsigned *above = rows[(i + 2) % 3];
        row[0] = i;
        for (unsigned j = 1; j <= b_size; j++) {
            unsigned differ = plain(a[i - 1]) != plain(b[j - 1]);
            row[j] = smaller(above[j - 1] + differ, smaller(above[j], row[j - 1]) + 1);
            if (i > 1 && j > 1 && plain(a[i - 1]) == plain(b[j - 2]) && plain(a[i - 2]) == plain(b[j - 1])) {
                row[j] = smaller(row[j], rows[(i + 1) % 3][j - 2] + 1);
            }
        }
    }
    return rows[a_size % 3][b_size];
}

void text_guess_offer(struct text_guess *guess, const char *name)
{
    size_t word_size = strlen(guess->word);
    size_t name_size = strlen(name);
    if (word_size > NAME_BYTES_MAX || name_size > NAME_BYTES_MAX) {
        return;
    }
    unsigned edits = edits_between(guess->word, word_size, name, name_size);
    size_t shorter = word_size < name_size ? word_size : name_size;
    if (edits <= (shorter + 1) / 3 && (guess->name == NULL || edits < guess->edits)) {
        guess->name = name;
        guess->edits = edits;
    }
}
