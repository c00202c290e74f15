/* balance.h: the next map of a database, from what its shards report. Pure.
 *
 * `surveys` begins with those of the map's owners, in its order. Any further ones are of shards
 * that could take groups. A result is in `arena`; NULL: the map stays. */
#ifndef TXLAYER_BALANCE_H
#define TXLAYER_BALANCE_H

#include "map.h"
#include "memory/entry.h"

struct txn__advice {
    txn__map *next;
    const char *why;
    const txn__survey *from, *to; /* of a move */
    bool wants_shard;             /* a further shard would bring a further txserver's help */
};

/* A shard with more than `busy` commits a second gives groups to one whose txserver has less to do:
 * a group that has half of the commits, else the groups above a cut. Two shards that together have
 * less than a quarter of that become one. */
struct txn__advice txn__balance(struct base_arena *arena, const txn__map *map,
                                txn__survey *const *surveys, size_t count, uint64_t busy);

/* What the surveys of the last periods have shown. A zeroed struct has seen none. */
struct txn__trend {
    unsigned saturated, relievable, stuck, quiet, scanned; /* for how many periods each has held */
};
/* Like txn__balance, but by the time that the leaders spend on writes (SPREAD.md). Call it once a
 * period. `servers`: the txservers that may lead shards. */
struct txn__advice txn__balance_time(struct base_arena *arena, const txn__map *map,
                                     txn__survey *const *surveys, size_t count, unsigned servers,
                                     struct txn__trend *trend);
/* Whether a further owner would make the database faster, if `from` has too many writes. */
bool txn__balance_gains(const txn__map *map, txn__survey *const *surveys, const txn__survey *from);
/* Whether writes take enough of a thread to be worth a sample and surveys. */
bool txn__balance_notable(float busy, float starved, float writing);

/* Estimates by which a txserver divides its time for writes among databases. The unit is a row. */
struct txn__work {
    uint64_t all, movable;
};
struct txn__work txn__work_of(const struct txn__logged *txn);
/* A commit's work, as a number of commits that each update one entity. */
double txn__commits_worth(const struct txn__logged *txn);
/* The work of a member that only keeps a batch of this size. */
uint64_t txn__work_to_follow(size_t bytes);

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
/* Adds groups of a commit in proportion to its work. */
void txn__sample_add_work(struct txn__sample *sample, const struct txn__logged *txn, uint64_t work);
void txn__sample_free(struct txn__sample *sample);

#endif
