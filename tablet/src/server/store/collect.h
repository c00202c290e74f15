/* collect.h: limits what a flush or a merge drops by the garbage rules, because it does not see all
 * of its tablet (ADR 0022). Nothing here waits.
 *
 * The files that it leaves out may pin garbage (engine/garbage.h). The memtables that it leaves out
 * have newer writes, of which two kinds matter. A deletion of newer versions may have made a cell
 * live that looks like garbage in the files. An addition may have gone to an aggregate that has
 * become garbage only since, and would be left as a part of it. While a memtable has such a write,
 * a rewrite applies the rules as of the time when the oldest of those memtables began. So it drops
 * only what was garbage before any write that it does not see. If the rules have changed since that
 * time, it drops no garbage. */
#ifndef TAB_COLLECT_H
#define TAB_COLLECT_H

#include "tablet.h"

/* The tablet has just applied these entries, up to its `written_seq`. */
void tab_collect_note_write(struct tab_tablet *tablet, struct base_bytes entries);
/* The time as of which a rewrite applies the rules, if it has so many of the oldest memtables. 0:
 * it must not apply them. */
int64_t tab_collect_time_us(const struct tab_tablet *tablet, size_t memtables, int64_t now_us);
/* Gives the job that time, and the files that may pin its garbage. It must have its own files. */
void tab_collect_limit(const struct tab_tablet *tablet, size_t memtables,
                       Strata__Tablet__V1__Rewrite *job, struct base_arena *arena);
/* Whether to flush before a merge. Otherwise the merge would drop no garbage, or would drop cells
 * that have reappeared. */
bool tab_collect_wants_flush(const struct tab_tablet *tablet);

#endif
