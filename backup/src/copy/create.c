/* create.c: makes a backup.
 *
 * A span is the rows from one key to another that one worker reads. At first each part is one span.
 * A worker that finds none left divides the one that has been read longest: it looks for a row near
 * the middle of the rest that ends a chunk, and takes what lies behind. So all workers are busy to
 * the end, whatever the sizes are, and the chunks are the same as if one had read it all. */
#include <bsd/sys/queue.h>
#include <inttypes.h>
#include <stdlib.h>

#include "base/calendar.h"
#include "chassis/background.h"
#include "chassis/levels.h"
#include "chassis/naming.h"
#include "chassis/version.h"
#include "contents.h"
#include "damage.h"
#include "part.h"
#include "resources.h"
#include "rows.h"
#include "store/lease.h"
#include "work.h"

enum { CALL_S = 60 };
enum { LONG_CHUNKS = 2 };  /* a span that has had so many since it was divided is worth dividing */
enum { GAP_SEARCHES = 3 }; /* for one span; then its rest counts as unreadable */

/* A chunk that was stored. */
struct piece {
    struct base_buf first; /* key */
    uint8_t digest[BAK__DIGEST];
};
struct pieces {
    struct piece *all;
    size_t count, cap;
    uint64_t rows, bytes;
    uint64_t table; /* the id of the table that is read; 0: not known yet */
    bool deleted;   /* somebody deleted the table while the backup ran */
    bool left_out;
    bool has_content;      /* of a database; one without content is absent */
    struct bak__gaps gaps; /* known once a read has met one */
};

struct span {
    TAILQ_ENTRY(span) link;
    size_t part;
    struct base_buf at,
        end;       /* the rest: from `at` to before `end`; an empty end: to the last row */
    size_t chunks; /* since it was divided */
    bool dividing;
    struct base_buf rows, first; /* the chunk in the making */
    size_t row_count;
    uint64_t seen;
    struct creating *creating;
};

struct creating {
    struct bak__work work;
    struct bak_store *store;
    const struct bak_cell *cell;
    struct bak__contents contents;
    struct pieces *pieces; /* of each part */
    size_t next;           /* the first part that nobody reads yet */
    TAILQ_HEAD(, span) spans;
    struct ch_cond changed;
};

/* ---- one span ---- */

static struct span *span_new(struct creating *c, size_t part, struct base_bytes start,
                             struct base_bytes end)
{
    struct span *span = base_calloc(1, sizeof(*span));
    span->creating = c;
    span->part = part;
    base_buf_put_bytes(&span->at, start);
    base_buf_put_bytes(&span->end, end);
    TAILQ_INSERT_TAIL(&c->spans, span, link);
    return span;
}

static void span_free(struct span *span)
{
    TAILQ_REMOVE(&span->creating->spans, span, link);
    ch_cond_broadcast(&span->creating->changed);
    base_buf_free(&span->at);
    base_buf_free(&span->end);
    base_buf_free(&span->rows);
    base_buf_free(&span->first);
    free(span);
}

static void add_piece(struct pieces *pieces, struct base_buf *first,
                      const uint8_t digest[BAK__DIGEST])
{
    BASE_RESERVE(pieces->all, pieces->cap, pieces->count + 1);
    struct piece *piece = &pieces->all[pieces->count++];
    *piece = (struct piece){ .first = *first };
    *first = (struct base_buf){ 0 };
    memcpy(piece->digest, digest, BAK__DIGEST);
}

/* Stores the chunk that the span has gathered. */
static CH_WAITS void end_chunk(struct span *span)
{
    struct creating *c = span->creating;
    struct pieces *pieces = &c->pieces[span->part];
    uint8_t digest[BAK__DIGEST];
    size_t stored, rows = span->row_count, bytes = span->rows.len;
    if (!rows)
        return;
    struct base_status status =
        bak__chunk_put(c->store, base_buf_bytes(&span->rows), digest, &stored);
    if (base_failed(status)) {
        qry_run_fail(&c->work.run, status);
        return;
    }
    add_piece(pieces, &span->first, digest);
    pieces->rows += rows;
    pieces->bytes += bytes;
    c->work.run.new_pages += stored > 0;
    c->work.new_bytes += stored;
    base_buf_clear(&span->rows);
    span->row_count = 0;
    span->chunks++;
    ch_cond_broadcast(&c->changed);
    qry_run_count(&c->work.run, rows, bytes);
}

static bool take_row(void *self, struct base_bytes key, struct base_bytes value)
{
    CH_FIBER_ENTRY();
    struct span *span = self;
    if (span->end.len && base_bytes_cmp(key, base_buf_bytes(&span->end)) >= 0)
        return false;
    if (!span->row_count)
        base_buf_put_bytes(&span->first, key);
    bak__row_put(&span->rows, key, value);
    span->creating->pieces[span->part].has_content |= qry_row_is_content(key);
    span->row_count++;
    span->seen++;
    base_buf_clear(&span->at); /* the least key behind this one */
    base_buf_put_bytes(&span->at, key);
    base_buf_put_u8(&span->at, 0);
    if (bak__ends_chunk(key, value.len) || span->rows.len >= BAK__CHUNK_MAX)
        end_chunk(span);
    return !base_failed(span->creating->work.run.failure);
}

/* An empty `end` is the end of the span. */
static CH_WAITS struct base_status read_until(struct span *span, const bak_part *part,
                                              struct base_bytes end)
{
    struct creating *c = span->creating;
    struct base_status status;
    uint64_t seen;
    do {
        struct base_buf start = { 0 };
        base_buf_put_bytes(&start, base_buf_bytes(&span->at));
        seen = span->seen;
        status = bak__part_read(c->work.env, c->cell, part, part->timestamp,
                                (struct txn_range){ base_buf_bytes(&start), end }, take_row, span);
        base_buf_free(&start);
    } while (status.code == BASE_DEADLINE_EXCEEDED && span->seen > seen &&
             (base_status_free(&status), true));
    return status;
}

static bool is_before(struct base_bytes key, struct base_bytes end)
{
    return !end.len || base_bytes_cmp(key, end) < 0;
}

/* Reads the rest of a span that has met a corrupt block. */
static CH_WAITS struct base_status read_around_gaps(struct span *span, const bak_part *part)
{
    struct creating *c = span->creating;
    struct bak__gaps *known = &c->pieces[span->part].gaps;
    if (!known->count)
        BASE_TRY(bak__gaps_find(c->work.env, c->cell, part, c->contents.arena, known));
    const struct bak__gaps gaps = *known;
    for (size_t i = 0; i < gaps.count; i++) {
        struct txn_range gap = gaps.all[i];
        if (!is_before(base_buf_bytes(&span->at), gap.end))
            continue;
        if (base_bytes_cmp(base_buf_bytes(&span->at), gap.start) < 0)
            BASE_TRY(read_until(span, part, gap.start));
        bak__note_gap(&c->contents, part, gap);
        if (!gap.end.len || !is_before(gap.end, base_buf_bytes(&span->end)))
            return BASE_STATUS_OK;
        base_buf_set(&span->at, gap.end);
    }
    return read_until(span, part, BASE_BYTES_EMPTY);
}

static CH_WAITS struct base_status read_rows(struct span *span, const bak_part *part)
{
    struct creating *c = span->creating;
    struct base_status status = read_until(span, part, BASE_BYTES_EMPTY);
    for (int i = 0; i < GAP_SEARCHES && status.code == BASE_DATA_LOSS; i++) {
        base_status_free(&status);
        if (i > 0) /* a cache has hidden a corrupt block from the last search */
            c->pieces[span->part].gaps.count = 0;
        status = read_around_gaps(span, part);
    }
    return status;
}

/* Rows are read by the table's name. They are of one whole table if it had no mark before the
 * first read, and has the same id after the last. The listed schema may be an earlier table's. */
static CH_WAITS struct base_status check_table(struct creating *c, bak_part *part,
                                               struct pieces *pieces)
{
    struct tab_mark mark;
    BASE_TRY(tab_mark_read(bak__marking(c->work.env, c->cell, &c->work.run.arena),
                           ch_bytes_of(part->name), &mark));
    pieces->deleted |= !mark.table;
    if (pieces->deleted)
        return BASE_STATUS_OK;
    if (*mark.text)
        return qry_unfinished("it", mark.text);
    if (pieces->table)
        return pieces->table == mark.table
                   ? BASE_STATUS_OK
                   : base_status_make(BASE_FAILED_PRECONDITION,
                                      "it was deleted and created again during the backup");
    pieces->table = mark.table;
    return bak__table_describe(c->work.env, c->cell, part, c->contents.arena);
}

static CH_WAITS struct base_status check_database(struct creating *c, const bak_part *part)
{
    struct base_arena *arena = &c->work.run.arena;
    return qry_database_ask((struct qry_database){ c->work.env, c->cell->txn,
                                                   bak_database(arena, ch_bytes_of(part->name)),
                                                   ch_in(c->work.env, CALL_S * CH_S), arena },
                            QRY_DO_COPY, part->timestamp, NULL);
}

static CH_WAITS void read_span(struct span *span)
{
    struct creating *c = span->creating;
    bak_part *part = c->contents.parts[span->part];
    struct pieces *pieces = &c->pieces[span->part];
    struct base_status status =
        part->table ? check_table(c, part, pieces) : check_database(c, part);
    bool unfinished = status.code == BASE_FAILED_PRECONDITION;
    if (!base_failed(status) && !pieces->deleted)
        status = read_rows(span, part);
    if (status.code == BASE_DATA_LOSS) {
        bak__note_gap(&c->contents, part,
                      (struct txn_range){ base_buf_bytes(&span->at), base_buf_bytes(&span->end) });
        base_status_free(&status);
    }
    if (part->table && (!base_failed(status) || status.code == BASE_NOT_FOUND)) {
        struct base_status after = check_table(c, part, pieces);
        unfinished = after.code == BASE_FAILED_PRECONDITION;
        if (base_failed(after) || pieces->deleted) {
            base_status_free(&status);
            status = after;
        }
    }
    if (unfinished || bak__is_unavailable(&status)) {
        if (!pieces->left_out)
            qry_run_fail(&c->work.run,
                         bak__leave_out(&c->contents, ch_bytes_of(part->name), &status));
        pieces->left_out = true;
        base_status_free(&status);
        return;
    }
    if (!base_failed(status))
        status = qry_run_check(&c->work.run);
    if (!base_failed(status) && !base_failed(c->work.run.failure))
        end_chunk(span);
    if (base_failed(status))
        qry_run_fail(&c->work.run,
                     base_status_wrap(status, "%.*s", BASE_FMT(ch_bytes_of(part->name))));
}

/* ---- dividing ---- */

struct border {
    struct base_buf key; /* of the row that ends a chunk */
    const struct span *span;
    bool found;
};

static bool find_border(void *self, struct base_bytes key, struct base_bytes value)
{
    struct border *border = self;
    const struct base_buf *end = &border->span->end;
    if (end->len && base_bytes_cmp(key, base_buf_bytes(end)) >= 0)
        return false;
    border->found = bak__ends_chunk(key, value.len);
    if (border->found)
        base_buf_put_bytes(&border->key, key);
    return !border->found;
}

static struct span *longest(struct creating *c)
{
    struct span *span, *best = NULL;
    TAILQ_FOREACH(span, &c->spans, link)
    if (!span->dividing && span->chunks >= LONG_CHUNKS && (!best || span->chunks > best->chunks))
        best = span;
    return best;
}

/* Returns the second half of what is left of a span. NULL: it could not be divided. */
static CH_WAITS struct span *divide(struct creating *c, struct span *span)
{
    const bak_part *part = c->contents.parts[span->part];
    struct border border = { .span = span };
    struct base_buf last = { 0 }, middle = { 0 };
    struct span *half = NULL;
    struct base_status status = BASE_STATUS_OK;
    span->dividing = true; /* so it is not freed */
    base_buf_put_bytes(&last, base_buf_bytes(&span->end));
    if (!last.len)
        status = bak__part_last(c->work.env, c->cell, part, part->timestamp, &last);
    if (!base_failed(status) &&
        base_bytes_cmp(base_buf_bytes(&span->at), base_buf_bytes(&last)) < 0) {
        bak__middle(base_buf_bytes(&span->at), base_buf_bytes(&last), &middle);
        status =
            bak__part_read(c->work.env, c->cell, part, part->timestamp,
                           (struct txn_range){ base_buf_bytes(&middle) }, find_border, &border);
    }
    base_buf_put_u8(&border.key, 0);
    if (border.found &&
        base_bytes_cmp(base_buf_bytes(&span->at), base_buf_bytes(&border.key)) < 0) {
        half = span_new(c, span->part, base_buf_bytes(&border.key), base_buf_bytes(&span->end));
        base_buf_set(&span->end, base_buf_bytes(&border.key));
    }
    span->chunks = 0;
    span->dividing = false;
    ch_cond_broadcast(&c->changed);
    base_status_free(&status); /* the span is read as it is */
    base_buf_free(&border.key);
    base_buf_free(&last);
    base_buf_free(&middle);
    return half;
}

/* ---- workers ---- */

/* NULL: all is read, or being read by others to its end. */
static CH_WAITS struct span *next_span(struct creating *c)
{
    while (!base_failed(c->work.run.failure)) {
        if (c->next < c->contents.count)
            return span_new(c, c->next++, BASE_BYTES_EMPTY, BASE_BYTES_EMPTY);
        if (TAILQ_EMPTY(&c->spans))
            return NULL;
        struct span *span = longest(c), *half = span ? divide(c, span) : NULL;
        if (half)
            return half;
        if (!span)
            ch_cond_wait_always(&c->changed);
    }
    return NULL;
}

static void run_worker(void *arg)
{
    CH_FIBER_ENTRY();
    struct creating *c = arg;
    ch_background_begin();
    for (struct span *span; (span = next_span(c));) {
        read_span(span);
        while (span->dividing)
            ch_cond_wait_always(&c->changed);
        span_free(span);
    }
}

/* ---- the whole ---- */

static int by_first(const void *a, const void *b)
{
    const struct piece *left = a, *right = b;
    return base_bytes_cmp(base_buf_bytes(&left->first), base_buf_bytes(&right->first));
}

/* The level is read after the rows, because it may have risen while they were read. If it has risen
 * above this program's, the backup may lack data of the new kinds, so none is made. */
static CH_WAITS struct base_status level_record(struct creating *c, struct base_arena *arena,
                                                bak_manifest *manifest)
{
    struct ch_name_entry entry;
    struct base_status status =
        ch_name_get(c->cell->naming, base_arena_printf(arena, CH_LEVEL_NAME, c->cell->name),
                    ch_in(c->work.env, CALL_S * CH_S), arena, &entry);
    BASE_TRY(base_status_wrap(status, "read the cluster's feature level"));
    manifest->level = ch_level_parse(entry.value);
    manifest->version = ch_data_str(ch_version());
    return ch_level_known("the cluster", manifest->level, BASE_BYTES_EMPTY);
}

static CH_WAITS struct base_status write_manifest(struct creating *c, struct base_arena *arena,
                                                  const struct bak__lease *lease, int64_t begun_us,
                                                  const char **name)
{
    const struct bak_options *options = c->work.options;
    const char *one = options->database ? options->database : options->table;
    bak_manifest manifest = STRATA__BACKUP__V1__MANIFEST__INIT;
    manifest.begun_us = begun_us;
    manifest.timestamp = c->contents.timestamp;
    manifest.schedule = ch_data_str(options->schedule ? options->schedule : "");
    manifest.parts = BASE_NEW_ARRAY(arena, bak_part *, c->contents.count);
    for (size_t i = 0; i < c->contents.count; i++) {
        struct pieces *pieces = &c->pieces[i];
        bak_part *part = c->contents.parts[i];
        uint8_t *digests = base_arena_alloc(arena, pieces->count * BAK__DIGEST);
        if (pieces->count)
            qsort(pieces->all, pieces->count, sizeof(*pieces->all), by_first);
        for (size_t k = 0; k < pieces->count; k++)
            memcpy(digests + k * BAK__DIGEST, pieces->all[k].digest, BAK__DIGEST);
        part->chunks = ch_data_of(base_bytes(digests, pieces->count * BAK__DIGEST));
        part->rows = pieces->rows;
        part->bytes = pieces->bytes;
        if (part->timestamp == manifest.timestamp)
            part->timestamp = 0;
        if (pieces->left_out)
            continue;
        if (part->table ? !pieces->deleted : pieces->has_content)
            manifest.parts[manifest.n_parts++] = part;
    }
    BASE_TRY(bak__resources_read(c->work.env, c->cell, !one, &c->contents, &manifest));
    BASE_TRY(level_record(c, arena, &manifest));
    manifest.left_out = c->contents.left_out;
    manifest.n_left_out = c->contents.left_out_count;
    if (!manifest.n_parts && manifest.n_left_out)
        return bak__left_out_status(&manifest, "no backup was made, because it would lack");
    if (!manifest.n_parts)
        return base_status_make(BASE_NOT_FOUND, "there is nothing to back up%s%s",
                                one ? " in " : "", one ? one : "");
    if (manifest.n_left_out)
        *name = base_arena_printf(arena, "%s" BAK__PARTIAL, *name);
    BASE_TRY(bak__lease_check(lease));
    return bak__manifest_write(c->store, *name, &manifest);
}

/* Names sort by time. Two backups may begin in the same millisecond. */
static const char *new_name(struct ch_env *env, struct base_arena *arena, int64_t now_us)
{
    const char *text = base_time_text(arena, "%Y-%m-%dT%H-%M-%S", now_us / 1000000);
    return base_arena_printf(arena, "%s-%03dZ-%04" PRIx64, text, (int)(now_us / 1000 % 1000),
                             ch_random_below(env, 1 << 16));
}

static CH_WAITS struct base_status copy_all(struct creating *c, struct base_arena *arena)
{
    if (!c->work.options->table)
        BASE_TRY(qry_run_hold(&c->work.run));
    BASE_TRY(bak__contents_choose(c->work.env, c->cell, c->work.options, arena, &c->contents));
    c->pieces = BASE_NEW_ARRAY(arena, struct pieces, c->contents.count);
    for (size_t i = 0; i < c->contents.count; i++)
        if (!c->contents.parts[i]->table)
            qry_run_add(&c->work.run, bak_database(arena, ch_bytes_of(c->contents.parts[i]->name)));
    /* Twice, because damage may be accepted, or a recovery may end, while the rows are read. */
    bool whole = !c->work.options->database && !c->work.options->table;
    BASE_TRY(bak__note_recorded(c->work.env, c->cell, whole, &c->contents));
    ch_gather_many("backup", BAK__WORKERS, run_worker, c);
    BASE_TRY(base_status_copy(&c->work.run.failure));
    return bak__note_recorded(c->work.env, c->cell, whole, &c->contents);
}

static const char *details_of(struct base_arena *arena, const char *name,
                              const struct bak_options *options)
{
    const char *text = name, *one = options->table ? options->table : options->database;
    if (options->origin.details)
        text = base_arena_printf(arena, "%s in %s", text, options->origin.details);
    if (one)
        text = base_arena_printf(arena, "%s, only %s", text, one);
    return options->at
               ? base_arena_printf(arena, "%s as of %s", text, bak_time_text(arena, options->at))
               : text;
}

static CH_WAITS struct base_status create(struct bak_store *store, const struct bak_cell *cell,
                                          const struct bak_options *options,
                                          struct base_arena *arena, const char **name)
{
    struct creating c = { .store = store, .cell = cell };
    struct bak__lease lease;
    int64_t begun_us = ch_wall_us(store->env);
    bool others;
    TAILQ_INIT(&c.spans);
    *name = new_name(store->env, arena, begun_us);
    BASE_TRY(bak__lease_take(&lease, store, "backup"));
    bak__work_init(&c.work, store->env, cell, options, "backup");
    c.work.run.origin.details = details_of(arena, *name, options);
    qry_run_begin(&c.work.run);
    struct base_status status = bak__lease_others(store, "delete", true, &others);
    if (!base_failed(status))
        status = copy_all(&c, arena);
    if (!base_failed(status))
        status = write_manifest(&c, arena, &lease, begun_us, name);
    for (size_t i = 0; c.pieces && i < c.contents.count; i++) {
        for (size_t k = 0; k < c.pieces[i].count; k++)
            base_buf_free(&c.pieces[i].all[k].first);
        free(c.pieces[i].all);
    }
    bak__lease_free(&lease);
    if (base_failed(status) || !bak_is_partial(*name))
        return qry_run_end(&c.work.run, status);
    /* The record of a partial backup fails, as its command does, and says what is missing. */
    c.work.run.origin.details = details_of(arena, *name, options);
    base_status_drop(qry_run_end(&c.work.run, bak_check_complete(store, *name)));
    return BASE_STATUS_OK;
}

struct base_status bak_create(struct bak_store *store, const struct bak_cell *cell,
                              const struct bak_options *options, struct base_arena *arena,
                              const char **name)
{
    struct base_status status = create(store, cell, options, arena, name);
    bool kept;
    /* After any other failure the chunks stay, for the next backup to reuse. */
    if (status.reason == BASE_REASON_NO_SPACE)
        base_status_drop(bak__clean(store, &kept));
    return status;
}
