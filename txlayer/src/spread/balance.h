/* balance.h: the next map of a database, from what its shards report. Pure.
 *
 * `surveys` begins with those of the map's owners, in its order. Any further ones are of shards
 * that could take groups. A result is in `arena`; NULL: the map stays. */
#ifndef TXLAYER_BALANCE_H
#define TXLAYER_BALANCE_H

#include "map.h"

/* A shard with more than `busy` commits a second gives groups to one whose txserver has less to do:
 * a group that has half of the commits, else the groups above a cut. Two shards that together have
 * less than a quarter of that become one. *why says which it was. */
txn__map *txn__balance(struct base_arena *arena, const txn__map *map, txn__survey *const *surveys,
                       size_t count, uint64_t busy, const char **why);
/* Whether one shard survives what another does. One that was just added has a single member. */
bool txn__balance_as_safe(const txn__survey *shard, const txn__survey *as);
/* Lets former owners go, if every zone's data table has their rows. The caller has waited until
 * their ids and conflicts are too old to matter. */
txn__map *txn__balance_settle(struct base_arena *arena, const txn__map *map,
                              txn__survey *const *surveys);
/* Makes `zone` the database's zone, if it has all rows. */
txn__map *txn__balance_zone(struct base_arena *arena, const txn__map *map,
                            txn__survey *const *surveys, const char *zone);

/* Groups of commits, evenly over any number of them, in order. A zeroed struct is an empty one. */
enum { TXN__SAMPLE_MAX = 128 };
struct txn__sample {
    struct base_buf *groups;
    size_t count;
    uint64_t seen;
    unsigned halvings;
};
void txn__sample_add(struct txn__sample *sample, struct base_bytes group);
void txn__sample_free(struct txn__sample *sample);

#endif
