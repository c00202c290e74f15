/* cluster_time.c: see cluster_time.h. */
#include "cluster_time.h"

#include <stdlib.h>

/* How long a leader waits for more clocks: when it has heard half of them, and when fewer. */
enum { WAIT_S = 3, WAIT_FEW_S = 15 };

static int by_value(const void *a, const void *b)
{
    int64_t left = *(const int64_t *)a, right = *(const int64_t *)b;

    return (left > right) - (left < right);
}

int64_t clu_time_median(int64_t *values, size_t count)
{
    if (count == 0)
        return 0;
    qsort(values, count, sizeof(*values), by_value);
    return values[(count - 1) / 2];
}

static bool majority_agrees(const struct clu_clocks *in, int64_t time)
{
    size_t agreeing = 0;

    for (size_t i = 0; i < in->clock_count; i++)
        agreeing += llabs(in->clocks[i] - time) <= CLU_SKEW_US;
    return agreeing > in->machines / 2;
}

/* Rule 2. The time moves only as far as more than half of the voters are on one side of it. */
static int64_t vote(const struct clu_clocks *in, int64_t time)
{
    size_t half = in->machines / 2;

    if (in->clock_count <= half)
        return time;
    int64_t at_least = in->clocks[in->clock_count - 1 - half], at_most = in->clocks[half];

    return time < at_least ? at_least : time > at_most ? at_most : time;
}

/* Rule 3. 0: wait for more clocks. */
static int64_t guess(const struct clu_clocks *in, int64_t median)
{
    int64_t wait_s = 2 * in->clock_count >= in->machines ? WAIT_S : WAIT_FEW_S;

    if (in->clock_count < in->machines && in->leading_us < wait_s * CLU_SECOND_US)
        return 0;
    if (in->clock_count != 2)
        return median;
    return in->stored && in->clocks[0] < in->stored - CLU_SKEW_US ? in->clocks[1] : in->clocks[0];
}

/* Rule 4. */
static void trust(struct clu_time *t, const struct clu_clocks *in)
{
    bool sure = in->machines >= 3 && majority_agrees(in, t->time);

    if (t->trusted == 0)
        t->trusted = in->stored ? in->stored : t->time;
    if (!sure && t->time - t->trusted > CLU_STEP_US) {
        if (t->doubted == 0 || t->time - t->doubted > CLU_STEP_US) {
            t->doubted = t->time;
            t->doubted_until_us = in->leading_us + CLU_DELETIONS_WAIT_US;
        }
        if (in->leading_us < t->doubted_until_us)
            return;
    }
    t->trusted = t->time;
    t->doubted = t->doubted_until_us = 0;
}

void clu_time_decide(struct clu_time *time, const struct clu_clocks *clocks)
{
    int64_t median = clu_time_median(clocks->clocks, clocks->clock_count);
    int64_t carried = clu_time_median(clocks->carried, clocks->carried_count);

    if (!time->confirmed) {
        int64_t first = majority_agrees(clocks, median) ? median : carried;
        int64_t guessed = first ? first : guess(clocks, median);

        time->confirmed = first != 0;
        time->time = guessed ? guessed : time->time;
    }
    if (time->confirmed)
        time->time = vote(clocks, time->time);
    if (time->time)
        trust(time, clocks);
}
