/* database.c: see database.h. */
#include "database.h"

#include <stdlib.h>
#include <strings.h>

#include "console/cell.h"
#include "strata/queryapi/v1/ad_hoc.strata.h"

#define BLANKS " \t\r\n"
#define AD_HOC(NAME) \
    &strata__queryapi__v1__ad_hoc__service.methods[STRATA__QUERYAPI__V1__AD_HOC__##NAME]
#define QUERY_METHOD(db, NAME) ((db)->ad_hoc ? AD_HOC(NAME) : CLI_DATASTORE(NAME))

enum { PATIENCE_S = 60, WORDS_MAX = 1000 };

const struct cli_flag cli_db_flags[] = {
    CLI_FLAG_PROJECT,
    { CLI_FLAG_DATABASE("The database, if not the default one") },
    { "--namespace", CLI_TEXT, "NAME", "The namespace, if not the default one." },
    { 0 },
};

/* A secured front door asks for a project's key. This command has a certificate instead, so it
 * takes a queryserver's inner door. */
static CH_WAITS struct base_status door_find(struct cli *cli, const char **address)
{
    CLI_PB(ListTasksReply) *tasks = NULL;

    *address = cli_front_address(cli, &cli->cell.fronts[0]);
    if (!cli_is_fleet(cli))
        return BASE_STATUS_OK;
    BASE_TRY(cli_tasks_list(cli, "queryserver", &tasks));
    for (size_t i = 0; i < tasks->n_tasks; i++) {
        *address = cli_str(cli, tasks->tasks[i]->endpoint);
        if (tasks->tasks[i]->healthy)
            return BASE_STATUS_OK;
    }
    return base_status_make(BASE_FAILED_PRECONDITION, "no queryserver runs; see strata status");
}

struct cli_db cli_db_named(struct cli *cli, const struct cli_args *args)
{
    bool scoped = cli_takes(args, "--database"); /* else the command is about a whole project */
    struct cli_database_name name = cli_database_named(args, &cli->arena);

    return (struct cli_db){ .cli = cli,
                            .project = cli_project(name.project),
                            .database = name.id && strcmp(name.id, CLI_DEFAULT_DATABASE) != 0
                                            ? name.id
                                            : "",
                            .name_space = scoped ? cli_text(args, "--namespace", "") : "",
                            .all_namespaces = !scoped || !cli_has(args, "--namespace"),
                            .patience = PATIENCE_S * CH_S };
}

struct base_status cli_db_connect(struct cli_db *db)
{
    const char *address;

    BASE_TRY(door_find(db->cli, &address));
    if (!db->clients)
        db->clients = ch_client_cache_new(db->cli->env, NULL);
    db->client = ch_client_cache_get(db->clients, base_bytes_str(address));
    return BASE_STATUS_OK;
}

void cli_db_disconnect(struct cli_db *db)
{
    ch_client_cache_free(db->clients);
    base_arena_free(&db->page);
}

int cli_db_open(struct cli_db *db, struct cli *cli, const struct cli_args *args)
{
    *db = cli_db_named(cli, args);
    db->json = cli->json;
    if (args->count > WORDS_MAX)
        return cli_usage(args, "there are more than %d arguments", WORDS_MAX);
    if (args->count > 0 && strcmp(args->words[0], "-") == 0 &&
        !(args->command->traits & CLI_READS_STDIN))
        return cli_usage(args, "\"-\" does not stand for standard input or output here");
    return cli_exit(cli, cli_db_connect(db));
}

int cli_db_close(struct cli_db *db, struct base_status status)
{
    cli_db_disconnect(db);
    fflush(stdout);
    return base_failed(status) ? cli_fail(db->cli, status) : CLI_OK;
}

struct base_status cli_db_call_into(void *self, const struct ch_method *method, const void *request,
                                    struct base_arena *arena, void *reply)
{
    struct cli_db *db = self;
    struct ch_call_options options = { .deadline = ch_in(db->cli->env, db->patience) };

    return console_plainly(ch_client_call(db->client, method, request, &options, arena, reply));
}

struct base_status cli_db_call(struct cli_db *db, const struct ch_method *method,
                               const void *request, void *reply)
{
    struct base_arena page = { 0 };
    struct base_status status = cli_db_call_into(db, method, request, &page, reply);

    base_arena_free(&db->page);
    db->page = page;
    return status;
}

bool cli_db_retries(struct cli_db *db, struct qry_run *run, struct base_status *status,
                    bool repeatable)
{
    if (!qry_run_retries(run, status, repeatable))
        return false;
    base_status_drop(cli_db_connect(db));
    return true;
}

struct base_status cli_db_commit(struct cli_db *db, qry_mutation **mutations, size_t count)
{
    DS_PB(CommitRequest) request = GOOGLE__DATASTORE__V1__COMMIT_REQUEST__INIT;
    DS_PB(TransactionOptions) once = GOOGLE__DATASTORE__V1__TRANSACTION_OPTIONS__INIT;
    DS_PB(CommitResponse) * reply;

    request.project_id = ch_data_str(db->project);
    request.database_id = ch_data_str(db->database);
    request.mode = GOOGLE__DATASTORE__V1__COMMIT_REQUEST__MODE__NON_TRANSACTIONAL;
    if (db->in_transactions) {
        request.mode = GOOGLE__DATASTORE__V1__COMMIT_REQUEST__MODE__TRANSACTIONAL;
        request.transaction_selector_case =
            GOOGLE__DATASTORE__V1__COMMIT_REQUEST__TRANSACTION_SELECTOR_SINGLE_USE_TRANSACTION;
        request.single_use_transaction = &once;
    }
    request.mutations = mutations;
    request.n_mutations = count;
    BASE_TRY(cli_db_call(db, CLI_DATASTORE(COMMIT), &request, &reply));
    db->indexes_changed |= reply->index_updates > 0;
    return BASE_STATUS_OK;
}

/* ---- queries ---- */

DS_PB(RunQueryRequest) cli_db_request(struct cli_db *db, const char *name_space)
{
    DS_PB(RunQueryRequest) request = GOOGLE__DATASTORE__V1__RUN_QUERY_REQUEST__INIT;

    request.project_id = ch_data_str(db->project);
    request.database_id = ch_data_str(db->database);
    request.partition_id = DS_NEW(&db->cli->arena, PartitionId, partition_id);
    request.partition_id->namespace_id = ch_data_str(name_space);
    return request;
}

DS_PB(RunQueryRequest) cli_db_gql(struct cli_db *db, const char *text)
{
    DS_PB(RunQueryRequest) request = cli_db_request(db, db->name_space);
    size_t len = strlen(text);

    while (len > 0 && strchr(";" BLANKS, text[len - 1])) /* a habit from SQL */
        len--;
    request.query_type_case = GOOGLE__DATASTORE__V1__RUN_QUERY_REQUEST__QUERY_TYPE_GQL_QUERY;
    request.gql_query = DS_NEW(&db->cli->arena, GqlQuery, gql_query);
    request.gql_query->query_string = ch_data_of(base_bytes(text, len));
    request.gql_query->allow_literals = true;
    return request;
}

struct base_status cli_db_next(struct cli_db *db, DS_PB(RunQueryRequest) * request,
                               const qry_batch **out, bool *more)
{
    DS_PB(RunQueryResponse) * reply;

    BASE_TRY(cli_db_call(db, QUERY_METHOD(db, RUN_QUERY), request, &reply));
    const qry_batch *batch = *out = reply->batch;
    if (reply->query) { /* the meaning of its GQL */
        request->query_type_case = GOOGLE__DATASTORE__V1__RUN_QUERY_REQUEST__QUERY_TYPE_QUERY;
        request->query = (DS_PB(Query) *)ch_proto_copy(&reply->query->base, &db->cli->arena);
    }
    request->query->start_cursor = batch->end_cursor;
    request->query->offset -= batch->skipped_results;
    if (request->query->limit)
        request->query->limit->value -= (int32_t)batch->n_entity_results;
    *more = batch->more_results == MORE(NOT_FINISHED);
    return BASE_STATUS_OK;
}

void cli_db_snapshot_keep(struct cli_db *db, const qry_batch *batch, DS_PB(ReadOptions) * *snapshot)
{
    struct base_arena *arena = &db->cli->arena;

    if (*snapshot || !batch->read_time)
        return;
    *snapshot = DS_NEW(arena, ReadOptions, read_options);
    (*snapshot)->consistency_type_case =
        GOOGLE__DATASTORE__V1__READ_OPTIONS__CONSISTENCY_TYPE_READ_TIME;
    (*snapshot)->read_time =
        (Google__Protobuf__Timestamp *)ch_proto_copy(&batch->read_time->base, arena);
}

bool cli_gql_aggregates(const char *text)
{
    text += strspn(text, BLANKS);
    if (strncasecmp(text, "SELECT", 6) != 0)
        return strncasecmp(text, "AGGREGATE", 9) == 0;
    text += 6 + strspn(text + 6, BLANKS);
    size_t word = strcspn(text, "(" BLANKS);
    return (strncasecmp(text, "COUNT", 5) == 0 || strncasecmp(text, "SUM", 3) == 0 ||
            strncasecmp(text, "AVG", 3) == 0) &&
           text[word + strspn(text + word, BLANKS)] == '(';
}

static DS_PB(RunAggregationQueryRequest) aggregation_of(DS_PB(RunQueryRequest) plain)
{
    DS_PB(RunAggregationQueryRequest)
    request = GOOGLE__DATASTORE__V1__RUN_AGGREGATION_QUERY_REQUEST__INIT;

    request.project_id = plain.project_id;
    request.database_id = plain.database_id;
    request.partition_id = plain.partition_id;
    request.explain_options = plain.explain_options;
    request.query_type_case =
        GOOGLE__DATASTORE__V1__RUN_AGGREGATION_QUERY_REQUEST__QUERY_TYPE_GQL_QUERY;
    request.gql_query = plain.gql_query;
    return request;
}

struct base_status cli_db_explain(struct cli_db *db, const char *text,
                                  const DS_PB(ExplainMetrics) * *metrics, bool *more)
{
    DS_PB(ExplainOptions) options = GOOGLE__DATASTORE__V1__EXPLAIN_OPTIONS__INIT;
    DS_PB(RunQueryRequest) request = cli_db_gql(db, text);

    options.analyze = true;
    request.explain_options = &options;
    if (cli_gql_aggregates(text)) {
        DS_PB(RunAggregationQueryRequest) aggregation = aggregation_of(request);
        DS_PB(RunAggregationQueryResponse) * reply;

        BASE_TRY(cli_db_call(db, QUERY_METHOD(db, RUN_AGGREGATION_QUERY), &aggregation, &reply));
        *metrics = reply->explain_metrics;
        *more = false;
    } else {
        DS_PB(RunQueryResponse) * reply;

        BASE_TRY(cli_db_call(db, QUERY_METHOD(db, RUN_QUERY), &request, &reply));
        *metrics = reply->explain_metrics;
        *more = reply->batch && reply->batch->more_results == MORE(NOT_FINISHED);
    }
    return *metrics && (*metrics)->plan_summary && (*metrics)->execution_stats
               ? BASE_STATUS_OK
               : base_status_make(BASE_INTERNAL, "the answer has no plan");
}

struct base_status cli_db_aggregate(struct cli_db *db, const char *text, qry_entity **numbers)
{
    DS_PB(RunAggregationQueryRequest) request = aggregation_of(cli_db_gql(db, text));
    DS_PB(RunAggregationQueryResponse) * reply;

    BASE_TRY(cli_db_call(db, QUERY_METHOD(db, RUN_AGGREGATION_QUERY), &request, &reply));
    if (!reply->batch || reply->batch->n_aggregation_results != 1)
        return base_status_make(BASE_INTERNAL, "the answer has no numbers");
    const DS_PB(AggregationResult) *result = reply->batch->aggregation_results[0];
    *numbers = cli_entity_new(&db->page, result->n_aggregate_properties);
    for (size_t i = 0; i < result->n_aggregate_properties; i++)
        cli_entity_add(&db->page, *numbers, ch_bytes_of(result->aggregate_properties[i]->key),
                       result->aggregate_properties[i]->value);
    return BASE_STATUS_OK;
}
