/* record.h: how a tablet records its changes (ADR 0025).
 *
 * Invariants:
 * 1. A change is in the log record of its write. So both happen, or neither.
 * 2. Times ascend in the order of the log. Every change up to the tablet's `changes_us` is applied.
 * 3. `changes_us` moves only by a log record, and the tablet's record in METADATA keeps it. So no
 *    later server gives a change such a time, whatever its clock says. */
#ifndef TAB_CHANGE_RECORD_H
#define TAB_CHANGE_RECORD_H

#include "server/store/tablet.h"

/* Adds a change for each row to an edit that enters the log now. An empty edit becomes a mark,
 * which only moves the time. */
void tab_changes_stamp(struct tab_tablet *tablet, struct tab_edit *edit);
/* The tables of a materialized view record no changes, and use the numbers of their batches as
 * times. So invariant 3 fences off old batches. ABORTED: this write belongs to one. */
struct base_status tab_changes_fence(struct tab_tablet *tablet,
                                     struct tab_write *write) BASE_MUST_CHECK;
/* `value` is a note, or the entries before `key` in its log record, which holds them only once. */
void tab_changes_apply(struct tab_tablet *tablet, struct base_bytes key, struct base_bytes value);
/* Whether a change deletes versions, and so may show older ones that a rule has made garbage. */
bool tab_change_uncovers(const struct tab_schema *schema, struct base_bytes change);
/* Moves `changes_us` to the present. OUT_OF_RANGE: the tablet is gone. */
struct base_status tab_changes_mark(struct tab_tablet *tablet,
                                    ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* The sources that may have changes from this time on. Memtables show their rows after them. */
struct tab_merge *tab_changes_open(const struct tab_tablet *tablet, int64_t from_us,
                                   struct tab_claim *claim);
/* Deletes the rows in [start, end) one by one, so that the stream names each. */
struct base_status tab_changes_drop_rows(struct tab_tablet *tablet, struct base_bytes start,
                                         struct base_bytes end,
                                         ch_time deadline) CH_WAITS BASE_MUST_CHECK;

#endif
