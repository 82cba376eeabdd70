/* See api.h. */
#include "api.h"

#include <stdio.h>
#include <stdlib.h>

void api_expect(bool holds, const char *text, const char *file, int line)
{
    if (!holds) {
        (void)fprintf(stderr, "%s:%d: not so: %s (last error: %s)\n", file, line, text,
                      lockstep_error_message());
        exit(1);
    }
}

void api_expect_result(int expected, int result, const char *text, const char *file, int line)
{
    if (result != expected) {
        (void)fprintf(stderr, "%s:%d: %s instead of %s: %s\n%s\n", file, line,
                      lockstep_result_name(result), lockstep_result_name(expected), text,
                      lockstep_error_message());
        exit(1);
    }
}

struct lockstep_options api_options(const char *where, const char *owner)
{
    struct lockstep_options options;
    lockstep_options_init(&options);
    options.endpoints = where;
    options.owner = owner;
    return options;
}

struct lockstep_acquire_options api_wish(int64_t wait_ms)
{
    struct lockstep_acquire_options wish;
    lockstep_acquire_options_init(&wish);
    wish.wait_ms = wait_ms;
    return wish;
}
