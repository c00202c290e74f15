/* salvage_backups.c: makes table backups and the kept copies of deleted tables restorable again.
 *
 * A manifest's parts are records of tablets, so one that lacks a file is rebuilt as a tablet is.
 * The manifest is replaced in its directory, because a restore or a copy may be reading from
 * there. */
#include "master/backup/backup.h"
#include "salvage_int.h"

enum { MANIFEST_BYTES_MAX = 32 << 20 };

typedef Strata__Tablet__V1__BackupManifest manifest_t;
typedef Strata__Tablet__V1__TableMeta table_meta;

struct repair {
    struct tab_salvage *s;
    struct base_arena arena;
    uint64_t table;               /* whose older files may replace lost ones */
    const char *directory, *path; /* the second is the manifest's */
    manifest_t *manifest;         /* NULL: it is lost */
    bool changed;
    tablet_meta **parts; /* of the new manifest */
    size_t count;
};

/* A file without a name must show by its paths that it is of this backup. */
static bool is_its_manifest(const struct repair *r, const manifest_t *manifest, bool named)
{
    for (size_t i = 0; i < manifest->n_parts && !named; i++)
        named = manifest->parts[i]->n_files > 0 &&
                base_bytes_starts_with(ch_bytes_of(manifest->parts[i]->files[0]->path),
                                       base_bytes_str(r->directory));
    return named && manifest->n_parts > 0 && manifest->parts[0]->start.len == 0 &&
           manifest->parts[manifest->n_parts - 1]->end.len == 0;
}

static CH_WAITS struct base_status try_manifest(struct repair *r, const char *path, bool named)
{
    struct base_arena arena = { 0 };
    manifest_t *manifest;
    struct base_status status = tab_manifest_read(r->s->master, path, &arena, &manifest);
    if (!base_failed(status) && is_its_manifest(r, manifest, named))
        status = tab_manifest_read(r->s->master, path, &r->arena, &r->manifest);
    base_arena_free(&arena);
    if (status.code == BASE_NOT_FOUND || status.code == BASE_DATA_LOSS ||
        status.code == BASE_INVALID_ARGUMENT)
        base_status_free(&status);
    return status;
}

static CH_WAITS struct base_status find_manifest(struct repair *r, const char *path)
{
    BASE_TRY(try_manifest(r, path, true));
    r->changed = !r->manifest;
    for (size_t i = 0; i < r->s->kept_count && !r->manifest; i++) {
        const struct blk_stat *file = &r->s->kept[i];
        bool named = strcmp(tab__own_path(file), path) == 0;
        if (named || (tab__has_prefix(tab__own_path(file), BLK_UNNAMED) &&
                      file->length <= MANIFEST_BYTES_MAX))
            BASE_TRY(try_manifest(r, file->path, named));
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status add_part(struct repair *r, tablet_meta *old, bool whole)
{
    for (size_t i = 0; i < old->n_files && whole; i++)
        BASE_TRY(tab__is_whole(r->s, old->files[i], &whole));
    for (size_t i = 0; i < old->n_files && whole; i++)
        BASE_TRY(tab__is_readable(r->s, old->files[i], &whole));
    r->changed |= !whole;
    old->table = r->table;
    struct base_bytes start = ch_bytes_of(old->start);
    do {
        tablet_meta *part = old;
        if (!whole)
            BASE_TRY(tab__rebuild_part(r->s, old, start, r->directory, &r->arena, &part));
        BASE_GROW(&r->arena, r->parts, r->count);
        r->parts[r->count++] = part;
        start = ch_bytes_of(part->end);
    } while (!base_bytes_eq(start, ch_bytes_of(old->end)));
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status read_directory(struct repair *r, uint64_t directory)
{
    r->directory = base_arena_printf(&r->arena, TAB_BACKUP_DIRECTORY, directory);
    r->path = base_arena_printf(&r->arena, "%smanifest", r->directory);
    BASE_TRY(find_manifest(r, r->path));
    for (size_t i = 0; r->manifest && i < r->manifest->n_parts; i++)
        BASE_TRY(add_part(r, r->manifest->parts[i], true));
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status replace_manifest(struct repair *r)
{
    struct tab_master *master = r->s->master;
    BASE_TRY(base_status_unless(blk_delete(master->blk, r->path, tab__salvage_deadline(r->s)),
                                BASE_NOT_FOUND));
    return tab_manifest_write(master, r->path, r->parts, r->count, CH_NEVER);
}

/* Without its manifest, a deleted table is what its tablets last had. A backup's time is
 * unknown. */
static CH_WAITS struct base_status repair_backup(struct repair *r, struct tab_resource *record,
                                                 bool deleted)
{
    struct tab_admin admin = { r->s->master, .arena = &r->arena };
    tab_backup *backup = record->message;
    BASE_TRY(read_directory(r, backup->directory));
    if (!r->manifest) {
        tablet_meta *all = CH_MESSAGE(&r->arena, tablet_meta, strata__tablet__v1__tablet_meta);
        BASE_TRY(tab__salvage_damage(r->s, BASE_BYTES_EMPTY, BASE_BYTES_EMPTY,
                                     deleted ? "its manifest is lost"
                                             : "its manifest is lost, so the backup is deleted"));
        admin.deadline = tab__salvage_deadline(r->s);
        if (!deleted) {
            BASE_TRY(tab_policy_forget(&admin, ch_bytes_of(backup->shown->name)));
            return tab_resource_delete(&admin, record);
        }
        BASE_TRY(add_part(r, all, false));
    }
    if (!r->changed)
        return BASE_STATUS_OK;
    BASE_TRY(replace_manifest(r));
    backup->tablets = r->count;
    admin.deadline = tab__salvage_deadline(r->s);
    return tab_resource_put(&admin, record);
}

static CH_WAITS struct base_status repair_backups(struct tab_salvage *s, bool deleted,
                                                  struct base_arena *arena)
{
    struct tab_admin admin = { s->master, tab__salvage_deadline(s), arena };
    struct tab_resource *records;
    size_t count;
    BASE_TRY(tab_resource_list(&admin, deleted ? &tab_deleted_tables : &tab_backups, "", &records,
                               &count));
    for (size_t i = 0; i < count; i++) {
        const tab_backup *backup = records[i].message;
        if (backup->shown->state != TAB_BACKUP_READY)
            continue;
        table_meta table = *backup->table;
        struct repair r = { s, .table = table.id };
        table.name = deleted ? ch_data_str(base_arena_printf(arena, "%.*s (deleted)",
                                                             BASE_FMT(ch_bytes_of(table.name))))
                             : backup->shown->name;
        s->table = &table;
        struct base_status status = repair_backup(&r, &records[i], deleted);
        s->table = NULL;
        base_arena_free(&r.arena);
        BASE_TRY(status);
    }
    return BASE_STATUS_OK;
}

static struct base_status end_restore(void *self, table_meta *table, struct base_arena *arena,
                                      bool *keep)
{
    table->restore->source = 0;
    return BASE_STATUS_OK;
}

/* The source of a restore may have no record any more. Without its manifest the restore ends, and
 * the tablets that it has not made count as lost. */
static CH_WAITS struct base_status repair_source(struct repair *r, table_meta *table)
{
    table_meta *changed;
    BASE_TRY(read_directory(r, table->restore->source));
    if (r->manifest)
        return r->changed ? replace_manifest(r) : BASE_STATUS_OK;
    table->restore->source = 0;
    return tab_master_change_table(r->s->master, ch_bytes_of(table->name), end_restore, NULL,
                                   tab__salvage_deadline(r->s), &r->arena, &changed);
}

struct base_status tab__salvage_backups(struct tab_salvage *s, struct base_arena *arena)
{
    BASE_TRY(repair_backups(s, false, arena));
    BASE_TRY(repair_backups(s, true, arena));
    for (size_t i = 0; i < s->master->tables.count; i++) {
        table_meta *table = s->master->tables.all[i];
        struct repair r = { s, .table = UINT64_MAX }; /* so the parts keep their bounds */
        if (!table->restore || !table->restore->source)
            continue;
        s->table = table;
        struct base_status status = repair_source(&r, table);
        base_arena_free(&r.arena);
        BASE_TRY(status);
    }
    return BASE_STATUS_OK;
}
