/* A seccomp filter as in the profile of a container. */
#ifndef LOCKSTEP_TESTS_FEATURES_RING_DENY_FILTER_H
#define LOCKSTEP_TESTS_FEATURES_RING_DENY_FILTER_H

#include <stdbool.h>

/* From now on, io_uring fails with EPERM in this thread and its children, or `kills` the process.
 * @return false with errno. */
bool deny_io_uring(bool kills);

#endif
