/* gauges.c: how full a tabletserver's memory is, and how far merging is behind. */
#include <sys/param.h>

#include "server.h"

static void merge_gauges(struct ch_env *env, const struct tab_server *server)
{
    size_t most = 0, backlog = 0;
    uint64_t bytes = 0, base_bytes = 0, history_bytes = 0;
    for (size_t i = 0; i < server->tablet_count; i++) {
        const struct tab_tablet *tablet = server->tablets[i];
        if (tablet->state != TAB_SERVING)
            continue;
        struct tab_shape shape = tab_tablet_shape(tablet);
        most = MAX(most, shape.files);
        bytes += shape.bytes;
        base_bytes += shape.base_bytes;
        history_bytes += shape.history_bytes;
        backlog += tablet->compacting || tab_tablet_merge_need(tablet);
    }
    ch_gauge(env, "strata_tablet_compaction_backlog", "", "Tablets due for compaction")->value =
        (int64_t)backlog;
    ch_gauge(env, "strata_tablet_files", "", "Most SSTables of any tablet, without history files")
        ->value = (int64_t)most;
    ch_gauge(env, "strata_tablet_files_limit", "",
             "Number of SSTables at which a tablet cannot flush")
        ->value = TAB_DEPTH_MAX;
    ch_gauge(env, "strata_tablet_file_bytes", "",
             "Size of all SSTables. A shared file counts once for each of its tablets")
        ->value = (int64_t)bytes;
    ch_gauge(env, "strata_tablet_base_bytes", "",
             "Total size of the largest sublevel of each locality group, and of history files")
        ->value = (int64_t)base_bytes;
    ch_gauge(env, "strata_tablet_history_bytes", "",
             "Size of the SSTables that hold only old versions of Datastore's rows")
        ->value = (int64_t)history_bytes;
}

void tab_server_gauges(struct ch_env *env, void *self)
{
    const struct tab_server *server = self;
    const struct tab_room *room = &server->store.rooms[TAB_LEVEL_USERS];
    ch_gauge(env, "strata_tablet_memtable_bytes", "", "Memory that all memtables use")->value =
        (int64_t)(room->memory + room->writing);
    ch_gauge(env, "strata_tablet_memtable_limit_bytes", "",
             "Memory of all memtables at which writers wait")
        ->value = (int64_t)room->bytes_max;
    ch_gauge(env, "strata_tablet_writers_waiting", "", "Writers stalled by full memtables")->value =
        (int64_t)room->waiting;
    ch_gauge(env, "strata_tablet_writers_waiting_limit", "",
             "Number of stalled writers at which writes are refused")
        ->value = TAB_ROOM_WAITING_MAX;
    ch_gauge(env, "strata_tablet_cache_bytes", "", "Memory that the block cache uses")->value =
        (int64_t)server->store.shelf.cache.bytes;
    ch_gauge(env, "strata_tablet_cache_limit_bytes", "", "Capacity of the block cache")->value =
        (int64_t)server->config->shelf.cache_bytes;
    const struct tab_shelf *shelf = &server->store.shelf;
    ch_gauge(env, "strata_tablet_index_bytes", "", "Cached indexes and Bloom filters")->value =
        (int64_t)shelf->index_bytes;
    ch_gauge(env, "strata_tablet_index_limit_bytes", "",
             "Capacity of the cache of indexes and Bloom filters")
        ->value = (int64_t)shelf->limits.index_bytes;
    ch_gauge(env, "strata_tablet_in_memory_bytes", "",
             "Memory that the cache of in-memory families uses")
        ->value = (int64_t)shelf->in_memory.bytes;
    ch_gauge(env, "strata_tablet_in_memory_limit_bytes", "",
             "Capacity of the cache of in-memory families")
        ->value = (int64_t)shelf->limits.in_memory_bytes;
    merge_gauges(env, server);
    tab_mview_gauges(server);
}
