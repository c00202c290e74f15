/* statistics.c: counts the entities of a database, and stores what it finds as entities, so that
 * queries and lookups find it: how many there are and how large, in all and of each kind. Their
 * kinds begin with "__". So clients can read but not write them, and they do not count themselves.
 *
 * The walk goes over the entities' rows in the order of their keys. Each page is as it is when the
 * walk comes by, because no snapshot lasts as long as a large database takes. So an entity counts
 * at most once, and all numbers are from one walk. */
#include <uthash.h>

#include "build/backfill.h"
#include "entity/rows.h"
#include "entity/stored.h"
#include "index/entries.h"
#include "request/stall.h"
#include "upkeep.h"

enum {
    TALLIES_MAX = 20000, /* kinds, and kinds in namespaces; others count only in the totals */
    NAME_SPACES_MAX =
        200000,  /* tallies, with those of namespaces; others count only in the total */
    BATCH = 500, /* a commit */
};

static const struct statistic {
    const char *kind;
    bool of_kind, in_name_space; /* what it is about; neither: everything */
} statistics[] = {
    { "__Stat_Total__", false, false },
    { "__Stat_Kind__", true, false },
    { "__Stat_Ns_Total__", false, true },
    { "__Stat_Ns_Kind__", true, true },
};
enum { STATISTICS = sizeof(statistics) / sizeof(statistics[0]) };

struct sizes {
    int64_t count, bytes;
};

/* What becomes one entity. `stored`: there is one, from the last round. */
struct tally {
    const struct statistic *of;
    struct base_bytes name_space, name;
    struct sizes entities, builtin, composite; /* the last two: index entries */
    bool stored;
    UT_hash_handle hh;
};

struct counting {
    struct qry_round *round;
    const struct qry_definitions *definitions;
    struct base_arena arena;  /* of the tallies */
    struct base_arena entity; /* of the one at hand, and its index entries */
    struct tally *tallies;
    bool has_name_spaces; /* else numbers of namespaces would only repeat the others */
    unsigned extras;      /* that the entities have */
};

/* ---- counting ---- */

/* NULL: there are too many. */
static struct tally *tally_of(struct counting *c, const struct statistic *of,
                              struct base_bytes name_space, struct base_bytes name)
{
    struct base_buf key = { 0 };
    struct tally *tally;
    base_buf_put_u8(&key, (uint8_t)(of - statistics));
    base_buf_put_ordered(&key, name_space);
    base_buf_put_bytes(&key, name);
    HASH_FIND(hh, c->tallies, key.data, key.len, tally);
    size_t most = of->of_kind ? TALLIES_MAX : of->in_name_space ? NAME_SPACES_MAX : SIZE_MAX;
    if (!tally && HASH_COUNT(c->tallies) < most) {
        tally = BASE_NEW(&c->arena, struct tally);
        struct base_bytes own = base_bytes_dup(&c->arena, base_buf_bytes(&key));
        tally->of = of;
        tally->name_space = base_bytes_dup(&c->arena, name_space);
        tally->name = base_bytes(own.data + own.len - name.len, name.len);
        HASH_ADD_KEYPTR(hh, c->tallies, own.data, own.len, tally);
    }
    base_buf_free(&key);
    return tally;
}

static void add(struct sizes *sizes, size_t bytes)
{
    sizes->count++;
    sizes->bytes += (int64_t)bytes;
}

static struct base_bytes total_name(void)
{
    return BASE_BYTES_LIT("total_entity_usage");
}

static void count_entity(struct counting *c, struct base_bytes name_space, const qry_entity *entity,
                         size_t bytes)
{
    struct qry_entries entries;
    struct base_bytes kind = ch_bytes_of(entity->key->path[entity->key->n_path - 1]->kind);
    c->has_name_spaces = c->has_name_spaces || name_space.len > 0;
    qry_entries_of_stored(entity, c->definitions->indexes, c->definitions->count, &c->entity,
                          &entries);
    for (size_t i = 0; i < entries.count; i++)
        c->extras |= entries.items[i].unsure;
    for (size_t i = 0; i < STATISTICS; i++) {
        const struct statistic *of = &statistics[i];
        struct tally *tally = tally_of(c, of, of->in_name_space ? name_space : BASE_BYTES_EMPTY,
                                       of->of_kind ? kind : total_name());
        if (!tally)
            continue;
        add(&tally->entities, bytes);
        for (size_t k = 0; k < entries.count; k++)
            add(entries.items[k].key.data[0] == QRY_ROWS_COMPOSITE ? &tally->composite
                                                                   : &tally->builtin,
                entries.items[k].key.len + entries.items[k].value.len);
    }
}

/* An entity that a last round has stored is written again, or it goes. */
static void note_stored(struct counting *c, struct base_bytes name_space, const qry_key *key)
{
    for (size_t i = 0; i < STATISTICS; i++)
        if (key->n_path == 1 && key->path[0]->id_type_case == ELEMENT(NAME) &&
            base_bytes_eq_str(ch_bytes_of(key->path[0]->kind), statistics[i].kind)) {
            struct tally *tally =
                tally_of(c, &statistics[i], name_space, ch_bytes_of(key->path[0]->name));
            if (tally)
                tally->stored = true;
        }
}

static struct base_status count_row(struct counting *c, const struct txn_row *row,
                                    struct base_buf *name_space)
{
    struct txn_value value = { .found = true, .value = row->value, .timestamp = row->timestamp };
    struct base_bytes rest = base_bytes(row->key.data + 1, row->key.len - 1);
    struct qry_stored stored;
    qry_entity *entity;
    base_buf_clear(name_space);
    if (!base_take_ordered(&rest, name_space))
        return base_status_make(BASE_DATA_LOSS, "an entity's row has no namespace");
    BASE_TRY(qry_stored_decode(&value, &stored));
    base_arena_reset(&c->entity);
    BASE_TRY(qry_stored_entity(&stored, &c->entity, &entity));
    if (qry_is_statistic(entity->key))
        note_stored(c, base_buf_bytes(name_space), entity->key);
    else
        count_entity(c, base_buf_bytes(name_space), entity, row->key.len + row->value.len);
    return BASE_STATUS_OK;
}

/* The tallies are only in memory, so a step that has timed out is repeated here. */
static CH_WAITS bool again(struct counting *c, struct base_status *status, int *tries)
{
    struct qry_request *request = &c->round->request;
    if (!c->tallies || !qry_pause_to_retry(request->server->env, status, tries))
        return false;
    request->deadline = ch_in(request->server->env, QRY_DEADLINE_S * CH_S);
    return true;
}

static CH_WAITS struct base_status count_all(struct counting *c)
{
    static const uint8_t entities_end[1] = { QRY_ROWS_ENTITY + 1 };
    struct qry_request *request = &c->round->request;
    struct base_buf at = { 0 }, name_space = { 0 };
    struct base_status status;
    base_buf_put_u8(&at, QRY_ROWS_ENTITY);
    do {
        struct txn_scan scan = { .start = base_buf_bytes(&at),
                                 .end = base_bytes(entities_end, 1),
                                 .bulk = true };
        struct txn_page page = { 0 };
        int tries = 0;
        do
            status = txn_scan(request->server->txn, request->database, 0, &scan, request->deadline,
                              request->arena, &page);
        while (again(c, &status, &tries));
        for (size_t i = 0; i < page.count && !base_failed(status); i++) {
            status = count_row(c, &page.rows[i], &name_space);
            ch_yield_if_long();
        }
        base_buf_clear(&at);
        if (page.more)
            base_buf_put_bytes(&at, page.next);
        if (!base_failed(status) && !qry_round_rest(c->round))
            status = base_status_make(BASE_CANCELLED, "the server stops");
    } while (!base_failed(status) && at.len > 0);
    base_buf_free(&at);
    base_buf_free(&name_space);
    return status;
}

/* ---- storing ---- */

static qry_value *put(struct base_arena *arena, qry_entity *entity, const char *name, int type)
{
    return qry_property_add(arena, entity, base_bytes_str(name), type);
}

static void put_number(struct base_arena *arena, qry_entity *entity, const char *name,
                       int64_t number)
{
    put(arena, entity, name, VALUE(INTEGER_VALUE))->integer_value = number;
}

static qry_key *key_of(struct base_arena *arena, const struct tally *tally)
{
    qry_key *key = DS_NEW(arena, Key, key);
    key->partition_id = DS_NEW(arena, PartitionId, partition_id);
    key->partition_id->namespace_id = ch_data_of(tally->name_space);
    qry_path_element *element = qry_element_add(arena, key);
    element->kind = ch_data_str(tally->of->kind);
    element->id_type_case = ELEMENT(NAME);
    element->name = ch_data_of(tally->name);
    return key;
}

static qry_entity *entity_of(struct base_arena *arena, const struct tally *tally, uint64_t now_us)
{
    qry_entity *entity = DS_NEW(arena, Entity, entity);
    entity->key = key_of(arena, tally);
    put_number(arena, entity, "count", tally->entities.count);
    put_number(arena, entity, "bytes",
               tally->entities.bytes + tally->builtin.bytes + tally->composite.bytes);
    put_number(arena, entity, "entity_bytes", tally->entities.bytes);
    put_number(arena, entity, "builtin_index_bytes", tally->builtin.bytes);
    put_number(arena, entity, "builtin_index_count", tally->builtin.count);
    put_number(arena, entity, "composite_index_bytes", tally->composite.bytes);
    put_number(arena, entity, "composite_index_count", tally->composite.count);
    put(arena, entity, "timestamp", VALUE(TIMESTAMP_VALUE))->timestamp_value =
        qry_time_of(arena, now_us);
    if (tally->of->of_kind)
        put(arena, entity, "kind_name", VALUE(STRING_VALUE))->string_value =
            ch_data_of(tally->name);
    return entity;
}

static CH_WAITS struct base_status store(struct counting *c, qry_mutation **mutations, size_t count)
{
    struct base_status status;
    size_t done = 0;
    int tries = 0;
    do
        status = qry_mutate(&c->round->request, mutations, count, &done);
    while (again(c, &status, &tries));
    return status;
}

/* All have the same timestamp, by which readers find those that belong together. */
static CH_WAITS struct base_status store_all(struct counting *c)
{
    struct base_arena *arena = c->round->request.arena;
    uint64_t now_us = (uint64_t)ch_wall_us(c->round->request.server->env);
    struct tally *tally, *next;
    qry_mutation **mutations = NULL;
    size_t count = 0;
    c->round->request.scope.own = true;
    HASH_ITER(hh, c->tallies, tally, next)
    {
        bool wanted =
            tally->entities.count > 0 && (c->has_name_spaces || !tally->of->in_name_space);
        if (!wanted && !tally->stored)
            continue;
        if (count == 0)
            mutations = BASE_NEW_ARRAY(arena, qry_mutation *, BATCH);
        qry_mutation *mutation = DS_NEW(arena, Mutation, mutation);
        mutation->operation_case = wanted ? MUTATION(UPSERT) : MUTATION(DELETE);
        if (wanted)
            mutation->upsert = entity_of(arena, tally, now_us);
        else
            mutation->delete_ = key_of(arena, tally);
        mutations[count++] = mutation;
        if (count < BATCH)
            continue;
        BASE_TRY(store(c, mutations, count));
        count = 0;
        if (!qry_round_rest(c->round))
            return base_status_make(BASE_CANCELLED, "the server stops");
    }
    return store(c, mutations, count);
}

struct base_status qry_count_statistics(struct qry_round *round)
{
    struct qry_definitions *definitions;
    struct counting c = { .round = round };
    BASE_TRY(qry_catalog_reload(&round->request, &definitions));
    c.definitions = definitions;
    struct base_status status = count_all(&c);
    if (!base_failed(status))
        status = store_all(&c);
    if (!base_failed(status))
        status = qry_backfills_offer(&round->request, definitions, c.extras);
    HASH_CLEAR(hh, c.tallies);
    base_arena_free(&c.arena);
    base_arena_free(&c.entity);
    qry_definitions_drop(definitions);
    return status;
}
