/* bulk.c: see bulk.h. */
#include "bulk.h"

#include <stdlib.h>

#include "entity/rows.h"
#include "run/fence.h"
#include "upkeep.h"

enum { PAGE = 50 }; /* so many of the largest entities fit into one txn_get */

/* A walk over the rows that have one prefix, followed by an entity's path. The prefixes ascend, so
 * one row tells how far the whole has come. */
struct walk {
    struct qry_bulk *bulk;
    const ProtobufCBinaryData *kinds; /* sorted */
    struct base_bytes from;           /* an earlier attempt has passed the rows before it */
    struct base_bytes name_space;
    struct base_buf prefix, end;
};

/* Keeps the deletions of the entities that are old enough, and makes them conditional on that. */
static CH_WAITS struct base_status keep_old(struct qry_request *request, uint64_t written_until,
                                            qry_mutation **mutations, size_t *count)
{
    struct txn_key *keys = BASE_NEW_ARRAY(request->arena, struct txn_key, *count);
    struct txn_value *values = BASE_NEW_ARRAY(request->arena, struct txn_value, *count);
    size_t kept = 0;
    uint64_t read_at;
    for (size_t i = 0; i < *count; i++)
        keys[i] = qry_row_of(request->arena, mutations[i]->delete_);
    BASE_TRY(txn_get(request->server->txn, request->database, 0, keys, *count, request->deadline,
                     request->arena, values, &read_at));
    for (size_t i = 0; i < *count; i++) {
        if (!values[i].found || values[i].timestamp > written_until)
            continue;
        mutations[i]->conflict_detection_strategy_case =
            GOOGLE__DATASTORE__V1__MUTATION__CONFLICT_DETECTION_STRATEGY_BASE_VERSION;
        mutations[i]->base_version = (int64_t)values[i].timestamp;
        mutations[kept++] = mutations[i];
    }
    *count = kept;
    return BASE_STATUS_OK;
}

static struct qry_request request_for(const struct qry_bulk *bulk, struct base_arena *arena)
{
    struct qry_request request = *bulk->request;
    request.arena = arena;
    request.deadline = qry_run_database(bulk->run, request.database, arena).deadline;
    return request;
}

static CH_WAITS struct base_status delete_page(void *self, struct qry_page *page)
{
    const struct walk *w = self;
    const struct txn_row *rows = page->items;
    struct qry_request request = request_for(w->bulk, &page->arena);
    qry_mutation **mutations = BASE_NEW_ARRAY(&page->arena, qry_mutation *, page->count + 1);
    size_t count = 0;
    for (size_t i = 0; i < page->count; i++) {
        struct base_bytes key = rows[i].key;
        BASE_TRY(qry_deletion(w->name_space,
                              base_bytes(key.data + w->prefix.len, key.len - w->prefix.len),
                              &page->arena, &mutations[count]));
        count += request.scope.own || !qry_is_statistic(mutations[count]->delete_);
    }
    if (count && w->bulk->written_until)
        BASE_TRY(keep_old(&request, w->bulk->written_until, mutations, &count));
    if (count && request.fence)
        request.fence->position.row = ch_data_of(rows[0].key);
    page->count = page->bytes = 0;
    return qry_mutate(&request, mutations, count, &page->count);
}

static CH_WAITS struct base_status delete_in(struct walk w, struct base_bytes name_space)
{
    const struct qry_bulk *bulk = w.bulk;
    struct base_status status = BASE_STATUS_OK;
    w.name_space = name_space;
    for (size_t k = 0; (k == 0 || k < bulk->kind_count) && !base_failed(status); k++) {
        base_buf_clear(&w.prefix);
        if (bulk->kind_count)
            qry_put_kind_prefix(&w.prefix, name_space, ch_bytes_of(w.kinds[k]));
        else
            qry_put_space(&w.prefix, QRY_ROWS_ENTITY, name_space);
        base_buf_clear(&w.end);
        BASE_ASSERT(base_prefix_end(base_buf_bytes(&w.prefix), &w.end));
        struct txn_scan scan = { base_buf_bytes(&w.prefix), base_buf_bytes(&w.end),
                                 .keys_only = true, .bulk = true,
                                 .limit = qry_page_rows(bulk->request->server, PAGE) };
        if (base_bytes_cmp(scan.start, w.from) < 0)
            scan.start = w.from;
        if (base_bytes_cmp(scan.start, scan.end) < 0)
            status = qry_run_rows(bulk->run, bulk->request->database, 0, scan,
                                  (struct qry_stage){ delete_page, &w }, 1);
    }
    base_buf_free(&w.prefix);
    base_buf_free(&w.end);
    return status;
}

static int by_bytes(const void *a, const void *b)
{
    return base_bytes_cmp(ch_bytes_of(*(const ProtobufCBinaryData *)a),
                          ch_bytes_of(*(const ProtobufCBinaryData *)b));
}

static const ProtobufCBinaryData *sorted(struct base_arena *arena, const ProtobufCBinaryData *names,
                                         size_t count)
{
    ProtobufCBinaryData *copy = BASE_NEW_ARRAY(arena, ProtobufCBinaryData, count + 1);
    for (size_t i = 0; i < count; i++)
        copy[i] = names[i];
    qsort(copy, count, sizeof(*copy), by_bytes);
    return copy;
}

struct base_status qry_bulk_delete(struct qry_bulk *bulk)
{
    const struct qry_fence *fence = bulk->request->fence;
    const struct walk w = { bulk, sorted(&bulk->run->arena, bulk->kinds, bulk->kind_count),
                            fence ? ch_bytes_of(fence->position.row) : BASE_BYTES_EMPTY };
    const ProtobufCBinaryData *name_spaces =
        sorted(&bulk->run->arena, bulk->name_spaces, bulk->name_space_count);
    struct base_buf from = { 0 }, name_space = { 0 };
    struct base_status status = BASE_STATUS_OK;
    for (size_t i = 0; i < bulk->name_space_count; i++)
        BASE_TRY(delete_in(w, ch_bytes_of(name_spaces[i])));
    if (w.from.len &&
        base_take_ordered(&(struct base_bytes){ w.from.data + 1, w.from.len - 1 }, &name_space))
        qry_put_space(&from, QRY_ROWS_ENTITY, base_buf_bytes(&name_space));
    for (bool found = !bulk->name_space_count; found && !base_failed(status);) {
        struct base_arena arena = { 0 };
        struct qry_request looking = request_for(bulk, &arena);
        status = qry_next_name_space(&looking, 0, QRY_ROWS_ENTITY, &from, &name_space, &found);
        base_arena_free(&arena);
        if (!base_failed(status) && found)
            status = delete_in(w, base_buf_bytes(&name_space));
    }
    base_buf_free(&from);
    base_buf_free(&name_space);
    return status;
}
