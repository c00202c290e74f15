/* tablet_read.c: cursors over a tablet's memtables and files: see tablet.h. */
#include <stdlib.h>
#include <sys/param.h>

#include "chassis/clock.h"
#include "chassis/sim.h"
#include "horizons.h"
#include "sstable/bloom.h"
#include "sstable/quantiles.h"
#include "tablet.h"

enum { RANGE_AHEAD_BYTES = 192 << 10 }; /* the first fetch for a range that is read to its end */

/* Such a file cannot change what newer cells a read finds. A file of newer cells could, because a
 * garbage rule counts them. */
static bool has_only_cells_before(const Strata__Tablet__V1__SstableMeta *file, int64_t time_us)
{
    bool before = time_us > 0 && file->n_contents > 0 && file->deletions == 0;
    for (size_t i = 0; before && i < file->n_contents; i++) {
        const Strata__Tablet__V1__FamilyContents *family = file->contents[i];
        before = family->n_newest_us &&
                 tab_quantile(family->newest_us, family->n_newest_us - 1) < time_us;
    }
    return before;
}

static bool has_only_unwanted(const struct tab_sstable *file, const struct tab_read_hint *hint)
{
    size_t unwanted = 0;
    for (size_t u = 0; u < hint->unwanted_count; u++)
        for (size_t i = 0; i < file->meta->n_families; i++)
            unwanted += file->meta->families[i] == hint->unwanted[u];
    return unwanted > 0 && unwanted >= file->meta->n_families;
}

static bool is_wanted(const struct tab_sstable *file, const struct tab_read_hint *hint)
{
    struct ch_env *env = file->shelf->env;
    if (file->meta->group == TAB_CHANGES)
        return false;
    if (has_only_cells_before(file->meta, hint->timestamp_start))
        ch_sim_probe(env, "tablet file skipped by its times");
    else if (hint->end.len && base_bytes_cmp(ch_bytes_of(file->meta->first_row), hint->end) >= 0)
        ch_sim_probe(env, "tablet file skipped by a scan's end");
    else if (has_only_unwanted(file, hint))
        ch_sim_probe(env, "tablet file skipped by its families");
    else
        return true;
    return false;
}

static uint64_t rows_of(const struct tab_view *view)
{
    uint64_t rows = 0;
    for (size_t i = 0; i < view->file_count; i++)
        if (view->files[i]->meta->group != TAB_CHANGES && !tab_is_history(view->files[i]->meta))
            rows += view->files[i]->meta->rows ? view->files[i]->meta->rows
                                               : view->files[i]->meta->entries;
    return rows;
}

/* *skip_us is worked out at the first history file, and is negative until then. */
static bool skips_history(struct tab_cursor *cursor, const struct tab_sstable *file,
                          const struct tab_read_hint *hint, int64_t *skip_us)
{
    if (!hint->prefix.len || !tab_is_history(file->meta))
        return false;
    int64_t last_us = tab_mark_find(file->meta->marks, hint->prefix)->last_death_us;
    if (!last_us)
        return true;
    if (*skip_us < 0)
        *skip_us = tab_view_skip_before(cursor->tablet->view, hint->prefix, hint->dead_before_us);
    bool skips = last_us < *skip_us;
    cursor->skips_history |= skips;
    cursor->floor_us = skips ? cursor->floor_us : 0;
    ch_sim_probe(cursor->tablet->store->env,
                 skips ? "tablet history skipped" : "tablet history read");
    return skips;
}

static int64_t floor_for(const struct tab_tablet *tablet, const struct tab_read_hint *hint)
{
    const Strata__Tablet__V1__Horizon *told =
        hint->prefix.len ? tab_horizon_find(tab_horizons_of(tablet), hint->prefix) : NULL;
    return told && told->floor_us <= hint->dead_before_us ? told->floor_us : 0;
}

/* ---- Scans share the ranges that they have found empty (engine/empty_ranges.h). ---- */

enum { EMPTY_MOVES_MIN = 16 }; /* It is cheaper to step over fewer entries than to note them. */

static bool has_read_all_files(const struct tab_cursor *cursor, struct tab_span rows)
{
    for (size_t i = 0; i < cursor->view->file_count; i++) {
        const Strata__Tablet__V1__SstableMeta *file = cursor->view->files[i]->meta;
        if (cursor->left_out[i] && file->group != TAB_CHANGES &&
            base_bytes_cmp(rows.start, ch_bytes_of(file->last_row)) <= 0 &&
            tab_range_holds(BASE_BYTES_EMPTY, rows.end, ch_bytes_of(file->first_row)))
            return false;
    }
    return true;
}

static void note_empty(void *self, struct tab_span rows)
{
    const struct tab_cursor *cursor = self;
    struct tab_tablet *tablet = cursor->tablet;
    if (cursor->schema != tablet->schema ||
        !tab_span_clip(&rows, BASE_BYTES_EMPTY, cursor->reader.hint.end) ||
        !has_read_all_files(cursor, rows))
        return;
    struct tab_ranges *old = tablet->empty;
    const struct tab_range_delete found = { .start = rows.start,
                                            .end = rows.end,
                                            .seq = cursor->reader.snapshot + 1 };
    struct tab_range_delete *list = base_malloc(TAB_EMPTY_RANGES_ROOM * sizeof(*list));
    size_t count = tab_empty_ranges_add(old ? old->list : NULL, old ? old->count : 0, &found, list);
    tablet->empty = tab__ranges_new(list, count);
    tablet->empty_from_us = MAX(tablet->empty_from_us, cursor->reader.now_us);
    tab__ranges_unref(old);
    free(list);
    ch_sim_probe(tablet->store->env, "tablet empty range noted");
}

static void share_empty_ranges(struct tab_cursor *cursor)
{
    struct tab_tablet *tablet = cursor->tablet;
    struct tab_row_reader *reader = &cursor->reader;
    reader->finder.report = note_empty;
    reader->finder.self = cursor;
    reader->finder.moves_min =
        ch_sim_threshold(tablet->store->env, "tablet moves of an empty range", 1, EMPTY_MOVES_MIN);
    /* After the clock was set back, the ranges would be useless until it has caught up. */
    if (reader->now_us < tablet->empty_from_us)
        tab__forget_empty_ranges(tablet);
    if (!tablet->empty)
        return;
    cursor->empty = tablet->empty;
    cursor->empty->refs++;
    reader->empty = cursor->empty->list;
    reader->empty_count = cursor->empty->count;
    reader->empty_from_us = tablet->empty_from_us;
}

/* ---- cursors ---- */

static uint64_t bloom_hash_of(struct base_bytes row)
{
    struct base_buf encoded = {};
    tab_key_put_row(&encoded, row);
    uint64_t hash = tab_bloom_hash(base_buf_bytes(&encoded));
    base_buf_free(&encoded);
    return hash;
}

void tab_cursor_open(struct tab_cursor *cursor, struct tab_tablet *tablet,
                     const struct base_bytes *row, struct tab_read_hint hint)
{
    struct tab_view *view = tablet->view;
    tablet->store->served++;
    struct tab_iter *sources[TAB_MEMTABLES_MAX + TAB_FILES_MAX];
    size_t count = 0;
    for (size_t i = 0; i < view->memtable_count; i++)
        if (!tab_memtable_empty(view->memtables[i]) || i == 0)
            sources[count++] = tab_memtable_iter(view->memtables[i]);
    uint64_t hash = row ? bloom_hash_of(*row) : 0;
    uint64_t rows = row || !hint.rows ? 0 : rows_of(view);
    bool limited = tablet->table != TAB_TABLE_METADATA;
    cursor->claim = (struct tab_claim){ limited ? &tablet->store->shelf.large : NULL };
    ch_count(tablet->store->cursors, 1);
    cursor->floor_us = row ? 0 : floor_for(tablet, &hint);
    cursor->tablet = tab_tablet_ref(tablet);
    cursor->skips_history = false;
    int64_t skip_us = -1;
    for (size_t i = 0; i < view->file_count; i++) {
        struct tab_sstable *file = view->files[i];
        cursor->left_out[i] = skips_history(cursor, file, &hint, &skip_us) ||
                              (row && !tab_sstable_may_hold(file, *row, hash)) ||
                              !is_wanted(file, &hint);
        if (cursor->left_out[i])
            continue;
        ch_count(tablet->store->cursor_files, 1);
        tablet->ingest.files_read++;
        tab_sstable_prefetch(file);
        sources[count++] = tab_sstable_iter(file, true);
        tab_sstable_limit(sources[count - 1], &cursor->claim);
        tab_sstable_defer_values(sources[count - 1]);
        if (hint.bulk)
            tab_sstable_bulk(sources[count - 1]);
        if (!row)
            tab_sstable_tell_bounds(sources[count - 1]);
        tab_sstable_expect_end(sources[count - 1], hint.end);
        if (rows) /* The file has its sublevel's whole share of the rows. */
            tab_sstable_expect(sources[count - 1], file->meta->length * view->sublevels.width[i] *
                                                       MIN(hint.rows, rows) / rows);
        else if (!row && hint.end.len)
            tab_sstable_expect(sources[count - 1], RANGE_AHEAD_BYTES);
    }
    cursor->view = view;
    view->refs++;
    cursor->schema = tab_schema_ref(tablet->schema);
    tab_row_reader_init(&cursor->reader, tab_merge_new(sources, count), cursor->schema,
                        view->ranges->list, view->ranges->count, tablet->applied_seq,
                        ch_expiry_us(tablet->store->env));
    cursor->reader.hint = hint;
    cursor->reader.flushed_seq = tablet->flushed_seq;
    cursor->reader.spared_from_seq = tab_grace_from_seq(&tablet->grace, ch_now(tablet->store->env));
    cursor->empty = NULL;
    if (!row)
        share_empty_ranges(cursor);
}

bool tab_cursor_open_row(struct tab_cursor *cursor, struct tab_tablet *tablet,
                         struct base_bytes row, struct tab_read_hint hint)
{
    struct base_bytes found;
    tab_cursor_open(cursor, tablet, &row, hint);
    tab_row_reader_seek(&cursor->reader, row);
    return tab_row_reader_next_row(&cursor->reader, &found) && base_bytes_eq(found, row);
}

bool tab_cursor_skips_history_of(const struct tab_cursor *cursor, struct base_bytes row)
{
    if (!cursor->skips_history)
        return false;
    uint64_t hash = bloom_hash_of(row);
    for (size_t i = 0; i < cursor->view->file_count; i++) {
        const struct tab_sstable *file = cursor->view->files[i];
        if (cursor->left_out[i] && tab_is_history(file->meta) &&
            tab_sstable_may_hold(file, row, hash))
            return true;
    }
    ch_sim_probe(cursor->tablet->store->env, "tablet history lacks a key");
    return false;
}

bool tab_cursor_stale(const struct tab_cursor *cursor)
{
    return cursor->tablet->view->generation != cursor->view->generation ||
           cursor->tablet->schema != cursor->schema;
}

/* ---- Some dead entries cannot be skipped, such as deletions of single cells and the parts of an
 * aggregate. When reads have spent as much on them as a flush or a merge would cost, they ask for
 * it. So that work at most doubles the cost. The unit is a reader's step. ---- */

enum {
    DEAD_A_READ = 16, /* a read may meet so many, and DEAD_A_CELL for each live cell */
    DEAD_A_CELL = 4,
    FILE_STEPS = 50000, /* to make a file and to name it in METADATA */
    ENTRY_STEPS = 4,    /* to rewrite an entry */
    STEP_BYTES = 32,
    TOMBSTONE_STEPS = 8,    /* because it is also sent to the client */
    SLOW_READ_STEPS = 10000 /* one such read is worth a flush */
};
static const ch_time FLUSH_BEFORE_MERGE_MAX = 5 * CH_S;

static uint64_t merge_steps(const struct tab_tablet *tablet)
{
    uint64_t steps = FILE_STEPS;
    for (size_t i = 0; i < tablet->view->file_count; i++) {
        const struct tab_sstable *file = tablet->view->files[i];
        if (!tab_is_history(file->meta))
            steps += tab__own_bytes(tablet, file) / STEP_BYTES + ENTRY_STEPS * file->meta->entries;
    }
    return steps;
}

void tab_cursor_note_cell(struct tab_cursor *cursor, const struct tab_cell_view *cell)
{
    if (!tab_is_tombstone(cell->value) || cell->timestamp_us >= cursor->floor_us)
        return;
    cursor->reader.live--;
    cursor->reader.dead_in_files += TOMBSTONE_STEPS;
}

static void note_dead(struct tab_tablet *tablet, const struct tab_row_reader *reader)
{
    const struct tab_memtable *memtable = tablet->view->memtables[0];
    if (reader->dead_in_memory + reader->dead_in_files <=
            DEAD_A_READ + DEAD_A_CELL * reader->live ||
        tablet->flushing || tab_tablet_wants_flush(tablet))
        return;
    tablet->dead_in_memory += reader->dead_in_memory;
    if (reader->dead_in_memory > SLOW_READ_STEPS ||
        tablet->dead_in_memory > FILE_STEPS + ENTRY_STEPS * tab_memtable_entries(memtable)) {
        tablet->dead_in_memory = 0;
        tablet->want_flush = tab_tablet_may_flush(tablet);
    }
    if (tablet->compacting || tablet->want_major || tablet->store->space.full)
        return;
    tablet->dead_in_files += reader->dead_in_files;
    if (tablet->dead_in_files <= merge_steps(tablet))
        return;
    tablet->dead_in_files = 0;
    tablet->want_major = tablet->major_awaited = true;
    tablet->want_flush = tab_tablet_may_flush(tablet); /* the deletions may be there */
    tablet->major_from = ch_in(tablet->store->env, FLUSH_BEFORE_MERGE_MAX);
    ch_count(ch_counter(tablet->store->env, "strata_tablet_read_compactions_total", "",
                        "Major compactions requested because reads met many dead cells"),
             1);
}

struct base_status tab_cursor_close(struct tab_cursor *cursor, struct base_status status)
{
    tab_empty_finder_close(&cursor->reader.finder);
    if (!tab_cursor_stale(cursor))
        note_dead(cursor->tablet, &cursor->reader);
    ch_count(cursor->tablet->store->cursor_entries, tab_merge_moves(cursor->reader.merge));
    if (tab_merge_has_deferred(cursor->reader.merge))
        ch_sim_probe(cursor->tablet->store->env, "tablet file left unopened");
    tab_shortcuts_probe(cursor->tablet->store->env, cursor->reader.shortcuts);
    if (!base_failed(status))
        status = tab_row_reader_status(&cursor->reader);
    tab_row_reader_destroy(&cursor->reader);
    tab_claim_end(&cursor->claim);
    tab_schema_unref(cursor->schema);
    tab__view_unref(cursor->view);
    tab__ranges_unref(cursor->empty);
    tab_tablet_unref(cursor->tablet);
    return status;
}
