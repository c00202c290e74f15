/* tablet/versions.h: lets compactions collect the old versions of a layer with MVCC (ADR 0050).
 *
 * The tables of TAB_OWN_INSTANCE are *versioned*. There, a row key's *prefix* ends with its first
 * zero byte, and a cell whose value is one zero byte is a *tombstone*. A version *dies* at the
 * timestamp of its column's next version, and a tombstone at its own. Rows without a prefix are
 * left alone. Whoever deletes a version by a mutation must delete all older ones too. */
#ifndef TABLET_VERSIONS_H
#define TABLET_VERSIONS_H

#include "tablet/tablet.h"

struct tab_horizon {
    struct base_bytes table, prefix;
    /* What died before the floor may move to files that later reads skip (tablet/snapshot.h). A
     * write below it is correct, but makes its tablet rewrite all those files. */
    int64_t floor_us;
    /* What died before the horizon may be destroyed, at any later time. So nobody may read before
     * it again, or write a version that died before it. */
    int64_t horizon_us;
    int64_t overdue_us; /* what died before it should be gone by now */
    bool lasting;       /* the prefix keeps its versions much longer than most others */
};
struct tab_collected {
    uint64_t rows; /* that have lost versions, with any prefix, and were not yet reported */
    uint64_t overdue_bytes; /* in tablets of which they take a large part */
};
/* Tells all servers of the prefix's rows, each within `timeout`. They keep it in memory, so repeat
 * it now and then. Adds to *collected, also after a failure. UNIMPLEMENTED: the caller must delete
 * old versions itself, because of the service or the table. */
struct base_status tab_set_horizon(struct tab_client *client, const struct tab_horizon *horizon,
                                   ch_time timeout,
                                   struct tab_collected *collected) CH_WAITS BASE_MUST_CHECK;

#endif
