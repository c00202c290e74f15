/* moves.c: looks at a database's map, and changes it. A change is a commit like any other, in all
 * owners of the old map and of the new one (SPREAD.md, M1). */
#include "client_int.h"
#include "memory/entry.h"
#include "spread/balance.h"

static Strata__Txlayer__V1__SurveyRequest *survey_request(struct base_arena *arena,
                                                          const char *database, txn__target *to)
{
    Strata__Txlayer__V1__SurveyRequest *request =
        TXN__MESSAGE(arena, SurveyRequest, survey_request);
    request->database = ch_data_str(database);
    request->to = to;
    return request;
}

struct base_status txn__survey_all(struct txn_client *client, const char *database,
                                   const txn__map *map, const uint32_t *others, size_t other_count,
                                   ch_time deadline, struct base_arena *arena,
                                   txn__survey ***surveys, size_t *count)
{
    size_t all = map->n_owners + other_count;
    struct txn__asking asking = { client, database, TXN__METHOD(SURVEY), .deadline = deadline,
                                  .arena = arena };
    struct txn__question *questions = BASE_NEW_ARRAY(arena, struct txn__question, all);
    for (size_t i = 0; i < all; i++) {
        questions[i].shard = i < map->n_owners ? map->owners[i]->shard : others[i - map->n_owners];
        questions[i].request =
            survey_request(arena, database, txn__target_new(arena, questions[i].shard, 0));
    }
    struct base_status status = txn__ask(&asking, questions, all);
    *surveys = BASE_NEW_ARRAY(arena, txn__survey *, all);
    *count = 0;
    for (size_t i = 0; i < all; i++) {
        if (questions[i].reply)
            (*surveys)[(*count)++] = questions[i].reply;
        else if (i < map->n_owners)
            return status;
    }
    base_status_free(&status);
    return BASE_STATUS_OK;
}

struct base_status txn__map_change(struct txn_client *client, const char *database,
                                   const txn__map *map, txn__map *next, ch_time deadline)
{
    uint64_t id[2] = { ch_random(client->env), ch_random(client->env) };
    struct txn__logged nothing = { .id = base_bytes(id, sizeof(id)),
                                   .database = base_bytes_str(database) };
    struct txn__committing c = { .at.changes_map = true };
    txn__tries_init(&c.whole, client, database, NULL, TXN__WAY_WRITE, deadline);
    c.shares = BASE_NEW_ARRAY(&c.arena, struct txn__share, map->n_owners + next->n_owners);
    for (size_t i = 0; i < map->n_owners; i++)
        txn__share_add(&c, txn__target_at(&c.arena, map, i));
    for (size_t i = 0; i < next->n_owners; i++)
        if (!txn__map_has(map, next->owners[i]->shard))
            txn__share_add(&c, txn__target_new(&c.arena, next->owners[i]->shard, map->version));
    for (struct txn__share *share = c.shares; share < c.shares + c.count; share++) {
        txn__logged_encode(&nothing, &share->packed);
        share->op.transaction = ch_data_of(base_buf_bytes(&share->packed));
        share->op.map = next;
        share->op.patient = true;
    }
    txn__commit_run(&c);
    txn__shares_free(&c);
    return txn__tries_result(&c.whole, "change the map");
}

static CH_WAITS struct base_status survey_first(struct txn_client *client, const char *database,
                                                ch_time deadline, struct base_arena *arena,
                                                txn__survey **survey)
{
    struct txn__tries tries;
    txn__tries_init(&tries, client, database, NULL, TXN__WAY_WRITE, deadline);
    *survey =
        txn__tries_call(&tries, TXN__METHOD(SURVEY), survey_request(arena, database, NULL), arena);
    return txn__tries_result(&tries, "ask for the map");
}

struct base_status txn_placement(struct txn_client *client, const char *database, ch_time deadline,
                                 struct base_arena *arena, struct txn_placed **ranges,
                                 size_t *count)
{
    txn__survey *first, **surveys;
    BASE_TRY(survey_first(client, database, deadline, arena, &first));
    const txn__map *map = first->map;
    BASE_TRY(txn__survey_all(client, database, map, NULL, 0, deadline, arena, &surveys, count));
    *count = map->n_ranges;
    *ranges = BASE_NEW_ARRAY(arena, struct txn_placed, *count);
    for (size_t i = 0; i < *count; i++) {
        const txn__survey *owner = surveys[txn__map_place(map, map->ranges[i]->shard)];
        (*ranges)[i] = (struct txn_placed){ ch_bytes_of(map->ranges[i]->start), owner->shard,
                                            base_bytes_cstr(arena, ch_bytes_of(owner->leader)),
                                            owner->commits };
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status move_once(struct txn_client *client, const char *database,
                                             struct base_bytes start, struct base_bytes end,
                                             uint32_t shard, ch_time deadline,
                                             struct base_arena *arena)
{
    txn__survey *first, **surveys;
    size_t count;
    BASE_TRY(survey_first(client, database, deadline, arena, &first));
    if (shard >= first->shard_count)
        return base_status_make(BASE_INVALID_ARGUMENT, "there is no shard %u: the last one is %u",
                                shard, first->shard_count - 1);
    txn__map *next = txn__map_move(arena, first->map, start, end, TXN__ANY_SHARD, shard);
    if (!next)
        return BASE_STATUS_OK;
    BASE_TRY(txn__survey_all(client, database, next, NULL, 0, deadline, arena, &surveys, &count));
    if (!txn__balance_as_safe(surveys[txn__map_place(next, shard)], first))
        return base_status_make(BASE_ABORTED, "members are still joining shard %u; try again later",
                                shard);
    return txn__map_change(client, database, first->map, next, deadline);
}

struct base_status txn_move(struct txn_client *client, const char *database,
                            struct base_bytes start, struct base_bytes end, uint32_t shard,
                            ch_time deadline)
{
    for (;;) {
        struct base_arena arena = { 0 };
        struct base_status status =
            move_once(client, database, start, end, shard, deadline, &arena);
        base_arena_free(&arena);
        if (status.code != TXN__MOVED)
            return status;
        base_status_free(&status);
    }
}
