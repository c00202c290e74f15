/* survey.c: asks all agents for a metric. Each answer is added and freed as it comes, so that the
 * memory does not grow with the number of machines. */
#include "figures_int.h"

#include <sys/param.h>

enum { SIDE_BY_SIDE = 32, RATE_MIN_S = 15 };

struct round {
    struct console__survey *survey;
    clu_sum_request request;
    struct clu_sums *sums;
    size_t next;
    struct base_status refusal;
};

struct base_status console__survey_begin(struct console__survey *survey)
{
    Strata__Clustermgr__V1__ListMachinesRequest request =
        STRATA__CLUSTERMGR__V1__LIST_MACHINES_REQUEST__INIT;

    return console_call_master(
        survey->cell,
        &strata__clustermgr__v1__cell__service.methods[STRATA__CLUSTERMGR__V1__CELL__LIST_MACHINES],
        &request, survey->arena, &survey->machines);
}

static CH_WAITS void agent_ask(struct round *round, Strata__Clustermgr__V1__Machine *machine)
{
    Strata__Clustermgr__V1__Sums *part = NULL;
    struct base_arena arena = { 0 };
    struct base_status status = console_call(
        round->survey->cell, base_bytes_cstr(&arena, ch_bytes_of(machine->agent)),
        &strata__clustermgr__v1__history__service.methods[STRATA__CLUSTERMGR__V1__HISTORY__SUM],
        &round->request, CONSOLE_PROCESS_PATIENCE, &arena, &part);

    machine->up = !base_failed(status) && clu_sums_merge(round->sums, part);
    if (status.code == BASE_RESOURCE_EXHAUSTED && !status.retry_ms && !base_failed(round->refusal))
        round->refusal = status; /* the question is too large */
    else
        base_status_free(&status);
    base_arena_free(&arena);
}

static void asker_run(void *arg)
{
    CH_FIBER_ENTRY();
    struct round *round = arg;
    const Strata__Clustermgr__V1__ListMachinesReply *all = round->survey->machines;

    while (round->next < all->n_machines && !base_failed(round->refusal)) {
        Strata__Clustermgr__V1__Machine *machine = all->machines[round->next++];

        if (machine->up)
            agent_ask(round, machine);
    }
}

/* Has Prometheus fill the steps that begin before the agents' history. Returns how many it did. */
static CH_WAITS uint32_t older_steps_fill(struct console__survey *survey, struct clu_sums *sums)
{
    struct console_cell *cell = survey->cell;
    int64_t older = sums->request->steps - CLU_HISTORY_S * 1000000LL / sums->request->step_us;
    struct ch_name_entry url;

    if (older <= 0 || survey->gap)
        return 0;
    struct base_status status = ch_name_get(
        cell->naming, base_arena_printf(survey->arena, CONSOLE_PROMETHEUS_NAME, cell->name),
        ch_in(cell->env, CONSOLE_MASTER_PATIENCE), survey->arena, &url);
    if (!base_failed(status))
        status = console__prometheus_sum(cell, base_bytes_cstr(survey->arena, url.value),
                                         (uint32_t)older, sums);
    if (!base_failed(status))
        return (uint32_t)older;
    survey->gap = base_arena_printf(
        survey->arena, "The cluster keeps only the last %d hours. %s.", CLU_HISTORY_S / 3600,
        status.code == BASE_NOT_FOUND ? "For more, see strata prometheus"
                                      : base_status_text(&status));
    base_status_free(&status);
    return 0;
}

struct base_status console__survey_sum(struct console__survey *survey,
                                       const clu_sum_request *request, struct clu_sums *sums)
{
    struct round round = { survey, *request, sums };

    BASE_TRY(clu_sums_init(sums, request, survey->arena));
    round.request.steps -= older_steps_fill(survey, sums);
    if (round.request.steps == 0)
        return clu_sums_check(sums);
    ch_gather_many("ask agents", MIN(survey->machines->n_machines, (size_t)SIDE_BY_SIDE), asker_run,
                   &round);
    return base_failed(round.refusal) ? round.refusal : clu_sums_check(sums);
}

/* The time before the first sample was not idle, so it does not count. But the first seconds of a
 * cluster are all work of its start, which would look like overload if it stood alone. */
double console__survey_seconds(const struct console__survey *survey, const struct clu_sums *sums,
                               size_t step)
{
    double whole = (double)sums->request->step_us / 1e6;
    double observed = whole - (double)sums->table->late_us[step] / 1e6;

    if (survey->gap) /* An agent of 1.5.0 does not say when its samples begin. */
        observed = MIN(observed, CLU_HISTORY_S);
    return MAX(observed, MIN(whole, RATE_MIN_S));
}

ProtobufCBinaryData *console__survey_silent(const struct console__survey *survey, size_t *count)
{
    ProtobufCBinaryData *names =
        BASE_NEW_ARRAY(survey->arena, ProtobufCBinaryData, survey->machines->n_machines);

    *count = 0;
    for (size_t i = 0; i < survey->machines->n_machines; i++)
        if (!survey->machines->machines[i]->up)
            names[(*count)++] = survey->machines->machines[i]->name;
    return names;
}
