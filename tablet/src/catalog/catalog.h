/* catalog.h: finds what the name in a query's FROM stands for: a table, a materialized view, or a
 * logical view that may name any of these. Tabletservers use it to run queries, and the master to
 * check a view's query.
 *
 * A logical view is read from METADATA for each query, so a change holds as soon as it is
 * answered. */
#ifndef TAB_CATALOG_H
#define TAB_CATALOG_H

#include "metadata/metadata.h"
#include "metadata/schema.h"
#include "sql/sql.h"

struct tab_catalog {
    struct tab_metadata *metadata;
    struct base_bytes instance; /* "projects/P/instances/I" */
    ch_time deadline;
    struct base_arena *arena; /* it must last as long as the query */
    /* Lends a table's schema if it is cached, and else returns NULL. May be NULL itself. */
    const struct tab_schema *(*cached)(void *self, struct base_bytes name);
    void *self;
    /* The ID of the view whose query this is, or empty. A view must not read itself. */
    struct base_bytes view;
    /* The query is one of PrepareQuery or ExecuteQuery. There Google's service treats a missing
     * table like any other unknown name, as INVALID_ARGUMENT with "Table not found: ID". The admin
     * API keeps NOT_FOUND, by which a restore knows that a view must wait for another one. */
    bool for_data_api;
};

/* Expands the query's views, and describes its table for sql_compile. An error in a view's query is
 * left in `query`. NOT_FOUND, but see `for_data_api`: there is no such table or view. */
struct base_status tab_catalog_resolve(const struct tab_catalog *catalog, struct sql_query *query,
                                       struct sql_table *table) CH_WAITS BASE_MUST_CHECK;
/* Fails as tab_catalog_resolve does if the table that it has described was deleted since. */
struct base_status tab_catalog_recheck(const struct tab_catalog *catalog,
                                       struct sql_table table) CH_WAITS BASE_MUST_CHECK;
/* Describes the table with this ID. NOT_FOUND: there is none, though there may be a view. */
struct base_status tab_catalog_table(const struct tab_catalog *catalog, struct base_bytes id,
                                     struct sql_table *table) CH_WAITS BASE_MUST_CHECK;

/* A copy of a description, as a record stores it. */
Strata__Tablet__V1__SqlSchema *tab_sql_schema_of(struct sql_table table, struct base_arena *arena);
/* The result borrows from both arguments. */
struct sql_table tab_sql_table_of(const Strata__Tablet__V1__SqlSchema *schema,
                                  struct base_bytes name, struct base_arena *arena);

#endif
