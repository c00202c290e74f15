/* datastore.c: entities as the items of a copy. A set is a kind in a namespace. An item's key is
 * the ordered form of the entity's path (queryapi/path.h), and its value is the Entity message.
 * Where that would make many small sets, they are pooled (datastore_pool.c). */
#include "datastore.h"

#include <math.h>
#include <stdlib.h>

#include "queryapi/key_text.h"
#include "queryapi/path.h"

#define PB(Type) Google__Datastore__V1__##Type
#define METHOD(NAME) \
    &google__datastore__v1__datastore__service.methods[GOOGLE__DATASTORE__V1__DATASTORE__##NAME]
#define KEY "__key__"

enum {
    SAMPLES_A_RANGE = 16,
    SAMPLES_MIN = 8,      /* a kind with fewer is too small to cut */
    LOOKUP_KEYS = 100,    /* bounds a page of large entities */
    PLAIN_SETS_MAX = 200, /* a side with more has pools */
    YEAR_2000_S = 946684800
};

/* ---- queries ---- */

qry_partition *copy_partition_of(const struct copy *copy, struct base_bytes space,
                                 struct base_arena *arena)
{
    qry_partition *partition = DS_NEW(arena, PartitionId, partition_id);

    partition->project_id = ch_data_str(copy->project);
    partition->database_id = ch_data_str(copy->database);
    partition->namespace_id = ch_data_of(space);
    return partition;
}

/* Its partition has only the namespace. */
static qry_key *key_decode(const struct copy_set *set, struct base_bytes bytes,
                           struct base_arena *arena)
{
    qry_partition *partition = DS_NEW(arena, PartitionId, partition_id);
    qry_key *key;

    partition->namespace_id =
        ch_data_of(copy_is_pool(set) ? cli_position_take_space(arena, &bytes) : set->space);
    bool good = qry_take_path(bytes, partition, arena, &key);

    BASE_ASSERT(good);
    return key;
}

qry_key *copy_key_of(const struct copy *copy, const struct copy_set *set, struct base_bytes key,
                     struct base_arena *arena)
{
    qry_key *decoded = key_decode(set, key, arena);

    decoded->partition_id->project_id = ch_data_str(copy->project);
    decoded->partition_id->database_id = ch_data_str(copy->database);
    return decoded;
}

static struct base_bytes path_of(const qry_key *key, struct base_arena *arena)
{
    struct base_buf path = { 0 };

    qry_put_path(&path, key);
    return base_buf_keep(arena, &path);
}

static struct base_status results_check(const struct copy_side *side, qry_result **results,
                                        size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (!cli_has_whole_key(results[i]->entity))
            return base_status_make(BASE_INTERNAL, "%s returns an entity without a key",
                                    side->address);
    return BASE_STATUS_OK;
}

/* Gets the next batch that has results, or the last one, and moves the request behind it. Google's
 * emulator always says that more may follow the limit, so an empty batch ends a query too. */
static CH_WAITS struct base_status batch_next(struct copy_side *side, PB(RunQueryRequest) * request,
                                              struct base_arena *arena, const qry_batch **out,
                                              bool *more)
{
    for (;;) {
        PB(RunQueryResponse) * reply;

        BASE_TRY(copy_call(side, METHOD(RUN_QUERY), request, arena, &reply));
        const qry_batch *batch = *out = reply->batch;

        if (!batch)
            return base_status_make(BASE_INTERNAL, "%s returns no batch", side->address);
        request->query->start_cursor = batch->end_cursor;
        *more = batch->n_entity_results && batch->more_results != MORE(NO_MORE_RESULTS);
        if (batch->n_entity_results || batch->more_results != MORE(NOT_FINISHED))
            return results_check(side, batch->entity_results, batch->n_entity_results);
    }
}

/* ---- the survey ---- */

static CH_WAITS struct base_status names_list(struct copy_side *side, struct base_bytes space,
                                              const char *kind, size_t most,
                                              struct qry_names *names)
{
    struct base_status status = cli_source_names(&side->entities, space, kind, most, names);

    if (status.code == BASE_INVALID_ARGUMENT || status.code == BASE_UNIMPLEMENTED)
        return base_status_wrap(status, "listing %s, which --namespace with --kinds avoids", kind);
    return status;
}

bool copy_is_reserved(struct base_bytes name)
{
    return name.len >= 4 && memcmp(name.data, "__", 2) == 0 &&
           memcmp(name.data + name.len - 2, "__", 2) == 0;
}

/* Google's services keep data in reserved kinds and namespaces, such as App Engine's __BlobInfo__.
 * No client may write there. */
static void reserved_omit(struct copy *copy, const struct copy_side *side, const char *what,
                          struct base_bytes name, struct base_bytes space)
{
    const char *text = base_arena_printf(
        &copy->pass, "the reserved %s %s%s%s%s", what, cli_one_line(&copy->pass, name),
        space.len ? " in the namespace " : "", cli_one_line(&copy->pass, space),
        side->is_source ? "" : " of the target");

    copy_omit(copy, text, side->is_source ? "does not carry over" : NULL);
}

static CH_WAITS struct base_status side_call(void *side, const struct ch_method *method,
                                             const void *request, struct base_arena *arena,
                                             void *reply)
{
    return copy_call(side, method, request, arena, reply);
}

static CH_WAITS struct base_status spaces_list(struct copy *copy, struct copy_side *side)
{
    struct qry_names all = { 0 }, *spaces = &side->entities.spaces;

    side->entities =
        (struct cli_source){ side_call,      side,        copy->project,
                             copy->database, &copy->pass, .by_queries = side->is_google,
                             .listed = true };
    if (copy->name_space)
        qry_names_add(&copy->pass, &all, base_bytes_str(copy->name_space));
    else
        BASE_TRY(names_list(side, BASE_BYTES_EMPTY, "__namespace__", SIZE_MAX, &all));
    spaces->names = all.names;
    for (size_t i = 0; i < all.count; i++) {
        if (copy_is_reserved(all.names[i]))
            reserved_omit(copy, side, "namespace", all.names[i], BASE_BYTES_EMPTY);
        else
            spaces->names[spaces->count++] = all.names[i];
    }
    return BASE_STATUS_OK;
}

/* The kinds that a side has in some namespaces. */
struct listing {
    struct copy_side *side;
    struct qry_names spaces, *kinds; /* of each of them */
    size_t count;                    /* of all kinds */
};

/* Stops when the count is above `most`. */
static CH_WAITS struct base_status kinds_list(struct copy *copy, struct copy_side *side,
                                              struct qry_names spaces, size_t most,
                                              struct listing *out)
{
    struct qry_names chosen = { 0 };

    *out =
        (struct listing){ side, spaces, BASE_NEW_ARRAY(&copy->pass, struct qry_names, spaces.count),
                          spaces.count > most ? spaces.count : 0 };
    for (size_t i = 0; i < copy->name_count; i++)
        qry_names_add(&copy->pass, &chosen, base_bytes_str(copy->names[i]));
    for (size_t i = 0; i < spaces.count && out->count <= most; i++) {
        out->kinds[i] = chosen;
        if (!chosen.count)
            BASE_TRY(names_list(side, spaces.names[i], "__kind__", most, &out->kinds[i]));
        out->count += out->kinds[i].count;
    }
    return BASE_STATUS_OK;
}

static struct base_status sets_add(struct copy *copy, const struct listing *listing)
{
    for (size_t i = 0; i < listing->spaces.count; i++) {
        for (size_t k = 0; k < listing->kinds[i].count; k++) {
            struct base_bytes space = listing->spaces.names[i], kind = listing->kinds[i].names[k];
            struct copy_set *set;

            if (copy_is_reserved(kind)) {
                if (!copy->name_count && !base_bytes_starts_with(kind, BASE_BYTES_LIT("__Stat_")))
                    reserved_omit(copy, listing->side, "kind", kind, space);
                continue;
            }
            BASE_TRY(copy_set_get(copy, space, kind, &set));
            set->listed = set->changes_kept = true;
            set->schema = NULL;
        }
    }
    return BASE_STATUS_OK;
}

/* --quick reads the beginning of each kind, so it has no pools. */
static CH_WAITS struct base_status sets_list(struct copy *copy)
{
    struct copy_side *sides[] = { &copy->source, &copy->target };
    struct listing listings[2];
    size_t most = copy->quick ? SIZE_MAX : PLAIN_SETS_MAX;
    bool pools = !copy->quick && copy_has_pools(copy);

    for (int i = 0; i < 2; i++)
        BASE_TRY(spaces_list(copy, sides[i]));
    for (int i = 0; i < 2 && !pools; i++) {
        BASE_TRY(kinds_list(copy, sides[i], sides[i]->entities.spaces, most, &listings[i]));
        pools = listings[i].count > most;
    }
    if (pools)
        BASE_TRY(copy_pools_survey(copy));
    for (int i = 0; i < 2; i++) {
        if (pools)
            BASE_TRY(kinds_list(copy, sides[i], copy->unpooled, SIZE_MAX, &listings[i]));
        BASE_TRY(sets_add(copy, &listings[i]));
    }
    return BASE_STATUS_OK;
}

/* A name in --kinds that leads to no entity is probably misspelt, so --verify must not pass. */
static CH_WAITS struct base_status name_check(struct copy *copy, struct base_bytes name)
{
    struct copy_side *sides[] = { &copy->source, &copy->target };

    for (struct copy_set *set = copy->sets; set; set = set->hh.next) {
        for (int i = 0; i < 2 && set->listed && base_bytes_eq(set->name, name); i++) {
            struct copy_query query = { set, .keys_only = true, .limit = 1 };
            struct copy_page page = { 0 };
            struct base_status status = copy->api->read(copy, sides[i], &query, &page);

            base_arena_free(&page.arena);
            if (base_failed(status) || page.last.len)
                return status;
        }
    }
    copy_omit(copy,
              base_arena_printf(&copy->pass, "the %skind %s of --kinds%s",
                                copy_is_reserved(name) ? "reserved " : "",
                                cli_one_line(&copy->pass, name),
                                copy_is_reserved(name) ? "" : " (which neither side has)"),
              "is left out");
    copy->differences++;
    return BASE_STATUS_OK;
}

static const qry_value *property_get(const qry_entity *entity, struct base_bytes name, int type)
{
    for (size_t i = 0; i < entity->n_properties; i++)
        if (base_bytes_eq(ch_bytes_of(entity->properties[i]->key), name) &&
            (int)entity->properties[i]->value->value_type_case == type)
            return entity->properties[i]->value;
    return NULL;
}

/* The statistics cost one read, where a count would scan every key. They may be missing or old. */
static CH_WAITS void total_estimate(struct copy *copy)
{
    PB(RunQueryRequest)
    request = cli_query_new(&copy->source.entities, BASE_BYTES_EMPTY,
                            BASE_BYTES_LIT("__Stat_Total__"), NULL, false, 1, &copy->pass);
    const qry_batch *batch;
    bool more;

    if (base_status_drop(batch_next(&copy->source, &request, &copy->pass, &batch, &more)) ||
        !batch->n_entity_results)
        return;
    const qry_value *count = property_get(batch->entity_results[0]->entity, BASE_BYTES_LIT("count"),
                                          VALUE(INTEGER_VALUE));

    copy->total = count ? (uint64_t)count->integer_value : 0;
}

/* A kind that only the target has is a set too, since the source may have lost its last entity. */
static CH_WAITS struct base_status survey(struct copy *copy)
{
    BASE_TRY(sets_list(copy));
    for (size_t i = 0; i < copy->name_count && !copy->surveyed; i++)
        BASE_TRY(name_check(copy, base_bytes_str(copy->names[i])));
    if (copy->name_count)
        copy_omit(copy, "the kinds that --kinds does not name", NULL);
    if (copy->name_space)
        copy_omit(copy, "the namespaces that --namespace does not name", NULL);
    if (!copy->surveyed && !copy->name_space && !copy->name_count)
        total_estimate(copy);
    return copy_datastore_settings_survey(copy);
}

static CH_WAITS struct base_status split(struct copy *copy, const struct copy_set *set,
                                         size_t ranges, struct base_arena *arena,
                                         struct base_bytes **keys, size_t *count)
{
    if (copy_is_pool(set)) {
        copy_pool_split(copy, ranges, arena, keys, count);
        return BASE_STATUS_OK;
    }
    PB(RunQueryRequest)
    request = cli_query_new(&copy->source.entities, set->space, set->name, "__scatter__", true,
                            ranges * SAMPLES_A_RANGE - 1, arena);
    const qry_batch *batch;
    bool more;
    struct base_status status = batch_next(&copy->source, &request, arena, &batch, &more);

    if (base_failed(status)) /* Without __scatter__, the kind is one range. */
        return base_status_unless(base_status_unless(status, BASE_INVALID_ARGUMENT),
                                  BASE_FAILED_PRECONDITION);
    *count = batch->n_entity_results < SAMPLES_MIN ? 0 : batch->n_entity_results;
    *keys = BASE_NEW_ARRAY(arena, struct base_bytes, *count);
    for (size_t i = 0; i < *count; i++)
        (*keys)[i] = path_of(batch->entity_results[i]->entity->key, arena);
    return BASE_STATUS_OK;
}

/* ---- reading ---- */

/* The last second in which the entity lives. It is infinite without a time to live. */
static double expires_s(const struct copy_set *set, const qry_entity *entity)
{
    const struct copy_ttl *ttl = set->schema;
    const qry_key *key = entity->key;

    while (ttl && !base_bytes_eq(ttl->kind, ch_bytes_of(key->path[key->n_path - 1]->kind)))
        ttl = ttl->next;
    const qry_value *end = ttl ? property_get(entity, ttl->property, VALUE(TIMESTAMP_VALUE)) : NULL;

    return end ? (double)end->timestamp_value->seconds + (double)ttl->offset_s : INFINITY;
}

/* Each side deletes expired entities in its own time, so both are read as if they were gone. */
void copy_entity_add(struct copy *copy, const struct copy_set *set, qry_entity *entity,
                     struct copy_page *page)
{
    const qry_key *key = entity->key;
    struct base_bytes bytes =
        copy_is_pool(set) ? cli_position_of(&page->arena, key) : path_of(key, &page->arena);
    int64_t now_s = ch_wall_us(copy->cli->env) / 1000000;
    bool expired = expires_s(set, entity) < (double)now_s;

    copy_page_add(
        page, (struct copy_item){ bytes, expired ? NULL : entity, ch_proto_size(&entity->base) });
}

static CH_WAITS struct base_status lookup(struct copy *copy, struct copy_side *side,
                                          const struct copy_query *query, struct copy_page *page)
{
    PB(LookupRequest) request = GOOGLE__DATASTORE__V1__LOOKUP_REQUEST__INIT;
    size_t count = MIN(query->key_count, LOOKUP_KEYS);

    request.project_id = ch_data_str(copy->project);
    request.database_id = ch_data_str(copy->database);
    for (size_t i = 0; i < count; i++)
        COPY_APPEND(&page->arena, &request, keys,
                    copy_key_of(copy, query->set, query->keys[i], &page->arena));
    while (request.n_keys) {
        PB(LookupResponse) * reply;

        BASE_TRY(copy_call(side, METHOD(LOOKUP), &request, &page->arena, &reply));
        BASE_TRY(results_check(side, reply->found, reply->n_found));
        for (size_t i = 0; i < reply->n_found; i++)
            copy_entity_add(copy, query->set, reply->found[i]->entity, page);
        request.keys = reply->deferred;
        request.n_keys = reply->n_deferred;
    }
    if (page->count) /* An item begins with its key. */
        qsort(page->items, page->count, sizeof(*page->items), base_bytes_order);
    page->last = query->keys[count - 1];
    page->more = count < query->key_count;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status page_read(struct copy *copy, struct copy_side *side,
                                             const struct copy_query *query, struct copy_page *page)
{
    struct base_arena *arena = &page->arena;
    const qry_batch *batch;

    if (query->key_count)
        return lookup(copy, side, query, page);
    if (copy_is_pool(query->set))
        return copy_pool_read(copy, side, query, page);
    PB(RunQueryRequest)
    request = cli_query_new(&side->entities, query->set->space, query->set->name, KEY,
                            query->keys_only, query->limit, arena);

    if (query->after.len)
        cli_query_filter(request.query, KEY, FILTER_OP(GREATER_THAN), VALUE(KEY_VALUE), arena)
            ->key_value = copy_key_of(copy, query->set, query->after, arena);
    if (query->last.len)
        cli_query_filter(request.query, KEY, FILTER_OP(LESS_THAN_OR_EQUAL), VALUE(KEY_VALUE), arena)
            ->key_value = copy_key_of(copy, query->set, query->last, arena);
    BASE_TRY(batch_next(side, &request, arena, &batch, &page->more));
    for (size_t i = 0; i < batch->n_entity_results; i++)
        copy_entity_add(copy, query->set, batch->entity_results[i]->entity, page);
    return BASE_STATUS_OK;
}

static PB(RunQueryRequest) changes_query(struct copy *copy, const struct copy_set *set,
                                         int64_t since_s, size_t limit, struct base_arena *arena)
{
    PB(RunQueryRequest)
    request = cli_query_new(&copy->source.entities, set->space, set->name, copy->changed, true,
                            limit, arena);
    qry_time *since = CH_MESSAGE(arena, qry_time, google__protobuf__timestamp);

    since->seconds = since_s;
    cli_query_filter(request.query, copy->changed, FILTER_OP(GREATER_THAN_OR_EQUAL),
                     VALUE(TIMESTAMP_VALUE), arena)
        ->timestamp_value = since;
    return request;
}

/* A kind in which no entity has the property as an indexed timestamp cannot tell its changes. */
static CH_WAITS struct base_status changes_list(struct copy *copy, struct copy_keys *keys,
                                                struct base_arena *arena, struct base_arena *page,
                                                bool *found)
{
    PB(RunQueryRequest) request = changes_query(copy, keys->set, YEAR_2000_S, 1, arena);
    const qry_batch *batch;
    bool more;
    struct base_status status = batch_next(&copy->source, &request, page, &batch, &more);

    if (base_failed(status)) /* The property is exempt from the built-in index. */
        return base_status_unless(status, BASE_FAILED_PRECONDITION);
    *found = batch->n_entity_results > 0;
    request = changes_query(copy, keys->set, keys->set->since_us / 1000000, COPY_PAGE_ITEMS, arena);
    for (more = *found; more && !copy_dry_run_is_over(copy, keys->set);) {
        struct base_arena before = *page; /* has the cursor */

        *page = (struct base_arena){ 0 };
        status = batch_next(&copy->source, &request, page, &batch, &more);
        base_arena_free(&before);
        BASE_TRY(status);
        for (size_t i = 0; i < batch->n_entity_results; i++)
            BASE_TRY(
                copy_keys_add(copy, keys, path_of(batch->entity_results[i]->entity->key, page)));
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status changes(struct copy *copy, struct copy_keys *keys, bool *found)
{
    struct base_arena arena = { 0 }, page = { 0 };
    struct base_status status = copy->changed && !copy_is_pool(keys->set)
                                    ? changes_list(copy, keys, &arena, &page, found)
                                    : BASE_STATUS_OK;

    base_arena_free(&arena);
    base_arena_free(&page);
    return status;
}

/* ---- comparing ---- */

static int property_order(const void *a, const void *b)
{
    return base_bytes_cmp(ch_bytes_of((*(qry_property *const *)a)->key),
                          ch_bytes_of((*(qry_property *const *)b)->key));
}

static void value_sort(qry_value *value);

static void entity_sort(qry_entity *entity)
{
    if (entity->n_properties)
        qsort(entity->properties, entity->n_properties, sizeof(qry_property *), property_order);
    for (size_t i = 0; i < entity->n_properties; i++)
        value_sort(entity->properties[i]->value);
}

static void value_sort(qry_value *value)
{
    if (value->value_type_case == VALUE(ENTITY_VALUE))
        entity_sort(value->entity_value);
    if (value->value_type_case == VALUE(ARRAY_VALUE))
        for (size_t i = 0; i < value->array_value->n_values; i++)
            value_sort(value->array_value->values[i]);
}

static bool equal(void *a, void *b)
{
    qry_entity left = *(qry_entity *)a, right = *(qry_entity *)b;

    left.key = right.key = NULL;
    entity_sort(&left);
    entity_sort(&right);
    return ch_proto_equal(&left.base, &right.base);
}

static void item_digest(const struct copy_set *set, const struct copy_item *item, bool removes,
                        struct copy_digest *digest)
{
    qry_entity properties = *(qry_entity *)item->value;
    struct base_buf bytes = { 0 };

    properties.key = NULL;
    entity_sort(&properties);
    ch_proto_encode(&properties.base, &bytes);
    uint64_t hash = copy_hash(base_buf_bytes(&bytes), copy_hash(item->key, 0));

    copy_digest_add(digest, removes ? -hash : hash, expires_s(set, item->value));
    base_buf_free(&bytes);
}

static const char *key_text(struct base_arena *arena, const struct copy_set *set,
                            struct base_bytes bytes)
{
    qry_key *key = key_decode(set, bytes, arena);
    struct base_bytes space = qry_name_space_of(key);
    const char *text = qry_key_to_text(arena, key);

    if (space.len)
        text = base_arena_printf(arena, "%s in the namespace %.*s", text, BASE_FMT(space));
    return cli_one_line(arena, base_bytes_str(text));
}

/* A pool hides its kinds and namespaces, and any of them may vanish alone. Kinds that are each too
 * small to be guarded may also vanish together, as a namespace or from all namespaces. */
static void groups_count(struct copy_census *census, const struct copy_set *set,
                         const struct copy_item *from, const struct copy_item *to,
                         struct base_arena *scratch)
{
    const qry_key *key = ((const qry_entity *)to->value)->key;
    const char *kind = cli_one_line(scratch, ch_bytes_of(key->path[key->n_path - 1]->kind));
    struct base_bytes name = qry_name_space_of(key);
    const char *space =
        name.len ? base_arena_printf(scratch, "the namespace %s", cli_one_line(scratch, name))
                 : "the default namespace";

    if (copy_is_pool(set))
        copy_census_add(census, base_arena_printf(scratch, "%s in %s", kind, space), !from);
    copy_census_add(census, space, !from);
    copy_census_add(census, base_arena_printf(scratch, "%s in all namespaces", kind), !from);
}

const struct copy_api copy_datastore = { .name = "datastore",
                                         .items = "entities",
                                         .survey = survey,
                                         .groups_count = groups_count,
                                         .schema = copy_datastore_schema,
                                         .writes_check = copy_datastore_writes_check,
                                         .item_check = copy_datastore_item_check,
                                         .split = split,
                                         .read = page_read,
                                         .write = copy_datastore_write,
                                         .changes = changes,
                                         .equal = equal,
                                         .item_digest = item_digest,
                                         .key_text = key_text };
