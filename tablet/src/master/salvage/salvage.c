/* salvage.c: the steps of salvage.h, through the levels of METADATA. */
#include <stdlib.h>
#include <sys/param.h>

#include "chassis/event.h"
#include "chassis/startup.h"
#include "master/views/views.h"
#include "salvage_int.h"
#include "tablet/damage.h"

#define LOST_PREFIX "/tablet/lost/" /* where version 1.2.0 has kept files */
#define RECORD_LOST "the record of its tablet is lost"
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
            master->salvage->history_step = TAB_SALVAGE_ROOT;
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
    free(s->runs.all);
    free(s);
    master->salvage = NULL;
}

/* ---- damage ---- */

/* An old record may look whole, and so may a table that lacks its newest tablets. So damage of
 * METADATA is taken as damage of all of it, and in the end of every table. */
struct base_status tab__salvage_damage(struct tab_salvage *s, struct base_bytes start,
                                       struct base_bytes end, const char *cause)
{
    struct tab_master *master = s->master;
    const char *table =
        s->table ? base_bytes_cstr(&s->arena, ch_bytes_of(s->table->name)) : TAB_DAMAGE_METADATA;
    struct tab_damage damage = { NULL, table, start, end, cause, ch_wall_us(master->env) };
    if (!s->table)
        damage.start = damage.end = BASE_BYTES_EMPTY;
    ch_warn(master->env, "a range of %s is damaged: %s", table, cause);
    return tab_damage_record(master->naming, master->cell, &damage, tab__salvage_deadline(s));
}

static CH_WAITS struct base_status release(struct tab_master *master, struct base_arena *arena)
{
    ch_time deadline = ch_in(master->env, LOOK_S * CH_S);
    struct ch_name_entry kept;
    struct tab_damage *damages;
    struct blk_stat *files, stat;
    size_t count;
    struct base_status status =
        ch_name_get(master->naming, base_arena_printf(arena, TAB_KEPT_NAME, master->cell), deadline,
                    arena, &kept);
    if (status.code != BASE_NOT_FOUND)
        return status;
    base_status_free(&status);
    BASE_TRY(tab_damage_list(master->naming, master->cell, deadline, arena, &damages, &count));
    if (count > 0)
        return BASE_STATUS_OK;
    BASE_TRY(blk_list(master->blk, LOST_PREFIX, "", SIZE_MAX, deadline, arena, &files, &count));
    for (size_t i = 0; i < count; i++)
        BASE_TRY(blk_delete(master->blk, files[i].path, deadline));
    status = blk_stat(master->blk, BLK_KEPT_PATH, deadline, arena, &stat);
    if (!base_failed(status))
        status = blk_delete(master->blk, BLK_KEPT_PATH, deadline);
    master->released = !base_failed(status) || status.code == BASE_NOT_FOUND;
    return status;
}

void tab_salvage_release(struct tab_master *master)
{
    struct base_arena arena = { 0 };
    if (!master->released && !master->salvage)
        base_status_drop(release(master, &arena)); /* the next pass tries again */
    base_arena_free(&arena);
}

/* ---- records ---- */

/* A live server has the tablet from an earlier master, which has salvaged it. */
static CH_WAITS struct base_status examine(struct tab_salvage *s, const tablet_meta *meta,
                                           struct base_arena *arena, bool *sound)
{
    bool dead;
    *sound = true;
    if (!s->table)
        tab__history_add(s, ch_proto_bytes(arena, &meta->base));
    BASE_TRY(tab__settle_lock(s, ch_bytes_of(meta->server), &dead));
    return dead ? tab__examine(s, meta, sound) : BASE_STATUS_OK;
}

/* Writes new tablets for the rows of `old` from `start` on. `row` is its row; NULL: it has none. */
static CH_WAITS struct base_status replace(struct tab_salvage *s, const tablet_meta *old,
                                           struct tab_meta_row *row, struct base_bytes start,
                                           struct base_arena *arena)
{
    for (bool last = false; !last;) {
        struct base_buf key = { 0 };
        tablet_meta *meta;
        BASE_TRY(tab__rebuild(s, old, start, arena, &meta));
        start = ch_bytes_of(meta->end);
        last = base_bytes_eq(start, ch_bytes_of(old->end));
        tab_meta_key(&key, meta->table, start);
        struct tab_meta_row new_row = { base_buf_keep(arena, &key),
                                        .rank = UINT64_MAX }; /* it may undo a merge */
        bool create = !last || !row;
        BASE_TRY(tab_meta_put(s->master->metadata, create ? &new_row : row, &meta->base, create,
                              tab__salvage_deadline(s)));
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status fill_gap(struct tab_salvage *s, uint64_t table,
                                            struct base_bytes start, struct base_bytes end,
                                            struct base_arena *arena)
{
    tablet_meta empty = STRATA__TABLET__V1__TABLET_META__INIT;
    empty.table = table;
    empty.start = ch_data_of(start);
    empty.end = ch_data_of(end);
    BASE_TRY(tab__salvage_damage(s, start, end, RECORD_LOST));
    return replace(s, &empty, NULL, start, arena);
}

/* Salvages one record. The one before it ends at `start`. */
static CH_WAITS struct base_status salvage_record(struct tab_salvage *s, const tablet_meta *meta,
                                                  struct tab_meta_row *row, struct base_bytes start,
                                                  struct base_arena *arena)
{
    struct base_bytes own = ch_bytes_of(meta->start);
    int order = base_bytes_cmp(own, start);
    bool sound;
    BASE_TRY(examine(s, meta, arena, &sound));
    if (order > 0)
        BASE_TRY(fill_gap(s, meta->table, start, own, arena));
    if (order < 0)
        BASE_TRY(tab__salvage_damage(s, own, ch_bytes_of(meta->end), RECORD_LOST));
    if (order < 0 || !sound)
        return replace(s, meta, row, order < 0 ? start : own, arena);
    /* Compactions may free these files. Those of METADATA are still needed for the history. */
    for (size_t i = 0; s->table && i < meta->n_files; i++) {
        const char *kept = base_arena_printf(arena, BLK_KEPT_PATH "%.*s",
                                             BASE_FMT(ch_bytes_of(meta->files[i]->path)));
        BASE_TRY(base_status_unless(blk_delete(s->master->blk, kept, tab__salvage_deadline(s)),
                                    BASE_NOT_FOUND));
    }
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
                                                 struct base_bytes start, bool complete,
                                                 struct base_arena *arena)
{
    struct tab_metadata *metadata = s->master->metadata;
    tablet_meta **metas;
    struct tab_meta_row *rows;
    size_t count;
    BASE_TRY(part_tablets(s, table, arena));
    BASE_TRY(tab_meta_list_tablets(metadata, table, tab__salvage_deadline(s), arena, &metas, &rows,
                                   &count));
    for (size_t i = 0; i < count; i++) {
        BASE_TRY(salvage_record(s, metas[i], &rows[i],
                                complete ? start : ch_bytes_of(metas[i]->start), arena));
        start = ch_bytes_of(metas[i]->end);
    }
    if (!complete || (count > 0 && start.len == 0))
        return BASE_STATUS_OK;
    return fill_gap(s, table, start, BASE_BYTES_EMPTY, arena);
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

/* ---- the steps ---- */

static CH_WAITS struct base_status salvage_logs(struct tab_salvage *s, struct base_arena *arena)
{
    uint64_t length;
    BASE_TRY(blk_seal(s->master->blk, BLK_RECOVERED_PATH, 0, tab__salvage_deadline(s), &length));
    BASE_TRY(blk_list(s->master->blk, BLK_KEPT_PATH "/", "", SIZE_MAX, tab__salvage_deadline(s),
                      &s->arena, &s->kept, &s->kept_count));
    return tab__read_logs(s);
}

static CH_WAITS struct base_status salvage_root(struct tab_salvage *s, struct base_arena *arena)
{
    struct tab_metadata *metadata = s->master->metadata;
    tablet_meta *root = NULL;
    uint64_t version = 0;
    bool sound = false;
    BASE_TRY(base_status_unless(
        tab_metadata_root(metadata, tab__salvage_deadline(s), arena, &root, &version),
        BASE_NOT_FOUND));
    if (root)
        BASE_TRY(examine(s, root, arena, &sound));
    else if (s->history_count > 0)
        root = s->history[0];
    /* Without a root the pass makes an empty one, and the next step finds that METADATA is lost. */
    if (sound || !root)
        return BASE_STATUS_OK;
    BASE_TRY(tab__rebuild(s, root, BASE_BYTES_EMPTY, arena, &root));
    return tab_metadata_root_write(metadata, root, tab__salvage_deadline(s), &version);
}

static CH_WAITS struct base_status salvage_metadata(struct tab_salvage *s, struct base_arena *arena)
{
    return salvage_table(s, TAB_TABLE_METADATA, TAB_META_ROOT_END, true, arena);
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
    for (size_t i = 0; spread && i < master->tables.count; i++) {
        s->table = master->tables.all[i];
        if (s->table->materialized) /* it is empty now */
            continue;
        BASE_TRY(
            tab__salvage_damage(s, BASE_BYTES_EMPTY, BASE_BYTES_EMPTY,
                                "METADATA is damaged, so the records of its tablets may be old"));
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status salvage_tables(struct tab_salvage *s, struct base_arena *arena)
{
    struct tab_master *master = s->master;
    size_t damaged;
    uint64_t version;
    BASE_TRY(tab_tables_read(master, tab__salvage_deadline(s), &master->tables));
    BASE_TRY(jump_table_numbers(s, arena));
    BASE_TRY(tab_mviews_empty(master));
    BASE_TRY(tab_tables_read(master, tab__salvage_deadline(s), &master->tables));
    BASE_TRY(tab__salvage_backups(s, arena));
    for (size_t i = 0; i < master->tables.count; i++) {
        const Strata__Tablet__V1__TableMeta *table = s->table = master->tables.all[i];
        BASE_TRY(salvage_table(s, table->id, BASE_BYTES_EMPTY,
                               !table->creating && !(table->restore && table->restore->source),
                               arena));
        base_arena_reset(arena);
    }
    BASE_TRY(spread_damage(s, arena, &damaged));
    if (damaged == 0)
        BASE_TRY(ch_name_set(master->naming, base_arena_printf(arena, TAB_KEPT_NAME, master->cell),
                             BASE_BYTES_EMPTY, CH_NAME_ANY, false, tab__salvage_deadline(s),
                             &version));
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
