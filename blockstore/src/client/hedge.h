/* hedge.h: when a late read asks a second server. Pure. Source: The Tail at Scale (CACM 2013).
 *
 * A read is late at the 95th percentile of the last ones. Each read earns a little credit, and a
 * hedge spends it. At most 5 % of reads are hedged. That falls to 1 % when hedges do not win, as in
 * a cell whose servers are all overloaded. */
#ifndef BLK_HEDGE_H
#define BLK_HEDGE_H

#include "chassis/wait.h"

enum {
    BLK_HEDGE_SAMPLES = 128,
    BLK_HEDGE_MS_MIN = 10,    /* a healthy server may wait so long for a core */
    BLK_HEDGE_MS_FIRST = 100, /* until there are enough samples */
    BLK_HEDGE_BURST = 10,
};

/* Begins as zeros. */
struct blk__hedge {
    ch_time took[BLK_HEDGE_SAMPLES], after;
    uint64_t reads;
    uint32_t debt; /* in reads */
};

ch_time blk__hedge_after(const struct blk__hedge *hedge);
/* False: the budget is spent. */
bool blk__hedge_take(struct blk__hedge *hedge);
/* Notes a read that succeeded. `won`: it took a hedge, and the hedge was quicker. */
void blk__hedge_note(struct blk__hedge *hedge, ch_time took, bool won);

#endif
