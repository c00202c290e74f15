/* statistics.c: counts the entities of a database, and stores what it finds as entities, so that
 * queries and lookups find it: how many there are and how large, in all and of each kind. Their
 * kinds begin with "__". So clients can read but not write them, and they do not count themselves.
 *
 * The walk goes over the entities' rows in the order of their keys. Each page is as it is when the
 * walk comes by, because no snapshot lasts as long as a large database takes. So an entity counts
 * at most once. The walk also meets the statistics of the last count, and so knows the stale ones.
 *
 * 1. A namespace's tallies leave memory when the walk leaves the namespace. Pages and commits span
 *    namespaces.
 * 2. If the kinds do not fit in memory, they are partitioned by hash, with a walk for each part.
 *    The last walk counts the totals.
 * 3. Google tells readers to select statistics by the timestamp of their total. So the statistics
 *    of a namespace are rewritten all or not at all, and a total is written after its kinds. */
#include <uthash.h>

#include "build/backfill.h"
#include "chassis/event.h"
#include "chassis/fault.h"
#include "entity/rows.h"
#include "entity/stored.h"
#include "index/entries.h"
#include "request/stall.h"
#include "upkeep.h"

enum {
    TALLY_BYTES_MAX = 32 << 20,
    KIND_PARTS_MAX = 64,          /* a power of two; if more are needed, only totals are stored */
    REWRITTEN_NAME_SPACES = 1000, /* later ones are rewritten only if their numbers have changed */
    BATCH = 500,                  /* a commit */
};

/* Each count is followed by its bytes. */
enum { ENTITIES = 0, BUILTIN = 2, COMPOSITE = 4, NUMBERS = 6 };
static const char *const number_names[NUMBERS] = {
    "count",
    "entity_bytes",
    "builtin_index_count",
    "builtin_index_bytes",
    "composite_index_count",
    "composite_index_bytes",
};

/* What becomes one entity. */
struct tally {
    struct base_bytes kind; /* empty: a total */
    int64_t counted[NUMBERS], stored[NUMBERS];
    int64_t stored_us; /* the timestamp of an earlier count's entity; 0: there is none */
    UT_hash_handle hh;
};

/* The tallies of the database, or of a namespace. */
struct scope {
    struct base_bytes name_space;
    struct tally total, *kinds;
    struct base_arena arena;
    size_t bytes;
};

struct counting {
    struct qry_round *round;
    const struct qry_definitions *definitions;
    uint64_t began_us;
    size_t bytes_max, rewritten;
    unsigned part, parts; /* this walk's kinds; no parts: it counts only totals */
    /* The default namespace comes first, but has statistics only if another one has entities. */
    struct scope database, default_name_space, name_space;
    size_t name_spaces;             /* with entities that the walk has left, but the default one */
    struct base_arena page, entity; /* the latter has the entity's index entries too */
    qry_mutation **mutations;       /* of the next commit, in `batch` */
    size_t mutation_count;
    struct base_arena batch;
    bool has_read;
    unsigned extras; /* that the entities have */
};

static const char *statistic_of(const struct counting *c, const struct scope *scope, bool of_kind)
{
    if (scope == &c->database)
        return of_kind ? "__Stat_Kind__" : "__Stat_Total__";
    return of_kind ? "__Stat_Ns_Kind__" : "__Stat_Ns_Total__";
}

static bool is_last_walk(const struct counting *c)
{
    return c->part + 1 >= c->parts;
}

/* With twice as many parts, part n becomes the parts 2n and 2n + 1. */
static bool is_in_part(const struct counting *c, struct base_bytes kind)
{
    return c->parts > 0 &&
           base_hash(kind.data, kind.len, 0) % KIND_PARTS_MAX * c->parts / KIND_PARTS_MAX ==
               c->part;
}

static bool is_full(const struct counting *c)
{
    return c->database.bytes + c->default_name_space.bytes + c->name_space.bytes > c->bytes_max;
}

static struct tally *tally_of(struct scope *scope, struct base_bytes kind)
{
    struct tally *tally;
    HASH_FIND(hh, scope->kinds, kind.data, kind.len, tally);
    if (tally)
        return tally;
    tally = BASE_NEW(&scope->arena, struct tally);
    tally->kind = base_bytes_dup(&scope->arena, kind);
    HASH_ADD_KEYPTR(hh, scope->kinds, tally->kind.data, kind.len, tally);
    scope->bytes += sizeof(*tally) + kind.len;
    return tally;
}

static void scope_clear(struct scope *scope)
{
    HASH_CLEAR(hh, scope->kinds);
    base_arena_free(&scope->arena);
    *scope = (struct scope){ 0 };
}

/* The tallies are only in memory, so a step that has timed out is repeated here. */
static CH_WAITS bool again(struct counting *c, struct base_status *status, int *tries)
{
    struct qry_request *request = &c->round->request;
    if (!c->has_read || !qry_pause_to_retry(request->server->env, status, tries))
        return false;
    request->deadline = ch_in(request->server->env, QRY_DEADLINE_S * CH_S);
    return true;
}

static CH_WAITS struct base_status rest(struct counting *c)
{
    return qry_round_rest(c->round) ? BASE_STATUS_OK
                                    : base_status_make(BASE_CANCELLED, "the server stops");
}

/* ---- storing ---- */

static qry_value *put(struct base_arena *arena, qry_entity *entity, const char *name, int type)
{
    return qry_property_add(arena, entity, base_bytes_str(name), type);
}

static qry_key *key_of(struct counting *c, const struct scope *scope, struct base_bytes kind)
{
    struct base_arena *arena = &c->batch;
    qry_key *key = DS_NEW(arena, Key, key);
    key->partition_id = DS_NEW(arena, PartitionId, partition_id);
    key->partition_id->namespace_id = ch_data_of(base_bytes_dup(arena, scope->name_space));
    qry_path_element *element = qry_element_add(arena, key);
    element->kind = ch_data_str(statistic_of(c, scope, kind.len > 0));
    element->id_type_case = ELEMENT(NAME);
    element->name =
        kind.len > 0 ? ch_data_of(base_bytes_dup(arena, kind)) : ch_data_str("total_entity_usage");
    return key;
}

static qry_entity *entity_of(struct counting *c, qry_key *key, const struct tally *tally)
{
    struct base_arena *arena = &c->batch;
    const int64_t *numbers = tally->counted;
    qry_entity *entity = DS_NEW(arena, Entity, entity);
    entity->key = key;
    for (size_t i = 0; i < NUMBERS; i++)
        put(arena, entity, number_names[i], VALUE(INTEGER_VALUE))->integer_value = numbers[i];
    put(arena, entity, "bytes", VALUE(INTEGER_VALUE))->integer_value =
        numbers[ENTITIES + 1] + numbers[BUILTIN + 1] + numbers[COMPOSITE + 1];
    put(arena, entity, "timestamp", VALUE(TIMESTAMP_VALUE))->timestamp_value =
        qry_time_of(arena, c->began_us);
    if (tally->kind.len > 0)
        put(arena, entity, "kind_name", VALUE(STRING_VALUE))->string_value = key->path[0]->name;
    return entity;
}

static CH_WAITS struct base_status commit(struct counting *c)
{
    struct base_status status;
    size_t done = 0;
    int tries = 0;
    do
        status = qry_mutate(&c->round->request, c->mutations, c->mutation_count, &done);
    while (again(c, &status, &tries));
    base_arena_reset(&c->batch);
    c->mutations = NULL;
    c->mutation_count = 0;
    return base_failed(status) ? status : rest(c);
}

/* Writes the tally's entity, or deletes it if it is stale or not wanted. */
static CH_WAITS struct base_status store(struct counting *c, const struct scope *scope,
                                         const struct tally *tally, bool wanted)
{
    wanted &= tally->counted[ENTITIES] > 0;
    if (!wanted && !tally->stored_us)
        return BASE_STATUS_OK;
    qry_key *key = key_of(c, scope, tally->kind);
    qry_mutation *mutation = DS_NEW(&c->batch, Mutation, mutation);
    mutation->operation_case = wanted ? MUTATION(UPSERT) : MUTATION(DELETE);
    if (wanted)
        mutation->upsert = entity_of(c, key, tally);
    else
        mutation->delete_ = key;
    BASE_GROW(&c->batch, c->mutations, c->mutation_count);
    c->mutations[c->mutation_count++] = mutation;
    return c->mutation_count < BATCH ? BASE_STATUS_OK : commit(c);
}

/* A scope that fits into one commit is not divided. */
static CH_WAITS struct base_status store_scope(struct counting *c, const struct scope *scope,
                                               bool wanted)
{
    if (c->mutation_count + HASH_COUNT(scope->kinds) >= BATCH)
        BASE_TRY(commit(c));
    for (const struct tally *tally = scope->kinds; tally; tally = tally->hh.next)
        BASE_TRY(store(c, scope, tally, wanted));
    return is_last_walk(c) ? store(c, scope, &scope->total, wanted) : BASE_STATUS_OK;
}

/* Timestamps differ if a count was interrupted between two commits. */
static bool is_unchanged(const struct scope *scope)
{
    const struct tally *total = &scope->total;
    for (const struct tally *tally = scope->kinds; tally; tally = tally->hh.next)
        if (tally->stored_us != total->stored_us ||
            memcmp(tally->counted, tally->stored, sizeof(tally->stored)) != 0)
            return false;
    return memcmp(total->counted, total->stored, sizeof(total->stored)) == 0;
}

/* A walk for a part of the kinds cannot tell that a namespace is unchanged. */
static CH_WAITS struct base_status leave_name_space(struct counting *c)
{
    struct scope *scope = &c->name_space;
    c->name_spaces += scope->total.counted[ENTITIES] > 0;
    if (c->name_spaces <= c->rewritten || c->parts > 1 || !is_unchanged(scope))
        BASE_TRY(store_scope(c, scope, true));
    scope_clear(scope);
    return BASE_STATUS_OK;
}

/* ---- counting ---- */

static void add(struct tally *tally, const int64_t numbers[NUMBERS])
{
    for (size_t i = 0; i < NUMBERS; i++)
        tally->counted[i] += numbers[i];
}

static void count_entity(struct counting *c, struct scope *scope, const qry_entity *entity,
                         size_t bytes)
{
    struct qry_entries entries;
    struct base_bytes kind = ch_bytes_of(entity->key->path[entity->key->n_path - 1]->kind);
    int64_t numbers[NUMBERS] = { 1, (int64_t)bytes };
    qry_entries_of_stored(entity, qry_foreign_form_of(c->definitions), c->definitions->indexes,
                          c->definitions->count, &c->entity, &entries);
    c->extras |= qry_extras_of(entity);
    for (size_t i = 0; i < entries.count; i++) {
        const struct qry_entry *entry = &entries.items[i];
        if (entry->outdated)
            continue;
        size_t at = entry->key.data[0] == QRY_ROWS_COMPOSITE ? COMPOSITE : BUILTIN;
        numbers[at]++;
        numbers[at + 1] += (int64_t)(entry->key.len + entry->value.len);
    }
    add(&c->database.total, numbers);
    add(&scope->total, numbers);
    if (!is_in_part(c, kind))
        return;
    add(tally_of(&c->database, kind), numbers);
    add(tally_of(scope, kind), numbers);
}

static void read_stored(struct tally *tally, const qry_entity *entity)
{
    for (size_t i = 0; i < entity->n_properties; i++) {
        const qry_value *value = entity->properties[i]->value;
        if (value->value_type_case == VALUE(TIMESTAMP_VALUE))
            tally->stored_us =
                value->timestamp_value->seconds * 1000000 + value->timestamp_value->nanos / 1000;
        for (size_t k = 0; k < NUMBERS && value->value_type_case == VALUE(INTEGER_VALUE); k++)
            if (base_bytes_eq_str(ch_bytes_of(entity->properties[i]->key), number_names[k]))
                tally->stored[k] = value->integer_value;
    }
}

/* Notes an entity of an earlier count, if it is one of this scope. */
static CH_WAITS struct base_status note_stored(struct counting *c, struct scope *scope,
                                               const qry_entity *entity)
{
    const qry_path_element *element = entity->key->path[0];
    struct base_bytes statistic = ch_bytes_of(element->kind);
    if (base_bytes_eq_str(statistic, statistic_of(c, scope, false)))
        read_stored(&scope->total, entity);
    if (!base_bytes_eq_str(statistic, statistic_of(c, scope, true)) ||
        element->id_type_case != ELEMENT(NAME))
        return BASE_STATUS_OK;
    struct base_bytes kind = ch_bytes_of(element->name);
    if (c->parts == 0)
        return store(c, scope, &(struct tally){ kind, .stored_us = 1 }, false);
    if (is_in_part(c, kind))
        read_stored(tally_of(scope, kind), entity);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status count_row(struct counting *c, const struct txn_row *row)
{
    struct txn_value value = { .found = true, .value = row->value, .timestamp = row->timestamp };
    struct qry_stored stored;
    qry_entity *entity;
    BASE_TRY(qry_stored_decode(&value, &stored));
    base_arena_reset(&c->entity);
    BASE_TRY(qry_stored_entity(&stored, &c->entity, &entity));
    struct base_bytes name_space = qry_name_space_of(entity->key);
    struct scope *scope = name_space.len > 0 ? &c->name_space : &c->default_name_space;
    if (!base_bytes_eq(name_space, scope->name_space)) {
        BASE_TRY(leave_name_space(c));
        scope->name_space = base_bytes_dup(&scope->arena, name_space);
    }
    if (!qry_is_statistic(entity->key)) {
        count_entity(c, scope, entity, row->key.len + row->value.len);
        return BASE_STATUS_OK;
    }
    BASE_TRY(note_stored(c, &c->database, entity));
    return note_stored(c, scope, entity);
}

/* Moves *at behind the page, or empties it after the last one. */
static CH_WAITS struct base_status count_page(struct counting *c, struct base_buf *at)
{
    static const uint8_t entities_end[1] = { QRY_ROWS_ENTITY + 1 };
    struct qry_request *request = &c->round->request;
    struct txn_scan scan = { base_buf_bytes(at), base_bytes(entities_end, 1), .bulk = true };
    struct txn_page page = { 0 };
    struct base_status status;
    int tries = 0;
    base_arena_reset(&c->page);
    do
        status = txn_scan(request->server->txn, request->database, 0, &scan, request->deadline,
                          &c->page, &page);
    while (again(c, &status, &tries));
    BASE_TRY(status);
    c->has_read = true;
    for (size_t i = 0; i < page.count && !is_full(c); i++) {
        BASE_TRY(count_row(c, &page.rows[i]));
        ch_yield_if_long();
    }
    base_buf_set(at, page.more ? page.next : BASE_BYTES_EMPTY);
    return rest(c);
}

/* Counts and stores one part of the kinds. It ends early if the memory is full. */
static CH_WAITS struct base_status walk(struct counting *c)
{
    struct base_buf at = { 0 };
    struct base_status status;
    c->name_spaces = 0;
    base_buf_put_u8(&at, QRY_ROWS_ENTITY);
    do
        status = count_page(c, &at);
    while (!base_failed(status) && at.len > 0 && !is_full(c));
    base_buf_free(&at);
    BASE_TRY(status);
    if (!is_full(c)) {
        BASE_TRY(leave_name_space(c));
        BASE_TRY(store_scope(c, &c->default_name_space, c->name_spaces > 0));
        BASE_TRY(store_scope(c, &c->database, true));
    }
    return commit(c);
}

static CH_WAITS struct base_status count_all(struct counting *c)
{
    for (c->parts = 1;;) {
        struct base_status status = walk(c);
        bool full = is_full(c);
        scope_clear(&c->database);
        scope_clear(&c->default_name_space);
        scope_clear(&c->name_space);
        if (base_failed(status) || (!full && is_last_walk(c)))
            return status;
        if (!full) {
            c->part++;
        } else if (c->parts < KIND_PARTS_MAX) {
            c->part *= 2;
            c->parts *= 2;
        } else {
            c->parts = 0;
            ch_event(
                c->round->request.server->env, CH_LOG_WARN,
                "database %s has too many kinds for __Stat_Kind__ and __Stat_Ns_Kind__, so its "
                "statistics have only totals",
                c->round->request.database);
        }
    }
}

struct base_status qry_count_statistics(struct qry_round *round)
{
    enum { FEW_BYTES = 4 << 10, FEW_NAME_SPACES = 3 };
    struct ch_env *env = round->request.server->env;
    bool few = ch_fault_hit(env, "queryapi.small_statistics");
    struct qry_definitions *definitions;
    struct counting c = { .round = round,
                          .began_us = (uint64_t)ch_wall_us(env),
                          .bytes_max = few ? FEW_BYTES : TALLY_BYTES_MAX,
                          .rewritten = few ? FEW_NAME_SPACES : REWRITTEN_NAME_SPACES };
    BASE_TRY(qry_catalog_reload(&round->request, &definitions));
    c.definitions = definitions;
    round->request.scope.own = true;
    struct base_status status = count_all(&c);
    if (!base_failed(status))
        status = qry_backfills_offer(&round->request, definitions, c.extras);
    base_arena_free(&c.page);
    base_arena_free(&c.entity);
    base_arena_free(&c.batch);
    qry_definitions_drop(definitions);
    return status;
}
