/* salvage.c: the steps of salvage.h, through the levels of METADATA. */
#include <stdlib.h>
#include <sys/param.h>

#include "chassis/event.h"
#include "chassis/startup.h"
#include "log/log_format.h"
#include "salvage_int.h"
#include "tablet/damage.h"

#define SST_PREFIX "/tablet/sst/"
enum { LOOK_S = 10, AGAIN_MS = 100, TABLE_NUMBERS_JUMP = 1 << 20 };

bool tab_salvage_look(struct tab_master *master)
{
    for (;;) {
        struct base_arena arena = { 0 };
        struct blk_stat stat;
        enum base_code code = base_status_drop(blk_stat(
            master->blk, BLK_RECOVERED_PATH, ch_in(master->env, LOOK_S * CH_S), &arena, &stat));
        base_arena_free(&arena);
        if (code == BASE_OK) {
            master->salvage = base_calloc(1, sizeof(*master->salvage));
            master->salvage->master = master;
        }
        if (code == BASE_OK || code == BASE_NOT_FOUND)
            return true;
        ch_time pause = ch_startup_pause(master->env, AGAIN_MS * CH_MS);
        if (ch_sleep_until(master->env, ch_in(master->env, pause)) != CH_TIMEOUT)
            return false;
    }
}

void tab_salvage_free(struct tab_master *master)
{
    struct tab_salvage *s = master->salvage;
    if (!s)
        return;
    base_arena_free(&s->arena);
    base_buf_free(&s->named);
    free(s->runs.all);
    free(s);
    master->salvage = NULL;
}

/* ---- damage ---- */

/* An old record may look whole, and so may a table that lacks its newest tablets. So damage of
 * METADATA is taken as damage of all of it, and in the end of every table. */
struct base_status tab__salvage_damage(struct tab_salvage *s, const char *table,
                                       struct base_bytes start, struct base_bytes end,
                                       const char *cause)
{
    struct tab_master *master = s->master;
    struct tab_damage damage = { NULL, table, start, end, cause, ch_wall_us(master->env) };
    if (strcmp(table, TAB_DAMAGE_METADATA) == 0)
        damage.start = damage.end = BASE_BYTES_EMPTY;
    ch_warn(master->env, "a range of %s is damaged: %s", table, cause);
    return tab_damage_record(master->naming, master->cell, &damage, tab__salvage_deadline(s));
}

struct base_status tab__set_aside(struct tab_salvage *s, const char *path)
{
    const char *to = base_arena_printf(&s->arena, TAB_LOST_PREFIX "%s", path + strlen("/tablet"));
    return base_status_unless(blk_rename(s->master->blk, path, to, true, tab__salvage_deadline(s)),
                              BASE_NOT_FOUND);
}

struct base_status tab_salvage_sweep(struct tab_master *master)
{
    struct base_arena arena = { 0 };
    struct blk_stat *files;
    struct tab_damage *damages;
    size_t count, damaged = 0;
    struct base_status status = blk_list(master->blk, TAB_LOST_PREFIX "/", "", SIZE_MAX,
                                         ch_in(master->env, LOOK_S * CH_S), &arena, &files, &count);
    if (!base_failed(status) && count > 0)
        status = tab_damage_list(master->naming, master->cell, ch_in(master->env, LOOK_S * CH_S),
                                 &arena, &damages, &damaged);
    for (size_t i = 0; i < count && damaged == 0 && !base_failed(status); i++)
        status = base_status_unless(
            blk_delete(master->blk, files[i].path, ch_in(master->env, LOOK_S * CH_S)),
            BASE_NOT_FOUND);
    base_arena_free(&arena);
    return status;
}

/* ---- records ---- */

static void name_file(struct tab_salvage *s, struct base_bytes path)
{
    base_buf_put_be64(&s->named, base_hash(path.data, path.len, 0));
}

static void name_files(struct tab_salvage *s, const tablet_meta *meta)
{
    for (; meta; meta = meta->left) {
        for (size_t i = 0; i < meta->n_files; i++)
            name_file(s, ch_bytes_of(meta->files[i]->path));
        for (size_t i = 0; i < meta->n_redo; i++)
            name_file(s, tab_redo_path(ch_bytes_of(meta->redo[i])));
    }
}

/* Salvages one record, which must begin at `start`. *changed: the caller must write it. */
static CH_WAITS struct base_status salvage_record(struct tab_salvage *s, const char *table,
                                                  tablet_meta *meta, struct base_bytes start,
                                                  struct base_arena *arena, bool *changed)
{
    struct base_bytes before = ch_proto_bytes(arena, &meta->base), own = ch_bytes_of(meta->start);
    int order = base_bytes_cmp(own, start);
    bool dead;
    *changed = false;
    BASE_TRY(tab__settle_lock(s, ch_bytes_of(meta->server), &dead));
    if (!dead) { /* an earlier master has salvaged it, and that one's doubts are gone with it */
        tab__unproven(s, table, meta, BASE_BYTES_EMPTY);
        return BASE_STATUS_OK;
    }
    if (order != 0)
        BASE_TRY(tab__salvage_damage(s, table, order < 0 ? own : start, order < 0 ? start : own,
                                     "the record of its tablet is lost"));
    meta->start = ch_data_of(start);
    BASE_TRY(tab__salvage_tablet(s, table, meta, arena));
    name_files(s, meta);
    *changed = !base_bytes_eq(before, ch_proto_bytes(arena, &meta->base));
    return BASE_STATUS_OK;
}

/* Ends the splits and merges that dead servers have begun, as an assignment would. */
static CH_WAITS struct base_status part_tablets(struct tab_salvage *s, uint64_t table,
                                                struct base_arena *arena)
{
    struct tab_metadata *metadata = s->master->metadata;
    struct tab_meta_row *rows;
    tablet_meta **metas;
    size_t count;
    BASE_TRY(tab_meta_list_tablets(metadata, table, tab__salvage_deadline(s), arena, &metas, &rows,
                                   &count));
    for (size_t i = 0; i < count; i++) {
        ch_time deadline = tab__salvage_deadline(s);
        bool dead;
        BASE_TRY(tab__settle_lock(s, ch_bytes_of(metas[i]->server), &dead));
        if (!metas[i]->left)
            continue;
        if (!dead)
            return base_status_make(BASE_UNAVAILABLE, "a tablet is being split or merged");
        BASE_TRY(metas[i]->merge
                     ? tab_meta_decide_merge(metadata, &metas[i], deadline, arena)
                     : tab_meta_ensure_tablet(metadata, metas[i]->left, deadline, NULL));
        metas[i]->left = NULL;
        BASE_TRY(tab_meta_put_tablet(metadata, metas[i], rows[i].version, false, deadline));
    }
    return BASE_STATUS_OK;
}

/* Afterwards the table's tablets have all rows from `start` on, each once. A table that is not
 * `complete` keeps its gaps, because the master is still making its tablets. */
static CH_WAITS struct base_status salvage_table(struct tab_salvage *s, uint64_t table,
                                                 const char *name, struct base_bytes start,
                                                 bool complete, struct base_arena *arena)
{
    struct tab_metadata *metadata = s->master->metadata;
    tablet_meta **metas, last = STRATA__TABLET__V1__TABLET_META__INIT;
    struct tab_meta_row *rows;
    size_t count;
    BASE_TRY(part_tablets(s, table, arena));
    BASE_TRY(tab_meta_list_tablets(metadata, table, tab__salvage_deadline(s), arena, &metas, &rows,
                                   &count));
    for (size_t i = 0; i < count; i++) {
        bool changed;
        BASE_TRY(salvage_record(s, name, metas[i], complete ? start : ch_bytes_of(metas[i]->start),
                                arena, &changed));
        if (changed)
            BASE_TRY(tab_meta_put_tablet(metadata, metas[i], rows[i].version, false,
                                         tab__salvage_deadline(s)));
        start = ch_bytes_of(metas[i]->end);
    }
    if (!complete || (count > 0 && start.len == 0))
        return BASE_STATUS_OK;
    last.id = ch_random(s->master->env) | 1;
    last.table = table;
    last.start = ch_data_of(start);
    BASE_TRY(
        tab__salvage_damage(s, name, start, BASE_BYTES_EMPTY, "the record of its tablet is lost"));
    return tab_meta_ensure_tablet(metadata, &last, tab__salvage_deadline(s), NULL);
}

/* The lost part of METADATA may have given out the next numbers, and left tablets of them. */
static CH_WAITS struct base_status jump_table_numbers(struct tab_salvage *s,
                                                      struct base_arena *arena)
{
    const struct tab_tables *tables = &s->master->tables;
    struct tab_meta_row row = { 0 };
    struct base_buf key = { 0 };
    uint8_t value[8];
    tab_meta_schema_key(&key, 'n', BASE_BYTES_EMPTY);
    struct base_bytes name = base_bytes_dup(arena, base_buf_bytes(&key));
    base_buf_free(&key);
    BASE_TRY(base_status_unless(
        tab_metadata_get(s->master->metadata, name, tab__salvage_deadline(s), arena, &row),
        BASE_NOT_FOUND));
    bool create = row.value.len != sizeof(value);
    uint64_t next = create ? 0 : base_get_be64(row.value.data);
    next = MAX(next, tables->count ? tables->all[tables->count - 1]->id : 0);
    base_put_be64(value, next + TABLE_NUMBERS_JUMP);
    row.key = name;
    row.value = base_bytes(value, sizeof(value));
    return tab_metadata_write(s->master->metadata, &row, create, tab__salvage_deadline(s));
}

/* ---- files that no record names ---- */

static int by_hash(const void *a, const void *b)
{
    return memcmp(a, b, 8);
}

/* METADATA has been served meanwhile. A server that was dead before this call adds no name. */
static CH_WAITS struct base_status name_metadata(struct tab_salvage *s, struct base_arena *arena)
{
    struct tab_metadata *metadata = s->master->metadata;
    tablet_meta *root, **metas;
    uint64_t version;
    size_t count;
    BASE_TRY(tab_metadata_root(metadata, tab__salvage_deadline(s), arena, &root, &version));
    BASE_TRY(tab_meta_list_tablets(metadata, TAB_TABLE_METADATA, tab__salvage_deadline(s), arena,
                                   &metas, NULL, &count));
    name_files(s, root);
    for (size_t i = 0; i < count; i++)
        name_files(s, metas[i]);
    if (s->named.len)
        qsort(s->named.data, s->named.len / 8, 8, by_hash);
    return BASE_STATUS_OK;
}

/* The unnamed files of dead servers below `prefix`. */
static CH_WAITS struct base_status list_orphans(struct tab_salvage *s, const char *prefix,
                                                struct base_arena *arena, struct blk_stat **files,
                                                size_t *count)
{
    size_t all;
    BASE_TRY(blk_list(s->master->blk, prefix, "", SIZE_MAX, tab__salvage_deadline(s), arena, files,
                      &all));
    *count = 0;
    for (size_t i = 0; i < all; i++) {
        const char *path = (*files)[i].path, *server = path + strlen(prefix);
        uint8_t hash[8];
        bool dead;
        base_put_be64(hash, base_hash(path, strlen(path), 0));
        if (s->named.len && bsearch(hash, s->named.data, s->named.len / 8, 8, by_hash))
            continue;
        BASE_TRY(tab__settle_lock(s, base_bytes(server, strcspn(server, "/")), &dead));
        if (dead)
            (*files)[(*count)++] = (*files)[i];
    }
    return BASE_STATUS_OK;
}

/* A finished file that no record names may be one that a lost write to METADATA has named. */
static CH_WAITS struct base_status judge_unproven(struct tab_salvage *s,
                                                  const struct blk_stat *orphans, size_t count,
                                                  struct base_arena *arena)
{
    struct blk_stat *redo;
    size_t redo_count;
    bool old_redo = false;
    BASE_TRY(list_orphans(s, TAB_REDO_PREFIX, arena, &redo, &redo_count));
    for (size_t i = 0; i < redo_count; i++) {
        const char *epoch = strchr(redo[i].path + strlen(TAB_REDO_PREFIX), '/');
        old_redo |= epoch && strtoull(epoch + 1, NULL, 10) != ch_lock_epoch(s->master->lock);
    }
    for (const struct tab_unproven *u = s->unproven; u < s->unproven + s->unproven_count; u++) {
        const char *prefix =
            *u->server ? base_arena_printf(arena, SST_PREFIX "%s/", u->server) : SST_PREFIX;
        bool suspect = old_redo && !*u->server;
        for (size_t i = 0; i < count && !suspect; i++)
            suspect = orphans[i].sealed && strncmp(orphans[i].path, prefix, strlen(prefix)) == 0;
        if (suspect)
            BASE_TRY(tab__salvage_damage(s, u->table, u->start, u->end,
                                         "the record of its tablet may lack its newest files"));
    }
    return BASE_STATUS_OK;
}

/* ---- the steps ---- */

static CH_WAITS struct base_status salvage_logs(struct tab_salvage *s, struct base_arena *arena)
{
    uint64_t length;
    BASE_TRY(blk_seal(s->master->blk, BLK_RECOVERED_PATH, 0, tab__salvage_deadline(s), &length));
    return tab__read_logs(s);
}

static CH_WAITS struct base_status salvage_root(struct tab_salvage *s, struct base_arena *arena)
{
    struct tab_metadata *metadata = s->master->metadata;
    tablet_meta *root = NULL;
    uint64_t version;
    bool changed = false;
    BASE_TRY(base_status_unless(
        tab_metadata_root(metadata, tab__salvage_deadline(s), arena, &root, &version),
        BASE_NOT_FOUND));
    if (root) /* else the pass makes an empty one, and the next step finds that METADATA is lost */
        BASE_TRY(salvage_record(s, TAB_DAMAGE_METADATA, root, BASE_BYTES_EMPTY, arena, &changed));
    return changed ? tab_metadata_root_write(metadata, root, tab__salvage_deadline(s), &version)
                   : BASE_STATUS_OK;
}

static CH_WAITS struct base_status salvage_metadata(struct tab_salvage *s, struct base_arena *arena)
{
    return salvage_table(s, TAB_TABLE_METADATA, TAB_DAMAGE_METADATA, TAB_META_ROOT_END, true,
                         arena);
}

/* If METADATA is damaged, so is every table. *count: the records that there were before. */
static CH_WAITS struct base_status spread_damage(struct tab_salvage *s, struct base_arena *arena,
                                                 size_t *count)
{
    struct tab_master *master = s->master;
    struct tab_damage *list;
    bool spread = false;
    BASE_TRY(tab_damage_list(master->naming, master->cell, tab__salvage_deadline(s), arena, &list,
                             count));
    for (size_t i = 0; i < *count; i++)
        spread |= strcmp(list[i].table, TAB_DAMAGE_METADATA) == 0;
    for (size_t i = 0; spread && i < master->tables.count; i++)
        BASE_TRY(tab__salvage_damage(
            s, base_bytes_cstr(arena, ch_bytes_of(master->tables.all[i]->name)), BASE_BYTES_EMPTY,
            BASE_BYTES_EMPTY, "METADATA is damaged, so the records of its tablets may be old"));
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status salvage_tables(struct tab_salvage *s, struct base_arena *arena)
{
    struct tab_master *master = s->master;
    struct blk_stat *orphans;
    size_t count, damaged;
    BASE_TRY(tab_tables_read(master, tab__salvage_deadline(s), &master->tables));
    BASE_TRY(jump_table_numbers(s, arena));
    for (size_t i = 0; i < master->tables.count; i++) {
        const Strata__Tablet__V1__TableMeta *table = master->tables.all[i];
        BASE_TRY(salvage_table(
            s, table->id, base_bytes_cstr(arena, ch_bytes_of(table->name)), BASE_BYTES_EMPTY,
            !table->creating && !(table->restore && table->restore->source), arena));
        base_arena_reset(arena);
    }
    BASE_TRY(name_metadata(s, arena));
    BASE_TRY(list_orphans(s, SST_PREFIX, arena, &orphans, &count));
    BASE_TRY(judge_unproven(s, orphans, count, arena));
    BASE_TRY(spread_damage(s, arena, &damaged));
    for (size_t i = 0; i < count; i++)
        BASE_TRY(tab__set_aside(s, orphans[i].path));
    BASE_TRY(base_status_unless(
        blk_delete(master->blk, BLK_RECOVERED_PATH, tab__salvage_deadline(s)), BASE_NOT_FOUND));
    ch_event(master->env, CH_LOG_WARN, "the tables are recovered, and %s",
             damaged ? "`strata check` names their damaged ranges" : "no range is damaged");
    return BASE_STATUS_OK;
}

typedef struct base_status step_fn(struct tab_salvage *s, struct base_arena *arena);

static CH_WAITS struct base_status run(struct tab_master *master, enum tab_salvage_step step,
                                       step_fn *fn)
{
    struct tab_salvage *s = master->salvage;
    struct base_arena arena = { 0 };
    if (!s || s->step != step)
        return BASE_STATUS_OK;
    struct base_status status =
        tab_master_live(master, tab__salvage_deadline(s), &s->arena, &s->live, &s->live_count);
    if (!base_failed(status))
        status = fn(s, &arena);
    base_arena_free(&arena);
    if (!base_failed(status) && s->step++ == TAB_SALVAGE_TABLES)
        tab_salvage_free(master);
    return base_status_wrap(status, "recover the tables");
}

struct base_status tab_salvage_logs(struct tab_master *master)
{
    return run(master, TAB_SALVAGE_LOGS, salvage_logs);
}

struct base_status tab_salvage_root(struct tab_master *master)
{
    return run(master, TAB_SALVAGE_ROOT, salvage_root);
}

struct base_status tab_salvage_metadata(struct tab_master *master)
{
    return run(master, TAB_SALVAGE_METADATA, salvage_metadata);
}

struct base_status tab_salvage_tables(struct tab_master *master)
{
    return run(master, TAB_SALVAGE_TABLES, salvage_tables);
}
