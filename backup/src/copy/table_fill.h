/* table_fill.h: a restore's work on one table, as queryapi/fill.h is for a database. The run owns
 * the table while the table's mark (tablet/mark.h) names the run. It checks the mark before each
 * page, and changes it only by compare-and-set. So a resume, an abandon or a cancellation that has
 * changed the mark fences the run. Each call waits out failovers. */
#ifndef BACKUP_TABLE_FILL_H
#define BACKUP_TABLE_FILL_H

#include "store/store.h"

/* The caller sets the fields before `own`, and zeroes the rest. */
struct bak__table_fill {
    struct qry_run *run;
    const struct bak_cell *cell;
    const bak_part *part;
    struct qry_work work;
    bool resume;
    struct {
        const char *mark;
        uint64_t table;
    } own;
    bool unmarks; /* it has tried to delete the mark, and may not know the outcome */
};

/* Creates the table, or takes it over. ALREADY_EXISTS: the table is not this restore's. */
struct base_status bak__table_begin(struct bak__table_fill *fill) CH_WAITS BASE_MUST_CHECK;
/* The items are struct txn_row. It writes the pages of a series in their order. `splits`: it first
 * tries to make the page's first row begin a tablet. Here and below, NOT_FOUND or CANCELLED: the
 * run is fenced. */
struct base_status bak__table_page(struct bak__table_fill *fill, struct qry_page *page,
                                   bool splits) CH_WAITS BASE_MUST_CHECK;
/* Makes the table whole. */
struct base_status bak__table_finish(struct bak__table_fill *fill) CH_WAITS BASE_MUST_CHECK;

#endif
