/* shelf.c: see shelf.h. */
#include "shelf.h"

void tab_shelf_init(struct tab_shelf *shelf, struct ch_env *env, struct blk_client *blk,
                    struct tab_shelf_limits limits)
{
    *shelf = (struct tab_shelf){
        .env = env,
        .blk = blk,
        .limits = limits,
        .cache = tab_bridge_cache_new(limits.cache_bytes, TAB_LARGE_BLOCK),
        .in_memory = tab_bridge_cache_new(limits.in_memory_bytes, TAB_LARGE_BLOCK),
        .ahead.bytes_max = limits.cache_bytes / 4,
        .large = { env, .bytes_max = limits.cache_bytes / 2 },
        .bytes_read = ch_counter(env, "strata_tablet_file_bytes_read_total", "",
                                 "Bytes of SSTables fetched from the blockstore"),
        .index_loads =
            ch_counter(env, "strata_tablet_index_loads_total", "", "SSTable indexes fetched"),
    };
    ch_sem_init(&shelf->large.turn, 1);
    ch_gate_init(&shelf->gate, env, "SSTables");
    TAILQ_INIT(&shelf->unused);
}

void tab_shelf_destroy(struct tab_shelf *shelf)
{
    ch_gate_join_always(&shelf->gate);
    BASE_ASSERT(shelf->large.bytes == 0);
    tab_bridge_cache_free(shelf->cache);
    tab_bridge_cache_free(shelf->in_memory);
}
