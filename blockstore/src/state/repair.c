/* repair.c: decides the next repair of one sealed block.
 *
 * Invariants:
 * 1. A replica is only removed while `wanted` good ones remain without it.
 * 2. With no good replica left, repair tries the broken ones: each chunk from any that has it.
 * 3. Good replicas on a machine that is being drained do not count towards `wanted`. They are
 *    sources of copies, and go when there are enough others.
 * 4. Nothing is copied while replicas that are not reported yet may turn out good and be enough. */
#include "repair.h"

#include "blk_int.h"

static void remove_step(struct blk__repair_step *step, uint64_t server)
{
    step->kind = BLK_REPAIR_REMOVE;
    step->remove = server;
}

struct blk__repair_step blk__repair_decide(const struct blk__repair_view *views, size_t count,
                                           size_t wanted)
{
    struct blk__repair_step step = { .kind = BLK_REPAIR_NONE };
    size_t waiting = 0, broken = 0;
    for (size_t i = 0; i < count; i++) {
        step.good += views[i].standing == BLK_GOOD;
        step.leaving += views[i].standing == BLK_LEAVING;
        waiting += views[i].standing == BLK_WAIT;
        broken += views[i].standing == BLK_BROKEN;
    }
    step.lost = step.good + step.leaving + waiting == 0;
    if (step.lost && broken > 0)
        step.kind = BLK_REPAIR_ADD; /* a whole one may be pieced together from the broken ones */
    if (step.good + step.leaving == 0)
        return step;
    step.spare = step.good + step.leaving - 1;
    if (step.good + waiting < wanted) {
        step.kind = BLK_REPAIR_ADD;
        return step;
    }
    if (step.good < wanted)
        return step;
    /* Enough good ones: useless replicas go first, then surplus ones. */
    for (size_t i = 0; i < count && step.kind == BLK_REPAIR_NONE; i++)
        if (views[i].standing == BLK_GONE || views[i].standing == BLK_BROKEN ||
            views[i].standing == BLK_LEAVING)
            remove_step(&step, views[i].server);
    if (step.kind != BLK_REPAIR_NONE || step.good == wanted)
        return step;
    for (size_t i = 0, highest = 0; i < count; i++) {
        if (views[i].standing == BLK_GOOD && views[i].surplus_rank >= highest) {
            highest = views[i].surplus_rank;
            remove_step(&step, views[i].server);
        }
    }
    return step;
}

uint32_t blk__copies_wanted(uint32_t now, bool one_machine, bool any_block, int known, int live)
{
    if (now < BLK_REPLICAS_WANTED && live > 1)
        return BLK_REPLICAS_WANTED;
    if (now > 1 && one_machine && !any_block && known == 1)
        return 1;
    return now;
}
