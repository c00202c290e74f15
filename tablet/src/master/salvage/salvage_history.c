/* salvage_history.c: collects every version of the tablets' records that has survived.
 *
 * The root's are its copies in the blockstore. The others are cells of METADATA, overwritten or
 * not, in the logs and in the files that any version of the level above names. */
#include <stdlib.h>

#include "salvage_int.h"

struct reading {
    struct tab_salvage *s;
    struct base_arena arena;
    struct tab_runs runs;
    uint64_t *tablets; /* of the level that is being read */
    size_t tablet_count;
    const sstable_meta **files; /* that were read */
    size_t file_count;
};

void tab__history_add(struct tab_salvage *s, struct base_bytes record)
{
    tablet_meta *meta;
    if (base_status_drop(tab_meta_decode(base_bytes_dup(&s->arena, record), &s->arena, &meta)) !=
        BASE_OK)
        return;
    for (; meta; meta = meta->left) {
        BASE_GROW(&s->arena, s->history, s->history_count);
        s->history[s->history_count++] = meta;
    }
}

/* metadata_key.h has the cells of a row. */
static void take_entry(struct tab_salvage *s, struct base_bytes encoded, struct base_bytes value)
{
    struct base_buf scratch = { 0 };
    struct tab_key key;
    if (tab_key_parse(encoded, &key) && key.kind == TAB_CELL &&
        base_bytes_eq_str(key.qualifier, "d") &&
        tab_meta_key_table(tab_key_plain(key.row, true, &scratch)) != TAB_TABLE_SCHEMA)
        tab__history_add(s, value);
    base_buf_free(&scratch);
}

static bool has_tablet(const struct reading *r, uint64_t tablet)
{
    for (size_t i = 0; i < r->tablet_count; i++)
        if (r->tablets[i] == tablet)
            return true;
    return false;
}

static struct base_status on_record(void *self, const struct tab_record *record)
{
    struct reading *r = self;
    struct base_bytes rest = record->body, key, value;
    if (record->kind == TAB_RECORD_ENTRIES && has_tablet(r, record->tablet))
        while (base_take_lenbytes(&rest, &key) && base_take_lenbytes(&rest, &value))
            take_entry(r->s, key, value);
    return BASE_STATUS_OK;
}

static struct base_status on_entry(void *self, const struct tab_iter *at, const struct tab_key *key)
{
    take_entry(self, at->key, at->value);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status read_file(struct reading *r, const sstable_meta *named)
{
    sstable_meta *found;
    for (size_t i = 0; i < r->file_count; i++)
        if (base_bytes_eq(ch_bytes_of(r->files[i]->path), ch_bytes_of(named->path)))
            return BASE_STATUS_OK;
    BASE_GROW(&r->arena, r->files, r->file_count);
    r->files[r->file_count++] = named;
    BASE_TRY(tab__find_file(r->s, named, &r->arena, &found));
    return found ? tab__read_entries(r->s, found, on_entry, r->s) : BASE_STATUS_OK;
}

/* Reads the root, or the other tablets of METADATA. */
static CH_WAITS struct base_status read_level(struct reading *r, bool root)
{
    struct tab_salvage *s = r->s;
    for (size_t i = 0, count = s->history_count; i < count; i++) {
        const tablet_meta *meta = s->history[i];
        if (meta->table != TAB_TABLE_METADATA || (meta->start.len == 0) != root)
            continue;
        for (size_t k = 0; k < meta->n_files; k++)
            BASE_TRY(read_file(r, meta->files[k]));
        if (has_tablet(r, meta->id))
            continue;
        BASE_GROW(&r->arena, r->tablets, r->tablet_count);
        r->tablets[r->tablet_count++] = meta->id;
        tab__runs_of(s, meta->id, &r->runs);
    }
    return tab__runs_read(s, &r->runs, 0, on_record, r);
}

struct base_status tab__history_read(struct tab_salvage *s)
{
    for (; s->history_step < s->step; s->history_step++) {
        struct reading r = { s };
        struct base_status status = read_level(&r, s->history_step == TAB_SALVAGE_ROOT);
        free(r.runs.all);
        base_arena_free(&r.arena);
        BASE_TRY(status);
    }
    return BASE_STATUS_OK;
}
