/* test_ballast.c: a ballast is given up when the disk is full, but never all of it to a program
 * that keeps writing. It is taken only where that cannot cause a refusal of new data. */
#include "clustermgr/ballast.h"
#include "test.h"

enum { LARGE = 1000000, SMALL = 1000, WHOLE = 1024 }; /* all sizes are in MiB */

static struct clu_ballast_plan plan(uint64_t total, uint64_t before, uint64_t available,
                                    uint64_t held)
{
    struct clu_ballast_disk disk = { total << 20, available << 20, before << 20, held << 20 };
    struct clu_ballast_plan made = clu_ballast_plan(&disk, (uint64_t)WHOLE << 20);

    return (struct clu_ballast_plan){ made.size >> 20, made.lacks >> 20 };
}

static uint64_t at_start(uint64_t total, uint64_t available, uint64_t held)
{
    struct clu_ballast_disk disk = { total << 20, available << 20, 0, held << 20 };

    return clu_ballast_plan_start(&disk) >> 20;
}

Test(ballast, is_taken_only_if_the_reserve_stays_free)
{
    cr_assert_eq(plan(LARGE, 3072, 3072, 0).size, WHOLE);
    cr_assert_eq(plan(LARGE, 3000, 3000, 0).size, 0);
    cr_assert_eq(plan(LARGE, 3000, 3000, 0).lacks, 72);
    cr_assert_eq(plan(SMALL, 270, 270, 0).size, 120);
    cr_assert_eq(plan(SMALL, 209, 209, 60).size, 60);
}

Test(ballast, stays_while_blockservers_can_write)
{
    cr_assert_eq(plan(LARGE, 200, 200, WHOLE).size, WHOLE);
    cr_assert_eq(plan(LARGE, 200, 200, WHOLE).lacks, 0);
}

Test(ballast, a_running_machine_gives_up_half_when_the_filling_has_ended)
{
    cr_assert_eq(plan(LARGE, 500, 0, WHOLE).size, WHOLE);
    cr_assert_eq(plan(LARGE, 0, 0, WHOLE).size, WHOLE / 2);
    cr_assert_eq(plan(LARGE, 128, 128, WHOLE).size, WHOLE / 2);
    cr_assert_eq(plan(LARGE, 0, 0, WHOLE / 2).size, WHOLE / 2);
    cr_assert_eq(plan(LARGE, 0, 0, 0).size, 0);
}

Test(ballast, a_start_gives_up_all_that_new_data_cannot_take)
{
    cr_assert_eq(at_start(LARGE, 0, WHOLE), 0);
    cr_assert_eq(at_start(LARGE, 400, WHOLE / 2), 0);
    cr_assert_eq(at_start(LARGE, 600, WHOLE), WHOLE);
    cr_assert_eq(at_start(SMALL, 0, 120), 0);
    cr_assert_eq(at_start(SMALL, 90, 120), 90);
}
