/* shelf.c: see shelf.h. */
#include "shelf.h"

#include "chassis/sim.h"

void tab_shelf_init(struct tab_shelf *shelf, struct ch_env *env, struct blk_client *blk,
                    struct tab_shelf_limits limits)
{
    *shelf = (struct tab_shelf){
        .env = env,
        .blk = blk,
        .limits = limits,
        .ahead.bytes_max = limits.cache_bytes / 4,
        .ahead.first = ch_sim_threshold(env, "tablet read-ahead bytes", 256, TAB_AHEAD_FIRST),
        .large = { env, .bytes_max = limits.cache_bytes / 2 },
        .bytes_read = ch_counter(env, "strata_tablet_file_bytes_read_total", "",
                                 "Bytes of SSTables fetched from the blockstore"),
        .index_loads =
            ch_counter(env, "strata_tablet_index_loads_total", "", "SSTable indexes fetched"),
        .entered = ch_counter(env, "strata_tablet_blocks_read_total", "",
                              "Blocks that reads consulted, whether cached or not"),
        .fetches = ch_counter(env, "strata_tablet_block_fetches_total", "",
                              "Reads from the blockstore that missed the block cache"),
        .scanned = ch_counter(env, "strata_tablet_blocks_scanned_total", "",
                              "Blocks that long scans read, without evicting others"),
        .stocked = ch_counter(env, "strata_tablet_blocks_prefetched_total", "",
                              "Blocks read ahead into free room of the block cache"),
        .warmed = ch_counter(env, "strata_tablet_warming_fetches_total", "",
                             "Reads from the blockstore that cached a compaction's new files"),
    };
    tab_cache_init(&shelf->cache, limits.cache_bytes);
    tab_cache_init(&shelf->in_memory, limits.in_memory_bytes);
    ch_sem_init(&shelf->large.turn, 1);
    ch_gate_init(&shelf->gate, env, "SSTables");
    TAILQ_INIT(&shelf->unused);
}

void tab_shelf_destroy(struct tab_shelf *shelf)
{
    ch_gate_join_always(&shelf->gate);
    BASE_ASSERT(shelf->large.bytes == 0);
}
