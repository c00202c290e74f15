/* bulk.c: see bulk.h. */
#include "bulk.h"

#include <stdlib.h>

#include "request/kind_walk.h"
#include "run/fence.h"
#include "upkeep.h"

enum { PAGE = 50 }; /* so many of the largest entities fit into one txn_get */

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

static CH_WAITS struct base_status delete_page(void *self, struct qry_page *of)
{
    const struct qry_bulk *bulk = self;
    const struct qry_kind_page *page = of->items;
    struct qry_request request = *bulk->request;
    request.arena = &of->arena;
    request.deadline = qry_run_database(bulk->run, request.database, &of->arena).deadline;
    qry_mutation **mutations = BASE_NEW_ARRAY(&of->arena, qry_mutation *, page->scanned.count + 1);
    size_t count = 0;
    for (size_t i = 0; i < page->scanned.count; i++) {
        BASE_TRY(qry_deletion(page->keys[i].key, &of->arena, &mutations[count]));
        count += request.scope.own || !qry_is_statistic(mutations[count]->delete_);
    }
    if (count && bulk->written_until)
        BASE_TRY(keep_old(&request, bulk->written_until, mutations, &count));
    if (count && request.fence)
        request.fence->position.row = ch_data_of(page->scanned.rows[0].key);
    return qry_mutate(&request, mutations, count, &of->count);
}

static const struct base_bytes *sorted(struct base_arena *arena, const ProtobufCBinaryData *names,
                                       size_t count)
{
    struct base_bytes *copy = BASE_NEW_ARRAY(arena, struct base_bytes, count + 1);
    for (size_t i = 0; i < count; i++)
        copy[i] = ch_bytes_of(names[i]);
    qsort(copy, count, sizeof(*copy), base_bytes_order);
    return copy;
}

/* The scanned rows ascend, so one of them tells how far an earlier attempt has come. */
struct base_status qry_bulk_delete(struct qry_bulk *bulk)
{
    const struct qry_request *request = bulk->request;
    struct base_arena *arena = &bulk->run->arena;
    const struct base_bytes *name_spaces = sorted(arena, bulk->name_spaces, bulk->name_space_count);
    struct qry_kind_walk walk = { .kinds = sorted(arena, bulk->kinds, bulk->kind_count),
                                  .kind_count = bulk->kind_count,
                                  .keys_only = true,
                                  .limit = qry_page_rows(request->server, PAGE) };
    if (request->fence)
        walk.from = ch_bytes_of(request->fence->position.row);
    for (size_t i = 0; i == 0 || i < bulk->name_space_count; i++) {
        walk.name_space = bulk->name_space_count ? &name_spaces[i] : NULL;
        BASE_TRY(qry_kind_walk(&walk, bulk->run, request->database,
                               (struct qry_stage){ delete_page, bulk }, 1));
    }
    return BASE_STATUS_OK;
}
