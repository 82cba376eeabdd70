/* Pseudo-random numbers: all that follows from a seed is drawn from a state that the caller keeps. */
#ifndef LOCKSTEP_TESTS_SUPPORT_RANDOM_H
#define LOCKSTEP_TESTS_SUPPORT_RANDOM_H

#include <stdint.h>

/* The seed of the command line (`test_x 12345`), or a fresh one. Prints it. */
uint64_t random_begin(int argc, char **argv);
/* splitmix64. Any state is good, also 0. */
uint64_t random_bits(uint64_t *random);
/* @return a number below `below`; 0 if below is 0. */
uint64_t simulated_random(uint64_t *random, uint64_t below);

#endif
