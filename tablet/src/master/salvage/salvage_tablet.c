/* salvage_tablet.c: compares one tablet's record with its files and with the logs.
 *
 * A tablet numbers its writes without gaps. So it is whole if its files are there, and the records
 * that follow them leave no gap, up to the end of a log without holes. */
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "client/rowset.h"
#include "log/log_format.h"
#include "salvage_int.h"

typedef Strata__Tablet__V1__SstableMeta sstable_meta;

struct exam {
    struct tab_salvage *s;
    const char *table;
    tablet_meta *meta;
    struct base_arena *arena;
    struct tab_runs runs;
    bool replay; /* the sorted log of its server may lack records that it needs */
};

static CH_WAITS struct base_status damage_all(struct exam *e, const char *cause)
{
    e->replay = true;
    return tab__salvage_damage(e->s, e->table, ch_bytes_of(e->meta->start),
                               ch_bytes_of(e->meta->end), cause);
}

void tab__unproven(struct tab_salvage *s, const char *table, const tablet_meta *meta,
                   struct base_bytes server)
{
    BASE_GROW(&s->arena, s->unproven, s->unproven_count);
    s->unproven[s->unproven_count++] = (struct tab_unproven){
        base_arena_strdup(&s->arena, table), base_bytes_dup(&s->arena, ch_bytes_of(meta->start)),
        base_bytes_dup(&s->arena, ch_bytes_of(meta->end)), base_bytes_cstr(&s->arena, server)
    };
}

/* ---- redo files ---- */

static CH_WAITS struct base_status check_redo(struct exam *e)
{
    tablet_meta *meta = e->meta;
    size_t count = meta->n_redo;
    meta->n_redo = 0;
    for (size_t i = 0; i < count; i++) {
        struct base_status status =
            tab__read_redo(e->s, ch_bytes_of(meta->redo[i]), meta->id, &e->runs);
        if (status.code != BASE_NOT_FOUND && status.code != BASE_DATA_LOSS) {
            BASE_TRY(status);
            meta->redo[meta->n_redo++] = meta->redo[i];
            continue;
        }
        base_status_free(&status);
        BASE_TRY(damage_all(e, "the log of an earlier tabletserver is lost"));
    }
    return BASE_STATUS_OK;
}

/* Gives the tablet each segment that has records beyond its files, as a redo file of its own. */
static CH_WAITS struct base_status link_segments(struct exam *e)
{
    struct tab_salvage *s = e->s;
    tablet_meta *meta = e->meta;
    bool *linked = BASE_NEW_ARRAY(e->arena, bool, s->segment_count);
    ProtobufCBinaryData *redo =
        BASE_NEW_ARRAY(e->arena, ProtobufCBinaryData, meta->n_redo + s->segment_count);
    for (size_t i = 0; i < meta->n_redo; i++)
        redo[i] = meta->redo[i];
    meta->redo = redo;
    for (size_t i = 0; i < e->runs.count; i++) {
        const struct tab_run *run = &e->runs.all[i];
        if (run->flushed || run->last <= meta->flushed_seq || run->segment == SIZE_MAX ||
            linked[run->segment])
            continue;
        const struct tab_segment *segment = &s->segments[run->segment];
        const char *path = base_arena_printf(
            e->arena, TAB_REDO_PREFIX "%s/%" PRIu64 "-%" PRIx64 "%s", segment->server,
            ch_lock_epoch(s->master->lock), meta->id, strrchr(segment->path, '/'));
        BASE_TRY(base_status_unless(
            blk_link(s->master->blk, segment->path, path, tab__salvage_deadline(s)),
            BASE_ALREADY_EXISTS));
        redo[meta->n_redo++] = ch_data_str(path);
        linked[run->segment] = true;
    }
    return BASE_STATUS_OK;
}

/* ---- SSTables ---- */

static CH_WAITS struct base_status look_at_file(struct exam *e, const sstable_meta *file,
                                                bool *whole)
{
    const char *path = base_bytes_cstr(e->arena, ch_bytes_of(file->path));
    struct blk_client *blk = e->s->master->blk;
    struct blk_stat stat = { 0 };
    BASE_TRY(base_status_unless(blk_stat(blk, path, tab__salvage_deadline(e->s), e->arena, &stat),
                                BASE_NOT_FOUND));
    *whole = stat.length == file->length;
    return *whole && !stat.sealed
               ? blk_seal(blk, path, 0, tab__salvage_deadline(e->s), &stat.length)
               : BASE_STATUS_OK;
}

static CH_WAITS struct base_status damage_rows(struct exam *e, const sstable_meta *file)
{
    const char *cause =
        base_arena_printf(e->arena, "the file %.*s is lost", BASE_FMT(ch_bytes_of(file->path)));
    uint8_t *after = BASE_NEW_ARRAY(e->arena, uint8_t, file->last_row.len + 1);
    if (file->last_row.len == 0)
        return damage_all(e, cause);
    memcpy(after, file->last_row.data, file->last_row.len);
    struct tab_span span = { ch_bytes_of(file->first_row),
                             base_bytes(after, file->last_row.len + 1) };
    if (!tab_span_clip(&span, ch_bytes_of(e->meta->start), ch_bytes_of(e->meta->end)))
        return BASE_STATUS_OK;
    return tab__salvage_damage(e->s, e->table, span.start, span.end, cause);
}

/* The newest files are the likeliest to be lost, and the logs may still have all their records. */
static CH_WAITS struct base_status check_files(struct exam *e)
{
    tablet_meta *meta = e->meta;
    sstable_meta **lost = BASE_NEW_ARRAY(e->arena, sstable_meta *, meta->n_files);
    size_t count = meta->n_files, lost_count = 0;
    uint64_t kept_seq = 0, lost_seq = UINT64_MAX;
    meta->n_files = 0;
    for (size_t i = 0; i < count; i++) {
        sstable_meta *file = meta->files[i];
        bool whole;
        BASE_TRY(look_at_file(e, file, &whole));
        if (whole) {
            meta->files[meta->n_files++] = file;
            kept_seq = MAX(kept_seq, file->seq_max);
        } else {
            lost[lost_count++] = file;
            lost_seq = MIN(lost_seq, file->seq_min);
        }
    }
    /* Replay must reach flushed_seq again, or new writes would get numbers that are in use. */
    uint64_t from = MAX(kept_seq, lost_seq - 1);
    if (lost_count > 0 && !meta->borrowed && from < meta->flushed_seq &&
        tab__runs_reach(&e->runs, from) >= meta->flushed_seq) {
        meta->flushed_seq = from;
        e->replay = true;
    }
    for (size_t i = 0; i < lost_count; i++)
        if (lost[i]->seq_min <= meta->flushed_seq || meta->borrowed)
            BASE_TRY(damage_rows(e, lost[i]));
    return BASE_STATUS_OK;
}

/* ---- logs ---- */

static CH_WAITS struct base_status check_logs(struct exam *e)
{
    const struct tab_salvage *s = e->s;
    struct base_bytes server = ch_bytes_of(e->meta->server);
    uint64_t flushed = e->meta->flushed_seq, reach = tab__runs_reach(&e->runs, flushed);
    bool has_log = false, proven = false, hole = false, gap = false;
    for (size_t i = 0; i < s->segment_count; i++) {
        bool own = base_bytes_eq_str(server, s->segments[i].server);
        has_log |= own;
        proven |= own && s->segments[i].first;
        hole |= own && s->segments[i].after_hole;
    }
    for (const struct tab_run *run = e->runs.all; run < e->runs.all + e->runs.count; run++) {
        if (run->last <= flushed)
            continue;
        gap |= run->last > reach;
        if (run->segment == SIZE_MAX)
            continue;
        proven |= !run->flushed;
        /* The record is old: the tablet was flushed or has moved since. */
        e->replay |= run->flushed || !base_bytes_eq_str(server, s->segments[run->segment].server);
    }
    if (hole || gap)
        return damage_all(e, "a part of its commit log is lost");
    if (!proven)
        tab__unproven(e->s, e->table, e->meta, has_log ? server : BASE_BYTES_EMPTY);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status examine(struct exam *e)
{
    tab__runs_of(e->s, e->meta->id, &e->runs);
    BASE_TRY(check_redo(e));
    BASE_TRY(check_files(e));
    BASE_TRY(check_logs(e));
    return e->replay ? link_segments(e) : BASE_STATUS_OK;
}

struct base_status tab__salvage_tablet(struct tab_salvage *s, const char *table, tablet_meta *meta,
                                       struct base_arena *arena)
{
    struct exam e = { s, table, meta, arena };
    struct base_status status = examine(&e);
    free(e.runs.all);
    return status;
}
