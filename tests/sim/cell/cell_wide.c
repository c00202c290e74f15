/* cell_wide.c: an entity that an index cannot hold: two arrays of 150 values, and an index over
 * both, which would need 22,500 rows of it. Loading the index may fail; the entity can still be
 * changed and deleted, and other indexes are built. */
#include "cell.h"

enum { WIDE = 150, LOAD_S = 4, TRIES_MAX = 10 };

static const char too_wide[] = "indexes:\n- kind: Wide\n  properties:\n  - name: u\n  - name: v\n",
                  narrow[] = "indexes:\n- kind: Narrow\n  properties:\n  - name: u\n  - name: v\n";
static bool put, asked;

static void begin(struct ds_api *api)
{
    (void)api;
    put = asked = false;
}

static ds_entity *wide_new(struct base_arena *arena, size_t count)
{
    ds_entity *entity = ds_entity_new(arena, "Wide", "w");
    int64_t values[WIDE];

    for (size_t i = 0; i < count; i++)
        values[i] = (int64_t)i;
    ds_set_ints(arena, entity, "u", values, count);
    ds_set_ints(arena, entity, "v", values, count);
    return entity;
}

static CH_WAITS bool write_wide(struct ds_api *api, struct base_arena *arena, size_t count)
{
    ds_mutation *mutation = ds_upsert(arena, wide_new(arena, count));

    return ds_commit(api, arena, BASE_BYTES_EMPTY, &mutation, 1, NULL) == DS_DONE;
}

static CH_WAITS bool step(struct ds_api *api, struct base_arena *arena, struct cell_client *client)
{
    bool ok = true;

    if (!put)
        ok = put = write_wide(api, arena, WIDE);
    else if (!asked)
        asked = !ds_load_indexes(api, arena, too_wide, LOAD_S * CH_S);
    return ok;
}

static CH_WAITS void check(struct ds_api *api, struct base_arena *arena)
{
    int tries = 0;

    while (!write_wide(api, arena, 2))
        MUST(++tries < TRIES_MAX, "an entity that an index cannot hold cannot be changed either");
    for (tries = 0; !ds_load_indexes(api, arena, narrow, 2 * LOAD_S * CH_S);)
        MUST(++tries < TRIES_MAX, "no index is built after one that cannot be");
}

const struct cell_load wide_load = { "wide", begin, step, check };
