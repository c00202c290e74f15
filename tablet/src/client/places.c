/* places.c: see places.h. */
#include "places.h"

#include <stdlib.h>

#include "base/search.h"

static int order(const struct tab_place *place, uint64_t table, struct base_bytes end)
{
    if (place->table != table)
        return place->table < table ? -1 : 1;
    if (place->end.len == 0 || end.len == 0)
        return (place->end.len == 0) - (end.len == 0);
    return base_bytes_cmp(base_buf_bytes(&place->end), end);
}

/* The first tablet whose end is greater than the row. With `exact`: whose end is not less than
 * `row`. */
static size_t find_at(const struct tab_places *places, uint64_t table, struct base_bytes row,
                      bool exact)
{
    const struct tab_place *all = places->all;
    if (exact)
        return BASE_SEARCH(i, places->count, order(&all[i], table, row) < 0);
    return BASE_SEARCH(i, places->count,
                       all[i].table < table ||
                           (all[i].table == table && all[i].end.len > 0 &&
                            base_bytes_cmp(base_buf_bytes(&all[i].end), row) <= 0));
}

struct tab_place *tab_places_find(const struct tab_places *places, uint64_t table,
                                  struct base_bytes row)
{
    size_t at = find_at(places, table, row, false);
    if (at == places->count || places->all[at].table != table ||
        base_bytes_cmp(row, base_buf_bytes(&places->all[at].start)) < 0)
        return NULL;
    return &places->all[at];
}

static void free_one(struct tab_place *place)
{
    base_buf_free(&place->start);
    base_buf_free(&place->end);
}

void tab_places_drop(struct tab_places *places, struct tab_place *place)
{
    size_t at = (size_t)(place - places->all);
    free_one(place);
    memmove(place, place + 1, (places->count - at - 1) * sizeof(*place));
    places->count--;
}

struct tab_place *tab_places_put(struct tab_places *places, uint64_t table, struct base_bytes start,
                                 struct base_bytes end, uint64_t random)
{
    size_t at = find_at(places, table, start, false);
    while (at < places->count && order(&places->all[at], table, end) <= 0)
        tab_places_drop(places, &places->all[at]);
    if (places->count == TAB_LOCATIONS_MAX) {
        tab_places_drop(places, &places->all[random % places->count]);
        at = find_at(places, table, end, true);
    }
    BASE_RESERVE(places->all, places->cap, places->count + 1);
    struct tab_place *place = &places->all[at];
    memmove(place + 1, place, (places->count - at) * sizeof(*place));
    places->count++;
    *place = (struct tab_place){ .table = table };
    base_buf_put_bytes(&place->start, start);
    base_buf_put_bytes(&place->end, end);
    return place;
}

void tab_places_free(struct tab_places *places)
{
    for (size_t i = 0; i < places->count; i++)
        free_one(&places->all[i]);
    free(places->all);
    *places = (struct tab_places){ 0 };
}
