/* hedge.c: see hedge.h. */
#include "hedge.h"

#include <string.h>
#include <sys/param.h>

#include "blk_int.h"

enum { COST_LOST = 100, COST_WON = 20, SORT_EVERY = 32 }; /* in reads */

ch_time blk__hedge_after(const struct blk__hedge *hedge)
{
    return hedge->after ? hedge->after : BLK_HEDGE_MS_FIRST * CH_MS;
}

bool blk__hedge_take(struct blk__hedge *hedge)
{
    if (hedge->debt + COST_LOST > BLK_HEDGE_BURST * COST_LOST)
        return false;
    hedge->debt += COST_LOST;
    return true;
}

void blk__hedge_note(struct blk__hedge *hedge, ch_time took, bool won)
{
    uint32_t earned = 1 + (won ? COST_LOST - COST_WON : 0);
    hedge->debt -= MIN(hedge->debt, earned);
    hedge->took[hedge->reads++ % BLK_HEDGE_SAMPLES] = took;
    if (hedge->reads % SORT_EVERY != 0)
        return;
    uint64_t sorted[BLK_HEDGE_SAMPLES];
    size_t count = MIN(hedge->reads, BLK_HEDGE_SAMPLES);
    memcpy(sorted, hedge->took, sizeof sorted);
    ch_time p95 = (ch_time)blk__reached_by(sorted, count, count - count * 95 / 100);
    hedge->after = MAX(p95, BLK_HEDGE_MS_MIN * CH_MS);
}
