/* reports.c: what blockservers have told the leading master. See reports.h. */
#include "reports.h"

#include <stdlib.h>

enum { SILENT_MS = 1500, REPORTER_MS = 500, ABSENT_BEATS = 2 };

static void heard_free(struct blk__reports *reports, struct blk__heard *heard)
{
    blk__reports_forget(reports, heard);
    HASH_DEL(reports->servers, heard);
    free(heard);
}

void blk__reports_free(struct blk__reports *reports)
{
    struct blk__heard *heard, *next;
    HASH_ITER(hh, reports->servers, heard, next)
    heard_free(reports, heard);
}

struct blk__heard *blk__reports_find(const struct blk__reports *reports, uint64_t server)
{
    struct blk__heard *heard;
    HASH_FIND_BYHASHVALUE(hh, reports->servers, &server, sizeof server, (unsigned)server, heard);
    return heard;
}

void blk__reports_forget(struct blk__reports *reports, struct blk__heard *heard)
{
    blk__ids_clear(&heard->reports, free);
    blk__ids_clear(&heard->due, NULL);
    heard->valid_from = heard->round = ++reports->round;
    heard->full = false;
    heard->want_full = true;
    heard->part = 0;
}

/* ---- replicas ---- */

static void keep(struct blk__heard *heard, uint64_t id, struct blk__report report)
{
    struct blk__report *kept = base_realloc(blk__ids_get(&heard->reports, id), sizeof *kept);
    *kept = report;
    blk__ids_put(&heard->reports, id, kept);
    blk__ids_add(&heard->due, id);
}

static void drop(struct blk__heard *heard, uint64_t id)
{
    free(blk__ids_take(&heard->reports, id));
}

static bool confirms(const struct blk__report *report, const struct blk__block *block,
                     const struct blk__block_replica *replica)
{
    return block->sealed && report->sealed && !report->bad && report->length == block->length &&
           report->short_of != block->length && report->generation == replica->generation;
}

void blk__heard_gone(struct blk__heard *heard, uint64_t id, struct blk__block *block)
{
    int at = block ? blk__replica_of(block, heard->server) : -1;
    if (at >= 0)
        block->replicas[at].confirmed = 0;
    drop(heard, id);
}

void blk__heard_replica(struct blk__heard *heard, const BLK_PB(ReplicaReport) * in,
                        struct blk__block *block)
{
    struct blk__report report = { .length = in->length,
                                  .generation = in->generation,
                                  .short_of = in->short_of,
                                  .round = heard->round,
                                  .sealed = in->sealed,
                                  .bad = in->bad };
    int at = block ? blk__replica_of(block, heard->server) : -1;
    blk__heard_gone(heard, in->block, block);
    if (at >= 0 && confirms(&report, block, &block->replicas[at]))
        block->replicas[at].confirmed = heard->round;
    else if (in->block < UINT64_MAX) /* a walk over the reports could not pass that id */
        keep(heard, in->block, report);
}

void blk__heard_unlisted(struct blk__heard *heard, const struct blk__block *block,
                         const struct blk__block_replica *replica)
{
    const struct blk__report *report = blk__ids_get(&heard->reports, block->id);
    if (replica->confirmed >= heard->valid_from)
        keep(heard, block->id,
             (struct blk__report){ .length = block->length,
                                   .generation = replica->generation,
                                   .round = replica->confirmed,
                                   .sealed = true });
    else if (report && report->missing_at)
        drop(heard, block->id);
    else if (report)
        blk__ids_add(&heard->due, block->id);
}

enum blk__standing blk__heard_standing(struct blk__heard *heard, const struct blk__block *block,
                                       struct blk__block_replica *replica)
{
    if (!heard->full)
        return BLK_WAIT;
    if (replica->confirmed >= heard->valid_from)
        return BLK_GOOD;
    const struct blk__report *report = blk__ids_get(&heard->reports, block->id);
    if (!report) {
        keep(heard, block->id, (struct blk__report){ .missing_at = heard->beats + ABSENT_BEATS });
        return BLK_WAIT;
    }
    if (report->missing_at)
        return heard->beats < report->missing_at ? BLK_WAIT : BLK_BROKEN;
    if (confirms(report, block, replica)) { /* the report came before the command */
        replica->confirmed = report->round;
        drop(heard, block->id);
        return BLK_GOOD;
    }
    /* A copy that was never listed has replaced the replica. It may be the last source. */
    if (report->generation > replica->generation)
        return BLK_BROKEN;
    if (report->generation == replica->generation &&
        (report->bad || report->sealed || report->short_of == block->length))
        return BLK_BROKEN;
    blk__ids_add(&heard->due, block->id);
    return BLK_WAIT;
}

/* ---- heartbeats ---- */

/* A full report counts only when all its parts came here. An earlier leader may have got the first
 * ones. A part may come twice. */
static void follow_parts(struct blk__reports *reports, struct blk__heard *heard,
                         const BLK_PB(HeartbeatRequest) * in)
{
    uint32_t part = in->part;
    if (in->full && part == 1) {
        heard->round = ++reports->round;
        heard->want_full = false;
        heard->part = 1;
    } else if (in->full && (part == heard->part || part == heard->part + 1)) {
        heard->part = part;
    } else if (in->full || heard->part) {
        heard->want_full = true;
        heard->part = 0;
    }
}

struct blk__heard *blk__reports_begin(struct blk__reports *reports, ch_time now,
                                      const BLK_PB(HeartbeatRequest) * in)
{
    struct blk__heard *heard = blk__reports_find(reports, in->server);
    if (!heard) {
        heard = base_calloc(1, sizeof *heard);
        heard->server = in->server;
        HASH_ADD_BYHASHVALUE(hh, reports->servers, server, sizeof heard->server,
                             (unsigned)heard->server, heard);
        blk__reports_forget(reports, heard);
    }
    heard->at = now;
    heard->bytes_free = in->bytes_free;
    heard->bytes_total = in->bytes_total;
    heard->bytes_reserve = in->bytes_reserve;
    heard->streams = in->streams;
    heard->disk_failed = in->disk_failed;
    follow_parts(reports, heard, in);
    return heard;
}

void blk__heard_end(struct blk__heard *heard, const BLK_PB(HeartbeatRequest) * in)
{
    const struct blk__report *report;
    heard->beats += !in->more;
    if (in->more || heard->part == 0)
        return;
    heard->part = 0;
    heard->full = true;
    heard->valid_from = heard->round;
    for (uint64_t id = 0; (report = blk__ids_from(&heard->reports, &id)); id++)
        if (report->round < heard->valid_from && !report->missing_at)
            drop(heard, id);
}

bool blk__reports_admit(struct blk__reports *reports, ch_time now,
                        const BLK_PB(HeartbeatRequest) * in)
{
    struct blk__reporter *seat = NULL;
    for (size_t i = 0; i < BLK_REPORTERS_MAX; i++)
        if (reports->reporters[i].server == in->server ||
            (!seat && reports->reporters[i].until <= now))
            seat = &reports->reporters[i];
    if (seat)
        *seat = (struct blk__reporter){ in->server, in->more ? now + REPORTER_MS * CH_MS : 0 };
    return seat || !in->more;
}

/* ---- servers ---- */

enum blk__health blk__reports_health(const struct blk__reports *reports, uint64_t server,
                                     ch_time now)
{
    const struct blk__heard *heard = blk__reports_find(reports, server);
    if (heard && heard->disk_failed)
        return BLK_DEAD;
    if (heard && now - heard->at < reports->dead_after)
        return BLK_LIVE;
    return heard || now - reports->since >= reports->dead_after ? BLK_DEAD : BLK_UNHEARD;
}

bool blk__heard_is_full(const struct blk__heard *heard)
{
    return heard->bytes_free < heard->bytes_reserve;
}

bool blk__reports_silent(const struct blk__reports *reports, uint64_t server, ch_time now)
{
    const struct blk__heard *heard = blk__reports_find(reports, server);
    return now - (heard ? heard->at : reports->since) > SILENT_MS * CH_MS;
}
