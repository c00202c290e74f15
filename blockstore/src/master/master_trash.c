/* master_trash.c: frees the blocks of deleted files.
 *
 * A file is mostly deleted because a newer one has its data. A machine that lags may lack the newer
 * one, and a recovery from that machine then needs the old one. So the files that existed when a
 * lag began stay until it ends. That takes at most as much space as the data had then. */
#include <sys/param.h>

#include "chassis/clock.h"
#include "chassis/version.h"
#include "master_int.h"

enum {
    PURGE_BLOCKS = 1000,
    PURGES_A_TICK = 100,
    LAG_END_S = 3, /* a server that returns needs some heartbeats to tell what it lacks */
    RESERVES_FREE = 2
};

static bool a_member_lags(struct blk__master *master)
{
    struct con_log_view view;
    bool lags = false;
    con_log_look(master->log, &view);
    for (size_t i = 0; i < view.count; i++)
        lags |= !view.members[i].self && view.members[i].match < master->lag.commit;
    master->lag.commit = view.commit;
    return lags;
}

static bool a_replica_lags(const struct blk__master *master)
{
    ch_time now = ch_now(master->env);
    const struct blk__block *block;
    if (master->state.replicas == 1 || HASH_COUNT(master->state.servers) <= master->state.quorum)
        return false; /* each write has waited for all */
    for (const struct blk__server *s = master->state.servers; s; s = s->hh.next)
        if (s->block_count > 0 && blk__reports_silent(&master->reports, s->id, now) &&
            blk__reports_health(&master->reports, s->id, now) != BLK_DEAD)
            return true;
    for (uint64_t id = 0; (block = blk__ids_from(&master->state.growing, &id)); id++)
        if (blk__is_narrow(block) && block->file->name_count > 0)
            return true;
    return blk__upkeep_totals(&master->upkeep).bytes_at_risk > 0;
}

/* A disk is about to be full, or a drain waits for the unsealed blocks of deleted files. */
static bool is_space_needed(const struct blk__master *master)
{
    for (const struct blk__server *s = master->state.servers; s; s = s->hh.next) {
        const struct blk__heard *heard = blk__reports_find(&master->reports, s->id);
        bool live = blk__reports_health(&master->reports, s->id, ch_now(master->env)) == BLK_LIVE;
        if ((live && heard->bytes_free < RESERVES_FREE * heard->bytes_reserve) ||
            (s->block_count > 0 && blk__master_mode(master, s) == BLK_MACHINE_LEAVING))
            return true;
    }
    return false;
}

/* Files below the returned id stay for a lag. */
static uint64_t held_below(struct blk__master *master)
{
    if (a_member_lags(master) || a_replica_lags(master)) {
        if (!master->lag.next_file)
            master->lag.next_file = master->state.next_file;
        master->lag.until = ch_in(master->env, LAG_END_S * CH_S);
    } else if (ch_now(master->env) >= master->lag.until) {
        master->lag.next_file = 0;
    }
    return ch_cell_level(master->env) >= 5 && !is_space_needed(master) ? master->lag.next_file : 0;
}

static CH_WAITS void purge(struct blk__master *master, ch_time age, uint64_t from_file)
{
    BLK_PB(PurgeFiles) files = STRATA__BLOCKSTORE__V1__PURGE_FILES__INIT;
    files.from_file = from_file;
    for (size_t i = 0; i < PURGES_A_TICK; i++) {
        files.before_us = ch_expiry_us(master->env) - age / CH_US;
        if (!blk__state_trash_due(&master->state, PURGE_BLOCKS, from_file, &files.before_us) ||
            base_status_drop(blk__master_propose(master, BLK_COMMAND(PURGE, purge, &files),
                                                 CH_NEVER, NULL)) != BASE_OK)
            return;
    }
}

void blk__master_purge(struct blk__master *master)
{
    const struct blk__master_options *options = &master->options;
    uint64_t held = held_below(master);
    purge(master, options->trash_keep, held);
    if (held)
        purge(master, MAX(options->trash_keep, options->trash_keep_lagging), 0);
}
