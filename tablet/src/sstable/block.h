/* block.h: reads the blocks and the index of LevelDB's table format. LevelDB writes the tables, but
 * its reader can neither cache compressed blocks nor tell a scan's blocks from others. Pure.
 *
 * | part | bytes |
 * |---|---|
 * | table | data blocks, an unused block, the index block, the footer |
 * | stored block | contents, kind u8 (0: plain, 1: Snappy), masked CRC-32C of both u32 |
 * | contents | entries, the offset u32 of each restart (0 first), the number of restarts u32 |
 * | entry | three varints (key bytes shared with the last entry, other key bytes, value bytes),
 * |       | the other key bytes, the value. A restart is an entry that shares nothing. |
 * | handle | two varints: a block's offset, and its length without kind and checksum |
 * | footer | handles of the unused block and of the index block, padding, magic u64 |
 *
 * The index block has an entry for each data block, whose value is the handle. Its key is at least
 * that block's last key, and less than the next block's first. If it is the key of a cell and a
 * zero byte, the block has only that cell. Large values are written so, and a reader can pass them
 * without their blocks. A reader that does not know this finds an ordinary index. */
#ifndef TAB_BLOCK_H
#define TAB_BLOCK_H

#include "base/codec.h"

enum { TAB_BLOCK_TRAILER = 5, TAB_FOOTER_BYTES = 48 };

/* ---- stored blocks, of at least TAB_BLOCK_TRAILER bytes ---- */
bool tab_block_is_whole(struct base_bytes stored);
/* Corrects one wrong byte, if it can. */
void tab_block_correct(uint8_t *stored, size_t len);
/* The size of its contents; 0: it is not compressed, or names an impossible size. */
size_t tab_block_unpacked_size(struct base_bytes stored);
/* Decompresses into `out`, which has that size. False: the block is malformed. */
bool tab_block_unpack(struct base_bytes stored, uint8_t *out) BASE_MUST_CHECK;

/* ---- a cursor in a block's contents. A move returns whether it has found an entry. ---- */
struct tab_entries {
    struct base_buf key;
    struct base_bytes value;
    size_t shared; /* the key begins with so many bytes of the key before */
    bool malformed;
    /* private */
    const uint8_t *data;
    size_t next, end, restarts;
    struct tab_decoded *decoded;
};
/* Stands before the first entry of `contents`, which is lent. `at` is zeroed, or was used
 * before. */
void tab_entries_open(struct tab_entries *at, struct base_bytes contents);
void tab_entries_free(struct tab_entries *at);
bool tab_entries_next(struct tab_entries *at);
/* The same for the usual entry, whose key adds at most TAB_SHORT_KEY bytes. A copy of that fixed
 * size needs no call. False: the cursor has not moved, so ask tab_entries_next. */
enum { TAB_SHORT_KEY = 64 };
static inline bool tab_entries_next_short(struct tab_entries *at)
{
    size_t start = at->next + 3;
    if (start + TAB_SHORT_KEY > at->end || at->malformed)
        return false;
    const uint8_t *bytes = at->data + start;
    size_t shared = bytes[-3], rest = bytes[-2], value = bytes[-1];
    if ((shared | value) >= 0x80 || rest > TAB_SHORT_KEY || start + rest + value > at->end ||
        shared > at->key.len || shared + TAB_SHORT_KEY > at->key.cap)
        return false;
    memcpy(at->key.data + shared, bytes, TAB_SHORT_KEY);
    at->shared = shared;
    at->key.len = shared + rest;
    at->value = base_bytes(bytes + rest, value);
    at->next = start + rest + value;
    return true;
}
bool tab_entries_seek(struct tab_entries *at, struct base_bytes key); /* the first entry >= key */
/* The last entry < *key; NULL: the last of all. */
bool tab_entries_seek_before(struct tab_entries *at, const struct base_bytes *key);

/* ---- the index ---- */
struct tab_handle {
    uint64_t offset;
    uint32_t len;             /* of the stored block */
    uint32_t key_end;         /* in the index's `keys` */
    struct tab_block *cached; /* the block's slot in the cache (cache.h) */
};
struct tab_index {
    struct tab_handle *blocks;
    size_t count;
    uint8_t *keys;
    size_t bytes; /* of memory */
};
/* Finds the index block. False: the footer is malformed. */
bool tab_footer_parse(const uint8_t footer[TAB_FOOTER_BYTES], uint64_t table_length,
                      struct tab_handle *index) BASE_MUST_CHECK;
/* Returns one allocation, for free(). NULL: the contents are malformed. */
struct tab_index *tab_index_parse(struct base_bytes contents, uint64_t table_length);
struct base_bytes tab_index_key(const struct tab_index *index, size_t block);
/* The only block that may hold `key`; `count`: none. It tries the block `likely` first. */
size_t tab_index_find(const struct tab_index *index, struct base_bytes key, size_t likely);
/* Where a block begins; for `count`, where the last one ends. */
uint64_t tab_index_offset(const struct tab_index *index, size_t block);

#endif
