/* map.h: which shard owns which entity groups of a database. Pure. A function that takes an arena
 * returns a new map there. */
#ifndef TXLAYER_MAP_H
#define TXLAYER_MAP_H

#include "wire.h"

enum { TXN__RANGES_MAX = 1024 };
#define TXN__ANY_SHARD UINT32_MAX

/* Version 0, in which the first shard has all groups. */
txn__map *txn__map_first(struct base_arena *arena, uint32_t shard, const char *zone);
txn__map *txn__map_copy(struct base_arena *arena, const txn__map *map);
/* The other functions need a map that has passed. */
struct base_status txn__map_check(const txn__map *map) BASE_MUST_CHECK;

uint32_t txn__map_shard(const txn__map *map, struct base_bytes group);
/* A shard's place among the owners. n_owners: it is none. */
size_t txn__map_place(const txn__map *map, uint32_t shard);
/* Whether the shard is an owner, be it a former one. */
bool txn__map_has(const txn__map *map, uint32_t shard);
bool txn__map_has_groups(const txn__map *map, uint32_t shard);
/* The timestamp of the last move. */
uint64_t txn__map_moved(const txn__map *map);
/* The zone has the versions of former owners from this timestamp on. */
uint64_t txn__map_zone_since(const txn__map *map, struct base_bytes zone);

/* Gives `to` the groups of [start, end) that `from` has. An empty end means no end. NULL: there are
 * none. */
txn__map *txn__map_move(struct base_arena *arena, const txn__map *map, struct base_bytes start,
                        struct base_bytes end, uint32_t from, uint32_t to);
/* Makes a proposed map the one that was committed at this timestamp. */
void txn__map_stamp(txn__map *map, uint64_t timestamp);

#endif
