/* plan.h: a view's compiled query, and where its columns are stored.
 *
 * The stages up to GROUP BY run for one source row at a time, and the groups that they leave are
 * its parts. An index is made to group by its keys and all its columns, so it works alike. */
#ifndef TAB_MVIEW_PLAN_H
#define TAB_MVIEW_PLAN_H

#include "mview.h"
#include "sql/query.h"

enum { TAB_NOWHERE = -1 };

struct tab_mview_column {
    struct base_bytes name;
    const struct sql_type *type;
    int field;                   /* of the row key, or TAB_NOWHERE */
    struct tab_family family;    /* without a name: the column has no cells */
    struct base_bytes qualifier; /* not of a map */
};

struct tab_mview_plan {
    Google__Bigtable__V2__PrepareQueryRequest request;
    struct sql_query *query;
    bool grouped, has_members;
    bool omits_nulls; /* as in MaterializedMeta */
    bool *selected;   /* for each aggregate of the query, whether a column depends on it */
    size_t group_at;  /* among the stages */
    struct sql_stage *group;
    size_t *fields, field_count; /* for each field of the row key, which key of `group` it is */
    bool raw_key;                /* the only field is the row key itself */
    int time_column, time_key;   /* _timestamp among the columns and among those keys */
    struct tab_mview_column *columns;
    size_t column_count;
    struct tab_family presence; /* its empty cell marks each row */
    struct sql_table stored;
    /* Of the present group, for each of the aggregates. */
    struct sql_total *totals;
    const struct sql_function **mergers;
};

/* ---- layout.c ---- */
/* Gives the columns their cells, and sets `presence` and `stored`. */
void tab_mview_lay_out(struct tab_mview_plan *plan);
/* The query that makes the columns of those cells again. */
struct base_bytes tab_mview_reader(const struct tab_mview_plan *plan, struct base_arena *arena);
/* Sets `key` to the row for these keys of `group`. */
void tab_mview_row_key(const struct tab_mview_plan *plan, const struct sql_value *keys,
                       struct base_buf *key);
/* The timestamp for a value of _timestamp. */
int64_t tab_mview_time(const struct tab_mview_plan *plan, struct sql_value time);
/* Appends the cells of one result. The query fails if the edit grows beyond `bytes_max`. */
void tab_mview_put_cells(const struct tab_mview_plan *plan, struct base_bytes row,
                         const struct sql_value *columns, size_t bytes_max, struct tab_edit *edit);
/* Deletes the cells of one time whose `columns` are NULL. Without `columns`, it deletes all. */
void tab_mview_delete_cells(const struct tab_mview_plan *plan, struct base_bytes row,
                            int64_t time_us, const struct sql_value *columns,
                            struct tab_edit *edit);

#endif
