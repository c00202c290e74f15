/* restores.h: the parts of test_restores.c. */
#ifndef CELL_RESTORES_H
#define CELL_RESTORES_H

#include "cell.h"
#include "txlayer/txlayer.h"

/* The rows of a database or a table, in key order. A table's row has one cell. */
struct rows {
    struct txn_row *all;
    size_t count;
};

/* What readers may see of a destination while it is being filled. */
struct expected {
    const char *database; /* This is the txlayer's name. It is NULL for a table. */
    const char *table;
    struct rows backup;
    /* A replacement shows either these rows or those of the backup. Otherwise this is NULL. */
    const struct rows *replaced;
    bool moves; /* The entities get another project, and so other values. */
    /* A reader has seen so many of the backup's first rows, so no later read may miss them. */
    size_t seen;
    bool is_complete; /* The restore has reported success. */
};

/* ---- restores_readers.c ---- */

/* These repeat a read until it succeeds. A database's notes and definitions are left out. */
struct rows rows_of_database(struct txn_client *txn, const char *database,
                             uint64_t timestamp) CH_WAITS;
struct rows rows_of_table(struct ds_api *api, const char *table) CH_WAITS;
/* Makes one read of a random kind. If it succeeds, its result MUST be one that is expected. */
void read_and_check(struct ds_api *api, struct txn_client *txn, struct expected *expected) CH_WAITS;
/* The destination MUST have exactly the backup's rows. */
void check_whole(struct ds_api *api, struct txn_client *txn,
                 const struct expected *expected) CH_WAITS;

#endif
