/* cluster_time.h: decides the cluster's time from the machines' clocks. It is a pure function;
 * clocks.c gathers its inputs.
 *
 * 1. The time is confirmed when more than half of all machines' clocks agree within a minute.
 * 2. A confirmed time is the median of the clocks. A machine that is not heard votes for the time
 *    as it is, and so does one more voter when the number of machines is even. So half of the
 *    clocks, or fewer, cannot move it.
 * 3. A new leader takes over the confirmed time that the agents carry. After a start of the whole
 *    cluster nobody carries one. Without a majority, the leader then waits for more clocks, and at
 *    last guesses, because the cluster must serve: it takes the earliest clock that is not before
 *    the stored time.
 * 4. Deletions go by the trusted time. It follows the time, but for a step forward of over an hour
 *    that no majority of three machines or more confirms. It follows that one after 15 minutes.
 *
 * Every time here is in microseconds, and is an offset from the leader's ch_boot_us, so that it
 * stays the same while the clocks run. */
#ifndef CLU_CLUSTER_TIME_H
#define CLU_CLUSTER_TIME_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

static const int64_t CLU_SECOND_US = 1000000, CLU_SKEW_US = 60000000, CLU_STEP_US = 3600000000,
                     CLU_DELETIONS_WAIT_US = 900000000;

struct clu_clocks {
    size_t machines;
    int64_t *clocks, *carried; /* of the machines that are heard; the function sorts both */
    size_t clock_count, carried_count;
    int64_t stored;     /* the trusted time that a leader last stored; 0: none */
    int64_t leading_us; /* for how long this leader has led */
};

/* A new leader begins with zeros. */
struct clu_time {
    int64_t time; /* 0: not decided */
    int64_t trusted;
    bool confirmed;
    /* While `trusted` is behind: the time whose step waits, and `leading_us` at the wait's end. */
    int64_t doubted, doubted_until_us;
};

/* Sorts the values. 0: there are none. */
int64_t clu_time_median(int64_t *values, size_t count);
void clu_time_decide(struct clu_time *time, const struct clu_clocks *clocks);

#endif
