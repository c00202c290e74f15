/* walk.c: see walk.h. */
#include "walk.h"

#include <stdlib.h>
#include <sys/param.h>

#include "base/search.h"
#include "queryapi/path.h"
#include "strata/queryapi/v1/results.pb-c.h"
#include "strata/queryapi/v1/walk.pb-c.h"

#define PB(Type) Google__Datastore__V1__##Type
#define RUN_QUERY \
    google__datastore__v1__datastore__service.methods[GOOGLE__DATASTORE__V1__DATASTORE__RUN_QUERY]
#define APPEND(arena, message, field, item)                    \
    (BASE_GROW(arena, (message)->field, (message)->n_##field), \
     (message)->field[(message)->n_##field++] = (item))
#define KEY "__key__"
#define BEHIND "\xff" /* all paths, because a kind is UTF-8 */

enum { NAMES_A_PAGE = 2000 };

/* ---- positions ---- */

static struct base_bytes position_make(struct base_arena *arena, struct base_bytes space,
                                       const qry_key *key, const char *end)
{
    struct base_buf out = { 0 };

    base_buf_put_ordered(&out, space);
    if (key)
        qry_put_path(&out, key);
    base_buf_put_str(&out, end);
    return base_buf_keep(arena, &out);
}

struct base_bytes cli_position_of(struct base_arena *arena, const qry_key *key)
{
    return position_make(arena, qry_name_space_of(key), key, "");
}

struct base_bytes cli_position_before(struct base_arena *arena, struct base_bytes space)
{
    return position_make(arena, space, NULL, "");
}

struct base_bytes cli_position_behind(struct base_arena *arena, struct base_bytes space)
{
    return position_make(arena, space, NULL, BEHIND);
}

struct base_bytes cli_position_take_space(struct base_arena *arena, struct base_bytes *position)
{
    struct base_buf space = { 0 };
    bool good = !position->len || base_take_ordered(position, &space);

    BASE_ASSERT(good);
    return base_buf_keep(arena, &space);
}

/* ---- queries ---- */

static PB(PropertyReference) * property_named(const char *name, struct base_arena *arena)
{
    PB(PropertyReference) *property = DS_NEW(arena, PropertyReference, property_reference);

    property->name = ch_data_str(name);
    return property;
}

PB(RunQueryRequest)
cli_query_new(const struct cli_source *source, struct base_bytes space, struct base_bytes kind,
              const char *order, bool keys_only, size_t limit, struct base_arena *arena)
{
    PB(RunQueryRequest) request = GOOGLE__DATASTORE__V1__RUN_QUERY_REQUEST__INIT;
    qry_query_proto *query = request.query = DS_NEW(arena, Query, query);

    request.query_type_case = GOOGLE__DATASTORE__V1__RUN_QUERY_REQUEST__QUERY_TYPE_QUERY;
    request.read_options = source->snapshot;
    request.partition_id = DS_NEW(arena, PartitionId, partition_id);
    request.project_id = request.partition_id->project_id = ch_data_str(source->project);
    request.database_id = request.partition_id->database_id = ch_data_str(source->database);
    request.partition_id->namespace_id = ch_data_of(space);
    if (kind.len)
        APPEND(arena, query, kind, DS_NEW(arena, KindExpression, kind_expression))->name =
            ch_data_of(kind);
    if (keys_only)
        APPEND(arena, query, projection, DS_NEW(arena, Projection, projection))->property =
            property_named(KEY, arena);
    if (order) {
        APPEND(arena, query, order, DS_NEW(arena, PropertyOrder, property_order))->property =
            property_named(order, arena);
        query->order[0]->direction = GOOGLE__DATASTORE__V1__PROPERTY_ORDER__DIRECTION__ASCENDING;
    }
    if (limit) {
        query->limit =
            CH_MESSAGE(arena, Google__Protobuf__Int32Value, google__protobuf__int32_value);
        query->limit->value = (int32_t)limit;
    }
    return request;
}

qry_value *cli_query_filter(qry_query_proto *query, const char *name, int op, int type,
                            struct base_arena *arena)
{
    qry_filter *filter = DS_NEW(arena, Filter, filter);

    if (!query->filter) {
        query->filter = DS_NEW(arena, Filter, filter);
        query->filter->filter_type_case =
            GOOGLE__DATASTORE__V1__FILTER__FILTER_TYPE_COMPOSITE_FILTER;
        query->filter->composite_filter = DS_NEW(arena, CompositeFilter, composite_filter);
        query->filter->composite_filter->op =
            GOOGLE__DATASTORE__V1__COMPOSITE_FILTER__OPERATOR__AND;
    }
    APPEND(arena, query->filter->composite_filter, filters, filter);
    filter->filter_type_case = GOOGLE__DATASTORE__V1__FILTER__FILTER_TYPE_PROPERTY_FILTER;
    filter->property_filter = DS_NEW(arena, PropertyFilter, property_filter);
    filter->property_filter->property = property_named(name, arena);
    filter->property_filter->op = op;
    return filter->property_filter->value = qry_value_new(arena, type);
}

/* Reads the batch at `cursor`, and moves that, or empties it at the query's end. Google's emulator
 * always says that more may follow the limit, so an empty batch ends a query too. */
static CH_WAITS struct base_status batch_read(struct cli_source *source,
                                              PB(RunQueryRequest) * request,
                                              struct base_buf *cursor, struct base_arena *arena,
                                              struct cli_walk_page *page)
{
    Strata__Queryapi__V1__EncodedResults *reply;

    source->run_encoded = RUN_QUERY;
    source->run_encoded.reply = &strata__queryapi__v1__encoded_results__descriptor;
    request->query->start_cursor = ch_data_of(base_buf_bytes(cursor));
    BASE_TRY(source->call(source->self, &source->run_encoded, request, arena, &reply));
    const Strata__Queryapi__V1__EncodedResults__Batch *batch = reply->batch;

    if (!batch)
        return base_status_make(BASE_INTERNAL, "the server returns no batch");
    page->count = batch->n_entity_results;
    page->entities = BASE_NEW_ARRAY(arena, ProtobufCBinaryData, page->count);
    for (size_t i = 0; i < page->count; i++)
        page->entities[i] = batch->entity_results[i]->entity;
    bool more = page->count ? batch->more_results != MORE(NO_MORE_RESULTS)
                            : batch->more_results == MORE(NOT_FINISHED);

    if (more && !batch->end_cursor.len)
        return base_status_make(BASE_INTERNAL, "the server returns no cursor");
    base_buf_set(cursor, more ? ch_bytes_of(batch->end_cursor) : BASE_BYTES_EMPTY);
    return BASE_STATUS_OK;
}

bool cli_has_whole_key(const qry_entity *entity)
{
    const qry_key *key = entity ? entity->key : NULL;

    for (size_t i = 0; key && i < key->n_path; i++)
        if (!key->path[i]->kind.len || !key->path[i]->id_type_case)
            return false;
    return key && key->n_path > 0 && key->n_path <= QRY_PATH_ELEMENTS_MAX;
}

struct base_status cli_walk_entity(ProtobufCBinaryData encoded, struct base_arena *arena,
                                   qry_entity **entity)
{
    ProtobufCMessage *message;

    BASE_TRY(ch_proto_decode(&google__datastore__v1__entity__descriptor, ch_bytes_of(encoded),
                             arena, &message));
    *entity = (qry_entity *)message;
    if (!cli_has_whole_key(*entity))
        return base_status_make(BASE_INTERNAL, "the server returns an entity without a key");
    return BASE_STATUS_OK;
}

/* ---- names ---- */

/* The default namespace has an id in place of a name. */
static CH_WAITS struct base_status names_read(struct cli_source *source,
                                              PB(RunQueryRequest) request, struct base_buf *cursor,
                                              struct base_arena *arena, struct qry_names *names)
{
    struct cli_walk_page page = { 0 };

    BASE_TRY(batch_read(source, &request, cursor, arena, &page));
    for (size_t i = 0; i < page.count; i++) {
        qry_entity *entity;

        BASE_TRY(cli_walk_entity(page.entities[i], arena, &entity));
        const qry_path_element *element = entity->key->path[0];

        BASE_GROW(source->arena, names->names, names->count);
        names->names[names->count++] =
            element->id_type_case == ELEMENT(NAME)
                ? base_bytes_dup(source->arena, ch_bytes_of(element->name))
                : BASE_BYTES_EMPTY;
    }
    return BASE_STATUS_OK;
}

struct base_status cli_source_names(struct cli_source *source, struct base_bytes space,
                                    const char *kind, size_t most, struct qry_names *names)
{
    struct base_arena arena = { 0 };
    struct base_buf cursor = { 0 };
    struct base_status status;
    size_t limit = MIN(most, NAMES_A_PAGE - 1) + 1;

    *names = (struct qry_names){ 0 };
    do {
        base_arena_reset(&arena);
        status = names_read(
            source, cli_query_new(source, space, base_bytes_str(kind), NULL, true, limit, &arena),
            &cursor, &arena, names);
    } while (!base_failed(status) && cursor.len && names->count <= most);
    base_arena_free(&arena);
    base_buf_free(&cursor);
    if (names->count)
        qsort(names->names, names->count, sizeof(*names->names), base_bytes_order);
    return status;
}

size_t cli_names_seek(struct qry_names names, struct base_bytes name)
{
    return BASE_SEARCH(i, names.count, base_bytes_cmp(names.names[i], name) < 0);
}

/* ---- walks ---- */

/* Leaves the page empty if the server lacks the extension. Such a server runs a trivial query. */
static CH_WAITS struct base_status page_ask(struct cli_walk *walk, size_t limit,
                                            struct base_arena *arena, struct cli_walk_page *page)
{
    struct cli_source *source = walk->source;
    PB(RunQueryRequest)
    plain = cli_query_new(source, BASE_BYTES_EMPTY, walk->kind, NULL, true, 1, arena);
    Strata__Queryapi__V1__WalkRequest request = STRATA__QUERYAPI__V1__WALK_REQUEST__INIT;
    Strata__Queryapi__V1__Walk asked = STRATA__QUERYAPI__V1__WALK__INIT;
    Strata__Queryapi__V1__WalkReply *reply;

    source->run_walk = RUN_QUERY;
    source->run_walk.request = request.base.descriptor;
    source->run_walk.reply = &strata__queryapi__v1__walk_reply__descriptor;
    request.project_id = plain.project_id;
    request.database_id = plain.database_id;
    request.partition_id = plain.partition_id;
    request.read_options = plain.read_options;
    request.query = plain.query;
    request.walk = &asked;
    asked.kind = ch_data_of(walk->kind);
    asked.after = ch_data_of(base_buf_bytes(&walk->after));
    asked.last = ch_data_of(base_buf_bytes(&walk->last));
    asked.cursor = ch_data_of(base_buf_bytes(&walk->page_cursor));
    asked.keys_only = walk->keys_only;
    asked.limit = (uint32_t)limit;
    BASE_TRY(source->call(source->self, &source->run_walk, &request, arena, &reply));
    if (!reply->page) {
        source->by_queries = true;
        return BASE_STATUS_OK;
    }
    *page = (struct cli_walk_page){ reply->page->entities, reply->page->n_entities };
    base_buf_set(&walk->page_cursor, ch_bytes_of(reply->page->cursor));
    walk->ended = !reply->page->cursor.len;
    if (page->count) {
        qry_entity *last;

        BASE_TRY(cli_walk_entity(page->entities[page->count - 1], arena, &last));
        base_buf_set(&walk->after, cli_position_of(arena, last->key));
    }
    return BASE_STATUS_OK;
}

/* A bound becomes a filter if it is a key of the query's namespace. */
static void bound_add(PB(RunQueryRequest) * request, int op, struct base_bytes bound,
                      struct base_arena *arena)
{
    struct base_bytes space = cli_position_take_space(arena, &bound);
    qry_key *key;

    if (base_bytes_eq(space, ch_bytes_of(request->partition_id->namespace_id)) && bound.len &&
        qry_take_path(bound, request->partition_id, arena, &key))
        cli_query_filter(request->query, KEY, op, VALUE(KEY_VALUE), arena)->key_value = key;
}

/* Finds the namespace in which the walk goes on. */
static bool space_find(const struct cli_walk *walk, struct base_arena *arena,
                       struct base_bytes *space)
{
    struct qry_names spaces = walk->source->spaces;
    struct base_bytes path = base_buf_bytes(&walk->after), last = base_buf_bytes(&walk->last);
    struct base_bytes from = cli_position_take_space(arena, &path);
    size_t at = cli_names_seek(spaces, from);

    if (at < spaces.count && base_bytes_eq(spaces.names[at], from))
        at += base_bytes_eq_str(path, BEHIND);
    if (at == spaces.count)
        return false;
    *space = spaces.names[at];
    return !last.len || base_bytes_cmp(cli_position_before(arena, *space), last) < 0;
}

/* `after` stays until the query has ended, because a cursor is valid only with the same filters. */
static CH_WAITS struct base_status query_ask(struct cli_walk *walk, size_t limit,
                                             struct base_arena *arena, struct cli_walk_page *page)
{
    struct cli_source *source = walk->source;
    struct base_bytes space;

    if (!source->listed)
        BASE_TRY(
            cli_source_names(source, BASE_BYTES_EMPTY, "__namespace__", SIZE_MAX, &source->spaces));
    source->listed = true;
    walk->ended = !space_find(walk, arena, &space);
    if (walk->ended)
        return BASE_STATUS_OK;
    PB(RunQueryRequest)
    request = cli_query_new(source, space, walk->kind, KEY, walk->keys_only, limit, arena);

    bound_add(&request, FILTER_OP(GREATER_THAN), base_buf_bytes(&walk->after), arena);
    bound_add(&request, FILTER_OP(LESS_THAN_OR_EQUAL), base_buf_bytes(&walk->last), arena);
    BASE_TRY(batch_read(source, &request, &walk->query_cursor, arena, page));
    if (!walk->query_cursor.len)
        base_buf_set(&walk->after, cli_position_behind(arena, space));
    return BASE_STATUS_OK;
}

struct base_status cli_walk_next(struct cli_walk *walk, size_t limit, struct base_arena *arena,
                                 struct cli_walk_page *page)
{
    *page = (struct cli_walk_page){ 0 };
    return walk->source->by_queries ? query_ask(walk, limit, arena, page)
                                    : page_ask(walk, limit, arena, page);
}

void cli_walk_seek(struct cli_walk *walk, struct base_bytes after, struct base_bytes last)
{
    base_buf_set(&walk->after, after);
    base_buf_set(&walk->last, last);
    base_buf_clear(&walk->page_cursor);
    base_buf_clear(&walk->query_cursor);
    walk->ended = last.len && base_bytes_cmp(after, last) >= 0;
}

void cli_walk_free(struct cli_walk *walk)
{
    base_buf_free(&walk->after);
    base_buf_free(&walk->last);
    base_buf_free(&walk->page_cursor);
    base_buf_free(&walk->query_cursor);
}
