/* repair.h: decides the next repair of one sealed block. Pure. */
#ifndef BLK_REPAIR_H
#define BLK_REPAIR_H

#include <stddef.h>
#include <stdint.h>

#include "reports.h"

struct blk__repair_view {
    uint64_t server;
    enum blk__standing standing;
    uint32_t surplus_rank; /* of too many good replicas, the one with the highest goes */
};
enum blk__repair_kind { BLK_REPAIR_NONE, BLK_REPAIR_ADD, BLK_REPAIR_REMOVE };
struct blk__repair_step {
    enum blk__repair_kind kind;
    uint64_t remove; /* which */
    size_t good, leaving;
    size_t spare; /* how many more losses the block is known to survive */
    bool lost;    /* no good replica and none that may turn out to be */
};
/* Adds before it removes: a replica leaves the list only when `wanted` good ones stay. */
struct blk__repair_step blk__repair_decide(const struct blk__repair_view *views, size_t count,
                                           size_t wanted);
/* How many replicas each block of the cell should have. `now` is today's number. `known` counts the
 * machines that ever had a blockserver, `live` those that have one now; 2 stands for two or more.
 * The number only falls while the cell has no block yet. */
uint32_t blk__copies_wanted(uint32_t now, bool one_machine, bool any_block, int known, int live);

#endif
