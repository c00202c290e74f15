/* table_fill.c: see table_fill.h. Each attempt begins by reading the mark, so it also learns the
 * outcome of an attempt whose answer was lost. */
#include "table_fill.h"

#include "chassis/sim.h"
#include "part.h"
#include "tablet/split.h"

enum { SPLIT_S = 10 };

typedef struct base_status attempt_fn(struct bak__table_fill *fill, struct tab_marking m,
                                      struct tab_mark mark, const struct qry_page *page);

static CH_WAITS struct base_status repeat(struct bak__table_fill *fill, attempt_fn *attempt,
                                          const struct qry_page *page)
{
    struct base_status status;
    do {
        struct base_arena arena = { 0 };
        struct tab_marking m = bak__marking(fill->run->cluster.env, fill->cell, &arena);
        struct tab_mark mark;
        status = tab_mark_read(m, ch_bytes_of(fill->part->name), &mark);
        if (!base_failed(status))
            status = attempt(fill, m, mark, page);
        base_arena_free(&arena);
    } while (qry_run_retries(fill->run, &status, true));
    return status;
}

/* A cancellation appends to the mark. */
static bool names_run(const struct bak__table_fill *fill, struct tab_mark mark)
{
    return strncmp(mark.text, fill->own.mark, strlen(fill->own.mark)) == 0;
}

static struct base_status owner_check(const struct bak__table_fill *fill, struct tab_mark mark)
{
    if (!names_run(fill, mark))
        return base_status_make(BASE_NOT_FOUND, "it was deleted meanwhile, or its restore was "
                                                "abandoned, or resumed elsewhere");
    return strcmp(mark.text, fill->own.mark) == 0
               ? BASE_STATUS_OK
               : base_status_make(BASE_CANCELLED, "The operation was cancelled.");
}

/* ---- beginning ---- */

static CH_WAITS struct base_status try_begin(struct bak__table_fill *fill, struct tab_marking m,
                                             struct tab_mark mark, const struct qry_page *page)
{
    struct base_bytes name = ch_bytes_of(fill->part->name);
    struct qry_work work = fill->work;
    if (!mark.table) {
        BASE_TRY(bak__table_make(m.env, fill->cell, fill->part,
                                 qry_mark_of(m.arena, work, fill->run->id)));
        BASE_TRY(tab_mark_read(m, name, &mark));
    }
    work.what = tab_mark_for(m.arena, work.what, mark.table);
    fill->own.mark = qry_mark_of(&fill->run->arena, work, fill->run->id);
    fill->own.table = mark.table;
    if (!mark.table || names_run(fill, mark))
        BASE_TRY(owner_check(fill, mark));
    else if (!fill->resume || !qry_mark_is_of(m.arena, mark.text, work))
        return base_status_make(BASE_ALREADY_EXISTS, "%.*s is there already", BASE_FMT(name));
    BASE_TRY(tab_mark_write(m, name, fill->own.mark, mark.version));
    return qry_run_wanted(fill->run); /* an earlier cancellation found no mark to fence */
}

struct base_status bak__table_begin(struct bak__table_fill *fill)
{
    return repeat(fill, try_begin, NULL);
}

/* ---- pages ---- */

static CH_WAITS struct base_status try_page(struct bak__table_fill *fill, struct tab_marking m,
                                            struct tab_mark mark, const struct qry_page *page)
{
    bool there = false;
    BASE_TRY(owner_check(fill, mark));
    if (fill->resume)
        BASE_TRY(bak__table_has(m.env, fill->cell, fill->part, page->items, page->count, &there));
    if (there)
        return BASE_STATUS_OK;
    BASE_TRY(bak__table_write(m.env, fill->cell, fill->part, page->items, page->count, m.arena));
    fill->run->new_pages++;
    return BASE_STATUS_OK;
}

/* A split only saves merges, so the rows are written whatever becomes of it. */
static CH_WAITS struct base_status try_split(struct bak__table_fill *fill, struct tab_marking m,
                                             struct tab_mark mark, const struct qry_page *page)
{
    const struct txn_row *first = page->items;
    BASE_TRY(owner_check(fill, mark));
    if (first->key.len &&
        base_status_drop(tab_split_at(fill->cell->tablet, ch_bytes_of(fill->part->name), first->key,
                                      ch_in(m.env, SPLIT_S * CH_S))) == BASE_OK)
        ch_sim_probe(m.env, "backup table split for a stripe");
    return BASE_STATUS_OK;
}

struct base_status bak__table_page(struct bak__table_fill *fill, struct qry_page *page, bool splits)
{
    BASE_TRY(qry_page_await_turn(page));
    if (splits)
        BASE_TRY(repeat(fill, try_split, page));
    return repeat(fill, try_page, page);
}

/* ---- the end ---- */

static CH_WAITS struct base_status try_finish(struct bak__table_fill *fill, struct tab_marking m,
                                              struct tab_mark mark, const struct qry_page *page)
{
    if (fill->unmarks && mark.table == fill->own.table && !*mark.text)
        return BASE_STATUS_OK;
    BASE_TRY(owner_check(fill, mark));
    BASE_TRY(bak__table_add_policy(m.env, fill->cell, fill->part, m.arena));
    fill->unmarks = true;
    return tab_mark_write(m, ch_bytes_of(fill->part->name), NULL, mark.version);
}

struct base_status bak__table_finish(struct bak__table_fill *fill)
{
    return repeat(fill, try_finish, NULL);
}
