/* map.c: see map.h. */
#include "map.h"

#include "memory/entry.h"
#include "txlayer/plan.h"
#include "txlayer/txlayer.h"

#include "base/search.h"

#define WITH_THIS_MAP UINT64_MAX

typedef Strata__Txlayer__V1__Map__Range range_t;

static struct base_bytes start_of(const txn__map *map, size_t i)
{
    return ch_bytes_of(map->ranges[i]->start);
}

/* A neighbour of the same shard grows instead. The array has room. */
static void add_range(struct base_arena *arena, txn__map *map, struct base_bytes start,
                      uint32_t shard)
{
    if (map->n_ranges && map->ranges[map->n_ranges - 1]->shard == shard)
        return;
    range_t *range = map->ranges[map->n_ranges++] = TXN__MESSAGE(arena, Map__Range, map__range);
    range->start = ch_data_of(base_bytes_dup(arena, start));
    range->shard = shard;
}

static void add_owner(struct base_arena *arena, txn__map *map, uint32_t shard)
{
    txn__owner **owners = BASE_NEW_ARRAY(arena, txn__owner *, map->n_owners + 1);
    for (size_t i = 0; i < map->n_owners; i++)
        owners[i] = map->owners[i];
    owners[map->n_owners] = TXN__MESSAGE(arena, Map__Owner, map__owner);
    owners[map->n_owners++]->shard = shard;
    map->owners = owners;
}

txn__map *txn__map_first(struct base_arena *arena, uint32_t shard, const char *zone)
{
    txn__map *map = TXN__MESSAGE(arena, Map, map);
    map->zone = ch_data_str(base_arena_strdup(arena, zone));
    map->ranges = BASE_NEW(arena, range_t *);
    add_range(arena, map, BASE_BYTES_EMPTY, shard);
    add_owner(arena, map, shard);
    return map;
}

txn__map *txn__map_copy(struct base_arena *arena, const txn__map *map)
{
    return (txn__map *)ch_proto_copy(&map->base, arena);
}

struct base_status txn__map_check(const txn__map *map)
{
    if (!map->n_ranges || map->n_ranges > TXN__RANGES_MAX)
        return base_status_make(BASE_INVALID_ARGUMENT, "a map of %zu ranges: 1 to %d are allowed",
                                map->n_ranges, TXN__RANGES_MAX);
    bool good = map->n_owners <= TXN_PLAN_SHARDS_MAX && map->n_zones <= TXN__ZONES_MAX &&
                !start_of(map, 0).len;
    for (size_t i = 0; i < map->n_owners && good; i++)
        good = map->owners[i]->shard < TXN_PLAN_SHARDS_MAX &&
               txn__map_place(map, map->owners[i]->shard) == i;
    for (size_t i = 0; i < map->n_ranges && good; i++)
        good = txn__map_has(map, map->ranges[i]->shard) &&
               start_of(map, i).len <= TXN_KEY_MAX + 1 &&
               (!i || base_bytes_cmp(start_of(map, i - 1), start_of(map, i)) < 0);
    return good ? BASE_STATUS_OK
                : base_status_make(BASE_INVALID_ARGUMENT,
                                   "a map's ranges must ascend from the empty group, begin at "
                                   "groups of at most %d bytes, and each have one of its owners",
                                   TXN_KEY_MAX);
}

uint32_t txn__map_shard(const txn__map *map, struct base_bytes group)
{
    size_t at = BASE_SEARCH(i, map->n_ranges - 1, base_bytes_cmp(start_of(map, i + 1), group) <= 0);
    return map->ranges[at]->shard;
}

size_t txn__map_place(const txn__map *map, uint32_t shard)
{
    size_t place = 0;
    while (place < map->n_owners && map->owners[place]->shard != shard)
        place++;
    return place;
}

bool txn__map_has(const txn__map *map, uint32_t shard)
{
    return txn__map_place(map, shard) < map->n_owners;
}

bool txn__map_has_groups(const txn__map *map, uint32_t shard)
{
    for (size_t i = 0; i < map->n_ranges; i++)
        if (map->ranges[i]->shard == shard)
            return true;
    return false;
}

uint64_t txn__map_moved(const txn__map *map)
{
    uint64_t last = 0;
    for (size_t i = 0; i < map->n_owners; i++)
        last = map->owners[i]->since > last ? map->owners[i]->since : last;
    return last;
}

uint64_t txn__map_zone_since(const txn__map *map, struct base_bytes zone)
{
    for (size_t i = 0; i < map->n_zones; i++)
        if (base_bytes_eq(ch_bytes_of(map->zones[i]->name), zone))
            return map->zones[i]->since;
    return 0;
}

/* Whether a cut lies inside range i, behind its start. */
static bool divides(const txn__map *map, size_t i, struct base_bytes cut)
{
    return base_bytes_cmp(start_of(map, i), cut) < 0 &&
           (i + 1 == map->n_ranges || base_bytes_cmp(cut, start_of(map, i + 1)) < 0);
}

txn__map *txn__map_move(struct base_arena *arena, const txn__map *map, struct base_bytes start,
                        struct base_bytes end, uint32_t from, uint32_t to)
{
    txn__map *next = txn__map_copy(arena, map);
    bool gained = false;
    next->ranges = BASE_NEW_ARRAY(arena, range_t *, map->n_ranges + 2);
    next->n_ranges = 0;
    for (size_t i = 0; i < map->n_ranges; i++) {
        const struct base_bytes cuts[] = { start_of(map, i), start, end };
        uint32_t owner = map->ranges[i]->shard;
        for (size_t c = 0; c < 3; c++) {
            if (c && !divides(map, i, cuts[c]))
                continue;
            bool moves = owner != to && (from == TXN__ANY_SHARD || from == owner) &&
                         base_bytes_cmp(start, cuts[c]) <= 0 &&
                         (!end.len || base_bytes_cmp(cuts[c], end) < 0);
            add_range(arena, next, cuts[c], moves ? to : owner);
            gained = gained || moves;
        }
    }
    if (!txn__map_has(next, to))
        add_owner(arena, next, to);
    next->owners[txn__map_place(next, to)]->since = WITH_THIS_MAP;
    return gained ? next : NULL;
}

void txn__map_stamp(txn__map *map, uint64_t timestamp)
{
    map->version = timestamp;
    for (size_t i = 0; i < map->n_owners; i++)
        if (map->owners[i]->since == WITH_THIS_MAP)
            map->owners[i]->since = timestamp;
}
