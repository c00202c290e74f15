/* What a block needs is decided from what its servers said. It must never cost the last good
 * replicas, must not copy what is about to be found whole, and must end: applied again and again it
 * reaches `wanted` good replicas and nothing else. */

#include "state/repair.h"
#include "state/reports.h"
#include "test.h"

static struct blk__repair_step decide(const char *standings, size_t wanted)
{
    struct blk__repair_view views[8] = { 0 };
    size_t n = strlen(standings);
    for (size_t i = 0; i < n; i++) {
        views[i].server = i + 1;
        views[i].standing = standings[i] == 'g'   ? BLK_GOOD
                            : standings[i] == 'w' ? BLK_WAIT
                            : standings[i] == 'b' ? BLK_BROKEN
                            : standings[i] == 'l' ? BLK_LEAVING
                                                  : BLK_GONE;
    }
    return blk__repair_decide(views, n, wanted);
}

Test(repair, by_hand)
{
    cr_assert_eq(decide("ggg", 3).kind, BLK_REPAIR_NONE);
    cr_assert_eq(decide("gg", 3).kind, BLK_REPAIR_ADD);
    cr_assert_eq(decide("ggx", 3).kind, BLK_REPAIR_ADD, "a dead server's replica");
    cr_assert_eq(decide("ggb", 3).kind, BLK_REPAIR_ADD);
    cr_assert_eq(decide("ggw", 3).kind, BLK_REPAIR_NONE, "it may be whole: wait");
    cr_assert_eq(decide("gww", 3).kind, BLK_REPAIR_NONE);
    cr_assert_eq(decide("gwx", 3).kind, BLK_REPAIR_ADD);
    cr_assert_eq(decide("xxx", 3).kind, BLK_REPAIR_NONE, "nothing to copy from");
    cr_assert(decide("xxb", 3).lost && !decide("xxw", 3).lost);
    cr_assert_eq(decide("xbb", 3).kind, BLK_REPAIR_ADD, "pieced together from the broken ones");
    cr_assert_eq(decide("xbw", 3).kind, BLK_REPAIR_NONE);
    struct blk__repair_step step = decide("gxgg", 3);
    cr_assert(step.kind == BLK_REPAIR_REMOVE && step.remove == 2,
              "the useless one goes, not a good one");
    step = decide("ggggb", 3);
    cr_assert(step.kind == BLK_REPAIR_REMOVE && step.remove == 5);
    step = decide("gggg", 3);
    cr_assert(step.kind == BLK_REPAIR_REMOVE && step.remove == 4);
    cr_assert_eq(decide("gggw", 3).kind, BLK_REPAIR_NONE);
}

Test(repair, a_drained_server)
{
    /* Its replicas are as good as others until there are enough elsewhere. Then they go. */
    cr_assert_eq(decide("ggl", 3).kind, BLK_REPAIR_ADD);
    cr_assert_eq(decide("lxx", 3).kind, BLK_REPAIR_ADD, "the last one: to be copied");
    cr_assert(!decide("lxx", 3).lost);
    struct blk__repair_step step = decide("glgg", 3);
    cr_assert(step.kind == BLK_REPAIR_REMOVE && step.remove == 2);
}

Test(repair, never_below_wanted_and_it_ends)
{
    for (int code = 0; code < 4 * 4 * 4 * 4 * 4; code++) {
        char standings[16] = "";
        size_t n = 0, good = 0;
        for (int i = 0, c = code; i < 5; i++, c /= 4)
            standings[n++] = "gwbx"[c % 4];
        standings[n] = 0;
        for (int steps = 0;; steps++) {
            struct blk__repair_step step = decide(standings, 3);
            good = 0;
            for (size_t i = 0; i < n; i++)
                good += standings[i] == 'g';
            cr_assert_eq(step.good, good);
            if (step.kind == BLK_REPAIR_NONE)
                break;
            cr_assert(steps < 20, "does not end");
            if (step.kind == BLK_REPAIR_ADD) {
                cr_assert(good < 3);
                standings[n++] = 'g';
            } else {
                size_t at = step.remove - 1;
                cr_assert(good - (standings[at] == 'g') >= 3, "%s: %zu", standings, at);
                memmove(standings + at, standings + at + 1, n - at);
                n--;
            }
            standings[n] = 0;
        }
    }
}

Test(repair, copies_by_the_machines_there_are)
{
    /* One copy is for a cell that was begun with one machine, while there is no other; servers that
     * are away never make it fewer. */
    cr_assert_eq(blk__copies_wanted(3, false, false, 1, 1), 3u, "the others will come");
    cr_assert_eq(blk__copies_wanted(3, true, false, 0, 0), 3u, "nobody was heard of yet");
    cr_assert_eq(blk__copies_wanted(3, true, false, 1, 1), 1u);
    cr_assert_eq(blk__copies_wanted(3, true, false, 2, 1), 3u, "one is away");
    cr_assert_eq(blk__copies_wanted(3, true, true, 1, 1), 3u, "blocks have three");
    cr_assert_eq(blk__copies_wanted(1, true, true, 1, 1), 1u);
    cr_assert_eq(blk__copies_wanted(1, true, true, 2, 1), 1u, "a block could not be begun");
    cr_assert_eq(blk__copies_wanted(1, true, true, 2, 2), 3u);
    cr_assert_eq(blk__copies_wanted(1, true, false, 2, 2), 3u);
}

/* The silence of servers under a new master is no proof of their death. */
Test(reports, health)
{
    struct blk__reports reports = { .dead_after = 10, .since = 100 };
    BLK_PB(HeartbeatRequest) beat = { .server = 7 };
    cr_assert_eq(blk__reports_health(&reports, 7, 105), BLK_UNHEARD);
    cr_assert_eq(blk__reports_health(&reports, 7, 110), BLK_DEAD);
    blk__reports_begin(&reports, 112, &beat);
    cr_assert_eq(blk__reports_health(&reports, 7, 121), BLK_LIVE);
    cr_assert_eq(blk__reports_health(&reports, 7, 122), BLK_DEAD);
    beat.disk_failed = true;
    blk__reports_begin(&reports, 126, &beat);
    cr_assert_eq(blk__reports_health(&reports, 7, 126), BLK_DEAD,
                 "it speaks, but its disk is gone");
    cr_assert(!blk__reports_silent(&reports, 7, 126));
    cr_assert(blk__reports_silent(&reports, 7, 126 + 2 * CH_S));
    blk__reports_free(&reports);
}

/* Of a replica of 50 bytes, after a heartbeat with this report. Length 0: without one. */
static enum blk__standing after(struct blk__reports *reports, bool full,
                                BLK_PB(ReplicaReport) report)
{
    static struct blk__block_replica replica = { .server = 7 };
    struct blk__block block = {
        .length = 50, .sealed = true, .replicas = &replica, .replica_count = 1
    };
    BLK_PB(HeartbeatRequest) beat = { .server = 7, .full = full, .part = full };
    struct blk__heard *heard = blk__reports_begin(reports, 0, &beat);
    if (report.length)
        blk__heard_replica(heard, &report, &block);
    blk__heard_end(heard, &beat);
    return blk__heard_standing(heard, &block, &replica);
}
#define AFTER(full, ...) after(&reports, full, (BLK_PB(ReplicaReport)){ __VA_ARGS__ })

Test(reports, standing)
{
    struct blk__reports reports = { 0 };
    cr_assert_eq(AFTER(false, .length = 50, .sealed = true), BLK_WAIT, "not all was told yet");
    cr_assert_eq(AFTER(true, .length = 50, .sealed = true), BLK_GOOD);
    cr_assert_eq(AFTER(false, .length = 0), BLK_GOOD);
    cr_assert_eq(AFTER(true, .length = 0), BLK_WAIT, "a full report lacks it");
    cr_assert_eq(AFTER(false, .length = 0), BLK_WAIT);
    cr_assert_eq(AFTER(false, .length = 0), BLK_BROKEN);
    cr_assert_eq(AFTER(false, .length = 50, .sealed = true, .generation = 3), BLK_BROKEN);
    cr_assert_eq(AFTER(false, .length = 51, .sealed = true), BLK_BROKEN);
    cr_assert_eq(AFTER(false, .length = 20), BLK_WAIT, "it will be told to seal");
    cr_assert_eq(AFTER(false, .length = 20, .short_of = 50), BLK_BROKEN);
    cr_assert_eq(AFTER(false, .length = 50, .sealed = true, .bad = true), BLK_BROKEN);
    blk__reports_free(&reports);
}
