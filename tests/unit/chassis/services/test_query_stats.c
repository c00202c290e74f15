/* Query statistics count each call once and stay bounded. A flood of shapes takes neither the
 * costly shapes nor the knowledge of which indexes were used. A trace names its query's shape. */
#include "base/codec.h"
#include "chassis/query_stats.h"
#include "chassis/sample.h"
#include "chassis/sim.h"
#include "fiber/loop.h"
#include "service/query_report.h"
#include "service/traces.h"
#include "test.h"

#define B BASE_BYTES_LIT
typedef Strata__Chassis__V1__GetQueryStatsReply report;
typedef Strata__Chassis__V1__ShapeStats shape_stats;

static struct base_arena arena; /* of the test: each runs in a process of its own */
static struct ch_env *env;

static void simulate(ch_fiber_fn *body)
{
    struct ch_sim *sim = ch_sim_new(1);
    env = ch_sim_tester_env(sim);
    ch_sim_do(sim, body, NULL, CH_NEVER);
    ch_sim_free(sim);
    base_arena_free(&arena);
}

static struct ch_query_call call_of(const char *project, const char *shape, ch_time took)
{
    return (struct ch_query_call){ .project = base_bytes_str(project),
                                   .shape = base_bytes_str(shape),
                                   .took = took };
}

static void record(const char *project, const char *shape, ch_time took)
{
    struct ch_query_call call = call_of(project, shape, took);
    ch_query_record(env, &call);
}

static report *ask(const char *project, uint32_t limit)
{
    Strata__Chassis__V1__GetQueryStatsRequest request =
        STRATA__CHASSIS__V1__GET_QUERY_STATS_REQUEST__INIT;
    request.project = ch_data_str(project);
    request.limit = limit;
    return ch__query_report(env, &request, &arena);
}

static const shape_stats *find(const report *all, const char *shape)
{
    for (size_t i = 0; i < all->n_shapes; i++)
        if (base_bytes_eq_str(ch_bytes_of(all->shapes[i]->shape), shape))
            return all->shapes[i];
    return NULL;
}

static uint64_t calls_in(const report *all)
{
    uint64_t calls = all->evicted_calls;
    for (size_t i = 0; i < all->n_shapes; i++)
        calls += all->shapes[i]->calls;
    return calls;
}

static bool is_used(const report *all, const char *project, struct ch_query_index index)
{
    uint64_t key = ch_query_index_key(base_bytes_str(project), B(CH_DEFAULT_DATABASE), &index);
    for (size_t i = 0; i < all->n_used_indexes; i++)
        if (all->used_indexes[i] == key)
            return true;
    return false;
}

static void counts(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_query_call call = call_of("shop", "q", 3 * CH_MS);
    call.rows_read = 10;
    call.rows_returned = 2;
    call.missing = B("- kind: K");
    call.in_memory = true;
    ch_query_record(env, &call);
    call = call_of("shop", "q", 3 * CH_MS);
    call.code = BASE_ABORTED;
    ch_query_record(env, &call);
    record("bank", "q", CH_S);

    cr_assert_eq(ask("", 0)->n_shapes, 2);
    const shape_stats *q = find(ask("shop", 0), "q");
    struct base_bytes buckets = ch_bytes_of(q->buckets);
    uint64_t bucket, calls;
    cr_assert(q->calls == 2 && q->total_ns == 6 * CH_MS && q->in_memory_calls == 1);
    cr_assert(q->rows_read == 10 && q->rows_returned == 2);
    cr_assert(q->errors == 1 && q->last_error == BASE_ABORTED);
    cr_assert(base_take_varint(&buckets, &bucket) && base_take_varint(&buckets, &calls));
    cr_assert(bucket == ch_bucket_of(3 * CH_MS) && calls == 2 && buckets.len == 0);
    cr_assert(base_bytes_eq_str(ch_bytes_of(q->missing), "- kind: K"), "an error keeps it");

    call.code = BASE_OK;
    call.indexes = &(struct ch_query_index){ B("K (a, b)"), 1 };
    call.index_count = 1;
    ch_query_record(env, &call);
    cr_assert_eq(find(ask("shop", 0), "q")->missing.len, 0);
    const report *one = ask("", 1);
    cr_assert(one->n_shapes == 1 && one->shapes[0]->total_ns == CH_S && calls_in(one) == 4);
}

Test(query_stats, counts_by_database_and_shape)
{
    simulate(counts);
}

static void flood(void *arg)
{
    CH_FIBER_ENTRY();
    enum { FLOOD = 20 * CH_SHAPES_MAX };
    const struct ch_query_index index = { B("K (a, b)"), 7 };
    struct ch_query_call once = call_of("flood", "once", 1);
    once.indexes = &index;
    once.index_count = 1;
    ch_query_record(env, &once);
    record("flood", "costly", 5 * CH_S);
    for (int i = 0; i < 100; i++)
        record("flood", "frequent", CH_US);
    record("quiet", "cheap", CH_US);
    for (int i = 0; i < FLOOD; i++)
        record("flood", base_arena_printf(&arena, "q%d", i), CH_MS);

    const report *all = ask("", 0);
    cr_assert_leq(all->n_shapes, CH_SHAPES_MAX);
    cr_assert_eq(calls_in(all), FLOOD + 103);
    cr_assert(find(all, "costly") && find(all, "frequent") && find(all, "cheap"));
    cr_assert(!find(all, "once") && is_used(all, "flood", index));
    cr_assert(!is_used(all, "flood", (struct ch_query_index){ B("K (c, d)"), 7 }));
    cr_assert_eq(all->used_since_us, all->since_us);

    (void)ch_sleep_until(env, ch_in(env, 24 * 3600 * CH_S));
    for (int i = 0; i < 2 * CH_SHAPES_MAX; i++)
        record("flood", base_arena_printf(&arena, "new%d", i), CH_MS);
    cr_assert_null(find(ask("", 0), "costly"), "a shape that is no longer called makes room");
}

Test(query_stats, a_flood_evicts_only_what_matters_least)
{
    simulate(flood);
}

static void many_indexes(void *arg)
{
    CH_FIBER_ENTRY();
    enum { INDEXES = CH_INDEX_USES_MAX + 1 };
    struct ch_query_index index = { B("K (a, b)") };
    struct ch_query_call call = call_of("p", "q", CH_MS);
    int64_t *used_us = BASE_NEW_ARRAY(&arena, int64_t, INDEXES + 1);
    call.indexes = &index;
    call.index_count = 1;
    for (index.id = 1; index.id <= INDEXES; index.id++) {
        used_us[index.id] = ch_wall_us(env);
        ch_query_record(env, &call);
        (void)ch_sleep_until(env, ch_in(env, CH_S));
    }
    const report *all = ask("", 0);
    cr_assert_leq(all->n_used_indexes, CH_INDEX_USES_MAX);
    cr_assert_gt(all->used_since_us, all->since_us);
    for (index.id = 1; index.id <= INDEXES; index.id++)
        cr_assert_eq(is_used(all, "p", index), used_us[index.id] > all->used_since_us + 1000);
}

Test(query_stats, forgets_the_use_of_an_index_only_with_the_time_of_that_use)
{
    simulate(many_indexes);
}

static void texts(void *arg)
{
    CH_FIBER_ENTRY();
    struct base_buf text = { 0 };
    record("a\nb", "\033[2J \xff \xe2\x80\xae Zürich", CH_S);
    for (int i = 0; i < CH_SHAPE_MAX; i++)
        base_buf_put_str(&text, "€");
    const char *head = base_buf_keep_str(&arena, &text);
    record("p", base_arena_printf(&arena, "%s1", head), CH_MS);
    record("p", base_arena_printf(&arena, "%s2", head), CH_MS);

    const report *all = ask("", 0);
    cr_assert_eq(all->n_shapes, 3);
    cr_assert_not_null(find(all, "\\u001b[2J \\xff \\u202e Zürich"));
    cr_assert(base_bytes_eq_str(ch_bytes_of(all->shapes[0]->project), "a\\nb"));
    struct base_bytes one = ch_bytes_of(all->shapes[1]->shape);
    cr_assert(one.len <= CH_SHAPE_MAX && base_is_utf8(one));
    cr_assert(!base_bytes_eq(one, ch_bytes_of(all->shapes[2]->shape)));
}

Test(query_stats, keeps_texts_short_and_safe_to_show)
{
    simulate(texts);
}

static void request_begin(struct base_bytes parent)
{
    struct ch_context *context = ch_context_new();
    ch_time sample_due = 0;
    ch__trace_begin(env, context, parent, parent.len > 0, &sample_due);
    ch_context_set(context);
}

static bool request_end(ch_time took, struct base_buf *back)
{
    struct ch__served served = { "/a.v1.Front/Ask", ch_now(env) - took, .front = !back };
    bool kept = ch__trace_end(env, &served, back);
    ch_context_set(NULL);
    return kept;
}

static void traces(void *arg)
{
    CH_FIBER_ENTRY();
    static struct ch_trace_settings settings = { true, 0, 100 * CH_MS };
    Strata__Chassis__V1__FindTracesRequest wanted = STRATA__CHASSIS__V1__FIND_TRACES_REQUEST__INIT;
    struct base_buf back = { 0 };
    ch__trace_setup(env, "/cell/echo/0", &settings);

    request_begin(BASE_BYTES_EMPTY);
    record("p", "q", CH_S);
    cr_assert(request_end(CH_S, NULL));
    /* The server that runs a forwarded query is fast, and the server that forwards it is slow. */
    request_begin(B("00-0123456789abcdef0123456789abcdef-0123456789abcdef-00"));
    record("p", "q", 1);
    cr_assert_not(request_end(1, &back));
    request_begin(BASE_BYTES_EMPTY);
    ch_spans_add(ch_spans(),
                 &(struct ch_span){ CH_SPAN_CALL, "Front/Ask", .children = base_buf_bytes(&back) });
    cr_assert(request_end(2 * CH_S, NULL));
    base_buf_free(&back);

    const Strata__Chassis__V1__FindTracesReply *kept = ch__traces_find(env, &wanted, &arena);
    const report *all = ask("", 0);
    cr_assert_eq(kept->n_traces, 2);
    for (size_t i = 0; i < kept->n_traces; i++)
        cr_assert(base_bytes_eq_str(ch_bytes_of(kept->traces[i]->root->shape), "q"));
    cr_assert(all->n_traces == 1 && all->traces[0]->shape_id == all->shapes[0]->id);
    cr_assert(base_bytes_eq(ch_bytes_of(all->traces[0]->id), ch_bytes_of(kept->traces[0]->id)));

    for (int i = 0; i < CH__KEPT_MAX; i++) {
        request_begin(BASE_BYTES_EMPTY);
        cr_assert(request_end(CH_S, NULL));
    }
    cr_assert_eq(ask("", 0)->n_traces, 0, "the traces are gone");
}

Test(query_stats, names_the_slowest_trace_that_is_kept_also_of_a_forwarded_query)
{
    simulate(traces);
}
