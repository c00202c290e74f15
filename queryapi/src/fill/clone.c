/* clone.c: fills a database from a snapshot, for CloneDatabase and for strata backup clone. */
#include "clone.h"

#include "chassis/proto.h"
#include "entity/rows.h"
#include "fill_int.h"
#include "state/state.h"

enum { PROBE_EVERY = 64 }; /* rows */

static struct base_status page_skip(void *self, struct qry_page *page)
{
    return BASE_STATUS_OK;
}

/* A clone learns its total by reading the database a second time, beside the copy. Reading is much
 * faster than writing, so the total is known early. */
static void total_find(void *arg)
{
    CH_FIBER_ENTRY();
    const struct qry_clone *clone = arg;
    struct qry_run *run = clone->fill.run, sizing = { run->cluster };
    struct base_status status =
        qry_run_rows(&sizing, clone->source, clone->at, (struct txn_scan){ .bulk = true },
                     (struct qry_stage){ page_skip }, 1);
    if (base_status_drop(qry_run_end(&sizing, status)) != BASE_OK)
        return;
    run->total = sizing.done;
    run->total_bytes = sizing.bytes;
}

static CH_WAITS struct base_status rows_copy(struct qry_clone *clone, struct base_bytes from,
                                             struct qry_stage sink, size_t workers)
{
    struct qry_run *run = clone->fill.run;
    struct ch_gate beside;
    ch_gate_init(&beside, run->cluster.env, "clone size");
    if (!run->rate && !run->total_bytes) /* the second read would exceed a rate */
        base_status_drop(ch_gate_spawn_inherit(&beside, "clone size", total_find, clone));
    struct base_status status = qry_run_rows(
        run, clone->source, clone->at, (struct txn_scan){ from, .bulk = true }, sink, workers);
    ch_gate_stop(&beside);
    return status;
}

/* Follows the last page. */
static CH_WAITS struct base_status reindex_and_finish(struct qry_fill *fill, const char *source,
                                                      uint64_t at)
{
    static const uint8_t first = QRY_ROWS_ENTITY, end = QRY_ROWS_ENTITY + 1;
    const struct txn_scan entities = { .start = base_bytes(&first, 1),
                                       .end = base_bytes(&end, 1),
                                       .bulk = true };
    bool needed;
    BASE_TRY(qry_fill_end_pages(fill, &needed));
    if (needed)
        BASE_TRY(qry_run_rows(fill->run, source, at, entities,
                              (struct qry_stage){ qry_fill_reindex_page, fill }, 1));
    return qry_fill_finish(fill);
}

struct base_status qry_fill_clone(struct qry_fill *fill, size_t workers)
{
    struct qry_clone clone = { { fill->run }, fill->run->held, fill->run->held_at };
    fill->moves = fill->is_clone = true;
    struct base_status status =
        rows_copy(&clone, BASE_BYTES_EMPTY, (struct qry_stage){ qry_fill_page, fill }, workers);
    if (!base_failed(status))
        status = reindex_and_finish(fill, clone.source, clone.at);
    qry_fill_release(fill);
    return status;
}

/* ---- with a checkpoint ---- */

static CH_WAITS struct base_status page_copy(void *self, struct qry_page *page)
{
    struct qry_clone *clone = self;
    const struct txn_row *rows = page->items;
    BASE_TRY(qry_fill_page(&clone->fill, page));
    if (page->count) {
        base_buf_set(&clone->reached, rows[page->count - 1].key);
        base_buf_put_u8(&clone->reached, 0);
        *clone->position = ch_data_of(base_buf_bytes(&clone->reached));
    }
    return BASE_STATUS_OK;
}

/* Repeats a page of an earlier run if it has definitions, which that run had only in memory, or if
 * a recovery has lost rows of it (queryapi/fill.h, invariant 5). */
static CH_WAITS struct base_status page_verify(void *self, struct qry_page *page)
{
    struct qry_fill *fill = self;
    const struct txn_row *rows = page->items;
    struct qry_database d = qry_run_database(fill->run, fill->database, &page->arena);
    struct txn_key *keys = BASE_NEW_ARRAY(d.arena, struct txn_key, page->count);
    struct txn_value *values = BASE_NEW_ARRAY(d.arena, struct txn_value, page->count);
    size_t count = 0, found = 0;
    qry__fill_note_keys(fill, page);
    for (size_t i = 0; i < page->count; i++)
        if (i % PROBE_EVERY == 0 || i + 1 == page->count || rows[i].key.data[0] == QRY_ROWS_META)
            keys[count++].key = txn_staged_key(d.arena, fill->generation, rows[i].key);
    if (count)
        BASE_TRY(txn_get(d.txn, d.name, 0, keys, count, d.deadline, d.arena, values, NULL));
    for (size_t i = 0; i < count; i++)
        found += values[i].found;
    if (found < count)
        BASE_TRY(qry_fill_page(fill, page));
    page->count = page->bytes = 0; /* the earlier run has counted it */
    return BASE_STATUS_OK;
}

/* Finds a row of the last commit, or adds it with this value. */
static struct txn_write *last_row(struct qry_fill *fill, struct base_bytes key,
                                  struct base_bytes value)
{
    size_t i = 0;
    while (i < fill->last_count && !base_bytes_eq(fill->last[i].key.key, key))
        i++;
    if (i == fill->last_count) {
        BASE_GROW(&fill->run->arena, fill->last, fill->last_count);
        fill->last[fill->last_count++] = (struct txn_write){ .key.key = key, .value = value };
    }
    return &fill->last[i];
}

/* The earlier pages are verified at the end, so that not every run pays for it. */
struct base_status qry_clone_continue(struct qry_clone *clone)
{
    struct qry_fill *fill = &clone->fill;
    struct base_bytes from = base_bytes_dup(&fill->run->arena, ch_bytes_of(*clone->position));
    fill->moves = fill->is_clone = true;
    BASE_TRY(rows_copy(clone, from, (struct qry_stage){ page_copy, clone }, 1));
    if (from.len)
        BASE_TRY(qry_run_rows(fill->run, clone->source, clone->at,
                              (struct txn_scan){ .end = from, .bulk = true },
                              (struct qry_stage){ page_verify, fill }, 1));
    if (clone->settings.len) {
        last_row(fill, QRY_SETTINGS_ROW, BASE_BYTES_EMPTY)->value = clone->settings;
        last_row(fill, QRY_VERSION_ROW, QRY_VERSION_PLAIN);
    }
    return reindex_and_finish(fill, clone->source, clone->at);
}
