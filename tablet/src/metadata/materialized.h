/* materialized.h: the two tables of a materialized view (ADR 0052). Their records are those of
 * ordinary tables, under names that no request for a table accepts:
 *
 *   projects/P/instances/I/materializedViews/V            the view's rows, and its definition
 *   projects/P/instances/I/materializedViews/V/state-ID   its state; ID is the first table's
 *
 * The first record is the commit point of the view's creation and deletion. */
#ifndef TAB_MATERIALIZED_H
#define TAB_MATERIALIZED_H

#include "chassis/proto.h"
#include "metadata.h"

#define TAB_MVIEWS_PART "/materializedViews/" /* in a name, between the instance and the ID */
#define TAB_MVIEW_STATE_FAMILY "s"
enum { TAB_INNER_STREAM_HOURS = 6 }; /* for which the changes of a view's source are kept */

enum tab_table_role { TAB_PLAIN_TABLE, TAB_MVIEW_ROWS, TAB_MVIEW_STATE };
enum tab_table_role tab_table_role(struct base_bytes name);
/* INVALID_ARGUMENT: it is not the name of a view. */
struct base_status tab_mview_name_check(struct base_bytes name) BASE_MUST_CHECK;
struct base_bytes tab_mview_state_name(const Strata__Tablet__V1__TableMeta *view,
                                       struct base_arena *arena);
/* The name of the view whose state this is or was. */
struct base_bytes tab_mview_of_state(struct base_bytes state);
/* The records of the views whose names begin with `prefix`, by name. */
struct base_status tab_meta_list_mviews(struct tab_metadata *metadata, const char *prefix,
                                        ch_time deadline, struct base_arena *arena,
                                        Strata__Tablet__V1__TableMeta ***views,
                                        size_t *count) CH_WAITS BASE_MUST_CHECK;
/* NOT_FOUND: a request for a table names one of a view. */
struct base_status tab_check_plain_table(struct base_bytes name) BASE_MUST_CHECK;

#endif
