/* catalog.c: see catalog.h. */
#include "catalog.h"

#include "google/bigtable/admin/v2/instance.pb-c.h"
#include "metadata/materialized.h"

typedef Strata__Tablet__V1__SqlSchema sql_schema;

static struct base_bytes name_in(const struct tab_catalog *catalog, const char *collection,
                                 struct base_bytes id)
{
    return base_bytes_str(base_arena_printf(catalog->arena, "%.*s%s%.*s",
                                            BASE_FMT(catalog->instance), collection, BASE_FMT(id)));
}

struct sql_table tab_sql_table_of(const sql_schema *schema, struct base_bytes name,
                                  struct base_arena *arena)
{
    struct sql_family *families = BASE_NEW_ARRAY(arena, struct sql_family, schema->n_families);
    for (size_t i = 0; i < schema->n_families; i++)
        families[i] = (struct sql_family){ ch_bytes_of(schema->families[i]->name),
                                           schema->families[i]->int64 };
    return (struct sql_table){ name, families, schema->n_families, schema->row_key_schema,
                               ch_bytes_of(schema->view_key) };
}

sql_schema *tab_sql_schema_of(struct sql_table table, struct base_arena *arena)
{
    sql_schema *schema = CH_MESSAGE(arena, sql_schema, strata__tablet__v1__sql_schema);
    schema->n_families = table.family_count;
    schema->families =
        BASE_NEW_ARRAY(arena, Strata__Tablet__V1__SqlSchema__Family *, table.family_count);
    for (size_t i = 0; i < table.family_count; i++) {
        schema->families[i] = CH_MESSAGE(arena, Strata__Tablet__V1__SqlSchema__Family,
                                         strata__tablet__v1__sql_schema__family);
        schema->families[i]->name = ch_data_of(table.families[i].name);
        schema->families[i]->int64 = table.families[i].int64;
    }
    schema->row_key_schema = (void *)table.key_schema;
    schema->view_key = ch_data_of(table.view_key);
    return (void *)ch_proto_copy(&schema->base, arena);
}

static struct sql_table describe(const struct tab_schema *schema, struct base_bytes name,
                                 struct base_arena *arena)
{
    struct sql_family *families = BASE_NEW_ARRAY(arena, struct sql_family, schema->family_count);
    struct sql_table table = { name, families, schema->family_count };
    for (size_t i = 0; i < schema->family_count; i++) {
        enum tab_aggregate kind = schema->families[i].aggregate;
        families[i].name = base_bytes_dup(arena, schema->families[i].name);
        families[i].int64 =
            kind == TAB_AGGREGATE_SUM || kind == TAB_AGGREGATE_MIN || kind == TAB_AGGREGATE_MAX;
    }
    if (schema->meta && schema->meta->row_key_schema)
        table.key_schema = (void *)ch_proto_copy(&schema->meta->row_key_schema->base, arena);
    return table;
}

struct base_status tab_catalog_table(const struct tab_catalog *catalog, struct base_bytes id,
                                     struct sql_table *table)
{
    struct base_bytes name = name_in(catalog, "/tables/", id);
    Strata__Tablet__V1__TableMeta *meta;
    BASE_TRY(tab_meta_get_table(catalog->metadata, name, catalog->deadline, catalog->arena, &meta,
                                NULL));
    struct tab_schema *schema = tab_schema_new(meta);
    *table = describe(schema, name, catalog->arena);
    tab_schema_unref(schema);
    return BASE_STATUS_OK;
}

/* *view is NULL if there is none. */
static CH_WAITS struct base_status read_view(const struct tab_catalog *catalog,
                                             struct base_bytes id,
                                             Google__Bigtable__Admin__V2__LogicalView **view)
{
    struct tab_meta_row row;
    struct base_status status = tab_meta_get_named(
        catalog->metadata, TAB_META_LOGICAL_VIEW, "Logical view",
        name_in(catalog, TAB_LOGICAL_VIEWS_PART, id), catalog->deadline, catalog->arena, &row);
    *view = NULL;
    if (base_failed(status))
        return base_status_unless(status, BASE_NOT_FOUND);
    return ch_proto_decode(&google__bigtable__admin__v2__logical_view__descriptor, row.value,
                           catalog->arena, (ProtobufCMessage **)view);
}

static void use_materialized(const struct tab_catalog *catalog,
                             const Strata__Tablet__V1__TableMeta *view, struct sql_query *query,
                             struct sql_table *table)
{
    struct base_arena *arena = catalog->arena;
    *table = tab_sql_table_of((void *)ch_proto_copy(&view->materialized->stored->base, arena),
                              base_bytes_dup(arena, ch_bytes_of(view->name)), arena);
    sql_expand_view(query, base_bytes_dup(arena, ch_bytes_of(view->materialized->reader)));
}

static bool use_cached(const struct tab_catalog *catalog, struct base_bytes id,
                       struct sql_query *query, struct sql_table *table)
{
    struct base_bytes name = name_in(catalog, "/tables/", id);
    const struct tab_schema *schema = catalog->cached(catalog->self, name);
    if (schema)
        *table = describe(schema, name, catalog->arena);
    else if ((schema = catalog->cached(catalog->self, name_in(catalog, TAB_MVIEWS_PART, id))))
        use_materialized(catalog, schema->meta, query, table);
    return schema != NULL;
}

/* Reads the record of a table, or else of a materialized view. */
static CH_WAITS struct base_status use_stored(const struct tab_catalog *catalog,
                                              struct base_bytes id, struct sql_query *query,
                                              struct sql_table *table)
{
    Strata__Tablet__V1__TableMeta *view;
    struct base_status of_table = tab_catalog_table(catalog, id, table);
    if (of_table.code != BASE_NOT_FOUND)
        return of_table;
    struct base_status status =
        tab_meta_get_table(catalog->metadata, name_in(catalog, TAB_MVIEWS_PART, id),
                           catalog->deadline, catalog->arena, &view, NULL);
    if (status.code == BASE_NOT_FOUND) {
        base_status_free(&status);
        return of_table;
    }
    base_status_free(&of_table);
    if (!base_failed(status))
        use_materialized(catalog, view, query, table);
    return status;
}

/* Turns the NOT_FOUND of a lookup of `id` into the error that the query's API gives. */
static struct base_status for_api(const struct tab_catalog *catalog, struct base_bytes id,
                                  struct base_status status)
{
    enum { ID_SHOWN_MAX = 300 }; /* more than any valid ID has */
    if (status.code != BASE_NOT_FOUND || !catalog->for_data_api)
        return status;
    base_status_free(&status);
    return base_status_make(BASE_INVALID_ARGUMENT, "Table not found: %s",
                            base_bytes_show(catalog->arena, id, ID_SHOWN_MAX));
}

/* Tables and views share their IDs, so the order of the lookups only decides their cost. The
 * limit on a query's depth ends the loop. */
struct base_status tab_catalog_resolve(const struct tab_catalog *catalog, struct sql_query *query,
                                       struct sql_table *table)
{
    struct base_bytes reader = BASE_BYTES_EMPTY; /* the view that names `id` */
    *table = (struct sql_table){ 0 };
    for (struct base_bytes id; (id = sql_table_id(query)).len; reader = id) {
        Google__Bigtable__Admin__V2__LogicalView *view;
        if (catalog->cached && use_cached(catalog, id, query, table))
            break;
        if (base_bytes_eq(id, catalog->view))
            return base_status_make(BASE_INVALID_ARGUMENT, "Logical view %.*s would read itself",
                                    BASE_FMT(id));
        BASE_TRY(read_view(catalog, id, &view));
        if (!view) {
            struct base_status status = for_api(catalog, id, use_stored(catalog, id, query, table));
            return reader.len ? base_status_wrap(status, "Logical view %.*s", BASE_FMT(reader))
                              : status;
        }
        sql_expand_view(query, ch_bytes_of(view->query));
    }
    return BASE_STATUS_OK;
}

struct base_status tab_catalog_recheck(const struct tab_catalog *catalog, struct sql_table table)
{
    Strata__Tablet__V1__TableMeta *meta;
    const uint8_t *slash = memrchr(table.name.data, '/', table.name.len);
    BASE_ASSERT(slash);
    struct base_bytes id =
        base_bytes(slash + 1, table.name.len - (size_t)(slash + 1 - table.name.data));
    return for_api(catalog, id,
                   tab_meta_get_table(catalog->metadata, table.name, catalog->deadline,
                                      catalog->arena, &meta, NULL));
}
