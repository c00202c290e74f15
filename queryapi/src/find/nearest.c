/* nearest.c: see nearest.h. Candidates pass in portions, and only the nearest so far are kept.
 *
 * With a vector index, each candidate has a bound on its distance (index/vector_code.h). A portion
 * is read in the order of those bounds, until the rest cannot be among the nearest. Only distances
 * of entities rule a candidate out, so the index never changes the answer. Among equal distances
 * the query's order decides, with an index and without. */
#include "nearest.h"

#include <math.h>
#include <sys/param.h>

#include "chassis/sim.h"
#include "output.h"
#include "results.h"
#include "vector.h"

enum { RESULTS_BYTES_MAX = 64 << 20 }; /* there is no cursor, so all are in one reply */
enum { LIMIT_MAX = 1000, SPARE_DIVISOR = 10 };
enum {
    READ_MAX = 300, /* entities of one step */
    READ_MIN = 16,  /* They cost about as much as the round trip. */
    READ_GROWTH = 4,
    PORTION_BYTES = 2 << 20, /* of candidates with bounds */
};

typedef Google__Datastore__V1__FindNearest find_nearest;

struct candidate {
    double cost; /* of its distance, or the least that it can have */
    struct base_bytes rank;
};
struct nearest {
    double cost;
    uint64_t version;
    struct base_buf rank;
    struct base_buf row; /* the entity as it is returned, in the form of stored.h */
};
struct search {
    struct qry_request *request;
    struct qry_read *read;
    struct qry_query *query;
    const find_nearest *in;
    const qry_mask *mask;
    struct qry_path vector, distance; /* properties; the second may be empty */
    double *wanted, *numbers;         /* the query's vector, and room for an entity's */
    size_t dimensions;
    struct qry_vector_probe probe;
    bool by_index;
    struct nearest *best; /* the nearest first */
    size_t count, limit, bytes;
    size_t entities_read;
};

/* ---- the nearest so far ---- */

static bool is_before(struct candidate a, struct candidate b)
{
    return a.cost < b.cost || (a.cost == b.cost && base_bytes_cmp(a.rank, b.rank) < 0);
}

static struct candidate best_at(const struct search *s, size_t at)
{
    return (struct candidate){ .cost = s->best[at].cost,
                               .rank = base_buf_bytes(&s->best[at].rank) };
}

static bool is_among_best(const struct search *s, struct candidate candidate)
{
    const Google__Protobuf__DoubleValue *threshold = s->in->distance_threshold;
    if (isnan(candidate.cost) ||
        (threshold && qry_vector_cost(s->in->distance_measure, threshold->value) < candidate.cost))
        return false;
    return s->count < s->limit || is_before(candidate, best_at(s, s->limit - 1));
}

/* Returns the place of the same entity among the nearest, or else the place that a further one
 * takes. A vector index finds an entity once for each value of an array that orders the query. */
static size_t place_for(const struct search *s, struct candidate candidate,
                        struct base_arena *arena)
{
    struct base_bytes path, other;
    if (!s->by_index || s->query->order_count == 0)
        return MIN(s->count, s->limit - 1);
    BASE_ASSERT(qry_rank_take(s->query, candidate.rank, arena, nullptr, &path));
    for (size_t i = 0; i < s->count; i++) {
        if (s->best[i].cost != candidate.cost)
            continue;
        BASE_ASSERT(qry_rank_take(s->query, best_at(s, i).rank, arena, nullptr, &other));
        if (base_bytes_eq(path, other))
            return i;
    }
    return MIN(s->count, s->limit - 1);
}

static void keep(struct search *s, struct candidate candidate, uint64_t version,
                 struct base_bytes row, struct base_arena *arena)
{
    size_t at = place_for(s, candidate, arena);
    if (at < s->count && !is_before(candidate, best_at(s, at)))
        return;
    struct nearest kept = s->best[at];
    s->count += at == s->count;
    s->bytes += row.len - kept.row.len;
    base_buf_free(&kept.row);
    base_buf_put_bytes(&kept.row, row);
    base_buf_set(&kept.rank, candidate.rank);
    kept.cost = candidate.cost;
    kept.version = version;
    for (; at > 0 && is_before(candidate, best_at(s, at - 1)); at--)
        s->best[at] = s->best[at - 1];
    s->best[at] = kept;
}

/* ---- entities ---- */

/* Puts the entity's vector into s->numbers, mostly without decoding the entity. */
static struct base_status take_numbers(struct search *s, const struct qry_stored *stored,
                                       struct base_arena *arena, bool *has_vector)
{
    qry_entity *entity;
    enum qry_peek peek = qry_vector_peek(stored->entity, &s->vector, s->numbers, s->dimensions);
    *has_vector = peek == QRY_PEEK_FOUND;
    if (peek != QRY_PEEK_UNSURE)
        return BASE_STATUS_OK;
    BASE_TRY(qry_stored_entity(stored, arena, &entity));
    *has_vector = qry_vector_of(qry_path_get(&s->vector, entity), s->numbers, s->dimensions);
    return BASE_STATUS_OK;
}

/* Makes the row of the entity as it is returned. */
static struct base_status result_row(const struct search *s, const struct qry_stored *stored,
                                     double distance, struct base_arena *arena,
                                     struct base_bytes *row)
{
    qry_entity *entity;
    *row = stored->row;
    if (!s->mask && s->distance.count == 0)
        return BASE_STATUS_OK;
    BASE_TRY(qry_stored_entity(stored, arena, &entity));
    if (s->mask)
        BASE_TRY(qry_mask_select(s->mask, entity, arena, &entity));
    if (s->distance.count > 0) {
        qry_value *shown = qry_value_new(arena, VALUE(DOUBLE_VALUE));
        shown->double_value = distance;
        struct qry_growth growth = { .arena = arena };
        qry_path_set(&s->distance, entity, shown, &growth);
        qry_growth_end(&growth);
    }
    *row = qry_stored_encode(stored->created, entity, arena);
    return BASE_STATUS_OK;
}

static struct base_status consider(struct search *s, const struct qry_stored *stored,
                                   struct base_bytes rank, struct base_arena *arena)
{
    qry_measure measure = s->in->distance_measure;
    struct base_bytes row;
    bool has_vector;
    BASE_TRY(take_numbers(s, stored, arena, &has_vector));
    if (!has_vector)
        return BASE_STATUS_OK;
    double distance = qry_vector_distance(measure, s->numbers, s->wanted, s->dimensions);
    const struct candidate candidate = { .cost = qry_vector_cost(measure, distance), .rank = rank };
    if (!is_among_best(s, candidate))
        return BASE_STATUS_OK;
    BASE_TRY(result_row(s, stored, distance, arena, &row));
    keep(s, candidate, stored->version, row, arena);
    if (s->bytes > RESULTS_BYTES_MAX)
        return BAD("The results of find_nearest have more than %d MiB: lower its limit, or use a "
                   "property mask.",
                   RESULTS_BYTES_MAX >> 20);
    return qry_memory_count(s->request, s->bytes);
}

/* Reads and considers the entities at these ranks. */
static CH_WAITS struct base_status consider_all(struct search *s, const struct base_bytes *ranks,
                                                size_t count)
{
    struct base_arena arena = { 0 }; /* of one read */
    struct qry_request request = *s->request;
    struct base_status status = BASE_STATUS_OK;
    request.arena = &arena;
    for (size_t from = 0, got = 0; from < count && !base_failed(status); from += got) {
        base_arena_reset(&arena);
        struct qry_stored *stored = BASE_NEW_ARRAY(&arena, struct qry_stored, count - from);
        status =
            qry_output_read(&request, s->read, s->query, ranks + from, count - from, stored, &got);
        for (size_t i = 0; i < got && !base_failed(status); i++)
            status = consider(s, &stored[i], ranks[from + i], &arena);
    }
    s->entities_read += count;
    base_arena_free(&arena);
    return status;
}

/* ---- portions ---- */

struct portion {
    struct base_arena arena; /* of the ranks */
    struct candidate *all;   /* While they are read, they are a heap with the first on top. */
    size_t count, cap, bytes;
};

static void sift_down(struct portion *p, size_t at)
{
    struct candidate moved = p->all[at];
    for (size_t child; (child = 2 * at + 1) < p->count; at = child) {
        child += child + 1 < p->count && is_before(p->all[child + 1], p->all[child]);
        if (!is_before(p->all[child], moved))
            break;
        p->all[at] = p->all[child];
    }
    p->all[at] = moved;
}

static struct base_status out_of_time()
{
    return base_status_make(BASE_DEADLINE_EXCEEDED,
                            "find_nearest had not seen all entities when its time was nearly up: "
                            "let filters choose fewer, or give it a vector index");
}

/* The first steps are small, because their distances rule out most of the other candidates. */
static CH_WAITS struct base_status read_portion(struct search *s, struct portion *p, ch_time until)
{
    struct ch_env *env = s->request->server->env;
    struct base_bytes *ranks = BASE_NEW_ARRAY(&p->arena, struct base_bytes, READ_MAX);
    size_t least = ch_sim_threshold(env, "queryapi entities of a search's step", 1, READ_MIN);
    size_t step = s->by_index ? MIN(MAX(s->limit - s->count, least), READ_MAX) : READ_MAX;
    for (size_t i = p->count / 2; i > 0; i--)
        sift_down(p, i - 1);
    for (;; step = MIN(step * READ_GROWTH, READ_MAX)) {
        size_t count = 0;
        while (count < step && p->count > 0 && is_among_best(s, p->all[0])) {
            ranks[count++] = p->all[0].rank;
            p->all[0] = p->all[--p->count];
            sift_down(p, 0);
        }
        if (count == 0)
            break;
        if (ch_now(env) >= until)
            return out_of_time();
        BASE_TRY(consider_all(s, ranks, count));
    }
    if (s->by_index && p->count > 0)
        ch_sim_probe(env, "queryapi entities ruled out by their codes");
    return BASE_STATUS_OK;
}

/* *found false: the query has no further candidate. */
static CH_WAITS struct base_status fill_portion(struct search *s, struct qry_results *results,
                                                struct portion *p, bool *found)
{
    size_t bytes_max = ch_sim_threshold(s->request->server->env,
                                        "queryapi bytes of a search's portion", 512, PORTION_BYTES);
    base_arena_reset(&p->arena);
    p->count = p->bytes = 0;
    while (s->by_index ? p->bytes < bytes_max : p->count < READ_MAX) {
        struct candidate next = { .cost = -INFINITY };
        BASE_TRY(qry_results_next(results, &next.rank, found));
        if (!*found)
            return results->paused ? out_of_time() : BASE_STATUS_OK;
        if (s->by_index)
            next.cost = qry_vector_least_cost(&s->probe, results->taken.row_value);
        if (!is_among_best(s, next))
            continue;
        next.rank = base_bytes_dup(&p->arena, next.rank);
        BASE_RESERVE(p->all, p->cap, p->count + 1);
        p->all[p->count++] = next;
        p->bytes += sizeof(next) + next.rank.len;
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status search(struct search *s, struct qry_results *results)
{
    struct portion portion = { 0 };
    struct base_status status = BASE_STATUS_OK;
    s->by_index = s->query->conjunction_count > 0 && results->plans->by_vector;
    for (bool found = true; found && !base_failed(status);) {
        status = fill_portion(s, results, &portion, &found);
        if (!base_failed(status))
            status = read_portion(s, &portion, results->until);
    }
    base_arena_free(&portion.arena);
    free(portion.all);
    return status;
}

/* ---- the query ---- */

static struct base_status check(struct search *s)
{
    const find_nearest *in = s->in;
    const qry_value *vector = in->query_vector;
    if (!in->vector_property || in->vector_property->name.len == 0)
        return BAD("find_nearest needs a vector_property.");
    if (!vector || vector->value_type_case != VALUE(ARRAY_VALUE) ||
        vector->array_value->n_values == 0 || vector->array_value->n_values > QRY_DIMENSIONS_MAX)
        return BAD("find_nearest needs a query_vector of 1 to %d numbers.", QRY_DIMENSIONS_MAX);
    if (in->distance_measure == QRY_MEASURE(DISTANCE_MEASURE_UNSPECIFIED))
        return BAD("find_nearest needs a distance_measure.");
    if (!in->limit || in->limit->value < 1 || in->limit->value > LIMIT_MAX)
        return BAD("find_nearest needs a limit of 1 to %d.", LIMIT_MAX);
    if (s->query->output != QRY_ENTITIES || s->query->distinct || s->query->offset > 0 ||
        s->query->limit >= 0 || s->query->start_cursor.len > 0 || s->query->end_cursor.len > 0)
        return BAD("find_nearest cannot be used with a projection, distinct_on, an offset, a limit "
                   "of the query or cursors.");
    s->dimensions = vector->array_value->n_values;
    s->limit = (size_t)in->limit->value;
    s->wanted = BASE_NEW_ARRAY(s->request->arena, double, s->dimensions);
    s->numbers = BASE_NEW_ARRAY(s->request->arena, double, s->dimensions);
    s->best = BASE_NEW_ARRAY(s->request->arena, struct nearest, s->limit);
    if (!qry_vector_of(vector, s->wanted, s->dimensions))
        return BAD("query_vector must hold numbers only.");
    BASE_TRY(qry_path_parse(ch_bytes_of(in->vector_property->name), s->request->arena, &s->vector));
    if (qry_vector_probe_make(in->distance_measure, s->wanted, s->dimensions, s->request->arena,
                              &s->probe))
        s->query->vector =
            (struct qry_vector_property){ .name = ch_bytes_of(in->vector_property->name),
                                          .dimension = s->dimensions };
    if (in->distance_result_property.len > 0)
        BASE_TRY(qry_path_parse(ch_bytes_of(in->distance_result_property), s->request->arena,
                                &s->distance));
    return BASE_STATUS_OK;
}

struct base_status qry_run_nearest(struct qry_request *request, struct qry_read *read,
                                   struct qry_query *query, const find_nearest *nearest,
                                   const qry_mask *mask, struct qry_explained *explained,
                                   qry_batch *batch)
{
    struct search s = {
        .request = request, .read = read, .query = query, .in = nearest, .mask = mask
    };
    struct qry_results results;
    ch_time left = request->deadline - ch_now(request->server->env);
    BASE_TRY(check(&s));
    struct base_status status =
        qry_results_open(&results, request, read, &explained->missing, query, QRY_USE_RANKS, 0,
                         SIZE_MAX, request->deadline - left / SPARE_DIVISOR);
    if (!base_failed(status))
        status = search(&s, &results);
    qry_explain_close(explained, &results);
    explained->entities_read = s.by_index ? s.entities_read : explained->rows_read;
    explained->rows_read = s.by_index ? explained->rows_read : 0;
    batch->entity_results = BASE_NEW_ARRAY(request->arena, qry_result *, s.count + 1);
    for (size_t i = 0; i < s.count; i++) {
        struct txn_value row = { true, base_buf_keep(request->arena, &s.best[i].row),
                                 s.best[i].version };
        struct qry_stored stored;
        base_buf_free(&s.best[i].rank);
        if (!base_failed(status))
            status = qry_stored_decode(&row, &stored);
        if (!base_failed(status))
            status = qry_result_full(&stored, NULL, request->arena,
                                     &batch->entity_results[batch->n_entity_results++]);
    }
    qry_memory_release(request);
    batch->more_results = MORE(NO_MORE_RESULTS);
    return status;
}
