/* salvage_files.c: finds an SSTable by its name, by a name that it had, or by its contents. */
#include <stdlib.h>
#include <sys/param.h>

#include "salvage_int.h"

enum { READ_BYTES = 1 << 20 };

static CH_WAITS struct base_status has_length(struct tab_salvage *s, const char *path,
                                              uint64_t length, struct base_arena *arena, bool *has)
{
    struct blk_stat stat = { 0 };
    BASE_TRY(base_status_unless(
        blk_stat(s->master->blk, path, tab__salvage_deadline(s), arena, &stat), BASE_NOT_FOUND));
    *has = stat.length == length;
    return *has && !stat.sealed
               ? blk_seal(s->master->blk, path, 0, tab__salvage_deadline(s), &length)
               : BASE_STATUS_OK;
}

struct base_status tab__is_whole(struct tab_salvage *s, const sstable_meta *file, bool *whole)
{
    struct base_arena arena = { 0 };
    struct base_status status = has_length(s, base_bytes_cstr(&arena, ch_bytes_of(file->path)),
                                           file->length, &arena, whole);
    base_arena_free(&arena);
    return status;
}

static CH_WAITS struct base_status has_checksum(struct tab_salvage *s, const char *path,
                                                const sstable_meta *file, bool *has)
{
    struct blk_reader *reader;
    struct base_status status = BASE_STATUS_OK;
    uint32_t checksum = 0;
    BASE_TRY(blk_open_read(s->master->blk, path, tab__salvage_deadline(s), &reader));
    uint8_t *bytes = base_malloc(READ_BYTES);
    for (uint64_t at = 0; at < file->length && !base_failed(status); at += READ_BYTES) {
        size_t got = 0;
        status = blk_read(reader, at, bytes, READ_BYTES, tab__salvage_deadline(s), &got);
        checksum = base_crc32c(checksum, bytes, got);
    }
    free(bytes);
    blk_reader_close(reader);
    *has = !base_failed(status) && (!file->checksum || checksum == file->checksum);
    return base_status_unless(status, BASE_DATA_LOSS);
}

uint64_t tab__file_hash(const sstable_meta *file)
{
    uint64_t traits[] = { file->length, (uint64_t)file->written_us, file->seq_max, file->checksum };
    return base_hash(file->first_row.data, file->first_row.len,
                     base_hash(traits, sizeof(traits), 0));
}

struct base_status tab__is_readable(struct tab_salvage *s, const sstable_meta *file, bool *readable)
{
    uint64_t hash = tab__file_hash(file);
    *readable = true;
    for (size_t i = 0; i < s->readable_count; i++)
        if (s->readable[i] == hash)
            return BASE_STATUS_OK;
    BASE_TRY(has_checksum(s, base_bytes_cstr(&s->arena, ch_bytes_of(file->path)), file, readable));
    if (*readable) {
        BASE_GROW(&s->arena, s->readable, s->readable_count);
        s->readable[s->readable_count++] = hash;
    }
    return BASE_STATUS_OK;
}

struct match {
    const sstable_meta *file;
    uint64_t entries, seq_min, seq_max;
    bool has_first_row;
};

static struct base_status match_entry(void *self, const struct tab_iter *at,
                                      const struct tab_key *key)
{
    struct match *m = self;
    struct base_buf scratch = { 0 };
    m->entries++;
    m->seq_min = MIN(m->seq_min, key->seq);
    m->seq_max = MAX(m->seq_max, key->seq);
    m->has_first_row |=
        base_bytes_eq(tab_key_plain(key->row, true, &scratch), ch_bytes_of(m->file->first_row));
    base_buf_free(&scratch);
    return BASE_STATUS_OK;
}

/* A record from below feature level 5 has no checksum. Tables with the same keys may have files
 * that look alike, so exactly one file must fit all that it says. *path is NULL otherwise. */
static CH_WAITS struct base_status find_unnamed(struct tab_salvage *s, const sstable_meta *file,
                                                const char **path)
{
    size_t fits = 0;
    for (size_t i = 0; i < s->kept_count; i++) {
        struct match m = { file, .seq_min = UINT64_MAX };
        sstable_meta other = *file;
        if (s->kept[i].length != file->length ||
            !tab__has_prefix(tab__own_path(&s->kept[i]), BLK_UNNAMED))
            continue;
        other.path = ch_data_str(s->kept[i].path);
        BASE_TRY(tab__read_entries(s, &other, match_entry, &m));
        if (m.entries == file->entries && m.seq_min == file->seq_min &&
            m.seq_max == file->seq_max && m.has_first_row) {
            fits++;
            *path = s->kept[i].path;
        }
    }
    if (fits != 1)
        *path = NULL;
    return BASE_STATUS_OK;
}

struct base_status tab__find_file(struct tab_salvage *s, const sstable_meta *file,
                                  struct base_arena *arena, sstable_meta **found)
{
    const char *own = base_bytes_cstr(arena, ch_bytes_of(file->path));
    const char *path = base_arena_printf(arena, BLK_KEPT_PATH "%s", own);
    bool whole;
    BASE_TRY(has_length(s, path, file->length, arena, &whole));
    if (!whole) {
        path = own;
        BASE_TRY(has_length(s, path, file->length, arena, &whole));
    }
    for (size_t i = 0; i < s->kept_count && !whole && file->checksum; i++) {
        path = s->kept[i].path;
        if (s->kept[i].length != file->length)
            continue;
        BASE_TRY(has_length(s, path, file->length, arena, &whole));
        if (!whole) { /* a sound tablet has given up the kept name */
            path = tab__own_path(&s->kept[i]);
            BASE_TRY(has_length(s, path, file->length, arena, &whole));
        }
        if (whole)
            BASE_TRY(has_checksum(s, path, file, &whole));
    }
    if (!whole && !file->checksum) {
        BASE_TRY(find_unnamed(s, file, &path));
        whole = path != NULL;
    }
    *found = whole ? base_arena_memdup(arena, file, sizeof(*file)) : NULL;
    if (whole)
        (*found)->path = ch_data_str(path);
    return BASE_STATUS_OK;
}
