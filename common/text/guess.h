/* Finds the name that a misspelt word was meant to be, for "did you mean". */
#ifndef LOCKSTEP_COMMON_TEXT_GUESS_H
#define LOCKSTEP_COMMON_TEXT_GUESS_H

/* Begin with {.word = …}, offer every name, then read `name`. */
struct text_guess {
    const char *word;
    const char *name; /* the closest so far; NULL if none is close */
    unsigned edits;   /* between the two */
};

/* Names of more than 63 bytes are never close. Case does not matter, and "_" equals "-". */
void text_guess_offer(struct text_guess *guess, const char *name);

#endif
