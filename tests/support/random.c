/* See random.h. */
#include "tests/support/random.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>

uint64_t random_begin(int argc, char **argv)
{
    uint64_t seed = 0;
    if (argc > 1) {
        seed = strtoull(argv[1], NULL, 10);
    } else if (getrandom(&seed, sizeof(seed), 0) != (ssize_t)sizeof(seed)) {
        seed = 1;
    }
    (void)printf("seed %" PRIu64 "; the same run again: %s %" PRIu64 "\n", seed, argv[0], seed);
    return seed;
}

uint64_t random_bits(uint64_t *random)
{
    uint64_t x = *random += 0x9e3779b97f4a7c15ULL;
    x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9ULL;
    x = (x ^ x >> 27) * 0x94d049bb133111ebULL;
    return x ^ x >> 31;
}

uint64_t simulated_random(uint64_t *random, uint64_t below)
{
    return below == 0 ? 0 : random_bits(random) % below;
}
