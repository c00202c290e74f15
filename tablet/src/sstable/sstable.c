/* sstable.c: reading SSTables: see sstable.h.
 *
 * Invariants:
 * 1. A block that several cursors want at once is fetched once. The others copy it.
 * 2. Only fibers of this loop touch the block cache and the table. A fiber that waits inside a read
 *    holds nothing of LevelDB that another one could change.
 * 3. A file keeps its index while a cursor uses it. Without one it is in the shelf's list.
 * 4. A file is deleted only after its last reference is gone, and only if `garbage` is set. Its
 *    tablet sets that after METADATA no longer names the file. */
#include "sstable.h"

#include <stdlib.h>

#include "bloom.h"
#include "base/correct.h"
#include "chassis/log.h"
#include "chassis/trace.h"
#include "key.h"
#include "sstable_int.h"

enum { READ_TIMEOUT_S = 20, KEY_SEARCH_MAX = 256 };
enum { FOOTER_BYTES = 48 /* LevelDB's, which has no checksum */, CORRECTED_BYTES_MAX = 64 << 10 };
static const uint32_t CRC_MASK = 0xa282ead8;

struct tab_sstable_cursor {
    struct tab_iter base;
    struct tab_sstable *file;
    struct tab_bridge_iter *bridge; /* NULL: it has not moved yet */
    struct tab_ahead ahead;
    bool fill_cache, skips_damage;
    struct tab_claim *claim; /* may be NULL */
    uint64_t claimed;        /* the size of the block that it fetched last */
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

/* A block of LevelDB's ends in its masked CRC-32C. */
static bool is_block(struct base_bytes block)
{
    if (block.len < 4)
        return false;
    uint32_t crc = base_crc32c(0, block.data, block.len - 4);
    return (crc >> 15 | crc << 17) + CRC_MASK == base_get_le32(block.data + block.len - 4);
}

/* False without a status: LevelDB goes on with the next block. */
static CH_WAITS bool read_damaged(cursor_t *cursor, uint64_t offset, uint8_t *data, size_t len)
{
    if (len < 4 || !read_range(cursor, offset, data, len)) {
        cursor->base.status = base_status_unless(cursor->base.status, BASE_DATA_LOSS);
        return false;
    }
    uint32_t rotated = base_get_le32(data + len - 4) - CRC_MASK,
             crc = rotated << 15 | rotated >> 17;
    if (offset + FOOTER_BYTES == cursor->file->table_length)
        return true;
    if (len <= CORRECTED_BYTES_MAX)
        base_crc32c_correct(0, data, len - 4, &crc);
    return is_block(base_bytes(data, len));
}

/* The bounds of blocks that are read ahead are not known yet. read_block checks each one. */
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
    ch_count(file->shelf->bytes_read, len);
    if (goes_on(cursor, blk_read_record(file->reader, offset, data, len, is_whole, patience(file))))
        mine.data = data;
    LIST_REMOVE(&mine, link);
    ch_done_set(&mine.done);
    if (mine.waiters)
        ch_done_wait_always(&mine.released);
    return mine.data != NULL;
}

static CH_WAITS bool read_block(cursor_t *cursor, uint64_t offset, void *data, size_t len)
{
    struct tab_sstable *file = cursor->file;
    struct tab_ahead *ahead = &cursor->ahead;
    if (cursor->skips_damage)
        return read_damaged(cursor, offset, data, len);
    if (!file->table) {
        file->index_bytes += len;
        return read_range(cursor, offset, data, len);
    }
    if (!tab_ahead_get(ahead, offset, data, len) && !join_fetch(file, offset, data, len)) {
        if (!tab_ahead_plan(ahead, offset, len, file->table_length))
            return fetch(cursor, offset, data, len, is_block);
        if (!fetch(cursor, offset, ahead->data.data, ahead->data.len, is_checked_later)) {
            /* The lost bytes may belong to a later block, which the reader may never need. */
            cursor->base.status = base_status_unless(cursor->base.status, BASE_DATA_LOSS);
            tab_ahead_drop(ahead);
            return !base_failed(cursor->base.status) && fetch(cursor, offset, data, len, is_block);
        }
        tab_ahead_get(ahead, offset, data, len);
    }
    return is_block(base_bytes(data, len)) || fetch(cursor, offset, data, len, is_block);
}

/* The size to which LevelDB will unpack a block; 0: it is not compressed. A block's last five bytes
 * are its kind and its checksum, and snappy's bytes begin with that size. */
static uint64_t unpacked_size(struct base_bytes block)
{
    enum { TRAILER = 5, SNAPPY = 1 };
    uint64_t size;
    bool packed = block.len > TRAILER && block.data[block.len - TRAILER] == SNAPPY;
    return packed && base_take_varint(&block, &size) ? size : 0;
}

/* LevelDB has allocated `data`, but pages that nobody has written to take no memory. It unpacks the
 * block and lets go of the last one before another fiber runs. */
static CH_WAITS bool read_claimed(cursor_t *cursor, uint64_t offset, void *data, size_t len)
{
    struct tab_claim *claim = cursor->claim;
    if (!goes_on(cursor, tab_claim_take(claim, len)))
        return false;
    bool ok = read_block(cursor, offset, data, len);
    uint64_t unpacked = ok ? unpacked_size(base_bytes(data, len)) : 0;
    ok = ok && goes_on(cursor, tab_claim_take(claim, unpacked));
    if (!ok || unpacked)
        tab_claim_give(claim, len);
    if (ok) {
        tab_claim_give(claim, cursor->claimed);
        cursor->claimed = unpacked ? unpacked : len;
    }
    return ok;
}

/* LevelDB does not say for which iterator it reads. After a failure it tries every further
 * block. */
static CH_WAITS bool on_read(void *self, uint64_t offset, size_t len, void *data)
{
    struct tab_sstable *file = self;
    cursor_t *cursor = file->moving;
    bool ok = !base_failed(cursor->base.status) &&
              (cursor->claim && file->table ? read_claimed(cursor, offset, data, len)
                                            : read_block(cursor, offset, data, len));
    file->moving = cursor;
    return ok;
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
    char error[256];
    if ((!file->reader &&
         !goes_on(cursor, blk_open_read(shelf->blk, file->path, patience(file), &file->reader))) ||
        !filter_read(cursor))
        return;
    file->index_bytes = file->filter_length;
    file->moving = cursor;
    file->table =
        tab_bridge_open(on_read, file, file->table_length,
                        in_memory ? shelf->in_memory : shelf->cache, error, sizeof(error));
    if (!file->table) {
        is_sound(cursor, base_failed(cursor->base.status), error);
        return;
    }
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
    tab_bridge_close(file->table);
    free(file->filter);
    file->table = NULL;
    file->filter = NULL;
}

static CH_WAITS bool index_take(cursor_t *cursor)
{
    struct tab_sstable *file = cursor->file;
    if (!file->table) {
        enum ch_outcome outcome =
            CH_TRACE_WAIT("a file's index", ch_mutex_lock(&file->loading, patience(file)));
        if (!goes_on(cursor, ch_outcome_status(outcome, "waiting for its index")))
            return false;
        if (!file->table)
            index_load(cursor);
        ch_mutex_unlock(&file->loading);
    }
    if (!file->table)
        return false;
    if (file->cursors++ == 0)
        TAILQ_REMOVE(&file->shelf->unused, file, link);
    cursor->bridge = tab_bridge_iter_new(file->table, cursor->fill_cache);
    return true;
}

static void index_leave(cursor_t *cursor)
{
    struct tab_shelf *shelf = cursor->file->shelf;
    tab_bridge_iter_free(cursor->bridge);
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
    if (file->table)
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
           (!file->table ||
            tab_bloom_may_hold(base_bytes(file->filter, file->filter_length), row_hash));
}

/* ---- cursors ---- */

static CH_WAITS void move(struct tab_iter *iter, enum tab_bridge_move how, struct base_bytes key)
{
    cursor_t *cursor = (cursor_t *)iter;
    struct tab_bridge_entry at;
    iter->valid = false;
    if (base_failed(iter->status) || (!cursor->bridge && !index_take(cursor)))
        return;
    cursor->file->moving = cursor;
    const char *error = tab_bridge_iter_move(cursor->bridge, how, key.data, key.len, &at);
    iter->valid = !base_failed(iter->status) &&
                  is_sound(cursor, !error || cursor->skips_damage, error) && at.key;
    iter->key = base_bytes(at.key, at.key_len);
    iter->value = base_bytes(at.value, at.value_len);
}

static CH_WAITS void iter_seek(struct tab_iter *iter, struct base_bytes key)
{
    move(iter, TAB_BRIDGE_SEEK, key);
}

static CH_WAITS void iter_seek_before(struct tab_iter *iter, struct base_bytes key)
{
    move(iter, TAB_BRIDGE_SEEK, key);
    move(iter, iter->valid ? TAB_BRIDGE_PREV : TAB_BRIDGE_LAST, BASE_BYTES_EMPTY);
}

static CH_WAITS void iter_seek_last(struct tab_iter *iter)
{
    move(iter, TAB_BRIDGE_LAST, BASE_BYTES_EMPTY);
}

static CH_WAITS void iter_next(struct tab_iter *iter)
{
    move(iter, TAB_BRIDGE_NEXT, BASE_BYTES_EMPTY);
}

static void iter_free(struct tab_iter *iter)
{
    cursor_t *cursor = (cursor_t *)iter;
    if (cursor->bridge)
        index_leave(cursor);
    if (cursor->claim)
        tab_claim_give(cursor->claim, cursor->claimed);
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

/* ---- what the index alone tells ---- */

static uint64_t offset_of(const struct tab_sstable *file, struct base_bytes row)
{
    struct base_buf key = { 0 };
    tab_key_put_row(&key, row);
    uint64_t offset = tab_bridge_offset(file->table, key.data, key.len);
    base_buf_free(&key);
    return offset;
}

/* LevelDB turns only keys into offsets. So this finds the greatest key below `offset` bit by
 * bit. */
static void key_below(const struct tab_sstable *file, uint64_t offset, struct base_buf *key)
{
    do {
        base_buf_put_u8(key, 0);
        uint8_t *last = &key->data[key->len - 1];
        for (uint8_t bit = 0x80; bit; bit >>= 1) {
            *last |= bit;
            if (tab_bridge_offset(file->table, key->data, key->len) >= offset)
                *last ^= bit;
        }
    } while (key->len < KEY_SEARCH_MAX);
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
            key_below(file, low + *bytes / 2, middle);
    }
    struct base_status status = base_status_copy(&iter->status);
    tab_iter_free(iter);
    return status;
}
