/* data.c: strata gql, get, put and delete: looking at the data of a database, and small changes. */
#include <inttypes.h>
#include <string.h>
#include <strings.h>

#include "datastore.h"
#include "entity.h"

enum { COLUMNS_MAX = 16, CALL_S = 60, ROWS_A_TABLE = 1000 };

typedef Google__Datastore__V1__RunQueryRequest run_request;
typedef Google__Datastore__V1__RunQueryResponse run_reply;
typedef Google__Datastore__V1__QueryResultBatch result_batch;
typedef Google__Datastore__V1__GqlQuery gql_query;

struct data {
    struct cli *cli;
    struct ch_client *client;
    const char *project, *database, *name_space;
    bool json; /* one object a line */
};

/* Takes the flags that these commands share. False: the cell is not there; a message was printed.
 * */
static CH_WAITS bool data_open(struct data *d, struct cli *cli, int *argc, char **argv)
{
    const char *project = cli_take_flag(argc, argv, "--project"),
               *database = cli_take_flag(argc, argv, "--database"),
               *name_space = cli_take_flag(argc, argv, "--namespace");

    *d = (struct data){ .cli = cli,
                        .project = cli_project(project),
                        .database = database ? database : "",
                        .name_space = name_space ? name_space : "" };
    d->json = cli_take_switch(argc, argv, "--json");
    d->client = cli_datastore(cli);
    return d->client != NULL;
}

static CH_WAITS int data_close(struct data *d, struct base_status status)
{
    ch_client_free(d->client);
    return base_failed(status) ? cli_fail(d->cli, status) : CLI_OK;
}

static CH_WAITS struct base_status data_call(struct data *d, const struct ch_method *method,
                                             const void *request, void *reply)
{
    struct ch_call_options options = { .deadline = ch_in(d->cli->env, CALL_S * CH_S) };

    return ch_client_call(d->client, method, request, &options, &d->cli->arena, reply);
}

/* ---- gql ---- */

/* The properties of a batch's results, each once. */
static size_t columns_of(struct cli *cli, const result_batch *batch, const char **heads)
{
    size_t count = 1;

    heads[0] = "KEY";
    for (size_t i = 0; i < batch->n_entity_results; i++) {
        const cli_entity *entity = batch->entity_results[i]->entity;

        for (size_t k = 0; k < entity->n_properties; k++) {
            const char *name = cli_str(cli, entity->properties[k]->key);
            bool known = false;

            for (size_t c = 1; c < count; c++)
                known = known || strcmp(heads[c], name) == 0;
            if (!known && count < COLUMNS_MAX)
                heads[count++] = name;
        }
    }
    return count;
}

static void print_table(struct data *d, const result_batch *batch)
{
    const char *heads[COLUMNS_MAX];
    struct base_arena *arena = &d->cli->arena;
    size_t columns = columns_of(d->cli, batch, heads);
    struct cli_table table;

    cli_table_init(&table, arena, columns, heads);
    for (size_t i = 0; i < batch->n_entity_results; i++) {
        const cli_entity *entity = batch->entity_results[i]->entity;
        const char *cells[COLUMNS_MAX] = { cli_key_show(arena, entity->key) };

        for (size_t c = 1; c < columns; c++)
            cells[c] = "";
        for (size_t k = 0; k < entity->n_properties; k++)
            for (size_t c = 1; c < columns; c++)
                if (base_bytes_eq_str(ch_bytes_of(entity->properties[k]->key), heads[c]))
                    cells[c] = cli_value_show(arena, entity->properties[k]->value, true);
        cli_table_row(&table, cells);
    }
    cli_table_print(&table, stdout);
}

static void print_batch(struct data *d, const result_batch *batch)
{
    if (!d->json && batch->n_entity_results > 0)
        print_table(d, batch);
    for (size_t i = 0; d->json && i < batch->n_entity_results; i++)
        printf("%s\n", cli_entity_show(&d->cli->arena, batch->entity_results[i]->entity));
}

static gql_query *gql_of(struct data *d, const char *text)
{
    gql_query *gql = CH_MESSAGE(&d->cli->arena, gql_query, google__datastore__v1__gql_query);

    gql->query_string = ch_data_str(text);
    gql->allow_literals = true;
    return gql;
}

static Google__Datastore__V1__PartitionId *partition_of(struct data *d)
{
    Google__Datastore__V1__PartitionId *partition = CH_MESSAGE(
        &d->cli->arena, Google__Datastore__V1__PartitionId, google__datastore__v1__partition_id);

    partition->namespace_id = ch_data_str(d->name_space);
    return partition;
}

static run_request query_request(struct data *d, const char *text)
{
    run_request request = GOOGLE__DATASTORE__V1__RUN_QUERY_REQUEST__INIT;

    request.project_id = ch_data_str(d->project);
    request.database_id = ch_data_str(d->database);
    request.partition_id = partition_of(d);
    request.query_type_case = GOOGLE__DATASTORE__V1__RUN_QUERY_REQUEST__QUERY_TYPE_GQL_QUERY;
    request.gql_query = gql_of(d, text);
    return request;
}

/* Goes on from a batch that is NOT_FINISHED, as clients do. */
static CH_WAITS struct base_status run_query(struct data *d, const char *text)
{
    run_request request = query_request(d, text);
    size_t results = 0;

    for (bool more = true; more;) {
        run_reply *reply;

        BASE_TRY(data_call(d, CLI_DATASTORE(RUN_QUERY), &request, &reply));
        print_batch(d, reply->batch);
        results += reply->batch->n_entity_results;
        more = reply->batch->more_results ==
               GOOGLE__DATASTORE__V1__QUERY_RESULT_BATCH__MORE_RESULTS_TYPE__NOT_FINISHED;
        if (reply->query) {
            request.query_type_case = GOOGLE__DATASTORE__V1__RUN_QUERY_REQUEST__QUERY_TYPE_QUERY;
            request.query = reply->query;
        }
        request.query->start_cursor = reply->batch->end_cursor;
        request.query->offset -= reply->batch->skipped_results;
        if (request.query->limit)
            request.query->limit->value -= (int32_t)reply->batch->n_entity_results;
    }
    if (!d->json)
        printf("%zu result%s\n", results, results == 1 ? "" : "s");
    return BASE_STATUS_OK;
}

typedef Google__Datastore__V1__AggregationResult aggregation_result;

static CH_WAITS struct base_status aggregate(struct data *d, const char *text,
                                             const aggregation_result **result)
{
    Google__Datastore__V1__RunAggregationQueryRequest request =
        GOOGLE__DATASTORE__V1__RUN_AGGREGATION_QUERY_REQUEST__INIT;
    Google__Datastore__V1__RunAggregationQueryResponse *reply;

    request.project_id = ch_data_str(d->project);
    request.database_id = ch_data_str(d->database);
    request.partition_id = partition_of(d);
    request.query_type_case =
        GOOGLE__DATASTORE__V1__RUN_AGGREGATION_QUERY_REQUEST__QUERY_TYPE_GQL_QUERY;
    request.gql_query = gql_of(d, text);
    BASE_TRY(data_call(d, CLI_DATASTORE(RUN_AGGREGATION_QUERY), &request, &reply));
    if (!reply->batch || reply->batch->n_aggregation_results != 1)
        return base_status_make(BASE_INTERNAL, "the answer has no numbers");
    *result = reply->batch->aggregation_results[0];
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status run_aggregation(struct data *d, const char *text)
{
    const aggregation_result *result;

    BASE_TRY(aggregate(d, text, &result));
    for (size_t i = 0; i < result->n_aggregate_properties; i++)
        printf("%s: %s\n", cli_str(d->cli, result->aggregate_properties[i]->key),
               cli_value_show(&d->cli->arena, result->aggregate_properties[i]->value, false));
    return BASE_STATUS_OK;
}

/* SELECT COUNT(…), AGGREGATE … and the like have a method of their own. */
static bool is_aggregation(const char *text)
{
    static const char *const begins[] = { "COUNT(", "COUNT_UP_TO(", "SUM(", "AVG(" };

    text += strspn(text, " \t\n");
    if (strncasecmp(text, "AGGREGATE", 9) == 0)
        return true;
    if (strncasecmp(text, "SELECT", 6) != 0)
        return false;
    text += 6 + strspn(text + 6, " \t\n");
    for (size_t i = 0; i < sizeof(begins) / sizeof(begins[0]); i++)
        if (strncasecmp(text, begins[i], strlen(begins[i])) == 0)
            return true;
    return false;
}

static const char *line_of_batch(struct base_arena *arena, const result_batch *batch)
{
    const char *line = "";

    for (size_t i = 0; i < batch->n_entity_results; i++) {
        const cli_entity *entity = batch->entity_results[i]->entity;

        line = base_arena_printf(arena, "%s%s", line, i ? ", " : "");
        if (entity->n_properties == 0)
            line = base_arena_printf(arena, "%s%s", line, cli_key_show(arena, entity->key));
        for (size_t k = 0; k < entity->n_properties; k++)
            line = base_arena_printf(arena, "%s%s%s", line, k ? " " : "",
                                     cli_value_show(arena, entity->properties[k]->value, true));
    }
    return line;
}

struct base_status cli_gql_line(struct cli *cli, struct ch_client *client, const char *project,
                                const char *gql, const char **line)
{
    struct data d = {
        .cli = cli, .client = client, .project = project, .database = "", .name_space = ""
    };
    struct base_arena *arena = &cli->arena;
    const aggregation_result *result;
    run_reply *reply;

    *line = "";
    if (!is_aggregation(gql)) {
        run_request request = query_request(&d, gql);

        BASE_TRY(data_call(&d, CLI_DATASTORE(RUN_QUERY), &request, &reply));
        *line = line_of_batch(arena, reply->batch);
        return BASE_STATUS_OK;
    }
    BASE_TRY(aggregate(&d, gql, &result));
    for (size_t i = 0; i < result->n_aggregate_properties; i++)
        *line =
            base_arena_printf(arena, "%s%s%s %s", *line, i ? ", " : "",
                              cli_str(cli, result->aggregate_properties[i]->key),
                              cli_value_show(arena, result->aggregate_properties[i]->value, true));
    return BASE_STATUS_OK;
}

int cli_gql(struct cli *cli, int argc, char **argv)
{
    struct data d;

    if (!data_open(&d, cli, &argc, argv))
        return CLI_FAILED;
    if (!cli_args_end(argc, argv, 1, 1, NULL))
        return data_close(&d, BASE_STATUS_OK), CLI_USAGE;
    return data_close(&d, is_aggregation(argv[1]) ? run_aggregation(&d, argv[1])
                                                  : run_query(&d, argv[1]));
}

/* ---- get ---- */

static CH_WAITS struct base_status get(struct data *d, int count, char **keys)
{
    Google__Datastore__V1__LookupRequest request = GOOGLE__DATASTORE__V1__LOOKUP_REQUEST__INIT;
    Google__Datastore__V1__LookupResponse *reply;

    request.project_id = ch_data_str(d->project);
    request.database_id = ch_data_str(d->database);
    request.keys = BASE_NEW_ARRAY(&d->cli->arena, cli_key *, (size_t)count);
    for (; request.n_keys < (size_t)count; request.n_keys++)
        BASE_TRY(cli_key_parse(&d->cli->arena, keys[request.n_keys], d->name_space,
                               &request.keys[request.n_keys]));
    while (request.n_keys > 0) {
        BASE_TRY(data_call(d, CLI_DATASTORE(LOOKUP), &request, &reply));
        for (size_t i = 0; i < reply->n_found; i++)
            printf("%s\n", cli_entity_show(&d->cli->arena, reply->found[i]->entity));
        if (reply->n_missing > 0)
            return base_status_make(BASE_NOT_FOUND, "there is no %s",
                                    cli_key_show(&d->cli->arena, reply->missing[0]->entity->key));
        request.keys = reply->deferred;
        request.n_keys = reply->n_deferred;
    }
    return BASE_STATUS_OK;
}

int cli_get(struct cli *cli, int argc, char **argv)
{
    struct data d;

    if (!data_open(&d, cli, &argc, argv))
        return CLI_FAILED;
    if (!cli_args_end(argc, argv, 1, 1000, NULL))
        return data_close(&d, BASE_STATUS_OK), CLI_USAGE;
    return data_close(&d, get(&d, argc - 1, argv + 1));
}

/* ---- put, delete ---- */

static CH_WAITS struct base_status commit(struct data *d, Google__Datastore__V1__Mutation *mutation)
{
    Google__Datastore__V1__CommitRequest request = GOOGLE__DATASTORE__V1__COMMIT_REQUEST__INIT;
    Google__Datastore__V1__CommitResponse *reply;

    request.project_id = ch_data_str(d->project);
    request.database_id = ch_data_str(d->database);
    request.mode = GOOGLE__DATASTORE__V1__COMMIT_REQUEST__MODE__NON_TRANSACTIONAL;
    request.mutations = &mutation;
    request.n_mutations = 1;
    return data_call(d, CLI_DATASTORE(COMMIT), &request, &reply);
}

static CH_WAITS struct base_status put(struct data *d, const char *key, const char *properties)
{
    Google__Datastore__V1__Mutation mutation = GOOGLE__DATASTORE__V1__MUTATION__INIT;
    cli_entity *entity = CH_MESSAGE(&d->cli->arena, cli_entity, google__datastore__v1__entity);

    BASE_TRY(cli_key_parse(&d->cli->arena, key, d->name_space, &entity->key));
    BASE_TRY(cli_properties_parse(&d->cli->arena, properties, entity));
    mutation.operation_case = GOOGLE__DATASTORE__V1__MUTATION__OPERATION_UPSERT;
    mutation.upsert = entity;
    return commit(d, &mutation);
}

int cli_put(struct cli *cli, int argc, char **argv)
{
    struct data d;

    if (!data_open(&d, cli, &argc, argv))
        return CLI_FAILED;
    if (!cli_args_end(argc, argv, 2, 2, NULL))
        return data_close(&d, BASE_STATUS_OK), CLI_USAGE;
    return data_close(&d, put(&d, argv[1], argv[2]));
}

int cli_delete(struct cli *cli, int argc, char **argv)
{
    Google__Datastore__V1__Mutation mutation = GOOGLE__DATASTORE__V1__MUTATION__INIT;
    struct base_status status = BASE_STATUS_OK;
    struct data d;

    if (!data_open(&d, cli, &argc, argv))
        return CLI_FAILED;
    if (!cli_args_end(argc, argv, 1, 1000, NULL))
        return data_close(&d, status), CLI_USAGE;
    mutation.operation_case = GOOGLE__DATASTORE__V1__MUTATION__OPERATION_DELETE;
    for (int i = 1; i < argc && !base_failed(status); i++) {
        status = cli_key_parse(&cli->arena, argv[i], d.name_space, &mutation.delete_);
        if (!base_failed(status))
            status = commit(&d, &mutation);
    }
    return data_close(&d, status);
}
