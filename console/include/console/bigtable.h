/* console/bigtable.h: the contents of users' Bigtable tables, for the pages and for `strata sql`.
 *
 * The calls go to the tabletservers' inner endpoint, with this process's own credentials. That
 * endpoint also serves the cluster's own tables, so these functions refuse them: PERMISSION_DENIED.
 *
 * Bytes are shown as escaped text: printable UTF-8 stays as it is, and \xNN is any other byte. */
#ifndef CONSOLE_BIGTABLE_H
#define CONSOLE_BIGTABLE_H

#include "console/cell.h"
#include "google/bigtable/v2/data.pb-c.h"
#include "strata/console/v1/data.strata.h"

#define CONSOLE_BT(Type) Google__Bigtable__V2__##Type

/* ---- methods of strata.console.v1.Data; replies are in `arena` ---- */

struct base_status console_find_tables(struct console_cell *cell,
                                       const CONSOLE_PB(FindTablesRequest) * request,
                                       struct base_arena *arena,
                                       CONSOLE_PB(FindTablesReply) *
                                           *reply) CH_WAITS BASE_MUST_CHECK;
struct base_status console_browse_rows(struct console_cell *cell,
                                       const CONSOLE_PB(BrowseRowsRequest) * request,
                                       struct base_arena *arena,
                                       CONSOLE_PB(BrowseRowsReply) *
                                           *reply) CH_WAITS BASE_MUST_CHECK;
struct base_status console_run_sql(struct console_cell *cell,
                                   const CONSOLE_PB(RunSqlRequest) * request,
                                   struct base_arena *arena,
                                   CONSOLE_PB(RunSqlReply) * *reply) CH_WAITS BASE_MUST_CHECK;
struct base_status console_list_views(struct console_cell *cell,
                                      const CONSOLE_PB(ListViewsRequest) * request,
                                      struct base_arena *arena,
                                      CONSOLE_PB(ListViewsReply) * *reply) CH_WAITS;
struct base_status console_get_table_stats(struct console_cell *cell,
                                           const CONSOLE_PB(GetTableStatsRequest) * request,
                                           struct base_arena *arena,
                                           CONSOLE_PB(TableStats) *
                                               *reply) CH_WAITS BASE_MUST_CHECK;

/* ---- all results of a query ---- */

struct console_batch {
    CONSOLE_BT(ColumnMetadata) * *columns;
    CONSOLE_BT(Value) * *values; /* row after row */
    size_t column_count, row_count;
};
/* The batch is borrowed. Returning false ends the query without an error. */
typedef bool console_batch_fn(void *self, const struct console_batch *batch);

/* Calls `fn` with the columns and no rows, and then with each batch as it arrives. So an error may
 * follow rows. A broken call is not resumed. `instance`: "projects/P/instances/I". */
struct base_status console_sql_stream(struct console_cell *cell, struct base_bytes instance,
                                      struct base_bytes query, ch_time deadline,
                                      console_batch_fn *fn, void *self) CH_WAITS BASE_MUST_CHECK;

/* Appends a value for people. After about `max` bytes it ends with "…", and returns false. */
bool console_sql_text(struct base_buf *out, const CONSOLE_BT(Type) * type,
                      const CONSOLE_BT(Value) * value, size_t max);
/* Appends a whole row as a JSON object. BYTES are strings of escaped text. */
void console_sql_json(struct base_buf *out, const struct console_batch *batch, size_t row);

#endif
