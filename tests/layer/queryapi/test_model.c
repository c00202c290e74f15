/* Random queries over random entities agree with a model (model_checks.h), on the txlayer's double.
 * Results and cursors must not depend on which indexes exist, even when these change between two
 * pages. Each seed is a set of entities, with some queries. tests/sim/cell/test_answers.c makes the
 * same checks on the real layers. */
#include <stdio.h>
#include <stdlib.h>

#include "chassis/fault.h"
#include "names_double.h"
#include "model_checks.h"
#include "query/query.h"
#include "seeds.h"

enum { ROUNDS = 24, QUERIES = 120, CHANGING_ROUNDS = 4, CHANGING_QUERIES = 100 };

static bool deletes_indexes;
static int composite_pages, joined_pages; /* These have read a composite index, and also another. */

static int pick(struct model_checker *w, int n)
{
    return model_pick(&w->model, n);
}

/* The checker is larger than a fiber's stack, where a compound literal of it would be built. */
static void start_over(struct model_checker *w, struct bed *t, uint64_t seed, uint64_t factor)
{
    memset(w, 0, sizeof(*w));
    w->t = t;
    w->model.random = seed * factor;
    snprintf(w->project, sizeof(w->project), "p%" PRIu64, seed);
    t->store.seed = seed;
}

/* ---- writing ---- */

static CH_WAITS void store(struct model_checker *w, int i)
{
    struct base_buf out = { 0 };
    base_buf_printf(
        &out, "{'projectId':'%s','mode':'NON_TRANSACTIONAL','mutations':[{'upsert':", w->project);
    model_put_entity(&out, &w->model.entities[i]);
    base_buf_put_str(&out, "}]}");
    base_buf_put_u8(&out, 0);
    bed_call(w->t, COMMIT, "%s", (char *)out.data);
    base_buf_free(&out);
}

static CH_WAITS void change_one(struct model_checker *w)
{
    int which = pick(w, MODEL_ENTITIES);
    model_change_entity(&w->model, &w->model.entities[which]);
    store(w, which);
}

/* ---- changing indexes ---- */

#define TEXT(...) base_arena_printf(&w->t->arena, __VA_ARGS__)

/* An index that is likely to cover a part of one conjunction. */
static struct qry_index random_index(struct model_checker *w, const struct qry_query *q)
{
    enum { LEAD_MAX = 3 };
    const struct qry_conjunction *c = &q->conjunctions[pick(w, (int)q->conjunction_count)];
    struct qry_index index = { .kind = q->kind,
                               .ancestor = pick(w, c->ancestor.len ? 2 : 10) == 0 };
    struct qry_index_property *next = index.properties =
        BASE_NEW_ARRAY(&w->t->arena, struct qry_index_property, LEAD_MAX + q->order_count + 1);
    struct base_bytes value;
    bool reverse = pick(w, 2);
    index.key_descending = pick(w, 2);
    for (int n = c->equal_count ? 1 + pick(w, LEAD_MAX) : 0; n > 0; n--, next++) {
        next->name = c->equals[pick(w, (int)c->equal_count)].property;
        next->descending = pick(w, 2);
    }
    for (const struct qry_order *order = q->orders; order < q->orders + q->order_count; order++)
        if (!qry_fixed_value(c, order->property, false, &value))
            *next++ = (struct qry_index_property){ order->property, order->descending != reverse };
    if (next == index.properties || pick(w, 10) == 0)
        next++->name = base_bytes_str(model_names[pick(w, MODEL_PROPERTIES)]);
    index.property_count = (size_t)(next - index.properties);
    return index;
}

/* Deletes some indexes and adds others. The server that answers queries may not hear of it. */
static CH_WAITS void change_indexes(struct model_checker *w, const struct qry_query *q)
{
    struct bed *t = w->t;
    struct qry_index added[3];
    struct base_buf yaml = { 0 };
    size_t count = q->kind.len && q->conjunction_count ? (size_t)pick(w, 4) : 0;
    t->client = pick(w, 2) ? t->first : t->second;
    Strata__Queryapi__V1__ListReply *list =
        bed_call(t, LIST_INDEXES, "{'projectId':'%s'}", w->project);
    for (size_t i = 0; i < list->n_indexes; i++)
        if (deletes_indexes && list->indexes[i]->ready && pick(w, 3) == 0)
            bed_call(t, DELETE_INDEX, "{'projectId':'%s','id':'%" PRIu64 "'}", w->project,
                     list->indexes[i]->id);
    for (size_t i = 0; i < count; i++)
        added[i] = random_index(w, q);
    qry_indexes_put_yaml(&yaml, added, count);
    bed_call(t, LOAD_INDEXES, "{'projectId':'%s','yaml':'%s'}", w->project,
             bed_base64(t, ch_data_of(base_buf_keep(&t->arena, &yaml))));
    t->client = t->first;
}

/* The query is ad hoc, so that it has an answer with any indexes. */
static CH_WAITS qry_run_query_reply *run_with_any(struct model_checker *w, const char *json)
{
    qry_run_query_reply *reply = bed_call(w->t, bed_ad_hoc(RUN_QUERY), "%s", json);
    const Google__Datastore__V1__PlanSummary *plan = reply->explain_metrics->plan_summary;
    bool composite = false;
    for (size_t i = 0; i < plan->n_indexes_used; i++) {
        const char *names = TEXT(
            "%.*s", BASE_FMT(ch_bytes_of(plan->indexes_used[i]->fields[0]->value->string_value)));
        composite = composite || strchr(names, ',') != strrchr(names, ',');
    }
    composite_pages += composite && reply->batch->n_entity_results > 0;
    joined_pages += composite && reply->batch->n_entity_results > 0 && plan->n_indexes_used > 1;
    return reply;
}

/* Reads all results in a transaction, and then their pages: in that transaction, at its time, or at
 * the present. The indexes may decide the order of a query with free orders, so there they stay. */
static CH_WAITS void check_changing_indexes(struct model_checker *w)
{
    const struct qry_scope scope = { .project = base_bytes_str(w->project) };
    struct base_buf body = { 0 };
    struct qry_query q;
    w->count = model_answer(&w->model, &w->query, w->all, &w->sorted_by);
    model_put_query(&body, &w->query, pick(w, 2));
    const char *open =
        TEXT("{'projectId':'%s','partitionId':{'namespaceId':'%s'},'explainOptions':{'analyze':"
             "true},'query':%s",
             w->project, w->query.name_space, base_buf_keep_str(&w->t->arena, &body));
    const char *json =
        TEXT("%s},'readOptions':{'newTransaction':{%s}}}", open, pick(w, 2) ? "'readOnly':{}" : "");
    const qry_run_query_request *request = bed_request(w->t, RUN_QUERY, "%s", json);
    OK(qry_query_make(&scope, request->partition_id, request->query, NULL, &w->t->arena, &q));
    change_indexes(w, &q);
    const qry_run_query_reply *whole = run_with_any(w, json);
    model_check_whole(w, whole->batch, json);
    const char *cursor = "",
               *transaction = TEXT("'transaction':'%s'", bed_base64(w->t, whole->transaction));
    const char *options[] = { "", "", transaction,
                              TEXT("'readTime':%s", bed_json(w->t, whole->batch->read_time)) };
    int limit = 1 + w->count / 3 + pick(w, 2);
    for (int at = 0; at <= w->count; at += limit) {
        if (at > 0 && w->sorted_by > MODEL_PROPERTIES)
            change_indexes(w, &q);
        json = TEXT("%s,'limit':%d,'startCursor':'%s'},'readOptions':{%s}}", open, limit, cursor,
                    options[pick(w, 4)]);
        const qry_batch *page = run_with_any(w, json)->batch;
        model_check_part(w, page, at, w->count - at < limit ? w->count - at : limit, json);
        for (size_t i = 0; i < page->n_entity_results; i++)
            cr_assert(ch_proto_equal(&page->entity_results[i]->base,
                                     &whole->batch->entity_results[(size_t)at + i]->base),
                      "result %zu or its cursor: %s", i, json);
        cursor = bed_base64(w->t, page->end_cursor);
    }
    bed_call(w->t, ROLLBACK, "{'projectId':'%s',%s}", w->project, transaction);
}

/* ---- the tests ---- */

/* When each page of the store is small and takes long, a batch ends before it has all, or anything.
 * A client that goes on as it is told sees every result once. */
static CH_WAITS void check_interrupted(struct model_checker *w)
{
    struct double_store *store = &w->t->store;
    store->looks_max = 1 + (size_t)pick(w, 3);
    store->scan_us = 3000000;
    model_check_rest(w, pick(w, 4));
    store->looks_max = store->scan_us = 0;
}

static CH_WAITS void check_query(struct model_checker *w)
{
    model_check_results(w);
    /* A new index may get a small deleted one's id. No cursor names a place among the tombstones
     * of that one, and at seconds for each of them a batch would miss its deadline. */
    if (!deletes_indexes)
        check_interrupted(w);
    model_check_changed_query(w);
    model_check_count(w);
    model_check_metadata(w);
    model_check_sums(w);
}

static CH_WAITS void check_nothing_is_left(struct model_checker *w)
{
    for (int i = 0; i < MODEL_ENTITIES; i++) { /* whatever a write left behind would show here */
        struct base_buf out = { 0 };
        base_buf_printf(
            &out,
            "{'projectId':'%s','mode':'NON_TRANSACTIONAL','mutations':[{'delete':", w->project);
        model_put_key(&out, &w->model.entities[i]);
        base_buf_put_str(&out, "}]}");
        base_buf_put_u8(&out, 0);
        bed_call(w->t, COMMIT, "%s", (char *)out.data);
        base_buf_free(&out);
    }
    const char *database = base_arena_printf(&w->t->arena, "%s/", w->project);
    size_t left = double_count(&w->t->store, database, BASE_BYTES_EMPTY) -
                  double_count(&w->t->store, database, BASE_BYTES_LIT("M"));
    cr_assert_eq(left, 0u, "%zu rows are left when no entity is", left);
}

/* Raises the level to 8. The filter on a key of another database waits for the backfill. */
static CH_WAITS void backfill_foreign_keys(struct model_checker *w)
{
    names_double_level(w->t->names, "local", 8);
    (void)ch_sleep_until(w->t->env, ch_in(w->t->env, CH_S));
    bed_call(w->t, RUN_QUERY,
             "{'projectId':'%s','gqlQuery':{'allowLiterals':true,'queryString':"
             "'SELECT * FROM K WHERE p = KEY(DATABASE(\\u0027d\\u0027), Z, 2)'}}",
             w->project);
}

/* The seed BACKFILLED stores its entities at level 7. */
BED_TEST(random_queries_agree_with_the_model)
{
    enum { BACKFILLED = 2 };
    struct model_checker *w = calloc(1, sizeof(*w));
    FOR_SEEDS (seed, 1, ROUNDS) {
        if (seed == BACKFILLED) {
            names_double_level(t->names, "local", 7);
            bed_restart(t);
        }
        start_over(w, t, seed, 77);
        model_use_inner_keys(seed % 2 == 0);
        model_use_foreign_keys(seed > 1);
        for (; w->model.count < MODEL_ENTITIES; w->model.count++) {
            model_make_entity(&w->model, &w->model.entities[w->model.count], w->model.count + 1);
            store(w, w->model.count);
        }
        ((struct qry_config *)t->server->config)->statistics_every = 0; /* they would be left */
        if (seed == BACKFILLED)
            backfill_foreign_keys(w);
        for (int i = 0; i < QUERIES; i++) {
            if (pick(w, 3) == 0) /* entities change under the indexes */
                change_one(w);
            OK(ch_fault_set(t->server->env, "queryapi.small_pages", i % 2 ? "fail" : "off"));
            model_make_query(&w->model, &w->query);
            check_query(w);
            base_arena_reset(&t->arena);
        }
        cr_assert(w->empty > 0 && w->carried > 0 && w->missing > 0 && w->results > QUERIES,
                  "%d missing, %d results: the queries say too little", w->missing, w->results);
        check_nothing_is_left(w);
    }
    free(w);
}

static CH_WAITS void store_similar(struct model_checker *w)
{
    for (int i = 0; i < MODEL_ENTITIES; i = ++w->model.count) {
        struct model_entity *entity = &w->model.entities[i];
        model_make_entity(&w->model, entity, i + 1);
        model_make_similar(&w->model, entity);
        store(w, i);
    }
}

BED_TEST(pages_are_the_same_with_random_indexes)
{
    struct model_checker *w = calloc(1, sizeof(*w));
    bed_call(t, LIST_INDEXES, "{}"); /* after it, the first server runs */
    struct qry_server *server = t->server;
    bed_second(t);
    FOR_SEEDS (seed, 1, CHANGING_ROUNDS) {
        start_over(w, t, seed, 83);
        composite_pages = joined_pages = 0;
        store_similar(w);
        for (int i = 0; i < CHANGING_QUERIES; i++) {
            OK(ch_fault_set(server->env, "queryapi.small_pages", pick(w, 2) ? "fail" : "off"));
            (i % 3 ? model_make_equalities : model_make_query)(&w->model, &w->query);
            deletes_indexes = i >= CHANGING_QUERIES / 8;
            check_changing_indexes(w);
            if (!deletes_indexes || pick(w, 4) == 0) /* offsets, pauses and aggregations */
                check_query(w);
            base_arena_reset(&t->arena);
        }
        cr_assert(composite_pages > CHANGING_QUERIES / 4 && joined_pages > 0,
                  "%d composite, %d joined: the queries say too little", composite_pages,
                  joined_pages);
    }
    free(w);
}
