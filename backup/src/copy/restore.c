/* restore.c: reads a backup's chunks, to write them into a cell, or only to see that they are
 * whole. Workers take one chunk after the other, and any order is good. A clone takes its
 * chunks from the cell's own past instead. */
#include "part.h"
#include "rows.h"
#include "work.h"

struct reading {
    struct bak__work work;
    struct bak_store *store;
    const struct bak_cell *cell;       /* NULL: only to verify */
    const struct bak_restore *restore; /* with a cell */
    bak_part **parts;
    size_t count, part, chunk; /* the next chunk */
};

static size_t rows_in(struct base_bytes chunk)
{
    struct base_bytes key, value;
    size_t count = 0;
    while (bak__row_take(&chunk, &key, &value))
        count++;
    return chunk.len ? 0 : count;
}

static CH_WAITS struct base_status write_rows(struct reading *r, const bak_part *part,
                                              struct base_bytes chunk, size_t count,
                                              struct base_arena *arena)
{
    const struct bak_restore *restore = r->restore;
    struct bak__row *rows = BASE_NEW_ARRAY(arena, struct bak__row, count);
    const char *name = base_bytes_cstr(arena, ch_bytes_of(part->name));
    bool there = false;
    for (size_t i = 0; i < count; i++) {
        BASE_ASSERT(bak__row_take(&chunk, &rows[i].key, &rows[i].value));
        if (restore->change && !part->table)
            BASE_TRY(restore->change(restore->self, name, rows[i].key, &rows[i].value, arena));
        ch_yield_if_long();
    }
    if (restore->resume)
        BASE_TRY(bak__part_has(r->work.env, r->cell, part, rows, count, &there));
    if (there)
        return BASE_STATUS_OK;
    r->work.done.new_chunks++;
    return bak__part_write(r->work.env, r->cell, part, rows, count, arena);
}

static CH_WAITS struct base_status read_chunk(struct reading *r, const bak_part *part,
                                              const uint8_t *digest, struct base_arena *arena,
                                              struct base_buf *chunk)
{
    BASE_TRY(bak__chunk_get(r->store, digest, chunk));
    size_t count = rows_in(base_buf_bytes(chunk));
    if (!count)
        return base_status_make(BASE_DATA_LOSS, "a chunk is of another version");
    if (r->cell)
        BASE_TRY(write_rows(r, part, base_buf_bytes(chunk), count, arena));
    bak__work_did(&r->work, count, chunk->len);
    return BASE_STATUS_OK;
}

static void run_worker(void *arg)
{
    CH_FIBER_ENTRY();
    struct reading *r = arg;
    struct base_arena arena = { 0 };
    struct base_buf chunk = { 0 };
    while (!base_failed(r->work.status) && r->part < r->count) {
        const bak_part *part = r->parts[r->part];
        if (r->chunk * BAK__DIGEST >= part->chunks.len) {
            r->part++;
            r->chunk = 0;
            continue;
        }
        const uint8_t *digest = part->chunks.data + r->chunk++ * BAK__DIGEST;
        struct base_status status = read_chunk(r, part, digest, &arena, &chunk);
        if (base_failed(status))
            bak__work_fail(&r->work,
                           base_status_wrap(status, "%.*s", BASE_FMT(ch_bytes_of(part->name))));
        base_arena_reset(&arena);
        base_buf_clear(&chunk);
    }
    base_buf_free(&chunk);
    base_arena_free(&arena);
}

struct base_status bak_verify(struct bak_store *store, const char *name,
                              const struct bak_options *options)
{
    struct base_arena arena = { 0 };
    struct reading r = { .work = { .env = store->env, .options = options }, .store = store };
    bak_manifest *manifest;
    struct base_status status = bak_manifest_read(store, name, &arena, &manifest);
    for (size_t i = 0; !base_failed(status) && i < manifest->n_parts; i++)
        status = bak_part_check(ch_bytes_of(manifest->parts[i]->name),
                                manifest->parts[i]->table != NULL);
    if (!base_failed(status)) {
        r.parts = manifest->parts;
        r.count = manifest->n_parts;
        status = base_status_wrap(bak__work_run(&r.work, run_worker, &r), "backup %s", name);
    }
    base_arena_free(&arena);
    return status;
}

/* ---- restoring ---- */

/* Leaves the parts that are wanted, under their new name. */
static struct base_status choose(struct reading *r)
{
    const struct bak_restore *restore = r->restore;
    const char *one =
        restore->options.database ? restore->options.database : restore->options.table;
    size_t kept = 0;
    for (size_t i = 0; i < r->count; i++) {
        bak_part *part = r->parts[i];
        if (one && (!base_bytes_eq_str(ch_bytes_of(part->name), one) ||
                    !part->table != !restore->options.table))
            continue;
        if (restore->as)
            part->name = ch_data_str(restore->as);
        BASE_TRY(bak_part_check(ch_bytes_of(part->name), part->table != NULL));
        r->parts[kept++] = part;
    }
    r->count = kept;
    return kept ? BASE_STATUS_OK
                : base_status_make(BASE_NOT_FOUND, "%s is not in it", one ? one : "any data");
}

/* Nothing is written before all parts are known to be free. */
static CH_WAITS struct base_status prepare(struct reading *r)
{
    for (size_t i = 0; i < r->count && !r->restore->resume; i++) {
        struct base_bytes name = ch_bytes_of(r->parts[i]->name);
        bool free;
        BASE_TRY(bak__part_is_free(r->work.env, r->cell, r->parts[i], &free));
        if (!free)
            return base_status_make(BASE_FAILED_PRECONDITION,
                                    "%.*s is there already. Nothing was written. %s under another "
                                    "name, or resume the restore that it is from",
                                    BASE_FMT(name),
                                    r->parts[i]->table ? "Delete it, restore" : "Restore");
    }
    if (r->restore->begins && !r->restore->resume)
        BASE_TRY(r->restore->begins(r->restore->self));
    for (size_t i = 0; i < r->count; i++)
        BASE_TRY(bak__part_make(r->work.env, r->cell, r->parts[i]));
    return BASE_STATUS_OK;
}

struct base_status bak_restore(struct bak_store *store, const struct bak_cell *cell,
                               const char *name, const struct bak_restore *restore)
{
    struct base_arena arena = { 0 };
    struct reading r = { .work = { .env = store->env, .options = &restore->options },
                         .store = store,
                         .cell = cell,
                         .restore = restore };
    bak_manifest *manifest;
    struct base_status status = bak_manifest_read(store, name, &arena, &manifest);
    if (!base_failed(status)) {
        r.parts = manifest->parts;
        r.count = manifest->n_parts;
        status = choose(&r);
        if (!base_failed(status))
            status = prepare(&r);
        if (!base_failed(status))
            status = bak__work_run(&r.work, run_worker, &r);
        status = base_status_wrap(status, "backup %s", name);
    }
    base_arena_free(&arena);
    return status;
}

/* ---- cloning ---- */

struct cloning {
    struct reading reading; /* its one part is the new database */
    struct txn_hold *hold;
    struct base_buf chunk;
    size_t rows;
};

static CH_WAITS void write_cloned(struct cloning *c)
{
    struct reading *r = &c->reading;
    struct base_arena arena = { 0 };
    struct base_status status = bak__hold_check(c->hold);
    if (!base_failed(status) && c->rows)
        status = write_rows(r, r->parts[0], base_buf_bytes(&c->chunk), c->rows, &arena);
    if (base_failed(status))
        bak__work_fail(&r->work, status);
    else if (c->rows)
        bak__work_did(&r->work, c->rows, c->chunk.len);
    base_arena_free(&arena);
    base_buf_clear(&c->chunk);
    c->rows = 0;
}

static bool take_cloned(void *self, struct base_bytes key, struct base_bytes value)
{
    CH_FIBER_ENTRY();
    struct cloning *c = self;
    bak__row_put(&c->chunk, key, value);
    c->rows++;
    if (c->chunk.len >= BAK__CHUNK_BYTES)
        write_cloned(c);
    return !base_failed(c->reading.work.status);
}

struct base_status bak_clone(struct ch_env *env, const struct bak_cell *cell,
                             const struct bak_restore *restore)
{
    const struct bak_options *options = &restore->options;
    bak_part from = STRATA__BACKUP__V1__PART__INIT, to = from, *parts = &to;
    struct cloning c = { .reading = { .work = { .env = env, .options = options },
                                      .cell = cell,
                                      .restore = restore,
                                      .parts = &parts,
                                      .count = 1 } };
    struct bak__work *work = &c.reading.work;
    BASE_ASSERT(options->at);
    from.name = ch_data_str(options->database);
    to.name = ch_data_str(restore->as);
    BASE_TRY(bak_part_check(ch_bytes_of(from.name), false));
    BASE_TRY(bak_part_check(ch_bytes_of(to.name), false));
    if (strcmp(options->database, restore->as) == 0)
        return base_status_make(BASE_INVALID_ARGUMENT, "a clone needs another name than %s",
                                restore->as);
    BASE_TRY(prepare(&c.reading));
    BASE_TRY(txn_hold_new(cell->txn, CH_NEVER, &c.hold));
    bak__work_fail(
        work, bak__part_read(env, cell, &from, options->at, BASE_BYTES_EMPTY, take_cloned, &c));
    if (!base_failed(work->status))
        write_cloned(&c);
    if (!work->done.rows)
        bak__work_fail(work, base_status_make(BASE_NOT_FOUND, "it was empty at that time"));
    txn_hold_free(c.hold);
    base_buf_free(&c.chunk);
    return base_status_wrap(work->status, "clone %s", options->database);
}
