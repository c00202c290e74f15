/* master_sweep.c: the one piece of work that reads all METADATA and lists all files. It drops the
 * tablets of deleted tables, and deletes files that no tablet names. It runs rarely, beside the
 * passes.
 *
 * It begins after a pass that found every tablet served. It deletes a file only if both hold:
 * 1. Nothing could name the file anew after that pass. Its server was dead, or had reported it as
 *    settled.
 * 2. No record named it afterwards. The scan takes time, so it may miss the left half of a split.
 *    Then the records leave a gap, and the sweep deletes nothing. */
#include <stdlib.h>

#include "chassis/log.h"
#include "chassis/trouble.h"
#include "log/log_format.h"
#include "master.h"
#include "master/salvage/salvage.h"

enum { PAGE = 1000, QUIET_FAILURES = 5 };
static const ch_time STEP = 30 * CH_S, AGAIN = 30 * CH_S;
#define TROUBLE "deleting unused files"

struct sweep {
    struct tab_master *master;
    struct base_arena arena, page;
    struct tab_live *live;
    size_t live_count;
    struct tab_tables tables;
    struct base_buf named;   /* an array of the paths' hashes; a collision only keeps a file */
    uint64_t table;          /* of the last record, */
    struct base_buf covered; /* and its end */
    struct base_buf from;    /* where the next page begins */
};

static ch_time step(const struct sweep *sweep)
{
    return ch_in(sweep->master->env, STEP);
}

/* Frees the last page. The next one begins after `last`, which is also a C string then. */
static void turn_page(struct sweep *sweep, struct base_bytes last)
{
    base_buf_set(&sweep->from, last);
    base_buf_put_u8(&sweep->from, 0);
    base_arena_reset(&sweep->page);
}

/* ---- what is named ---- */

static void name_file(struct sweep *sweep, struct base_bytes path)
{
    base_buf_put_be64(&sweep->named, base_hash(path.data, path.len, 0));
}

static int by_hash(const void *a, const void *b)
{
    return memcmp(a, b, 8);
}

static bool is_named(const struct sweep *sweep, const char *path)
{
    uint8_t hash[8];
    base_put_be64(hash, base_hash(path, strlen(path), 0));
    return sweep->named.len && bsearch(hash, sweep->named.data, sweep->named.len / 8, 8, by_hash);
}

static void name_files(struct sweep *sweep, const Strata__Tablet__V1__TabletMeta *meta)
{
    sweep->table = meta->table;
    base_buf_set(&sweep->covered, ch_bytes_of(meta->end));
    for (; meta; meta = meta->left) {
        for (size_t i = 0; i < meta->n_files; i++)
            name_file(sweep, ch_bytes_of(meta->files[i]->path));
        for (size_t i = 0; i < meta->n_redo; i++)
            name_file(sweep, tab_redo_path(ch_bytes_of(meta->redo[i])));
    }
}

static CH_WAITS struct base_status drop_orphan(struct sweep *sweep,
                                               const Strata__Tablet__V1__TabletMeta *meta,
                                               const struct tab_meta_row *row)
{
    if (tab_incarnation_of(sweep->live, sweep->live_count, ch_bytes_of(meta->server)) != TAB_DEAD)
        BASE_TRY(tab_master_drop(
            sweep->master, base_bytes_cstr(&sweep->page, ch_bytes_of(meta->address)), meta->id));
    return tab_metadata_delete(sweep->master->metadata, row, step(sweep));
}

static CH_WAITS struct base_status take_records(struct sweep *sweep,
                                                const struct tab_meta_row *rows, size_t count)
{
    Strata__Tablet__V1__TabletMeta *meta;
    bool tables_are_newer = false;
    for (size_t i = 0; i < count; i++) {
        uint64_t table = tab_meta_key_table(rows[i].key);
        if (table != TAB_TABLE_METADATA && table < TAB_TABLE_FIRST)
            continue;
        BASE_TRY(tab_meta_decode(rows[i].value, &sweep->page, &meta));
        /* A table is there before its tablets. So one that is missing afterwards was deleted. */
        if (!tables_are_newer && tab_tables_name(&sweep->tables, table).len == 0) {
            BASE_TRY(tab_tables_read(sweep->master, step(sweep), &sweep->tables));
            tables_are_newer = true;
        }
        if (tab_tables_name(&sweep->tables, table).len == 0) {
            BASE_TRY(drop_orphan(sweep, meta, &rows[i]));
            continue;
        }
        struct base_bytes covered =
            sweep->table == table ? base_buf_bytes(&sweep->covered) : BASE_BYTES_EMPTY;
        if (base_bytes_cmp(ch_bytes_of((meta->left ? meta->left : meta)->start), covered) > 0)
            return base_status_make(BASE_ABORTED, "table %llu got a tablet while METADATA was read",
                                    (unsigned long long)table);
        name_files(sweep, meta);
        ch_yield_if_long();
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status read_records(struct sweep *sweep)
{
    struct tab_metadata *metadata = sweep->master->metadata;
    Strata__Tablet__V1__TabletMeta *root;
    struct tab_meta_row *rows;
    uint64_t version;
    BASE_TRY(tab_metadata_root(metadata, step(sweep), &sweep->page, &root, &version));
    name_files(sweep, root);
    for (size_t count = PAGE; count == PAGE;) {
        BASE_TRY(tab_metadata_scan(metadata, base_buf_bytes(&sweep->from), BASE_BYTES_EMPTY, PAGE,
                                   step(sweep), &sweep->page, &rows, &count));
        BASE_TRY(take_records(sweep, rows, count));
        if (count)
            turn_page(sweep, rows[count - 1].key);
    }
    if (sweep->named.len)
        qsort(sweep->named.data, sweep->named.len / 8, 8, by_hash);
    return BASE_STATUS_OK;
}

/* ---- files ---- */

/* `name` is "SERVER/NUMBER…". An SSTable has its own number. A redo file has its master's epoch:
 * this master may have lost its lock without noticing, and must leave its successor's alone. */
static bool is_settled(const struct sweep *sweep, const char *name, bool redo)
{
    struct base_bytes server = base_bytes(name, strcspn(name, "/"));
    if (!name[server.len] || !memchr(name, '@', server.len))
        return false;
    uint64_t number = strtoull(name + server.len + 1, NULL, 10);
    if (tab_incarnation_of(sweep->live, sweep->live_count, server) == TAB_DEAD)
        return !tab_master_dead(sweep->master, server) &&
               (!redo || number <= ch_lock_epoch(sweep->master->lock));
    const struct tab_live *live = tab_live_find(sweep->live, sweep->live_count, server);
    return live && !redo && number > 0 && number <= live->settled_files;
}

static CH_WAITS struct base_status delete_unnamed(struct sweep *sweep, bool redo)
{
    struct tab_master *master = sweep->master;
    const char *prefix = redo ? TAB_REDO_PREFIX : "/tablet/sst/", *after = "";
    size_t removed = 0;
    for (size_t count = PAGE; count == PAGE;) {
        struct blk_stat *files;
        turn_page(sweep, base_bytes_str(after));
        BASE_TRY(blk_list(master->blk, prefix, (const char *)sweep->from.data, PAGE, step(sweep),
                          &sweep->page, &files, &count));
        for (size_t i = 0; i < count; i++) {
            after = files[i].path;
            if (!is_settled(sweep, after + strlen(prefix), redo) || is_named(sweep, after))
                continue;
            BASE_TRY(
                base_status_unless(blk_delete(master->blk, after, step(sweep)), BASE_NOT_FOUND));
            removed++;
        }
    }
    if (removed)
        ch_info(master->env, "removed %zu files below %s that no tablet names", removed, prefix);
    return BASE_STATUS_OK;
}

/* ---- when ---- */

static CH_WAITS struct base_status sweep_all(struct sweep *sweep)
{
    ch_count(ch_counter(sweep->master->env, "strata_tabletmaster_sweeps_total", "",
                        "Full scans of METADATA"),
             1);
    BASE_TRY(read_records(sweep));
    BASE_TRY(delete_unnamed(sweep, false));
    return delete_unnamed(sweep, true);
}

static void sweep_free(struct sweep *sweep)
{
    sweep->master->sweeping = false;
    base_buf_free(&sweep->named);
    base_buf_free(&sweep->covered);
    base_buf_free(&sweep->from);
    base_arena_free(&sweep->page);
    base_arena_free(&sweep->tables.arena);
    base_arena_free(&sweep->arena);
    free(sweep);
}

static void sweep_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct sweep *sweep = arg;
    struct tab_master *master = sweep->master;
    master->next_sweep = ch_in(master->env, master->config->sweep_interval);
    base_buf_clear(&master->locks); /* the next pass takes nothing for granted either */
    tab_master_tables_changed(master, false);
    struct base_status status = sweep_all(sweep);
    master->failed_sweeps = base_failed(status) ? master->failed_sweeps + 1 : 0;
    if (base_failed(status))
        tab_master_sweep_within(master, AGAIN);
    if (master->failed_sweeps > QUIET_FAILURES)
        ch_trouble_because(master->env, TROUBLE, status.reason, "%s", base_status_text(&status));
    else
        ch_trouble_over(master->env, TROUBLE);
    base_status_free(&status);
    sweep_free(sweep);
}

/* When every tablet has flushed what it replayed, no record names a redo file. */
static CH_WAITS void remove_redo(struct tab_master *master, struct tab_live *live, size_t count)
{
    struct sweep sweep = { master, .live = live, .live_count = count };
    for (size_t i = 0; i < master->atlas.count; i++)
        if (!master->atlas.tablets[i]->report.replayed)
            return;
    master->has_redo = base_status_drop(delete_unnamed(&sweep, true)) != BASE_OK;
    base_buf_free(&sweep.from);
    base_arena_free(&sweep.page);
}

void tab_master_sweep(struct tab_master *master, struct tab_live *live, size_t count)
{
    tab_salvage_release(master);
    if (master->has_redo && !master->dead)
        remove_redo(master, live, count);
    if (master->sweeping || ch_now(master->env) < master->next_sweep)
        return;
    struct sweep *sweep = base_calloc(1, sizeof(*sweep));
    sweep->master = master;
    sweep->live = base_arena_memdup(&sweep->arena, live, count * sizeof(*live));
    sweep->live_count = count;
    master->sweeping = true;
    if (base_status_drop(ch_gate_spawn(&master->gate, "sweep", sweep_fiber, sweep)) != BASE_OK)
        sweep_free(sweep);
}

void tab_master_sweep_within(struct tab_master *master, ch_time ns)
{
    if (ch_in(master->env, ns) < master->next_sweep)
        master->next_sweep = ch_in(master->env, ns);
}
