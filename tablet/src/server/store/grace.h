/* grace.h: spares a tablet's newest writes from the rules on age, in an emulator.
 *
 * Google's service and emulator collect garbage in the background, so tests read back cells that
 * had expired when they were written. Other tests wait some seconds for that emulator to collect a
 * cell. So a write is spared for one to two periods, whatever its cells' timestamps are.
 *
 * Cells do not record when they were written, but their sequence numbers grow with time. So it is
 * enough to know the first number of the last two periods that had writes. Pure. */
#ifndef TAB_GRACE_H
#define TAB_GRACE_H

#include "chassis/wait.h"

enum { TAB_GRACE_PERIOD_S = 1 };

/* A zeroed struct spares nothing. */
struct tab_grace {
    struct tab_grace_period {
        uint64_t first_seq;
        ch_time end; /* Its writes are spared for one more period. */
    } older, newer;
};

/* A write whose first entry has this number has just become visible. */
void tab_grace_note(struct tab_grace *grace, uint64_t seq, ch_time now);
/* Entries from this number on are spared. 0: none is. */
uint64_t tab_grace_from_seq(const struct tab_grace *grace, ch_time now);

#endif
