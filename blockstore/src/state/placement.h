/* placement.h: chooses the servers of new replicas. Pure. */
#ifndef BLK_PLACEMENT_H
#define BLK_PLACEMENT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct blk__candidate {
    uint64_t server;
    const char *machine, *zone;
    uint64_t bytes_free, bytes_total;
    uint32_t load;  /* open append streams */
    bool usable;    /* lives, disk works, has room */
    uint32_t avoid; /* not 0: chosen only to reach `least`, the greatest last */
    bool taken;     /* holds a replica already: not chosen, but its machine and zone count */
};

/* Puts up to `wanted` servers into `chosen` and returns how many. It uses avoided servers only to
 * reach `least`, and returns fewer than `least` when the cell has too few. Each is on another
 * machine. It prefers different zones, then emptier and less loaded servers. `random` breaks ties
 * so that load spreads. */
size_t blk__placement_choose(const struct blk__candidate *candidates, size_t count, size_t wanted,
                             size_t least, uint64_t random, uint64_t *chosen);

#endif
