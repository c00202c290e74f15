/* aggregate.c: RunAggregationQuery: counts, sums and averages. It walks index rows and reads no
 * entities, since the properties added up are among the query's orders (qry_needs). So an entity
 * counts only if it has them all. Arrays take a further pass (sum.h). An aggregation has no cursor
 * to go on from. So one that cannot end in time fails shortly before the deadline, and the client
 * hears why. */
#include <sys/param.h>

#include "explain.h"
#include "gql_request.h"
#include "kinds.h"
#include "sum.h"
#include "tally.h"

#include "chassis/sim.h"

#define OPERATOR(name) GOOGLE__DATASTORE__V1__AGGREGATION_QUERY__AGGREGATION__OPERATOR_##name
enum {
    AGGREGATIONS_MAX = 5,
    SPARE_DIVISOR = 10, /* of the time until the deadline */
    ROWS_AN_ARENA = 1000,
    ELEMENTS_PAGE_MIN = 300, /* rows; the elements of even one array may lie far apart */
};

typedef Google__Datastore__V1__AggregationQuery aggregation_query;
typedef Google__Datastore__V1__AggregationQuery__Aggregation aggregation;
typedef Google__Datastore__V1__AggregationResult aggregation_result;
typedef Google__Datastore__V1__AggregationResult__AggregatePropertiesEntry aggregate_property;
typedef Google__Datastore__V1__AggregationResultBatch aggregation_batch;

struct aggregating {
    struct qry_request *request;
    struct qry_read read;
    struct qry_query query;
    const aggregation_query *asked;
    struct qry_sum sums[AGGREGATIONS_MAX]; /* one for each property that is added up */
    size_t sum_count;
    const struct qry_sum *sum_of[AGGREGATIONS_MAX]; /* of each aggregation; NULL for a count */
    bool counts;                                    /* some aggregation is a count */
    int64_t found;
    struct base_arena notes; /* of the sums */
    struct qry_explained *explained;
};
/* One walk through the results of a query. */
struct pass {
    struct aggregating *a;
    struct qry_query *query;
    struct qry_results results;
    struct qry_sum *sums;
    size_t sum_count;
    bool counts;          /* The number of results is wanted too. */
    int64_t offset, most; /* It skips `offset` results, and takes up to `most` after them. */
    int64_t found;
};

/* ---- checking ---- */

static struct base_status take_property(struct aggregating *a,
                                        const Google__Datastore__V1__PropertyReference *property,
                                        const char *what, const struct qry_sum **taken)
{
    if (!property || property->name.len == 0)
        return BAD("%s needs a property", what);
    struct base_bytes name = ch_bytes_of(property->name);
    if (qry_is_key(name))
        return BAD("Aggregations are not supported for the property: __key__");
    size_t i = 0;
    while (i < a->sum_count && !base_bytes_eq(a->sums[i].property, name))
        i++;
    if (i == a->sum_count)
        a->sums[a->sum_count++].property = name;
    *taken = &a->sums[i];
    return BASE_STATUS_OK;
}

static struct base_status take_one(struct aggregating *a, size_t i)
{
    const aggregation *one = a->asked->aggregations[i];
    switch (one->operator_case) {
    case OPERATOR(COUNT):
        if (one->count->up_to && one->count->up_to->value <= 0)
            return BAD("up_to must be greater than zero");
        a->counts = true;
        return BASE_STATUS_OK;
    case OPERATOR(SUM):
        return take_property(a, one->sum->property, "sum", &a->sum_of[i]);
    case OPERATOR(AVG):
        return take_property(a, one->avg->property, "avg", &a->sum_of[i]);
    default:
        return BAD("An aggregation has no operator.");
    }
}

static struct base_status take_all(struct aggregating *a)
{
    size_t count = a->asked->n_aggregations;
    if (count == 0)
        return BAD("An aggregation query needs at least one aggregation.");
    if (count > AGGREGATIONS_MAX)
        return BAD("The maximum number of aggregations allowed in an aggregation "
                   "query is %d. Received: %zu",
                   AGGREGATIONS_MAX, count);
    for (size_t i = 0; i < count; i++)
        BASE_TRY(take_one(a, i));
    return BASE_STATUS_OK;
}

/* Whether the query may leave out entities that match, whatever its limit is. */
static bool skips_matches(const struct qry_query *q)
{
    return q->offset > 0 || q->distinct || q->start_cursor.len > 0 || q->end_cursor.len > 0;
}

static struct base_status make_query(struct aggregating *a, const qry_partition *partition)
{
    struct base_bytes properties[AGGREGATIONS_MAX];
    struct qry_needs needs = { properties, a->sum_count };
    for (size_t i = 0; i < a->sum_count; i++)
        properties[i] = a->sums[i].property;
    BASE_TRY(qry_query_make(&a->request->scope, partition, a->asked->nested_query, &needs,
                            a->request->arena, &a->query));
    if (qry_is_about_kinds(a->query.kind)) /* no index has them */
        return BAD("Aggregations are not supported for the kind: %.*s", BASE_FMT(a->query.kind));
    bool has_window = a->query.limit >= 0 || skips_matches(&a->query);
    for (size_t i = 0; i < a->sum_count; i++)
        a->sums[i].notes_arena = has_window ? &a->notes : NULL;
    return BASE_STATUS_OK;
}

/* ---- adding up ---- */

/* Takes the results that follow the last one straight from its page, without making their ranks. */
static struct base_status add_plain_rows(struct pass *p)
{
    if (p->query->conjunction_count != 1 || p->query->distinct || p->query->trailing_count > 0 ||
        p->results.pending.count > 0) /* then the walk may stand beyond the last result */
        return BASE_STATUS_OK;
    struct qry_walk *walk = &p->results.parts->walk;
    const struct txn_row *rows;
    size_t count = qry_walk_take_plain(walk, (size_t)(p->most - p->found), &rows);
    p->found += (int64_t)count;
    for (size_t i = 0; i < p->sum_count; i++)
        if (!qry_sum_add_plain_rows(&p->sums[i], walk->plan, rows, count))
            return QRY_DAMAGED;
    return BASE_STATUS_OK;
}

static struct base_status add_result(struct pass *p, struct base_bytes rank,
                                     struct base_arena *arena)
{
    struct base_bytes path, *values;
    if (!qry_rank_take(p->query, rank, arena, &values, &path))
        return QRY_DAMAGED;
    for (size_t i = 0; i < p->sum_count; i++)
        qry_sum_add_result(&p->sums[i], &p->results, values, path, arena);
    return BASE_STATUS_OK;
}

static bool needs_more(const struct pass *p)
{
    bool needs = p->counts;
    for (size_t i = 0; !needs && i < p->sum_count; i++)
        needs = !qry_sum_needs_no_more(&p->sums[i]);
    return needs && p->found < p->most;
}

/* The greatest count that the client asks for. */
static int64_t most_wanted(const struct aggregating *a)
{
    int64_t most = 0;
    for (size_t i = 0; i < a->asked->n_aggregations; i++) {
        const aggregation *one = a->asked->aggregations[i];
        if (one->operator_case != OPERATOR(COUNT) || !one->count->up_to)
            return INT64_MAX;
        most = one->count->up_to->value > most ? one->count->up_to->value : most;
    }
    return most;
}

static struct base_status out_of_time(const struct pass *p)
{
    return base_status_make(BASE_DEADLINE_EXCEEDED,
                            "the count had come to %lld when its time was nearly up: set "
                            "up_to, or count smaller ranges",
                            (long long)p->found);
}

static CH_WAITS struct base_status count_rows(struct pass *p, struct qry_walk *rows)
{
    size_t offset = (size_t)p->offset;
    BASE_TRY(qry_walk_count(rows, (size_t)p->most + offset));
    p->found = rows->rows > offset ? (int64_t)(rows->rows - offset) : 0;
    return rows->paused ? out_of_time(p) : BASE_STATUS_OK;
}

static CH_WAITS struct base_status walk(struct pass *p)
{
    struct base_arena arena = { 0 };
    struct base_status status = BASE_STATUS_OK;
    int64_t passed = 0;
    struct qry_walk *rows = qry_results_countable(&p->results);
    if (rows && p->sum_count == 0 && p->most > 0)
        return count_rows(p, rows);
    for (size_t i = 0; i < p->sum_count; i++)
        qry_sum_begin(&p->sums[i], p->query);
    while (!base_failed(status) && needs_more(p)) {
        struct base_bytes rank;
        bool found;
        status = qry_results_next(&p->results, &rank, &found);
        if (!base_failed(status) && p->results.paused)
            status = out_of_time(p);
        if (base_failed(status) || !found)
            break;
        if (passed++ < p->offset)
            continue;
        p->found++;
        if (p->sum_count > 0)
            status = add_result(p, rank, &arena);
        if (!base_failed(status))
            status = add_plain_rows(p);
        if (!base_failed(status) && passed % ROWS_AN_ARENA == 0) {
            base_arena_reset(&arena);
            status = qry_memory_count(p->a->request, p->a->notes.bytes);
        }
    }
    base_arena_free(&arena);
    return status;
}

/* The pass is likely to take `wanted` results, and fails at `until`. */
static CH_WAITS struct base_status run_pass(struct pass *p, int64_t wanted, ch_time until)
{
    struct aggregating *a = p->a;
    struct qry_explained *explained = a->explained;
    size_t rows = (size_t)wanted + (size_t)a->query.offset;
    struct base_status status =
        qry_results_open(&p->results, a->request, &a->read, &explained->missing, p->query,
                         explained->plan_only ? QRY_USE_PLAN : QRY_USE_RANKS,
                         wanted > 100000 ? 0 : rows + 1, rows, until);
    if (!base_failed(status) && !explained->plan_only)
        status = walk(p);
    qry_explain_close(explained, &p->results);
    return status;
}

static CH_WAITS struct base_status add_elements(struct aggregating *a, struct qry_sum *sum,
                                                ch_time until)
{
    struct qry_explained *explained = a->explained;
    struct base_arena *arena = a->request->arena;
    size_t rows_read = explained->rows_read, entities_read = explained->entities_read;
    bool is_cut = skips_matches(&a->query) || a->found == a->query.limit;
    /* The plans point to the query, and outlive this call in `explained`. */
    struct qry_query *query = base_arena_memdup(arena, &a->query, sizeof(a->query));
    struct pass second = { .a = a, .query = query, .sums = sum, .sum_count = 1, .most = INT64_MAX };
    BASE_TRY(qry_sum_second_pass(sum, is_cut, query, arena));
    ch_sim_probe(a->request->server->env, "queryapi sum took the elements of arrays");
    int64_t wanted = is_cut ? MAX(a->found, ELEMENTS_PAGE_MIN) : INT64_MAX;
    struct base_status status = run_pass(&second, wanted, until);
    explained->rows_read += rows_read;
    explained->entities_read += entities_read;
    return status;
}

static CH_WAITS struct base_status run(struct aggregating *a)
{
    struct qry_request *request = a->request;
    int64_t most = most_wanted(a);
    ch_time left = request->deadline - ch_now(request->server->env);
    ch_time until = request->deadline - left / SPARE_DIVISOR;
    struct pass first = {
        .a = a,
        .query = &a->query,
        .sums = a->sums,
        .sum_count = a->sum_count,
        .counts = a->counts,
        .offset = a->query.offset,
        .most = a->query.limit >= 0 && a->query.limit < most ? a->query.limit : most,
    };
    struct base_status status = run_pass(&first, first.most, until);
    a->found = first.found;
    for (size_t i = 0; !base_failed(status) && i < a->sum_count; i++)
        if (a->sums[i].has_arrays)
            status = add_elements(a, &a->sums[i], until);
    base_arena_free(&a->notes);
    qry_memory_release(request);
    a->explained->results = 1;
    if (!base_failed(status) && a->read.timestamp == 0)
        status = txn_read_timestamp(request->server->txn, request->database, request->deadline,
                                    &a->read.timestamp);
    return status;
}

/* ---- the reply ---- */

/* A sum of integers is an integer if it fits; the average of nothing is null. */
static qry_value *value_of(const struct aggregating *a, size_t i)
{
    const aggregation *one = a->asked->aggregations[i];
    qry_value *value = DS_NEW(a->request->arena, Value, value);
    if (one->operator_case == OPERATOR(COUNT)) {
        int64_t most = one->count->up_to ? one->count->up_to->value : INT64_MAX;
        value->value_type_case = VALUE(INTEGER_VALUE);
        value->integer_value = a->found < most ? a->found : most;
        return value;
    }
    const struct qry_total *total = &a->sum_of[i]->total;
    double sum = (double)total->whole + total->real;
    if (one->operator_case == OPERATOR(AVG)) {
        value->value_type_case = total->numbers ? VALUE(DOUBLE_VALUE) : VALUE(NULL_VALUE);
        if (total->numbers)
            value->double_value = sum / (double)total->numbers;
    } else if (!total->any_real && total->whole >= INT64_MIN && total->whole <= INT64_MAX) {
        value->value_type_case = VALUE(INTEGER_VALUE);
        value->integer_value = (int64_t)total->whole;
    } else {
        value->value_type_case = VALUE(DOUBLE_VALUE);
        value->double_value = sum;
    }
    return value;
}

static struct base_status add_one(const struct aggregating *a, size_t index,
                                  aggregation_result *result, size_t *unnamed)
{
    const aggregation *one = a->asked->aggregations[index];
    struct base_arena *arena = a->request->arena;
    aggregate_property *entry = DS_NEW(arena, AggregationResult__AggregatePropertiesEntry,
                                       aggregation_result__aggregate_properties_entry);
    entry->key = one->alias.len > 0
                     ? one->alias
                     : ch_data_str(base_arena_printf(arena, "property_%zu", ++*unnamed));
    entry->value = value_of(a, index);
    for (size_t i = 0; i < result->n_aggregate_properties; i++)
        if (base_bytes_eq(ch_bytes_of(result->aggregate_properties[i]->key),
                          ch_bytes_of(entry->key)))
            return BAD("Aggregation alias \"%.*s\" is not unique.",
                       BASE_FMT(ch_bytes_of(entry->key)));
    result->aggregate_properties[result->n_aggregate_properties++] = entry;
    return BASE_STATUS_OK;
}

static struct base_status make_batch(const struct aggregating *a, aggregation_batch **out)
{
    struct base_arena *arena = a->request->arena;
    aggregation_batch *batch = DS_NEW(arena, AggregationResultBatch, aggregation_result_batch);
    aggregation_result *result = DS_NEW(arena, AggregationResult, aggregation_result);
    size_t unnamed = 0;
    result->aggregate_properties = BASE_NEW_ARRAY(arena, aggregate_property *, AGGREGATIONS_MAX);
    for (size_t i = 0; i < a->asked->n_aggregations; i++)
        BASE_TRY(add_one(a, i, result, &unnamed));
    batch->aggregation_results = BASE_NEW(arena, aggregation_result *);
    batch->aggregation_results[batch->n_aggregation_results++] = result;
    batch->more_results = MORE(NO_MORE_RESULTS);
    batch->read_time = qry_time_of(arena, a->read.timestamp);
    *out = batch;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status answer(const qry_aggregate_request *in,
                                          const aggregation_query *query,
                                          struct qry_explained *explained, qry_aggregate_reply *out)
{
    struct qry_request *request = explained->request;
    struct aggregating *a = BASE_NEW(request->arena, struct aggregating);
    a->request = request;
    a->explained = explained;
    a->asked = query;
    BASE_TRY(take_all(a));
    BASE_TRY(make_query(a, in->partition_id));
    BASE_TRY(qry_read_open(request, in->read_options, BASE_BYTES_EMPTY, &a->read));
    struct aggregating initial = *a;
    struct base_status status;
    do {
        initial.read = a->read;
        *a = initial;
        status = run(a);
        if (!base_failed(status) && !explained->plan_only)
            status = make_batch(a, &out->batch);
    } while (!qry_explain_finish(explained, &a->read, &status));
    out->transaction = ch_data_of(a->read.begun);
    out->explain_metrics = qry_explain_end(explained);
    return status;
}

struct base_status qry_run_aggregation_query(struct qry_request *request, void *message,
                                             void **reply)
{
    qry_aggregate_request *in = message;
    qry_aggregate_reply *out =
        DS_NEW(request->arena, RunAggregationQueryResponse, run_aggregation_query_response);
    struct qry_explained explained = qry_explain_begin(request, in->explain_options);
    const aggregation_query *query;
    BASE_TRY(qry_aggregation_of(request, in, &query, &out->query));
    struct base_status status = answer(in, query, &explained, out);
    qry_tally(&explained, NULL, query, status.code);
    *reply = out;
    return status;
}
