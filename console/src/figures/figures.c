/* figures.c: turns the sums of a metric into rates and quantiles (see console/figures.h). */
#include <math.h>
#include <sys/param.h>

#include "figures_int.h"

static clu_sum_request request_of(const CONSOLE_PB(GetFiguresRequest) * asked,
                                  struct base_arena *arena)
{
    clu_sum_request request = STRATA__CLUSTERMGR__V1__SUM_REQUEST__INIT;

    request.metric = asked->metric;
    request.by = asked->by;
    request.n_by = asked->n_by;
    request.steps = MIN(MIN(MAX(asked->points, 1), CLU_SUM_STEPS_MAX), asked->seconds);
    request.step_us = request.steps ? asked->seconds * 1000000LL / request.steps : 0;
    request.n_where = asked->n_where;
    request.where =
        BASE_NEW_ARRAY(arena, Strata__Clustermgr__V1__SumRequest__Label *, asked->n_where);
    for (size_t i = 0; i < asked->n_where; i++) {
        request.where[i] = CH_MESSAGE(arena, Strata__Clustermgr__V1__SumRequest__Label,
                                      strata__clustermgr__v1__sum_request__label);
        request.where[i]->name = asked->where[i]->key;
        request.where[i]->value = asked->where[i]->value;
    }
    return request;
}

static double value_of(const struct console__survey *survey, const struct clu_sums *sums,
                       const clu_sum_row *row, size_t at)
{
    const clu_sum_step *step = row->steps[at];

    if (sums->table->gauge)
        return step->filled ? step->value : NAN;
    return sums->table->observed[at] ? step->value / console__survey_seconds(survey, sums, at)
                                     : NAN;
}

static double *quantiles_of(const clu_sum_row *row, double q, struct base_arena *arena)
{
    double *all = BASE_NEW_ARRAY(arena, double, row->n_steps);

    for (size_t at = 0; at < row->n_steps; at++)
        all[at] = clu_sums_quantile(row->steps[at], q);
    return all;
}

/* A label may come from a client, or be cut within a character. The reply must be UTF-8. */
static ProtobufCBinaryData text_of(ProtobufCBinaryData label, struct base_arena *arena)
{
    return ch_data_str(base_bytes_show(arena, ch_bytes_of(label), 4 * label.len + 1));
}

static CONSOLE_PB(Series) * series_of(const struct console__survey *survey,
                                      const struct clu_sums *sums, const clu_sum_row *row)
{
    struct base_arena *arena = sums->arena;
    CONSOLE_PB(Series) *series = CONSOLE_NEW(arena, Series, series);

    series->n_labels = row->n_labels;
    series->labels = BASE_NEW_ARRAY(arena, CONSOLE_PB(Series__LabelsEntry) *, row->n_labels);
    for (size_t i = 0; i < row->n_labels; i++) {
        series->labels[i] = CONSOLE_NEW(arena, Series__LabelsEntry, series__labels_entry);
        series->labels[i]->key = text_of(sums->request->by[i], arena);
        series->labels[i]->value = text_of(row->labels[i], arena);
    }
    series->n_values = row->n_steps;
    series->values = BASE_NEW_ARRAY(arena, double, row->n_steps);
    for (size_t at = 0; at < row->n_steps; at++)
        series->values[at] = value_of(survey, sums, row, at);
    if (!sums->table->histogram)
        return series;
    series->n_p50 = series->n_p99 = series->n_p999 = row->n_steps;
    series->p50 = quantiles_of(row, 0.5, arena);
    series->p99 = quantiles_of(row, 0.99, arena);
    series->p999 = quantiles_of(row, 0.999, arena);
    return series;
}

struct base_status console_get_figures(struct console_cell *cell,
                                       const CONSOLE_PB(GetFiguresRequest) * asked,
                                       struct base_arena *arena, CONSOLE_PB(GetFiguresReply) * *out)
{
    CONSOLE_PB(GetFiguresReply) *reply = CONSOLE_NEW(arena, GetFiguresReply, get_figures_reply);
    clu_sum_request request = request_of(asked, arena);
    struct console__survey survey = { cell, arena };
    struct clu_sums sums;

    BASE_TRY(console__survey_begin(&survey));
    int64_t end_us = ch_wall_us(cell->env);
    BASE_TRY(console__survey_sum(&survey, &request, &sums));
    reply->times = BASE_NEW_ARRAY(arena, double, request.steps);
    for (uint32_t left = request.steps; left > 0; left--)
        reply->times[reply->n_times++] = (double)(end_us - (left - 1) * request.step_us) / 1e6;
    reply->n_observed_seconds = request.steps;
    reply->observed_seconds = BASE_NEW_ARRAY(arena, double, request.steps);
    for (size_t at = 0; at < request.steps; at++)
        reply->observed_seconds[at] = console__survey_seconds(&survey, &sums, at);
    reply->series = BASE_NEW_ARRAY(arena, CONSOLE_PB(Series) *, sums.table->n_rows);
    for (size_t i = 0; i < sums.table->n_rows; i++)
        reply->series[reply->n_series++] = series_of(&survey, &sums, sums.table->rows[i]);
    reply->silent = console__survey_silent(&survey, &reply->n_silent);
    reply->gap = ch_data_str(survey.gap ? survey.gap : "");
    *out = reply;
    return BASE_STATUS_OK;
}
