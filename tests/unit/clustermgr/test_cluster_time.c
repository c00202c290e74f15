/* test_cluster_time.c: a minority of wrong clocks never moves the cluster's time. Without a
 * majority the cluster serves all the same, and deletions wait. */
#include <string.h>

#include "master/cluster_time.h"
#include "test.h"

/* Times in these tests are seconds from the true time. */
enum { MINUTE = 60, HOUR = 3600, DAY = 86400, TRUE_S = 1800000000, NONE = -TRUE_S };

static struct {
    struct clu_time time;
    size_t machines;
    int64_t stored_s, carried_s, leading_s;
} t;

static int64_t us(int64_t seconds)
{
    return (TRUE_S + seconds) * CLU_SECOND_US;
}

static void lead(size_t machines, int64_t stored_s, int64_t carried_s)
{
    memset(&t, 0, sizeof(t));
    t.machines = machines;
    t.stored_s = stored_s;
    t.carried_s = carried_s;
}

static int64_t decide(const int64_t *seconds, size_t count)
{
    int64_t clocks[8], carried = us(t.carried_s);

    for (size_t i = 0; i < count; i++)
        clocks[i] = us(seconds[i]);
    clu_time_decide(&t.time,
                    &(struct clu_clocks){ t.machines, clocks, &carried, count, t.carried_s != NONE,
                                          us(t.stored_s), t.leading_s * CLU_SECOND_US });
    return t.time.time / CLU_SECOND_US - TRUE_S;
}
#define HEAR(...) \
    decide((int64_t[]){ __VA_ARGS__ }, sizeof((int64_t[]){ __VA_ARGS__ }) / sizeof(int64_t))

static int64_t trusted(void)
{
    return t.time.trusted / CLU_SECOND_US - TRUE_S;
}

Test(cluster_time, the_median_of_three_decides)
{
    lead(3, -30 * DAY, NONE);
    cr_assert_eq(HEAR(40 * DAY), NONE, "the first clock alone decides nothing");
    cr_assert_eq(HEAR(40 * DAY, 0), NONE);
    cr_assert_eq(HEAR(40 * DAY, 0, 20), 20);
    cr_assert_eq(trusted(), 20, "a majority needs no wait, however long the gap");
    cr_assert_eq(HEAR(-40 * DAY, 0, 20), 0);
    cr_assert_eq(HEAR(0, 2 * HOUR, 2 * HOUR), 2 * HOUR);
    cr_assert_eq(trusted(), 2 * HOUR);
}

Test(cluster_time, half_of_the_clocks_do_not_move_it)
{
    lead(4, NONE, NONE);
    cr_assert_eq(HEAR(0, 0, 0), 0);
    cr_assert_eq(HEAR(0, 0, DAY, DAY), 0);
    cr_assert_eq(HEAR(0, 0, -DAY, -DAY), 0);
    cr_assert_eq(HEAR(DAY, DAY), 0, "the others are down");
    lead(2, NONE, NONE);
    cr_assert_eq(HEAR(0, 0), 0);
    cr_assert_eq(HEAR(0, DAY), 0);
    cr_assert_eq(HEAR(0, -DAY), 0);
}

Test(cluster_time, a_new_leader_takes_over_the_time_that_the_agents_carry)
{
    lead(3, -MINUTE, 0);
    cr_assert_eq(HEAR(-40 * DAY), 0);
    cr_assert_eq(HEAR(-40 * DAY, 5), 0);
    cr_assert(t.time.confirmed);
}

Test(cluster_time, without_a_majority_it_guesses_and_deletions_wait)
{
    lead(3, -DAY, NONE);
    t.leading_s = 15;
    cr_assert_eq(HEAR(40 * DAY), 40 * DAY);
    cr_assert_eq(trusted(), -DAY);
    cr_assert_eq(HEAR(40 * DAY, 0), 0);
    cr_assert_eq(HEAR(-40 * DAY, 0), 0, "a clock before the stored time is the wrong one");
    cr_assert(!t.time.confirmed && trusted() == -DAY);
    cr_assert_eq(HEAR(-40 * DAY, 0, 0), 0);
    cr_assert(t.time.confirmed && trusted() == 0);
}

Test(cluster_time, one_machine_follows_its_clock_and_deletions_wait_after_a_step)
{
    lead(1, NONE, NONE);
    cr_assert_eq(HEAR(0), 0);
    cr_assert_eq(trusted(), 0, "a new cluster never waits");
    cr_assert_eq(HEAR(50 * MINUTE), 50 * MINUTE);
    cr_assert_eq(trusted(), 50 * MINUTE);
    cr_assert_eq(HEAR(40 * DAY), 40 * DAY);
    cr_assert_eq(trusted(), 50 * MINUTE);
    cr_assert_eq(HEAR(0), 0);
    cr_assert(trusted() == 0 && !t.time.doubted, "NTP has corrected the clock");

    HEAR(DAY);
    t.leading_s = 14 * MINUTE;
    HEAR(3 * DAY); /* a second step has a wait of its own */
    t.leading_s = 29 * MINUTE - 1;
    HEAR(3 * DAY);
    cr_assert_eq(trusted(), 0);
    t.leading_s++;
    HEAR(3 * DAY);
    cr_assert_eq(trusted(), 3 * DAY);
}

Test(cluster_time, a_start_after_a_long_gap_waits_too)
{
    lead(1, -30 * MINUTE, NONE);
    cr_assert(HEAR(0) == 0 && trusted() == 0);
    lead(2, -DAY, NONE);
    cr_assert(HEAR(0, 0) == 0 && trusted() == -DAY);
    t.leading_s = 15 * MINUTE;
    cr_assert(HEAR(0, 0) == 0 && trusted() == 0);
}
