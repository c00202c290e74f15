/* work.c: see work.h. */
#include "work.h"

struct base_status bak__work_run(struct bak__work *work, ch_fiber_fn *fn, void *arg)
{
    ch_gather_many("backup", BAK__WORKERS, fn, arg);
    return work->status;
}

void bak__work_fail(struct bak__work *work, struct base_status status)
{
    if (base_failed(work->status))
        base_status_free(&status);
    else
        work->status = status;
}

void bak__work_did(struct bak__work *work, uint64_t rows, uint64_t bytes)
{
    ch_time now = ch_now(work->env);
    work->done.chunks++;
    work->done.rows += rows;
    work->done.bytes += bytes;
    if (work->options->tell)
        work->options->tell(work->options->self, &work->done);
    if (!work->options->rate)
        return;
    work->next = (work->next > now ? work->next : now) +
                 (ch_time)((double)bytes / (double)work->options->rate * (double)CH_S);
    if (ch_sleep_until(work->env, work->next) == CH_CANCELLED)
        bak__work_fail(work, ch_outcome_status(CH_CANCELLED, "keep to the rate"));
}
