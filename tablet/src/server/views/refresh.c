/* refresh.c: reads marked rows, and merges what they contribute now with what the state says. See
 * maintainer.h. */
#include <stdlib.h>

#include "aggregate/fingerprint.h"
#include "base/search.h"
#include "chassis/sim.h"
#include "maintainer.h"

enum { READ_MS = 500, UNCOVERED_S_MIN = 5, UNCOVERED_DAYS = 2 };

/* A zeroed one is that of a row without a record. */
struct contribution {
    struct base_bytes row, parts, error;
    int64_t due_us, uncovered_us;
};

struct refresh {
    struct tab_maintainer *m;
    struct base_arena *arena;
    struct tab_marked rows;
    int64_t now_us;
    ch_time ends;
    struct contribution *fresh;
    size_t count, merged, weight;
    struct base_bytes rest; /* this batch leaves out the rows from here on; empty: none */
    struct tab_group_change *changes;
    size_t change_count, stored_rows;
    /* The last row's difference is too large for this batch, so more must follow. */
    bool unfinished;
    struct contribution last;
    struct base_buf record; /* what the state will say of the last row after this batch */
    struct base_buf scratch;
    struct base_status status;
};

struct ch_counter *tab_view_rows_read(struct ch_env *env)
{
    return ch_counter(
        env, "strata_tablet_view_rows_read_total", "",
        "Rows of tables and members of groups that were read to update materialized views");
}

/* ---- the source ---- */

/* The most cells that can be newer than this one, which its rule has kept until now. That number
 * gives the earliest time at which the cell may expire. */
static uint64_t most_newer(const struct refresh *r, const struct tab_gc *gc,
                           const struct tab_cell *cell, uint64_t seen)
{
    int64_t age_us = r->now_us - TAB_VIEW_SKEW_S * TAB_SECOND_US - cell->timestamp_us;
    return seen + BASE_SEARCH(i, INT32_MAX, tab_gc_lifetime_us(gc, seen + i + 1) > MAX(age_us, 0));
}

/* When the next of its cells expires. INT64_MAX: never. */
static int64_t expiry_of(const struct refresh *r, const struct tab_row *row)
{
    const struct tab_family *family = NULL;
    int64_t least_us = INT64_MAX;
    uint64_t newer = 0;
    for (size_t i = 0; i < row->cell_count; i++) {
        const struct tab_cell *cell = &row->cells[i];
        bool same_family = i && base_bytes_eq(cell[-1].family, cell->family);
        bool same_column = same_family && base_bytes_eq(cell[-1].qualifier, cell->qualifier);
        if (!same_family)
            family = tab_schema_family(r->m->source, cell->family);
        newer = same_column ? newer + (cell[-1].timestamp_us != cell->timestamp_us) : 0;
        bool unsure = family && r->m->query.skips_newer && cell->value.len == 0;
        uint64_t index = unsure ? most_newer(r, &family->gc, cell, newer) : newer;
        int64_t lifetime_us = family ? tab_gc_lifetime_us(&family->gc, index) : INT64_MIN;
        if (lifetime_us == INT64_MIN) /* the row's server knows a newer schema */
            return r->now_us;
        if (lifetime_us < INT64_MAX / 4 && cell->timestamp_us < INT64_MAX / 4)
            least_us = MIN(least_us, cell->timestamp_us + lifetime_us);
    }
    return least_us;
}

static CH_WAITS bool on_source_row(void *self, const struct tab_row *row)
{
    struct refresh *r = self;
    struct contribution fresh = { base_bytes_dup(r->arena, row->key) };
    struct base_status status;
    if (r->count == 0)
        r->ends = ch_in(r->m->state.server->env, READ_MS * CH_MS);
    base_buf_clear(&r->scratch);
    if (row->cell_count) {
        status = tab_mview_contribute(&r->m->query, row, &r->scratch);
        fresh.due_us = expiry_of(r, row);
    } else {
        status = base_status_make(BASE_RESOURCE_EXHAUSTED,
                                  "The query reads more than %d MiB or %d cells of the row",
                                  TAB_SOURCE_ROW_BYTES >> 20, TAB_SOURCE_ROW_CELLS);
        fresh.due_us = r->now_us + TAB_HOUR_US; /* its cells may expire */
    }
    if (base_failed(status))
        fresh.error = base_bytes_dup(r->arena, base_bytes_str(base_status_text(&status)));
    else
        fresh.parts = base_bytes_dup(r->arena, base_buf_bytes(&r->scratch));
    base_status_free(&status);
    BASE_GROW(r->arena, r->fresh, r->count);
    r->fresh[r->count++] = fresh;
    r->weight += fresh.row.len + fresh.parts.len + fresh.error.len;
    if (r->count == r->m->batch_rows || r->weight > r->m->bytes_max / 4 || !row->cell_count ||
        ch_now(r->m->state.server->env) > r->ends)
        r->rest = tab_key_after(r->arena, row->key);
    return r->rest.len == 0;
}

/* ---- one row's difference ---- */

static void change_part(struct refresh *r, struct base_bytes row, struct base_bytes key,
                        struct base_bytes before, struct base_bytes after)
{
    struct tab_view_state *state = &r->m->state;
    if (!r->m->query.grouped) {
        if (before.len)
            tab_edit_delete_row(&state->of_view, key);
        base_buf_put_bytes(&state->of_view.bytes, after);
        return;
    }
    r->weight += tab_part_weight(key, before);
    BASE_GROW(r->arena, r->changes, r->change_count);
    r->changes[r->change_count++] =
        (struct tab_group_change){ base_bytes_dup(r->arena, key), base_bytes_dup(r->arena, before),
                                   after };
    if (r->m->query.has_members && after.len)
        tab_state_put(state, tab_state_key(r->arena, TAB_STATE_MEMBER, key, row), after);
    else if (r->m->query.has_members)
        tab_state_delete(state, tab_state_key(r->arena, TAB_STATE_MEMBER, key, row));
}

/* Appends the new parts to `stored`, as the state has them. If the batch fills up, it appends the
 * other old parts instead and returns false, so `stored` always says what the view contains. */
static bool change_parts(struct refresh *r, struct base_bytes row, struct base_bytes old,
                         struct base_bytes fresh, struct base_buf *stored)
{
    struct base_bytes old_key, old_value, key, value, old_rest = old;
    bool has_old = tab_edit_next(&old, &old_key, &old_value),
         has_new = tab_edit_next(&fresh, &key, &value);
    for (bool changed = false; has_old || has_new;) {
        int order = has_old && has_new ? base_bytes_cmp(old_key, key) : has_new - has_old;
        uint64_t fingerprint = order < 0 || r->m->query.grouped ? 0 : tab_fingerprint(value);
        struct base_bytes kept = order >= 0 && r->m->query.grouped
                                     ? value
                                     : base_bytes(&fingerprint, sizeof(fingerprint));
        if (order == 0 && base_bytes_eq(old_value, kept)) {
            ch_sim_probe(r->m->state.server->env, "view part unchanged");
        } else if (changed && r->weight + tab_batch_bytes(&r->m->state) > 2 * r->m->bytes_max) {
            base_buf_put_bytes(stored, old_rest);
            return false;
        } else {
            change_part(r, row, order < 0 ? old_key : key, order > 0 ? BASE_BYTES_EMPTY : old_value,
                        order < 0 ? BASE_BYTES_EMPTY : value);
            changed = true;
        }
        if (order >= 0) {
            base_buf_put_lenbytes(stored, key);
            base_buf_put_lenbytes(stored, kept);
            has_new = tab_edit_next(&fresh, &key, &value);
        }
        if (order <= 0) {
            old_rest = old;
            has_old = tab_edit_next(&old, &old_key, &old_value);
        }
    }
    return true;
}

/* Sets the times of a row that exists. An earlier due time is kept, so that a row which is often
 * written does not move in the queue each time. */
static void choose_times(const struct refresh *r, const struct contribution *old,
                         struct contribution *fresh)
{
    bool uncovered =
        r->rows.uncovered_count && bsearch(&fresh->row, r->rows.uncovered, r->rows.uncovered_count,
                                           sizeof(fresh->row), base_bytes_order);
    int64_t since_us = uncovered ? r->now_us : old->uncovered_us, due_us = fresh->due_us;
    if (since_us && r->now_us - since_us < UNCOVERED_DAYS * TAB_DAY_US) {
        fresh->uncovered_us = since_us;
        due_us =
            MIN(due_us, r->now_us + MAX(r->now_us - since_us, UNCOVERED_S_MIN * TAB_SECOND_US));
    }
    fresh->due_us =
        due_us == INT64_MAX ? 0 : (MAX(due_us, r->now_us) / TAB_SECOND_US + 1) * TAB_SECOND_US;
    if (old->due_us > r->now_us)
        fresh->due_us = MIN(fresh->due_us, old->due_us);
}

static struct base_bytes expiry_key(struct refresh *r, const struct contribution *of)
{
    uint8_t time[8];
    base_put_be64(time, (uint64_t)of->due_us);
    return tab_state_key(r->arena, TAB_STATE_EXPIRY, base_bytes(time, sizeof(time)), of->row);
}

static void change_expiry(struct refresh *r, const struct contribution *old,
                          const struct contribution *fresh)
{
    if (old->due_us)
        tab_state_delete(&r->m->state, expiry_key(r, old));
    if (!fresh->due_us)
        return;
    struct base_bytes key = expiry_key(r, fresh);
    tab_state_put(&r->m->state, key, BASE_BYTES_EMPTY);
    if (base_bytes_cmp(key, base_buf_bytes(&r->m->expiry_from)) < 0)
        base_buf_set(&r->m->expiry_from, key);
}

static struct contribution parse(struct refresh *r, struct base_bytes row, struct base_bytes record)
{
    uint64_t due_us = 0, uncovered_us = 0, failed = 0;
    if (record.len &&
        !(base_take_varint(&record, &due_us) && base_take_varint(&record, &uncovered_us) &&
          base_take_varint(&record, &failed)))
        r->status = base_status_make(BASE_DATA_LOSS, "the view's state has a malformed row");
    return (struct contribution){ row, failed ? BASE_BYTES_EMPTY : record,
                                  failed ? record : BASE_BYTES_EMPTY, (int64_t)due_us,
                                  (int64_t)uncovered_us };
}

static void change_record(struct refresh *r, struct base_bytes record,
                          const struct contribution *old, struct contribution fresh)
{
    struct tab_view_state *state = &r->m->state;
    struct base_bytes key =
        tab_state_key(r->arena, TAB_STATE_CONTRIBUTION, old->row, BASE_BYTES_EMPTY);
    base_buf_clear(&r->scratch);
    r->unfinished = !change_parts(r, old->row, old->parts, fresh.parts, &r->scratch);
    /* Until the row is finished, its place among the expiries must not change. Then whatever has
     * marked the row marks it again after a crash. */
    if (r->unfinished)
        fresh = (struct contribution){ .row = old->row,
                                       .due_us = old->due_us,
                                       .uncovered_us = old->uncovered_us };
    BASE_ASSERT(!fresh.error.len || !r->scratch.len);
    base_buf_clear(&r->record);
    base_buf_put_varint(&r->record, (uint64_t)fresh.due_us);
    base_buf_put_varint(&r->record, (uint64_t)fresh.uncovered_us);
    base_buf_put_varint(&r->record, fresh.error.len > 0);
    base_buf_put_bytes(&r->record, fresh.error.len ? fresh.error : base_buf_bytes(&r->scratch));
    if (old->due_us != fresh.due_us)
        change_expiry(r, old, &fresh);
    if (!base_bytes_eq(old->error, fresh.error))
        tab_state_note_failure(state, key, old->error.len > 0, old->row, fresh.error);
    bool needed = fresh.due_us || r->scratch.len || fresh.error.len;
    if (needed && !base_bytes_eq(record, base_buf_bytes(&r->record))) {
        tab_state_put(state, key, base_buf_bytes(&r->record));
        state->last_record_bytes = r->record.len;
    } else if (!needed && record.len) {
        tab_state_delete(state, key);
    }
}

/* Handles the next row of either list. `record` is empty if the state has none. False: the batch
 * is full. */
static bool change_row(struct refresh *r, struct base_bytes row, struct base_bytes record)
{
    struct tab_view_state *state = &r->m->state;
    struct contribution old = parse(r, row, record), fresh = { row };
    bool exists = r->merged < r->count && base_bytes_eq(r->fresh[r->merged].row, row);
    if (exists) {
        fresh = r->fresh[r->merged++];
        choose_times(r, &old, &fresh);
    }
    if (exists && r->m->full)
        r->m->postponed = r->m->full;
    else
        change_record(r, record, &old, fresh);
    r->stored_rows += record.len > 0;
    if (r->unfinished) {
        r->last = fresh;
        r->last.row = base_bytes_dup(r->arena, row);
    } else if (r->weight + tab_batch_bytes(state) < r->m->bytes_max &&
               r->stored_rows < r->m->rows_max && !base_failed(r->status)) {
        return true;
    }
    r->rest = tab_key_after(r->arena, row);
    r->count = r->merged;
    return false;
}

/* Handles the source's rows that have no record, up to `end`, which may be empty. */
static bool add_rows_before(struct refresh *r, struct base_bytes end)
{
    while (r->merged < r->count && tab_range_holds(BASE_BYTES_EMPTY, end, r->fresh[r->merged].row))
        if (!change_row(r, r->fresh[r->merged].row, BASE_BYTES_EMPTY))
            return false;
    return true;
}

static bool on_record(void *self, const struct tab_row *record)
{
    struct base_bytes row = tab_state_key_rest(record);
    return add_rows_before(self, row) && change_row(self, row, record->cells->value);
}

/* ---- a batch ---- */

static CH_WAITS struct base_status merge_records(struct refresh *r)
{
    struct tab_span all = tab_state_span(r->arena, TAB_STATE_CONTRIBUTION, BASE_BYTES_EMPTY);
    struct tab_span *spans = r->rows.spans;
    size_t count = 0;
    for (; count < r->rows.count && tab_span_clip(&spans[count], BASE_BYTES_EMPTY, r->rest);
         count++) {
        struct tab_span *span = &spans[count];
        span->start =
            tab_state_key(r->arena, TAB_STATE_CONTRIBUTION, span->start, BASE_BYTES_EMPTY);
        span->end = span->end.len ? tab_state_key(r->arena, TAB_STATE_CONTRIBUTION, span->end,
                                                  BASE_BYTES_EMPTY)
                                  : all.end;
    }
    r->weight = 0;
    BASE_TRY(
        tab_state_scan(&r->m->state, (struct tab_scan){ NULL, spans, count, (int64_t)r->m->rows_max,
                                                        on_record, r }));
    BASE_TRY(base_status_copy(&r->status));
    add_rows_before(r, BASE_BYTES_EMPTY);
    return tab_groups_change(r->m, r->changes, r->change_count);
}

/* Commits batches until the rest of the last row's difference fits into one. The progress stays
 * before that row meanwhile, and the row is not read again, so writes to it cannot hold this up. */
static CH_WAITS struct base_status finish_last_row(struct refresh *r)
{
    while (r->unfinished) {
        ch_sim_probe(r->m->state.server->env, "view row changed in several batches");
        BASE_TRY(tab_state_commit(&r->m->state));
        struct base_bytes record = base_bytes_dup(r->arena, base_buf_bytes(&r->record));
        struct contribution old = parse(r, r->last.row, record);
        r->changes = NULL;
        r->change_count = r->weight = 0;
        change_record(r, record, &old, r->last);
        BASE_TRY(tab_groups_change(r->m, r->changes, r->change_count));
    }
    return BASE_STATUS_OK;
}

struct base_status tab_refresh(struct tab_maintainer *m, struct tab_marked rows,
                               struct base_buf *rest, uint64_t *read)
{
    struct tab_server *server = m->state.server;
    struct refresh r = { m, &m->state.arena, rows, ch_wall_us(server->env) };
    r.rows.count = MIN(rows.count, m->batch_rows);
    tab_spans_intersect(m->query.spans, m->query.span_count, r.arena, &r.rows.spans, &r.rows.count);
    struct tab_scan scan = { m->source->name,        r.rows.spans,    r.rows.count,
                             (int64_t)m->batch_rows, on_source_row,   &r,
                             m->query.filter,        .bounded = true, .owner = &m->state };
    struct base_status status =
        base_status_wrap(tab_scan(server, scan, tab_state_deadline(&m->state)), "read the table");
    ch_count(tab_view_rows_read(server->env), r.count);
    if (!base_failed(status))
        status = merge_records(&r);
    if (!base_failed(status) && r.unfinished && !tab_turn_may_keep(&m->state)) {
        ch_sim_probe(server->env, "view row read again for its next batch");
        r.rest = r.last.row;
        r.count -= r.count && base_bytes_eq(r.fresh[r.count - 1].row, r.rest);
    } else if (!base_failed(status) && r.unfinished) {
        /* A commit frees the batch's arena, which has the row's new parts. */
        m->state.long_row = m->state.arena;
        m->state.arena = (struct base_arena){ 0 };
        status = finish_last_row(&r);
    }
    size_t handled = MAX(r.count, r.stored_rows);
    if (r.rest.len == 0 && rows.count > m->batch_rows) {
        handled = m->batch_rows;
        r.rest = rows.spans[handled].start;
    }
    if (r.rest.len) {
        ch_sim_probe(server->env, "view batch cut short");
        m->batch_rows = MIN(handled + handled / 2 + 1, m->rows_max);
    }
    base_buf_set(rest, r.rest);
    *read += r.count;
    base_arena_free(&m->state.long_row);
    base_buf_free(&r.record);
    base_buf_free(&r.scratch);
    base_status_free(&r.status);
    return status;
}
