# Assertions, buffers, byte order, trees and pools. No I/O.
lockstep_library(lockstep_common PURE SOURCES assert.c buffer.c pool.c tree.c utf8.c)
# Apart from the others, because it needs threads.
lockstep_library(lockstep_forks SOURCES forks.c PRIVATE_LINK pthread)
