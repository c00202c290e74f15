/* fuzz_sim.h: the main program of a fuzzer whose parser reads files through an env. Its rounds run
 * on a fiber, with a simulated disk. */
#ifndef TESTS_FUZZ_SIM_H
#define TESTS_FUZZ_SIM_H

#include "chassis/sim.h"
#include "fuzz.h"

struct fuzz_sim {
    int argc;
    char **argv;
    bool (*round)(void);
};

static inline void fuzz_sim_fiber(void *arg)
{
    const struct fuzz_sim *run = arg;
    fuzz_main(run->argc, run->argv, run->round);
}

static inline int fuzz_sim_main(int argc, char **argv, bool (*round)(void))
{
    struct fuzz_sim run = { argc, argv, round };
    struct ch_sim *sim = ch_sim_new(1);
    ch_sim_do(sim, fuzz_sim_fiber, &run, CH_NEVER);
    ch_sim_free(sim);
    return 0;
}

#endif
