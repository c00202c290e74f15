/* restore.c: reads a backup's chunks, to write them into a cell, or only to see that they are
 * whole. Each chunk is a page of the run. A database's pages go to a fill (queryapi/fill.h). A
 * table's go to table_fill.h.
 *
 * Several chunks are read at once, but each tablet gets its rows in key order, because its files
 * then need no merge (ADR 0056). A database has one log, so its chunks are one series. A large
 * table is split into *stripes* of consecutive chunks, which are written side by side. */
#include <sys/param.h>

#include "chassis/sim.h"
#include "part.h"
#include "queryapi/fill.h"
#include "resources.h"
#include "rows.h"
#include "table_fill.h"
#include "work.h"

enum { CLONE_WORKERS = 2, STRIPE_CHUNKS_MIN = 16 };

struct reading {
    struct bak__work work;
    struct bak_store *store;
    bak_part **parts;
    size_t count, part, turn; /* the next chunk; a part's stripes take turns */
    /* Unless it only verifies: */
    const struct bak_cell *cell;
    const struct bak_restore *restore;
    struct qry_work what;
    struct qry_fill *fills;         /* of each part that is a database */
    struct bak__table_fill *tables; /* of each other part */
    bool *reindexed; /* NULL in the first pass. In the second, these parts are read again. */
};

static enum qry_action action_of(const struct bak_restore *restore)
{
    BASE_ASSERT(!restore->replace || (restore->options.database && !restore->resume));
    return restore->replace ? QRY_DO_REPLACE : restore->resume ? QRY_DO_RESUME : QRY_DO_FILL;
}

static struct qry_fill fill_of(struct qry_run *run, const char *database,
                               const struct bak_restore *restore)
{
    return (struct qry_fill){ .run = run, .database = database, .action = action_of(restore) };
}

static void work_init(struct bak__work *work, struct ch_env *env, const struct bak_cell *cell,
                      const struct bak_restore *restore, const char *kind)
{
    bak__work_init(work, env, cell, &restore->options, kind);
    if (!restore->replace)
        work->run.marks = base_arena_printf(&work->run.arena, TAB_MARKS, cell->name);
}

/* ---- chunks ---- */

struct chunk {
    size_t part;
    const uint8_t *digest;
    bool begins_stripe; /* It is the first chunk of a stripe other than the part's first. */
};

static size_t stripes_of(const struct reading *r, const bak_part *part)
{
    size_t least = ch_sim_threshold(r->work.env, "backup chunks of a stripe", 1, STRIPE_CHUNKS_MIN);
    return part->table ? MAX(1, MIN(BAK__WORKERS, part->chunks.len / BAK__DIGEST / least)) : 1;
}

static bool has_next_chunk(const struct reading *r)
{
    return r->turn * BAK__DIGEST < r->parts[r->part]->chunks.len &&
           (!r->reindexed || r->reindexed[r->part]);
}

/* It leaves the reading to the sink, so that the workers do that side by side. */
static struct base_status chunk_choose(void *self, struct qry_page *page)
{
    struct reading *r = self;
    for (; r->part < r->count && !has_next_chunk(r); r->part++)
        r->turn = 0;
    page->last = r->part == r->count;
    if (page->last)
        return BASE_STATUS_OK;
    const bak_part *part = r->parts[r->part];
    size_t chunks = part->chunks.len / BAK__DIGEST, stripes = stripes_of(r, part);
    size_t stripe = r->turn % stripes, place = r->turn++ / stripes;
    /* The first stripes have one chunk more than the others. */
    size_t at = stripe * (chunks / stripes) + MIN(stripe, chunks % stripes) + place;
    BASE_ASSERT(at < chunks);
    struct chunk *chunk = page->items = BASE_NEW(&page->arena, struct chunk);
    *chunk = (struct chunk){ .part = r->part,
                             .digest = part->chunks.data + at * BAK__DIGEST,
                             .begins_stripe = stripe > 0 && place == 0 };
    page->series = r->part * BAK__WORKERS + stripe;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status rows_take(struct reading *r, const struct chunk *chunk,
                                             struct base_bytes bytes, struct qry_page *page)
{
    struct base_bytes rest = bytes, key, value;
    while (bak__row_take(&rest, &key, &value))
        page->count++;
    if (rest.len || !page->count)
        return base_status_make(BASE_DATA_LOSS, "a chunk is of another version");
    struct txn_row *rows = page->items = BASE_NEW_ARRAY(&page->arena, struct txn_row, page->count);
    page->bytes = bytes.len;
    for (size_t i = 0; i < page->count; i++)
        bak__row_take(&bytes, &rows[i].key, &rows[i].value);
    if (r->parts[chunk->part]->table)
        return r->cell ? bak__table_page(&r->tables[chunk->part], page, chunk->begins_stripe)
                       : BASE_STATUS_OK;
    if (r->reindexed)
        return qry_fill_reindex_page(&r->fills[chunk->part], page);
    BASE_TRY(qry_fill_page_check(page));
    return r->cell ? qry_fill_page(&r->fills[chunk->part], page) : BASE_STATUS_OK;
}

static CH_WAITS struct base_status chunk_take(void *self, struct qry_page *page)
{
    struct reading *r = self;
    const struct chunk *chunk = page->items;
    struct base_buf bytes = { 0 };
    if (!chunk)
        return BASE_STATUS_OK;
    struct base_status status = bak__chunk_get(r->store, chunk->digest, &bytes);
    if (!base_failed(status))
        status = rows_take(r, chunk, base_buf_bytes(&bytes), page);
    base_buf_free(&bytes);
    return base_status_wrap(status, "%.*s", BASE_FMT(ch_bytes_of(r->parts[chunk->part]->name)));
}

static CH_WAITS struct base_status read_parts(struct reading *r)
{
    for (size_t i = 0; i < r->count; i++) {
        r->work.run.total += r->parts[i]->rows;
        r->work.run.total_bytes += r->parts[i]->bytes;
    }
    return qry_run_pages(&r->work.run, (struct qry_stage){ chunk_choose, r },
                         (struct qry_stage){ chunk_take, r }, BAK__WORKERS);
}

/* Reads the databases again whose fills ask for a second pass. */
static CH_WAITS struct base_status reindex_parts(struct reading *r)
{
    bool any = false;
    r->reindexed = BASE_NEW_ARRAY(&r->work.run.arena, bool, r->count);
    for (size_t i = 0; i < r->count; i++) {
        if (!r->parts[i]->table)
            BASE_TRY(qry_fill_end_pages(&r->fills[i], &r->reindexed[i]));
        any |= r->reindexed[i];
    }
    if (!any)
        return BASE_STATUS_OK;
    r->part = r->turn = 0;
    return qry_run_pages(&r->work.run, (struct qry_stage){ chunk_choose, r },
                         (struct qry_stage){ chunk_take, r }, BAK__WORKERS);
}

struct base_status bak_verify(struct bak_store *store, const char *name,
                              const struct bak_options *options)
{
    struct reading r = { .store = store };
    bak_manifest *manifest;
    bak__work_init(&r.work, store->env, NULL, options, NULL);
    struct base_status status = bak_manifest_read(store, name, &r.work.run.arena, &manifest);
    for (size_t i = 0; !base_failed(status) && i < manifest->n_parts; i++)
        status = bak_part_check(ch_bytes_of(manifest->parts[i]->name),
                                manifest->parts[i]->table != NULL);
    if (!base_failed(status)) {
        r.parts = manifest->parts;
        r.count = manifest->n_parts;
        status = base_status_wrap(read_parts(&r), "backup %s", name);
    }
    return qry_run_end(&r.work.run, status);
}

/* ---- restoring ---- */

/* Takes the parts that are wanted, under their new name. */
static struct base_status choose(struct reading *r, const bak_manifest *manifest)
{
    const struct bak_restore *restore = r->restore;
    struct qry_run *run = &r->work.run;
    const char *one =
        restore->options.database ? restore->options.database : restore->options.table;
    r->what.source = restore->as ? one : NULL;
    r->parts = BASE_NEW_ARRAY(&run->arena, bak_part *, manifest->n_parts);
    r->fills = BASE_NEW_ARRAY(&run->arena, struct qry_fill, manifest->n_parts);
    for (size_t i = 0; i < manifest->n_parts; i++) {
        bak_part *part = manifest->parts[i];
        if (one && (!base_bytes_eq_str(ch_bytes_of(part->name), one) ||
                    !part->table != !restore->options.table))
            continue;
        if (restore->as)
            part->name = ch_data_str(restore->as);
        BASE_TRY(bak_part_check(ch_bytes_of(part->name), part->table != NULL));
        const char *database = bak_database(&run->arena, ch_bytes_of(part->name));
        if (database)
            qry_run_add(run, database);
        r->fills[r->count] = fill_of(run, database, restore);
        r->fills[r->count].work = r->what;
        r->fills[r->count].moves = restore->as != NULL;
        r->parts[r->count++] = part;
    }
    return r->count ? BASE_STATUS_OK
                    : base_status_make(BASE_NOT_FOUND, "%s is not in it", one ? one : "any data");
}

static CH_WAITS struct base_status fill_allowed(const struct qry_fill *fill)
{
    return qry_database_ask(qry_run_database(fill->run, fill->database, &fill->run->arena),
                            fill->action, 0, NULL);
}

/* Nothing is written before all parts are known to be free. */
static CH_WAITS struct base_status all_allowed(struct reading *r)
{
    for (size_t i = 0; i < r->count; i++) {
        bool free = true;
        BASE_TRY(r->parts[i]->table ? bak__table_is_free(r->work.env, r->cell, r->parts[i], &free)
                                    : fill_allowed(&r->fills[i]));
        if (!free)
            return base_status_make(
                BASE_FAILED_PRECONDITION,
                "%.*s is there already. Nothing was written. Delete it, restore "
                "under another name, or resume the restore that it is from",
                BASE_FMT(ch_bytes_of(r->parts[i]->name)));
        if (r->parts[i]->table)
            BASE_TRY(bak__check_no_view(
                &(struct bak__resources){ r->work.env, r->cell, &r->work.run.arena },
                r->parts[i]->name));
    }
    return r->restore->begins ? r->restore->begins(r->restore->self) : BASE_STATUS_OK;
}

/* FAILED_PRECONDITION: the database has no mark that names this work and its source. */
static CH_WAITS struct base_status mark_check(const struct bak_restore *restore,
                                              const struct qry_fill *fill)
{
    struct qry_run *run = fill->run;
    struct qry_state state = { 0 };
    if (restore->options.database)
        BASE_TRY(
            base_status_unless(qry_database_ask(qry_run_database(run, fill->database, &run->arena),
                                                QRY_DO_DESCRIBE, 0, &state),
                               BASE_NOT_FOUND));
    if (state.phase == QRY_FILLING && qry_mark_is_of(&run->arena, state.mark, fill->work))
        return BASE_STATUS_OK;
    return base_status_make(BASE_FAILED_PRECONDITION,
                            "--resume: no such %s is unfinished in this cluster. Name the same "
                            "backup and flags as the first time, or one of its databases",
                            run->kind);
}

static struct base_status nothing_to_resume(void)
{
    return base_status_make(BASE_FAILED_PRECONDITION,
                            "nothing is left to resume: the destination has been finished, "
                            "abandoned or replaced since. Nothing was written");
}

/* A resumed restore drops the parts that are no longer its own. */
static CH_WAITS struct base_status all_begin(struct reading *r)
{
    size_t all = r->count;
    r->count = 0;
    r->tables = BASE_NEW_ARRAY(&r->work.run.arena, struct bak__table_fill, all);
    for (size_t i = 0; i < all; i++) {
        const bak_part *part = r->parts[r->count] = r->parts[i];
        struct bak__table_fill *table = &r->tables[r->count];
        struct qry_fill *fill = &r->fills[r->count++];
        *table =
            (struct bak__table_fill){ &r->work.run, r->cell, part, r->what, r->restore->resume };
        *fill = r->fills[i];
        struct base_status status = part->table ? bak__table_begin(table) : qry_fill_begin(fill);
        if (status.code != BASE_ALREADY_EXISTS || !r->restore->resume) {
            BASE_TRY(status);
            continue;
        }
        base_status_free(&status);
        r->count--;
        qry_run_note(&r->work.run,
                     "warning: %.*s is left as it is, because it does not wait for this restore",
                     BASE_FMT(ch_bytes_of(part->name)));
    }
    return r->count ? BASE_STATUS_OK : nothing_to_resume();
}

static CH_WAITS struct base_status resources_write(struct reading *r, const bak_manifest *manifest,
                                                   struct bak__restored *restored)
{
    struct base_status status;
    do
        status = bak__resources_write(r->work.env, r->cell, r->restore, manifest, r->parts,
                                      r->count, restored);
    while (qry_run_retries(&r->work.run, &status, true));
    return status;
}

static CH_WAITS struct base_status restore_all(struct reading *r, const bak_manifest *manifest)
{
    BASE_TRY(bak_level_check(manifest));
    BASE_TRY(choose(r, manifest));
    if (!r->restore->resume)
        BASE_TRY(all_allowed(r));
    if (r->restore->marked_only)
        BASE_TRY(mark_check(r->restore, &r->fills[0]));
    qry_run_begin(&r->work.run);
    size_t wanted = r->count;
    BASE_TRY(all_begin(r));
    struct bak__restored restored = { BASE_NEW_ARRAY(&r->work.run.arena, bool,
                                                     manifest->n_resources) };
    /* Most come before the rows, which then go to their locality groups. The others come before the
     * marks are removed, because --resume needs those. */
    BASE_TRY(resources_write(r, manifest, &restored));
    BASE_TRY(read_parts(r));
    BASE_TRY(reindex_parts(r));
    restored.has_rows = true;
    BASE_TRY(resources_write(r, manifest, &restored));
    for (size_t i = 0; i < r->count; i++)
        BASE_TRY(base_status_wrap(r->parts[i]->table ? bak__table_finish(&r->tables[i])
                                                     : qry_fill_finish(&r->fills[i]),
                                  "%.*s", BASE_FMT(ch_bytes_of(r->parts[i]->name))));
    for (size_t i = 0; i < r->count && r->count < wanted; i++)
        if (r->fills[i].was_unowned)
            return base_status_make(
                BASE_FAILED_PRECONDITION,
                "all is restored but the parts that were left as they are. Version 1.2.0 may never "
                "have reached those. Unless you have restored them since, use --replace or --as");
    return BASE_STATUS_OK;
}

struct base_status bak_restore(struct bak_store *store, const struct bak_cell *cell,
                               const char *name, const struct bak_restore *restore)
{
    struct reading r = { .store = store, .cell = cell, .restore = restore };
    struct qry_run *run = &r.work.run;
    bak_manifest *manifest;
    work_init(&r.work, store->env, cell, restore, "restore");
    r.what.what = base_arena_printf(&run->arena, "the restore of backup %s", name);
    struct base_status status = bak_manifest_read(store, name, &run->arena, &manifest);
    if (!base_failed(status))
        status = base_status_wrap(restore_all(&r, manifest), "backup %s", name);
    /* Once any part has rows, the empty ones keep their marks too, and wait for --resume. */
    for (size_t i = 0; i < r.count && (restore->replace || (!restore->resume && !run->pages)); i++)
        qry_fill_release(&r.fills[i]);
    return qry_run_end(run, status);
}

/* ---- cloning ---- */

static CH_WAITS struct base_status clone_database(struct qry_run *run,
                                                  const struct bak_restore *restore)
{
    const char *from = restore->options.database;
    uint64_t at = restore->options.at;
    struct qry_fill fill =
        fill_of(run, bak_database(&run->arena, base_bytes_str(restore->as)), restore);
    fill.work.what = base_arena_printf(&run->arena, "the clone of %s at %s", from,
                                       bak_time_text(&run->arena, at));
    if (!restore->resume)
        BASE_TRY(fill_allowed(&fill));
    if (restore->marked_only)
        BASE_TRY(mark_check(restore, &fill));
    BASE_TRY(
        qry_run_snapshot(run, bak_database(&run->arena, base_bytes_str(from)), QRY_DO_CLONE, &at));
    if (restore->begins && !restore->resume)
        BASE_TRY(restore->begins(restore->self));
    qry_run_add(run, fill.database);
    qry_run_begin(run);
    struct base_status status = qry_fill_begin(&fill);
    if (!base_failed(status))
        return qry_fill_clone(&fill, CLONE_WORKERS);
    qry_fill_release(&fill);
    if (status.code != BASE_ALREADY_EXISTS)
        return status;
    base_status_free(&status);
    return nothing_to_resume();
}

struct base_status bak_clone(struct ch_env *env, const struct bak_cell *cell,
                             const struct bak_restore *restore)
{
    const struct bak_options *options = &restore->options;
    struct bak__work work;
    BASE_ASSERT(options->at);
    BASE_TRY(bak_part_check(base_bytes_str(options->database), false));
    BASE_TRY(bak_part_check(base_bytes_str(restore->as), false));
    if (strcmp(options->database, restore->as) == 0 && !restore->replace)
        return base_status_make(BASE_INVALID_ARGUMENT, "a clone needs another name than %s",
                                restore->as);
    work_init(&work, env, cell, restore, "clone");
    return qry_run_end(&work.run, clone_database(&work.run, restore));
}
