/* clone.c: fills a database from a snapshot, for CloneDatabase and for strata backup clone. */
#include "queryapi/fill.h"

static struct base_status page_skip(void *self, struct qry_page *page)
{
    return BASE_STATUS_OK;
}

/* A clone learns its total by reading the database a second time, beside the copy. Reading is much
 * faster than writing, so the total is known early. */
static void total_find(void *arg)
{
    CH_FIBER_ENTRY();
    struct qry_run *run = arg, sizing = { run->cluster };
    struct base_status status =
        qry_run_rows(&sizing, run->held, run->held_at, (struct txn_scan){ .bulk = true },
                     (struct qry_stage){ page_skip }, 1);
    if (base_status_drop(qry_run_end(&sizing, status)) != BASE_OK)
        return;
    run->total = sizing.done;
    run->total_bytes = sizing.bytes;
}

struct base_status qry_fill_clone(struct qry_fill *fill, size_t workers)
{
    struct qry_run *run = fill->run;
    struct ch_gate beside;
    fill->moves = true;
    ch_gate_init(&beside, run->cluster.env, "clone size");
    if (!run->rate) /* the second read would exceed it */
        base_status_drop(ch_gate_spawn_inherit(&beside, "clone size", total_find, run));
    struct base_status status =
        qry_run_rows(run, run->held, run->held_at, (struct txn_scan){ .bulk = true },
                     (struct qry_stage){ qry_fill_page, fill }, workers);
    ch_gate_stop(&beside);
    if (!base_failed(status))
        status = qry_fill_finish(fill);
    qry_fill_release(fill);
    return status;
}
