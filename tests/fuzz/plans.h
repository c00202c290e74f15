/* plans.h: takes a query, as a client may have sent it, through all that is done before the store
 * is asked: it is checked, brought into its normal form and planned, and its cursors are read. */
#ifndef TESTS_FUZZ_PLANS_H
#define TESTS_FUZZ_PLANS_H

#include "fuzz.h"
#include "../unit/queryapi/old_cursor.h"
#include "query/position.h"

static inline bool refused(struct base_status status)
{
    BASE_ASSERT(status.code == BASE_OK || status.code == BASE_INVALID_ARGUMENT ||
                status.code == BASE_FAILED_PRECONDITION);
    return base_status_drop(status) != BASE_OK;
}

static inline void use_cursor(const struct qry_query *query, struct base_bytes bytes,
                              const struct qry_plan *plans, struct base_arena *arena)
{
    struct qry_cursor cursor, back;
    if (refused(qry_cursor_decode(query, bytes, arena, &cursor)))
        return;
    struct base_bytes again =
        (bytes.data[1] == 2 ? old_cursor_encode : qry_cursor_encode)(query, &cursor, arena);
    BASE_ASSERT(!refused(qry_cursor_decode(query, again, arena, &back)));
    BASE_ASSERT(qry_cursor_compare(&cursor, &back) == 0 && base_bytes_eq(cursor.tail, back.tail));
    for (size_t i = 0; i < query->conjunction_count; i++) {
        struct qry_edge edge = { 0 };
        qry_edge_of(&plans[i], &cursor, &edge);
        base_buf_free(&edge.suffix);
    }
}

/* Returns whether the query could run. */
static inline bool plan_query(const qry_query_proto *in, struct base_arena *arena)
{
    static const struct qry_scope scope = { { (const uint8_t *)"p", 1 }, { 0, 0 } };
    static const char yaml[] =
        "indexes: [{kind: K, properties: [{name: a}, {name: b}]}, {kind: K, ancestor: yes, "
        "properties: [{name: b}, {name: a, direction: desc}]}, {kind: K, properties: [{name: c}, "
        "{name: a}, {name: b}]}]";
    struct qry_index *indexes, missing;
    struct qry_plan *plans;
    struct qry_query query;
    size_t count;
    BASE_ASSERT(!refused(qry_index_parse_yaml(BASE_BYTES_LIT(yaml), arena, &indexes, &count)));
    for (size_t i = 0; i < count; i++) {
        indexes[i].id = i + 1;
        indexes[i].state = QRY_INDEX_READY;
    }
    if (refused(qry_query_make(&scope, NULL, in, NULL, arena, &query)))
        return false;
    if (refused(qry_plans_make(&query, indexes, count, 0, arena, &plans, &missing)) &&
        !qry_plans_make_in_memory(&query, indexes, count, 0, arena, plans))
        return false;
    use_cursor(&query, query.start_cursor, plans, arena);
    use_cursor(&query, query.end_cursor, plans, arena);
    return true;
}

#endif
