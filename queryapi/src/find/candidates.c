/* candidates.c: see candidates.h. */
#include "candidates.h"

#include <stdlib.h>
#include <sys/param.h>

#include "chassis/sim.h"
#include "entity/rows.h"
#include "output.h"

enum {
    PAGE_ROWS = 500,
    PORTION_MIN = 32,
    /* A join or an array makes a source read more index rows than it finds entities. */
    ROWS_AN_ENTITY = 10,
};

/* ---- one source ---- */

static void open_source(struct qry_candidates *c, struct qry_source *source, struct qry_plan *plan,
                        size_t page)
{
    static const struct qry_cursor begin = { QRY_AT_BEGIN };
    qry_walk_open(&source->walk, c->request, c->read, plan, &begin, NULL,
                  qry_page_rows(c->request->server, page));
}

static CH_WAITS void close_source(struct qry_candidates *c, struct qry_source *source)
{
    if (!source->walk.plan)
        return;
    c->missing->rows_read += source->walk.rows;
    qry_walk_close(&source->walk);
    base_arena_free(&source->arena);
    base_status_drop(qry_missing_hold(c->missing, &source->held, 0));
    *source = (struct qry_source){ 0 };
}

static size_t rows_max(const struct qry_candidates *c)
{
    return (size_t)MAX(c->request->server->config->unindexed_entities, 1) * ROWS_AN_ENTITY;
}

/* Moves c->rank to the source's next row. *found false: it has ended or paused. */
static CH_WAITS struct base_status step(struct qry_candidates *c, struct qry_source *source,
                                        bool *found)
{
    struct base_bytes suffix;
    enum qry_first first;
    BASE_TRY(qry_walk_next(&source->walk, &suffix, &first, found));
    source->ended = !*found && !source->walk.paused;
    base_buf_clear(&c->rank);
    return !*found || qry_rank_of(source->walk.plan, suffix, &c->rank) ? BASE_STATUS_OK
                                                                       : QRY_DAMAGED;
}

/* Adds the entity at c->rank. */
static struct base_status add_path(struct qry_candidates *c, struct qry_source *source)
{
    struct base_bytes rank = base_bytes_dup(&source->arena, base_buf_bytes(&c->rank));
    BASE_GROW(&source->arena, source->paths, source->count);
    if (!qry_rank_take(source->walk.plan->query, rank, &source->arena, NULL,
                       &source->paths[source->count++]))
        return QRY_DAMAGED;
    return qry_missing_hold(c->missing, &source->held, source->arena.bytes);
}

static struct base_status take_paths(struct qry_candidates *c, struct qry_source *source,
                                     struct qry_portion *portion)
{
    struct base_bytes *paths = source->paths;
    if (source->count > 1)
        qsort(paths, source->count, sizeof(*paths), base_bytes_order);
    for (size_t i = 0; i < source->count; i++)
        if (portion->count == 0 || !base_bytes_eq(paths[portion->count - 1], paths[i]))
            paths[portion->count++] = paths[i];
    portion->paths = paths;
    c->plan->sources->chosen = source->walk.plan;
    return qry_missing_take_entities(c->missing, portion->count);
}

/* ---- the source that ends first ---- */

static CH_WAITS struct base_status take_turn(struct qry_candidates *c, struct qry_source *source)
{
    bool found = true;
    source->walk.fetched_max += source->walk.page;
    while (found && source->count <= qry_missing_entities_left(c->missing)) {
        BASE_TRY(step(c, source, &found));
        if (found)
            BASE_TRY(add_path(c, source));
    }
    if (!source->ended && (found || source->walk.fetched >= rows_max(c)))
        close_source(c, source);
    return BASE_STATUS_OK;
}

/* Closes all other sources. *best is NULL if each finds too much. */
static CH_WAITS struct base_status find_best(struct qry_candidates *c, struct qry_source **best)
{
    struct qry_source *end = c->sources + c->plan->sources->count;
    *best = NULL;
    for (bool any = true; any && !*best;) {
        any = false;
        for (struct qry_source *source = c->sources; source < end && !*best; source++) {
            if (!source->walk.plan)
                continue;
            BASE_TRY(take_turn(c, source));
            any = true;
            *best = source->ended ? source : NULL;
        }
    }
    for (struct qry_source *source = c->sources; source < end; source++)
        if (source != *best)
            close_source(c, source);
    return BASE_STATUS_OK;
}

/* ---- the ordered source ---- */

/* The first sort value of a suffix or of the ordered source's rank; or all, if it is cut off. */
static struct base_bytes first_value(const struct qry_candidates *c, struct base_bytes bytes)
{
    struct base_bytes rest = bytes;
    if (qry_skip_value(&rest, c->plan->sources->ordered->query->orders[0].descending))
        bytes.len -= rest.len;
    return bytes;
}

static CH_WAITS struct base_status begin_ordered(struct qry_candidates *c, struct base_bytes from)
{
    const struct qry_query *q = c->plan->query;
    struct qry_plan *plan = c->plan->sources->ordered;
    bool found;
    ch_sim_probe(c->request->server->env, "queryapi sorted incrementally");
    if (from.len > 0)
        qry_plan_begin_at(plan, first_value(c, from), c->request->arena);
    c->portion = MIN((size_t)q->limit + (size_t)q->offset + PORTION_MIN, PAGE_ROWS);
    open_source(c, &c->ordered, plan, c->portion);
    c->portion = c->ordered.walk.page;
    c->ordered.walk.fetched_max = rows_max(c);
    return step(c, &c->ordered, &found);
}

/* A portion ends between two values. c->rank is the first row of the next one. */
static CH_WAITS struct base_status next_ordered(struct qry_candidates *c,
                                                struct qry_portion *portion)
{
    struct qry_source *source = &c->ordered;
    size_t left = qry_missing_entities_left(c->missing);
    struct base_bytes last = BASE_BYTES_EMPTY;
    base_arena_reset(&source->arena);
    source->paths = NULL;
    source->count = 0;
    for (bool found; !source->ended;) {
        if (source->walk.paused || source->count > left)
            return qry_missing_take_entities(c->missing, SIZE_MAX);
        struct base_bytes value = first_value(c, base_buf_bytes(&c->rank));
        if (!base_bytes_eq(value, last)) {
            if (source->count > 0 && source->count >= MIN(c->portion, left / 2))
                break;
            last = base_bytes_dup(&source->arena, value);
        }
        BASE_TRY(add_path(c, source));
        BASE_TRY(step(c, source, &found));
    }
    c->portion = MIN(c->portion * 2, PAGE_ROWS);
    portion->last_value = source->ended ? BASE_BYTES_EMPTY : last;
    return take_paths(c, source, portion);
}

/* ---- all sources ---- */

void qry_candidates_open(struct qry_candidates *c, struct qry_request *request,
                         struct qry_read *read, struct qry_missing *missing,
                         const struct qry_plan *plan)
{
    const struct qry_sources *sources = plan->sources;
    *c = (struct qry_candidates){ request, read, missing, plan };
    for (size_t i = 0; i < sources->count; i++)
        open_source(c, &c->sources[i], sources->plans[i], PAGE_ROWS);
    if (sources->count == 1 && plan->query->conjunction_count == 1)
        c->sources[0].walk.mapping =
            qry_output_mapping(request, read, sources->plans[0], c->sources[0].walk.page);
}

void qry_candidates_close(struct qry_candidates *c)
{
    for (size_t i = 0; i < QRY_SOURCES_MAX; i++)
        close_source(c, &c->sources[i]);
    close_source(c, &c->ordered);
    base_buf_free(&c->rank);
}

struct base_status qry_candidates_read_version(struct qry_candidates *c, uint64_t *version)
{
    return c->sources[0].walk.plan ? qry_walk_read_version(&c->sources[0].walk, version)
                                   : qry_read_version(c->request, c->read, version);
}

struct base_status qry_candidates_next(struct qry_candidates *c, struct base_bytes from,
                                       struct qry_portion *portion)
{
    struct qry_source *best;
    *portion = (struct qry_portion){ 0 };
    if (c->portion > 0)
        return next_ordered(c, portion);
    BASE_TRY(find_best(c, &best));
    if (best)
        return take_paths(c, best, portion);
    if (!c->plan->sources->ordered)
        return qry_missing_take_entities(c->missing, SIZE_MAX);
    BASE_TRY(begin_ordered(c, from));
    return next_ordered(c, portion);
}
