/* merge.h: adds up the query statistics of many servers. Pure. */
#ifndef CONSOLE_MERGE_H
#define CONSOLE_MERGE_H

#include "console/queries.h"
#include "strata/chassis/v1/query_stats.strata.h"

typedef Strata__Chassis__V1__GetQueryStatsReply console__report;

/* Sets all shapes, in no order, and the reply's times and evictions. A report may be NULL. Only the
 * shapes that are shown need plots, so console__plots_add makes those later. The reply borrows from
 * the reports. */
void console__reports_merge(console__report *const *reports, size_t count, struct base_arena *arena,
                            CONSOLE_PB(ListQueriesReply) * reply);
void console__plots_add(console__report *const *reports, size_t count, int64_t now_us,
                        struct base_arena *arena, CONSOLE_PB(ListQueriesReply) * reply);

/* A function for qsort of the reply's shapes. NULL: `sort` is not one of ListQueriesRequest's. */
typedef int console__order_fn(const void *a, const void *b);
console__order_fn *console__shapes_order(struct base_bytes sort);

#endif
