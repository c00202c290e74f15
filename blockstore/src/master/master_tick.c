/* master_tick.c: the leader's work that time brings about: it finds servers dead, and empties the
 * trash. A tick looks at each server, and at no sealed block. */
#include <inttypes.h>

#include "chassis/tick.h"
#include "master_int.h"

void blk__master_tick_soon(struct blk__master *master)
{
    master->soon = true;
    ch_cond_broadcast(&master->tick_soon);
}

void blk__master_look(struct blk__master *master)
{
    ch_time now = ch_now(master->env);
    for (const struct blk__server *s = master->state.servers; s; s = s->hh.next)
        blk__upkeep_server(&master->upkeep, s, blk__master_mode(master, s), now);
    blk__upkeep_tick(&master->upkeep, now);
    blk__upkeep_cool(&master->upkeep, ch_wall_us(master->env), *master->options.cold_after);
    if (!blk__ids_from(&master->state.growing, &master->open_from))
        master->open_from = master->state.next_block;
    blk__master_changed(master);
}

static CH_WAITS void tick(struct blk__master *master)
{
    struct base_status status = blk__master_copies_follow(master);
    if (base_failed(status)) /* the next tick tries again */
        ch_warn(master->env, "%s", base_status_text(&status));
    base_status_free(&status);
    if (master->term == 0)
        return;
    blk__master_look(master);
    uint64_t lost = master->upkeep.totals.by_replicas[0];
    if (lost)
        ch_warn(master->env, "%" PRIu64 " blocks have no good replica on a live server", lost);
    blk__master_purge(master);
}

void blk__tick_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct blk__master *master = arg;
    while (!ch_cancelled()) {
        ch_time next = ch_next_tick(master->env, master->options.repair_every);
        blk__master_tell_disks(master);
        blk__master_forget_lagged(master);
        if (master->term == 0) {
            bool warns = master->lagged_until > ch_now(master->env);
            if (ch_cond_wait(&master->tick_soon, warns ? master->lagged_until : CH_NEVER) ==
                CH_CANCELLED)
                return;
            continue;
        }
        while (ch_now(master->env) < next) {
            if (master->soon && next > ch_in(master->env, master->options.repair_every / 10))
                next = ch_in(master->env, master->options.repair_every / 10);
            master->soon = false;
            if (ch_cond_wait(&master->tick_soon, next) == CH_CANCELLED)
                return;
        }
        if (master->term > 0)
            tick(master);
    }
}
