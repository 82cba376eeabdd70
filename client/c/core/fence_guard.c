/* lockstep_guard(): what the scripts of guards/ do in a database, for data inside one process. */
#include <inttypes.h>

#include "client/c/core/options.h"
#include "client/c/core/result.h"

int lockstep_guard(const char *key, uint64_t fence, uint64_t *greatest_fence)
{
    struct proto_bytes valid_key;
    int result = options_key(key, &valid_key);
    if (result != LOCKSTEP_OK) {
        return result;
    }
    if (fence == 0) {
        return result_set(LOCKSTEP_INVALID, "fence is 0; allowed: the number from lockstep_lock_fence()");
    }
    if (fence < *greatest_fence) {
        return result_set(LOCKSTEP_STALE_FENCE, "stale fence %" PRIu64 ": a later holder of \"%s\" has fence %" PRIu64,
                          fence, key, *greatest_fence);
    }
    *greatest_fence = fence;
    return result_set(LOCKSTEP_OK, "%s", "");
}
