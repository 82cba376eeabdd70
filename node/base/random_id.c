/* See random_id.h. */
#include "node/base/random_id.h"

#include <sys/random.h>

#include "common/assert.h"

uint64_t random_id(void)
{
    uint64_t id = 0;
    while (id == 0) {
        ssize_t size = getrandom(&id, sizeof id, 0);
        LOCKSTEP_ASSERT(size == (ssize_t)sizeof id); /* so few bytes are never interrupted */
    }
    return id;
}
