/* console/zones.h: which zones have all of Datastore's rows, and how far the others are with their
 * copy (txlayer/README.md, zones). It sums up what txservers have said, and asks nobody. */
#ifndef CONSOLE_ZONES_H
#define CONSOLE_ZONES_H

#include "base/arena.h"
#include "strata/txlayer/v1/placement.strata.h"

/* A zone with data. A shard that is counted in neither number does not know the zone, or no
 * txserver has told of it. */
struct console_zone {
    const char *name;
    uint32_t complete, copying; /* shards of which it has all rows; shards that it has to copy */
    uint64_t rows, bytes;       /* that its txservers have copied of the latter */
};
struct console_zones {
    struct console_zone *at;
    size_t count;
    uint32_t shards; /* of the system */
};

/* Adds nothing for an answer that is NULL. `zones[i]` is the zone of the txserver that gave
 * `lists[i]`. For each shard, the member that has taken most of the log counts. The result lives in
 * `arena`. */
struct console_zones console_zones_sum(Strata__Txlayer__V1__ListShardsReply *const *lists,
                                       const char *const *zones, size_t count,
                                       struct base_arena *arena);
/* NULL: no shard knows a zone of that name. */
struct console_zone *console_zone_find(const struct console_zones *zones, const char *name);
/* "1 of 4 shards complete, 5200 rows (3.1 MiB) of the others copied" */
const char *console_zone_progress(const struct console_zones *zones,
                                  const struct console_zone *zone, struct base_arena *arena);

#endif
