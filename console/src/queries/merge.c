/* merge.c: see merge.h. Percentiles cannot be added, so the p99 comes from the sum of the buckets.
 */
#include "merge.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/codec.h"
#include "base/hex.h"
#include "chassis/query_stats.h"
#include "chassis/sample.h"

typedef Strata__Chassis__V1__ShapeStats shape_stats;
typedef Strata__Chassis__V1__ShapeTrace shape_trace;
typedef CONSOLE_PB(QueryShape) query_shape;

/* What one server says of one shape: its statistics, or a trace. */
struct part {
    uint64_t id;
    const shape_stats *stats;
    const shape_trace *trace;
};

static int by_id(const void *a, const void *b)
{
    const struct part *x = a, *y = b;
    return (x->id > y->id) - (x->id < y->id);
}

/* Sorted by id. */
static struct part *parts_of(console__report *const *reports, size_t count,
                             struct base_arena *arena, size_t *part_count)
{
    size_t room = 0, n = 0;
    for (size_t i = 0; i < count; i++)
        room += reports[i] ? reports[i]->n_shapes + reports[i]->n_traces : 0;
    struct part *parts = BASE_NEW_ARRAY(arena, struct part, room);
    for (size_t i = 0; i < count; i++) {
        const console__report *report = reports[i];
        for (size_t k = 0; report && k < report->n_shapes; k++)
            parts[n++] = (struct part){ report->shapes[k]->id, report->shapes[k] };
        for (size_t k = 0; report && k < report->n_traces; k++)
            parts[n++] = (struct part){ report->traces[k]->shape_id, NULL, report->traces[k] };
    }
    qsort(parts, n, sizeof(*parts), by_id);
    *part_count = n;
    return parts;
}

/* ---- one shape ---- */

struct sum {
    query_shape *shape; /* NULL: no server has counted it */
    uint64_t buckets[CH_BUCKETS], longest_ns;
    int64_t missing_us, error_us;
    const shape_trace *trace;
};

static query_shape *shape_new(const shape_stats *stats, struct base_arena *arena)
{
    query_shape *shape = CONSOLE_NEW(arena, QueryShape, query_shape);
    shape->id = ch_data_str(base_arena_printf(arena, "%016" PRIx64, stats->id));
    shape->api = ch_data_str(stats->bigtable ? "bigtable" : "datastore");
    shape->project = stats->project;
    shape->database = stats->database;
    shape->shape = stats->shape;
    shape->since = (double)stats->first_us / 1e6;
    return shape;
}

static void index_add(query_shape *shape, ProtobufCBinaryData name, struct base_arena *arena)
{
    for (size_t i = 0; i < shape->n_indexes; i++)
        if (base_bytes_eq(ch_bytes_of(shape->indexes[i]), ch_bytes_of(name)))
            return;
    BASE_GROW(arena, shape->indexes, shape->n_indexes);
    shape->indexes[shape->n_indexes++] = name;
}

static void stats_add(struct sum *sum, const shape_stats *stats, struct base_arena *arena)
{
    query_shape *shape = sum->shape = sum->shape ?: shape_new(stats, arena);
    struct base_bytes buckets = ch_bytes_of(stats->buckets);
    uint64_t bucket, calls;

    shape->calls += (double)stats->calls;
    shape->total_ns += (double)stats->total_ns;
    shape->rows_read += (double)stats->rows_read;
    shape->rows_returned += (double)stats->rows_returned;
    shape->errors += (double)stats->errors;
    shape->in_memory_calls += (double)stats->in_memory_calls;
    shape->since = MIN(shape->since, (double)stats->first_us / 1e6);
    shape->last_call = MAX(shape->last_call, (double)stats->last_us / 1e6);
    sum->longest_ns = MAX(sum->longest_ns, stats->longest_ns);
    while (base_take_varint(&buckets, &bucket) && base_take_varint(&buckets, &calls))
        sum->buckets[MIN(bucket, CH_BUCKETS - 1)] += calls;
    for (size_t i = 0; i < stats->n_indexes; i++)
        index_add(shape, stats->indexes[i], arena);
    if (stats->errors && stats->last_us >= sum->error_us) {
        sum->error_us = stats->last_us;
        shape->last_error = ch_data_str(base_code_name(stats->last_error));
    }
    if (stats->missing_us >= sum->missing_us) {
        sum->missing_us = stats->missing_us;
        shape->missing_index = stats->missing;
    }
}

static void sum_finish(const struct sum *sum, struct base_arena *arena)
{
    query_shape *shape = sum->shape;
    unsigned bucket = 0;
    double seen = (double)sum->buckets[0];
    while (bucket < CH_BUCKETS - 1 && seen * 100 < shape->calls * 99)
        seen += (double)sum->buckets[++bucket];
    shape->p99_ns = (double)MIN(ch_bucket_middle(bucket), sum->longest_ns);
    if (!sum->trace)
        return;
    shape->trace = ch_data_str(base_hex_of(arena, ch_bytes_of(sum->trace->id)));
    shape->trace_ns = (double)sum->trace->duration_ns;
}

/* ---- all shapes ---- */

static void server_add(const console__report *report, struct base_arena *arena,
                       CONSOLE_PB(ListQueriesReply) * reply)
{
    double since = (double)report->since_us / 1e6;
    reply->since = reply->since > 0 ? MIN(reply->since, since) : since;
    reply->complete_since = MAX(reply->complete_since, since);
    if (!report->evicted_shapes)
        return;
    if (!reply->evicted)
        reply->evicted = CONSOLE_NEW(arena, EvictedQueries, evicted_queries);
    reply->evicted->shapes += (double)report->evicted_shapes;
    reply->evicted->calls += (double)report->evicted_calls;
    reply->evicted->total_ns += (double)report->evicted_ns;
    reply->evicted->errors += (double)report->evicted_errors;
}

void console__reports_merge(console__report *const *reports, size_t count, struct base_arena *arena,
                            CONSOLE_PB(ListQueriesReply) * reply)
{
    size_t part_count;
    const struct part *parts = parts_of(reports, count, arena, &part_count);

    reply->shapes = BASE_NEW_ARRAY(arena, query_shape *, part_count);
    for (size_t at = 0; at < part_count;) {
        struct sum sum = { 0 };
        for (uint64_t id = parts[at].id; at < part_count && parts[at].id == id; at++) {
            if (parts[at].stats)
                stats_add(&sum, parts[at].stats, arena);
            else if (!sum.trace || parts[at].trace->duration_ns > sum.trace->duration_ns)
                sum.trace = parts[at].trace;
        }
        if (!sum.shape)
            continue;
        sum_finish(&sum, arena);
        reply->shapes[reply->n_shapes++] = sum.shape;
    }
    reply->shape_count = (uint32_t)reply->n_shapes;
    for (size_t i = 0; i < count; i++)
        if (reports[i])
            server_add(reports[i], arena, reply);
}

/* `first` is the number of the plot's first step. */
static void steps_add(query_shape *shape, const shape_stats *stats, uint64_t first)
{
    struct base_bytes steps = ch_bytes_of(stats->steps);
    uint64_t number, calls, ns;
    while (base_take_varint(&steps, &number) && base_take_varint(&steps, &calls) &&
           base_take_varint(&steps, &ns)) {
        if (number < first)
            continue;
        size_t at = MIN(number - first, CH_QUERY_STEPS - 1); /* a server's clock may be ahead */
        shape->step_calls[at] += (double)calls;
        shape->step_ns[at] += (double)ns;
    }
}

void console__plots_add(console__report *const *reports, size_t count, int64_t now_us,
                        struct base_arena *arena, CONSOLE_PB(ListQueriesReply) * reply)
{
    uint64_t first = (uint64_t)(now_us / 1000000 / CH_QUERY_STEP_S) + 1 - CH_QUERY_STEPS;
    size_t part_count;
    const struct part *parts = parts_of(reports, count, arena, &part_count);

    reply->step_seconds = CH_QUERY_STEP_S;
    reply->times = BASE_NEW_ARRAY(arena, double, CH_QUERY_STEPS);
    for (; reply->n_times < CH_QUERY_STEPS; reply->n_times++)
        reply->times[reply->n_times] = (double)((first + reply->n_times + 1) * CH_QUERY_STEP_S);
    for (size_t i = 0; i < reply->n_shapes; i++) {
        query_shape *shape = reply->shapes[i];
        struct part key = { strtoull(base_bytes_cstr(arena, ch_bytes_of(shape->id)), NULL, 16) };
        const struct part *part = bsearch(&key, parts, part_count, sizeof(key), by_id);

        BASE_ASSERT(part);
        shape->step_calls = BASE_NEW_ARRAY(arena, double, CH_QUERY_STEPS);
        shape->step_ns = BASE_NEW_ARRAY(arena, double, CH_QUERY_STEPS);
        shape->n_step_calls = shape->n_step_ns = CH_QUERY_STEPS;
        while (part > parts && part[-1].id == key.id)
            part--;
        for (; part < parts + part_count && part->id == key.id; part++)
            if (part->stats)
                steps_add(shape, part->stats, first);
    }
}

/* ---- orders ---- */

static int largest_first(const query_shape *x, const query_shape *y, double of_x, double of_y)
{
    if (of_x != of_y)
        return of_x < of_y ? 1 : -1;
    if (x->total_ns != y->total_ns)
        return x->total_ns < y->total_ns ? 1 : -1;
    return base_bytes_cmp(ch_bytes_of(x->id), ch_bytes_of(y->id));
}

#define ORDER(field)                                            \
    static int by_##field(const void *a, const void *b)         \
    {                                                           \
        const query_shape *const *x = a, *const *y = b;         \
        return largest_first(*x, *y, (*x)->field, (*y)->field); \
    }
ORDER(total_ns)
ORDER(calls)
ORDER(p99_ns)
ORDER(rows_read)
ORDER(rows_returned)
ORDER(errors)

console__order_fn *console__shapes_order(struct base_bytes sort)
{
    static const struct {
        const char *name;
        console__order_fn *fn;
    } orders[] = { { "", by_total_ns },      { "time", by_total_ns },
                   { "calls", by_calls },    { "p99", by_p99_ns },
                   { "read", by_rows_read }, { "returned", by_rows_returned },
                   { "errors", by_errors } };
    for (size_t i = 0; i < sizeof(orders) / sizeof(orders[0]); i++)
        if (base_bytes_eq_str(sort, orders[i].name))
            return orders[i].fn;
    return NULL;
}
