/* master_copies.c: sets how many replicas each block has, by the number of machines in the cell.
 *
 * A cell of one machine (--one-machine) has one disk and keeps one replica. Any other keeps three
 * and acknowledges by two. When a second machine's blockserver joins, the cell goes from one to
 * three: new blocks at once, sealed ones when repair has copied them.
 *
 * Invariants:
 * 1. The number only grows once there is a block, so a machine that is away never lowers it. The
 *    log enforces this (apply_set_copies), not the caller. Only a recovery of the log lowers it.
 * 2. It grows only when servers of two machines are live. With fewer, no block could be begun
 *    afterwards. */
#include "chassis/event.h"
#include "master_int.h"

enum { CHANGE_MS = 5000 };

/* Counts the machines of all servers there ever were, or of the live ones. 2 stands for more. */
static int machines(const struct blk__master *master, bool live)
{
    const char *first = NULL;
    for (const struct blk__server *s = master->state.servers; s; s = s->hh.next) {
        if (live && blk__reports_health(&master->reports, s->id, ch_now(master->env)) != BLK_LIVE)
            continue;
        if (first && strcmp(first, s->machine) != 0)
            return 2;
        first = s->machine;
    }
    return first ? 1 : 0;
}

struct base_status blk__master_copies_follow(struct blk__master *master)
{
    uint32_t now = master->state.replicas,
             wanted =
                 blk__copies_wanted(now, master->options.one_machine, master->state.next_block > 1,
                                    machines(master, false), machines(master, true));
    BLK_PB(SetCopies) set = STRATA__BLOCKSTORE__V1__SET_COPIES__INIT;
    if (wanted == now)
        return BASE_STATUS_OK;
    set.replicas = wanted;
    set.quorum = wanted / 2 + 1;
    struct base_status status =
        blk__master_propose(master, BLK_COMMAND(SET_COPIES, set_copies, &set),
                            ch_in(master->env, CHANGE_MS * CH_MS), NULL);
    if (!base_failed(status))
        ch_event(master->env, CH_LOG_INFO, "%u replica%s of each block from now on", wanted,
                 wanted == 1 ? "" : "s");
    return base_status_wrap(status, "%u replicas of each block", wanted);
}
