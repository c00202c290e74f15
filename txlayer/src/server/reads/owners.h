/* owners.h: what a scan needs to know besides the data table: which keys were written lately, and
 * which rows the table may lack. In an unsharded database this member's memory has both. In a
 * sharded one all owners are asked (SPREAD.md, S5 and S6). Places and keys are full keys. */
#ifndef TXLAYER_OWNERS_H
#define TXLAYER_OWNERS_H

#include "server/lanes.h"

struct txn__owners {
    struct txn__lead *lead;
    struct txn__lane *lane; /* NULL: the database was unsharded when the scan began */
    const Strata__Txlayer__V1__ScanRequest *request;
    uint64_t timestamp;
    ch_time deadline;
};

/* The owners cannot tell what was written before this timestamp. */
uint64_t txn__owners_floor(const struct txn__owners *owners);
/* Makes a stretch true at the scan's timestamp, by adding the keys that may have been written in
 * between. It shortens the stretch, perhaps to nothing, where they are too many or not known. */
struct base_status txn__owners_update(const struct txn__owners *owners, struct base_arena *arena,
                                      struct txn__stretch *stretch) CH_WAITS BASE_MUST_CHECK;
/* Sets the `memory` and `recent` of a part that is to give `limit` rows, and may shorten the part.
 * Call it before reading the table, or a row that is applied in between would be in neither place.
 * With `keys`, only their rows count, and those keys remain that must be read from the table. */
struct base_status txn__owners_rows(const struct txn__owners *owners, size_t limit,
                                    struct txn__keys *keys,
                                    struct txn__part *part) CH_WAITS BASE_MUST_CHECK;

#endif
