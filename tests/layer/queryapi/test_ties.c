/* An index serves both directions of the key, and a page costs the same however many ties there
 * are. test_model.c tries this with arrays, ancestors and deleted rows. */
#include "orders.h"

enum { ORDERS = 1200, PAGE = 40, MANY = 9000 };

#define BY(property, key) \
    "{kind: Order, properties: [{name: " property "}, {name: created, direction: desc}" key "]}"
#define GOOGLES_FORM ", {name: __key__}"

struct paging {
    const char *where;
    int ties;
    bool created_descending, key_descending;
};

static bool is_before(const struct paging *p, int a, int b)
{
    if (a / p->ties != b / p->ties)
        return (a < b) != p->created_descending;
    return a != b && (a < b) != p->key_descending;
}

/* Every order comes once, in order. */
static CH_WAITS void page_through(struct bed *t, const struct paging *p, size_t scans)
{
    qry_run_query_request *request = bed_request(
        t, RUN_QUERY,
        "{" GQL("SELECT * FROM Order %s ORDER BY created %s, __key__ %s LIMIT %d") "}", p->where,
        p->created_descending ? "DESC" : "ASC", p->key_descending ? "DESC" : "ASC", PAGE);
    for (int seen = 0, last = 0; seen < ORDERS;) {
        uint64_t scanned = t->store.scanned;
        qry_run_query_reply *reply = bed_send(t, RUN_QUERY, request, NULL);
        cr_assert_leq(t->store.scanned - scanned, scans * 8 * PAGE, "after %d", seen);
        cr_assert_eq(reply->batch->n_entity_results, (size_t)PAGE, "after %d", seen);
        for (size_t i = 0; i < PAGE; i++, seen++) {
            int id = id_of(reply->batch->entity_results[i]);
            cr_assert(seen == 0 || is_before(p, last, id), "%d after %d", id, last);
            last = id;
        }
        if (reply->query) {
            request->query_type_case = GOOGLE__DATASTORE__V1__RUN_QUERY_REQUEST__QUERY_TYPE_QUERY;
            request->query = reply->query;
        }
        request->query->start_cursor = reply->batch->end_cursor;
    }
}

static CH_WAITS void page_all_ways(struct bed *t, const char *where, size_t scans)
{
    static const int ties[] = { 1, 7, PAGE + 1, 500, ORDERS + 1 };
    t->store.plain_answers = true;
    for (size_t i = 0; i < sizeof(ties) / sizeof(ties[0]); i++) {
        write_orders(t, ORDERS, ties[i], 1);
        for (int way = 0; way < 4; way++)
            page_through(t, &(struct paging){ where, ties[i], way & 1, way & 2 }, scans);
        base_arena_reset(&t->arena);
    }
}

BED_TEST(ties_of_a_built_in_index)
{
    page_all_ways(t, "", 1);
}

BED_TEST(ties_of_an_index_without_the_key)
{
    load_indexes(t, BY("state", ""));
    page_all_ways(t, "WHERE state = 0", 1);
}

BED_TEST(ties_of_an_index_as_google_lists_it)
{
    load_indexes(t, BY("state", GOOGLES_FORM));
    page_all_ways(t, "WHERE state = 0", 1);
    /* A query that does not name the key has its ties in the direction of its last order. */
    const qry_run_query_reply *reply = bed_call(
        t, RUN_QUERY, "{" GQL("SELECT * FROM Order WHERE state = 0 ORDER BY created DESC") "}");
    cr_assert_eq(id_of(reply->batch->entity_results[0]), ORDERS);
}

BED_TEST(ties_in_a_join_of_both_forms)
{
    load_indexes(t, BY("state", GOOGLES_FORM) ", " BY("customer", ""));
    page_all_ways(t, "WHERE state = 0 AND customer = 0", 2);
}

/* The cached plan meets the rows of another index that has got the same id. */
BED_TEST(ties_with_outdated_definitions)
{
    write_orders(t, PAGE, 1, 1);
    load_indexes(t, BY("state", GOOGLES_FORM));
    bed_second(t);
    t->client = t->second;
    bed_call(t, DELETE_INDEX, "{'id':'1'}");
    while (((Strata__Queryapi__V1__ListReply *)bed_call(t, LIST_INDEXES, "{}"))->n_indexes > 0)
        (void)ch_sleep_until(t->env, ch_in(t->env, CH_MS));
    load_indexes(t, "{kind: Order, properties: [{name: state}, {name: customer}]}");
    t->client = t->first;
    bed_fails(t, RUN_QUERY, BASE_FAILED_PRECONDITION, "no matching index",
              "{" GQL("SELECT * FROM Order WHERE state = 0 ORDER BY created DESC") "}");
}

/* An aggregation reads pages ahead. */
BED_TEST(ties_in_a_long_walk)
{
    write_orders(t, MANY, 5000, 1);
    load_indexes(t, BY("state", GOOGLES_FORM));
    const qry_aggregate_reply *reply =
        bed_call(t, AGGREGATE,
                 "{" GQL("AGGREGATE COUNT(*) OVER (SELECT * FROM Order WHERE state = 0 ORDER BY "
                         "created DESC)") "}");
    cr_assert_eq(
        reply->batch->aggregation_results[0]->aggregate_properties[0]->value->integer_value, MANY);
}
