/* data_query.c: PrepareQuery and ExecuteQuery drive the state machine of sql/sql.h. Its rows come
 * from a direct read (direct.h), which finds the tablets and follows their moves. */
#include "chassis/sim.h"
#include "catalog/catalog.h"
#include "chassis/leave.h"
#include "chassis/query_stats.h"
#include "data.h"
#include "error_details.h"
#include "google/bigtable/v2/bigtable.strata.h"
#include "google/rpc/error_details.pb-c.h"
#include "metadata/materialized.h"
#include "server/read/direct.h"

enum {
    BATCH_BYTES = 256 << 10,
    ROW_BYTES_MAX = 64 << 20,
    /* Queries must leave room for the reads that other servers' queries send here. */
    QUERIES_MAX = 256,
    SMALL_QUERY_BYTES = 128 << 10, /* never refused for memory, whatever the large ones hold */
    RETRY_MS = 500,
    VALID_S = 3600, /* then clients prepare again; the server would accept the old one for ever */
};

struct execution {
    struct tab_server *server;
    struct ch_call *call;
    struct sql_query *query;
    enum sql_state state;      /* It is what the last step returned, and has yet to be acted on. */
    struct base_status status; /* This is a failure of the query while it had a row. */
    struct tab_read *read;     /* It is null unless the table is being read. */
    struct tab_row_feed feed;
    size_t bytes; /* counted in server->query_bytes */
    int64_t rows;
    ch_time began;
    struct base_bytes instance;
    bool executes; /* otherwise it only prepares */
};

static struct base_status busy(const char *why)
{
    return base_status_retry_in(
        base_status_make(BASE_RESOURCE_EXHAUSTED, "%s. Try again later", why), RETRY_MS);
}

static struct base_status count_memory(void *self)
{
    struct execution *run = self;
    struct tab_server *server = run->server;
    size_t row = tab_row_feed_memory(&run->feed), before = run->bytes;
    run->bytes = sql_memory(run->query) + run->feed.message_bytes + row;
    server->query_bytes += run->bytes - before;
    if (row > ROW_BYTES_MAX)
        return base_status_make(
            BASE_INVALID_ARGUMENT,
            "The query reads more than %d MiB of one row. Select fewer columns or versions",
            ROW_BYTES_MAX >> 20);
    if (run->bytes <= before || run->bytes <= SMALL_QUERY_BYTES ||
        server->query_bytes <= server->config->query_bytes)
        return BASE_STATUS_OK;
    if (run->bytes > server->config->query_bytes)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "The query needs more memory than the server has for all queries. "
                                "Select less, or ask an administrator to raise the setting "
                                "query-bytes");
    return busy("The server's memory for queries is full");
}

static CH_WAITS struct base_status breathe(struct execution *run)
{
    BASE_TRY(count_memory(run));
    ch_yield_if_long();
    return ch_outcome_status(ch_cancelled() ? CH_CANCELLED : CH_OK, "the query");
}

/* ---- what both methods do ---- */

static struct base_status begin(struct execution *run, struct base_bytes instance)
{
    struct base_arena *arena = ch_call_arena(run->call);
    const char *shown = base_bytes_show(arena, instance, 200);
    if (!base_bytes_eq_str(instance, shown) ||
        base_status_drop(tab_table_name_check(
            base_bytes_str(base_arena_printf(arena, "%s/tables/t", shown)))) != BASE_OK)
        return base_status_make(
            BASE_INVALID_ARGUMENT,
            "Invalid instance name \"%s\": expected projects/<project>/instances/<instance>",
            shown);
    if (run->server->queries == QUERIES_MAX)
        return busy("The server runs too many queries");
    BASE_TRY(tab_may_read(run->call));
    run->server->queries++;
    run->began = ch_now(run->server->env);
    run->instance = instance;
    return BASE_STATUS_OK;
}

/* The master does not tell a server without its lock of changes. */
static const struct tab_schema *cached_schema(void *self, struct base_bytes name)
{
    const struct tab_server *server = self;
    const struct tab_schema *schema = server->lock ? tab_server_cached_schema(server, name) : NULL;
    if (schema)
        ch_sim_probe(server->env, "sql schema cached");
    return schema;
}

static struct tab_catalog catalog_of(const struct execution *run)
{
    return (struct tab_catalog){ .metadata = run->server->store.metadata,
                                 .instance = run->instance,
                                 .deadline = tab_call_deadline(run->server, run->call),
                                 .arena = ch_call_arena(run->call),
                                 .cached = cached_schema,
                                 .self = run->server,
                                 .for_data_api = true };
}

static CH_WAITS struct base_status find_table(struct execution *run, struct sql_table *table)
{
    struct tab_catalog catalog = catalog_of(run);
    BASE_TRY(breathe(run));
    return tab_catalog_resolve(&catalog, run->query, table);
}

/* Google's clients prepare again when an error has this detail. */
static void add_expiry(struct ch_call *call, const struct base_status *status)
{
    Google__Rpc__PreconditionFailure__Violation
        violation = GOOGLE__RPC__PRECONDITION_FAILURE__VIOLATION__INIT,
        *violations = &violation;
    Google__Rpc__PreconditionFailure failure = GOOGLE__RPC__PRECONDITION_FAILURE__INIT;
    violation.type = ch_data_str("PREPARED_QUERY_EXPIRED");
    violation.description = ch_data_str(base_status_text(status));
    failure.violations = &violations;
    failure.n_violations = 1;
    tab_add_error_detail(call, status, &failure.base);
}

static void record(const struct execution *run, struct sql_summary summary, enum base_code code)
{
    /* begin has checked that the name is projects/PROJECT/instances/INSTANCE. */
    const uint8_t *project = run->instance.data + strlen("projects/");
    const uint8_t *last = run->instance.data + run->instance.len;
    const uint8_t *slash = memchr(project, '/', (size_t)(last - project));
    const uint8_t *instance = slash + strlen("/instances/");
    struct ch_query_index access = { base_bytes_str(summary.access ?: "") };
    ch_query_record(run->server->env,
                    &(struct ch_query_call){
                        .api = CH_QUERY_BIGTABLE,
                        .project = base_bytes(project, (size_t)(slash - project)),
                        .database = base_bytes(instance, (size_t)(last - instance)),
                        .shape = summary.shape,
                        .indexes = &access,
                        .index_count = summary.access != NULL,
                        .took = ch_now(run->server->env) - run->began,
                        .rows_read = (uint64_t)run->rows,
                        .rows_returned = summary.rows_returned,
                        .code = code,
                    });
}

/* The query's own error comes before `status`. A PrepareQuery counts in the statistics only if it
 * fails, because then no ExecuteQuery follows. */
static struct base_status end(struct execution *run, struct base_status status)
{
    struct sql_summary summary = sql_summary(run->query);
    summary.shape = base_bytes_dup(ch_call_arena(run->call), summary.shape);
    struct base_status own = sql_close(run->query);
    if (own.code == BASE_RESOURCE_EXHAUSTED) /* the limits of one query do not depend on the load */
        own.code = BASE_INVALID_ARGUMENT;
    enum base_code code = base_failed(own) ? own.code : status.code;
    if (run->executes || code != BASE_OK)
        record(run, summary, code);
    run->server->queries--;
    run->server->query_bytes -= run->bytes;
    if (!base_failed(own))
        return status;
    if (own.code == BASE_FAILED_PRECONDITION)
        add_expiry(run->call, &own);
    base_status_free(&status);
    return own;
}

/* ---- PrepareQuery ---- */

static CH_WAITS struct base_status on_prepare(void *self, struct ch_call *call, const void *message,
                                              void **reply)
{
    const Google__Bigtable__V2__PrepareQueryRequest *request = message;
    struct base_arena *arena = ch_call_arena(call);
    struct execution run = { self, call };
    struct sql_table table;
    BASE_TRY(begin(&run, ch_bytes_of(request->instance_name)));
    run.query = sql_open_prepare(request);
    struct base_status status = find_table(&run, &table);
    if (!base_failed(status) && sql_compile(run.query, table)) {
        Google__Bigtable__V2__PrepareQueryResponse *response =
            CH_MESSAGE(arena, Google__Bigtable__V2__PrepareQueryResponse,
                       google__bigtable__v2__prepare_query_response);
        response->metadata = sql_metadata(run.query, arena);
        response->prepared_query = ch_data_of(sql_prepared(run.query, arena));
        response->valid_until =
            CH_MESSAGE(arena, Google__Protobuf__Timestamp, google__protobuf__timestamp);
        response->valid_until->seconds = ch_wall_us(run.server->env) / 1000000 + VALID_S;
        *reply = response;
    }
    return end(&run, status);
}

/* ---- ExecuteQuery ---- */

static CH_WAITS struct base_status send_results(struct execution *run)
{
    Google__Bigtable__V2__ExecuteQueryResponse response =
        GOOGLE__BIGTABLE__V2__EXECUTE_QUERY_RESPONSE__INIT;
    response.response_case = GOOGLE__BIGTABLE__V2__EXECUTE_QUERY_RESPONSE__RESPONSE_RESULTS;
    response.results = sql_results(run->query);
    /* Local rows are right only if this server has had its lock since it read them. */
    if (run->read)
        BASE_TRY(tab_store_check(&run->server->store));
    if (response.results->resume_token.len > 0)
        ch_call_set_resumable(run->call);
    return ch_call_send(run->call, &response);
}

/* Runs the query until it wants a row, or is over. One row may keep it busy for minutes, and its
 * client may be slow. So it stops earlier if the read that has brought the row should pause. */
static CH_WAITS struct base_status drive(struct execution *run)
{
    while (run->state == SQL_BUSY || run->state == SQL_RESULTS) {
        if (run->read && tab_direct_read_should_pause(run->read)) {
            ch_sim_probe(run->server->env, "sql read paused");
            break;
        }
        BASE_TRY(breathe(run));
        if (run->state == SQL_RESULTS)
            BASE_TRY(send_results(run));
        run->state = sql_step(run->query);
    }
    return run->state == SQL_OVER ? BASE_STATUS_OK : count_memory(run);
}

/* `row` is null after the last one. The read yields between its rows, so the first step need
 * not. */
static CH_WAITS struct base_status take_row(struct execution *run, const struct tab_row *row)
{
    BASE_ASSERT(run->state == SQL_HUNGRY);
    if (ch_cancelled())
        return ch_outcome_status(CH_CANCELLED, "the query");
    run->rows += row != nullptr;
    sql_feed(run->query, row);
    run->state = sql_step(run->query);
    return drive(run);
}

static CH_WAITS bool on_row(void *self, const struct tab_row *row)
{
    struct execution *run = self;
    run->status = take_row(run, row);
    return !base_failed(run->status) && run->state == SQL_HUNGRY;
}

/* Runs the read and the query until the query is over. */
static CH_WAITS struct base_status feed(struct execution *run)
{
    while (run->state == SQL_HUNGRY) {
        bool ended;
        struct base_status of_read = tab_direct_read_run(run->read, &ended);
        if (base_failed(run->status)) {
            base_status_free(&of_read);
            return run->status;
        }
        BASE_TRY(of_read);
        BASE_TRY(ended ? take_row(run, nullptr) : drive(run));
    }
    BASE_ASSERT(run->state == SQL_OVER); /* A read that does not run never needs to pause. */
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status read_table(struct execution *run)
{
    Google__Bigtable__V2__ReadRowsRequest request = *sql_reads(run->query);
    struct tab_row_consumer consumer = { .take = on_row,
                                         .count_memory = count_memory,
                                         .self = run };
    if (tab_table_role(ch_bytes_of(request.table_name)) == TAB_MVIEW_ROWS) {
        request.materialized_view_name = request.table_name;
        request.table_name.len = 0;
    }
    tab_row_feed_init(&run->feed, consumer, request.reversed);
    struct base_status status =
        tab_direct_read_open(run->server, run->call, &request, &run->feed, &run->read);
    if (!base_failed(status))
        status = feed(run);
    tab_direct_read_close(run->read);
    run->read = nullptr;
    tab_row_feed_destroy(&run->feed);
    tab_bill_read(run->call, run->rows);
    /* The reason of an outage names parts of the cluster, so it is for the log. */
    status.inner |= status.code == BASE_UNAVAILABLE;
    return status;
}

/* A read gets NOT_FOUND if the table was deleted after the query had found it, but also if only a
 * family was dropped. METADATA tells these cases apart, so that a missing table always has the same
 * error. */
static CH_WAITS struct base_status explain_read(const struct execution *run, struct sql_table table,
                                                struct base_status of_read)
{
    if (of_read.code != BASE_NOT_FOUND)
        return of_read;
    struct tab_catalog catalog = catalog_of(run);
    struct base_status of_table = tab_catalog_recheck(&catalog, table);
    if (!base_failed(of_table))
        return of_read;
    if (of_table.code == BASE_INVALID_ARGUMENT)
        ch_sim_probe(run->server->env, "sql table deleted during the read");
    base_status_free(&of_read);
    return of_table;
}

static CH_WAITS struct base_status execute(struct execution *run,
                                           const Google__Bigtable__V2__ExecuteQueryRequest *request)
{
    struct sql_table table;
    BASE_TRY(find_table(run, &table));
    sql_compile(run->query, table);
    BASE_TRY(breathe(run));
    struct ch_env *env = run->server->env;
    size_t batch_bytes = ch_sim_threshold(env, "sql batch bytes", 32, BATCH_BYTES);
    bool started = sql_start(run->query, (struct sql_options){ ch_wall_us(env), batch_bytes });
    struct sql_summary summary = sql_summary(run->query);
    for (size_t i = 0; i < summary.shortcut_count; i++)
        ch_sim_probe(env, summary.shortcuts[i]);
    BASE_TRY(breathe(run));
    if (started && request->prepared_query.len == 0 && request->resume_token.len == 0) {
        Google__Bigtable__V2__ExecuteQueryResponse response =
            GOOGLE__BIGTABLE__V2__EXECUTE_QUERY_RESPONSE__INIT;
        response.response_case = GOOGLE__BIGTABLE__V2__EXECUTE_QUERY_RESPONSE__RESPONSE_METADATA;
        response.metadata = sql_metadata(run->query, ch_call_arena(run->call));
        BASE_TRY(ch_call_send(run->call, &response));
    }
    run->state = sql_step(run->query);
    BASE_TRY(drive(run));
    return run->state == SQL_OVER ? BASE_STATUS_OK : explain_read(run, table, read_table(run));
}

static CH_WAITS struct base_status on_execute(void *self, struct ch_call *call)
{
    const Google__Bigtable__V2__ExecuteQueryRequest *request;
    struct execution run = { self, call, .executes = true };
    BASE_TRY(ch_call_recv(call, NULL, (void **)&request));
    if (!request)
        return base_status_make(BASE_INVALID_ARGUMENT, "ExecuteQuery: no request");
    BASE_TRY(begin(&run, ch_bytes_of(request->instance_name)));
    run.query = sql_open_execute(request);
    return end(&run, execute(&run, request));
}

void tab_register_queries(struct tab_server *server)
{
    const struct ch_method *methods = google__bigtable__v2__bigtable__service.methods;
    ch_server_handle(server->rpc, &methods[GOOGLE__BIGTABLE__V2__BIGTABLE__PREPARE_QUERY],
                     on_prepare, server);
    ch_server_handle_stream(server->rpc, &methods[GOOGLE__BIGTABLE__V2__BIGTABLE__EXECUTE_QUERY],
                            on_execute, server);
}
