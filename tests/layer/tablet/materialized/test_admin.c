/* What a client sees of materialized views: their definitions, and the form of their rows. */
#include "tablet/mark.h"
#include "views.h"

#define INDEX "SELECT f['x'] AS x, _key FROM t ORDER BY x, _key"

static CH_WAITS void has_cells(const char *id, const char *cells)
{
    expect("ReadRows", TEXT("{'materializedViewName':'" VIEWS "%s'}", id), BASE_OK, cells);
}

static CH_WAITS void forms(void)
{
    mutate("a", TEXT("%s%s", set_cell("f:x", 1000, "p"), set_cell("g:y", 2000, "q")));
    create_view(
        "counts",
        "SELECT _key, COUNT(f['x']) AS `result.count`, MAX(f['no']) AS none FROM t GROUP BY _key");
    has_cells("counts", "a default:@0=;a result:count@0=1;");
    create_view("copy", "SELECT _key AS id, g, TRUE AS yes FROM t ORDER BY id");
    has_cells("copy", "a default:@0=;a default:id@0=a;a default:yes@0=%01;a g:y@0=q;");
    create_view("times", "SELECT _key, _timestamp, COUNT(f['x']) AS n FROM UNPACK((SELECT * FROM "
                         "t(with_history => TRUE))) GROUP BY 1, 2");
    has_cells("times", "a default:@1000=;a default:n@1000=1;");
    create_view("pairs", INDEX);
    expect("ReadRows", "{'materializedViewName':'" VIEWS "pairs','rows':{'rowKeys':['cAABYQ==']}}",
           BASE_OK, "p default:@0=;p default:_key@0=a;p default:x@0=p;");
    expect("SampleRowKeys", "{'materializedViewName':'" VIEWS "pairs'}", BASE_OK, "*;");

#define ALL_TYPES                                                                              \
    "SELECT _key AS id, FALSE AS b, -7 AS `it's \\`é\\\\`, CAST(1.5 AS FLOAT32) AS s, "       \
    "IEEE_DIVIDE(0, 0) AS nan, 'é' AS `select`, b'' AS e, TIMESTAMP '1960-01-01' AS t, DATE " \
    "'2020-02-02' AS d FROM t "
    const char *queries[] = {
        ALL_TYPES "ORDER BY id",
        ALL_TYPES "ORDER BY 2, 3, 4, 5, 6, 7, 8, 9, 1",
        ALL_TYPES "GROUP BY 2, 3, 4, 5, 6, 7, 8, 9, 1",
        ("SELECT k, n + 1 AS m FROM (SELECT f['x'] AS k, COUNT(*) AS n FROM t GROUP BY k) "
         "WHERE n > 0"),
        "SELECT TIMESTAMP_SECONDS(LENGTH(_key)) AS _timestamp, COUNT(*) AS n FROM t GROUP BY 1",
        "SELECT _key, MAX(TIMESTAMP_SECONDS(5)) AS _timestamp FROM t GROUP BY 1",
        "SELECT * FROM t(as_of => TIMESTAMP_MILLIS(1)) ORDER BY _key",
        "SELECT * FROM t WHERE _key < 'a' AND _key > 'b' ORDER BY _key",
    };
    for (size_t i = 0; i < sizeof(queries) / sizeof(queries[0]); i++) {
        create_view(TEXT("v%zu", i), queries[i]);
        shows(TEXT("v%zu", i), result_of(queries[i]));
    }
    CALL("CreateLogicalView",
         "{'parent':'" CELL_INSTANCE
         "','logicalViewId':'over','logicalView':{'query':'SELECT x FROM pairs'}}");
    cr_assert_str_eq(result_of("SELECT * FROM `over`"), "p ");

    CALL("UpdateTable", "{'table':{'name':'" CELL_TABLE
                        "','rowKeySchema':{'fields':[{'fieldName':'k','type':{'stringType':{}}}],'"
                        "encoding':{'singleton':{}}}},'updateMask':'rowKeySchema'}");
    create_view("fields", "SELECT f['x'] AS x, k FROM t ORDER BY x, k");
    shows("fields", "p a ");
}

Test(materialized, columns_are_stored_in_keys_and_cells_and_read_back)
{
    run_with_views(forms, 1, NULL);
}

static CH_WAITS void refusals(void)
{
    static const char *const wrong[][2] = {
        { "", "*" },
        { "SELECT 1 AS a ORDER BY a", "*must read a table*" },
        { "SELECT _key FROM t", "*needs GROUP BY*" },
        { "SELECT COUNT(*) AS n FROM t", "*needs GROUP BY*" },
        { "SELECT _key FROM t GROUP BY 1 ORDER BY 1", "*not both*" },
        { "SELECT * FROM (SELECT _key FROM t ORDER BY 1)", "*outermost*" },
        { "SELECT _key FROM t ORDER BY 1 LIMIT 1", "*LIMIT*" },
        { "SELECT DISTINCT _key FROM t ORDER BY 1", "*DISTINCT*" },
        { "SELECT _key FROM t ORDER BY 1 DESC", "*DESC*" },
        { "SELECT f['x'] AS x, _key FROM t ORDER BY x", "*unmodified _key*" },
        { "SELECT COUNT(*) AS n FROM t GROUP BY f['x']", "*select each key*" },
        { "SELECT f FROM t GROUP BY f", "*key of type MAP*" },
        { "SELECT _key, COUNT(*) FROM t GROUP BY 1", "*needs a name*" },
        { "SELECT _key, COUNT(DISTINCT f['x']) AS n FROM t GROUP BY 1", "*DISTINCT*" },
        { "SELECT _key, STRING_AGG(f['x']) AS s FROM t GROUP BY 1", "*STRING_AGG*" },
        { "SELECT _key FROM t WHERE CURRENT_DATE > '2020-01-01' ORDER BY 1", "*CURRENT_DATE*" },
        { "SELECT _key FROM t(as_of => CURRENT_TIMESTAMP()) ORDER BY 1", "*CURRENT_TIMESTAMP*" },
        { "SELECT _key FROM t WHERE _key = @k ORDER BY 1", "*k*" },
        { "SELECT _key, [1] AS a FROM t ORDER BY 1", "*must be a scalar*" },
        { "SELECT * FROM t(with_history => TRUE) ORDER BY 1", "*without its history*" },
        { "SELECT _key, 1 AS _timestamp FROM t ORDER BY 1", "*must be a TIMESTAMP*" },
        { "SELECT _key, 1 AS a, 2 AS `default.a` FROM t ORDER BY 1", "*of another*" },
        { "SELECT _key, f, 2 AS `f.a` FROM t ORDER BY 1", "*of another*" },
        { "SELECT _key, f AS `default` FROM t ORDER BY 1", "*reserved*" },
        { "SELECT _key, f AS `a b` FROM t ORDER BY 1", "*a b*" },
    };
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++)
        expect("CreateMaterializedView", view_request("v", wrong[i][0]), BASE_INVALID_ARGUMENT,
               wrong[i][1]);
    create_view("v", INDEX);
    expect("CreateMaterializedView", view_request("v", INDEX), BASE_ALREADY_EXISTS, "*");
    expect("CreateMaterializedView", view_request("t", INDEX), BASE_FAILED_PRECONDITION,
           "*a table named t*");
    expect("CreateMaterializedView", view_request("w", "SELECT x FROM v GROUP BY x"),
           BASE_NOT_FOUND, "*tables/v*");
    expect("CreateTable", "{'parent':'" CELL_INSTANCE "','tableId':'v'}", BASE_FAILED_PRECONDITION,
           "*a materialized view named v*");
    expect("CreateLogicalView",
           "{'parent':'" CELL_INSTANCE "','logicalViewId':'v','logicalView':{'query':'SELECT 1'}}",
           BASE_FAILED_PRECONDITION, "*a materialized view named v*");
}

Test(materialized, a_view_that_cannot_be_kept_is_refused)
{
    run_with_views(refusals, 1, NULL);
}

static CH_WAITS void hiding(void)
{
    const char *table = ask_show(CALL("GetTable", "{'name':'" CELL_TABLE "'}"), &arena);
    create_view("v", INDEX);
    mutate("a", set_cell("f:x", 0, "p"));
    expect("GetTable", "{'name':'" CELL_TABLE "'}", BASE_OK, table);
    expect("ReadChangeStream", "{'tableName':'" CELL_TABLE "'}", BASE_FAILED_PRECONDITION,
           "*not enabled*");
    expect("ListTables", "{'parent':'projects/-/instances/-'}", BASE_OK,
           "{'tables':?{'name':'" CELL_TABLE "'}?}");
    for (int i = 0; i < 2; i++) {
        const char *name = i ? VIEWS "v" : state_table_of("v");
        expect("GetTable", TEXT("{'name':'%s'}", name), BASE_NOT_FOUND, "*");
        expect("DeleteTable", TEXT("{'name':'%s'}", name), BASE_NOT_FOUND, "*");
        expect("DropRowRange", TEXT("{'name':'%s','deleteAllDataFromTable':true}", name),
               BASE_NOT_FOUND, "*");
        expect("ModifyColumnFamilies",
               TEXT("{'name':'%s','modifications':[{'id':'h','create':{}}]}", name), BASE_NOT_FOUND,
               "*");
        expect("MutateRow",
               TEXT("{'tableName':'%s','rowKey':<!>,'mutations':[{'deleteFromRow':{}}]}", name),
               BASE_INVALID_ARGUMENT, "*");
    }
    expect("ReadRows", TEXT("{'materializedViewName':'%s'}", state_table_of("v")),
           BASE_INVALID_ARGUMENT, "*");
    expect("ReadRows", "{'materializedViewName':'" CELL_TABLE "'}", BASE_INVALID_ARGUMENT, "*");
    expect("ReadRows", "{'materializedViewName':'" VIEWS "v','tableName':'" CELL_TABLE "'}",
           BASE_INVALID_ARGUMENT, "*Only one*");
    shows("v", "p a ");
}

Test(materialized, its_tables_and_its_stream_are_hidden)
{
    run_with_views(hiding, 1, NULL);
}

static CH_WAITS void update(const char *fields, const char *mask, enum base_code code)
{
    expect("UpdateMaterializedView",
           TEXT("{'materializedView':{'name':'" VIEWS "v',%s},'updateMask':'%s'}", fields, mask),
           code, "*");
}

static int64_t tablets_served(void)
{
    int64_t count = 0;
    for (size_t i = 0; i < SERVERS; i++)
        count += ch_gauge(cell->servers[i].env, "strata_tablet_tablets", "", "")->value;
    return count;
}

static CH_WAITS void managing(void)
{
    int64_t tablets = tablets_served();
    create_view("v", INDEX);
    create_view("w", INDEX);
    expect("ListMaterializedViews", "{'parent':'" CELL_INSTANCE "','pageSize':1}", BASE_OK,
           "{'materializedViews':?{'name':'" VIEWS "v','query':*}?,'nextPageToken':'" VIEWS "v'}");
    expect("ListMaterializedViews",
           "{'parent':'projects/p/instances/-','pageSize':1,'pageToken':'" VIEWS "v'}", BASE_OK,
           "{'materializedViews':?{'name':'" VIEWS "w'*}?}");
    update("'etag':'old'", "deletionProtection", BASE_ABORTED);
    update("'query':'SELECT 1'", "query", BASE_INVALID_ARGUMENT);
    update("'deletionProtection':true", "", BASE_OK);
    expect("GetMaterializedView", "{'name':'" VIEWS "v'}", BASE_OK, "*FROM t*etag*true*");
    expect("DeleteMaterializedView", "{'name':'" VIEWS "v'}", BASE_FAILED_PRECONDITION,
           "*protected*");
    expect("DeleteTable", "{'name':'" CELL_TABLE "'}", BASE_FAILED_PRECONDITION,
           "*Delete the view first*");
    update("", "deletionProtection", BASE_OK);
    CALL("SetIamPolicy",
         "{'resource':'" VIEWS "v','policy':{'bindings':[{'role':'r','members':['ada']}]}}");
    expect("DeleteMaterializedView", "{'name':'" VIEWS "v','etag':'old'}", BASE_ABORTED, "*");
    CALL("DeleteMaterializedView", "{'name':'" VIEWS "v'}");
    expect("ExecuteQuery", query_request("SELECT * FROM v"), BASE_INVALID_ARGUMENT,
           "Table not found: v");
    mutate("a", set_cell("f:x", 0, "p"));
    shows("w", "p a ");
    OK(ch_fault_set(cell->masters[0].env, "view_complete", "fail:2"));
    CALL("DeleteMaterializedView", "{'name':'" VIEWS "w'}");

#define OTHER "projects/p/instances/things"
    CALL("CreateInstance",
         "{'parent':'projects/p','instanceId':'things','clusters':{'cluster':{'location':'projects/"
         "p/locations/z'}}}");
    CALL("CreateTable", "{'parent':'" OTHER "','tableId':'t'}");
    CALL("CreateMaterializedView",
         "{'parent':'" OTHER "','materializedViewId':'v','materializedView':{'query':'SELECT _key "
         "FROM t ORDER BY 1','deletionProtection':true}}");
    expect("DeleteInstance", "{'name':'" OTHER "'}", BASE_FAILED_PRECONDITION, "*protected*");
    CALL("UpdateMaterializedView", "{'materializedView':{'name':'" OTHER
                                   "/materializedViews/v'},'updateMask':'deletionProtection'}");
    CALL("DeleteInstance", "{'name':'" OTHER "'}");
    pass_time(20 * CH_S);
    cr_assert_eq(tablets_served(), tablets);
    await_no_garbage();

    /* Without views, the table's time no longer moves with its writes. */
    OK(split_at(1));
    int64_t changes_us = tablets_of(CELL_TABLE)->tablets[0]->changes_us;
    mutate("a", set_cell("f:x", 0, "q"));
    OK(merge_at(0));
    cr_assert_eq(tablets_of(CELL_TABLE)->tablets[0]->changes_us, changes_us);
}

Test(materialized, views_are_listed_protected_and_deleted_without_remains)
{
    run_with_views(managing, 1, NULL);
}

#define SKETCHES(precision) \
    "SELECT _key, HLL_COUNT.INIT(_key, " precision ") AS h FROM t GROUP BY 1"
#define LOGICAL(id, etag, precision)                                                      \
    "{'parent':'" CELL_INSTANCE "','logicalViewId':'" id "','logicalView':{'etag':'" etag \
    "','query':'" SKETCHES(precision) "'}}"

/* Release 1.5.0 stored what a restore stores here. */
static CH_WAITS void precisions(void)
{
    const char *refusal = "*precision of HLL_COUNT.INIT must be a * from 10 to 15*";

    mutate("a", set_cell("f:x", 0, "p"));
    expect("CreateMaterializedView", view_request("v", SKETCHES("16")), BASE_INVALID_ARGUMENT,
           refusal);
    expect("CreateMaterializedView", view_request("v", SKETCHES("10 + 10")), BASE_INVALID_ARGUMENT,
           refusal);
    expect("CreateLogicalView", LOGICAL("l", "", "16"), BASE_INVALID_ARGUMENT, refusal);
    create_view("highest", SKETCHES("15"));
    CALL("CreateLogicalView", LOGICAL("lowest", "", "10"));

    CALL("CreateLogicalView", LOGICAL("l", TAB_RESTORED_ETAG, "10 + 10"));
    CALL("CreateMaterializedView",
         "{'parent':'" CELL_INSTANCE "','materializedViewId':'v','materializedView':"
         "{'strataOmitsNulls':false,'query':'" SKETCHES("24") "'}}");
    mutate("b", set_cell("f:x", 0, "p"));
    const char *wanted = result_of(SKETCHES("15"));

    shows("v", wanted);
    cr_assert_str_eq(result_of("SELECT * FROM l"), wanted);
    cr_assert_str_neq(result_of("SELECT * FROM lowest"), wanted);
    expect("ExecuteQuery", query_request("SELECT HLL_COUNT.INIT(h, 16) FROM l"), BASE_OUT_OF_RANGE,
           refusal);
    CALL("UpdateLogicalView",
         "{'logicalView':{'name':'" CELL_INSTANCE "/logicalViews/l','deletionProtection':true}}");
    expect("UpdateLogicalView",
           "{'logicalView':{'name':'" CELL_INSTANCE
           "/logicalViews/l','query':'" SKETCHES("17") "'}}",
           BASE_INVALID_ARGUMENT, refusal);
}

Test(materialized, only_a_restored_view_may_ask_for_too_much_precision)
{
    run_with_views(precisions, 1, NULL);
}
