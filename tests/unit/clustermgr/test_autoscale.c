/* Over simulated days a job must have its tasks before the rush, give them back afterwards, and
 * never leave its limits. Noise must not start and stop tasks, because each change costs clients
 * their connections. */
#include <stdio.h>

#include "master/autoscale.h"
#include "test.h"

enum { MINUTE = 60, HOUR = 60 * MINUTE, DAY = 24 * HOUR, LOOK = 10, FIRST_DAY = 20000 };

static const CLU_PB(Autoscale) limits = { .min = 2, .max = 10, .cpu_millis = 500 };
static struct clu_history history;
static struct clu_scale_view view = { &limits, &history, .tasks = 2, .room = 50, .settled = true };
static int now, changes, notes;
static char reason[256];

/* The load lasts until that second. Returns the number of tasks then. */
static uint32_t until(int end, uint64_t load)
{
    for (; now < end; now += LOOK) {
        struct base_arena arena = { 0 };
        struct clu_scale scale;

        view.wall_us = ((int64_t)FIRST_DAY * DAY + now) * 1000000;
        view.loads[now / LOOK % CLU_LOOKS] = load;
        scale = clu_autoscale(&view, &arena);
        if (scale.peak)
            clu_history_note(&history, scale.slot, scale.peak);
        notes += scale.peak > 0;
        changes += scale.tasks != view.tasks;
        view.tasks = scale.tasks;
        snprintf(reason, sizeof(reason), "%s", scale.reason);
        base_arena_free(&arena);
    }
    return view.tasks;
}

Test(autoscale, three_days)
{
    cr_assert_eq(until(9 * HOUR, 100), 2);
    cr_assert_eq(until(9 * HOUR + 30, 2900), 6, "the first rush is met within half a minute");
    cr_assert_str_eq(reason, "6 tasks (min 2, max 10) for a load of 2900m CPU now, at 500m a task");
    cr_assert_eq(until(12 * HOUR, 2900), 6);
    cr_assert_eq(until(12 * HOUR + 15 * MINUTE, 100), 6);
    cr_assert_eq(until(now + LOOK, 100), 5, "one at a time");
    cr_assert_eq(until(DAY + 8 * HOUR + 45 * MINUTE, 100), 2);
    cr_assert_eq(until(now + LOOK, 100), 6, "the second one is expected");
    cr_assert(strstr(reason, "2900m CPU at about this time yesterday"), "%s", reason);
    cr_assert_eq(until(DAY + 12 * HOUR, 100), 6);
    cr_assert_eq(until(now + MINUTE, 100), 2);
    changes = 0;
    until(3 * DAY, 100);
    cr_assert_eq(changes, 0, "a rush that did not come is not expected again");
}

Test(autoscale, spikes_and_a_small_load_write_nothing)
{
    while (now < DAY) {
        until(now + HOUR, 1000);
        until(now + 2 * LOOK, 9000);
    }
    cr_assert(changes == 0 && notes == 0);
}

Test(autoscale, a_load_that_swings_changes_the_job_once)
{
    while (now < 2 * DAY) {
        until(now + MINUTE, 2100);
        until(now + 9 * MINUTE, 700);
    }
    cr_assert_eq(changes, 1);
    cr_assert(notes <= 2 * CLU_SLOTS);
}

Test(autoscale, limits_hold_and_are_named)
{
    cr_assert_eq(until(HOUR, 99000), 10);
    cr_assert(strstr(reason, "its max allows no more"));
    view.room = 4;
    view.settled = false;
    cr_assert_eq(until(now + LOOK, 99000), 4);
    cr_assert(strstr(reason, "need more machines"));
    cr_assert_eq(until(3 * HOUR, 0), 4, "no task goes while another is unhealthy");
    view.room = 1;
    cr_assert_eq(until(now + LOOK, 0), 2);
}
