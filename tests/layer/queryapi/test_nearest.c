/* A vector index never changes an answer, and spares the reads of most entities. The searches of
 * the model (vectors.h) also run on the real layers, in tests/sim/cell/answers_vectors.c. */
#include "chassis/fault.h"
#include "names_double.h"
#include "numbers.h"
#include "orders.h"
#include "queryapi/fill.h"
#include "seeds.h"
#include "vectors.h"

enum { SEEDS = 6, ROUNDS = 12, SEARCHES = 10 };

static struct vectors model;
static struct vector_entity earlier[VECTORS];

/* Returns the commit's time. */
static CH_WAITS int64_t change(struct bed *t, const char *project, int first, int count)
{
    const char *all = "";
    for (int place = first; place < first + count && place < VECTORS; place++)
        all = TEXT("%s%s%s", all, *all ? "," : "", vectors_change(&model, place, &t->arena));
    const qry_commit_reply *reply = bed_call(
        t, COMMIT, "{'projectId':'%s','mode':'NON_TRANSACTIONAL','mutations':[%s]}", project, all);
    return reply->mutation_results[0]->version;
}

static CH_WAITS void search(struct bed *t, const char *project, const char *options,
                            const struct vector_entity *entities)
{
    struct vector_search search = vectors_draw_search(&model);
    const char *json = TEXT("{'projectId':'%s','readOptions':{%s},%s}", project, options,
                            vectors_query(&search, &t->arena));
    const qry_run_query_reply *reply = bed_call(t, RUN_QUERY, "%s", json);
    vectors_check(entities, &search, reply->batch, json);
}

static CH_WAITS void load(struct bed *t, const char *project, const char *yaml)
{
    bed_call(t, LOAD_INDEXES, "{'projectId':'%s','yaml':'%s'}", project,
             bed_base64(t, ch_data_str(yaml)));
}

/* The second server writes too, so the first does not hear of those writes. */
BED_TEST(searches_agree_with_the_model_with_and_without_their_index)
{
    bed_second(t);
    FOR_SEEDS (seed, 1, SEEDS) {
        char project[24];
        snprintf(project, sizeof(project), "p%" PRIu64, seed);
        vectors_init(&model, t->store.seed = seed);
        change(t, project, 0, VECTORS);
        for (int round = 0; round < ROUNDS; round++) {
            if (round == 2)
                load(t, project, vectors_indexes(&model, &t->arena));
            const qry_run_query_reply *now =
                bed_call(t, RUN_QUERY, "{'projectId':'%s'," GQL("SELECT * FROM Z") "}", project);
            const char *past = TEXT("'readTime':%s", bed_json(t, now->batch->read_time));
            memcpy(earlier, model.entities, sizeof(earlier));
            t->client = round % 2 ? t->second : t->first;
            change(t, project, vectors_pick(&model, VECTORS), 1 << vectors_pick(&model, 8));
            t->client = t->first;
            for (int i = 0; i < SEARCHES; i++)
                search(t, project, i % 5 == 4 ? "'newTransaction':{}" : "", model.entities);
            for (int i = 0; i < SEARCHES / 3; i++)
                search(t, project, past, earlier);
            base_arena_reset(&t->arena);
        }
    }
    cr_assert_gt(ch_sim_probe_count(t->sim, "queryapi entities ruled out by their codes"), 30U);
    cr_assert_gt(ch_sim_probe_count(t->sim, "queryapi cached codes read again in part"), 0U);
    cr_assert_gt(ch_sim_probe_count(t->sim, "queryapi cached codes newer than the search"), 0U);
}

/* ---- points on a line ---- */

#define POINTS "indexes: [{kind: A, properties: [{name: v, vectorConfig: {dimension: 2}}]}]"
#define POINT(x)                                                                             \
    "{'meaning':31,'excludeFromIndexes':true,'arrayValue':{'values':[{'doubleValue':" x "}," \
    "{'doubleValue':100}]}}"
#define NEAREST                                                                              \
    "'query':{'kind':[{'name':'A'}],'findNearest':{'vectorProperty':{'name':'v'},'limit':2," \
    "'distanceMeasure':'EUCLIDEAN','queryVector':" POINT("0") "}}"

/* The entities have `padding` further bytes that are excluded from indexes. */
static CH_WAITS void put_points(struct bed *t, int first, int count, int x, int padding)
{
    struct base_buf all = { 0 };
    for (int id = first; id < first + count; id++)
        base_buf_printf(
            &all,
            "%s{'upsert':{'key':{'path':[{'kind':'A','id':'%d'}]},'properties':{"
            "'n':{'nullValue':null},"
            "'p':{'excludeFromIndexes':true,'stringValue':'%*s'},'v':" POINT("%d") "}}}",
            all.len ? "," : "", id, padding, "", x + id - first);
    bed_call(t, COMMIT, "{'mode':'NON_TRANSACTIONAL','mutations':[%s]}",
             base_buf_keep_str(&t->arena, &all));
}

static CH_WAITS int nearest(struct bed *t, const char *options)
{
    const qry_run_query_reply *reply = bed_call(t, RUN_QUERY, "{%s" NEAREST "}", options);
    return reply->batch->n_entity_results ? id_of(reply->batch->entity_results[0]) : 0;
}

static size_t index_rows(struct bed *t)
{
    return double_count(&t->store, "p/", BASE_BYTES_LIT("C"));
}

BED_TEST(a_search_reads_few_entities_and_only_the_codes_that_have_changed)
{
    t->store.plain_answers = true;
    put_points(t, 1, 400, 10, 0);
    load(t, "p", POINTS);
    cr_assert_eq(nearest(t, ""), 1);
    put_points(t, 300, 1, 5, 0);
    struct double_store before = t->store;
    cr_assert_eq(nearest(t, ""), 300);
    cr_assert_eq(t->store.scanned - before.scanned, 1U, "the key that has changed");
    cr_assert_leq(t->store.got - before.got, 20U);
    cr_assert_eq(t->store.scans - before.scans + t->store.gets - before.gets, 3U);
    const char *explained =
        bed_json(t, bed_call(t, RUN_QUERY, "{'explainOptions':{'analyze':true}," NEAREST "}"));
    cr_assert(strstr(explained, "(__name__ ASC, v VECTOR<2>)") &&
                  strstr(explained, "\"index_entries_scanned\":\"400\"") &&
                  strstr(explained, "\"documents_scanned\":\"16\""),
              "%s", explained);
}

BED_TEST(a_nearer_vector_aborts_a_transaction_that_has_not_read_its_entity)
{
    struct base_status status;
    put_points(t, 1, 100, 10, 0);
    load(t, "p", POINTS);
    cr_assert_eq(nearest(t, ""), 1);
    const char *transaction = begin(t, "{}");
    cr_assert_eq(nearest(t, TEXT("'readOptions':{'transaction':'%s'},", transaction)), 1);
    put_points(t, 100, 1, 0, 0);
    commit(t, transaction, "a", 1, &status);
    cr_assert_eq(base_status_drop(status), BASE_ABORTED);
}

/* A commit keeps only a part of the large entities that it replaces. */
BED_TEST(deleting_large_entities_deletes_their_codes)
{
    load(t, "p", POINTS);
    const char *all = "";
    for (int id = 1; id <= 40; id++) {
        put_points(t, id, 1, id, 100000);
        all = TEXT("%s%s{'delete':{'path':[{'kind':'A','id':'%d'}]}}", all, *all ? "," : "", id);
    }
    cr_assert_eq(index_rows(t), 40U);
    bed_call(t, COMMIT, "{'mode':'NON_TRANSACTIONAL','mutations':[%s]}", all);
    cr_assert_gt(ch_sim_probe_count(t->sim, "queryapi old entity trimmed"), 0U);
    cr_assert_eq(index_rows(t), 0U);
}

static CH_WAITS void delete_index(struct bed *t)
{
    bed_call(t, DELETE_INDEX, "{'id':'1'}");
    while (t->server->builds)
        (void)ch_sleep_until(t->env, ch_in(t->env, CH_S));
}

BED_TEST(the_cache_tells_indexes_with_one_id_apart)
{
    t->store.plain_answers = true;
    put_points(t, 1, 20, 10, 0);
    load(t, "p", POINTS);
    cr_assert_eq(nearest(t, ""), 1);
    delete_index(t);
    load(t, "p", "indexes: [{kind: A, properties: [{name: n}, {name: n}]}]");
    delete_index(t);
    load(t, "p", POINTS);
    cr_assert_eq(nearest(t, ""), 1);
}

/* Gives a fill the rows of a snapshot, as a restore does. The level is that of t->env. */
static CH_WAITS void restore(struct bed *t, uint64_t timestamp, const char *database)
{
    struct qry_run run = { .cluster = { .env = t->env, .txn = t->server->txn }, .id = "1" };
    struct qry_fill fill = {
        .run = &run, .database = database, .action = QRY_DO_FILL, .work.what = "it", .moves = true
    };
    struct qry_stage second = { qry_fill_reindex_page, &fill };
    bool again;
    OK(qry_fill_begin(&fill));
    OK(qry_run_rows(&run, "p/", timestamp, (struct txn_scan){ 0 },
                    (struct qry_stage){ qry_fill_page, &fill }, 1));
    OK(qry_fill_end_pages(&fill, &again));
    if (again)
        OK(qry_run_rows(&run, "p/", timestamp, (struct txn_scan){ 0 }, second, 1));
    OK(qry_run_end(&run, qry_fill_finish(&fill)));
}

BED_TEST_AT(7, a_restore_below_level_8_leaves_out_a_vector_index_in_any_state)
{
    struct qry_definitions *deleting;
    put_points(t, 1, 20, 10, 0);
    ch_cell_level_learn(t->server->env, BASE_BYTES_LIT("8"));
    load(t, "p", POINTS);
    restore(t, 0, "p/ready");
    OK(ch_fault_set(t->server->env, "queryapi.build", "fail"));
    bed_call(t, DELETE_INDEX, "{'id':'1'}");
    OK(qry_definitions_read(t->server->txn, "p/", 0, ch_in(t->env, CH_S), &deleting));
    cr_assert(deleting->indexes->state == QRY_INDEX_DELETING);
    restore(t, deleting->version, "p/deleting");
    qry_definitions_drop(deleting);
    for (int i = 0; i < 2; i++) {
        const char *database = i ? "p/ready" : "p/deleting";
        cr_assert_eq(double_count(&t->store, database, BASE_BYTES_LIT("E")), 20U);
        cr_assert_eq(double_count(&t->store, database, BASE_BYTES_LIT("C")), 0U, "%s", database);
        cr_assert_eq(double_count(&t->store, database, BASE_BYTES_LIT("MX\0")), 0U);
    }
}

/* ---- FirestoreAdmin ---- */

#define INDEXES "/v1/projects/p/databases/(default)/collectionGroups/A/indexes"
#define STATED(dimension)                                                                   \
    "{\"apiScope\":\"DATASTORE_MODE_API\",\"queryScope\":\"COLLECTION_GROUP\",\"fields\":[" \
    "{\"fieldPath\":\"__name__\",\"order\":\"ASCENDING\"},"                                 \
    "{\"fieldPath\":\"v\",\"vectorConfig\":{\"dimension\":" dimension ",\"flat\":{}}}]}"

static CH_WAITS const char *ask(struct bed *t, const char *verb, const char *path, const char *body,
                                int code)
{
    const char *text = bed_rest(t, verb, path, "application/json", "", base_bytes_str(body), code);
    while (t->server->builds)
        (void)ch_sleep_until(t->env, ch_in(t->env, CH_S));
    return text;
}

BED_TEST(a_stated_vector_index_is_built_and_goes_with_its_rows)
{
    put_points(t, 1, 30, 10, 0);
    ask(t, "POST", INDEXES, STATED("2049"), 400);
    ask(t, "POST", INDEXES, STATED("2"), 200);
    ask(t, "POST", INDEXES, STATED("2"), 409);
    cr_assert_eq(index_rows(t), 30U);
    cr_assert(strstr(ask(t, "GET", INDEXES "/1", "", 200), "__name__"));
    cr_assert_str_eq(bed_json(t, bed_call(t, ADMIN_LIST_INDEXES, "{}")), "{}");
    bed_call(t, DELETE_INDEX, "{'id':'1'}");
    ask(t, "GET", INDEXES, "", 200);
    cr_assert_str_eq(ask(t, "GET", INDEXES, "", 200), "{}");
    cr_assert(index_rows(t) == 0 && nearest(t, "") == 1);
}

/* A field path has backquotes where the path of a find_nearest has backslashes. */
BED_TEST(any_name_of_a_vector_can_be_stated_and_listed)
{
    static const char quoted[] = "{\"apiScope\":\"DATASTORE_MODE_API\",\"queryScope\":"
                                 "\"COLLECTION_GROUP\",\"fields\":[{\"fieldPath\":\"`a.b`.`c`\","
                                 "\"vectorConfig\":{\"dimension\":2}}]}";
    load(t, "p", "indexes: [{kind: A, properties: [{name: '``', vectorConfig: {dimension: 2}}]}]");
    ask(t, "POST", INDEXES, quoted, 200);
    cr_assert(strstr(ask(t, "GET", INDEXES, "", 200), "`a.b`.`c`"));
    const Strata__Queryapi__V1__ListReply *list = bed_call(t, LIST_INDEXES, "{}");
    cr_assert(base_bytes_eq_str(ch_bytes_of(list->indexes[1]->vector->name), "a\\.b.c"));
}

/* Below level 8 the statement is stored as 1.5.0 stores it. */
BED_TEST_AT(7, a_vector_index_of_the_last_release_is_built_when_it_is_created_again)
{
    put_points(t, 1, 30, 10, 0);
    ask(t, "POST", INDEXES, STATED("2"), 200);
    ask(t, "POST", INDEXES, STATED("2"), 409);
    load(t, "p", POINTS);
    const char *listed = ask(t, "GET", INDEXES, "", 200);
    cr_assert(strstr(listed, "/indexes/u") && strstr(listed, "READY"), "%s", listed);
    cr_assert(index_rows(t) == 0 && nearest(t, "") == 1);

    names_double_level(t->names, "local", 8);
    (void)ch_sleep_until(t->env, ch_in(t->env, CH_S));
    cr_assert(index_rows(t) == 0 && nearest(t, "") == 1);
    ask(t, "POST", INDEXES, STATED("2"), 200);
    cr_assert(index_rows(t) == 30 && nearest(t, "") == 1);
    cr_assert_str_eq(ask(t, "GET", INDEXES, "", 200), listed);
    ask(t, "POST", INDEXES, STATED("2"), 409);
    ask(t, "DELETE", TEXT(INDEXES "/%.17s", strstr(listed, "/indexes/u") + 9), "", 200);
    cr_assert_str_eq(ask(t, "GET", INDEXES, "", 200), "{}");
    cr_assert_eq(index_rows(t), 0U);
}
