/* nearest.c: see nearest.h. Candidates pass in portions, and only the nearest so far are kept. */
#include "nearest.h"

#include <math.h>

#include "output.h"
#include "results.h"
#include "vector.h"

#define MEASURE(name) GOOGLE__DATASTORE__V1__FIND_NEAREST__DISTANCE_MEASURE__##name

enum { RESULTS_BYTES_MAX = 64 << 20 }; /* there is no cursor, so all are in one reply */
enum { DIMENSIONS_MAX = 2048, LIMIT_MAX = 1000, PORTION = 300, SPARE_DIVISOR = 10 };

typedef Google__Datastore__V1__FindNearest find_nearest;

struct candidate {
    double distance;
    uint64_t version;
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
    struct candidate *best; /* the nearest first */
    size_t count, limit, bytes;
};

/* ---- vectors ---- */

static double distance_of(const struct search *s, const double *vector)
{
    double dot = 0, squares = 0, own = 0, wanted = 0;
    for (size_t i = 0; i < s->dimensions; i++) {
        double difference = vector[i] - s->wanted[i];
        squares += difference * difference;
        dot += vector[i] * s->wanted[i];
        own += vector[i] * vector[i];
        wanted += s->wanted[i] * s->wanted[i];
    }
    if (s->in->distance_measure == MEASURE(EUCLIDEAN))
        return sqrt(squares);
    if (s->in->distance_measure == MEASURE(DOT_PRODUCT))
        return dot;
    return 1 - dot / sqrt(own * wanted); /* NaN for a vector without direction */
}

/* With DOT_PRODUCT the greater is the nearer. */
static bool is_nearer(const struct search *s, double a, double b)
{
    return s->in->distance_measure == MEASURE(DOT_PRODUCT) ? a > b : a < b;
}

/* ---- candidates ---- */

static void keep(struct search *s, struct candidate candidate)
{
    size_t at = s->count < s->limit ? s->count++ : s->limit - 1;
    s->bytes += candidate.row.len - s->best[at].row.len;
    base_buf_free(&s->best[at].row);
    while (at > 0 && is_nearer(s, candidate.distance, s->best[at - 1].distance)) {
        s->best[at] = s->best[at - 1];
        at--;
    }
    s->best[at] = candidate;
}

static bool is_among_best(const struct search *s, double distance)
{
    const Google__Protobuf__DoubleValue *threshold = s->in->distance_threshold;
    return !isnan(distance) && !(threshold && is_nearer(s, threshold->value, distance)) &&
           (s->count < s->limit || is_nearer(s, distance, s->best[s->limit - 1].distance));
}

/* Rules most entities out without decoding them. */
static bool may_win(const struct search *s, const struct qry_stored *stored)
{
    enum qry_peek peek = qry_vector_peek(stored->entity, &s->vector, s->numbers, s->dimensions);
    return peek == QRY_PEEK_UNSURE ||
           (peek == QRY_PEEK_FOUND && is_among_best(s, distance_of(s, s->numbers)));
}

static struct base_status consider(struct search *s, const struct qry_stored *stored,
                                   struct base_arena *arena)
{
    qry_entity *entity;
    if (!may_win(s, stored))
        return BASE_STATUS_OK;
    BASE_TRY(qry_stored_entity(stored, arena, &entity));
    if (!qry_vector_of(qry_path_get(&s->vector, entity), s->numbers, s->dimensions))
        return BASE_STATUS_OK;
    double distance = distance_of(s, s->numbers);
    if (!is_among_best(s, distance))
        return BASE_STATUS_OK;
    if (s->mask)
        BASE_TRY(qry_mask_select(s->mask, entity, arena, &entity));
    if (s->distance.count > 0) {
        qry_value *shown = qry_value_new(arena, VALUE(DOUBLE_VALUE));
        shown->double_value = distance;
        struct qry_growth growth = { .arena = arena };
        qry_path_set(&s->distance, entity, shown, &growth);
        qry_growth_end(&growth);
    }
    struct candidate candidate = { distance, stored->version };
    base_buf_put_bytes(&candidate.row, qry_stored_encode(stored->created, entity, arena));
    keep(s, candidate);
    if (s->bytes > RESULTS_BYTES_MAX)
        return BAD("The results of find_nearest have more than %d MiB: lower its limit, or use a "
                   "property mask.",
                   RESULTS_BYTES_MAX >> 20);
    return qry_memory_count(s->request, s->bytes);
}

/* Reads and considers the entities at these ranks. */
static CH_WAITS struct base_status consider_all(struct search *s, const struct base_bytes *ranks,
                                                size_t count, struct base_arena *portion)
{
    struct base_arena arena = { 0 }; /* of one read */
    struct qry_request request = *s->request;
    struct qry_stored *stored = BASE_NEW_ARRAY(portion, struct qry_stored, count);
    struct base_status status = BASE_STATUS_OK;
    request.arena = &arena;
    for (size_t from = 0, got = 0; from < count && !base_failed(status); from += got) {
        base_arena_reset(&arena);
        status =
            qry_output_read(&request, s->read, s->query, ranks + from, count - from, stored, &got);
        for (size_t i = 0; i < got && !base_failed(status); i++)
            status = consider(s, &stored[i], &arena);
    }
    base_arena_free(&arena);
    return status;
}

static CH_WAITS struct base_status search(struct search *s, struct qry_results *results)
{
    struct base_arena portion = { 0 };
    struct base_status status = BASE_STATUS_OK;
    bool found = true;
    while (!base_failed(status) && found) {
        struct base_bytes *ranks = BASE_NEW_ARRAY(&portion, struct base_bytes, PORTION);
        size_t count = 0;
        while (count < PORTION && found && !base_failed(status)) {
            struct base_bytes rank;
            status = qry_results_next(results, &rank, &found);
            if (!base_failed(status) && found)
                ranks[count++] = base_bytes_dup(&portion, rank);
        }
        if (!base_failed(status) && results->paused)
            status = base_status_make(BASE_DEADLINE_EXCEEDED,
                                      "find_nearest had not seen all entities when its time was "
                                      "nearly up: let filters choose fewer");
        if (!base_failed(status))
            status = consider_all(s, ranks, count, &portion);
        base_arena_reset(&portion);
    }
    base_arena_free(&portion);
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
        vector->array_value->n_values == 0 || vector->array_value->n_values > DIMENSIONS_MAX)
        return BAD("find_nearest needs a query_vector of 1 to %d numbers.", DIMENSIONS_MAX);
    if (in->distance_measure == MEASURE(DISTANCE_MEASURE_UNSPECIFIED))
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
    s->best = BASE_NEW_ARRAY(s->request->arena, struct candidate, s->limit);
    if (!qry_vector_of(vector, s->wanted, s->dimensions))
        return BAD("query_vector must hold numbers only.");
    BASE_TRY(qry_path_parse(ch_bytes_of(in->vector_property->name), s->request->arena, &s->vector));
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
        qry_results_open(&results, request, read, &explained->missing, query, QRY_USE_RANKS,
                         PORTION, SIZE_MAX, request->deadline - left / SPARE_DIVISOR);
    if (!base_failed(status))
        status = search(&s, &results);
    qry_explain_close(explained, &results);
    explained->entities_read = explained->rows_read; /* each was compared */
    explained->rows_read = 0;
    batch->entity_results = BASE_NEW_ARRAY(request->arena, qry_result *, s.count + 1);
    for (size_t i = 0; i < s.count; i++) {
        struct txn_value row = { true, base_buf_keep(request->arena, &s.best[i].row),
                                 s.best[i].version };
        struct qry_stored stored;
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
