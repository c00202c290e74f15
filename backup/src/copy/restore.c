/* restore.c: reads a backup's chunks, to write them into a cell, or only to see that they are
 * whole. Workers take one chunk after the other, and any order is good. A clone takes its
 * chunks from the cell's own past instead. Each part is marked as unfinished until all are written
 * (unfinished.h). A database that is replaced needs no mark, because its new rows are staged. */
#include "part.h"
#include "resources.h"
#include "rows.h"
#include "txlayer/generations.h"
#include "unfinished.h"
#include "work.h"

enum { WRITE_S = 300 };

/* The rows of a database that wait for its last commit. */
struct last_rows {
    struct bak__row *rows;
    size_t count;
};

struct reading {
    struct bak__work work;
    struct bak_store *store;
    const struct bak_cell *cell;       /* NULL: only to verify */
    const struct bak_restore *restore; /* with a cell */
    bak_part **parts;
    size_t count, part, chunk; /* the next chunk */
    /* With a cell: */
    const char *mark;
    struct last_rows *last; /* of each part */
    uint64_t *generations;  /* that each database is written to, so that a deletion ends the work */
    struct base_arena *arena;
};

static size_t rows_in(struct base_bytes chunk)
{
    struct base_bytes key, value;
    size_t count = 0;
    while (bak__row_take(&chunk, &key, &value))
        count++;
    return chunk.len ? 0 : count;
}

static void keep_for_last(struct reading *r, size_t index, struct bak__row row)
{
    struct last_rows *last = &r->last[index];
    BASE_GROW(r->arena, last->rows, last->count);
    last->rows[last->count++] =
        (struct bak__row){ base_bytes_dup(r->arena, row.key), base_bytes_dup(r->arena, row.value) };
}

static const char *database_of(const struct reading *r, size_t index, struct base_arena *arena)
{
    return bak_database(arena, ch_bytes_of(r->parts[index]->name));
}

static struct txn_write *writes_of(const struct bak__row *rows, size_t count,
                                   struct base_arena *arena)
{
    struct txn_write *writes = BASE_NEW_ARRAY(arena, struct txn_write, count);
    for (size_t i = 0; i < count; i++)
        writes[i] = (struct txn_write){ .key.key = rows[i].key, .value = rows[i].value };
    return writes;
}

/* `most`: the number of rows in the chunk. */
static CH_WAITS struct base_status write_rows(struct reading *r, size_t index,
                                              struct base_bytes chunk, size_t most,
                                              struct base_arena *arena)
{
    const struct bak_restore *restore = r->restore;
    const bak_part *part = r->parts[index];
    struct bak__row *rows = BASE_NEW_ARRAY(arena, struct bak__row, most), row;
    const char *name = base_bytes_cstr(arena, ch_bytes_of(part->name));
    size_t count = 0;
    bool there = false;
    while (bak__row_take(&chunk, &row.key, &row.value)) {
        if (restore->replace && (!row.key.len || !row.key.data[0])) /* a note of the txlayer */
            continue;
        if (restore->change && !part->table)
            BASE_TRY(restore->change(restore->self, name, row.key, &row.value, arena));
        if (restore->comes_last && !part->table && restore->comes_last(row.key))
            keep_for_last(r, index, row);
        else
            rows[count++] = row;
        ch_yield_if_long();
    }
    if (restore->resume && count)
        BASE_TRY(bak__part_has(r->work.env, r->cell, part, rows, count, &there));
    if (there)
        return BASE_STATUS_OK;
    r->work.done.new_chunks++;
    if (restore->replace)
        return txn_stage_write(r->cell->txn, database_of(r, index, arena), r->generations[index],
                               writes_of(rows, count, arena), count,
                               ch_in(r->work.env, WRITE_S * CH_S));
    return bak__part_write(r->work.env, r->cell, part, rows, count, r->mark,
                           &r->generations[index]);
}

/* A release that does not know the mark backs it up like any other row. */
static bool begins_with_mark(struct base_bytes chunk)
{
    struct base_bytes key, value;
    return bak__row_take(&chunk, &key, &value) && base_bytes_eq(key, BAK__UNFINISHED_KEY);
}

static CH_WAITS struct base_status read_chunk(struct reading *r, size_t index,
                                              const uint8_t *digest, struct base_arena *arena,
                                              struct base_buf *chunk)
{
    BASE_TRY(bak__chunk_get(r->store, digest, chunk));
    size_t count = rows_in(base_buf_bytes(chunk));
    if (!count)
        return base_status_make(BASE_DATA_LOSS, "a chunk is of another version");
    if (!r->parts[index]->table && begins_with_mark(base_buf_bytes(chunk)))
        return base_status_make(BASE_DATA_LOSS,
                                "it was backed up during a restore. Use another backup");
    if (r->cell)
        BASE_TRY(write_rows(r, index, base_buf_bytes(chunk), count, arena));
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
        struct base_status status = read_chunk(r, r->part, digest, &arena, &chunk);
        if (base_failed(status))
            bak__work_fail(&r->work,
                           base_status_wrap(status, "%.*s", BASE_FMT(ch_bytes_of(part->name))));
        base_arena_reset(&arena);
        base_buf_clear(&chunk);
    }
    base_buf_free(&chunk);
    base_arena_free(&arena);
}

static CH_WAITS struct base_status read_parts(struct reading *r)
{
    for (size_t i = 0; i < r->count; i++)
        r->work.done.total_bytes += r->parts[i]->bytes;
    return bak__work_run(&r->work, run_worker, r);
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
        status = base_status_wrap(read_parts(&r), "backup %s", name);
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

static CH_WAITS struct base_status choose_generation(struct reading *r, size_t index)
{
    const char *database = database_of(r, index, r->arena);
    ch_time deadline = ch_in(r->work.env, WRITE_S * CH_S);
    struct txn_generation current;
    if (r->restore->replace)
        return txn_stage(r->cell->txn, database, deadline, &r->generations[index]);
    BASE_TRY(txn_generation_get(r->cell->txn, database, 0, deadline, &current));
    r->generations[index] = current.id;
    return BASE_STATUS_OK;
}

/* Nothing is written before all parts are known to be free. */
static CH_WAITS struct base_status prepare(struct reading *r)
{
    BASE_ASSERT(!r->restore->replace || (r->restore->options.database && !r->restore->resume));
    for (size_t i = 0; i < r->count && !r->restore->resume && !r->restore->replace; i++) {
        struct base_bytes name = ch_bytes_of(r->parts[i]->name);
        bool free;
        BASE_TRY(bak__part_is_free(r->work.env, r->cell, r->parts[i], &free));
        if (!free)
            return base_status_make(
                BASE_FAILED_PRECONDITION,
                "%.*s is there already. Nothing was written. %s under another "
                "name, or resume the restore that it is from",
                BASE_FMT(name), r->parts[i]->table ? "Delete it, restore" : "Replace it, restore");
    }
    if (r->restore->begins && !r->restore->resume)
        BASE_TRY(r->restore->begins(r->restore->self));
    r->last = BASE_NEW_ARRAY(r->arena, struct last_rows, r->count);
    r->generations = BASE_NEW_ARRAY(r->arena, uint64_t, r->count);
    for (size_t i = 0; i < r->count; i++) {
        const bak_part *part = r->parts[i];
        BASE_TRY(part->table
                     ? bak__table_mark(r->work.env, r->cell, ch_bytes_of(part->name), r->mark)
                     : choose_generation(r, i));
        BASE_TRY(bak__part_make(r->work.env, r->cell, part));
    }
    return BASE_STATUS_OK;
}

/* Writes the rows that come last, and deletes the marks. */
static CH_WAITS struct base_status finish(struct reading *r)
{
    if (r->restore->replace)
        return txn_replace(
            r->cell->txn, database_of(r, 0, r->arena),
            &(struct txn_replacement){ .staged = r->generations[0] },
            &(struct txn_commit){ .writes = writes_of(r->last->rows, r->last->count, r->arena),
                                  .write_count = r->last->count },
            ch_in(r->work.env, WRITE_S * CH_S));
    for (size_t i = 0; i < r->count; i++) {
        const bak_part *part = r->parts[i];
        struct base_bytes name = ch_bytes_of(part->name);
        struct base_status status =
            part->table ? base_status_unless(bak__table_mark(r->work.env, r->cell, name, NULL),
                                             BASE_NOT_FOUND)
                        : bak__part_write(r->work.env, r->cell, part, r->last[i].rows,
                                          r->last[i].count, NULL, &r->generations[i]);
        BASE_TRY(base_status_wrap(status, "%.*s", BASE_FMT(name)));
    }
    return BASE_STATUS_OK;
}

struct base_status bak_restore(struct bak_store *store, const struct bak_cell *cell,
                               const char *name, const struct bak_restore *restore)
{
    struct base_arena arena = { 0 };
    struct reading r = { .work = { .env = store->env, .options = &restore->options },
                         .store = store,
                         .cell = cell,
                         .restore = restore,
                         .mark = base_arena_printf(&arena, "the restore of backup %s", name),
                         .arena = &arena };
    bak_manifest *manifest;
    struct base_status status = bak_manifest_read(store, name, &arena, &manifest);
    if (!base_failed(status)) {
        r.parts = manifest->parts;
        r.count = manifest->n_parts;
        status = choose(&r);
        if (!base_failed(status))
            status = prepare(&r);
        if (!base_failed(status)) /* before the rows, which then go to their locality groups */
            status = bak__resources_write(store->env, cell, restore, manifest, r.parts, r.count);
        if (!base_failed(status))
            status = read_parts(&r);
        if (!base_failed(status))
            status = finish(&r);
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
        status = write_rows(r, 0, base_buf_bytes(&c->chunk), c->rows, &arena);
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

/* A clone learns its total by reading the database a second time, beside the copy. Reading is much
 * faster than writing, so the total is known early. */
struct sizing {
    struct reading *reading;
    const bak_part *from;
    struct base_buf row;
    uint64_t bytes;
};

static bool size_row(void *self, struct base_bytes key, struct base_bytes value)
{
    struct sizing *s = self;
    bak__row_put(&s->row, key, value);
    s->bytes += s->row.len;
    base_buf_clear(&s->row);
    return !ch_cancelled();
}

static void size_clone(void *arg)
{
    CH_FIBER_ENTRY();
    struct sizing *s = arg;
    struct bak__work *work = &s->reading->work;
    struct base_status status =
        bak__part_read(work->env, s->reading->cell, s->from, work->options->at,
                       (struct txn_range){ 0 }, size_row, s);
    if (base_status_drop(status) == BASE_OK && !ch_cancelled())
        work->done.total_bytes = s->bytes;
    base_buf_free(&s->row);
}

static CH_WAITS struct base_status copy_past(struct cloning *c, const bak_part *from)
{
    struct reading *r = &c->reading;
    struct bak__work *work = &r->work;
    uint64_t at = work->options->at;
    struct sizing sizing = { r, from };
    struct ch_gate beside;
    BASE_TRY(txn_hold_new(r->cell->txn, CH_NEVER, &c->hold));
    BASE_TRY(bak__database_check(work->env, r->cell, ch_bytes_of(from->name), at));
    struct txn_generation then;
    BASE_TRY(txn_generation_get(r->cell->txn, bak_database(r->arena, ch_bytes_of(from->name)), at,
                                ch_in(work->env, WRITE_S * CH_S), &then));
    if (then.deleted)
        return base_status_make(BASE_NOT_FOUND, "it was deleted before that time");
    ch_gate_init(&beside, work->env, "clone size");
    if (work->options->tell && !work->options->rate) /* the second read would exceed a rate */
        base_status_drop(ch_gate_spawn_inherit(&beside, "clone size", size_clone, &sizing));
    bak__work_fail(work, bak__part_read(work->env, r->cell, from, at, (struct txn_range){ 0 },
                                        take_cloned, c));
    ch_gate_stop(&beside);
    if (!base_failed(work->status))
        write_cloned(c);
    BASE_TRY(work->status);
    return work->done.rows ? finish(r)
                           : base_status_make(BASE_NOT_FOUND, "it was empty at that time");
}

struct base_status bak_clone(struct ch_env *env, const struct bak_cell *cell,
                             const struct bak_restore *restore)
{
    const struct bak_options *options = &restore->options;
    bak_part from = STRATA__BACKUP__V1__PART__INIT, to = from, *parts = &to;
    struct base_arena arena = { 0 };
    struct cloning c = { .reading = { .work = { .env = env, .options = options },
                                      .cell = cell,
                                      .restore = restore,
                                      .parts = &parts,
                                      .count = 1,
                                      .arena = &arena } };
    BASE_ASSERT(options->at);
    from.name = ch_data_str(options->database);
    to.name = ch_data_str(restore->as);
    BASE_TRY(bak_part_check(ch_bytes_of(from.name), false));
    BASE_TRY(bak_part_check(ch_bytes_of(to.name), false));
    if (strcmp(options->database, restore->as) == 0 && !restore->replace)
        return base_status_make(BASE_INVALID_ARGUMENT, "a clone needs another name than %s",
                                restore->as);
    c.reading.mark = base_arena_printf(&arena, "the clone of %s at %s", options->database,
                                       bak_time_text(&arena, options->at));
    struct base_status status = prepare(&c.reading);
    if (!base_failed(status))
        status = base_status_wrap(copy_past(&c, &from), "clone %s", options->database);
    txn_hold_free(c.hold);
    base_buf_free(&c.chunk);
    base_arena_free(&arena);
    return status;
}
