/* sorter.c: see sorter.h. */
#include "sorter.h"

#include <stdlib.h>

#include "build/foreign_keys.h"
#include "chassis/sim.h"
#include "entity/rows.h"
#include "index/entries.h"
#include "output.h"

enum { READ_MAX = 300 }; /* entities at once */

/* One page in the making. */
struct sorting {
    struct qry_sorter *sorter;
    struct base_bytes start, end;
    struct base_arena *arena;
    struct txn_page *page;
    struct base_arena stored, decoded; /* of one read; of one entity */
};

static CH_WAITS struct base_status add_rows(struct sorting *s, const struct qry_stored *stored)
{
    struct qry_candidates *c = &s->sorter->candidates;
    const struct qry_conjunction *conjunction = c->plan->conjunction;
    struct qry_values equalities = { conjunction->equals, conjunction->equal_count };
    struct txn_page *page = s->page;
    struct qry_entries entries;
    qry_entity *entity;
    unsigned extras;
    base_arena_reset(&s->decoded);
    BASE_TRY(qry_stored_entity(stored, &s->decoded, &entity));
    BASE_TRY(qry_extras_of_rows(c->request, c->read, entity, &extras));
    struct base_status status =
        qry_entries_if(entity, extras, c->plan->scans[0].index, &equalities, &s->decoded, &entries);
    if (base_failed(status)) { /* the index could not be built either */
        status.code = BASE_FAILED_PRECONDITION;
        return base_status_wrap(status, "the query cannot be answered");
    }
    for (const struct qry_entry *entry = entries.items; entry < entries.items + entries.count;
         entry++) {
        if (base_bytes_cmp(entry->key, s->start) < 0 || base_bytes_cmp(entry->key, s->end) >= 0)
            continue;
        BASE_GROW(s->arena, page->rows, page->count);
        page->rows[page->count++] = (struct txn_row){ base_bytes_dup(s->arena, entry->key),
                                                      base_bytes_dup(s->arena, entry->value) };
    }
    BASE_TRY(qry_missing_hold(c->missing, &s->sorter->held, s->arena->bytes));
    return qry_missing_read(c->missing, stored->entity.len);
}

static CH_WAITS struct base_status read_all(struct sorting *s, const struct qry_portion *portion)
{
    struct qry_candidates *c = &s->sorter->candidates;
    const struct qry_query *query = c->plan->query;
    const struct qry_query by_key = { .name_space = query->name_space, .kind = query->kind };
    struct qry_request request = *c->request;
    request.arena = &s->stored;
    for (size_t from = 0, got; from < portion->count; from += got) {
        size_t count = portion->count - from < READ_MAX ? portion->count - from : READ_MAX;
        base_arena_reset(&s->stored);
        struct qry_stored *stored = BASE_NEW_ARRAY(&s->stored, struct qry_stored, count);
        BASE_TRY(qry_output_read(&request, c->read, &by_key, portion->paths + from, count, stored,
                                 &got));
        c->missing->entities_read += got;
        for (size_t i = 0; i < got; i++) {
            BASE_TRY(add_rows(s, &stored[i]));
            ch_yield_if_long();
        }
    }
    return BASE_STATUS_OK;
}

static int row_order(const void *a, const void *b)
{
    return base_bytes_cmp(((const struct txn_row *)a)->key, ((const struct txn_row *)b)->key);
}

/* The scan is ascending. A page has the rows of one portion, however many they are. */
static CH_WAITS struct base_status make_page(void *self, const struct txn_scan *scan,
                                             struct base_arena *arena, struct txn_page *page)
{
    struct sorting s = { self, scan->start, scan->end, arena, page };
    struct qry_candidates *c = &s.sorter->candidates;
    struct base_bytes prefix = c->plan->scans[0].prefix;
    struct qry_portion portion;
    ch_sim_probe(c->request->server->env, "queryapi sorted in memory");
    *page = (struct txn_page){ 0 };
    BASE_TRY(qry_candidates_next(
        c, base_bytes(scan->start.data + prefix.len, scan->start.len - prefix.len), &portion));
    if (portion.last_value.len > 0) {
        struct base_buf last = { 0 };
        base_buf_put_bytes(&last, prefix);
        base_buf_put_bytes(&last, portion.last_value);
        page->next = qry_prefix_end(arena, base_buf_keep(arena, &last));
        page->more = base_bytes_cmp(page->next, scan->end) < 0;
        s.end = page->more ? page->next : s.end;
    }
    struct base_status status = read_all(&s, &portion);
    base_arena_free(&s.stored);
    base_arena_free(&s.decoded);
    if (!base_failed(status) && page->count > 1)
        qsort(page->rows, page->count, sizeof(*page->rows), row_order);
    return status;
}

void qry_sorter_open(struct qry_sorter *sorter, struct qry_walk *walk, struct qry_missing *missing)
{
    sorter->held = 0;
    qry_candidates_open(&sorter->candidates, walk->request, walk->read, missing, walk->plan);
    walk->maker = (struct qry_page_maker){ make_page, sorter };
}

void qry_sorter_close(struct qry_sorter *sorter)
{
    qry_candidates_close(&sorter->candidates);
    base_status_drop(qry_missing_hold(sorter->candidates.missing, &sorter->held, 0));
}
