/* position.c: see position.h. */
#include "position.h"

#include "entity/rows.h"
#include "index/entries.h"

/* ---- ranks ---- */

static bool rank_of_path(const struct qry_plan *plan, struct base_bytes suffix,
                         struct base_buf *rank)
{
    size_t end = plan->path_flipped ? 2 : 0;
    /* A page's bound can end anywhere in a child's path, and is then not the parent's row. */
    if (suffix.len <= end || memcmp(suffix.data + suffix.len - end, "\xff\xff", end) != 0)
        return false;
    struct base_bytes path = base_bytes(suffix.data, suffix.len - end);
    if (plan->path_flipped == plan->query->key_descending)
        base_buf_put_bytes(rank, suffix);
    else if (plan->path_flipped)
        qry_put_flipped(rank, path);
    else
        qry_rank_put_path(rank, path, true);
    return true;
}

bool qry_rank_of(const struct qry_plan *plan, struct base_bytes suffix, struct base_buf *rank)
{
    if (!plan->reverse && plan->suffix_count == plan->query->order_count) {
        base_buf_put_bytes(rank, suffix); /* they are the same */
        return suffix.len > 0;
    }
    for (size_t i = 0; i < plan->query->order_count; i++) {
        const struct qry_component *component = &plan->components[i];
        struct base_bytes stored = suffix;
        if (component->fixed)
            qry_rank_put(rank, component->value, plan->query->orders[i].descending);
        else if (qry_skip_value(&suffix, component->stored_descending))
            qry_rank_put(rank, base_bytes(stored.data, stored.len - suffix.len), plan->reverse);
        else
            return false;
    }
    return rank_of_path(plan, suffix, rank);
}

/* ---- edges ---- */

/* The suffixes that begin with what `edge` holds are a group. Makes the edge where the group begins
 * in the direction of reading, or, with `past`, where it ends. */
static void to_group(const struct qry_plan *plan, bool past, struct qry_edge *edge)
{
    if (edge->suffix.len == 0) {
        edge->kind = past ? QRY_EDGE_END : QRY_EDGE_BEGIN;
        return;
    }
    edge->kind = QRY_EDGE_AT;
    edge->after = plan->reverse;
    if (past == plan->reverse)
        return;
    /* This is base_prefix_end in place, because a check may come here for every row. */
    struct base_buf *end = &edge->suffix;
    while (end->len > 0 && end->data[end->len - 1] == 0xff)
        end->len--;
    BASE_ASSERT(end->len > 0); /* no value is all FF */
    end->data[end->len - 1]++;
}

static void put_path(const struct qry_plan *plan, struct base_bytes path, bool after,
                     struct qry_edge *edge)
{
    qry_rank_put_path(&edge->suffix, path, plan->path_flipped);
    edge->kind = QRY_EDGE_AT;
    edge->after = after;
}

void qry_edge_of(const struct qry_plan *plan, const struct qry_cursor *place, struct qry_edge *edge)
{
    const struct qry_query *q = plan->query;
    struct base_arena arena = { 0 };
    struct base_bytes path, *values = NULL;
    base_buf_clear(&edge->suffix);
    edge->kind = QRY_EDGE_BEGIN;
    bool after = place->side == QRY_AFTER || place->side == QRY_AFTER_GROUP;
    bool of_group = place->side == QRY_AFTER_GROUP || place->side == QRY_BEFORE_GROUP;
    if (of_group && q->distinct_count == 0) {
        edge->kind = after ? QRY_EDGE_END : QRY_EDGE_BEGIN;
    } else if (place->side != QRY_AT_BEGIN) {
        BASE_ASSERT(qry_rank_take(q, place->rank, &arena, &values, &path));
        edge->kind = QRY_EDGE_AT;
    }
    for (size_t i = 0; i < q->order_count && edge->kind == QRY_EDGE_AT; i++) {
        const struct qry_component *component = &plan->components[i];
        int order = component->fixed ? base_bytes_cmp(values[i], component->value) : 0;
        if (!component->fixed)
            qry_rank_put(&edge->suffix, values[i], component->stored_descending);
        bool group_ends = of_group && i + 1 == q->distinct_count;
        if (order == 0 && !group_ends)
            continue;
        /* All rows of this group stand before the place, or all behind it. */
        to_group(plan, order ? (order > 0) != q->orders[i].descending : after, edge);
        base_arena_free(&arena);
        return;
    }
    if (edge->kind == QRY_EDGE_AT)
        put_path(plan, path, after, edge);
    base_arena_free(&arena);
}

/* ---- inequalities ---- */

static bool in_gap(const struct qry_range *range, struct base_bytes value)
{
    for (size_t i = 0; i < range->gap_count; i++)
        if (base_bytes_eq(range->gaps[i], value))
            return true;
    return false;
}

/* Whether a value that the range lacks stands before its first bound, in the query's direction. */
static bool before_range(const struct qry_range *range, struct base_bytes value, bool descending,
                         const struct qry_bound **first)
{
    *first = descending ? &range->upper : &range->lower;
    int order = (*first)->set ? base_bytes_cmp(value, (*first)->value) : 0;
    return (*first)->set &&
           ((descending ? order > 0 : order < 0) || (order == 0 && !(*first)->inclusive));
}

/* edge->suffix has the components before this one. */
static void skip_value(const struct qry_plan *plan, size_t i, struct base_bytes value,
                       struct qry_edge *edge)
{
    const struct qry_component *component = &plan->components[i];
    const struct qry_bound *first;
    if (before_range(component->range, value, plan->query->orders[i].descending, &first)) {
        qry_rank_put(&edge->suffix, first->value, component->stored_descending);
        to_group(plan, !first->inclusive, edge);
        return;
    }
    if (in_gap(component->range, value))
        qry_rank_put(&edge->suffix, value, component->stored_descending);
    to_group(plan, true, edge);
}

static void skip_path(const struct qry_plan *plan, struct base_bytes path, struct qry_edge *edge)
{
    const struct qry_bound *first;
    if (before_range(plan->key_range, path, plan->query->key_descending, &first))
        put_path(plan, first->value, !first->inclusive, edge);
    else if (in_gap(plan->key_range, path))
        put_path(plan, path, true, edge);
    else
        to_group(plan, true, edge);
}

static bool check_path(const struct qry_plan *plan, struct base_bytes suffix, bool *satisfies,
                       struct qry_edge *edge)
{
    struct base_buf path = { 0 };
    size_t end = plan->path_flipped ? 2 : 0;
    if (suffix.len <= end)
        return false;
    qry_rank_put(&path, base_bytes(suffix.data, suffix.len - end), plan->path_flipped);
    *satisfies = qry_range_has(plan->key_range, base_buf_bytes(&path));
    if (!*satisfies)
        skip_path(plan, base_buf_bytes(&path), edge);
    base_buf_free(&path);
    return true;
}

bool qry_row_check(const struct qry_plan *plan, struct base_bytes suffix, bool *satisfies,
                   struct qry_edge *edge)
{
    struct base_buf plain = { 0 };
    bool good = true;
    *satisfies = true;
    base_buf_clear(&edge->suffix);
    for (size_t i = 0; good && *satisfies && i < plan->query->order_count; i++) {
        const struct qry_component *component = &plan->components[i];
        struct base_bytes rest = suffix;
        if (component->fixed)
            continue;
        good = qry_skip_value(&suffix, component->stored_descending);
        if (!good)
            break;
        struct base_bytes stored = base_bytes(rest.data, rest.len - suffix.len), value = stored;
        if (component->range && component->stored_descending) {
            base_buf_clear(&plain);
            qry_put_flipped(&plain, stored);
            value = base_buf_bytes(&plain);
        }
        *satisfies = !component->range || qry_range_has(component->range, value);
        if (*satisfies)
            base_buf_put_bytes(&edge->suffix, stored);
        else
            skip_value(plan, i, value, edge);
    }
    base_buf_free(&plain);
    if (good && *satisfies && plan->key_range)
        return check_path(plan, suffix, satisfies, edge);
    return good;
}

/* ---- the first row of an entity ---- */

/* The neighbours of a value in the suffix. The suffix has the index's last components: those before
 * them are equalities. False: the row tells none. */
static bool neighbours_of(const struct qry_plan *plan, struct base_bytes row_value, size_t order,
                          struct qry_neighbours *out)
{
    size_t all = 0, behind = 0;
    if (row_value.len == 0 || plan->components[order].fixed)
        return false;
    while (qry_row_neighbours(row_value, all, out))
        all++;
    for (size_t i = order; i < plan->query->order_count; i++)
        behind += !plan->components[i].fixed;
    return behind <= all && qry_row_neighbours(row_value, all - behind, out);
}

bool qry_row_may_have_several(const struct qry_plan *plan, struct base_bytes row_value,
                              size_t order)
{
    struct qry_neighbours neighbours;
    /* In a join, the property of an equality may be in the rows of another scan. */
    if (plan->components[order].fixed)
        return row_value.len > 0 || plan->scan_count > 1;
    return neighbours_of(plan, row_value, order, &neighbours) &&
           (neighbours.has_previous || neighbours.has_next);
}

bool qry_row_has_later(const struct qry_plan *plan, struct base_bytes row_value, size_t order)
{
    struct qry_neighbours neighbours;
    BASE_ASSERT(!plan->components[order].fixed);
    if (!neighbours_of(plan, row_value, order, &neighbours))
        return false;
    return plan->query->orders[order].descending ? neighbours.has_previous : neighbours.has_next;
}

/* Whether the conjunction may allow the order's property a value before `bound` in the order's
 * direction, or with `inclusive` that value itself. */
static bool may_allow_before(const struct qry_conjunction *c, const struct qry_order *order,
                             struct base_bytes bound, bool inclusive)
{
    const struct qry_range *range = qry_range_of(c, order->property);
    const struct qry_bound *first;
    struct base_bytes fixed;
    if (!qry_fixed_value(c, order->property, order->descending, &fixed))
        return !range || !before_range(range, bound, order->descending, &first);
    int side = order->descending ? base_bytes_cmp(bound, fixed) : base_bytes_cmp(fixed, bound);
    return side < 0 || (side == 0 && inclusive);
}

static bool any_may_allow_before(const struct qry_query *q, size_t order, struct base_bytes bound,
                                 bool inclusive)
{
    for (size_t i = 0; i < q->conjunction_count; i++)
        if (may_allow_before(&q->conjunctions[i], &q->orders[order], bound, inclusive))
            return true;
    return false;
}

/* Whether an entity that satisfies `own`, and has this value of the query's only order, satisfies
 * `other` with that value. The row proves nothing else about the entity, so the two conjunctions
 * may differ only in their ranges of that property. */
static bool is_found_by(const struct qry_query *q, const struct qry_conjunction *own,
                        const struct qry_conjunction *other, struct base_bytes value)
{
    const struct qry_range *range = qry_range_of(other, q->orders[0].property);
    bool found = q->order_count == 1 && range && other->range_count == 1 &&
                 qry_range_has(range, value) && base_bytes_eq(own->ancestor, other->ancestor) &&
                 own->equal_count == other->equal_count;
    for (size_t i = 0; found && i < own->equal_count; i++)
        found = base_bytes_eq(own->equals[i].property, other->equals[i].property) &&
                base_bytes_eq(own->equals[i].value, other->equals[i].value);
    return found;
}

/* An earlier position needs an earlier value of some order that is not projected. The row names the
 * nearest such value. Of those beyond it, the row tells nothing. */
static enum qry_first judge_order(const struct qry_plan *plan, struct base_bytes row_value,
                                  size_t i)
{
    const struct qry_query *q = plan->query;
    const struct qry_component *component = &plan->components[i];
    bool descending = q->orders[i].descending;
    struct qry_neighbours neighbours;
    if (component->fixed)
        return any_may_allow_before(q, i, component->value, false) ? QRY_MAYBE_FIRST : QRY_FIRST;
    if (!neighbours_of(plan, row_value, i, &neighbours) ||
        !(descending ? neighbours.has_next : neighbours.has_previous))
        return QRY_FIRST;
    struct base_bytes value = descending ? neighbours.next : neighbours.previous;
    if (!component->range || qry_range_has(component->range, value))
        return QRY_NOT_FIRST;
    for (size_t k = 0; k < q->conjunction_count; k++)
        if (is_found_by(q, plan->conjunction, &q->conjunctions[k], value))
            return QRY_NOT_FIRST;
    return any_may_allow_before(q, i, value, true) ? QRY_MAYBE_FIRST : QRY_FIRST;
}

enum qry_first qry_row_is_first(const struct qry_plan *plan, struct base_bytes row_value)
{
    const struct qry_query *q = plan->query;
    enum qry_first first = QRY_FIRST;
    for (size_t i = 0; row_value.len > 0 && !plan->by_vector && i < q->order_count; i++) {
        enum qry_first one = q->orders[i].output ? QRY_FIRST : judge_order(plan, row_value, i);
        if (one == QRY_NOT_FIRST)
            return one;
        first = one == QRY_MAYBE_FIRST ? one : first;
    }
    return first;
}
