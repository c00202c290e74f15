/* tails.c: see tails.h. */
#include "tails.h"

#include "entity/rows.h"

static void put_tail(const struct qry_tails *tails, size_t number, struct base_buf *out)
{
    size_t step = tails->count;
    base_buf_clear(out);
    for (size_t i = 0; i < tails->query->trailing_count; i++) {
        const struct qry_values *values = &tails->values[i];
        step /= values->count;
        size_t at = number / step % values->count;
        at = tails->query->trailing[i].descending ? values->count - 1 - at : at;
        base_buf_put_bytes(out, values->items[at].value);
    }
}

static int compare_tails(const struct qry_query *q, struct base_bytes a, struct base_bytes b)
{
    struct base_buf one = { 0 }, other = { 0 };
    int order = 0;
    for (size_t i = 0; order == 0 && i < q->trailing_count; i++) {
        base_buf_clear(&one);
        base_buf_clear(&other);
        BASE_ASSERT(qry_take_value(&a, false, &one) && qry_take_value(&b, false, &other));
        order = base_bytes_cmp(base_buf_bytes(&one), base_buf_bytes(&other));
        order = q->trailing[i].descending ? -order : order;
    }
    base_buf_free(&one);
    base_buf_free(&other);
    return order;
}

/* How many tails stand before a place that has one. */
static size_t count_before(const struct qry_tails *tails, const struct qry_cursor *place)
{
    struct base_buf tail = { 0 };
    size_t low = 0, high = tails->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        put_tail(tails, middle, &tail);
        int order = compare_tails(tails->query, base_buf_bytes(&tail), place->tail);
        if (order < 0 || (order == 0 && place->side == QRY_AFTER))
            low = middle + 1;
        else
            high = middle;
    }
    base_buf_free(&tail);
    return low;
}

struct base_status qry_tails_open(struct qry_tails *tails, const struct qry_query *query,
                                  const qry_entity *entity, unsigned extras, struct base_bytes rank,
                                  const struct qry_cursor *start, const struct qry_cursor *end,
                                  struct base_arena *arena)
{
    struct qry_values all;
    *tails = (struct qry_tails){ .query = query, .count = 1 };
    tails->values = BASE_NEW_ARRAY(arena, struct qry_values, query->trailing_count);
    qry_values_of(entity, extras, arena, &all);
    for (size_t i = 0; i < query->trailing_count; i++) {
        tails->values[i] = qry_values_find(&all, query->trailing[i].property);
        tails->count *= tails->values[i].count;
        if (tails->count > QRY_ENTRIES_MAX) /* so that it cannot overflow */
            tails->count = QRY_ENTRIES_MAX + 1;
    }
    if (tails->count > QRY_ENTRIES_MAX)
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "An entity has more than %d combinations of projected values: "
                                "project fewer arrays.",
                                QRY_ENTRIES_MAX);
    tails->end = tails->count;
    if (start->tail.len > 0 && base_bytes_eq(start->rank, rank))
        tails->at = count_before(tails, start);
    if (end->tail.len > 0 && base_bytes_eq(end->rank, rank))
        tails->end = count_before(tails, end);
    return BASE_STATUS_OK;
}

bool qry_tails_next(struct qry_tails *tails, struct base_buf *out)
{
    if (tails->at >= tails->end)
        return false;
    put_tail(tails, tails->at++, out);
    return true;
}
