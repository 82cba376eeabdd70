/* See duration.h. */
#include "common/text/duration.h"

#include <stddef.h>
#include <string.h>
#include <strings.h>

static const struct unit {
    const char *name;
    uint64_t ms;
} units[] = {{"d", 86400000}, {"h", 3600000}, {"m", 60000}, {"s", 1000}, {"ms", 1}};
enum { UNITS = sizeof units / sizeof units[0] };

/* value * factor + more, or UINT64_MAX. */
static uint64_t scaled_sum(uint64_t value, uint64_t factor, uint64_t more)
{
    return value > (UINT64_MAX - more) / factor ? UINT64_MAX : value * factor + more;
}

bool text_duration(const char *text, uint64_t *ret_ms)
{
    uint64_t ms = 0;
    size_t unit = 0; /* the first that may follow */
    do {
        uint64_t count = 0;
        size_t digits = strspn(text, "0123456789");
        for (size_t i = 0; i < digits; i++) {
            count = scaled_sum(count, 10, (uint64_t)(text[i] - '0'));
        }
        text += digits;
        size_t letters = strcspn(text, "0123456789");
        while (unit < UNITS && (strlen(units[unit].name) != letters || strncasecmp(units[unit].name, text, letters) != 0)) {
            unit++;
        }
        if (digits == 0 || unit == UNITS) {
            return false;
        }
        ms = scaled_sum(count, units[unit].ms, ms);
        text += letters;
        unit++;
    } while (*text != '\0');
    *ret_ms = ms;
    return true;
}
