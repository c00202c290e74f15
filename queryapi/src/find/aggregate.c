/* aggregate.c: RunAggregationQuery: counts, sums and averages. It walks index rows and reads no
 * entities, since the properties added up are among the query's orders (qry_needs). So an entity
 * counts only if it has them all. An aggregation has no cursor to go on from. So one that cannot
 * end in time fails shortly before the deadline, and the client hears why. */
#include "explain.h"
#include "gql_request.h"
#include "kinds.h"
#include "results.h"
#include "tally.h"

#include "entity/rows.h"

#define OPERATOR(name) GOOGLE__DATASTORE__V1__AGGREGATION_QUERY__AGGREGATION__OPERATOR_##name
enum {
    AGGREGATIONS_MAX = 5,
    SPARE_DIVISOR = 10, /* of the time until the deadline */
    ROWS_AN_ARENA = 1000
};

typedef Google__Datastore__V1__AggregationQuery aggregation_query;
typedef Google__Datastore__V1__AggregationQuery__Aggregation aggregation;
typedef Google__Datastore__V1__AggregationResult aggregation_result;
typedef Google__Datastore__V1__AggregationResult__AggregatePropertiesEntry aggregate_property;
typedef Google__Datastore__V1__AggregationResultBatch aggregation_batch;

struct total { /* of one aggregation */
    const aggregation *one;
    struct base_bytes property; /* empty: a count */
    size_t order;               /* of the query's orders; order_count: `fixed` is its value */
    struct base_bytes fixed;
    __int128 whole; /* sum of the integers: cannot overflow */
    double real;    /* of the doubles */
    bool any_real;
    int64_t numbers;
};
struct aggregating {
    struct qry_request *request;
    struct qry_read read;
    struct qry_query query;
    struct qry_results results;
    struct total totals[AGGREGATIONS_MAX];
    size_t count;
    bool adds; /* some aggregation is no count */
    int64_t found;
    struct qry_explained *explained;
};

/* ---- checking ---- */

static struct base_status take_property(const Google__Datastore__V1__PropertyReference *property,
                                        const char *what, struct total *total)
{
    if (!property || property->name.len == 0)
        return BAD("%s needs a property", what);
    total->property = ch_bytes_of(property->name);
    if (qry_is_key(total->property))
        return BAD("Aggregations are not supported for the property: __key__");
    return BASE_STATUS_OK;
}

static struct base_status take_one(const aggregation *one, struct total *total)
{
    total->one = one;
    switch (one->operator_case) {
    case OPERATOR(COUNT):
        if (one->count->up_to && one->count->up_to->value <= 0)
            return BAD("up_to must be greater than zero");
        return BASE_STATUS_OK;
    case OPERATOR(SUM):
        return take_property(one->sum->property, "sum", total);
    case OPERATOR(AVG):
        return take_property(one->avg->property, "avg", total);
    default:
        return BAD("An aggregation has no operator.");
    }
}

static struct base_status take_all(struct aggregating *a, const aggregation_query *query)
{
    if (query->n_aggregations == 0)
        return BAD("An aggregation query needs at least one aggregation.");
    if (query->n_aggregations > AGGREGATIONS_MAX)
        return BAD("The maximum number of aggregations allowed in an aggregation "
                   "query is %d. Received: %zu",
                   AGGREGATIONS_MAX, query->n_aggregations);
    for (; a->count < query->n_aggregations; a->count++)
        BASE_TRY(take_one(query->aggregations[a->count], &a->totals[a->count]));
    return BASE_STATUS_OK;
}

static struct base_status make_query(struct aggregating *a, const qry_partition *partition,
                                     const qry_query_proto *nested)
{
    struct base_bytes properties[AGGREGATIONS_MAX];
    struct qry_needs needs = { properties, 0 };
    for (size_t i = 0; i < a->count; i++)
        if (a->totals[i].property.len > 0)
            properties[needs.count++] = a->totals[i].property;
    a->adds = needs.count > 0;
    BASE_TRY(qry_query_make(&a->request->scope, partition, nested, &needs, a->request->arena,
                            &a->query));
    if (qry_is_about_kinds(a->query.kind)) /* no index has them */
        return BAD("Aggregations are not supported for the kind: %.*s", BASE_FMT(a->query.kind));
    return BASE_STATUS_OK;
}

/* Finds where in a rank each property is. One that is not there is the same in all results. */
static void find_orders(struct aggregating *a)
{
    const struct qry_query *q = &a->query;
    for (size_t i = 0; i < a->count; i++) {
        struct total *total = &a->totals[i];
        while (total->order < q->order_count &&
               !base_bytes_eq(q->orders[total->order].property, total->property))
            total->order++;
        if (total->property.len > 0 && total->order == q->order_count)
            BASE_ASSERT(
                qry_fixed_value(&q->conjunctions[0], total->property, false, &total->fixed));
    }
}

/* ---- adding up ---- */

/* Adds the value that `encoded` begins with, if it is a number. False: it is malformed. */
static bool add_value(struct total *total, struct base_bytes encoded, bool descending)
{
    struct qry_number number;
    if (!qry_peek_number(encoded, descending, &number))
        return false;
    if (number.type == QRY_INTEGER) {
        total->whole += number.integer;
    } else if (number.type == QRY_DOUBLE) {
        total->real += number.real;
        total->any_real = true;
    }
    total->numbers += number.type != QRY_NO_NUMBER;
    return true;
}

/* Adds the value in the suffix of an index row. */
static bool add_suffix(struct total *total, const struct qry_plan *plan, struct base_bytes suffix)
{
    const struct qry_component *components = plan->components;
    if (total->order == plan->query->order_count)
        return add_value(total, total->fixed, false);
    if (components[total->order].fixed)
        return add_value(total, components[total->order].value, false);
    for (size_t i = 0; i < total->order; i++)
        if (!components[i].fixed && !qry_skip_value(&suffix, components[i].stored_descending))
            return false;
    return add_value(total, suffix, components[total->order].stored_descending);
}

/* Takes the results that follow the last one straight from its page, without making their ranks. */
static struct base_status add_plain_rows(struct aggregating *a, int64_t most)
{
    if (a->query.conjunction_count != 1 || a->query.distinct || a->query.trailing_count > 0 ||
        a->results.pending.count > 0) /* then the walk may stand beyond the last result */
        return BASE_STATUS_OK;
    struct qry_walk *walk = &a->results.parts->walk;
    const struct txn_row *rows;
    size_t count = qry_walk_take_plain(walk, (size_t)(most - a->found), &rows);
    size_t prefix = walk->plan->scans->prefix.len;
    a->found += (int64_t)count;
    for (struct total *total = a->totals; total < a->totals + a->count; total++)
        for (size_t i = 0; total->property.len > 0 && i < count; i++)
            if (!add_suffix(total, walk->plan,
                            base_bytes(rows[i].key.data + prefix, rows[i].key.len - prefix)))
                return QRY_DAMAGED;
    return BASE_STATUS_OK;
}

static struct base_status add_result(struct aggregating *a, struct base_bytes rank,
                                     struct base_arena *arena)
{
    struct base_bytes path, *values;
    if (!qry_rank_take(&a->query, rank, arena, &values, &path))
        return QRY_DAMAGED;
    for (size_t i = 0; i < a->count; i++) {
        struct total *total = &a->totals[i];
        if (total->property.len == 0)
            continue;
        if (total->order == a->query.order_count)
            add_value(total, total->fixed, false);
        else if (!qry_results_have_several(&a->results, total->order)) /* an array is no number */
            add_value(total, values[total->order], false);
    }
    return BASE_STATUS_OK;
}

/* The greatest count that the client asks for. */
static int64_t most_wanted(const struct aggregating *a)
{
    int64_t most = 0;
    for (size_t i = 0; i < a->count; i++) {
        const aggregation *one = a->totals[i].one;
        if (one->operator_case != OPERATOR(COUNT) || !one->count->up_to)
            return INT64_MAX;
        most = one->count->up_to->value > most ? one->count->up_to->value : most;
    }
    return most;
}

static struct base_status out_of_time(const struct aggregating *a)
{
    return base_status_make(BASE_DEADLINE_EXCEEDED,
                            "the count had come to %lld when its time was nearly up: set "
                            "up_to, or count smaller ranges",
                            (long long)a->found);
}

static CH_WAITS struct base_status count_rows(struct aggregating *a, struct qry_walk *rows,
                                              int64_t most)
{
    size_t offset = (size_t)a->query.offset;
    BASE_TRY(qry_walk_count(rows, (size_t)most + offset));
    a->found = rows->rows > offset ? (int64_t)(rows->rows - offset) : 0;
    return rows->paused ? out_of_time(a) : BASE_STATUS_OK;
}

/* Takes up to `most` results after the offset. */
static CH_WAITS struct base_status walk(struct aggregating *a, int64_t most)
{
    struct base_arena arena = { 0 };
    struct base_status status = BASE_STATUS_OK;
    int64_t passed = 0;
    struct qry_walk *rows = qry_results_countable(&a->results);
    if (rows && !a->adds && most > 0)
        return count_rows(a, rows, most);
    while (!base_failed(status) && a->found < most) {
        struct base_bytes rank;
        bool found;
        status = qry_results_next(&a->results, &rank, &found);
        if (!base_failed(status) && a->results.paused)
            status = out_of_time(a);
        if (base_failed(status) || !found)
            break;
        if (passed++ < a->query.offset)
            continue;
        a->found++;
        if (a->adds)
            status = add_result(a, rank, &arena);
        if (!base_failed(status))
            status = add_plain_rows(a, most);
        if (passed % ROWS_AN_ARENA == 0)
            base_arena_reset(&arena);
    }
    base_arena_free(&arena);
    return status;
}

static CH_WAITS struct base_status run(struct aggregating *a)
{
    struct qry_request *request = a->request;
    int64_t most = most_wanted(a);
    int64_t rows = a->query.limit >= 0 && a->query.limit < most ? a->query.limit : most;
    size_t page = rows > 100000 ? 0 : (size_t)rows + (size_t)a->query.offset + 1;
    ch_time left = request->deadline - ch_now(request->server->env);
    struct base_status status = qry_results_open(
        &a->results, request, &a->read, &a->explained->missing, &a->query,
        a->explained->plan_only ? QRY_USE_PLAN : QRY_USE_RANKS, page,
        (size_t)rows + (size_t)a->query.offset, request->deadline - left / SPARE_DIVISOR);
    if (!base_failed(status))
        find_orders(a);
    if (!base_failed(status) && !a->explained->plan_only)
        status = walk(a, rows);
    a->explained->results = 1;
    qry_explain_close(a->explained, &a->results);
    if (!base_failed(status) && a->read.timestamp == 0)
        status = txn_read_timestamp(request->server->txn, request->database, request->deadline,
                                    &a->read.timestamp);
    return status;
}

/* ---- the reply ---- */

/* A sum of integers is an integer if it fits; the average of nothing is null. */
static qry_value *value_of(const struct aggregating *a, const struct total *total)
{
    qry_value *value = DS_NEW(a->request->arena, Value, value);
    double sum = (double)total->whole + total->real;
    if (total->one->operator_case == OPERATOR(COUNT)) {
        int64_t most = total->one->count->up_to ? total->one->count->up_to->value : INT64_MAX;
        value->value_type_case = VALUE(INTEGER_VALUE);
        value->integer_value = a->found < most ? a->found : most;
    } else if (total->one->operator_case == OPERATOR(AVG)) {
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

static struct base_status add_one(const struct aggregating *a, const struct total *total,
                                  aggregation_result *result, size_t *unnamed)
{
    struct base_arena *arena = a->request->arena;
    aggregate_property *entry = DS_NEW(arena, AggregationResult__AggregatePropertiesEntry,
                                       aggregation_result__aggregate_properties_entry);
    entry->key = total->one->alias.len > 0
                     ? total->one->alias
                     : ch_data_str(base_arena_printf(arena, "property_%zu", ++*unnamed));
    entry->value = value_of(a, total);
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
    for (size_t i = 0; i < a->count; i++)
        BASE_TRY(add_one(a, &a->totals[i], result, &unnamed));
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
