/* data.c: strata gql, get, put and delete: looking at the data of a database, and small changes. */
#include "bulk_delete.h"
#include "common/missing.h"
#include "typed_json.h"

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
                             cli_one_line(&db->page, base_bytes_str(db->project)));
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
            puts(cli_typed_show(&db->page, batch->entity_results[i]->entity));
    }
    if (!results)
        cli_missing_note(db->cli, db->project, db->database);
    if (!db->json)
        printf("%zu result%s%s\n", results,
               results == 1 ? ""
               : results    ? "s"
                            : "s ",
               results ? "" : where(db));
    return BASE_STATUS_OK;
}

/* Over no entities, a count and a sum are 0, and an average is null. */
static bool may_be_of_nothing(const qry_entity *numbers)
{
    for (size_t i = 0; i < numbers->n_properties; i++) {
        const qry_value *value = numbers->properties[i]->value;

        if (value->value_type_case == VALUE(INTEGER_VALUE)
                ? value->integer_value != 0
                : value->value_type_case != VALUE(NULL_VALUE))
            return false;
    }
    return true;
}

static CH_WAITS struct base_status aggregate(struct cli_db *db, const char *text)
{
    qry_entity *numbers;

    BASE_TRY(cli_db_aggregate(db, text, &numbers));
    if (may_be_of_nothing(numbers))
        cli_missing_note(db->cli, db->project, db->database);
    if (db->json)
        puts(cli_entity_show(&db->page, numbers));
    for (size_t i = 0; !db->json && i < numbers->n_properties; i++)
        printf("%s: %s\n", cli_one_line(&db->page, ch_bytes_of(numbers->properties[i]->key)),
               cli_value_show(&db->page, numbers->properties[i]->value, NULL, false));
    return BASE_STATUS_OK;
}

/* The text of a field, or an empty one. */
static struct base_bytes text_in(const Google__Protobuf__Struct *fields, const char *name)
{
    for (size_t i = 0; fields && i < fields->n_fields; i++) {
        const Google__Protobuf__Value *value = fields->fields[i]->value;

        if (base_bytes_eq_str(ch_bytes_of(fields->fields[i]->key), name) && value &&
            value->kind_case == GOOGLE__PROTOBUF__VALUE__KIND_STRING_VALUE)
            return ch_bytes_of(value->string_value);
    }
    return BASE_BYTES_EMPTY;
}

/* Indexes that stand for the same missing one follow each other. Its entry has escaped names. */
static void plan_print(struct base_arena *arena, const DS_PB(PlanSummary) * plan)
{
    for (size_t i = 0; i < plan->n_indexes_used; i++) {
        struct base_bytes missing = text_in(plan->indexes_used[i], "recommended_index");
        bool in_memory = text_in(plan->indexes_used[i], "in_memory").len > 0;
        bool last = i + 1 == plan->n_indexes_used;

        printf("index: %s\n", cli_one_line(arena, text_in(plan->indexes_used[i], "properties")));
        if (missing.len > 0 && (last || !base_bytes_eq(missing, text_in(plan->indexes_used[i + 1],
                                                                        "recommended_index"))))
            printf("%s, for lack of this index:\n%.*s\n",
                   in_memory ? "filtered and sorted in memory" : "merged at a high cost",
                   BASE_FMT(missing));
    }
}

static CH_WAITS struct base_status explain(struct cli_db *db, const char *text)
{
    const DS_PB(ExplainMetrics) * metrics;
    bool more;

    BASE_TRY(cli_db_explain(db, text, &metrics, &more));
    if (base_bytes_eq_str(text_in(metrics->execution_stats->debug_stats, "index_entries_scanned"),
                          "0"))
        cli_missing_note(db->cli, db->project, db->database);
    if (db->json) {
        struct base_buf json = { 0 };
        struct base_status status = ch_proto_to_json(&metrics->base, false, &json);

        if (!base_failed(status))
            puts(cli_one_line(&db->page, base_buf_bytes(&json)));
        base_buf_free(&json);
        return status;
    }
    const DS_PB(ExecutionStats) *stats = metrics->execution_stats;
    plan_print(&db->page, metrics->plan_summary);
    printf("results%s: %lld\nindex entries read: %s\nentities read: %s\n",
           more ? " of the first batch" : "", (long long)stats->results_returned,
           cli_one_line(&db->page, text_in(stats->debug_stats, "index_entries_scanned")),
           cli_one_line(&db->page, text_in(stats->debug_stats, "documents_scanned")));
    return BASE_STATUS_OK;
}

static CH_WAITS int gql_run(struct cli *cli, const struct cli_args *args)
{
    const char *text = args->words[0];
    struct cli_db db;
    int failed = cli_db_open(&db, cli, args);

    if (failed)
        return failed;
    db.ad_hoc = cli_has(args, "--without-index");
    struct base_status status = cli_has(args, "--explain") ? explain(&db, text)
                                : cli_gql_aggregates(text) ? aggregate(&db, text)
                                                           : query(&db, text);
    return cli_db_close(&db, status);
}

/* ---- get, put, delete ---- */

static CH_WAITS struct base_status get(struct cli_db *db, size_t count, char **keys)
{
    DS_PB(LookupRequest) request = GOOGLE__DATASTORE__V1__LOOKUP_REQUEST__INIT;
    DS_PB(LookupResponse) * reply;
    struct base_arena *arena = &db->cli->arena;
    size_t found = 0;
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
            puts(cli_typed_show(&db->page, reply->found[i]->entity));
        for (size_t i = 0; i < reply->n_missing; i++)
            missing =
                base_arena_printf(arena, "%s%s%s", missing ? missing : "", missing ? ", " : "",
                                  qry_key_to_text(arena, reply->missing[i]->entity->key));
        found += reply->n_found;
        request.keys = reply->deferred;
        request.n_keys = reply->n_deferred;
    }
    if (!found)
        cli_missing_note(db->cli, db->project, db->database);
    return missing ? base_status_make(BASE_NOT_FOUND, "there is no %s %s",
                                      cli_one_line(arena, base_bytes_str(missing)), where(db))
                   : BASE_STATUS_OK;
}

static CH_WAITS int get_run(struct cli *cli, const struct cli_args *args)
{
    struct cli_db db;
    int failed = cli_db_open(&db, cli, args);

    return failed ? failed : cli_db_close(&db, get(&db, args->count, args->words));
}

static CH_WAITS struct base_status put(struct cli_db *db, const char *key, const char *properties)
{
    struct base_arena *arena = &db->cli->arena;
    struct qry_scope scope = { .project = base_bytes_str(db->project),
                               .database = base_bytes_str(db->database) };
    qry_entity *entity;

    BASE_TRY(
        cli_typed_read(arena, &scope, db->name_space, key, base_bytes_str(properties), &entity));
    return cli_db_commit(db, (qry_mutation *[]){ cli_upsert(arena, entity) }, 1);
}

static CH_WAITS int put_run(struct cli *cli, const struct cli_args *args)
{
    struct cli_db db;
    int failed = cli_db_open(&db, cli, args);

    return failed ? failed : cli_db_close(&db, put(&db, args->words[0], args->words[1]));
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
    if (!db->indexes_changed)
        cli_missing_note(db->cli, db->project, db->database);
    return BASE_STATUS_OK;
}

static CH_WAITS int delete_run(struct cli *cli, const struct cli_args *args)
{
    bool bulk = cli_has(args, "--kinds") || cli_has(args, "--namespaces");
    struct cli_db db;

    if (bulk == (args->count > 0))
        return cli_usage(args, "name either keys, or --kinds and --namespaces");
    int failed = cli_db_open(&db, cli, args);

    if (failed)
        return failed;
    return cli_db_close(&db, bulk ? cli_bulk_delete(&db, args) : delete_each(&db, args->words));
}

const struct cli_command cli_data_commands[] = {
    { "gql", "QUERY", "Run a GQL query", "gql 'SELECT * FROM City LIMIT 5'", gql_run, CLI_DB_TRAITS,
      CLI_FLAGS(
          { "--without-index", CLI_SWITCH, NULL,
            "If the query lacks its composite index, sort in memory, and create no index." },
          { "--explain", CLI_SWITCH, NULL,
            "Run the first batch, and print the plan and what it read instead of the results." },
          CLI_FLAG_JSON),
      cli_db_flags },
    { "get", "KEY...", "Print entities as JSON", "get Country/CH/City/5", get_run, CLI_DB_TRAITS,
      .more_flags = cli_db_flags,
      .details =
          "A key is a path of kinds, each with an ID or a name. A name that looks like an ID has "
          "quotes: City/'5'.\n"
          "A member __types__ has what JSON does not tell, such as which texts are timestamps and "
          "which values are unindexed. So strata put stores the output as it was." },
    { "put", "KEY JSON", "Store an entity, or replace all its properties",
      "put City/Bern '{\"population\": 134000}'", put_run, CLI_DB_TRAITS,
      .more_flags = cli_db_flags,
      .details =
          "JSON is an object of properties, or what strata get prints. A member __types__ gives "
          "properties a type, or excludes them from indexes: {\"due\": \"timestamp\", \"notes\": "
          "\"text unindexed\"}." },
    { "delete", "[KEY...]", "Delete entities, or whole kinds and namespaces", "delete City/Bern",
      delete_run, CLI_DB_TRAITS,
      CLI_FLAGS({ "--kinds", CLI_TEXT, "KIND,...", "All entities of these kinds." },
                { "--namespaces", CLI_TEXT, "NAME,...",
                  "All entities in these namespaces. The default one is (default)." },
                CLI_FLAG_YES, CLI_FLAG_JSON),
      cli_db_flags,
      "Unless you name namespaces, --kinds deletes in all of them. Entities that are written after "
      "the deletion began are kept." },
    { 0 },
};
