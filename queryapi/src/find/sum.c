/* sum.c: see sum.h. */
#include "sum.h"

#include <stdlib.h>

#include "chassis/sim.h"
#include "entity/rows.h"

void qry_sum_begin(struct qry_sum *sum, const struct qry_query *q)
{
    sum->order = 0;
    while (sum->order < q->order_count &&
           !base_bytes_eq(q->orders[sum->order].property, sum->property))
        sum->order++;
    if (sum->order == q->order_count)
        BASE_ASSERT(qry_fixed_value(&q->conjunctions[0], sum->property, false, &sum->fixed));
    else if (sum->pass == QRY_SUM_RESULTS)
        sum->is_projected = q->orders[sum->order].output;
}

/* Adds the value that `encoded` begins with, if it is a number. False: it is malformed. */
static bool add_value(struct qry_total *total, struct base_bytes encoded, bool descending)
{
    struct qry_number number;
    if (!qry_peek_number(encoded, descending, &number))
        return false;
    if (number.type == QRY_INTEGER) {
        total->whole += number.integer;
    } else if (number.type == QRY_DOUBLE) {
        total->real += number.real;
        total->any_real = true;
    }
    total->numbers += number.type != QRY_NO_NUMBER;
    return true;
}

/* ---- rows of entities without arrays ---- */

static bool add_suffix(struct qry_sum *sum, const struct qry_plan *plan, struct base_bytes suffix)
{
    const struct qry_component *components = plan->components;
    if (sum->order == plan->query->order_count)
        return add_value(&sum->total, sum->fixed, false);
    if (components[sum->order].fixed)
        return add_value(&sum->total, components[sum->order].value, false);
    for (size_t i = 0; i < sum->order; i++)
        if (!components[i].fixed && !qry_skip_value(&suffix, components[i].stored_descending))
            return false;
    return add_value(&sum->total, suffix, components[sum->order].stored_descending);
}

bool qry_sum_add_plain_rows(struct qry_sum *sum, const struct qry_plan *plan,
                            const struct txn_row *rows, size_t count)
{
    size_t prefix = plan->scans->prefix.len;
    if (sum->pass == QRY_SUM_NOTED_ELEMENTS)
        return true;
    for (size_t i = 0; i < count; i++)
        if (!add_suffix(sum, plan, base_bytes(rows[i].key.data + prefix, rows[i].key.len - prefix)))
            return false;
    return true;
}

/* ---- results ---- */

/* Whether the last result's entity may have further elements to add, or may be a result again
 * because the query projects another array. */
static bool needs_second_pass(const struct qry_sum *sum, const struct qry_results *results)
{
    for (size_t i = 0; i < results->query->order_count; i++) {
        bool matters = i == sum->order ? !sum->is_projected : results->query->orders[i].output;
        if (matters && qry_row_may_have_several(results->taken.plan, results->taken.row_value, i))
            return true;
    }
    return false;
}

/* The value comes first, because it tells its own length and a path does not. */
static struct base_bytes note_of(const struct qry_sum *sum, struct base_bytes value,
                                 struct base_bytes path, struct base_arena *scratch)
{
    struct base_buf note = { 0 };
    if (!sum->is_projected)
        return path;
    base_buf_put_bytes(&note, value);
    base_buf_put_bytes(&note, path);
    return base_buf_keep(scratch, &note);
}

static void add_note(struct qry_sum *sum, struct base_bytes note)
{
    if (sum->notes_arena->bytes > QRY_SUM_NOTES_BYTES_MAX) {
        sum->lacks_notes = true;
        return;
    }
    BASE_GROW(sum->notes_arena, sum->notes, sum->note_count);
    sum->notes[sum->note_count++] = base_bytes_dup(sum->notes_arena, note);
}

/* Whether the last result is known to be the last one of its note. An entity's elements come in
 * their order, unless a disjunction filters the property, which may sort each of them elsewhere. */
static bool is_last_element(const struct qry_sum *sum, const struct qry_results *results)
{
    const struct qry_query *q = results->query;
    struct base_bytes fixed;
    if (sum->is_projected || sum->order == q->order_count)
        return true;
    for (size_t i = 0; q->conjunction_count > 1 && i < q->conjunction_count; i++)
        if (qry_range_of(&q->conjunctions[i], sum->property) ||
            qry_fixed_value(&q->conjunctions[i], sum->property, false, &fixed))
            return false;
    return !qry_row_has_later(results->taken.plan, results->taken.row_value, sum->order);
}

void qry_sum_add_result(struct qry_sum *sum, const struct qry_results *results,
                        const struct base_bytes *values, struct base_bytes path,
                        struct base_arena *scratch)
{
    struct base_bytes value =
        sum->order < results->query->order_count ? values[sum->order] : sum->fixed;
    if (sum->pass == QRY_SUM_RESULTS && needs_second_pass(sum, results)) {
        sum->has_arrays = true;
        if (sum->notes_arena)
            add_note(sum, note_of(sum, value, path, scratch));
        return;
    }
    if (sum->pass == QRY_SUM_NOTED_ELEMENTS) {
        struct base_bytes note = note_of(sum, value, path, scratch);
        if (!bsearch(&note, sum->notes, sum->note_count, sizeof(note), base_bytes_order))
            return;
        if (is_last_element(sum, results) && --sum->notes_left == 0)
            ch_sim_probe(results->request->server->env, "queryapi sum found its last element");
    }
    /* The value has been parsed already, as a part of its rank or by the query's checks. */
    BASE_ASSERT(add_value(&sum->total, value, false));
}

bool qry_sum_needs_no_more(const struct qry_sum *sum)
{
    if (sum->pass == QRY_SUM_RESULTS)
        return sum->has_arrays && !sum->notes_arena;
    return sum->pass == QRY_SUM_NOTED_ELEMENTS && sum->notes_left == 0;
}

/* ---- the second pass ---- */

static void sort_notes(struct qry_sum *sum)
{
    size_t kept = 1;
    BASE_ASSERT(sum->note_count > 0);
    qsort(sum->notes, sum->note_count, sizeof(*sum->notes), base_bytes_order);
    for (size_t i = 1; i < sum->note_count; i++)
        if (!base_bytes_eq(sum->notes[i], sum->notes[kept - 1]))
            sum->notes[kept++] = sum->notes[i];
    sum->note_count = sum->notes_left = kept;
}

struct base_status qry_sum_second_pass(struct qry_sum *sum, bool is_cut, struct qry_query *q,
                                       struct base_arena *arena)
{
    BASE_ASSERT(sum->pass == QRY_SUM_RESULTS && sum->has_arrays && q->trailing_count == 0);
    if (is_cut && sum->lacks_notes)
        return BAD("Too many entities have an array in %.*s for a sum or an average with an "
                   "offset, a limit, a cursor or distinct_on. Select them by filters instead.",
                   BASE_FMT(sum->property));
    if (is_cut) {
        sum->pass = QRY_SUM_NOTED_ELEMENTS;
        sort_notes(sum);
    } else {
        sum->pass = QRY_SUM_ALL_ELEMENTS;
        sum->total = (struct qry_total){ 0 };
    }
    q->orders = base_arena_memdup(arena, q->orders, q->order_count * sizeof(*q->orders));
    for (size_t i = 0; i < q->order_count; i++)
        q->orders[i].output = i == sum->order;
    q->distinct = false;
    q->distinct_count = 0;
    q->start_cursor = q->end_cursor = BASE_BYTES_EMPTY;
    return BASE_STATUS_OK;
}
