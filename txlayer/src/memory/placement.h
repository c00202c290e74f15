/* placement.h: which of a zone's txservers keep which shard. Pure. All versions must compute the
 * same, or their servers would let members in and out in turn.
 *
 * Three servers keep everything. Each further server goes through the shards in order. It takes a
 * shard's first place if the holder has more first places so far than it has itself. Otherwise it
 * takes another place whose holder has more places of any kind. Of the three, the one with the
 * fewest first places then comes first. Therefore:
 * - One more server changes at most one member of a shard, and only to itself.
 * - More shards change nothing for the earlier ones.
 * - The shares are nearly even with few shards too, which a hash would not achieve. */
#ifndef TXLAYER_PLACEMENT_H
#define TXLAYER_PLACEMENT_H

#include <stdint.h>

#include "txlayer/plan.h"

struct txn__placement {
    /* Servers, which the plan maps to tasks. The first one that is there should lead. */
    uint8_t tasks[TXN_PLAN_SHARDS_MAX][TXN_PLAN_MEMBERS];
};

void txn__placement_make(unsigned servers, struct txn__placement *placement);

#endif
