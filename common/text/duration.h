/* Durations as people write them: 500ms, 30s, 1m30s, 1d. */
#ifndef LOCKSTEP_COMMON_TEXT_DURATION_H
#define LOCKSTEP_COMMON_TEXT_DURATION_H

#include <stdbool.h>
#include <stdint.h>

/* Read whole numbers with the units d, h, m, s and ms, in upper or lower case, the greater unit first. A number without a
 * unit is rejected: some people read it as seconds, others as milliseconds.
 * @param ret_ms  UINT64_MAX if it is longer than that. */
bool text_duration(const char *text, uint64_t *ret_ms);

#endif
