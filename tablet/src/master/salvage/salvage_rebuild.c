/* salvage_rebuild.c: makes a new tablet for rows whose record does not fit the files (ADR 0039).
 *
 * 1. The *base* is the newest version of a record of these rows whose files have all survived. It
 *    may be of the tablet before a split or a merge. Numbers only grow within a row, so it has the
 *    rows exactly as they were at its flushed_seq.
 * 2. The records that follow the base go into a new redo file. The rows are exact as far as these
 *    leave no gap.
 * 3. If there is a gap, the range is damaged. It also gets the files and records behind the gap. */
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "client/rowset.h"
#include "log/record_file.h"
#include "salvage_int.h"
#include "sstable/change.h"

typedef Strata__Tablet__V1__RangeDeletion range_deletion;

struct rebuild {
    struct tab_salvage *s;
    const tablet_meta *old;
    struct base_arena *arena;
    tablet_meta *meta;            /* the new record */
    const char *directory;        /* of the backup that it is a part of; NULL: it is a tablet */
    uint64_t seq_max;             /* of the writes that it may have */
    const tablet_meta **versions; /* with any of its rows, the newest first */
    size_t version_count;
    uint64_t *tablets; /* their ids */
    size_t tablet_count;
    struct tab_runs runs;
    uint64_t exact_seq, last_seq; /* before the first gap, and the greatest that was given out */
    uint64_t replay_after;
    bool lost_history, lost_current; /* entries of history files (ADR 0050), and other writes */
    struct tab_record_file redo;
};

/* Cuts the span to the new tablet's rows. False: nothing is left. */
static bool clip(const struct rebuild *r, struct tab_span *span)
{
    return tab_span_clip(span, ch_bytes_of(r->meta->start), ch_bytes_of(r->meta->end));
}

static struct tab_span span_of(const tablet_meta *meta)
{
    return (struct tab_span){ ch_bytes_of(meta->start), ch_bytes_of(meta->end) };
}

static bool rows_of(struct rebuild *r, const sstable_meta *file, struct tab_span *span)
{
    *span = (struct tab_span){ ch_bytes_of(file->first_row) };
    if (file->last_row.len)
        span->end = tab_key_after(r->arena, ch_bytes_of(file->last_row));
    return clip(r, span);
}

/* ---- the base ---- */

static int newest_first(const void *a, const void *b)
{
    const tablet_meta *x = *(const tablet_meta *const *)a, *y = *(const tablet_meta *const *)b;
    if (x->flushed_seq != y->flushed_seq)
        return x->flushed_seq > y->flushed_seq ? -1 : 1;
    return (x->n_files > y->n_files) - (x->n_files < y->n_files);
}

static void list_versions(struct rebuild *r)
{
    const struct tab_salvage *s = r->s;
    for (size_t i = 0; i <= s->history_count; i++) {
        const tablet_meta *version = i < s->history_count ? s->history[i] : r->old;
        struct tab_span span = span_of(version);
        if (version->table != r->old->table || version->flushed_seq > r->seq_max || !clip(r, &span))
            continue;
        BASE_GROW(r->arena, r->versions, r->version_count);
        r->versions[r->version_count++] = version;
    }
    if (r->version_count)
        qsort(r->versions, r->version_count, sizeof(const tablet_meta *), newest_first);
}

static void add_ranges(struct rebuild *r, const tablet_meta *from, uint64_t after_seq)
{
    for (size_t i = 0; i < from->n_ranges && r->meta->n_ranges < TAB_RANGES_MAX; i++)
        if (from->ranges[i]->seq > after_seq && from->ranges[i]->seq <= r->seq_max)
            r->meta->ranges[r->meta->n_ranges++] = from->ranges[i];
}

/* Gives the new record the version's files, or none if one of them is lost. */
static CH_WAITS struct base_status take_files(struct rebuild *r, const tablet_meta *version,
                                              bool *whole)
{
    tablet_meta *meta = r->meta;
    struct tab_span span;
    *whole = version->n_files <= TAB_FILES_MAX;
    for (size_t i = 0; i < version->n_files && *whole; i++) {
        if (!rows_of(r, version->files[i], &span) ||
            (r->directory && version->files[i]->group == TAB_CHANGES))
            continue;
        BASE_TRY(tab__find_file(r->s, version->files[i], r->arena, &meta->files[meta->n_files]));
        *whole = meta->files[meta->n_files++] != NULL;
    }
    if (!*whole)
        meta->n_files = 0;
    return BASE_STATUS_OK;
}

/* The new tablet ends where its base does, or where the rows have a newer one. */
static CH_WAITS struct base_status choose_base(struct rebuild *r)
{
    tablet_meta *meta = r->meta;
    for (size_t i = 0; i < r->version_count; i++) {
        struct tab_span span = span_of(r->versions[i]);
        bool whole = false;
        if (clip(r, &span))
            BASE_TRY(take_files(r, r->versions[i], &whole));
        if (whole && base_bytes_eq(span.start, ch_bytes_of(meta->start))) {
            meta->end = ch_data_of(span.end);
            meta->flushed_seq = r->versions[i]->flushed_seq;
            add_ranges(r, r->versions[i], 0);
            break;
        }
        if (whole)
            meta->end = ch_data_of(span.start);
        meta->n_files = 0;
    }
    return BASE_STATUS_OK;
}

/* ---- the records that follow it ---- */

static bool has_tablet(const struct rebuild *r, uint64_t tablet)
{
    for (size_t i = 0; i < r->tablet_count; i++)
        if (r->tablets[i] == tablet)
            return true;
    return false;
}

/* Adds the runs of the tablets that had all rows of the new one, or of those that had some. */
static void add_runs(struct rebuild *r, bool all_rows)
{
    for (size_t i = 0; i < r->version_count; i++) {
        const tablet_meta *version = r->versions[i];
        struct tab_span span = span_of(version), own = span_of(r->meta);
        if (!clip(r, &span))
            continue;
        r->last_seq = MAX(r->last_seq, version->flushed_seq);
        r->meta->changes_us = MAX(r->meta->changes_us, version->changes_us);
        if (has_tablet(r, version->id) ||
            all_rows != (base_bytes_eq(span.start, own.start) && base_bytes_eq(span.end, own.end)))
            continue;
        BASE_GROW(r->arena, r->tablets, r->tablet_count);
        r->tablets[r->tablet_count++] = version->id;
        tab__runs_of(r->s, version->id, &r->runs);
    }
}

/* The halves of a split use the same numbers, so their records cannot show that there is no gap. */
static void find_runs(struct rebuild *r)
{
    r->replay_after = r->meta->flushed_seq;
    add_runs(r, true);
    r->exact_seq = tab__runs_reach(&r->runs, r->meta->flushed_seq);
    add_runs(r, false);
    for (size_t i = 0; i < r->runs.count; i++)
        r->last_seq = MAX(r->last_seq, r->runs.all[i].last);
}

/* An entry that is there twice is read once. But a file may have the sum of an aggregate's parts,
 * which must not meet those parts again. */
static bool has_aggregates(const struct rebuild *r, const sstable_meta *file)
{
    const Strata__Tablet__V1__TableMeta *table = r->s->table;
    for (size_t i = 0; table && i < table->n_families; i++)
        for (size_t k = 0; table->families[i]->aggregate && k < file->n_families; k++)
            if (file->families[k] == table->families[i]->id)
                return true;
    return false;
}

/* Rows of other tablets may come along. Reads do not reach them, and the flush drops them. */
static CH_WAITS struct base_status copy_record(void *self, const struct tab_record *record)
{
    struct rebuild *r = self;
    struct tab_record copy = *record;
    if (record->kind == TAB_RECORD_FLUSHED || record->seq <= r->replay_after ||
        !has_tablet(r, record->tablet))
        return BASE_STATUS_OK;
    copy.tablet = r->meta->id;
    r->redo.deadline = tab__salvage_deadline(r->s);
    return tab_record_file_add(&r->redo, &copy);
}

/* ---- what lies behind a gap ---- */

static bool is_history(const sstable_meta *file)
{
    return file->marks && file->marks->history;
}

static void note_loss(struct rebuild *r, const sstable_meta *file)
{
    *(is_history(file) ? &r->lost_history : &r->lost_current) = true;
}

static CH_WAITS struct base_status note_lost(struct rebuild *r, const sstable_meta *file,
                                             struct tab_span rows)
{
    return tab__salvage_damage(
        r->s, rows.start, rows.end,
        base_arena_printf(r->arena, "the file %.*s is lost", BASE_FMT(ch_bytes_of(file->path))));
}

/* Adds the old record's files that have later writes, and records the damage. */
static CH_WAITS struct base_status add_later_files(struct rebuild *r)
{
    tablet_meta *meta = r->meta;
    struct tab_span rows, all = span_of(meta);
    /* Nothing older comes back, and the log is whole. So only the rows of lost files suffer. */
    bool files_explain =
        r->exact_seq == 0 && tab__runs_reach(&r->runs, r->old->flushed_seq) >= r->last_seq;
    const sstable_meta *lost = NULL;
    for (size_t i = 0; i < r->old->n_files; i++) {
        sstable_meta *file = r->old->files[i], *found;
        if (file->seq_max <= r->exact_seq || !rows_of(r, file, &rows))
            continue;
        BASE_TRY(tab__find_file(r->s, file, r->arena, &found));
        bool sums = has_aggregates(r, file);
        if (found && meta->n_files < TAB_FILES_MAX && !(sums && r->exact_seq > 0)) {
            meta->files[meta->n_files++] = found;
            r->replay_after = MAX(r->replay_after, sums ? file->seq_max : 0);
            continue;
        }
        lost = file;
        note_loss(r, file);
        if (files_explain)
            BASE_TRY(note_lost(r, file, rows));
    }
    add_ranges(r, r->old, r->exact_seq);
    r->lost_current |= !files_explain;
    if (files_explain)
        return BASE_STATUS_OK;
    return lost ? note_lost(r, lost, all)
                : tab__salvage_damage(r->s, all.start, all.end, TAB_LOG_LOST);
}

/* ---- the new tablet ---- */

static CH_WAITS struct base_status replace_corrupt(struct rebuild *r, sstable_meta *file,
                                                   const char *path)
{
    const sstable_meta old = *file;
    struct tab_span rows;
    BASE_TRY(tab__copy_readable(r->s, file, path));
    file->marks = old.marks;
    if (file->entries < old.entries) /* a single wrong byte is corrected */
        note_loss(r, file);
    if (!rows_of(r, &old, &rows))
        return BASE_STATUS_OK;
    return tab__salvage_damage(r->s, rows.start, rows.end,
                               base_arena_printf(r->arena,
                                                 "the file %.*s is corrupt; %" PRIu64
                                                 " of its %" PRIu64 " entries could be read",
                                                 BASE_FMT(ch_bytes_of(old.path)), file->entries,
                                                 old.entries));
}

/* No other tablet may have the same name for a file. */
static CH_WAITS struct base_status link_files(struct rebuild *r, const char *name)
{
    size_t count = 0;
    for (size_t i = 0; i < r->meta->n_files; i++) {
        sstable_meta *file = r->meta->files[i];
        const char *path =
            base_arena_printf(r->arena, "%s%s-%zu", r->directory ?: "/tablet/sst/", name, i);
        bool readable;
        BASE_TRY(tab__is_readable(r->s, file, &readable));
        BASE_TRY(readable ? blk_link(r->s->master->blk,
                                     base_bytes_cstr(r->arena, ch_bytes_of(file->path)), path,
                                     tab__salvage_deadline(r->s))
                          : replace_corrupt(r, file, path));
        file->path = ch_data_str(path);
        if (readable || file->entries > 0)
            r->meta->files[count++] = file;
    }
    r->meta->n_files = count;
    return BASE_STATUS_OK;
}

/* Marks are true only of a whole set of files. With them, reads would hide a version whose
 * successor is lost, and a later merge would bring it back, after the range has been repaired. */
static void forget_marks(tablet_meta *meta)
{
    for (size_t i = 0; i < meta->n_files; i++) {
        sstable_meta *file = meta->files[i];
        if (is_history(file))
            file->group = 0;
        file->marks = NULL;
    }
}

/* A lost tombstone would bring back its row from another history file. Without any of them, only
 * reads in the past suffer. */
static CH_WAITS struct base_status drop_history(struct rebuild *r)
{
    size_t count = 0;
    for (size_t i = 0; i < r->meta->n_files; i++) {
        sstable_meta *file = r->meta->files[i];
        struct tab_span rows;
        if (!is_history(file))
            r->meta->files[count++] = file;
        else if (rows_of(r, file, &rows))
            BASE_TRY(tab__salvage_damage(r->s, rows.start, rows.end, "old versions are lost"));
    }
    r->meta->n_files = count;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status write_redo(struct rebuild *r, const char *name)
{
    struct tab_master *master = r->s->master;
    tablet_meta *meta = r->meta;
    /* With this empty record, new writes get numbers that no lost or kept one has. */
    struct tab_record last = { meta->id, r->last_seq + 1, TAB_RECORD_ENTRIES };
    r->redo = (struct tab_record_file){ master->env, master->blk,
                                        base_arena_printf(r->arena, TAB_REDO_PREFIX "%s", name),
                                        tab__salvage_deadline(r->s) };
    meta->redo = BASE_NEW(r->arena, ProtobufCBinaryData);
    meta->redo[meta->n_redo++] = ch_data_str(r->redo.path);
    struct base_status status = tab_record_file_add(&r->redo, &last);
    if (!base_failed(status))
        status = tab__runs_read(r->s, &r->runs, r->replay_after, copy_record, r);
    r->redo.deadline = tab__salvage_deadline(r->s);
    return tab_record_file_end(&r->redo, status);
}

static CH_WAITS struct base_status rebuild(struct rebuild *r)
{
    struct tab_master *master = r->s->master;
    /* The sweep takes a server without a name for a dead one. */
    const char *name = base_arena_printf(r->arena, "@0/%" PRIu64 "-%" PRIu64,
                                         ch_lock_epoch(master->lock), ++master->attempts);
    BASE_TRY(tab__history_read(r->s));
    list_versions(r);
    BASE_TRY(choose_base(r));
    if (r->directory) {
        r->exact_seq = r->meta->flushed_seq;
        r->last_seq = r->old->flushed_seq;
    } else {
        find_runs(r);
    }
    if (r->exact_seq < r->last_seq)
        BASE_TRY(add_later_files(r));
    BASE_TRY(link_files(r, name));
    if (r->lost_current)
        forget_marks(r->meta);
    else if (r->lost_history)
        BASE_TRY(drop_history(r));
    if (!r->directory)
        return write_redo(r, name);
    r->meta->borrowed = r->meta->n_files > 0;
    r->meta->flushed_seq = MAX(r->exact_seq, r->last_seq);
    for (size_t i = 0; i < r->meta->n_ranges; i++) /* none may cover a write after the restore */
        r->meta->flushed_seq = MAX(r->meta->flushed_seq, r->meta->ranges[i]->seq);
    return BASE_STATUS_OK;
}

struct base_status tab__rebuild_part(struct tab_salvage *s, const tablet_meta *part,
                                     struct base_bytes start, const char *directory,
                                     struct base_arena *arena, tablet_meta **rebuilt)
{
    struct rebuild r = {
        s,         part,
        arena,     CH_MESSAGE(arena, tablet_meta, strata__tablet__v1__tablet_meta),
        directory, directory && part->flushed_seq ? part->flushed_seq : UINT64_MAX
    };
    r.meta->id = s->step == TAB_SALVAGE_ROOT ? part->id : ch_random(s->master->env) | 1;
    r.meta->table = part->table;
    r.meta->start = ch_data_of(start);
    r.meta->end = part->end;
    r.meta->files = BASE_NEW_ARRAY(arena, sstable_meta *, TAB_FILES_MAX);
    r.meta->ranges = BASE_NEW_ARRAY(arena, range_deletion *, TAB_RANGES_MAX);
    struct base_status status = rebuild(&r);
    free(r.runs.all);
    *rebuilt = r.meta;
    return status;
}

struct base_status tab__rebuild(struct tab_salvage *s, const tablet_meta *meta,
                                struct base_bytes start, struct base_arena *arena,
                                tablet_meta **rebuilt)
{
    return tab__rebuild_part(s, meta, start, NULL, arena, rebuilt);
}
