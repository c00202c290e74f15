/* segment.c: see segment.h. */
#include "segment.h"

#include <sys/param.h>

#include <uthash.h>

#include "base/codec.h"
#include "chassis/sample.h"
#include "pb.h"

enum {
    FORMAT = 1,
    GAUGE = STRATA__CHASSIS__V1__READING__KIND__GAUGE,
    HISTOGRAM = STRATA__CHASSIS__V1__READING__KIND__HISTOGRAM,
    ANSWER_US = 1000 * 1000,          /* a process answers within this */
    GAUGE_HOLDS_US = 30 * 1000 * 1000 /* before it was read; a longer period had no agent */
};

/* ---- writing ---- */

struct clu_series_number {
    uint64_t number;
    UT_hash_handle hh;
};

/* Appends the series to `named` when it is new. */
static uint64_t series_number(struct clu_segment *segment, const char *process,
                              const Strata__Chassis__V1__Reading *reading, struct base_buf *named)
{
    struct clu_series_number *series;
    size_t begin = named->len;

    base_buf_put_varint(named, reading->kind);
    base_buf_put_lenbytes(named, ch_bytes_of(reading->name));
    base_buf_put_lenbytes(named, ch_bytes_of(reading->labels));
    size_t end = named->len;
    base_buf_put_str(named, process); /* only for the key */
    struct base_bytes key = base_bytes(named->data + begin, named->len - begin);
    HASH_FIND(hh, segment->numbers, key.data, key.len, series);
    named->len = series ? begin : end;
    if (!series) {
        key = base_bytes_dup(&segment->arena, key);
        series = BASE_NEW(&segment->arena, struct clu_series_number);
        series->number = HASH_COUNT(segment->numbers);
        HASH_ADD_KEYPTR(hh, segment->numbers, key.data, key.len, series);
    }
    return series->number;
}

void clu_segment_add(struct clu_segment *segment, const char *job, const char *process,
                     const Strata__Chassis__V1__Sample *sample)
{
    struct base_buf named = { 0 }, points = { 0 }, body = { 0 };

    for (size_t i = 0; i < sample->n_readings; i++) {
        const Strata__Chassis__V1__Reading *reading = sample->readings[i];

        base_buf_put_varint(&points, series_number(segment, process, reading, &named));
        base_buf_put_varint(&points, (uint64_t)reading->value);
        if ((int)reading->kind == HISTOGRAM)
            base_buf_put_lenbytes(&points, ch_bytes_of(reading->buckets));
    }
    base_buf_put_varint(&body, FORMAT);
    base_buf_put_lenbytes(&body, base_bytes_str(job));
    base_buf_put_lenbytes(&body, base_bytes_str(process));
    base_buf_put_varint(&body, (uint64_t)sample->begin_us);
    base_buf_put_varint(&body, (uint64_t)sample->end_us - (uint64_t)sample->begin_us);
    base_buf_put_lenbytes(&body, base_buf_bytes(&named));
    base_buf_put_lenbytes(&body, base_buf_bytes(&points));
    base_buf_put_le32(&segment->bytes, base_crc32c(0, body.data, body.len));
    base_buf_put_lenbytes(&segment->bytes, base_buf_bytes(&body));
    base_buf_free(&named);
    base_buf_free(&points);
    base_buf_free(&body);
}

void clu_segment_clear(struct clu_segment *segment)
{
    HASH_CLEAR(hh, segment->numbers);
    base_arena_free(&segment->arena);
    base_buf_free(&segment->bytes);
}

/* ---- reading ---- */

struct record {
    struct base_bytes job, process, named, points;
    int64_t begin_us, end_us; /* counted from the begin of the query's first step */
};

struct series {
    uint64_t kind;
    struct base_bytes labels;
    bool wanted;      /* as far as is known: its labels are looked at with its first point */
    clu_sum_row *row; /* NULL before that */
};

struct scan {
    struct clu_query *query;
    struct record record;
    int64_t first, last;    /* the steps that the record reaches into */
    struct base_buf series; /* struct series, by number */
    struct base_arena arena;
};

int64_t clu_query_begin_us(const struct clu_query *query)
{
    return query->end_us - query->sums.request->step_us * query->sums.request->steps;
}

static bool record_take(struct base_bytes *in, int64_t origin_us, struct record *record)
{
    struct base_bytes body;
    uint64_t format, begin, length;
    uint32_t crc;

    if (!base_take_le32(in, &crc) || !base_take_lenbytes(in, &body) ||
        crc != base_crc32c(0, body.data, body.len) || !base_take_varint(&body, &format) ||
        format != FORMAT || !base_take_lenbytes(&body, &record->job) ||
        !base_take_lenbytes(&body, &record->process) || !base_take_varint(&body, &begin) ||
        !base_take_varint(&body, &length) || length == 0 || (begin | length) > INT64_MAX / 4)
        return false;
    record->begin_us = (int64_t)begin - origin_us;
    record->end_us = record->begin_us + (int64_t)length;
    return base_take_lenbytes(&body, &record->named) && base_take_lenbytes(&body, &record->points);
}

static void series_learn(struct scan *scan)
{
    struct base_bytes in = scan->record.named, name;
    struct series series = { 0 };

    while (base_take_varint(&in, &series.kind) && base_take_lenbytes(&in, &name) &&
           base_take_lenbytes(&in, &series.labels)) {
        series.wanted = base_bytes_eq(name, ch_bytes_of(scan->query->sums.request->metric));
        base_buf_put(&scan->series, &series, sizeof(series));
    }
}

/* Empty for a label that the series lacks, as in Prometheus. */
static struct base_bytes label_of(struct scan *scan, const char *labels, ProtobufCBinaryData label)
{
    const char *name = clu_str(&scan->arena, label);
    size_t size = strlen(labels) + 1;
    char *value = base_arena_alloc(&scan->arena, size);

    if (strcmp(name, "machine") == 0)
        return base_bytes_str(scan->query->machine);
    if (strcmp(name, "job") == 0)
        return scan->record.job;
    if (strcmp(name, "process") == 0)
        return scan->record.process;
    return base_bytes_str(ch_label_value(labels, name, value, size) ? value : "");
}

/* NULL: the query does not want the series. */
static clu_sum_row *row_find(struct scan *scan, const struct series *series)
{
    struct clu_sums *sums = &scan->query->sums;
    const clu_sum_request *request = sums->request;
    ProtobufCBinaryData values[CLU_SUM_LABELS_MAX];

    base_arena_reset(&scan->arena);
    const char *labels = base_bytes_cstr(&scan->arena, series->labels);
    for (size_t i = 0; i < request->n_where; i++)
        if (!base_bytes_eq(label_of(scan, labels, request->where[i]->name),
                           ch_bytes_of(request->where[i]->value)))
            return NULL;
    for (size_t i = 0; i < request->n_by; i++)
        values[i] = ch_data_of(label_of(scan, labels, request->by[i]));
    sums->table->gauge = series->kind == GAUGE;
    sums->table->histogram = series->kind == HISTOGRAM;
    return clu_sums_row(sums, values);
}

/* How much of a point belongs to a step. A gauge belongs to the steps that end in its period. So a
 * task that restarts or moves within a step is counted once. */
static double share_of(const struct scan *scan, uint64_t kind, int64_t step)
{
    const struct record *record = &scan->record;
    int64_t step_us = scan->query->sums.request->step_us, end_us = (step + 1) * step_us;

    if (kind == GAUGE)
        return end_us <= record->end_us && record->end_us - end_us <= GAUGE_HOLDS_US;
    if (step + 1 == scan->query->sums.request->steps && record->end_us - end_us < ANSWER_US)
        end_us = MAX(end_us, record->end_us); /* the sample was taken for this query */
    return (double)(MIN(end_us, record->end_us) - MAX(step * step_us, record->begin_us)) /
           (double)(record->end_us - record->begin_us);
}

static void point_add(struct scan *scan, struct series *series, int64_t value,
                      struct base_bytes buckets)
{
    for (int64_t at = scan->first; at <= scan->last; at++) {
        double share = share_of(scan, series->kind, at);
        uint64_t bucket, count;

        if (share == 0)
            continue;
        if (!series->row && !(series->row = row_find(scan, series))) {
            series->wanted = false;
            return;
        }
        clu_sums_add(series->row->steps[at], share * (double)value);
        for (struct base_bytes in = buckets;
             base_take_varint(&in, &bucket) && base_take_varint(&in, &count);)
            clu_sums_add_bucket(&scan->query->sums, series->row->steps[at], bucket,
                                share * (double)count);
    }
}

static void points_add(struct scan *scan)
{
    struct series *all = (void *)scan->series.data;
    struct base_bytes in = scan->record.points;
    uint64_t number, value;

    while (base_take_varint(&in, &number) && number < scan->series.len / sizeof(*all) &&
           base_take_varint(&in, &value)) {
        struct base_bytes buckets = BASE_BYTES_EMPTY;

        if (all[number].kind == HISTOGRAM && !base_take_lenbytes(&in, &buckets))
            return;
        if (all[number].wanted)
            point_add(scan, &all[number], (int64_t)value, buckets);
    }
}

void clu_segment_sum(struct base_bytes bytes, struct clu_query *query)
{
    int64_t step_us = query->sums.request->step_us, steps = query->sums.request->steps;
    struct scan scan = { .query = query };

    while (record_take(&bytes, clu_query_begin_us(query), &scan.record)) {
        series_learn(&scan);
        if (scan.record.end_us <= 0)
            continue;
        scan.first = MAX(0, scan.record.begin_us / step_us);
        scan.last = MIN(steps - 1, (scan.record.end_us - 1) / step_us);
        for (int64_t at = scan.first; at <= scan.last; at++)
            clu_sums_observe(&query->sums, (size_t)at, scan.record.begin_us - at * step_us);
        points_add(&scan);
    }
    base_buf_free(&scan.series);
    base_arena_free(&scan.arena);
}
