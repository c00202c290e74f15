/* tablet/put.h: writes of many single cells with their own timestamps, as a layer with MVCC makes
 * them. Each tabletserver gets its cells as one byte string (WriteRun of tablet.proto). Whatever
 * that call does not write is written by MutateRows, so the results are the same on any Bigtable
 * service. */
#ifndef TABLET_PUT_H
#define TABLET_PUT_H

#include "tablet/tablet.h"

struct tab_put_cell {
    struct base_bytes row, qualifier, value;
    int64_t timestamp_us;
};
struct tab_put { /* all borrowed */
    struct base_bytes table, family;
    /* In any order. They cost least if their rows ascend and their qualifiers are empty. */
    const struct tab_put_cell *cells;
    size_t count;
    bool reserve; /* see TAB_PROFILE_RESERVE */
};
/* As tab_mutate_rows with one entry for each cell. After a failure any of the cells may have been
 * written. */
struct base_status tab_put_cells(struct tab_client *client, const struct tab_put *put,
                                 ch_time deadline) CH_WAITS BASE_MUST_CHECK;

#endif
