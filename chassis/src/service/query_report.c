/* query_report.c: see query_report.h. A shape's slow trace is looked up among the kept traces at
 * each request, so the report never names a trace that has been overwritten. */
#include "query_report.h"

#include <stdlib.h>

#include "base/codec.h"
#include "env/env_int.h"
#include "obs/query_stats_int.h"
#include "obs/trace_int.h"
#include "rpc/rpc_server_int.h"

typedef Strata__Chassis__V1__GetQueryStatsReply report;
typedef Strata__Chassis__V1__ShapeStats shape_stats;
typedef Strata__Chassis__V1__ShapeTrace shape_trace;

static ProtobufCBinaryData copy(struct base_arena *arena, struct base_bytes bytes)
{
    return ch_data_of(base_bytes_dup(arena, bytes));
}

static ProtobufCBinaryData buckets_of(const struct ch__shape *shape, struct base_arena *arena)
{
    struct base_buf out = { 0 };
    for (size_t i = 0; i < CH__SHAPE_BUCKETS; i++) {
        if (!shape->buckets[i])
            continue;
        base_buf_put_varint(&out, CH__SHAPE_BUCKET_FIRST + i);
        base_buf_put_varint(&out, shape->buckets[i]);
    }
    return ch_data_of(base_buf_keep(arena, &out));
}

static ProtobufCBinaryData steps_of(const struct ch__shape *shape, struct base_arena *arena)
{
    struct base_buf out = { 0 };
    for (size_t i = 0; i < CH_QUERY_STEPS; i++) {
        if (!shape->steps[i].calls)
            continue;
        base_buf_put_varint(&out, shape->steps[i].number);
        base_buf_put_varint(&out, shape->steps[i].calls);
        base_buf_put_varint(&out, shape->steps[i].ns);
    }
    return ch_data_of(base_buf_keep(arena, &out));
}

static shape_stats *shape_describe(const struct ch__shape *shape, struct base_arena *arena)
{
    shape_stats *out = CH_MESSAGE(arena, shape_stats, strata__chassis__v1__shape_stats);
    out->id = shape->id;
    out->bigtable = shape->api == CH_QUERY_BIGTABLE;
    out->project = copy(arena, shape->project);
    out->database = copy(arena, shape->database);
    out->shape = copy(arena, shape->text);
    out->calls = shape->totals.calls;
    out->total_ns = shape->totals.ns;
    out->longest_ns = shape->longest_ns;
    out->buckets = buckets_of(shape, arena);
    out->rows_read = shape->rows_read;
    out->rows_returned = shape->rows_returned;
    out->errors = shape->totals.errors;
    out->last_error = shape->last_error;
    out->indexes = BASE_NEW_ARRAY(arena, ProtobufCBinaryData, CH_SHAPE_INDEXES_MAX);
    for (size_t i = 0; i < CH_SHAPE_INDEXES_MAX && shape->indexes[i].call; i++)
        out->indexes[out->n_indexes++] = copy(arena, shape->indexes[i].name);
    out->missing = copy(arena, shape->missing);
    out->missing_us = shape->missing_us;
    out->in_memory_calls = shape->in_memory_calls;
    out->first_us = shape->first_us;
    out->last_us = shape->last_us;
    out->steps = steps_of(shape, arena);
    return out;
}

static int by_shape_then_slowest(const void *a, const void *b)
{
    const struct ch__kept_trace *const *x = a, *const *y = b;
    if ((*x)->shape_id != (*y)->shape_id)
        return (*x)->shape_id < (*y)->shape_id ? -1 : 1;
    return ((*x)->duration < (*y)->duration) - ((*x)->duration > (*y)->duration);
}

static void traces_add(const struct ch__kept *kept, struct base_arena *arena, report *out)
{
    const struct ch__kept_trace **all =
        BASE_NEW_ARRAY(arena, const struct ch__kept_trace *, CH__KEPT_REASONS *CH__KEPT_MAX);
    size_t count = 0;
    for (size_t reason = 0; reason < CH__KEPT_REASONS; reason++) {
        const struct ch__kept_ring *ring = &kept->rings[reason];
        for (uint64_t n = ring->first; n < ring->next; n++)
            if (ring->traces[n % CH__KEPT_MAX]->shape_id)
                all[count++] = ring->traces[n % CH__KEPT_MAX];
    }
    qsort(all, count, sizeof(*all), by_shape_then_slowest);
    out->traces = BASE_NEW_ARRAY(arena, shape_trace *, count);
    for (size_t i = 0; i < count; i++) {
        if (i > 0 && all[i]->shape_id == all[i - 1]->shape_id)
            continue;
        shape_trace *trace = CH_MESSAGE(arena, shape_trace, strata__chassis__v1__shape_trace);
        trace->shape_id = all[i]->shape_id;
        trace->id = copy(arena, base_bytes(all[i]->id, sizeof(all[i]->id)));
        trace->duration_ns = all[i]->duration;
        out->traces[out->n_traces++] = trace;
    }
}

static bool fits(ProtobufCBinaryData wanted, struct base_bytes name)
{
    return !wanted.len || base_bytes_eq(ch_bytes_of(wanted), name);
}

static int most_time_first(const void *a, const void *b)
{
    const struct ch__shape *const *x = a, *const *y = b;
    if ((*x)->totals.ns != (*y)->totals.ns)
        return (*x)->totals.ns < (*y)->totals.ns ? 1 : -1;
    return ((*x)->id > (*y)->id) - ((*x)->id < (*y)->id);
}

static void shapes_add(const struct ch__query_stats *stats,
                       const Strata__Chassis__V1__GetQueryStatsRequest *request,
                       struct base_arena *arena, report *out)
{
    const struct ch__shape **all = BASE_NEW_ARRAY(arena, const struct ch__shape *, CH_SHAPES_MAX);
    size_t count = 0;
    for (const struct ch__shape *shape = stats->shapes; shape; shape = shape->hh.next)
        if (fits(request->project, shape->project) && fits(request->database, shape->database))
            all[count++] = shape;
    qsort(all, count, sizeof(*all), most_time_first);
    out->shapes = BASE_NEW_ARRAY(arena, shape_stats *, count);
    for (size_t i = 0; i < count; i++) {
        if (!request->limit || i < request->limit) {
            out->shapes[out->n_shapes++] = shape_describe(all[i], arena);
            continue;
        }
        out->evicted_shapes++;
        out->evicted_calls += all[i]->totals.calls;
        out->evicted_ns += all[i]->totals.ns;
        out->evicted_errors += all[i]->totals.errors;
    }
}

report *ch__query_report(struct ch_env *env,
                         const Strata__Chassis__V1__GetQueryStatsRequest *request,
                         struct base_arena *arena)
{
    const struct ch__query_stats *stats = ch__query_stats(env);
    report *out = CH_MESSAGE(arena, report, strata__chassis__v1__get_query_stats_reply);
    int64_t now_us = ch_wall_us(env);
    ch_time now = ch_now(env);

    out->since_us = now_us - (now - stats->since) / CH_US;
    if (env->ext[CH_EXT_TRACE])
        traces_add(ch__trace_kept(env), arena, out);
    out->used_since_us = now_us - (now - stats->uses_since) / CH_US;
    out->used_indexes = BASE_NEW_ARRAY(arena, uint64_t, HASH_COUNT(stats->uses));
    for (const struct ch__index_use *use = stats->uses; use; use = use->hh.next)
        out->used_indexes[out->n_used_indexes++] = use->key;
    out->evicted_shapes = stats->evicted_shapes;
    out->evicted_calls = stats->evicted.calls;
    out->evicted_ns = stats->evicted.ns;
    out->evicted_errors = stats->evicted.errors;
    shapes_add(stats, request, arena, out);
    return out;
}

static struct base_status get_query_stats(void *env, struct ch_call *call, const void *request,
                                          void **reply)
{
    *reply = ch__query_report(env, request, ch_call_arena(call));
    return BASE_STATUS_OK;
}

void ch__query_report_register(struct ch_server *server)
{
    const struct ch_service *service = &strata__chassis__v1__query_stats__service;
    ch__query_stats(server->env); /* they count from now on */
    ch_server_add_service(server, service);
    ch__server_handle_internal(server,
                               &service->methods[STRATA__CHASSIS__V1__QUERY_STATS__GET_QUERY_STATS],
                               get_query_stats, NULL, server->env);
}
