/* Random queries over random entities (model.h) give the same pages, with the same cursors, without
 * their composite indexes as with the recommended ones. test_model.c checks the latter against the
 * model. Indexes of earlier queries stay for a while, so they become sources. Each seed is a set of
 * entities, with QUERIES queries that lack an index. */
#include "bed.h"
#include "chassis/fault.h"
#include "model.h"
#include "seeds.h"

enum { ROUNDS = 6, QUERIES = 250, CALLS_MAX = 16, INDEXES_KEPT = 8, ENTITIES_USUAL = 20000 };

#define MORE(name) GOOGLE__DATASTORE__V1__QUERY_RESULT_BATCH__MORE_RESULTS_TYPE__##name
#define TEXT(...) base_arena_printf(&w->t->arena, __VA_ARGS__)

struct call {
    int method;
    const char *json;
    ProtobufCMessage *batch;
};
struct world {
    struct bed *t;
    struct model model;
    struct model_query query;
    const char *head, *body; /* of the query's requests */
    char project[24];
    struct call calls[CALLS_MAX]; /* that were answered without the indexes */
    int call_count;
    int results, past_limit, stopped_early, composite_sources;
};

static int pick(struct world *w, int n)
{
    return model_pick(&w->model, n);
}

static CH_WAITS void store_entities(struct world *w)
{
    struct base_buf out = { 0 };
    for (; w->model.count < MODEL_ENTITIES; w->model.count++) {
        model_make_entity(&w->model, &w->model.entities[w->model.count], w->model.count + 1);
        base_buf_put_str(&out, out.len ? "},{'upsert':" : "{'upsert':");
        model_put_entity(&out, &w->model.entities[w->model.count]);
    }
    bed_call(w->t, COMMIT, "{'projectId':'%s','mode':'NON_TRANSACTIONAL','mutations':[%s}]}",
             w->project, base_buf_keep_str(&w->t->arena, &out));
}

/* ---- indexes ---- */

/* The index.yaml of all that the plan lacks; NULL: it lacks none. */
static CH_WAITS const char *recommended(struct world *w, int method, const char *json)
{
    struct base_buf yaml = { 0 };
    void *reply = bed_call(w->t, bed_ad_hoc(method), "%.*s,'explainOptions':{}}",
                           (int)strlen(json) - 1, json);
    const Google__Datastore__V1__PlanSummary *plan =
        (method == RUN_QUERY ? ((qry_run_query_reply *)reply)->explain_metrics
                             : ((qry_aggregate_reply *)reply)->explain_metrics)
            ->plan_summary;
    for (size_t i = 0; i < plan->n_indexes_used; i++) {
        Google__Protobuf__Struct__FieldsEntry **fields = plan->indexes_used[i]->fields;
        if (plan->indexes_used[i]->n_fields < 4)
            continue;
        const char *properties =
            base_bytes_cstr(&w->t->arena, ch_bytes_of(fields[0]->value->string_value));
        w->composite_sources += strchr(properties, ',') != strrchr(properties, ',');
        base_buf_printf(&yaml, "%.*s\n", BASE_FMT(ch_bytes_of(fields[3]->value->string_value)));
    }
    return yaml.len ? TEXT("indexes:\n%s", base_buf_keep_str(&w->t->arena, &yaml)) : NULL;
}

static CH_WAITS void delete_some_indexes(struct world *w)
{
    Strata__Queryapi__V1__ListReply *list =
        bed_call(w->t, LIST_INDEXES, "{'projectId':'%s'}", w->project);
    for (size_t i = 0; list->n_indexes > INDEXES_KEPT && i < list->n_indexes; i++)
        if (list->indexes[i]->ready && pick(w, 2))
            bed_call(w->t, DELETE_INDEX, "{'projectId':'%s','id':'%" PRIu64 "'}", w->project,
                     list->indexes[i]->id);
}

/* ---- calls ---- */

/* Without what depends on the time. At its limit, a batch may or may not know that it is last. */
static ProtobufCMessage *batch_of(int method, void *reply)
{
    if (method == AGGREGATE)
        return &((qry_aggregate_reply *)reply)->batch->aggregation_results[0]->base;
    qry_batch *batch = ((qry_run_query_reply *)reply)->batch;
    batch->snapshot_version = 0;
    batch->read_time = NULL;
    return &batch->base;
}

/* NULL: the query is past the limit of `entities`. */
static CH_WAITS void *try_without(struct world *w, int method, const char *json, int entities)
{
    struct base_status status;
    ((struct qry_config *)w->t->server->config)->unindexed_entities = entities;
    void *reply =
        bed_send(w->t, bed_ad_hoc(method), bed_request(w->t, method, "%s", json), &status);
    cr_assert(reply || (entities < ENTITIES_USUAL && status.code == BASE_FAILED_PRECONDITION &&
                        strstr(base_status_text(&status), "unindexed-entities")),
              "%s: %s", json, base_status_text(&status));
    base_status_free(&status);
    if (!reply)
        return NULL;
    cr_assert_lt(w->call_count, CALLS_MAX);
    w->calls[w->call_count] = (struct call){ method, json, batch_of(method, reply) };
    return w->calls[w->call_count++].batch;
}

static CH_WAITS qry_batch *page_without(struct world *w, const char *rest, int entities)
{
    return try_without(w, RUN_QUERY, TEXT("%s'query':%s%s}}", w->head, w->body, rest), entities);
}

/* Some pages, each from the cursor of the last. Under a low limit, they may still be answered by
 * reading in the order of the first sort value. */
static CH_WAITS void pages_without(struct world *w)
{
    const char *cursor = "";
    int limit = 1 + pick(w, 4), entities = 4 + pick(w, 30);
    bool too_many = !page_without(w, "", entities);
    w->past_limit += too_many;
    for (int page = 0; page < 6; page++) {
        const char *rest = TEXT(",'limit':%d,'offset':%d,'startCursor':'%s'", limit,
                                pick(w, 4) ? 0 : pick(w, 3), cursor);
        qry_batch *batch = page_without(w, rest, entities);
        w->stopped_early += batch && too_many && batch->n_entity_results > 0;
        batch = batch ? batch : page_without(w, rest, ENTITIES_USUAL);
        if (batch->n_entity_results == 0)
            return;
        cursor = bed_base64(w->t, batch->end_cursor);
    }
}

static CH_WAITS void query_without(struct world *w)
{
    qry_batch *whole = page_without(w, "", ENTITIES_USUAL);
    int count = (int)whole->n_entity_results;
    w->results += count;
    pages_without(w);
    if (count == 0)
        return;
    const char *start = bed_base64(w->t, whole->entity_results[pick(w, count)]->cursor);
    const char *end = bed_base64(w->t, whole->entity_results[pick(w, count)]->cursor);
    page_without(w, TEXT(",'startCursor':'%s','endCursor':'%s'", start, end), ENTITIES_USUAL);
    page_without(w, TEXT(",'limit':5,'endCursor':'%s'", end), ENTITIES_USUAL);
}

/* Datastore's own methods refuse a query that lacks an index. */
static CH_WAITS void compare_with_indexes(struct world *w)
{
    for (const struct call *call = w->calls; call < w->calls + w->call_count; call++) {
        ProtobufCMessage *batch =
            batch_of(call->method, bed_call(w->t, call->method, "%s", call->json));
        qry_batch *with = (qry_batch *)batch, *without = (qry_batch *)call->batch;
        if (call->method == RUN_QUERY && with->more_results != without->more_results) {
            const qry_run_query_request *request = bed_request(w->t, RUN_QUERY, "%s", call->json);
            cr_assert(request->query->limit &&
                          request->query->limit->value == (int)with->n_entity_results &&
                          (with->more_results == MORE(MORE_RESULTS_AFTER_LIMIT) ||
                           without->more_results == MORE(MORE_RESULTS_AFTER_LIMIT)),
                      "%s", call->json);
            with->more_results = without->more_results;
        }
        cr_assert_str_eq(bed_json(w->t, batch), bed_json(w->t, call->batch), "%s", call->json);
    }
}

/* ---- the test ---- */

static const char *aggregation(struct world *w)
{
    const struct model_query *q = &w->query;
    const char *sum =
        q->by_key || q->distinct_count || pick(w, 3) == 0
            ? ""
            : TEXT(",{'sum':{'property':{'name':'%s'}}}", model_names[pick(w, MODEL_PROPERTIES)]);
    return TEXT("%s'aggregationQuery':{'aggregations':[{'count':{}}%s],'nestedQuery':%s}}}",
                w->head, sum, w->body);
}

/* False: the query has its indexes. */
static CH_WAITS bool check_query(struct world *w)
{
    struct base_buf body = { 0 };
    model_make_query(&w->model, &w->query);
    model_put_query(&body, &w->query, pick(w, 2));
    w->body = base_buf_keep_str(&w->t->arena, &body);
    w->head = TEXT("{'projectId':'%s',%s'partitionId':{'namespaceId':'%s'},", w->project,
                   pick(w, 8) ? "" : "'readOptions':{'newTransaction':{}},", w->query.name_space);
    int method = w->query.kind && pick(w, 6) == 0 ? AGGREGATE : RUN_QUERY;
    const char *json =
        method == AGGREGATE ? aggregation(w) : TEXT("%s'query':%s}}", w->head, w->body);
    const char *yaml = recommended(w, method, json);
    if (!yaml)
        return false;
    w->call_count = 0;
    if (method == AGGREGATE)
        try_without(w, AGGREGATE, json, ENTITIES_USUAL);
    else
        query_without(w);
    bed_call(w->t, LOAD_INDEXES, "{'projectId':'%s','yaml':'%s'}", w->project,
             bed_base64(w->t, ch_data_str(yaml)));
    compare_with_indexes(w);
    delete_some_indexes(w);
    return true;
}

BED_TEST(pages_are_the_same_with_and_without_indexes)
{
    struct world *w = calloc(1, sizeof(*w));
    FOR_SEEDS (seed, 1, ROUNDS) {
        *w = (struct world){ .t = t, .model = { .random = seed * 79 } };
        snprintf(w->project, sizeof(w->project), "p%" PRIu64, seed);
        t->store.seed = seed;
        model_use_inner_keys(seed % 2 == 0);
        model_use_foreign_keys(seed > 1);
        store_entities(w);
        ((struct qry_config *)t->server->config)->statistics_every = 0;
        for (int done = 0; done < QUERIES; done += check_query(w)) {
            OK(ch_fault_set(t->server->env, "queryapi.small_pages", pick(w, 2) ? "fail" : "off"));
            base_arena_reset(&t->arena);
        }
        cr_assert(w->results > QUERIES && w->past_limit > 0 && w->stopped_early > 0 &&
                      w->composite_sources > 0,
                  "%d results, %d past the limit, %d stopped early, %d composite sources: the "
                  "queries say too little",
                  w->results, w->past_limit, w->stopped_early, w->composite_sources);
    }
    free(w);
}
