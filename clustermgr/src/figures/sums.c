/* sums.c: see clustermgr/sums.h. */
#include "clustermgr/sums.h"

#include <ctype.h>
#include <math.h>
#include <sys/param.h>

#include "base/search.h"
#include "chassis/sample.h"
#include "pb.h"

enum { NAME_BYTES_MAX = 200, BUCKETS_AT_ONCE = 16 };

static struct base_status name_check(ProtobufCBinaryData name, const char *of,
                                     struct base_arena *arena)
{
    bool good = name.len > 0 && name.len <= NAME_BYTES_MAX && !isdigit(name.data[0]);

    for (size_t i = 0; good && i < name.len; i++)
        good = isalnum(name.data[i]) || name.data[i] == '_';
    return good ? BASE_STATUS_OK
                : base_status_make(BASE_INVALID_ARGUMENT,
                                   "\"%s\" is no name of a %s; see docs/reference/metrics.md",
                                   base_bytes_show(arena, ch_bytes_of(name), 64), of);
}

struct base_status clu_sums_init(struct clu_sums *sums, const clu_sum_request *request,
                                 struct base_arena *arena)
{
    if (request->steps < 1 || request->steps > CLU_SUM_STEPS_MAX || request->step_us < 1 ||
        request->step_us > CLU_SUM_SECONDS_MAX * 1000000LL / request->steps)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "ask for 1 to %d points, and for a time from a second to %d days",
                                CLU_SUM_STEPS_MAX, CLU_SUM_SECONDS_MAX / 86400);
    if (request->n_by > CLU_SUM_LABELS_MAX || request->n_where > CLU_SUM_LABELS_MAX)
        return base_status_make(BASE_INVALID_ARGUMENT, "name at most %d labels",
                                CLU_SUM_LABELS_MAX);
    BASE_TRY(name_check(request->metric, "metric", arena));
    for (size_t i = 0; i < request->n_by; i++)
        BASE_TRY(name_check(request->by[i], "label", arena));
    for (size_t i = 0; i < request->n_where; i++)
        BASE_TRY(name_check(request->where[i]->name, "label", arena));
    *sums = (struct clu_sums){ request, CLU_NEW(arena, Sums, sums), arena };
    sums->table->n_observed = request->steps;
    sums->table->observed = BASE_NEW_ARRAY(arena, protobuf_c_boolean, request->steps);
    sums->table->n_late_us = request->steps;
    sums->table->late_us = BASE_NEW_ARRAY(arena, int64_t, request->steps);
    return BASE_STATUS_OK;
}

static bool is_full(const struct clu_sums *sums)
{
    return sums->bytes > CLU_SUMS_BYTES_MAX;
}

struct base_status clu_sums_check(const struct clu_sums *sums)
{
    return is_full(sums) ? base_status_make(BASE_RESOURCE_EXHAUSTED,
                                            "too many figures; ask for fewer labels or points")
                         : BASE_STATUS_OK;
}

static void *take(struct clu_sums *sums, size_t count, size_t size)
{
    sums->bytes += count * size;
    return base_arena_calloc(sums->arena, count, size);
}

static clu_sum_row *row_new(struct clu_sums *sums, const ProtobufCBinaryData *labels)
{
    clu_sum_row *row = take(sums, 1, sizeof(*row));

    strata__clustermgr__v1__sum_row__init(row);
    row->n_labels = sums->request->n_by;
    row->labels = take(sums, row->n_labels, sizeof(*row->labels));
    for (size_t i = 0; i < row->n_labels; i++) {
        row->labels[i] = ch_data_of(base_bytes_dup(sums->arena, ch_bytes_of(labels[i])));
        sums->bytes += labels[i].len;
    }
    row->n_steps = sums->request->steps;
    row->steps = take(sums, row->n_steps, sizeof(clu_sum_step *));
    for (size_t i = 0; i < row->n_steps; i++) {
        row->steps[i] = take(sums, 1, sizeof(clu_sum_step));
        strata__clustermgr__v1__sum_step__init(row->steps[i]);
    }
    return row;
}

static int row_order(const clu_sum_row *row, const ProtobufCBinaryData *labels)
{
    int order = 0;

    for (size_t i = 0; !order && i < row->n_labels; i++)
        order = base_bytes_cmp(ch_bytes_of(row->labels[i]), ch_bytes_of(labels[i]));
    return order;
}

clu_sum_row *clu_sums_row(struct clu_sums *sums, const ProtobufCBinaryData *labels)
{
    CLU_PB(Sums) *table = sums->table;
    size_t count = table->n_rows,
           low = BASE_SEARCH(i, count, row_order(table->rows[i], labels) < 0);

    if (low < count && row_order(table->rows[low], labels) == 0)
        return table->rows[low];
    if (is_full(sums))
        return NULL;
    if (powerof2(count)) { /* or 0: the array is full */
        clu_sum_row **rows = take(sums, MAX(1, 2 * count), sizeof(clu_sum_row *));

        table->rows = count ? memcpy(rows, table->rows, count * sizeof(clu_sum_row *)) : rows;
    }
    memmove(table->rows + low + 1, table->rows + low, (count - low) * sizeof(clu_sum_row *));
    table->n_rows++;
    return table->rows[low] = row_new(sums, labels);
}

void clu_sums_observe(struct clu_sums *sums, size_t step, int64_t late_us)
{
    CLU_PB(Sums) *table = sums->table;

    BASE_ASSERT(step < table->n_observed);
    if (!table->observed[step] || late_us < table->late_us[step])
        table->late_us[step] = late_us < 0 ? 0 : late_us;
    table->observed[step] = true;
}

void clu_sums_add(clu_sum_step *step, double value)
{
    step->filled = true;
    step->value += value;
}

static void buckets_widen(struct clu_sums *sums, clu_sum_step *step, size_t bucket)
{
    size_t first = bucket - bucket % BUCKETS_AT_ONCE, end = first + BUCKETS_AT_ONCE;

    if (step->n_buckets) {
        first = MIN(first, step->first_bucket);
        end = MAX(end, step->first_bucket + step->n_buckets);
    }
    float *buckets = take(sums, end - first, sizeof(float));
    for (size_t i = 0; i < step->n_buckets; i++)
        buckets[step->first_bucket + i - first] = step->buckets[i];
    step->buckets = buckets;
    step->first_bucket = (uint32_t)first;
    step->n_buckets = end - first;
}

void clu_sums_add_bucket(struct clu_sums *sums, clu_sum_step *step, uint64_t bucket, double count)
{
    if (bucket >= CH_BUCKETS || !(count > 0) || is_full(sums))
        return;
    if (bucket < step->first_bucket || bucket >= step->first_bucket + step->n_buckets)
        buckets_widen(sums, step, bucket);
    step->buckets[bucket - step->first_bucket] += (float)count;
}

void clu_sums_add_step(struct clu_sums *sums, clu_sum_step *step, const clu_sum_step *more)
{
    if (more->filled)
        clu_sums_add(step, more->value);
    for (size_t i = 0; i < more->n_buckets; i++)
        clu_sums_add_bucket(sums, step, more->first_bucket + i, more->buckets[i]);
}

bool clu_sums_merge(struct clu_sums *sums, const CLU_PB(Sums) * more)
{
    size_t steps = more->n_observed;

    if (steps > sums->request->steps)
        return false;
    for (size_t i = 0; i < more->n_rows; i++)
        if (more->rows[i]->n_steps != steps || more->rows[i]->n_labels != sums->request->n_by)
            return false;
    size_t first = sums->request->steps - steps;
    sums->table->gauge |= more->gauge;
    sums->table->histogram |= more->histogram;
    for (size_t at = 0; at < steps; at++)
        if (more->observed[at])
            clu_sums_observe(sums, first + at, at < more->n_late_us ? more->late_us[at] : 0);
    for (size_t i = 0; i < more->n_rows; i++) {
        clu_sum_row *row = clu_sums_row(sums, more->rows[i]->labels);

        for (size_t at = 0; row && at < steps; at++)
            clu_sums_add_step(sums, row->steps[first + at], more->rows[i]->steps[at]);
    }
    return true;
}

double clu_sums_quantile(const clu_sum_step *step, double q)
{
    double all = 0, seen = 0;

    for (size_t i = 0; i < step->n_buckets; i++)
        all += step->buckets[i];
    for (unsigned i = 0; i < step->n_buckets; i++) {
        seen += step->buckets[i];
        if (seen > 0 && seen >= q * all)
            return (double)ch_bucket_middle(step->first_bucket + i);
    }
    return NAN;
}
