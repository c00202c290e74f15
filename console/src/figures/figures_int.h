/* figures_int.h: shared by the files of this folder. */
#ifndef CONSOLE_FIGURES_INT_H
#define CONSOLE_FIGURES_INT_H

#include "clustermgr/sums.h"
#include "console/figures.h"

/* Several sums for one answer. A machine that was silent for one is not asked for the next. */
struct console__survey {
    struct console_cell *cell;
    struct base_arena *arena;
    Strata__Clustermgr__V1__ListMachinesReply *machines; /* `up` is false for the silent */
    const char *gap; /* why older figures are missing; NULL: none are */
};

/* ---- survey.c ---- */
struct base_status console__survey_begin(struct console__survey *survey) CH_WAITS BASE_MUST_CHECK;
/* Adds up a metric over the whole cell. */
struct base_status console__survey_sum(struct console__survey *survey,
                                       const clu_sum_request *request,
                                       struct clu_sums *sums) CH_WAITS BASE_MUST_CHECK;
/* The seconds by which to divide a step's count to get its rate. */
double console__survey_seconds(const struct console__survey *survey, const struct clu_sums *sums,
                               size_t step);
/* The names of the machines whose part is missing. */
ProtobufCBinaryData *console__survey_silent(const struct console__survey *survey, size_t *count);

/* ---- prometheus.c ---- */
/* Fills the first `steps` of an empty table. After a failure it is still empty. */
struct base_status console__prometheus_sum(struct console_cell *cell, const char *url,
                                           uint32_t steps,
                                           struct clu_sums *sums) CH_WAITS BASE_MUST_CHECK;

#endif
