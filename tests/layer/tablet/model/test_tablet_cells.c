/* Views, aggregates, tokens and the newest fields: their errors, limits and costs, which a model of
 * the data does not know. */
#include <fnmatch.h>

#include "ask.h"
#include "blk_double.h"
#include "test.h"

#define VIEW CELL_TABLE "/authorizedViews/v"
#define OF_TABLE "{'tableName':'" CELL_TABLE "',"
#define OF_VIEW "{'authorizedViewName':'" VIEW "',"
#define SUM "{'valueType':{'aggregateType':{'sum':{},'inputType':{'int64Type':{}}}}}"
#define SET(family, qualifier) \
    "{'setCell':{'familyName':'" family "','columnQualifier':<" qualifier ">,'value':<x>}},"
#define PART(kind, family, input)                                                               \
    "{'" kind "':{'familyName':'" family                                                        \
    "','columnQualifier':{'rawValue':<n>},'timestamp':{'rawTimestampMicros':0},'input':{" input \
    "}}},"
#define ADD PART("addToCell", "sum", "'intValue':1")
#define ROW(key, mutations) "'rowKey':<" key ">,'mutations':[" mutations "],"
#define NEW_VIEW(id)                                                                               \
    "{'parent':'" CELL_TABLE "','authorizedViewId':'" id                                           \
    "','authorizedView':{'subsetView':{'rowPrefixes':[<b>,<m>],'familySubsets':{'f':{'qualifiers'" \
    ":[<open>]}}}}}"
#define FAMILY(change) "{'name':'" CELL_TABLE "','modifications':[{" change "}]}"
#define TEXT(...) base_arena_printf(&arena, __VA_ARGS__)

static struct cell *cell;
static struct ch_env *env;
static struct base_arena arena;

/* `pattern` is for the reply or the error, with * for anything. */
static CH_WAITS void expect(const char *method, const char *json, enum base_code code,
                            const char *pattern)
{
    struct answer answer = ask(cell, 0, method, json, &arena);
    const char *shown = ask_show(answer, &arena);
    cr_assert(answer.code == code && fnmatch(pattern, shown, 0) == 0, "%s %.500s: %d %s", method,
              json, answer.code, shown);
}

static CH_WAITS void ok(const char *method, const char *json)
{
    expect(method, json, BASE_OK, "*");
}

static void (*story)(void);

static void tell(void *arg)
{
    CH_FIBER_ENTRY();
    ch_sleep_until(env, ch_in(env, 5 * CH_S));
    ok("CreateTable",
       "{'parent':'" CELL_INSTANCE "','tableId':'t','initialSplits':[{'key':<g>},{'key':<m5>},{'"
       "key':<t>}],'table':{'columnFamilies':{'f':{}}}}");
    story();
}

static void run(void (*fn)(void))
{
    cell = cell_new(7, 2, 1, NULL);
    env = ch_sim_tester_env(cell->sim);
    story = fn;
    ch_sim_do(cell->sim, tell, NULL, cell_in(cell, 7200 * CH_S));
    cell_free(cell);
    base_arena_free(&arena);
}

static CH_WAITS void manage_views(void)
{
    expect("CreateAuthorizedView", NEW_VIEW("w"), BASE_OK, "*'done':true*");
    ok("CreateAuthorizedView", NEW_VIEW("v"));
    expect("CreateAuthorizedView", NEW_VIEW("v"), BASE_ALREADY_EXISTS, "*");
    expect("CreateAuthorizedView", NEW_VIEW("a/b"), BASE_INVALID_ARGUMENT, "*");
    expect("ListAuthorizedViews", "{'parent':'" CELL_TABLE "','pageSize':1}", BASE_OK,
           "{'authorizedViews':?{'name':'" VIEW "'}?,'nextPageToken':'w'}");
    expect("ListAuthorizedViews", "{'parent':'" CELL_TABLE "','pageSize':1,'pageToken':'w'}",
           BASE_OK, "*/w'}?}");
#define UPDATE "{'authorizedView':{'name':'" VIEW "',"
    expect("UpdateAuthorizedView", UPDATE "'etag':'old'}}", BASE_ABORTED, "*");
    expect("UpdateAuthorizedView", UPDATE "},'updateMask':'subsetView'}", BASE_INVALID_ARGUMENT,
           "*subset_view must be set*");
    const char *many = "";
    for (int i = 0; i <= 100; i++)
        many = TEXT("%s<%d>,", many, i);
    expect("UpdateAuthorizedView", TEXT(UPDATE "'subsetView':{'rowPrefixes':[%s]}}}", many),
           BASE_INVALID_ARGUMENT, "*limit is 100*");
    ok("UpdateAuthorizedView", UPDATE "'deletionProtection':true}}");
    expect("GetAuthorizedView", "{'name':'" VIEW "'}", BASE_OK, "*rowPrefixes*etag*true*");
    expect("DeleteAuthorizedView", "{'name':'" VIEW "'}", BASE_FAILED_PRECONDITION, "*");
    expect("DeleteTable", "{'name':'" CELL_TABLE "'}", BASE_FAILED_PRECONDITION, "*view v*");
    ok("UpdateAuthorizedView", UPDATE "},'updateMask':'deletionProtection'}");
    ok("SetIamPolicy",
       "{'resource':'" VIEW "','policy':{'bindings':[{'role':'r','members':['ada']}]}}");
    expect("GetIamPolicy", "{'resource':'" VIEW "'}", BASE_OK, "*ada*");
    ok("DeleteAuthorizedView", "{'name':'" VIEW "'}");
    expect("GetIamPolicy", "{'resource':'" VIEW "'}", BASE_NOT_FOUND, "*");
    expect("ReadRows", OF_VIEW "}", BASE_NOT_FOUND, "*" VIEW "*");
    ok("CreateAuthorizedView", NEW_VIEW("v"));
    expect("GetIamPolicy", "{'resource':'" VIEW "'}", BASE_OK, "{'etag':*'}");
    ok("DeleteTable", "{'name':'" CELL_TABLE "'}");
    expect("GetAuthorizedView", "{'name':'" VIEW "'}", BASE_NOT_FOUND, "*");
}

Test(tablet_cells, views_are_made_listed_changed_protected_and_deleted)
{
    run(manage_views);
}

static CH_WAITS void use_views(void)
{
    ok("CreateAuthorizedView", NEW_VIEW("v"));
    for (const char *key = "abmz"; *key; key++)
        ok("MutateRow", TEXT(OF_TABLE ROW("%c", SET("f", "open") SET("f", "secret")) "}", *key));
    ok("MutateRow", OF_TABLE ROW("m9", SET("f", "secret")) "}");
    expect("ReadRows", OF_VIEW "'filter':{'sink':true},'requestStatsView':2}", BASE_OK,
           "b f:open@0=x;m f:open@0=x;{*'rowsSeenCount':'2'*'cellsSeenCount':'2'*");
    expect("ReadRows",
           OF_TABLE "'filter':{'columnQualifierRegexFilter':<open>},'requestStatsView':2}", BASE_OK,
           "*{'rowsSeenCount':'5','rowsReturnedCount':'4','cellsSeenCount':'9','cellsReturnedCount'"
           ":'4'}*'frontendServerLatency':'0.0*");
    expect("CheckAndMutateRow", OF_VIEW "'rowKey':<m9>,'trueMutations':[" SET("f", "open") "]}",
           BASE_OK, "{}");
    for (const char *key = "bhnz"; *key; key++) /* some are passed on */
        expect("MutateRow", TEXT(OF_VIEW ROW("%c", SET("none", "open")) "}", *key),
               BASE_PERMISSION_DENIED,
               "Cannot mutate from " VIEW
               " because the mutation contains cells outside the Authorized View.");
    expect("ReadRows", OF_VIEW "'tableName':'" CELL_TABLE "'}", BASE_INVALID_ARGUMENT,
           "*Only one*");
    expect("ReadRows", "{'authorizedViewName':'" CELL_TABLE "'}", BASE_INVALID_ARGUMENT, "*");
    expect("SampleRowKeys", OF_TABLE "}", BASE_OK, "g;m5;t;;");
    expect("SampleRowKeys", OF_VIEW "}", BASE_OK, "m5;n;");
    expect("SampleRowKeys", OF_TABLE "'rowRange':{'startKeyOpen':<g>,'endKeyOpen':<p>}}", BASE_OK,
           "m5;p;");
    expect("SampleRowKeys", OF_TABLE "'rowRange':{'endKeyClosed':<m5>}}", BASE_OK, "g;m5;");
}

Test(tablet_cells, samples_and_stats_cover_all_servers_and_nothing_outside_of_a_view)
{
    run(use_views);
}

/* The table's four tablets lie on both servers. Nothing is flushed. */
static CH_WAITS void sample_sizes(void)
{
    enum { VALUE_BYTES = 3000 };
    static const int rows_of[] = { 2, 0, 4, 1 };
    for (int tablet = 0; tablet < 4; tablet++)
        for (int i = 0; i < rows_of[tablet]; i++)
            ok("MutateRow",
               TEXT(OF_TABLE ROW("%c%d", "{'setCell':{'familyName':'f','value':<%0*d>}}") "}",
                    "ahnz"[tablet], i, VALUE_BYTES, 0));
    for (size_t server = 0; server < cell->server_count; server++) {
        struct answer answer = ask(cell, server, "SampleRowKeys", OF_TABLE "}", &arena);
        int64_t rows = 0;
        cr_assert_eq(answer.count, 4);
        for (size_t i = 0; i < answer.count; i++) {
            const Google__Bigtable__V2__SampleRowKeysResponse *sample = answer.replies[i];
            rows += rows_of[i];
            cr_assert(sample->offset_bytes >= rows * VALUE_BYTES &&
                          sample->offset_bytes <= rows * VALUE_BYTES * 3 / 2,
                      "sample %zu is at %lld", i, (long long)sample->offset_bytes);
        }
    }
}

/* Beam divides its work by the offsets. */
Test(tablet_cells, samples_count_rows_that_are_not_flushed)
{
    run(sample_sizes);
}

static CH_WAITS void refusals(void)
{
    expect("ModifyColumnFamilies", FAMILY("'id':'sum','create':" SUM), BASE_OK, "*stateType*");
    expect("ModifyColumnFamilies", FAMILY("'id':'f','updateMask':'valueType','update':" SUM),
           BASE_INVALID_ARGUMENT, "*cannot be changed*");
    expect("ModifyColumnFamilies",
           FAMILY("'id':'x','create':{'valueType':{'aggregateType':{'min':{}}}}"),
           BASE_INVALID_ARGUMENT, "*Int64*");
    static const char *const bad[] = { SET("sum", "n"), PART("addToCell", "f", "'intValue':1"),
                                       PART("addToCell", "sum", "'stringValue':'1'"),
                                       PART("mergeToCell", "sum", "'rawValue':<short>"),
                                       "{'addToCell':{'familyName':'sum'}}" };
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
        expect("MutateRow", TEXT(OF_TABLE ROW("a", ADD "%s") "}", bad[i]), BASE_INVALID_ARGUMENT,
               "*");
    expect("ReadModifyWriteRow",
           OF_TABLE "'rowKey':<a>,'rules':[{'familyName':'sum','incrementAmount':1}]}",
           BASE_INVALID_ARGUMENT, "*is an aggregate*");
    expect("MutateRow", OF_TABLE ROW("a", ADD) "'idempotency':{'token':<short>}}",
           BASE_INVALID_ARGUMENT, "*token*");
    expect(
        "MutateRow",
        OF_TABLE ROW(
            "a", ADD) "'idempotency':{'token':<long enough>,'startTime':'1999-01-01T00:00:00Z'}}",
        BASE_FAILED_PRECONDITION, "*15 minutes*");
    ok("MutateRow", OF_TABLE ROW("a", PART("mergeToCell", "sum", "")) "}");
    expect("ReadRows", OF_TABLE "}", BASE_OK, "");
}

Test(tablet_cells, bad_writes_to_aggregates_leave_nothing)
{
    run(refusals);
}

#define TWO_ENTRIES(second) OF_TABLE "'entries':[{" ROW("a", ADD) "},{" ROW("z", "%s") "}]}", second
#define BRANCHES(taken, skipped) \
    OF_TABLE "'rowKey':<none>,'falseMutations':[%s],'trueMutations':[%s]}", taken, skipped

static CH_WAITS void misfits(void)
{
    static const char *const misfit[] = { SET("sum", "n"), PART("addToCell", "f", "'intValue':1"),
                                          PART("mergeToCell", "sum", "'bytesValue':<short>") };
    const char *malformed = PART("addToCell", "sum", "'stringValue':'1'"),
               *nothing = PART("mergeToCell", "sum", "'bytesValue':''");
    ok("ModifyColumnFamilies", FAMILY("'id':'sum','create':" SUM));
    for (size_t i = 0; i < sizeof(misfit) / sizeof(misfit[0]); i++) {
        expect("MutateRows", TEXT(TWO_ENTRIES(misfit[i])), BASE_OK, "*'code':3*'code':3*");
        expect("CheckAndMutateRow", TEXT(BRANCHES(misfit[i], ADD)), BASE_INVALID_ARGUMENT, "*");
        ok("CheckAndMutateRow", TEXT(BRANCHES(nothing, misfit[i])));
    }
    expect("MutateRows", TEXT(TWO_ENTRIES(malformed)), BASE_INVALID_ARGUMENT, "entry 1*");
    expect("CheckAndMutateRow", TEXT(BRANCHES(ADD, malformed)), BASE_INVALID_ARGUMENT, "*");
    expect("ReadRows", OF_TABLE "}", BASE_OK, "");
    ok("MutateRow", OF_TABLE ROW("a", PART("addToCell", "sum", "")) "}");
    expect("ReadRows", OF_TABLE "}", BASE_OK, "a sum:n@0=0;");
}

Test(tablet_cells, a_type_mismatch_fails_only_where_it_is_applied_and_no_input_is_zero)
{
    run(misfits);
}

static CH_WAITS void hot_counter(void)
{
    const char *entries = "";
    ok("ModifyColumnFamilies", FAMILY("'id':'sum','create':" SUM));
    for (int i = 0; i < 200; i++)
        entries =
            TEXT("%s{" ROW("a", ADD) "'idempotency':{'token':<token %03d>}},", entries, i % 100);
    const char *batch = TEXT(OF_TABLE "'entries':[%s]}", entries);
    uint64_t appends = blk_double_counts().appends;
    expect("MutateRows", batch, BASE_OK, "*'rateLimitInfo':{'period':'10s','factor':1.3}*");
    cr_assert_lt(blk_double_counts().appends - appends, 10);
    ch_sleep_until(env, ch_in(env, CH_S * 15 * 60));
    ok("MutateRows", batch);
    expect("ReadRows", OF_TABLE "}", BASE_OK, "a sum:n@0=100;");
    expect("ListTablets", "{'table':'" CELL_TABLE "'}", BASE_OK, "*'entries':'101'*");
    ch_sleep_until(env, ch_in(env, CH_S * 25 * 60));
    expect("ListTablets", "{'table':'" CELL_TABLE "'}", BASE_OK, "*'entries':'1'*");
    expect("ReadRows", OF_TABLE "}", BASE_OK, "a sum:n@0=100;");
}

Test(tablet_cells, a_hot_counter_shares_appends_and_its_tokens_leave_the_disk)
{
    run(hot_counter);
}
