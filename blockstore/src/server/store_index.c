/* store_index.c: the trailers of finished blocks in one file, so that a start need not open each.
 *
 * The index is only a cache. The folder says which blocks there are, and a block that the index
 * lacks has its trailer read. The file has "SBLKIDX1", bytes 8-47 of each trailer in the order of
 * ids, and a little-endian crc u32.
 *
 * Invariant: an entry never describes another file than the one under its block's name. A wrong
 * generation would make the master remove a good replica. So the index is removed, durably, before
 * a new file takes a name that it lists. */
#include <stdlib.h>

#include "base/codec.h"
#include "store_int.h"

enum {
    LOOK_S = 10,
    LACKING_MIN = 256, /* fewer trailers are read quickly enough */
    HEAD_BYTES = 8,
    ENTRY_BYTES = 40,
    CRC_BYTES = 4,
    INDEX_BYTES_MAX = 1 << 30,
};
static const char magic[HEAD_BYTES] = "SBLKIDX1";

static int by_block(const void *a, const void *b)
{
    uint64_t x = base_get_le64(a), y = base_get_le64(b);
    return (x > y) - (x < y);
}

static bool is_whole(struct base_bytes in)
{
    return in.len % ENTRY_BYTES == HEAD_BYTES + CRC_BYTES &&
           memcmp(in.data, magic, HEAD_BYTES) == 0 &&
           base_get_le32(in.data + in.len - CRC_BYTES) ==
               base_crc32c(0, in.data, in.len - CRC_BYTES);
}

static void distrust(struct blk__store *store, struct base_status why)
{
    ch_warn(store->env, "%s: without its index this server starts more slowly",
            base_status_text(&why));
    base_status_free(&why);
    base_buf_clear(&store->index.bytes);
    store->index.unknown = true;
}

void blk__index_load(struct blk__store *store)
{
    struct blk__index *index = &store->index;
    struct base_status status =
        ch_file_read_all(store->env, index->path, INDEX_BYTES_MAX, &index->bytes);
    if (!base_failed(status) && !is_whole(base_buf_bytes(&index->bytes)))
        status = base_status_make(BASE_DATA_LOSS, "%s is damaged", index->path);
    if (status.code == BASE_NOT_FOUND)
        base_status_free(&status);
    if (base_failed(status))
        distrust(store, status);
}

bool blk__index_find(const struct blk__index *index, uint64_t block, struct blk__trailer *trailer)
{
    uint8_t key[8];
    if (index->bytes.len == 0)
        return false;
    base_put_le64(key, block);
    const uint8_t *entry = bsearch(key, index->bytes.data + HEAD_BYTES,
                                   index->bytes.len / ENTRY_BYTES, ENTRY_BYTES, by_block);
    if (entry)
        *trailer = (struct blk__trailer){ .block = block,
                                          .epoch = base_get_le64(entry + 8),
                                          .start = base_get_le64(entry + 16),
                                          .length = base_get_le64(entry + 24),
                                          .generation = base_get_le64(entry + 32) };
    return entry != NULL;
}

struct base_status blk__index_make_way(struct blk__store *store, uint64_t block)
{
    struct blk__index *index = &store->index;
    struct blk__trailer trailer;
    index->lacking++;
    if (!index->unknown && !blk__index_find(index, block, &trailer))
        return BASE_STATUS_OK;
    BASE_TRY(base_status_unless(ch_file_remove(store->env, index->path), BASE_NOT_FOUND));
    BASE_TRY(ch_dir_sync(store->env, store->dir));
    base_buf_clear(&index->bytes);
    index->unknown = false;
    index->lacking = HASH_COUNT(store->table);
    return BASE_STATUS_OK;
}

static void encode(const struct blk__store *store, struct base_buf *out)
{
    base_buf_clear(out);
    base_buf_put(out, magic, HEAD_BYTES);
    for (const struct blk__replica *r = store->table; r; r = r->hh.next) {
        if (r->phase != BLK_FINISHED || r->bad)
            continue;
        base_buf_put_le64(out, r->block);
        base_buf_put_le64(out, r->epoch);
        base_buf_put_le64(out, r->start);
        base_buf_put_le64(out, r->length);
        base_buf_put_le64(out, r->generation);
    }
    qsort(out->data + HEAD_BYTES, out->len / ENTRY_BYTES, ENTRY_BYTES, by_block);
    base_buf_put_le32(out, base_crc32c(0, out->data, out->len));
}

void blk__index_write(struct blk__store *store)
{
    struct blk__index *index = &store->index;
    ch_mutex_lock_always(&store->names);
    /* A power cut must not bring back an older file under a name that the index lists. */
    struct base_status status = ch_dir_sync(store->env, store->blocks_dir);
    if (base_failed(status)) {
        blk__store_fail(store, status);
    } else if (!blk__store_failed(store)) {
        encode(store, &index->bytes);
        index->unknown = false;
        status = ch_file_write_all(store->env, index->path, base_buf_bytes(&index->bytes));
        if (base_failed(status))
            distrust(store, status);
        else
            index->lacking = 0;
    }
    ch_mutex_unlock(&store->names);
}

void blk__index_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct blk__store *store = arg;
    while (!store->closing &&
           ch_cond_wait(&store->closed, ch_in(store->env, LOOK_S * CH_S)) == CH_TIMEOUT)
        if (store->index.lacking >= LACKING_MIN && HASH_COUNT(store->table) >= LACKING_MIN)
            blk__index_write(store);
}
