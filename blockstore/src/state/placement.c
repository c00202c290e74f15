/* placement.c: chooses the servers of new replicas.
 *
 * Invariants:
 * 1. It chooses no server twice, none that is unusable and none that is `taken`.
 * 2. Two replicas never share a machine. They share a zone only when no usable server in an unused
 *    zone is left. (Avoided servers count only when `least` needs them.)
 * 3. The same input gives the same choice.
 * 4. An empty server gets at most twice its share of new replicas, because each one goes to the
 *    better of two servers that are drawn by lot. The best of all would get a replica of every
 *    block, and a new machine would have to take the writes of the whole cell.
 * It is greedy, one replica at a time: the set is small, and each step's rule fits in a
 * sentence. */
#include "placement.h"

#include <string.h>

#include "base/status.h"

struct used {
    const char *machine, *zone;
};
enum { USED_MAX = 64 };

static size_t count_machine(const struct used *used, size_t n, const char *machine)
{
    size_t same = 0;
    for (size_t i = 0; i < n; i++)
        same += strcmp(used[i].machine, machine) == 0;
    return same;
}

static size_t count_zone(const struct used *used, size_t n, const char *zone)
{
    size_t same = 0;
    for (size_t i = 0; i < n; i++)
        same += strcmp(used[i].zone, zone) == 0;
    return same;
}

static uint64_t mix(uint64_t x)
{
    x ^= x >> 33;
    x *= 0xff51afd7ed558ccdULL;
    x ^= x >> 33;
    x *= 0xc4ceb9fe1a85ec53ULL;
    return x ^ x >> 33;
}

/* Lower is better: how full the disk is, a little for each open stream, and a seeded jitter.
 * Without the jitter a slightly emptier server would get everything. */
static uint64_t cost_of(const struct blk__candidate *c, uint64_t random)
{
    uint64_t full = c->bytes_total >= c->bytes_free && c->bytes_total
                        ? 1000 - c->bytes_free * 1000 / c->bytes_total
                        : 500;
    return full / 50 * 100 + (uint64_t)c->load * 20 + mix(random ^ c->server) % 200;
}

/* The draw for one replica: of the candidates of the best rank, the two with the lowest lots. */
struct draw {
    uint64_t rank, lots[2];
    const struct blk__candidate *drawn[2];
};

static void draw_enter(struct draw *draw, const struct blk__candidate *c, uint64_t rank,
                       uint64_t lot)
{
    if (!draw->drawn[0] || rank < draw->rank)
        *draw = (struct draw){ rank, { lot, UINT64_MAX }, { c, c } };
    else if (rank == draw->rank && lot < draw->lots[0])
        *draw = (struct draw){ rank, { lot, draw->lots[0] }, { c, draw->drawn[0] } };
    else if (rank == draw->rank && lot < draw->lots[1])
        *draw = (struct draw){ rank, { draw->lots[0], lot }, { draw->drawn[0], c } };
}

size_t blk__placement_choose(const struct blk__candidate *candidates, size_t count, size_t wanted,
                             size_t least, uint64_t random, uint64_t *chosen)
{
    struct used used[USED_MAX];
    size_t n = 0, got = 0;
    for (size_t i = 0; i < count && n < USED_MAX / 2; i++)
        if (candidates[i].taken)
            used[n++] = (struct used){ candidates[i].machine, candidates[i].zone };
    BASE_ASSERT(wanted <= USED_MAX / 2);
    while (got < wanted) {
        struct draw draw = { 0 };
        for (const struct blk__candidate *c = candidates; c < candidates + count; c++) {
            if (c->taken || !c->usable || (c->avoid && got >= least) ||
                count_machine(used, n, c->machine) > 0)
                continue;
            draw_enter(&draw, c, (uint64_t)c->avoid * USED_MAX + count_zone(used, n, c->zone),
                       mix(mix(mix(random) + got + 1) ^ c->server));
        }
        if (!draw.drawn[0])
            break;
        const struct blk__candidate *best =
            draw.drawn[cost_of(draw.drawn[1], random) < cost_of(draw.drawn[0], random)];
        chosen[got++] = best->server;
        used[n++] = (struct used){ best->machine, best->zone };
    }
    return got;
}
