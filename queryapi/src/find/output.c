/* output.c: see output.h. */
#include "output.h"

#include <sys/param.h>

#include "chassis/sim.h"
#include "entity/rows.h"

enum {
    FETCH_MAX = 300,
    /* Of the entities that come with a scan. Unlike gets, any number of scans is in flight. */
    MAPPED_BYTES_MAX = 256 << 10,
};

struct making {
    struct qry_request *request;
    const struct qry_query *query;
    const qry_mask *mask;
    qry_batch *batch;
    size_t bytes;
};

ProtobufCBinaryData qry_cursor_issue(struct qry_request *request, const struct qry_query *query,
                                     const struct qry_cursor *place)
{
    return ch_data_of(qry_cursor_encode(query, place, request->arena));
}

static void add(struct making *m, qry_result *result, const struct qry_cursor *place, size_t bytes)
{
    result->cursor = qry_cursor_issue(m->request, m->query, place);
    m->batch->entity_results[m->batch->n_entity_results++] = result;
    m->bytes += bytes + place->rank.len + place->tail.len + 100;
}

static bool is_full(const struct making *m, size_t bytes)
{
    return m->batch->n_entity_results > 0 && m->bytes + bytes > QRY_BATCH_BYTES;
}

/* ---- from the place alone ---- */

/* A projected value: as the index has it, with the database that an own key leaves out. */
static struct base_status project(struct making *m, struct base_bytes property,
                                  struct base_bytes encoded, qry_entity *entity)
{
    qry_property *entry =
        DS_NEW(m->request->arena, Entity__PropertiesEntry, entity__properties_entry);
    entry->key = ch_data_of(property);
    if (!qry_value_decode(encoded, m->request->arena, &entry->value))
        return QRY_DAMAGED;
    if (entry->value->meaning == 0) /* a user keeps its own */
        entry->value->meaning = QRY_PROJECTED;
    bool is_key = entry->value->value_type_case == VALUE(KEY_VALUE);
    qry_partition *partition = is_key ? entry->value->key_value->partition_id : NULL;
    if (partition && partition->project_id.len == 0) {
        partition->project_id = m->query->partition->project_id;
        partition->database_id = m->query->partition->database_id;
    }
    entity->properties[entity->n_properties++] = entry;
    return BASE_STATUS_OK;
}

static struct base_status project_tail(struct making *m, struct base_bytes tail, qry_entity *entity)
{
    for (size_t i = 0; i < m->query->trailing_count; i++) {
        struct base_buf plain = { 0 };
        BASE_ASSERT(qry_take_value(&tail, false, &plain));
        BASE_TRY(project(m, m->query->trailing[i].property,
                         base_buf_keep(m->request->arena, &plain), entity));
    }
    return BASE_STATUS_OK;
}

static struct base_status add_from_place(struct making *m, const struct qry_cursor *place)
{
    struct base_arena *arena = m->request->arena;
    const struct qry_query *q = m->query;
    struct base_bytes path, *values;
    qry_result *result = DS_NEW(arena, EntityResult, entity_result);
    result->entity = DS_NEW(arena, Entity, entity);
    if (!qry_rank_take(q, place->rank, arena, &values, &path) ||
        !qry_take_path(path, q->partition, arena, &result->entity->key))
        return QRY_DAMAGED;
    result->entity->properties = BASE_NEW_ARRAY(arena, qry_property *, q->projected_count + 1);
    for (size_t i = 0; i < q->projected_count; i++)
        for (size_t k = 0; k < q->order_count; k++)
            if (base_bytes_eq(q->orders[k].property, q->projected[i]))
                BASE_TRY(project(m, q->projected[i], values[k], result->entity));
    BASE_TRY(project_tail(m, place->tail, result->entity));
    add(m, result, place, q->output == QRY_PROJECTION ? ch_proto_size(&result->entity->base) : 0);
    return BASE_STATUS_OK;
}

/* ---- whole entities ---- */

/* How many entities to fetch at once: about a batch's bytes, by the size of recent ones. */
static size_t fetch_size(const struct qry_server *server, size_t most)
{
    size_t count = QRY_BATCH_BYTES / (server->entity_bytes + 100);
    most = ch_sim_threshold(server->env, "queryapi entities of a get", 4, most);
    return count < 1 ? 1 : count > most ? most : count;
}

/* The average falls slowly, unless there are many values. */
static void weigh(struct qry_server *server, const struct txn_value *values, size_t count)
{
    size_t bytes = 0;
    for (size_t i = 0; i < count; i++)
        bytes += values[i].value.len;
    size_t mean = count ? bytes / count : 0;
    server->entity_bytes = mean > server->entity_bytes || count >= FETCH_MAX
                               ? mean
                               : (server->entity_bytes * 7 + mean) / 8;
}

/* Whether the last entities that a query of this kind found had parents. Kinds may share a flag. */
static bool *has_parents(const struct qry_request *request, const struct qry_query *query)
{
    uint64_t hash = base_hash(request->database, strlen(request->database), 0);
    hash = base_hash(query->kind.data, query->kind.len, hash);
    return &request->server->has_parents[hash % QRY_KINDS_REMEMBERED];
}

/* Sort values of any length stand before the path, and the txlayer cannot tell where they end. So
 * it looks for the path's first bytes: the ancestor, or else the kind of an entity without one. */
const struct txn_mapping *qry_output_mapping(struct qry_request *request,
                                             const struct qry_read *read,
                                             const struct qry_plan *plan, size_t most)
{
    const struct qry_query *query = plan->query;
    struct base_bytes marker = plan->suffix_count ? plan->conjunction->ancestor : BASE_BYTES_EMPTY;
    bool by_kind = plan->suffix_count && !marker.len;
    bool flipped = plan->path_flipped != plan->scans[0].reverses_ties;
    struct base_buf out = { 0 };
    if (plan->scan_count > 1 || plan->checked || plan->sources || query->distinct ||
        (by_kind && *has_parents(request, query)))
        return NULL;
    if (by_kind) {
        base_buf_put_ordered(&out, query->kind);
        marker = base_buf_keep(request->arena, &out);
    }
    size_t bytes = read->bulk ? QRY_BATCH_BYTES : MAPPED_BYTES_MAX;
    struct txn_mapping *mapping = BASE_NEW(request->arena, struct txn_mapping);
    *mapping =
        (struct txn_mapping){ .skip = plan->scans[0].prefix.len,
                              .trim = flipped ? 2 : 0,
                              .invert = flipped,
                              .rows_max = MIN(most, bytes / (request->server->entity_bytes + 100)),
                              .bytes_max = bytes };
    qry_rank_put(&out, marker, flipped);
    mapping->marker = base_buf_keep(request->arena, &out);
    qry_put_space(&out, QRY_ROWS_ENTITY, query->name_space);
    mapping->prefix = base_buf_keep(request->arena, &out);
    return mapping;
}

struct base_status qry_output_read(struct qry_request *request, struct qry_read *read,
                                   const struct qry_query *query, const struct base_bytes *ranks,
                                   size_t count, struct qry_stored *stored, size_t *got)
{
    struct base_arena *arena = request->arena;
    size_t most = fetch_size(request->server, read->bulk ? QRY_BATCH_KEYS : FETCH_MAX);
    count = count < most ? count : most;
    struct txn_key *keys = BASE_NEW_ARRAY(arena, struct txn_key, count);
    struct txn_value *values = BASE_NEW_ARRAY(arena, struct txn_value, count);
    struct base_bytes path = BASE_BYTES_EMPTY;
    for (size_t i = 0; i < count; i++) {
        if (!qry_rank_take(query, ranks[i], arena, NULL, &path))
            return QRY_DAMAGED;
        keys[i] = qry_row_of_path(arena, query->name_space, path);
    }
    *has_parents(request, query) = qry_path_root_len(path) < path.len;
    BASE_TRY(qry_read_some(request, read, keys, count, 2 * QRY_BATCH_BYTES, values));
    *got = 0;
    while (*got < count && !values[*got].unread)
        ++*got;
    if (*got == 0) /* only later ones were read: one alone always is */
        BASE_TRY(qry_read_some(request, read, keys, *got = 1, 1, values));
    weigh(request->server, values, *got);
    for (size_t i = 0; i < *got; i++) {
        BASE_TRY(qry_stored_decode(&values[i], &stored[i]));
        if (!stored[i].found)
            return base_status_make(BASE_DATA_LOSS,
                                    "an index row names an entity that is not there");
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status add_entities(struct making *m, struct qry_read *read,
                                                const struct qry_cursor *places, size_t count)
{
    struct base_bytes *ranks = BASE_NEW_ARRAY(m->request->arena, struct base_bytes, count);
    for (size_t i = 0; i < count; i++)
        ranks[i] = places[i].rank;
    struct qry_stored *stored = BASE_NEW_ARRAY(m->request->arena, struct qry_stored, count);
    for (size_t from = 0, got; from < count; from += got) {
        BASE_TRY(
            qry_output_read(m->request, read, m->query, ranks + from, count - from, stored, &got));
        for (size_t i = 0; i < got; i++) {
            qry_result *result;
            if (is_full(m, stored[i].entity.len))
                return BASE_STATUS_OK;
            BASE_TRY(qry_result_full(&stored[i], m->mask, m->request->arena, &result));
            add(m, result, &places[from + i], stored[i].entity.len);
        }
    }
    return BASE_STATUS_OK;
}

struct base_status qry_output(struct qry_request *request, struct qry_read *read,
                              const struct qry_query *query, const qry_mask *mask,
                              const struct qry_cursor *places, size_t count, qry_batch *batch)
{
    struct making m = { request, query, mask, batch, 0 };
    batch->entity_results = BASE_NEW_ARRAY(request->arena, qry_result *, count + 1);
    if (query->output == QRY_ENTITIES)
        return add_entities(&m, read, places, count);
    for (size_t i = 0; i < count && !is_full(&m, 0); i++)
        BASE_TRY(add_from_place(&m, &places[i]));
    return BASE_STATUS_OK;
}
