/* work.c: see work.h. */
#include "work.h"

static void tell(const struct qry_run *run)
{
    const struct bak__work *work = run->self;
    if (work->options->tell)
        work->options->tell(work->options->self,
                            &(struct bak_progress){ run->done, run->bytes, run->pages,
                                                    run->new_pages, work->new_bytes,
                                                    run->total_bytes, run->total });
}

static void note(const struct qry_run *run, const char *text)
{
    const struct bak__work *work = run->self;
    if (work->options->note)
        work->options->note(work->options->self, text);
}

void bak__work_init(struct bak__work *work, struct ch_env *env, const struct bak_cell *cell,
                    const struct bak_options *options, const char *kind)
{
    *work = (struct bak__work){
        { { env }, kind, "rows", options->origin, NULL, options->rate, tell, note, work },
        env,
        options
    };
    if (cell)
        work->run.cluster = (struct qry_cluster){ env, cell->txn, cell->naming, cell->name };
}
