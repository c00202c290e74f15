/* sstable.c: reading SSTables: see sstable.h.
 *
 * Invariants:
 * 1. The index has the slots of the cached blocks, so these leave the cache with it.
 * 2. A file keeps its index while a cursor uses it. Without one it is in the shelf's list.
 * 3. A file is deleted only after its last reference is gone, and only if `garbage` is set. Its
 *    tablet sets that after METADATA no longer names the file. */
#include "sstable.h"

#include <stdlib.h>
#include <sys/param.h>

#include "base/search.h"
#include "block.h"
#include "bloom.h"
#include "chassis/log.h"
#include "chassis/sim.h"
#include "chassis/trace.h"
#include "key.h"
#include "sstable_fetch.h"
#include "sstable_int.h"

/* ---- the index and the row filter ---- */

static CH_WAITS bool filter_read(cursor_t *cursor)
{
    struct tab_sstable *file = cursor->file;
    uint64_t length = file->meta->length;
    uint8_t trailer[TAB_SSTABLE_TRAILER];
    if (!tab__is_sound(cursor, length >= sizeof(trailer), "it is too short") ||
        !tab__read_range(cursor, length - sizeof(trailer), trailer, sizeof(trailer)))
        return false;
    file->table_length = base_get_le64(trailer);
    file->filter_length = base_get_le64(trailer + 8);
    bool fits = base_get_le32(trailer + 20) == TAB_SSTABLE_MAGIC && file->filter_length <= length &&
                file->table_length + file->filter_length + sizeof(trailer) == length;
    if (!tab__is_sound(cursor, fits, "bad trailer"))
        return false;
    file->filter = base_realloc(file->filter, file->filter_length + 1);
    if (!tab__read_range(cursor, file->table_length, file->filter, file->filter_length))
        return false;
    uint32_t crc = base_crc32c(base_crc32c(0, file->filter, file->filter_length), trailer, 16);
    return tab__is_sound(cursor, cursor->skips_damage || crc == base_get_le32(trailer + 16),
                         "the filter's checksum is wrong");
}

static CH_WAITS bool index_read(cursor_t *cursor)
{
    struct tab_sstable *file = cursor->file;
    uint8_t footer[TAB_FOOTER_BYTES];
    struct tab_handle at = { 0 };
    if (!tab__is_sound(cursor, file->table_length >= sizeof(footer), "it is too short") ||
        !tab__read_range(cursor, file->table_length - sizeof(footer), footer, sizeof(footer)) ||
        !tab__is_sound(cursor, tab_footer_parse(footer, file->table_length, &at), "bad footer"))
        return false;
    struct tab_block *block = tab_block_new(at.len);
    bool read = cursor->skips_damage ? tab__read_damaged(cursor, at.offset, block->stored, at.len)
                                     : tab__read_range(cursor, at.offset, block->stored, at.len);
    if (read && tab_block_is_whole(base_bytes(block->stored, at.len)) && tab_block_open(block))
        file->index = tab_index_parse(block->contents, file->table_length);
    tab_block_unref(block);
    return !base_failed(cursor->base.status) && tab__is_sound(cursor, file->index, "bad index");
}

static void warm_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    cursor_t *cursor = arg;
    struct tab_iter *iter = &cursor->base;
    for (tab_iter_seek(iter, BASE_BYTES_EMPTY); iter->valid && cursor->file->refs > 1;
         tab_iter_next(iter))
        ch_yield_background();
    cursor->file->warming = false;
    tab_iter_free(iter);
}

/* Reads a file into the cache that no other file uses. */
static void warm(struct tab_sstable *file)
{
    struct tab_iter *iter = tab_sstable_iter(file, true);
    file->warming = base_status_drop(ch_gate_spawn(&file->shelf->gate, "warm SSTable", warm_fiber,
                                                   iter)) == BASE_OK;
    if (!file->warming)
        tab_iter_free(iter);
}

static CH_WAITS void index_load(cursor_t *cursor)
{
    struct tab_sstable *file = cursor->file;
    struct tab_shelf *shelf = file->shelf;
    bool in_memory = file->meta->in_memory && file->meta->length <= shelf->limits.in_memory_bytes;
    if ((!file->reader &&
         !tab__goes_on(cursor, blk_open_read(shelf->blk, file->path, tab__read_deadline(file),
                                             &file->reader))) ||
        !filter_read(cursor) || !index_read(cursor))
        return;
    file->cache = in_memory ? &shelf->in_memory : &shelf->cache;
    file->index_bytes = file->filter_length + file->index->bytes;
    shelf->index_bytes += file->index_bytes;
    TAILQ_INSERT_TAIL(&shelf->unused, file, link);
    ch_count(shelf->index_loads, 1);
    if (in_memory)
        warm(file);
}

static void index_drop(struct tab_sstable *file)
{
    TAILQ_REMOVE(&file->shelf->unused, file, link);
    file->shelf->index_bytes -= file->index_bytes;
    for (size_t i = 0; i < file->index->count; i++)
        tab_cache_evict(file->cache, file->index->blocks[i].cached);
    free(file->index);
    free(file->filter);
    file->index = NULL;
    file->filter = NULL;
}

bool tab__index_take(cursor_t *cursor)
{
    struct tab_sstable *file = cursor->file;
    if (file->index) {
        ch_sim_probe(file->shelf->env, "tablet index cached");
    } else {
        enum ch_outcome outcome = CH_TRACE_WAIT(
            "a file's index", ch_mutex_lock(&file->loading, tab__read_deadline(file)));
        if (!tab__goes_on(cursor, ch_outcome_status(outcome, "waiting for its index")))
            return false;
        if (!file->index)
            index_load(cursor);
        ch_mutex_unlock(&file->loading);
    }
    if (!file->index)
        return false;
    if (file->cursors++ == 0)
        TAILQ_REMOVE(&file->shelf->unused, file, link);
    cursor->has_index = true;
    return true;
}

static void index_leave(cursor_t *cursor)
{
    struct tab_shelf *shelf = cursor->file->shelf;
    tab__block_leave(cursor);
    if (--cursor->file->cursors == 0)
        TAILQ_INSERT_TAIL(&shelf->unused, cursor->file, link);
    while (shelf->index_bytes > shelf->limits.index_bytes && !TAILQ_EMPTY(&shelf->unused)) {
        ch_sim_probe(shelf->env, "tablet index evicted");
        index_drop(TAILQ_FIRST(&shelf->unused));
    }
}

/* ---- the file ---- */

struct tab_sstable *tab_sstable_new(struct tab_shelf *shelf,
                                    const Strata__Tablet__V1__SstableMeta *meta)
{
    struct tab_sstable *file = base_calloc(1, sizeof(*file));
    file->refs = 1;
    file->shelf = shelf;
    file->meta = (Strata__Tablet__V1__SstableMeta *)ch_proto_copy(&meta->base, &file->arena);
    file->path = base_bytes_cstr(&file->arena, ch_bytes_of(meta->path));
    return file;
}

struct tab_sstable *tab_sstable_ref(struct tab_sstable *file)
{
    file->refs++;
    return file;
}

static void close_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct tab_sstable *file = arg;
    if (file->index)
        index_drop(file);
    if (file->reader)
        blk_reader_close(file->reader);
    if (file->garbage)
        base_status_drop(blk_delete(file->shelf->blk, file->path, tab__read_deadline(file)));
    base_arena_free(&file->arena);
    free(file->filter);
    free(file);
}

void tab_sstable_unref(struct tab_sstable *file)
{
    if (!file || --file->refs > 0)
        return;
    struct base_status status =
        ch_gate_spawn(&file->shelf->gate, "close SSTable", close_fiber, file);
    if (base_failed(status)) /* no fiber is free: the file leaks, which is better than a crash */
        ch_warn(file->shelf->env, "cannot close %s: %s", file->path, base_status_text(&status));
    base_status_free(&status);
}

bool tab_sstable_may_hold(const struct tab_sstable *file, struct base_bytes row, uint64_t row_hash)
{
    if (base_bytes_cmp(row, ch_bytes_of(file->meta->first_row)) < 0 ||
        base_bytes_cmp(row, ch_bytes_of(file->meta->last_row)) > 0) {
        ch_sim_probe(file->shelf->env, "tablet file skipped by its rows");
        return false;
    }
    if (!file->index || tab_bloom_may_hold(base_bytes(file->filter, file->filter_length), row_hash))
        return true;
    ch_sim_probe(file->shelf->env, "tablet file skipped by its Bloom filter");
    return false;
}

/* ---- cursors ---- */

static CH_WAITS bool may_seek(cursor_t *cursor)
{
    cursor->base.valid = false;
    return !base_failed(cursor->base.status) && (cursor->has_index || tab__index_take(cursor));
}

/* Takes the result of a move within a block. False: the search goes on in another block. */
static bool arrives(cursor_t *cursor, bool found)
{
    cursor->base.valid = found;
    cursor->base.unloaded = false;
    cursor->base.key = base_buf_bytes(&cursor->entries.key);
    cursor->base.value = cursor->entries.value;
    cursor->base.shared = cursor->entries.shared;
    cursor->base.entries = found && !cursor->marks ? &cursor->entries : NULL;
    if (!found)
        tab__is_well_formed(cursor, !cursor->entries.malformed);
    return found || base_failed(cursor->base.status);
}

static void mark(cursor_t *cursor)
{
    if (cursor->marks && cursor->base.valid && !cursor->base.unloaded)
        tab_block_note_read(cursor->block, cursor->entries.next);
}

/* The key of the block's only cell, if its value is to be deferred. Else it is empty. */
static struct base_bytes deferred_key(const cursor_t *cursor, size_t number)
{
    struct base_bytes key = tab_index_key(cursor->file->index, number);
    struct tab_key parsed;
    if (!cursor->defers_values || !key.len || key.data[--key.len] != 0 ||
        !tab_key_parse(key, &parsed) || parsed.kind != TAB_CELL)
        return BASE_BYTES_EMPTY;
    return key;
}

static void defer(cursor_t *cursor, size_t number, struct base_bytes key)
{
    ch_sim_probe(cursor->file->shelf->env, "tablet large value deferred");
    tab__block_reach(cursor, number);
    cursor->base.valid = cursor->base.unloaded = true;
    cursor->base.key = key;
    cursor->base.shared = 0;
    cursor->base.entries = NULL;
    cursor->base.value = BASE_BYTES_EMPTY;
}

static CH_WAITS void iter_load(struct tab_iter *iter)
{
    cursor_t *cursor = (cursor_t *)iter;
    ch_sim_probe(cursor->file->shelf->env, "tablet deferred value loaded");
    arrives(cursor, tab__block_enter(cursor, cursor->number) &&
                        tab__is_well_formed(cursor, tab_entries_next(&cursor->entries)));
    mark(cursor);
}

static void iter_leave(struct tab_iter *iter)
{
    cursor_t *cursor = (cursor_t *)iter;
    tab__block_leave(cursor);
    tab_ahead_drop(&cursor->ahead);
}

static CH_WAITS void iter_next(struct tab_iter *iter)
{
    cursor_t *cursor = (cursor_t *)iter;
    bool unloaded = iter->unloaded;
    mark(cursor);
    if (unloaded) /* to read far ahead would fetch more values that are left out */
        cursor->ahead.size = 0;
    while (!arrives(cursor, cursor->block && tab_entries_next(&cursor->entries)) &&
           cursor->number + 1 < cursor->file->index->count) {
        struct base_bytes only = deferred_key(cursor, cursor->number + 1);
        if (only.len) {
            defer(cursor, cursor->number + 1, only);
            return;
        }
        tab__block_enter(cursor, cursor->number + 1);
    }
    if (unloaded) /* the entry before has no mark that would lead here */
        mark(cursor);
}

static CH_WAITS void iter_seek(struct tab_iter *iter, struct base_bytes key)
{
    cursor_t *cursor = (cursor_t *)iter;
    if (!may_seek(cursor))
        return;
    size_t number = tab_index_find(cursor->file->index, key, cursor->number);
    if (number == cursor->file->index->count)
        return;
    struct base_bytes only = deferred_key(cursor, number);
    if (only.len && base_bytes_cmp(only, key) >= 0)
        defer(cursor, number, only);
    else if (!arrives(cursor,
                      tab__block_enter(cursor, number) && tab_entries_seek(&cursor->entries, key)))
        iter_next(iter);
    mark(cursor);
}

/* `key` is as for tab_entries_seek_before. */
static CH_WAITS void seek_back(cursor_t *cursor, const struct base_bytes *key)
{
    if (!may_seek(cursor))
        return;
    const struct tab_index *index = cursor->file->index;
    size_t end = key ? tab_index_find(index, *key, cursor->number) + 1 : index->count;
    for (size_t i = MIN(end, index->count); i-- > 0;) {
        struct base_bytes only = deferred_key(cursor, i);
        if (only.len && (!key || base_bytes_cmp(only, *key) < 0)) {
            defer(cursor, i, only);
            return;
        }
        if (!only.len && arrives(cursor, tab__block_enter(cursor, i) &&
                                             tab_entries_seek_before(&cursor->entries, key)))
            break;
    }
    mark(cursor);
}

static CH_WAITS void iter_seek_before(struct tab_iter *iter, struct base_bytes key)
{
    seek_back((cursor_t *)iter, &key);
}

static CH_WAITS void iter_seek_last(struct tab_iter *iter)
{
    seek_back((cursor_t *)iter, NULL);
}

static void iter_free(struct tab_iter *iter)
{
    cursor_t *cursor = (cursor_t *)iter;
    if (cursor->has_index)
        index_leave(cursor);
    tab_entries_free(&cursor->entries);
    tab_ahead_drop(&cursor->ahead);
    tab_sstable_unref(cursor->file);
    free(cursor);
}

struct tab_iter *tab_sstable_iter(struct tab_sstable *file, bool fill_cache)
{
    static const struct tab_iter_ops ops = { iter_seek,          iter_seek_before,
                                             iter_seek_last,     iter_next,
                                             iter_free,          .load = iter_load,
                                             .leave = iter_leave };
    cursor_t *cursor = base_malloc(sizeof(*cursor));
    *cursor = (cursor_t){ .base = { .ops = &ops, .seq_max = file->meta->seq_max },
                          .file = tab_sstable_ref(file),
                          .ahead.budget = &file->shelf->ahead,
                          .fill_cache = fill_cache };
    return &cursor->base;
}

void tab_sstable_skip_damage(struct tab_iter *iter)
{
    ((cursor_t *)iter)->skips_damage = true;
}

void tab_sstable_bulk(struct tab_iter *iter)
{
    ((cursor_t *)iter)->bulk = true;
}

void tab_sstable_defer_values(struct tab_iter *iter)
{
    ((cursor_t *)iter)->defers_values = true;
}

void tab_sstable_tell_bounds(struct tab_iter *iter)
{
    struct tab_sstable *file = ((cursor_t *)iter)->file;
    BASE_ASSERT(file->meta->group != TAB_CHANGES); /* Its keys do not begin with their rows. */
    if (!file->lowest.len) {
        struct base_buf lowest = { 0 }, highest = { 0 };
        tab_key_put_row(&lowest, ch_bytes_of(file->meta->first_row));
        tab_key_put_row(&highest, ch_bytes_of(file->meta->last_row));
        base_buf_put_u8(&highest, 0xff);
        file->lowest = base_buf_keep(&file->arena, &lowest);
        file->highest = base_buf_keep(&file->arena, &highest);
    }
    iter->lowest = file->lowest;
    iter->highest = file->highest;
}

void tab_sstable_limit(struct tab_iter *iter, struct tab_claim *claim)
{
    ((cursor_t *)iter)->claim = claim;
}

static void prefetch_fiber(void *cursor)
{
    CH_FIBER_ENTRY();
    tab__index_take(cursor);
    tab_iter_free(cursor);
}

void tab_sstable_prefetch(struct tab_sstable *file)
{
    if (file->reader || file->prefetched)
        return;
    struct tab_iter *iter = tab_sstable_iter(file, false);
    file->prefetched = true;
    ch_sim_probe(file->shelf->env, "tablet index prefetched");
    if (base_status_drop(ch_gate_spawn(&file->shelf->gate, "open SSTable", prefetch_fiber, iter)) !=
        BASE_OK)
        tab_iter_free(iter);
}

void tab_sstable_expect(struct tab_iter *iter, uint64_t bytes)
{
    ((cursor_t *)iter)->ahead.size = bytes < TAB_AHEAD_MOST ? bytes : TAB_AHEAD_MOST;
}

void tab_sstable_expect_end(struct tab_iter *iter, struct base_bytes row)
{
    ((cursor_t *)iter)->end = row;
}

struct base_status tab_sstable_sample(struct tab_sstable *file, size_t blocks,
                                      void (*see)(void *self, struct base_bytes row), void *self)
{
    struct tab_iter *iter = tab_sstable_iter(file, false);
    cursor_t *cursor = (cursor_t *)iter;
    struct base_buf last = { 0 };
    blocks = tab__index_take(cursor) ? MIN(blocks, file->index->count) : 0;
    for (size_t i = 0; i < blocks && !base_failed(iter->status); i++) {
        size_t number = (2 * i + 1) * file->index->count / (2 * blocks);
        if (file->index->blocks[number].len > TAB_AHEAD_MOST || !tab__block_enter(cursor, number))
            continue;
        while (tab_entries_next(&cursor->entries)) {
            struct base_bytes row = tab_key_row(base_buf_bytes(&cursor->entries.key));
            if (row.len && !base_bytes_eq(row, base_buf_bytes(&last)))
                see(self, row);
            base_buf_set(&last, row);
        }
    }
    struct base_status status = base_status_copy(&iter->status);
    base_buf_free(&last);
    tab_iter_free(iter);
    return status;
}

/* ---- what the index alone tells ---- */

static uint64_t offset_of(const struct tab_sstable *file, struct base_bytes row)
{
    return tab_index_offset(file->index, tab__block_of(file->index, row));
}

/* The key that ends the last block that begins below `offset`. */
static void key_below(const struct tab_index *index, uint64_t offset, struct base_buf *key)
{
    size_t below = BASE_SEARCH(i, index->count, index->blocks[i].offset < offset);
    if (below)
        base_buf_set(key, tab_index_key(index, below - 1));
}

struct base_status tab_sstable_measure(struct tab_sstable *file, struct base_bytes start,
                                       struct base_bytes end, uint64_t *bytes,
                                       struct base_buf *middle)
{
    struct tab_iter *iter = tab_sstable_iter(file, false);
    if (tab__index_take((cursor_t *)iter)) {
        uint64_t low = offset_of(file, start);
        uint64_t high = end.len ? offset_of(file, end) : file->table_length;
        *bytes = high > low ? high - low : 0;
        if (file->meta->group == TAB_CHANGES)
            *bytes =
                (file->meta->length - file->meta->foreign_bytes) / (start.len || end.len ? 2 : 1);
        if (middle)
            key_below(file->index, low + *bytes / 2, middle);
    }
    struct base_status status = base_status_copy(&iter->status);
    tab_iter_free(iter);
    return status;
}
