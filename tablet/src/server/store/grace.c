/* grace.c: see grace.h. */
#include "grace.h"

#include "engine/tidy.h"

static const ch_time PERIOD = TAB_GRACE_PERIOD_S * CH_S;
static_assert(2 * TAB_GRACE_PERIOD_S < TAB_TIDY_S,
              "a file that is deleted unread, because it has expired, has no spared cell");

void tab_grace_note(struct tab_grace *grace, uint64_t seq, ch_time now)
{
    BASE_ASSERT(seq > 0);
    if (now < grace->newer.end)
        return;
    grace->older = grace->newer;
    grace->newer = (struct tab_grace_period){ .first_seq = seq, .end = now + PERIOD };
}

uint64_t tab_grace_from_seq(const struct tab_grace *grace, ch_time now)
{
    if (grace->older.first_seq && now < grace->older.end + PERIOD)
        return grace->older.first_seq;
    return now < grace->newer.end + PERIOD ? grace->newer.first_seq : 0;
}
