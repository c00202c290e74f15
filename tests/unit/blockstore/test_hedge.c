/* Hedges must cut the slowest reads short, and must not add load where all reads are slow. */
#include "client/hedge.h"
#include "test.h"

Test(hedge, follows_the_95th_percentile_down_to_a_floor)
{
    struct blk__hedge hedge = { 0 };
    for (int i = 0; i < BLK_HEDGE_SAMPLES; i++)
        blk__hedge_note(&hedge, i * 37 % BLK_HEDGE_SAMPLES * CH_MS, false);
    cr_assert_eq(blk__hedge_after(&hedge), 121 * CH_MS);
    for (int i = 0; i < BLK_HEDGE_SAMPLES; i++)
        blk__hedge_note(&hedge, 100 * CH_US, false);
    cr_assert_eq(blk__hedge_after(&hedge), BLK_HEDGE_MS_MIN * CH_MS);
}

static int percent_hedged(bool win)
{
    struct blk__hedge hedge = { 0 };
    int hedges = 0;
    for (int i = 0; i < 10000; i++) {
        bool taken = blk__hedge_take(&hedge);
        hedges += taken;
        blk__hedge_note(&hedge, CH_S, taken && win);
    }
    return hedges / 100;
}

Test(hedge, keeps_its_budget_when_every_read_is_late)
{
    cr_assert_eq(percent_hedged(true), 5);
    cr_assert_eq(percent_hedged(false), 1);
}
