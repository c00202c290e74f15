/* background.c: see chassis/background.h. */
#include "chassis/background.h"

#include <sys/param.h>

#include "chassis/context.h"
#include "env_int.h"

enum {
    PERIOD_MS = 250, /* over which the load is counted */
    HEARD_MS = 500,  /* another server's load is believed for so long */
    FULL_LOAD = 100,
    LIGHT_STEP_US = 10000, /* how long a step should take beside few clients */
    FULL_STEP_US = 2000,   /* and at full load */
    FULL_REST = 3,         /* at full load, so many times as long as the steps took */
    REST_MAX_MS = 20,      /* for each worker */
    ROWS_MIN = 32,
    ROWS_FIRST = 128,
    ROWS_MAX = 16384,
    /* Steps that take longer for each row probably wait for a disk or another zone. They grow, up
     * to so many rows of all workers together. */
    ROW_US_MAX = 200,
    SLOW_ROWS_MAX = 512,
};

/* ---- the load ---- */

static struct ch__client_load *load_at(struct ch_env *env, int64_t now_ms)
{
    struct ch__client_load *load = &env->client_load;
    int64_t period = now_ms / PERIOD_MS;
    if (period != load->period)
        *load = (struct ch__client_load){ .period = period,
                                          .before = period == load->period + 1 ? load->busy : 0 };
    return load;
}

void ch__client_load_count(struct ch_env *env)
{
    int64_t now_ms = ch_now(env) / CH_MS;
    struct ch__client_load *load = load_at(env, now_ms);
    load->busy += now_ms != load->last_ms;
    load->last_ms = now_ms;
}

static struct ch_background *current(void)
{
    struct ch_context *context = ch_context_current();
    return context && context->background.on ? &context->background : NULL;
}

void ch__client_load_heard(uint32_t percent)
{
    struct ch_background *work = current();
    if (!work || (percent < work->load && ch_now(ch_fiber_env()) < work->load_until))
        return;
    work->load = MIN(percent, FULL_LOAD);
    work->load_until = ch_in(ch_fiber_env(), HEARD_MS * CH_MS);
}

uint32_t ch_background_load(struct ch_env *env)
{
    const struct ch__client_load *own = load_at(env, ch_now(env) / CH_MS);
    uint32_t percent = MAX(own->before, own->busy) * FULL_LOAD / PERIOD_MS;
    return env->background_yield ? howmany(percent * (uint32_t)*env->background_yield, FULL_LOAD)
                                 : percent;
}

uint32_t ch__client_load(struct ch_env *env)
{
    const struct ch_background *work = current();
    if (!work)
        return 0;
    uint32_t percent = ch_background_load(env);
    return ch_now(env) < work->load_until ? MAX(percent, work->load) : percent;
}

/* ---- the work ---- */

void ch_background_begin(void)
{
    ch_context_share(&(struct ch_context){ .criticality = CH_DEFAULT, .background.on = true });
}

size_t ch_background_rows(size_t most)
{
    const struct ch_background *work = current();
    return work && work->rows ? MIN(most, work->rows) : most;
}

static uint32_t next_rows(uint32_t rows, ch_time took, ch_time load, size_t workers)
{
    ch_time wanted = (LIGHT_STEP_US - (LIGHT_STEP_US - FULL_STEP_US) * load / FULL_LOAD) * CH_US;
    if (!rows)
        return ROWS_FIRST;
    ch_time all = (ch_time)(rows * MAX(workers, 1));
    if (took < wanted || (all < SLOW_ROWS_MAX && took > all * ROW_US_MAX * CH_US))
        return MIN(rows + rows / 8, ROWS_MAX);
    return MAX(rows - rows / 8, ROWS_MIN);
}

void ch_background_rest(ch_time began, size_t workers)
{
    struct ch_background *work = current();
    if (!work)
        return;
    struct ch_env *env = ch_fiber_env();
    ch_time took = ch_now(env) - began, load = ch__client_load(env);
    work->rows = load ? next_rows(work->rows, took, load, workers) : 0;
    ch_time rest = MIN(took * FULL_REST, REST_MAX_MS * CH_MS) * (ch_time)workers * load / FULL_LOAD;
    if (rest > 0) /* the next step notices a cancellation */
        (void)!ch_sleep_until(env, ch_in(env, rest));
}
