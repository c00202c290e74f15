/* master_trash.c: frees the blocks of deleted files.
 *
 * A file is mostly deleted because a newer one has its data. A machine that lags may lack the newer
 * one, and a recovery from that machine then needs the old one. So the files that existed when a
 * lag began stay until it ends. That takes at most as much space as the data had then.
 *
 * A recovery may need any other deleted file too, until a lag would have been noticed, and until
 * the layer above has safely recorded the newer file. `trash_keep` allows for that, but fast writes
 * fill a small disk within that time. So when a disk fills up, GetSpace asks the layer above to
 * hurry, and the files then go after BLK_TRASH_KEEP_MIN_S (docs/internals/adr/0039). */
#include <sys/param.h>

#include "blockstore/blockstore.h"
#include "chassis/clock.h"
#include "chassis/sim.h"
#include "chassis/version.h"
#include "master_int.h"

enum {
    PURGE_BLOCKS = 1000,
    PURGES_A_TICK = 100,
    LAG_END_S = 3,     /* a server that returns needs some heartbeats to tell what it lacks */
    RESERVES_FREE = 2, /* A disk with fewer reserves free is about to be full. */
    RESERVES_FREE_NOTICE = 4, /* The notice comes earlier, so that it has run out by then. */
    COUNT_EVERY_MS = 200,
    /* The space of a purged file shows as free only after some heartbeats. So a sum of the trash
     * counts until the end of the next such period. */
    PERIOD_S = 3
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

static bool a_disk_has_less_than(const struct blk__master *master, uint64_t reserves)
{
    for (const struct blk__server *s = master->state.servers; s; s = s->hh.next) {
        const struct blk__heard *heard = blk__reports_find(&master->reports, s->id);
        bool live = blk__reports_health(&master->reports, s->id, ch_now(master->env)) == BLK_LIVE;
        if (live && heard->bytes_free < reserves * heard->bytes_reserve)
            return true;
    }
    return false;
}

/* A disk is about to be full, or a drain waits for the unsealed blocks of deleted files. */
static bool is_space_needed(const struct blk__master *master)
{
    for (const struct blk__server *s = master->state.servers; s; s = s->hh.next)
        if (s->block_count > 0 && blk__master_mode(master, s) == BLK_MACHINE_LEAVING)
            return true;
    return a_disk_has_less_than(master, RESERVES_FREE);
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
    return is_space_needed(master) ? 0 : master->lag.next_file;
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

/* Begins or ends the notice. Below level 8 there may be tabletservers that do not heed it. */
static void give_notice(struct blk__master *master)
{
    if (ch_cell_level(master->env) < 8 || !a_disk_has_less_than(master, RESERVES_FREE_NOTICE))
        master->early_from = 0;
    else if (!master->early_from)
        master->early_from = ch_in(master->env, BLK_TRASH_KEEP_MIN_S * CH_S);
}

void blk__master_purge(struct blk__master *master)
{
    const struct blk__master_options *options = &master->options;
    uint64_t held = held_below(master);
    bool is_short = a_disk_has_less_than(master, RESERVES_FREE);
    give_notice(master);
    if (is_short) /* What this tick purges must still count until the disks have freed it. */
        blk__master_count_trash(master);
    /* The files from before a lag never go early. Writers wait for them instead. */
    if (is_short && master->early_from && ch_now(master->env) >= master->early_from) {
        ch_sim_probe(master->env, "blockstore trash freed early");
        purge(master, BLK_TRASH_KEEP_MIN_S * CH_S, master->lag.next_file);
    }
    purge(master, options->trash_keep, held);
    if (held)
        purge(master, MAX(options->trash_keep, options->trash_keep_lagging), 0);
}

/* ---- how much of each disk is trash ---- */

/* An unsealed block has no length yet, so it counts as empty. */
static void count_replicas(struct blk__master *master, const struct blk__block *block)
{
    for (size_t i = 0; i < block->replica_count; i++) {
        struct blk__heard *heard = blk__reports_find(&master->reports, block->replicas[i].server);
        if (heard)
            heard->trash.counted += block->length;
    }
}

void blk__master_count_trash(struct blk__master *master)
{
    ch_time now = ch_now(master->env);
    struct blk__file *file = NULL;
    if (now < master->trash_counted_at + COUNT_EVERY_MS * CH_MS)
        return;
    int64_t periods = now / (PERIOD_S * CH_S) - master->trash_counted_at / (PERIOD_S * CH_S);
    master->trash_counted_at = now;
    while ((file = blk__state_trash_next(&master->state, file))) {
        for (size_t i = 0; i < file->block_count; i++) {
            const struct blk__stripe *stripe = file->blocks[i]->stripe;
            count_replicas(master, file->blocks[i]);
            for (size_t part = 0; stripe && part < stripe->count; part++)
                count_replicas(master, &stripe->parts[part]);
        }
    }
    for (struct blk__heard *heard = master->reports.servers; heard; heard = heard->hh.next) {
        if (periods > 0) {
            heard->trash.before = periods == 1 ? heard->trash.most : 0;
            heard->trash.most = 0;
        }
        heard->trash.most = MAX(heard->trash.most, heard->trash.counted);
        heard->trash.counted = 0;
    }
}
