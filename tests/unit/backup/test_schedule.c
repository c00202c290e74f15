/* test_schedule.c: when backups are due, expired and overdue. */
#include "backup/schedule.h"
#include "test.h"

enum { HOUR = 3600, DAY = 24 * HOUR, MIDNIGHT = 20000 * DAY, NIGHT = MIDNIGHT + 2 * HOUR };

static bak_schedule nightly = {
    .every_s = DAY, .offset_s = 2 * HOUR, .keep_s = 7 * DAY, .set_s = MIDNIGHT
};

static int64_t due(int64_t tried_s, uint32_t failures, int64_t now_s)
{
    bak_record record = { .tried_s = tried_s, .failures = failures };
    return bak_due(&(struct bak_plan){ &nightly, &record }, now_s);
}

Test(backup_schedule, one_is_due_at_once_and_then_each_night)
{
    cr_assert_eq(due(0, 0, MIDNIGHT), MIDNIGHT);
    cr_assert_eq(due(MIDNIGHT, 0, MIDNIGHT), NIGHT);
    cr_assert_eq(due(NIGHT, 0, NIGHT), NIGHT + DAY);
    cr_assert_eq(due(NIGHT, 0, NIGHT - 5), NIGHT + DAY, "the next machine's clock is behind");
    cr_assert_eq(due(NIGHT + 400 * DAY, 0, NIGHT), NIGHT, "a wrong clock must not stop them");
}

Test(backup_schedule, an_extra_one_is_due_until_it_has_begun)
{
    bak_schedule asked = nightly;
    bak_record record = { .tried_s = NIGHT };
    asked.extra = 1;
    cr_assert_eq(bak_due(&(struct bak_plan){ &asked, &record }, NIGHT + HOUR), NIGHT + HOUR);
    record.extra = 1;
    cr_assert_eq(bak_due(&(struct bak_plan){ &asked, &record }, NIGHT + HOUR), NIGHT + DAY);
}

Test(backup_schedule, missed_nights_are_made_up_for_once)
{
    int64_t back = NIGHT + 5 * DAY + HOUR;
    cr_assert_leq(due(NIGHT, 0, back), back);
    cr_assert_eq(due(back, 0, back), NIGHT + 6 * DAY);
}

Test(backup_schedule, a_failure_is_repeated_ever_more_slowly)
{
    cr_assert_eq(due(NIGHT, 1, NIGHT), NIGHT + 60);
    cr_assert_eq(due(NIGHT, 3, NIGHT), NIGHT + 240);
    cr_assert_eq(due(NIGHT, 1000, NIGHT), NIGHT + 128 * 60);
    cr_assert_eq(due(NIGHT - 10, 1000, NIGHT - 10), NIGHT);
}

Test(backup_schedule, only_what_is_old_and_spare_expires)
{
    int64_t begun[10];
    for (int i = 0; i < 10; i++)
        begun[i] = NIGHT + i * DAY;
    cr_assert_eq(bak_expired(&nightly, begun, 0), 0);
    cr_assert_eq(bak_expired(&nightly, begun, 8), 0);
    cr_assert_eq(bak_expired(&nightly, begun, 10), 2);
    begun[9] += 400 * DAY;
    cr_assert_eq(bak_expired(&nightly, begun, 10), 2, "after a long pause");
    cr_assert_eq(bak_expired(&(bak_schedule){ .every_s = DAY, .keep_s = 1 }, begun, 10), 9,
                 "the last good one stays");
    for (int i = 0; i < 10; i++)
        begun[i] = NIGHT + i * HOUR;
    cr_assert_eq(bak_expired(&nightly, begun, 10), 0, "many in one day push none out");
}

Test(backup_schedule, people_are_warned_half_a_period_late)
{
    bak_record record = { 0 };
    struct bak_plan plan = { &nightly, &record };
    cr_assert(!bak_is_overdue(&plan, MIDNIGHT + 36 * HOUR));
    cr_assert(bak_is_overdue(&plan, MIDNIGHT + 37 * HOUR), "there never was one");
    record.good_s = NIGHT;
    cr_assert(!bak_is_overdue(&plan, NIGHT + 36 * HOUR));
    cr_assert(bak_is_overdue(&plan, NIGHT + 37 * HOUR));
    cr_assert(bak_is_overdue(&plan, NIGHT - 40 * DAY), "a wrong clock must not silence it");
}
