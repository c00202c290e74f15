/* mview.h: the query of a materialized view (ADR 0052). It says what one row of the source
 * contributes, and makes the view's rows from that. Nothing here reads or writes a table.
 *
 * A contribution is a list of *parts*, ascending by key, each as two strings with varint lengths:
 *
 *   of an index        the key of a row of the view, and its entries as in a struct tab_edit
 *   of an aggregation  a group's id, and its totals
 *
 * A group's id is the sql_put_key of each of its keys. Totals are the sql_total_put of each
 * aggregate and then of COUNT(*), with varint lengths. */
#ifndef TAB_MVIEW_H
#define TAB_MVIEW_H

#include "catalog/catalog.h"
#include "engine/mutation.h"

/* Google's service keeps a row that gives 1 MiB of results, which may be 131,072 of them. These
 * limits are in bytes, and leave room for that. A batch must fit into one cell, and may hold one
 * part, twice the stored form of a contribution, and 4 MiB of other writes. */
enum {
    TAB_PARTS_MAX = 24 << 20,
    TAB_PART_MAX = 14 << 20,
    TAB_STORED_PARTS_MAX = 6 << 20, /* in which an index has fingerprints for its entries */
    TAB_GROUP_MAX = 1 << 20,
};

struct tab_mview {
    bool grouped;                 /* otherwise it is an index */
    bool has_members;             /* some aggregate cannot always take a part out */
    const struct tab_span *spans; /* no other rows contribute */
    size_t span_count;
    const Google__Bigtable__V2__RowFilter *filter; /* see sql_lasting_filter */
    bool skips_newer; /* a cell without a value may pass it, though newer ones do not */
    struct tab_mview_plan *plan;
};

/* Checks meta->query, and fills in the rest of a new view's definition. The view's table must have
 * the families of meta->stored, numbered from 1. `is_copy`: Strata has stored the view before, so
 * it may have a query that is refused for others (sql_lower_precisions). */
struct base_status tab_mview_define(const struct tab_catalog *catalog,
                                    Strata__Tablet__V1__MaterializedMeta *meta,
                                    bool is_copy) CH_WAITS BASE_MUST_CHECK;
/* The definition is borrowed until tab_mview_close. */
struct base_status tab_mview_open(const Strata__Tablet__V1__MaterializedMeta *meta,
                                  struct tab_mview *view) BASE_MUST_CHECK;
void tab_mview_close(struct tab_mview *view);

/* Appends the row's parts. A failure is the query's on this row, and the view can go on. */
struct base_status tab_mview_contribute(struct tab_mview *view, const struct tab_row *row,
                                        struct base_buf *parts) CH_WAITS BASE_MUST_CHECK;
/* At least the bytes that are written for a part, apart from its group's totals. */
static inline size_t tab_part_weight(struct base_bytes key, struct base_bytes value)
{
    return 100 + 4 * key.len + 2 * value.len;
}

/* ---- one group at a time ---- */
void tab_mview_group_begin(struct tab_mview *view);
/* Takes totals out of the group, and merges others in. Either may be empty. False: the group must
 * be computed from its members, or has failed. */
bool tab_mview_group_replace(struct tab_mview *view, struct base_bytes before,
                             struct base_bytes after);
bool tab_mview_group_is_empty(const struct tab_mview *view);
/* Appends the group's totals, unless they have failed. */
void tab_mview_group_put(struct tab_mview *view, struct base_buf *totals);
/* Appends the entries that make the view show the group as it is now. After a failure, which is the
 * query's on this group, they remove it. `shown`: the view may have it. *key is set to its row. */
struct base_status tab_mview_group_show(struct tab_mview *view, struct base_bytes id, bool shown,
                                        struct tab_edit *edit,
                                        struct base_buf *key) BASE_MUST_CHECK;

#endif
