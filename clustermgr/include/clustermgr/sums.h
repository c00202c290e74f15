/* clustermgr/sums.h: one metric added up, with a row for each combination of labels and a column
 * for each step of time. An agent adds samples, and the console adds the agents' sums. No waits. */
#ifndef CLUSTERMGR_SUMS_H
#define CLUSTERMGR_SUMS_H

#include "strata/clustermgr/v1/history.strata.h"

enum {
    CLU_HISTORY_S = 6 * 3600, /* that agents keep */
    CLU_SUM_SECONDS_MAX = 400 * 86400,
    CLU_SUM_STEPS_MAX = 1000,
    CLU_SUM_LABELS_MAX = 8,
    CLU_SUMS_BYTES_MAX = 32 << 20
};

typedef Strata__Clustermgr__V1__SumRequest clu_sum_request;
typedef Strata__Clustermgr__V1__SumRow clu_sum_row;
typedef Strata__Clustermgr__V1__SumStep clu_sum_step;

struct clu_sums {
    const clu_sum_request *request;      /* borrowed */
    Strata__Clustermgr__V1__Sums *table; /* its rows are sorted by their labels */
    struct base_arena *arena;            /* has all of it */
    size_t bytes;
};

/* INVALID_ARGUMENT says what is wrong with the request. */
struct base_status clu_sums_init(struct clu_sums *sums, const clu_sum_request *request,
                                 struct base_arena *arena) BASE_MUST_CHECK;
/* Finds or makes the row with these values of `by`, which are copied. NULL: the table is full. */
clu_sum_row *clu_sums_row(struct clu_sums *sums, const ProtobufCBinaryData *labels);
/* Notes that there are samples of a step, from `late_us` after its beginning. */
void clu_sums_observe(struct clu_sums *sums, size_t step, int64_t late_us);
void clu_sums_add(clu_sum_step *step, double value);
void clu_sums_add_bucket(struct clu_sums *sums, clu_sum_step *step, uint64_t bucket, double count);
void clu_sums_add_step(struct clu_sums *sums, clu_sum_step *step, const clu_sum_step *more);
/* Adds another table. One with fewer steps is about the last ones. False: it has another shape. */
bool clu_sums_merge(struct clu_sums *sums, const Strata__Clustermgr__V1__Sums *more);
/* RESOURCE_EXHAUSTED: the table became full, and lacks something. */
struct base_status clu_sums_check(const struct clu_sums *sums) BASE_MUST_CHECK;
/* NaN for a step without buckets. */
double clu_sums_quantile(const clu_sum_step *step, double q);

#endif
