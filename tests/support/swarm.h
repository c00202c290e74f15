/* swarm.h: many seeds, each in a process of its own, so that one that fails does not hide the next.
 * The sum of their probes shows that the swarm reached what it is for. */
#ifndef SWARM_H
#define SWARM_H

#include "chassis/sim.h"

/* Runs STRATA_JOBS seeds at a time. Names those that failed, and returns how many they are. With
 * STRATA_PROBES it prints the probes too. */
size_t swarm_run(uint64_t first, uint64_t count, void (*run)(uint64_t seed));
/* A seed calls this at its end. Outside of a swarm it does nothing. */
void swarm_keep_probes(const struct ch_sim *sim);
/* Whether a seed of the last swarm had the probe. */
bool swarm_reached(const char *probe);
/* Prints those of the probes that no seed of the last swarm had, and returns their number. */
size_t swarm_missed(const char *const *probes, size_t count);

#endif
