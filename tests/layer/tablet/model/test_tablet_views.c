/* A logical view reads like its query in parentheses, on every server, and a change of it holds as
 * soon as it is answered. */
#include <fnmatch.h>

#include "ask.h"
#include "chassis/proto.h"
#include "test.h"

#define VIEWS CELL_INSTANCE "/logicalViews/"
#define TEXT(...) base_arena_printf(&arena, __VA_ARGS__)
/* The JSON here cannot hold quotes, so queries use MAP_VALUES in place of f['c']. */
#define CELLS "SELECT _key, MAP_VALUES(f)[0] AS c FROM t"

static struct cell *cell;
static struct base_arena arena;
static void (*story)(void);

/* `pattern` is for the reply or the error, with * for anything. */
static CH_WAITS struct answer expect(const char *method, const char *json, enum base_code code,
                                     const char *pattern)
{
    static size_t turn;
    struct answer answer = ask(cell, turn++ % cell->server_count, method, json, &arena);
    const char *shown = ask_show(answer, &arena);
    cr_assert(answer.code == code && fnmatch(pattern, shown, 0) == 0, "%s %.500s: %d %s", method,
              json, answer.code, shown);
    return answer;
}

static CH_WAITS void ok(const char *method, const char *json)
{
    expect(method, json, BASE_OK, "*");
}

static CH_WAITS void create(const char *id, const char *query, enum base_code code,
                            const char *pattern)
{
    expect("CreateLogicalView",
           TEXT("{'parent':'" CELL_INSTANCE "','logicalViewId':'%s','logicalView':{'query':'%s'}}",
                id, query),
           code, pattern);
}

static CH_WAITS void update(const char *id, const char *fields, const char *mask,
                            enum base_code code, const char *pattern)
{
    expect("UpdateLogicalView",
           TEXT("{'logicalView':{'name':'" VIEWS "%s',%s},'updateMask':'%s'}", id, fields, mask),
           code, pattern);
}

static const char *query_of(const char *text)
{
    return TEXT("{'instanceName':'" CELL_INSTANCE "','query':'%s'}", text);
}

/* The values of the results, which are all BYTES, each followed by a blank. */
static CH_WAITS void gives(const char *text, const char *wanted)
{
    struct answer answer = expect("ExecuteQuery", query_of(text), BASE_OK, "*");
    const char *got = "";
    for (size_t i = 0; i < answer.count; i++) {
        const Google__Bigtable__V2__ExecuteQueryResponse *reply = answer.replies[i];
        Google__Bigtable__V2__ProtoRows *rows;
        if (reply->response_case !=
                GOOGLE__BIGTABLE__V2__EXECUTE_QUERY_RESPONSE__RESPONSE_RESULTS ||
            !reply->results->proto_rows_batch)
            continue;
        cr_assert(!base_failed(ch_proto_decode(
            &google__bigtable__v2__proto_rows__descriptor,
            ch_bytes_of(reply->results->proto_rows_batch->batch_data), &arena, (void *)&rows)));
        for (size_t k = 0; k < rows->n_values; k++)
            got = TEXT("%s%.*s ", got, BASE_FMT(ch_bytes_of(rows->values[k]->bytes_value)));
    }
    cr_assert_str_eq(got, wanted, "%s: %s", text, got);
}

static CH_WAITS void create_table(const char *id, enum base_code code, const char *pattern)
{
    expect("CreateTable",
           TEXT("{'parent':'" CELL_INSTANCE "','tableId':'%s','table':{'columnFamilies':{'f':{}}}}",
                id),
           code, pattern);
}

static void tell(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_env *env = ch_sim_tester_env(cell->sim);
    ch_sleep_until(env, ch_in(env, 5 * CH_S));
    create_table("t", BASE_OK, "*");
    for (const char *row = "azbycx"; *row; row += 2)
        ok("MutateRow", TEXT("{'tableName':'" CELL_TABLE "','rowKey':<%c>,'mutations':[{'setCell':{"
                             "'familyName':'f','columnQualifier':<c>,'value':<%c>}}]}",
                             row[0], row[1]));
    story();
}

static void run(void (*fn)(void))
{
    cell = cell_new(7, 2, 1, NULL);
    story = fn;
    ch_sim_do(cell->sim, tell, NULL, cell_in(cell, 7200 * CH_S));
    cell_free(cell);
    base_arena_free(&arena);
}

static CH_WAITS void reading(void)
{
    create("v", CELLS, BASE_OK, "*'done':true*");
    create("last-two", "SELECT v.c, _key AS k FROM v ORDER BY c LIMIT 2;", BASE_OK, "*");
    create("constant", "SELECT FROM_HEX(CAST(41 AS STRING)) AS a", BASE_OK, "*");
    gives("SELECT * FROM v", "a z b y c x ");
    gives("SELECT x.k FROM (SELECT * FROM last-two) AS x WHERE c > k", "c b ");
    gives("SELECT a FROM constant", "A ");
    expect("ExecuteQuery", query_of("SELECT f FROM v"), BASE_INVALID_ARGUMENT,
           "Unrecognized name: f*");
    expect("ExecuteQuery", query_of("SELECT * FROM v(with_history => TRUE)"), BASE_INVALID_ARGUMENT,
           "*takes no arguments*");
    update("v", "'query':'SELECT _key, _key AS c FROM t'", "query", BASE_OK, "*");
    for (size_t i = 0; i < cell->server_count; i++)
        gives("SELECT * FROM last-two", "a a b b ");

    update("v", "'query':'" CELLS "'", "", BASE_OK, "*");
    ok("ModifyColumnFamilies",
       "{'name':'" CELL_TABLE "','modifications':[{'id':'f','drop':true}]}");
    expect("ExecuteQuery", query_of("SELECT c FROM v"), BASE_INVALID_ARGUMENT,
           "Logical view v: Unrecognized name: f* ?at 1:15?");
    ok("DeleteTable", "{'name':'" CELL_TABLE "'}");
    expect("ExecuteQuery", query_of("SELECT c FROM last-two"), BASE_INVALID_ARGUMENT,
           "Logical view v: Table not found: t");
    create_table("t", BASE_OK, "*");
    gives("SELECT c FROM last-two", "");
}

Test(tablet_views, a_view_reads_tables_and_views_as_they_are_now)
{
    run(reading);
}

static CH_WAITS void missing_tables(void)
{
    const char *methods[] = { "PrepareQuery", "ExecuteQuery" };
    for (size_t i = 0; i < 2; i++) {
        expect(methods[i], query_of("SELECT * FROM T"), BASE_INVALID_ARGUMENT,
               "Table not found: T");
        expect(methods[i], query_of("SELECT * FROM (SELECT 1 FROM `no-where`)"),
               BASE_INVALID_ARGUMENT, "Table not found: no-where");
    }
    const Google__Bigtable__V2__PrepareQueryResponse *prepared =
        expect("PrepareQuery", query_of(CELLS), BASE_OK, "*").replies[0];
    ok("DeleteTable", "{'name':'" CELL_TABLE "'}");
    for (size_t i = 0; i < cell->server_count; i++)
        expect("ExecuteQuery",
               TEXT("{'instanceName':'" CELL_INSTANCE "','preparedQuery':%s}",
                    ask_bytes(ch_bytes_of(prepared->prepared_query), &arena)),
               BASE_INVALID_ARGUMENT, "Table not found: t");
    expect("ReadRows", "{'tableName':'" CELL_TABLE "'}", BASE_NOT_FOUND, "*");
    create("v", CELLS, BASE_NOT_FOUND, "Table not found: " CELL_TABLE);
}

/* Google's integrations recognize a missing table in SQL by this code and text. The other methods
 * keep NOT_FOUND, and a restore relies on that when it creates logical views. */
Test(tablet_views, a_query_of_a_missing_table_is_an_invalid_argument)
{
    run(missing_tables);
}

static void query_until_refused(void *arg)
{
    CH_FIBER_ENTRY();
    struct answer answer = { BASE_OK };
    for (size_t turn = 0; answer.code == BASE_OK; turn++)
        answer = ask(cell, turn % cell->server_count, "ExecuteQuery", query_of(CELLS), &arena);
    cr_assert(answer.code == BASE_INVALID_ARGUMENT &&
                  strcmp(answer.error, "Table not found: t") == 0,
              "%d %s", answer.code, answer.error);
}

static CH_WAITS void deleting_under_queries(void)
{
    enum { ROUNDS = 5, READERS = 8 };
    for (int round = 0; round < ROUNDS; round++) {
        struct ch_gate readers;
        ch_gate_init(&readers, ch_sim_tester_env(cell->sim), "readers");
        for (int i = 0; i < READERS; i++)
            cr_assert(!base_failed(ch_gate_spawn(&readers, "reader", query_until_refused, NULL)));
        ok("DeleteTable", "{'name':'" CELL_TABLE "'}");
        ch_gate_join_always(&readers);
        create_table("t", BASE_OK, "*");
    }
    cr_assert_gt(ch_sim_probe_count(cell->sim, "sql table deleted during the read"), 0);
}

/* A query first finds its table and then reads it. A deletion between these steps must give the
 * same error as an earlier one. */
Test(tablet_views, a_table_that_is_deleted_under_a_query_is_missing_too)
{
    run(deleting_under_queries);
}

static CH_WAITS void refusals(void)
{
    create("v", CELLS, BASE_OK, "*");
    create("v", CELLS, BASE_ALREADY_EXISTS, "*");
    create("a/b", CELLS, BASE_INVALID_ARGUMENT, "*logical_view_id*");
    create("w", "", BASE_INVALID_ARGUMENT, "*query*");
    create("w", "SELECT g FROM t", BASE_INVALID_ARGUMENT, "*Unrecognized name: g*");
    create("w", "SELECT _key FROM t WHERE _key = @k", BASE_INVALID_ARGUMENT, "*");
    create("w", "SELECT * FROM nowhere", BASE_NOT_FOUND, "*nowhere*");
    create("w", "SELECT * FROM w", BASE_INVALID_ARGUMENT, "*would read itself*");
    expect("GetLogicalView", "{'name':'" VIEWS "w'}", BASE_NOT_FOUND, "*");
    create("w", "SELECT * FROM v", BASE_OK, "*");
    update("v", "'query':'SELECT * FROM w'", "query", BASE_INVALID_ARGUMENT, "*would read itself*");
    gives("SELECT c FROM w", "z y x ");

    create("t", "SELECT 1", BASE_FAILED_PRECONDITION, "*has a table named t*");
    create_table("v", BASE_FAILED_PRECONDITION, "*has a logical view named v*");

    struct answer answer = { BASE_OK };
    int depth = 0;
    create("d0", CELLS, BASE_OK, "*");
    while (answer.code == BASE_OK && ++depth < 100)
        answer = ask(cell, 0, "CreateLogicalView",
                     TEXT("{'parent':'" CELL_INSTANCE "','logicalViewId':'d%d','logicalView':{'"
                          "query':'SELECT * FROM d%d'}}",
                          depth, depth - 1),
                     &arena);
    cr_assert(depth > 25 && strstr(answer.error, "nested deeper"), "%d: %s", depth, answer.error);
}

Test(tablet_views, a_view_that_cannot_be_read_is_refused)
{
    run(refusals);
}

static CH_WAITS void managing(void)
{
    ok("CreateInstance", "{'parent':'projects/p','instanceId':'things','clusters':{'cluster':{'"
                         "location':'projects/p/locations/z'}}}");
#define OTHER "projects/p/instances/things"
    ok("CreateLogicalView", "{'parent':'" OTHER "','logicalViewId':'v','logicalView':{'query':'"
                            "SELECT 1','deletionProtection':true}}");
    ok("CreateTable", "{'parent':'" OTHER "','tableId':'t'}");
    create("v", CELLS, BASE_OK, "*");
    create("w", CELLS, BASE_OK, "*");
    expect("ListLogicalViews", "{'parent':'" CELL_INSTANCE "','pageSize':1}", BASE_OK,
           "{'logicalViews':?{'name':'" VIEWS "v','query':*}?,'nextPageToken':'" VIEWS "v'}");
    expect("ListLogicalViews", "{'parent':'" CELL_INSTANCE "','pageToken':'" VIEWS "v'}", BASE_OK,
           "{'logicalViews':?{'name':'" VIEWS "w'*}?}");
    expect("ListLogicalViews", "{'parent':'projects/-/instances/-'}", BASE_OK,
           "*/v'*/w'*" OTHER "*");

    update("v", "'etag':'old'", "query", BASE_ABORTED, "*");
    update("v", "", "name", BASE_INVALID_ARGUMENT, "*cannot be changed*");
    update("v", "'deletionProtection':true", "", BASE_OK, "*");
    expect("GetLogicalView", "{'name':'" VIEWS "v'}", BASE_OK, "*FROM t*etag*true*");
    expect("DeleteLogicalView", "{'name':'" VIEWS "v'}", BASE_FAILED_PRECONDITION, "*protected*");
    ok("DeleteTable", "{'name':'" CELL_TABLE "'}");
    update("v", "", "deletionProtection", BASE_OK, "*");
    ok("SetIamPolicy",
       "{'resource':'" VIEWS "v','policy':{'bindings':[{'role':'r','members':['ada']}]}}");
    expect("DeleteLogicalView", "{'name':'" VIEWS "v','etag':'old'}", BASE_ABORTED, "*");
    ok("DeleteLogicalView", "{'name':'" VIEWS "v'}");
    expect("ExecuteQuery", query_of("SELECT * FROM v"), BASE_INVALID_ARGUMENT,
           "Table not found: v");
    create("v", "SELECT 1", BASE_OK, "*");
    expect("GetIamPolicy", "{'resource':'" VIEWS "v'}", BASE_OK, "{'etag':*='}");

    expect("DeleteInstance", "{'name':'" OTHER "'}", BASE_FAILED_PRECONDITION, "*protected*");
    ok("GetTable", "{'name':'" OTHER "/tables/t'}");
    ok("UpdateLogicalView",
       "{'logicalView':{'name':'" OTHER "/logicalViews/v'},'updateMask':'deletionProtection'}");
    ok("DeleteInstance", "{'name':'" OTHER "'}");
    expect("ListLogicalViews", "{'parent':'" OTHER "'}", BASE_OK, "{}");
    ok("GetLogicalView", "{'name':'" VIEWS "w'}");
}

Test(tablet_views, views_are_listed_protected_and_deleted_with_their_instance)
{
    run(managing);
}
