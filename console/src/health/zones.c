/* zones.c: see console/zones.h. */
#include "console/zones.h"

#include <inttypes.h>

#include "chassis/proto.h"

typedef Strata__Txlayer__V1__KeptShard kept_shard;

enum { SHARDS_MAX = 1024 };

struct console_zone *console_zone_find(const struct console_zones *zones, const char *name)
{
    for (size_t i = 0; i < zones->count; i++)
        if (strcmp(zones->at[i].name, name) == 0)
            return &zones->at[i];
    return NULL;
}

static void shard_add(struct console_zones *zones, const kept_shard *shard,
                      struct base_arena *arena)
{
    for (size_t i = 0; i < shard->n_zones; i++) {
        const char *name = base_bytes_cstr(arena, ch_bytes_of(shard->zones[i]->name));
        struct console_zone *zone = console_zone_find(zones, name);

        if (!zone) {
            BASE_GROW(arena, zones->at, zones->count);
            zone = &zones->at[zones->count++];
            *zone = (struct console_zone){ .name = name };
        }
        zone->complete += shard->zones[i]->complete != 0;
        zone->copying += !shard->zones[i]->complete;
    }
}

struct console_zones console_zones_sum(Strata__Txlayer__V1__ListShardsReply *const *lists,
                                       const char *const *zones, size_t count,
                                       struct base_arena *arena)
{
    struct console_zones sum = { 0 };
    const kept_shard **newest = BASE_NEW_ARRAY(arena, const kept_shard *, SHARDS_MAX);

    for (size_t i = 0; i < count; i++) {
        if (lists[i] && lists[i]->shards > sum.shards && lists[i]->shards <= SHARDS_MAX)
            sum.shards = lists[i]->shards;
        for (size_t k = 0; lists[i] && k < lists[i]->n_kept; k++) {
            const kept_shard *kept = lists[i]->kept[k];

            if (kept->shard < SHARDS_MAX &&
                (!newest[kept->shard] || newest[kept->shard]->index < kept->index))
                newest[kept->shard] = kept;
        }
    }
    for (size_t i = 0; i < sum.shards; i++)
        if (newest[i])
            shard_add(&sum, newest[i], arena);
    for (size_t i = 0; i < count; i++) {
        struct console_zone *zone = lists[i] ? console_zone_find(&sum, zones[i]) : NULL;

        for (size_t k = 0; zone && k < lists[i]->n_kept; k++) {
            zone->rows += lists[i]->kept[k]->copied_rows;
            zone->bytes += lists[i]->kept[k]->copied_bytes;
        }
    }
    return sum;
}

const char *console_zone_progress(const struct console_zones *zones,
                                  const struct console_zone *zone, struct base_arena *arena)
{
    const char *shards = base_arena_printf(arena, "%" PRIu32 " of %" PRIu32 " shards complete",
                                           zone->complete, zones->shards);

    if (zone->rows == 0)
        return shards;
    return base_arena_printf(arena, "%s, %" PRIu64 " rows (%.1f MiB) of the others copied", shards,
                             zone->rows, (double)zone->bytes / (1 << 20));
}
