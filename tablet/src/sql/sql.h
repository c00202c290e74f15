/* sql.h: GoogleSQL for Bigtable (docs/guide/sql.md), as a pure state machine. It asks for one
 * ReadRows, takes its rows, and gives the messages of ExecuteQuery. No function here waits, and
 * each returns after a bounded effort (scalar/work.h).
 *
 *     query = sql_open_execute(request);
 *     while (sql_table_id names a logical view) sql_expand_view(query, its text);
 *     sql_compile(query, the table that sql_table_id names);
 *     sql_start(query, options);
 *     for (;;)
 *         switch (sql_step(query)) {
 *         case SQL_BUSY:    let others run
 *         case SQL_HUNGRY:  sql_feed(query, the next row of sql_reads(query), or NULL)
 *         case SQL_RESULTS: send sql_results(query)
 *         case SQL_OVER:    return sql_close(query);
 *         }
 *
 * After an error the functions do nothing, and sql_close returns it:
 * INVALID_ARGUMENT     the text, a parameter or a token is wrong, or bytes are no number
 * UNIMPLEMENTED        names a part of the language that is not covered
 * OUT_OF_RANGE         a value is wrong, as in a division by zero
 * RESOURCE_EXHAUSTED   a limit is reached
 * FAILED_PRECONDITION  families or logical views have changed: the client must prepare again */
#ifndef SQL_SQL_H
#define SQL_SQL_H

#include "google/bigtable/admin/v2/types.pb-c.h"
#include "tablet/tablet.h"

struct sql_query;

/* Both parse the text. The request is borrowed until sql_close. */
struct sql_query *sql_open_prepare(const Google__Bigtable__V2__PrepareQueryRequest *request);
struct sql_query *sql_open_execute(const Google__Bigtable__V2__ExecuteQueryRequest *request);
struct base_status sql_close(struct sql_query *query) BASE_MUST_CHECK;
/* It has no '/' and no NUL. Empty: the query reads no table, or has failed. */
struct base_bytes sql_table_id(const struct sql_query *query);
/* That ID is a logical view's, whose query is `text` (borrowed until sql_close). Afterwards
 * sql_table_id is the one that the view reads. */
void sql_expand_view(struct sql_query *query, struct base_bytes text);
/* For the query of a stored view, before it is compiled. A precision of HLL_COUNT.INIT that is too
 * high counts as the highest, where any other query fails. sql_expand_view does this by itself. */
void sql_lower_precisions(struct sql_query *query);
/* For the query of a new view. It fails if sql_lower_precisions could change its meaning. */
void sql_refuse_high_precisions(struct sql_query *query);

struct sql_family {
    struct base_bytes name;
    bool int64; /* its cells are sums, minima or maxima */
};
struct sql_table {
    struct base_bytes name;
    const struct sql_family *families; /* sorted by name; borrowed until sql_close */
    size_t family_count;
    const Google__Bigtable__Admin__V2__Type__Struct *key_schema; /* borrowed too; may be NULL */
    /* In place of a schema, for the table of a materialized view: one enum sql_kind for each field
     * of its keys, which sql_view_key_put encodes. The fields are the columns `$0`, `$1` … */
    struct base_bytes view_key;
};
/* Resolves names and types. False: the query has failed. */
bool sql_compile(struct sql_query *query, struct sql_table table);
/* For a compiled query. The prepared query holds all that any server needs to run it. */
Google__Bigtable__V2__ResultSetMetadata *sql_metadata(const struct sql_query *query,
                                                      struct base_arena *arena);
struct base_bytes sql_prepared(const struct sql_query *query, struct base_arena *arena);

struct sql_options {
    int64_t now_us;
    size_t batch_bytes; /* a batch ends with the row that makes it so large */
    bool naive;         /* read the whole table, and take no shortcut: tests compare with that */
};
/* Binds the parameters, takes up the resume token, and plans. False: the query has failed. */
bool sql_start(struct sql_query *query, struct sql_options options);
/* NULL: the query needs no rows. */
const Google__Bigtable__V2__ReadRowsRequest *sql_reads(const struct sql_query *query);

enum sql_state { SQL_BUSY, SQL_HUNGRY, SQL_RESULTS, SQL_OVER };
enum sql_state sql_step(struct sql_query *query);
/* The row is lent until the query is hungry again, or over. NULL: there are no more. */
void sql_feed(struct sql_query *query, const struct tab_row *row);
/* Valid until the next step. */
Google__Bigtable__V2__PartialResultSet *sql_results(struct sql_query *query);
size_t sql_memory(const struct sql_query *query);

/* For the query statistics. It is valid until sql_close, also after an error. */
struct sql_summary {
    /* The text with a ? for each literal and parameter, and for each list of them. A column
     * qualifier in cf['q'] is a literal too, because tables often keep data in qualifiers. */
    struct base_bytes shape;
    const char *access; /* "row keys", "row ranges" or "full scan"; NULL: it reads no rows */
    uint64_t rows_returned;
    const char *const *shortcuts; /* the plan's, as names for ch_sim_probe */
    size_t shortcut_count;
};
struct sql_summary sql_summary(const struct sql_query *query);

#endif
