/* usage.h: what other processes use during an interval: CPU time, context switches, and on request
 * system calls and sends on sockets. Those two come from the kernel's tracepoints, which need root
 * and make every system call slower. */
#ifndef BENCH_USAGE_H
#define BENCH_USAGE_H

#include "common.h"

/* Begins the interval. `pids` has numbers with commas between them. The result is in the arena. */
struct usage *usage_begin(struct base_arena *arena, const char *pids, bool traced);
/* Ends it, and prints the JSON members "begin_us", "end_us" (of the wall clock) and "processes".
 * A process that has exited has a negative "cpu_s". A count that is not known is left out. */
void usage_end(struct usage *usage);

#endif
