/* sstable_fetch.c: see sstable_fetch.h. A block comes from the cache, from what was read ahead, or
 * from blockstore. A block that several cursors want at once is fetched once. The others copy
 * it. */
#include "sstable_fetch.h"

#include <sys/param.h>

#include "chassis/sim.h"
#include "chassis/trace.h"

enum {
    READ_TIMEOUT_S = 20,
    LONG_SCAN_BYTES = 1 << 20,
    BULK_AHEAD_BYTES = 128 << 10,
    HOT_PARTS = 16 /* one scan or one large block evicts at most such a part of the cache */
};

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

ch_time tab__read_deadline(const struct tab_sstable *file)
{
    return ch_context_deadline(ch_in(file->shelf->env, READ_TIMEOUT_S * CH_S));
}

bool tab__goes_on(cursor_t *cursor, struct base_status status)
{
    if (!base_failed(status))
        return true;
    if (status.code == BASE_NOT_FOUND) /* the tablet has moved, and its new server has merged it */
        status.code = BASE_UNAVAILABLE;
    base_status_free(&cursor->base.status);
    cursor->base.status = base_status_wrap(status, "SSTable %s", cursor->file->path);
    return false;
}

bool tab__is_sound(cursor_t *cursor, bool sound, const char *otherwise)
{
    return sound || tab__goes_on(cursor, base_status_make(BASE_DATA_LOSS, "%s", otherwise));
}

bool tab__read_range(cursor_t *cursor, uint64_t offset, void *data, size_t len)
{
    struct tab_sstable *file = cursor->file;
    size_t got = 0;
    ch_count(file->shelf->bytes_read, len);
    if (cursor->skips_damage)
        return tab__goes_on(cursor, blk_read_record(file->reader, offset, data, len, NULL,
                                                    tab__read_deadline(file)));
    return tab__goes_on(
               cursor, blk_read(file->reader, offset, data, len, tab__read_deadline(file), &got)) &&
           tab__is_sound(cursor, got == len, "it is shorter than METADATA says");
}

/* False without a status: the block is lost. */
bool tab__read_damaged(cursor_t *cursor, uint64_t offset, uint8_t *data, size_t len)
{
    if (!tab__read_range(cursor, offset, data, len)) {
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
    if (fetch->data) {
        ch_sim_probe(file->shelf->env, "tablet fetch shared");
        memcpy(data, fetch->data + (offset - fetch->offset), len);
    }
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
    ch_count(cursor->warms ? file->shelf->warmed : file->shelf->fetches, 1);
    ch_count(file->shelf->bytes_read, len);
    if (tab__goes_on(cursor, blk_read_record(file->reader, offset, data, len, is_whole,
                                             tab__read_deadline(file))))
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
    return cursor->fill_cache &&
           cache->bytes + cursor->ahead.budget->first < cache->bytes_max / 8 * 7;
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

size_t tab__block_of(const struct tab_index *index, struct base_bytes row)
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
    size_t last = cursor->end.len ? tab__block_of(index, cursor->end) : index->count;
    uint64_t end = tab_index_offset(index, MIN(last + 1, index->count));
    if (!ahead->next && ahead->size) /* the expected bytes begin and end inside blocks */
        ahead->size = MIN(ahead->size + len + MIN(ahead->size, len), TAB_AHEAD_MOST);
    if (cursor->bulk && cursor->walked) /* the walk has rows in this file */
        ahead->size = MAX(ahead->size, BULK_AHEAD_BYTES);
    if (may_stock(cursor) && next < index->count && !index->blocks[next].cached) {
        ahead->size = MAX(ahead->size, ahead->budget->first);
        end = MIN(MAX(end, offset + ahead->budget->first), tab_index_offset(index, index->count));
    }
    return tab_ahead_plan(ahead, offset, len, end);
}

static CH_WAITS bool read_block(cursor_t *cursor, uint64_t offset, void *data, size_t len)
{
    struct tab_sstable *file = cursor->file;
    struct tab_ahead *ahead = &cursor->ahead;
    if (cursor->skips_damage)
        return tab__read_damaged(cursor, offset, data, len);
    if (tab_ahead_get(ahead, offset, data, len)) {
        ch_sim_probe(file->shelf->env, "tablet block was read ahead");
    } else if (!join_fetch(file, offset, data, len)) {
        if (!plan_ahead(cursor, offset, len))
            return fetch(cursor, offset, data, len, tab_block_is_whole);
        if (!fetch(cursor, ahead->offset, ahead->data.data, ahead->data.len, is_checked_later)) {
            /* The lost bytes may belong to another block, which the reader may never need. */
            cursor->base.status = base_status_unless(cursor->base.status, BASE_DATA_LOSS);
            tab_ahead_drop(ahead);
            return !base_failed(cursor->base.status) &&
                   fetch(cursor, offset, data, len, tab_block_is_whole);
        }
        tab_ahead_get(ahead, offset, data, len);
        if (ahead->offset < offset)
            ch_sim_probe(file->shelf->env, "tablet read ahead backwards");
        else
            stock(cursor);
    }
    return tab_block_is_whole(base_bytes(data, len)) ||
           fetch(cursor, offset, data, len, tab_block_is_whole);
}

/* ---- the cursor's block. Where it skips damage, false may come without a status. ---- */

bool tab__is_well_formed(cursor_t *cursor, bool sound)
{
    return tab__is_sound(cursor, sound || cursor->skips_damage, "a malformed block") && sound;
}

/* Replaces what the cursor has claimed. It holds both amounts while it waits. */
static CH_WAITS bool claim_block(cursor_t *cursor, uint64_t bytes)
{
    if (!cursor->claim)
        return true;
    if (!tab__goes_on(cursor, tab_claim_take(cursor->claim, bytes)))
        return false;
    tab_claim_give(cursor->claim, cursor->claimed);
    cursor->claimed = bytes;
    return true;
}

void tab__block_leave(cursor_t *cursor)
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
           (claim_block(cursor, size) &&
            tab__is_well_formed(cursor, tab_block_expand(&cursor->block)));
}

static void block_note_use(cursor_t *cursor, struct tab_handle *handle)
{
    struct tab_shelf *shelf = cursor->file->shelf;
    struct tab_cache *cache = cursor->file->cache;
    uint64_t part = cache->bytes_max / HOT_PARTS;
    bool cold =
        cache == &shelf->cache && (cursor->bulk || cursor->walked > MIN(LONG_SCAN_BYTES, part) ||
                                   cursor->block->len > MAX(TAB_LARGE_BLOCK, part));
    cursor->marks = !cold;
    ch_count(shelf->entered, 1);
    ch_count(shelf->scanned, cold);
    tab_cache_use(cache, &handle->cached, cursor->block, !cold);
}

void tab__block_reach(cursor_t *cursor, size_t number)
{
    if (cursor->block && (number == cursor->number + 1 || number + 1 == cursor->number))
        cursor->walked += cursor->block->contents.len;
    tab__block_leave(cursor);
    cursor->number = number;
}

static struct tab_block *take_cached(const struct tab_sstable *file, struct tab_handle *handle)
{
    struct tab_block *block = handle->cached;
    BASE_ASSERT(block->slot == &handle->cached); /* else it has the bytes of another block */
    ch_sim_probe(file->shelf->env, file->cache == &file->shelf->in_memory ? "tablet block in memory"
                                   : block->keeps_contents ? "tablet block cached decompressed"
                                                           : "tablet block cached as stored");
    return tab_block_ref(block);
}

/* An open block may have come from the cache, or be larger than it was stored. The reader keeps it
 * in memory whatever the cache evicts, and copies its cells. */
static CH_WAITS bool claim_contents(cursor_t *cursor)
{
    size_t bytes = MIN(cursor->block->contents.len, TAB_LARGE_BLOCK);
    return bytes <= MAX(cursor->claimed, TAB_SMALL_BLOCK) || claim_block(cursor, bytes);
}

bool tab__block_enter(cursor_t *cursor, size_t number)
{
    struct tab_handle *handle = &cursor->file->index->blocks[number];
    if (cursor->block && number == cursor->number)
        return true;
    tab__block_reach(cursor, number);
    if (handle->cached)
        cursor->block = take_cached(cursor->file, handle);
    if ((!cursor->block && !block_fetch(cursor, handle)) ||
        !tab__is_well_formed(cursor, tab_block_open(cursor->block)) || !claim_contents(cursor)) {
        tab__block_leave(cursor);
        return false;
    }
    tab_ahead_visit(&cursor->ahead, handle->offset, handle->len);
    if (cursor->fill_cache)
        block_note_use(cursor, handle);
    tab_entries_open(&cursor->entries, cursor->block->contents);
    return true;
}
