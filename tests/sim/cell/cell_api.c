/* cell_api.c: google.datastore.v1 and google.bigtable.v2 as functions, by chassis' RPC client.
 * What a failed call may have done is judged here, once: only a commit does anything, and only
 * these codes leave open whether it did: see ds_commit. */
#include "cell.h"
#include "chassis/naming.h"
#include "google/datastore/v1/datastore.strata.h"
#include "google/firestore/admin/v1/firestore_admin.strata.h"
#include "strata/queryapi/v1/indexes.strata.h"
#include "strata/tablet/v1/tablet.strata.h"
#include "tablet/tablet.h"

#define DS(name) Google__Datastore__V1__##name
#define DS_NEW(arena, Type, prefix) CH_MESSAGE(arena, DS(Type), google__datastore__v1__##prefix)
#define METHOD(name) \
    (&google__datastore__v1__datastore__service.methods[GOOGLE__DATASTORE__V1__DATASTORE__##name])
#define VALUE(type) GOOGLE__DATASTORE__V1__VALUE__VALUE_TYPE_##type
#define PROJECT "p"

enum {
    CALL_S = 5,
    ASK_AGAIN = 3,
    CANCEL_MS = 200,
    MOODS = 32,
    ELSEWHERE = 4 /* one call in so many */
};

void ds_open(struct ds_api *api, struct ch_env *env, size_t server)
{
    *api = (struct ds_api){ .env = env, .database = "" };
    api->server_count =
        cell.options.zones || cell.options.large ? CELL_MACHINES : CELL_QUERYSERVERS;
    api->server = server % api->server_count;
    for (size_t i = 0; i < CELL_MACHINES && cell_of(i) == i; i++)
        api->naming[i] = ch_naming_new(env, cell_masters(i));
    for (size_t i = 0; i < api->server_count; i++) {
        struct ch_client_options options = { .resolver =
                                                 ch_naming_resolver(api->naming[cell_of(i)]) };
        char target[40];

        snprintf(target, sizeof(target), "/%s/queryserver/%zu", cell_name(i),
                 i - cell_of(i) + (cell.options.large ? CELL_FURTHER : 0));
        api->servers[i] = ch_client_new(env, target, &options);
    }
    const char *tablets = base_arena_printf(&cell.arena, "/%s/tabletserver", cell_name(0));
    api->tablets = ch_client_new(
        env, tablets,
        &(struct ch_client_options){ .resolver = ch_naming_resolver(api->naming[0]) });
    api->bigtable = tab_client_new(env, &(struct tab_client_options){ api->naming[0], tablets });
}

void ds_close(struct ds_api *api)
{
    for (size_t i = 0; i < api->server_count; i++)
        ch_client_free(api->servers[i]);
    ch_client_free(api->tablets);
    tab_client_free(api->bigtable);
    for (size_t i = 0; i < CELL_MACHINES && api->naming[i]; i++)
        ch_naming_free(api->naming[i]);
}

/* ---- calls ---- */

/* Codes that say that something is broken, not just away. */
static void code_check(const struct base_status *status)
{
    MUST(status->code != BASE_DATA_LOSS && status->code != BASE_INTERNAL &&
             status->code != BASE_UNKNOWN && status->code != BASE_UNIMPLEMENTED,
         "a call failed with %s: %s", base_code_name(status->code), base_status_text(status));
}

struct asking {
    struct ds_api *api;
    struct ch_client *server;
    const struct ch_method *method;
    const void *request;
    ch_time deadline;
    struct base_arena *arena;
    void **reply;
    enum base_code code;
    bool unknown; /* its outcome */
};

static CH_WAITS void ask(struct asking *a)
{
    struct ch_call_options options = { .deadline = a->deadline,
                                       .no_retry = a->server == a->api->tablets };
    struct base_status status =
        ch_client_call(a->server, a->method, a->request, &options, a->arena, a->reply);

    if (base_failed(status)) {
        code_check(&status);
        if (getenv("STRATA_CELL_TALK"))
            fprintf(stderr, "%.3f %s: %s %s\n", (double)ch_now(a->api->env) / 1e9,
                    ch_sim_running(ch_sim_node_of(a->api->env)) ? "client" : "gone",
                    base_code_name(status.code), base_status_text(&status));
    }
    if (base_failed(status))
        snprintf(a->api->said, sizeof(a->api->said), "%s: %s", base_code_name(status.code),
                 base_status_text(&status));
    a->unknown = options.outcome_unknown;
    a->code = base_status_drop(status);
}

static void ask_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    ask(arg);
}

/* The caller changes its mind after a moment. */
static CH_WAITS void ask_and_cancel(struct asking *a)
{
    struct ch_gate gate;

    ch_gate_init(&gate, a->api->env, "a call that is cancelled");
    a->code = BASE_CANCELLED;
    if (base_status_drop(ch_gate_spawn(&gate, "call", ask_fiber, a)) == BASE_OK)
        (void)!ch_sleep_until(
            a->api->env,
            ch_in(a->api->env, (ch_time)ch_random_below(a->api->env, CANCEL_MS) * CH_MS));
    ch_gate_stop(&gate);
}

/* Most callers wait for seconds; a few have little time, or none in the end. */
static CH_WAITS void ask_somehow(struct asking *a)
{
    uint64_t mood = cell.options.patient ? MOODS : ch_random_below(a->api->env, MOODS);

    a->deadline = ch_in(a->api->env, CALL_S * CH_S);
    if (mood == 0 && cell.clients[0].done > 0)
        a->deadline =
            ch_in(a->api->env, (ch_time)ch_random_below(a->api->env, CANCEL_MS) * CH_MS + 1);
    if (mood == 1 && cell.clients[0].done > 0)
        ask_and_cancel(a);
    else
        ask(a);
}

static CH_WAITS enum base_code call(struct ds_api *api, const struct ch_method *method,
                                    const void *request, struct base_arena *arena, void **reply)
{
    /* Now and then another one than the transaction's own: any in its zone serves it. */
    bool stays = cell.options.patient && cell.options.zones;
    size_t server = api->server + (!stays && ch_random_below(api->env, ELSEWHERE) == 0);
    struct asking a = { .api = api,
                        .server = api->servers[server % api->server_count],
                        .method = method,
                        .request = request,
                        .arena = arena,
                        .reply = reply };

    ask_somehow(&a);
    api->code = a.code;
    return a.code;
}

/* The next transaction may do better elsewhere. */
static bool done(struct ds_api *api, enum base_code code)
{
    if (code == BASE_UNAVAILABLE || code == BASE_DEADLINE_EXCEEDED)
        api->server = (api->server + 1) % api->server_count;
    cell.counts.ok += code == BASE_OK;
    cell.counts.failed += code != BASE_OK;
    return code == BASE_OK;
}

static CH_WAITS bool begin(struct ds_api *api, struct base_arena *arena, enum ds_mode mode,
                           struct base_bytes previous, struct base_bytes *token)
{
    DS(BeginTransactionRequest) *request =
        DS_NEW(arena, BeginTransactionRequest, begin_transaction_request);
    DS(BeginTransactionResponse) *reply = NULL;

    request->project_id = ch_data_str(PROJECT);
    request->database_id = ch_data_str(api->database);
    if (mode == DS_READ_ONLY) {
        request->transaction_options = DS_NEW(arena, TransactionOptions, transaction_options);
        request->transaction_options->mode_case =
            GOOGLE__DATASTORE__V1__TRANSACTION_OPTIONS__MODE_READ_ONLY;
        request->transaction_options->read_only =
            DS_NEW(arena, TransactionOptions__ReadOnly, transaction_options__read_only);
    } else if (previous.len > 0) {
        request->transaction_options = DS_NEW(arena, TransactionOptions, transaction_options);
        request->transaction_options->mode_case =
            GOOGLE__DATASTORE__V1__TRANSACTION_OPTIONS__MODE_READ_WRITE;
        request->transaction_options->read_write =
            DS_NEW(arena, TransactionOptions__ReadWrite, transaction_options__read_write);
        request->transaction_options->read_write->previous_transaction = ch_data_of(previous);
    }
    if (!done(api, call(api, METHOD(BEGIN_TRANSACTION), request, arena, (void **)&reply)))
        return false;
    *token = ch_bytes_of(reply->transaction);
    return true;
}

bool ds_begin(struct ds_api *api, struct base_arena *arena, enum ds_mode mode,
              struct base_bytes *token)
{
    return begin(api, arena, mode, BASE_BYTES_EMPTY, token);
}

bool ds_begin_again(struct ds_api *api, struct base_arena *arena, struct base_bytes previous,
                    struct base_bytes *token)
{
    return begin(api, arena, DS_READ_WRITE, previous, token);
}

static DS(ReadOptions) *
    read_options(const struct ds_api *api, struct base_arena *arena, struct base_bytes token)
{
    DS(ReadOptions) *options = DS_NEW(arena, ReadOptions, read_options);

    if (token.len == 0 && !api->read_time_us)
        return NULL;
    if (token.len == 0) {
        options->consistency_type_case =
            GOOGLE__DATASTORE__V1__READ_OPTIONS__CONSISTENCY_TYPE_READ_TIME;
        options->read_time =
            CH_MESSAGE(arena, Google__Protobuf__Timestamp, google__protobuf__timestamp);
        options->read_time->seconds = api->read_time_us / 1000000;
        options->read_time->nanos = (int32_t)(api->read_time_us % 1000000 * 1000);
        return options;
    }
    options->consistency_type_case =
        GOOGLE__DATASTORE__V1__READ_OPTIONS__CONSISTENCY_TYPE_TRANSACTION;
    options->transaction = ch_data_of(token);
    return options;
}

bool ds_lookup(struct ds_api *api, struct base_arena *arena, struct base_bytes token, ds_key **keys,
               size_t count, ds_entity **found)
{
    DS(LookupRequest) *request = DS_NEW(arena, LookupRequest, lookup_request);
    DS(LookupResponse) *reply = NULL;
    size_t named = 0;

    request->project_id = ch_data_str(PROJECT);
    request->database_id = ch_data_str(api->database);
    request->read_options = read_options(api, arena, token);
    request->keys = keys;
    request->n_keys = count;
    if (!done(api, call(api, METHOD(LOOKUP), request, arena, (void **)&reply)))
        return false;
    MUST(reply->n_found + reply->n_missing == count, "%zu keys: %zu found, %zu missing", count,
         reply->n_found, reply->n_missing);
    for (size_t i = 0; i < count; i++) {
        found[i] = NULL;
        for (size_t k = 0; k < reply->n_found; k++)
            if (ds_same_key(reply->found[k]->entity->key, keys[i]))
                found[i] = reply->found[k]->entity;
        named += found[i] != NULL;
    }
    MUST(named == reply->n_found, "%zu found, %zu of them asked for", reply->n_found, named);
    return true;
}

static DS(PropertyReference) * property_new(struct base_arena *arena, const char *name)
{
    DS(PropertyReference) *property = DS_NEW(arena, PropertyReference, property_reference);

    property->name = ch_data_str(name);
    return property;
}

static DS(Filter) * filter_new(struct base_arena *arena, const char *property, int64_t value)
{
    DS(Filter) *filter = DS_NEW(arena, Filter, filter);
    DS(PropertyFilter) *equal = DS_NEW(arena, PropertyFilter, property_filter);

    filter->filter_type_case = GOOGLE__DATASTORE__V1__FILTER__FILTER_TYPE_PROPERTY_FILTER;
    filter->property_filter = equal;
    equal->property = property_new(arena, property);
    equal->op = GOOGLE__DATASTORE__V1__PROPERTY_FILTER__OPERATOR__EQUAL;
    equal->value = DS_NEW(arena, Value, value);
    equal->value->value_type_case = VALUE(INTEGER_VALUE);
    equal->value->integer_value = value;
    return filter;
}

static DS(Query) * query_new(struct base_arena *arena, const struct ds_asked *asked)
{
    DS(Query) *query = DS_NEW(arena, Query, query);

    query->kind = BASE_NEW_ARRAY(arena, DS(KindExpression) *, 1);
    query->kind[0] = DS_NEW(arena, KindExpression, kind_expression);
    query->kind[0]->name = ch_data_str(asked->kind);
    query->n_kind = 1;
    if (asked->property)
        query->filter = filter_new(arena, asked->property, asked->value);
    query->order = BASE_NEW_ARRAY(arena, DS(PropertyOrder) *, 2);
    for (size_t i = 0; i < 2 && asked->order[i].property; i++) {
        DS(PropertyOrder) *order = DS_NEW(arena, PropertyOrder, property_order);

        order->property = property_new(arena, asked->order[i].property);
        order->direction = asked->order[i].descending
                               ? GOOGLE__DATASTORE__V1__PROPERTY_ORDER__DIRECTION__DESCENDING
                               : GOOGLE__DATASTORE__V1__PROPERTY_ORDER__DIRECTION__ASCENDING;
        query->order[query->n_order++] = order;
    }
    return query;
}

/* What is left of the limit after `count` results. */
static void limit_set(struct base_arena *arena, DS(Query) * query, int32_t limit, size_t count)
{
    if (limit == 0)
        return;
    query->limit = CH_MESSAGE(arena, Google__Protobuf__Int32Value, google__protobuf__int32_value);
    query->limit->value = limit - (int32_t)count;
}

bool ds_query(struct ds_api *api, struct base_arena *arena, struct base_bytes token,
              const struct ds_asked *asked, ds_entity ***found, size_t *count)
{
    DS(RunQueryRequest) *request = DS_NEW(arena, RunQueryRequest, run_query_request);
    size_t cap = 0;
    bool more = true;

    request->project_id = ch_data_str(PROJECT);
    request->database_id = ch_data_str(api->database);
    request->read_options = read_options(api, arena, token);
    request->query_type_case = GOOGLE__DATASTORE__V1__RUN_QUERY_REQUEST__QUERY_TYPE_QUERY;
    request->query = query_new(arena, asked);
    *found = NULL;
    *count = 0;
    while (more) {
        DS(RunQueryResponse) *reply = NULL;
        bool first = *count < (size_t)asked->first;

        request->query->limit = NULL;
        limit_set(arena, request->query, first ? asked->first : asked->limit, *count);
        if (!done(api, call(api, METHOD(RUN_QUERY), request, arena, (void **)&reply)))
            return false;
        if (*count + reply->batch->n_entity_results > cap) {
            ds_entity **grown = BASE_NEW_ARRAY(arena, ds_entity *,
                                               cap = (*count + reply->batch->n_entity_results) * 2);
            for (size_t i = 0; i < *count; i++)
                grown[i] = (*found)[i];
            *found = grown;
        }
        for (size_t i = 0; i < reply->batch->n_entity_results; i++)
            (*found)[(*count)++] = reply->batch->entity_results[i]->entity;
        more = reply->batch->more_results ==
               GOOGLE__DATASTORE__V1__QUERY_RESULT_BATCH__MORE_RESULTS_TYPE__NOT_FINISHED;
        more = more || (first && *count == (size_t)asked->first);
        if (more && token.len == 0 && !asked->in_pieces)
            return done(api, BASE_DEADLINE_EXCEEDED); /* the next batch shows another moment */
        request->query->start_cursor = reply->batch->end_cursor;
    }
    MUST(asked->limit == 0 || *count <= (size_t)asked->limit, "%zu results, %d asked for", *count,
         asked->limit);
    return true;
}

bool ds_aggregate(struct ds_api *api, struct base_arena *arena, struct base_bytes token,
                  const struct ds_asked *asked, const char *added, struct ds_totals *totals)
{
    DS(RunAggregationQueryRequest) *request =
        DS_NEW(arena, RunAggregationQueryRequest, run_aggregation_query_request);
    DS(RunAggregationQueryResponse) *reply = NULL;
    const char *sum =
        added ? base_arena_printf(arena, ",{\"sum\":{\"property\":{\"name\":\"%s\"}}}", added) : "";
    const char *json =
        base_arena_printf(arena, "{\"nestedQuery\":{},\"aggregations\":[{\"count\":{}}%s]}", sum);
    ProtobufCMessage *query;

    BASE_ASSERT(
        !base_failed(ch_proto_from_json(&google__datastore__v1__aggregation_query__descriptor,
                                        base_bytes_str(json), arena, &query)));
    request->project_id = ch_data_str(PROJECT);
    request->database_id = ch_data_str(api->database);
    request->read_options = read_options(api, arena, token);
    request->query_type_case =
        GOOGLE__DATASTORE__V1__RUN_AGGREGATION_QUERY_REQUEST__QUERY_TYPE_AGGREGATION_QUERY;
    request->aggregation_query = (DS(AggregationQuery) *)query;
    request->aggregation_query->nested_query = query_new(arena, asked);
    if (!done(api, call(api, METHOD(RUN_AGGREGATION_QUERY), request, arena, (void **)&reply)))
        return false;
    const DS(AggregationResult) *result = reply->batch->aggregation_results[0];

    totals->count = result->aggregate_properties[0]->value->integer_value;
    totals->sum = added ? result->aggregate_properties[1]->value->integer_value : 0;
    return true;
}

bool cell_loses(struct ch_env *env, const char *kind)
{
    return cell.options.lost_kind && cell.clients[0].done > 0 &&
           strcmp(kind, cell.options.lost_kind) == 0 && ch_random_below(env, 8) == 0;
}

static bool lost(struct ds_api *api, struct base_arena *arena, const ds_mutation *first)
{
    const ds_key *key = first->operation_case == GOOGLE__DATASTORE__V1__MUTATION__OPERATION_DELETE
                            ? first->delete_
                            : first->upsert->key;

    return cell_loses(api->env, base_bytes_cstr(arena, ch_bytes_of(key->path[0]->kind)));
}

/* ABORTED and the refusals (ALREADY_EXISTS and so on) prove that nothing of a commit was done or
 * will be. After an unknown outcome a transaction's commit may be sent again, to any server: what
 * is answered then is the outcome of both. But INVALID_ARGUMENT says that the transaction is too
 * old to know, as it seems to a server whose clock has jumped. */
static bool is_refused(enum base_code code, bool first)
{
    return code != BASE_UNAVAILABLE && code != BASE_DEADLINE_EXCEEDED && code != BASE_CANCELLED &&
           (first || code != BASE_INVALID_ARGUMENT);
}

static DS(CommitRequest) * commit_new(const struct ds_api *api, struct base_arena *arena,
                                      struct base_bytes token, ds_mutation **mutations,
                                      size_t count)
{
    DS(CommitRequest) *request = DS_NEW(arena, CommitRequest, commit_request);

    request->project_id = ch_data_str(PROJECT);
    request->database_id = ch_data_str(api->database);
    request->mode = GOOGLE__DATASTORE__V1__COMMIT_REQUEST__MODE__NON_TRANSACTIONAL;
    request->mutations = mutations;
    request->n_mutations = count;
    if (token.len > 0) {
        request->mode = GOOGLE__DATASTORE__V1__COMMIT_REQUEST__MODE__TRANSACTIONAL;
        request->transaction_selector_case =
            GOOGLE__DATASTORE__V1__COMMIT_REQUEST__TRANSACTION_SELECTOR_TRANSACTION;
        request->transaction = ch_data_of(token);
    }
    return request;
}

static struct ds_result result_of(const DS(MutationResult) * result)
{
    return (struct ds_result){
        result->key, result->n_transform_results ? result->transform_results[0]->integer_value : 0,
        result->version
    };
}

enum ds_outcome ds_commit(struct ds_api *api, struct base_arena *arena, struct base_bytes token,
                          ds_mutation **mutations, size_t count, struct ds_result *results)
{
    DS(CommitRequest) *request = commit_new(api, arena, token, mutations, count);
    bool again = token.len > 0 && ch_random_below(api->env, 2);
    DS(CommitResponse) *reply = NULL;
    int most = again ? ASK_AGAIN : 1;

    if (count > 0 && lost(api, arena, mutations[0]))
        return DS_DONE;
    for (int tries = 0; tries < most; tries++) {
        enum base_code code = call(api, METHOD(COMMIT), request, arena, (void **)&reply);

        if (code == BASE_OK) {
            MUST(reply->n_mutation_results == count, "%zu mutations, %zu results", count,
                 reply->n_mutation_results);
            for (size_t i = 0; results && i < count; i++)
                results[i] = result_of(reply->mutation_results[i]);
            cell.counts.again += tries > 0;
        }
        if (code == BASE_OK || is_refused(code, tries == 0))
            return done(api, code) ? DS_DONE : DS_FAILED;
        if (tries + 1 < most &&
            ch_sleep_until(api->env, ch_in(api->env, (ch_time)ch_random_below(api->env, CH_S))) !=
                CH_TIMEOUT)
            break;
    }
    done(api, BASE_UNAVAILABLE);
    cell.counts.unknown++;
    return DS_UNKNOWN;
}

void ds_rollback(struct ds_api *api, struct base_arena *arena, struct base_bytes token)
{
    DS(RollbackRequest) *request = DS_NEW(arena, RollbackRequest, rollback_request);
    DS(RollbackResponse) *reply = NULL;

    request->project_id = ch_data_str(PROJECT);
    request->database_id = ch_data_str(api->database);
    request->transaction = ch_data_of(token);
    (void)call(api, METHOD(ROLLBACK), request, arena, (void **)&reply);
}

bool ds_set_pessimistic(struct ds_api *api, struct base_arena *arena, bool pessimistic)
{
    const struct ch_method *method =
        &google__firestore__admin__v1__firestore_admin__service
             .methods[GOOGLE__FIRESTORE__ADMIN__V1__FIRESTORE_ADMIN__UPDATE_DATABASE];
    const char *json =
        base_arena_printf(arena,
                          "{\"database\":{\"name\":\"projects/" PROJECT "/databases/(default)\","
                          "\"concurrencyMode\":\"%s\"},\"updateMask\":\"concurrencyMode\"}",
                          pessimistic ? "PESSIMISTIC" : "OPTIMISTIC");
    ProtobufCMessage *request;
    void *reply;

    BASE_ASSERT(
        !base_failed(ch_proto_from_json(method->request, base_bytes_str(json), arena, &request)));
    return done(api, call(api, method, request, arena, &reply));
}

enum ds_outcome ds_delete_database(struct ds_api *api, struct base_arena *arena)
{
    Google__Firestore__Admin__V1__DeleteDatabaseRequest request =
        GOOGLE__FIRESTORE__ADMIN__V1__DELETE_DATABASE_REQUEST__INIT;
    void *reply;

    request.name =
        ch_data_str(base_arena_printf(arena, "projects/" PROJECT "/databases/%s", api->database));
    enum base_code code =
        call(api,
             &google__firestore__admin__v1__firestore_admin__service
                  .methods[GOOGLE__FIRESTORE__ADMIN__V1__FIRESTORE_ADMIN__DELETE_DATABASE],
             &request, arena, &reply);

    if (done(api, code))
        return DS_DONE;
    return code == BASE_NOT_FOUND || code == BASE_FAILED_PRECONDITION ? DS_FAILED : DS_UNKNOWN;
}

bool ds_index_is_removed(struct ds_api *api, struct base_arena *arena, uint64_t id)
{
    Strata__Queryapi__V1__DeleteRequest request = STRATA__QUERYAPI__V1__DELETE_REQUEST__INIT;
    const struct ch_method *methods = strata__queryapi__v1__indexes__service.methods;
    void *reply;

    request.project_id = ch_data_str(PROJECT);
    request.database_id = ch_data_str(api->database);
    request.id = id;
    return call(api, &methods[STRATA__QUERYAPI__V1__INDEXES__DELETE], &request, arena, &reply) ==
           BASE_NOT_FOUND;
}

bool ds_load_indexes(struct ds_api *api, struct base_arena *arena, const char *yaml, ch_time bound)
{
    Strata__Queryapi__V1__LoadRequest *request =
        CH_MESSAGE(arena, Strata__Queryapi__V1__LoadRequest, strata__queryapi__v1__load_request);
    void *reply;
    struct asking a = {
        .api = api,
        .server = api->servers[api->server],
        .method =
            &strata__queryapi__v1__indexes__service.methods[STRATA__QUERYAPI__V1__INDEXES__LOAD],
        .request = request,
        .deadline = ch_in(api->env, bound),
        .arena = arena,
        .reply = &reply
    };

    request->project_id = ch_data_str(PROJECT);
    request->database_id = ch_data_str(api->database);
    request->yaml = ch_data_str(yaml);
    ask(&a);
    return done(api, a.code);
}

/* ---- google.bigtable.v2 ---- */

bool bt_call(struct ds_api *api, const struct ch_method *method, const void *request,
             struct base_arena *arena, void **reply, bool *unknown)
{
    struct asking a = { .api = api,
                        .server = api->tablets,
                        .method = method,
                        .request = request,
                        .arena = arena,
                        .reply = reply };

    ask_somehow(&a);
    cell.counts.ok += a.code == BASE_OK;
    cell.counts.failed += a.code != BASE_OK;
    *unknown = a.code != BASE_OK && a.unknown;
    return a.code == BASE_OK;
}

#define MASTER_METHOD(name) \
    (&strata__tablet__v1__tabletmaster__service.methods[STRATA__TABLET__V1__TABLETMASTER__##name])

bool bt_move(struct ds_api *api, struct base_arena *arena, const char *table, const char *row)
{
    Strata__Tablet__V1__MoveTabletRequest *request = CH_MESSAGE(
        arena, Strata__Tablet__V1__MoveTabletRequest, strata__tablet__v1__move_tablet_request);
    void *reply;
    bool unknown;

    request->table = ch_data_str(table);
    request->row = ch_data_str(row);
    return bt_call(api, MASTER_METHOD(MOVE_TABLET), request, arena, &reply, &unknown);
}

bool bt_merge(struct ds_api *api, struct base_arena *arena, const char *table,
              struct base_bytes row)
{
    Strata__Tablet__V1__MergeTabletsRequest *request = CH_MESSAGE(
        arena, Strata__Tablet__V1__MergeTabletsRequest, strata__tablet__v1__merge_tablets_request);
    void *reply;
    bool unknown;

    request->table = ch_data_str(table);
    request->row = ch_data_of(row);
    return bt_call(api, MASTER_METHOD(MERGE_TABLETS), request, arena, &reply, &unknown);
}

/* At the middle of its tablet that holds the first row. */
bool bt_split(struct ds_api *api, struct base_arena *arena, const char *table)
{
    Strata__Tablet__V1__SplitTabletRequest *request = CH_MESSAGE(
        arena, Strata__Tablet__V1__SplitTabletRequest, strata__tablet__v1__split_tablet_request);
    void *reply;
    bool unknown;

    request->table = ch_data_str(table);
    return bt_call(api, MASTER_METHOD(SPLIT_TABLET), request, arena, &reply, &unknown);
}
