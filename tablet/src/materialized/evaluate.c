/* evaluate.c: runs a view's query on one source row, or on one group. See mview.h. */
#include <sys/param.h>

#include "base/codec.h"
#include "plan.h"

enum { STEP_EFFORT_MIN = 256 << 10, ROW_EFFORT_MAX = 8 * SQL_EFFORT_MAX };

/* Frees the values in a stage's arena, and makes new ones there. */
static void reuse_arena(struct sql_work *work, struct sql_stage *stage)
{
    work->held += work->arena->bytes - stage->arena.bytes;
    work->arena = &stage->arena;
    work->effort = 0;
    base_arena_reset(work->arena);
}

/* Makes the query ready for the next row or group, and returns its error. */
static struct base_status reset(struct tab_mview_plan *plan)
{
    struct sql_query *query = plan->query;
    struct base_status status = query->work.status;
    query->work.status = BASE_STATUS_OK;
    query->work.of_value = false;
    query->at = 0;
    sql_keep_destroy(&query->work, &plan->group->keep);
    for (size_t i = 0; i < plan->group->carried.count; i++) {
        sql_total_destroy(&query->work, &plan->totals[i]);
        plan->totals[i] = (struct sql_total){ 0 };
    }
    for (size_t at = 0; at <= plan->group_at; at++)
        reuse_arena(&query->work, query->stages[at]);
    if (query->key.cap > TAB_ROW_KEY_MAX)
        base_buf_free(&query->key);
    return status;
}

static void put_totals(struct tab_mview_plan *plan, const struct sql_total *totals,
                       struct base_buf *out)
{
    struct sql_query *query = plan->query;
    for (size_t i = 0; i < plan->group->carried.count && !sql_failed(&query->work); i++) {
        base_buf_clear(&query->key);
        sql_total_put(&query->work, &totals[i],
                      totals == plan->totals ? plan->mergers[i]
                                             : plan->group->carried.at[i]->function,
                      &query->key);
        base_buf_put_lenbytes(out, base_buf_bytes(&query->key));
    }
}

/* ---- a source row ---- */

static CH_WAITS void give_way(void)
{
    if (ch_in_fiber())
        ch_yield_background();
}

struct part {
    struct base_buf key, next_key;
    struct tab_edit value;
    size_t bytes_max;
};

static bool has_null_key(const struct tab_mview_plan *plan, const struct sql_value *keys)
{
    for (size_t i = 0; i < plan->field_count; i++)
        if (keys[plan->fields[i]].kind == SQL_NULL)
            return true;
    return plan->time_key != TAB_NOWHERE && keys[plan->time_key].kind == SQL_NULL;
}

/* The row's next result, after those that the view leaves out. NULL: there is none. */
static struct sql_entry *first_result(struct tab_mview_plan *plan)
{
    struct sql_entry *entry;
    while ((entry = sql_keep_first(&plan->group->keep)) && plan->omits_nulls &&
           has_null_key(plan, entry->row.items))
        sql_keep_remove(&plan->query->work, &plan->group->keep, entry);
    return entry;
}

static void take_group(struct tab_mview_plan *plan, struct part *part)
{
    struct sql_entry *entry = sql_keep_first(&plan->group->keep);
    tab_mview_row_key(plan, entry->row.items, &part->key); /* so that a bad key fails this row */
    if (plan->time_key != TAB_NOWHERE)
        tab_mview_time(plan, entry->row.items[plan->time_key]);
    base_buf_clear(&part->key);
    for (size_t i = 0; i < entry->row.count; i++)
        sql_put_key(&part->key, entry->row.items[i]);
    put_totals(plan, entry->totals, &part->value.bytes);
    sql_keep_remove(&plan->query->work, &plan->group->keep, entry);
}

/* Takes the results that share the next row of an index. They must differ in their timestamps. */
static void take_index_row(struct tab_mview_plan *plan, struct part *part)
{
    struct sql_work *work = &plan->query->work;
    struct sql_entry *entry = sql_keep_first(&plan->group->keep);
    tab_mview_row_key(plan, entry->row.items, &part->key);
    for (int64_t last_us = -1; !sql_failed(work);) {
        const struct sql_value *keys = entry->row.items;
        int64_t time_us =
            plan->time_key == TAB_NOWHERE ? 0 : tab_mview_time(plan, keys[plan->time_key]);
        if (time_us == last_us || entry->totals->count > 1)
            sql_fail(
                work, BASE_OUT_OF_RANGE,
                "Two results have the same key. Add a column that tells them apart to ORDER BY");
        last_us = time_us;
        tab_mview_put_cells(plan, base_buf_bytes(&part->key),
                            keys + entry->row.count - plan->column_count, part->bytes_max,
                            &part->value);
        sql_keep_remove(work, &plan->group->keep, entry);
        entry = first_result(plan);
        if (entry)
            tab_mview_row_key(plan, entry->row.items, &part->next_key);
        if (!entry || !base_bytes_eq(base_buf_bytes(&part->key), base_buf_bytes(&part->next_key)))
            break;
    }
}

struct base_status tab_mview_contribute(struct tab_mview *view, const struct tab_row *row,
                                        struct base_buf *parts)
{
    struct tab_mview_plan *plan = view->plan;
    struct sql_work *work = &plan->query->work;
    struct part part = { .bytes_max = TAB_PART_MAX };
    base_status_drop(reset(plan)); /* a group may have been given up */
    sql_feed(plan->query, row);
    for (uint64_t effort = 0; sql_step(plan->query) == SQL_BUSY; give_way()) {
        effort += MAX(work->effort, STEP_EFFORT_MIN);
        if (effort > ROW_EFFORT_MAX)
            sql_spend(work, effort);
    }
    for (size_t stored = 0; first_result(plan) && !sql_failed(work); give_way()) {
        reuse_arena(work, plan->group);
        base_buf_clear(&part.value.bytes);
        (plan->grouped ? take_group : take_index_row)(plan, &part);
        base_buf_put_lenbytes(parts, base_buf_bytes(&part.key));
        base_buf_put_lenbytes(parts, base_buf_bytes(&part.value.bytes));
        stored += 2 + part.key.len + (plan->grouped ? part.value.bytes.len : sizeof(uint64_t));
        if (stored > TAB_STORED_PARTS_MAX || parts->len > TAB_PARTS_MAX)
            sql_fail(work, BASE_RESOURCE_EXHAUSTED,
                     "The row gives too many or too large results for a materialized view");
    }
    base_buf_free(&part.key);
    base_buf_free(&part.next_key);
    tab_edit_free(&part.value);
    return reset(plan);
}

/* ---- a group ---- */

void tab_mview_group_begin(struct tab_mview *view)
{
    base_status_drop(reset(view->plan));
}

bool tab_mview_group_replace(struct tab_mview *view, struct base_bytes before,
                             struct base_bytes after)
{
    struct tab_mview_plan *plan = view->plan;
    struct sql_work *work = &plan->query->work;
    bool known = !sql_failed(work);
    reuse_arena(work, plan->group);
    for (size_t i = 0; known && i < plan->group->carried.count; i++) {
        struct base_bytes old = { 0 }, fresh = { 0 };
        if ((before.len && !base_take_lenbytes(&before, &old)) ||
            (after.len && !base_take_lenbytes(&after, &fresh)))
            return sql_fail(work, BASE_DATA_LOSS, "The stored totals are malformed");
        known = sql_total_replace(work, &plan->totals[i], plan->mergers[i], old, fresh);
    }
    return known;
}

bool tab_mview_group_is_empty(const struct tab_mview *view)
{
    const struct tab_mview_plan *plan = view->plan;
    return !sql_failed(&plan->query->work) &&
           plan->totals[plan->group->carried.count - 1].count == 0;
}

void tab_mview_group_put(struct tab_mview *view, struct base_buf *totals)
{
    struct sql_work *work = &view->plan->query->work;
    size_t before = totals->len;
    put_totals(view->plan, view->plan->totals, totals);
    if (totals->len - before > TAB_GROUP_MAX)
        sql_fail(work, BASE_RESOURCE_EXHAUSTED, "The group's aggregates have more than %d MiB",
                 TAB_GROUP_MAX >> 20);
    if (sql_failed(work))
        totals->len = before;
}

/* Whether the group has aggregates, and none of them has had a value. Such a group keeps its
 * totals, because they count its rows. */
static bool lacks_input(const struct tab_mview_plan *plan)
{
    bool has_aggregates = false;
    for (size_t i = 0; i + 1 < plan->group->carried.count; i++) {
        if (plan->selected[i] && plan->totals[i].count)
            return false;
        has_aggregates |= plan->selected[i];
    }
    return has_aggregates;
}

/* Runs the stages behind GROUP BY. NULL: HAVING leaves the group out, or the query has failed. */
static const struct sql_value *columns_of_group(struct tab_mview_plan *plan)
{
    struct sql_query *query = plan->query;
    struct sql_value *results = query->slots + plan->group->slot + plan->group->exprs.count;
    for (size_t i = 0; i + 1 < plan->group->carried.count && !sql_failed(&query->work); i++)
        results[i] = sql_total_result(&query->work, &plan->totals[i], plan->mergers[i]);
    for (size_t at = plan->group_at + 1;; at++) {
        const struct sql_stage *stage = query->stages[at];
        struct sql_value values = sql_eval_all(query, stage->exprs);
        if (sql_failed(&query->work) ||
            (stage->kind == STAGE_FILTER && !sql_is_true(values.items[0])))
            return NULL;
        if (stage->kind == STAGE_OUTPUT)
            return values.items;
        for (size_t i = 0; stage->kind == STAGE_PROJECT && i < values.count; i++)
            query->slots[stage->slot + i] = values.items[i];
    }
}

struct base_status tab_mview_group_show(struct tab_mview *view, struct base_bytes id, bool shown,
                                        struct tab_edit *edit, struct base_buf *key)
{
    struct tab_mview_plan *plan = view->plan;
    struct sql_work *work = &plan->query->work;
    struct sql_value *keys = plan->query->slots + plan->group->slot;
    struct tab_edit cells = { 0 };
    reuse_arena(work, plan->group);
    struct sql_work of_keys = { .arena = work->arena }; /* they are needed after a failure too */
    for (size_t i = 0; i < plan->group->exprs.count; i++)
        keys[i] = sql_take_key(&of_keys, &id, plan->group->exprs.at[i]->type->kind);
    BASE_TRY(of_keys.status);
    tab_mview_row_key(plan, keys, key);
    struct base_bytes row = base_buf_bytes(key);
    bool hidden = tab_mview_group_is_empty(view) || (plan->omits_nulls && lacks_input(plan));
    const struct sql_value *columns = hidden ? NULL : columns_of_group(plan);
    if (columns)
        tab_mview_put_cells(plan, row, columns, TAB_GROUP_MAX, &cells);
    if (sql_failed(work))
        columns = NULL;
    if (shown && plan->time_key == TAB_NOWHERE)
        tab_edit_delete_row(edit, row);
    else if (shown)
        tab_mview_delete_cells(plan, row, keys[plan->time_key].i, columns, edit);
    if (columns)
        base_buf_put_bytes(&edit->bytes, base_buf_bytes(&cells.bytes));
    tab_edit_free(&cells);
    return reset(plan);
}
