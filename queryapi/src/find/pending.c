/* pending.c: see pending.h. */
#include "pending.h"

#include "build/foreign_keys.h"
#include "chassis/sim.h"
#include "output.h"
#include "query/match.h"

void qry_pending_add(struct qry_pending *pending, struct qry_ranked ranked)
{
    if (qry_pending_is_empty(pending)) {
        base_arena_reset(&pending->arena);
        pending->items = NULL;
        pending->at = pending->count = 0;
    }
    BASE_ASSERT(pending->count < QRY_PENDING_MAX);
    ranked.rank = base_bytes_dup(&pending->arena, ranked.rank);
    ranked.row_value = base_bytes_dup(&pending->arena, ranked.row_value);
    BASE_GROW(&pending->arena, pending->items, pending->count);
    pending->items[pending->count++] = ranked;
}

/* A decoded entity is many times as large as a stored one, so only one is in memory at a time. */
static CH_WAITS struct base_status match(struct qry_request *request, struct qry_read *read,
                                         struct qry_ranked *ranked, const struct qry_stored *stored)
{
    const struct qry_query *query = ranked->plan->query;
    struct base_arena arena = { 0 };
    qry_entity *entity;
    unsigned extras;
    struct base_status status = qry_stored_entity(stored, &arena, &entity);
    if (!base_failed(status))
        status = qry_extras_of_rows(request, read, entity, &extras);
    if (!base_failed(status))
        ranked->first = qry_match_is_first(query, entity, extras, ranked->rank, &arena)
                            ? QRY_FIRST
                            : QRY_NOT_FIRST;
    base_arena_free(&arena);
    return status;
}

static CH_WAITS struct base_status decide(struct qry_pending *pending, struct qry_request *request,
                                          struct qry_read *read, size_t followers, size_t *entities)
{
    size_t most = pending->count - pending->at, count = 0, got;
    struct qry_ranked *next = &pending->items[pending->at];
    struct qry_ranked **chosen = BASE_NEW_ARRAY(request->arena, struct qry_ranked *, most);
    struct base_bytes *ranks = BASE_NEW_ARRAY(request->arena, struct base_bytes, most);
    struct qry_stored *stored = BASE_NEW_ARRAY(request->arena, struct qry_stored, most);
    BASE_ASSERT(most > 0 && next->first == QRY_MAYBE_FIRST);
    for (struct qry_ranked *ranked = next; ranked < next + most; ranked++) {
        bool follows = ranked != next && ranked->follows_in_group;
        if (ranked->first != QRY_MAYBE_FIRST || (follows && followers == 0))
            continue;
        followers -= follows;
        chosen[count] = ranked;
        ranks[count++] = ranked->rank;
    }
    BASE_TRY(qry_output_read(request, read, next->plan->query, ranks, count, stored, &got));
    *entities += got;
    if (got > 1)
        ch_sim_probe(request->server->env, "queryapi first rows decided in a batch");
    for (size_t i = 0; i < got; i++) {
        BASE_TRY(match(request, read, chosen[i], &stored[i]));
        ch_yield_if_long();
    }
    return BASE_STATUS_OK;
}

/* A search may read any number of entities for this. So none stays in the request's arena. */
struct base_status qry_pending_decide(struct qry_pending *pending, struct qry_request *request,
                                      struct qry_read *read, size_t followers, size_t *entities)
{
    struct base_arena arena = { 0 };
    struct qry_request own = *request;
    own.arena = &arena;
    struct base_status status = decide(pending, &own, read, followers, entities);
    base_arena_free(&arena);
    return status;
}
