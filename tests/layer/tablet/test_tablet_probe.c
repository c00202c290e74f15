/* A process is ready to forward requests exactly while it reaches the tabletservers that hold
 * locks. The tester holds none, and needs none. */
#include "cell.h"
#include "expect.h"
#include "metadata/metadata.h"

static CH_WAITS bool settles_ready(struct cell *cell, struct tab_metadata *metadata)
{
    ch_sleep_until(ch_sim_tester_env(cell->sim), cell_in(cell, 10 * CH_S));
    return !tab_metadata_probe(metadata, cell_in(cell, CH_S));
}

static void partitions(void *arg)
{
    CH_FIBER_ENTRY();
    struct cell *cell = arg;
    struct ch_naming *naming = cell_naming(cell);
    struct tab_metadata *metadata = tab_metadata_new(ch_sim_tester_env(cell->sim), naming, "local");
    for (size_t i = 0; i < cell->server_count; i++) {
        cr_assert(settles_ready(cell, metadata));
        ch_sim_net_cut(cell->sim, "10.255.255.1", cell->servers[i].host, true);
        cr_assert(!settles_ready(cell, metadata), "without a link to server %zu", i);
        ch_sim_net_heal(cell->sim);
    }
    for (size_t i = 0; i < cell->server_count; i++) {
        cr_assert(settles_ready(cell, metadata), "after %zu servers have lost their locks", i);
        ch_sim_pause(cell->servers[i].node, true);
    }
    cr_assert(!settles_ready(cell, metadata), "without any server");
    for (size_t i = 0; i < cell->server_count; i++)
        ch_sim_pause(cell->servers[i].node, false);
    tab_metadata_free(metadata);
    ch_naming_free(naming);
}

Test(tablet_probe, needs_the_servers_that_hold_locks)
{
    struct cell *cell = cell_new(1, 3, 1, NULL);
    ch_sim_do(cell->sim, partitions, cell, cell_in(cell, 600 * CH_S));
    cell_free(cell);
}
