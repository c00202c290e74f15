/* ranges.h: finds and drops the rows of whole ranges of the data table. */
#ifndef TXLAYER_RANGES_H
#define TXLAYER_RANGES_H

#include "tables.h"

struct txn__row_range {
    struct base_bytes from, to; /* row keys */
};
/* Drops a prefix within the ranges: the shortest one of their first row that is no tombstone.
 * *dropped false: they have no such row, which takes one read to find out. */
struct base_status txn__data_drop_first(struct txn__tables *tables,
                                        const struct txn__row_range *ranges, size_t count,
                                        ch_time deadline, bool *dropped) CH_WAITS BASE_MUST_CHECK;

#endif
