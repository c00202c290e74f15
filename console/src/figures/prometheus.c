/* prometheus.c: gets the steps that are older than the agents' history from a Prometheus, by its
 * /api/v1/query_range. They go into the same table as the agents' sums. */
#include <inttypes.h>
#include <math.h>
#include <stdlib.h>
#include <sys/param.h>

#include <jansson.h>

#include "chassis/form.h"
#include "chassis/sample.h"
#include "figures_int.h"

enum {
    PATIENCE_S = 10,
    REPLY_BYTES_MAX = 16 << 20,
    WINDOW_MS_MIN = 150 * 1000, /* a rate needs two scrapes, by default a minute apart */
    BITS_MAX = 37               /* stands for le="+Inf", behind the last bucket of /metrics */
};

/* ---- HTTP ---- */

struct range {
    struct ch_env *env;
    const char *url;
    double first_s, step_s;
    uint32_t steps;
};

/* The caller frees *result, a list of series. Errors leave the URL out: it may have a password. */
static CH_WAITS struct base_status query(const struct range *range, const char *expression,
                                         struct base_arena *arena, json_t **result)
{
    char *escaped = curl_easy_escape(NULL, expression, 0);
    const char *form = base_arena_printf(
        arena, "query=%s&start=%.3f&end=%.3f&step=%.3f", escaped ? escaped : "", range->first_s,
        range->first_s + (range->steps - 0.5) * range->step_s, range->step_s);
    struct base_buf text = { 0 };
    long http_code = 0;

    curl_free(escaped);
    const struct ch_form request = {
        .url = base_arena_printf(arena, "%s/api/v1/query_range", range->url),
        .fields = form,
        .timeout_s = PATIENCE_S,
        .reply_bytes_max = REPLY_BYTES_MAX,
    };
    CURLcode code = ch_form_post(range->env, &request, &text, &http_code);
    json_t *reply = code ? NULL : json_loadb((const char *)text.data, text.len, 0, NULL);
    const char *error = json_string_value(json_object_get(reply, "error"));
    const char *why = code == CURLE_WRITE_ERROR ? "its answer is too large; ask for fewer points"
                      : code                    ? curl_easy_strerror(code)
                      : error                   ? base_bytes_show(arena, base_bytes_str(error), 200)
                              : base_arena_printf(arena, "HTTP status %ld", http_code);
    *result = json_incref(json_object_get(json_object_get(reply, "data"), "result"));
    json_decref(reply);
    base_buf_free(&text);
    return *result ? BASE_STATUS_OK
                   : base_status_make(BASE_UNAVAILABLE, "Prometheus gave no figures: %s", why);
}

static CH_WAITS struct base_status scrapes_query(const struct range *range, const char *cell,
                                                 struct base_arena *arena, json_t **result)
{
    return query(range, base_arena_printf(arena, "count(up{cell=\"%s\"})", cell), arena, result);
}

struct base_status console_prometheus_check(struct console_cell *cell, const char *url,
                                            struct base_arena *arena)
{
    struct range range = { cell->env, url, (double)ch_wall_us(cell->env) / 1e6, 1, 1 };
    json_t *result;

    BASE_TRY(scrapes_query(&range, cell->name, arena, &result));
    size_t count = json_array_size(result);
    json_decref(result);
    return count ? BASE_STATUS_OK
                 : base_status_make(BASE_FAILED_PRECONDITION,
                                    "this Prometheus has no targets of cluster %s yet; "
                                    "docs/operate/monitor.md says how it finds them",
                                    cell->name);
}

/* ---- the question ---- */

static bool is_counter(ProtobufCBinaryData metric)
{
    size_t len = strlen("_total");

    return metric.len > len && memcmp(metric.data + metric.len - len, "_total", len) == 0;
}

/* clu_sums_init has checked the names. A name does not tell a histogram from a gauge. */
static const char *expression_of(const char *cell, const clu_sum_request *request,
                                 struct base_arena *arena)
{
    const char *metric = base_bytes_cstr(arena, ch_bytes_of(request->metric)), *by = "le";
    const char *where = base_arena_printf(arena, "cell=\"%s\"", cell);
    int64_t window_ms = MAX(request->step_us / 1000, WINDOW_MS_MIN);

    for (size_t i = 0; i < request->n_by; i++)
        by = base_arena_printf(arena, "%s,%.*s", by, BASE_FMT(ch_bytes_of(request->by[i])));
    for (size_t i = 0; i < request->n_where; i++) {
        char pair[1024] = "";

        ch_label(pair, sizeof(pair), base_bytes_cstr(arena, ch_bytes_of(request->where[i]->name)),
                 base_bytes_cstr(arena, ch_bytes_of(request->where[i]->value)));
        where = base_arena_printf(arena, "%s,%s", where, pair);
    }
    if (is_counter(request->metric))
        return base_arena_printf(arena, "sum by (%s) (rate(%s{%s}[%" PRId64 "ms])) > 0", by, metric,
                                 where, window_ms);
    return base_arena_printf(
        arena, "sum by (%s) (rate(%s_bucket{%s}[%" PRId64 "ms])) > 0 or sum by (%s) (%s{%s})", by,
        metric, where, window_ms, by, metric, where);
}

/* ---- the answer ---- */

/* Reads [time, "value"]. False: it is none, or outside the range. */
static bool point_read(const struct range *range, const json_t *point, size_t *at, double *value)
{
    double step =
        round((json_number_value(json_array_get(point, 0)) - range->first_s) / range->step_s);
    const char *text = json_string_value(json_array_get(point, 1));

    if (!text || !(step >= 0 && step < range->steps))
        return false;
    *at = (size_t)step;
    *value = strtod(text, NULL);
    return isfinite(*value);
}

static const char *label_of(const json_t *series, struct base_bytes name)
{
    const char *value = json_string_value(
        json_object_getn(json_object_get(series, "metric"), (const char *)name.data, name.len));

    return value ? value : "";
}

/* Bucket B of a step gets the count of all values below 2^B, until buckets_spread. */
static void series_add(const struct range *range, const json_t *series, struct clu_sums *sums)
{
    const json_t *points = json_object_get(series, "values");
    const char *le = label_of(series, BASE_BYTES_LIT("le"));
    unsigned bits = (unsigned)fmin(BITS_MAX, round(log2(fmax(0, strtod(le, NULL)) + 1)));
    ProtobufCBinaryData labels[CLU_SUM_LABELS_MAX];
    double value;
    size_t at;

    for (size_t i = 0; i < sums->request->n_by; i++)
        labels[i] = ch_data_str(label_of(series, ch_bytes_of(sums->request->by[i])));
    clu_sum_row *row = clu_sums_row(sums, labels);
    sums->table->histogram = *le != '\0';
    sums->table->gauge = !*le && !is_counter(sums->request->metric);
    for (size_t i = 0; row && i < json_array_size(points); i++) {
        if (!point_read(range, json_array_get(points, i), &at, &value))
            continue;
        value *= sums->table->gauge ? 1 : range->step_s;
        clu_sums_observe(sums, at, 0);
        if (*le)
            clu_sums_add_bucket(sums, row->steps[at], bits, value);
        if (!*le || bits == BITS_MAX)
            clu_sums_add(row->steps[at], value);
    }
}

/* Spreads the values of each doubling evenly over its buckets, as histogram_quantile does. */
static void buckets_spread(struct clu_sums *sums, clu_sum_step *step)
{
    const clu_sum_step below = *step;
    double seen = 0;

    step->n_buckets = 0;
    for (unsigned i = 0; i < below.n_buckets; i++) {
        uint64_t limit = 1ULL << (below.first_bucket + i);
        unsigned first = ch_bucket_of(limit / 2), end = ch_bucket_of(limit);

        for (unsigned bucket = first; bucket < end; bucket++)
            clu_sums_add_bucket(sums, step, bucket, (below.buckets[i] - seen) / (end - first));
        seen = fmax(seen, below.buckets[i]);
    }
}

/* A counter that has no rate while the cell is scraped stood still. At other times nobody knows. */
static void scrapes_note(const struct range *range, const json_t *result, struct clu_sums *sums)
{
    const json_t *points = json_object_get(json_array_get(result, 0), "values");
    double value;
    size_t at;

    for (size_t i = 0; i < json_array_size(points); i++)
        if (point_read(range, json_array_get(points, i), &at, &value))
            clu_sums_observe(sums, at, 0);
}

struct base_status console__prometheus_sum(struct console_cell *cell, const char *url,
                                           uint32_t steps, struct clu_sums *sums)
{
    const clu_sum_request *request = sums->request;
    int64_t first_us = ch_wall_us(cell->env) - (request->steps - 1) * request->step_us;
    struct range range = { cell->env, url, (double)first_us / 1e6, (double)request->step_us / 1e6,
                           steps };
    json_t *scrapes, *result;

    BASE_TRY(scrapes_query(&range, cell->name, sums->arena, &scrapes));
    struct base_status status =
        query(&range, expression_of(cell->name, request, sums->arena), sums->arena, &result);
    if (!base_failed(status))
        scrapes_note(&range, scrapes, sums);
    for (size_t i = 0; i < json_array_size(result); i++)
        series_add(&range, json_array_get(result, i), sums);
    for (size_t i = 0; i < sums->table->n_rows; i++)
        for (size_t at = 0; at < steps; at++)
            buckets_spread(sums, sums->table->rows[i]->steps[at]);
    json_decref(scrapes);
    json_decref(result);
    return status;
}
