/* results.c: see results.h. */
#include "results.h"

#include <stdlib.h>
#include <sys/param.h>

#include "build/backfill.h"
#include "build/foreign_keys.h"
#include "chassis/sim.h"
#include "declared.h"
#include "entity/rows.h"
#include "output.h"

enum {
    AHEAD_MAX = 300,
    /* With distinct_on, the walks jump over the rest of a group that has more ranks than this. */
    FOLLOWERS_MAX = 4,
    /* A query fetches at most so many further pages to learn that it has no further result. */
    LOOK_PAGES = 4,
};

/* ---- opening ---- */

/* Notes the indexes that the query lacks, whether it can do without them or not. */
static struct base_status plan_with(struct qry_results *r,
                                    const struct qry_definitions *definitions)
{
    struct base_arena *arena = r->request->arena;
    struct qry_index lacking;
    qry_missing_reset(r->missing, r->request);
    if (qry_plans_make_by_vector(r->query, definitions->indexes, definitions->count,
                                 r->read->timestamp, arena, &r->plans))
        return BASE_STATUS_OK;
    r->missing->declared = qry_declared_serve_vector(r->request, definitions, r->read->timestamp,
                                                     *r->query, r->missing);
    struct base_status status = qry_plans_make(r->query, definitions->indexes, definitions->count,
                                               r->read->timestamp, arena, &r->plans, &lacking);
    if (status.code != BASE_FAILED_PRECONDITION)
        return status;
    bool declared = r->missing->declared =
        qry_declared_serve(r->request, definitions, r->read->timestamp, r->query, r->missing);
    bool planned = qry_plans_make_in_memory(r->query, definitions->indexes, definitions->count,
                                            r->read->timestamp, arena, r->plans);
    if (!declared)
        qry_missing_note(r->missing, base_arena_memdup(arena, &lacking, sizeof(lacking)));
    for (size_t i = 0; planned && !declared && i < r->query->conjunction_count; i++)
        if (r->plans[i].sources)
            qry_missing_note(r->missing, &r->plans[i].sources->missing);
    r->missing->needed = !planned || !(declared || qry_missing_may_sort(r->request));
    if (r->missing->needed)
        return status;
    base_status_free(&status);
    return BASE_STATUS_OK;
}

/* Whether the definitions are those of the snapshot, which has this version. After a recovery, an
 * index's id may have ended although the version is the same (queryapi/ended_ids.h). */
static bool are_current(const struct qry_definitions *definitions, const struct qry_read *read,
                        uint64_t version)
{
    return definitions->version == version && read->ended_at <= definitions->read_at;
}

/* Which composite indexes are complete depends on the snapshot. So the timestamp is fixed first,
 * and the definitions' version at it is read. Then neither an index that came later is used nor, by
 * outdated definitions, one that is gone. */
static CH_WAITS struct base_status plan_composite(struct qry_results *r)
{
    struct qry_request *request = r->request;
    struct qry_definitions *definitions;
    uint64_t version;
    BASE_TRY(qry_read_version(request, r->read, &version));
    BASE_TRY(qry_catalog_get(request, &definitions));
    if (!are_current(definitions, r->read, version) && definitions->read_at < r->read->timestamp) {
        qry_definitions_drop(definitions);
        BASE_TRY(qry_catalog_reload(request, &definitions));
    }
    struct base_status status = plan_with(r, definitions);
    qry_definitions_drop(definitions);
    return status;
}

static struct base_status open_walks(struct qry_results *r, enum qry_use use, size_t page)
{
    struct qry_request *request = r->request;
    const struct qry_query *query = r->query;
    if (query->start_cursor.len > 0)
        BASE_TRY(qry_cursor_decode(query, query->start_cursor, request->arena, &r->start));
    if (query->end_cursor.len > 0)
        BASE_TRY(qry_cursor_decode(query, query->end_cursor, request->arena, &r->end));
    /* The walks take in the rank of a place that has a tail. The tails are cut later. */
    struct qry_cursor start = r->start, end = r->end;
    start.side = start.tail.len > 0 ? QRY_BEFORE : start.side;
    end.side = end.tail.len > 0 ? QRY_AFTER : end.side;
    r->parts = base_calloc(query->conjunction_count, sizeof(*r->parts));
    for (size_t i = 0; i < query->conjunction_count; i++) {
        qry_walk_open(&r->parts[i].walk, request, r->read, &r->plans[i], &start,
                      query->end_cursor.len > 0 ? &end : NULL, page);
        r->parts[i].walk.until = r->until;
        r->parts[i].codes = qry_code_reader_open(&r->parts[i].walk);
        if (r->plans[i].sources) {
            r->parts[i].sorter = BASE_NEW(request->arena, struct qry_sorter);
            qry_sorter_open(r->parts[i].sorter, &r->parts[i].walk, r->missing);
        }
    }
    if (use == QRY_USE_ENTITIES && query->conjunction_count == 1)
        r->parts[0].walk.mapping = qry_output_mapping(request, r->read, r->plans, r->wanted);
    return BASE_STATUS_OK;
}

/* Spares plan_composite's round trip: plans with the cached definitions, and reads their version
 * with the first page. Unless it is the cached one, the results are closed again. Definitions
 * that were read after the snapshot need no such check. */
static CH_WAITS struct base_status open_by_cache(struct qry_results *r, enum qry_use use,
                                                 size_t page)
{
    struct qry_query unplanned = *r->query;
    size_t rows_scanned = r->read->rows_scanned;
    struct qry_definitions *definitions;
    uint64_t version;
    BASE_TRY(qry_catalog_get(r->request, &definitions));
    struct base_status status = BASE_STATUS_OK;
    bool right = base_status_drop(plan_with(r, definitions)) == BASE_OK &&
                 base_status_drop(open_walks(r, use, page)) == BASE_OK;
    if (right && (r->read->timestamp == 0 || definitions->read_at < r->read->timestamp)) {
        status = r->parts->sorter
                     ? qry_candidates_read_version(&r->parts->sorter->candidates, &version)
                     : qry_walk_read_version(&r->parts->walk, &version);
        right = !base_failed(status) && are_current(definitions, r->read, version);
        if (status.code == BASE_DATA_LOSS) /* the index's id may be another index's by now */
            base_status_free(&status);
        ch_sim_probe(r->request->server->env,
                     right ? "queryapi cached plan confirmed" : "queryapi cached plan given up");
    }
    qry_definitions_drop(definitions);
    if (!right) {
        qry_results_close(r);
        qry_missing_reset(r->missing, r->request);
        *r->query = unplanned;
        r->read->rows_scanned = rows_scanned; /* Explain does not depend on the cache */
    }
    return status;
}

static CH_WAITS struct base_status await_backfills(struct qry_request *request,
                                                   struct qry_read *read, struct qry_query *query)
{
    bool stay_short = false;
    if (query->extras & QRY_FOREIGN_KEYS)
        BASE_TRY(qry_foreign_keys_stay_short(request, read, &stay_short));
    if (stay_short)
        BASE_TRY(qry_query_shorten_keys(&request->scope, request->arena, query));
    return qry_backfills_need(request, read, query->extras, query->name_space, query->kind);
}

struct base_status qry_results_open(struct qry_results *r, struct qry_request *request,
                                    struct qry_read *read, struct qry_missing *missing,
                                    struct qry_query *query, enum qry_use use, size_t page,
                                    size_t wanted, ch_time until)
{
    struct qry_index lacking;
    *r = (struct qry_results){ request,       read, missing, query, .wanted = MAX(wanted, 1),
                               .until = until };
    qry_missing_reset(missing, request);
    /* With distinct_on, the next rank depends on whether this one is a result. */
    r->ahead.most = query->distinct ? 1 : MIN(r->wanted, AHEAD_MAX);
    BASE_TRY(await_backfills(request, read, query));
    /* Built-in indexes answer in any snapshot, so a direct scan of one needs no definitions. */
    struct base_status status =
        qry_plans_make(query, NULL, 0, read->timestamp, request->arena, &r->plans, &lacking);
    if (status.code == BASE_FAILED_PRECONDITION ||
        (!base_failed(status) &&
         (query->vector.dimension > 0 || !qry_plans_are_direct(query, r->plans)))) {
        base_status_free(&status);
        if (use != QRY_USE_PLAN) {
            qry_declared_extend(request, query);
            BASE_TRY(open_by_cache(r, use, page));
        }
        if (r->parts)
            return BASE_STATUS_OK;
        status = plan_composite(r);
    }
    BASE_TRY(status);
    return open_walks(r, use, page);
}

void qry_results_close(struct qry_results *r)
{
    /* Only a database that has rows needs a backfill. */
    if (r->parts && r->read->rows_scanned > 0 &&
        (r->query->has_key_value || r->query->output == QRY_PROJECTION))
        qry_foreign_keys_offer(r->request);
    for (size_t i = 0; r->parts && i < r->query->conjunction_count; i++) {
        qry_walk_close(&r->parts[i].walk);
        if (r->parts[i].sorter)
            qry_sorter_close(r->parts[i].sorter);
        qry_code_reader_close(r->parts[i].codes);
        base_buf_free(&r->parts[i].rank);
    }
    free(r->parts);
    r->parts = NULL;
    base_buf_free(&r->rank);
    base_arena_free(&r->pending.arena);
    base_arena_free(&r->ahead.arena);
    base_arena_free(&r->ahead.entity_arena);
    base_buf_free(&r->ahead.tail);
}

/* ---- merging ---- */

/* Moves a part to its next result. */
static CH_WAITS struct base_status advance(struct qry_part *part)
{
    struct base_bytes suffix;
    bool found;
    if (part->ready || part->ended)
        return BASE_STATUS_OK;
    BASE_TRY(qry_walk_next(&part->walk, &suffix, &part->first, &found));
    part->ended = !found && !part->walk.paused;
    if (!found)
        return BASE_STATUS_OK;
    base_buf_clear(&part->rank);
    if (!qry_rank_of(part->walk.plan, suffix, &part->rank))
        return QRY_DAMAGED;
    part->ready = true;
    return BASE_STATUS_OK;
}

struct first_step {
    struct qry_part *part;
    struct base_status status;
};

static void first_step_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct first_step *step = arg;
    step->status = advance(step->part);
}

/* The first rows of many parts are fetched at once. One part goes ahead: its read fixes the
 * timestamp of all. */
static CH_WAITS struct base_status advance_together(struct qry_results *r)
{
    struct first_step steps[QRY_CONJUNCTIONS_MAX];
    struct ch_gather gather;
    size_t ahead = 0, count = r->query->conjunction_count;
    while (ahead < count && r->read->timestamp == 0)
        BASE_TRY(advance(&r->parts[ahead++]));
    ch_gather_init(&gather, "query parts");
    for (size_t i = ahead; i < count; i++) {
        steps[i] = (struct first_step){ &r->parts[i], BASE_STATUS_OK };
        ch_gather_add(&gather, first_step_main, &steps[i]);
    }
    ch_gather_wait(&gather);
    struct base_status status = BASE_STATUS_OK;
    for (size_t i = ahead; i < count; i++) {
        if (!base_failed(status))
            status = steps[i].status;
        else
            base_status_free(&steps[i].status);
    }
    return status;
}

static CH_WAITS struct base_status advance_all(struct qry_results *r)
{
    if (!r->any)
        BASE_TRY(advance_together(r));
    for (size_t i = 0; i < r->query->conjunction_count; i++)
        BASE_TRY(advance(&r->parts[i]));
    r->any = true;
    return BASE_STATUS_OK;
}

/* How far all parts have come. */
static struct qry_cursor merged_place(const struct qry_results *r)
{
    struct qry_cursor first = { 0 }, last = { QRY_AFTER, base_buf_bytes(&r->rank) };
    bool any = false;
    for (size_t i = 0; i < r->query->conjunction_count; i++) {
        const struct qry_part *part = &r->parts[i];
        struct qry_cursor place = { QRY_BEFORE, base_buf_bytes(&part->rank) };
        if (part->ended)
            continue;
        if (!part->ready) /* then it has paused, where it can name its place */
            BASE_ASSERT(qry_walk_place(&part->walk, r->request->arena, &place));
        if (!any || qry_cursor_compare(&place, &first) < 0)
            first = place;
        any = true;
    }
    if (last.rank.len > 0 && qry_cursor_compare(&last, &first) > 0)
        first = last; /* a part has paused right before it */
    first.rank = base_bytes_dup(r->request->arena, first.rank);
    return first;
}

/* Whether a part that has paused may yet find a result before the least one at hand. */
static bool must_pause(const struct qry_results *r)
{
    bool paused = false;
    for (size_t i = 0; i < r->query->conjunction_count; i++)
        paused = paused || r->parts[i].walk.paused;
    if (!paused)
        return false;
    struct qry_cursor first = merged_place(r);
    for (size_t i = 0; i < r->query->conjunction_count; i++)
        if (r->parts[i].ready && base_bytes_eq(base_buf_bytes(&r->parts[i].rank), first.rank) &&
            first.side == QRY_BEFORE)
            return false;
    return true;
}

/* Takes the least rank of all parts. */
static bool take_least(struct qry_results *r, enum qry_first *first)
{
    struct base_bytes least = BASE_BYTES_EMPTY;
    for (size_t i = 0; i < r->query->conjunction_count; i++) {
        struct base_bytes rank = base_buf_bytes(&r->parts[i].rank);
        if (r->parts[i].ready && (least.len == 0 || base_bytes_cmp(rank, least) < 0))
            least = rank;
    }
    base_buf_set(&r->rank, least);
    *first = QRY_MAYBE_FIRST;
    for (size_t i = 0; least.len > 0 && i < r->query->conjunction_count; i++) {
        struct qry_part *part = &r->parts[i];
        if (!part->ready || !base_bytes_eq(base_buf_bytes(&part->rank), base_buf_bytes(&r->rank)))
            continue;
        part->ready = false;
        r->last = part;
        *first = part->first == QRY_FIRST ? QRY_FIRST : *first;
    }
    return least.len > 0;
}

/* ---- distinct_on ---- */

/* The part of a rank that the distinct properties make up. */
static struct base_bytes group_of(const struct qry_query *q, struct base_bytes rank)
{
    struct base_buf plain = { 0 };
    struct base_bytes rest = rank;
    for (size_t i = 0; i < q->distinct_count; i++)
        BASE_ASSERT(qry_take_value(&rest, q->orders[i].descending, &plain));
    base_buf_free(&plain);
    return base_bytes(rank.data, rank.len - rest.len);
}

/* Leaves the group of the last result. */
static void skip_group(struct qry_results *r)
{
    struct qry_cursor place = { QRY_AFTER_GROUP, r->taken.rank };
    struct base_bytes group = group_of(r->query, place.rank);
    r->ahead.tails.end = 0;
    for (; !qry_pending_is_empty(&r->pending); r->pending.at++)
        if (!r->pending.items[r->pending.at].follows_in_group)
            return; /* the walks are in a later group already */
    for (size_t i = 0; i < r->query->conjunction_count; i++) {
        struct qry_part *part = &r->parts[i];
        if (part->ended ||
            (part->ready && !base_bytes_starts_with(base_buf_bytes(&part->rank), group)))
            continue; /* it is beyond the group already */
        part->ready = false;
        qry_walk_skip(&part->walk, &place);
        ch_sim_probe(r->request->server->env, "queryapi rest of a distinct value skipped");
    }
}

/* ---- ranks ---- */

/* Moves r->rank to the least one that the parts have. A single part needs no merge. */
static CH_WAITS struct base_status merge(struct qry_results *r, enum qry_first *first, bool *found)
{
    struct base_bytes suffix;
    if (r->query->conjunction_count != 1) {
        BASE_TRY(advance_all(r));
        r->paused = must_pause(r);
        *found = !r->paused && take_least(r, first);
        return BASE_STATUS_OK;
    }
    struct qry_part *part = r->last = r->parts;
    BASE_TRY(qry_walk_next(&part->walk, &suffix, first, found));
    r->paused = part->walk.paused;
    if (r->paused)
        return BASE_STATUS_OK;
    part->ended = !*found;
    r->rank.len = 0;
    return part->ended || qry_rank_of(part->walk.plan, suffix, &r->rank) ? BASE_STATUS_OK
                                                                         : QRY_DAMAGED;
}

/* The last rank that was merged, valid until the next merge. */
static struct qry_ranked merged(const struct qry_results *r, enum qry_first first)
{
    return (struct qry_ranked){ .rank = base_buf_bytes(&r->rank),
                                .plan = r->last->walk.plan,
                                .row_value = qry_walk_row_value(&r->last->walk),
                                .first = first };
}

/* Merges like `merge`, but makes a walk pause where it would fetch a page. Once one has paused, it
 * finds nothing, because each further merge would name that walk's place in the request's arena. */
static CH_WAITS struct base_status merge_fetched(struct qry_results *r, enum qry_first *first,
                                                 bool *found)
{
    struct qry_part *end = r->parts + r->query->conjunction_count;
    *found = false;
    for (struct qry_part *part = r->parts; part < end; part++)
        if (part->walk.paused)
            return BASE_STATUS_OK;
    for (struct qry_part *part = r->parts; part < end; part++)
        part->walk.until = ch_now(r->request->server->env);
    struct base_status status = merge(r, first, found);
    for (struct qry_part *part = r->parts; part < end; part++)
        part->walk.until = r->until;
    return status;
}

/* How many entities may be read beyond those that the results are sure to need. Without any, the
 * last wanted result would cost a request for each rank that is rejected before it. But a
 * read-write transaction conflicts with the writers of all that it reads. */
static size_t spare_reads(const struct qry_results *r)
{
    return qry_read_is_recorded(r->read) ? 0 : r->rejected;
}

/* Adds the ranks behind the only pending one. It searches only for ranks that the caller needs even
 * if all before them are results, and takes further ones from the pages at hand. With distinct_on,
 * the next rank that is needed depends on whether this one is a result. */
static CH_WAITS struct base_status add_pending(struct qry_results *r, size_t wanted)
{
    struct qry_pending *pending = &r->pending;
    bool distinct = r->query->distinct;
    size_t groups = 1, followers = 0, spare = spare_reads(r);
    while (pending->count < QRY_PENDING_MAX && groups < MIN(wanted, QRY_PENDING_MAX) + spare &&
           followers < FOLLOWERS_MAX + spare) {
        enum qry_first first;
        bool found;
        BASE_TRY(!distinct && groups < wanted ? merge(r, &first, &found)
                                              : merge_fetched(r, &first, &found));
        if (!found)
            break;
        struct qry_ranked next = merged(r, first);
        struct base_bytes before = pending->items[pending->count - 1].rank;
        next.follows_in_group =
            distinct && base_bytes_starts_with(next.rank, group_of(r->query, before));
        followers = next.follows_in_group ? followers + 1 : 0;
        groups += !next.follows_in_group;
        qry_pending_add(pending, next);
    }
    r->paused = false; /* if the time is up, it pauses again when these are taken */
    return BASE_STATUS_OK;
}

/* Moves r->taken to the next rank. The caller takes at most `wanted` ranks, with this one. */
static CH_WAITS struct base_status next_rank(struct qry_results *r, size_t wanted, bool *found)
{
    struct qry_pending *pending = &r->pending;
    for (r->rejected = 0;; r->rejected++) {
        if (qry_pending_is_empty(pending)) {
            enum qry_first first;
            BASE_TRY(merge(r, &first, found));
            r->taken = *found ? merged(r, first) : (struct qry_ranked){ 0 };
            if (!*found || first == QRY_FIRST)
                return BASE_STATUS_OK;
            qry_pending_add(pending, r->taken);
            BASE_TRY(add_pending(r, wanted));
        }
        if (pending->items[pending->at].first == QRY_MAYBE_FIRST)
            BASE_TRY(qry_pending_decide(pending, r->request, r->read, spare_reads(r),
                                        &r->entities_read));
        r->taken = pending->items[pending->at++];
        *found = r->taken.first == QRY_FIRST;
        if (*found)
            return BASE_STATUS_OK;
    }
}

/* ---- trailing orders ---- */

static CH_WAITS struct base_status merge_ahead(struct qry_results *r)
{
    struct qry_ahead *ahead = &r->ahead;
    base_arena_reset(&ahead->arena);
    ahead->ranks = BASE_NEW_ARRAY(&ahead->arena, struct base_bytes, ahead->most);
    ahead->stored = BASE_NEW_ARRAY(&ahead->arena, struct qry_stored, ahead->most);
    ahead->count = ahead->read = ahead->used = 0;
    for (bool found = true; found && ahead->count < ahead->most;) {
        BASE_TRY(next_rank(r, ahead->most - ahead->count, &found));
        if (found)
            ahead->ranks[ahead->count++] = base_bytes_dup(&ahead->arena, r->taken.rank);
    }
    r->paused = r->paused && ahead->count == 0; /* else it pauses again when these are used */
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status open_tails(struct qry_results *r)
{
    struct qry_ahead *ahead = &r->ahead;
    struct qry_request own = *r->request;
    qry_entity *entity;
    unsigned extras;
    own.arena = &ahead->entity_arena;
    if (ahead->used == ahead->read) {
        size_t got;
        base_arena_reset(own.arena);
        BASE_TRY(qry_output_read(&own, r->read, r->query, ahead->ranks + ahead->read,
                                 ahead->count - ahead->read, ahead->stored + ahead->read, &got));
        ahead->read += got;
        r->entities_read += got;
    }
    ch_yield_if_long();
    BASE_TRY(qry_stored_entity(&ahead->stored[ahead->used], own.arena, &entity));
    BASE_TRY(qry_extras_of_rows(&own, r->read, entity, &extras));
    return qry_tails_open(&ahead->tails, r->query, entity, extras, ahead->ranks[ahead->used++],
                          &r->start, &r->end, own.arena);
}

static CH_WAITS struct base_status next_tail(struct qry_results *r, bool *found)
{
    struct qry_ahead *ahead = &r->ahead;
    /* Behind a result of distinct_on, the place is no longer that of its rank. */
    bool may_pause = ahead->used > 0 && !r->query->distinct;
    for (; !(*found = qry_tails_next(&ahead->tails, &ahead->tail)); may_pause = true) {
        if (may_pause && r->until && ch_now(r->request->server->env) >= r->until) {
            r->paused = ahead->paused = true;
            return BASE_STATUS_OK;
        }
        if (ahead->used == ahead->count)
            BASE_TRY(merge_ahead(r));
        if (ahead->count == 0)
            return BASE_STATUS_OK;
        BASE_TRY(open_tails(r));
    }
    return BASE_STATUS_OK;
}

/* ---- results ---- */

static struct base_bytes last_rank(const struct qry_results *r)
{
    return r->ahead.used > 0 ? r->ahead.ranks[r->ahead.used - 1] : r->taken.rank;
}

struct base_status qry_results_next(struct qry_results *r, struct base_bytes *rank, bool *found)
{
    if (r->query->distinct && r->taken.rank.len > 0)
        skip_group(r);
    BASE_TRY(r->query->trailing_count > 0 ? next_tail(r, found) : next_rank(r, r->wanted, found));
    r->wanted -= *found && r->wanted > 1;
    *rank = last_rank(r);
    return BASE_STATUS_OK;
}

struct qry_walk *qry_results_countable(struct qry_results *r)
{
    const struct qry_query *q = r->query;
    bool plain = q->conjunction_count == 1 && !q->distinct && q->trailing_count == 0;
    return plain && qry_walk_is_countable(&r->parts[0].walk) ? &r->parts[0].walk : NULL;
}

struct qry_cursor qry_results_after(const struct qry_results *r, struct base_arena *arena)
{
    return (struct qry_cursor){ r->query->distinct ? QRY_AFTER_GROUP : QRY_AFTER,
                                base_bytes_dup(arena, last_rank(r)),
                                base_bytes_dup(arena, base_buf_bytes(&r->ahead.tail)),
                                r->ahead.tails.at < r->ahead.tails.count };
}

struct qry_cursor qry_results_place(const struct qry_results *r)
{
    if (r->ahead.paused)
        return (struct qry_cursor){ QRY_AFTER, base_bytes_dup(r->request->arena, last_rank(r)) };
    struct qry_cursor place = merged_place(r);
    bool before_start = r->start.tail.len > 0 && place.side == QRY_BEFORE &&
                        base_bytes_eq(place.rank, r->start.rank);
    return before_start ? r->start : place;
}

bool qry_results_at_end(const struct qry_results *r)
{
    const struct qry_ahead *ahead = &r->ahead;
    bool end = !r->paused && qry_pending_is_empty(&r->pending) && ahead->used == ahead->count &&
               ahead->tails.at >= ahead->tails.end;
    for (size_t i = 0; end && i < r->query->conjunction_count; i++)
        end = r->parts[i].ended || (!r->parts[i].ready && qry_walk_at_end(&r->parts[i].walk));
    return end;
}

/* Whether the entities that have been read prove that the merged ranks have no further tail. */
static CH_WAITS bool are_tails_used(struct qry_results *r)
{
    struct qry_ahead *ahead = &r->ahead;
    while (ahead->tails.at >= ahead->tails.end && ahead->used < ahead->read)
        if (base_status_drop(open_tails(r)) != BASE_OK)
            return false;
    return ahead->tails.at >= ahead->tails.end && ahead->used == ahead->count;
}

/* A failure is left to the query that asks for the next result. */
static CH_WAITS bool look_for_end(struct qry_part *part, size_t *pages)
{
    struct qry_walk *walk = &part->walk;
    size_t rows = walk->rows;
    if (part->ended || qry_walk_at_end(walk))
        return true;
    walk->look_pages = pages;
    walk->mapping = NULL;
    bool failed = base_status_drop(advance(part)) != BASE_OK;
    walk->look_pages = NULL;
    walk->rows = rows;
    return !failed && part->ended;
}

/* The parts need no merge, because any rank that is not known to be rejected may be a result. A
 * read-write transaction looks only at the rows that it has recorded already. To look further
 * without recording would give it an answer that its commit does not validate. */
bool qry_results_look_for_end(struct qry_results *r)
{
    size_t pages = qry_read_is_recorded(r->read) ? 0 : LOOK_PAGES;
    if (qry_results_at_end(r))
        return true;
    if (r->query->distinct && r->taken.rank.len > 0)
        skip_group(r);
    bool end = are_tails_used(r);
    for (size_t i = r->pending.at; end && i < r->pending.count; i++)
        end = r->pending.items[i].first == QRY_NOT_FIRST;
    for (size_t i = 0; end && i < r->query->conjunction_count; i++)
        end = !r->parts[i].ready;
    for (size_t i = 0; end && i < r->query->conjunction_count; i++)
        end = look_for_end(&r->parts[i], &pages);
    if (end)
        ch_sim_probe(r->request->server->env, "queryapi end found by looking ahead");
    return end;
}

size_t qry_results_rows(const struct qry_results *r)
{
    size_t rows = 0;
    for (size_t i = 0; r->parts && i < r->query->conjunction_count; i++)
        rows += r->parts[i].sorter ? 0 : r->parts[i].walk.rows;
    return rows;
}
