/* trouble.c: what happens to the cell beside its clients, and must change no answer: see
 * world.h. */
#include "cell_store.h"
#include "chassis/metrics.h"
#include "world.h"

static void read_counters(struct cell_node *server)
{
    static const char *const counters[][3] = {
        { "flush", "strata_tablet_flushes_total", "" },
        { "compaction by a compactor", "strata_tablet_compactions_total", "by=\"compactor\"" },
        { "compaction by a server", "strata_tablet_compactions_total", "by=\"tabletserver\"" },
        { "file expired whole", "strata_tablet_files_expired_total", "" },
        { "append repeated", "strata_tablet_log_repairs_total", "" },
    };
    for (size_t i = 0; i < sizeof(counters) / sizeof(counters[0]); i++)
        for (uint64_t n = ch_counter(server->env, counters[i][1], counters[i][2], "")->value; n;
             n--)
            reached(counters[i][0]);
}

size_t trouble_survivor(void)
{
    struct cell *cell = world.cell;
    for (size_t i = 0; i < cell->server_count; i++)
        cell_start(&cell->servers[i]);
    cell_start(&cell->masters[0]);
    cell_start(&cell->compactor);
    return (size_t)roll(cell->server_count);
}

static bool compactor_idles(void)
{
    struct cell_node *node = &world.cell->compactor;
    return !ch_sim_running(node->node) ||
           ch_gauge(node->env, "strata_compactor_jobs", "", "")->value == 0;
}

static void crash(void *arg)
{
    CH_FIBER_ENTRY();
    struct cell *cell = world.cell;
    int what = roll(5);
    struct cell_node *node = what == 0   ? &cell->compactor
                             : what == 1 ? &cell->masters[0]
                                         : &cell->servers[roll(cell->server_count)];
    rest(roll(roll(2) ? 4 * CH_MS : 20 * CH_MS));
    for (int i = 0; what == 0 && i < 100 && compactor_idles(); i++)
        rest(CH_MS);
    if (!ch_sim_running(node->node) || (what == 0 && compactor_idles()))
        return;
    if (what > 1)
        read_counters(node);
    reached(what == 0   ? "crash of a busy compactor"
            : what == 1 ? "crash of the master"
                        : "crash of a server");
    ch_sim_crash(node->node);
    rest(roll(300 * CH_MS));
    cell_start(node);
}

static void reshape(void *arg)
{
    CH_FIBER_ENTRY();
    const char *method = ONE_OF("SplitTablet", "MergeTablets", "MoveTablet", "SetLocality");
    const char *what = strcmp(method, "SetLocality") == 0
                           ? TEXT("'family':'%c','locality':%d", 'a' + roll(FAMILIES), roll(3))
                           : TEXT("'row':<%s>", model_keys[roll(ROWS)]);
    if (roll(10) == 0)
        trouble_crash();
    struct answer answer = ask(world.cell, trouble_survivor(), method,
                               TEXT("{'table':'" CELL_TABLE "',%s}", what), &world.model.arena);
    if (answer.code == BASE_OK)
        reached(method);
}

static void make_files_old(void *arg)
{
    CH_FIBER_ENTRY();
    if (cell_make_files_old(world.cell, CELL_TABLE) > 0)
        reached("files with old records");
}

static bool store_is_troubled;

static void disturb_store(void *arg)
{
    CH_FIBER_ENTRY();
    cell_store_trouble(world.cell);
    store_is_troubled = false;
}

void trouble_store(void)
{
    if (store_is_troubled)
        return;
    store_is_troubled = true;
    base_status_drop(ch_gate_spawn(&world.troubles, "store", disturb_store, NULL));
}

void trouble_crash(void)
{
    base_status_drop(ch_gate_spawn(&world.troubles, "crash", crash, NULL));
}

void trouble_reshape(void)
{
    base_status_drop(ch_gate_spawn(&world.troubles, "reshape", reshape, NULL));
}

void trouble_old_files(void)
{
    base_status_drop(ch_gate_spawn(&world.troubles, "old files", make_files_old, nullptr));
}

void trouble_end(void)
{
    ch_gate_join_always(&world.troubles);
    trouble_survivor();
    for (size_t i = 0; i < world.cell->server_count; i++)
        read_counters(&world.cell->servers[i]);
}
