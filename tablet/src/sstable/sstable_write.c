/* sstable_write.c: see sstable.h. The builder produces bytes, and full pieces go to blockstore as
 * they come (outbox.h). So only a few pieces are in memory, however large the file. */
#include <stdlib.h>

#include "bloom.h"
#include "chassis/offload.h"
#include "chassis/sim.h"
#include "contents.h"
#include "key.h"
#include "log/outbox.h"
#include "sstable.h"
#include "sstable_int.h"

struct tab_sstable_writer {
    struct ch_env *env;
    struct blk_writer *file;
    struct tab_outbox *out;
    char *path;
    struct tab_bridge_builder *builder;
    const struct tab_iter *adding;
    struct base_buf rows;     /* uint64_t hashes */
    struct base_buf last_row; /* encoded */
    struct base_buf first_row_plain, scratch;
    uint64_t entries, deletions, seq_min, seq_max, length;
    uint32_t checksum;
    int64_t first_us, last_us; /* of changes */
    struct tab_contents contents;
};

static void on_table_bytes(void *self, const void *data, size_t len)
{
    struct tab_sstable_writer *writer = self;
    base_buf_put(tab_outbox_piece(writer->out), data, len);
    writer->length += len;
    writer->checksum = base_crc32c(writer->checksum, data, len);
}

struct base_status tab_sstable_create(struct ch_env *env, struct blk_client *blk, const char *path,
                                      uint64_t fence, ch_time deadline,
                                      struct tab_sstable_writer **writer)
{
    struct blk_append_options options = { .create = true, .exclusive = true, .fence = fence };
    struct blk_writer *file;
    uint64_t length;
    struct base_status status = blk_open_append(blk, path, &options, deadline, &file, &length);
    if (base_failed(status))
        return base_status_wrap(status, "new SSTable %s", path);
    struct tab_sstable_writer *made = base_calloc(1, sizeof(*made));
    made->env = env;
    made->file = file;
    made->out = tab_outbox_new(env, file);
    made->path = base_strdup(path);
    made->builder = tab_bridge_builder_new(
        ch_sim_threshold(env, "tablet block bytes", 128, TAB_SSTABLE_BLOCK), on_table_bytes, made);
    tab_bridge_builder_set_large(
        made->builder, ch_sim_threshold(env, "tablet large value bytes", 128, TAB_LARGE_VALUE));
    made->seq_min = UINT64_MAX;
    *writer = made;
    return BASE_STATUS_OK;
}

static void note_row(struct tab_sstable_writer *writer, struct base_bytes row)
{
    if (base_bytes_eq(row, base_buf_bytes(&writer->last_row)))
        return;
    if (writer->entries == 0)
        base_buf_put_bytes(&writer->first_row_plain, tab_key_plain(row, true, &writer->scratch));
    base_buf_set(&writer->last_row, row);
    uint64_t hash = tab_bloom_hash(row);
    base_buf_put(&writer->rows, &hash, sizeof(hash));
}

/* Changes ascend by time, not by row. Nobody looks for one row among them, so they get no
 * filter. */
static void note_change(struct tab_sstable_writer *writer, const struct tab_key *key)
{
    struct base_bytes row = tab_key_plain(key->row, true, &writer->scratch);
    if (writer->entries == 0 || base_bytes_cmp(row, base_buf_bytes(&writer->first_row_plain)) < 0) {
        base_buf_set(&writer->first_row_plain, row);
    }
    if (base_bytes_cmp(key->row, base_buf_bytes(&writer->last_row)) > 0) {
        base_buf_set(&writer->last_row, key->row);
    }
    if (writer->entries == 0)
        writer->first_us = key->timestamp_us;
    writer->last_us = key->timestamp_us;
}

static void add_entry(void *self)
{
    struct tab_sstable_writer *writer = self;
    const struct tab_iter *at = writer->adding;
    tab_bridge_builder_add(writer->builder, at->key.data, at->key.len, at->value.data,
                           at->value.len);
}

struct base_status tab_sstable_add(struct tab_sstable_writer *writer, const struct tab_iter *at,
                                   const struct tab_key *key, ch_time deadline)
{
    if (tab_key_is_change(at->key))
        note_change(writer, key);
    else
        note_row(writer, key->row);
    tab_contents_add(&writer->contents, key, writer->rows.len / sizeof(uint64_t), at->value);
    if (key->seq < writer->seq_min)
        writer->seq_min = key->seq;
    if (key->seq > writer->seq_max)
        writer->seq_max = key->seq;
    writer->entries++;
    writer->deletions += key->kind != TAB_CELL;
    writer->adding = at;
    /* LevelDB copies and packs a block in one step. For the largest cells that takes so long that
     * a busy machine's server would lose its lock. */
    if (at->value.len > TAB_LARGE_BLOCK)
        ch_offload(writer->env, add_entry, writer);
    else
        add_entry(writer);
    return base_status_wrap(tab_outbox_send(writer->out, false, deadline), "SSTable %s",
                            writer->path);
}

static void put_trailer(struct tab_sstable_writer *writer, uint64_t table_length)
{
    struct base_buf tail = { 0 };
    tab_bloom_build((const uint64_t *)(const void *)writer->rows.data,
                    writer->rows.len / sizeof(uint64_t), &tail);
    uint64_t filter_length = tail.len;
    base_buf_put_le64(&tail, table_length);
    base_buf_put_le64(&tail, filter_length);
    base_buf_put_le32(&tail, base_crc32c(0, tail.data, tail.len));
    base_buf_put_le32(&tail, TAB_SSTABLE_MAGIC);
    on_table_bytes(writer, tail.data, tail.len);
    base_buf_free(&tail);
}

struct base_status tab_sstable_finish(struct tab_sstable_writer *writer, ch_time deadline,
                                      struct base_arena *arena,
                                      Strata__Tablet__V1__SstableMeta *meta)
{
    uint64_t table_length;
    if (!tab_bridge_builder_finish(writer->builder, &table_length))
        return base_status_make(BASE_INTERNAL, "SSTable %s: cannot be finished", writer->path);
    put_trailer(writer, table_length);
    struct base_status status = tab_outbox_finish(writer->out, deadline);
    if (!base_failed(status))
        status = blk_writer_seal(writer->file, deadline);
    if (base_failed(status))
        return base_status_wrap(status, "finish %s", writer->path);
    strata__tablet__v1__sstable_meta__init(meta);
    meta->path = ch_data_str(base_arena_strdup(arena, writer->path));
    meta->length = writer->length;
    meta->checksum = writer->checksum;
    meta->first_row = ch_data_of(base_bytes_dup(arena, base_buf_bytes(&writer->first_row_plain)));
    meta->last_row = ch_data_of(base_bytes_dup(
        arena, writer->entries
                   ? tab_key_plain(base_buf_bytes(&writer->last_row), true, &writer->scratch)
                   : BASE_BYTES_EMPTY));
    meta->seq_min = writer->entries ? writer->seq_min : 0;
    meta->seq_max = writer->seq_max;
    meta->first_us = writer->first_us;
    meta->last_us = writer->last_us;
    meta->entries = writer->entries;
    meta->deletions = writer->deletions;
    meta->rows = writer->rows.len / sizeof(uint64_t);
    tab_contents_finish(&writer->contents, arena, meta);
    meta->row_sketch = ch_data_of(
        tab_row_sketch((const uint64_t *)(const void *)writer->rows.data, meta->rows, arena));
    return BASE_STATUS_OK;
}

void tab_sstable_writer_free(struct tab_sstable_writer *writer)
{
    if (!writer)
        return;
    tab_bridge_builder_free(writer->builder);
    tab_outbox_free(writer->out);
    blk_writer_close(writer->file);
    tab_contents_free(&writer->contents);
    base_buf_free(&writer->rows);
    base_buf_free(&writer->last_row);
    base_buf_free(&writer->first_row_plain);
    base_buf_free(&writer->scratch);
    free(writer->path);
    free(writer);
}
