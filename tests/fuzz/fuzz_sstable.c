/* A damaged SSTable with right checksums is refused, or has the entries that LevelDB reads in it.
 * In an undamaged one, every seek agrees with LevelDB too. LevelDB gets only what Strata accepts,
 * because its own reader trusts some lengths. */
#include "fuzz.h"
#include "leveldb_oracle.h"
#include "sstable/block.h"
#include "sstable/cache.h"
#include "sstable/key.h"
#include "sstable/sstable_bridge.h"

enum { ROWS = 400, SEEKS = 4, MAGIC_BYTES = 8 };

static struct base_arena arena;

struct table {
    struct base_bytes bytes;
    struct tab_index *index;
    struct base_bytes *blocks; /* their contents */
    bool recomputes;           /* reading a block first makes its checksum right */
};

/* ---- reading ---- */

static uint32_t checksum_of(const uint8_t *stored, size_t len)
{
    uint32_t crc = base_crc32c(0, stored, len - 4);
    return (crc >> 15 | crc << 17) + 0xa282ead8;
}

/* The contents are copied, so that redzones enclose them. */
static bool block_read(const struct table *table, struct tab_handle at, struct base_bytes *contents)
{
    uint8_t *stored = (uint8_t *)table->bytes.data + at.offset;
    if (table->recomputes)
        base_put_le32(stored + at.len - 4, checksum_of(stored, at.len));
    struct tab_block *block = tab_block_new(at.len);
    memcpy(block->stored, stored, at.len);
    bool sound = tab_block_is_whole(base_bytes(stored, at.len)) && tab_block_open(block);
    *contents = base_bytes(base_arena_memdup(&arena, block->contents.data, block->contents.len),
                           block->contents.len);
    tab_block_unref(block);
    return sound;
}

static bool table_open(struct table *table)
{
    struct base_bytes contents;
    struct tab_handle at;
    size_t len = table->bytes.len;
    free(table->index);
    table->index = NULL;
    if (len >= TAB_FOOTER_BYTES &&
        tab_footer_parse(table->bytes.data + len - TAB_FOOTER_BYTES, len, &at) &&
        block_read(table, at, &contents))
        table->index = tab_index_parse(contents, len);
    if (!table->index)
        return false;
    table->blocks = BASE_NEW_ARRAY(&arena, struct base_bytes, table->index->count);
    for (size_t i = 0; i < table->index->count; i++)
        if (!block_read(table, table->index->blocks[i], &table->blocks[i]))
            return false;
    return true;
}

static bool is_at(const struct oracle *oracle, const struct tab_entries *at)
{
    return oracle_is_at(oracle, at->key.data, at->key.len, at->value.data, at->value.len);
}

/* The parser that continues from the last row must agree with the one that starts anew. */
static void key_check(struct base_bytes key, struct base_buf *encoded, struct base_buf *plain)
{
    struct base_buf scratch = { 0 };
    struct tab_key parsed;
    key.data = base_arena_memdup(&arena, key.data, key.len);
    bool has_row = tab_key_next_row(key, encoded, plain);
    if (tab_key_parse(key, &parsed))
        BASE_ASSERT(has_row && base_bytes_eq(tab_key_plain(parsed.row, true, &scratch),
                                             base_buf_bytes(plain)));
    base_buf_free(&scratch);
}

/* Here and below, `oracle` may be NULL. */
static bool scan(const struct table *table, struct oracle *oracle)
{
    struct tab_entries at = { 0 };
    struct base_buf encoded = { 0 }, plain = { 0 };
    for (size_t i = 0; i < table->index->count && !at.malformed; i++)
        for (tab_entries_open(&at, table->blocks[i]); tab_entries_next(&at);) {
            if (oracle) {
                BASE_ASSERT(is_at(oracle, &at));
                oracle_next(oracle);
            } else {
                fuzz_check_within(at.value, table->blocks[i]);
                key_check(base_buf_bytes(&at.key), &encoded, &plain);
            }
        }
    BASE_ASSERT(!oracle || oracle_is_at_end(oracle));
    tab_entries_free(&at);
    base_buf_free(&encoded);
    base_buf_free(&plain);
    return !at.malformed;
}

static struct base_bytes key_of(size_t row)
{
    struct base_buf key = { 0 };
    uint8_t name[] = { 'r', row >> 4, row & 15 };
    if (row % 8 == 0)
        tab_key_put_row_delete(&key, base_bytes(name, sizeof(name)), row);
    else
        tab_key_put_cell(&key, base_bytes(name, sizeof(name)), BASE_BYTES_LIT("f"), 1,
                         BASE_BYTES_LIT("q"), 1000, row);
    return base_buf_keep(&arena, &key);
}

static void seek(const struct table *table, struct oracle *oracle, bool before)
{
    struct tab_entries at = { 0 };
    struct base_bytes key = key_of(fuzz_below(ROWS));
    size_t count = table->index->count, i = tab_index_find(table->index, key, fuzz_below(count));
    bool found = false;
    for (i -= before && i == count; !found && i < count; i += before ? -1 : 1) {
        tab_entries_open(&at, table->blocks[i]);
        found = before ? tab_entries_seek_before(&at, &key) : tab_entries_seek(&at, key);
    }
    if (oracle) {
        oracle_seek(oracle, key.data, key.len, before);
        BASE_ASSERT(found ? is_at(oracle, &at) : oracle_is_at_end(oracle));
    }
    tab_entries_free(&at);
}

static bool table_check(struct base_bytes bytes, bool damaged)
{
    struct table table = { bytes, .recomputes = true };
    bool opened = table_open(&table);
    table.recomputes = false; /* If blocks overlap, one new checksum can spoil another. */
    opened = opened && table_open(&table);
    bool accepted = opened && scan(&table, NULL);
    struct oracle *oracle = accepted ? oracle_open(bytes.data, bytes.len) : NULL;
    BASE_ASSERT(!accepted || (oracle && scan(&table, oracle)));
    for (size_t i = 0; opened && i < SEEKS; i++)
        seek(&table, damaged ? NULL : oracle, i % 2);
    BASE_ASSERT(!oracle || oracle_close(oracle));
    free(table.index);
    return accepted;
}

static bool try_table(struct base_bytes bytes)
{
    return table_check(bytes, true);
}

/* ---- writing ---- */

/* `block` has its kind, but no checksum. It gets a table of its own, so its length may change. */
static bool try_block(struct base_bytes block)
{
    struct base_buf table = { 0 }, handle = { 0 };
    base_buf_put_bytes(&table, block);
    base_buf_put_le32(&table, 0);
    size_t index = table.len;
    base_buf_put_varint(&handle, 0);
    base_buf_put_varint(&handle, block.len - 1);
    base_buf_put(&table, (uint8_t[]){ 0, 1, handle.len, 0xff }, 4); /* an entry with the key FF */
    base_buf_put_bytes(&table, base_buf_keep(&arena, &handle));
    base_buf_put_le32(&table, 0); /* its restart */
    base_buf_put_le32(&table, 1);
    size_t index_len = table.len - index;
    base_buf_put(&table, (uint8_t[TAB_BLOCK_TRAILER]){ 0 }, TAB_BLOCK_TRAILER);
    size_t magic = table.len + TAB_FOOTER_BYTES - MAGIC_BYTES;
    for (int i = 0; i < 2; i++) {
        base_buf_put_varint(&table, index);
        base_buf_put_varint(&table, index_len);
    }
    while (table.len < magic)
        base_buf_put_u8(&table, 0);
    base_buf_put_le64(&table, 0xdb4775248b80fb57);
    return try_table(base_buf_keep(&arena, &table));
}

static void append(void *buf, const void *data, size_t len)
{
    base_buf_put(buf, data, len);
}

static void table_write(struct base_buf *out)
{
    static const uint8_t value[200];
    struct tab_bridge_builder *builder = tab_bridge_builder_new(64 << fuzz_below(8), append, out);
    uint64_t len;
    for (size_t row = fuzz_below(ROWS); row < ROWS; row += 1 + fuzz_below(12)) {
        struct base_bytes key = key_of(row);
        tab_bridge_builder_add(builder, key.data, key.len, value,
                               fuzz_below(fuzz_below(16) ? 4 : sizeof(value)));
    }
    BASE_ASSERT(tab_bridge_builder_finish(builder, &len) && len == out->len);
    tab_bridge_builder_free(builder);
}

static bool one_round(void)
{
    struct base_buf bytes = { 0 };
    table_write(&bytes);
    struct table table = { base_buf_keep(&arena, &bytes) };
    BASE_ASSERT(table_open(&table) && (fuzz_below(4) || table_check(table.bytes, false)));
    enum { WHOLE, STORED, CONTENTS, PARTS } part = fuzz_below(PARTS);
    if (part == WHOLE) {
        base_buf_put_bytes(&bytes, table.bytes);
    } else if (part == STORED) {
        base_buf_put(&bytes, table.bytes.data, table.index->blocks[0].len - 4);
    } else {
        base_buf_put_bytes(&bytes, table.blocks[0]);
        base_buf_put_u8(&bytes, 0);
    }
    bool accepted = fuzz_try_damaged(&bytes, part == WHOLE ? try_table : try_block);
    free(table.index);
    base_arena_free(&arena);
    return accepted;
}

int main(int argc, char **argv)
{
    return fuzz_main(argc, argv, one_round);
}
