/* A table's index must lead to every key and stay short, because a server keeps it in memory. */
#include <stdio.h>

#include "base/bytes.h"
#include "sstable/sstable_bridge.h"
#include "test.h"

static struct base_buf file;
static size_t reads;

static void on_write(void *self, const void *data, size_t len)
{
    base_buf_put(&file, data, len);
}

static bool on_read(void *self, uint64_t offset, size_t len, void *data)
{
    memcpy(data, file.data + offset, len);
    reads++;
    return true;
}

/* Each key gets a block of its own. */
static struct tab_bridge_table *table_of(const char *const *keys, size_t count)
{
    struct tab_bridge_builder *builder = tab_bridge_builder_new(1, on_write, NULL);
    uint64_t size;
    char error[100];
    for (size_t i = 0; i < count; i++)
        tab_bridge_builder_add(builder, keys[i], strlen(keys[i]), "v", 1);
    cr_assert(tab_bridge_builder_finish(builder, &size));
    tab_bridge_builder_free(builder);
    struct tab_bridge_table *table =
        tab_bridge_open(on_read, NULL, size, NULL, error, sizeof(error));
    cr_assert(table, "%s", error);
    return table;
}

/* Returns the number of blocks that the seek has read. */
static size_t seek(struct tab_bridge_table *table, const char *key, const char *expected)
{
    struct tab_bridge_iter *iter = tab_bridge_iter_new(table, false);
    struct tab_bridge_entry at;
    reads = 0;
    cr_assert_null(tab_bridge_iter_move(iter, TAB_BRIDGE_SEEK, key, strlen(key), &at));
    cr_assert(base_bytes_eq_str(base_bytes(at.key, at.key_len), expected), "seeking %s", key);
    tab_bridge_iter_free(iter);
    return reads;
}

Test(bridge, every_key_is_found_in_one_block)
{
    static const char *const keys[] = { "a",      "aa",        "aaaa",      "ab",
                                        "abzz",   "acaa",      "acz",       "b\x7f",
                                        "b\x80z", "b\xff\xff", "c\x01\x01", "\xff\xff" };
    enum { COUNT = sizeof(keys) / sizeof(keys[0]) };
    struct tab_bridge_table *table = table_of(keys, COUNT);
    for (size_t i = 0; i < COUNT; i++) {
        char after[16];
        snprintf(after, sizeof(after), "%s\x01", keys[i]);
        cr_assert_eq(seek(table, keys[i], keys[i]), 1);
        seek(table, after, i + 1 < COUNT ? keys[i + 1] : "");
    }
    tab_bridge_close(table);
    base_buf_free(&file);
}

Test(bridge, the_index_holds_a_key_only_up_to_the_byte_that_differs)
{
    static const char *const keys[] = { "row17:column", "row18:column" };
    struct tab_bridge_table *table = table_of(keys, 2);
    cr_assert_eq(tab_bridge_offset(table, "row18", 5), 0);
    cr_assert_gt(tab_bridge_offset(table, "row18:", 6), 0);
    tab_bridge_close(table);
    base_buf_free(&file);
}
