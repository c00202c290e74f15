/* common.h: what the benchmarks share: flags, clocks, percentiles, and the floor of a disk. */
#ifndef BENCH_COMMON_H
#define BENCH_COMMON_H

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/types.h>

#include "chassis/env.h"
#include "chassis/metrics.h"

/* One of the pointers is set. A flag with `on` takes no value. */
struct bench_flag {
    const char *name; /* "--seconds"; NULL ends a list */
    long *number;
    double *real;
    const char **text;
    bool *on;
};
/* A word that is no flag goes to *word. False: a flag is unknown or lacks its value, or there is a
 * word and `word` is NULL. */
bool bench_flags(int argc, char **argv, const struct bench_flag *flags, const char **word);
/* Prints "usage: " and the text, and returns the exit value. */
int bench_usage(const char *text);
/* Ends the program with 1 when the status is a failure. */
void bench_must(struct base_status status);

/* By the real clock, so it works outside of an env too. */
double bench_now_s(void);
/* Of all threads of a process. Pid 0 is this one. */
double bench_cpu_s(pid_t pid);
size_t bench_heap_bytes(void);

/* Quantiles of a histogram of nanoseconds. */
double bench_us(const struct ch_histogram *ns, double quantile);
double bench_ms(const struct ch_histogram *ns, double quantile);
void bench_sort(double *values, size_t count); /* ascending */

/* Runs `fn` on so many fibers. Returns the seconds until the last one has ended. */
double bench_side_by_side(long fibers, ch_fiber_fn *fn, void *arg) CH_WAITS;

#endif
