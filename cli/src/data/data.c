/* data.c: strata gql, get, put and delete: looking at the data of a database, and small changes. */
#include "database.h"

enum { KEYS_MAX = 1000 };

/* ---- gql ---- */

static void table_print(struct base_arena *arena, const qry_batch *batch)
{
    struct cli_columns columns = { 0 };
    struct cli_table table;

    for (size_t i = 0; i < batch->n_entity_results; i++)
        cli_columns_note(&columns, arena, batch->entity_results[i]->entity);
    const char **cells = BASE_NEW_ARRAY(arena, const char *, 1 + columns.count);
    cells[0] = "KEY";
    for (size_t k = 0; k < columns.count; k++)
        cells[1 + k] = base_bytes_cstr(arena, columns.names[k]);
    cli_table_init(&table, arena, 1 + columns.count, cells);
    for (size_t i = 0; i < batch->n_entity_results; i++) {
        const qry_entity *entity = batch->entity_results[i]->entity;

        cells[0] = qry_key_to_text(arena, entity->key);
        for (size_t k = 0; k < columns.count; k++) {
            const qry_value *value = cli_entity_get(entity, columns.names[k]);

            cells[1 + k] = value ? cli_value_show(arena, value, entity->key, true) : "";
        }
        cli_table_row(&table, cells);
    }
    cli_table_print(&table, stdout);
}

/* The usual reason why nothing is found is that a program wrote it into another project. */
static const char *where(struct cli_db *db)
{
    return base_arena_printf(&db->page,
                             "in project %s; --project, --database and --namespace look elsewhere",
                             db->project);
}

static CH_WAITS struct base_status query(struct cli_db *db, const char *text)
{
    DS_PB(RunQueryRequest) request = cli_db_gql(db, text);
    const qry_batch *batch;
    size_t results = 0;

    for (bool more = true; more; results += batch->n_entity_results) {
        BASE_TRY(cli_db_next(db, &request, &batch, &more));
        if (!db->json && batch->n_entity_results > 0)
            table_print(&db->page, batch);
        for (size_t i = 0; db->json && i < batch->n_entity_results; i++)
            puts(cli_entity_show(&db->page, batch->entity_results[i]->entity));
    }
    if (!db->json)
        printf("%zu result%s%s\n", results,
               results == 1 ? ""
               : results    ? "s"
                            : "s ",
               results ? "" : where(db));
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status aggregate(struct cli_db *db, const char *text)
{
    qry_entity *numbers;

    BASE_TRY(cli_db_aggregate(db, text, &numbers));
    if (db->json)
        puts(cli_entity_show(&db->page, numbers));
    for (size_t i = 0; !db->json && i < numbers->n_properties; i++)
        printf("%s: %s\n", cli_str(db->cli, numbers->properties[i]->key),
               cli_value_show(&db->page, numbers->properties[i]->value, NULL, false));
    return BASE_STATUS_OK;
}

int cli_gql(struct cli *cli, int argc, char **argv)
{
    struct cli_db db;
    int failed = cli_db_open(&db, cli, &argc, argv, 1, 1);

    return failed ? failed
                  : cli_db_close(&db, cli_gql_aggregates(argv[1]) ? aggregate(&db, argv[1])
                                                                  : query(&db, argv[1]));
}

/* ---- get, put, delete ---- */

static CH_WAITS struct base_status get(struct cli_db *db, size_t count, char **keys)
{
    DS_PB(LookupRequest) request = GOOGLE__DATASTORE__V1__LOOKUP_REQUEST__INIT;
    DS_PB(LookupResponse) * reply;
    struct base_arena *arena = &db->cli->arena;
    const char *missing = NULL;

    request.project_id = ch_data_str(db->project);
    request.database_id = ch_data_str(db->database);
    request.keys = BASE_NEW_ARRAY(arena, qry_key *, count);
    for (; request.n_keys < count; request.n_keys++)
        BASE_TRY(qry_key_from_text(arena, keys[request.n_keys], db->name_space,
                                   &request.keys[request.n_keys]));
    while (request.n_keys > 0) {
        BASE_TRY(cli_db_call(db, CLI_DATASTORE(LOOKUP), &request, &reply));
        for (size_t i = 0; i < reply->n_found; i++)
            puts(cli_entity_show(&db->page, reply->found[i]->entity));
        for (size_t i = 0; i < reply->n_missing; i++)
            missing =
                base_arena_printf(arena, "%s%s%s", missing ? missing : "", missing ? ", " : "",
                                  qry_key_to_text(arena, reply->missing[i]->entity->key));
        request.keys = reply->deferred;
        request.n_keys = reply->n_deferred;
    }
    return missing ? base_status_make(BASE_NOT_FOUND, "there is no %s %s", missing, where(db))
                   : BASE_STATUS_OK;
}

int cli_get(struct cli *cli, int argc, char **argv)
{
    struct cli_db db;
    int failed = cli_db_open(&db, cli, &argc, argv, 1, KEYS_MAX);

    return failed ? failed : cli_db_close(&db, get(&db, (size_t)argc - 1, argv + 1));
}

static CH_WAITS struct base_status put(struct cli_db *db, const char *key, const char *properties)
{
    struct base_arena *arena = &db->cli->arena;
    qry_value *value;

    BASE_TRY(cli_value_parse(arena, base_bytes_str(properties), &value));
    if (value->value_type_case != VALUE(ENTITY_VALUE))
        return BAD("properties are a JSON object, such as {\"size\": 3}");
    BASE_TRY(qry_key_from_text(arena, key, db->name_space, &value->entity_value->key));
    return cli_db_commit(db, (qry_mutation *[]){ cli_upsert(arena, value->entity_value) }, 1);
}

int cli_put(struct cli *cli, int argc, char **argv)
{
    struct cli_db db;
    int failed = cli_db_open(&db, cli, &argc, argv, 2, 2);

    return failed ? failed : cli_db_close(&db, put(&db, argv[1], argv[2]));
}

static CH_WAITS struct base_status delete_each(struct cli_db *db, char **keys)
{
    qry_mutation *mutation = DS_NEW(&db->cli->arena, Mutation, mutation);

    mutation->operation_case = MUTATION(DELETE);
    for (char **key = keys; *key; key++) /* a mistyped one deletes none */
        BASE_TRY(qry_key_from_text(&db->cli->arena, *key, db->name_space, &mutation->delete_));
    for (; *keys; keys++) {
        BASE_TRY(qry_key_from_text(&db->cli->arena, *keys, db->name_space, &mutation->delete_));
        BASE_TRY(cli_db_commit(db, &mutation, 1));
    }
    return BASE_STATUS_OK;
}

int cli_delete(struct cli *cli, int argc, char **argv)
{
    struct cli_db db;
    int failed = cli_db_open(&db, cli, &argc, argv, 1, KEYS_MAX);

    return failed ? failed : cli_db_close(&db, delete_each(&db, argv + 1));
}
