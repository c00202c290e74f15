/* fuzz_sim.h: the main program of a fuzzer whose parser reads files through an env. Its rounds run
 * on a fiber, with a simulated disk. */
#ifndef TESTS_FUZZ_SIM_H
#define TESTS_FUZZ_SIM_H

#include "chassis/sim.h"
#include "fuzz.h"

static struct {
    int argc;
    char **argv;
    bool (*round)(void);
} fuzz_sim;

static inline bool fuzz_sim_round(void)
{
    CH_FIBER_ENTRY();
    ch_yield(); /* The simulator ends a fiber that holds the loop for long. */
    return fuzz_sim.round();
}

static inline void fuzz_sim_fiber(void *unused)
{
    fuzz_main(fuzz_sim.argc, fuzz_sim.argv, fuzz_sim_round);
}

static inline int fuzz_sim_main(int argc, char **argv, bool (*round)(void))
{
    fuzz_sim = (typeof(fuzz_sim)){ argc, argv, round };
    struct ch_sim *sim = ch_sim_new(1);
    ch_sim_do(sim, fuzz_sim_fiber, NULL, CH_NEVER);
    ch_sim_free(sim);
    return 0;
}

#endif
