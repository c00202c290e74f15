/* cell_store_double.c: the blockstore double below a tablet cell. */
#include "cell_store.h"

#include <stdio.h>

#include "blk_double.h"

static const struct blk_double_faults calm = { 100 * CH_US, 400 * CH_US, 0, 0 };

void cell_store_new(struct cell *cell)
{
    blk_double_new();
}

void cell_store_free(struct cell *cell)
{
    blk_double_free();
}

void cell_store_trouble(struct cell *cell)
{
    struct blk_double_faults faults = { 100 * CH_US, 20 * CH_MS, 30, 20, .damage_records = true };
    static char log[64]; /* one server's, METADATA's perhaps: slower than any deadline */
    struct ch_env *env = ch_sim_tester_env(cell->sim);
    switch (ch_random_below(env, 4)) {
    case 0:
        faults = calm;
        break;
    case 1:
        snprintf(log, sizeof(log), "/tablet/log/%d@",
                 (int)ch_random_below(env, cell->server_count));
        faults.slow = log;
        faults.slow_by = (ch_time)ch_random_below(env, 12 * CH_S);
        break;
    default:
        break;
    }
    blk_double_faults(&faults);
}

void cell_store_calm(struct cell *cell)
{
    blk_double_faults(&calm);
}

void cell_store_tell(struct cell *cell)
{
    struct blk_double_counts counts = blk_double_counts();
    fprintf(stderr, "  %llu files, %llu appends, %llu broken\n", (unsigned long long)counts.files,
            (unsigned long long)counts.appends, (unsigned long long)counts.broken);
}
