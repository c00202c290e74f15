/* run_query.c: RunQuery. A batch is made in two steps. The search skips the offset and collects
 * places (results.h). Then these become results (output.h). A batch that is cut by size, count or
 * time is NOT_FINISHED. Its end cursor, what it skipped and what it returned tell the client how to
 * go on. A batch cut by time may have no result yet. Its end cursor is then where the search has
 * come to. A batch that reaches the query's limit says whether more results may follow, because
 * applications link to a next page by that. */
#include <sys/param.h>

#include "chassis/background.h"
#include "chassis/sim.h"
#include "chassis/version.h"
#include "entity/mask.h"
#include "explain.h"
#include "gql_request.h"
#include "kinds.h"
#include "nearest.h"
#include "output.h"
#include "results.h"
#include "tally.h"

#define RESULT(name) GOOGLE__DATASTORE__V1__ENTITY_RESULT__RESULT_TYPE__##name
#define NEW_TRANSACTION GOOGLE__DATASTORE__V1__READ_OPTIONS__CONSISTENCY_TYPE_NEW_TRANSACTION

enum {
    TRANSACTION_CURSOR_LEVEL = 8, /* Older servers refuse a cursor that names a transaction. */
    BATCH_MS = 5000,              /* of searching; at most half of the time until the deadline */
    RESULT_BYTES = 200,           /* of a result beside its entity, with room to spare */
    RANK_BYTES_MAX = QRY_BATCH_BYTES
};

struct running {
    struct qry_request *request;
    struct qry_read read;
    struct qry_query query;
    struct qry_results results;
    const qry_mask *mask;
    qry_batch *batch;
    struct qry_cursor *places; /* after each result */
    size_t count, most;
    bool cut; /* the batch ends before the query does */
};

/* ---- searching ---- */

/* The place of a search that has paused, as a cursor. */
static ProtobufCBinaryData place_of(struct running *r)
{
    struct qry_cursor place = qry_results_place(&r->results);
    return qry_cursor_issue(r->request, &r->query, &place);
}

static CH_WAITS struct base_status skip_offset(struct running *r)
{
    struct base_arena arena = { 0 };
    struct qry_cursor last = { 0 };
    struct base_status status = BASE_STATUS_OK;
    bool found = true;
    while (r->batch->skipped_results < r->query.offset &&
           r->batch->skipped_results < QRY_BATCH_SKIPS) {
        struct base_bytes rank;
        status = qry_results_next(&r->results, &rank, &found);
        if (base_failed(status) || !found)
            break;
        base_arena_reset(&arena);
        last = qry_results_after(&r->results, &arena);
        r->batch->skipped_results++;
    }
    if (!base_failed(status) && r->batch->skipped_results > 0)
        r->batch->skipped_cursor = qry_cursor_issue(r->request, &r->query, &last);
    base_arena_free(&arena);
    r->cut = r->batch->skipped_results == QRY_BATCH_SKIPS && r->query.offset > QRY_BATCH_SKIPS;
    if (!base_failed(status) && r->results.paused) { /* Python's client goes on from this one */
        r->batch->skipped_cursor = place_of(r);
        r->cut = true;
    }
    return status;
}

/* Whether the query goes on through all entities of a range of keys, as an export does. These lie
 * side by side, so reading them past the caches costs little. */
static bool is_long_walk(const struct running *r)
{
    const struct qry_query *q = &r->query;
    return q->start_cursor.len > 0 && (q->limit < 0 || q->limit > QRY_BATCH_KEYS) &&
           q->order_count == 0 && q->conjunction_count == 1 && q->conjunctions->equal_count == 0 &&
           q->conjunctions->ancestor.len == 0 &&
           (!r->read.in_transaction || r->read.hold.read_only);
}

static size_t most_results(const struct running *r)
{
    const struct qry_server *server = r->request->server;
    if (r->query.output != QRY_ENTITIES)
        return QRY_BATCH_KEYS;
    if (!r->read.bulk)
        return QRY_BATCH_RESULTS;
    ch_sim_probe(server->env, "queryapi batch of a long walk");
    size_t fitting = QRY_BATCH_BYTES / (server->entity_bytes + RESULT_BYTES);
    return MAX(QRY_BATCH_RESULTS, MIN(fitting, QRY_BATCH_KEYS));
}

static CH_WAITS struct base_status collect(struct running *r)
{
    size_t limit = r->query.limit < 0 ? SIZE_MAX : (size_t)r->query.limit;
    size_t bytes = 0, wanted = MIN(limit, r->most);
    while (r->count < wanted && bytes < RANK_BYTES_MAX) {
        struct base_bytes rank;
        bool found;
        BASE_TRY(qry_results_next(&r->results, &rank, &found));
        r->cut = r->results.paused;
        if (!found)
            return BASE_STATUS_OK;
        BASE_GROW(r->request->arena, r->places, r->count);
        r->places[r->count] = qry_results_after(&r->results, r->request->arena);
        bytes += (rank.len + r->places[r->count++].tail.len) * 3 + 64;
    }
    r->cut = r->count < limit && !qry_results_at_end(&r->results);
    return BASE_STATUS_OK;
}

/* ---- the batch ---- */

static CH_WAITS void end_batch(struct running *r)
{
    qry_batch *batch = r->batch;
    struct qry_cursor begin = { 0 };
    bool whole = batch->n_entity_results == r->count;
    if (r->results.paused && whole)
        batch->end_cursor = place_of(r);
    else if (batch->n_entity_results > 0)
        batch->end_cursor = batch->entity_results[batch->n_entity_results - 1]->cursor;
    else if (batch->skipped_results > 0)
        batch->end_cursor = batch->skipped_cursor;
    else
        batch->end_cursor = r->query.start_cursor.len > 0
                                ? ch_data_of(r->query.start_cursor)
                                : qry_cursor_issue(r->request, &r->query, &begin);
    if (r->cut || !whole)
        batch->more_results = MORE(NOT_FINISHED);
    else if (!qry_results_look_for_end(&r->results))
        batch->more_results = MORE(MORE_RESULTS_AFTER_LIMIT);
    else
        batch->more_results =
            r->query.end_cursor.len > 0 ? MORE(MORE_RESULTS_AFTER_CURSOR) : MORE(NO_MORE_RESULTS);
}

static CH_WAITS struct base_status fill_batch(struct running *r)
{
    BASE_TRY(skip_offset(r));
    if (!r->cut)
        BASE_TRY(collect(r));
    BASE_TRY(qry_output(r->request, &r->read, &r->query, r->mask, r->places, r->count, r->batch));
    end_batch(r);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status run_ordinary(struct running *r, struct qry_explained *explained)
{
    r->read.bulk = is_long_walk(r);
    size_t most = r->most = ch_background_rows(ch_sim_threshold(
        r->request->server->env, "queryapi results of a batch", 8, most_results(r)));
    bool limited = r->query.limit >= 0 && (size_t)r->query.limit <= most;
    size_t wanted =
        (limited ? (size_t)r->query.limit : most) + MIN((size_t)r->query.offset, QRY_BATCH_SKIPS);
    /* A page of the txlayer that is full never says that it is the last. With one more row, the
     * first page tells whether the limit cuts the results, without a further request. */
    size_t page = wanted + (limited && !qry_read_is_recorded(&r->read));
    ch_time now = ch_now(r->request->server->env), half = (r->request->deadline - now) / 2;
    ch_time until = now + (half < BATCH_MS * CH_MS ? half : BATCH_MS * CH_MS);
    bool entities = r->query.output == QRY_ENTITIES && r->query.offset == 0 && wanted > 0;
    enum qry_use use = explained->plan_only ? QRY_USE_PLAN
                       : entities           ? QRY_USE_ENTITIES
                                            : QRY_USE_RANKS;
    struct base_status status =
        qry_results_open(&r->results, r->request, &r->read, &explained->missing, &r->query, use,
                         page ? page : 1, wanted, until);
    if (!base_failed(status) && !explained->plan_only)
        status = fill_batch(r);
    qry_explain_close(explained, &r->results);
    explained->entities_read += r->query.output == QRY_ENTITIES ? r->batch->n_entity_results : 0;
    return status;
}

/* ---- the request ---- */

static struct base_status check_mask(const struct running *r)
{
    BASE_TRY(qry_mask_check(r->mask));
    if (r->mask && r->query.output != QRY_ENTITIES)
        return BAD("A property mask is not allowed in a query with a projection.");
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status run(struct running *r, const qry_query_proto *query,
                                       struct qry_explained *explained)
{
    qry_batch *batch = r->batch;
    struct qry_request *request = r->request;
    batch->entity_result_type = r->query.output == QRY_ENTITIES ? RESULT(FULL)
                                : r->query.output == QRY_KEYS   ? RESULT(KEY_ONLY)
                                                                : RESULT(PROJECTION);
    if (query->find_nearest)
        BASE_TRY(qry_run_nearest(request, &r->read, &r->query, query->find_nearest, r->mask,
                                 explained, batch));
    else if (qry_is_about_kinds(r->query.kind))
        BASE_TRY(qry_run_kinds(request, &r->read, &r->query, batch));
    else
        BASE_TRY(run_ordinary(r, explained));
    if (r->read.timestamp == 0) /* nothing had to be read */
        BASE_TRY(txn_read_timestamp(request->server->txn, request->database, request->deadline,
                                    &r->read.timestamp));
    batch->snapshot_version = (int64_t)r->read.timestamp;
    batch->read_time = qry_time_of(request->arena, r->read.timestamp);
    return BASE_STATUS_OK;
}

/* A client that asks for the next batch in a new transaction must not lose this one's reads. */
static void name_transaction(struct running *r)
{
    struct qry_request *request = r->request;
    if (!r->read.may_have_child || r->batch->more_results != MORE(NOT_FINISHED) ||
        ch_cell_level(request->server->env) < TRANSACTION_CURSOR_LEVEL)
        return;
    qry_transaction_expect_child(&request->server->transactions, r->read.begun);
    r->batch->end_cursor = ch_data_of(
        qry_cursor_with_token(r->read.begun, ch_bytes_of(r->batch->end_cursor), request->arena));
}

struct base_bytes qry_parent_of(const qry_run_query_request *in)
{
    bool begins = in->read_options && in->read_options->consistency_type_case == NEW_TRANSACTION;
    if (!begins ||
        in->query_type_case != GOOGLE__DATASTORE__V1__RUN_QUERY_REQUEST__QUERY_TYPE_QUERY)
        return BASE_BYTES_EMPTY;
    struct base_bytes cursor = ch_bytes_of(in->query->start_cursor);
    return qry_cursor_take_token(&cursor);
}

static CH_WAITS struct base_status answer(const qry_run_query_request *in,
                                          const qry_query_proto *query,
                                          struct qry_explained *explained, qry_run_query_reply *out)
{
    struct qry_request *request = explained->request;
    struct running *r = BASE_NEW(request->arena, struct running);
    r->request = request;
    r->mask = in->property_mask;
    BASE_TRY(
        qry_query_make(&request->scope, in->partition_id, query, NULL, request->arena, &r->query));
    BASE_TRY(check_mask(r));
    BASE_TRY(qry_read_open(request, in->read_options, qry_parent_of(in), &r->read));
    const struct qry_query unplanned = r->query;
    struct base_status status;
    do {
        r->query = unplanned;
        r->batch = DS_NEW(request->arena, QueryResultBatch, query_result_batch);
        r->count = 0;
        r->cut = false;
        status = run(r, query, explained);
    } while (!qry_explain_finish(explained, &r->read, &status));
    if (!base_failed(status))
        name_transaction(r);
    explained->results = r->batch->n_entity_results;
    out->transaction = ch_data_of(r->read.begun);
    out->batch = explained->plan_only ? NULL : r->batch;
    out->explain_metrics = qry_explain_end(explained);
    return status;
}

struct base_status qry_run_query(struct qry_request *request, void *message, void **reply)
{
    qry_run_query_request *in = message;
    qry_run_query_reply *out = DS_NEW(request->arena, RunQueryResponse, run_query_response);
    struct qry_explained explained = qry_explain_begin(request, in->explain_options);
    const qry_query_proto *query;
    BASE_TRY(qry_query_of(request, in, &query, &out->query));
    struct base_status status = answer(in, query, &explained, out);
    qry_tally(&explained, query, NULL, status.code);
    *reply = out;
    return status;
}
