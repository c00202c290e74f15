/* Random queries over random entities, against a model that knows nothing of indexes or encodings
 * (model.h): the results, their order, their pages by cursors, offsets, counts and sums must agree.
 * A cursor must also hold in a query with other filters, another projection or reversed orders.
 * When an index is said to be missing, then loading the very stanza that was recommended must be
 * enough, also with the other direction of the key. Results and cursors must not depend on which
 * indexes exist, even when these change between two pages. Each seed is a set of entities, with
 * some queries. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "bed.h"
#include "chassis/fault.h"
#include "chassis/version.h"
#include "model.h"
#include "query/query.h"
#include "seeds.h"

enum {
    ROUNDS = 24,
    QUERIES = 120,
    CHANGING_ROUNDS = 4,
    CHANGING_QUERIES = 100,
    INDEXES_MAX = 31 /* a query lacks, at most one a conjunction */
};

#define MORE(name) GOOGLE__DATASTORE__V1__QUERY_RESULT_BATCH__MORE_RESULTS_TYPE__##name

struct world {
    struct bed *t;
    struct model model;
    struct model_query query;
    struct model_result all[MODEL_RESULTS]; /* of the query, in the order that the server chose */
    int count;
    char project[16];
    int missing, results, empty, carried;
    bool deletes_indexes;
    int composite, joined; /* pages that have read a composite index, and also another one */
};

static int pick(struct world *w, int n)
{
    return model_pick(&w->model, n);
}

/* ---- writing ---- */

static CH_WAITS void store(struct world *w, int i)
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

static CH_WAITS void change_one(struct world *w)
{
    int which = pick(w, MODEL_ENTITIES);
    struct model_entity *entity = &w->model.entities[which], changed;
    model_make_entity(&w->model, &changed, which + 1);
    changed.name_space = entity->name_space;
    changed.depth = entity->depth;
    memcpy(changed.path, entity->path, sizeof(changed.path));
    *entity = changed;
    store(w, which);
}

/* ---- asking ---- */

static CH_WAITS void load_recommended(struct world *w, const char *text)
{
    const char *stanza = strstr(text, "recommended index is:\n");
    cr_assert(stanza != NULL, "%s", text);
    stanza += strlen("recommended index is:\n");
    const char *key = strstr(stanza, "\n  - name: __key__"), *other = "";
    int len = (int)strlen(stanza);
    if (pick(w, 2) && key)
        len = (int)(key - stanza);
    else if (pick(w, 2) && !key)
        other = strcmp(stanza + len - strlen("desc"), "desc") == 0
                    ? "  - name: __key__\n"
                    : "  - name: __key__\n    direction: desc\n";
    const char *yaml = base_arena_printf(&w->t->arena, "indexes:\n%.*s\n%s", len, stanza, other);
    Strata__Queryapi__V1__LoadReply *reply =
        bed_call(w->t, LOAD_INDEXES, "{'projectId':'%s','yaml':'%s'}", w->project,
                 bed_base64(w->t, ch_data_str(yaml)));
    cr_assert(reply->n_added == 1 && reply->added[0]->ready, "%s", yaml);
    w->missing++;
}

static CH_WAITS void *ask(struct world *w, int method, const char *json)
{
    for (int tries = 0;; tries++) {
        struct base_status status;
        void *reply = bed_send(w->t, method, bed_request(w->t, method, "%s", json), &status);
        if (reply)
            return reply;
        cr_assert(status.code == BASE_FAILED_PRECONDITION && tries < INDEXES_MAX, "%s: %s", json,
                  base_status_text(&status));
        load_recommended(w, base_status_text(&status));
        base_status_free(&status);
    }
}

static const char *head(struct world *w)
{
    static const char *const options[] = { "", "'readOptions':{'newTransaction':{}},",
                                           "'readOptions':{'newTransaction':{'readOnly':{}}}," };
    int which = pick(w, 8);
    return base_arena_printf(&w->t->arena,
                             "{'projectId':'%s',%s'partitionId':{'namespaceId':'%s'},", w->project,
                             options[which < 3 ? which : 0], w->query.name_space);
}

static CH_WAITS qry_batch *run(struct world *w, const char *rest, const char **json)
{
    struct base_buf out = { 0 };
    base_buf_printf(&out, "%s'query':", head(w));
    model_put_query(&out, &w->query, pick(w, 2));
    base_buf_printf(&out, "%s}}", rest);
    *json = base_bytes_cstr(&w->t->arena, base_buf_bytes(&out));
    base_buf_free(&out);
    return ((qry_run_query_reply *)ask(w, RUN_QUERY, *json))->batch;
}

/* ---- checking ---- */

static bool is_result(const struct world *w, const qry_result *result,
                      const struct model_result *expected)
{
    const qry_key *key = result->entity->key;
    const struct model_entity *entity = expected->entity;
    bool same = (int)key->n_path == entity->depth;
    for (int i = 0; same && i < entity->depth; i++)
        same = key->path[i]->id == entity->path[i].id &&
               base_bytes_eq_str(ch_bytes_of(key->path[i]->kind), entity->path[i].kind);
    for (int i = 0; same && i < w->query.projected_count; i++) {
        int p = w->query.projected[i];
        same = false;
        for (size_t k = 0; !same && k < result->entity->n_properties; k++) {
            const qry_property *property = result->entity->properties[k];
            same = base_bytes_eq_str(ch_bytes_of(property->key), model_names[p]) &&
                   property->value->meaning == 18 &&
                   model_is_value(property->value, expected->at[p]);
        }
    }
    return same;
}

/* The whole answer. Where the server may choose the order, its choice is taken over. */
static void check_whole(struct world *w, const qry_batch *batch, int sorted_by, const char *json)
{
    cr_assert_eq((int)batch->n_entity_results, w->count, "%d results, not %d: %s",
                 (int)batch->n_entity_results, w->count, json);
    for (int i = 0; i < w->count; i++) {
        int at = i;
        while (at < w->count && sorted_by <= MODEL_PROPERTIES &&
               !is_result(w, batch->entity_results[i], &w->all[at]))
            at++;
        cr_assert(at < w->count && is_result(w, batch->entity_results[i], &w->all[at]),
                  "result %d of %s", i, json);
        struct model_result found = w->all[at];
        memmove(&w->all[i + 1], &w->all[i], (size_t)(at - i) * sizeof(found));
        w->all[i] = found;
        cr_assert(i == 0 || model_compare(&w->all[i - 1], &found, &w->query, sorted_by) <= 0,
                  "result %d stands too late: %s", i, json);
    }
}

static void check_part(struct world *w, const qry_batch *batch, int from, int count,
                       const char *json)
{
    for (int i = 0; i < (int)batch->n_entity_results && i < count; i++)
        cr_assert(is_result(w, batch->entity_results[i], &w->all[from + i]), "result %d of %s", i,
                  json);
    cr_assert_eq((int)batch->n_entity_results, count, "%d results, not %d: %s",
                 (int)batch->n_entity_results, count, json);
}

/* Through all results by pages of `limit`, the cursor of any result among them being as good as the
 * page's end. */
static CH_WAITS void check_pages(struct world *w, int limit)
{
    const char *cursor = "", *json;
    for (int at = 0; at <= w->count;) {
        const char *rest =
            base_arena_printf(&w->t->arena, ",'limit':%d%s%s%s", limit,
                              *cursor ? ",'startCursor':'" : "", cursor, *cursor ? "'" : "");
        qry_batch *batch = run(w, rest, &json);
        int left = w->count - at;
        check_part(w, batch, at, left < limit ? left : limit, json);
        if (left <= limit) {
            /* At the limit exactly, "maybe more" is allowed; a short page is surely the last. */
            cr_assert(left == limit || batch->more_results == MORE(NO_MORE_RESULTS), "%s", json);
            return;
        }
        cr_assert_eq(batch->more_results, MORE(MORE_RESULTS_AFTER_LIMIT), "%s", json);
        int used = 1 + pick(w, limit);
        cursor = bed_base64(w->t, used == limit ? batch->end_cursor
                                                : batch->entity_results[used - 1]->cursor);
        at += used;
    }
}

static CH_WAITS void check_offset_and_end(struct world *w, const qry_batch *whole)
{
    const char *json;
    int offset = pick(w, w->count + 2), left = w->count > offset ? w->count - offset : 0;
    qry_batch *batch =
        run(w, base_arena_printf(&w->t->arena, ",'offset':%d,'limit':3", offset), &json);
    check_part(w, batch, w->count - left, left < 3 ? left : 3, json);
    cr_assert_eq(batch->skipped_results, offset < w->count ? offset : w->count, "%s", json);
    if (w->count == 0)
        return;
    int last = pick(w, w->count); /* up to and with one */
    const char *end = bed_base64(w->t, whole->entity_results[last]->cursor);
    batch = run(w, base_arena_printf(&w->t->arena, ",'endCursor':'%s'", end), &json);
    check_part(w, batch, 0, last + 1, json);
    cr_assert_eq(batch->more_results, MORE(MORE_RESULTS_AFTER_CURSOR), "%s", json);
}

/* When each page of the store is small and takes long, a batch ends before it has all, or anything.
 * A client that goes on as it is told sees every result once. */
static CH_WAITS void check_interrupted(struct world *w)
{
    const char *cursor = "", *json;
    int offset = pick(w, 4), at = 0, skipped = 0;
    struct double_store *store = &w->t->store;
    store->looks_max = 1 + (size_t)pick(w, 3);
    store->scan_us = 3000000;
    for (bool more = true; more;) {
        const char *rest =
            base_arena_printf(&w->t->arena, ",'offset':%d%s%s%s", offset - skipped,
                              *cursor ? ",'startCursor':'" : "", cursor, *cursor ? "'" : "");
        qry_batch *batch = run(w, rest, &json);
        skipped += batch->skipped_results;
        int results = (int)batch->n_entity_results, left = w->count - offset - at;
        cr_assert(results == 0 || (skipped == offset && results <= left),
                  "%d results, %d are left, %d of %d skipped: %s", results, left, skipped, offset,
                  json);
        check_part(w, batch, offset + at, results, json);
        at += results;
        w->empty += results == 0 && batch->skipped_results == 0;
        more = batch->more_results == MORE(NOT_FINISHED);
        const char *end = bed_base64(w->t, batch->end_cursor);
        cr_assert(!more || strcmp(end, cursor) != 0, "no progress: %s", json);
        cursor = end;
    }
    cr_assert_eq(at, w->count > offset ? w->count - offset : 0, "%s", json);
    store->looks_max = store->scan_us = 0;
}

/* ---- cursors in other queries ---- */

enum change { OTHER_FILTER, REVERSED, NO_PROJECTION, CHANGES };

/* Compares a result of the query with the result of another query that a cursor follows. */
static int compare_with_place(const struct world *w, const struct model_result *result,
                              const struct model_result *place)
{
    const struct model_query *query = &w->query;
    struct model_result group = *place;
    if (query->distinct_count > 0) { /* the cursor is beside all with its distinct value */
        group = *result;
        group.at[query->distinct[0]] = place->at[query->distinct[0]];
    }
    return model_compare(result, &group, query, MODEL_PROPERTIES + 1);
}

/* The cursor after any result splits the results of a changed query at that result's position. */
static CH_WAITS void check_changed_query(struct world *w, const qry_batch *whole,
                                         enum change change)
{
    const char *json;
    int which = pick(w, w->count), sorted_by, before = 0;
    struct model_result place = w->all[which];
    const char *cursor = bed_base64(w->t, whole->entity_results[which]->cursor);
    if (change == NO_PROJECTION)
        w->query.projected_count = 0;
    if ((change == OTHER_FILTER && !model_move_filter(&w->model, &w->query)) ||
        (change == REVERSED && !model_reverse(&w->query)))
        return;
    w->count = model_answer(&w->model, &w->query, w->all, &sorted_by);
    while (before < w->count &&
           compare_with_place(w, &w->all[before], &place) < (change == REVERSED ? 0 : 1))
        before++;
    qry_batch *batch =
        run(w, base_arena_printf(&w->t->arena, ",'startCursor':'%s'", cursor), &json);
    check_part(w, batch, before, w->count - before, json);
    batch = run(w, base_arena_printf(&w->t->arena, ",'endCursor':'%s'", cursor), &json);
    check_part(w, batch, 0, before, json);
    w->carried += before > 0 && before < w->count;
}

/* ---- aggregations ---- */

static void check_sum(const qry_value *value, const struct model_result *results, int count,
                      int property, const char *json)
{
    double sum = 0;
    bool whole = true;
    for (int i = 0; i < count; i++) {
        struct model_value one = results[i].at[property];
        if ((one.type != M_NUMBER && one.type != M_DOUBLE) ||
            model_several(results[i].entity, property) > 1)
            continue;
        sum += model_number(one);
        whole = whole && one.type == M_NUMBER;
    }
    double got = whole ? (double)value->integer_value : value->double_value;
    cr_assert(value->value_type_case == (whole ? VALUE(INTEGER_VALUE) : VALUE(DOUBLE_VALUE)) &&
                  (isnan(sum) ? isnan(got) : got == sum),
              "%g, not %g: %s", got, sum, json);
}

/* A count alone, with any projection, and a part of the results. */
static CH_WAITS void check_count(struct world *w)
{
    struct base_buf query = { 0 };
    int sorted_by, all = model_answer(&w->model, &w->query, w->all, &sorted_by);
    int offset = pick(w, 4), limit = pick(w, 2) ? pick(w, all + 2) : INT32_MAX;
    int left = all > offset ? all - offset : 0;
    model_put_query(&query, &w->query, false);
    const char *json =
        base_arena_printf(&w->t->arena,
                          "%s'aggregationQuery':{'aggregations':[{'count':{}}],'nestedQuery':%s,'"
                          "offset':%d,'limit':%d}}}",
                          head(w), base_buf_keep_str(&w->t->arena, &query), offset, limit);
    qry_aggregate_reply *reply = ask(w, AGGREGATE, json);
    int64_t got =
        reply->batch->aggregation_results[0]->aggregate_properties[0]->value->integer_value;
    cr_assert_eq(got, left < limit ? left : limit, "%d of %d: %s", (int)got, all, json);
}

static CH_WAITS void check_aggregations(struct world *w)
{
    struct model_query *query = &w->query;
    struct base_buf out = { 0 };
    int sorted_by, property = pick(w, MODEL_PROPERTIES);
    bool equal = false;
    query->projected_count = 0;
    for (int i = 0; i < query->all_count; i++)
        equal = equal || query->all[i].property == property;
    if (!equal && query->any_count == 0 && query->kind && !query->by_key &&
        query->distinct_count == 0)
        query->added[query->added_count++] = property;
    w->count = model_answer(&w->model, query, w->all, &sorted_by);
    base_buf_printf(&out,
                    "%s'aggregationQuery':{'aggregations':[{'count':{}},{'alias':'some','"
                    "count':{'upTo':'2'}}",
                    head(w));
    if (query->added_count)
        base_buf_printf(&out, ",{'sum':{'property':{'name':'%s'}}}", model_names[property]);
    base_buf_put_str(&out, "],'nestedQuery':");
    model_put_query(&out, query, false);
    base_buf_put_str(&out, "}}}");
    const char *json = base_bytes_cstr(&w->t->arena, base_buf_bytes(&out));
    base_buf_free(&out);
    qry_aggregate_reply *reply = ask(w, AGGREGATE, json);
    Google__Datastore__V1__AggregationResult__AggregatePropertiesEntry **got =
        reply->batch->aggregation_results[0]->aggregate_properties;
    cr_assert_eq(got[0]->value->integer_value, w->count, "%d, not %d: %s",
                 (int)got[0]->value->integer_value, w->count, json);
    cr_assert_eq(got[1]->value->integer_value, w->count < 2 ? w->count : 2);
    if (query->added_count)
        check_sum(got[2]->value, w->all, w->count, property, json);
}

/* ---- changing indexes ---- */

#define TEXT(...) base_arena_printf(&w->t->arena, __VA_ARGS__)

/* An index that is likely to cover a part of one conjunction. */
static struct qry_index random_index(struct world *w, const struct qry_query *q)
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
static CH_WAITS void change_indexes(struct world *w, const struct qry_query *q)
{
    struct bed *t = w->t;
    struct qry_index added[3];
    struct base_buf yaml = { 0 };
    size_t count = q->kind.len && q->conjunction_count ? (size_t)pick(w, 4) : 0;
    t->client = pick(w, 2) ? t->first : t->second;
    Strata__Queryapi__V1__ListReply *list =
        bed_call(t, LIST_INDEXES, "{'projectId':'%s'}", w->project);
    for (size_t i = 0; i < list->n_indexes; i++)
        if (w->deletes_indexes && list->indexes[i]->ready && pick(w, 3) == 0)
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
static CH_WAITS qry_run_query_reply *run_with_any(struct world *w, const char *json)
{
    qry_run_query_reply *reply = bed_call(w->t, bed_ad_hoc(RUN_QUERY), "%s", json);
    const Google__Datastore__V1__PlanSummary *plan = reply->explain_metrics->plan_summary;
    bool composite = false;
    for (size_t i = 0; i < plan->n_indexes_used; i++) {
        const char *names = TEXT(
            "%.*s", BASE_FMT(ch_bytes_of(plan->indexes_used[i]->fields[0]->value->string_value)));
        composite = composite || strchr(names, ',') != strrchr(names, ',');
    }
    w->composite += composite && reply->batch->n_entity_results > 0;
    w->joined += composite && reply->batch->n_entity_results > 0 && plan->n_indexes_used > 1;
    return reply;
}

/* Reads all results in a transaction, and then their pages: in that transaction, at its time, or at
 * the present. The indexes may decide the order of a query with free orders, so there they stay. */
static CH_WAITS void check_changing_indexes(struct world *w)
{
    const struct qry_scope scope = { .project = base_bytes_str(w->project) };
    struct base_buf body = { 0 };
    struct qry_query q;
    int sorted_by;
    w->count = model_answer(&w->model, &w->query, w->all, &sorted_by);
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
    check_whole(w, whole->batch, sorted_by, json);
    const char *cursor = "",
               *transaction = TEXT("'transaction':'%s'", bed_base64(w->t, whole->transaction));
    const char *options[] = { "", "", transaction,
                              TEXT("'readTime':%s", bed_json(w->t, whole->batch->read_time)) };
    int limit = 1 + w->count / 3 + pick(w, 2);
    for (int at = 0; at <= w->count; at += limit) {
        if (at > 0 && sorted_by > MODEL_PROPERTIES)
            change_indexes(w, &q);
        json = TEXT("%s,'limit':%d,'startCursor':'%s'},'readOptions':{%s}}", open, limit, cursor,
                    options[pick(w, 4)]);
        const qry_batch *page = run_with_any(w, json)->batch;
        check_part(w, page, at, w->count - at < limit ? w->count - at : limit, json);
        for (size_t i = 0; i < page->n_entity_results; i++)
            cr_assert(ch_proto_equal(&page->entity_results[i]->base,
                                     &whole->batch->entity_results[(size_t)at + i]->base),
                      "result %zu or its cursor: %s", i, json);
        cursor = bed_base64(w->t, page->end_cursor);
    }
    bed_call(w->t, ROLLBACK, "{'projectId':'%s',%s}", w->project, transaction);
}

/* ---- the tests ---- */

static CH_WAITS void check_query(struct world *w)
{
    const char *json;
    int sorted_by;
    w->count = model_answer(&w->model, &w->query, w->all, &sorted_by);
    qry_batch *batch = run(w, "", &json);
    check_whole(w, batch, sorted_by, json);
    cr_assert_eq(batch->more_results, MORE(NO_MORE_RESULTS), "%s", json);
    w->results += w->count;
    check_pages(w, 1 + pick(w, 5));
    check_offset_and_end(w, batch);
    /* A new index may get a small deleted one's id. No cursor names a place among the tombstones
     * of that one, and at seconds for each of them a batch would miss its deadline. */
    if (!w->deletes_indexes)
        check_interrupted(w);
    struct model_query query = w->query;
    if (w->count > 0 && sorted_by > MODEL_PROPERTIES && ch_cell_level(w->t->server->env) >= 4)
        check_changed_query(w, batch,
                            (enum change)pick(w, query.projected_count ? CHANGES : NO_PROJECTION));
    w->query = query;
    check_count(w);
    check_aggregations(w);
}

static CH_WAITS void check_nothing_is_left(struct world *w)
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

BED_TEST(random_queries_agree_with_the_model)
{
    struct world *w = calloc(1, sizeof(*w));
    FOR_SEEDS (seed, 1, ROUNDS) {
        *w = (struct world){ .t = t, .model = { .random = seed * 77 } };
        snprintf(w->project, sizeof(w->project), "p%" PRIu64, seed);
        model_use_inner_keys(seed % 2 == 0);
        if (seed % 2 == 0)
            ch_cell_level_learn(t->server->env, BASE_BYTES_LIT("6"));
        for (; w->model.count < MODEL_ENTITIES; w->model.count++) {
            model_make_entity(&w->model, &w->model.entities[w->model.count], w->model.count + 1);
            store(w, w->model.count);
        }
        ((struct qry_config *)t->server->config)->statistics_every = 0; /* they would be left */
        for (int i = 0; i < QUERIES; i++) {
            if (i == QUERIES / 4) /* the first seed begins with the cursors of 1.1.0 */
                ch_cell_level_learn(t->server->env, BASE_BYTES_LIT("4"));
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

/* Most entities take their properties from the first few, so that many share several values. */
static CH_WAITS void store_similar(struct world *w)
{
    enum { ORIGINALS = 3 };
    for (int i = 0; i < MODEL_ENTITIES; i = ++w->model.count) {
        struct model_entity *entity = &w->model.entities[i];
        model_make_entity(&w->model, entity, i + 1);
        for (int p = 0; i >= ORIGINALS && p < MODEL_PROPERTIES; p++) {
            const struct model_entity *original = &w->model.entities[pick(w, ORIGINALS)];
            if (pick(w, 4) == 0)
                continue;
            memcpy(entity->values[p], original->values[p], sizeof(entity->values[p]));
            entity->counts[p] = original->counts[p];
            entity->excluded[p] = original->excluded[p];
        }
        store(w, i);
    }
}

BED_TEST(pages_are_the_same_with_random_indexes)
{
    struct world *w = calloc(1, sizeof(*w));
    bed_call(t, LIST_INDEXES, "{}"); /* after it, the first server runs */
    struct qry_server *server = t->server;
    ch_cell_level_learn(server->env, BASE_BYTES_LIT("4"));
    bed_second(t);
    FOR_SEEDS (seed, 1, CHANGING_ROUNDS) {
        *w = (struct world){ .t = t, .model = { .random = seed * 83 } };
        snprintf(w->project, sizeof(w->project), "p%" PRIu64, seed);
        store_similar(w);
        for (int i = 0; i < CHANGING_QUERIES; i++) {
            OK(ch_fault_set(server->env, "queryapi.small_pages", pick(w, 2) ? "fail" : "off"));
            (i % 3 ? model_make_equalities : model_make_query)(&w->model, &w->query);
            w->deletes_indexes = i >= CHANGING_QUERIES / 8;
            check_changing_indexes(w);
            if (!w->deletes_indexes || pick(w, 4) == 0) /* offsets, pauses and aggregations */
                check_query(w);
            base_arena_reset(&t->arena);
        }
        cr_assert(w->composite > CHANGING_QUERIES / 4 && w->joined > 0,
                  "%d composite, %d joined: the queries say too little", w->composite, w->joined);
    }
    free(w);
}
