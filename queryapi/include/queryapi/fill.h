/* queryapi/fill.h: writes the rows of a backup or of a snapshot into a database.
 *
 * Invariants
 * 1. A fill has one owner, its run. Each commit checks that. So finishing, abandoning, cancelling,
 *    resuming, replacing or deleting fences all earlier runs.
 * 2. No entity of a client is overwritten, except by a replacement. QRY_DO_FILL relies on the
 *    queryservers for that.
 * 3. The definitions come in the last commit. Queryservers cache them by their version, so they
 *    must appear together. And an index must not be built from only some of the entities.
 *    A repair needs those of the indexes, which then also come in one commit after all pages.
 * 4. The destination keeps its own retention, because writing that row would end its history.
 * 5. A run can outlive a recovery, which loses acknowledged commits. So it looks up the first and
 *    the last row of each commit before it finishes.
 * 6. Removing the mark is the last step. The repair of indexes and the listing for background work
 *    come before it, so a run that ends early leaves work that the next run finishes.
 * 7. The index rows fit the entities when the database goes live. Copied rows do not fit if a key
 *    of another database names the destination, or if the cluster is below the feature level of
 *    such keys' rows or of a vector index. A second pass over the source then replaces or
 *    deletes those rows. */
#ifndef QUERYAPI_FILL_H
#define QUERYAPI_FILL_H

#include "queryapi/run.h"

struct qry_fill {
    /* ---- The caller sets these, and zeroes the rest. All are lent. ---- */
    struct qry_run *run;  /* which has an id */
    const char *database; /* the txlayer's name */
    /* QRY_DO_FILL and QRY_DO_RESUME write in place, under a mark. What is written is the
     * checkpoint. QRY_DO_CREATE and QRY_DO_REPLACE stage a generation, which appears whole or not
     * at all. */
    enum qry_action action;
    struct qry_work work; /* for the mark */
    bool moves;           /* the entities come from a database of another name */

    uint64_t generation; /* of a staged fill */
    bool was_unowned;    /* it has taken over from the command of 1.2.0 */

    /* ---- private ---- */
    const char *mark;
    bool open, met_clients;
    struct txn_write *last; /* for the last commit */
    size_t last_count;
    uint64_t *left_out; /* the ids of vector indexes, by invariant 7 */
    size_t left_out_count;
    struct txn_key *probes; /* invariant 5 */
    size_t probe_count;
    bool is_clone;        /* The source is in this cluster, so its rows prove their level. */
    bool met_foreign_key; /* A page had a key in the long form (entity/rows.h). */
    bool met_own_name;    /* Such a key named the destination. */
};

/* Makes the run the owner. It fails as qry_database_ask does. QRY_DO_RESUME also gives
 * ALREADY_EXISTS if the mark is that of other work. */
struct base_status qry_fill_begin(struct qry_fill *fill) CH_WAITS BASE_MUST_CHECK;
/* DATA_LOSS: the page is of a database that was being filled, which 1.1.0 backs up as any other. */
struct base_status qry_fill_page_check(const struct qry_page *page) BASE_MUST_CHECK;
/* A sink for pages of struct txn_row, each in the order of keys. It commits the pages of a series
 * in their order. NOT_FOUND: the run is fenced. */
struct base_status qry_fill_page(void *fill, struct qry_page *page) CH_WAITS BASE_MUST_CHECK;
/* Call it after the last page. If it sets *needed, give qry_fill_reindex_page all pages, in any
 * order, before finishing (invariant 7). A clone needs to give only those that have entities. */
struct base_status qry_fill_end_pages(struct qry_fill *fill, bool *needed) CH_WAITS BASE_MUST_CHECK;
/* A sink like qry_fill_page. Its pages do not count as progress. */
struct base_status qry_fill_reindex_page(void *fill,
                                         struct qry_page *page) CH_WAITS BASE_MUST_CHECK;
/* The database becomes live. DATA_LOSS: rows that were written are gone. */
struct base_status qry_fill_finish(struct qry_fill *fill) CH_WAITS BASE_MUST_CHECK;
/* Call it after a failure. It ends a staged generation, and unmarks a database that is empty. */
void qry_fill_release(struct qry_fill *fill) CH_WAITS;

/* Fills from the run's snapshot, and finishes or releases the fill. */
struct base_status qry_fill_clone(struct qry_fill *fill, size_t workers) CH_WAITS BASE_MUST_CHECK;
/* Begins the run, makes it the owner of a half-filled database, repairs the indexes, and makes the
 * database live. NOT_FOUND: no fill is unfinished, or the run is fenced. */
struct base_status qry_fill_abandon(struct qry_run *run,
                                    const char *database) CH_WAITS BASE_MUST_CHECK;

#endif
