/* driver.h: what the two forms of fuzz_main, in seeded.c and guided.c, need of fuzz.c. */
#ifndef TESTS_FUZZ_DRIVER_H
#define TESTS_FUZZ_DRIVER_H

#include "fuzz.h"

extern struct fuzz_driver {
    /* While these bytes last, each random number is made from the next two. */
    struct base_bytes choices;
    /* Sees the argument of fuzz_damage and the result of fuzz_text. May be NULL. */
    bool (*replaces)(struct base_buf *input);
    size_t text_max;
    uint64_t round;
    size_t inputs; /* that this round has made so far */
} fuzz_driver;

/* Begins a round. */
void fuzz_seed(uint64_t seed, uint64_t round);
/* Runs rounds, and judges them as fuzz_main says. A few rounds are a replay, and are not judged. */
void fuzz_rounds(bool (*round)(void), uint64_t seed, uint64_t first, uint64_t rounds);

#endif
