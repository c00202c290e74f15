/* tablet_double_versions.h: the tablet double's optional mode in which it takes horizons. It uses
 * all the freedom of tablet/versions.h and tablet/snapshot.h at once: it drops what died before a
 * horizon, and most reads leave out every tombstone that they may. */
#ifndef TESTS_TABLET_DOUBLE_VERSIONS_H
#define TESTS_TABLET_DOUBLE_VERSIONS_H

#include "tablet/snapshot.h"
#include "tablet_double.h"

/* The greatest times that a prefix was told, and the last call's `lasting`. */
struct versions_told {
    struct versions_told *next;
    struct base_bytes prefix;
    int64_t floor_us, horizon_us;
    bool lasting;
    uint64_t calls;
    /* Tests set these two. */
    bool hangs;             /* calls time out, and have no effect */
    uint64_t overdue_bytes; /* that calls report */
};

struct versions {
    bool on; /* else the double is a plain Bigtable service */
    uint64_t tombstones_left_out;
    struct versions_told *told;
    struct base_arena arena;
};

struct versions *tablet_double_versions(struct tablet_double *tablet);
/* Of the key's prefix. Never NULL. */
struct versions_told *versions_told(struct versions *versions, struct base_bytes key);

/* ---- for tablet_double.c ---- */

struct store_table;
void versions_collect(struct versions_told *told, struct store_table *table,
                      const struct tab_horizon *horizon, struct tab_collected *collected);
struct base_status versions_read(struct versions *versions, struct tab_client *client,
                                 const struct tab_snapshot_read *read, ch_time deadline,
                                 tab_row_fn *fn, void *self) CH_WAITS;

#endif
