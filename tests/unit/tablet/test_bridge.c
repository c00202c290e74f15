/* Strata's reader must find every key in the tables that LevelDB writes, and stay within a
 * malformed block. A table's index must stay short, because a server keeps it in memory. */
#include <stdio.h>
#include <stdlib.h>

#include "sstable/block.h"
#include "sstable/cache.h"
#include "sstable/sstable_bridge.h"
#include "test.h"

static struct base_buf file;
static struct tab_index *table;
static struct tab_block *block;
static struct tab_entries at;

static void on_write(void *self, const void *data, size_t len)
{
    base_buf_put(&file, data, len);
}

static void enter(const struct tab_handle *handle)
{
    tab_block_unref(block);
    block = tab_block_new(handle->len);
    memcpy(block->stored, file.data + handle->offset, handle->len);
    cr_assert(tab_block_is_whole(base_bytes(block->stored, block->len)) && tab_block_open(block));
    tab_entries_open(&at, block->contents);
}

/* Each key is its own value. */
static void write_table(const char *const *keys, size_t count, size_t block_bytes)
{
    struct tab_bridge_builder *builder = tab_bridge_builder_new(block_bytes, on_write, NULL);
    struct tab_handle handle;
    uint64_t size;
    for (size_t i = 0; i < count; i++)
        tab_bridge_builder_add(builder, keys[i], strlen(keys[i]), keys[i], strlen(keys[i]));
    cr_assert(tab_bridge_builder_finish(builder, &size));
    tab_bridge_builder_free(builder);
    cr_assert(tab_footer_parse(file.data + size - TAB_FOOTER_BYTES, size, &handle));
    enter(&handle);
    table = tab_index_parse(block->contents, size);
    cr_assert(table);
}

static bool is_at(const char *key)
{
    return base_bytes_eq_str(base_buf_bytes(&at.key), key) && base_bytes_eq_str(at.value, key);
}

static void check_keys(const char *const *keys, size_t count)
{
    for (size_t i = 0, last = SIZE_MAX; i < count; i++) {
        struct base_bytes key = base_bytes_str(keys[i]), after = base_bytes(key.data, key.len + 1);
        size_t number = tab_index_find(table, key, i % 7);
        cr_assert_lt(number, table->count);
        enter(&table->blocks[number]);
        cr_assert(tab_entries_seek(&at, key) && is_at(keys[i]), "seeking %s", keys[i]);
        cr_assert_eq(tab_entries_seek_before(&at, &key), number == last);
        cr_assert(number != last ||
                  (is_at(keys[i - 1]) && tab_entries_next(&at) && is_at(keys[i])));
        if (tab_entries_seek(&at, after))
            cr_assert(i + 1 < count && is_at(keys[i + 1]));
        else
            cr_assert(tab_entries_seek_before(&at, NULL) && is_at(keys[i]));
        last = number;
    }
    for (size_t number = table->count, i = count; number-- > 0;) { /* as a backward scan does */
        struct base_bytes key = BASE_BYTES_EMPTY;
        enter(&table->blocks[number]);
        while (tab_entries_seek_before(&at, key.len ? &key : NULL)) {
            key = base_bytes_str(keys[--i]);
            cr_assert(is_at(keys[i]) && tab_entries_seek(&at, key) && is_at(keys[i]));
            cr_assert(!tab_entries_next(&at) || is_at(keys[i + 1]));
        }
        cr_assert(number > 0 || i == 0);
    }
}

enum { MANY = 1000 };

static const char *const *many_keys(void)
{
    static char texts[MANY][300];
    static const char *keys[MANY];
    for (int i = 0; i < MANY; i++) {
        snprintf(texts[i], sizeof(texts[i]), "row%05d%*s", i * 7, i % 5 ? i % 3 : i % 290, "");
        keys[i] = texts[i];
    }
    return keys;
}

Test(bridge, keys_are_found_among_the_restarts_of_compressed_blocks)
{
    write_table(many_keys(), MANY, 8192);
    check_keys(many_keys(), MANY);
    cr_assert_lt(block->len, block->contents.len);
}

Test(bridge, an_empty_table_has_no_block)
{
    write_table(NULL, 0, 1);
    cr_assert_eq(table->count, 0);
}

Test(bridge, no_entry_reaches_beyond_a_malformed_block)
{
    size_t refused = 0;
    write_table(many_keys(), 50, 8192);
    enter(&table->blocks[0]);
    size_t len = block->contents.len;
    uint8_t *copy = base_malloc(len);
    for (size_t i = 0; i < 8 * len; i++) {
        memcpy(copy, block->contents.data, len);
        copy[i / 8] ^= 1 << i % 8;
        tab_entries_open(&at, base_bytes(copy, len));
        for (bool more = tab_entries_seek(&at, BASE_BYTES_LIT("row00150")); more;
             more = tab_entries_next(&at))
            cr_assert(at.value.data >= copy && at.value.data + at.value.len <= copy + len);
        refused += at.malformed;
    }
    cr_assert_gt(refused, 0);
    free(copy);
}

Test(bridge, the_first_restart_is_the_first_entry)
{
    tab_entries_open(&at, BASE_BYTES_LIT("\0\1\0a\0\1\0b\4\0\0\0\1\0\0\0"));
    cr_assert(at.malformed);
}

/* Whether a compressed block is whole that has the right checksum, and names this size. */
static bool is_whole_with(uint64_t size)
{
    base_buf_clear(&file);
    base_buf_put_varint(&file, size);
    base_buf_put(&file, "\0x\1", 3);
    uint32_t crc = base_crc32c(0, file.data, file.len);
    base_buf_put_le32(&file, (crc >> 15 | crc << 17) + 0xa282ead8);
    return tab_block_is_whole(base_buf_bytes(&file));
}

Test(bridge, a_compressed_block_has_a_possible_size)
{
    cr_assert(is_whole_with(1));
    cr_assert(!is_whole_with(0) && !is_whole_with(UINT32_MAX) && !is_whole_with(UINT64_MAX));
}

Test(bridge, the_most_compressible_block_is_whole)
{
    static char key[4 << 20];
    write_table((const char *[]){ memset(key, 'x', sizeof(key) - 1) }, 1, 8192);
    enter(&table->blocks[0]);
    cr_assert_gt(block->contents.len, 21 * (size_t)block->len);
}

Test(bridge, every_key_is_found_in_one_block)
{
    static const char *const keys[] = { "a",      "aa",        "aaaa",      "ab",
                                        "abzz",   "acaa",      "acz",       "b\x7f",
                                        "b\x80z", "b\xff\xff", "c\x01\x01", "\xff\xff" };
    enum { COUNT = sizeof(keys) / sizeof(keys[0]) };
    write_table(keys, COUNT, 1);
    check_keys(keys, COUNT);
}

Test(bridge, the_index_holds_a_key_only_up_to_the_byte_that_differs)
{
    static const char *const keys[] = { "row17:column", "row18:column" };
    write_table(keys, 2, 1);
    cr_assert(base_bytes_eq_str(tab_index_key(table, 0), "row18"));
}
