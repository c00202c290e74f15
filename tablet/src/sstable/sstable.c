/* sstable.c: reading SSTables: see sstable.h.
 *
 * Invariants:
 * 1. A block that several cursors want at once is fetched once. The others copy it.
 * 2. The index has the slots of the cached blocks, so these leave the cache with it.
 * 3. A file keeps its index while a cursor uses it. Without one it is in the shelf's list.
 * 4. A file is deleted only after its last reference is gone, and only if `garbage` is set. Its
 *    tablet sets that after METADATA no longer names the file. */
#include "sstable.h"

#include <stdlib.h>
#include <sys/param.h>

#include "base/search.h"
#include "block.h"
#include "bloom.h"
#include "chassis/log.h"
#include "chassis/trace.h"
#include "key.h"
#include "sstable_int.h"

enum {
    READ_TIMEOUT_S = 20,
    LONG_SCAN_BYTES = 1 << 20,
    BULK_AHEAD_BYTES = 128 << 10,
    HOT_PARTS = 16 /* one scan or one large block evicts at most such a part of the cache */
};

struct tab_sstable_cursor {
    struct tab_iter base;
    struct tab_sstable *file;
    struct tab_block *block; /* the one that it stands in, or NULL */
    size_t number;           /* of that block */
    struct tab_entries entries;
    struct tab_ahead ahead;
    struct base_bytes end; /* of its reading ahead */
    uint64_t walked;       /* the size of the blocks that it has left for the next one */
    bool has_index, fill_cache, bulk, skips_damage;
    struct tab_claim *claim; /* may be NULL */
    uint64_t claimed;        /* for its block */
};
typedef struct tab_sstable_cursor cursor_t;

/* A read under way, on the fetcher's stack. */
struct tab_fetch {
    LIST_ENTRY(tab_fetch) link;
    uint64_t offset;
    size_t len;
    const uint8_t *data; /* NULL: it failed */
    uint32_t waiters;
    struct ch_done done;
    struct ch_done released; /* set when the last waiter has copied */
};

/* ---- bytes. A function that returns false has set the cursor's status. ---- */

static ch_time patience(const struct tab_sstable *file)
{
    return ch_context_deadline(ch_in(file->shelf->env, READ_TIMEOUT_S * CH_S));
}

static bool goes_on(cursor_t *cursor, struct base_status status)
{
    if (!base_failed(status))
        return true;
    if (status.code == BASE_NOT_FOUND) /* the tablet has moved, and its new server has merged it */
        status.code = BASE_UNAVAILABLE;
    base_status_free(&cursor->base.status);
    cursor->base.status = base_status_wrap(status, "SSTable %s", cursor->file->path);
    return false;
}

static bool is_sound(cursor_t *cursor, bool sound, const char *otherwise)
{
    return sound || goes_on(cursor, base_status_make(BASE_DATA_LOSS, "%s", otherwise));
}

static CH_WAITS bool read_range(cursor_t *cursor, uint64_t offset, void *data, size_t len)
{
    struct tab_sstable *file = cursor->file;
    size_t got = 0;
    ch_count(file->shelf->bytes_read, len);
    if (cursor->skips_damage)
        return goes_on(cursor,
                       blk_read_record(file->reader, offset, data, len, NULL, patience(file)));
    return goes_on(cursor, blk_read(file->reader, offset, data, len, patience(file), &got)) &&
           is_sound(cursor, got == len, "it is shorter than METADATA says");
}

/* False without a status: the block is lost. */
static CH_WAITS bool read_damaged(cursor_t *cursor, uint64_t offset, uint8_t *data, size_t len)
{
    if (!read_range(cursor, offset, data, len)) {
        cursor->base.status = base_status_unless(cursor->base.status, BASE_DATA_LOSS);
        return false;
    }
    tab_block_correct(data, len);
    return tab_block_is_whole(base_bytes(data, len));
}

/* A block that is read ahead is checked when it is used or cached. */
static bool is_checked_later(struct base_bytes blocks)
{
    return true;
}

/* Waits for another cursor's read that covers this one. False: there is none, or it failed. */
static CH_WAITS bool join_fetch(struct tab_sstable *file, uint64_t offset, void *data, size_t len)
{
    struct tab_fetch *fetch = LIST_FIRST(&file->fetches);
    while (fetch && (offset < fetch->offset || offset + len > fetch->offset + fetch->len))
        fetch = LIST_NEXT(fetch, link);
    if (!fetch)
        return false;
    fetch->waiters++;
    ch_time since = ch_trace_clock();
    ch_done_wait_always(&fetch->done);
    ch_trace_waited("another request's read of the same block", since);
    if (fetch->data)
        memcpy(data, fetch->data + (offset - fetch->offset), len);
    if (--fetch->waiters == 0)
        ch_done_set(&fetch->released);
    return fetch->data != NULL;
}

static CH_WAITS bool fetch(cursor_t *cursor, uint64_t offset, void *data, size_t len,
                           bool (*is_whole)(struct base_bytes))
{
    struct tab_sstable *file = cursor->file;
    struct tab_fetch mine = { .offset = offset, .len = len };
    LIST_INSERT_HEAD(&file->fetches, &mine, link);
    ch_count(file->shelf->fetches, 1);
    ch_count(file->shelf->bytes_read, len);
    if (goes_on(cursor, blk_read_record(file->reader, offset, data, len, is_whole, patience(file))))
        mine.data = data;
    LIST_REMOVE(&mine, link);
    ch_done_set(&mine.done);
    if (mine.waiters)
        ch_done_wait_always(&mine.released);
    return mine.data != NULL;
}

/* Whether the cache has room for blocks that nobody has asked for yet. */
static bool may_stock(const cursor_t *cursor)
{
    const struct tab_cache *cache = cursor->file->cache;
    return cursor->fill_cache && cache->bytes + TAB_AHEAD_FIRST < cache->bytes_max / 8 * 7;
}

/* Caches the blocks that were read ahead. So an empty cache fills with far fewer calls. */
static void stock(cursor_t *cursor)
{
    struct tab_sstable *file = cursor->file;
    for (size_t i = cursor->number + 1; i < file->index->count && may_stock(cursor); i++) {
        struct tab_handle *handle = &file->index->blocks[i];
        const uint8_t *data = tab_ahead_find(&cursor->ahead, handle->offset, handle->len);
        struct base_bytes stored = base_bytes(data, handle->len);
        if (!data)
            return;
        if (handle->cached || !tab_block_is_whole(stored) ||
            tab_block_unpacked_size(stored) > TAB_LARGE_BLOCK)
            continue;
        struct tab_block *block = tab_block_new(stored.len);
        memcpy(block->stored, data, stored.len);
        tab_cache_use(file->cache, &handle->cached, block, false);
        tab_block_unref(block);
        ch_count(file->shelf->stocked, 1);
    }
}

static size_t block_of(const struct tab_index *index, struct base_bytes row)
{
    struct base_buf key = { 0 };
    tab_key_put_row(&key, row);
    size_t number = tab_index_find(index, base_buf_bytes(&key), 0);
    base_buf_free(&key);
    return number;
}

/* As tab_ahead_plan, for the cursor's block. */
static bool plan_ahead(cursor_t *cursor, uint64_t offset, size_t len)
{
    const struct tab_index *index = cursor->file->index;
    struct tab_ahead *ahead = &cursor->ahead;
    size_t next = cursor->number + 1;
    size_t last = cursor->end.len ? block_of(index, cursor->end) : index->count;
    uint64_t end = tab_index_offset(index, MIN(last + 1, index->count));
    if (!ahead->next && ahead->size) /* the expected bytes begin and end inside blocks */
        ahead->size = MIN(ahead->size + len + MIN(ahead->size, len), TAB_AHEAD_MOST);
    if (cursor->bulk && cursor->walked) /* the walk has rows in this file */
        ahead->size = MAX(ahead->size, BULK_AHEAD_BYTES);
    if (may_stock(cursor) && next < index->count && !index->blocks[next].cached) {
        ahead->size = MAX(ahead->size, TAB_AHEAD_FIRST);
        end = MIN(MAX(end, offset + TAB_AHEAD_FIRST), tab_index_offset(index, index->count));
    }
    return tab_ahead_plan(ahead, offset, len, end);
}

static CH_WAITS bool read_block(cursor_t *cursor, uint64_t offset, void *data, size_t len)
{
    struct tab_sstable *file = cursor->file;
    struct tab_ahead *ahead = &cursor->ahead;
    if (cursor->skips_damage)
        return read_damaged(cursor, offset, data, len);
    if (!tab_ahead_get(ahead, offset, data, len) && !join_fetch(file, offset, data, len)) {
        if (!plan_ahead(cursor, offset, len))
            return fetch(cursor, offset, data, len, tab_block_is_whole);
        if (!fetch(cursor, offset, ahead->data.data, ahead->data.len, is_checked_later)) {
            /* The lost bytes may belong to a later block, which the reader may never need. */
            cursor->base.status = base_status_unless(cursor->base.status, BASE_DATA_LOSS);
            tab_ahead_drop(ahead);
            return !base_failed(cursor->base.status) &&
                   fetch(cursor, offset, data, len, tab_block_is_whole);
        }
        tab_ahead_get(ahead, offset, data, len);
        stock(cursor);
    }
    return tab_block_is_whole(base_bytes(data, len)) ||
           fetch(cursor, offset, data, len, tab_block_is_whole);
}

/* ---- the cursor's block. Where it skips damage, false may come without a status. ---- */

static bool is_well_formed(cursor_t *cursor, bool sound)
{
    return is_sound(cursor, sound || cursor->skips_damage, "a malformed block") && sound;
}

/* Replaces what the cursor has claimed. It holds both amounts while it waits. */
static CH_WAITS bool claim_block(cursor_t *cursor, uint64_t bytes)
{
    if (!cursor->claim)
        return true;
    if (!goes_on(cursor, tab_claim_take(cursor->claim, bytes)))
        return false;
    tab_claim_give(cursor->claim, cursor->claimed);
    cursor->claimed = bytes;
    return true;
}

static void block_leave(cursor_t *cursor)
{
    tab_block_unref(cursor->block);
    if (cursor->claimed)
        tab_claim_give(cursor->claim, cursor->claimed);
    cursor->block = NULL;
    cursor->claimed = 0;
}

static CH_WAITS bool block_fetch(cursor_t *cursor, const struct tab_handle *handle)
{
    if (!claim_block(cursor, handle->len))
        return false;
    cursor->block = tab_block_new(handle->len);
    if (!read_block(cursor, handle->offset, cursor->block->stored, handle->len))
        return false;
    size_t size = tab_block_unpacked_size(base_bytes(cursor->block->stored, handle->len));
    return size <= TAB_LARGE_BLOCK ||
           (claim_block(cursor, size) && is_well_formed(cursor, tab_block_expand(&cursor->block)));
}

static void block_note_use(cursor_t *cursor, struct tab_handle *handle)
{
    struct tab_shelf *shelf = cursor->file->shelf;
    struct tab_cache *cache = cursor->file->cache;
    uint64_t part = cache->bytes_max / HOT_PARTS;
    bool cold =
        cache == &shelf->cache && (cursor->bulk || cursor->walked > MIN(LONG_SCAN_BYTES, part) ||
                                   cursor->block->len > MAX(TAB_LARGE_BLOCK, part));
    ch_count(shelf->scanned, cold);
    tab_cache_use(cache, &handle->cached, cursor->block, !cold);
}

static CH_WAITS bool block_enter(cursor_t *cursor, size_t number)
{
    struct tab_handle *handle = &cursor->file->index->blocks[number];
    if (cursor->block && number == cursor->number)
        return true;
    if (cursor->block && (number == cursor->number + 1 || number + 1 == cursor->number))
        cursor->walked += cursor->block->contents.len;
    block_leave(cursor);
    cursor->number = number;
    if (handle->cached)
        cursor->block = tab_block_ref(handle->cached);
    if ((!cursor->block && !block_fetch(cursor, handle)) ||
        !is_well_formed(cursor, tab_block_open(cursor->block))) {
        block_leave(cursor);
        return false;
    }
    if (cursor->fill_cache)
        block_note_use(cursor, handle);
    tab_entries_open(&cursor->entries, cursor->block->contents);
    return true;
}

/* ---- the index and the row filter ---- */

static CH_WAITS bool filter_read(cursor_t *cursor)
{
    struct tab_sstable *file = cursor->file;
    uint64_t length = file->meta->length;
    uint8_t trailer[TAB_SSTABLE_TRAILER];
    if (!is_sound(cursor, length >= sizeof(trailer), "it is too short") ||
        !read_range(cursor, length - sizeof(trailer), trailer, sizeof(trailer)))
        return false;
    file->table_length = base_get_le64(trailer);
    file->filter_length = base_get_le64(trailer + 8);
    bool fits = base_get_le32(trailer + 20) == TAB_SSTABLE_MAGIC && file->filter_length <= length &&
                file->table_length + file->filter_length + sizeof(trailer) == length;
    if (!is_sound(cursor, fits, "bad trailer"))
        return false;
    file->filter = base_realloc(file->filter, file->filter_length + 1);
    if (!read_range(cursor, file->table_length, file->filter, file->filter_length))
        return false;
    uint32_t crc = base_crc32c(base_crc32c(0, file->filter, file->filter_length), trailer, 16);
    return is_sound(cursor, cursor->skips_damage || crc == base_get_le32(trailer + 16),
                    "the filter's checksum is wrong");
}

static CH_WAITS bool index_read(cursor_t *cursor)
{
    struct tab_sstable *file = cursor->file;
    uint8_t footer[TAB_FOOTER_BYTES];
    struct tab_handle at = { 0 };
    if (!is_sound(cursor, file->table_length >= sizeof(footer), "it is too short") ||
        !read_range(cursor, file->table_length - sizeof(footer), footer, sizeof(footer)) ||
        !is_sound(cursor, tab_footer_parse(footer, file->table_length, &at), "bad footer"))
        return false;
    struct tab_block *block = tab_block_new(at.len);
    bool read = cursor->skips_damage ? read_damaged(cursor, at.offset, block->stored, at.len)
                                     : read_range(cursor, at.offset, block->stored, at.len);
    if (read && tab_block_is_whole(base_bytes(block->stored, at.len)) && tab_block_open(block))
        file->index = tab_index_parse(block->contents, file->table_length);
    tab_block_unref(block);
    return !base_failed(cursor->base.status) && is_sound(cursor, file->index, "bad index");
}

static void warm_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    cursor_t *cursor = arg;
    struct tab_iter *iter = &cursor->base;
    for (tab_iter_seek(iter, BASE_BYTES_EMPTY); iter->valid && cursor->file->refs > 1;
         tab_iter_next(iter))
        ch_yield_background();
    tab_iter_free(iter);
}

/* Reads a file into the cache that no other file uses. */
static void warm(struct tab_sstable *file)
{
    struct tab_iter *iter = tab_sstable_iter(file, true);
    if (base_status_drop(ch_gate_spawn(&file->shelf->gate, "warm SSTable", warm_fiber, iter)) !=
        BASE_OK)
        tab_iter_free(iter);
}

static CH_WAITS void index_load(cursor_t *cursor)
{
    struct tab_sstable *file = cursor->file;
    struct tab_shelf *shelf = file->shelf;
    bool in_memory = file->meta->in_memory && file->meta->length <= shelf->limits.in_memory_bytes;
    if ((!file->reader &&
         !goes_on(cursor, blk_open_read(shelf->blk, file->path, patience(file), &file->reader))) ||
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

static CH_WAITS bool index_take(cursor_t *cursor)
{
    struct tab_sstable *file = cursor->file;
    if (!file->index) {
        enum ch_outcome outcome =
            CH_TRACE_WAIT("a file's index", ch_mutex_lock(&file->loading, patience(file)));
        if (!goes_on(cursor, ch_outcome_status(outcome, "waiting for its index")))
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
    block_leave(cursor);
    if (--cursor->file->cursors == 0)
        TAILQ_INSERT_TAIL(&shelf->unused, cursor->file, link);
    while (shelf->index_bytes > shelf->limits.index_bytes && !TAILQ_EMPTY(&shelf->unused))
        index_drop(TAILQ_FIRST(&shelf->unused));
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
        base_status_drop(blk_delete(file->shelf->blk, file->path, patience(file)));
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
    return base_bytes_cmp(row, ch_bytes_of(file->meta->first_row)) >= 0 &&
           base_bytes_cmp(row, ch_bytes_of(file->meta->last_row)) <= 0 &&
           (!file->index ||
            tab_bloom_may_hold(base_bytes(file->filter, file->filter_length), row_hash));
}

/* ---- cursors ---- */

static CH_WAITS bool may_seek(cursor_t *cursor)
{
    cursor->base.valid = false;
    return !base_failed(cursor->base.status) && (cursor->has_index || index_take(cursor));
}

/* Takes the result of a move within a block. False: the search goes on in another block. */
static bool arrives(cursor_t *cursor, bool found)
{
    cursor->base.valid = found;
    cursor->base.key = base_buf_bytes(&cursor->entries.key);
    cursor->base.value = cursor->entries.value;
    if (!found)
        is_well_formed(cursor, !cursor->entries.malformed);
    return found || base_failed(cursor->base.status);
}

static CH_WAITS void iter_next(struct tab_iter *iter)
{
    cursor_t *cursor = (cursor_t *)iter;
    while (!arrives(cursor, cursor->block && tab_entries_next(&cursor->entries)) &&
           cursor->number + 1 < cursor->file->index->count)
        block_enter(cursor, cursor->number + 1);
}

static CH_WAITS void iter_seek(struct tab_iter *iter, struct base_bytes key)
{
    cursor_t *cursor = (cursor_t *)iter;
    if (!may_seek(cursor))
        return;
    size_t number = tab_index_find(cursor->file->index, key, cursor->number);
    if (number < cursor->file->index->count &&
        !arrives(cursor, block_enter(cursor, number) && tab_entries_seek(&cursor->entries, key)))
        iter_next(iter);
}

/* `key` is as for tab_entries_seek_before. */
static CH_WAITS void seek_back(cursor_t *cursor, const struct base_bytes *key)
{
    if (!may_seek(cursor))
        return;
    const struct tab_index *index = cursor->file->index;
    size_t end = key ? tab_index_find(index, *key, cursor->number) + 1 : index->count;
    for (size_t i = MIN(end, index->count); i-- > 0;)
        if (arrives(cursor,
                    block_enter(cursor, i) && tab_entries_seek_before(&cursor->entries, key)))
            return;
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
    base_buf_free(&cursor->entries.key);
    tab_ahead_drop(&cursor->ahead);
    tab_sstable_unref(cursor->file);
    free(cursor);
}

struct tab_iter *tab_sstable_iter(struct tab_sstable *file, bool fill_cache)
{
    static const struct tab_iter_ops ops = { iter_seek, iter_seek_before, iter_seek_last, iter_next,
                                             iter_free };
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

void tab_sstable_limit(struct tab_iter *iter, struct tab_claim *claim)
{
    ((cursor_t *)iter)->claim = claim;
}

static void prefetch_fiber(void *cursor)
{
    CH_FIBER_ENTRY();
    index_take(cursor);
    tab_iter_free(cursor);
}

void tab_sstable_prefetch(struct tab_sstable *file)
{
    if (file->reader || file->prefetched)
        return;
    struct tab_iter *iter = tab_sstable_iter(file, false);
    file->prefetched = true;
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

/* ---- what the index alone tells ---- */

static uint64_t offset_of(const struct tab_sstable *file, struct base_bytes row)
{
    return tab_index_offset(file->index, block_of(file->index, row));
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
    if (index_take((cursor_t *)iter)) {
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
